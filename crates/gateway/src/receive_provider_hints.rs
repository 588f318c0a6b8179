//! Applies what other nodes gossip about providers: cooldowns, prompt overheads and origins of encrypted
//! reasoning.
//!
//! Gossip is only a hint. A node that misses a message learns the same from the provider.

use crate::billing::PromptOverheads;
use crate::node_context::NodeContext;
use crate::targets::Targets;
use quorate_routing::{CooldownNotice, NoticeSubject};
use tokio::sync::broadcast::error::RecvError;

/// Applies messages until the replica stops.
pub(crate) async fn receive(node: &NodeContext, targets: &Targets, overheads: &PromptOverheads) {
    let mut messages = node.replica.news();
    loop {
        match messages.recv().await {
            Ok(message) => apply(node, targets, overheads, &message),
            // Messages are independent, so losing some does no harm.
            Err(RecvError::Lagged(_)) => {}
            Err(RecvError::Closed) => return,
        }
    }
}

/// Applies one message. A message that cannot be decoded may come from a newer version, and is ignored.
fn apply(node: &NodeContext, targets: &Targets, overheads: &PromptOverheads, message: &[u8]) {
    if let Ok(origin) = serde_json::from_slice(message) {
        targets.reasoning_origins.apply(origin);
    } else if let Ok(overhead) = serde_json::from_slice(message) {
        overheads.raise(&overhead);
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
