//! Decides which observations deserve an alert, and words them.

use crate::alert::Finding;
use crate::forecast::{FORECAST_AFTER_PERCENT, Forecast};
use quorate_domain::{ALERT_KINDS, Amount, LogTime, NanoUsd, Period, Span, Unit, Window};

/// The kinds of alerts of release 0.3.0. `docs/alerts.md` lists all kinds.
pub const KINDS: [&str; ALERT_KINDS.len()] = ALERT_KINDS;
/// The days before today with which today's spend is compared.
pub const SPEND_HISTORY_DAYS: usize = 7;

const HOUR_MS: u64 = 3_600_000;
/// The key of a lifetime budget's alert is dropped after this long, because the budget may be gone.
const LIFETIME_QUIET: Span = Span::from_millis(365 * 24 * HOUR_MS);
/// A hard budget refuses requests before its last unit is spent.
const HARD_PERCENT_MAX: u64 = 99;
/// A team that is newer has no usual spend.
const ACTIVE_DAYS_MIN: usize = 3;

/// When alerts fire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The percentages of a budget that fire.
    pub thresholds: Vec<u64>,
    /// How many times its usual day a team must spend. Zero turns the rule off.
    pub anomaly_factor: u64,
    /// The least spend of a day that is an anomaly.
    pub anomaly_min: NanoUsd,
    /// How long a provider, a node or the quorum must be gone.
    pub outage: Span,
    /// The time after which an incident that lasts fires again.
    pub repeat: Span,
}

/// The state of a hard or soft budget in its current window.
#[derive(Clone, Debug)]
pub struct BudgetUsage {
    /// Its id among the hard or the soft budgets.
    pub id: u64,
    /// Whether it never refuses a request.
    pub is_soft: bool,
    /// Its subject, as logs show it.
    pub subject: String,
    /// What it counts.
    pub unit: Unit,
    /// Its limit.
    pub limit: Amount,
    /// What counts against the limit.
    pub spent: Amount,
    /// The current window.
    pub window: Window,
    /// The window's length in words, such as `month`.
    pub window_name: String,
}

/// A fault of a provider or of the cluster.
#[derive(Clone, Debug)]
pub struct Incident {
    /// The kind of alert, such as one of [`KINDS`].
    pub kind: &'static str,
    /// The provider or node.
    pub subject: String,
    /// One sentence for people.
    pub message: String,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            thresholds: vec![80, 100],
            anomaly_factor: 3,
            anomaly_min: NanoUsd::new(10_000_000_000),
            outage: Span::from_millis(60_000),
            repeat: Span::from_millis(HOUR_MS),
        }
    }
}

impl Rules {
    /// Returns `false` if too little is spent for any finding about a budget. It allocates nothing.
    #[must_use]
    pub fn may_fire(&self, spent: Amount, limit: Amount) -> bool {
        has_reached(spent, limit, self.thresholds.iter().copied().fold(FORECAST_AFTER_PERCENT, u64::min))
    }

    /// Returns the highest threshold that a hard budget has reached. It allocates nothing.
    #[must_use]
    pub fn reached_threshold(&self, spent: Amount, limit: Amount) -> Option<u64> {
        self.thresholds.iter().copied().filter(|it| has_reached(spent, limit, of_hard_budget(*it))).max()
    }

    /// Returns the findings about a hard or soft budget.
    pub fn check_budget(&self, usage: &BudgetUsage, now: LogTime) -> impl Iterator<Item = Finding> + use<> {
        self.threshold(usage, now).into_iter().chain(Self::forecast(usage, now))
    }

    /// Returns the highest threshold that a budget has reached.
    fn threshold(&self, usage: &BudgetUsage, now: LogTime) -> Option<Finding> {
        let threshold = self.thresholds.iter().copied().filter(|it| usage.has_reached(*it)).max()?;
        let message = format!(
            "{} has reached {threshold} % of its {}: {} spent",
            usage.subject,
            usage.describe(),
            usage.spent()
        );
        let mut finding = usage.finding("budget_threshold", message, now);
        finding.key += &format!("/{threshold}");
        finding.details.insert("threshold_percent".to_owned(), threshold.to_string());
        Some(finding)
    }

    /// Returns a finding if the average rate so far exhausts a budget before its window ends.
    fn forecast(usage: &BudgetUsage, now: LogTime) -> Option<Finding> {
        let forecast = Forecast::of(usage.window, usage.spent, usage.limit, now)?;
        let left = forecast.exhausted_at.filter(|_| !usage.has_reached(100))?.since(now).millis();
        let (exhausted_in, ends_in) = (roughly(left), roughly(usage.window.end?.since(now).millis()));
        let before = if exhausted_in == ends_in {
            "shortly before the window ends".to_owned()
        } else {
            format!("before the window ends in {ends_in}")
        };
        let message = format!(
            "at its rate so far, {} exhausts its {} in {exhausted_in}, {before}: {} spent",
            usage.subject,
            usage.describe(),
            usage.spent(),
        );
        let mut finding = usage.finding("budget_forecast", message, now);
        finding.details.insert("exhausted_in_ms".to_owned(), left.to_string());
        Some(finding)
    }

    /// Returns a finding if today's spend is far above the mean of the earlier days that had any.
    #[must_use]
    pub fn anomaly(
        &self,
        subject: &str,
        today: NanoUsd,
        earlier: &[NanoUsd],
        now: LogTime,
    ) -> Option<Finding> {
        let active: Vec<_> = earlier.iter().map(|day| day.get()).filter(|day| *day > 0).collect();
        if self.anomaly_factor == 0 || active.len() < ACTIVE_DAYS_MIN || today < self.anomaly_min {
            return None;
        }
        let usual = NanoUsd::new(active.iter().map(|day| day / active.len() as u64).sum());
        let day = Window::containing(Period::Day, now);
        (today.get() >= usual.get().saturating_mul(self.anomaly_factor)).then(|| Finding {
            key: format!("spend_anomaly/{subject}/{}", day.id.start().millis()),
            quiet_until: day.end.unwrap_or(now),
            kind: "spend_anomaly".to_owned(),
            subject: subject.to_owned(),
            message: format!(
                "{subject} has spent {} today, against {} on a usual day",
                dollars(today),
                dollars(usual)
            ),
            details: [("spent".to_owned(), today.to_string()), ("usual".to_owned(), usual.to_string())]
                .into(),
        })
    }

    /// Returns the finding for an incident.
    #[must_use]
    pub fn incident(&self, Incident { kind, subject, message }: Incident, now: LogTime) -> Finding {
        let (key, quiet_until) = (format!("{kind}/{subject}"), now.plus(self.repeat));
        Finding { key, quiet_until, kind: kind.to_owned(), subject, message, details: [].into() }
    }
}

impl BudgetUsage {
    fn has_reached(&self, percent: u64) -> bool {
        has_reached(self.spent, self.limit, if self.is_soft { percent } else { of_hard_budget(percent) })
    }

    /// A changed limit is part of the key, so that its thresholds fire again.
    fn finding(&self, kind: &str, message: String, now: LogTime) -> Finding {
        let Self { id, subject, limit, spent, window, .. } = self;
        let field = if self.is_soft { "soft_budget" } else { "budget" };
        let exact = |amount: &Amount| match self.unit {
            Unit::NanoUsd => NanoUsd::new(amount.get()).to_string(),
            Unit::Tokens | Unit::Requests | Unit::Permits => amount.get().to_string(),
        };
        let details = [
            (field, id.to_string()),
            ("unit", unit_name(self.unit).to_owned()),
            ("limit", exact(limit)),
            ("spent", exact(spent)),
        ];
        Finding {
            key: format!("{kind}/{field}/{id}/{}/{}", window.id.start().millis(), limit.get()),
            quiet_until: window.end.unwrap_or(now.plus(LIFETIME_QUIET)),
            kind: kind.to_owned(),
            subject: subject.clone(),
            message,
            details: details.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
        }
    }

    fn describe(&self) -> String {
        let soft = if self.is_soft { "soft " } else { "" };
        format!("{soft}budget of {} ({})", self.words(self.limit), self.window_name)
    }

    fn spent(&self) -> String {
        self.words(self.spent)
    }

    fn words(&self, amount: Amount) -> String {
        match self.unit {
            Unit::NanoUsd => dollars(NanoUsd::new(amount.get())),
            Unit::Tokens | Unit::Requests | Unit::Permits => {
                format!("{} {}", amount.get(), unit_name(self.unit))
            }
        }
    }
}

fn of_hard_budget(percent: u64) -> u64 {
    if percent > 100 { percent } else { percent.min(HARD_PERCENT_MAX) }
}

fn has_reached(spent: Amount, limit: Amount, percent: u64) -> bool {
    !spent.is_zero() && u128::from(spent.get()) * 100 >= u128::from(limit.get()) * u128::from(percent)
}

const fn unit_name(unit: Unit) -> &'static str {
    match unit {
        Unit::NanoUsd => "usd",
        Unit::Tokens => "tokens",
        Unit::Requests => "requests",
        Unit::Permits => "permits",
    }
}

/// Rounds down to cents, or to two significant digits below ten cents.
#[must_use]
pub fn dollars(amount: NanoUsd) -> String {
    let (nanos, cents) = (amount.get(), amount.get() / 10_000_000);
    if cents >= 10 {
        return format!("${}.{:02}", cents / 100, cents % 100);
    }
    let step = 10_u64.pow(nanos.max(10).ilog10() - 1);
    format!("${}", NanoUsd::new(nanos / step * step))
}

fn roughly(millis: u64) -> String {
    match millis / HOUR_MS {
        0..2 => format!("{} minutes", millis / 60_000),
        hours @ 2..48 => format!("{hours} hours"),
        hours => format!("{} days", hours / 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOLLAR: u64 = 1_000_000_000;

    /// Returns a time in December 2026.
    fn day(number: u64) -> LogTime {
        LogTime::from_millis(1_796_083_200_000 + (number - 1) * 24 * HOUR_MS)
    }

    fn usage(spent: u64) -> BudgetUsage {
        BudgetUsage {
            id: 3,
            is_soft: false,
            subject: "team:search".to_owned(),
            unit: Unit::NanoUsd,
            limit: Amount::new(500 * DOLLAR),
            spent: Amount::new(spent * DOLLAR),
            window: Window::containing(Period::Month, day(1)),
            window_name: "month".to_owned(),
        }
    }

    #[test]
    fn the_highest_threshold_fires_and_a_hard_budget_is_full_at_99_percent() {
        let reached =
            |usage| Some(Rules::default().threshold(&usage, day(9))?.details["threshold_percent"].clone());
        let (some, soft) =
            (|it: &str| Some(it.to_owned()), |spent| BudgetUsage { is_soft: true, ..usage(spent) });
        assert_eq!([399, 400, 494, 495].map(usage).map(reached), [None, some("80"), some("80"), some("100")]);
        assert_eq!([499, 500].map(soft).map(reached), [some("80"), some("100")]);
        let finding = Rules::default().threshold(&usage(400), day(9)).unwrap();
        assert_eq!(
            finding.message,
            "team:search has reached 80 % of its budget of $500.00 (month): $400.00 spent"
        );
        assert_eq!(finding.quiet_until, day(32));
    }

    #[test]
    fn a_new_window_or_limit_fires_again_and_more_spending_does_not() {
        let key = |usage| Rules::default().threshold(&usage, day(9)).unwrap().key;
        assert_eq!(key(usage(400)), key(usage(450)));
        assert_ne!(key(usage(450)), key(BudgetUsage { limit: Amount::new(550 * DOLLAR), ..usage(450) }));
        assert_ne!(
            key(usage(450)),
            key(BudgetUsage { window: Window::containing(Period::Month, day(32)), ..usage(450) })
        );
    }

    #[test]
    fn a_forecast_needs_a_fifth_of_the_window_and_a_rate_that_is_too_high() {
        let forecast = |spent, now| Rules::forecast(&usage(spent), day(now)).map(|it| it.message);
        assert_eq!(
            [forecast(300, 7), forecast(161, 11), forecast(0, 11), forecast(500, 11)],
            [const { None }; 4]
        );
        assert_eq!(
            forecast(250, 11).unwrap(),
            "at its rate so far, team:search exhausts its budget of $500.00 (month) in 10 days, before the window ends in 21 days: $250.00 spent"
        );
        let close = Rules::forecast(&usage(163), day(11).plus(Span::from_millis(HOUR_MS)));
        assert!(close.unwrap().message.contains("in 20 days, shortly before the window ends: "));
    }

    #[test]
    fn dollars_are_rounded_but_never_to_zero() {
        let shown = [6_439_000_001, 500_000_000, 2_602_500, 7].map(NanoUsd::new).map(dollars);
        assert_eq!(shown, ["$6.43", "$0.50", "$0.0026", "$0.000000007"]);
    }

    #[test]
    fn an_anomaly_needs_history_a_factor_and_a_minimum() {
        let fires = |today: u64, earlier: &[u64]| {
            let earlier: Vec<_> = earlier.iter().map(|it| NanoUsd::new(it * DOLLAR)).collect();
            Rules::default().anomaly("team:a", NanoUsd::new(today * DOLLAR), &earlier, day(9)).is_some()
        };
        assert!(fires(60, &[10, 0, 0, 20, 30]));
        assert!(!fires(59, &[10, 0, 0, 20, 30]) && !fires(999, &[10, 20]) && !fires(9, &[1, 1, 1]));
    }
}
