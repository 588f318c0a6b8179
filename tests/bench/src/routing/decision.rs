//! Times the steps of a decision that read the request, in this process.

use crate::clock;
use crate::statistics::median;
use crate::two_targets::FLOOR;
use anyhow::{Result, ensure};
use quorate_catalog::learning::Router;
use quorate_dialect::chat::ChatRequest;
use quorate_dialect::content::Conversation;
use quorate_dialect::{ClientApi, UrlParams};
use quorate_routing::learned::{choose, features};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::hint::black_box;

const RUNS: usize = 101;

/// Returns the median time. Each run parses the body anew, so that it finds nothing that an earlier one computed.
pub(super) fn micros(router: &Router, api: ClientApi, body: &str) -> Result<f64> {
    let run = |_| {
        let (request, _native) = api.decode_request(&body.to_owned().into(), &UrlParams::default())?;
        let started = clock::now();
        ensure!(black_box(decide(router, black_box(&request))).is_some(), "the request has no question");
        Ok((clock::now() - started).as_secs_f64() * 1e6)
    };
    Ok(median((0..RUNS).map(run).collect::<Result<Vec<_>>>()?))
}

/// Follows the gateway's `decide`, for a conversation that the node knows.
fn decide(router: &Router, request: &ChatRequest) -> Option<usize> {
    let turns = Conversation::of(request);
    let opening = turns.opening();
    black_box(BuildHasherDefault::<DefaultHasher>::default().hash_one((opening.system, opening.questions)));
    if opening.is_answered && turns.ends_with_tool_result() {
        return Some(router.best);
    }
    turns.question().map(|(text, length)| choose(router, &features(&text, length), FLOOR))
}
