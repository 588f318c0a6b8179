//! Finds the prices and token limits of a deployment. Only a model on the operator's own server may be free.

use super::catalogue::Catalogue;
use super::track_used_settings::Section;
use super::vendors;
use crate::parse_loose_values::{set, text};
use crate::report::Verdict::Unsupported;
use quorate_catalog::Listing;
use quorate_dialect::Vendor;
use quorate_domain::{PicoUsdPerToken, UnitPrice};
use quorate_prices::{embedded_names, is_self_hosted};
use serde_json::{Value, json};
use std::net::IpAddr;

/// The dollars per million input and output tokens of a paid model that no catalogue knows. Few cost more.
const ASSUMED_RATES: [&str; 2] = ["15", "75"];
/// The starts of the names of models that only their makers can run.
const CLOSED_MODELS: [&str; 10] =
    ["gpt-3", "gpt-4", "gpt-5", "gpt-6", "o1", "o3", "o4", "claude", "gemini", "grok"];
const LOCAL_DOMAINS: [&str; 8] =
    ["localhost", "local", "localdomain", "internal", "lan", "home", "arpa", "svc"];
const ASSUMED_CONTEXT: u64 = 128_000;
const RATES: [(&str, &str); 4] = [
    ("input_cost_per_token", "input"),
    ("output_cost_per_token", "output"),
    ("cache_read_input_token_cost", "cached_input"),
    ("cache_creation_input_token_cost", "cache_write"),
];
const UNIT_PRICES: [(&str, &str); 2] =
    [("output_cost_per_image", "per_image"), ("input_cost_per_character", "per_character")];

/// An Azure deployment can have any name. LiteLLM prices it by the model in its responses.
pub(super) fn guess_base_model(
    catalogue: &Catalogue,
    name: &str,
    upstream: &str,
    [info, params]: [&mut Section<'_>; 2],
) {
    let is_unpriced = [&info, &params]
        .iter()
        .all(|it| ["base_model", RATES[0].0].iter().all(|key| !it.fields.contains_key(*key)));
    let is_listed = |model| catalogue.listing("azure", model).is_some();
    if is_unpriced && !is_listed(upstream) && is_listed(name) {
        info.fields.insert("base_model".to_owned(), json!(name));
        params.note(
            Unsupported,
            "model",
            format!("priced as {name}: set model_info.base_model if it is another"),
        );
    }
}

/// Adds to a model what the catalogue cannot supply.
pub(super) fn model(
    catalogue: &Catalogue,
    (provider, mut model): (&mut Value, Value),
    upstream: &str,
    is_proxy: bool,
    mut sections: [&mut Section<'_>; 2],
) -> Result<Value, String> {
    model["upstream_model"] = json!(upstream);
    set_base_model(catalogue, (provider, &mut model), &mut sections)?;
    for section in &mut sections {
        read_prices(&mut model, section)?;
    }
    let [info, params] = sections;
    let output = info.number("max_output_tokens", 0, "models.output_tokens_max");
    set(&mut model, "output_tokens_max", output);
    let input = info.number("max_input_tokens", 0, "models.context_tokens");
    set(&mut model, "context_tokens", input.map(|input| input.saturating_add(output.unwrap_or(0))));
    let (is_paid, is_wildcard) = (is_proxy || is_paid(provider, upstream), upstream.ends_with('*'));
    if is_wildcard && provider["vendor"].is_null() && model["price"].is_null() && (is_proxy || !is_paid) {
        // With a vendor, the catalogue prices the paid models that a proxy serves.
        provider["vendor"] = json!("openai");
    }
    // `openai/` with another address and an unknown model is some other server with the same API.
    if provider["vendor"] == "openai"
        && !provider["base_url"].is_null()
        && catalogue.listing("openai", upstream).is_none()
    {
        if is_wildcard {
            model["output_limit_parameter"] = json!("max_tokens");
        } else {
            provider.as_object_mut().and_then(|fields| fields.remove("vendor"));
        }
    }
    if is_wildcard && catalogue.is_complete(provider, &model)? {
        let ([input, output_rate], assumed) = assumed_rates(is_paid);
        model["unlisted"] =
            json!({ "input": input, "output": output_rate, "context_tokens": ASSUMED_CONTEXT });
        if model["price"].is_null() {
            params.note(
                crate::Verdict::Translated,
                "model",
                format!("models.unlisted: a name that the catalogue lacks costs {assumed}"),
            );
        }
        return Ok(model);
    }
    let is_unpriced = model["price"].is_null() && catalogue.listing_of(provider, &model).is_none();
    if is_paid
        && is_unpriced
        && !catalogue.is_complete(provider, &model)?
        && let Some(listing) = namesake(catalogue, &text(&provider["base_url"]), upstream)
    {
        let note =
            format!("priced as {} at {}: correct its price if yours differs", listing.name, listing.vendor);
        params.note(Unsupported, "model", note);
        copy_listing(&mut model, &listing);
    }
    assume_the_rest(catalogue, &mut model, provider, is_paid, params)?;
    Ok(model)
}

fn assumed_rates(is_paid: bool) -> ([&'static str; 2], String) {
    let rates = if is_paid { ASSUMED_RATES } else { ["0"; 2] };
    (rates, format!("${} and ${} per million input and output tokens", rates[0], rates[1]))
}

/// Fills in what neither the file nor the catalogue has, and reports it.
fn assume_the_rest(
    catalogue: &Catalogue,
    model: &mut Value,
    provider: &Value,
    is_paid: bool,
    params: &Section<'_>,
) -> Result<(), String> {
    let (upstream, output) = (&text(&model["upstream_model"]), model["output_tokens_max"].as_u64());
    let (([input, output_rate], assumed), is_wildcard) = (assumed_rates(is_paid), upstream.ends_with('*'));
    if !catalogue.is_complete(provider, model)? && model["context_tokens"].is_null() {
        model["context_tokens"] = json!(ASSUMED_CONTEXT.max(output.unwrap_or(0)));
        params.note(
            Unsupported,
            "model",
            format!("its context window is unknown: {ASSUMED_CONTEXT} is assumed in context_tokens"),
        );
    }
    // The nodes decide for each name of a self-hosted wildcard whether it is free.
    let is_free_by_name =
        is_wildcard && !is_paid && model["price"].is_null() && is_self_hosted(&text(&provider["vendor"]));
    if !is_free_by_name && !catalogue.is_complete(provider, model)? {
        // LiteLLM knew this price from the responses, so a guess would be worse than what it had.
        if model["price"].is_null() && provider["vendor"] == "azure" {
            return Err("its price is unknown: set model_info.base_model, or input_cost_per_token and output_cost_per_token".to_owned());
        }
        if !is_paid && model["price"].is_null() {
            model["price"] = json!({ "audio_input": "0", "audio_output": "0", "image_output": "0" });
        }
        let note = copy_token_rate(&mut model["price"]).unwrap_or_else(|| {
            (model["price"]["input"], model["price"]["output"]) = (json!(input), json!(output_rate));
            let advice = if is_paid { "correct its price" } else { "dollar budgets do not limit it" };
            format!("its price is unknown and set to {assumed}: {advice}")
        });
        params.note(Unsupported, "model", note);
    }
    // Without this, a budget would refuse requests that have no `max_tokens`.
    if model["output_tokens_max"].is_null()
        && !model["context_tokens"].is_null()
        && catalogue.listing_of(provider, model).is_none()
    {
        model["output_tokens_max"] = model["context_tokens"].clone();
    }
    Ok(())
}

/// Returns whether someone bills for the model. A closed model at a local address is behind a proxy.
fn is_paid(provider: &Value, upstream: &str) -> bool {
    let (vendor, url, name) = (text(&provider["vendor"]), text(&provider["base_url"]), short_name(upstream));
    if is_self_hosted(&vendor) {
        return vendor == "ollama" && (name.ends_with("cloud") || url.contains("//ollama.com"));
    }
    let is_own = matches!(vendor.as_str(), "" | "openai") && is_local(&url);
    let is_free_tier = vendor == "openrouter" && name.ends_with(":free");
    !is_free_tier
        && (!is_own || CLOSED_MODELS.iter().any(|start| format!("-{name}").contains(&format!("-{start}"))))
}

fn is_local(url: &str) -> bool {
    let Some(host) = url.parse::<http::Uri>().ok().and_then(|uri| Some(uri.host()?.to_ascii_lowercase()))
    else {
        return false;
    };
    match host.trim_matches(['[', ']']).parse() {
        // The last range is the shared address space, which VPNs use.
        Ok(IpAddr::V4(ip)) => {
            ip.is_loopback()
                || ip.is_private()
                || ip.is_unspecified()
                || matches!(ip.octets(), [100, 64..128, ..])
        }
        Ok(IpAddr::V6(ip)) => ip.is_loopback() || ip.is_unique_local(),
        Err(_) => host.rsplit_once('.').is_none_or(|(_, domain)| LOCAL_DOMAINS.contains(&domain)),
    }
}

/// Returns a model's name without its maker, in the spelling that resellers share.
fn short_name(model: &str) -> String {
    model.rsplit('/').next().unwrap_or(model).to_ascii_lowercase().replace('.', "-")
}

/// Finds a paid model of the same name: at the address's vendor, else at its maker, else the most expensive.
fn namesake(catalogue: &Catalogue, url: &str, upstream: &str) -> Option<Listing> {
    let wanted = short_name(upstream);
    let rates = |it: &Listing| (it.price.output, it.price.input);
    let at = |vendor: &str| {
        let names = embedded_names(vendor).filter(|name| short_name(name) == wanted).map(|it| -> &str { it });
        let listings = names.chain([upstream]).filter_map(|name| catalogue.listing(vendor, name));
        listings.filter(|it| it.price.input != PicoUsdPerToken::FREE).max_by_key(rates)
    };
    let mut preferred =
        Vendor::at_host_of(url).map(|it| it.name).chain(["openai", "anthropic", "gemini", "xai"]);
    preferred.find_map(at).or_else(|| Vendor::all().filter_map(|it| at(it.name)).max_by_key(rates))
}

/// Fills in the price, and the token limits unless one is written.
fn copy_listing(model: &mut Value, listing: &Listing) {
    let (listing, limits) = (json!(listing), ["context_tokens", "output_tokens_max"]);
    let has_limit = limits.iter().any(|field| !model[field].is_null());
    for field in limits.into_iter().filter(|_| !has_limit).chain(["price"]) {
        set(model, field, listing.get(field).filter(|it| !it.is_null()).cloned());
    }
}

/// Sets a missing token rate to the other one, and returns a note that says so.
fn copy_token_rate(price: &mut Value) -> Option<String> {
    let pairs = [("input", "output"), ("output", "input")];
    let (missing, written) = pairs.into_iter().find(|(_, written)| !price[written].is_null())?;
    price[missing] = price[written].clone();
    Some(format!("its {missing} price is unknown and set to its {written} price: correct price.{missing}"))
}

/// Replaces the model's `base_model` with LiteLLM's, and spells it as the catalogue does.
fn set_base_model(
    catalogue: &Catalogue,
    (provider, model): (&Value, &mut Value),
    sections: &mut [&mut Section<'_>; 2],
) -> Result<(), String> {
    let vendor = text(&provider["vendor"]);
    let implied = model.as_object_mut().and_then(|fields| fields.remove("base_model")).as_ref().map(text);
    let mut base = implied.map(|name| (find_base_model(catalogue, &vendor, &name), name));
    for section in sections {
        let Some(name) = section.text("base_model", "models.base_model")?.filter(|it| !it.is_empty()) else {
            continue;
        };
        let listing = find_base_model(catalogue, &vendor, &name);
        if listing.is_none() {
            section.reject("base_model", "it is not in the model catalogue");
        }
        base = Some((listing, name));
    }
    // On one's own server, another vendor's model lends only its price. Its tokenizer would be wrong.
    let is_identity = catalogue.has_base_models()
        && !text(&model["upstream_model"]).ends_with('*')
        && !is_self_hosted(&vendor);
    match base {
        Some((Some(it), _)) if is_identity => {
            model["base_model"] = json!(format!("{}/{}", it.vendor, it.name));
        }
        Some((Some(listing), _)) => copy_listing(model, &listing),
        // The name still selects its family's rules, and a later price file may list it.
        Some((None, name)) if is_identity => model["base_model"] = json!(split_prefix(&vendor, &name).1),
        Some((None, _)) | None => {}
    }
    Ok(())
}

fn find_base_model(catalogue: &Catalogue, vendor: &str, base_model: &str) -> Option<Listing> {
    let (vendor, name) = split_prefix(vendor, base_model);
    let vendors = [vendor, "azure", "openai", "anthropic", "bedrock"];
    vendors.into_iter().find_map(|vendor| catalogue.listing(vendor, name))
}

/// Splits LiteLLM's name of a model into our vendor and the rest. `vendor` is that of a name without a prefix.
fn split_prefix<'a>(vendor: &'a str, model: &'a str) -> (&'a str, &'a str) {
    let known = |(prefix, name)| Some((vendors::of_prefix(prefix, &|_| None)?.vendor, name));
    model.split_once('/').and_then(known).unwrap_or((vendor, model))
}

fn read_prices(model: &mut Value, section: &mut Section<'_>) -> Result<(), String> {
    for (theirs, ours) in RATES {
        if let Some(picos) = section.number(theirs, 12, "models.price") {
            model["price"][ours] = json!(PicoUsdPerToken::new(picos).usd_per_million());
        }
    }
    for (theirs, ours) in UNIT_PRICES {
        if let Some(picos) = section.number(theirs, 12, "models.price") {
            model["price"][ours] = json!(UnitPrice::new(picos));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_rate_that_is_missing_beside_the_other_is_not_zero() {
        for mut price in [json!({ "input": "2" }), json!({ "output": "2" })] {
            assert!(copy_token_rate(&mut price).unwrap().contains("price is unknown"));
            assert_eq!(price, json!({ "input": "2", "output": "2" }));
        }
    }
}
