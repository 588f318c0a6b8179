//! Earlier public names, kept so that dependent code still compiles.

#[doc(hidden)]
pub use crate::error::{MembershipError as NotChanged, TransferError as NotHandedOver};
#[doc(hidden)]
pub use crate::future::BoxFuture as Eventually;
