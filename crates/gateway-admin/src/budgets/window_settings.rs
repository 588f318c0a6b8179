//! Parses and describes how a budget resets: by a calendar window, by continuous refill, or never.

use crate::budgets::enum_names;
use crate::time_zones;
use quorate_domain::{Calendar, Period, Refill, Weekday, ZoneName};
use quorate_ledger::Kind;

/// The input fields that select a budget's [`Kind`]. A lifetime budget has neither `window` nor `bucket`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct WindowInput<'a> {
    pub(super) window: Option<Period>,
    pub(super) bucket: Option<Refill>,
    pub(super) time_zone: Option<&'a str>,
    pub(super) week_starts: Option<Weekday>,
}

impl WindowInput<'_> {
    /// Returns the kind that the fields select.
    ///
    /// # Errors
    /// The message names the invalid field.
    pub(super) fn kind(self) -> Result<Kind, String> {
        let period = match (self.window, self.bucket) {
            (None, None) => return self.reject_calendar_fields("a lifetime budget").map(|()| Kind::Lifetime),
            (None, Some(refill)) => {
                return self.reject_calendar_fields("a rate limit").map(|()| Kind::Bucket(refill));
            }
            (Some(_), Some(_)) => {
                return Err("bucket: give either bucket or window, not both".to_owned());
            }
            (Some(period), None) => period,
        };
        if self.week_starts.is_some() && period != Period::Week {
            return Err(format!(
                "week_starts: requires window \"week\", not \"{}\"",
                enum_names::period_name(period)
            ));
        }
        let zone = match self.time_zone {
            Some(text) => time_zones::named(text).map_err(|error| format!("time_zone: {error}"))?,
            None => ZoneName::utc(),
        };
        Ok(Kind::windowed(Calendar::new(period, zone, self.week_starts.unwrap_or_default())))
    }

    fn reject_calendar_fields(self, kind: &str) -> Result<(), String> {
        let reject = |field| Err(format!("{field}: not allowed for {kind}, which has no window"));
        match (self.time_zone, self.week_starts) {
            (Some(_), _) => reject("time_zone"),
            (None, Some(_)) => reject("week_starts"),
            (None, None) => Ok(()),
        }
    }
}

/// Returns the calendar of a windowed budget, or `None` for a lifetime budget or a rate limit.
pub(crate) fn calendar(kind: &Kind) -> Option<Calendar> {
    match kind {
        Kind::Lifetime | Kind::Bucket(_) => None,
        Kind::Fixed(period) => Some(Calendar::new(*period, ZoneName::utc(), Weekday::Monday)),
        Kind::Local(calendar) => Some(calendar.clone()),
    }
}

/// Describes a kind: `lifetime`, `day`, `week from sunday in Europe/Berlin` or `rate limit per minute`.
pub(crate) fn describe(kind: &Kind) -> String {
    let calendar = match kind {
        Kind::Lifetime | Kind::Fixed(_) => {
            return enum_names::window_name(kind).unwrap_or_default().to_owned();
        }
        Kind::Bucket(_) => {
            return format!("rate limit per {}", enum_names::bucket_name(kind).unwrap_or_default());
        }
        Kind::Local(calendar) => calendar,
    };
    let (period, zone, first_day) =
        (enum_names::period_name(calendar.period()), calendar.zone(), calendar.week_starts());
    if first_day == Weekday::default() {
        return format!("{period} in {zone}");
    }
    format!("{period} from {} in {zone}", enum_names::weekday_name(first_day))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(
        window: Option<Period>,
        time_zone: Option<&str>,
        week_starts: Option<Weekday>,
    ) -> Result<Kind, String> {
        WindowInput { window, time_zone, week_starts, ..WindowInput::default() }.kind()
    }

    #[test]
    fn the_defaults_are_utc_and_weeks_from_monday() {
        assert_eq!(kind(None, None, None), Ok(Kind::Lifetime));
        assert_eq!(kind(Some(Period::Day), None, None), Ok(Kind::Fixed(Period::Day)));
        assert_eq!(
            kind(Some(Period::Week), Some("utc"), Some(Weekday::Monday)),
            Ok(Kind::Fixed(Period::Week))
        );
    }

    #[test]
    fn a_rate_limit_takes_no_window_or_time_zone() {
        let bucket = WindowInput { bucket: Some(Refill::Minute), ..WindowInput::default() };
        assert_eq!(bucket.kind(), Ok(Kind::Bucket(Refill::Minute)));
        assert_eq!(describe(&bucket.kind().unwrap()), "rate limit per minute");
        let error_of = |input: WindowInput<'_>| input.kind().unwrap_err();
        assert_eq!(
            error_of(WindowInput { window: Some(Period::Day), ..bucket }),
            "bucket: give either bucket or window, not both"
        );
        assert_eq!(
            error_of(WindowInput { time_zone: Some("UTC"), ..bucket }),
            "time_zone: not allowed for a rate limit, which has no window"
        );
    }

    #[test]
    fn a_kind_is_described_with_its_calendar() {
        let described = |window, zone, week_starts| describe(&kind(Some(window), zone, week_starts).unwrap());
        assert_eq!(describe(&Kind::Lifetime), "lifetime");
        assert_eq!(described(Period::Day, None, None), "day");
        assert_eq!(described(Period::Day, Some("europe/berlin"), None), "day in Europe/Berlin");
        let sunday = Some(Weekday::Sunday);
        assert_eq!(
            described(Period::Week, Some("America/New_York"), sunday),
            "week from sunday in America/New_York"
        );
    }

    #[test]
    fn an_inapplicable_field_is_rejected_by_name() {
        let error_of = |window, zone, week_starts| kind(window, zone, week_starts).unwrap_err();
        let sunday = Some(Weekday::Sunday);
        assert_eq!(
            error_of(None, Some("UTC"), None),
            "time_zone: not allowed for a lifetime budget, which has no window"
        );
        assert_eq!(
            error_of(None, None, sunday),
            "week_starts: not allowed for a lifetime budget, which has no window"
        );
        assert_eq!(
            error_of(Some(Period::Day), None, sunday),
            "week_starts: requires window \"week\", not \"day\""
        );
        let message = error_of(Some(Period::Day), Some("Europe/Belin"), None);
        assert!(
            message.starts_with("time_zone: \"Europe/Belin\" is not a time zone in the IANA database (20"),
            "{message}"
        );
    }
}
