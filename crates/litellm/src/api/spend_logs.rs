//! The `/spend/logs` routes, from the request records in the caller's scope.

use super::admin_api_bridge::{Call, Reply, complete, escaped, not_found, number};
use super::spend_log_row;
use crate::parse_loose_values::{is_true, items, scaled, text};
use quorate_domain::{LogTime, Span};
use quorate_input::time;
use quorate_records::format_time;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The most rows that are counted, sorted or sent at once. LiteLLM has the same limit.
const ROWS_MAX: usize = 10_000;
/// The most records that one call reads.
const RECORDS_MAX: usize = 200_000;
const PAGE_SIZE_MAX: usize = 1_000;
const DAYS_MAX: u64 = 3_660;
const DAY_MS: u64 = 86_400_000;

/// The filters that the records apply themselves, by LiteLLM's name and ours.
const RECORD_FILTERS: [(&str, &str); 6] = [
    ("user_id", "user"),
    ("team_id", "team"),
    ("end_user", "end_user"),
    ("model_id", "model"),
    ("model_group", "route"),
    ("error_code", "status"),
];
const PAGED_FIELDS: &str = "api_key request_id start_date end_date page page_size sort_by sort_order user_id team_id \
    end_user model_id model_group error_code status_filter cache_hit_filter model key_alias session_id error_message \
    search min_spend max_spend exclude_internal_health_checks";
const SORT_FIELDS: [&str; 7] =
    ["startTime", "endTime", "spend", "total_tokens", "request_duration_ms", "model", "ttft_ms"];
const SEARCHED: [&str; 8] =
    ["request_id", "litellm_call_id", "api_key", "team_id", "user", "end_user", "session_id", "model_id"];

/// Lists the newest rows. With both dates it sums them by day, unless `summarize` is false.
pub(super) async fn list(call: Call) -> Reply {
    call.accept_only(&["api_key user_id request_id start_date end_date summarize"])?;
    let (query, range) =
        (query(&call).await?, instant(&call, "start_date")?.zip(instant(&call, "end_date")?));
    if let Some(range) = range.filter(|_| call.input.get("summarize").is_none_or(is_true)) {
        return summary(&call, &query, range).await;
    }
    let mut rows = Vec::new();
    let count = scan(&call, &query, ROWS_MAX + 1, |_, row| rows.push(row)).await?;
    if count > ROWS_MAX && range.is_some() {
        return Err("the range has over 10,000 rows: shorten it, or use /spend/logs/v2".into());
    }
    rows.truncate(ROWS_MAX);
    sort(&mut rows, "startTime", true);
    Ok(rows.into())
}

/// Returns one page. Beyond [`ROWS_MAX`] rows, the only order is that of the records: the latest end first.
pub(super) async fn page(call: Call) -> Reply {
    call.accept_only(&[PAGED_FIELDS])?;
    if call.text("request_id").is_none() {
        call.required("start_date").and(call.required("end_date"))?;
    }
    let (page, size) = (call.count("page", 1, RECORDS_MAX)?, call.count("page_size", 50, PAGE_SIZE_MAX)?);
    let field = choice(&call, "sort_by", &SORT_FIELDS)?.unwrap_or(SORT_FIELDS[0]);
    let is_descending = choice(&call, "sort_order", &["asc", "desc"])? != Some("asc");
    let (wanted, mut rows) = ((page - 1) * size..page * size, Vec::new());
    let keep = |index, row| rows.extend((index < ROWS_MAX || wanted.contains(&index)).then_some(row));
    let count = scan(&call, &query(&call).await?, wanted.end.max(ROWS_MAX + 1), keep).await?;
    if count <= ROWS_MAX {
        sort(&mut rows, field, is_descending);
    } else if !(is_descending && field.ends_with("Time")) {
        return Err("over 10,000 rows can only be listed newest first: shorten the range, or filter".into());
    }
    let total = count.min(ROWS_MAX);
    Ok(json!({
        "data": rows.into_iter().skip(wanted.start.min(ROWS_MAX)).take(size).collect::<Value>(),
        "total": total,
        "page": page,
        "page_size": size,
        "total_pages": total.div_ceil(size),
        "total_is_capped": count > total,
    }))
}

/// Shows the recorded bodies of one request. The admin API requires `read_bodies`, and audits the read.
pub(super) async fn bodies(call: Call) -> Reply {
    let found = complete(call.get(&format!("/requests?kind=request&limit=1{}", query(&call).await?)).await?)?;
    let id = found["items"][0]["request_id"].as_str().ok_or_else(|| not_found("the request"))?;
    let record = complete(call.get(&format!("/requests/{}?bodies=true", escaped(id))).await?)?;
    if record["id"] != found["items"][0]["id"] {
        return Err("a later request has the same x-request-id".into());
    }
    let [request, response] = ["request", "response"].map(|name| {
        let body = &record["bodies"][name];
        serde_json::from_str(&text(body)).unwrap_or_else(|_| body.clone())
    });
    Ok(json!({ "messages": request["messages"], "response": response, "proxy_server_request": request }))
}

/// Returns the parameters for `/requests` and `/spend`, each after a `&`.
async fn query(call: &Call) -> Reply<String> {
    let status = choice(call, "status_filter", &["success", "failure"])?;
    let others = [
        ("from", instant(call, "start_date")?.map(format_time)),
        ("to", instant(call, "end_date")?.map(format_time)),
        ("failed", status.map(|it| (it == "failure").to_string())),
        // No key has the id 0.
        ("key", call.text("api_key").map(|key| call.key_id(&key).unwrap_or(0).to_string())),
    ];
    let filters = RECORD_FILTERS.map(|(theirs, ours)| (ours, call.text(theirs))).into_iter().chain(others);
    let query: String = filters.filter_map(|(name, it)| Some(format!("&{name}={}", escaped(&it?)))).collect();
    let Some(id) = call.text("request_id").map(|it| escaped(&it)) else { return Ok(query) };
    let by_header = complete(call.get(&format!("/requests?limit=1&request_id={id}")).await?)?;
    let field = if items(&by_header["items"]).is_empty() { "response_id" } else { "request_id" };
    Ok(format!("{query}&{field}={id}"))
}

/// Visits up to `limit` matching rows with their positions, and returns their number.
async fn scan(call: &Call, query: &str, limit: usize, mut visit: impl FnMut(usize, Value)) -> Reply<usize> {
    let (matches, mut count, mut cursor) = (row_filter(call)?, 0, String::new());
    for _ in 0..RECORDS_MAX / PAGE_SIZE_MAX {
        let path =
            format!("/requests?limit={PAGE_SIZE_MAX}&kind=request,hedge,shadow,job,cache{query}{cursor}");
        let page = call.records(&path).await?;
        for row in
            items(&page["items"]).iter().map(spend_log_row::render).filter(&matches).take(limit - count)
        {
            visit(count, row);
            count += 1;
        }
        let Some(next) = page["next_cursor"].as_str().filter(|_| count < limit) else { return Ok(count) };
        cursor = format!("&cursor={}", escaped(next));
    }
    Err("the search covers over 200,000 requests: shorten the range, or filter by key, team or user".into())
}

/// Returns the test for the filters that the records do not have.
fn row_filter(call: &Call) -> Reply<impl Fn(&Value) -> bool> {
    let bound = |name| {
        call.text(name).map(|it| scaled(&json!(it), 9).map_err(|it| format!("{name}: {it}"))).transpose()
    };
    let spend = bound("min_spend")?.unwrap_or(0)..=bound("max_spend")?.unwrap_or(u64::MAX);
    let cache = choice(call, "cache_hit_filter", &["hit", "miss"])?;
    Ok(move |row: &Value| {
        let equals = |name, value: &Value| call.text(name).is_none_or(|it| *value == it);
        let contains = |name, value| call.text(name).is_none_or(|it| text(value).contains(&it));
        scaled(&row["spend"], 9).is_ok_and(|it| spend.contains(&it))
            && cache.is_none_or(|it| (it == "hit") == is_true(&row["cache_hit"]))
            && (equals("model", &row["model"]) || equals("model", &row["model_id"]))
            && equals("key_alias", &row["metadata"]["user_api_key_alias"])
            && contains("session_id", &row["session_id"])
            && contains("error_message", &row["metadata"]["error_information"]["error_message"])
            && SEARCHED.iter().any(|field| equals("search", &row[field]))
    })
}

/// Sorts by a text or a number. Rows without it come last.
fn sort(rows: &mut [Value], field: &str, is_descending: bool) {
    rows.sort_by(|one, other| {
        let (one, other) = (&one[field], &other[field]);
        let by_number = one.as_f64().unwrap_or_default().total_cmp(&other.as_f64().unwrap_or_default());
        let order = by_number.then_with(|| one.as_str().cmp(&other.as_str()));
        one.is_null().cmp(&other.is_null()).then(if is_descending { order.reverse() } else { order })
    });
}

/// Sums by UTC day. As in LiteLLM, empty days follow the last one with requests.
async fn summary(call: &Call, query: &str, (from, to): (LogTime, LogTime)) -> Reply {
    if to.since(from).millis() > DAYS_MAX * DAY_MS {
        return Err("the range is longer than ten years".into());
    }
    let date = |time: &str| time.split('T').next().unwrap_or_default().to_owned();
    let empty = |date: &String| json!({ "startTime": date, "spend": 0, "users": {}, "models": {} });
    let mut days = BTreeMap::new();
    for group in ["", "key", "user", "model"] {
        for row in call.report_rows(&format!("interval=day&group_by={group}{query}")).await? {
            let day = days.entry(date(&text(&row["start"]))).or_insert_with_key(empty);
            let (name, spend) = (text(&row[group]), number(&row["cost_usd"]));
            match group {
                "" => day["spend"] = spend,
                "key" if name.is_empty() => {}
                "key" => day[name] = spend,
                _ => day[format!("{group}s")][name] = spend,
            }
        }
    }
    let next = days.keys().next_back().and_then(|last| time::absolute(last, time::End::To).ok());
    let later =
        std::iter::successors(next, |at| Some(at.plus(Span::from_millis(DAY_MS)))).take_while(|at| *at <= to);
    Ok(days.into_values().chain(later.map(|at| empty(&date(&format_time(at))))).collect())
}

/// Reads a time in UTC. As in LiteLLM, a date is its midnight, also at the end of a range.
fn instant(call: &Call, field: &str) -> Reply<Option<LogTime>> {
    let time =
        crate::parse_loose_values::instant(&call.input[field]).map_err(|it| format!("{field}: {it}"))?;
    Ok(time.map(|(at, _)| at))
}

fn choice(call: &Call, field: &str, words: &[&'static str]) -> Reply<Option<&'static str>> {
    let find = |given: String| words.iter().copied().find(|word| word.eq_ignore_ascii_case(&given));
    let invalid = || format!("{field} must be one of {}", words.join(", ")).into();
    call.text(field).map(|given| find(given).ok_or_else(invalid)).transpose()
}
