//! Request validation as real vendors do it: the oracle for a gateway's translation.
//!
//! [`check`] is a pure function. Its rules come from vendors' SDK types, their recorded errors and public bug
//! reports, never from the gateway. Each [`Rule`] cites its source. Where the source states a constraint but
//! no error text, the wording follows the vendor's other validation errors.
//!
//! A model name of no known family gets only the rules that hold for the whole API.

mod anthropic;
mod bedrock;
mod chat_completions;
mod claude_versions;
mod cohere;
mod embeddings;
mod gemini;
pub(crate) mod json_accessors;
pub(crate) mod model_family;
mod openai;
mod reasoning_signature;
mod responses_api;
mod rule;
mod vendor;

pub use reasoning_signature::sign;
pub use rule::{Rejection, Rule};
pub use vendor::{Api, Vendor};

use model_family::Model;
use rule::Request;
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
        Api::Chat => chat_completions::check(&request),
        Api::Responses => responses_api::check(&request),
        Api::Messages => anthropic::check(&request),
        Api::Gemini => gemini::check(&request),
        Api::Converse => bedrock::check(&request),
        Api::Cohere => cohere::check(&request),
        Api::Embeddings => embeddings::check(&request),
    }
}

/// Returns every rule.
pub fn rules() -> impl Iterator<Item = &'static Rule> {
    let openai = [openai::RULES, chat_completions::RULES, responses_api::RULES];
    let others = [anthropic::RULES, claude_versions::RULES, gemini::RULES, bedrock::RULES, cohere::RULES];
    openai.into_iter().chain(others).chain([embeddings::RULES]).flatten()
}
