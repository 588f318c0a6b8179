//! Decides how long an attempt keeps reading from its provider after the client disconnects.
//!
//! The usage arrives last, and an attempt without it is charged the most that it can have cost.

use super::admitted::Admitted;
use super::response_channel::Client;
use crate::drain::ReadOnSlot;
use crate::node_context::NodeContext;
use quorate_catalog::WhenClientLeaves;
use quorate_domain::{KeyId, MonoTime};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Any attempt may read on for this long. After that it needs a slot, and a node that is not draining.
const BRIEF_GRACE: Duration = Duration::from_secs(10);

/// The conditions under which an attempt stops reading from its provider.
#[derive(Debug)]
pub(crate) struct DisconnectPolicy {
    /// The longest time to keep reading after a disconnect.
    grace: Duration,
    /// Whether the response itself is still needed: a retry gets it from its record, or a job needs its id.
    is_response_needed: bool,
    key: KeyId,
    disconnected_at: Option<MonoTime>,
    slot: Option<ReadOnSlot>,
    /// Cancelled when the node cuts off running requests.
    cut_off: CancellationToken,
}

impl DisconnectPolicy {
    /// Returns a policy that reads the response to its end.
    pub(crate) fn read_to_end(request: &Admitted, cut_off: CancellationToken) -> Self {
        Self {
            grace: Duration::MAX,
            is_response_needed: request.idempotency_key.is_some() || request.is_background(),
            key: request.payer.key.id,
            disconnected_at: None,
            slot: None,
            cut_off,
        }
    }

    /// Applies the provider's `when_client_leaves` setting.
    pub(crate) fn limit(&mut self, setting: WhenClientLeaves) {
        self.grace = match setting {
            WhenClientLeaves::Cancel => Duration::ZERO,
            WhenClientLeaves::ReadOn(span) => self.grace.min(span.into()),
        };
    }

    /// Limits the grace period to the time that the usage is worth.
    pub(crate) fn await_usage_for(&mut self, time: Duration) {
        if !self.is_response_needed {
            self.grace = self.grace.min(time);
        }
    }

    /// Resolves when the client has disconnected and the grace period is over, or the node cuts the attempt off.
    pub(crate) async fn expired(&mut self, client: &mut Client, node: &NodeContext) {
        if self.cut_off.run_until_cancelled(client.gone()).await.is_some() {
            Box::pin(self.grace_over(node)).await;
        }
    }

    /// Does the same for a client that is known to be gone. The first call starts the grace period.
    pub(crate) async fn grace_over(&mut self, node: &NodeContext) {
        let Self { grace, is_response_needed, key, disconnected_at, slot, cut_off } = self;
        let start = *disconnected_at.get_or_insert_with(|| node.now());
        let wait = async {
            sleep_past(node, start, BRIEF_GRACE.min(*grace)).await;
            *slot = slot.take().or_else(|| node.drain.read_on.take(*key));
            // Only a buffered response has no limit. Giving up would lose what a retry is waiting for.
            if *is_response_needed && *grace == Duration::MAX {
                std::future::pending::<()>().await;
            } else if slot.is_some() {
                node.drain.stop_waiting().run_until_cancelled(sleep_past(node, start, *grace)).await;
            }
        };
        cut_off.run_until_cancelled(wait).await;
    }

    /// Resolves when the node cuts the attempt off.
    pub(crate) fn cut_off(&self) -> impl Future<Output = ()> + use<> {
        self.cut_off.clone().cancelled_owned()
    }
}

/// Resolves `time` after `start`. Unlike a timer, it is ready at its first poll once that has passed.
async fn sleep_past(node: &NodeContext, start: MonoTime, time: Duration) {
    let left = time.saturating_sub(node.now().since(start));
    if !left.is_zero() {
        tokio::time::sleep(left).await;
    }
}
