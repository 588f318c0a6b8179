//! Derives the fault schedule from a seed: which fault hits which nodes, when, and for how long.

use super::inject_and_heal_cluster_faults::{ClusterFault, FaultTarget};
use super::inject_and_heal_node_faults::NodeFault;
use super::partition_shapes;
use crate::hosts::frame_drop_delay_duplicate::LinkConditions;
use crate::hosts::ld_preload_fsync_and_clock_faults::HostFaults;
use crate::run_options::Nemesis;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// The pause before each fault of a nemesis.
const PAUSE_MS: std::ops::Range<u64> = 1_000..4_000;
/// The duration of a fault. Some end before the cluster notices, and some outlast every lease.
const LENGTH_MS: std::ops::Range<u64> = 500..8_000;

/// The clock offsets, from one that a node tolerates up to hours.
const CLOCK_OFFSETS_MS: [i64; 4] = [400, 3_000, 60_000, CLOCK_OFF_MS_MAX.cast_signed()];
/// The largest clock offset.
pub(crate) const CLOCK_OFF_MS_MAX: u64 = 7_200_000;

/// The most that a drifting clock gains or loses per second.
const DRIFT_MS: i64 = 500;

/// One entry of the schedule, as `plan.json` shows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ScheduledFault {
    /// The fault's number within the run.
    pub(crate) fault: u64,
    pub(crate) nemesis: Nemesis,
    /// The start, measured from when the nemeses begin.
    pub(crate) begins_ms: u64,
    pub(crate) ends_ms: u64,
    pub(crate) blow: ClusterFault,
}

/// Returns the schedule of all nemeses. Each has its own random stream, so that leaving one out does not
/// change the faults of the others.
pub(crate) fn plan(seed: u64, nemeses: &[Nemesis], n_nodes: usize, length_ms: u64) -> Vec<ScheduledFault> {
    let mut schedule = Vec::new();
    for nemesis in nemeses {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(*nemesis as u64 + 1);
        let mut begins_ms = rng.random_range(PAUSE_MS);
        while begins_ms < length_ms {
            let ends_ms = (begins_ms + rng.random_range(LENGTH_MS)).min(length_ms);
            let blow = choose_fault(&mut rng, *nemesis, n_nodes);
            schedule.push(ScheduledFault { fault: 0, nemesis: *nemesis, begins_ms, ends_ms, blow });
            begins_ms = ends_ms + rng.random_range(PAUSE_MS);
        }
    }
    schedule.sort_by_key(|entry| (entry.begins_ms, entry.nemesis));
    (0..).zip(&mut schedule).for_each(|(number, entry)| entry.fault = number);
    schedule
}

/// Returns every kind of fault that a nemesis injects on five nodes. It samples a day's schedule, in which
/// the rarest kind occurs hundreds of times.
pub(crate) fn kinds(nemesis: Nemesis) -> BTreeSet<String> {
    plan(0, &[nemesis], 5, 86_400_000).iter().map(|entry| entry.blow.kind(5)).collect()
}

fn choose_fault(rng: &mut ChaCha8Rng, nemesis: Nemesis, n_nodes: usize) -> ClusterFault {
    let node_fault = |rng: &mut ChaCha8Rng, node_fault| ClusterFault::Harm(target(rng, n_nodes), node_fault);
    match nemesis {
        Nemesis::Partition if rng.random_bool(0.25) => ClusterFault::CutLeader,
        Nemesis::Partition => {
            let (shape, links) = partition_shapes::choose(rng, n_nodes);
            if rng.random_bool(0.2) {
                ClusterFault::Flap { shape, links }
            } else {
                ClusterFault::Cut { shape, links }
            }
        }
        Nemesis::Weather => ClusterFault::Weather(weather(rng)),
        Nemesis::Kill => node_fault(rng, NodeFault::Kill),
        Nemesis::Restart => node_fault(rng, NodeFault::Restart),
        Nemesis::Upgrade => node_fault(rng, NodeFault::Upgrade),
        Nemesis::Pause => node_fault(rng, NodeFault::Pause),
        Nemesis::Clock => {
            let off_ms =
                *CLOCK_OFFSETS_MS.choose(rng).expect("there are clocks") * [-1, 1][rng.random_range(0..2)];
            let off = match rng.random_range(0..4) {
                0 => NodeFault::Strobe(off_ms),
                1 => NodeFault::Drift(off_ms.clamp(-DRIFT_MS, DRIFT_MS)),
                _ => host_fault("clock_ms", off_ms),
            };
            node_fault(rng, off)
        }
        Nemesis::Disk => {
            let fault = match rng.random_range(0..4) {
                0 => NodeFault::Fill,
                1 => host_fault("sync_fails", 1),
                _ => host_fault("sync_delay_ms", rng.random_range(20..3_000)),
            };
            node_fault(rng, fault)
        }
        Nemesis::Power => node_fault(rng, NodeFault::CutPower),
        Nemesis::Membership => {
            let corrupt = NodeFault::Corrupt(rng.random_range(1..200));
            let node_faults =
                [NodeFault::Drain, NodeFault::Remove, NodeFault::Lose, NodeFault::Misjudge, corrupt];
            // Target only one node, because a majority that loses its disks cannot recover.
            let node = FaultTarget::Nodes(vec![rng.random_range(0..n_nodes)]);
            ClusterFault::Harm(node, node_faults.choose(rng).expect("there are harms").clone())
        }
        Nemesis::Provider => provider(rng, n_nodes),
        Nemesis::Leader => ClusterFault::MoveLead,
    }
}

fn host_fault(name: &str, number: i64) -> NodeFault {
    NodeFault::Suffer(HostFaults::from([(name.to_owned(), number)]))
}

fn weather(rng: &mut ChaCha8Rng) -> LinkConditions {
    let fine = LinkConditions::default();
    match rng.random_range(0..5) {
        0 => LinkConditions { delay_ms: rng.random_range(5..150), ..fine },
        1 => LinkConditions { lost: rng.random_range(0.01..0.3), ..fine },
        2 => LinkConditions { doubled: rng.random_range(0.05..0.5), ..fine },
        3 => LinkConditions { overtaken: rng.random_range(0.05..0.5), ..fine },
        _ => LinkConditions { bytes_per_s: Some(rng.random_range(20_000..500_000)), ..fine },
    }
}

/// Chooses a provider fault in the format of crates/fake-provider. The provider never reports less usage than
/// it bills, because a gateway could not detect that.
fn provider(rng: &mut ChaCha8Rng, n_nodes: usize) -> ClusterFault {
    let lie = json!({"prompt_tokens": 400, "completion_tokens": 100});
    let faults = [
        ("hangs", json!({"hang": true})),
        ("slow", json!({"latency_ms": 2_000})),
        ("500", json!({"error_rate": 0.5, "error_status": 500})),
        ("429", json!({"error_rate": 0.5, "error_status": 429, "retry_after_s": 1})),
        ("cuts streams", json!({"cut_after_chunks": 1})),
        ("no usage", json!({"usage": "missing"})),
        ("lies about usage", json!({"usage": {"lie": lie}})),
    ];
    if rng.random_bool(0.25) {
        let first = rng.random_range(0..n_nodes);
        let nodes = (0..n_nodes).filter(|node| *node == first || rng.random_bool(0.4)).collect();
        return ClusterFault::CutProvider(nodes);
    }
    let (kind, changes) = faults.choose(rng).expect("there are faults").clone();
    ClusterFault::Misbehave { kind: kind.to_owned(), changes }
}

/// Chooses the leader, one node, a minority, a majority or all nodes.
fn target(rng: &mut ChaCha8Rng, n_nodes: usize) -> FaultTarget {
    let minority = n_nodes.saturating_sub(1) / 2;
    let counts = [0, 1, 1, minority, minority + 1, n_nodes];
    let count = *counts.choose(rng).expect("there are counts");
    if count == 0 {
        return FaultTarget::Leader;
    }
    let mut nodes: Vec<usize> = (0..n_nodes).collect();
    nodes.shuffle(rng);
    nodes.truncate(count);
    nodes.sort_unstable();
    FaultTarget::Nodes(nodes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;

    const MINUTE: u64 = 60_000;

    #[test]
    fn the_seed_determines_the_schedule() {
        let of = |seed| plan(seed, Nemesis::value_variants(), 5, MINUTE);
        assert_eq!(of(1), of(1));
        assert_ne!(of(1), of(2));
    }

    #[test]
    fn nemeses_make_faults_of_these_kinds() {
        let line = |nemesis: &Nemesis| {
            format!("{}: {}\n", nemesis.name(), Vec::from_iter(kinds(*nemesis)).join(", "))
        };
        expect_test::expect![[r#"
            partition: bridge, flapping, halves, one alone, one way, ring, some links, the leader alone
            weather: bandwidth, delay, duplication, loss, reordering
            kill: a majority, a minority, all, one, the leader
            restart: a majority, a minority, all, one, the leader
            upgrade: a majority, a minority, all, one, the leader
            pause: a majority, a minority, all, one, the leader
            clock: ahead, behind, drift, hours ahead, hours behind, strobe
            disk: fails to sync, full, slow
            power: a majority, a minority, all, one, the leader
            membership: corrupted, drained, lost, removed, taken for dead
            provider: 429, 500, cuts streams, hangs, lies about usage, no usage, out of reach, slow
            leader: moves
        "#]]
        .assert_eq(&Nemesis::value_variants().iter().map(line).collect::<String>());
    }

    #[test]
    fn a_nemesis_schedule_does_not_depend_on_the_others() {
        let alone = plan(7, &[Nemesis::Kill], 5, MINUTE);
        let mut combined = plan(7, Nemesis::value_variants(), 5, MINUTE);
        combined.retain(|entry| entry.nemesis == Nemesis::Kill);
        let outline = |schedule: Vec<ScheduledFault>| -> Vec<_> {
            schedule.into_iter().map(|entry| (entry.begins_ms, entry.ends_ms, entry.blow)).collect()
        };
        assert_eq!(outline(alone), outline(combined));
    }

    #[test]
    fn each_nemesis_has_faults_within_the_run_that_never_overlap() {
        for seed in 0..50 {
            for nemesis in Nemesis::value_variants() {
                let schedule = plan(seed, &[*nemesis], 5, 20_000);
                assert!(!schedule.is_empty(), "{nemesis:?} does nothing by seed {seed}");
                assert!(
                    schedule.iter().all(|entry| entry.begins_ms < entry.ends_ms && entry.ends_ms <= 20_000)
                );
                assert!(schedule.windows(2).all(|two| two[0].ends_ms < two[1].begins_ms));
            }
        }
    }
}
