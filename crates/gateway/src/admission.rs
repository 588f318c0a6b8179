//! Decides whether a request may be served, and which budgets pay for it.
//!
//! A key can be revoked at any time, so these checks run on arrival, after every wait, and just before the
//! first byte goes to a provider (G3).

mod budgets;
mod end_users;
mod keys;
mod send_guard;

pub use budgets::{Admission, BudgetSet};
pub use keys::Keys;
pub(crate) use keys::{Coverage, key_text};
pub use send_guard::SendGuard;
