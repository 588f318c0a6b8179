//! Finds the API in which LiteLLM calls a model, from the routes that it reads in the model's name.

use super::track_used_settings::Section;
use crate::report::Verdict::Unsupported;

/// The routes of Bedrock that lead to neither Converse nor its OpenAI API.
const OTHER_BEDROCK_ROUTES: [&str; 7] =
    ["agent", "agentcore", "async_invoke", "claude_platform", "converse_like", "mantle", "openai"];
/// The routes of Bedrock that use InvokeModel.
const INVOKE_ROUTES: [&str; 6] = ["invoke", "llama", "deepseek_r1", "qwen2", "qwen3", "moonshot"];
/// The starts of the names that Vertex AI serves in their makers' own formats, or from a project's endpoints.
const OTHER_VERTEX_MODELS: [&str; 7] =
    ["mistral", "codestral", "jamba", "gemma/", "bge/", "agent_engine/", "meta/muse-"];
/// The ends of the names at Databricks that have the mode `responses` in LiteLLM's own list.
const RESPONSES_AT_DATABRICKS: &str =
    "gpt-5-3-codex gpt-5-4-pro gpt-5-5 gpt-5-5-pro gpt-6-luna gpt-6-sol gpt-6-1-sol gpt-6-2-sol";
/// The first GPT that LiteLLM calls through Bedrock's OpenAI API by default.
const FIRST_NATIVE_GPT: (u32, u32) = (5, 6);

/// A provider's API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Api {
    /// The one that the vendor and the model's rules imply.
    #[default]
    Usual,
    /// OpenAI's chat completions, even for clients of the Responses API.
    Chat,
    /// OpenAI's Responses API, for all clients.
    Responses,
}

/// What a model's name says after the provider's prefix.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Called<'a> {
    /// The provider's name for the model.
    pub(super) name: &'a str,
    pub(super) api: Api,
    /// The AWS region, if the name has one.
    pub(super) region: Option<&'a str>,
}

/// Reads a name. `wanted` is the API that other settings choose.
///
/// # Errors
/// Quorate has no such API.
pub(super) fn read<'a>(
    (prefix, vendor): (&str, &str),
    name: &'a str,
    wanted: Api,
    params: &Section<'_>,
) -> Result<Called<'a>, String> {
    let (route, rest) = name.split_once('/').unwrap_or(("", name));
    let (name, api) = match (vendor, route) {
        ("bedrock", _) => return bedrock(name, wanted, params),
        ("vertex", _) => (vertex(name)?, Api::Usual),
        ("azure", "agents") => return Err("Quorate cannot call Foundry's agents".to_owned()),
        ("perplexity", "preset") => return Err("Quorate cannot call Perplexity's presets".to_owned()),
        ("anthropic" | "gemini" | "cohere", _) => (name, Api::Usual),
        (_, "responses") => (rest, Api::Responses),
        ("openai", "chat_completions") => (rest, Api::Chat),
        ("openai" | "azure", "o_series" | "gpt5_series") | ("azure", "model_router") => (rest, wanted),
        ("perplexity", maker) if !maker.is_empty() => (name, Api::Responses),
        ("databricks", _)
            if wanted == Api::Usual && RESPONSES_AT_DATABRICKS.split(' ').any(|it| name.ends_with(it)) =>
        {
            (name, Api::Responses)
        }
        _ => (name, wanted),
    };
    if ["text-completion-openai", "azure_text"].contains(&prefix) {
        params.note(
            Unsupported,
            "model",
            "chat requests are not turned into completions: call /v1/completions",
        );
    }
    Ok(Called { name, api, region: None })
}

fn bedrock<'a>(name: &'a str, wanted: Api, params: &Section<'_>) -> Result<Called<'a>, String> {
    let (mut called, mut is_pinned) = (Called { name, ..Called::default() }, false);
    while let Some((part, rest)) = called.name.split_once('/').filter(|(part, _)| !part.starts_with("arn:")) {
        match part {
            "converse" | "nova" | "nova-2" => is_pinned = true,
            "chat_completions" => called.api = Api::Chat,
            "responses" => called.api = Api::Responses,
            _ if OTHER_BEDROCK_ROUTES.contains(&part) => {
                return Err(format!("Quorate has no API for Bedrock's route {part}/"));
            }
            _ if INVOKE_ROUTES.contains(&part) => {
                is_pinned = true;
                let note =
                    "it is called through Converse, not InvokeModel: test that the model supports that";
                params.note(Unsupported, "model", note);
            }
            _ if is_region(part) => called.region = Some(part),
            _ => break,
        }
        called.name = rest;
    }
    if called.name.contains(":imported-model/") && called.api == Api::Usual {
        return Err("an imported model needs InvokeModel, and Quorate calls Converse".to_owned());
    }
    if !is_pinned && called.api == Api::Usual && is_native_by_default(called.name) {
        called.api = if wanted == Api::Responses { wanted } else { Api::Chat };
    }
    Ok(called)
}

/// Recognises a name such as `us-gov-west-1`.
fn is_region(part: &str) -> bool {
    let (area, number) = part.rsplit_once('-').unwrap_or_default();
    number.parse::<u8>().is_ok() && area.split_once('-').is_some_and(|(continent, _)| continent.len() == 2)
}

fn is_native_by_default(name: &str) -> bool {
    let version = name.split_once("openai.gpt-").and_then(|(_, rest)| {
        let mut numbers = rest.split('-').next()?.split('.').map(|it| it.parse::<u32>().ok());
        Some((numbers.next()??, numbers.next().flatten().unwrap_or(0)))
    });
    // A wildcard has its prices only at the vendor `bedrock`.
    !name.ends_with('*') && (name.contains("xai.grok-") || version.is_some_and(|it| it >= FIRST_NATIVE_GPT))
}

fn vertex(name: &str) -> Result<&str, String> {
    let is_endpoint = name.rsplit('/').next().is_some_and(|id| id.parse::<u128>().is_ok());
    if is_endpoint || OTHER_VERTEX_MODELS.iter().any(|start| name.starts_with(start)) {
        return Err(
            "at Vertex AI, Quorate calls Gemini, Claude and the models of the OpenAI endpoint, and this \
                    one has another API"
                .to_owned(),
        );
    }
    Ok(name.trim_prefix("gemini/"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;
    use std::cell::RefCell;

    fn at_bedrock(name: &str) -> Result<Called<'_>, String> {
        let report = RefCell::default();
        bedrock(name, Api::Usual, &Section::root(&Value::Null, &report, &|_| None))
    }

    #[test]
    fn routes_and_a_region_are_taken_from_a_name_but_not_from_an_arn() {
        let arn = "arn:aws:bedrock:us-east-1:1:application-inference-profile/a1";
        let name = format!("converse/us-gov-west-1/{arn}");
        let expected = Called { name: arn, api: Api::Usual, region: Some("us-gov-west-1") };
        assert_eq!(at_bedrock(&name), Ok(expected));
        assert!(at_bedrock("agent/A/B").is_err());
    }

    #[test]
    fn only_later_models_default_to_bedrocks_openai_api() {
        for (name, api) in [
            ("us.openai.gpt-5.6-sol", Api::Chat),
            ("openai.gpt-6-luna", Api::Chat),
            ("openai.gpt-5.5", Api::Usual),
            ("openai.gpt-oss-20b-1:0", Api::Usual),
            ("converse/xai.grok-4.6", Api::Usual),
        ] {
            assert_eq!(at_bedrock(name).unwrap().api, api, "{name}");
        }
    }
}
