//! Converts Gemini's older schema format, a subset of OpenAPI's, to JSON Schema.
//!
//! That format writes types in upper case and marks nullable values with a separate field. Clients also put
//! it into the fields that are meant for JSON Schema.

use crate::wire::editable_json::Json;
use crate::wire::walk_json_schema::visit_schemas;
use quorate_raw_json::RawValue;
use std::borrow::Cow;

/// The keywords whose numbers that format writes as strings.
const COUNTS: [&str; 6] =
    ["maxItems", "maxLength", "maxProperties", "minItems", "minLength", "minProperties"];

/// Converts a schema to JSON Schema. One that already is JSON Schema keeps its bytes.
pub(super) fn json_schema(schema: &RawValue) -> Cow<'_, RawValue> {
    let mut tree = Json::of(schema.get().as_bytes());
    visit_schemas(&mut tree, &mut convert);
    let converted = tree.edited().and_then(|text| serde_json::from_slice(&text).ok());
    converted.map_or(Cow::Borrowed(schema), Cow::Owned)
}

fn convert(schema: &mut Json<'_>) {
    let is_nullable = schema.remove("nullable").is_some_and(|nullable| nullable.raw() == "true");
    schema.remove("propertyOrdering");
    schema.remove("property_ordering");
    if let Some(choices) = schema.remove("any_of") {
        schema.set("anyOf", choices);
    }
    for keyword in COUNTS {
        if let Some(count) = schema.text_at(keyword).and_then(|count| count.parse::<u64>().ok()) {
            schema.set(keyword, Json::literal(count.to_string()));
        }
    }
    let Some(kind) = schema.text_at("type") else { return };
    let lower = kind.to_ascii_lowercase();
    if is_nullable {
        schema.set("type", Json::list([Json::string(&lower), Json::string("null")]));
    } else if lower != kind {
        schema.set("type", Json::string(&lower));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_are_lowercased_and_fields_keep_their_order() {
        let convert = |schema: &str| json_schema(serde_json::from_str(schema).unwrap()).get().to_owned();
        assert_eq!(
            convert(
                r#"{"type":"OBJECT","properties":{"z":{"type":"STRING","nullable":true,"description":"TYPE"},
                "a":{"type":"ARRAY","items":{"anyOf":[{"type":"INTEGER"},{}]}}},"required":["z"],"propertyOrdering":["z"]}"#
            ),
            r#"{"type":"object","properties":{"z":{"type":["string","null"],"description":"TYPE"},"a":{"type":"array","items":{"anyOf":[{"type":"integer"},{}]}}},"required":["z"]}"#
        );
        assert_eq!(convert(r#"{ "type": "string" }"#), r#"{ "type": "string" }"#);
    }
}
