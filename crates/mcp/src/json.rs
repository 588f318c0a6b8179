//! A JSON object whose values stay text, so that an edit changes no number and loses no field.

use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::de::{Deserializer, Error as _, MapAccess, Visitor};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt;

const FIELDS_MAX: usize = 10_000;
/// The protocol's own objects have a lower limit, so that they still parse after the gateway has added fields.
const PROTOCOL_FIELDS_MAX: usize = 1_000;
/// Up to this many names, comparing all pairs is faster than sorting.
const FEW_FIELDS: usize = 8;

/// An object's decoded names and undecoded values, in their order. No name occurs twice.
#[derive(Clone, Debug, Default)]
pub(crate) struct Object<'a> {
    fields: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    pub(crate) is_changed: bool,
}

#[derive(Deserialize)]
struct Decoded<'a>(#[serde(borrow)] Cow<'a, str>);

/// Decodes a JSON string.
pub(crate) fn decode(json: &str) -> Option<Cow<'_, str>> {
    serde_json::from_str(json).ok().map(|Decoded(text)| text)
}

pub(crate) fn encode(value: &(impl Serialize + ?Sized)) -> String {
    serde_json::to_string(value).expect("the value has only text for keys")
}

/// Returns the undecoded items of a JSON array.
pub(crate) fn items(json: &str) -> Option<Vec<&str>> {
    Some(serde_json::from_str::<Vec<&RawValue>>(json).ok()?.into_iter().map(RawValue::get).collect())
}

/// Returns whether a lenient parser could take one name for another. Go's ignores case, also that of `ſ` and the
/// Kelvin sign, and some in C stop at a zero byte.
#[must_use]
pub fn resembles(name: &str, known: &str) -> bool {
    if name.len() <= known.len() || name.bytes().all(|byte| byte.is_ascii_graphic()) {
        return name != known && name.eq_ignore_ascii_case(known);
    }
    name.split('\0').next().unwrap_or_default().to_uppercase().to_lowercase().eq_ignore_ascii_case(known)
}

impl<'a> Object<'a> {
    pub(crate) fn parse(json: &'a str) -> Option<Self> {
        serde_json::from_str(json).ok()
    }

    /// Parses a message that has been validated already.
    pub(crate) fn of(message: &'a [u8]) -> Self {
        serde_json::from_slice(message).expect("the message was validated")
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().map(|(name, value)| (&**name, &**value))
    }

    fn repeats_name(&self) -> bool {
        let names = || self.fields().map(|(name, _)| name);
        if self.fields.len() <= FEW_FIELDS {
            return names().enumerate().any(|(index, name)| names().take(index).any(|it| it == name));
        }
        let mut sorted: Vec<_> = names().collect();
        sorted.sort_unstable();
        sorted.windows(2).any(|pair| pair[0] == pair[1])
    }

    fn to_json(&self) -> String {
        let bytes: usize = self.fields().map(|(name, value)| name.len() + value.len() + 4).sum();
        let mut json = String::with_capacity(bytes + 2);
        json.push('{');
        for (index, (name, value)) in self.fields.iter().enumerate() {
            json.push_str(if index == 0 { "" } else { "," });
            match name {
                // A name with an escape is never borrowed.
                Cow::Borrowed(name) => json.extend(["\"", *name, "\":", value]),
                Cow::Owned(name) => json.extend([&*encode(name), ":", value]),
            }
        }
        json + "}"
    }

    /// Returns whether every parser reads the same values under these names.
    pub(crate) fn is_unambiguous(&self, known: &[&str]) -> bool {
        self.fields.len() <= PROTOCOL_FIELDS_MAX
            && !self.fields().any(|(name, _)| known.iter().any(|known| resembles(name, known)))
    }

    /// Returns a field's JSON, unless it is absent or null.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.fields().find(|(it, _)| *it == name).map(|(_, value)| value).filter(|value| *value != "null")
    }

    pub(crate) fn text(&self, name: &str) -> Option<Cow<'_, str>> {
        decode(self.get(name)?)
    }

    /// Returns a nested object, or an empty one if the field holds none.
    pub(crate) fn object(&self, name: &str) -> Object<'_> {
        self.get(name).and_then(Object::parse).unwrap_or_default()
    }

    pub(crate) fn set(&mut self, name: &'static str, json: impl Into<Cow<'a, str>>) {
        self.is_changed = true;
        match self.fields.iter_mut().find(|(it, _)| it == name) {
            Some((_, value)) => *value = json.into(),
            None => self.fields.push((name.into(), json.into())),
        }
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(&str) -> bool) {
        self.is_changed |= self.fields.extract_if(.., |(name, _)| !keeps(name)).count() > 0;
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.retain(|it| it != name);
    }

    pub(crate) fn edit_text(&mut self, name: &'static str, edit: impl FnOnce(&str) -> String) {
        if let Some(text) = self.text(name).map(|it| edit(&it)) {
            self.set(name, encode(&text));
        }
    }

    /// Edits a nested object. An edit that sets a field creates the object if necessary.
    pub(crate) fn edit(&mut self, name: &'static str, edit: impl FnOnce(&mut Object<'_>)) {
        let mut nested = self.object(name);
        edit(&mut nested);
        if let Some(json) = nested.is_changed.then(|| nested.to_json()) {
            self.set(name, json);
        }
    }

    /// Edits the objects of a nested array, and keeps those for which `edit` returns true.
    pub(crate) fn edit_each(&mut self, name: &'static str, mut edit: impl FnMut(&mut Object<'_>) -> bool) {
        let Some(old) = self.get(name).and_then(items) else { return };
        let new: Vec<Cow<'_, str>> = (old.iter())
            .filter_map(|json| {
                let mut item = Object::parse(json)?;
                edit(&mut item).then(|| if item.is_changed { item.to_json().into() } else { (*json).into() })
            })
            .collect();
        if let Some(json) = (new != old).then(|| format!("[{}]", new.join(","))) {
            self.set(name, json);
        }
    }
}

/// Edits a validated message. Returns the same bytes if nothing changes.
pub(crate) fn edited(message: &Bytes, edit: impl FnOnce(&mut Object<'_>)) -> Bytes {
    let mut envelope = Object::of(message);
    edit(&mut envelope);
    if envelope.is_changed { envelope.to_json().into() } else { message.clone() }
}

impl fmt::Display for Object<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_json())
    }
}

impl<'de> Deserialize<'de> for Object<'de> {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Object<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((Decoded(name), value)) = map.next_entry::<Decoded<'de>, &RawValue>()? {
            if self.fields.len() == FIELDS_MAX {
                return Err(A::Error::custom("too many fields"));
            }
            self.fields.push((name, value.get().into()));
        }
        if self.repeats_name() { Err(A::Error::custom("a repeated field")) } else { Ok(self) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_stays_readable_whichever_field_an_edit_makes_the_first() {
        let message = Bytes::from_static(br#"{"result":{"a":1,"$serde_json::private::RawValue":2}}"#);
        let message = edited(&message, |envelope| envelope.edit("result", |result| result.remove("a")));
        assert_eq!(Object::of(&message).get("result"), Some(r#"{"$serde_json::private::RawValue":2}"#));
    }
}
