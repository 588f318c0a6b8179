//! Three operators that run alongside the traffic.
//!
//! One uses budget limits as registers to check linearizability. It is their only writer, so it can check
//! every response. One creates and revokes keys. One changes the limit of a budget that is being spent.

use crate::cluster::world_state_shared_by_tasks::{LiveNode, World};
use crate::random_plan::{ROUTE, RequestPlan};
use crate::states_a_campaign_must_reach::Reached;
use quorate_catalog::{
    Actor, ApiKeyText, Apply, Change, Command as CatalogCommand, Expected as CatalogExpected, KeySpec,
    NewKey, Outcome as CatalogOutcome, Owner, Pepper, Role,
};
use quorate_domain::{Amount, BudgetId, KeyId, Name, NodeId, Revision, Secret, Subject, Unit};
use quorate_gateway::replica::Unavailable;
use quorate_lease::RevocationStatus;
use quorate_ledger::{
    AutoResolve, BudgetSpec, Command, Expected, Kind, Ledger, Outcome, PutBudget, Rejection, Reserve,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The number of budgets that serve as registers.
const REGISTERS: usize = 3;
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of a read that no majority will confirm.
const STALE_READ_TIMEOUT: Duration = Duration::from_millis(200);

/// How long a revoked key is probed: from just before its revocation until well after every lease has
/// expired.
const PROBE_DURATION: Duration = Duration::from_secs(5);
/// The start of the probes' request numbers, above those of the plan.
const FIRST_PROBE_NUMBER: usize = 10_000;

/// Returns the simulated cluster's pepper.
pub(crate) fn pepper() -> Secret<[u8; 32]> {
    Secret::new([7; 32])
}

/// Returns the API key with this number.
pub(crate) fn key_text(number: u64) -> ApiKeyText {
    let secret = [u8::try_from(number % 250).unwrap_or(0); 32];
    ApiKeyText::mint(ApiKeyText::id_from_random(0x9e37_79b9_7f4a_7c15_u64.wrapping_mul(number + 1)), &secret)
}

/// Returns the changes that create the route of all requests. Its provider is never called.
pub(crate) fn new_route() -> [Change; 3] {
    fn spec<T: serde::de::DeserializeOwned>(value: Value) -> T {
        serde_json::from_value(value).expect("the specs below are valid")
    }
    // These values are in the log, so a change of their defaults would change the trace of every seed.
    let provider = json!({
        "name": "provider",
        "base_url": "http://localhost/v1",
        "timeouts": { "first_byte_ms": 300_000, "idle_ms": 120_000, "total_ms": 600_000 },
        "when_client_leaves": { "read_on_ms": 10_000 },
    });
    let model = json!({
        "name": "model", "provider": "provider", "upstream_model": "model", "context_tokens": 1_000,
        "output_tokens_max": 1_000, "price": { "input": "1", "output": "1" },
    });
    let route = json!({ "name": ROUTE, "targets": [{ "model": "model" }] });
    let expected = CatalogExpected::Absent;
    [
        Change::PutProvider { expected, spec: spec(provider) },
        Change::PutModel { expected, spec: spec(model) },
        Change::PutRoute { expected, spec: spec(route) },
    ]
}

/// Returns the organisation that all traffic belongs to.
pub(crate) fn organisation() -> Name {
    Name::parse("acme").expect("a lower-case word is a name")
}

/// Returns the owner of the keys that send traffic.
pub(crate) fn traffic_owner() -> Owner {
    Owner { organisation: Some(organisation()), ..Owner::default() }
}

/// Returns the change that creates a key with default settings.
pub(crate) fn new_key(text: &ApiKeyText, owner: Owner) -> Change {
    new_key_with(text, KeySpec { owner, ..KeySpec::default() })
}

/// Returns the change that creates a key from `spec`.
pub(crate) fn new_key_with(text: &ApiKeyText, spec: KeySpec) -> Change {
    Change::CreateKey(NewKey {
        id: text.id(),
        role: Role::Client,
        spec,
        digest: Pepper::new(pepper()).digest(text.expose()),
    })
}

pub(crate) fn spec(subject: Subject, kind: Kind, limit: u64) -> BudgetSpec {
    let (unit, limit) = (Unit::Tokens, Amount::new(limit));
    BudgetSpec { subject, unit, kind, limit, auto_resolve: AutoResolve::Never, reserve: Reserve::Bound }
}

/// Returns a concurrency limit for `subject`.
pub(crate) fn permits(subject: Subject, limit: u64) -> BudgetSpec {
    BudgetSpec { unit: Unit::Permits, ..spec(subject, Kind::Lifetime, limit) }
}

pub(crate) fn put(spec: BudgetSpec, expected: Expected) -> Command {
    Command::PutBudget(PutBudget { spec, expected })
}

/// Wraps `changes` in an administrator's command.
pub(crate) fn apply(changes: Vec<Change>) -> CatalogCommand {
    CatalogCommand::Apply(Apply { actor: Actor::Node(NodeId::new(1)), reason: None, changes })
}

/// A register's value: the limit and revision of its budget, or `None` if the budget does not exist.
type Entry = Option<(u64, Revision)>;

/// The writer's knowledge of one register.
#[derive(Clone, Debug, Default)]
pub(crate) struct Register {
    known: Entry,
    /// The limits of writes whose result is unknown.
    unknown: BTreeSet<u64>,
}

/// All registers.
#[derive(Debug)]
pub(crate) struct Registers(pub(crate) Vec<Register>);

impl Default for Registers {
    fn default() -> Self {
        Self(vec![Register::default(); REGISTERS])
    }
}

fn subject(index: usize) -> Subject {
    Subject::User(Name::parse(&format!("book-{index}")).expect("lower-case words are names"))
}

fn entry(ledger: &Ledger, index: usize) -> Entry {
    let id = *ledger.budgets_of(&subject(index)).first()?;
    let budget = ledger.budget(id)?;
    Some((budget.spec().limit.get(), budget.revision()))
}

impl World {
    /// Writes and reads random registers through random nodes until `until`.
    pub(crate) async fn exercise_registers(self: Arc<Self>, until: Duration) -> Registers {
        let mut registers = Registers::default();
        let mut limit = 1_000;
        while self.at() < until {
            let pause = self.rng.micros(20_000..400_000);
            tokio::time::sleep(pause).await;
            let Some(alive) = self.random_alive() else { continue };
            let index = self.rng.index(REGISTERS);
            if let Some(former) = self.former_leader() {
                self.read_from_stale_leader(&former, index, (&mut registers.0[index], &mut limit)).await;
                continue;
            }
            if self.rng.per_mille(300) || !registers.0[index].unknown.is_empty() {
                self.read(&alive, index, (&mut registers.0[index], CALL_TIMEOUT)).await;
            } else {
                limit += 1;
                self.write(&alive, index, (&mut registers.0[index], limit)).await;
            }
        }
        registers
    }

    /// Writes through an up-to-date node, and then reads through the former leader, which must not confirm a
    /// stale value.
    async fn read_from_stale_leader(
        &self,
        former: &LiveNode,
        index: usize,
        (register, limit): (&mut Register, &mut u64),
    ) {
        if register.unknown.is_empty()
            && let Some(other) = self.up_to_date()
        {
            *limit += 1;
            self.write(&other, index, (register, *limit)).await;
        }
        self.reach(Reached::FormerLeaderAsked);
        self.read(former, index, (register, STALE_READ_TIMEOUT)).await;
    }

    async fn write(&self, alive: &LiveNode, index: usize, (register, limit): (&mut Register, u64)) {
        let expected = register.known.map_or(Expected::Absent, |(_, revision)| Expected::Revision(revision));
        let command = put(spec(subject(index), Kind::Lifetime, limit), expected);
        let timeout = self.rng.micros(100_000..4_000_000);
        // The node may crash during the call, and then never responds.
        let proposal = tokio::time::timeout(timeout * 2, alive.bridged.propose_ledger(command, timeout));
        let response = proposal.await.unwrap_or(Err(Unavailable::TimedOut));
        self.story.tell(|| {
            format!("register {index}: {limit} through node {}: {response:?}", alive.process.node + 1)
        });
        match response {
            Ok(Outcome::BudgetStored { revision, .. }) => register.known = Some((limit, revision)),
            Ok(other) => {
                let what =
                    format!("register {index}: its only writer received {other:?} at {:?}", register.known);
                self.violate("linearizable", what);
            }
            Err(Unavailable::NoQuorum) => self.reach(Reached::WriteUnavailable),
            Err(Unavailable::TimedOut | Unavailable::Stopped) => {
                self.reach(Reached::WriteUnknown);
                register.unknown.insert(limit);
            }
        }
    }

    /// Reads a register through a node, and returns whether the read succeeded. The value must be that of the
    /// last acknowledged write, or of a write with an unknown result.
    pub(crate) async fn read(
        &self,
        alive: &LiveNode,
        index: usize,
        (register, within): (&mut Register, Duration),
    ) -> bool {
        let barrier = tokio::time::timeout(within * 2, alive.bridged.read_barrier(within));
        if !matches!(barrier.await, Ok(Ok(()))) || !alive.process.is_alive() {
            return false;
        }
        let found = entry(&alive.replica.state().ledger.read(), index);
        self.reach(Reached::ReadAnswered);
        if found == register.known {
            // A write that is not visible yet may still commit, so it stays unknown.
            return true;
        }
        let is_pending_write = found.is_some_and(|(limit, _)| register.unknown.contains(&limit));
        if !is_pending_write {
            let what = format!("register {index}: {found:?} was read where {:?} was written", register.known);
            self.violate("linearizable", what);
        }
        self.reach(Reached::UnknownWriteApplied);
        register.unknown.retain(|limit| found.is_none_or(|(is, _)| *limit != is));
        register.known = found;
        true
    }

    /// Reads every register through every serving node, to check that no acknowledged write is lost.
    pub(crate) async fn read_all_registers(&self, registers: &mut Registers) {
        for alive in self.all_alive() {
            for (index, register) in registers.0.iter_mut().enumerate() {
                if !self.read(&alive, index, (register, CALL_TIMEOUT)).await {
                    self.violate("live", format!("node {} confirms no read", alive.process.node + 1));
                }
            }
        }
    }

    /// Applies the plan's limit changes to a budget that is being spent.
    pub(crate) async fn change_limits(self: Arc<Self>, budget: BudgetId, subject: Subject) {
        let start = self.at();
        for (at_ms, limit) in self.plan.limit_changes.clone() {
            let due = start + Duration::from_millis(at_ms);
            tokio::time::sleep(due.saturating_sub(self.at())).await;
            let Some(alive) = self.random_alive() else { continue };
            {
                let mut checker = self.checker.lock();
                let allowed = checker.allowed.entry(budget).or_default();
                *allowed = limit.max(*allowed);
            }
            self.story.tell(|| format!("the limit of budget {budget} is set to {limit}"));
            let command = put(spec(subject.clone(), Kind::Lifetime, limit), Expected::Any);
            let _ = alive.bridged.propose_ledger(command, CALL_TIMEOUT).await;
        }
    }

    /// Creates keys, and revokes the `revoked` keys at `at`. Returns the new keys, which must exist at the
    /// end.
    pub(crate) async fn create_and_revoke_keys(
        self: Arc<Self>,
        (revoked, at): ([KeyId; 2], Duration),
    ) -> Vec<KeyId> {
        let mut created = Vec::new();
        let mut number = 100;
        while number < 103 && self.at() < at {
            number += 1;
            tokio::time::sleep(self.rng.micros(200_000..1_500_000)).await;
            let (text, Some(alive)) = (key_text(number), self.random_alive()) else { continue };
            let proposed =
                alive.bridged.propose_catalog(apply(vec![new_key(&text, traffic_owner())]), CALL_TIMEOUT);
            match tokio::time::timeout(CALL_TIMEOUT * 2, proposed).await {
                Ok(Ok(CatalogOutcome::Applied { .. })) => created.push(text.id()),
                Ok(Ok(CatalogOutcome::Rejected(rejection))) => {
                    self.violate("linearizable", format!("a new key was refused: {rejection}"));
                }
                Ok(Err(_)) | Err(_) => {}
            }
        }
        tokio::time::sleep(at.saturating_sub(self.at())).await;
        self.revoke(revoked).await;
        created
    }

    async fn revoke(self: &Arc<Self>, ids: [KeyId; 2]) {
        for id in ids {
            self.checker.lock().revocations.entry(id).or_default();
        }
        for _ in 0..3 {
            let Some(alive) = self.up_to_date() else { return };
            let revoke = |id| Change::RevokeKey { id, expected: CatalogExpected::Any };
            let proposed = alive.bridged.propose_catalog(apply(ids.map(revoke).to_vec()), CALL_TIMEOUT);
            let response = tokio::time::timeout(CALL_TIMEOUT * 2, proposed).await;
            if matches!(response, Ok(Ok(CatalogOutcome::Applied { .. }))) {
                return self.await_revocation(&alive, &ids).await;
            }
        }
    }

    /// Sends requests to every node repeatedly, with a key that is about to be revoked.
    pub(crate) async fn probe_revoked_key(self: Arc<Self>, (text, from): (String, Duration)) {
        tokio::time::sleep(from.saturating_sub(self.at())).await;
        let until = self.at() + PROBE_DURATION;
        let mut number = FIRST_PROBE_NUMBER;
        while self.at() < until {
            tokio::time::sleep(self.rng.micros(50_000..250_000)).await;
            for alive in self.all_alive() {
                number += 1;
                let (world, text) = (self.clone(), text.clone());
                alive.process.clone().spawn(async move {
                    alive.process.runnable().await;
                    world.serve(&alive, (number, &RequestPlan::small()), &text).await;
                });
            }
        }
    }

    /// Waits for the revocation barrier, as the admin API does after the commit.
    pub(super) async fn await_revocation(&self, alive: &LiveNode, ids: &[KeyId]) {
        let since = alive.clock.mono();
        if alive.bridged.read_barrier(CALL_TIMEOUT).await.is_err() {
            return;
        }
        let waited = tokio::time::timeout(Duration::from_secs(10), alive.bridged.everywhere(since)).await;
        let Ok(status) = waited else { return };
        if !alive.process.is_alive() {
            return;
        }
        self.story.tell(|| format!("keys {ids:?} are revoked: {status:?}"));
        for id in ids {
            self.checker.lock().revocations.entry(*id).or_default().returned = Some(self.at());
        }
        self.reach(match status {
            RevocationStatus::Acknowledged => Reached::RevokedEverywhere,
            RevocationStatus::WaitedOut(_) => Reached::RevocationWaitedOut,
            RevocationStatus::Open(_) => return,
        });
    }
}

/// Returns whether `outcome` shows that the budget exists.
pub(crate) fn budget_exists(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::BudgetStored { .. } | Outcome::Rejected(Rejection::BudgetExists(_)))
}
