//! Vendors' URL forms, which strict mode serves beside the provider's own `/v1` paths.

use crate::strict::{Api, Vendor};

/// The operation, vendor and model that a request's path names.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    /// The provider's own path for the same operation.
    pub(crate) path: String,
    /// `None` for an operation that has no rules, such as counting tokens.
    pub(crate) api: Option<Api>,
    pub(crate) vendor: Option<Vendor>,
    pub(crate) model: Option<String>,
}

/// The end of a path, with its API and the vendor that it implies.
const OPERATIONS: [(&str, Option<Api>, Option<Vendor>); 7] = [
    ("/chat/completions", Some(Api::Chat), None),
    ("/responses", Some(Api::Responses), None),
    ("/embeddings", Some(Api::Embeddings), None),
    ("/messages", Some(Api::Messages), None),
    ("/messages/count_tokens", None, None),
    ("/chat", Some(Api::Cohere), None),
    ("/embed", Some(Api::Embeddings), Some(Vendor::Cohere)),
];

impl Endpoint {
    /// Parses the path of a POST request, after any prefix. Only Azure takes its key in the header `api-key`.
    pub(crate) fn parse(path: &str, has_api_key_header: bool) -> Option<Self> {
        if let Some((model, method)) =
            path.rsplit_once("/models/").and_then(|(_, call)| call.rsplit_once(':'))
        {
            return Self::of_google(model, method, path.contains("/publishers/"));
        }
        if let Some((_, call)) = path.split_once("/model/") {
            let (model, method) = call.rsplit_once('/')?;
            let api = if method == "invoke" { Api::Embeddings } else { Api::Converse };
            let model = Some(model.replace("%3A", ":"));
            return Some(Self {
                path: format!("/v1/model/{call}"),
                api: Some(api),
                vendor: Some(Vendor::Bedrock),
                model,
            });
        }
        let (operation, api, vendor) =
            *OPERATIONS.iter().find(|(operation, ..)| path.ends_with(operation))?;
        let deployment = path.split_once("/deployments/").and_then(|(_, rest)| rest.split('/').next());
        let is_azure = deployment.is_some() || has_api_key_header || path.ends_with("/openai/responses");
        let by_url = if is_azure {
            Some(Vendor::Azure)
        } else {
            path.starts_with("/api/v1/").then_some(Vendor::OpenRouter)
        };
        let vendor = vendor.or(by_url.filter(|_| api != Some(Api::Messages)));
        Some(Self { path: format!("/v1{operation}"), api, vendor, model: deployment.map(str::to_owned) })
    }

    fn of_google(model: &str, method: &str, is_vertex: bool) -> Option<Self> {
        let own = format!("/v1/models/{model}:{method}");
        let (path, api, vendor) = match method {
            "rawPredict" if model == "count-tokens" => {
                return Some(Self {
                    path: "/v1/messages/count_tokens".into(),
                    api: None,
                    vendor: None,
                    model: None,
                });
            }
            "rawPredict" | "streamRawPredict" => ("/v1/messages".into(), Some(Api::Messages), Vendor::Vertex),
            "predict" => (own, Some(Api::Embeddings), Vendor::Vertex),
            "batchEmbedContents" => (own, Some(Api::Embeddings), Vendor::Gemini),
            "generateContent" | "streamGenerateContent" => (own, Some(Api::Gemini), Vendor::Gemini),
            "countTokens" => (own, None, Vendor::Gemini),
            _ => return None,
        };
        let vendor = Some(if is_vertex { Vendor::Vertex } else { vendor });
        Some(Self { path, api, vendor, model: Some(model.replace("%40", "@")) })
    }
}
