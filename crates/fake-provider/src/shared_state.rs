//! The state that all requests to one fake provider share.

use crate::behaviour::Behaviour;
use crate::benchmark_responses::Instant;
use crate::bill::Bill;
use crate::concurrency_stats::Stats;
use crate::stored_objects::Kept;
use crate::strict_rejections::Rejected;
use bytes::Bytes;
use hyper::HeaderMap;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// What all requests share.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) start: Behaviour,
    behaviour: RwLock<Arc<Behaviour>>,
    pub(crate) bill: Bill,
    pub(crate) stats: Arc<Stats>,
    pub(crate) instant: Instant,
    pub(crate) kept: Kept,
    pub(crate) last_request: Mutex<(HeaderMap, Bytes)>,
    pub(crate) rejections: Mutex<Vec<Rejected>>,
    /// How many requests strict mode has accepted.
    pub(crate) accepted: AtomicU64,
    /// How many requests could have failed: the position in the seed's sequence.
    pub(crate) draws: AtomicU64,
    /// How often each prompt has failed that was to fail first; by its model and its texts.
    pub(crate) failed: Mutex<HashMap<(String, Vec<String>), u64>>,
}

impl Shared {
    pub(crate) fn new(start: Behaviour) -> Self {
        Self {
            behaviour: RwLock::new(Arc::new(start.clone())),
            bill: Bill::default(),
            stats: Arc::default(),
            instant: Instant::new(start.seed),
            kept: Kept::default(),
            last_request: Mutex::default(),
            rejections: Mutex::default(),
            accepted: AtomicU64::new(0),
            draws: AtomicU64::new(0),
            failed: Mutex::default(),
            start,
        }
    }

    /// The behaviour now.
    pub(crate) fn behaviour(&self) -> Arc<Behaviour> {
        Arc::clone(&self.behaviour.read())
    }

    /// Changes the behaviour for the requests to come.
    pub(crate) fn set_behaviour(&self, behaviour: Behaviour) {
        *self.behaviour.write() = Arc::new(behaviour);
    }
}
