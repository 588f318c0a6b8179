//! The parts that both simulators share. They know nothing of the quota protocol.

pub(crate) mod command_line;
pub(crate) mod count_states_reached;
pub(crate) mod failing_run_report;
pub(crate) mod plan_shrinking;
pub(crate) mod seed_campaign;
