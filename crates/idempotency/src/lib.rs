//! What becomes of requests that carry an `Idempotency-Key`: each is begun in the log before anything is sent to a provider, and
//! ended there before its client has the last byte. Pure: log time comes with the command, and who owns the ledger says
//! which sessions live.
//!
//! Start with [`Command`], then [`Records::apply`] and [`Records::lookup`]. Why it is so is in docs/adr/0018-idempotency.md.

mod command;
mod deprecated_rust_aliases;
mod record;
mod record_table;
mod request_digest;
mod stored_response;
mod tenant_shares;

pub use command::{Begin, Command, End, Ending, Outcome};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Answer, Broken, Found, Name};
pub use record::{Owner, RecordId};
pub use record_table::{IndexMismatch, Lookup, Records};
pub use request_digest::Digest;
pub use stored_response::StoredResponse;
pub use tenant_shares::{KeyTenants, TenantsByKey};
