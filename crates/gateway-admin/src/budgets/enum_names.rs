//! The API's names for units, windows, refills and weekdays, shared by parsing and formatting.

use quorate_domain::{Amount, NanoUsd, Period, Refill, Unit, Weekday};
use quorate_ledger::{Kind, Reserve};
use schemars::JsonSchema;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

pub(crate) use crate::responses::AutoResolveRule;

const UNITS: [Unit; 4] = [Unit::Tokens, Unit::NanoUsd, Unit::Requests, Unit::Permits];
/// All windows. `None` is `lifetime`.
const WINDOWS: [Option<Period>; 6] = [
    None,
    Some(Period::Minute),
    Some(Period::Hour),
    Some(Period::Day),
    Some(Period::Week),
    Some(Period::Month),
];
const REFILLS: [Refill; 4] = [Refill::Second, Refill::Minute, Refill::Hour, Refill::Day];
const RESERVES: [Reserve; 2] = [Reserve::Bound, Reserve::Estimate];
pub(crate) const WEEKDAYS: [Weekday; 7] = [
    Weekday::Monday,
    Weekday::Tuesday,
    Weekday::Wednesday,
    Weekday::Thursday,
    Weekday::Friday,
    Weekday::Saturday,
    Weekday::Sunday,
];

/// Formats an amount for a message, without the unit's name.
pub(crate) fn format_amount(unit: Unit, amount: Amount) -> String {
    match unit {
        Unit::NanoUsd => format!("${}", NanoUsd::new(amount.get())),
        Unit::Tokens | Unit::Requests | Unit::Permits => amount.to_string(),
    }
}

/// Formats an amount with its unit, such as `$50` or `7 tokens`.
pub(crate) fn describe_amount(unit: Unit, amount: Amount) -> String {
    let text = format_amount(unit, amount);
    if unit == Unit::NanoUsd { text } else { format!("{text} {}", unit_name(unit)) }
}

pub(crate) const fn unit_name(unit: Unit) -> &'static str {
    match unit {
        Unit::Tokens => "tokens",
        Unit::NanoUsd => "usd",
        Unit::Requests => "requests",
        Unit::Permits => "permits",
    }
}

/// Returns the name of a budget's window, or `None` for a rate limit.
pub(crate) const fn window_name(kind: &Kind) -> Option<&'static str> {
    match kind {
        Kind::Lifetime => Some("lifetime"),
        Kind::Fixed(period) => Some(period_name(*period)),
        Kind::Local(calendar) => Some(period_name(calendar.period())),
        Kind::Bucket(_) => None,
    }
}

/// Returns the name of a rate limit's refill period, or `None` for other budgets.
pub(crate) fn bucket_name(kind: &Kind) -> Option<&'static str> {
    kind.refill().map(refill_name)
}

const fn refill_name(refill: Refill) -> &'static str {
    match refill {
        Refill::Second => "second",
        Refill::Minute => "minute",
        Refill::Hour => "hour",
        Refill::Day => "day",
    }
}

pub(crate) const fn reserve_name(reserve: Reserve) -> &'static str {
    match reserve {
        Reserve::Bound => "bound",
        Reserve::Estimate => "estimate",
    }
}

pub(crate) const fn period_name(period: Period) -> &'static str {
    match period {
        Period::Minute => "minute",
        Period::Hour => "hour",
        Period::Day => "day",
        Period::Week => "week",
        Period::Month => "month",
    }
}

pub(crate) const fn weekday_name(day: Weekday) -> &'static str {
    match day {
        Weekday::Monday => "monday",
        Weekday::Tuesday => "tuesday",
        Weekday::Wednesday => "wednesday",
        Weekday::Thursday => "thursday",
        Weekday::Friday => "friday",
        Weekday::Saturday => "saturday",
        Weekday::Sunday => "sunday",
    }
}

/// Deserialises a unit from its name.
pub(crate) fn parse_unit<'de, D: Deserializer<'de>>(input: D) -> Result<Unit, D::Error> {
    parse_one_of(UNITS, unit_name, input)
}

/// Deserialises a window from its name.
pub(crate) fn parse_window<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Period>, D::Error> {
    parse_one_of(WINDOWS, |window| window.map_or("lifetime", period_name), input)
}

/// Deserialises a refill period from its name.
pub(super) fn parse_refill<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Refill>, D::Error> {
    parse_one_of(REFILLS, refill_name, input).map(Some)
}

/// Deserialises a reservation mode from its name.
pub(super) fn parse_reserve<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Reserve>, D::Error> {
    parse_one_of(RESERVES, reserve_name, input).map(Some)
}

/// Deserialises a weekday from its name.
pub(super) fn parse_weekday<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Weekday>, D::Error> {
    parse_one_of(WEEKDAYS, weekday_name, input).map(Some)
}

/// Declares the OpenAPI schemas of what the functions above accept.
macro_rules! name_schemas {
    ($($schema:ident = $names:expr;)*) => {$(
        #[derive(JsonSchema)]
        #[schemars(with = "String", extend("enum" = $names))]
        pub(crate) enum $schema {}
    )*};
}

name_schemas! {
    UnitName = UNITS.map(unit_name);
    WindowName = WINDOWS.map(|window| window.map_or("lifetime", period_name));
    RefillName = REFILLS.map(refill_name);
    ReserveName = RESERVES.map(reserve_name);
    WeekdayName = WEEKDAYS.map(weekday_name);
}

fn parse_one_of<'de, D: Deserializer<'de>, T: Copy, const N: usize>(
    all: [T; N],
    name: fn(T) -> &'static str,
    input: D,
) -> Result<T, D::Error> {
    let text = String::deserialize(input)?;
    all.into_iter()
        .find(|value| name(*value) == text)
        .ok_or_else(|| D::Error::custom(format!("{text:?} is not one of {}", all.map(name).join(", "))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn names_round_trip() {
        assert_eq!(UNITS.map(|value| parse_unit(Value::from(unit_name(value))).unwrap()), UNITS);
        assert_eq!(
            WEEKDAYS.map(|value| parse_weekday(Value::from(weekday_name(value))).unwrap()),
            WEEKDAYS.map(Some)
        );
        assert_eq!(parse_window(json!("lifetime")).unwrap(), None);
        REFILLS
            .iter()
            .for_each(|value| assert_eq!(parse_refill(json!(refill_name(*value))).unwrap(), Some(*value)));
        RESERVES
            .iter()
            .for_each(|value| assert_eq!(parse_reserve(json!(reserve_name(*value))).unwrap(), Some(*value)));
        let periods = WINDOWS.into_iter().flatten();
        periods.for_each(|value| {
            assert_eq!(parse_window(Value::from(period_name(value))).unwrap(), Some(value));
        });
    }

    #[test]
    fn the_error_for_an_unknown_name_lists_the_valid_ones() {
        let error = parse_unit(json!("euro")).unwrap_err().to_string();
        assert_eq!(error, r#""euro" is not one of tokens, usd, requests, permits"#);
    }
}
