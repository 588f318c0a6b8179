//! Picks the candidate for a question, and describes the questions around it for the error model.

use super::advice::Candidate;
use super::probe::Probe;
use super::questions::Questions;
use quorate_catalog::Fraction;
use quorate_domain::MonoTime;
use std::collections::BTreeMap;

/// The nearest questions that are tested for vetoes, and those of them that count as the candidate's
/// neighbours.
const SHORTLIST: usize = 32;
const NEIGHBOURS: usize = 7;
/// A neighbour's weight falls by a factor of e for each tenth of similarity below the candidate's.
const KERNEL: f32 = 10.0;
/// A group with less weight changes the risk too little to be worth a comparison.
const RIVAL_WEIGHT_MIN: f32 = 0.7;

/// Returns the nearest question that no veto excludes, and its similarity.
pub(super) fn find_candidate(
    questions: &Questions,
    probe: &Probe,
    similarity_min: Fraction,
    now: MonoTime,
) -> Option<(Candidate, f32)> {
    let nearest = questions.nearest(probe, SHORTLIST, now);
    let close = nearest.iter().take_while(|(similarity, _)| f64::from(*similarity) >= similarity_min.get());
    let (similarity, best) = close.copied().find(|(_, item)| !item.probe.conflicts_with(probe))?;

    let (votes, mut rivals) = (questions.votes(best.group), BTreeMap::new());
    // The starting values keep the logarithms finite.
    let (mut agreeing, mut others, mut disagreeing) = (1.0_f32, 0.1_f32, 0.1_f32);
    let (mut checks, mut failures) = (best.checks as f32 + 1.0, best.failures as f32 + 0.2);
    // A vetoed neighbour is never served, but its answer still says how uniform the area is.
    for (own, item) in nearest.iter().filter(|(_, item)| item.key != best.key).take(NEIGHBOURS) {
        let weight = (KERNEL * (own - similarity)).exp();
        checks += weight * item.checks as f32;
        failures += weight * item.failures as f32;
        if item.group == best.group {
            agreeing += weight;
            continue;
        }
        others += weight;
        if votes.get(&item.group).is_some_and(|votes| *votes < 0) {
            disagreeing += weight;
        } else {
            rivals.entry(item.group).or_insert((0.0, item.key)).0 += weight;
        }
    }
    let rivals = rivals.into_values().filter(|(weight, _)| *weight > RIVAL_WEIGHT_MIN);
    let rival = rivals.max_by(|one, other| f32::total_cmp(&one.0, &other.0)).map(|(_, key)| key);
    let distance = (1.02 - similarity).max(0.01);
    // The offsets put typical values near zero.
    let features = [
        distance.ln() + 2.0,
        agreeing.ln(),
        others.ln(),
        disagreeing.ln() + 2.0,
        (failures / checks).ln() + 2.0,
    ];
    Some((Candidate { key: best.key, features, rival, is_likely: false }, similarity))
}
