//! Pacing: trades quality for time while a budget runs ahead of its calendar.
//!
//! The controller compares the share of the budget that is left with the share of its window that is left. It
//! settles where the two fall at the same rate, so the budget ends with the window. It has no state, and so
//! every node comes to the same result.

use quorate_domain::{Amount, LogTime, Window};

/// The share of a budget that is kept for peaks near its end, and for spend that is not yet reported.
const RESERVE: f64 = 0.04;
/// Pressure is full once the rest of the window has this much less to spend than an even pace would leave.
const SHORTFALL_MAX: f64 = 0.05;

/// Returns how far a budget is ahead of its calendar, from 0 (not at all) to 1.
#[must_use]
pub fn pressure(spent: Amount, limit: Amount, window: Window, now: LogTime) -> f64 {
    let Some(end) = window.end.filter(|end| *end > now) else { return 0.0 };
    let time_left = end.since(now).millis() as f64 / end.since(window.id.start()).millis().max(1) as f64;
    let budget_left = 1.0 - spent.get() as f64 / (limit.get().max(1) as f64 * (1.0 - RESERVE));
    ((1.0 - budget_left / time_left.min(1.0)) / SHORTFALL_MAX).clamp(0.0, 1.0)
}

/// Returns the quality floor under this [`pressure`].
#[must_use]
pub fn paced_floor(quality_min: f64, pacing_quality_min: f64, pressure: f64) -> f64 {
    quality_min - (quality_min - pacing_quality_min) * pressure
}
