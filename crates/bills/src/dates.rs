//! Reads dates and times as vendors write them and spreadsheets save them.

use crate::day::{DAY_MS, Day};
use quorate_domain::LogTime;
use schemars::JsonSchema;
use serde::Deserialize;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
/// The serial number that spreadsheets give to 1970-01-01.
const SERIAL_OF_1970: u64 = 25_569;
/// The serial numbers of the years 2020 to 2064.
const SERIALS: std::ops::Range<u64> = 43_831..60_000;

/// The order of a date such as `01/02/2026`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub enum DateOrder {
    /// The day comes first.
    #[serde(rename = "dmy")]
    DayFirst,
    /// The month comes first.
    #[serde(rename = "mdy")]
    MonthFirst,
}

/// A time as it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Moment {
    pub(crate) at: LogTime,
    /// Whether it is midnight in a zone other than UTC.
    pub(crate) is_local_midnight: bool,
}

/// Reads a date, with or without a time. A time without a zone is in UTC.
pub(crate) fn parse(text: &str, order: DateOrder) -> Option<Moment> {
    let text = text.trim().trim_start_matches('\'').to_ascii_lowercase();
    if let Some(at) = from_number(&text) {
        return Some(Moment { at, is_local_midnight: false });
    }
    let hour_at =
        text.find(':').map(|colon| text[..colon].trim_end_matches(|it: char| it.is_ascii_digit()).len());
    let (date, time) = text.split_at(hour_at.unwrap_or(text.len()));
    let date = if time.is_empty() { date } else { date.trim_end_matches('t') };
    let (time_ms, offset_ms) = if time.is_empty() { (0, 0) } else { time_of_day(time)? };
    let local = day(date, order)?.start().millis() + time_ms;
    let at = LogTime::from_millis(local.checked_add_signed(-offset_ms)?);
    Some(Moment { at, is_local_midnight: time_ms == 0 && offset_ms != 0 })
}

/// Reads an RFC 3339 time or a date of a vendor's API.
pub(crate) fn parse_iso(text: &str) -> Option<LogTime> {
    text.get(..10)?.parse::<Day>().ok().and(parse(text, DateOrder::DayFirst)).map(|moment| moment.at)
}

/// Reads Unix seconds or milliseconds, `20261201`, or a spreadsheet's serial number.
fn from_number(text: &str) -> Option<LogTime> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    let number: u64 = whole.parse().ok().filter(|_| fraction.bytes().all(|byte| byte.is_ascii_digit()))?;
    match whole.len() {
        5 if SERIALS.contains(&number) => Some(LogTime::from_millis((number - SERIAL_OF_1970) * DAY_MS)),
        8 => Day::of_date(number / 10_000, number / 100 % 100, number % 100).map(Day::start),
        10 => Some(LogTime::from_millis(number * 1_000)),
        13 => Some(LogTime::from_millis(number)),
        _ => None,
    }
}

fn day(text: &str, order: DateOrder) -> Option<Day> {
    let words = text.split(|it: char| !it.is_alphanumeric()).filter(|word| !word.is_empty());
    let (mut numbers, mut month) = (Vec::new(), None);
    for word in words.filter(|word| !WEEKDAYS.iter().any(|weekday| word.starts_with(weekday))) {
        let digits = ["st", "nd", "rd", "th"].iter().find_map(|it| word.strip_suffix(it)).unwrap_or(word);
        match digits.parse::<u64>() {
            Ok(number) => numbers.push(number),
            Err(_) if month.is_none() && word.len() >= 3 => {
                month = Some(MONTHS.iter().position(|name| name.starts_with(word))? as u64 + 1);
            }
            Err(_) => return None,
        }
    }
    let in_full = |year: u64| if year < 100 { 2000 + year } else { year };
    match (numbers.as_slice(), month) {
        (&[year @ 100..=9_999, month, day], None) | (&[year @ 100..=9_999, day], Some(month)) => {
            Day::of_date(year, month, day)
        }
        (&[day, year], Some(month)) => Day::of_date(in_full(year), month, day),
        // No country writes the month first with points.
        (&[day, month, year], None) if order == DateOrder::DayFirst || text.contains('.') => {
            Day::of_date(in_full(year), month, day)
        }
        (&[month, day, year], None) => Day::of_date(in_full(year), month, day),
        _ => None,
    }
}

/// Returns the milliseconds since midnight, and the zone's offset from UTC.
fn time_of_day(text: &str) -> Option<(u64, i64)> {
    let end = text.find(|it: char| !it.is_ascii_digit() && !":.,".contains(it)).unwrap_or(text.len());
    let (clock, rest) = (text[..end].split(['.', ',']).next()?, text[end..].trim());
    let parts: Vec<u64> = clock.split(':').map(|part| part.parse().ok()).collect::<Option<_>>()?;
    let (hour, minute, second) = (*parts.first()?, *parts.get(1)?, parts.get(2).copied().unwrap_or(0));
    let (hour, zone) = match (rest.strip_prefix("am"), rest.strip_prefix("pm")) {
        (Some(zone), _) => (hour % 12, zone),
        (_, Some(zone)) => (hour % 12 + 12, zone),
        (None, None) => (hour, rest),
    };
    if hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    Some((((hour * 60 + minute) * 60 + second) * 1_000, offset_ms(zone.trim())?))
}

fn offset_ms(zone: &str) -> Option<i64> {
    let offset = ["z", "utc", "gmt"].iter().find_map(|name| zone.strip_prefix(name)).unwrap_or(zone);
    let sign = match offset.chars().next() {
        None => return Some(0),
        Some('+') => 1,
        Some('-') => -1,
        Some(_) => return None,
    };
    let digits = offset[1..].replace(':', "");
    let number = i64::from(digits.parse::<u16>().ok()?);
    let minutes = if digits.len() <= 2 { number * 60 } else { number / 100 * 60 + number % 100 };
    Some(sign * minutes * 60_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<String> {
        parse(text, DateOrder::MonthFirst).map(|moment| Day::containing(moment.at).to_string())
    }

    #[test]
    fn every_spelling_gives_the_same_day() {
        for text in [
            "2026-09-20",
            "2026/9/20",
            "20260920",
            "1789862400",
            "1789862400000",
            "46285",
            "46285,5",
            "9/20/26",
            "09/20/2026 11:59:59 PM",
            "20.09.2026 00:00",
            "20-Sep-26",
            "Sunday, September 20th, 2026",
            "20 Sept 2026",
            "2026-09-20T00:00Z",
            "2026-09-20T23:00:00.123456+00:00",
            "2026-09-20 08:00:00 UTC",
            "2026-09-21T01:00:00+0200",
            "2026-09-19T22:00:00-05:00",
        ] {
            assert_eq!(read(text).as_deref(), Some("2026-09-20"), "{text}");
        }
        assert_eq!(read("1 August 2026 00:00").as_deref(), Some("2026-08-01"));
    }

    #[test]
    fn what_is_no_day_in_a_known_zone_is_refused() {
        for text in
            ["", "2026-09", "Sep 2026", "20/09/2026", "2026-09-20 08:00 PST", "1.79E+09", "12", "Total"]
        {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
