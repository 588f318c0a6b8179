//! The messages of discovery calls. They are JSON, so a release may add fields but must not rename any.

use quorate_domain::{ClusterId, Secret};
use quorate_membership::{Applicant, StorageId};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long a member works on one request for a join token.
pub(super) const ADMIT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Asks for a [`Status`]. Carries the caller's data directory.
    Status(StorageId),
    /// Asks a member for an [`Admission`].
    Join(Applicant),
}

/// What a seed is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Status {
    /// It belongs to no cluster.
    Empty {
        /// Its data directory, by which a node recognises itself among the seeds.
        storage: StorageId,
        /// Whether it has met a member since it started.
        has_met_member: bool,
    },
    /// It belongs to a cluster.
    Member {
        cluster: ClusterId,
        /// The number that each forced recovery raises.
        lineage: u32,
        /// Its data directory, which tells two addresses of one node from two nodes.
        storage: StorageId,
        /// Whether the caller's data directory belongs to a node that this cluster has removed.
        has_removed_caller: bool,
    },
}

/// The text of a join token, or the reason why the member gives none yet.
pub(super) type Admission = Result<Secret<String>, String>;
