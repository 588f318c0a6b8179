//! Takes the gateway's own fields out of a request, and puts a prompt's messages into it.

use super::text_fields::{is_string, parse};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::nests_too_deep;
use bytes::Bytes;
use serde_json::{Value, json};

/// The author of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Author {
    /// Instructions.
    System,
    /// The user.
    User,
    /// The model.
    Assistant,
}

/// Edits the top-level fields of a request.
pub struct RequestEditor<'a>(Json<'a>);

impl<'a> RequestEditor<'a> {
    /// Opens a body if it is a JSON object that may have one of these fields.
    #[must_use]
    pub fn for_fields(body: &'a [u8], names: &[&str]) -> Option<Self> {
        let is_named = |name: &&str| memchr::memmem::find(body, format!("\"{name}\"").as_bytes()).is_some();
        // A body that nests too deeply has no estimate of its memory, and its decoder rejects it.
        let is_editable = || parse(body).is_some_and(|root| root.is_object() && !nests_too_deep(root.raw()));
        (names.iter().any(is_named) && is_editable()).then(|| Self(Json::of(body)))
    }

    /// Opens a body that has an index, if it is an object with one of these fields. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn for_fields_in(body: &'a JsonBody, names: &[&str]) -> Option<Self> {
        let has_any = body.is_valid()
            && names.iter().any(|name| body.may_have_field(name))
            && body.root().fields().any(|(name, _)| names.contains(&&*name));
        has_any.then(|| Self(Json::of_node(body.root())))
    }

    /// Returns the JSON text of a field, unless it is missing or `null`.
    pub fn get(&mut self, name: &str) -> Option<&str> {
        self.0.get(name).map(|value| value.raw())
    }

    /// Removes a field, and returns its JSON text unless it is missing or `null`.
    pub fn take(&mut self, name: &str) -> Option<String> {
        self.0.remove(name).map(|value| value.raw().to_owned())
    }

    /// Tells the provider not to store the response.
    pub fn forbid_storage(&mut self) {
        self.0.set("store", Json::literal("false"));
    }

    /// Sets the model, unless the request names one.
    pub fn set_default_model(&mut self, model: &str) {
        if self.0.text_at("model").is_none_or(|named| named.is_empty()) {
            self.0.set("model", Json::string(model));
        }
    }

    /// Puts messages before the conversation. Those of the system go where the API has its instructions.
    pub fn prepend(&mut self, api: ClientApi, messages: &[(Author, String)]) {
        let (system, turns): (Vec<_>, Vec<_>) =
            messages.iter().partition(|(author, _)| *author == Author::System);
        let system: Vec<_> = system.into_iter().map(|(_, text)| text.as_str()).collect();
        let message = |(author, text): &(Author, String)| match (api, author) {
            (ClientApi::Gemini, Author::Assistant) => json!({ "role": "model", "parts": [{ "text": text }] }),
            (ClientApi::Gemini, _) => json!({ "role": "user", "parts": [{ "text": text }] }),
            (_, Author::System) => json!({ "role": "system", "content": text }),
            (_, Author::User) => json!({ "role": "user", "content": text }),
            (_, Author::Assistant) => json!({ "role": "assistant", "content": text }),
        };
        let (turns, as_turn) =
            (turns.into_iter().map(message), |text: &str| message(&(Author::User, text.into())));
        match api {
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => {
                prepend(&mut self.0, "messages", messages.iter().map(message), as_turn);
            }
            ClientApi::Anthropic => {
                let block = |text: &str| json!({ "type": "text", "text": text });
                prepend(&mut self.0, "system", system.into_iter().map(block), block);
                prepend(&mut self.0, "messages", turns, as_turn);
            }
            ClientApi::Responses => {
                // Unlike input items, instructions are not carried over by `previous_response_id`.
                if !system.is_empty() {
                    let own = self.0.text_at("instructions").filter(|own| !own.is_empty());
                    let all: Vec<_> = system.into_iter().chain(own.as_deref()).collect();
                    self.0.set("instructions", Json::string(&all.join("\n\n")));
                }
                prepend(&mut self.0, "input", turns, as_turn);
            }
            ClientApi::Gemini => {
                if !system.is_empty() {
                    let own =
                        self.0.remove("system_instruction").or_else(|| self.0.remove("systemInstruction"));
                    let mut instruction = match own {
                        Some(text) if !text.is_object() => Json::object([("parts", text)]),
                        own => own.unwrap_or_else(|| Json::literal("{}")),
                    };
                    let part = |text: &str| json!({ "text": text });
                    prepend(&mut instruction, "parts", system.into_iter().map(part), part);
                    self.0.set("systemInstruction", instruction);
                }
                prepend(&mut self.0, "contents", turns, as_turn);
            }
        }
    }

    /// Returns the body if it was changed.
    #[must_use]
    pub fn edited(&self) -> Option<Bytes> {
        self.0.edited()
    }
}

/// Puts items before those of a list. `from_text` converts a string that stands in place of the list.
fn prepend(
    object: &mut Json<'_>,
    name: &'static str,
    items: impl Iterator<Item = Value>,
    from_text: impl Fn(&str) -> Value,
) {
    let mut items: Vec<_> = items.map(|item| item.to_string()).collect();
    if items.is_empty() {
        return;
    }
    match object.get(name).map(|own| Node::of_text(own.raw())) {
        Some(own) if is_string(own) => {
            let text = super::json_string::decode(own.raw());
            items.extend((!text.is_empty()).then(|| from_text(&text).to_string()));
        }
        own => items.extend(own.into_iter().flat_map(Node::items).map(|item| item.raw().to_owned())),
    }
    object.set(name, Json::literal(format!("[{}]", items.join(","))));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(api: ClientApi, mut body: Value) -> Value {
        body["prompt"] = json!({});
        let text = body.to_string();
        let mut editor = RequestEditor::for_fields(text.as_bytes(), &["prompt"]).unwrap();
        assert_eq!(editor.take("prompt").unwrap(), "{}");
        editor.prepend(api, &[(Author::System, "S\"".into()), (Author::Assistant, "A".into())]);
        serde_json::from_slice(&editor.edited().unwrap()).unwrap()
    }

    #[test]
    fn messages_go_before_the_clients_own_in_each_api() {
        let [system, assistant, user] = [("system", "S\""), ("assistant", "A"), ("user", "U")]
            .map(|(role, it)| json!({"role": role, "content": it}));
        assert_eq!(
            expanded(ClientApi::OpenAi, json!({"messages": [user]})),
            json!({"messages": [system, assistant, user]})
        );
        assert_eq!(
            expanded(ClientApi::Anthropic, json!({"system": "own", "messages": []})),
            json!({"system": [{"type": "text", "text": "S\""}, {"type": "text", "text": "own"}], "messages": [assistant]})
        );
        assert_eq!(
            expanded(ClientApi::Responses, json!({"instructions": "own", "input": "U"})),
            json!({"instructions": "S\"\n\nown", "input": [assistant, user]})
        );
        assert_eq!(
            expanded(ClientApi::Gemini, json!({"system_instruction": {"parts": {"text": "own"}}})),
            json!({
                "systemInstruction": {"parts": [{"text": "S\""}, {"text": "own"}]},
                "contents": [{"role": "model", "parts": [{"text": "A"}]}],
            })
        );
    }
}
