//! The JSON Schema for editors: that of the types, widened by the short forms that the manual recommends.

use crate::Config;
use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Value, json};

/// Returns the schema of a configuration file.
#[must_use]
pub fn config_schema() -> Value {
    let settings = SchemaSettings::draft07().with_transform(RecursiveTransform(widen));
    let mut schema = settings.into_generator().into_root_schema_for::<Config>().to_value();
    (schema["title"], schema["properties"]["$schema"]) =
        (json!("Quorate configuration"), json!({ "type": "string" }));
    let types = &mut schema["definitions"];
    for pointer in ["/RouteSpec/properties/name", "/Target/properties/model"] {
        if let Some(name) = types.pointer_mut(pointer) {
            *name = json!({ "description": name["description"], "type": "string" });
        }
    }
    (types["BudgetInput"]["required"], types["NewBudget"]["required"]) =
        (json!(["subject", "limit"]), json!(["limit"]));
    for (name, kind) in [
        ("Target", "string"),
        ("NewBudget", "string"),
        ("AmountInput", "number"),
        ("UnitPrice", "number"),
        ("Tokens", "string"),
    ] {
        allow(&mut types[name], kind);
    }
    schema
}

fn widen(schema: &mut Schema) {
    // Editors show the descriptions, and the manual's reference is generated from them.
    if let Some(Value::String(text)) = schema.get_mut("description") {
        *text =
            text.split("\n\n").map(|paragraph| paragraph.replace('\n', " ")).collect::<Vec<_>>().join("\n\n");
    }
    let Some(fields) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    let are_prices = ["cached_input", "flex", "endpoint"].iter().any(|name| fields.contains_key(*name));
    for (name, field) in fields {
        if name.ends_with("_ms") || name.contains("bytes") {
            allow(field, "string");
        } else if are_prices || name.ends_with("usd") {
            allow(field, "number");
        }
    }
}

fn allow(schema: &mut Value, kind: &str) {
    *schema = json!({ "anyOf": [schema, { "type": kind }] });
}
