//! Presents [`Options`] and [`ServiceOptions`] as fields of their objects, in JSON and in schemas.
//!
//! A reader takes the options out before it deserialises the released type, and a writer adds them. The names
//! come from the schemas of those types, so a new option needs no code here.

use crate::options::{Options, ServiceOptions};
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::sync::LazyLock;

type Fields = Map<String, Value>;

/// The table of a key that has both options and fields of the released spec.
const SHARED_TABLE: &str = "bounds";
/// The field of a key that the released spec stores, except for the one value that the spec lacks.
const SHARED_FIELD: (&str, &str) = ("without_quorum", "always_closed");

static SCHEMA: LazyLock<Value> = LazyLock::new(inline_schema::<Options>);
static SERVICE_SCHEMA: LazyLock<Value> = LazyLock::new(inline_schema::<ServiceOptions>);

/// The options that a kind of object has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionKind {
    /// It has none.
    Absent,
    /// It has [`Options`], as a team, an organisation and the cluster do.
    Tenant,
    /// It has [`Options`], some of which share a field with its spec.
    Key,
    /// It has [`ServiceOptions`].
    Service,
}

/// The options of the objects in a configuration document, each at the index of its object.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ListedOptions {
    /// The options of the organisations.
    pub organisations: Vec<Options>,
    /// The options of the teams.
    pub teams: Vec<Options>,
    /// The options of the keys.
    pub keys: Vec<Options>,
    /// The options of the guardrails.
    pub guardrails: Vec<ServiceOptions>,
    /// The options of the MCP servers.
    pub mcp_servers: Vec<ServiceOptions>,
}

impl OptionKind {
    /// Returns the JSON pointers of the fields that the released spec lacks.
    #[must_use]
    pub fn pointers(self) -> Vec<String> {
        match self {
            Self::Absent => Vec::new(),
            Self::Tenant => pointers_in(&SCHEMA, ""),
            Self::Key => pointers_in(&SCHEMA, "")
                .into_iter()
                .filter(|it| it.strip_prefix('/') != Some(SHARED_FIELD.0))
                .collect(),
            Self::Service => pointers_in(&SERVICE_SCHEMA, ""),
        }
    }
}

impl ListedOptions {
    /// Removes the options from a document's objects, and returns them unvalidated, under the same paths.
    pub fn take(document: &mut Value) -> Value {
        let mut take = |table: &str, from: fn(&mut Value) -> Value| -> Value {
            document.get_mut(table).and_then(Value::as_array_mut).into_iter().flatten().map(from).collect()
        };
        json!({
            "organisations": take("organisations", Options::take),
            "teams": take("teams", Options::take),
            "keys": take("keys", Options::take_from_key),
            "guardrails": take("guardrails", ServiceOptions::take),
            "mcp_servers": take("mcp_servers", ServiceOptions::take),
        })
    }
}

impl Options {
    /// Removes the options from a tenant, or the cluster's from a document, and returns them unvalidated.
    pub fn take(object: &mut Value) -> Value {
        take_fields(object, option_names()).into()
    }

    /// Removes the options from a key, and returns them unvalidated.
    pub fn take_from_key(key: &mut Value) -> Value {
        let (field, value) = SHARED_FIELD;
        let is_option =
            key[field].as_str().is_some_and(|it| it.trim().replace('-', "_").eq_ignore_ascii_case(value));
        let names = option_names().filter(|name| *name != SHARED_TABLE && (*name != field || is_option));
        let mut taken = take_fields(key, names);
        if let Some(shared) = key.get_mut(SHARED_TABLE) {
            let names = properties(&SCHEMA["properties"][SHARED_TABLE]).map(|(name, _)| name.as_str());
            taken.insert(SHARED_TABLE.to_owned(), take_fields(shared, names).into());
        }
        taken.into()
    }

    /// Returns a rendered object with the options that are set.
    #[must_use]
    pub fn added_to(&self, mut object: Value) -> Value {
        merge(&mut object, json!(self));
        object
    }
}

impl ServiceOptions {
    /// Removes the options from a guardrail or an MCP server, and returns them unvalidated.
    pub fn take(object: &mut Value) -> Value {
        take_fields(object, properties(&SERVICE_SCHEMA).map(|(name, _)| name.as_str())).into()
    }

    /// Returns a rendered object with the options that are set.
    #[must_use]
    pub fn added_to(&self, mut object: Value) -> Value {
        merge(&mut object, json!(self));
        object
    }
}

/// Returns the names of the fields of [`Options`].
pub fn option_names() -> impl Iterator<Item = &'static str> {
    properties(&SCHEMA).map(|(name, _)| name.as_str())
}

/// Adds the options to an object's schema. It is a function for `#[schemars(transform)]`.
pub fn add_options_to_schema(schema: &mut Schema) {
    add_properties(schema, &SCHEMA);
}

/// Adds the options under `bounds` to the schema of a key's table of that name.
pub(crate) fn add_bound_options_to_schema(schema: &mut Schema) {
    add_properties(schema, &SCHEMA["properties"][SHARED_TABLE]);
}

/// Adds the options to the schema of a guardrail or an MCP server.
pub(crate) fn add_service_options_to_schema(schema: &mut Schema) {
    add_properties(schema, &SERVICE_SCHEMA);
}

fn inline_schema<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::default().with(|it| it.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>().to_value()
}

fn add_properties(schema: &mut Schema, from: &Value) {
    let Some(own) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    for (name, property) in properties(from) {
        own.entry(name).or_insert_with(|| property.clone());
    }
}

fn properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    schema["properties"].as_object().into_iter().flatten()
}

fn pointers_in(schema: &Value, at: &str) -> Vec<String> {
    let inner: Vec<_> =
        properties(schema).flat_map(|(name, it)| pointers_in(it, &format!("{at}/{name}"))).collect();
    if inner.is_empty() { vec![at.to_owned()] } else { inner }
}

fn take_fields<'a>(object: &mut Value, names: impl Iterator<Item = &'a str>) -> Fields {
    names.filter_map(|name| object.as_object_mut()?.remove_entry(name)).collect()
}

fn merge(target: &mut Value, added: Value) {
    match (target, added) {
        (Value::Object(fields), Value::Object(added)) => {
            added.into_iter().for_each(|(name, it)| merge(fields.entry(name).or_insert(Value::Null), it));
        }
        (target, added) => *target = added,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_leave_a_key_its_own_bounds_and_return_to_their_place() {
        let written = json!({ "label": "a", "bounds": { "mode": "estimate", "parallel_requests": 2 } });
        let mut key = written.clone();
        let options: Options = serde_json::from_value(Options::take_from_key(&mut key)).unwrap();
        assert_eq!(key, json!({ "label": "a", "bounds": { "parallel_requests": 2 } }));
        assert_eq!(options.added_to(key), written);
    }

    #[test]
    fn a_value_of_the_wrong_shape_is_left_for_its_reader_to_reject() {
        let written = json!({ "teams": 3, "keys": [7, { "bounds": "estimate" }] });
        let mut document = written.clone();
        let listed: ListedOptions = serde_json::from_value(ListedOptions::take(&mut document)).unwrap();
        assert_eq!((document, listed.keys), (written, vec![Options::default(); 2]));
    }
}
