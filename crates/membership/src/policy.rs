//! Decisions that read the [`Membership`](crate::Membership) without changing it.

pub(crate) mod autopilot;
pub(crate) mod change_plan;
pub(crate) mod check_verdict;
pub(crate) mod fault_tolerance;
pub(crate) mod leader_choice;
pub(crate) mod leader_view;
pub(crate) mod peer_identity;
pub(crate) mod voter_selection;
