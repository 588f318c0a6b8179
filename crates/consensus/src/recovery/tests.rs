//! Tests of recovery, backup and restore, on directories that the tests write directly.

use super::backup_file::{Backup, BackupFile};
use super::read_data_dir::DataDir;
use super::unlogged_spend::UnloggedSpend;
use super::*;
use crate::codec::VoteV1;
use crate::command::{Batch, Command, Proposal};
use crate::host::Host;
use crate::raft_types::{self, Peer};
use crate::replicated_state::State;
use crate::spend_watermark_journal::JournalContents;
use crate::store::{ClusterIdentity, Database, Identity, LOG, META, StoredLog};
use crate::store_error::StoreError;
use crate::trust::tests::{ManualClock, NOW, profile_at};
use openraft::EntryPayload;
use quorate_catalog::{ApiKeyText, Founding as CatalogFounding};
use quorate_domain::{
    Amount, BootId, BudgetId, Clock, ClusterId, KeyId, LogTime, NodeId, PlaceId, Secret, SessionId, Subject,
    Unit, WindowId,
};
use quorate_ledger::{
    AutoResolve, BudgetSpec, Command as LedgerCommand, Evidence, Expected, GrantRequest, Kind, OpenSession,
    PutBudget, Reserve, SessionState, SpendingReport, Sync, Urgency, Watermark,
};
use quorate_membership::{
    Admission, Command as MemberCommand, Founding, NewToken, Profile, Root, StorageId, TokenId,
};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tempfile::TempDir;

const CLUSTER: ClusterId = ClusterId::new(0xC1);
const BUDGET: BudgetId = BudgetId::new(1);

/// Plans a recovery from directories that were not copied.
fn plan(dirs: &[PathBuf]) -> Result<Plan, RecoveryError> {
    super::plan(dirs, |_| false)
}

fn profile(node: u64) -> Profile {
    Profile {
        name: Some(format!("gw-{node}").parse().unwrap()),
        ..profile_at(&format!("10.0.0.{node}:7000"))
    }
}

fn at(term: u64, index: u64) -> raft_types::LogId {
    raft_types::LogId::new(raft_types::LeaderId { term, node_id: 1 }, index)
}

fn batch(id: raft_types::LogId, commands: Vec<Command>) -> raft_types::Entry {
    let proposals = commands.into_iter().map(|command| Proposal { origin: None, command }).collect();
    let batch = Batch { at: LogTime::from_millis(1_000 * id.index), proposals };
    raft_types::Entry { log_id: id, payload: EntryPayload::Normal(batch) }
}

fn voters(id: raft_types::LogId) -> raft_types::Entry {
    let peers: BTreeMap<u64, Peer> =
        [1, 2, 3].map(|node| (node, Peer { address: format!("10.0.0.{node}:7000") })).into();
    let membership = raft_types::Membership::new(vec![BTreeSet::from([1, 2, 3])], peers).unwrap();
    raft_types::Entry { log_id: id, payload: EntryPayload::Membership(membership) }
}

fn members() -> Vec<Command> {
    let (since, until) = (LogTime::default(), LogTime::from_millis(9));
    let root = Root { certificate: vec![1], key: Secret::new(vec![1; 32]), since, until };
    let (storage, boot) = (StorageId::new(1), BootId::new(1));
    let token = TokenId::new(7);
    let until = LogTime::from_millis(1_000_000);
    let new = NewToken { token, digest: [0; 32], until, uses: 9, actor: String::new(), root: root.id() };
    let founding = Founding { cluster: CLUSTER, storage, profile: profile(1), root, starts: 1, boot };
    let admit =
        |node| Admission { token, storage: StorageId::new(node), profile: profile(node), key: [0; 32] };
    [
        MemberCommand::Found(founding),
        MemberCommand::CreateToken(new),
        MemberCommand::Admit(admit(2)),
        MemberCommand::Admit(admit(3)),
    ]
    .map(Command::Membership)
    .into()
}

fn catalogue() -> Command {
    let admin = ApiKeyText::mint(KeyId::new(1), &[3; 32]);
    let founding = CatalogFounding::new(CLUSTER, Secret::new([42; 32]), &admin);
    Command::Catalog(quorate_catalog::Command::Found(founding))
}

fn budget() -> Command {
    let spec = BudgetSpec {
        subject: Subject::Key(KeyId::new(1)),
        unit: Unit::Tokens,
        kind: Kind::Lifetime,
        limit: Amount::new(100),
        auto_resolve: AutoResolve::Never,
        reserve: Reserve::Bound,
    };
    Command::Ledger(LedgerCommand::PutBudget(PutBudget { spec, expected: Expected::Absent }))
}

fn session_of(node: u64) -> Command {
    let (boot, previous, evidence) = (BootId::new(node), SessionId::default(), Evidence::Old(vec![]));
    let open = OpenSession { node: NodeId::new(node), boot, previous, evidence };
    Command::Ledger(LedgerCommand::OpenSession(open))
}

/// Returns a sync in which the session requests `need`, which the ledger grants.
fn ask(session: u64, sequence: u64, need: u64) -> Command {
    let amount = Amount::new(need);
    let place = quorate_ledger::QueueEntry {
        id: PlaceId::new(sequence),
        need: amount,
        most: amount,
        is_last_call: false,
    };
    let (want, urgency) = (Amount::new(need), Urgency::CanWait);
    let asks = vec![GrantRequest { budget: BUDGET, window: None, places: vec![place], want, urgency }];
    let session = SessionId::new(session);
    let sync = Sync { session, sequence, generation: 0, reports: vec![], asks, overspent: vec![] };
    Command::Ledger(LedgerCommand::Sync(sync))
}

/// Returns the log of a three-node cluster with a budget of 100, of which each node holds a grant.
fn log() -> Vec<raft_types::Entry> {
    vec![
        voters(at(1, 0)),
        batch(at(1, 1), members()),
        batch(at(1, 2), vec![catalogue(), budget()]),
        batch(at(1, 3), vec![session_of(1), session_of(2), session_of(3)]),
        batch(at(1, 4), vec![ask(1, 1, 10), ask(2, 1, 20), ask(3, 1, 30)]),
    ]
}

/// A temporary folder of data directories.
struct DataDirs {
    root: TempDir,
}

impl DataDirs {
    fn new() -> Self {
        Self { root: TempDir::new().unwrap() }
    }

    fn node(&self, node: u64, entries: Vec<raft_types::Entry>, committed: u64) -> PathBuf {
        let dir = self.root.path().join(format!("node-{node}"));
        self.write(&dir, node, entries, committed);
        dir
    }

    fn write(&self, dir: &Path, node: u64, entries: Vec<raft_types::Entry>, committed: u64) {
        assert!(dir.starts_with(self.root.path()));
        std::fs::create_dir_all(dir).unwrap();
        let disk = Host::machine().disk;
        let committed = entries.iter().map(|entry| entry.log_id).find(|id| id.index == committed);
        let vote = Some(VoteV1 { term: 3, node: 2, committed: true });
        let log = StoredLog { vote, committed, purged: None, entries };
        let database = Database::open(&*disk, &dir.join("raft"), StoredLog::PURPOSE, &[LOG, META]).unwrap();
        database.write_synced(log.writes()).unwrap();
        let (id, founder) = (NodeId::new(node), node == 1);
        let place = Some(ClusterIdentity { cluster: CLUSTER, node: id, founder, lineage: 1 });
        Identity { storage: StorageId::new(node), place, starts: 1 }.store(&*disk, dir).unwrap();
    }
}

/// Returns every file below `dir` with its content.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for item in std::fs::read_dir(dir).unwrap() {
        let path = item.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.insert(path.clone(), std::fs::read(&path).unwrap());
        }
    }
    found
}

fn mark(session: u64, spent_bound: u64, settled: u64, overrun: u64) -> Watermark {
    let [spent_bound, settled, overrun] = [spent_bound, settled, overrun].map(Amount::new);
    let (session, window) = (SessionId::new(session), WindowId::LIFETIME);
    Watermark { session, budget: BUDGET, window, spent_bound, settled, overrun }
}

fn journal(marks: &[Watermark]) -> JournalContents {
    JournalContents { marks: marks.to_vec(), ..JournalContents::default() }
}

fn apply_all(state: &State, commands: Vec<LedgerCommand>) {
    for command in commands {
        state.ledger.write().apply(state.time(), command);
    }
}

fn sessions(state: &State) -> Vec<(u64, SessionState)> {
    state.ledger.read().sessions().map(|(id, session)| (id.get(), session.state)).collect()
}

#[test]
fn a_plan_lists_proven_and_uncertain_entries_and_changes_nothing() {
    let nodes = DataDirs::new();
    let longer = [log(), vec![batch(at(1, 5), vec![ask(2, 2, 5)]), batch(at(1, 6), vec![budget()])]].concat();
    let (one, two) = (nodes.node(1, longer, 3), nodes.node(2, log(), 4));
    let before = (files(&one), files(&two));
    let both = plan(&[two.clone(), one.clone()]);
    assert!(matches!(both, Err(RecoveryError::Majority { given: 2, voters: 3 })));
    let plan = plan(std::slice::from_ref(&one)).unwrap();
    assert_eq!((files(&one), files(&two)), before);
    assert_eq!(plan.proven, LogPosition { term: 1, index: 3 });
    assert_eq!(plan.keeper.last, LogPosition { term: 1, index: 6 });
    let uncertain: Vec<_> = plan.uncertain.iter().map(|entry| (entry.at.index, entry.asks.len())).collect();
    assert_eq!(uncertain, [(4, 3), (5, 1), (6, 1)]);
    let left: Vec<_> =
        plan.left_behind.iter().map(|left| (left.node.get(), left.is_voter, left.was_read)).collect();
    assert_eq!(left, [(2, true, false), (3, true, false)]);
    let charged: u64 = plan.charged.iter().map(|charged| charged.amount).sum();
    let state = DataDir::open_read_only(&one).unwrap().state;
    let report = state.ledger.read().report(BUDGET).unwrap();
    let own = report.holdings.iter().find(|holding| holding.node == NodeId::new(1)).unwrap();
    assert_eq!(charged, report.outstanding.get() - own.outstanding.get());
    let copied = super::plan(std::slice::from_ref(&one), |_| true).unwrap();
    let charged: u64 = copied.charged.iter().map(|charged| charged.amount).sum();
    assert_eq!(charged, report.outstanding.get(), "a copied node's own grants count too");
    let text = plan.to_text();
    for sentence in [
        "PROVEN: everything up to entry 1/3",
        "entry 1/6",
        "put budget of key:1: 100 tokens",
        "nodes 2, 3 are a majority",
    ] {
        assert!(text.contains(sentence), "{text}");
    }
}

#[test]
fn the_commit_index_of_either_of_two_copies_counts_as_proven() {
    let nodes = DataDirs::new();
    let five = |mut entries: Vec<raft_types::Entry>| {
        let peers: BTreeMap<u64, Peer> = (1..=5).map(|node| (node, Peer::default())).collect();
        let membership = raft_types::Membership::new(vec![(1..=5).collect()], peers).unwrap();
        entries[0].payload = EntryPayload::Membership(membership);
        entries
    };
    let longer = [log(), vec![batch(at(2, 5), vec![])]].concat();
    let dirs = [nodes.node(1, five(log()), 4), nodes.node(2, five(longer), 2)];
    let made = plan(&dirs).unwrap();
    assert_eq!((made.keeper.node, made.proven), (NodeId::new(2), LogPosition { term: 1, index: 4 }));
    assert_eq!(made.why, "it has the most recent log");
    assert_eq!(made.others.len(), 1);
    assert!(matches!(made.unknowable, Unknowable::Later { after: LogPosition { term: 2, index: 5 }, .. }));
    let refused = apply(&made, &dirs[0]).unwrap_err();
    assert!(matches!(refused, RecoveryError::NotAsPlanned { .. }), "{refused}");
    assert_eq!(apply(&made, &dirs[1]).unwrap(), Applied::Now);
    assert!(matches!(plan(&dirs), Err(RecoveryError::LeftBehind { found: 1, newest: 2, .. })));
}

#[test]
fn a_plan_is_applied_once_and_lost_nodes_grants_are_in_doubt() {
    let nodes = DataDirs::new();
    let dir = nodes.node(1, log(), 2);
    let made = plan(std::slice::from_ref(&dir)).unwrap();
    let was = DataDir::open_read_only(&dir).unwrap();
    let (free, revision) = {
        let report = was.state.ledger.read().report(BUDGET).unwrap();
        (report.free, was.state.catalog.read().revision())
    };
    assert_eq!(apply(&made, &dir).unwrap(), Applied::Now);
    let now = DataDir::open_read_only(&dir).unwrap();
    assert_eq!(now.committed, Some(now.last), "every entry is committed");
    assert!(now.last > at(3, 6), "the new term exceeds every term that it voted in");
    let is_state = sessions(&now.state);
    assert_eq!(is_state, [(1, SessionState::Live), (2, SessionState::InDoubt), (3, SessionState::InDoubt)]);
    let report = now.state.ledger.read().report(BUDGET).unwrap();
    let charged: u64 = made.charged.iter().map(|charged| charged.amount).sum();
    assert_eq!((report.free, report.in_doubt.get()), (free, charged));
    assert!(now.state.catalog.read().revision().get() >= revision.get() + 1_000_000);
    assert_eq!(now.state.progress().1.membership().voter_ids().collect::<Vec<_>>(), [1]);

    let checked = verify(&dir).unwrap();
    assert_eq!((checked.lineage, checked.fenced), (2, vec![NodeId::new(2), NodeId::new(3)]));
    assert_eq!((checked.members, checked.in_doubt), (vec![NodeId::new(1)], vec![BUDGET]));
    assert_eq!(Identity::load(&dir).unwrap().unwrap().place.unwrap().lineage, 2);
    let before = now.digest;
    assert_eq!(apply(&made, &dir).unwrap(), Applied::Before);
    assert_eq!(DataDir::open_read_only(&dir).unwrap().digest, before);
}

#[test]
fn spending_from_grants_missing_in_the_log_is_counted() {
    let state = populated_state();
    let held = |session| {
        let ledger = state.ledger.read();
        let holding = ledger.budget(BUDGET).unwrap().current().holding(SessionId::new(session)).unwrap();
        holding.granted.get()
    };
    let own = NodeId::new(1);
    let mark = |session, spent| mark(session, spent, 0, 0);

    let beyond = |marks: &[Watermark]| UnloggedSpend::of(&state, own, &journal(marks));
    assert_eq!(beyond(&[mark(1, held(1))]).spent, BTreeMap::new(), "all of it is in the copy");
    let more = beyond(&[mark(1, held(1) + 5)]);
    assert_eq!(more.spent, BTreeMap::from([(BUDGET, Amount::new(5))]));
    let unknown_session = beyond(&[mark(4, 7)]);
    assert_eq!(unknown_session.spent, BTreeMap::from([(BUDGET, Amount::new(7))]));

    let before = state.ledger.read().report(BUDGET).unwrap();
    let commands = more.commands(&state, own);
    apply_all(&state, [commands.clone(), commands].concat());
    let after = state.ledger.read().report(BUDGET).unwrap();
    assert_eq!((after.overspend, before.free.get() - after.free.get()), (Amount::new(5), 5));

    // Overspend that the journal already records is added to the same total.
    let overspent = BTreeMap::from([(BUDGET, Amount::new(40))]);
    let besides = JournalContents { overspent, ..journal(&[mark(1, held(1) + 5)]) };
    apply_all(&state, UnloggedSpend::of(&state, own, &besides).commands(&state, own));
    assert_eq!(state.ledger.read().report(BUDGET).unwrap().overspend, Amount::new(45));
}

/// G1: the node's next start reports the overrun of grants in its log. Only recovery can report the rest.
#[test]
fn overrun_of_grants_missing_in_the_log_is_counted() {
    let (state, own) = (populated_state(), NodeId::new(1));
    let mark = |session, overrun| mark(session, 1, 1, overrun);

    let overspend = |marks: &[Watermark]| {
        apply_all(&state, UnloggedSpend::of(&state, own, &journal(marks)).commands(&state, own));
        state.ledger.read().report(BUDGET).unwrap().overspend.get()
    };
    assert_eq!(overspend(&[mark(1, 5_000)]), 0, "the next start reports this overrun");
    assert_eq!(overspend(&[mark(1, 5_000), mark(4, 7_000)]), 7_001);

    // The same holds if the node's latest session in the log has ended, and the node has opened another
    // since.
    let state = populated_state();
    let over = LedgerCommand::ExpireSession { session: SessionId::new(1) };
    state.ledger.write().apply(state.time(), over);
    let beyond = UnloggedSpend::of(&state, own, &journal(&[mark(1, 5_000), mark(4, 7_000)]));
    apply_all(&state, beyond.commands(&state, own));
    let report = state.ledger.read().report(BUDGET).unwrap();
    assert_eq!((report.overspend.get(), report.overrun.get()), (7_001, 5_000));
}

#[test]
fn a_returned_amount_may_have_been_granted_again() {
    let state = populated_state();
    let (own, session) = (NodeId::new(1), SessionId::new(1));
    let used = Amount::new(1);
    let granted = state.ledger.read().budget(BUDGET).unwrap().current().holding(session).unwrap().granted;
    let window = WindowId::LIFETIME;
    let (returned, overrun) = (granted.saturating_sub(used), Amount::ZERO);
    let report = SpendingReport { budget: BUDGET, window, used, returned, overrun, heard: None };
    let sync =
        Sync { session, sequence: 9, generation: 0, reports: vec![report], asks: vec![], overspent: vec![] };
    state.ledger.write().apply(state.time(), LedgerCommand::Sync(sync));
    let mark = mark(1, granted.get(), granted.get(), 0);
    let beyond =
        UnloggedSpend::of(&state, own, &JournalContents { marks: vec![mark], ..JournalContents::default() });
    assert_eq!(beyond.spent.values().copied().collect::<Vec<_>>(), [granted.saturating_sub(used)]);
}

#[test]
fn a_plan_is_refused_when_anything_has_changed_since() {
    let nodes = DataDirs::new();
    let dir = nodes.node(1, log(), 2);
    let made = plan(std::slice::from_ref(&dir)).unwrap();
    let refused = |why: &str| {
        let error = apply(&made, &dir).unwrap_err();
        assert!(matches!(error, RecoveryError::NotAsPlanned { .. }), "{why}: {error}");
    };
    let identity = Identity::load(&dir).unwrap().unwrap();
    let disk = Host::machine().disk;
    Identity { starts: 2, ..identity }.store(&*disk, &dir).unwrap();
    refused("it was started");
    identity.store(&*disk, &dir).unwrap();
    nodes.write(&dir, 1, [log(), vec![batch(at(1, 5), vec![])]].concat(), 2);
    refused("an entry was appended");
    let other = Plan { format: 2, ..made.clone() };
    assert!(matches!(apply(&other, &dir), Err(RecoveryError::Plan(_))));
}

#[test]
fn duplicate_empty_and_damaged_directories_are_rejected() {
    let nodes = DataDirs::new();
    let one = nodes.node(1, log(), 2);
    let copy = nodes.root.path().join("copy");
    nodes.write(&copy, 1, log(), 2);
    assert!(matches!(plan(&[one.clone(), copy]), Err(RecoveryError::Twice { .. })));
    let empty = nodes.root.path().join("empty");
    std::fs::create_dir(&empty).unwrap();
    assert!(matches!(plan(std::slice::from_ref(&empty)), Err(RecoveryError::NoNode { .. })));
    assert_eq!(files(&empty).len(), 0, "planning creates no files");
    std::fs::remove_dir_all(one.join("raft")).unwrap();
    assert!(matches!(plan(&[one]), Err(RecoveryError::Store(StoreError::Corrupt { .. }))));
}

fn populated_state() -> State {
    let state = State::default();
    log().into_iter().for_each(|entry| drop(state.apply_entry(entry)));
    state
}

fn write_backup(state: &State, path: &Path) -> Vec<u8> {
    let bytes = BackupFile::of(state).pieces().concat();
    std::fs::write(path, &bytes).unwrap();
    bytes
}

#[test]
fn a_backup_holds_the_whole_state_and_any_damage_is_detected() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("a.snapshot");
    let state = populated_state();
    let bytes = write_backup(&state, &path);
    assert_eq!(Backup::read(&path).unwrap().state.hash(), state.hash());
    let contents = inspect(&path).unwrap();
    assert_eq!((contents.index, contents.budgets, contents.nodes, contents.sessions), (4, 1, 3, 3));
    let is_damage = |error: &_| matches!(error, StoreError::Corrupt { .. } | StoreError::Foreign { .. });
    for place in (0..bytes.len()).step_by(7) {
        let mut damaged = bytes.clone();
        damaged[place] ^= 0x10;
        std::fs::write(&path, &damaged).unwrap();
        let error = inspect(&path).unwrap_err();
        assert!(is_damage(&error), "byte {place}: {error}");
    }
    for length in (0..bytes.len()).step_by(7) {
        std::fs::write(&path, &bytes[..length]).unwrap();
        let error = inspect(&path).unwrap_err();
        assert!(is_damage(&error), "{length} bytes: {error}");
    }
}

#[test]
fn a_restore_creates_a_new_cluster_with_the_old_state() {
    let root = TempDir::new().unwrap();
    let (file, dir) = (root.path().join("a.snapshot"), root.path().join("data"));
    write_backup(&populated_state(), &file);
    let clock: Arc<dyn Clock> = ManualClock::at(NOW);
    let options =
        || RestoreOptions { name: "new".parse().unwrap(), peer_address: "10.9.9.9:7000".to_owned() };
    std::fs::create_dir_all(dir.join("lost+found")).unwrap();
    let restored = restore(&file, &dir, options(), &clock).unwrap();
    assert!(restored.node > NodeId::new(3) && restored.cluster != restored.from_cluster);
    assert!(matches!(restore(&file, &dir, options(), &clock), Err(RecoveryError::NotEmpty { .. })));
    let copy = DataDir::open_read_only(&dir).unwrap();
    assert!(copy.place.founder && copy.place.node == restored.node);
    assert_eq!(copy.committed, Some(copy.last));
    assert!(sessions(&copy.state).iter().all(|(_, state)| *state == SessionState::InDoubt));
    let catalog = copy.state.catalog.read();
    assert_eq!(catalog.foundation().unwrap().cluster, copy.place.cluster);
    assert!(catalog.revision().get() > 1_000_000);
    let admin = ApiKeyText::mint(KeyId::new(1), &[3; 32]);
    assert!(catalog.authenticate(admin.expose(), LogTime::default()).is_ok(), "keys still work");
    let checked = verify(&dir).unwrap();
    assert_eq!((checked.lineage, checked.members), (1, vec![restored.node]));
    assert_eq!(checked.address, "10.9.9.9:7000");
    assert!(!dir.join("restoring").exists() && dir.join("lost+found").exists());
    // This restore was interrupted after writing everything, and a node may have served from the directory
    // since.
    std::fs::write(dir.join("restoring"), "").unwrap();
    assert!(matches!(restore(&file, &dir, options(), &clock), Err(RecoveryError::NotEmpty { .. })));
}

#[test]
fn only_one_of_several_concurrent_restores_succeeds() {
    let root = TempDir::new().unwrap();
    let (file, dir) = (root.path().join("a.snapshot"), root.path().join("data"));
    write_backup(&populated_state(), &file);
    // These are the remains of an interrupted restore.
    std::fs::create_dir_all(dir.join("raft")).unwrap();
    std::fs::write(dir.join("restoring"), "").unwrap();
    let clock: Arc<dyn Clock> = ManualClock::at(NOW);
    let attempt = || {
        let options =
            RestoreOptions { name: "new".parse().unwrap(), peer_address: "10.9.9.9:7000".to_owned() };
        restore(&file, &dir, options, &clock)
    };
    let results = std::thread::scope(|scope| {
        let attempts: Vec<_> = (0..4).map(|_| scope.spawn(attempt)).collect();
        attempts.into_iter().map(|attempt| attempt.join().unwrap()).collect::<Vec<_>>()
    });
    assert_eq!(results.iter().filter(|result| result.is_ok()).count(), 1, "{results:?}");
    for error in results.into_iter().filter_map(Result::err) {
        assert!(
            matches!(error, RecoveryError::NotEmpty { .. } | RecoveryError::Store(StoreError::Locked { .. })),
            "{error}"
        );
    }
    verify(&dir).unwrap();
}

#[test]
fn log_time_is_formatted_in_utc() {
    assert_eq!(plan_text::time(LogTime::from_millis(0)), "1970-01-01T00:00:00Z");
    assert_eq!(plan_text::time(LogTime::from_millis(1_800_000_000_999)), "2027-01-15T08:00:00Z");
}
