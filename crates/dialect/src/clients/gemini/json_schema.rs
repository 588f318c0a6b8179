//! Converts Gemini's older schema format, a subset of OpenAPI's, to JSON Schema.
//!
//! That format writes types in upper case and marks nullable values with a separate field.

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;

/// The fields of an object in their order, which means something to a model.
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

/// The schema; `None` if it is none.
pub(super) fn json_schema(schema: &RawValue) -> Option<Box<RawValue>> {
    let mut written = String::with_capacity(schema.get().len());
    write_schema(schema.get(), &mut written)?;
    RawValue::from_string(written).ok()
}

fn write_schema(schema: &str, into: &mut String) -> Option<()> {
    let Fields(fields) = serde_json::from_str(schema).ok()?;
    let is_nullable = fields.iter().any(|(name, value)| name == "nullable" && value.get() == "true");
    let fields = fields.iter().filter(|(name, _)| name != "nullable" && name != "propertyOrdering");
    write_object(fields, into, |name, value, into| match name {
        "type" if is_nullable => {
            into.push_str(&format!("[{},\"null\"]", value.to_ascii_lowercase()));
            Some(())
        }
        "type" => {
            into.push_str(&value.to_ascii_lowercase());
            Some(())
        }
        "items" => write_schema(value, into),
        "properties" => {
            let Fields(properties) = serde_json::from_str(value).ok()?;
            write_object(properties.iter(), into, |_, value, into| write_schema(value, into))
        }
        "anyOf" => write_list(value, into),
        _ => {
            into.push_str(value);
            Some(())
        }
    })
}

fn write_object<'f>(
    fields: impl Iterator<Item = &'f (String, &'f RawValue)>,
    into: &mut String,
    mut write: impl FnMut(&str, &str, &mut String) -> Option<()>,
) -> Option<()> {
    let mut before = '{';
    for (name, value) in fields {
        into.push(before);
        into.push_str(&serde_json::to_string(name).ok()?);
        into.push(':');
        write(name, value.get(), into)?;
        before = ',';
    }
    if before == '{' {
        into.push('{');
    }
    into.push('}');
    Some(())
}

fn write_list(schemas: &str, into: &mut String) -> Option<()> {
    let schemas: Vec<&RawValue> = serde_json::from_str(schemas).ok()?;
    into.push('[');
    for (place, schema) in schemas.iter().enumerate() {
        if place > 0 {
            into.push(',');
        }
        write_schema(schema.get(), into)?;
    }
    into.push(']');
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_are_written_small_and_fields_keep_their_order() {
        let of = |schema: &str| {
            json_schema(serde_json::from_str(schema).unwrap()).map(|schema| schema.get().to_owned())
        };
        assert_eq!(
            of(r#"{"type":"OBJECT","properties":{"z":{"type":"STRING","nullable":true,"description":"TYPE"},
                "a":{"type":"ARRAY","items":{"anyOf":[{"type":"INTEGER"},{}]}}},"required":["z"],"propertyOrdering":["z"]}"#)
                .unwrap(),
            r#"{"type":"object","properties":{"z":{"type":["string","null"],"description":"TYPE"},"a":{"type":"array","items":{"anyOf":[{"type":"integer"},{}]}}},"required":["z"]}"#
        );
        assert_eq!(of("7"), None);
    }
}
