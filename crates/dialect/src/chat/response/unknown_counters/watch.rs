//! Wraps serde's traits, to see the numbers that a type skips while it is decoded.

use super::{UnknownCounters, is_harmless};
use serde::Deserialize;
use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use std::borrow::Cow;
use std::fmt;

impl UnknownCounters {
    /// Wraps the deserializer of a usage, and notes the numbers that its type skips. Their paths start with `field`.
    pub(crate) fn watch<'w, 'de, D: Deserializer<'de>>(
        &'w mut self,
        field: &'w str,
        usage: D,
    ) -> impl Deserializer<'de, Error = D::Error> + use<'w, 'de, D> {
        Watch::new(usage, field, self)
    }

    /// Decodes the text of a usage through [`Self::watch`].
    pub(crate) fn read<'a, T: Deserialize<'a>>(
        &mut self,
        field: &str,
        usage: &'a str,
    ) -> serde_json::Result<T> {
        let mut json = serde_json::Deserializer::from_str(usage);
        let value = T::deserialize(self.watch(field, &mut json))?;
        json.end().map(|()| value)
    }
}

/// A deserializer, visitor, seed or list that passes the watch on to whatever it contains.
struct Watch<'w, T> {
    inner: T,
    place: Place<'w>,
    unknown: &'w mut UnknownCounters,
}

/// The field that is being decoded.
#[derive(Clone, Copy)]
struct Place<'w> {
    parent: Option<&'w Self>,
    name: &'w str,
}

/// An object, and the name of its current field.
struct Fields<'w, 'de, A>(Watch<'w, A>, Name<'de>);

#[derive(Default, Deserialize)]
#[serde(transparent)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

impl Place<'_> {
    fn path(&self) -> String {
        let parent = self.parent.map(Self::path).unwrap_or_default();
        [parent.as_str(), if parent.is_empty() { "" } else { "." }, self.name].concat()
    }
}

impl<'w, T> Watch<'w, T> {
    const fn new(inner: T, name: &'w str, unknown: &'w mut UnknownCounters) -> Self {
        Self { inner, place: Place { parent: None, name }, unknown }
    }

    /// Returns the wrapped value, and the same watch around another.
    fn swap<U>(self, other: U) -> (T, Watch<'w, U>) {
        (self.inner, Watch { inner: other, place: self.place, unknown: self.unknown })
    }

    fn note(self, is_zero: bool) -> T {
        if !is_zero {
            self.unknown.add(&self.place.path());
        }
        self.inner
    }
}

macro_rules! watched {
    ($($method:ident($($argument:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value, D::Error> {
            let (inner, visitor) = self.swap(visitor);
            inner.$method($($argument,)* visitor)
        }
    )*};
}

macro_rules! unwatched {
    ($($method:ident($($argument:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value, D::Error> {
            self.inner.$method($($argument,)* visitor)
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Watch<'_, D> {
    type Error = D::Error;

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        if is_harmless(self.place.name) {
            return self.inner.deserialize_ignored_any(visitor);
        }
        let (inner, skipped) = self.swap(IgnoredAny);
        inner.deserialize_any(skipped).and_then(|IgnoredAny| visitor.visit_unit())
    }

    watched! {
        deserialize_option() deserialize_seq()
        deserialize_struct(name: &'static str, fields: &'static [&'static str])
    }

    unwatched! {
        deserialize_any() deserialize_bool() deserialize_char() deserialize_unit() deserialize_map()
        deserialize_str() deserialize_string() deserialize_bytes() deserialize_byte_buf() deserialize_identifier()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_f32()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_f64()
        deserialize_unit_struct(name: &'static str) deserialize_newtype_struct(name: &'static str)
        deserialize_tuple(length: usize) deserialize_tuple_struct(name: &'static str, length: usize)
        deserialize_enum(name: &'static str, variants: &'static [&'static str])
    }
}

/// A number that is read goes to its own visitor, so one that arrives here is skipped.
impl<'de, V: Visitor<'de>> Visitor<'de> for Watch<'_, V> {
    type Value = V::Value;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.expecting(out)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<V::Value, E> {
        self.note(number == 0).visit_u64(number)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<V::Value, E> {
        self.note(number == 0).visit_i64(number)
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<V::Value, E> {
        self.note(number == 0.0).visit_f64(number)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<V::Value, E> {
        self.inner.visit_bool(value)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<V::Value, E> {
        self.inner.visit_str(text)
    }

    fn visit_unit<E: de::Error>(self) -> Result<V::Value, E> {
        self.inner.visit_unit()
    }

    fn visit_none<E: de::Error>(self) -> Result<V::Value, E> {
        self.inner.visit_none()
    }

    fn visit_some<D: Deserializer<'de>>(self, value: D) -> Result<V::Value, D::Error> {
        let (visitor, value) = self.swap(value);
        visitor.visit_some(value)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<V::Value, A::Error> {
        let (visitor, items) = self.swap(items);
        visitor.visit_seq(items)
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<V::Value, A::Error> {
        let (visitor, fields) = self.swap(fields);
        visitor.visit_map(Fields(fields, Name::default()))
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Watch<'_, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<S::Value, D::Error> {
        let (seed, value) = self.swap(value);
        seed.deserialize(value)
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Watch<'_, A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.inner.next_element_seed(Watch { inner: seed, place: self.place, unknown: self.unknown })
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Fields<'_, 'de, A> {
    type Error = A::Error;

    #[inline]
    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        let Some(name) = self.0.inner.next_key()? else { return Ok(None) };
        self.1 = name;
        seed.deserialize(StrDeserializer::new(&self.1.0)).map(Some)
    }

    #[inline]
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        let Self(Watch { inner, place, unknown }, Name(name)) = self;
        inner.next_value_seed(Watch { inner: seed, place: Place { parent: Some(place), name }, unknown })
    }
}
