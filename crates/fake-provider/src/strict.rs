//! Request validation as real vendors do it: the oracle for a gateway's translation.
//!
//! [`check`] is a pure function. Its rules come from vendors' SDK types, their recorded errors and public bug
//! reports, never from the gateway. Each [`Rule`] cites its source. Where the source states a constraint but
//! no error text, the wording follows the vendor's other validation errors.
//!
//! A model name of no known family gets only the rules that hold for the whole API.

mod anthropic;
mod bedrock;
mod chat;
mod claude;
mod cohere;
mod embeddings;
mod gemini;
pub(crate) mod json;
pub(crate) mod model;
mod openai;
mod responses;
mod rule;
mod signature;
mod vendor;

pub use rule::{Rejection, Rule};
pub use signature::sign;
pub use vendor::{Api, Vendor};

use model::Model;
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
        Api::Chat => chat::check(&request),
        Api::Responses => responses::check(&request),
        Api::Messages => anthropic::check(&request),
        Api::Gemini => gemini::check(&request),
        Api::Converse => bedrock::check(&request),
        Api::Cohere => cohere::check(&request),
        Api::Embeddings => embeddings::check(&request),
    }
}

/// Returns every rule.
pub fn rules() -> impl Iterator<Item = &'static Rule> {
    let openai = [openai::RULES, chat::RULES, responses::RULES];
    let others = [anthropic::RULES, claude::RULES, gemini::RULES, bedrock::RULES, cohere::RULES];
    openai.into_iter().chain(others).chain([embeddings::RULES]).flatten()
}
