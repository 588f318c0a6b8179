//! Delivers alerts and their resolutions at least once. Each receiver has its own loop and position, so a
//! dead one delays no other.

use super::alert_sender::Sender;
use crate::config::alerts_section::{self, AlertSettings};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_alerts::{Alert, AlertState, Alerts, Command, Incident};
use quorate_audit::Note;
use quorate_catalog::{Receiver, ReceiverSpec};
use quorate_domain::{MonoTime, Name, Span};
use quorate_gateway::admin::alert_json_in;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL_MAX: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);
/// An older alert is skipped. It is stale, and must not hold up later alerts.
const AGE_MAX: Span = Span::from_millis(86_400_000);

/// Runs a loop for each receiver of the node's file and of the catalogue.
pub(super) async fn run(sender: Arc<Sender>, settings: AlertSettings) {
    let start = |source| Delivery::new(source, &sender, &settings).run();
    let (mut loops, mut running) = (FuturesUnordered::new(), BTreeSet::new());
    for receiver in &settings.receivers {
        loops.push(start(Source::File(receiver)));
    }
    loop {
        for (name, receiver) in sender.replica.catalog().read().receivers() {
            if running.insert(name.clone()) {
                loops.push(start(Source::Catalog(Arc::clone(receiver))));
            }
        }
        tokio::select! {
            biased;
            Some(deleted) = loops.next() => drop(running.take(&deleted)),
            () = tokio::time::sleep(settings.interval.min(INTERVAL_MAX)) => {}
        }
    }
}

/// A receiver, by the place where it is defined.
enum Source<'a> {
    File(&'a alerts_section::Receiver),
    Catalog(Arc<Receiver>),
}

impl Source<'_> {
    fn name(&self) -> &Name {
        match self {
            Self::File(receiver) => &receiver.name,
            Self::Catalog(receiver) => &receiver.spec.name,
        }
    }

    /// Returns the name under which the cluster keeps its position.
    fn position(&self) -> String {
        match self {
            Self::File(receiver) => receiver.name.to_string(),
            Self::Catalog(receiver) => Alerts::position_name(&receiver.spec.name),
        }
    }

    fn wants(&self, Alert { at, finding, .. }: &Alert) -> bool {
        match self {
            _ if finding.is_sent_directly() => false,
            Self::File(receiver) => receiver.wants(&finding.kind),
            Self::Catalog(receiver) => {
                let ReceiverSpec { team, only, .. } = &receiver.spec;
                let is_of = |team: &Name| finding.details.get("team").is_some_and(|it| it == team.as_str());
                *at >= receiver.created_at
                    && team.as_ref().is_none_or(is_of)
                    && (only.is_empty() || only.contains(&finding.kind))
            }
        }
    }
}

/// The loop that delivers alerts to one receiver.
struct Delivery<'a> {
    source: Source<'a>,
    sender: &'a Sender,
    settings: &'a AlertSettings,
    /// No alert up to this number is due, so an idle receiver does not search the list again.
    searched_to: u64,
    /// The time to wait after the last attempt. It is zero after a success.
    backoff: Duration,
    last_quorum: MonoTime,
    /// The time of the last `no_quorum` alert that this node sent to the receiver.
    reported_at: Option<MonoTime>,
    /// That alert and its id, until its resolution is sent.
    unresolved: Option<(Alert, String)>,
}

impl<'a> Delivery<'a> {
    fn new(source: Source<'a>, sender: &'a Sender, settings: &'a AlertSettings) -> Self {
        let (searched_to, backoff, reported_at, unresolved) = Default::default();
        let last_quorum = sender.clock.mono();
        Self { source, sender, settings, searched_to, backoff, last_quorum, reported_at, unresolved }
    }

    /// Returns the receiver's name once it is deleted.
    async fn run(mut self) -> Name {
        let Sender { replica, clock, .. } = self.sender;
        let (interval, mut attempted_at) = (self.settings.interval.min(INTERVAL_MAX), clock.mono());
        loop {
            tokio::time::sleep(interval).await;
            if !self.refresh() {
                return self.source.name().clone();
            }
            if clock.mono().since(attempted_at) < self.backoff {
                continue;
            }
            let has_quorum = replica.lease().has_working_log(clock.mono());
            let delivered =
                if has_quorum { self.deliver_fired().await } else { self.report_no_quorum().await };
            if let Err(error) = &delivered {
                tracing::warn!(receiver = %self.source.name(), error, "cannot deliver an alert: retrying");
            }
            attempted_at = clock.mono();
            self.backoff =
                delivered.map_or((self.backoff.max(interval) * 2).min(BACKOFF_MAX), |()| Duration::ZERO);
        }
    }

    /// Takes the receiver's latest settings, and returns whether it still exists.
    fn refresh(&mut self) -> bool {
        let Source::Catalog(known) = &mut self.source else { return true };
        let catalog = self.sender.replica.catalog().read();
        let Some(latest) = catalog.receivers().get(&known.spec.name) else { return false };
        if latest.revision != known.revision {
            (*known, self.searched_to, self.backoff) = (Arc::clone(latest), 0, Duration::ZERO);
        }
        true
    }

    /// Delivers the fired alerts if this node is the leader.
    ///
    /// An alert that was sent but not acknowledged in the log is sent again, with the same id.
    async fn deliver_fired(&mut self) -> Result<(), String> {
        let Sender { replica, clock, .. } = self.sender;
        self.last_quorum = clock.mono();
        self.resolve_no_quorum().await?;
        while let Some((alert, state)) = self.next_alert() {
            // A new leader may not have applied its predecessor's acknowledgements yet.
            replica.read_barrier(PROPOSAL_TIMEOUT).await.map_err(|error| error.to_string())?;
            if !self.refresh() || self.next_alert().is_none_or(|(next, _)| next != alert) {
                break;
            }
            self.send(&alert, state, None).await?;
            self.warn_of_skipped(&alert);
            let delivered = Command::Delivered { receiver: self.source.position(), number: alert.number };
            let acknowledged = replica.propose_alerts(delivered, Note::default(), PROPOSAL_TIMEOUT).await;
            acknowledged.map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// Sends an alert or a resolution. One that is not in the cluster's list has its own id, and no number.
    async fn send(&self, alert: &Alert, state: AlertState, own_id: Option<&str>) -> Result<(), String> {
        let mut shown = alert_json_in(&self.sender.replica.catalog().read(), alert, state);
        if let Some(id) = own_id {
            (shown["id"], shown["number"]) = (id.into(), Value::Null);
        }
        let target = match &self.source {
            Source::File(receiver) => receiver.target.clone(),
            Source::Catalog(receiver) => self.sender.target(&receiver.spec)?,
        };
        for error in target.deliver(&shown, self.sender.clock.wall()).await? {
            tracing::warn!(receiver = %self.source.name(), error, "a recipient of an alert was rejected");
        }
        Ok(())
    }

    /// Logs the earlier alerts that the receiver will never get.
    fn warn_of_skipped(&self, delivered: &Alert) {
        let Some(alerts) = self.sender.replica.alerts().map(|alerts| alerts.read()) else { return };
        let (receiver, position) = (self.source.name().as_str(), self.source.position());
        let earlier = alerts.undelivered(&position).take_while(|alert| alert.number < delivered.number);
        let expired = earlier.filter(|alert| self.wants(&alerts, alert)).count();
        let dropped = alerts.dropped_before_delivery(&position);
        if expired > 0 || dropped > 0 {
            tracing::warn!(receiver, expired, dropped, "alerts were not delivered in time, and are skipped");
        }
    }

    /// Returns whether the receiver gets an entry of the list. A resolution goes where its alert went.
    fn wants(&self, alerts: &Alerts, entry: &Arc<Alert>) -> bool {
        self.source.wants(alerts.conditions().resolved_by(entry.number).unwrap_or(entry))
    }

    /// Returns the next alert or resolution, with the state that it had at its time.
    fn next_alert(&mut self) -> Option<(Arc<Alert>, AlertState)> {
        let replica = &self.sender.replica;
        let now = replica.ledger().read().time();
        let alerts = replica.alerts()?.read();
        if alerts.last_number() == self.searched_to {
            return None;
        }
        let is_due = |alert: &&Arc<Alert>| now.since(alert.at) < AGE_MAX && self.wants(&alerts, alert);
        let next = alerts.undelivered_after(&self.source.position(), self.searched_to).find(is_due).cloned();
        self.searched_to = next.as_ref().map_or(alerts.last_number(), |next| next.number - 1);
        let next = next?;
        let state = match alerts.conditions().state(next.number) {
            _ if alerts.conditions().resolved_by(next.number).is_some() => AlertState::Resolved(next.at),
            AlertState::Event => AlertState::Event,
            AlertState::Firing | AlertState::Resolved(_) => AlertState::Firing,
        };
        drop(alerts);
        (replica.status().leader == Some(replica.node())).then_some((next, state))
    }

    /// Sends a `no_quorum` alert if one is due. Each node sends its own, because nothing can be committed
    /// without a quorum.
    async fn report_no_quorum(&mut self) -> Result<(), String> {
        let (Sender { replica, clock, .. }, rules) = (self.sender, &self.settings.rules);
        let (now, at, node) = (clock.mono(), clock.wall(), replica.node());
        let is_quiet = self.unresolved.is_some()
            && self.reported_at.is_some_and(|at| now.since(at) < Duration::from(rules.repeat));
        let message =
            format!("node {node} has had no quorum for {} s", now.since(self.last_quorum).as_secs());
        let incident = Incident { kind: "no_quorum", subject: format!("node:{node}"), message };
        let alert = Alert { number: 0, at, finding: rules.incident(incident, at) };
        if is_quiet
            || now.since(self.last_quorum) < Duration::from(rules.outage)
            || !self.source.wants(&alert)
        {
            return Ok(());
        }
        // The id changes only with a delivery, so a retry has the same one.
        let earlier = self.reported_at.map_or(0, MonoTime::micros);
        let id = format!("alert_no_quorum_{:x}_{earlier}", replica.boot().get());
        self.send(&alert, AlertState::Firing, Some(&id)).await?;
        (self.reported_at, self.unresolved) = (Some(now), Some((alert, id)));
        Ok(())
    }

    async fn resolve_no_quorum(&mut self) -> Result<(), String> {
        if let Some((alert, id)) = self.unresolved.as_ref().filter(|(alert, _)| self.source.wants(alert)) {
            let at = self.sender.clock.wall();
            let resolution = Alert { number: 0, at, finding: alert.finding.resolution(id.clone()) };
            self.send(&resolution, AlertState::Resolved(at), Some(&format!("{id}_resolved"))).await?;
        }
        self.unresolved = None;
        Ok(())
    }
}
