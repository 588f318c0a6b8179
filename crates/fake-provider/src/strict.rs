//! Request validation as real vendors do it: the oracle for a gateway's translation.
//!
//! [`check`] is a pure function. Its rules come from vendors' SDK types, their recorded errors and public bug
//! reports, never from the gateway. Each [`Rule`] cites its source. Where the source states a constraint but
//! no error text, the wording follows the vendor's other validation errors.
//!
//! A model name of no known family gets only the rules that hold for the whole API.

mod anthropic_request_rules;
mod api_and_vendor_enums;
mod bedrock_request_rules;
mod chat_completions_request_rules;
mod claude_version_rules;
mod cohere_request_rules;
mod embedding_batch_limits;
mod gemini_request_rules;
pub(crate) mod json_accessors;
pub(crate) mod model_family;
mod openai_shared_request_rules;
mod reasoning_signature;
mod responses_api_request_rules;
mod rule_and_rejection_types;

pub use api_and_vendor_enums::{Api, Vendor};
pub use reasoning_signature::sign;
pub use rule_and_rejection_types::{Rejection, Rule};

use model_family::Model;
use rule_and_rejection_types::Request;
use serde_json::Value;

/// Checks a request as `vendor` would. Header names are matched in any case.
///
/// Signature rules run last, so a rejection for a signature means that the request breaks no other rule.
///
/// # Errors
/// Returns the first rule that the request breaks.
pub fn check(
    api: Api,
    vendor: Vendor,
    model: &str,
    headers: &[(&str, &str)],
    body: &Value,
) -> Result<(), Rejection> {
    let request = Request { vendor, model: &Model::parse(model), headers, body };
    match api {
        Api::Chat => chat_completions_request_rules::check(&request),
        Api::Responses => responses_api_request_rules::check(&request),
        Api::Messages => anthropic_request_rules::check(&request),
        Api::Gemini => gemini_request_rules::check(&request),
        Api::Converse => bedrock_request_rules::check(&request),
        Api::Cohere => cohere_request_rules::check(&request),
        Api::Embeddings => embedding_batch_limits::check(&request),
    }
}

/// Returns every rule.
pub fn rules() -> impl Iterator<Item = &'static Rule> {
    let openai = [
        openai_shared_request_rules::RULES,
        chat_completions_request_rules::RULES,
        responses_api_request_rules::RULES,
    ];
    let others = [
        anthropic_request_rules::RULES,
        claude_version_rules::RULES,
        gemini_request_rules::RULES,
        bedrock_request_rules::RULES,
        cohere_request_rules::RULES,
    ];
    openai.into_iter().chain(others).chain([embedding_batch_limits::RULES]).flatten()
}
