//! Decides whether this node should lead, and transfers leadership if another node is better suited.

pub(super) mod candidacy;
pub(super) mod follower_progress;
mod stale_candidates;
mod transfer;
