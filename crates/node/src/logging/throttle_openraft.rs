//! Limits openraft's warnings and errors, which it repeats at every heartbeat while a peer is down.

use crate::SystemClock;
use parking_lot::Mutex;
use quorate_domain::{Clock, MonoTime, Span};
use std::collections::HashMap;
use tracing::callsite::Identifier;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

const INTERVAL: Span = Span::from_millis(30_000);

/// A layer that passes one event per interval from each call site in openraft.
pub(super) struct Throttle {
    clock: SystemClock,
    next: Mutex<HashMap<Identifier, MonoTime>>,
}

impl Throttle {
    pub(super) fn new() -> Self {
        Self { clock: SystemClock::start(), next: Mutex::default() }
    }
}

impl<S: Subscriber> Layer<S> for Throttle {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        if *metadata.level() > Level::WARN || !metadata.target().starts_with("openraft") {
            return true;
        }
        let (now, mut next) = (self.clock.mono(), self.next.lock());
        let is_due = next.get(&metadata.callsite()).is_none_or(|at| *at <= now);
        if is_due {
            next.insert(metadata.callsite(), now.plus(INTERVAL));
        }
        is_due
    }
}
