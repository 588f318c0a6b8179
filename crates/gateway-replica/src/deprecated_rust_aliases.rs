//! Earlier public names, kept so that dependent code still compiles.

#[doc(hidden)]
pub use crate::boxed_future::BoxFuture as Eventually;
#[doc(hidden)]
pub use crate::error::{MembershipError as NotChanged, TransferError as NotHandedOver};
