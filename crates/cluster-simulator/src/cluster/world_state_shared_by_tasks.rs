//! The state that all tasks of a run share, and queries about the running nodes.

use crate::check_invariants_against_true_bills::Checker;
use crate::event_log_and_determinism_digest::Story;
use crate::outages::Outages;
use crate::random_plan::{FaultTarget, Plan};
use crate::random_streams::SeededRng;
use crate::simulated_host::crash_at_chosen_point::CrashTrigger;
use crate::simulated_host::crashing_disk::{Image, Storage};
use crate::simulated_host::drifting_clock::MachineClock;
use crate::simulated_host::faulty_network::{CrashKind, SimNetwork};
use crate::simulated_host::node_process::Process;
use crate::states_a_campaign_must_reach::Reached;
use crate::true_time_of_run::now;
use parking_lot::{Mutex, MutexGuard};
use quorate_consensus::{Journal, Replica, Role};
use quorate_domain::{BootId, BudgetId, Clock, LogTime, NodeId, WindowId};
use quorate_gateway::Funds;
use quorate_gateway::simulator_exports::{Admission, BudgetQueue, NodeContext};
use quorate_simulator::MachineMemory;
use quorate_wallet::TallyStore;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The shared state of a run.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) plan: Plan,
    pub(crate) start: Instant,
    pub(crate) story: Arc<Story>,
    pub(crate) network: Arc<SimNetwork>,
    pub(crate) rng: SeededRng,
    pub(crate) checker: Mutex<Checker>,
    /// Each budget's open window and queue length at the last poll.
    pub(crate) windows: Mutex<BTreeMap<BudgetId, (WindowId, usize)>>,
    /// The log time at the last poll.
    pub(crate) log_time: Mutex<LogTime>,
    /// Whether the fault phase has ended.
    pub(crate) is_healed: AtomicBool,
    pub(crate) machines: Vec<Machine>,
    /// The tasks that outlive nodes: providers, clients, operators and faults.
    tasks: Mutex<JoinSet<()>>,
}

/// A simulated machine, which hosts one node.
#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) storage: Arc<Storage>,
    pub(crate) clock: Arc<MachineClock>,
    pub(crate) memory: Mutex<Arc<MachineMemory>>,
    pub(crate) outages: Mutex<Outages>,
    pub(crate) state: Mutex<MachineState>,
}

/// The part of a machine's state that changes as its node starts and stops.
#[derive(Debug, Default)]
pub(crate) struct MachineState {
    /// The node's process, from the moment it starts.
    pub(crate) process: Option<Arc<Process>>,
    /// The node, once it is a member and serves.
    pub(crate) alive: Option<Arc<LiveNode>>,
    /// Whether the node is draining.
    pub(crate) drains: bool,
    /// Whether the node was removed for good, or has not joined yet.
    pub(crate) is_out: bool,
    /// The files that an old copy replaced, until the cluster accepts or refuses that copy.
    pub(crate) newer_disk: Option<Image>,
    /// The last old copy that was refused, and the boot id that it started with.
    pub(crate) refused_copy: Option<(BootId, Image)>,
}

impl World {
    pub(crate) fn new(plan: Plan, with_story: bool) -> Self {
        let start = now();
        let story = Arc::new(Story::new(start, with_story));
        let seed = plan.seed;
        let triggers: Vec<Arc<CrashTrigger>> = (0..=plan.nodes).map(|_| Arc::default()).collect();
        let network_inputs = (SeededRng::of(seed, 2), story.clone());
        let network = Arc::new(SimNetwork::new(plan.latency.clone(), network_inputs, triggers.clone()));
        let storage = |index: usize| {
            Storage::new(SeededRng::of(seed, 10 + index as u64), plan.sync_us, triggers[index].clone())
        };
        let machine = |index: usize| Machine {
            storage: Arc::new(storage(index)),
            clock: Arc::new(MachineClock::new(start, plan.ppm[index], plan.before_minute_ms)),
            memory: Mutex::default(),
            outages: Mutex::default(),
            state: Mutex::new(MachineState { is_out: index >= plan.nodes, ..MachineState::default() }),
        };
        let machines = (0..=plan.nodes).map(machine).collect();
        let rng = SeededRng::of(seed, 3);
        Self {
            plan,
            start,
            story,
            network,
            rng,
            checker: Mutex::default(),
            windows: Mutex::default(),
            log_time: Mutex::default(),
            is_healed: AtomicBool::new(false),
            machines,
            tasks: Mutex::default(),
        }
    }

    /// Returns the time since the run began.
    pub(crate) fn at(&self) -> Duration {
        now() - self.start
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.lock().spawn(task);
    }

    pub(crate) fn reach(&self, state: Reached) {
        self.checker.lock().reach(state);
    }

    pub(crate) fn reach_if(&self, condition: bool, state: Reached) {
        if condition {
            self.reach(state);
        }
    }

    pub(crate) fn state(&self, index: usize) -> MutexGuard<'_, MachineState> {
        self.machines[index].state.lock()
    }

    pub(crate) fn violate(&self, id: &str, what: String) {
        self.story.tell(|| format!("BROKEN {id}: {what}"));
        self.checker.lock().violate(id, what);
    }

    pub(crate) fn is_healed(&self) -> bool {
        self.is_healed.load(Ordering::Relaxed)
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.checker.lock().violation.is_some()
    }

    /// Returns the node on a machine, if it is serving.
    pub(crate) fn alive(&self, index: usize) -> Option<Arc<LiveNode>> {
        self.state(index).alive.clone()
    }

    /// Returns all serving nodes.
    pub(crate) fn all_alive(&self) -> Vec<Arc<LiveNode>> {
        (0..self.machines.len()).filter_map(|index| self.alive(index)).collect()
    }

    /// Returns a random serving node.
    pub(crate) fn random_alive(&self) -> Option<Arc<LiveNode>> {
        let all = self.all_alive();
        (!all.is_empty()).then(|| all[self.rng.index(all.len())].clone())
    }

    /// Returns the serving node that has applied the most log entries.
    pub(crate) fn furthest(&self) -> Option<Arc<LiveNode>> {
        self.all_alive()
            .into_iter()
            .max_by_key(|alive| alive.replica.state().log_digest().map(|history| history.applied))
    }

    /// Returns the term and the index of each node that considers itself the leader, in ascending order.
    fn leaders(&self) -> Vec<(u64, usize)> {
        let leaders = self.all_alive().into_iter().filter_map(|alive| {
            let status = alive.replica.status();
            (status.role == Role::Leader).then_some((status.term, alive.process.node))
        });
        let mut leaders: Vec<_> = leaders.collect();
        leaders.sort_unstable();
        leaders
    }

    /// Returns the leader's index. If several nodes claim to lead, the one with the latest term wins.
    pub(crate) fn leader(&self) -> Option<usize> {
        self.leaders().pop().map(|(_, index)| index)
    }

    /// Returns a leader that does not know that it has been replaced. In openraft's order of votes, two nodes
    /// may even lead in the same term.
    pub(crate) fn former_leader(&self) -> Option<Arc<LiveNode>> {
        let leaders = self.leaders();
        (leaders.len() > 1).then(|| self.alive(leaders[0].1)).flatten()
    }

    /// Returns a node that knows the latest term.
    pub(crate) fn up_to_date(&self) -> Option<Arc<LiveNode>> {
        let all = self.all_alive().into_iter();
        all.max_by_key(|alive| (alive.replica.status().term, alive.replica.leader().borrow().is_some()))
    }

    pub(crate) fn resolve_target(&self, target: FaultTarget) -> Option<usize> {
        match target {
            FaultTarget::Node(index) => Some(index),
            FaultTarget::Leader => self.leader(),
        }
    }

    /// Gives the checker the current leaders and the unreserved amounts.
    pub(crate) fn observe(&self) {
        for alive in self.all_alive() {
            let status = alive.replica.status();
            if status.role == Role::Leader {
                self.checker.lock().observe_leader(alive.process.node, status.term);
            }
        }
        self.sample_unreserved();
    }

    /// Gives the rate-limit oracle the most advanced ledger.
    pub(crate) fn observe_rate_limits(&self) {
        if let Some(furthest) = self.furthest() {
            let ledger = furthest.replica.state().ledger.read();
            self.checker.lock().rates.observe(&ledger);
        }
    }

    pub(crate) fn sample_unreserved(&self) {
        if let Some(furthest) = self.furthest() {
            let wallets = self.all_alive().into_iter().filter_map(|alive| alive.funds.wallet());
            let ledger = furthest.replica.state().ledger.read();
            self.checker.lock().sample_unreserved(&ledger, wallets, self.at());
        }
    }

    /// Returns whether the most advanced ledger shows outstanding grants for a node.
    pub(crate) fn holds_grants(&self, index: usize) -> bool {
        let Some(furthest) = self.furthest() else { return false };
        let Some(node) = self.alive(index).map(|alive| alive.replica.node()) else { return false };
        let ledger = furthest.replica.state().ledger.read();
        let session = ledger.latest_session(node);
        let holds = |account: &quorate_ledger::Account| {
            account.holding(session).is_some_and(|holding| !holding.outstanding().is_zero())
        };
        ledger.budgets().any(|(_, budget)| budget.accounts().any(holds))
    }

    /// Returns whether a node has overspend that the ledger does not know of.
    fn has_overspent(&self, index: usize) -> bool {
        let Some(furthest) = self.furthest() else { return false };
        let ledger = furthest.replica.state().ledger.read();
        self.checker.lock().overspend_by_budget(&ledger).unreported_by(node_id(index), &ledger) > 0
    }

    /// Ends the process on a machine, and applies the crash to its memory and its disk.
    pub(crate) fn crash(&self, index: usize, kind: CrashKind) {
        let process = self.state(index).process.clone();
        let Some(process) = process.filter(|process| process.is_alive()) else { return };
        self.reach_if(self.holds_grants(index), Reached::CrashedWithGrant);
        self.reach_if(self.has_overspent(index), Reached::DiedOverspent);
        self.story.tell(|| format!("node {} {kind:?}", index + 1));
        // The dead process's reservations are dropped later, and must not reach what the next one reads.
        let left = std::mem::take(&mut *self.machines[index].memory.lock()).load();
        if let Some(bytes) = left.filter(|_| kind == CrashKind::Killed) {
            self.machines[index].memory.lock().replace(&bytes);
        }
        process.end(kind);
        self.disturb();
        self.machines[index].storage.crash();
        let mut state = self.state(index);
        (state.alive, state.process, state.drains) = (None, None, false);
    }
}

/// Returns the id of the node on a machine. Nodes join one by one, in the order of their machines.
pub(crate) fn node_id(index: usize) -> NodeId {
    NodeId::new(index as u64 + 1)
}

/// A serving node.
pub(crate) struct LiveNode {
    pub(crate) process: Arc<Process>,
    pub(crate) replica: Replica,
    pub(crate) bridged: Arc<dyn quorate_gateway::replica::Replica>,
    pub(crate) funds: Funds,
    pub(crate) context: Arc<NodeContext>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) queue: BudgetQueue,
    pub(crate) journal: Journal,
    pub(crate) clock: Arc<dyn Clock>,
    /// The number of requests in progress.
    pub(crate) busy: AtomicUsize,
    pub(crate) stop_funds: CancellationToken,
    pub(crate) funds_stopped: CancellationToken,
    pub(super) stop_raft: CancellationToken,
    pub(super) raft_stopped: CancellationToken,
}

impl fmt::Debug for LiveNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Alive").field("node", &self.process.node).finish_non_exhaustive()
    }
}
