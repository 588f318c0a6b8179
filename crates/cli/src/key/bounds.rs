//! The flags of `quorate key create` and `quorate key set` for the key's `bounds`.

use crate::object::Parts;
use clap::Args;
use serde_json::Value;
use std::num::{NonZeroU64, ParseIntError};

/// How a key's requests are bounded under a budget. `-` restores a setting's default.
#[derive(Args)]
pub(super) struct BoundFlags {
    /// US dollars to reserve for a request whose cost has no bound, instead of rejecting it. Any excess is
    /// charged as overrun.
    #[arg(long, value_name = "USD")]
    allowance_usd: Option<String>,
    /// The same in tokens, for budgets of tokens.
    #[arg(long, value_name = "TOKENS", value_parser = count_or_dash)]
    allowance_tokens: Option<Value>,
    /// What to do with a conversation that has a field the gateway does not know. Default: pass.
    #[arg(long, value_parser = ["pass", "refuse", "-"])]
    unknown_fields: Option<String>,
    /// The call limit added to a hosted tool for which the client sets none. Default: 8.
    #[arg(long, value_name = "CALLS", value_parser = count_or_dash)]
    hosted_tool_calls: Option<Value>,
    /// The most tokens that one result of a hosted tool is assumed to add. Default: the context window.
    #[arg(long, value_name = "TOKENS", value_parser = count_or_dash)]
    hosted_tool_result_tokens: Option<Value>,
    /// How many large requests share what is left of a budget; 1 lets one reserve all of it. Default: 10.
    #[arg(long, value_name = "REQUESTS", value_parser = count_or_dash)]
    parallel_requests: Option<Value>,
}

impl BoundFlags {
    pub(super) fn given(&self) -> Parts {
        let allowance = Parts::default()
            .with("usd", self.allowance_usd.clone())
            .with("tokens", self.allowance_tokens.clone());
        Parts::default()
            .within("allowance", allowance)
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

fn count_or_dash(text: &str) -> Result<Value, ParseIntError> {
    if text == "-" { Ok(text.into()) } else { text.parse::<NonZeroU64>().map(|count| count.get().into()) }
}
