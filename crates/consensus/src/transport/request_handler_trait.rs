//! The interface through which the server passes peers' requests to the replica.

use super::message::{Request, Response};
use crate::host::Stream;
use crate::raft_types::{LeaderId, LogId};
use crate::trust::PublicKey;
use quorate_domain::{NodeId, Secret};
use quorate_membership::{Profile, StorageId, TokenId};

/// The replica's side of an inbound connection.
pub(crate) trait RequestHandler: Clone + Send + Sync + 'static {
    /// Responds to a member's request that does not belong to an ordered stream.
    fn respond(&self, peer: NodeId, request: Request) -> impl Future<Output = Response> + Send;

    /// Serves a new connection if it is a [discovery call](crate::discovery). Returns any other connection.
    fn intercept(&self, stream: Stream) -> impl Future<Output = Option<Stream>> + Send;

    /// Responds to the join request of a caller without a certificate.
    fn join(
        &self,
        token: (TokenId, Secret<[u8; 32]>),
        node: (StorageId, Profile),
        key: PublicKey,
    ) -> impl Future<Output = Response> + Send;

    /// Checks that `log_ids`, which are in the log of `leader`, fit the entries that this node knows to be
    /// committed. Returns the failure to send to the leader if they do not.
    fn check_log_conflict(
        &self,
        leader: LeaderId,
        log_ids: impl Iterator<Item = LogId> + Send,
    ) -> impl Future<Output = Result<(), String>> + Send;

    /// Returns whether this node may vote and store entries.
    fn takes_part(&self) -> bool;
}
