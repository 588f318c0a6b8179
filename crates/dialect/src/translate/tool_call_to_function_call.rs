//! Returns a tool call in the legacy field `function_call`, to a client that declared `functions`.
//!
//! The field holds one call. Further ones are dropped, and the model repeats them after the first one's result.

use crate::wire::editable_json::Json;

/// The state of one choice of a response.
#[derive(Debug, Default)]
pub(super) struct FunctionCall {
    /// The index and the id of the first call.
    first: Option<[Option<String>; 2]>,
    /// Whether a second call has taken over the first one's index, as at providers that number all alike.
    is_replaced: bool,
    has_name: bool,
}

impl FunctionCall {
    /// Rewrites a buffered choice, or the next chunk's. `field` is `message` or `delta`.
    pub(super) fn rewrite(&mut self, choice: &mut Json<'_>, field: &str) {
        if let Some(message) = choice.get(field)
            && let Some(mut calls) = message.remove("tool_calls")
        {
            let (mut name, mut arguments) = (None, None::<String>);
            for call in calls.items().take(if field == "message" { 1 } else { usize::MAX }) {
                if !self.is_first(call) {
                    continue;
                }
                // Gemini's signature, which it needs back.
                call.remove("extra_content").into_iter().for_each(|it| message.set("extra_content", it));
                let Some(function) = call.get("function") else { continue };
                name = name.or(function.text_at("name").filter(|name| !name.is_empty() && !self.has_name));
                arguments.get_or_insert_default().extend(function.text_at("arguments"));
            }
            if let Some(arguments) = arguments {
                let mut function = Json::object([]);
                self.has_name |= name.is_some();
                name.into_iter().for_each(|name| function.set("name", Json::string(&name)));
                function.set("arguments", Json::string(&arguments));
                message.set("function_call", function);
            }
        }
        if choice.is("finish_reason", "tool_calls") {
            choice.set("finish_reason", Json::string("function_call"));
        }
    }

    fn is_first(&mut self, call: &mut Json<'_>) -> bool {
        let index = call.get("index").map(|index| index.raw().to_owned());
        let id = call.text_at("id").filter(|id| !id.is_empty());
        let [first_index, first_id] = self.first.get_or_insert_with(|| [index.clone(), id.clone()]);
        self.is_replaced |= index == *first_index && id.is_some() && first_id.is_some() && id != *first_id;
        index == *first_index && !self.is_replaced
    }
}
