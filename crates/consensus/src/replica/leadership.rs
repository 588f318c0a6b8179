//! Decides whether this node should lead, and transfers leadership if another node is better suited.

pub(super) mod follower_progress;
pub(super) mod poll_health_and_step_down_if_unfit;
mod transfer;
