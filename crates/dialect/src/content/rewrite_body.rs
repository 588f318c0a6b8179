//! Applies a filter to every text of a request or of a buffered response.

use super::filter_json_values::JsonText;
use super::json_string::{decode, encode};
use super::repeated_spans::{FilteredReply, Role};
use super::text_fields::{Form, Part, parse, request_parts, walk_request, walk_response};
use super::text_filter_trait::Filter;
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::splice::{Edit, Insert, apply_edits};
use bytes::Bytes;

/// A response is not JSON, so its text cannot be found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotJson;

/// Filters a request, which must be valid JSON.
pub fn rewrite_request(body: &Bytes, filter: &mut impl Filter) -> Bytes {
    let mut edits = Vec::new();
    walk_request(Node::of(body), |_, value, form| edits.extend(edit(body, value, form, filter)));
    apply_edits(body, edits)
}

/// Offers each message and each other field of a request to `visit`, which may filter or skip it.
pub fn rewrite_parts(body: &JsonBody, mut visit: impl FnMut(RequestPart<'_, '_>)) -> JsonBody {
    let mut edits = Vec::new();
    for part in request_parts(body.root()) {
        visit(RequestPart { part, body: body.bytes(), edits: &mut edits });
    }
    body.edited(edits)
}

/// A part of a request that [`rewrite_parts`] offers.
pub struct RequestPart<'a, 'b> {
    part: Part<'a>,
    body: &'a [u8],
    edits: &'b mut Vec<Edit<'static>>,
}

impl RequestPart<'_, '_> {
    /// Returns it as it is written.
    #[must_use]
    pub const fn json(&self) -> &str {
        self.part.value.raw()
    }

    pub(super) const fn is_message(&self) -> bool {
        self.part.position.is_some()
    }

    /// Filters its texts, and returns whether that has changed any.
    pub fn rewrite(self, filter: &mut impl Filter) -> bool {
        let n_before = self.edits.len();
        self.part.walk(|_, value, form| self.edits.extend(edit(self.body, value, form, filter)));
        self.edits.len() > n_before
    }
}

/// Filters a buffered response.
///
/// # Errors
/// See [`NotJson`].
pub fn rewrite_response(body: &Bytes, filter: &mut impl Filter) -> Result<Bytes, NotJson> {
    let mut edits = Vec::new();
    let mut reply = FilteredReply::default();
    walk_response(parse(body).ok_or(NotJson)?, |path, value, form| {
        edits.extend(reply.check(body, value, Role::of(path, form), edit(body, value, form, filter)));
    });
    Ok(apply_edits(body, edits))
}

/// Filters every value within any JSON, as in a tool's arguments.
///
/// # Errors
/// The body is not JSON.
pub fn rewrite_value(body: &Bytes, filter: &mut impl Filter) -> Result<Bytes, NotJson> {
    let (text, mut out) = (str::from_utf8(body).map_err(|_| NotJson)?, String::with_capacity(body.len()));
    JsonText::of_value().push(filter, text, true, &mut out);
    Ok(out.into())
}

/// Filters one complete field of `body`. Returns `None` if that changes nothing.
pub(super) fn edit(
    body: &[u8],
    value: Node<'_>,
    form: Form,
    filter: &mut impl Filter,
) -> Option<Edit<'static>> {
    let text = if form == Form::Data { value.raw().into() } else { decode(value.raw()) };
    let mut out = String::with_capacity(text.len());
    let mut json = match form {
        Form::Text => JsonText::of_text(filter),
        Form::Arguments => JsonText::default(),
        Form::Data => JsonText::of_value(),
    };
    json.push(filter, &text, true, &mut out);
    (out != text)
        .then(|| (value.span(body), Insert::Owned(if form == Form::Data { out } else { encode(&out) })))
}

/// Returns whether a request gives its input as token ids, which only the model's tokenizer can read.
#[must_use]
pub fn has_token_input(body: &[u8]) -> bool {
    let inputs = Node::of(body).fields().filter(|(name, _)| name == "input" || name == "prompt");
    let is_number = |value: Node<'_>| value.raw().starts_with(|first: char| first.is_ascii_digit());
    inputs.flat_map(|(_, input)| input.items()).any(|item| item.is_list() || is_number(item))
}

/// Returns the field by which a request asks for its output in a form that no filter covers: log probabilities,
/// which spell it token by token, or audio.
#[must_use]
pub fn wants_raw_output(body: &[u8]) -> Option<&'static str> {
    raw_output_field(Node::of(body))
}

/// Does the same as [`wants_raw_output`] for a body that has an index.
#[must_use]
pub fn wants_raw_output_in(body: &JsonBody) -> Option<&'static str> {
    raw_output_field(body.root())
}

fn raw_output_field(body: Node<'_>) -> Option<&'static str> {
    let of_field = |name: &str, value: Node<'_>| {
        let mentions = |word: &str| {
            value.items().filter_map(Node::text).any(|item| item.to_ascii_lowercase().ends_with(word))
        };
        match name {
            "logprobs" | "responseLogprobs" | "response_logprobs" if value.is_set() => Some("logprobs"),
            "top_logprobs" | "n_probs" if value.is_set() && value.count() != Some(0) => Some("logprobs"),
            "include" if mentions("logprobs") => Some("logprobs"),
            "modalities" | "responseModalities" | "response_modalities" if mentions("audio") => {
                Some("audio output")
            }
            _ => None,
        }
    };
    body.fields().find_map(|(name, value)| match &*name {
        "generationConfig" | "generation_config" => value.fields().find_map(|(name, it)| of_field(&name, it)),
        name => of_field(name, value),
    })
}

#[cfg(test)]
mod tests {
    use super::super::text_filter_trait::WholeTexts;
    use super::*;
    use serde_json::{Value, json};

    /// Checks that exactly the strings `yes` are found, among them those inside arguments.
    fn check(body: &Value) {
        let mut filter = WholeTexts::new(|text: &str, out: &mut String| {
            out.push_str(&text.replace("yes", "YES").replace("not", "NOT"));
        });
        let written = body.to_string();
        let rewritten = rewrite_request(&written.clone().into(), &mut filter);
        assert_eq!(str::from_utf8(&rewritten).unwrap(), written.replace("yes", "YES"));
    }

    #[test]
    fn the_text_of_each_api_is_found_and_ids_and_media_are_not() {
        let call = json!({"id": "not", "function": {"name": "not", "arguments": r#"{"name":"yes"}"#}});
        check(&json!({"model": "not", "user": "not", "messages": [
            {"role": "user", "content": [{"text": "yes"}, {"image_url": {"url": "not"}}]},
            {"tool_calls": [call]}, {"tool_call_id": "not", "content": "yes"},
        ], "tools": [{"function": {"name": "not", "description": "yes", "parameters": {"enum": ["yes"]}}}]}));
        check(&json!({"system": [{"text": "yes"}], "messages": [{"content": [
            {"type": "tool_use", "input": {"id": "yes", "yes": ["yes"]}},
            {"type": "tool_result", "content": [{"text": "yes"}, {"source": {"type": "base64", "data": "not"}}]},
            {"type": "document", "source": {"type": "text", "data": "yes"}},
            {"thinking": "yes", "signature": "not"}, {"type": "of_the_future", "remark": "yes"},
        ]}]}));
        check(
            &json!({"instructions": "yes", "prompt": {"id": "not", "variables": {"name": "yes"}}, "input": [
            {"call_id": "not", "output": "yes"}, {"encrypted_content": "not", "summary": [{"text": "yes"}]},
        ], "tools": [{"type": "mcp", "authorization": "not"}]}),
        );
        check(&json!({"systemInstruction": {"parts": [{"text": "yes"}]}, "contents": [{"parts": [
            {"functionCall": {"name": "not", "args": {"url": "yes"}}, "thoughtSignature": "not"},
            {"functionResponse": {"response": {"data": "yes"}}}, {"inlineData": {"data": "not"}},
        ]}]}));
        check(&json!({"query": "yes", "documents": ["yes", {"name": "yes"}]}));
    }

    #[test]
    fn unknown_fields_are_text_and_settings_are_not() {
        check(&json!({"new": {"deep": ["yes"]}, "reasoning": {"effort": "not"}, "metadata": {"a": "not"},
            "context_management": {"edits": [{"type": "not", "instructions": "yes"}]}, "stop": ["not"],
            "mcp_servers": [{"url": "not", "authorization_token": "not"}], "previous_response_id": "not"}));
        let parts = json!([{"document": {"data": "yes"}}, {"audio_url": "not"}]);
        check(&json!({"messages": [{"content": parts}], "chat_template_kwargs": {"style": "yes"}}));
        let name = json!({"$comment": "yes", "pattern": "not"});
        let tools = json!([
            {"server_description": "yes", "server_url": "not", "headers": {"a": "not"}},
            {"parameters": {"properties": {"name": name, "headers": name}, "required": ["not"]}},
            {"googleMaps": {"authConfig": {"apiKey": "not"}}, "environment": {"domain_secrets": [{"value": "not"}]}},
            {"user_location": {"city": "yes", "country": "not"}, "filters": {"value": "yes"}},
        ]);
        check(&json!({"tools": tools, "input": [{"tools": tools}, {"status": {"reason": "yes"}}]}));

        let mut filter = WholeTexts::new(|_: &str, out: &mut String| out.push('x'));
        let response = r#"{"response":{"id":"a","instructions":"a","related_questions":["new"]}}"#;
        assert_eq!(rewrite_response(&response.into(), &mut filter).unwrap(), response.replace("new", "x"));
    }

    #[test]
    fn duplicate_fields_and_lone_surrogates_hide_nothing() {
        let mut filter =
            WholeTexts::new(|text: &str, out: &mut String| out.push_str(&text.replace('x', "y")));
        let body = Bytes::from(r#"{"input":"x","\u0069nput":"\ud800x"}"#);
        assert_eq!(rewrite_request(&body, &mut filter), "{\"input\":\"y\",\"\\u0069nput\":\"\u{fffd}y\"}");
    }

    #[test]
    fn forms_that_bypass_a_filter_are_recognised() {
        assert!(has_token_input(br#"{"prompt":[1,2]}"#) && has_token_input(br#"{"input":["a",[1]]}"#));
        assert!(!has_token_input(br#"{"input":["1",{"role":"user"}],"prompt":null}"#));
        for asks in [r#"{"logprobs":0}"#, r#"{"generationConfig":{"responseLogprobs":true}}"#] {
            assert_eq!(wants_raw_output(asks.as_bytes()), Some("logprobs"));
        }
        assert_eq!(wants_raw_output(br#"{"logprobs":false,"top_logprobs":0,"modalities":["text"]}"#), None);
    }
}
