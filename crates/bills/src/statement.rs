//! What a vendor billed, in one form for all sources.

use crate::day::{Day, Days};
use crate::decimal::Decimal;
use quorate_domain::LogTime;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most lines of a statement, after those of the same day, item and project are added up.
pub const LINES_MAX: usize = 100_000;
/// A longer name is cut off.
const NAME_CHARS_MAX: usize = 300;

/// The lines of a bill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The lines, in any order.
    pub lines: Vec<BillLine>,
    /// The days for which a missing line means that nothing was billed.
    pub covers: Days,
    /// The time up to which the vendor says that its figures are complete.
    pub complete_until: Option<LogTime>,
    /// The time at which the bill was fetched or exported.
    pub read_at: LogTime,
}

/// What a vendor billed for one item on one day.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BillLine {
    /// The day in UTC.
    pub day: Day,
    /// The billed name, such as `gpt-4o-2024-08-06, input`. It is empty if the bill names no models.
    #[serde(default)]
    pub item: String,
    /// The id of the project, workspace or account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_name: Option<String>,
    /// What the line is for.
    #[serde(default)]
    pub kind: BillLineKind,
    /// The amount in US dollars. A negative one is a credit, and never counts.
    pub usd: Decimal,
    /// The billed tokens, if the vendor states them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tokens: Option<BillTokens>,
}

/// What a line is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BillLineKind {
    /// The use of a model or of its tools.
    #[default]
    Usage,
    /// A cloud's service that is not listed as AI. It counts only if it names one of the models.
    OtherService,
    /// A tax, credit or purchase. It never counts.
    NotUsage,
}

/// Tokens by class.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BillTokens {
    /// The prompt, with its cached part.
    pub input: u64,
    /// The part of the prompt that was read from the vendor's cache.
    pub cached_input: u64,
    /// The output, with reasoning.
    pub output: u64,
    /// All tokens, including those of unknown class.
    pub total: u64,
}

impl BillTokens {
    /// Returns tokens whose classes are all known.
    #[must_use]
    pub const fn new(input: u64, cached_input: u64, output: u64) -> Self {
        Self { input, cached_input, output, total: input.saturating_add(output) }
    }

    /// Returns tokens of the class that an item names, as in `gpt-4o, cached input` or `gpt-4o-Outp-glbl`.
    pub(crate) fn of_item(item: &str, count: u64) -> Self {
        let item = item.to_ascii_lowercase();
        let has = |signs: &[&str]| signs.iter().any(|sign| item.contains(sign));
        let has_word =
            |words: &[&str]| item.split(|it: char| !it.is_alphanumeric()).any(|word| words.contains(&word));
        if has(&["outp"]) || has_word(&["opt", "out"]) {
            Self::new(0, 0, count)
        } else if has(&["uncached", "no_cache", "write", "creation"]) || has_word(&["wr"]) {
            Self::new(count, 0, 0)
        } else if has(&["cach", "cchd"]) || has_word(&["cd", "ch"]) {
            Self::new(count, count, 0)
        } else if has(&["inp", "embedding"]) {
            Self::new(count, 0, 0)
        } else {
            Self { total: count, ..Self::default() }
        }
    }

    /// Returns the sum, or `None` if neither side has tokens.
    pub(crate) fn sum(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        let (Some(one), Some(other)) = (one, other) else { return one.or(other) };
        Some(Self {
            input: one.input.saturating_add(other.input),
            cached_input: one.cached_input.saturating_add(other.cached_input),
            output: one.output.saturating_add(other.output),
            total: one.total.saturating_add(other.total),
        })
    }
}

/// Returns the power of ten that turns a quantity in this unit into tokens, as for `1K tokens`.
pub(crate) fn token_unit(unit: &str) -> Option<i32> {
    let unit: String = unit.to_ascii_lowercase().chars().filter(char::is_ascii_alphanumeric).collect();
    match unit.trim_end_matches('s').strip_suffix("token")? {
        "" | "1" => Some(0),
        "1k" | "k" | "1000" | "thousand" => Some(3),
        "1m" | "m" | "1000000" | "million" | "1million" => Some(6),
        _ => None,
    }
}

/// A bill has more than [`LINES_MAX`] different lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the bill has more than {LINES_MAX} different lines: take fewer days")]
pub(crate) struct TooManyLines;

type LineKey = (Day, String, [Option<String>; 2], BillLineKind, bool);

/// Lines, added up by day, item and project. Negative amounts stay apart, so that a refund cancels no
/// traffic.
#[derive(Debug, Default)]
pub(crate) struct LineSums(BTreeMap<LineKey, (Decimal, Option<BillTokens>)>);

impl LineSums {
    pub(crate) fn add(&mut self, line: BillLine) -> Result<(), TooManyLines> {
        let cut = |name: String| name.chars().take(NAME_CHARS_MAX).collect::<String>();
        let projects = [line.project.map(cut), line.project_name.map(cut)];
        let key = (line.day, cut(line.item), projects, line.kind, line.usd < Decimal::ZERO);
        let (usd, tokens) = self.0.entry(key).or_default();
        (*usd, *tokens) = (*usd + line.usd, BillTokens::sum(*tokens, line.tokens));
        if self.0.len() > LINES_MAX { Err(TooManyLines) } else { Ok(()) }
    }

    pub(crate) fn into_lines(self) -> Vec<BillLine> {
        let line = |((day, item, [project, project_name], kind, _), (usd, tokens)): (LineKey, _)| BillLine {
            day,
            item,
            project,
            project_name,
            kind,
            usd,
            tokens,
        };
        self.0.into_iter().map(line).collect()
    }
}
