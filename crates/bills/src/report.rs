//! The result of a comparison, as the admin API shows it.

use crate::bill::Bill;
use crate::day::{Day, Days};
use crate::decimal::Decimal;
use crate::statement::BillTokens;
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The comparison of one bill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BillReport {
    /// The bill's name.
    pub bill: String,
    /// The providers whose spend was compared.
    pub providers: Vec<String>,
    /// The result of the whole bill. It is never `explained`.
    pub status: BillStatus,
    /// The reason for the status `failed`.
    pub error: Option<String>,
    /// The first day.
    pub from: Day,
    /// The last day.
    pub to: Day,
    /// The first of these days that the vendor has not finished billing.
    pub pending_from: Option<Day>,
    /// What the vendor billed on the finished days.
    pub billed_usd: Decimal,
    /// What the gateway charged on them.
    pub charged_usd: Decimal,
    /// Billed minus charged.
    pub difference_usd: Decimal,
    /// The comparisons, by day and model.
    pub rows: Vec<BillRow>,
    /// A sentence for each cause that the rows name.
    pub causes: BTreeMap<String, String>,
    /// What was left out, or looks wrong in the settings.
    pub warnings: Vec<String>,
}

/// The comparison of one model on one day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BillRow {
    /// The day in UTC.
    pub day: Day,
    /// The provider's name for the model, or the billed name if no model has it.
    pub model: String,
    /// The result. It is never `failed`.
    pub status: BillStatus,
    /// The likely causes of the difference.
    pub causes: Vec<BillCause>,
    /// The vendor's side.
    pub billed: BillSide,
    /// The gateway's side. Its tokens and price leave out what was assumed.
    pub charged: BillSide,
    /// The part of the charge for which the provider reported no usage.
    pub assumed_usd: Decimal,
    /// Billed minus charged.
    pub difference_usd: Decimal,
    /// The sum of the model's differences up to this day.
    pub running_difference_usd: Decimal,
    /// The vendor's lines.
    pub items: Vec<BillItem>,
}

/// What one side counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BillSide {
    /// The amount.
    pub usd: Decimal,
    /// The tokens, if they are known.
    pub tokens: Option<BillTokens>,
    /// The effective price over all classes of tokens.
    pub usd_per_million_tokens: Option<Decimal>,
}

/// One billed name on one day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BillItem {
    /// The name on the bill.
    pub item: String,
    /// The amount.
    pub usd: Decimal,
    /// The tokens, if they are known.
    pub tokens: Option<u64>,
    /// The effective price.
    pub usd_per_million_tokens: Option<Decimal>,
}

/// The result of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BillStatus {
    /// The difference is within the tolerance.
    Agrees,
    /// The difference exceeds the tolerance.
    Differs,
    /// Another row cancels the difference.
    Explained,
    /// The vendor has not finished billing.
    Pending,
    /// The spend of some nodes is missing.
    Partial,
    /// The bill could not be read.
    Failed,
}

/// A likely cause of a difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "`BillCause::words` describes each")]
pub enum BillCause {
    Price,
    Assumed,
    Bypassed,
    NotBilled,
    UnknownModel,
    Timing,
    ToolFees,
    Wildcard,
    ChangedModel,
    Unknown,
}

impl BillCause {
    /// Returns the cause's name in the API, and a sentence for the operator.
    #[must_use]
    pub const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Price => ("price", "the prices differ: compare the billed ones with `quorate model show`"),
            Self::Assumed => {
                ("assumed", "the provider reported no usage for some requests, so the gateway assumed it")
            }
            Self::Bypassed => {
                ("bypassed", "the vendor billed traffic that did not pass through these providers")
            }
            Self::NotBilled => (
                "not_billed",
                "the bill lacks some of the gateway's traffic: check `providers` and `projects`",
            ),
            Self::UnknownModel => (
                "unknown_model",
                "no model has this billed name: set your model's `base_model`, or add the name to \
                 `models` or `ignore`",
            ),
            Self::Timing => ("timing", "a nearby day makes up for it, as when a job straddles midnight"),
            Self::ToolFees => {
                ("tool_fees", "the vendor lists tool calls apart, and the gateway charges them to the model")
            }
            Self::Wildcard => ("wildcard", "a wildcard model also served this model"),
            Self::ChangedModel => {
                ("changed_model", "a model has been deleted or given another upstream model since")
            }
            Self::Unknown => {
                ("unknown", "the bill does not show whether a price, a credit or outside traffic causes it")
            }
        }
    }
}

impl BillReport {
    /// Returns the report of a bill that could not be compared.
    #[must_use]
    pub fn failed(bill: &Bill, days: Days, error: String) -> Self {
        Self { error: Some(error), ..Self::empty(bill, days, BillStatus::Failed) }
    }

    pub(crate) fn empty(bill: &Bill, days: Days, status: BillStatus) -> Self {
        Self {
            bill: bill.name.clone(),
            providers: bill.providers.iter().map(Name::to_string).collect(),
            status,
            error: None,
            from: days.first,
            to: days.last,
            pending_from: None,
            billed_usd: Decimal::ZERO,
            charged_usd: Decimal::ZERO,
            difference_usd: Decimal::ZERO,
            rows: Vec::new(),
            causes: BTreeMap::new(),
            warnings: Vec::new(),
        }
    }

    /// Returns why the daily check of a week could not compare it, if that deserves an alert.
    #[must_use]
    pub fn why_unchecked(&self) -> Option<&str> {
        match self.status {
            BillStatus::Failed => self.error.as_deref(),
            BillStatus::Partial => Some("the spend of some nodes is missing"),
            // Even the first day is pending, and it is about to leave the checked week.
            BillStatus::Pending => Some("the vendor's figures have not been final for a week"),
            BillStatus::Agrees | BillStatus::Differs | BillStatus::Explained => None,
        }
    }

    /// Returns the rows that deserve an alert. A difference in traffic on the last finished day does not yet,
    /// because the next day may show that it was a job which straddled midnight.
    pub fn rows_to_alert(&self) -> impl Iterator<Item = &BillRow> {
        let last_final_day = self.pending_from.map_or(self.to, |day| day.minus(1));
        let is_certain = |cause: &BillCause| matches!(cause, BillCause::Price | BillCause::Assumed);
        self.rows.iter().filter(move |row| {
            row.status == BillStatus::Differs
                && (row.day < last_final_day || row.causes.iter().all(is_certain))
        })
    }
}
