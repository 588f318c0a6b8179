//! Entries of the model catalogue, and the record that a model keeps of being completed from one.
//!
//! The state machine only stores these. `quorate_prices` looks them up and applies them.

use crate::validated_values::validated_string_serde::string_conversions;
use crate::{Ability, Prices};
use quorate_domain::{LogTime, Name, Tokens};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

/// The published prices and limits of one model at one vendor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Listing {
    /// The vendor, as a provider's `vendor` names it.
    pub vendor: Name,
    /// The vendor's name for the model.
    pub name: String,
    /// The list prices. `regions.endpoint` applies only to a provider with a regional address.
    pub price: Prices,
    /// Announced prices, in the order of their dates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub price_changes: Vec<PriceChange>,
    /// The context window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context_tokens: Option<Tokens>,
    /// The output limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub output_tokens_max: Option<Tokens>,
    /// The capabilities that the model is known to have besides text. It may have more.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub capabilities: BTreeSet<Ability>,
    /// Whether the vendor has withdrawn the model, or has announced that it will.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deprecated: bool,
    /// The day on which the vendor shuts the model down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retires: Option<Date>,
    /// The model that the vendor recommends instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<String>,
    /// The origin of every number that `other_sources` does not name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Further origins, each with the fields that came from it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub other_sources: BTreeMap<String, BTreeSet<String>>,
    /// A source that has a lower input or output price than the one that was taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cheaper_source: Option<String>,
    /// The date of the table that the entry is from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date: Option<Date>,
}

/// Prices that replace the earlier ones on a day.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PriceChange {
    /// The first day.
    pub from: Date,
    /// The prices from then on.
    pub price: Prices,
}

impl Listing {
    /// Returns the prices that are in force at a time.
    #[must_use]
    pub fn price_at(&self, now: LogTime) -> &Prices {
        let begun = self.price_changes.iter().filter(|change| change.from.start() <= now);
        begun.max_by_key(|change| change.from).map_or(&self.price, |change| &change.price)
    }

    /// Returns the time of the first price change after `now`.
    #[must_use]
    pub fn next_change(&self, now: LogTime) -> Option<LogTime> {
        self.price_changes.iter().map(|change| change.from.start()).filter(|start| *start > now).min()
    }
}

/// The information about completing a model from the catalogue that its other fields cannot express.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Completion {
    /// The required fields that the operator left out. Their stored values are not used while a listing
    /// applies.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub left_out: BTreeSet<RequiredField>,
    /// Whether the operator wrote `output_limit_parameter = "max_tokens"`, which is also its default.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub keeps_max_tokens: bool,
    /// Replicated entries, which take precedence over the table in each node's binary.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub listings: Vec<Listing>,
}

/// A field without which a model cannot be served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequiredField {
    /// `price.input`.
    InputPrice,
    /// `price.output`.
    OutputPrice,
    /// `context_tokens`.
    ContextTokens,
}

impl RequiredField {
    /// Every required field.
    pub const ALL: [Self; 3] = [Self::InputPrice, Self::OutputPrice, Self::ContextTokens];

    /// Returns the field's name in a configuration file.
    #[must_use]
    pub const fn path(self) -> &'static str {
        match self {
            Self::InputPrice => "price.input",
            Self::OutputPrice => "price.output",
            Self::ContextTokens => "context_tokens",
        }
    }
}

/// A day in UTC, written as `2027-01-31`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Date {
    year: u16,
    month: u16,
    day: u16,
}

/// The error for a text that is not a date.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a date such as 2027-01-31")]
pub struct DateError(String);

const MILLIS_PER_DAY: u64 = 24 * 60 * 60 * 1_000;

impl Date {
    /// Returns the day in UTC that contains a time, or else the last day of the year 9999.
    #[must_use]
    pub fn containing(time: LogTime) -> Self {
        let mut days = time.millis() / MILLIS_PER_DAY;
        for (year, month) in (1970..=9999).flat_map(|year| (1..=12).map(move |month| (year, month))) {
            match u16::try_from(days) {
                Ok(before) if before < days_in(year, month) => return Self { year, month, day: before + 1 },
                Ok(_) | Err(_) => days -= u64::from(days_in(year, month)),
            }
        }
        Self { year: 9999, month: 12, day: 31 }
    }

    /// Returns the first instant of the day.
    #[must_use]
    pub fn start(self) -> LogTime {
        let days_before = |year: u64| (year - 1) * 365 + (year - 1) / 4 - (year - 1) / 100 + (year - 1) / 400;
        let months = (1..self.month).map(|month| days_in(self.year, month));
        let in_year: u64 = months.chain([self.day - 1]).map(u64::from).sum();
        LogTime::from_millis((days_before(self.year.into()) - days_before(1970) + in_year) * MILLIS_PER_DAY)
    }
}

const fn days_in(year: u16, month: u16) -> u16 {
    match month {
        2 if year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400)) => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

impl FromStr for Date {
    type Err = DateError;

    fn from_str(text: &str) -> Result<Self, DateError> {
        let numbers: Option<Vec<u16>> = text.split('-').map(|part| part.parse().ok()).collect();
        match numbers.as_deref() {
            Some(&[year @ 1970..=9999, month @ 1..=12, day]) if (1..=days_in(year, month)).contains(&day) => {
                Ok(Self { year, month, day })
            }
            Some(_) | None => Err(DateError(text.to_owned())),
        }
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:02}-{:02}", self.year, self.month, self.day)
    }
}

string_conversions!(Date, DateError, from_str, to_string);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_starts_at_midnight_utc() {
        for (text, seconds) in
            [("1970-01-01", 0), ("2027-01-01", 1_798_761_600), ("2028-03-01", 1_835_481_600)]
        {
            let date: Date = text.parse().unwrap();
            assert_eq!((date.start().millis(), date.to_string()), (seconds * 1_000, text.to_owned()));
            assert_eq!(Date::containing(LogTime::from_millis(seconds * 1_000 + MILLIS_PER_DAY - 1)), date);
        }
    }

    #[test]
    fn a_day_that_does_not_exist_is_refused() {
        for text in ["2027-02-29", "2027-13-01", "2027-01-00", "01/02/2027", "2027-01", "1969-12-31", ""] {
            assert!(text.parse::<Date>().is_err(), "{text}");
        }
    }
}
