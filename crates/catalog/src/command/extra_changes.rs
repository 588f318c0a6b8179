//! The changes that the released [`Change`] cannot express (docs/CONTRIBUTING.md#add-a-command).

use crate::Change;
use crate::cluster_level_constants::LEVEL_OPTIONS;
use crate::learning::details::DetailChange;
use crate::options::{ObjectOptionTable, OptionTable, Options};
use crate::tables::agent_logins::AgentLoginEdit;
use crate::tables::file_state::Declaration;
use crate::tables::price_table::PriceEdit;
use quorate_domain::{KeyId, Subject};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The changes that follow those of an [`Apply`](crate::Apply), in the same transaction. The log stores them
/// as JSON, so the type can gain fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ExtraChanges {
    /// The options that replace those of each subject.
    #[serde(serialize_with = "write_pairs", deserialize_with = "read_pairs")]
    #[serde(skip_serializing_if = "OptionTable::is_empty")]
    pub options: OptionTable,
    /// The options that replace those of each other object.
    #[serde(serialize_with = "write_pairs", deserialize_with = "read_pairs")]
    #[serde(skip_serializing_if = "ObjectOptionTable::is_empty")]
    pub services: ObjectOptionTable,
    /// The declaration that replaces that of the same file, by object. It changes no revision, and its object
    /// need not exist.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub declarations: BTreeMap<String, Declaration>,
    /// The id that each key's new secret carries. It stands for that key permanently, so that a replaced secret
    /// cannot come back as a new key.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secret_ids: BTreeMap<KeyId, KeyId>,
    /// The change of the model catalogue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prices: Option<Arc<PriceEdit>>,
    /// The change of an agent's login. It changes no revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent_login: Option<(KeyId, AgentLoginEdit)>,
    /// The change of a learned route's details. It changes no revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub learning: Option<Box<DetailChange>>,
}

impl ExtraChanges {
    /// Returns whether there are none, so that a released command suffices.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the lowest cluster level at which the changes may be written.
    #[must_use]
    pub fn level(&self) -> u32 {
        if self.is_empty() { 1 } else { LEVEL_OPTIONS }
    }

    /// Returns the action and the object of each change of options, prices or an agent's login, for logs.
    pub fn descriptions(&self) -> impl Iterator<Item = String> {
        let objects =
            self.options.keys().map(ToString::to_string).chain(self.services.keys().map(ToString::to_string));
        let of_prices = self.prices.iter().map(|edit| format!("{} prices", edit.action));
        let of_login =
            self.agent_login.iter().map(|(id, edit)| format!("{} agent-login {id}", edit.action()));
        objects.map(|object| format!("put the options of {object}")).chain(of_prices).chain(of_login)
    }

    /// Returns the part that belongs to the objects which `changes` write or rotate. It has no declarations.
    #[must_use]
    pub fn of_written(&self, changes: &[Change]) -> Self {
        Self {
            options: select(&self.options, changes.iter().filter_map(options_subject)),
            services: select(&self.services, changes.iter().filter_map(Change::object)),
            declarations: BTreeMap::new(),
            secret_ids: select(&self.secret_ids, changes.iter().filter_map(rotated_key)),
            prices: None,
            agent_login: None,
            learning: None,
        }
    }
}

impl<T: IntoIterator<Item = (Subject, Options)>> From<T> for ExtraChanges {
    fn from(options: T) -> Self {
        Self { options: options.into_iter().collect(), ..Self::default() }
    }
}

impl DetailChange {
    /// Returns the extra changes that consist of this one.
    #[must_use]
    pub fn alone(self) -> ExtraChanges {
        ExtraChanges { learning: Some(Box::new(self)), ..ExtraChanges::default() }
    }
}

/// Returns the object that a change writes, if its kind has [`Options`].
#[expect(clippy::wildcard_enum_match_arm, reason = "the enum is released, and gains no variant")]
fn options_subject(change: &Change) -> Option<Subject> {
    match change {
        Change::PutOrganisation { spec, .. } => Some(Subject::Organisation(spec.name.clone())),
        Change::PutTeam { spec, .. } => Some(Subject::Team(spec.name.clone())),
        Change::CreateKey(new) => Some(Subject::Key(new.id)),
        Change::UpdateKey { id, .. } => Some(Subject::Key(*id)),
        _ => None,
    }
}

fn rotated_key(change: &Change) -> Option<KeyId> {
    if let Change::RotateKey { id, .. } = change { Some(*id) } else { None }
}

fn select<K: Ord, V: Clone>(table: &BTreeMap<K, V>, keys: impl Iterator<Item = K>) -> BTreeMap<K, V> {
    keys.filter_map(|key| table.get(&key).map(|value| (key, value.clone()))).collect()
}

/// Writes a list, because a subject or an id cannot be the key of a JSON object.
fn write_pairs<S: Serializer>(
    table: &BTreeMap<impl Serialize, impl Serialize>,
    out: S,
) -> Result<S::Ok, S::Error> {
    out.collect_seq(table)
}

fn read_pairs<'de, K: Deserialize<'de> + Ord, V: Deserialize<'de>, D: Deserializer<'de>>(
    input: D,
) -> Result<BTreeMap<K, V>, D::Error> {
    Vec::deserialize(input).map(BTreeMap::from_iter)
}
