//! `daily/activity` of users, teams and customers, from spend reports. All days are on one page.

use super::admin_api_bridge::{Call, Reply, complete, escaped, number};
use crate::parse_loose_values::{items, text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) async fn daily(call: Call, entity: &str, entity_filter: &str) -> Reply {
    // Days are local here, so `include_current_utc_day` has nothing to add.
    let known = "start_date end_date timezone include_current_utc_day model api_key page page_size";
    call.accept_only(&[known, entity_filter])?;
    let filters = [
        ("from", Some(call.required("start_date")?)),
        ("to", Some(call.required("end_date")?)),
        ("time_zone", call.text("timezone").as_deref().map(time_zone).transpose()?),
        ("model", call.text("model")),
        ("key", call.text("api_key").map(|key| call.key_id(&key)).transpose()?.map(|id| id.to_string())),
    ];
    let entities = call.text(entity_filter).unwrap_or_default();
    let query: String = filters
        .into_iter()
        .chain(entities.split_terminator(',').map(|it| (entity, Some(it.to_owned()))))
        .filter_map(|(name, value)| Some(format!("&{name}={}", escaped(value.as_ref()?))))
        .collect();
    let day = |row: &Value| text(&row["start"]).chars().take("2026-12-01".len()).collect::<String>();
    let totals = report(&call, &query).await?;
    let days = items(&totals["items"])
        .iter()
        .map(|row| (day(row), json!({ "date": day(row), "metrics": metrics(row) })));
    let mut days: BTreeMap<_, _> = days.collect();
    for (theirs, ours) in [
        ("models", "model"),
        ("model_groups", "route"),
        ("providers", "provider"),
        ("api_keys", "key"),
        ("entities", entity),
    ] {
        for row in items(&report(&call, &format!("{query}&group_by={ours}")).await?["items"]) {
            let name = if row[ours].is_null() { "unassigned".to_owned() } else { text(&row[ours]) };
            days.entry(day(row)).and_modify(|it| {
                it["breakdown"][theirs][name] = json!({ "metrics": metrics(row), "metadata": {} });
            });
        }
    }
    let page = call.text("page").and_then(|it| it.parse().ok()).unwrap_or(1_u64);
    let mut metadata =
        json!({ "page": page, "total_pages": 1, "has_more": false, "notice": totals["notice"] });
    for (name, value) in metrics(&totals["total"]).as_object().into_iter().flatten() {
        metadata[format!("total_{}", name.trim_start_matches("total_"))] = value.clone();
    }
    Ok(
        json!({ "results": days.into_values().rev().filter(|_| page == 1).collect::<Value>(), "metadata": metadata }),
    )
}

/// Converts minutes behind UTC, as from JavaScript's `getTimezoneOffset`, to an offset.
fn time_zone(text: &str) -> Reply<String> {
    let behind = text.trim().parse::<i16>().ok().filter(|minutes| (-14 * 60..=14 * 60).contains(minutes));
    let behind =
        behind.ok_or("timezone must be the minutes behind UTC, from -840 to 840, such as 480 for PST")?;
    let (sign, minutes) = (if behind > 0 { '-' } else { '+' }, behind.abs());
    Ok(format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60))
}

async fn report(call: &Call, query: &str) -> Reply {
    let report = complete(call.get(&format!("/spend?interval=day&limit=10000{query}")).await?)?;
    if report["next_cursor"].is_null() {
        Ok(report)
    } else {
        Err("the report has over 10,000 rows: shorten the range, or filter".into())
    }
}

fn metrics(row: &Value) -> Value {
    let [requests, errors] = ["requests", "errors"].map(|name| row[name].as_u64().unwrap_or(0));
    json!({
        "spend": number(&row["cost_usd"]),
        "prompt_tokens": row["input_tokens"],
        "completion_tokens": row["output_tokens"],
        "cache_read_input_tokens": row["cached_input_tokens"],
        "cache_creation_input_tokens": row["cache_write_tokens"],
        "total_tokens": row["total_tokens"],
        "api_requests": requests,
        "successful_requests": requests.saturating_sub(errors),
        "failed_requests": errors,
    })
}
