//! Projects a budget's spend to the end of its window, at the average rate so far.

use quorate_domain::{Amount, LogTime, Span, Window};

/// A forecast needs this share of its window, and a window of about a day.
pub(crate) const FORECAST_AFTER_PERCENT: u64 = 20;
const WINDOW_MIN_MS: u64 = 23 * 3_600_000;

/// The course of a budget if its spending continues as before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forecast {
    /// The spend at the end of the window, if no limit stopped it.
    pub spent_at_end: Amount,
    /// The time at which the limit is reached, if that is within the window.
    pub exhausted_at: Option<LogTime>,
}

impl Forecast {
    /// Returns `None` if the window is too short, too young or over, or if the limit is already reached.
    #[must_use]
    pub fn of(window: Window, spent: Amount, limit: Amount, now: LogTime) -> Option<Self> {
        let start = window.id.start();
        let (length, elapsed) = (window.end?.since(start).millis(), now.since(start).millis());
        let is_due = elapsed < length && elapsed * 100 >= length * FORECAST_AFTER_PERCENT;
        if length < WINDOW_MIN_MS || !is_due || spent >= limit {
            return None;
        }
        let scaled = |value: u64, times: u64, by: u64| {
            u64::try_from((u128::from(value) * u128::from(times)).checked_div(by.into())?).ok()
        };
        let lasts = scaled(elapsed, limit.get(), spent.get()).filter(|lasts| *lasts < length);
        Some(Self {
            spent_at_end: Amount::new(scaled(spent.get(), length, elapsed).unwrap_or(u64::MAX)),
            exhausted_at: lasts.map(|lasts| start.plus(Span::from_millis(lasts))),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::Period;

    #[test]
    fn the_rate_so_far_is_projected_after_a_fifth_of_the_window() {
        let at = |hour: u64| LogTime::from_millis(hour * 3_600_000);
        let of = |spent, hour| {
            Forecast::of(
                Window::containing(Period::Day, at(0)),
                Amount::new(spent),
                Amount::new(100),
                at(hour),
            )
            .map(|it| (it.spent_at_end.get(), it.exhausted_at))
        };
        assert_eq!(of(50, 6), Some((200, Some(at(12)))));
        assert_eq!([of(25, 6), of(0, 6)], [Some((100, None)), Some((0, None))]);
        assert_eq!([of(50, 4), of(100, 6), of(50, 24)], [None; 3]);
    }
}
