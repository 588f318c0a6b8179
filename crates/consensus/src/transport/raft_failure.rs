//! Turns a failed request to a peer into openraft's error.

use super::client::LinkError;
use super::message::Response;
use crate::raft_types::Types;
use openraft::errors::{NetworkError, RPCError, Unreachable};

pub(super) type Failure = RPCError<Types>;

impl From<LinkError> for Failure {
    fn from(error: LinkError) -> Self {
        match error {
            LinkError::Unreachable { .. } => Self::Unreachable(Unreachable::new(&error)),
            LinkError::Broken { .. } | LinkError::TimedOut { .. } => Self::Network(NetworkError::new(&error)),
        }
    }
}

pub(super) fn unexpected(response: &Response) -> Failure {
    Failure::Network(NetworkError::from_string(format!("unexpected response: {response:?}")))
}
