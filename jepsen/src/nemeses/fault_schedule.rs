//! Which fault strikes whom, when, and for how long: pure, from a seed to a list.

use super::cluster_fault::{Blow, Whom};
use super::node_fault::Harm;
use super::partition_shapes;
use crate::hosts::link_faults::Weather;
use crate::hosts::preload_faults::Faults;
use crate::run_options::Nemesis;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;

/// Between two faults of one nemesis, and before its first.
const PAUSE_MS: std::ops::Range<u64> = 1_000..4_000;
/// For how long one lasts: some are over before anybody notices, some outlast every lease.
const LENGTH_MS: std::ops::Range<u64> = 500..8_000;

/// By how much clocks are off: less than a node minds, more, and hours.
const CLOCKS_MS: [i64; 4] = [400, 3_000, 60_000, CLOCK_OFF_MS_MAX.cast_signed()];
/// The most of them.
pub(crate) const CLOCK_OFF_MS_MAX: u64 = 7_200_000;

/// The most that a clock gains or loses in a second.
const DRIFT_MS: i64 = 500;

/// One fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Stroke {
    /// Its number in the run.
    pub(crate) fault: u64,
    pub(crate) nemesis: Nemesis,
    /// Since nemeses were let loose.
    pub(crate) begins_ms: u64,
    pub(crate) ends_ms: u64,
    pub(crate) blow: Blow,
}

/// The strokes of all nemeses, each with lots of its own: one that is left out changes nothing of the others.
pub(crate) fn plan(seed: u64, nemeses: &[Nemesis], n_nodes: usize, length_ms: u64) -> Vec<Stroke> {
    let mut strokes = Vec::new();
    for nemesis in nemeses {
        let mut draw = ChaCha8Rng::seed_from_u64(seed);
        draw.set_stream(*nemesis as u64 + 1);
        let mut begins_ms = draw.random_range(PAUSE_MS);
        while begins_ms < length_ms {
            let ends_ms = (begins_ms + draw.random_range(LENGTH_MS)).min(length_ms);
            let blow = blow(&mut draw, *nemesis, n_nodes);
            strokes.push(Stroke { fault: 0, nemesis: *nemesis, begins_ms, ends_ms, blow });
            begins_ms = ends_ms + draw.random_range(PAUSE_MS);
        }
    }
    strokes.sort_by_key(|stroke| (stroke.begins_ms, stroke.nemesis));
    (0..).zip(&mut strokes).for_each(|(number, stroke)| stroke.fault = number);
    strokes
}

/// Every kind of fault that a nemesis makes on five nodes: those of a day, in which the rarest comes hundreds of times.
pub(crate) fn kinds(nemesis: Nemesis) -> BTreeSet<String> {
    plan(0, &[nemesis], 5, 86_400_000).iter().map(|stroke| stroke.blow.kind(5)).collect()
}

fn blow(draw: &mut ChaCha8Rng, nemesis: Nemesis, n_nodes: usize) -> Blow {
    let harm = |draw: &mut ChaCha8Rng, harm| Blow::Harm(whom(draw, n_nodes), harm);
    match nemesis {
        Nemesis::Partition if draw.random_bool(0.25) => Blow::CutLeader,
        Nemesis::Partition => {
            let (shape, links) = partition_shapes::draw(draw, n_nodes);
            if draw.random_bool(0.2) { Blow::Flap { shape, links } } else { Blow::Cut { shape, links } }
        }
        Nemesis::Weather => Blow::Weather(weather(draw)),
        Nemesis::Kill => harm(draw, Harm::Kill),
        Nemesis::Restart => harm(draw, Harm::Restart),
        Nemesis::Upgrade => harm(draw, Harm::Upgrade),
        Nemesis::Pause => harm(draw, Harm::Pause),
        Nemesis::Clock => {
            let off_ms =
                *CLOCKS_MS.choose(draw).expect("there are clocks") * [-1, 1][draw.random_range(0..2)];
            let off = match draw.random_range(0..4) {
                0 => Harm::Strobe(off_ms),
                1 => Harm::Drift(off_ms.clamp(-DRIFT_MS, DRIFT_MS)),
                _ => suffers("clock_ms", off_ms),
            };
            harm(draw, off)
        }
        Nemesis::Disk => {
            let fault = match draw.random_range(0..4) {
                0 => Harm::Fill,
                1 => suffers("sync_fails", 1),
                _ => suffers("sync_delay_ms", draw.random_range(20..3_000)),
            };
            harm(draw, fault)
        }
        Nemesis::Power => harm(draw, Harm::CutPower),
        Nemesis::Membership => {
            let corrupt = Harm::Corrupt(draw.random_range(1..200));
            let harms = [Harm::Drain, Harm::Remove, Harm::Lose, Harm::Misjudge, corrupt];
            // One at a time: a majority that is lost with its disks is lost for good.
            let node = Whom::Nodes(vec![draw.random_range(0..n_nodes)]);
            Blow::Harm(node, harms.choose(draw).expect("there are harms").clone())
        }
        Nemesis::Provider => provider(draw, n_nodes),
        Nemesis::Leader => Blow::MoveLead,
    }
}

fn suffers(what: &str, number: i64) -> Harm {
    Harm::Suffer(Faults::from([(what.to_owned(), number)]))
}

fn weather(draw: &mut ChaCha8Rng) -> Weather {
    let fine = Weather::default();
    match draw.random_range(0..5) {
        0 => Weather { delay_ms: draw.random_range(5..150), ..fine },
        1 => Weather { lost: draw.random_range(0.01..0.3), ..fine },
        2 => Weather { doubled: draw.random_range(0.05..0.5), ..fine },
        3 => Weather { overtaken: draw.random_range(0.05..0.5), ..fine },
        _ => Weather { bytes_per_s: Some(draw.random_range(20_000..500_000)), ..fine },
    }
}

/// What providers do, as crates/fake-provider knows it. They never say less than they bill: who believed that would be no worse than his provider.
fn provider(draw: &mut ChaCha8Rng, n_nodes: usize) -> Blow {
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
    if draw.random_bool(0.25) {
        let first = draw.random_range(0..n_nodes);
        let nodes = (0..n_nodes).filter(|node| *node == first || draw.random_bool(0.4)).collect();
        return Blow::CutProvider(nodes);
    }
    let (kind, changes) = faults.choose(draw).expect("there are faults").clone();
    Blow::Misbehave { kind: kind.to_owned(), changes }
}

/// The leader, one node, a minority, a majority, or all.
fn whom(draw: &mut ChaCha8Rng, n_nodes: usize) -> Whom {
    let minority = n_nodes.saturating_sub(1) / 2;
    let counts = [0, 1, 1, minority, minority + 1, n_nodes];
    let count = *counts.choose(draw).expect("there are counts");
    if count == 0 {
        return Whom::Leader;
    }
    let mut nodes: Vec<usize> = (0..n_nodes).collect();
    nodes.shuffle(draw);
    nodes.truncate(count);
    nodes.sort_unstable();
    Whom::Nodes(nodes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;

    const MINUTE: u64 = 60_000;

    #[test]
    fn a_plan_is_its_seeds() {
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
    fn a_nemesis_does_the_same_whoever_is_beside_it() {
        let alone = plan(7, &[Nemesis::Kill], 5, MINUTE);
        let mut beside = plan(7, Nemesis::value_variants(), 5, MINUTE);
        beside.retain(|stroke| stroke.nemesis == Nemesis::Kill);
        let what = |strokes: Vec<Stroke>| -> Vec<_> {
            strokes.into_iter().map(|stroke| (stroke.begins_ms, stroke.ends_ms, stroke.blow)).collect()
        };
        assert_eq!(what(alone), what(beside));
    }

    #[test]
    fn each_nemesis_strikes_within_the_time_and_does_one_thing_at_a_time() {
        for seed in 0..50 {
            for nemesis in Nemesis::value_variants() {
                let strokes = plan(seed, &[*nemesis], 5, 20_000);
                assert!(!strokes.is_empty(), "{nemesis:?} does nothing by seed {seed}");
                assert!(
                    strokes
                        .iter()
                        .all(|stroke| stroke.begins_ms < stroke.ends_ms && stroke.ends_ms <= 20_000)
                );
                assert!(strokes.windows(2).all(|two| two[0].ends_ms < two[1].begins_ms));
            }
        }
    }
}
