//! Hours of requests from new end users, under which three nodes must reach a steady state.

mod history;

use crate::arguments::Plan;
use crate::clock;
use crate::end_users::{self, Pace, STEADY_RATE};
use crate::goals::{COLD_ENTRIES_MAX, COLD_WRITTEN_KB_MAX, Goals};
use crate::http::{Connection, request};
use crate::three_nodes::{Network, ThreeNodes};
use crate::workloads::small_prompt;
use anyhow::{Context, Result, ensure};
use history::History;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

const SAMPLES_PER_MINUTE: u32 = 12;
const REQUESTS_PER_MINUTE: u32 = 60 * STEADY_RATE;
/// Changes, usage reports and exports arrive within this time.
const SETTLING: Duration = Duration::from_secs(5);
/// Stores that are still filling would look like a leak.
const SMALL_STORES: &str =
    "[cache]\nbytes_max = 1048576\n[records]\nbytes_max = 2097152\nbody_bytes_max = 1048576\n";
/// A node's memory of guardrail findings has no setting, and holds about 30,000. The steady load would take two hours
/// to fill it.
const FINDINGS_PER_NODE: u32 = 45_000;
/// The counters that show that the record store and the guardrail are at work.
const FEATURE_COUNTERS: [&str; 2] = [
    "quorate_records_written_total",
    r#"quorate_guardrail_results_total{guardrail="pii",stage="input",result="masked"}"#,
];
const MASKED_SENDER: &str = "ann.miller@fastmail.com";

/// Runs the soak. The `canned` provider receives the exported records.
pub(crate) async fn run(plan: &Plan, minutes: u32, provider: SocketAddr, canned: SocketAddr) -> Result<()> {
    let binary = plan.quorate.as_deref().context("--soak needs --quorate")?;
    let tables = format!(
        "{SMALL_STORES}[[exporters]]\nname = 'soak'\nkind = 'webhook'\nurl = 'http://{canned}/bench/records'\n\
         secret = 'the-receiver-checks-no-signature'\n"
    );
    let cluster = ThreeNodes::start(plan, binary, provider, Network::Local, &tables).await?;
    let document = json!({
        "guardrails": [{"name": "pii", "kind": "pii", "action": "mask"}],
        "routes": [{
            "name": "bench", "targets": ["bench-model"],
            "cache": {"ttl_ms": 600_000}, "guardrails": ["pii"], "record_bodies": true,
        }],
    });
    cluster.admin().await?.call("POST", "/apply", &document).await?;
    end_users::create_template(&mut cluster.admin().await?, "minute").await?;
    tokio::time::sleep(SETTLING).await;
    println!("soak: the first node's data is in {}", cluster.data_dir(0).display());
    let nodes = cluster.nodes.each_ref();
    end_users::send(&nodes, 0..3 * FINDINGS_PER_NODE, masked_greeting, Pace::Saturated).await?.checked()?;
    tokio::time::sleep(SETTLING).await;

    let counted_before = feature_counters(&cluster).await?;
    let (count, before) = (minutes * REQUESTS_PER_MINUTE, cluster.work().await?);
    let load = end_users::send(&nodes, 0..count, question, Pace::Steady);
    let (responses, history) = tokio::try_join!(load, watch(&cluster, minutes, plan.plots.as_deref()))?;
    let (each, mut goals) = (cluster.work().await?.per_request_since(before, count), Goals::default());
    goals.add("log entries per request", COLD_ENTRIES_MAX, each.entries);
    goals.add("kB written per request and node", COLD_WRITTEN_KB_MAX, each.written_kb);
    let steadiness = history.check(&mut goals);
    println!("{}", goals.table());
    tokio::time::sleep(SETTLING).await;
    let checks = [
        responses.checked().map(drop),
        check_bill(&cluster, provider).await,
        check_features(&cluster, &counted_before).await,
        steadiness,
    ];
    let failures: Vec<_> =
        checks.into_iter().filter_map(Result::err).map(|error| format!("{error:#}")).collect();
    ensure!(failures.is_empty(), "{}", failures.join("; "));
    Ok(())
}

/// Returns a request with a prompt of its own. Every second one is streamed, and every fifth is masked.
fn question(key: &str, user: u32) -> Vec<u8> {
    let sender = if user.is_multiple_of(5) { MASKED_SENDER } else { "a customer" };
    let message =
        json!({"role": "user", "content": format!("Question {user} from {sender}: {}", small_prompt())});
    let body =
        json!({"model": "bench", "messages": [message], "max_tokens": 100, "stream": user.is_multiple_of(2)});
    end_users::chat(key, &end_users::id(user), &body.to_string())
}

/// Returns a request of the busy end user, with a prompt of its own that is masked.
fn masked_greeting(key: &str, number: u32) -> Vec<u8> {
    let message = json!({"role": "user", "content": format!("Greeting {number} from {MASKED_SENDER}")});
    end_users::chat(
        key,
        "busy",
        &json!({"model": "bench", "messages": [message], "max_tokens": 100}).to_string(),
    )
}

/// Samples the nodes. Prints a line and redraws the plot each minute, so that an interrupted run keeps both.
async fn watch(cluster: &ThreeNodes, minutes: u32, plots: Option<&Path>) -> Result<History> {
    let (mut history, mut due, mut before) = (History::default(), clock::now(), cluster.work().await?);
    for minute in 1..=minutes {
        for _ in 0..SAMPLES_PER_MINUTE {
            due += Duration::from_secs(60) / SAMPLES_PER_MINUTE;
            tokio::time::sleep_until(due.into()).await;
            history.sample(cluster)?;
        }
        let work = cluster.work().await?;
        println!(
            "minute {minute}: {}",
            history.end_minute(work.per_request_since(before, REQUESTS_PER_MINUTE))
        );
        before = work;
        if let Some(folder) = plots {
            std::fs::write(folder.join("performance-soak.svg"), history.plot(minute)?)?;
        }
    }
    Ok(history)
}

async fn check_bill(cluster: &ThreeNodes, provider: SocketAddr) -> Result<()> {
    let mut connection = Connection::open(provider).await?;
    connection.exchange(&request("GET", "/_bill", "", "")).await?;
    let bill: Value = serde_json::from_slice(connection.body())?;
    let tokens = |kind: &str| bill["instant"][kind].as_u64().context("a bill without tokens");
    let billed = tokens("prompt_tokens")? + tokens("completion_tokens")?;
    let budgets = cluster.admin().await?.call("GET", "/budgets?subject=org:acme", &Value::Null).await?;
    let spent = &budgets["items"][0]["used"];
    println!("soak: the provider billed {billed} tokens, and the organisation's budget counts {spent}");
    ensure!(billed > 0 && *spent == billed, "the budget differs from the bill");
    Ok(())
}

async fn feature_counters(cluster: &ThreeNodes) -> Result<[f64; 2]> {
    let (mut admin, [records, masked]) = (cluster.admin().await?, FEATURE_COUNTERS);
    Ok([admin.metric(records).await?, admin.metric(masked).await?])
}

/// Fails unless the cache, the guardrail, the record store and the exporter did their work on the first node, after
/// the warm-up too.
async fn check_features(cluster: &ThreeNodes, before: &[f64; 2]) -> Result<()> {
    let after = feature_counters(cluster).await?;
    for ((series, before), after) in FEATURE_COUNTERS.iter().zip(before).zip(after) {
        ensure!(after > *before, "{series} has not risen since the warm-up");
    }
    let mut admin = cluster.admin().await?;
    ensure!(admin.metric("quorate_cache_entries").await? > 0.0, "the cache is empty");
    let backlog = admin.metric(r#"quorate_export_backlog_records{exporter="soak"}"#).await?;
    ensure!(backlog == 0.0, "{backlog} records are not exported");
    Ok(())
}
