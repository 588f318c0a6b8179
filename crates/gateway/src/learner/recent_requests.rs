//! Remembers the last turn of each recent conversation, and the prompt features of each recent request.
//!
//! A conversation's next turn and a request's feedback may reach any node, so both are gossiped. They are only
//! hints: without them, a turn is routed by its question, and feedback is only recorded.

use super::reports::{Reports, RouteEpoch};
use crate::node_context::NodeContext;
use crate::targets::RecentMap;
use parking_lot::Mutex;
use quorate_catalog::learning::{Fixed, PromptFeatures, Rating};
use quorate_domain::MonoTime;
use quorate_routing::internal::Progress;
use serde::{Deserialize, Serialize};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::time::Duration;
use tokio::sync::Notify;

/// Far shorter than a model's response, and long enough to batch a busy node's hints.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(20);
/// The most hints of each kind in one message.
const HINTS_MAX: usize = 1_000;

/// Returns a hash on which nodes of the same build agree.
pub(crate) fn hint_key(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// A request that its client may still rate.
pub(crate) struct RatedRequest {
    pub(crate) route: RouteEpoch,
    pub(crate) prompt: PromptFeatures,
    pub(crate) target: usize,
    pub(crate) client: u64,
}

/// The two tables, which take up to about 25 MiB.
#[derive(Default)]
pub(crate) struct RecentRequests {
    conversations: Mutex<RecentMap<u64, (Progress, MonoTime), 50_000>>,
    requests: Mutex<RecentMap<u64, RatedRequest, 20_000>>,
    unsent: Mutex<Hints>,
    has_unsent: Notify,
}

/// The message to the other nodes.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Hints {
    #[serde(default)]
    conversations: Vec<(u64, Progress)>,
    request_scores: Vec<(u64, Fixed)>,
    /// Stays empty. Release 0.3.0 ignores a message without it, and so its scores.
    conversation_targets: Vec<(u64, usize)>,
}

impl RecentRequests {
    /// Returns a conversation's last turn, and its time.
    pub(crate) fn progress_of(&self, conversation: u64) -> Option<(Progress, MonoTime)> {
        self.conversations.lock().get(&conversation).copied()
    }

    pub(crate) fn set_progress(&self, conversation: u64, progress: Progress, now: MonoTime) {
        self.conversations.lock().insert(conversation, (progress, now));
        self.send(|hints| &mut hints.conversations, (conversation, progress));
    }

    pub(crate) fn await_rating(&self, request: u64, rated: RatedRequest) {
        self.requests.lock().insert(request, rated);
    }

    /// Rates a request that any node has served. Only its first rating counts.
    pub(crate) fn rate(&self, reports: &Reports, request: u64, score: Fixed) {
        if !self.rate_own(reports, request, score) {
            self.send(|hints| &mut hints.request_scores, (request, score));
        }
    }

    /// Applies another node's message.
    pub(crate) fn apply(&self, reports: &Reports, hints: Hints, now: MonoTime) {
        for (conversation, progress) in hints.conversations {
            self.conversations.lock().insert(conversation, (progress, now));
        }
        for (request, score) in hints.request_scores {
            self.rate_own(reports, request, score);
        }
    }

    /// Gossips until the future is dropped.
    pub(crate) async fn run(&self, node: &NodeContext) {
        loop {
            self.has_unsent.notified().await;
            let hints = std::mem::take(&mut *self.unsent.lock());
            node.gossip(&hints);
            tokio::time::sleep(GOSSIP_INTERVAL).await;
        }
    }

    fn rate_own(&self, reports: &Reports, request: u64, score: Fixed) -> bool {
        let found = self.requests.lock().remove(&request);
        let Some(RatedRequest { route, prompt, target, client }) = found else { return false };
        reports.add_rating(&route, Rating { prompt, target, score, client });
        true
    }

    fn send<T>(&self, list: impl FnOnce(&mut Hints) -> &mut Vec<T>, hint: T) {
        let mut unsent = self.unsent.lock();
        let list = list(&mut unsent);
        if list.is_empty() {
            self.has_unsent.notify_one();
        }
        if list.len() < HINTS_MAX {
            list.push(hint);
        }
    }
}
