//! Reads the fields of a JSON object one by one, and lists those that remain unread.

use super::request_error::Untranslatable;
use serde::Serialize;
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt;

const TWICE: Untranslatable = Untranslatable::Unreadable { field: "(one that stands twice)" };

/// What is left of an object.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ObjectReader<'a>(BTreeMap<String, &'a RawValue>);

/// Reads an object in which no field stands twice: of two, this reader could believe one and a provider the other.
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
                        return Err(M::Error::custom("a field stands twice"));
                    }
                }
                Ok(ObjectReader(fields))
            }
        }
        deserializer.deserialize_map(Fields)
    }
}

impl<'a> ObjectReader<'a> {
    /// All fields of an object.
    ///
    /// # Errors
    /// It is none, or a field stands twice.
    pub(crate) fn of(object: &'a [u8]) -> Result<Self, Untranslatable> {
        serde_json::from_slice(object).map_err(|_| TWICE)
    }

    /// The same with names as Google writes them: its API takes `max_tokens` for `maxTokens`.
    ///
    /// # Errors
    /// A field stands there under both names.
    pub(crate) fn in_camel_case(self) -> Result<Self, Untranslatable> {
        let mut fields = BTreeMap::new();
        for (name, value) in self.0 {
            if fields.insert(camel_case(&name), value).is_some() {
                return Err(TWICE);
            }
        }
        Ok(Self(fields))
    }

    /// The value of a field, if it is there and not `null`.
    ///
    /// # Errors
    /// It is of another type.
    pub(crate) fn take<T: Deserialize<'a>>(
        &mut self,
        field: &'static str,
    ) -> Result<Option<T>, Untranslatable> {
        let Some(value) = self.0.remove(field) else { return Ok(None) };
        serde_json::from_str(value.get()).map_err(|_| Untranslatable::Unreadable { field })
    }

    /// The value of a field, as it is written.
    pub(crate) fn get(&self, field: &str) -> Option<&'a RawValue> {
        self.0.get(field).copied()
    }

    /// The names of all that is left and says something.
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
