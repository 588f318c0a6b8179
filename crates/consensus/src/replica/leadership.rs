//! Decides whether this node should lead, and transfers leadership if another node is better suited.

pub(super) mod follower_progress;
pub(super) mod poll_peers_and_step_down;
mod transfer;
