//! Reads the fields of a JSON object one by one, and lists those that remain unread.

use super::json_scan::borrowed_value::Node;
use super::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Serialize;
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

const DUPLICATE_FIELD: Untranslatable = Untranslatable::Unreadable { field: "(duplicate field)" };

/// The unread fields of a JSON object.
#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub(crate) struct ObjectReader<'a> {
    fields: BTreeMap<Cow<'a, str>, &'a RawValue>,
    /// The object, if it has an index that speeds up [`Self::take`].
    #[serde(skip)]
    source: Node<'a>,
}

/// A field's name. Serde borrows a `Cow` only as a field.
#[derive(serde::Deserialize)]
#[serde(transparent)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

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
                while let Some((Name(name), value)) = map.next_entry()? {
                    if fields.insert(name, value).is_some() {
                        return Err(M::Error::custom("duplicate field"));
                    }
                }
                Ok(ObjectReader { fields, source: Node::default() })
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

    /// Does the same for a value of a validated body, without scanning it.
    pub(crate) fn of_node(object: Node<'a>) -> Result<Self, Untranslatable> {
        Ok(Self { source: object, ..object.decode().map_err(|_| DUPLICATE_FIELD)? })
    }

    /// Converts the field names to camel case. Google's API accepts `max_tokens` for `maxTokens`.
    ///
    /// # Errors
    /// A field is present in both spellings.
    pub(crate) fn in_camel_case(self) -> Result<Self, Untranslatable> {
        let mut fields = BTreeMap::new();
        for (name, value) in self.fields {
            if fields.insert(camel_case(&name).into(), value).is_some() {
                return Err(DUPLICATE_FIELD);
            }
        }
        Ok(Self { fields, source: self.source })
    }

    /// Removes and decodes a field. Returns `None` if it is absent or `null`.
    ///
    /// # Errors
    /// The value has the wrong type.
    pub(crate) fn take<T: Deserialize<'a>>(
        &mut self,
        field: &'static str,
    ) -> Result<Option<T>, Untranslatable> {
        let Some(value) = self.fields.remove(field) else { return Ok(None) };
        self.source.decode_inner(value).map_err(|_| Untranslatable::Unreadable { field })
    }

    /// Removes a field without decoding it. Returns `None` if it is absent or `null`.
    pub(crate) fn take_raw(&mut self, field: &str) -> Option<&'a RawValue> {
        self.fields.remove(field).filter(|value| value.get() != "null")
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
        self.fields.get(field).copied()
    }

    /// Returns the names of the unread fields that are not `null`.
    pub(crate) fn remaining(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().filter(|(_, value)| value.get() != "null").map(|(name, _)| &**name)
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
