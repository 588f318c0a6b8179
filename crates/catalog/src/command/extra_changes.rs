//! The changes that the released [`Change`] cannot express (docs/CONTRIBUTING.md#add-a-command).

use crate::Change;
use crate::cluster_level_constants::LEVEL_OPTIONS;
use crate::options::{OptionTable, Options};
use quorate_domain::Subject;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The changes that follow those of an [`Apply`](crate::Apply), in the same transaction. The log stores them
/// as JSON, so the type can gain fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ExtraChanges {
    /// The options that replace those of each subject.
    #[serde(serialize_with = "write_pairs", deserialize_with = "read_pairs")]
    #[serde(skip_serializing_if = "OptionTable::is_empty")]
    pub options: OptionTable,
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

    /// Returns the action and the object of each change, for logs.
    pub fn descriptions(&self) -> impl Iterator<Item = String> {
        self.options.keys().map(|subject| format!("put the options of {subject}"))
    }
}

impl<T: IntoIterator<Item = (Subject, Options)>> From<T> for ExtraChanges {
    fn from(options: T) -> Self {
        Self { options: options.into_iter().collect() }
    }
}

/// Returns the object that a change writes, if its kind has options.
#[must_use]
#[expect(clippy::wildcard_enum_match_arm, reason = "the enum is released, and gains no variant")]
pub fn options_subject(change: &Change) -> Option<Subject> {
    match change {
        Change::PutOrganisation { spec, .. } => Some(Subject::Organisation(spec.name.clone())),
        Change::PutTeam { spec, .. } => Some(Subject::Team(spec.name.clone())),
        Change::CreateKey(new) => Some(Subject::Key(new.id)),
        Change::UpdateKey { id, .. } => Some(Subject::Key(*id)),
        _ => None,
    }
}

/// Writes a list, because a subject cannot be the key of a JSON object.
fn write_pairs<S: Serializer>(table: &OptionTable, out: S) -> Result<S::Ok, S::Error> {
    out.collect_seq(table)
}

fn read_pairs<'de, D: Deserializer<'de>>(input: D) -> Result<OptionTable, D::Error> {
    Vec::deserialize(input).map(OptionTable::from_iter)
}
