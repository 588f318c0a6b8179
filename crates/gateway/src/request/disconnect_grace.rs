//! Decides how long an attempt keeps reading from its provider after the client disconnects.
//!
//! The provider bills for the response either way, and its usage arrives last. A buffered response is
//! therefore awaited to its end, and a stream for as long as the provider's `when_client_leaves` setting
//! allows.

use super::response_channel::Client;
use quorate_catalog::WhenClientLeaves;
use quorate_domain::{Clock, MonoTime, Span};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The conditions under which an attempt stops reading from its provider.
#[derive(Clone, Debug)]
pub(crate) struct DisconnectPolicy {
    /// How long to keep reading after a disconnect. `None` reads to the end.
    grace: Option<Span>,
    /// The end of the grace period. `None` while the client is connected.
    deadline: Option<MonoTime>,
    /// Cancelled when the node cuts off running requests.
    cut_off: CancellationToken,
}

impl DisconnectPolicy {
    /// Returns a policy that reads the response to its end, unless the node cuts it off.
    pub(crate) const fn read_to_end(cut_off: CancellationToken) -> Self {
        Self { grace: None, deadline: None, cut_off }
    }

    /// Applies the provider's `when_client_leaves` setting.
    pub(crate) const fn limit(&mut self, setting: WhenClientLeaves) {
        self.grace = Some(match setting {
            WhenClientLeaves::Cancel => Span::from_millis(0),
            WhenClientLeaves::ReadOn(span) => span,
        });
    }

    /// Returns the rest of the grace period. The first call starts it.
    pub(crate) fn grace_left(&mut self, now: MonoTime) -> Duration {
        let deadline = self.deadline.get_or_insert(self.grace.map_or(MonoTime::NEVER, |span| now.plus(span)));
        deadline.since(now)
    }

    /// Resolves when the grace period after a disconnect has passed, or when the node cuts the attempt off.
    pub(crate) async fn expired(&mut self, client: &mut Client, clock: &dyn Clock) {
        let cut_off = self.cut_off.clone();
        let grace_over = async {
            if self.grace.is_none() {
                return std::future::pending().await;
            }
            client.gone().await;
            tokio::time::sleep(self.grace_left(clock.mono())).await;
        };
        cut_off.run_until_cancelled(grace_over).await;
    }

    pub(crate) fn is_cut_off(&self) -> bool {
        self.cut_off.is_cancelled()
    }

    /// Resolves when the node cuts the attempt off.
    pub(crate) async fn cut_off(&self) {
        self.cut_off.cancelled().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(setting: Option<WhenClientLeaves>) -> DisconnectPolicy {
        let mut policy = DisconnectPolicy::read_to_end(CancellationToken::new());
        setting.inspect(|setting| policy.limit(*setting));
        policy
    }

    #[test]
    fn the_grace_period_starts_with_the_first_call_and_is_not_extended() {
        let at = |millis: u64| MonoTime::from_micros(millis * 1_000);
        let mut reading_on = policy(Some(WhenClientLeaves::ReadOn(Span::from_millis(100))));
        let left = [1_000, 1_040, 1_100, 9_000].map(|now| reading_on.grace_left(at(now)).as_millis());
        assert_eq!(left, [100, 60, 0, 0]);
        assert!(policy(Some(WhenClientLeaves::Cancel)).grace_left(at(5)).is_zero());
        assert!(policy(None).grace_left(at(5)) > Duration::from_secs(1 << 32));
    }
}
