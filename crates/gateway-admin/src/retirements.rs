//! Models that retire: their list, their alerts, and their replacement (docs/routing.md#retired-models).

mod comparison;
pub(crate) mod list;
pub(crate) mod replace;
mod rewrite;
mod traffic;
