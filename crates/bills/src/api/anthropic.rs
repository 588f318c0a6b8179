//! Anthropic's cost and usage reports, whose amounts are cents.
//!
//! The analytics API groups rows and states how fresh they are. The legacy API has buckets instead, and
//! remains for the organisations that cannot use the other.

use super::page::{ApiError, Page, Query, day, number, require_dollars};
use crate::day::{Day, Days};
use crate::statement::{BillLine, BillTokens};
use serde::Deserialize;
use serde_json::value::RawValue;

pub(super) const ANALYTICS_BETA: &str = "analytics-usage-cost-2026-08-24";
const ANALYTICS_DAYS_KEPT: u64 = 456;
const ANALYTICS_DAYS_PER_QUERY: u64 = 31;
/// The products that can pass a gateway. By default the analytics also count chat, Cowork and the other apps.
const PRODUCTS: [&str; 4] = ["messages_api", "message_batches_api", "managed_agents_api", "claude_code"];

#[derive(Deserialize)]
struct CostRow {
    starting_at: String,
    group: Group,
    cost: Cost,
}

#[derive(Deserialize)]
struct UsageRow {
    starting_at: String,
    group: Group,
    usage: Usage,
}

/// A day of the legacy API. Each result has the fields of a [`Group`] and of a [`Cost`] or a [`Usage`].
#[derive(Deserialize)]
struct Bucket {
    starting_at: String,
    results: Vec<Box<RawValue>>,
}

#[derive(Deserialize)]
struct Group {
    model: Option<String>,
    workspace_id: Option<String>,
    cost_type: Option<String>,
    token_type: Option<String>,
}

#[derive(Deserialize)]
struct Cost {
    amount: Box<RawValue>,
    currency: String,
}

#[derive(Deserialize)]
struct Usage {
    uncached_input_tokens: u64,
    cache_read_input_tokens: u64,
    cache_creation: CacheCreation,
    output_tokens: u64,
}

#[derive(Deserialize)]
struct CacheCreation {
    ephemeral_5m_input_tokens: u64,
    ephemeral_1h_input_tokens: u64,
}

/// Returns the first day that the analytics API has.
pub(super) fn first_analytics_day(today: Day) -> Day {
    Day::of_date(2026, 1, 1).unwrap_or_default().max(today.minus(ANALYTICS_DAYS_KEPT))
}

pub(super) fn analytics_queries(days: Days) -> Vec<Query> {
    let (mut queries, mut first) = (Vec::new(), days.first);
    while first <= days.last {
        let part = Days { first, last: first.plus(ANALYTICS_DAYS_PER_QUERY - 1) }.within(days);
        let of = |groups: &[&str]| {
            let mut all = parameters(part, ("time_bucket_width", "1000"), groups);
            all.extend(PRODUCTS.map(|product| ("products[]", product.to_owned())));
            all
        };
        queries.push(Query {
            path: "organizations/analytics/cost",
            parameters: of(&["model", "workspace_id", "cost_type", "token_type"]),
            read: |body| {
                Page::read(body, |row: CostRow, lines| {
                    add_cost(&row.starting_at, &row.group, &row.cost, lines)
                })
            },
        });
        queries.push(Query {
            path: "organizations/analytics/usage",
            parameters: of(&["model", "workspace_id"]),
            read: |body| {
                Page::read(body, |row: UsageRow, lines| {
                    add_usage(&row.starting_at, &row.group, &row.usage, lines)
                })
            },
        });
        first = part.last.plus(1);
    }
    queries
}

pub(super) fn legacy_queries(days: Days) -> Vec<Query> {
    let of = |groups: &[&str]| parameters(days, ("bucket_width", "31"), groups);
    vec![
        Query {
            path: "organizations/cost_report",
            parameters: of(&["description", "workspace_id"]),
            read: |body| Page::read(body, |bucket: Bucket, lines| bucket.add_results(add_cost, lines)),
        },
        Query {
            path: "organizations/usage_report/messages",
            parameters: of(&["model", "workspace_id"]),
            read: |body| Page::read(body, |bucket: Bucket, lines| bucket.add_results(add_usage, lines)),
        },
    ]
}

fn parameters(
    days: Days,
    (width, limit): (&'static str, &str),
    groups: &[&str],
) -> Vec<(&'static str, String)> {
    let fixed = [
        ("starting_at", format!("{}T00:00:00Z", days.first)),
        ("ending_at", format!("{}T00:00:00Z", days.last.plus(1))),
        (width, "1d".to_owned()),
        ("limit", limit.to_owned()),
    ];
    fixed.into_iter().chain(groups.iter().map(|group| ("group_by[]", (*group).to_owned()))).collect()
}

type AddLines<T> = fn(&str, &Group, &T, &mut Vec<BillLine>) -> Result<(), ApiError>;

impl Bucket {
    fn add_results<T: for<'a> Deserialize<'a>>(
        &self,
        add: AddLines<T>,
        lines: &mut Vec<BillLine>,
    ) -> Result<(), ApiError> {
        let malformed =
            |_| ApiError::Malformed("a field of a result is missing or has another type".to_owned());
        self.results.iter().try_for_each(|result| {
            let group: Group = serde_json::from_str(result.get()).map_err(malformed)?;
            add(&self.starting_at, &group, &serde_json::from_str(result.get()).map_err(malformed)?, lines)
        })
    }
}

impl Group {
    /// Returns a line without amounts. A cost and its tokens get the same item, and so are added up.
    fn line(&self, starting_at: &str, class: Option<&str>) -> Result<BillLine, ApiError> {
        let item = self.model.as_deref().into_iter().chain(class).collect::<Vec<_>>().join(", ");
        Ok(BillLine {
            day: day(starting_at)?,
            item,
            project: self.workspace_id.clone(),
            ..BillLine::default()
        })
    }
}

fn add_cost(
    starting_at: &str,
    group: &Group,
    cost: &Cost,
    lines: &mut Vec<BillLine>,
) -> Result<(), ApiError> {
    require_dollars(&cost.currency)?;
    let class = group.token_type.as_deref().or(group.cost_type.as_deref());
    lines.push(BillLine { usd: number(&cost.amount, -2)?, ..group.line(starting_at, class)? });
    Ok(())
}

fn add_usage(
    starting_at: &str,
    group: &Group,
    usage: &Usage,
    lines: &mut Vec<BillLine>,
) -> Result<(), ApiError> {
    let classes = [
        ("uncached_input_tokens", usage.uncached_input_tokens),
        ("cache_read_input_tokens", usage.cache_read_input_tokens),
        ("cache_creation.ephemeral_5m_input_tokens", usage.cache_creation.ephemeral_5m_input_tokens),
        ("cache_creation.ephemeral_1h_input_tokens", usage.cache_creation.ephemeral_1h_input_tokens),
        ("output_tokens", usage.output_tokens),
    ];
    for (class, count) in classes.into_iter().filter(|(_, count)| *count > 0) {
        let tokens = Some(BillTokens::of_item(class, count));
        lines.push(BillLine { tokens, ..group.line(starting_at, Some(class))? });
    }
    Ok(())
}
