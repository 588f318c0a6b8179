//! The higher fee of OpenAI's preview search at models that do not reason.
//!
//! A model's price has one fee for web searches. OpenAI's other one depends on the tool that the request names
//! (developers.openai.com/api/docs/pricing).

use quorate_catalog::{ModelSpec, Prices};
use quorate_domain::UnitPrice;
use quorate_prices::internal::identity;

/// OpenAI's fee for every other web search: USD 0.01. It is also assumed for a model without a fee.
const ORDINARY_FEE: UnitPrice = UnitPrice::new(10_000_000_000);
/// USD 0.025.
const PREVIEW_FEE: UnitPrice = UnitPrice::new(25_000_000_000);
/// Name prefixes of OpenAI's models that can search and do not reason.
const WITHOUT_REASONING: [&str; 3] = ["gpt-4", "chatgpt-4", "gpt-5-chat"];

/// Returns the prices of a request that searches the web. A fee other than OpenAI's ordinary one is a reseller's
/// or the operator's, and applies to both tools.
#[cold]
pub(super) fn prices_with_search(model: &ModelSpec, has_preview_tool: bool) -> Prices {
    let name = identity(model).to_ascii_lowercase();
    let name = name.rsplit('/').next().unwrap_or_default().trim_start_matches("ft:");
    let is_dearer = (has_preview_tool || name.contains("-search-preview"))
        && WITHOUT_REASONING.iter().any(|prefix| name.starts_with(prefix));
    let mut price = model.price;
    if is_dearer && price.per_call.web_search.is_none_or(|fee| fee == ORDINARY_FEE) {
        price.per_call.web_search = Some(PREVIEW_FEE);
    }
    price
}
