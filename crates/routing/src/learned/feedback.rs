//! Turns clients' ratings into a correction of a router's weights.
//!
//! A rating scores one target only, and its client chooses whether to send it. So ratings change which prompts
//! look hard, but never the measured quality.

use super::ridge::{Columns, Row, solve};
use quorate_catalog::learning::{Rating, RouteLearning};
use std::collections::BTreeMap;

/// On a shared route, no client has more ratings counted than the one in this place.
const CLIENTS_MIN: usize = 3;
/// The weight of a rating, against that of a judged example.
const WEIGHT: f64 = 0.5;

/// Returns the ratings of a target that count, by client.
///
/// Only the differences among a client's own ratings are used, so a client whose ratings are all equal is left out.
pub(super) fn counted(state: &RouteLearning, target: usize) -> Vec<Vec<&Rating>> {
    let mut by_client = BTreeMap::<u64, Vec<&Rating>>::new();
    for rating in state.ratings.iter().rev().filter(|rating| rating.target == target) {
        by_client.entry(rating.client).or_default().push(rating);
    }
    by_client.retain(|_, own| own.iter().any(|rating| rating.score != own[0].score));
    if let Some(only) = only_client(state) {
        return by_client.remove(&only).into_iter().collect();
    }
    let mut clients: Vec<_> = by_client.into_values().collect();
    clients.sort_by_key(|own| std::cmp::Reverse(own.len()));
    let Some(count_max) = clients.get(CLIENTS_MIN - 1).map(Vec::len) else { return Vec::new() };
    clients.iter_mut().for_each(|own| own.truncate(count_max));
    clients
}

/// Returns the client that all examples were sampled from, if the route is not shared.
fn only_client(state: &RouteLearning) -> Option<u64> {
    let first = state.examples.first()?.client;
    first.filter(|_| state.examples.iter().all(|example| example.client == first))
}

/// Returns the weights that raise the predicted loss for prompts like those that were rated low.
pub(super) fn correction(state: &RouteLearning, target: usize, columns: &Columns) -> Vec<f64> {
    let mut rated = Vec::new();
    for own in counted(state, target) {
        let mean = own.iter().map(|rating| rating.score.get()).sum::<f64>() / own.len() as f64;
        rated.extend(own.iter().map(|it| (columns.select(&it.prompt), WEIGHT * (mean - it.score.get()))));
    }
    solve(&rated.iter().map(|(prompt, loss)| (Row::of(prompt), *loss)).collect::<Vec<_>>())
}
