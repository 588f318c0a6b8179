//! What a node keeps in memory for learned routes, and shares with its cluster. `pipeline::learn` uses it.

mod recent_requests;
mod reports;

pub(crate) use recent_requests::{RatedRequest, RecentRequests, hint_key};
pub(crate) use reports::{Reports, RouteEpoch};

use quorate_routing::internal::{ControlDraw, Templates};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The most samples in flight on a node. Further requests are not sampled.
const SAMPLES_MAX: usize = 32;

/// A node's state for learned routes.
pub(crate) struct Learner {
    pub(crate) recent: RecentRequests,
    pub(crate) reports: Reports,
    pub(crate) templates: Templates,
    pub(crate) control: ControlDraw,
    pub(crate) sample_slots: Arc<Semaphore>,
}

impl Default for Learner {
    fn default() -> Self {
        Self {
            recent: RecentRequests::default(),
            reports: Reports::default(),
            templates: Templates::default(),
            control: ControlDraw::default(),
            sample_slots: Arc::new(Semaphore::new(SAMPLES_MAX)),
        }
    }
}
