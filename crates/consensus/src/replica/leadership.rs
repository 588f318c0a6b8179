//! Decides whether this node should lead, and transfers leadership if another node is better suited.

pub(super) mod health_poll;
pub(super) mod leader_view;
mod transfer;
