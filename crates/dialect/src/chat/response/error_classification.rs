//! Classifies provider errors: context window exceeded, content policy violated, or account rejected.
//!
//! Few providers have codes for these, so most are recognised by their message.

pub(crate) mod unknown_model;

use super::provider_error::ProviderError;
use std::time::Duration;

/// The reason for a rejection that may not apply to another model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectionReason {
    /// The prompt and the output exceed the model's context window.
    ContextWindow,
    /// The provider's content policy forbids the request.
    ContentPolicy,
}

/// OpenAI's code for an exceeded context window, on which its clients shorten a conversation.
pub(crate) const CONTEXT_LENGTH_EXCEEDED: &str = "context_length_exceeded";

const CONTEXT_WINDOW_CODES: [&str; 4] = [
    CONTEXT_LENGTH_EXCEEDED,
    "exceed_context_size_error",
    "model_max_prompt_tokens_exceeded",
    "too_many_prompt_tokens",
];

/// Lower-case message fragments of providers that have no code for an exceeded context window.
const CONTEXT_WINDOW_PHRASES: &[&str] = &[
    "maximum context length",
    "exceeds the context window",
    "context window exceeds",
    "prompt is too long",
    "prompt too long",
    "exceed context limit",
    "maximum prompt length",
    "longer than the model's context",
    "exceeds the available context size",
    "exceeds the maximum number of tokens allowed",
    "exceeds the maximum allowed input length",
    "exceeded model token limit",
    "reduce the length of the messages",
    "input is too long for requested model",
    "number of tokens in the prompt cannot exceed",
    // Bedrock. Its rate limit says "too many tokens" too.
    "number of input tokens exceeds",
    "input tokens exceeded:",
    "too many input tokens",
    // Cohere and AI21.
    "too many tokens: size limit exceeded",
    "prompt has too many tokens",
    // Perplexity.
    "total length of all messages is too long",
    "tokens, which exceeds the max limit of",
    // Z.ai and DashScope.
    "prompt exceeds max length",
    "range of input length should be",
    // OpenAI.
    "input tokens exceed the configured limit",
    // Together, TGI, vLLM, LM Studio and Ollama.
    "`inputs` tokens + `max_new_tokens` must be",
    "longer than the maximum model length",
    "greater than the context length",
    "exceeds the context length",
    "maximum context limit",
];

const CONTENT_POLICY_CODES: [&str; 3] = ["content_filter", "content_policy_violation", "invalid_prompt"];

const CONTENT_POLICY_PHRASES: [&str; 4] =
    ["content management policy", "content filtering policy", "violating our usage policy", "content policy"];

/// Lower-case message fragments with which Claude and Gemini reject the signature of earlier reasoning.
const INVALID_SIGNATURE_PHRASES: [&str; 5] = [
    "blocks in the latest assistant message cannot be modified",
    "invalid `signature` in `thinking` block",
    "invalid `data` in `redacted_thinking` block",
    "corrupted thought signature",
    "thought signature is not valid",
];

/// Error codes and types for an account that is out of credit or at its spend limit.
const UNPAID_CODES: [&str; 12] = [
    // OpenAI.
    "insufficient_quota",
    "billing_not_active",
    "billing_hard_limit_reached",
    "credit_balance_exhausted",
    "organization_spend_limit_exceeded",
    "project_spend_limit_exceeded",
    "organization_usage_limit_exceeded",
    // Anthropic.
    "billing_error",
    // Groq.
    "blocked_api_access",
    // DashScope.
    "Arrearage",
    // Moonshot.
    "exceeded_current_quota_error",
    // A LiteLLM proxy.
    "budget_exceeded",
];

/// Lower-case messages for an unpaid account: a prefix, and a later fragment of the first sentence.
///
/// The prefix is required because the rest of a message may quote the client.
const UNPAID_MESSAGES: [(&str, &str); 7] = [
    // Anthropic.
    ("your credit balance is too low", ""),
    ("you have reached your ", "api usage limits"),
    // Google.
    ("your project has exceeded its ", "spending cap"),
    ("your billing account has exceeded its ", "spending cap"),
    ("your prepayment credits are depleted", ""),
    // xAI.
    ("your team ", "has either used all available credits or reached its monthly spending limit"),
    // Fireworks.
    ("account ", "is suspended, possibly due to reaching the monthly spending limit"),
];

/// Error codes and types for a key that the provider does not know.
const BAD_KEY_CODES: [&str; 5] =
    ["API_KEY_INVALID", "InvalidApiKey", "invalid_api_key", "invalid_authentication_error", "wrong_api_key"];

/// The lower-case sentences of the messages for such a key, at xAI, Google and others.
const BAD_KEY_SENTENCES: [&str; 10] = [
    "api key expired",
    "api key not found",
    "api key not valid",
    "incorrect api key provided",
    "invalid api key",
    "invalid api token",
    "please pass a valid api key",
    "please renew the api key",
    "you can obtain an api key from https://console.x.ai",
    "you can obtain an api key from the console",
];

/// The end of Anthropic's message for an unknown field. It starts with the field's name, which the client chose.
const UNKNOWN_FIELD_SUFFIX: &str = "Extra inputs are not permitted";

/// Checks whether a message is about a bad key and nothing else. One that quotes the client has other words too.
fn is_bad_key_message(message: &str) -> bool {
    let is_masked_key = |word: &str| word.contains("**") && !word.contains(' ');
    message.trim().trim_end_matches('.').to_ascii_lowercase().split(". ").all(|sentence| {
        let without_key = sentence.split_once(": ").filter(|(_, key)| is_masked_key(key));
        BAD_KEY_SENTENCES.contains(&without_key.map_or(sentence, |(words, _)| words))
    })
}

impl ProviderError {
    /// Checks whether the provider rejects the gateway's key or account rather than the request, whatever
    /// the status.
    #[must_use]
    pub fn is_account_error(&self) -> bool {
        let sentence = self.message.split(". ").next().unwrap_or_default().to_ascii_lowercase();
        let matches_message = |(start, rest): &(&str, &str)| {
            sentence.strip_prefix(start).is_some_and(|text| text.contains(rest))
        };
        // With this type, vLLM passes on any message that a client's `chat_template` raises.
        let trusts_message = self.kind.as_deref() != Some("BadRequestError");
        let is_unpaid =
            UNPAID_MESSAGES.iter().any(matches_message) && !self.message.contains(UNKNOWN_FIELD_SUFFIX);
        let codes = [&self.code, &self.kind];
        codes
            .into_iter()
            .flatten()
            .any(|code| UNPAID_CODES.contains(&&**code) || BAD_KEY_CODES.contains(&&**code))
            || (trusts_message && (is_unpaid || is_bad_key_message(&self.message)))
    }

    /// Checks whether the provider rejects a signature of earlier reasoning, which only it can verify.
    #[must_use]
    pub fn is_invalid_signature(&self) -> bool {
        let message = self.message.to_ascii_lowercase();
        INVALID_SIGNATURE_PHRASES.iter().any(|phrase| message.contains(phrase))
    }

    /// Returns the message. If the context window was exceeded and it lacks the `wording` of the client's API, it
    /// gets `subject` and `wording` in front.
    pub(crate) fn message_for_overflow(&self, subject: &str, wording: &str) -> String {
        if self.rejection_reason() != Some(RejectionReason::ContextWindow) || self.message.contains(wording) {
            return self.message.clone();
        }
        format!("{subject}{wording}: {}", self.message)
    }

    /// Returns the reason for the rejection, if another model might accept the request.
    #[must_use]
    pub fn rejection_reason(&self) -> Option<RejectionReason> {
        let message = self.message.to_ascii_lowercase();
        let matches_any = |codes: &[&str], phrases: &[&str]| {
            let has_code =
                [&self.code, &self.kind].into_iter().flatten().any(|code| codes.contains(&&**code));
            has_code || phrases.iter().any(|phrase| message.contains(phrase))
        };
        if matches_any(&CONTEXT_WINDOW_CODES, CONTEXT_WINDOW_PHRASES) {
            return Some(RejectionReason::ContextWindow);
        }
        matches_any(&CONTENT_POLICY_CODES, &CONTENT_POLICY_PHRASES).then_some(RejectionReason::ContentPolicy)
    }
}

/// Details from an error body that other providers give in the status and headers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ErrorHints {
    /// The time to wait before retrying.
    pub retry_after: Option<Duration>,
    /// Whether the provider rejects the gateway's credentials or account rather than the request.
    pub refuses_us: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat::response::read_usage_and_error::read_response;

    fn reason_of(error: &str) -> Option<RejectionReason> {
        read_response(format!(r#"{{"error":{error}}}"#).as_bytes()).error.unwrap().rejection_reason()
    }

    #[test]
    fn detects_context_window_errors_by_code_or_message() {
        for error in [
            r#"{"message":"too much","type":"invalid_request_error","code":"context_length_exceeded"}"#,
            r#"{"message":"prompt is too long: 213462 tokens > 200000 maximum","type":"invalid_request_error"}"#,
            r#"{"message":"input length and `max_tokens` exceed context limit: 178959 + 64000 > 200000"}"#,
            r#"{"message":"The input token count (1196265) exceeds the maximum number of tokens allowed (1048575).","code":400}"#,
            r#"{"message":"This model's maximum context length is 4096 tokens. However, you requested 8203 tokens.","code":400}"#,
            r#"{"message":"This model's maximum prompt length is 131072 but the request contains 537812 tokens."}"#,
            r#"{"message":"too many tokens: total number of tokens in the prompt cannot exceed 4081 - received 4292."}"#,
            r#""The input (9 tokens) is longer than the model's context length (8 tokens).""#,
        ] {
            assert_eq!(reason_of(error), Some(RejectionReason::ContextWindow), "{error}");
        }
    }

    #[test]
    fn detects_content_policy_errors_by_code_or_message() {
        for error in [
            r#"{"message":"The response was filtered due to the prompt triggering Azure OpenAI's content management policy.","code":"content_filter"}"#,
            r#"{"message":"Output blocked by content filtering policy","type":"invalid_request_error"}"#,
            r#"{"message":"no","code":"content_policy_violation"}"#,
        ] {
            assert_eq!(reason_of(error), Some(RejectionReason::ContentPolicy), "{error}");
        }
    }

    #[test]
    fn detects_unpaid_accounts_by_code_or_message_prefix() {
        let is_account_error = |error: &str| {
            read_response(format!(r#"{{"error":{error}}}"#).as_bytes()).error.unwrap().is_account_error()
        };
        for error in [
            r#"{"message":"You exceeded your current quota.","type":"insufficient_quota","code":"insufficient_quota"}"#,
            r#"{"message":"Your account is not active.","type":"billing_not_active","code":"billing_not_active"}"#,
            r#"{"type":"invalid_request_error","message":"Your credit balance is too low to access the Anthropic API."}"#,
        ] {
            assert!(is_account_error(error), "{error}");
        }
        for error in [
            r#"{"message":"Rate limit reached for requests","code":"rate_limit_exceeded"}"#,
            r#"{"message":"Invalid API key.","type":"BadRequestError","code":400}"#,
            r#"{"message":"Your credit balance is too low","type":"BadRequestError","code":400}"#,
            r#"{"message":"Invalid value: 'Your credit balance is too low'","type":"invalid_request_error"}"#,
        ] {
            assert!(!is_account_error(error), "a client could get the credentials disabled: {error}");
        }
    }

    #[test]
    fn spend_limit_is_an_account_error_at_every_vendor() {
        use crate::api_and_operation_enums::dialect::Dialect::{Anthropic, Bedrock, Cohere, Gemini, OpenAi};
        for (dialect, body) in [
            (
                Anthropic,
                r#"{"error":{"message":"You have reached your specified API usage limits. You will regain access soon."}}"#,
            ),
            (
                Anthropic,
                r#"{"error":{"message":"You have reached your specified workspace API usage limits."}}"#,
            ),
            (Bedrock, r#"{"message":"You have reached your specified API usage limits."}"#),
            (
                Gemini,
                r#"{"error":{"status":"RESOURCE_EXHAUSTED","message":"Your project has exceeded its monthly spending cap."}}"#,
            ),
            (OpenAi, r#"{"error":{"message":"Blocked.","code":"blocked_api_access"}}"#),
            (OpenAi, r#"{"error":{"message":"Access denied.","code":"Arrearage"}}"#),
            (OpenAi, r#"{"error":{"message":"Limit reached.","code":"project_spend_limit_exceeded"}}"#),
            (
                OpenAi,
                r#"{"error":"Your team 1 has either used all available credits or reached its monthly spending limit."}"#,
            ),
            (
                OpenAi,
                r#"{"error":{"message":"Account a is suspended, possibly due to reaching the monthly spending limit."}}"#,
            ),
        ] {
            assert!(dialect.error_hints(body.as_bytes()).refuses_us, "{body}");
        }
        let quoted =
            br#"{"error":{"message":"Invalid value: 'You have reached your specified API usage limits'"}}"#;
        assert!(
            [OpenAi, Anthropic, Gemini, Bedrock, Cohere]
                .iter()
                .all(|dialect| !dialect.error_hints(quoted).refuses_us)
        );
    }

    #[test]
    fn a_bad_key_is_recognised_only_in_the_providers_own_words() {
        let is_account_error = |message: &str| ProviderError::of_stream(message).is_account_error();
        for message in [
            "Incorrect API key provided: xa***9z. You can obtain an API key from https://console.x.ai.",
            "API key not valid. Please pass a valid API key.",
            "API key expired. Please renew the API key.",
            "Invalid API Key",
        ] {
            assert!(is_account_error(message), "{message}");
            for quoted in [
                format!("Unknown role: {message}"),
                format!("{message}: unknown"),
                format!("{message} is no model"),
            ] {
                assert!(!is_account_error(&quoted), "{quoted}");
            }
        }
        assert!(!is_account_error(""));
        assert!(!is_account_error("Your credit balance is too low. x: Extra inputs are not permitted"));
    }

    #[test]
    fn bedrocks_rate_limit_is_no_overflow() {
        let error = ProviderError::of_stream("Too many tokens, please wait before trying again.");
        assert_eq!(error.rejection_reason(), None);
    }

    #[test]
    fn other_errors_have_no_rejection_reason() {
        for error in [
            r#"{"message":"Unknown parameter: 'context'.","code":"unknown_parameter"}"#,
            r#"{"message":"Rate limit reached for requests","code":"rate_limit_exceeded"}"#,
            r#""out of memory""#,
        ] {
            assert_eq!(reason_of(error), None, "{error}");
        }
    }
}
