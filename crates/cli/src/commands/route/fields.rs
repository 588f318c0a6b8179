//! The flags that set a route's fields.

use super::learning_flags::LearningFlags;
use crate::commands::cache_purge_and_route_cache_flags::CacheFlags;
use crate::output::{Column, cell};
use crate::support::crud_subcommands::{FieldMap, Fields, listed};
use crate::support::parameter_flags::ParameterFlags;
use crate::support::readable_values::drop_switches_that_are_off;
use clap::{Args, ValueEnum};
use quorate_domain::{Name, NameError};
use serde_json::{Value, json};

/// The fields of a route.
#[derive(Args)]
pub(crate) struct RouteFields {
    /// A target model, as MODEL or MODEL=WEIGHT.
    ///
    /// This option can be repeated. Later targets are fallbacks.
    ///
    /// Conditions restrict a target to matching requests. Append them with commas: tag:TAG,
    /// header:NAME=VALUE, field:PATH=VALUE. A request needs one of the tags, and one of the values given for
    /// each header and field. Append priority:NUMBER to put the target into a priority group.
    ///
    /// Example: azure/gpt-4o=3,tag:prod,header:x-plan=gold,header:x-plan=platinum
    #[arg(long, value_parser = target)]
    target: Vec<Value>,
    /// A model for prompts up to a difficulty from 0 to 100, as MODEL=DIFFICULTY.
    ///
    /// It comes before the other targets, and takes conditions as --target does. This option can be repeated.
    #[arg(long, value_parser = easy_target, help_heading = "Special targets")]
    easy_target: Vec<Value>,
    /// The load balancing strategy, which picks the first target.
    #[arg(long, value_enum, ignore_case = true)]
    strategy: Option<Strategy>,
    /// A fallback model for prompts that are too long for a target.
    ///
    /// This option can be repeated.
    #[arg(long, help_heading = "Special targets")]
    context_fallback: Vec<Name>,
    /// A fallback model for prompts that a provider's content policy forbids.
    ///
    /// This option can be repeated.
    #[arg(long, help_heading = "Special targets")]
    policy_fallback: Vec<Name>,
    /// A cheaper fallback model for requests whose budget does not cover a full response.
    ///
    /// This option can be repeated.
    #[arg(long, help_heading = "Special targets")]
    budget_fallback: Vec<Name>,
    /// Also serve every model name that starts with this route's name and has no route of its own.
    #[arg(long)]
    prefix: Option<bool>,
    /// Hedge: also try the next target if the first has not responded after this many milliseconds.
    #[arg(long, help_heading = "Special targets")]
    hedge_ms: Option<u64>,
    /// Shadow traffic: copy a percentage of requests to a model and discard its responses, MODEL=PERCENT.
    #[arg(long, value_parser = weighted, help_heading = "Special targets")]
    shadow: Option<(Name, u32)>,
    /// Add prompt cache marks to requests that have none.
    ///
    /// This is for models that cache only marked content.
    #[arg(long)]
    auto_cache_marks: Option<bool>,
    /// Record the bodies of requests and responses, except those that ask for zero retention.
    #[arg(long)]
    record_bodies: Option<bool>,
    /// A guardrail for all requests to the route.
    ///
    /// This option can be repeated. The given guardrails replace the list, and `-` clears it. See
    /// `docs/guardrails.md`.
    #[arg(long)]
    guardrail: Vec<String>,
    /// The retries within each priority group, from 0 to 10.
    #[arg(long)]
    retries: Option<String>,
    /// Also move to the next priority group after errors such as a provider's 400 or 404.
    #[arg(long)]
    fall_back_on_any_error: Option<bool>,
    #[command(flatten)]
    parameters: ParameterFlags,
    #[command(flatten)]
    cache: CacheFlags,
    #[command(flatten)]
    learning: LearningFlags,
}

#[derive(Clone, Copy, ValueEnum)]
enum Strategy {
    /// The first in the list.
    Ordered,
    /// Random, in proportion to the weights.
    Weighted,
    /// The faster of two random targets.
    LeastLatency,
    /// The one with the fewest requests in flight.
    LeastBusy,
    /// The cheapest for the request.
    Cheapest,
    /// The same for all requests of a session, an end user or a conversation.
    Consistent,
    /// The cheapest with which the route keeps --quality-min.
    Learned,
}

fn target(text: &str) -> Result<Value, String> {
    let mut parts = text.split(',');
    let (model, weight) = weighted(parts.next().unwrap_or_default())?;
    parts.try_fold(json!({ "model": model, "weight": weight }), with_condition)
}

fn easy_target(text: &str) -> Result<Value, String> {
    let mut parts = text.split(',');
    let (model, most) = up_to_difficulty(parts.next().unwrap_or_default())?;
    parts.try_fold(json!({ "model": model, "difficulty_max": most }), with_condition)
}

/// Adds a condition to a target. The cluster validates its name and value.
fn with_condition(mut target: Value, condition: &str) -> Result<Value, String> {
    let (kind, rest) = condition.split_once(':').unwrap_or_default();
    let (values, value) = match (kind, rest.split_once('=')) {
        ("priority", None) => {
            target["priority"] =
                rest.parse::<u8>().map_err(|_| "a priority is a whole number up to 255")?.into();
            return Ok(target);
        }
        ("tag", None) => (&mut target["tags"], rest),
        ("header", Some((name, value))) => (&mut target["headers"][name.to_ascii_lowercase()], value),
        ("field", Some((path, value))) => (&mut target["fields"][path], value),
        _ => return Err(format!("{condition:?} is not tag:TAG, header:NAME=VALUE or field:PATH=VALUE")),
    };
    match values.as_array_mut() {
        Some(values) => values.push(value.into()),
        None => *values = json!([value]),
    }
    Ok(target)
}

fn weighted(text: &str) -> Result<(Name, u32), String> {
    // `PROVIDER/*` is the wildcard model `PROVIDER/`.
    let text = &text.replace("/*", "/");
    let (model, weight) = text.split_once('=').unwrap_or((text, "1"));
    let weight = weight.parse().map_err(|_| format!("{weight:?} is not a weight: write a whole number"))?;
    Ok((Name::parse(model).map_err(|error| error.to_string())?, weight))
}

fn up_to_difficulty(text: &str) -> Result<(Name, u8), String> {
    let (model, difficulty) = text.rsplit_once('=').ok_or("write MODEL=DIFFICULTY")?;
    let difficulty = difficulty.parse::<u8>().ok().filter(|most| *most <= 100);
    let difficulty = difficulty.ok_or("a difficulty is a whole number between 0 and 100")?;
    Ok((Name::parse(model).map_err(|error| error.to_string())?, difficulty))
}

/// Describes a target, as in `azure/gpt-4o (weight 3; tags prod)`.
fn describe_target(target: &Value) -> String {
    let fields = target.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), cell(value)));
    let details: Vec<_> = fields
        .filter(|(name, text)| !matches!((*name, text.as_str()), ("model", _) | ("weight", "1") | (_, "-")))
        .map(|(name, text)| format!("{name} {text}"))
        .collect();
    let model = cell(&target["model"]);
    if details.is_empty() { model } else { format!("{model} ({})", details.join("; ")) }
}

fn names(given: &[Name]) -> Option<Vec<String>> {
    (!given.is_empty()).then(|| given.iter().map(ToString::to_string).collect())
}

impl Fields for RouteFields {
    const PATH: &'static str = "/routes";
    const KIND: &'static str = "route";
    const COLUMNS: &'static [Column] =
        &[("NAME", "/name"), ("STRATEGY", "/strategy"), ("TARGETS", "/targets")];

    fn parse_name(text: &str) -> Result<Name, NameError> {
        Name::parse_route(text)
    }

    fn reword(route: &mut Value) {
        drop_switches_that_are_off(route);
        route["targets"] = route["targets"].as_array().into_iter().flatten().map(describe_target).collect();
    }

    fn given(&self) -> FieldMap {
        let targets: Vec<Value> = self.easy_target.iter().chain(&self.target).cloned().collect();
        let strategy = self.strategy.map(|strategy| match strategy {
            Strategy::Ordered => "ordered",
            Strategy::Weighted => "weighted",
            Strategy::LeastLatency => "least_latency",
            Strategy::LeastBusy => "least_busy",
            Strategy::Cheapest => "cheapest",
            Strategy::Consistent => "consistent",
            Strategy::Learned => "learned",
        });
        let shadow = |(model, percent): &(Name, u32)| json!({ "model": model, "percent": percent });
        let shadow = self.shadow.as_ref().map(shadow);
        let fallbacks = FieldMap::default()
            .with("context_window", names(&self.context_fallback))
            .with("content_policy", names(&self.policy_fallback))
            .with("budget", names(&self.budget_fallback));
        self.learning
            .given()
            .with("strategy", strategy)
            .with("targets", (!targets.is_empty()).then_some(targets))
            .with("prefix", self.prefix)
            .with("hedge_ms", self.hedge_ms)
            .with("shadow", shadow)
            .with("auto_cache_marks", self.auto_cache_marks)
            .with("record_bodies", self.record_bodies)
            .with("guardrails", listed(&self.guardrail))
            .with("cache", self.cache.given())
            .with("retries", self.retries.clone())
            .with("fall_back_on_any_error", self.fall_back_on_any_error)
            .nested("parameters", self.parameters.given())
            .nested("fallbacks", fallbacks)
    }
}
