//! Rewrites OpenAI's legacy `functions`, `function_call` and role `function` as tools.
//!
//! `translate::tool_call_to_function_call` converts the response back.

use super::target_and_dropped_fields::Fit;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::wire::editable_json::Json;

impl Fit<'_> {
    pub(super) fn functions_as_tools(&mut self, request: &mut Json<'_>) {
        let functions: Vec<_> = request.items_of("functions").map(|it| as_tool(it.clone())).collect();
        request.remove("functions");
        let choice = request.remove("function_call").filter(|_| request.get("tool_choice").is_none());
        if !functions.is_empty() {
            self.returns_function_call = request.items_of("tools").next().is_none();
            request.append_to("tools", functions);
            if let Some(choice) = choice {
                request.set("tool_choice", if choice.is_object() { as_tool(choice) } else { choice });
            }
        }
        // The legacy form has room for one call. Not every provider of the other APIs takes this field.
        if self.returns_function_call && matches!(self.api, ProviderApi::Anthropic | ProviderApi::Responses) {
            request.set("parallel_tool_calls", Json::literal("false"));
        }
        rewrite_history(request);
    }
}

fn as_tool(function: Json<'_>) -> Json<'_> {
    Json::object([("type", Json::string("function")), ("function", function)])
}

/// Gives each call an id, and the next result the same one. A result without a call becomes a user message.
fn rewrite_history(request: &mut Json<'_>) {
    let mut open_call = None;
    for (index, message) in request.items_of("messages").enumerate() {
        if let Some(function) = message.remove("function_call") {
            // Nine letters and digits suit every vendor. The id is the same in each turn, for the prompt cache.
            let (id, mut call) = (Json::string(&format!("fn{index:07}")), as_tool(function));
            call.set("id", id.clone());
            message.append_to("tool_calls", [call]);
            open_call = Some(id);
        } else if message.is("role", "function") {
            message.remove("name");
            message.set("role", Json::string(if open_call.is_some() { "tool" } else { "user" }));
            if let Some(id) = open_call.take() {
                message.set("tool_call_id", id);
            }
            if message.get("content").is_none() {
                message.set("content", Json::string(""));
            }
        }
    }
}
