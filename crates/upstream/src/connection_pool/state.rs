//! A pool's settings and connections, and the rules for keeping a connection.

use super::connector::Connector;
use super::{http1_connection_in_request_task, http2};
use crate::PrivateAddresses;
use http::HeaderValue;
use parking_lot::Mutex;
use quorate_domain::{Clock, MonoTime};
use std::sync::{Arc, Once};
use std::time::Duration;

/// A connection older than this gets no new requests, so that the provider's name is resolved again.
pub(super) const AGE_MAX: Duration = Duration::from_secs(300);

/// The settings of a node's connection pools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PoolSettings {
    /// The most idle connections kept for each origin. More may be open, so a request never waits for one.
    pub idle_connections_max: usize,
    /// How long an idle connection is kept, unless its server closes it sooner.
    pub idle_connection_time: Duration,
    /// Whether providers may be in private networks and on this machine.
    pub private_addresses: PrivateAddresses,
}

impl Default for PoolSettings {
    /// Load balancers of providers close idle connections after a minute or more; ours are gone before.
    fn default() -> Self {
        Self {
            idle_connections_max: 512,
            idle_connection_time: Duration::from_secs(30),
            private_addresses: PrivateAddresses::Allowed,
        }
    }
}

/// The connections to one origin.
pub(crate) struct Pool {
    pub(super) connector: Arc<Connector>,
    pub(super) host: HeaderValue,
    settings: PoolSettings,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) state: Mutex<State>,
    pub(super) sweeper: Once,
}

pub(super) struct State {
    /// The idle HTTP/1.1 connections, each with the time of its last use, the latest last.
    pub(super) idle: Vec<(Box<http1_connection_in_request_task::Connection>, MonoTime)>,
    pub(super) shared: Vec<(Arc<http2::Connection>, MonoTime)>,
    /// Whether a new connection is expected to use HTTP/2.
    pub(super) expects_http2: bool,
    /// The stream limit that a new connection is expected to have.
    pub(super) expected_streams: usize,
}

impl Pool {
    /// Creates a pool without connections.
    pub(crate) fn new(connector: Connector, settings: PoolSettings, clock: Arc<dyn Clock>) -> Self {
        let host = connector.origin.authority().map_or("", |authority| authority.as_str());
        let state = State {
            idle: Vec::new(),
            shared: Vec::new(),
            expects_http2: connector.offers_http2(),
            expected_streams: http2::STREAMS_MAX,
        };
        Self {
            host: HeaderValue::from_bytes(host.as_bytes()).expect("an authority is legal in a header"),
            connector: Arc::new(connector),
            settings,
            clock,
            state: Mutex::new(state),
            sweeper: Once::new(),
        }
    }

    pub(super) fn is_fresh_http1(
        &self,
        connection: &http1_connection_in_request_task::Connection,
        used_at: MonoTime,
        now: MonoTime,
    ) -> bool {
        self.is_fresh(connection.created_at, used_at, now)
            && connection.idle_time_max.is_none_or(|most| now.since(used_at) < most)
    }

    fn is_fresh(&self, created_at: MonoTime, used_at: MonoTime, now: MonoTime) -> bool {
        now.since(created_at) < AGE_MAX && now.since(used_at) < self.settings.idle_connection_time
    }

    pub(super) fn put_back(&self, mut connection: Box<http1_connection_in_request_task::Connection>) {
        if connection.is_reusable() {
            let (now, mut state) = (self.clock.mono(), self.state.lock());
            if state.idle.len() < self.settings.idle_connections_max {
                state.idle.push((connection, now));
            }
        }
    }

    pub(super) fn sweep(&self) {
        let (now, mut state) = (self.clock.mono(), self.state.lock());
        let is_stale = |(it, used_at): &mut (Box<http1_connection_in_request_task::Connection>, MonoTime)| {
            !self.is_fresh_http1(it, *used_at, now) || !it.is_reusable()
        };
        let stale: Vec<_> = state.idle.extract_if(.., is_stale).collect();
        let is_retired = |(it, used_at): &mut (Arc<http2::Connection>, MonoTime)| {
            *used_at = if it.n_requests() > 0 { now } else { *used_at };
            !self.is_fresh(it.created_at, *used_at, now)
        };
        let retired: Vec<_> = state.shared.extract_if(.., is_retired).collect();
        // Closing a socket is a system call, which no request should wait for.
        drop((state, stale, retired));
    }
}
