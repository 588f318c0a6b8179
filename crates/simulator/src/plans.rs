//! The input of a run, and its generation from a seed.

pub(crate) mod clock_drift;
pub(crate) mod crash_scenarios;
pub(crate) mod extra_faults;
pub(crate) mod plan_format;
pub(crate) mod random_plan;
pub(crate) mod recall_race_scenarios;
pub(crate) mod scenario_builders;
pub(crate) mod usage_estimates;
