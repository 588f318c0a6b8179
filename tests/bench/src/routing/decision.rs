//! Times the steps of a decision that read the request, in this process.

use crate::clock;
use crate::statistics::median;
use crate::two_targets::{FLOOR, STRONG, prices};
use anyhow::{Result, ensure};
use quorate_catalog::internal::{Coverage, Observations};
use quorate_catalog::learning::Router;
use quorate_dialect::chat::ChatRequest;
use quorate_dialect::content::Conversation;
use quorate_dialect::{ClientApi, UrlParams};
use quorate_routing::internal::{CostModel, Group, Progress, Step, Task, Templates, Turn, judge_task};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::hint::black_box;

const RUNS: u64 = 101;

/// Returns the median time. Each run parses the body anew, so that it finds nothing that an earlier one computed.
pub(super) fn micros(fitted: &(Router, Coverage), api: ClientApi, body: &str) -> Result<f64> {
    let (templates, [cheap, strong]) = (Templates::default(), prices()?);
    let costs = CostModel { prices: &[&cheap, &strong], best: STRONG, observed: &Observations::default() };
    let run = |number| {
        let (request, _native) = api.decode_request(&body.to_owned().into(), &UrlParams::default())?;
        let started = clock::now();
        let step = decide(fitted, (&templates, number), &costs, black_box(&request));
        ensure!(black_box(step).is_some(), "the request has no question");
        Ok((clock::now() - started).as_secs_f64() * 1e6)
    };
    Ok(median((0..RUNS).map(run).collect::<Result<Vec<_>>>()?))
}

/// Follows the gateway's `decide`, for a question or a known tool loop that the cheap target is good enough for.
fn decide(
    (router, coverage): &(Router, Coverage),
    (templates, number): (&Templates, u64),
    costs: &CostModel<'_>,
    request: &ChatRequest,
) -> Option<Step> {
    let turns = Conversation::of(request);
    let opening = turns.opening();
    black_box(BuildHasherDefault::<DefaultHasher>::default().hash_one((opening.system, opening.questions)));
    let (good_enough, has_tools) =
        ([1 - STRONG].into_iter().collect(), black_box(turns.instructions())[0] != b"null");
    let turn = Turn { tokens: 2_000, has_tools, is_tool_step: turns.ends_with_tool_result(), good_enough };
    if turn.is_tool_step {
        return Some(Step::take(costs, Some(Progress::default()), turn, || Group::Routed));
    }
    black_box(turns.last_questions()[0].map(|(_, offset)| turns.preamble(offset)));
    let task = Task::read((templates, 0), (Some(number), true), turns.system_texts(), turns.user_texts())?;
    let verdict = judge_task(router, Some(coverage), &task, 0);
    black_box(verdict.map(|it| it.good_enough(FLOOR)));
    Some(Step::take(costs, None, turn, || Group::Routed))
}
