//! The calendar of a query: its time zone and its first day of the week. Its periods are those of budgets.

use crate::time_zones;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use quorate_domain::{Calendar, LogTime, Period, Weekday, ZoneName};
use quorate_input::time::{self, End};
use quorate_records::{Interval, TimeRange, format_time};

/// The most intervals that are listed. A year has fewer hours.
pub(super) const INTERVALS_MAX: usize = 10_000;
const HOUR_MS: u64 = 3_600_000;
/// More than the longest period.
const REACH_MS: u64 = 33 * 24 * HOUR_MS;
/// The names of the running period and of the one before.
const NAMED_PERIODS: [(Period, [&str; 2]); 3] = [
    (Period::Day, ["today", "yesterday"]),
    (Period::Week, ["this_week", "last_week"]),
    (Period::Month, ["this_month", "last_month"]),
];

/// A time zone, and the day on which its weeks begin.
pub(super) struct LocalCalendar {
    /// `None` if the query names no zone.
    name: Option<String>,
    rules: TimeZone,
    week_starts: Weekday,
}

impl LocalCalendar {
    /// Looks up a zone by its IANA name, or reads an offset such as `-08:00`.
    pub(super) fn new(zone: Option<&str>, week_starts: Weekday) -> Result<Self, String> {
        let Some(text) = zone else { return Ok(Self { name: None, rules: TimeZone::UTC, week_starts }) };
        let (name, rules) = match fixed_offset(text) {
            Some(offset) if offset == Offset::UTC => ("UTC".to_owned(), TimeZone::UTC),
            Some(offset) => (text.replace(' ', "+"), TimeZone::fixed(offset)),
            None => {
                let name = time_zones::named(text.trim()).map_err(|error| error.to_string())?;
                (name.to_string(), time_zones::all_rules(&name).expect("the name is from the database"))
            }
        };
        Ok(Self { name: Some(name), rules, week_starts })
    }

    pub(super) fn zone_name(&self) -> &str {
        self.name.as_deref().unwrap_or("UTC")
    }

    /// Checks whether its periods are those of [`Interval`].
    pub(super) fn is_default(&self) -> bool {
        self.zone_name() == "UTC" && self.week_starts == Weekday::Monday
    }

    /// Formats a time as RFC 3339, with the zone's offset.
    pub(super) fn format(&self, at: LogTime) -> String {
        if self.zone_name() == "UTC" {
            return format_time(at);
        }
        let at = timestamp(at.millis());
        at.display_with_offset(self.rules.to_offset(at)).to_string()
    }

    /// Reads one end of a range. A time without an offset is ambiguous unless the query names a zone.
    pub(super) fn parse_time(&self, text: &str, end: End, now: LogTime) -> Result<LogTime, String> {
        let local = time::parse_local(text, end, now, &self.rules)?;
        if self.name.is_none() && text.contains(':') && time::parse(text, end, now).is_err() {
            return Err(format!(
                "{text:?} has no time zone: add Z for UTC, an offset such as +01:00, or time_zone (--time-zone)"
            ));
        }
        Ok(local)
    }

    /// Reads a name such as `last_month`, or a month such as `2026-11`.
    pub(super) fn parse_period(&self, text: &str, now: LogTime) -> Result<(Period, TimeRange), String> {
        let word = text.trim().to_ascii_lowercase().replace(['-', ' '], "_");
        if let Some(&(period, [running, _])) = NAMED_PERIODS.iter().find(|(_, names)| names.contains(&&*word))
        {
            let range = self.window(period, now);
            return Ok((period, if word == running { range } else { self.window_before(period, range) }));
        }
        let middle = word.split_once('_').map(|(year, month)| format!("{year}-{month:0>2}-15"));
        let middle = middle.and_then(|date| time::absolute(&date, End::From).ok());
        let middle = middle.filter(|at| TimeRange::ALL.from < *at && *at < TimeRange::ALL.to);
        middle.map(|at| (Period::Month, self.window(Period::Month, at))).ok_or_else(|| {
            let names = NAMED_PERIODS.map(|(_, names)| names.join(", ")).join(", ");
            format!("{text:?} is not one of {names}, or a month such as 2026-11")
        })
    }

    /// Returns the period that contains a time.
    pub(super) fn window(&self, period: Period, at: LogTime) -> TimeRange {
        let [from, until] = [at.millis().saturating_sub(REACH_MS), at.millis() + REACH_MS].map(timestamp);
        let offsets = time_zones::offsets_between(&self.rules, from, until);
        // The offsets alone decide a window, so the zone's name does not matter.
        let window = Calendar::new(period, ZoneName::utc(), self.week_starts).window(&offsets, at);
        TimeRange { from: window.id.start(), to: window.end.unwrap_or(TimeRange::ALL.to) }
    }

    /// Returns the period before `range`. If `range` is running, the result has at most as many hours as have begun.
    pub(super) fn period_before(&self, period: Period, range: TimeRange, now: LogTime) -> TimeRange {
        let mut before = self.window_before(period, range);
        if (range.from..range.to).contains(&now) {
            let elapsed = now.since(range.from).millis().next_multiple_of(HOUR_MS);
            before.to = before.to.min(LogTime::from_millis(before.from.millis() + elapsed));
        }
        before
    }

    /// Returns the start of each period that a range touches, or `None` for more than [`INTERVALS_MAX`].
    pub(super) fn starts(&self, period: Period, range: TimeRange) -> Option<Vec<LogTime>> {
        let first = self.window(period, range.from).from;
        let all = std::iter::successors(Some(first), |start| Some(self.window(period, *start).to));
        let starts: Vec<_> = all.take_while(|start| *start < range.to).take(INTERVALS_MAX + 1).collect();
        (starts.len() <= INTERVALS_MAX).then_some(starts)
    }

    fn window_before(&self, period: Period, range: TimeRange) -> TimeRange {
        let last = LogTime::from_millis(range.from.millis().saturating_sub(1));
        TimeRange { to: range.from, ..self.window(period, last) }
    }
}

pub(super) const fn period_of(interval: Interval) -> Period {
    match interval {
        Interval::Hour => Period::Hour,
        Interval::Day => Period::Day,
        Interval::Week => Period::Week,
        Interval::Month => Period::Month,
    }
}

/// Reads `+HH:MM` or `-HH:MM`. An unescaped `+` in a query arrives as a space.
fn fixed_offset(text: &str) -> Option<Offset> {
    let (hours, minutes) = text.strip_prefix(['+', ' ', '-'])?.split_once(':')?;
    let number = |text: &str, max| text.parse::<u8>().ok().filter(|it| *it <= max).map(i32::from);
    let seconds = number(hours, 14)? * 3_600 + number(minutes, 59)? * 60;
    Offset::from_seconds(if text.starts_with('-') { -seconds } else { seconds }).ok()
}

fn timestamp(millis: u64) -> Timestamp {
    Timestamp::from_millisecond(millis.cast_signed()).unwrap_or(Timestamp::MAX)
}
