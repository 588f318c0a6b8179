//! Reads dates, times and ages.

use crate::duration;
use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{AmbiguousOffset, TimeZone};
use quorate_domain::LogTime;

const DAY_MS: u64 = 86_400_000;
/// Other stores count nanoseconds in 63 bits.
const MILLIS_MAX: u64 = 9_000_000_000_000;

/// Which end of a range a time is. A date stands for its whole day.
#[derive(Clone, Copy, PartialEq)]
pub enum End {
    /// The first instant.
    From,
    /// The first instant after the range.
    To,
}

/// Reads a date, a time, a word such as `yesterday`, or an age such as `7d`.
///
/// # Errors
/// As for [`absolute`].
pub fn parse(text: &str, end: End, now: LogTime) -> Result<LogTime, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "now" => Ok(now),
        "today" => Ok(of_day(now.millis(), end)),
        "yesterday" => Ok(of_day(now.millis().saturating_sub(DAY_MS), end)),
        _ => match duration::millis(text.trim().trim_end_matches("ago")) {
            Ok(age) => Ok(LogTime::from_millis(now.millis().saturating_sub(age))),
            Err(_) => absolute(text, end)
                .map(|at| at.min(LogTime::from_millis(MILLIS_MAX)))
                .map_err(|cause| cause + "; an age such as 7d works too"),
        },
    }
}

/// Reads what [`parse`] does, and times without an offset. Those, dates and words such as `today` are local.
///
/// # Errors
/// It is malformed, or a time that the zone's clocks show twice.
pub fn parse_local(text: &str, end: End, now: LogTime, zone: &TimeZone) -> Result<LogTime, String> {
    let today = Timestamp::from_millisecond(now.millis().cast_signed()).map(|at| zone.to_datetime(at).date());
    let text = text.trim();
    let date = match text.to_ascii_lowercase().as_str() {
        "today" => today.ok(),
        "yesterday" => today.and_then(Date::yesterday).ok(),
        _ => text.parse().ok().filter(|_| text.len() == "2026-12-01".len()),
    };
    let local: DateTime = match (date, parse(text, end, now)) {
        (Some(date), _) if end == End::To => date.tomorrow().unwrap_or(date).into(),
        (Some(date), _) => date.into(),
        (None, Ok(at)) => return Ok(at),
        (None, Err(cause)) => {
            text.parse().ok().filter(|_| text.contains(':') && !text.contains('[')).ok_or(cause)?
        }
    };
    let at = zone.to_ambiguous_timestamp(local);
    if let AmbiguousOffset::Fold { before, after } = at.offset()
        && local.time() != Time::midnight()
    {
        return Err(format!("{text:?} occurs twice, as clocks are set back: add {before} or {after}"));
    }
    Ok(LogTime::from_millis(at.compatible().map_or(MILLIS_MAX, millis).min(MILLIS_MAX)))
}

/// Reads a date, or a time with its zone.
///
/// # Errors
/// It is malformed, or a time without a zone.
pub fn absolute(text: &str, end: End) -> Result<LogTime, String> {
    let text = text.trim();
    // An unescaped `+` in a query arrives as a space.
    let with_plus = text.rsplit_once(' ').map(|(time, offset)| format!("{time}+{offset}"));
    if let Some(at) = text.parse().ok().or_else(|| with_plus?.parse().ok()) {
        return Ok(LogTime::from_millis(millis(at)));
    }
    let is_date = text.len() == "2026-12-01".len();
    match text.parse::<Date>().and_then(|date| date.to_zoned(TimeZone::UTC)) {
        Ok(midnight) if is_date => Ok(of_day(millis(midnight.timestamp()), end)),
        _ if text.contains(':') && text.parse::<DateTime>().is_ok() => {
            Err(format!("{text:?} has no time zone: add Z for UTC, or an offset such as +01:00"))
        }
        _ => {
            Err(format!("{text:?} is not a date such as 2026-12-01, or a time such as 2026-12-01T08:00:00Z"))
        }
    }
}

fn of_day(millis: u64, end: End) -> LogTime {
    LogTime::from_millis((millis / DAY_MS + u64::from(end == End::To)) * DAY_MS)
}

fn millis(at: Timestamp) -> u64 {
    u64::try_from(at.as_millisecond()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str, end: End) -> String {
        let now = LogTime::from_millis(millis("2026-12-10T15:30:00Z".parse().unwrap()));
        parse(text, end, now).map_or_else(
            |error| error,
            |at| Timestamp::from_millisecond(at.millis().cast_signed()).unwrap().to_string(),
        )
    }

    #[test]
    fn dates_times_and_ages_are_read() {
        for (text, from, to) in [
            ("2026-12-01", "2026-12-01T00:00:00Z", "2026-12-02T00:00:00Z"),
            (" Yesterday ", "2026-12-09T00:00:00Z", "2026-12-10T00:00:00Z"),
            ("7d", "2026-12-03T15:30:00Z", "2026-12-03T15:30:00Z"),
            ("2026-12-01T08:00:00+05:30", "2026-12-01T02:30:00Z", "2026-12-01T02:30:00Z"),
            ("2026-12-01T08:00:00 05:30", "2026-12-01T02:30:00Z", "2026-12-01T02:30:00Z"),
            ("2026-12-01 08:00:00.5Z", "2026-12-01T08:00:00.5Z", "2026-12-01T08:00:00.5Z"),
            ("99999w", "1970-01-01T00:00:00Z", "1970-01-01T00:00:00Z"),
        ] {
            assert_eq!([read(text, End::From), read(text, End::To)], [from, to], "{text}");
        }
    }

    #[test]
    fn an_ambiguous_time_is_refused_with_its_cause() {
        assert!(read("2026-12-01T08:00", End::From).contains("no time zone"));
        for text in ["01/12/2026", "2026-02-30", "7", "1796083200", "-7d", "last week"] {
            assert!(read(text, End::From).contains("is not a date"), "{text}");
        }
    }
}
