//! Seeded property tests of the catalogue: imported prices charge what the `genai-prices` crate does, and no
//! charge exceeds its reservation.
#![cfg(test)]

use genai_prices::{PriceRequest, Usage};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use quorate_catalog::{BillableUsage, Listing, Prices, TokenClass, UsageLimits};
use quorate_domain::{BilledUnits, HostedTool, InferenceRegion, LogTime, ServiceTier, Tokens, ToolCalls};
use quorate_prices::{PriceFile, embedded_date, embedded_listings, merge};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

const CASES_PER_MODEL: u32 = 8;

/// Each class with its field and the crate's counters that include it.
const CLASSES: [(TokenClass, &str, &[&str]); 12] = [
    (TokenClass::Input, "input", &["input_tokens"]),
    (TokenClass::CachedInput, "cached_input", &["input_tokens", "cache_read_tokens"]),
    (TokenClass::CacheWrite, "cache_write", &["input_tokens", "cache_write_tokens"]),
    (
        TokenClass::CacheWrite1h,
        "cache_write_1h",
        &["input_tokens", "cache_write_tokens", "cache_write_1h_tokens"],
    ),
    (TokenClass::AudioInput, "audio_input", &["input_tokens", "input_audio_tokens"]),
    (
        TokenClass::CachedAudioInput,
        "cached_audio_input",
        &["input_tokens", "input_audio_tokens", "cache_read_tokens", "cache_audio_read_tokens"],
    ),
    (TokenClass::ImageInput, "image_input", &["input_tokens", "input_image_tokens"]),
    (
        TokenClass::CachedImageInput,
        "cached_image_input",
        &["input_tokens", "input_image_tokens", "cache_read_tokens", "cache_image_read_tokens"],
    ),
    (TokenClass::Output, "output", &["output_tokens"]),
    (TokenClass::Reasoning, "reasoning", &["output_tokens", "output_reasoning_tokens"]),
    (TokenClass::AudioOutput, "audio_output", &["output_tokens", "output_audio_tokens"]),
    (TokenClass::ImageOutput, "image_output", &["output_tokens", "output_image_tokens"]),
];

const TIERS: [(ServiceTier, &str); 5] = [
    (ServiceTier::Ordinary, "default"),
    (ServiceTier::Batch, "batch"),
    (ServiceTier::Flex, "flex"),
    (ServiceTier::Priority, "priority"),
    (ServiceTier::Fast, "fast"),
];

/// Random numbers from which a usage is made.
#[derive(Clone, Debug)]
struct Draw {
    tokens: [u64; 12],
    calls: u32,
    units: u32,
    tier: usize,
    /// Moves the prompt to a context tier's threshold, plus this many tokens minus one.
    edge: Option<u64>,
    is_later: bool,
}

fn draws() -> impl Strategy<Value = Draw> {
    let tokens = prop::array::uniform12(prop_oneof![Just(0), 0..1_000_u64, 0..200_000_u64]);
    (tokens, 0..4_u32, 10..5_000_u32, 0..TIERS.len(), prop::option::of(0..3_u64), any::<bool>()).prop_map(
        |(tokens, calls, units, tier, edge, is_later)| Draw { tokens, calls, units, tier, edge, is_later },
    )
}

fn runner(seed: usize) -> TestRunner {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&(seed as u64).to_le_bytes());
    let config = Config {
        cases: CASES_PER_MODEL,
        max_shrink_iters: 0,
        failure_persistence: None,
        ..Config::default()
    };
    TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &bytes))
}

/// Returns two o'clock UTC, a peak hour wherever prices vary, on the table's day or that of a price change.
fn time_of(listing: &Listing, draw: &Draw) -> LogTime {
    let change = listing.price_changes.last().filter(|_| draw.is_later).map(|change| change.from);
    LogTime::from_millis(change.or(embedded_date()).unwrap().start().millis() + 2 * 60 * 60 * 1_000)
}

/// Makes token counts for the classes that `is_used` admits.
fn tokens_of(price: &Prices, draw: &Draw, is_used: impl Fn(TokenClass, &str) -> bool) -> BillableUsage {
    let thresholds = price.context_tiers.as_deref().unwrap_or_default();
    let edge = draw.edge.zip(thresholds.get(draw.calls as usize % thresholds.len().max(1)));
    let mut usage = BillableUsage::default();
    for ((class, field, _), count) in CLASSES.into_iter().zip(draw.tokens) {
        if is_used(class, field) {
            usage = usage.with(class, Tokens::new(if edge.is_some() { count % 1_000 } else { count }));
        }
    }
    let rest = edge.map_or(0, |(offset, tier)| tier.above.get() + offset - 1 - usage.prompt.get());
    usage.with(TokenClass::Input, Tokens::new(rest))
}

/// Returns what the crate charges, in nano-USD.
fn oracle(listing: &Listing, usage: &BillableUsage, tier: &str, at: LogTime) -> Result<f64, TestCaseError> {
    let mut counters = Usage::new();
    for (class, _, keys) in CLASSES {
        for key in keys {
            counters.insert(
                key.to_string(),
                counters.get(key).unwrap_or(0.0) + usage.tokens[class as usize].get() as f64,
            );
        }
    }
    for (key, count) in [
        ("web_searches", usage.tool_calls.of(HostedTool::WebSearch)),
        ("storage_searches", usage.tool_calls.of(HostedTool::FileSearch)),
        ("input_characters", usage.units.characters),
        ("audio_seconds", usage.units.seconds),
        ("input_audio_seconds", usage.units.seconds),
    ] {
        counters.insert(key.to_owned(), count.into());
    }
    let routed = listing.name.rsplit_once(':').filter(|_| listing.vendor.as_str() == "huggingface");
    let host = routed.map(|(_, host)| format!("huggingface_{host}")).unwrap_or_default();
    let provider = match listing.vendor.as_str() {
        "huggingface" => &host,
        "gemini" | "vertex" => "google",
        "bedrock" => "aws",
        "moonshot" => "moonshotai",
        "xai" => "x-ai",
        same => same,
    };
    let calculate = |name: &str| {
        let request = PriceRequest::new(name, &counters)
            .with_provider_id(provider)
            .with_timestamp(UNIX_EPOCH + Duration::from_millis(at.millis()))
            .with_price_context(if tier == "batch" { "processing" } else { "service_tier" }, tier);
        genai_prices::calculate(&request)
    };
    // The table also has snapshots that the crate knows only by their undated name.
    let undated = listing.name.find("-202").or(listing.name.rfind('@')).map(|end| &listing.name[..end]);
    let name = routed.map_or(listing.name.as_str(), |(name, _)| name);
    let price = calculate(name).or_else(|error| undated.map_or(Err(error), calculate));
    price.map(|price| price.total_price * 1e9).map_err(|error| TestCaseError::fail(error.to_string()))
}

fn check_against_oracle(listing: &Listing, draw: &Draw) -> Result<(), TestCaseError> {
    let at = time_of(listing, draw);
    let mut price = *listing.price_at(at);
    price.regions.endpoint = None;
    let is_shared =
        |field: &str| !listing.other_sources.values().any(|paths| paths.contains(&format!("price.{field}")));
    price.context_tiers = price.context_tiers.filter(|_| is_shared("context_tiers"));
    price.per_request = price.per_request.filter(|_| is_shared("per_request"));
    let (tier, name) = TIERS[draw.tier];
    let has_tier = price.service_tiers.stated(tier).is_some() && is_shared(&format!("service_tiers.{name}"));
    let (tier, name) = if has_tier { (tier, name) } else { TIERS[0] };
    let mut usage = tokens_of(&price, draw, |class, field| {
        // The table charges text tokens of a model without a text rate at its media rate; the crate charges nothing.
        let is_stand_in = |media: [Option<_>; 2]| media.contains(&price.stated(class));
        let is_text = matches!(class, TokenClass::Input | TokenClass::CachedInput | TokenClass::Output);
        let is_media_only = (class == TokenClass::Output
            && is_stand_in([price.audio_output, price.image_output]))
            || (class == TokenClass::Input && is_stand_in([price.audio_input, price.image_input]));
        price.stated(class).is_some()
            && is_shared(field)
            && !is_media_only
            && (is_text || tier == ServiceTier::Ordinary)
    });
    usage.service_tier = tier;
    for (tool, fee, field) in [
        (HostedTool::WebSearch, price.per_call.web_search, "per_call.web_search"),
        (HostedTool::FileSearch, price.per_call.file_search, "per_call.file_search"),
    ] {
        usage.tool_calls =
            usage.tool_calls.plus(tool, fee.filter(|_| is_shared(field)).map_or(0, |_| draw.calls));
    }
    // As with audio tokens, the crate has no rates of service tiers for the seconds in a chat.
    let has_seconds = is_shared("per_second") && (price.is_by_units_only() || tier == ServiceTier::Ordinary);
    usage.units.seconds = price.per_second.filter(|_| has_seconds).map_or(0, |_| draw.units);
    usage.units.characters =
        price.per_character.filter(|_| is_shared("per_character")).map_or(0, |_| draw.units);

    let (ours, theirs) = (price.cost(&usage).money.get() as f64, oracle(listing, &usage, name, at)?);
    // Each rate is rounded up to a pico-USD, and the sum to a nano-USD.
    let count = usage.tokens.iter().map(|tokens| tokens.get()).sum::<u64>() + u64::from(draw.units);
    let rounding = 1.001 + count as f64 / 1_000.0;
    prop_assert!(ours >= theirs - 0.001, "{ours} is below {theirs} for {usage:?}");
    // A service tier has one multiplier here, the highest of its rates' ratios. Some have no published rate for long
    // prompts: the crate then charges that of short ones, and the table multiplies the context tier's.
    let is_long = price.context_tiers.iter().any(|tiers| tiers.iter().any(|tier| usage.prompt > tier.above));
    let slack = if tier == ServiceTier::Ordinary {
        0.0
    } else if is_long {
        theirs * 1.02
    } else {
        theirs * 0.02
    };
    prop_assert!(
        listing.cheaper_source.is_some() || ours <= theirs + rounding + slack,
        "{ours} is above {theirs} for {usage:?}"
    );
    Ok(())
}

/// Returns the crate's own data. The embedded table comes from newer data than the crate has.
fn data_of_the_crate() -> Value {
    let arguments = ["metadata", "--format-version", "1", "--offline", "--filter-platform", "host-tuple"];
    let metadata = Command::new(env!("CARGO")).args(arguments).output().unwrap();
    let metadata: Value = serde_json::from_slice(&metadata.stdout).unwrap();
    let package = metadata["packages"].as_array().unwrap().iter().find(|it| it["name"] == "genai-prices");
    let data =
        Path::new(package.unwrap()["manifest_path"].as_str().unwrap()).with_file_name("data/prices.json");
    serde_json::from_slice(&std::fs::read(data).unwrap()).unwrap()
}

fn generate(genai: &Value, litellm: &Value) -> PriceFile {
    let date = embedded_date().unwrap();
    PriceFile::parse(&merge(genai, litellm, date, &[]).unwrap().table, date).unwrap()
}

#[test]
fn random_usage_costs_what_genai_prices_says() {
    let (table, mut checked, mut failures) = (generate(&data_of_the_crate(), &Value::Null), 0, Vec::new());
    for (seed, listing) in
        table.listings().filter(|it| it.source.as_deref() == Some("genai-prices")).enumerate()
    {
        let result = runner(seed).run(&draws(), |draw| check_against_oracle(listing, &draw));
        checked += 1;
        failures.extend(result.err().map(|error| format!("{}/{}: {error}", listing.vendor, listing.name)));
    }
    assert!(failures.is_empty(), "{} models differ:\n{}", failures.len(), failures.join("\n"));
    assert!(checked >= 1_500, "only {checked} models were compared");
}

#[test]
fn the_higher_price_wins_where_the_sources_disagree() {
    let data = data_of_the_crate();
    let providers = data.get("providers").unwrap_or(&data).as_array().unwrap().iter();
    let genai: Value = providers.filter(|it| it["id"] == "anthropic").cloned().collect();
    let alone = generate(&genai, &Value::Null);
    assert!(alone.listings().any(|it| it.price.context_tiers.is_some()));
    let rates = |listing: &Listing, halves: [u64; 2]| {
        let price = listing.price_at(embedded_date().unwrap().start());
        [price.input.get() * halves[0] / 2, price.output.get() * halves[1] / 2]
    };
    // An operator's own price gets these percentages for long prompts.
    let surcharges = |listing: &Listing| {
        let price = listing.price_at(embedded_date().unwrap().start());
        let tier = *price.context_tiers?.first()?;
        Some([100 * tier.input.get() / price.input.get(), 100 * tier.output.get() / price.output.get()])
    };
    // LiteLLM has half or twice the rate of input, and of output.
    for halves in [[1, 1], [1, 4], [4, 1], [4, 4]] {
        let entry = |listing: &Listing| {
            let [input, output] = rates(listing, halves).map(|picos| picos as f64 / 1e12);
            let entry = json!({ "litellm_provider": "anthropic", "mode": "chat",
                "input_cost_per_token": input, "output_cost_per_token": output });
            (listing.name.clone(), entry)
        };
        let table = generate(&genai, &alone.listings().map(entry).collect());
        for (seed, (own, merged)) in alone.listings().zip(table.listings()).enumerate() {
            assert_eq!(rates(merged, [2, 2]), rates(own, halves.map(|it| it.max(2))), "{}", own.name);
            assert_eq!(surcharges(merged), surcharges(own), "{} with {halves:?}", own.name);
            let result = runner(seed).run(&draws(), |draw| {
                let at = time_of(own, &Draw { is_later: false, ..draw });
                let price = own.price_at(at);
                let usage = tokens_of(price, &draw, |class, _| price.stated(class).is_some());
                let ours = merged.price_at(at).cost(&usage).money.get() as f64;
                prop_assert!(ours >= oracle(own, &usage, "default", at)? - 0.001, "{usage:?}");
                Ok(())
            });
            result.unwrap_or_else(|error| panic!("{} with {halves:?}: {error}", own.name));
        }
    }
}

#[test]
fn no_charge_exceeds_its_reservation_even_at_the_edge_of_a_tier() {
    let mut with_tiers = 0;
    for (seed, listing) in embedded_listings().enumerate() {
        with_tiers += usize::from(listing.price.context_tiers.is_some());
        let result = runner(seed).run(&(draws(), 0..3_u64), |(draw, spare)| {
            let price = listing.price_at(time_of(&listing, &draw));
            let count = draw.units;
            let usage = BillableUsage {
                service_tier: TIERS[draw.tier].0,
                region: if price.regions.us.is_some() {
                    InferenceRegion::Us
                } else {
                    InferenceRegion::Global
                },
                tool_calls: ToolCalls::NONE.plus(HostedTool::WebSearch, draw.calls),
                units: BilledUnits {
                    images: draw.calls,
                    seconds: count,
                    characters: count,
                    searches: draw.calls,
                },
                ..tokens_of(price, &draw, |_, _| true)
            };
            let of = |class: TokenClass| usage.tokens[class as usize];
            let outputs = TokenClass::ALL.into_iter().filter(|class| class.is_output());
            let limits = UsageLimits {
                // The bound of a prompt may lie beyond a threshold that the prompt itself does not pass.
                prompt: usage.prompt.saturating_add(Tokens::new(spare)),
                audio_prompt: of(TokenClass::AudioInput).saturating_add(of(TokenClass::CachedAudioInput)),
                output: outputs.map(of).fold(Tokens::ZERO, Tokens::saturating_add),
                audio_output: of(TokenClass::AudioOutput) > Tokens::ZERO,
                image_output: of(TokenClass::ImageOutput) > Tokens::ZERO,
                cache_write_1h: of(TokenClass::CacheWrite1h) > Tokens::ZERO,
                service_tier: usage.service_tier,
                region: None,
                tool_calls: usage.tool_calls,
                units: usage.units,
            };
            prop_assert!(price.cost(&usage).money <= price.bound(&limits).money, "{usage:?}");
            Ok(())
        });
        result.unwrap_or_else(|error| panic!("{}/{}: {error}", listing.vendor, listing.name));
    }
    assert!(with_tiers >= 100, "only {with_tiers} models have context tiers");
}
