//! Tests a provider's address and credentials by asking for its list of models, which costs nothing.
//!
//! A test affects neither the provider's health nor the connections that requests use.

use super::provider_connections::Providers;
use crate::admission::Probe;
use crate::node_context::NodeContext;
use futures_util::future::try_join_all;
use quorate_catalog::internal::ProviderProxy;
use quorate_catalog::{Dialect, ProviderSpec, Text};
use quorate_dialect::Vendor;
use quorate_domain::{Name, Span};
use quorate_gateway_admin::{ListedModel, ProviderTest};
use quorate_upstream::{AttemptError, Provider, ResponseKind, UpstreamResponse};
use serde_json::Value;
use std::collections::BTreeMap;
use std::error::Error;

const TIMEOUT_S: u64 = 10;
const LIST_BYTES_MAX: usize = 4 << 20;
const ERROR_BYTES_MAX: usize = 64 << 10;
const NO_LIST: &str = "This API has no list of models, so only a paid request can test it.";
const NO_CREDENTIAL: &str =
    "This provider takes each caller's own credential, so only a request can test it.";
const CHECK_URL: &str = "Check the base URL, which often ends in /v1.";

/// The vendors that may list their models for any credential.
const PUBLIC_LISTS: [&str; 11] = [
    "deepinfra",
    "huggingface",
    "llama-cpp",
    "novita",
    "nvidia",
    "ollama",
    "openrouter",
    "ovhcloud",
    "requesty",
    "sambanova",
    "vercel",
];

/// The places where servers state a context window. The served size comes before the trained one.
const CONTEXT_FIELDS: [&str; 8] = [
    "/max_model_len",
    "/meta/n_ctx",
    "/context_length",
    "/context_window",
    "/max_context_length",
    "/max_input_tokens",
    "/inputTokenLimit",
    "/meta/n_ctx_train",
];

/// Tests every credential of a provider, and returns the first failure or the models of the first credential.
pub(crate) async fn run(
    node: &NodeContext,
    providers: &Providers,
    spec: &ProviderSpec,
    proxy: Option<&ProviderProxy>,
) -> ProviderTest {
    let provider = match providers.prepare_uncached(spec, proxy) {
        Ok(provider) => provider,
        Err(error) => return failure(None, sentence(&*error)),
    };
    let Some(path) = list_path(spec).filter(|_| !spec.forward_credential) else {
        let message = if spec.forward_credential { NO_CREDENTIAL } else { NO_LIST };
        return ProviderTest { message: message.to_owned(), ..ProviderTest::default() };
    };
    let start = node.now();
    let probe = Probe::get(path.into(), start.plus(Span::from_millis(TIMEOUT_S * 1_000)));
    let probes = (0..provider.credentials().len()).map(|credential| Probe { credential, ..probe.clone() });
    let calls: Vec<_> = probes.map(|probe| send(&provider, spec, probe)).collect();
    // A prepared provider has at least one credential.
    let result = match try_join_all(calls).await.map(|mut responses| responses.swap_remove(0)) {
        Ok(response) => read_list(response, spec).await,
        Err(failure) => failure,
    };
    ProviderTest { latency_ms: node.now().since(start).as_millis().try_into().ok(), ..result }
}

/// Returns a provider's own list of models, or else the reason why there is none.
pub(super) async fn list_models(
    node: &NodeContext,
    provider: &Provider,
    spec: &ProviderSpec,
) -> Result<Vec<ListedModel>, String> {
    let path = list_path(spec).ok_or(NO_LIST)?;
    let probe = Probe::get(path.into(), node.now().plus(Span::from_millis(TIMEOUT_S * 1_000)));
    let response = send(provider, spec, probe).await.map_err(|failure| failure.message)?;
    let list = read_list(response, spec).await;
    if list.ok == Some(false) { Err(list.message) } else { Ok(list.models) }
}

fn vendor_name(spec: &ProviderSpec) -> &str {
    spec.vendor.as_ref().map_or("", Name::as_str)
}

fn list_path(spec: &ProviderSpec) -> Option<&'static str> {
    match spec.dialect {
        _ if vendor_name(spec).starts_with("vertex") => None,
        Dialect::OpenAi => Some("models"),
        Dialect::Anthropic => Some("models?limit=1000"),
        Dialect::Gemini => Some("models?pageSize=1000"),
        Dialect::Cohere => Some("../v1/models?page_size=1000"),
        Dialect::Bedrock => None,
    }
}

/// Returns whether a missing list is more likely the vendor's design than a wrong base URL.
fn may_lack_list(spec: &ProviderSpec) -> bool {
    matches!(vendor_name(spec), "cloudflare" | "databricks" | "snowflake")
        || Vendor::named(vendor_name(spec)).is_some_and(|vendor| vendor.address == spec.base_url.as_str())
}

/// Returns a successful response, or else the result of the test.
async fn send(
    provider: &Provider,
    spec: &ProviderSpec,
    probe: Probe,
) -> Result<UpstreamResponse, ProviderTest> {
    let credential = match provider.credentials().len() {
        _ if spec.credentials().next().is_none() && spec.auth.is_none() => {
            "a request without a credential".to_owned()
        }
        1 => "the credential".to_owned(),
        _ => format!("credential {}", provider.credential_label(probe.credential)),
    };
    let response = probe.send(provider).await.map_err(|error| no_response(None, &error))?;
    if response.status.is_success() {
        return Ok(response);
    }
    let (status, kind) = (response.status.as_u16(), response.read_error(ERROR_BYTES_MAX).await.reply);
    let message = match status {
        402 => "The account at the provider has no funds (status 402).".to_owned(),
        _ if kind == ResponseKind::CredentialsRefused => {
            format!("The provider rejected {credential} (status {status}).")
        }
        404 | 405 if may_lack_list(spec) => {
            return Err(ProviderTest { ok: None, ..failure(Some(status), NO_LIST.to_owned()) });
        }
        300..=399 => format!("The server redirects to another address (status {status}). {CHECK_URL}"),
        404 | 405 => format!("The server has no list of models there (status {status}). {CHECK_URL}"),
        429 => "The provider's rate limit or quota is used up (status 429).".to_owned(),
        500.. => format!("The provider is failing or still starting (status {status})."),
        _ => format!("The provider rejected the request (status {status}). Check the credential and vendor."),
    };
    Err(failure(Some(status), message))
}

async fn read_list(response: UpstreamResponse, spec: &ProviderSpec) -> ProviderTest {
    let status = Some(response.status.as_u16());
    let models = match response.body.read_to_end(LIST_BYTES_MAX).await.map(|body| parse(&body, spec.dialect))
    {
        Ok(Some(models)) => models,
        Ok(None) => return failure(status, format!("The response is not a list of models. {CHECK_URL}")),
        Err(error) => return no_response(status, &error),
    };
    let plural = if models.len() == 1 { "" } else { "s" };
    let mut message = format!("The provider responded and lists {} model{plural}.", models.len());
    let is_unchecked = PUBLIC_LISTS.contains(&vendor_name(spec)) && spec.credentials().next().is_some();
    if is_unchecked {
        message += " This vendor may not check the credential until the first request.";
    }
    if vendor_name(spec).starts_with("azure") {
        message += " A model works only if you have deployed it under that name.";
    }
    ProviderTest { ok: (!is_unchecked).then_some(true), message, status, latency_ms: None, models }
}

/// Reads any dialect's list, without the names that a model could not have.
fn parse(body: &[u8], dialect: Dialect) -> Option<Vec<ListedModel>> {
    let body: Value = serde_json::from_slice(body).ok()?;
    // Ollama's list is null until it has a model.
    let list = body.get("data").or(body.get("models")).unwrap_or(&body);
    let items = list.as_array().map(Vec::as_slice).or((body["object"] == "list").then_some(&[][..]))?;
    let model = |item: &Value| {
        let id = item["id"].as_str().or(item["name"].as_str())?;
        let id = id.strip_prefix("models/").filter(|_| dialect == Dialect::Gemini).unwrap_or(id);
        let context =
            CONTEXT_FIELDS.iter().find_map(|field| item.pointer(field)?.as_u64().filter(|it| *it > 0));
        Some((String::from(Text::parse(id).ok()?), context))
    };
    let models: BTreeMap<_, _> = items.iter().filter_map(model).collect();
    Some(models.into_iter().map(|(id, context_tokens)| ListedModel { id, context_tokens }).collect())
}

fn failure(status: Option<u16>, message: String) -> ProviderTest {
    ProviderTest { ok: Some(false), message, status, ..ProviderTest::default() }
}

fn no_response(status: Option<u16>, error: &AttemptError) -> ProviderTest {
    if matches!(error, AttemptError::OutOfTime { .. }) {
        return failure(status, format!("The provider did not respond within {TIMEOUT_S} seconds."));
    }
    failure(status, sentence(error))
}

/// Formats an error with its root cause.
fn sentence(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let root =
        std::iter::successors(error.source(), |cause| (*cause).source()).last().map(ToString::to_string);
    if let Some(root) = root.filter(|root| !text.contains(root)) {
        text = format!("{text}: {root}");
    }
    text.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    text + "."
}
