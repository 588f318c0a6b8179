//! The flags of `quorate key create` and `quorate key set` for the key's `bounds`.

use crate::support::crud_subcommands::{FieldMap, count_or_dash};
use clap::Args;
use serde_json::Value;

/// How a key's requests are bounded under a budget. `-` restores a setting's default.
#[derive(Args)]
pub(super) struct BoundFlags {
    /// US dollars to reserve for a request whose cost has no bound.
    ///
    /// Without an allowance, such a request is rejected. Any excess is charged as overrun. See
    /// `docs/bounds.md`.
    #[arg(long, value_name = "USD", help_heading = "Cost bounds")]
    allowance_usd: Option<String>,
    /// Tokens to reserve for a request whose cost has no bound.
    ///
    /// This is the equivalent of --allowance-usd for budgets of tokens.
    #[arg(long, value_name = "TOKENS", value_parser = count_or_dash, help_heading = "Cost bounds")]
    allowance_tokens: Option<Value>,
    /// How to treat a conversation with a field that the gateway does not know.
    ///
    /// The default is pass.
    #[arg(long, value_parser = ["pass", "refuse", "-"], help_heading = "Cost bounds")]
    unknown_fields: Option<String>,
    /// The call limit added to a hosted tool for which the client sets none.
    ///
    /// The default is 8.
    #[arg(long, value_name = "CALLS", value_parser = count_or_dash, help_heading = "Cost bounds")]
    hosted_tool_calls: Option<Value>,
    /// The most tokens that one result of a hosted tool is assumed to add.
    ///
    /// The default is the context window.
    #[arg(long, value_name = "TOKENS", value_parser = count_or_dash, help_heading = "Cost bounds")]
    hosted_tool_result_tokens: Option<Value>,
    /// How many large requests share the remainder of a budget.
    ///
    /// With 1, one request may reserve all of it. The default is 10.
    #[arg(long, value_name = "REQUESTS", value_parser = count_or_dash, help_heading = "Cost bounds")]
    parallel_requests: Option<Value>,
}

impl BoundFlags {
    pub(super) fn given(&self) -> FieldMap {
        let allowance = FieldMap::default()
            .with("usd", self.allowance_usd.clone())
            .with("tokens", self.allowance_tokens.clone());
        FieldMap::default()
            .nested("allowance", allowance)
            .with("unknown_fields", self.unknown_fields.clone())
            .with("hosted_tool_calls", self.hosted_tool_calls.clone())
            .with("hosted_tool_result_tokens", self.hosted_tool_result_tokens.clone())
            .with("parallel_requests", self.parallel_requests.clone())
    }
}

/// Removes the settings of a key's `bounds` that are `null`, so that they take their defaults.
pub(super) fn restore_defaults(bounds: &mut Value) {
    if let Value::Object(settings) = bounds {
        settings.retain(|_, setting| !setting.is_null());
        settings.values_mut().for_each(restore_defaults);
    }
}
