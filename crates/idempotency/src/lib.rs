//! The replicated records that execute a request with an `Idempotency-Key` at most once (I14).
//!
//! A node commits a [`Begin`] before it sends anything to a provider, and an [`End`] before the client gets
//! the last byte. A retry finds the record with [`Records::lookup`]. The crate is pure: the caller passes in
//! log time, and tells it which of the ledger's sessions are live.
//!
//! | Module | Job |
//! |---|---|
//! | `record_table` | Applies commands ([`Records::apply`]), expires records and evicts responses |
//! | `command` | Defines [`Command`] and its [`Outcome`] |
//! | `record` | Defines one record, with its id and its owner |
//! | `tenant_shares` | Limits each key, team and organisation to a share of the table |
//! | `stored_response`, `request_digest` | Define the response to replay, and the hash of a request |
//!
//! The reasons for this design are in docs/adr/0018-idempotency.md.

mod command;
mod deprecated_rust_aliases;
mod key_and_fingerprint_sha256;
mod per_tenant_storage_quotas;
mod record;
mod record_table;
mod stored_response;

pub use command::{Begin, Command, End, Ending, Outcome};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Answer, Broken, Found, Name};
pub use key_and_fingerprint_sha256::Digest;
pub use per_tenant_storage_quotas::{KeyTenants, TenantsByKey};
pub use record::{Owner, RecordId};
pub use record_table::{IndexMismatch, Lookup, Records};
pub use stored_response::StoredResponse;
