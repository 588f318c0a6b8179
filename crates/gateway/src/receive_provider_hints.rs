//! Applies what other nodes gossip about providers: cooldowns, prompt overheads, background traffic, origins
//! of encrypted reasoning, and the targets of conversations.
//!
//! Gossip is only a hint. A node that misses a message learns the same from the provider.

use crate::node_context::NodeContext;
use crate::pipeline::Services;
use quorate_domain::{BudgetId, SessionId};
use quorate_routing::{CooldownNotice, NoticeSubject};
use serde::{Deserialize, Serialize};
use tokio::sync::broadcast::error::RecvError;

/// A message that a node has background requests at these limits, and so uses a part of their share.
#[derive(Serialize, Deserialize)]
pub(crate) struct BackgroundNotice {
    session: SessionId,
    background_limits: Vec<BudgetId>,
}

impl BackgroundNotice {
    pub(crate) fn new(session: SessionId, limits: &[BudgetId]) -> Self {
        Self { session, background_limits: limits.to_vec() }
    }
}

/// Applies messages until the replica stops.
pub(crate) async fn receive(services: &Services) {
    let mut messages = services.node.replica.news();
    loop {
        match messages.recv().await {
            Ok(message) => apply(services, &message),
            // Messages are independent, so losing some does no harm.
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
    }
}

/// Applies one message. A message that cannot be decoded may come from a newer version, and is ignored.
fn apply(services: &Services, message: &[u8]) {
    let Services { node, targets, estimates, reserver, learner, .. } = services;
    if let Ok(hints) = serde_json::from_slice(message) {
        learner.recent.apply(&learner.reports, hints, node.now());
    } else if let Ok(origin) = serde_json::from_slice(message) {
        targets.reasoning_origins.apply(origin);
    } else if let Ok(overhead) = serde_json::from_slice(message) {
        estimates.overheads.raise(&overhead);
    } else if let Ok(BackgroundNotice { session, background_limits }) = serde_json::from_slice(message) {
        reserver.capacity.turns.note_peer(session, &background_limits);
    } else if let Ok(cooldown) = serde_json::from_slice::<CooldownNotice>(message)
        && exists(node, &cooldown.about)
    {
        node.metrics.pause_received();
        targets.health.update(|health| health.apply_notice(&cooldown, node.now()));
        tracing::debug!(about = ?cooldown.about, "applying a provider's cooldown from another node");
    }
}

fn exists(node: &NodeContext, about: &NoticeSubject) -> bool {
    let catalog = node.catalog();
    match about {
        NoticeSubject::Provider(name) => catalog.provider(name.as_str()).is_some(),
        NoticeSubject::Model(name) | NoticeSubject::Credential(_, Some(name)) => {
            catalog.model(name.as_str()).is_some()
        }
        // A credential's id is a hash, so the catalogue cannot tell whose it is.
        NoticeSubject::Credential(_, None) => true,
    }
}
