//! The admission and billing steps that need no HTTP, for the cluster simulator. Not a stable interface.

pub use crate::admission::{Admission, BudgetSet, Keys, SendGuard};
pub use crate::billing::{BudgetQueue, NotReserved, Queued, Settlement};
pub use crate::node_context::NodeContext;
pub use crate::request::{Charged, Payer, Permits};
