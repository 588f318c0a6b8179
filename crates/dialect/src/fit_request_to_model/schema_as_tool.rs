//! Sends a response's schema as a tool, to a model that cannot take it as a schema.
//!
//! The model must call a tool in every turn. A call of the added one is its answer, which
//! `translate::answer_call_to_text` turns back into text.

use super::params::forces_tool;
use super::schemas::{COMBINATORS, has_map, is_strict};
use super::target_and_dropped_fields::{AnswerTool, Fit};
use super::thinking::Mode;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::request::full_decode::{ParsedRequest, ResponseFormat};
use crate::vendors::model_rules::Fact;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::Untranslatable;
use crate::wire::walk_json_schema::visit_schemas;
use quorate_domain::SchemaObjects;
use std::collections::BTreeSet;

const NAME: &str = "final_answer";
const DESCRIPTION: &str = "Gives the final answer.";
/// The description for a model that cannot be forced to call a tool.
const INSTRUCTION: &str =
    "Gives the final answer. Always answer by calling this tool: the user cannot read text.";
const UNSUPPORTED: Untranslatable = Untranslatable::Unsupported { field: "response_format" };

impl Fit<'_> {
    /// Checks whether the model takes this schema only as a tool's.
    pub(crate) fn needs_answer_tool(&self, schema: Node<'_>, has_functions: bool) -> bool {
        let closes_objects = self.rules.get(|rules| rules.schema_objects) == Some(SchemaObjects::Closed);
        self.rules.has_fact(Fact::NoOutputSchema)
            || (has_functions && !self.rules.allows(|rules| rules.json_with_tools))
            || (closes_objects && has_map(&mut Json::of_node(schema)))
    }

    /// Replaces the response format with a tool.
    ///
    /// # Errors
    /// The schema is strict and the model cannot be forced to call a tool, or the schema cannot be wrapped.
    pub(super) fn schema_as_tool(&mut self, request: &mut Json<'_>) -> Result<(), Untranslatable> {
        let format = request.remove("response_format").and_then(|mut it| it.remove("json_schema"));
        let mut format = format.ok_or(UNSUPPORTED)?;
        if forces_tool(request) {
            // A response that must be a call has no text to which a schema could apply.
            self.ignore_if(true, "response_format");
            return Ok(());
        }
        // Models with their own `thinking` parameter can be forced once it is off.
        let is_off = self.api.is_native_for(self.client)
            && self.is_chat_client()
            && Mode::of(request.get("thinking")) == Mode::Off;
        let (can_force, is_strict) = (
            is_off || self.may_stop_thinking(request) || self.rules.allows(|rules| rules.forced_tool),
            is_strict(&mut format),
        );
        // Anthropic's newer models have no other way to take a map.
        if is_strict && !can_force && !self.is_claude {
            return Err(UNSUPPORTED);
        }
        // Only Gemini validates a forced call.
        self.ignore_if(
            !can_force || (is_strict && self.api != ProviderApi::Gemini),
            "response_format.strict",
        );
        let (parameters, is_wrapped) = as_parameters(format.remove("schema").ok_or(UNSUPPORTED)?)?;
        let name = free_name(request);
        let purpose = format.text_at("description").map(|text| format!(" {text}")).unwrap_or_default();
        let description =
            Json::string(&format!("{}{purpose}", if can_force { DESCRIPTION } else { INSTRUCTION }));
        let function = |fields| Json::object([("type", Json::string("function")), ("function", fields)]);
        self.require_call(request, function(Json::object([("name", Json::string(&name))])), can_force);
        let fields =
            [("name", Json::string(&name)), ("description", description), ("parameters", parameters)];
        request.append_to("tools", [function(Json::object(fields))]);
        self.answer_tool = Some(AnswerTool { name, is_wrapped });
        Ok(())
    }

    /// Sets the tool choice, so that the model calls `answer` or one of the tools that the client allows.
    fn require_call<'a>(&self, request: &mut Json<'a>, answer: Json<'a>, can_force: bool) {
        if request.is("tool_choice", "none") {
            request.remove("tools");
            request.remove("web_search_options");
        }
        let mode = Json::string(if can_force { "required" } else { "auto" });
        if let Some(allowed) = request.at(&["tool_choice", "allowed_tools"]) {
            allowed.append_to("tools", [answer]);
            return allowed.set("mode", mode);
        }
        let is_alone =
            request.items_of("tools").next().is_none() && request.get("web_search_options").is_none();
        // Few of Bedrock's models take a tool's name as the choice.
        let takes_name = can_force && (self.api != ProviderApi::Bedrock || self.is_claude);
        request.set("tool_choice", if is_alone && takes_name { answer } else { mode });
    }

    /// Drops the request for any JSON, if the model takes no format beside the request's tools.
    ///
    /// # Errors
    /// The request still has a schema, as it does beside a search that excludes functions.
    pub(super) fn format_beside_tools(
        &mut self,
        request: &mut ParsedRequest<'_>,
    ) -> Result<(), Untranslatable> {
        let has_tools = !request.tools.is_empty() || request.web_search.is_some();
        match request.format {
            ResponseFormat::Text => {}
            _ if !has_tools || self.rules.allows(|rules| rules.json_with_tools) => {}
            ResponseFormat::Schema(_) => return Err(UNSUPPORTED),
            ResponseFormat::Json => {
                request.format = ResponseFormat::Text;
                self.ignore_if(true, "response_format");
            }
        }
        Ok(())
    }
}

fn free_name(request: &mut Json<'_>) -> String {
    let taken: BTreeSet<_> =
        request.items_of("tools").filter_map(|tool| tool.get("function")?.text_at("name")).collect();
    (0..=taken.len())
        .map(|number| if number == 0 { NAME.to_owned() } else { format!("{NAME}_{number}") })
        .find(|name| !taken.contains(name))
        .expect("there are more names than tools")
}

/// Returns a tool's parameters for a schema, and whether they wrap it. Parameters must be a plain object.
fn as_parameters(mut schema: Json<'_>) -> Result<(Json<'_>, bool), Untranslatable> {
    if schema.is("type", "object") && COMBINATORS.iter().all(|keyword| schema.get(keyword).is_none()) {
        return Ok((schema, false));
    }
    // Definitions move to the new root. Any other reference would point to the wrong place.
    let mut can_move = true;
    visit_schemas(&mut schema, &mut |inner| {
        can_move &= inner
            .text_at("$ref")
            .is_none_or(|to| to.starts_with("#/$defs/") || to.starts_with("#/definitions/"));
    });
    let mut wrapper = Json::literal(r#"{"type":"object","required":["value"],"additionalProperties":false}"#);
    for keyword in ["$schema", "$defs", "definitions"] {
        schema.remove(keyword).into_iter().for_each(|value| wrapper.set(keyword, value));
    }
    wrapper.set("properties", Json::object([("value", schema)]));
    can_move.then_some((wrapper, true)).ok_or(UNSUPPORTED)
}
