//! The tasks that check the alert rules, and deliver fired alerts at least once.

use crate::config::alerts_section::{AlertSettings, Receiver};
use crate::tasks::Tasks;
use quorate_alerts::{Alert, Command, Incident, Rules};
use quorate_audit::Note;
use quorate_domain::{Clock, MonoTime, Span};
use quorate_gateway::admin::{Admin, AdminError, alert_json};
use quorate_gateway::replica::Replica;
use std::sync::Arc;
use std::time::Duration;

/// The spend rules run less often than the others, because they read the spend totals of all nodes.
const INTERVALS_PER_SPEND_CHECK: u32 = 6;
const DELIVERY_INTERVAL: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);
/// An older alert is skipped. It is stale, and must not hold up later alerts.
const AGE_MAX: Span = Span::from_millis(86_400_000);

/// Starts two tasks that check the rules, and one delivery task for each receiver.
pub(crate) fn start(
    settings: &AlertSettings,
    admin: &Arc<Admin>,
    replica: &Arc<dyn Replica>,
    clock: &Arc<dyn Clock>,
    tasks: &mut Tasks,
) {
    tasks.spawn_until_stop("alert rules", check(settings.clone(), Arc::clone(admin), Arc::clone(clock)));
    tasks.spawn_until_stop("spend alert rules", check_spend(settings.clone(), Arc::clone(admin)));
    for receiver in settings.receivers.iter().cloned() {
        let (rules, replica, clock) = (settings.rules.clone(), Arc::clone(replica), Arc::clone(clock));
        let delivery =
            Delivery { receiver, rules, replica, last_quorum: clock.mono(), reported_at: None, clock };
        tasks.spawn_until_stop("alert delivery", delivery.run(settings.interval.min(DELIVERY_INTERVAL)));
    }
}

async fn check(settings: AlertSettings, admin: Arc<Admin>, clock: Arc<dyn Clock>) {
    let (started, mut must_warn) = (clock.mono(), !settings.receivers.is_empty());
    loop {
        tokio::time::sleep(settings.interval).await;
        let Err(error) = admin.check_alerts(&settings.rules, clock.mono().since(started)).await else {
            continue;
        };
        if matches!(error, AdminError::Level { .. }) && std::mem::take(&mut must_warn) {
            tracing::warn!("no alert fires before `quorate upgrade finalize`");
        }
        tracing::debug!(%error, "cannot fire alerts");
    }
}

async fn check_spend(settings: AlertSettings, admin: Arc<Admin>) {
    loop {
        tokio::time::sleep(settings.interval.saturating_mul(INTERVALS_PER_SPEND_CHECK)).await;
        if let Err(error) = admin.check_spend_alerts(&settings.rules).await {
            tracing::debug!(%error, "cannot fire alerts on spend");
        }
    }
}

/// The task that delivers alerts to one receiver.
struct Delivery {
    receiver: Receiver,
    rules: Rules,
    replica: Arc<dyn Replica>,
    clock: Arc<dyn Clock>,
    last_quorum: MonoTime,
    /// The time of the last `no_quorum` alert that this node sent to the receiver.
    reported_at: Option<MonoTime>,
}

impl Delivery {
    async fn run(mut self, interval: Duration) {
        let mut delay = interval;
        loop {
            tokio::time::sleep(delay).await;
            let has_quorum = self.replica.lease().is_fresh(self.clock.mono());
            let delivered =
                if has_quorum { self.deliver_fired().await } else { self.report_no_quorum().await };
            if let Err(error) = &delivered {
                tracing::warn!(receiver = %self.receiver.name, error, "cannot deliver an alert: retrying");
            }
            delay = delivered.map_or((delay * 2).min(BACKOFF_MAX), |()| interval);
        }
    }

    /// Delivers the fired alerts if this node is the leader.
    ///
    /// An alert that was sent but not acknowledged in the log is sent again, with the same id.
    async fn deliver_fired(&mut self) -> Result<(), String> {
        self.last_quorum = self.clock.mono();
        let receiver = self.receiver.name.to_string();
        while let Some(alert) = self.next_alert() {
            // A new leader may not have applied its predecessor's acknowledgements yet.
            self.replica.read_barrier(PROPOSAL_TIMEOUT).await.map_err(|error| error.to_string())?;
            if self.next_alert().as_ref() != Some(&alert) {
                continue;
            }
            self.receiver.target.send(&alert_json(&alert), self.clock.wall()).await?;
            self.warn_of_skipped(&alert);
            let delivered = Command::Delivered { receiver: receiver.clone(), number: alert.number };
            let acknowledged =
                self.replica.propose_alerts(delivered, Note::default(), PROPOSAL_TIMEOUT).await;
            acknowledged.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// Logs the earlier alerts that the receiver will never get.
    fn warn_of_skipped(&self, delivered: &Alert) {
        let Some(alerts) = self.replica.alerts().map(|alerts| alerts.read()) else { return };
        let receiver = self.receiver.name.as_str();
        let earlier = alerts.undelivered(receiver).take_while(|alert| alert.number < delivered.number);
        let expired = earlier.filter(|alert| self.receiver.wants(&alert.finding.kind)).count();
        let dropped = alerts.dropped_before_delivery(receiver);
        if expired > 0 || dropped > 0 {
            tracing::warn!(receiver, expired, dropped, "alerts were not delivered in time, and are skipped");
        }
    }

    fn next_alert(&self) -> Option<Arc<Alert>> {
        let now = self.replica.ledger().read().time();
        let is_due =
            |alert: &&Arc<Alert>| now.since(alert.at) < AGE_MAX && self.receiver.wants(&alert.finding.kind);
        let next =
            self.replica.alerts()?.read().undelivered(self.receiver.name.as_str()).find(is_due).cloned();
        next.filter(|_| self.replica.status().leader == Some(self.replica.node()))
    }

    /// Sends a `no_quorum` alert if one is due. Each node sends its own, because nothing can be committed
    /// without a quorum.
    async fn report_no_quorum(&mut self) -> Result<(), String> {
        let (now, node) = (self.clock.mono(), self.replica.node());
        let is_due = now.since(self.last_quorum) >= Duration::from(self.rules.outage)
            && self.reported_at.is_none_or(|at| now.since(at) >= Duration::from(self.rules.repeat));
        if !is_due || !self.receiver.wants("no_quorum") {
            return Ok(());
        }
        let message =
            format!("node {node} has had no quorum for {} s", now.since(self.last_quorum).as_secs());
        let (incident, at) =
            (Incident { kind: "no_quorum", subject: format!("node:{node}"), message }, self.clock.wall());
        let mut alert = alert_json(&Alert { number: 0, at, finding: self.rules.incident(incident, at) });
        // The id changes only with a delivery, so a retry has the same one.
        let earlier = self.reported_at.map_or(0, MonoTime::micros);
        alert["id"] = format!("alert_no_quorum_{:x}_{earlier}", self.replica.boot().get()).into();
        alert["number"] = serde_json::Value::Null;
        self.receiver.target.send(&alert, at).await?;
        self.reported_at = Some(now);
        Ok(())
    }
}
