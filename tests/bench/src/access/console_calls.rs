//! Times the admin calls whose work can grow, on a node with 100,000 keys that all have a budget and traffic.

use crate::clock;
use crate::quorate::{self, Administrator};
use crate::records::reports::{RANGE_MS, TEAMS, fill};
use crate::statistics::median;
use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use quorate_domain::{Clock, LogTime};
use quorate_node::SystemClock;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

const KEYS_PER_TEAM: usize = 2_000;
const RECORDS: u64 = 10_000_000;
const REPEATS: usize = 5;
const CALLS: [&str; 36] = [
    "/cluster",
    "/keys?limit=100",
    "/keys?limit=100&search=app-1999",
    "/budgets?limit=100",
    "/budgets?limit=100&search=KEY",
    "/keys?limit=10&team=team-7",
    "/keys?limit=100&search=client",
    "/budgets?subject=team:team-7",
    "/budgets?search=key:KEY/model:",
    "/health?by=provider",
    "/usage?limit=100",
    "/audit?limit=100",
    "/requests?limit=40",
    "/requests?limit=40&team=team-7",
    "/requests?limit=40&key=KEY",
    "/requests?limit=40&key=KEY&scan_ms=200",
    "/requests?limit=40&failed=true&scan_ms=200",
    "/requests?limit=40&search=req_unknown",
    "/spend?from=24h&group_by=model&interval=hour&model=model-1,model-2,model-3,model-4,model-5",
    "/spend?from=24h&group_by=key&limit=25",
    "/spend?from=30d&group_by=team&limit=25",
    "/spend?from=30d&group_by=key&limit=25&team=team-7",
    "/spend?from=30d&group_by=key&limit=25&team=team-7&model=model-7",
    "/spend?from=30d&group_by=model&limit=25",
    "/spend?from=30d&group_by=user&limit=25",
    "/spend?from=30d&group_by=key&limit=25&model=model-7",
    "/spend?from=30d&group_by=key&limit=25&user=user-7",
    "/spend?from=30d&key=KEY",
    "/spend?from=30d&group_by=key&limit=25",
    "/spend?from=30d&team=team-7",
    "/spend?from=30d&group_by=team&limit=25&compare=true",
    "/spend?from=30d&group_by=key&limit=25&compare=true",
    "/spend?from=30d&group_by=team&interval=day&team=team-1,team-2,team-3,team-4,team-5",
    "/spend?from=30d&group_by=team&limit=25&compare=true&time_zone=America/New_York",
    "/spend?from=30d&interval=day&time_zone=America/New_York",
    "/spend?from=30d&group_by=key&interval=day&key=KEY&time_zone=America/New_York",
];

pub(super) async fn measure(binary: &Path) -> Result<String> {
    let (folder, system) = (tempfile::tempdir()?, Arc::new(SystemClock::start()) as Arc<dyn Clock>);
    let node = quorate::serve("large", "[records]\nenabled = false\n", binary, folder.path()).await?;
    let teams = try_join_all((0..TEAMS).map(|team| create_team(&node.leader, team))).await?;
    drop(node);
    let keys: Vec<_> =
        (0..KEYS_PER_TEAM).flat_map(|number| teams.iter().map(move |ids| ids[number])).collect();
    let from = LogTime::from_millis(system.wall().millis() - RANGE_MS);
    drop(fill(&folder.path().join("data/records"), RECORDS, &keys, from, &system));

    let mut node = quorate::serve("large", "", binary, folder.path()).await?;
    let total = node.leader.call("GET", "/spend?from=31d", &Value::Null).await?["total"]["requests"].take();
    ensure!(total == RECORDS, "{total} of {RECORDS} requests were reported");
    let mut table = format!(
        "| with {} keys and {RECORDS} records | ms | kB | complete |\n|---|---|---|---|\n",
        keys.len()
    );
    for call in CALLS {
        let (path, mut millis, mut response) =
            (call.replace("KEY", &keys[7].to_string()), Vec::new(), Value::Null);
        for _ in 0..REPEATS {
            let started = clock::now();
            response = node.leader.call("GET", &path, &Value::Null).await?;
            millis.push((clock::now() - started).as_secs_f64() * 1_000.0);
        }
        let complete = if response["partial"] == true { "no" } else { "yes" };
        let kilobytes = response.to_string().len().div_ceil(1_000);
        writeln!(table, "| `{call}` | {:.0} | {kilobytes} | {complete} |", median(millis))?;
    }
    Ok(table)
}

/// Creates a team with its keys, and returns their ids.
async fn create_team(node: &Administrator, number: u64) -> Result<Vec<u64>> {
    let (mut admin, team, mut ids) = (node.connect_again().await?, format!("team-{number}"), Vec::new());
    admin.call("POST", "/teams", &json!({ "name": team })).await?;
    for number in 0..KEYS_PER_TEAM {
        let budget = json!({ "unit": "usd", "limit": "100", "window": "month" });
        let key = json!({ "label": format!("app-{number}"), "owner": { "team": team }, "budgets": [budget] });
        ids.push(
            admin.call("POST", "/keys", &key).await?["id"].as_u64().context("a new key without its id")?,
        );
    }
    Ok(ids)
}
