//! Decisions that read the [`Membership`](crate::Membership) without changing it.

pub(crate) mod autopilot;
pub(crate) mod change_preview;
pub(crate) mod fault_tolerance;
pub(crate) mod leader_placement;
pub(crate) mod leadership_transfer_target;
pub(crate) mod node_reachability_and_lag;
pub(crate) mod peer_polls;
pub(crate) mod readiness;
pub(crate) mod replace_lost_node;
pub(crate) mod safety_check_result;
pub(crate) mod verify_peer_identity;
pub(crate) mod voter_selection;
