//! The text of a JSON value, which serde passes through unchanged.
//!
//! Use these types for traffic, instead of `serde_json`'s own `RawValue`. That one scans its text whenever one is
//! made, and decoders make them at every level of a body, which triples the instructions of an agent's request. It
//! also refuses some valid objects by their first field's name, so an edit could make a valid message unreadable.

use ref_cast::{RefCastCustom, ref_cast_custom};
use serde::de::{Error, MapAccess, Unexpected, Visitor};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Borrow;
use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

/// To `serde_json`, a raw value is a struct of this name, whose only field has the same name and holds the text.
pub const RAW_VALUE: &str = "$serde_json::private::RawValue";

/// One valid JSON value, without white space around it.
#[derive(Debug, RefCastCustom)]
#[repr(transparent)]
pub struct RawValue(str);

/// An owned [`RawValue`].
#[derive(Clone, Debug)]
pub struct RawValueBuf(String);

impl RawValue {
    #[ref_cast_custom]
    #[inline]
    const fn new(json: &str) -> &Self;

    /// Takes a text, without the white space around it.
    ///
    /// # Errors
    /// It is not one JSON value.
    pub fn from_string(json: String) -> serde_json::Result<RawValueBuf> {
        let value = serde_json::from_str::<&Self>(&json)?;
        Ok(if value.0.len() < json.len() { value.to_owned() } else { RawValueBuf(json) })
    }

    /// Returns the text.
    #[must_use]
    pub const fn get(&self) -> &str {
        &self.0
    }
}

/// Encodes a value.
///
/// # Errors
/// The value has no form in JSON, such as a map whose keys are lists.
pub fn to_raw_value<T: Serialize + ?Sized>(value: &T) -> serde_json::Result<RawValueBuf> {
    serde_json::to_string(value).map(RawValueBuf)
}

impl fmt::Display for RawValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl From<RawValueBuf> for Box<str> {
    fn from(value: RawValueBuf) -> Self {
        value.0.into()
    }
}

impl ToOwned for RawValue {
    type Owned = RawValueBuf;

    fn to_owned(&self) -> RawValueBuf {
        RawValueBuf(self.0.to_owned())
    }
}

impl Deref for RawValueBuf {
    type Target = RawValue;

    #[inline]
    fn deref(&self) -> &RawValue {
        RawValue::new(&self.0)
    }
}

impl Borrow<RawValue> for RawValueBuf {
    fn borrow(&self) -> &RawValue {
        self
    }
}

impl Serialize for RawValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut value = serializer.serialize_struct(RAW_VALUE, 1)?;
        value.serialize_field(RAW_VALUE, &self.0)?;
        value.end()
    }
}

impl Serialize for RawValueBuf {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(serializer)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for &'a RawValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(RAW_VALUE, Text::<&str>(PhantomData)).map(RawValue::new)
    }
}

impl<'de> Deserialize<'de> for RawValueBuf {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(RAW_VALUE, Text(PhantomData)).map(Self)
    }
}

/// Reads a raw value's text as a `T`.
struct Text<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Text<T> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any valid JSON value")
    }

    #[inline]
    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<T, A::Error> {
        if fields.next_key()? != Some(RAW_VALUE) {
            return Err(A::Error::invalid_type(Unexpected::Map, &self));
        }
        fields.next_value()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn serde_json_passes_the_text_through_in_both_directions() {
        let values: Vec<&RawValue> = serde_json::from_str(r#"[ 1.0e0, {"a" : "\u0062"} ]"#).unwrap();
        assert_eq!(serde_json::to_string(&values).unwrap(), r#"[1.0e0,{"a" : "\u0062"}]"#);
        assert_eq!(RawValue::from_string(" [ 1 ]\n".to_owned()).unwrap().get(), "[ 1 ]");
        assert!(RawValue::from_string("1,2".to_owned()).is_err());
    }

    #[test]
    fn a_client_cannot_pass_off_a_string_as_a_raw_value() {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Buffered {
            Raw(RawValueBuf),
        }
        let forged = format!(r#"{{"{RAW_VALUE}":"1,2"}}"#);
        assert_eq!(serde_json::from_str::<&RawValue>(&forged).unwrap().get(), forged);
        assert!(serde_json::from_str(&forged).map(|Buffered::Raw(it)| it).is_err());
    }
}
