//! `quorate model`.

use crate::output::{Column, Output};
use crate::support::crud_subcommands::{FieldMap, Fields};
use crate::support::parameter_flags::ParameterFlags;
use crate::support::readable_values::show_settings;
use clap::Args;
use quorate_domain::Name;
use quorate_input::number::count;
use serde_json::{Map, Value, json};

const WRITTEN: &str = "written by the operator";

/// The fields of a model. Prices are in US dollars per million tokens, as providers publish them.
#[derive(Args)]
pub(crate) struct ModelFields {
    /// The provider that serves the model.
    #[arg(long)]
    provider: Option<Name>,
    /// The provider's name for the model.
    ///
    /// The default is the part of the name after the first slash.
    #[arg(long)]
    upstream_model: Option<String>,
    /// The vendor's name of the model behind a local name, such as gpt-4o for a deployment at Azure.
    ///
    /// The model gets its prices, limits and request rules from it. Write VENDOR/NAME for another vendor's entry.
    #[arg(long)]
    base_model: Option<String>,
    /// Dollars per million prompt tokens.
    #[arg(long)]
    input_price: Option<String>,
    /// Dollars per million prompt tokens found in the provider's cache.
    ///
    /// The default is the input price.
    #[arg(long, help_heading = "Other prices")]
    cached_input_price: Option<String>,
    /// Dollars per million prompt tokens written into the provider's cache.
    ///
    /// The default is the input price.
    #[arg(long, help_heading = "Other prices")]
    cache_write_price: Option<String>,
    /// Dollars per million output tokens.
    #[arg(long)]
    output_price: Option<String>,
    /// Dollars per million reasoning tokens.
    ///
    /// The default is the output price.
    #[arg(long, help_heading = "Other prices")]
    reasoning_price: Option<String>,
    /// Dollars per million audio tokens in the prompt.
    ///
    /// The default is the input price.
    #[arg(long, help_heading = "Other prices")]
    audio_input_price: Option<String>,
    /// Dollars per million audio tokens found in the provider's cache.
    ///
    /// The default is the audio input price.
    #[arg(long, help_heading = "Other prices")]
    cached_audio_input_price: Option<String>,
    /// Dollars per million audio output tokens.
    ///
    /// The default is the output price.
    #[arg(long, help_heading = "Other prices")]
    audio_output_price: Option<String>,
    /// The context window: the most tokens of prompt and output together.
    #[arg(long, value_parser = count)]
    context_tokens: Option<u64>,
    /// The most output tokens in a response.
    #[arg(long, value_parser = count)]
    output_tokens_max: Option<u64>,
    /// Tokens the provider bills for every request beyond its text.
    #[arg(long, value_parser = count, help_heading = "Token counting")]
    overhead_per_request: Option<u64>,
    /// Tokens the provider bills for every message beyond its text.
    #[arg(long, value_parser = count, help_heading = "Token counting")]
    overhead_per_message: Option<u64>,
    /// The tokenizer for counting prompts.
    ///
    /// The default is the model catalogue's, if any.
    #[arg(long, value_parser = ["o200k_base", "cl100k_base", "-"], help_heading = "Token counting")]
    tokenizer: Option<String>,
    /// The request parameter that carries the output limit.
    #[arg(long, value_parser = ["max_tokens", "max_completion_tokens"], help_heading = "Capabilities")]
    output_limit_parameter: Option<String>,
    /// The most tokens that an image in a prompt can cost.
    ///
    /// Without it, a request with an image reserves the context window.
    #[arg(long, value_parser = count, help_heading = "Token counting")]
    image_tokens_max: Option<u64>,
    /// The most tokens that an audio clip in a prompt can cost.
    ///
    /// Without it, a request with audio reserves the context window.
    #[arg(long, value_parser = count, help_heading = "Token counting")]
    audio_tokens_max: Option<u64>,
    /// The most tokens that a file in a prompt can cost.
    ///
    /// Without it, a request with a file reserves the context window.
    #[arg(long, value_parser = count, help_heading = "Token counting")]
    file_tokens_max: Option<u64>,
    /// A capability of the model besides text.
    ///
    /// This option can be repeated. By default, the model has all of them.
    #[arg(long, value_parser = ["tools", "images", "audio", "files", "json_schema", "none", "-"], help_heading = "Capabilities")]
    takes: Vec<String>,
    /// The model's region, by a name that you choose.
    ///
    /// Keys and requests can require it.
    #[arg(long, help_heading = "Capabilities")]
    region: Option<String>,
    /// Whether the provider retains no request data.
    ///
    /// Keys and requests can require it.
    #[arg(long, help_heading = "Capabilities")]
    zero_retention: Option<bool>,
    /// Overrides of the model's request rules, as JSON such as '{"forced_tool":false}'.
    ///
    /// The keys are those of `docs/configuration.md#modelsrequest_rules`. A null removes one key, and `-`
    /// removes all.
    #[arg(long, value_parser = request_rules, help_heading = "Capabilities")]
    request_rules: Option<Value>,
    /// Pause the model after more than this many failures in a minute, such as 3,30s.
    #[arg(long, value_name = "FAILURES,PAUSE", value_parser = |it: &str| table(it, &["failures_max", "pause_ms"]))]
    cooldown: Option<Value>,
    /// For a wildcard model, the prices and context window of names that the catalogue lacks, such as 3,15,128k.
    #[arg(long, value_name = "INPUT,OUTPUT,CONTEXT", help_heading = "Other prices")]
    #[arg(value_parser = |it: &str| table(it, &["input", "output", "context_tokens"]))]
    unlisted: Option<Value>,
    #[command(flatten)]
    parameters: ParameterFlags,
}

/// Pairs comma-separated values with the names of their fields. The cluster reads their units.
fn table(text: &str, fields: &[&str]) -> Result<Value, String> {
    match text.split(',').map(str::trim) {
        _ if text == "-" => Ok(json!("-")),
        values if values.clone().count() == fields.len() => Ok(fields.iter().copied().zip(values).collect()),
        _ => Err(format!("write {} values with commas between them", fields.len())),
    }
}

fn request_rules(text: &str) -> Result<Value, String> {
    if text == "-" {
        return Ok(json!("-"));
    }
    serde_json::from_str::<quorate_domain::RequestRules>(text).map_err(|error| error.to_string())?;
    // The text keeps its nulls, each of which removes one rule.
    serde_json::from_str(text).map_err(|error| error.to_string())
}

/// Converts the values of `--takes`. `none` alone is an empty list, and `-` alone removes the setting.
fn takes(given: &[String]) -> Option<Value> {
    match given {
        [] => None,
        [one] if one == "-" => Some(json!("-")),
        [one] if one == "none" => Some(json!([])),
        given => Some(json!(given)),
    }
}

/// The fields whose source `model show` lists.
const NUMBERS: [&str; 5] = ["price", "context_tokens", "output_tokens_max", "media_tokens_max", "tokenizer"];

/// Adds a row with its source for each value at or below a path.
fn add_rows(rows: &mut Vec<Value>, path: &str, value: &Value, completed: &Value) {
    match (completed[path].get("source"), value) {
        (source, Value::Array(tiers)) if !tiers.is_empty() => {
            let source = source.cloned().unwrap_or_else(|| WRITTEN.into());
            for (index, tier) in tiers.iter().enumerate() {
                rows.push(json!({ "field": format!("{path}[{index}]"), "value": tier, "source": source }));
            }
        }
        (Some(source), _) => rows.push(json!({ "field": path, "value": value, "source": source })),
        (None, Value::Object(fields)) => {
            fields
                .iter()
                .for_each(|(name, value)| add_rows(rows, &format!("{path}.{name}"), value, completed));
        }
        (None, Value::Null) => {}
        (None, _) if *value == 0 => {}
        (None, _) => rows.push(json!({ "field": path, "value": value, "source": WRITTEN })),
    }
}

/// Returns a model's row in `model list`: unit prices are added, and replace token rates that are both 0.
fn list_row(model: &Value) -> Value {
    let unit_price = |unit: &str| {
        let price = model["price"][format!("per_{unit}")].as_str()?;
        Some(format!("${price}/{unit}"))
    };
    let prices: Vec<_> =
        ["image", "second", "character", "search"].into_iter().filter_map(unit_price).collect();
    let mut row = model.clone();
    if !prices.is_empty() {
        row["unit_price"] = json!(prices);
        if model["price"]["input"] == "0" && model["price"]["output"] == "0" {
            row["price"] = Value::Null;
        }
    }
    row
}

impl Fields for ModelFields {
    const PATH: &'static str = "/models";
    const KIND: &'static str = "model";
    const COLUMNS: &'static [Column] = &[
        ("NAME", "/name"),
        ("PROVIDER", "/provider"),
        ("UPSTREAM", "/upstream_model"),
        ("INPUT $/M", "/price/input"),
        ("OUTPUT $/M", "/price/output"),
        ("CONTEXT", "/context_tokens"),
        ("UNIT PRICE", "/unit_price"),
    ];

    fn given(&self) -> FieldMap {
        let price = FieldMap::default()
            .with("input", self.input_price.clone())
            .with("cached_input", self.cached_input_price.clone())
            .with("cache_write", self.cache_write_price.clone())
            .with("output", self.output_price.clone())
            .with("reasoning", self.reasoning_price.clone())
            .with("audio_input", self.audio_input_price.clone())
            .with("cached_audio_input", self.cached_audio_input_price.clone())
            .with("audio_output", self.audio_output_price.clone());
        let overhead = FieldMap::default()
            .with("per_request", self.overhead_per_request)
            .with("per_message", self.overhead_per_message);
        let media = FieldMap::default()
            .with("image", self.image_tokens_max)
            .with("audio", self.audio_tokens_max)
            .with("file", self.file_tokens_max);
        FieldMap::default()
            .with("provider", self.provider.as_ref().map(ToString::to_string))
            .with("upstream_model", self.upstream_model.clone())
            .with("base_model", self.base_model.clone())
            .nested("price", price)
            .with("context_tokens", self.context_tokens)
            .with("output_tokens_max", self.output_tokens_max)
            .nested("prompt_overhead", overhead)
            .with("tokenizer", self.tokenizer.clone())
            .with("output_limit_parameter", self.output_limit_parameter.clone())
            .nested("media_tokens_max", media)
            .with("takes", takes(&self.takes))
            .with("region", self.region.clone())
            .with("zero_retention", self.zero_retention)
            .with("request_rules", self.request_rules.clone())
            .with("cooldown", self.cooldown.clone())
            .with("unlisted", self.unlisted.clone())
            .nested("parameters", self.parameters.given())
    }

    fn list(models: &Value, output: &Output) {
        if !output.is_table() {
            return output.list(models, Self::COLUMNS);
        }
        let rows: Vec<_> = models["items"].as_array().into_iter().flatten().map(list_row).collect();
        output.list(&json!({ "items": rows }), Self::COLUMNS);
    }

    fn show(model: &Value, output: &Output) {
        if !output.is_table() {
            return output.show(model);
        }
        let mut fields = model.as_object().cloned().unwrap_or_default();
        fields.retain(|name, value| {
            name != "completed" && !NUMBERS.contains(&name.as_str()) && *value != false
        });
        let mut rows = Vec::new();
        for name in NUMBERS {
            add_rows(&mut rows, name, &model[name], &model["completed"]);
        }
        show_settings(&fields.into(), output);
        output.sentence("\nToken prices are in dollars per million.", model);
        output.rows(&rows.into(), &[("FIELD", "/field"), ("VALUE", "/value"), ("SOURCE", "/source")]);
    }

    fn complete(name: &Name, parts: &mut Map<String, Value>) {
        let name = name.as_str();
        let upstream = name.split_once('/').map_or(name, |(_, rest)| rest);
        parts.entry("upstream_model").or_insert_with(|| Value::String(upstream.to_owned()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_with_a_unit_price_is_not_listed_as_free() {
        let image = list_row(&json!({ "price": { "input": "0", "output": "0", "per_image": "0.04" } }));
        assert_eq!(image, json!({ "price": null, "unit_price": ["$0.04/image"] }));
        let both = json!({ "input": "2", "output": "0", "per_search": "0.002" });
        let row = list_row(&json!({ "price": both }));
        assert_eq!(row, json!({ "price": both, "unit_price": ["$0.002/search"] }));
        let free = json!({ "price": { "input": "0", "output": "0" } });
        assert_eq!(list_row(&free), free);
    }
}
