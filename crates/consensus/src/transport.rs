//! The transport between peers: one framed TLS connection per peer and direction
//! (docs/adr/0003-peer-transport.md).
//!
//! `client` sends requests, `server` receives them, and `raft_network` adapts the client to openraft.

mod client;
mod connection_limit;
mod frame;
mod handshake;
mod handshake_rejections;
mod inbound_streams;
mod message;
mod raft_failure;
mod raft_network;
mod request_handler_trait;
mod server;
mod snapshot_upload;

pub(crate) use client::{Dialer, Lane, Link, LinkError, LinkTask, Links, OneShotError, request_once};
pub use handshake::Refusal;
pub(crate) use handshake::{Credentials, HandshakeError};
pub(crate) use handshake_rejections::Rejections;
pub(crate) use message::{
    AppendV1, BallotV1, Certified, Chunk, Joined, LeaderHint, Pulse, Request, Response,
};
pub(crate) use raft_network::Network;
pub(crate) use request_handler_trait::RequestHandler;
pub(crate) use server::Listener;

#[cfg(test)]
mod tests;
