//! Reads the fields of a JSON object one by one, and lists those that remain unread.

use super::request_error::Untranslatable;
use serde::Serialize;
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt;

const DUPLICATE_FIELD: Untranslatable = Untranslatable::Unreadable { field: "(duplicate field)" };

/// The unread fields of a JSON object.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ObjectReader<'a>(BTreeMap<String, &'a RawValue>);

/// Rejects duplicate fields, because the gateway and the provider could each use a different value.
impl<'a> Deserialize<'a> for ObjectReader<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields;
        impl<'a> Visitor<'a> for Fields {
            type Value = ObjectReader<'a>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<ObjectReader<'a>, M::Error> {
                let mut fields = BTreeMap::new();
                while let Some((name, value)) = map.next_entry::<String, &'a RawValue>()? {
                    if fields.insert(name, value).is_some() {
                        return Err(M::Error::custom("duplicate field"));
                    }
                }
                Ok(ObjectReader(fields))
            }
        }
        deserializer.deserialize_map(Fields)
    }
}

impl<'a> ObjectReader<'a> {
    /// Parses an object.
    ///
    /// # Errors
    /// The input is not an object, or has a duplicate field.
    pub(crate) fn of(object: &'a [u8]) -> Result<Self, Untranslatable> {
        serde_json::from_slice(object).map_err(|_| DUPLICATE_FIELD)
    }

    /// Converts the field names to camel case. Google's API accepts `max_tokens` for `maxTokens`.
    ///
    /// # Errors
    /// A field is present in both spellings.
    pub(crate) fn in_camel_case(self) -> Result<Self, Untranslatable> {
        let mut fields = BTreeMap::new();
        for (name, value) in self.0 {
            if fields.insert(camel_case(&name), value).is_some() {
                return Err(DUPLICATE_FIELD);
            }
        }
        Ok(Self(fields))
    }

    /// Removes and decodes a field. Returns `None` if it is absent or `null`.
    ///
    /// # Errors
    /// The value has the wrong type.
    pub(crate) fn take<T: Deserialize<'a>>(
        &mut self,
        field: &'static str,
    ) -> Result<Option<T>, Untranslatable> {
        let Some(value) = self.0.remove(field) else { return Ok(None) };
        serde_json::from_str(value.get()).map_err(|_| Untranslatable::Unreadable { field })
    }

    /// Removes a field without decoding it. Returns `None` if it is absent or `null`.
    pub(crate) fn take_raw(&mut self, field: &str) -> Option<&'a RawValue> {
        self.0.remove(field).filter(|value| value.get() != "null")
    }

    /// Removes a field that cannot be translated.
    ///
    /// # Errors
    /// The field switches something on.
    pub(crate) fn reject(&mut self, field: &'static str) -> Result<(), Untranslatable> {
        match self.take_raw(field).map(RawValue::get) {
            None | Some("false" | "[]") => Ok(()),
            Some(_) => Err(Untranslatable::Unsupported { field }),
        }
    }

    /// Returns the raw value of a field without removing it.
    pub(crate) fn get(&self, field: &str) -> Option<&'a RawValue> {
        self.0.get(field).copied()
    }

    /// Returns the names of the unread fields that are not `null`.
    pub(crate) fn remaining(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, value)| value.get() != "null").map(|(name, _)| name.as_str())
    }
}

fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut letters = word.chars();
        camel.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        camel.push_str(letters.as_str());
    }
    camel
}
