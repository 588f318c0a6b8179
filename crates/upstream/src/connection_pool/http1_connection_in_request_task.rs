//! An HTTP/1.1 connection that runs in the task of the request that uses it.
//!
//! hyper's pool gives each connection a task of its own. That costs two task switches per chunk, and closes a
//! dropped connection only later.

use super::connector::Socket;
use super::{SendError, server_keep_alive};
use crate::error_chain::BoxError;
use crate::pre_send_check::GuardedBody;
use crate::repoller::Repoller;
use futures_util::FutureExt;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use quorate_domain::MonoTime;
use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// A connection that wakes itself more often than this in one poll yields to other tasks.
const ROUNDS_MAX: usize = 4;

pub(super) struct Connection {
    pub(super) created_at: MonoTime,
    /// How long the server lets it stay idle. It is known after the first response.
    pub(super) idle_time_max: Option<Duration>,
    sender: http1::SendRequest<GuardedBody>,
    /// `None` once it has ended. Dropping it fails the request or the body that still waits.
    driver: Option<http1::Connection<TokioIo<Socket>, GuardedBody>>,
    repoller: Repoller,
}

impl Connection {
    pub(super) async fn open(socket: Socket, now: MonoTime) -> Result<Box<Self>, BoxError> {
        let (sender, driver) = http1::handshake(TokioIo::new(socket)).await?;
        Ok(Box::new(Self {
            created_at: now,
            idle_time_max: None,
            sender,
            driver: Some(driver),
            repoller: Repoller::new(ROUNDS_MAX),
        }))
    }

    /// Sends a request, and waits for the head of its response.
    pub(super) async fn send(
        &mut self,
        request: Request<GuardedBody>,
    ) -> Result<Response<Incoming>, SendError> {
        let mut response = pin!(self.sender.try_send_request(request));
        let result = poll_fn(|context| self.drive(context, |context| response.as_mut().poll(context))).await;
        if let Ok(response) = &result {
            self.idle_time_max.get_or_insert_with(|| server_keep_alive::idle_time_max(response.headers()));
        }
        result.map_err(|error| match error.message() {
            Some(_) => SendError::Unsent(error.into_error().into()),
            None => SendError::Broken(error.into_error().into()),
        })
    }

    /// Processes pending input, without waiting. Returns whether the connection can take a request.
    pub(super) fn is_reusable(&mut self) -> bool {
        let _pending = self.drive(&Context::from_waker(Waker::noop()), |_| Poll::<()>::Pending);
        self.driver.is_some() && self.sender.is_ready()
    }

    /// Drives the connection until `awaited` is ready or the socket would block.
    pub(super) fn drive<T>(
        &mut self,
        task: &Context<'_>,
        mut awaited: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.repoller.poll(task, |context| {
            if self.driver.as_mut().is_some_and(|driver| driver.poll_unpin(context).is_ready()) {
                self.driver = None;
            }
            awaited(context)
        })
    }
}
