//! Rewrites the JSON Schemas of tools and of the response format into the subset that a model enforces.

use super::target_and_dropped_fields::Fit;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::wire::editable_json::Json;
use crate::wire::request_error::Untranslatable;
use crate::wire::walk_json_schema::visit_schemas;
use quorate_domain::SchemaObjects;
use std::collections::HashSet;

/// The keywords that combine schemas. Neither OpenAI nor Claude takes them at the root of a tool's schema.
pub(super) const COMBINATORS: [&str; 3] = ["allOf", "anyOf", "oneOf"];

impl Fit<'_> {
    /// Fits the schemas of a request in the internal format. A tool whose schema cannot be enforced is offered
    /// without enforcement.
    ///
    /// # Errors
    /// The model would enforce the response's schema in a way that forbids valid responses.
    pub(super) fn schemas(&mut self, request: &mut Json<'_>) -> Result<(), Untranslatable> {
        let objects = self.rules.get(|rules| rules.schema_objects).unwrap_or(SchemaObjects::Any);
        for function in request.items_of("tools").filter_map(|tool| tool.get("function")) {
            let is_strict = is_strict(function);
            let Some(schema) = function.get("parameters").filter(|_| self.api != ProviderApi::Gemini) else {
                continue;
            };
            let is_whole = make_object(schema);
            if objects == SchemaObjects::ClosedAndRequired && schema.raw().contains(r#""array""#) {
                visit_schemas(schema, &mut add_items);
            }
            if is_strict && !(is_whole && self.enforce(schema, objects)) {
                function.set("strict", Json::literal("false"));
                self.ignore_if(true, "tools.function.strict");
            }
        }
        if let Some(format) = request.at(&["response_format", "json_schema"])
            && format.get("schema").is_some_and(|schema| !self.enforce(schema, objects))
        {
            // Claude has no mode in which a schema is not enforced.
            if objects == SchemaObjects::Closed {
                return Err(Untranslatable::Unsupported { field: "response_format" });
            }
            if is_strict(format) {
                format.set("strict", Json::literal("false"));
                self.ignore_if(true, "response_format.strict");
            }
        }
        Ok(())
    }

    /// Rewrites a schema for enforcement. Returns false, and leaves it alone, if the model cannot enforce it.
    fn enforce(&self, schema: &mut Json<'_>, objects: SchemaObjects) -> bool {
        let mut can_enforce = true;
        visit_schemas(schema, &mut |schema| {
            can_enforce &= match objects {
                SchemaObjects::Any => true,
                // Closing a map would allow only the empty one.
                SchemaObjects::Closed => !is_map(schema),
                SchemaObjects::ClosedAndRequired => is_closed_and_required(schema),
            };
        });
        let rejected = self.rules.get(|rules| rules.rejected_schema_keywords.as_deref()).unwrap_or_default();
        if can_enforce {
            visit_schemas(schema, &mut |schema| {
                move_to_description(schema, rejected.iter().map(String::as_str));
                if objects == SchemaObjects::Closed {
                    close(schema);
                }
            });
        }
        can_enforce
    }
}

pub(super) fn is_strict(owner: &mut Json<'_>) -> bool {
    owner.get("strict").is_some_and(|strict| strict.raw() == "true")
}

/// Makes a tool's schema that of a plain object. Returns whether it still says all that it did.
fn make_object(schema: &mut Json<'_>) -> bool {
    let is_combined = COMBINATORS.iter().any(|keyword| schema.get(keyword).is_some());
    move_to_description(schema, COMBINATORS.into_iter());
    if !schema.is("type", "object") {
        schema.set("type", Json::string("object"));
    }
    if schema.get("properties").is_none() {
        schema.set("properties", Json::object([]));
    }
    !is_combined
}

/// OpenAI requires `items` of every array.
fn add_items(schema: &mut Json<'_>) {
    if schema.get("type").is_some_and(|kind| kind.raw().contains(r#""array""#))
        && schema.get("items").is_none()
    {
        schema.set("items", Json::object([]));
    }
}

/// Removes keywords, and tells the model of them in the description instead.
fn move_to_description<'k>(schema: &mut Json<'_>, keywords: impl Iterator<Item = &'k str>) {
    let removed = keywords.filter_map(|keyword| Some(format!("{keyword}: {}", schema.remove(keyword)?)));
    let removed = removed.collect::<Vec<_>>().join(", ");
    if !removed.is_empty() {
        let description = schema.text_at("description").map(|text| text + " ").unwrap_or_default();
        schema.set("description", Json::string(&format!("{description}({removed})")));
    }
}

fn is_object(schema: &mut Json<'_>) -> bool {
    schema.get("type").is_some_and(|kind| kind.to_string().contains(r#""object""#))
        || schema.get("properties").is_some()
}

fn is_closed(schema: &mut Json<'_>) -> bool {
    schema.get("additionalProperties").is_some_and(|others| others.raw() == "false")
}

/// Checks whether a schema or any schema in it describes a map.
pub(super) fn has_map(schema: &mut Json<'_>) -> bool {
    let mut is_found = false;
    visit_schemas(schema, &mut |inner| is_found |= is_map(inner));
    is_found
}

/// Checks whether a schema describes an object with free keys.
fn is_map(schema: &mut Json<'_>) -> bool {
    if schema.get("patternProperties").is_some() {
        return true;
    }
    let has_properties = schema.get("properties").is_some();
    let names_none = schema.get("properties").is_none_or(Json::is_empty);
    match schema.get("additionalProperties") {
        Some(others) => others.is_object() || (others.raw() == "true" && names_none),
        None => !has_properties && is_object(schema),
    }
}

/// Rewrites a schema for Claude, which also lacks `oneOf` and a `minItems` above 1.
fn close(schema: &mut Json<'_>) {
    if is_object(schema) && !is_closed(schema) {
        schema.set("additionalProperties", Json::literal("false"));
    }
    if schema.get("anyOf").is_none()
        && let Some(alternatives) = schema.remove("oneOf")
    {
        schema.set("anyOf", alternatives);
    }
    let has_min_items = schema.get("minItems").is_some_and(|count| !matches!(count.raw(), "0" | "1"));
    move_to_description(schema, has_min_items.then_some("minItems").into_iter().chain(["oneOf"]));
}

fn is_closed_and_required(schema: &mut Json<'_>) -> bool {
    let required: HashSet<_> =
        schema.items_of("required").filter_map(|name| name.text().map(String::from)).collect();
    let is_required = |name: &str| required.contains(name);
    let has_all = schema.get("properties").is_none_or(|properties| properties.names().all(is_required));
    let is_combined = schema.get("oneOf").is_some() || schema.get("allOf").is_some();
    !is_combined && (!is_object(schema) || (is_closed(schema) && has_all))
}
