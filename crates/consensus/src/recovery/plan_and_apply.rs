//! Plans and applies the recovery of a cluster that has lost its majority for good.
//!
//! The log changes in one synced write, so a crash leaves it either unchanged or recovered.

use super::choose_copy::{Choice, CopySummary, Voters, choose};
use super::error::RecoveryError;
use super::plan_format::{Charged, CopyRead, FORMAT, LeftBehind, LogPosition, Plan, Uncertain, Unknowable};
use super::read_data_dir::DataDir;
use super::recovery_entries::{self, Survivor};
use super::unlogged_spend::UnloggedSpend;
use super::{describe_log_entries, plan_text};
use crate::host::Host;
use crate::raft_types;
use crate::store::{ClusterIdentity, Identity};
use quorate_domain::{LogTime, NodeId};
use quorate_ledger::SessionState;
use quorate_membership::PlanId;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The result of applying a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applied {
    /// This call applied the plan.
    Now,
    /// The plan had already been applied.
    Before,
}

/// Reads the directories of stopped nodes, and chooses the one from which the cluster continues. Changes
/// nothing.
///
/// `dirs` must not be empty. `was_copied` returns whether a directory was copied or moved.
///
/// # Errors
/// Fails if a directory is unreadable or in use, if the directories do not belong together, or if they form a
/// majority and so need no recovery.
pub fn plan(dirs: &[PathBuf], was_copied: impl Fn(&Path) -> bool) -> Result<Plan, RecoveryError> {
    let read = |dir: &PathBuf| {
        let mut copy = DataDir::open_read_only(dir)?;
        copy.journal.is_copied |= was_copied(dir);
        Ok(copy)
    };
    let copies = dirs.iter().map(read).collect::<Result<Vec<_>, RecoveryError>>()?;
    check_same_cluster(&copies)?;
    let summaries: Vec<_> = copies.iter().map(DataDir::summary).collect();
    let choice = choose(&summaries, |index| copies.get(index).map(DataDir::voters).unwrap_or_default());
    let choice = choice
        .map_err(|majority| RecoveryError::Majority { given: majority.given, voters: majority.voters })?;
    let keeper = copies.get(choice.best).expect("the best copy is one of them");
    if keeper.state.membership.read().get(keeper.place.node).is_none() {
        return Err(RecoveryError::NoMember(keeper.place.node));
    }
    Ok(keeper.plan(&copies, &choice))
}

/// Applies a plan to the directory that it chose. A second call changes nothing.
///
/// # Errors
/// Fails if the directory does not match the plan, is in use or cannot be written.
pub fn apply(plan: &Plan, dir: &Path) -> Result<Applied, RecoveryError> {
    if plan.format != FORMAT {
        return Err(RecoveryError::Plan(format!("its format is {}, not {FORMAT}", plan.format)));
    }
    let (copy, database) = DataDir::open(dir)?;
    let id = u64::from_str_radix(&plan.plan, 16).map(PlanId::new);
    let id = id.map_err(|_| RecoveryError::Plan(format!("{:?} is not a plan id", plan.plan)))?;
    if copy.state.membership.read().fence().plan() == Some(id) {
        // A crash may have happened between writing the log and writing the identity.
        copy.store_lineage(plan.next_lineage())?;
        return Ok(Applied::Before);
    }
    copy.check_matches_plan(plan, id)?;
    let survivor = copy.survivor().ok_or(RecoveryError::NoMember(copy.place.node))?;
    database.write_synced(
        recovery_entries::recovery(&copy.state, &survivor, id, &copy.unlogged_spend()).writes(),
    )?;
    copy.store_lineage(plan.next_lineage())?;
    Ok(Applied::Now)
}

fn check_same_cluster(copies: &[DataDir]) -> Result<(), RecoveryError> {
    let newest = copies.iter().map(DataDir::lineage).max().unwrap_or_default();
    for (index, copy) in copies.iter().enumerate() {
        let dir = copy.dir.clone();
        for other in copies.iter().skip(index + 1) {
            let (ours, theirs) = (copy.place, other.place);
            if ours.cluster != theirs.cluster {
                let (expected, found) =
                    (plan_text::hex(ours.cluster.get()), plan_text::hex(theirs.cluster.get()));
                return Err(RecoveryError::OtherCluster { dir, expected, other: other.dir.clone(), found });
            }
            if ours.node == theirs.node {
                return Err(RecoveryError::Twice { node: ours.node, dir, other: other.dir.clone() });
            }
        }
        if copy.lineage() < newest {
            return Err(RecoveryError::LeftBehind { dir, found: copy.lineage(), newest });
        }
    }
    Ok(())
}

impl DataDir {
    fn summary(&self) -> CopySummary {
        CopySummary { node: self.place.node, last: self.last, committed: self.committed }
    }

    fn lineage(&self) -> u32 {
        self.state.membership.read().lineage()
    }

    /// Returns the voter sets under which entries may have been committed, the latest last.
    fn voters(&self) -> Vec<Voters> {
        self.memberships.iter().map(|known| known.membership().get_joint_config().clone()).collect()
    }

    fn describe(&self) -> CopyRead {
        CopyRead {
            directory: self.dir.display().to_string(),
            node: self.place.node,
            name: self.name_of(self.place.node),
            last: self.last.into(),
            committed: self.committed.map(LogPosition::from).unwrap_or_default(),
        }
    }

    fn name_of(&self, node: NodeId) -> String {
        let members = self.state.membership.read();
        members.get(node).map_or_else(|| format!("node-{node}"), |record| record.name.to_string())
    }

    /// Returns the plan's id. It is derived from the directory's content, so planning again gives the same
    /// id.
    fn plan_id(&self) -> PlanId {
        let sum = Sha256::new().chain_update(b"recover").chain_update(self.digest).finalize();
        PlanId::new(sum.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes)))
    }

    fn plan(&self, copies: &[Self], choice: &Choice) -> Plan {
        let others = copies.iter().filter(|copy| copy.place.node != self.place.node);
        Plan {
            format: FORMAT,
            plan: self.plan_id().to_string(),
            cluster: plan_text::hex(self.place.cluster.get()),
            lineage: self.lineage(),
            keeper: self.describe(),
            why: choice.why.to_owned(),
            digest: self.digest.iter().map(|byte| format!("{byte:02x}")).collect(),
            others: others.map(Self::describe).collect(),
            proven: choice.proven.map(LogPosition::from).unwrap_or_default(),
            uncertain: self.uncertain_entries(choice.proven),
            unknowable: self.unknowable(choice),
            left_behind: self.left_behind(copies),
            charged: self.charged(),
            spent_beyond: self.spent_beyond(),
        }
    }

    /// Describes the entries after `proven`.
    fn uncertain_entries(&self, proven: Option<raft_types::LogId>) -> Vec<Uncertain> {
        let entries = self.log.entries.iter().filter(|entry| Some(entry.log_id) > proven);
        entries
            .map(|entry| Uncertain {
                at: entry.log_id.into(),
                log_time_ms: describe_log_entries::time(entry),
                asks: describe_log_entries::of(entry),
            })
            .collect()
    }

    fn unknowable(&self, choice: &Choice) -> Unknowable {
        if choice.others_decide {
            Unknowable::Later { after: self.last.into(), since_ms: self.time() }
        } else {
            Unknowable::Nothing
        }
    }

    fn time(&self) -> LogTime {
        self.state.time()
    }

    fn left_behind(&self, copies: &[Self]) -> Vec<LeftBehind> {
        let voters: BTreeSet<u64> = self.voters().into_iter().flatten().flatten().collect();
        let was_read = |node| copies.iter().any(|copy| copy.place.node == node);
        let members = self.state.membership.read();
        let others = members.iter().filter(|(node, _)| *node != self.place.node);
        others
            .map(|(node, record)| LeftBehind {
                node,
                name: record.name.to_string(),
                address: record.address().to_owned(),
                is_voter: voters.contains(&node.get()),
                was_read: was_read(node),
            })
            .collect()
    }

    /// Returns the outstanding grants of the other nodes' live sessions, which count as spent after the
    /// recovery (G1). Includes this node's own if its directory was copied, because its spending since the
    /// copy is unknown.
    fn charged(&self) -> Vec<Charged> {
        let ledger = self.state.ledger.read();
        let mut charged = Vec::new();
        for (id, budget) in ledger.unpacked_budgets() {
            for (session, holding) in
                budget.accounts().chain(budget.next()).flat_map(|account| account.holdings())
            {
                let Some(holder) = ledger.session(session) else { continue };
                let amount = holding.outstanding().get();
                if (holder.node == self.place.node && !self.journal.is_copied)
                    || holder.state != SessionState::Live
                    || amount == 0
                {
                    continue;
                }
                let (subject, unit) = (budget.spec().subject.to_string(), budget.spec().unit.to_string());
                charged.push(Charged { budget: id, subject, unit, node: holder.node, session, amount });
            }
        }
        charged
    }

    fn unlogged_spend(&self) -> UnloggedSpend {
        UnloggedSpend::of(&self.state, self.place.node, &self.journal)
    }

    fn spent_beyond(&self) -> Vec<Charged> {
        let ledger = self.state.ledger.read();
        let (node, session) = (self.place.node, ledger.latest_session(self.place.node));
        let beyond = self.unlogged_spend().spent.into_iter();
        let charged = beyond.filter_map(|(id, amount)| {
            let spec = ledger.budget(id)?.spec();
            let (subject, unit) = (spec.subject.to_string(), spec.unit.to_string());
            Some(Charged { budget: id, subject, unit, node, session, amount: amount.get() })
        });
        charged.collect()
    }

    fn survivor(&self) -> Option<Survivor> {
        let address = self.state.membership.read().get(self.place.node)?.address().to_owned();
        let term = self.log.vote.map_or(0, |vote| vote.term);
        Some(Survivor { node: self.place.node, address, last: self.last, term })
    }

    /// Stores the lineage in the directory's identity, unless that already has the same or a later one.
    fn store_lineage(&self, lineage: u32) -> Result<(), RecoveryError> {
        let known = Identity::load(&self.dir)?.filter(|identity| identity.place == Some(self.place));
        let Some(identity) = known.filter(|_| self.place.lineage < lineage) else { return Ok(()) };
        let place = Some(ClusterIdentity { lineage, ..self.place });
        Ok(Identity { place, ..identity }.store(&*Host::machine().disk, &self.dir)?)
    }

    fn check_matches_plan(&self, plan: &Plan, id: PlanId) -> Result<(), RecoveryError> {
        let why = if plan.cluster != plan_text::hex(self.place.cluster.get()) {
            format!(
                "it belongs to cluster {}, but the plan is for {}",
                plan_text::hex(self.place.cluster.get()),
                plan.cluster
            )
        } else if plan.keeper.node != self.place.node {
            format!("it belongs to node {}, but the plan is for node {}", self.place.node, plan.keeper.node)
        } else if self.plan_id() != id || plan.lineage != self.lineage() {
            "it has changed since the plan was made; was the node started?".to_owned()
        } else {
            return Ok(());
        };
        Err(RecoveryError::NotAsPlanned { dir: self.dir.clone(), why })
    }
}
