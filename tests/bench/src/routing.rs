//! The CPU that a learned route adds to a request, against the same route with the strategy `ordered`.

mod decision;

use crate::arguments::Plan;
use crate::generated_examples::generate;
use crate::goals::Goals;
use crate::http::request;
use crate::quorate::{self, Administrator};
use crate::workloads::{NATIVE, SMALL, small_prompt};
use crate::{pair, two_targets};
use anyhow::{Result, ensure};
use quorate_dialect::ClientApi;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

/// The share of a small request's CPU that a decision may take.
const SHARE_MAX: f64 = 0.25;
const EXAMPLES: usize = 600;
/// The warm-up for each measured second. By default that makes 35,000 small requests, or fewer large ones.
const WARM_UP_BYTES: f64 = 1.35e6;

struct Case {
    name: &'static str,
    api: ClientApi,
    body: String,
    is_paced: bool,
}

/// Measures, and returns the section of the page.
pub(crate) async fn measure(
    plan: &Plan,
    binary: &Path,
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<String> {
    let fitted = two_targets::fit(&two_targets::parse(&generate(EXAMPLES, two_targets::NAMES))?)?;
    let mut section = "\n### Learned routing\n\n\
        | request | CPU µs, ordered | learned | difference, in small requests | decision alone, µs |\n\
        |---|---|---|---|---|\n"
        .to_owned();
    let mut first = None;
    for case in cases() {
        eprintln!("bench: {}", case.name);
        let [ordered, learned] = cpu_micros(plan, binary, upstream, &case).await?;
        let alone = decision::micros(&fitted, case.api, &case.body)?;
        let (small, bookkeeping) = *first.get_or_insert((ordered, (learned - ordered - alone).max(0.0)));
        let share = (learned - ordered) / small;
        writeln!(section, "| {} | {ordered:.0} | {learned:.0} | {share:.2} | {alone:.1} |", case.name)?;
        // The noise of a large request exceeds the whole decision. The rest of the work does not depend on size.
        let found =
            if case.body == SMALL.body() { share.max(alone / small) } else { (alone + bookkeeping) / small };
        goals.add(&format!("CPU of a learned decision, in small requests: {}", case.name), SHARE_MAX, found);
    }
    Ok(section)
}

/// Makes a route learned, and trains it.
///
/// The floor is so low that every request goes to the cheap target. That takes the most work, because the node
/// then keeps the prompt's features for feedback.
pub(crate) async fn learn(leader: &mut Administrator, route: &str, is_paced: bool) -> Result<()> {
    let learning = if is_paced { json!({ "pacing_quality_min": 0.4 }) } else { json!({}) };
    let settings = json!({ "strategy": "learned", "quality_min": 0.5, "learning": learning });
    add_strong_target(leader, route, settings).await?;
    let cheap = format!("{route}-model");
    // A router sends only familiar prompts to the cheap target.
    let familiar = json!({ "prompt": small_prompt(), "scores": { &cheap: 1, "strong": 1 } });
    let examples = generate(EXAMPLES, [&cheap, "strong"]) + &format!("{familiar}\n").repeat(EXAMPLES);
    let examples = json!({ "examples": examples });
    let report = leader.call("POST", &format!("/learned-routes/{route}/train"), &examples).await?;
    ensure!(report["expected"]["best_share"] == 0.0, "the router is not as expected: {}", report["summary"]);
    Ok(())
}

/// The provider serves this model as it serves the cheap one.
async fn add_strong_target(leader: &mut Administrator, name: &str, mut route: Value) -> Result<()> {
    let model = json!({
        "name": "strong", "upstream_model": format!("upstream-{name}"),
        "provider": if name == NATIVE.model { "messages" } else { "instant" },
        "price": { "input": "10", "output": "20" }, "context_tokens": 2_000_000, "output_tokens_max": 4_096,
    });
    (route["name"], route["targets"]) = (name.into(), json!([format!("{name}-model"), "strong"]));
    leader.call("POST", "/apply", &json!({ "models": [model], "routes": [route] })).await.map(drop)
}

fn cases() -> [Case; 5] {
    let chat = |name, body| Case { name, api: ClientApi::OpenAi, body, is_paced: false };
    let body = |turns: usize, repeats: usize| {
        let content = small_prompt().repeat(repeats);
        let turn = |number: usize| json!({ "role": (["user", "assistant"][number % 2]), "content": content });
        let messages: Value = (0..turns).map(turn).collect();
        format!(r#"{{"model":"{}","max_tokens":100,"messages":{messages}}}"#, SMALL.model)
    };
    [
        chat("small", SMALL.body()),
        Case { is_paced: true, ..chat("small, with pacing", SMALL.body()) },
        Case { api: ClientApi::Anthropic, ..chat("agent", NATIVE.body()) },
        chat("1 MB prompt", body(1, 3_334)),
        chat("1,001 turns", body(1_001, 1)),
    ]
}

/// Returns the CPU of one request to the ordered route, and of one to the learned route.
async fn cpu_micros(plan: &Plan, binary: &Path, upstream: SocketAddr, case: &Case) -> Result<[f64; 2]> {
    let is_chat = case.api == ClientApi::OpenAi;
    let (route, path) =
        if is_chat { (SMALL.model, "/v1/chat/completions") } else { (NATIVE.model, "/v1/messages") };
    let folder = tempfile::tempdir()?;
    let mut ordered = quorate::start_alone("ordered", "", binary, &folder.path().join("a"), upstream).await?;
    let mut learned = quorate::start_alone("learned", "", binary, &folder.path().join("b"), upstream).await?;
    add_strong_target(&mut ordered.leader, route, json!({ "strategy": "ordered" })).await?;
    learn(&mut learned.leader, route, case.is_paced).await?;
    let nodes = [&ordered.target, &learned.target].map(|it| (it, request("POST", path, &it.key, &case.body)));
    let warm_up_bytes = WARM_UP_BYTES * plan.slice.as_secs_f64() * plan.rounds as f64;
    let sums = pair::measure_after(plan, &nodes, warm_up_bytes / case.body.len() as f64).await?;
    let mut leader = learned.leader.connect_again().await?;
    let totals =
        leader.call("GET", &format!("/learned-routes/{route}"), &Value::Null).await?["totals"].take();
    // The control group stays at the strong target.
    let [all, cheaper] = ["requests", "cheaper_requests"].map(|it| totals[it].as_u64().unwrap_or(0));
    ensure!(cheaper > all * 9 / 10, "{}: the router did not choose the cheap target: {totals}", case.name);
    Ok(sums.map(|it| it.cpu() * 1_000.0))
}
