//! The commands that change the records, and their outcomes.
//!
//! The order of variants and fields is a stored format: add at the end, never reorder.

use crate::{Digest, Owner, RecordId, StoredResponse};
use quorate_domain::{KeyId, Span};
use serde::{Deserialize, Serialize};

/// A command that the log carries to [`Records::apply`](crate::Records::apply).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Claims a record. It must commit before anything is sent to a provider.
    Begin(Begin),
    /// Stores the result. It must commit before the client gets the last byte.
    End(End),
}

/// The claim of a record for one execution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Begin {
    /// The record to claim.
    pub name: RecordId,
    /// The digest of the request's method, path and body.
    pub fingerprint: Digest,
    /// The execution that claims it.
    pub owner: Owner,
    /// How long the record is kept, counted from this command and again from its [`End`].
    pub keep: Span,
    /// The most records that may exist, including this one. One API key may hold half of them.
    pub records_max: u64,
}

/// The result of an execution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The record to end.
    pub name: RecordId,
    /// The execution that has ended. If another one owns the record, nothing changes.
    pub owner: Owner,
    /// How the execution ended.
    pub ending: Ending,
    /// The most bytes of responses that may be stored, including this one. One API key may hold half of them.
    pub bytes_max: u64,
}

/// The way in which an execution ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// Nothing was executed, so the record is deleted and can be claimed again.
    Released,
    /// The request was executed, and the client received this response.
    Kept(StoredResponse),
    /// The request was executed, but its response is too large to store.
    NotKept,
    /// The request may have been executed, and its response is unknown.
    Unknown,
}

/// The result of a [`Command`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The owner holds the record, and may send the request.
    Begun,
    /// The record already exists. [`Records::lookup`](crate::Records::lookup) returns its state.
    Found,
    /// The table is full, or the key or one of its tenants has used up its share.
    Full,
    /// The owner's session has ended, so it cannot claim a record.
    OwnerGone,
    /// The record was ended, by this command or by an earlier copy of it.
    Ended,
    /// The record does not exist, or has another owner.
    NotYours,
}

impl Command {
    /// Returns the API key whose record it changes.
    #[must_use]
    pub const fn key(&self) -> KeyId {
        let (Self::Begin(Begin { name, .. }) | Self::End(End { name, .. })) = self;
        name.key
    }

    /// Returns whether applying it twice equals applying it once. A duplicate `Begin` does not qualify,
    /// because it could arrive after its own `End`.
    #[must_use]
    pub const fn is_idempotent(&self) -> bool {
        match self {
            Self::Begin(_) => false,
            Self::End(_) => true,
        }
    }
}
