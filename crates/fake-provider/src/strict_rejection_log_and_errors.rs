//! Strict mode's rejections: the log that tests read, and each vendor's error response.

use crate::apis::{bedrock, gemini};
use crate::http_reply::{self, Reply};
use crate::strict::{Api, Rejection, Vendor};
use hyper::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};

/// A rejected request, as `GET /_rejections` lists it.
#[derive(Debug, Serialize)]
pub(crate) struct Rejected {
    #[serde(flatten)]
    pub(crate) rejection: Rejection,
    pub(crate) api: Api,
    pub(crate) vendor: Vendor,
    pub(crate) model: String,
    pub(crate) request: Value,
}

impl Rejected {
    /// Returns a 400 in the vendor's error shape. The header `x-fake-rule` names the rule.
    pub(crate) fn response(&self) -> Reply {
        let Rejection { rule, message, code, .. } = &self.rejection;
        let invalid = |body: Value| http_reply::json(StatusCode::BAD_REQUEST, &body);
        let kind = "invalid_request_error";
        let response = match (self.api, self.vendor) {
            (Api::Messages, _) => {
                invalid(json!({"type": "error", "error": {"type": kind, "message": message}}))
            }
            (Api::Gemini, _) | (_, Vendor::Gemini | Vendor::Vertex) => gemini::bad_request(message),
            (Api::Converse, _) | (Api::Embeddings, Vendor::Bedrock) => bedrock::bad_request(message),
            (Api::Cohere, _) | (_, Vendor::Cohere) => invalid(json!({"id": "x", "message": message})),
            (_, Vendor::Mistral) => invalid(
                json!({"object": "error", "message": message, "type": kind, "param": null, "code": null}),
            ),
            (_, Vendor::Xai) => {
                invalid(json!({"code": "Client specified an invalid argument", "error": message}))
            }
            (_, Vendor::OpenRouter) => {
                let error =
                    json!({"message": "Provider returned error", "code": 400, "metadata": {"raw": message}});
                invalid(json!({"error": error}))
            }
            _ => invalid(json!({"error": {"message": message, "type": kind, "param": null, "code": code}})),
        };
        http_reply::with_header(response, "x-fake-rule", rule)
    }
}
