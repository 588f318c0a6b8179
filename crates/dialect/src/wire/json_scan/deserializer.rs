//! Decodes a value of a [`JsonBody`](super::json_body::JsonBody) with serde, and skips what the type does not read.
//!
//! Only lists, objects and strings without escapes are decoded here. Everything else, and every type error, is
//! left to `serde_json`, so the results are the same. The one exception is that a struct is never read from the
//! items of a list.

use super::borrowed_value::{Children, Node};
use quorate_raw_json::{RAW_VALUE, RawValue};
use serde::de::value::{BorrowedStrDeserializer, MapDeserializer};
use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::{Error, Result};
use std::marker::PhantomData;

impl<'a> Node<'a> {
    /// Decodes the value.
    pub(crate) fn decode<T: Deserialize<'a>>(self) -> Result<T> {
        self.decode_with(PhantomData)
    }

    /// Decodes a value that was borrowed from this one.
    pub(crate) fn decode_inner<T: Deserialize<'a>>(self, inner: &'a RawValue) -> Result<T> {
        self.inner(inner).decode()
    }

    /// Decodes the value with a seed.
    pub(crate) fn decode_with<S: DeserializeSeed<'a>>(self, seed: S) -> Result<S::Value> {
        if self.is_indexed() {
            return seed.deserialize(Validated(self));
        }
        // Only `serde_json` limits the recursion into a text of unknown depth.
        let mut json = serde_json::Deserializer::from_str(self.raw());
        seed.deserialize(&mut json).and_then(|value| json.end().map(|()| value))
    }
}

struct Validated<'a>(Node<'a>);

impl<'a> Validated<'a> {
    fn fallback(&self) -> serde_json::Deserializer<serde_json::de::StrRead<'a>> {
        serde_json::Deserializer::from_str(self.0.raw())
    }

    fn list<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        let mut items = self.0.children();
        let value = visitor.visit_seq(&mut items)?;
        Children::next_value(&mut items).map_or(Ok(value), |_| Err(Error::custom("too many items")))
    }
}

macro_rules! left_to_serde_json {
    ($($method:ident($($argument:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'a>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value> {
            self.fallback().$method($($argument,)* visitor)
        }
    )*};
}

impl<'a> Deserializer<'a> for Validated<'a> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        match self.0.raw().as_bytes().first() {
            Some(b'{') => visitor.visit_map(self.0.children()),
            Some(b'[') => self.list(visitor),
            Some(b'"') => self.deserialize_str(visitor),
            _ => self.fallback().deserialize_any(visitor),
        }
    }

    #[inline]
    fn deserialize_str<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        match self.0.plain_text() {
            Some(text) => visitor.visit_borrowed_str(text),
            None => self.fallback().deserialize_str(visitor),
        }
    }

    fn deserialize_string<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_str(visitor)
    }

    #[inline]
    fn deserialize_identifier<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_seq<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        if self.0.is_list() { self.list(visitor) } else { self.fallback().deserialize_seq(visitor) }
    }

    fn deserialize_map<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        if self.0.is_object() {
            visitor.visit_map(self.0.children())
        } else {
            self.fallback().deserialize_map(visitor)
        }
    }

    fn deserialize_struct<V: Visitor<'a>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        if self.0.is_object() {
            return visitor.visit_map(self.0.children());
        }
        // Serde would take the items for the fields in their order. The scan for billable features finds fields by
        // name, so it would miss an image or a tool that a translation then sends. PHP writes `[]` for `{}`.
        if self.0.is_list() && self.0.items().next().is_some() {
            return Err(Error::custom("expected an object"));
        }
        self.deserialize_seq(visitor)
    }

    #[inline]
    fn deserialize_newtype_struct<V: Visitor<'a>>(self, name: &'static str, visitor: V) -> Result<V::Value> {
        if name != RAW_VALUE {
            return self.fallback().deserialize_newtype_struct(name, visitor);
        }
        let field = (BorrowedStrDeserializer::new(name), BorrowedStrDeserializer::new(self.0.raw()));
        visitor.visit_map(MapDeserializer::new(std::iter::once(field)))
    }

    fn deserialize_ignored_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_unit()
    }

    left_to_serde_json! {
        deserialize_bool() deserialize_char() deserialize_unit() deserialize_bytes() deserialize_byte_buf()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
        deserialize_f32() deserialize_f64() deserialize_unit_struct(name: &'static str)
        deserialize_tuple(length: usize) deserialize_tuple_struct(name: &'static str, length: usize)
        deserialize_enum(name: &'static str, variants: &'static [&'static str])
    }
}

impl<'a> SeqAccess<'a> for Children<'a> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'a>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.next_value().map(|item| seed.deserialize(Validated(item))).transpose()
    }
}

impl<'a> MapAccess<'a> for Children<'a> {
    type Error = Error;

    #[inline]
    fn next_key_seed<S: DeserializeSeed<'a>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.next_name().map(|name| seed.deserialize(Validated(name))).transpose()
    }

    #[inline]
    fn next_value_seed<S: DeserializeSeed<'a>>(&mut self, seed: S) -> Result<S::Value> {
        let value = Children::next_value(self).ok_or_else(|| Error::custom("a field has no value"))?;
        seed.deserialize(Validated(value))
    }
}
