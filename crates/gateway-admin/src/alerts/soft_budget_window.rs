//! The current window of a soft budget, in its time zone.

use crate::time_zones;
use quorate_alerts::SoftBudget;
use quorate_domain::{Calendar, LogTime, Weekday, Window, WindowId, ZoneName};
use quorate_records::SpendQuery;

/// A soft budget with the window that it counts now.
pub(super) struct WindowedBudget {
    pub(super) id: u64,
    pub(super) budget: SoftBudget,
    pub(super) zone: ZoneName,
    pub(super) window: Window,
    /// Why the window differs from the zone's calendar.
    pub(super) warning: Option<String>,
}

impl WindowedBudget {
    /// Finds the window. Spend is totalled by half hours, so a boundary inside one moves to its end.
    pub(super) fn new(id: u64, budget: SoftBudget, zone: ZoneName, now: LogTime) -> Self {
        let Some(rules) = time_zones::rules(&zone, now) else {
            let warning = Some(format!("this node does not know {zone}, so the window is in UTC"));
            return Self { id, window: Window::containing(budget.period, now), budget, zone, warning };
        };
        let step = LogTime::from_millis(now.millis() / SpendQuery::STEP_MS * SpendQuery::STEP_MS);
        let exact = Calendar::new(budget.period, zone.clone(), Weekday::Monday).window(&rules.offsets, step);
        let round_up = |at: LogTime| LogTime::from_millis(at.millis().next_multiple_of(SpendQuery::STEP_MS));
        let window =
            Window { id: WindowId::beginning(round_up(exact.id.start())), end: exact.end.map(round_up) };
        let warning = (window != exact).then(|| {
            format!("spend is totalled by half hours, so a window in {zone} begins and ends 15 minutes late")
        });
        Self { id, budget, zone, window, warning }
    }
}
