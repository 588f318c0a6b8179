//! Takes the fields `guardrails`, `prompt` and `prompt_id` out of a body, and puts the prompt's messages in.
//!
//! The gateway claims each field only while the cluster has an object of that kind. Until then providers get it.

use super::render_prompt::{PromptReference, render};
use crate::error::{ContentError, RequestError, excerpt};
use crate::guardrails::requested_in_header;
use crate::node_context::NodeContext;
use crate::request::attribution::X_END_USER;
use crate::request::{Directives, Endpoint, Exchange, X_SESSION};
use http::HeaderMap;
use quorate_cache::Key;
use quorate_dialect::content::RequestEditor;
use quorate_dialect::wire::{InvalidRequest, JsonBody};
use quorate_dialect::{ClientApi, Operation};
use serde_json::Value;

/// The prefix of the prompts that OpenAI stores.
const PROVIDERS_PROMPT: &str = "pmpt_";

/// Reads a request's directives, and updates its body.
///
/// # Errors
/// A field is malformed, or the prompt cannot be rendered within `bytes_max`.
pub(crate) fn read(
    node: &NodeContext,
    endpoint: &Endpoint,
    exchange: &mut Exchange,
    (headers, body): (&HeaderMap, &mut JsonBody),
    bytes_max: usize,
) -> Result<Option<Box<Directives>>, RequestError> {
    let (has_guardrails, has_prompts) = {
        let catalog = node.catalog();
        (!catalog.guardrails().is_empty(), !catalog.prompts().is_empty())
    };
    let requested = requested_in_header(headers);
    if !has_guardrails && !has_prompts && requested.is_empty() {
        return Ok(None);
    }
    let mut directives = Box::new(Directives { requested, ..Directives::default() });
    let names: &[_] = match (has_guardrails, has_prompts) {
        (_, false) => &["guardrails"],
        (false, true) => &["prompt", "prompt_id"],
        (true, true) => &["guardrails", "prompt", "prompt_id"],
    };
    let Some(mut editor) = RequestEditor::for_fields_in(body, names) else {
        return Ok(Some(directives));
    };
    if let Some(names) = has_guardrails.then(|| editor.take("guardrails")).flatten() {
        directives.requested.extend(guardrail_names(&names)?);
    }
    if has_prompts && endpoint.operation == Operation::Chat {
        insert_prompt(node, (endpoint.api, headers), exchange, &mut editor, bytes_max)?;
    }
    if let Some(edited) = editor.edited() {
        directives.original_body = Some(std::mem::replace(body, JsonBody::new(edited)).bytes().clone());
    }
    Ok(Some(directives))
}

/// Reads one name, or a list of them. LiteLLM's clients may give each as the key of an object.
fn guardrail_names(field: &str) -> Result<Vec<String>, InvalidRequest> {
    let names = |item: &Value| match (item.as_str(), item.as_object()) {
        (Some(name), _) => Some(vec![name.to_owned()]),
        (_, object) => Some(object?.keys().cloned().collect()),
    };
    let read = || {
        let value: Value = serde_json::from_str(field).ok()?;
        let items = value.as_array().map_or(std::slice::from_ref(&value), Vec::as_slice);
        Some(items.iter().map(names).collect::<Option<Vec<_>>>()?.concat())
    };
    read().ok_or(InvalidRequest::WrongType { field: "guardrails", expected: "a list of guardrail names" })
}

fn insert_prompt(
    node: &NodeContext,
    (api, headers): (ClientApi, &HeaderMap),
    exchange: &mut Exchange,
    editor: &mut RequestEditor<'_>,
    bytes_max: usize,
) -> Result<(), RequestError> {
    // Other strings are the provider's. A template's bare name is refused below, or it would be skipped silently.
    let names_template = |field: &str| node.catalog().prompts().contains_key(field.trim_matches('"'));
    let (reference, is_litellms) = match PromptReference::take_litellm_fields(editor)? {
        Some(reference) => (reference, true),
        None => match editor.get("prompt").filter(|field| field.starts_with('{') || names_template(field)) {
            Some(field) => (PromptReference::read(field)?, false),
            None => return Ok(()),
        },
    };
    let found = node.catalog().prompts().get(reference.id.trim()).cloned();
    let Some(prompt) = found else {
        let is_providers = api == ClientApi::Responses && reference.id.starts_with(PROVIDERS_PROMPT);
        return if is_providers && !is_litellms {
            Ok(())
        } else {
            Err(ContentError::UnknownPrompt(excerpt(&reference.id)).into())
        };
    };
    let (name, selector) = (&prompt.spec.name, reference.selector()?);
    // A session or an end user stays with one version of a trial.
    let sticky =
        [X_SESSION, X_END_USER].into_iter().find_map(|name| Some(headers.get(name)?.as_bytes().to_vec()));
    let user = |field| serde_json::from_str::<String>(editor.get(field)?).ok().map(String::into_bytes);
    let seed = sticky.or_else(|| ["safety_identifier", "user"].into_iter().find_map(user)).or_else(|| {
        let metadata: Value = serde_json::from_str(editor.get("metadata")?).ok()?;
        Some(metadata["user_id"].as_str()?.into())
    });
    let seed =
        seed.unwrap_or_else(|| [node.replica.boot().get(), exchange.number].map(u64::to_le_bytes).concat());
    let draw = Key::of([name.as_str().as_bytes(), &seed]).short();
    let unknown =
        || ContentError::UnknownPromptVersion(name.clone(), excerpt(selector.as_deref().unwrap_or_default()));
    let (number, version) = prompt.spec.select(selector.as_deref(), draw).ok_or_else(unknown)?;
    exchange.notes().prompt = Some((name.clone(), number));
    let messages = render(version, &reference, bytes_max)?;
    editor.take("prompt");
    editor.prepend(api, &messages);
    // Gemini's API has the model in the URL.
    if let Some(model) = version.model.as_ref().filter(|_| api != ClientApi::Gemini) {
        if is_litellms {
            // In LiteLLM, the template's model replaces the client's.
            editor.take("model");
        }
        editor.set_default_model(model.as_str());
    }
    Ok(())
}
