//! Converts Gemini's older schema format, a subset of OpenAPI's, to JSON Schema.
//!
//! That format writes types in upper case and marks nullable values with a separate field.

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;

/// The fields of an object in their original order, which affects the model's output.
struct Fields<'a>(Vec<(String, &'a RawValue)>);

impl<'a> Deserialize<'a> for Fields<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        struct InOrder;
        impl<'a> Visitor<'a> for InOrder {
            type Value = Fields<'a>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<Fields<'a>, M::Error> {
                let mut fields = Vec::new();
                while let Some(field) = map.next_entry()? {
                    fields.push(field);
                }
                Ok(Fields(fields))
            }
        }
        deserializer.deserialize_map(InOrder)
    }
}

/// Converts a schema to JSON Schema. Returns `None` if it is malformed.
pub(super) fn json_schema(schema: &RawValue) -> Option<Box<RawValue>> {
    let mut converted = String::with_capacity(schema.get().len());
    write_schema(schema.get(), &mut converted)?;
    RawValue::from_string(converted).ok()
}

fn write_schema(schema: &str, out: &mut String) -> Option<()> {
    let Fields(fields) = serde_json::from_str(schema).ok()?;
    let is_nullable = fields.iter().any(|(name, value)| name == "nullable" && value.get() == "true");
    let fields = fields.iter().filter(|(name, _)| name != "nullable" && name != "propertyOrdering");
    write_object(fields, out, |name, value, out| match name {
        "type" if is_nullable => {
            out.push_str(&format!("[{},\"null\"]", value.to_ascii_lowercase()));
            Some(())
        }
        "type" => {
            out.push_str(&value.to_ascii_lowercase());
            Some(())
        }
        "items" => write_schema(value, out),
        "properties" => {
            let Fields(properties) = serde_json::from_str(value).ok()?;
            write_object(properties.iter(), out, |_, value, out| write_schema(value, out))
        }
        "anyOf" => write_list(value, out),
        _ => {
            out.push_str(value);
            Some(())
        }
    })
}

fn write_object<'f>(
    fields: impl Iterator<Item = &'f (String, &'f RawValue)>,
    out: &mut String,
    mut write: impl FnMut(&str, &str, &mut String) -> Option<()>,
) -> Option<()> {
    let mut separator = '{';
    for (name, value) in fields {
        out.push(separator);
        out.push_str(&serde_json::to_string(name).ok()?);
        out.push(':');
        write(name, value.get(), out)?;
        separator = ',';
    }
    if separator == '{' {
        out.push('{');
    }
    out.push('}');
    Some(())
}

fn write_list(schemas: &str, out: &mut String) -> Option<()> {
    let schemas: Vec<&RawValue> = serde_json::from_str(schemas).ok()?;
    out.push('[');
    for (index, schema) in schemas.iter().enumerate() {
        if index > 0 {
            out.push(',');
        }
        write_schema(schema.get(), out)?;
    }
    out.push(']');
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_are_lowercased_and_fields_keep_their_order() {
        let convert = |schema: &str| {
            json_schema(serde_json::from_str(schema).unwrap()).map(|schema| schema.get().to_owned())
        };
        assert_eq!(
            convert(r#"{"type":"OBJECT","properties":{"z":{"type":"STRING","nullable":true,"description":"TYPE"},
                "a":{"type":"ARRAY","items":{"anyOf":[{"type":"INTEGER"},{}]}}},"required":["z"],"propertyOrdering":["z"]}"#)
                .unwrap(),
            r#"{"type":"object","properties":{"z":{"type":["string","null"],"description":"TYPE"},"a":{"type":"array","items":{"anyOf":[{"type":"integer"},{}]}}},"required":["z"]}"#
        );
        assert_eq!(convert("7"), None);
    }
}
