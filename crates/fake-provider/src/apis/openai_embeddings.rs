//! OpenAI's `/v1/embeddings`. Each vector depends only on the seed and its input.

use crate::{prompt_inspection, seeded_text};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};

/// The default vector length. It is short, because the vectors carry no meaning.
const DIMENSIONS: u64 = 8;

/// The fields of an embeddings request that the fake provider reads.
#[derive(Debug, Deserialize)]
pub(crate) struct EmbeddingsRequest {
    pub(crate) model: String,
    input: Value,
    #[serde(default)]
    encoding_format: Encoding,
    dimensions: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Encoding {
    #[default]
    Float,
    Base64,
}

impl EmbeddingsRequest {
    /// Returns the texts to embed.
    pub(crate) fn texts(&self) -> Vec<String> {
        prompt_inspection::texts(&self.input)
    }

    /// Counts the tokens of all inputs. In an input of token ids, each id counts as one.
    pub(crate) fn prompt_tokens(&self) -> u64 {
        tokens(&self.input)
    }

    /// Returns the response body.
    pub(crate) fn response(&self, seed: u64) -> Value {
        let vectors: Vec<Value> = (0..)
            .zip(inputs(&self.input))
            .map(|(index, input)| {
                let vector = vector(seed, &input.to_string(), self.dimensions.unwrap_or(DIMENSIONS));
                let embedding = match self.encoding_format {
                    Encoding::Float => json!(vector),
                    Encoding::Base64 => {
                        json!(
                            STANDARD.encode(vector.iter().flat_map(|x| x.to_le_bytes()).collect::<Vec<_>>())
                        )
                    }
                };
                json!({"object": "embedding", "index": index as u64, "embedding": embedding})
            })
            .collect();
        let tokens = self.prompt_tokens();
        let usage = json!({"prompt_tokens": tokens, "total_tokens": tokens});
        json!({"object": "list", "model": self.model, "data": vectors, "usage": usage})
    }
}

fn tokens(input: &Value) -> u64 {
    match input {
        Value::String(text) => prompt_inspection::tokens(text),
        Value::Array(parts) => parts.iter().map(tokens).sum(),
        Value::Number(_) => 1,
        Value::Null | Value::Bool(_) | Value::Object(_) => 0,
    }
}

/// Splits `input` into single inputs. Each is a text or an array of token ids.
fn inputs(input: &Value) -> Vec<&Value> {
    let several = input.as_array().filter(|parts| !parts.first().is_some_and(Value::is_number));
    several.map_or_else(|| vec![input], |parts| parts.iter().collect())
}

fn vector(seed: u64, input: &str, dimensions: u64) -> Vec<f32> {
    let seed = input.bytes().fold(seed, |seed, byte| seeded_text::draw(seed, u64::from(byte)));
    let byte = |position| u8::try_from(seeded_text::draw(seed, position) >> 56).unwrap_or_default();
    (0..dimensions).map(|position| (f32::from(byte(position)) - 127.5) / 128.0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(input: &Value) -> Value {
        let request = json!({"model": "m", "input": input});
        serde_json::from_value::<EmbeddingsRequest>(request).expect("a request").response(1)
    }

    #[test]
    fn every_input_gets_a_vector_of_its_own() {
        let response = response(&json!(["abcd", "efgh", "abcd"]));
        assert_eq!(response["data"].as_array().map(Vec::len), Some(3));
        assert_eq!(response["data"][0]["embedding"], response["data"][2]["embedding"]);
        assert_ne!(response["data"][0]["embedding"], response["data"][1]["embedding"]);
        assert_eq!(response["usage"]["total_tokens"], 3);
    }

    #[test]
    fn an_input_of_tokens_is_one_input() {
        assert_eq!(response(&json!([1, 2, 3]))["usage"]["prompt_tokens"], 3);
        assert_eq!(response(&json!([1, 2, 3]))["data"].as_array().map(Vec::len), Some(1));
    }
}
