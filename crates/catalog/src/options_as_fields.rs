//! Presents [`Options`] and [`ObjectOptions`] as fields of their objects, in JSON and in schemas.
//!
//! A reader takes the options out before it deserialises the released type, and a writer adds them. The names
//! come from the schemas of those types, so a new option needs no code here.

use crate::options::{ObjectOptions, Options};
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

/// The fields of [`Options`] that only the cluster has.
const CLUSTER_FIELDS: [&str; 1] = ["price_source"];

static SCHEMA: LazyLock<Value> = LazyLock::new(inline_schema::<Options>);
static OBJECT_SCHEMA: LazyLock<Value> = LazyLock::new(inline_schema::<ObjectOptions>);

/// The options that a kind of object has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionKind {
    /// It has none.
    Absent,
    /// It has all [`Options`].
    Cluster,
    /// It has the [`Options`] that keys inherit, as a team and an organisation do.
    Tenant,
    /// It has [`Options`], some of which share a field with its spec.
    Key,
    /// It has these fields of [`ObjectOptions`].
    Object(&'static [&'static str]),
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
    pub guardrails: Vec<ObjectOptions>,
    /// The options of the MCP servers.
    pub mcp_servers: Vec<ObjectOptions>,
    /// The options of the providers.
    pub providers: Vec<ObjectOptions>,
    /// The options of the models.
    pub models: Vec<ObjectOptions>,
    /// The options of the receivers.
    pub receivers: Vec<ObjectOptions>,
}

impl OptionKind {
    /// The options of a guardrail.
    pub const SERVICE: Self = Self::Object(&["region", "zero_retention", "only_new_messages"]);
    /// The options of an MCP server.
    pub const MCP_SERVER: Self = Self::Object(&["region", "zero_retention", "send_caller"]);
    /// The options of a provider.
    pub const PROVIDER: Self = Self::Object(&["proxy"]);
    /// The options of a model.
    pub const MODEL: Self = Self::Object(&["base_model"]);
    /// The options of a receiver.
    pub const RECEIVER: Self = Self::Object(&["smtp_oauth"]);

    /// Returns whether the options are [`ObjectOptions`].
    #[must_use]
    pub const fn is_of_object(self) -> bool {
        matches!(self, Self::Object(_))
    }

    /// Removes the options from an object, or the cluster's from a document, and returns them unvalidated.
    pub fn take(self, object: &mut Value) -> Value {
        if self == Self::Key {
            return Options::take_from_key(object);
        }
        take_fields(object, self.fields().map(|(name, _)| name.as_str())).into()
    }

    /// Adds the options to an object's schema.
    pub fn add_to_schema(self, schema: &mut Schema) {
        add_properties(schema, self.fields());
    }

    /// Returns the first option that is set, although this kind lacks it.
    pub(crate) fn foreign_option(self, options: &ObjectOptions) -> Option<String> {
        let mut rest = json!(options);
        self.take(&mut rest);
        rest.as_object()?.keys().next().cloned()
    }

    /// Returns the name and the schema of each option.
    fn fields(self) -> impl Iterator<Item = (&'static String, &'static Value)> {
        let schema = if self.is_of_object() { &OBJECT_SCHEMA } else { &SCHEMA };
        properties(schema).filter(move |(name, _)| match self {
            Self::Absent => false,
            Self::Cluster => true,
            Self::Tenant | Self::Key => !CLUSTER_FIELDS.contains(&name.as_str()),
            Self::Object(names) => names.contains(&name.as_str()),
        })
    }

    /// Returns the JSON pointers of the fields that the released spec lacks.
    #[must_use]
    pub fn pointers(self) -> Vec<String> {
        let own = self.fields().filter(|(name, _)| self != Self::Key || *name != SHARED_FIELD.0);
        own.flat_map(|(name, schema)| pointers_in(schema, &format!("/{name}"))).collect()
    }
}

impl ListedOptions {
    /// Removes the options from a document's objects, and returns them unvalidated, under the same paths.
    pub fn take(document: &mut Value) -> Value {
        let tables = [
            ("organisations", OptionKind::Tenant),
            ("teams", OptionKind::Tenant),
            ("keys", OptionKind::Key),
            ("guardrails", OptionKind::SERVICE),
            ("mcp_servers", OptionKind::MCP_SERVER),
            ("providers", OptionKind::PROVIDER),
            ("models", OptionKind::MODEL),
            ("receivers", OptionKind::RECEIVER),
        ];
        let take = |(table, kind): (&str, OptionKind)| {
            let objects = document.get_mut(table).and_then(Value::as_array_mut).into_iter().flatten();
            (table.to_owned(), objects.map(|object| kind.take(object)).collect::<Value>())
        };
        tables.into_iter().map(take).collect()
    }
}

impl Options {
    /// Removes the cluster's options from a document, and returns them unvalidated.
    pub fn take(document: &mut Value) -> Value {
        OptionKind::Cluster.take(document)
    }

    /// Removes the options from a key, and returns them unvalidated.
    pub fn take_from_key(key: &mut Value) -> Value {
        let (field, value) = SHARED_FIELD;
        let is_option =
            key[field].as_str().is_some_and(|it| it.trim().replace('-', "_").eq_ignore_ascii_case(value));
        let names = OptionKind::Key.fields().map(|(name, _)| name.as_str());
        let names = names.filter(|name| *name != SHARED_TABLE && (*name != field || is_option));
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

impl ObjectOptions {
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

/// Adds the options to the schema of a tenant or a key. It is a function for `#[schemars(transform)]`.
pub fn add_options_to_schema(schema: &mut Schema) {
    OptionKind::Tenant.add_to_schema(schema);
}

/// Adds the cluster's options to the schema of a document.
pub fn add_cluster_options_to_schema(schema: &mut Schema) {
    OptionKind::Cluster.add_to_schema(schema);
}

/// Adds the options under `bounds` to the schema of a key's table of that name.
pub(crate) fn add_bound_options_to_schema(schema: &mut Schema) {
    add_properties(schema, properties(&SCHEMA["properties"][SHARED_TABLE]));
}

/// Adds the options to the schema of a guardrail or an MCP server.
pub(crate) fn add_service_options_to_schema(schema: &mut Schema) {
    OptionKind::SERVICE.add_to_schema(schema);
}

pub(crate) fn add_mcp_server_options_to_schema(schema: &mut Schema) {
    OptionKind::MCP_SERVER.add_to_schema(schema);
}

/// Adds the options to the schema of a provider.
pub fn add_provider_options_to_schema(schema: &mut Schema) {
    OptionKind::PROVIDER.add_to_schema(schema);
}

/// Adds the options to the schema of a model.
pub(crate) fn add_model_options_to_schema(schema: &mut Schema) {
    OptionKind::MODEL.add_to_schema(schema);
}

/// Adds the options to the schema of a receiver.
pub(crate) fn add_receiver_options_to_schema(schema: &mut Schema) {
    OptionKind::RECEIVER.add_to_schema(schema);
}

fn inline_schema<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::default().with(|it| it.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>().to_value()
}

fn add_properties<'a>(schema: &mut Schema, from: impl Iterator<Item = (&'a String, &'a Value)>) {
    let Some(own) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    for (name, property) in from {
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
