//! Renders operations as an OpenAPI 3.1 document.

use super::parameters::{self, Parameters};
use crate::responses::ErrorResponse;
use quorate_access::Permission;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Value, json};

/// What the table of routes says about one.
pub(crate) struct Operation {
    pub(crate) method: &'static str,
    pub(crate) path: &'static str,
    /// `None` if it needs no key.
    pub(crate) permission: Option<Permission>,
    pub(crate) summary: &'static str,
    /// Empty if the summary says it all.
    pub(crate) description: &'static str,
    pub(crate) parameters: &'static [Parameters],
    pub(crate) request: SchemaOf,
    pub(crate) status: u16,
    pub(crate) response: SchemaOf,
}

/// A body that is not JSON.
#[derive(JsonSchema)]
#[schemars(inline, with = "String", extend("contentMediaType" = "application/octet-stream"))]
pub(crate) enum File {}

/// Returns the schema of a body. That of `()` stands for none.
type SchemaOf = fn(&mut SchemaGenerator) -> Schema;

pub(crate) fn render<'a>(operations: impl Iterator<Item = &'a Operation>) -> Value {
    let settings =
        SchemaSettings::draft2020_12().with(|it| it.definitions_path = "/components/schemas".into());
    let (mut schemas, mut paths) = (settings.into_generator(), json!({}));
    for operation in operations {
        paths[operation.path.replace('*', "")][operation.method] = operation.render(&mut schemas);
    }
    let error = json!({ "description": "See docs/errors/admin.md", "content": content(&schemas.subschema_for::<ErrorResponse>()) });
    let mut definitions = schemas.take_definitions(true);
    // A type's comment is written for Rust. A field's is written for users, and the console shows it.
    for definition in definitions.values_mut().filter_map(Value::as_object_mut) {
        definition.remove("description");
    }
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Quorate admin API",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "docs/admin-api.md has the conventions, and docs/configuration.md the fields of objects.",
        },
        "servers": [{ "url": "/admin/v1" }],
        "security": [{ "key": [] }],
        "paths": paths,
        "components": {
            "securitySchemes": { "key": { "type": "http", "scheme": "bearer" } },
            "responses": { "Error": error },
            "schemas": definitions,
        },
    })
}

impl Operation {
    fn render(&self, schemas: &mut SchemaGenerator) -> Value {
        let words = self.path.split(|it: char| !it.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let error = json!({ "$ref": "#/components/responses/Error" });
        let mut parameters = parameters::of_path(self.path, schemas);
        parameters.extend(self.parameters.iter().flat_map(|group| group.render()));
        if self.method != "get" && self.permission.is_some() {
            parameters.extend(Parameters::Reason.render());
        }
        let mut success = json!({ "description": "Success" });
        if let Some(content) = content(&(self.response)(schemas)) {
            success["content"] = content;
        }
        if self.parameters.contains(&Parameters::Report) {
            success["content"]["text/csv"] = json!({});
        }
        let mut rendered = json!({
            "operationId": words.fold(self.method.to_owned(), |id, word| id + "_" + word),
            "summary": self.summary,
            "tags": [self.path.split('/').nth(1)],
            "x-permission": self.permission.map_or("public", Permission::name),
            "parameters": parameters,
            "responses": { self.status.to_string(): success, "4XX": error, "5XX": error },
        });
        if let Some(content) = content(&(self.request)(schemas)) {
            rendered["requestBody"] = json!({ "required": true, "content": content });
        }
        if !self.description.is_empty() {
            rendered["description"] = self.description.trim().into();
        }
        if self.permission.is_none() {
            rendered["security"] = json!([]);
        }
        rendered
    }
}

fn content(schema: &Schema) -> Option<Value> {
    let media_type = schema.as_value()["contentMediaType"].as_str().unwrap_or("application/json");
    (schema.as_value()["type"] != "null").then(|| json!({ media_type: { "schema": schema } }))
}
