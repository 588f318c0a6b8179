//! The clouds' embedding APIs: Vertex AI's `:predict`, and Bedrock's `/invoke` for Titan and Cohere.

use crate::apis::openai_embeddings::EmbeddingsRequest;
use crate::http_reply::{self, Reply};
use crate::prompt_inspection;
use hyper::StatusCode;
use serde_json::{Value, json};

/// The format of a cloud's embedding request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Embedder {
    Vertex,
    Titan,
    Cohere,
}

impl Embedder {
    /// Returns the format and the model that a path names.
    pub(crate) fn parse_path(path: &str) -> Option<(Self, String)> {
        if let Some(call) = path.strip_prefix("/v1/models/") {
            return Some((Self::Vertex, call.strip_suffix(":predict")?.to_owned()));
        }
        let model = path.strip_circumfix("/v1/model/", "/invoke")?.replace("%3A", ":");
        Some((if model.contains("titan") { Self::Titan } else { Self::Cohere }, model))
    }

    /// Converts a request to OpenAI's format.
    pub(crate) fn request(self, model: &str, json: &Value) -> Result<EmbeddingsRequest, serde_json::Error> {
        let (input, dimensions) = match self {
            Self::Vertex => (&json["instances"], &json["parameters"]["outputDimensionality"]),
            Self::Titan => (&json["inputText"], &json["dimensions"]),
            Self::Cohere => (&json["texts"], &json["output_dimension"]),
        };
        serde_json::from_value(
            json!({"model": model, "input": prompt_inspection::texts(input), "dimensions": dimensions}),
        )
    }

    /// Converts a response from OpenAI's format.
    pub(crate) fn reply(self, request: &EmbeddingsRequest, response: &Value) -> Reply {
        let vectors: Vec<_> =
            response["data"].as_array().into_iter().flatten().map(|each| &each["embedding"]).collect();
        let tokens = request.prompt_tokens();
        let body = match self {
            Self::Vertex => {
                let predictions: Vec<_> = vectors.into_iter().zip(request.texts()).map(prediction).collect();
                return http_reply::json(StatusCode::OK, &json!({"predictions": predictions}));
            }
            Self::Titan => json!({"embedding": vectors.first(), "inputTextTokenCount": tokens}),
            Self::Cohere => json!({"embeddings": {"float": vectors}}),
        };
        let reply = http_reply::json(StatusCode::OK, &body);
        http_reply::with_header(reply, "x-amzn-bedrock-input-token-count", &tokens.to_string())
    }
}

fn prediction((values, text): (&Value, String)) -> Value {
    json!({"embeddings": {"values": values, "statistics": {"token_count": prompt_inspection::tokens(&text)}}})
}
