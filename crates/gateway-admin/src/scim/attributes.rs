//! The attributes that are stored for users and groups. Providers send many more, which are ignored.

use super::response::ScimError;
use serde_json::{Map, Value};

const TEXT_BYTES_MAX: usize = 512;

/// A resource type. Its `Debug` form is its name in the protocol.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    User,
    Group,
}

/// An attribute's name and type.
pub(super) type Attribute = (&'static str, Type);

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Type {
    Text,
    /// The name of the resource: required, and unique in any letter case.
    UniqueText,
    Boolean,
    UserReference,
    Complex(&'static [Attribute]),
    List(&'static [Attribute]),
}

const USER: &[Attribute] = &[
    ("externalId", Type::Text),
    ("userName", Type::UniqueText),
    ("displayName", Type::Text),
    ("active", Type::Boolean),
    (
        "name",
        Type::Complex(&[("formatted", Type::Text), ("givenName", Type::Text), ("familyName", Type::Text)]),
    ),
    ("emails", Type::List(&[("value", Type::Text), ("type", Type::Text), ("primary", Type::Boolean)])),
];
const GROUP: &[Attribute] = &[
    ("externalId", Type::Text),
    ("displayName", Type::UniqueText),
    ("members", Type::List(&[("value", Type::Text), ("$ref", Type::UserReference)])),
];

impl Kind {
    pub(super) const ALL: [Self; 2] = [Self::User, Self::Group];

    pub(super) fn urn(self) -> String {
        format!("urn:ietf:params:scim:schemas:core:2.0:{self:?}")
    }

    pub(super) const fn attributes(self) -> &'static [Attribute] {
        match self {
            Self::User => USER,
            Self::Group => GROUP,
        }
    }
}

/// Removes the URN of a core schema from the start of a path.
pub(super) fn short_path(path: &str) -> &str {
    let strip =
        |urn: String| path.split_at_checked(urn.len()).filter(|(head, _)| head.eq_ignore_ascii_case(&urn));
    Kind::ALL.into_iter().find_map(|kind| strip(kind.urn() + ":")).map_or(path, |(_, rest)| rest).trim()
}

/// Finds an attribute by its name in any letter case.
pub(super) fn find(attributes: &[Attribute], name: &str) -> Option<Attribute> {
    attributes.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).copied()
}

/// Returns an object's field by its name in any letter case, or null.
pub(super) fn field<'a>(object: &'a Value, name: &str) -> &'a Value {
    let found =
        object.as_object().and_then(|fields| fields.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)));
    found.map_or(&Value::Null, |(_, value)| value)
}

/// Returns the items of a list. Another value counts as a list of one, and null as an empty one.
pub(super) fn items(value: &Value) -> &[Value] {
    if value.is_null() { &[] } else { value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) }
}

/// Returns the known attributes of an object that have a value, under their proper names.
pub(super) fn read(attributes: &[Attribute], object: &Value) -> Result<Map<String, Value>, ScimError> {
    let values = attributes.iter().map(|it| Ok((it.0.to_owned(), read_value(*it, field(object, it.0))?)));
    values.filter(|value| !matches!(value, Ok((_, Value::Null)))).collect()
}

/// Checks one value. An empty one becomes null.
pub(super) fn read_value((name, kind): Attribute, value: &Value) -> Result<Value, ScimError> {
    let invalid = |expected: &str| Err(ScimError::of("invalidValue", format!("{name} must be {expected}")));
    let is_empty = value.is_null() || value.as_str().is_some_and(|text| text.trim().is_empty());
    match kind {
        Type::UniqueText if is_empty => invalid("given"),
        _ if is_empty => Ok(Value::Null),
        Type::Text | Type::UniqueText | Type::UserReference => match value.as_str() {
            Some(text) if text.len() <= TEXT_BYTES_MAX => Ok(value.clone()),
            Some(_) | None => invalid(&format!("a string of at most {TEXT_BYTES_MAX} bytes")),
        },
        // Microsoft Entra ID sends "False".
        Type::Boolean => {
            match value.as_bool().or_else(|| value.as_str()?.to_ascii_lowercase().parse().ok()) {
                Some(flag) => Ok(flag.into()),
                None => invalid("true or false"),
            }
        }
        Type::Complex(_) if !value.is_object() => invalid("an object"),
        Type::Complex(parts) => Ok(Some(read(parts, value)?).filter(|fields| !fields.is_empty()).into()),
        Type::List(parts) => {
            let read = items(value).iter().map(|item| read_value((name, Type::Complex(parts)), item));
            let read: Vec<_> = read.filter(|item| *item != Ok(Value::Null)).collect::<Result<_, _>>()?;
            Ok(Some(read).filter(|items| !items.is_empty()).into())
        }
    }
}

/// Keeps only the attributes with these paths, or else removes them.
pub(super) fn project(value: &mut Value, paths: &[&str], keeps: bool) {
    if let Value::Array(items) = value {
        return items.iter_mut().for_each(|item| project(item, paths, keeps));
    }
    let Value::Object(fields) = value else { return };
    fields.retain(|name, inner| {
        let is_named = paths.iter().any(|path| path.eq_ignore_ascii_case(name));
        let below = paths
            .iter()
            .filter_map(|path| path.split_once('.'))
            .filter(|(head, _)| head.eq_ignore_ascii_case(name));
        let below: Vec<_> = below.map(|(_, rest)| rest).filter(|_| !is_named).collect();
        if !below.is_empty() {
            project(inner, &below, keeps);
        }
        name == "id" || name == "schemas" || !below.is_empty() || is_named == keeps
    });
}
