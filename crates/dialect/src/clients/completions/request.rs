//! Converts a legacy completions request to a chat request. The prompt becomes its only user message.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Serialize;

/// Fields that chat lacks, or whose effect a completion cannot show, each with the value that disables it.
const UNSUPPORTED: [(&str, &str); 7] = [
    ("suffix", r#""""#),
    ("echo", "false"),
    ("best_of", "1"),
    ("logprobs", "false"),
    ("messages", "[]"),
    ("tools", "[]"),
    ("modalities", "[]"),
];

#[derive(Serialize)]
struct Chat<'a> {
    messages: [Message<'a>; 1],
    #[serde(flatten)]
    rest: ObjectReader<'a>,
}

#[derive(Serialize)]
struct Message<'a> {
    role: &'static str,
    content: &'a RawValue,
}

/// Converts the request to a chat request.
///
/// # Errors
/// The prompt is not a single string, or the request uses a feature that chat does not support.
pub(crate) fn decode(body: &[u8]) -> Result<Bytes, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    for (field, default) in UNSUPPORTED {
        if rest.take::<&RawValue>(field)?.is_some_and(|value| value.get() != default) {
            return Err(Untranslatable::Unsupported { field });
        }
    }
    let content =
        rest.take("prompt")?.and_then(only_text).ok_or(Untranslatable::Unsupported { field: "prompt" })?;
    let chat = Chat { messages: [Message { role: "user", content }], rest };
    serde_json::to_vec(&chat).map(Bytes::from).map_err(|_| Untranslatable::Unreadable { field: "prompt" })
}

/// Returns the prompt if it is a single string. Some clients send a list even for one prompt.
fn only_text(prompt: &RawValue) -> Option<&RawValue> {
    let [only] = serde_json::from_str(prompt.get()).unwrap_or([prompt]);
    only.get().starts_with('"').then_some(only)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api_and_operation_enums::dialect::Dialect;
    use crate::chat::request::ChatRequest;
    use crate::chat::request::prompt_token_bound::ModelBounds;
    use quorate_domain::Tokens;

    #[test]
    fn the_bound_covers_the_chat_that_is_sent() {
        let bounds = |mut request: ChatRequest| {
            request.set_target_dialect(Dialect::Anthropic, None);
            let (model, count) = (ModelBounds::default(), |text: &str| Tokens::new(text.len() as u64));
            (request.prompt_bound(&model).unwrap(), request.tokenized_prompt_bound(&model, &count).unwrap())
        };
        for prompt in
            [r#""""#, r#""Once upon""#, r#"["é\n"]"#, r#""a","response_format":{"type":"json_object"}"#]
        {
            let body = Bytes::from(format!(r#"{{"model":"m","prompt":{prompt}}}"#));
            let reserved = bounds(ChatRequest::parse_completion(&body).unwrap());
            let sent = bounds(ChatRequest::parse(&decode(&body).unwrap()).unwrap());
            assert!(reserved.0 >= sent.0 && reserved.1 >= sent.1, "{prompt}: {reserved:?} for {sent:?}");
        }
    }
}
