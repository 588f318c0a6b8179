//! The record of one request with an `Idempotency-Key`.

use crate::per_tenant_storage_quotas::Share;
use crate::{Digest, StoredResponse};
use quorate_domain::{BootId, KeyId, LogTime, SessionId, Span};
use serde::{Deserialize, Serialize};

/// The id of a record. It includes the API key, so one key never sees another's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RecordId {
    /// The API key.
    pub key: KeyId,
    /// The digest of the `Idempotency-Key` header.
    pub text: Digest,
}

/// The id of one execution of a request. No two executions have the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The ledger session that pays for it. Once that has ended, the record is not expected to be ended.
    pub session: SessionId,
    /// The process that executes it.
    pub boot: BootId,
    /// The request's number within that process.
    pub number: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) fingerprint: Digest,
    pub(crate) owner: Owner,
    pub(crate) keep: Span,
    pub(crate) expires: LogTime,
    pub(crate) state: State,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum State {
    InFlight,
    Kept {
        /// The sequence number of the stored response. Lower numbers are evicted first.
        place: u64,
        answer: StoredResponse,
    },
    NotKept,
    Unknown,
}

impl Record {
    /// Returns this record's contribution to the shares of its key and tenants.
    pub(crate) fn share(&self) -> Share {
        let share = Share { records: 1, ..Share::default() };
        let State::Kept { place, answer } = &self.state else { return share };
        Share { bytes: answer.size(), answers: [*place].into(), ..share }
    }

    /// Returns whether the record has expired. A running one never does, because its request could then be
    /// executed twice (I14).
    pub(crate) fn is_expired(&self, now: LogTime, is_live: &dyn Fn(SessionId) -> bool) -> bool {
        self.expires <= now && !self.is_running(is_live)
    }

    /// Returns whether the request is in flight in a live session, which will end the record.
    pub(crate) fn is_running(&self, is_live: &dyn Fn(SessionId) -> bool) -> bool {
        self.state == State::InFlight && is_live(self.owner.session)
    }
}
