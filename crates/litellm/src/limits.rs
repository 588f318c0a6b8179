//! Maps LiteLLM's limit fields to budgets, and back.

use crate::parse_loose_values::{dollars, is_unset, scaled, text};
use quorate_input::duration;
use serde_json::{Value, json};

const DAY_MS: u64 = 86_400_000;
/// LiteLLM resets `7d` on Mondays and `30d` on the first of the month, as these windows do.
const WINDOWS: [(&str, &str, u64); 5] = [
    ("minute", "1m", 60_000),
    ("hour", "1h", 3_600_000),
    ("day", "1d", DAY_MS),
    ("week", "7d", 7 * DAY_MS),
    ("month", "30d", 30 * DAY_MS),
];

/// Each field, with its budget's unit and bucket.
pub(crate) const LIMITS: [(&str, &str, Option<&str>); 5] = [
    ("max_budget", "usd", None),
    ("rpm_limit", "requests", Some("minute")),
    ("tpm_limit", "tokens", Some("minute")),
    ("tpd_limit", "tokens", Some("day")),
    ("max_parallel_requests", "permits", None),
];

/// The names in [`LIMITS`], and that of the dollar budget's window.
pub(crate) const FIELDS: &str =
    "max_budget budget_duration rpm_limit tpm_limit tpd_limit max_parallel_requests";

pub(crate) fn fields() -> impl Iterator<Item = &'static str> {
    FIELDS.split(' ')
}

/// Returns the window of a `budget_duration`. The error has the next longer one, which never allows more.
pub(crate) fn window(duration: &Value) -> Result<&'static str, &'static str> {
    let millis = match text(duration).to_ascii_lowercase().as_str() {
        "" => return Ok("lifetime"),
        "hourly" => return Ok("hour"),
        "daily" => return Ok("day"),
        "weekly" => return Ok("week"),
        "1mo" | "monthly" => return Ok("month"),
        other => duration::millis(other).map_err(|_| "lifetime")?,
    };
    let &(name, _, length) = WINDOWS.iter().find(|(.., length)| millis <= *length).ok_or("lifetime")?;
    if millis == length { Ok(name) } else { Err(name) }
}

pub(crate) fn duration_of(window: &Value) -> Option<&'static str> {
    WINDOWS.iter().find(|(name, ..)| window == name).map(|(_, duration, _)| *duration)
}

/// Returns the budgets of an object's limit fields, without their subject.
pub(crate) fn budgets(object: &Value) -> Result<Vec<Value>, String> {
    let given = LIMITS.iter().filter(|(field, ..)| !is_unset(&object[field]));
    let budgets = given.map(|&(field, unit, bucket)| {
        let count = || scaled(&object[field], 0).map(|count| count.min(1 << 50));
        let (Ok(window) | Err(window)) = window(&object["budget_duration"]);
        match (unit, bucket) {
            ("usd", _) => {
                dollars(&object[field]).map(|limit| json!({ "unit": unit, "limit": limit, "window": window }))
            }
            // LiteLLM counts the tokens that were used, not the most that a request could use.
            ("tokens", _) => count().map(
                |limit| json!({ "unit": unit, "limit": limit, "bucket": bucket, "reserve": "estimate" }),
            ),
            (_, Some(_)) => count().map(|limit| json!({ "unit": unit, "limit": limit, "bucket": bucket })),
            (_, None) => count().map(|limit| json!({ "unit": unit, "limit": limit, "window": "lifetime" })),
        }
        .map_err(|cause| format!("{field}: {cause}"))
    });
    budgets.collect()
}

/// Returns the field that a budget stands for.
pub(crate) fn field_of(budget: &Value) -> Option<&'static str> {
    LIMITS
        .iter()
        .find(|(_, unit, bucket)| budget["unit"] == *unit && budget["bucket"].as_str() == *bucket)
        .map(|it| it.0)
}
