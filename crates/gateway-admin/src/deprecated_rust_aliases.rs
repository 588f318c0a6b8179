//! Earlier public names, kept so that dependent code still compiles.
//!
//! The alias `time_zones::tell` is in its own module, because an import from here would form a cycle.

use crate::budgets::parse_definition::{BudgetDefinition, BudgetInput};
use crate::error::AdminError;
use crate::node_traits::proxy_state::RequestPath;
use crate::state::Admin;
use quorate_gateway_replica::TransferError;
use std::sync::Arc;

#[doc(hidden)]
pub use crate::budgets::parse_definition::BudgetDefinition as Wanted;
#[doc(hidden)]
pub use crate::catalog::resolve_provider_definition::deserialize_providers as providers;

impl Admin {
    /// Calls [`Admin::attach_request_path`].
    #[deprecated(note = "renamed to `attach_request_path`")]
    pub fn attach_work(&self, request_path: Arc<impl RequestPath>) {
        self.attach_request_path(request_path);
    }
}

impl AdminError {
    /// Creates [`AdminError::TransferError`]. A pattern must use the new name.
    #[deprecated(note = "renamed to `TransferError`")]
    #[expect(non_snake_case, reason = "it stands in for a variant")]
    #[must_use]
    pub const fn NotHandedOver(error: TransferError) -> Self {
        Self::TransferError(error)
    }
}

impl BudgetInput {
    /// Calls [`BudgetInput::validate`].
    ///
    /// # Errors
    /// The message names the invalid field.
    #[deprecated(note = "renamed to `validate`")]
    pub fn wanted(&self) -> Result<BudgetDefinition, String> {
        self.validate()
    }
}
