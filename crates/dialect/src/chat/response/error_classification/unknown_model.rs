//! Recognises the errors with which providers say that they do not have a model, or no longer have it.
//!
//! A message counts only from its start, because the rest of it may quote the client.

use super::UNKNOWN_FIELD_SUFFIX;
use crate::chat::response::provider_error::ProviderError;
use serde_json::Value;

/// Lower-case error codes and types.
const CODES: &[&str] = &[
    // OpenAI, and many compatible servers.
    "model_not_found",
    // Azure.
    "deploymentnotfound",
    "modeldeprecated",
    "unavailable_model",
    "unknown_model",
    // Groq.
    "model_decommissioned",
    // Mistral and Perplexity.
    "invalid_model",
    // Together.
    "model_not_available",
];

/// The starts of messages that need no further words.
const OPENINGS: &[&str] = &[
    "invalid model:",
    "unknown model:",
    "no such model",
    "no model found",
    // Bedrock.
    "access denied. this model is marked by provider as legacy",
    "invocation of model id ",
    // Moonshot.
    "not found the model ",
    // OpenRouter.
    "no endpoints found for ",
];

/// The words with which a sentence about the model begins. Its name or one other word may follow.
const SUBJECTS: &[&str] = &[
    "model ",
    "models/",
    "publisher model ",
    "that model ",
    "the model ",
    "the provided model ",
    "the requested model ",
    "this model ",
];

/// The words with which such a sentence continues.
const PREDICATES: &[&str] = &[
    "does not exist",
    "has been decommissioned",
    "has been deprecated",
    "has been removed",
    "has been retired",
    "has reached its end of life",
    "has reached the end of its life",
    "identifier is invalid",
    "is no longer ",
    "is not found",
    "not exist",
    "not found",
    "was not found",
    "was removed",
    "was retired",
];

/// With these, OpenAI gives the code of an unknown model to one that only lacks the endpoint.
const WRONG_ENDPOINT_PHRASES: [&str; 2] = ["not supported with the", "only supported in"];

/// The things besides a model that can be gone.
const STORED_OBJECTS: [&str; 6] = ["cache", "container", "conversation", "file", "response", "session"];

/// Checks whether an error is about the model itself. `status` is `None` for an error inside a successful
/// response.
#[must_use]
pub fn is_unknown_model(status: Option<u16>, error: &ProviderError) -> bool {
    let status = status.or_else(|| error.status());
    if !matches!(status, None | Some(400 | 404 | 410 | 422)) {
        return false;
    }
    let nested = nested_error(&error.message);
    let error = nested.as_ref().unwrap_or(error);
    let message = error.message.trim().to_ascii_lowercase();
    let has_code = |codes: &[&str]| {
        let own = [&error.code, &error.kind];
        own.into_iter().flatten().any(|own| codes.iter().any(|code| code.eq_ignore_ascii_case(own)))
    };
    // With this type, vLLM passes on any message that a client's `chat_template` raises.
    let is_clients = has_code(&["BadRequestError"]) || error.message.contains(UNKNOWN_FIELD_SUFFIX);
    if is_clients || WRONG_ENDPOINT_PHRASES.iter().any(|phrase| message.contains(phrase)) {
        return false;
    }
    // Anthropic's whole message is the field and its value.
    let is_only_name = message.strip_prefix("model: ").is_some_and(|name| !name.contains(' '));
    has_code(CODES)
        || says_so(&message)
        || (is_only_name && (status == Some(404) || has_code(&["not_found_error"])))
        || (status == Some(410) && !STORED_OBJECTS.iter().any(|object| message.contains(object)))
}

fn says_so(message: &str) -> bool {
    let starts_with_any = |text: &str, starts: &[&str]| starts.iter().any(|start| text.starts_with(start));
    let is_gone = |rest: &str| {
        starts_with_any(rest, PREDICATES) || starts_with_any(without_first_word(rest), PREDICATES)
    };
    starts_with_any(message, OPENINGS)
        || SUBJECTS.iter().filter_map(|subject| message.strip_prefix(subject)).any(is_gone)
        // OpenRouter.
        || without_first_word(message) == "is not a valid model id"
}

fn without_first_word(text: &str) -> &str {
    text.split_once(' ').map_or("", |(_, rest)| rest)
}

/// Reads a message that is itself JSON: Google's list of errors, or the `detail` of a Python server.
fn nested_error(message: &str) -> Option<ProviderError> {
    let value: Value = serde_json::from_str(message).ok()?;
    let texts = ["/0/error/message", "/detail", "/detail/error", "/detail/message"];
    let text = texts.into_iter().find_map(|pointer| value.pointer(pointer)?.as_str())?;
    Some(ProviderError { message: text.to_owned(), ..ProviderError::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_unknown(status: u16, body: &str) -> bool {
        is_unknown_model(Some(status), &ProviderError::from_body(body.as_bytes()))
    }

    #[test]
    fn each_vendors_words_for_an_unknown_model_are_recognised() {
        for (status, body) in [
            (404, r#"{"error":{"message":"Ask support.","code":"model_not_found"}}"#),
            (404, r#"{"error":{"code":"DeploymentNotFound","message":"The API deployment is missing."}}"#),
            (410, r#"{"error":{"message":"Gone"}}"#),
            (404, r#"{"error":{"type":"not_found_error","message":"model: claude-2.1"}}"#),
            (404, r#"[{"error":{"message":"models/gemini-pro is not found for API version v1beta"}}]"#),
            (404, r#"{"error":{"message":"This model models/a is no longer available to new users."}}"#),
            (404, r#"{"error":{"message":"Publisher Model `projects/p/models/a` was not found."}}"#),
            (404, r#"{"message":"This model version has reached the end of its life."}"#),
            (400, r#"{"message":"The provided model identifier is invalid."}"#),
            (400, r#"{"message":"Invalid model: mistral-tiny","type":"invalid_model","code":"1500"}"#),
            (400, r#"{"error":{"message":"a/b:free is not a valid model ID","code":400}}"#),
            (400, r#"{"error":{"message":"Model Not Exist"}}"#),
            (404, r#"{"error":"model 'llama3' not found"}"#),
            (404, r#"{"detail":{"error":"The model `a` does not exist"}}"#),
        ] {
            assert!(is_unknown(status, body), "{body}");
        }
    }

    #[test]
    fn a_clients_mistake_is_no_unknown_model() {
        for (status, body) in [
            (404, r#"{"error":{"message":"Previous response with id 'resp_1' not found."}}"#),
            (404, r#"{"error":{"type":"not_found_error","message":"File not found: model not found"}}"#),
            (410, r#"{"error":{"message":"The container has expired."}}"#),
            (404, r#"{"detail":"Not Found"}"#),
            (400, r#"{"error":{"message":"model: required"}}"#),
            (400, r#"{"error":{"message":"The model a has no parameter 'not found'"}}"#),
            (400, r#"{"error":{"message":"model not found: Extra inputs are not permitted"}}"#),
            (400, r#"{"error":{"message":"Model not found","type":"BadRequestError"}}"#),
            (400, r#"{"error":{"message":"'a' is not supported with the API","code":"model_not_found"}}"#),
            (500, r#"{"error":{"message":"Model not found"}}"#),
        ] {
            assert!(!is_unknown(status, body), "{body}");
        }
    }
}
