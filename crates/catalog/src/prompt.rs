//! Prompt templates: immutable versions, and labels that point to them.

pub(crate) mod template;

use crate::{Object, Segment, Template, Text};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The size limit for the messages and defaults of one version together.
const VERSION_BYTES_MAX: usize = 128 << 10;
/// The size limit for all versions of a prompt together. Every node holds them in memory.
const PROMPT_BYTES_MAX: usize = 8 << 20;
const MESSAGES_MAX: usize = 128;
const VERSIONS_MAX: usize = 1_000;
const LABELS_MAX: usize = 32;
/// The number of earlier targets that a label remembers.
const HISTORY_MAX: usize = 16;

/// A stored prompt.
pub type Prompt = Object<PromptSpec>;

/// Versions with their shares of the requests.
pub type Weights = BTreeMap<u32, u32>;

/// A prompt with all its versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PromptSpec {
    /// The name that clients send as `prompt.id`.
    pub name: Name,
    /// A note for operators.
    pub description: Option<Text>,
    /// The versions, numbered from 1. The latest cannot be deleted, so no number is used twice.
    pub versions: BTreeMap<u32, Arc<PromptVersion>>,
    /// The labels.
    pub labels: BTreeMap<Name, PromptLabel>,
}

/// The content of one version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PromptVersion {
    /// The messages that precede the client's.
    pub messages: Vec<PromptMessage>,
    /// The values of variables that a client may leave out.
    pub defaults: BTreeMap<String, String>,
    /// The model for requests that name none.
    #[serde(default, deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    pub model: Option<Name>,
}

/// One message of a prompt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PromptMessage {
    /// The author of the message: `system`, `user` or `assistant`.
    pub role: PromptRole,
    /// The text of the message, which may contain `{{variables}}`.
    pub content: Template,
}

/// The author of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PromptRole {
    /// Instructions.
    #[serde(alias = "developer")]
    System,
    /// The user.
    User,
    /// The model.
    Assistant,
}

/// A movable name for one version, or for several weighted versions in an A/B test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PromptLabel {
    /// The versions that the label points to.
    pub versions: Weights,
    /// The label's earlier targets, oldest first.
    pub history: Vec<Weights>,
}

/// A prompt template. See `docs/prompts.md`. A node's file creates a template only if it is missing, while
/// `quorate apply` adds a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PromptDraft {
    /// The name that clients send as `prompt.id`.
    pub name: Name,
    /// Free text about the prompt. If it is omitted, an existing description stays.
    #[serde(default)]
    pub description: Option<Text>,
    /// The 1 to 128 messages that precede the client's own. Each is a table with `role` and `content`.
    pub messages: Vec<PromptMessage>,
    /// The values of the variables that clients may leave out.
    #[serde(default)]
    pub defaults: BTreeMap<String, String>,
    /// The model for requests that name none.
    #[serde(default)]
    #[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")]
    #[schemars(with = "Option<quorate_domain::RouteName>")]
    pub model: Option<Name>,
    /// The labels that will point to this version.
    #[serde(default)]
    pub labels: BTreeSet<Name>,
}

/// A change of one prompt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PromptEdit {
    /// Adds a version, unless the latest has this content. Creates the prompt if it does not exist.
    Write(PromptDraft),
    /// Points a label to versions.
    Label(Name, Weights),
    /// Points a label back to its previous target.
    RollBack(Name),
    /// Deletes a label.
    DeleteLabel(Name),
    /// Deletes a version that no label points to.
    DeleteVersion(u32),
}

impl PromptVersion {
    /// Returns the names of its variables.
    #[must_use]
    pub fn variables(&self) -> BTreeSet<&str> {
        let segments = self.messages.iter().flat_map(|message| message.content.segments());
        segments.filter_map(|it| if let Segment::Variable(name) = it { Some(name) } else { None }).collect()
    }

    fn bytes(&self) -> usize {
        let messages = self.messages.iter().map(|message| message.content.as_str().len());
        messages.chain(self.defaults.iter().map(|(name, value)| name.len() + value.len())).sum()
    }

    fn check(&self) -> Result<(), String> {
        if !(1..=MESSAGES_MAX).contains(&self.messages.len()) {
            return Err(format!("messages must have 1 to {MESSAGES_MAX} items"));
        }
        if let Some(index) =
            self.messages.iter().position(|message| message.content.as_str().trim().is_empty())
        {
            return Err(format!("messages[{index}].content is blank"));
        }
        if self.bytes() > VERSION_BYTES_MAX {
            let bytes = self.bytes();
            return Err(format!(
                "messages and defaults have {bytes} bytes, at most {VERSION_BYTES_MAX} are allowed"
            ));
        }
        let variables = self.variables();
        match self.defaults.keys().find(|name| !variables.contains(name.as_str())) {
            Some(name) => Err(format!("defaults has {name:.64}, which no message uses")),
            None => Ok(()),
        }
    }
}

impl PromptSpec {
    /// The name for the newest version, which no label may have.
    pub const LATEST: &str = "latest";
    /// The label that requests get unless they name a version or another label.
    pub const DEFAULT_LABEL: &str = "production";

    /// Creates a prompt that has no version yet.
    #[must_use]
    pub const fn empty(name: Name) -> Self {
        Self { name, description: None, versions: BTreeMap::new(), labels: BTreeMap::new() }
    }

    /// Returns the number of the newest version.
    #[must_use]
    pub fn latest(&self) -> u32 {
        self.versions.last_key_value().map_or(0, |(number, _)| *number)
    }

    /// Finds the version for a number, a label or `latest`. The random number `draw` chooses among a label's
    /// weighted versions.
    #[must_use]
    pub fn select(&self, selector: Option<&str>, draw: u64) -> Option<(u32, &PromptVersion)> {
        let number = match (self.labels.get(selector.unwrap_or(Self::DEFAULT_LABEL)), selector) {
            (Some(label), _) => {
                let total: u64 = label.versions.values().copied().map(u64::from).sum();
                // Scaled, not taken modulo, so that a small change of the weights moves few users.
                let mut point = ((u128::from(draw) * u128::from(total)) >> 64) as u64;
                let is_drawn = |(_, weight): &(&u32, &u32)| {
                    point.checked_sub(u64::from(**weight)).map(|rest| point = rest).is_none()
                };
                *label.versions.iter().find(is_drawn)?.0
            }
            (None, None | Some(Self::LATEST)) => self.latest(),
            (None, Some(number)) => number.parse().ok()?,
        };
        self.versions.get(&number).map(|version| (number, &**version))
    }

    /// Applies an edit.
    ///
    /// # Errors
    /// The reason why the edit is invalid.
    pub fn edited(mut self, edit: PromptEdit) -> Result<Self, String> {
        let no_label = |label: &Name| format!("there is no label {label}");
        match edit {
            PromptEdit::Write(draft) => self.write(draft)?,
            PromptEdit::Label(label, versions) => self.set_label(label, versions)?,
            PromptEdit::RollBack(name) => {
                let label = self.labels.get_mut(&name).ok_or_else(|| no_label(&name))?;
                label.versions = label.history.pop().ok_or(format!("label {name} has no earlier version"))?;
            }
            PromptEdit::DeleteLabel(name) => drop(self.labels.remove(&name).ok_or_else(|| no_label(&name))?),
            PromptEdit::DeleteVersion(number) => self.delete_version(number)?,
        }
        Ok(self)
    }

    fn write(&mut self, draft: PromptDraft) -> Result<(), String> {
        let PromptDraft { name: _, description, messages, defaults, model, labels } = draft;
        let version = PromptVersion { messages, defaults, model };
        version.check()?;
        if self.versions.last_key_value().is_none_or(|(_, latest)| **latest != version) {
            self.versions.insert(self.latest().saturating_add(1), Arc::new(version));
        }
        let bytes: usize = self.versions.values().map(|version| version.bytes()).sum();
        if self.versions.len() > VERSIONS_MAX || bytes > PROMPT_BYTES_MAX {
            return Err(format!(
                "a prompt keeps at most {VERSIONS_MAX} versions and {PROMPT_BYTES_MAX} bytes: delete old versions"
            ));
        }
        self.description = description.or(self.description.take());
        let latest = Weights::from([(self.latest(), 1)]);
        labels.into_iter().try_for_each(|label| self.set_label(label, latest.clone()))
    }

    fn set_label(&mut self, name: Name, versions: Weights) -> Result<(), String> {
        if name.as_str() == Self::LATEST || name.as_str().parse::<u64>().is_ok() {
            return Err(format!("a label cannot be called {name}, which names a version"));
        }
        if let Some(number) = versions.keys().find(|number| !self.versions.contains_key(number)) {
            return Err(format!("there is no version {number}"));
        }
        if versions.values().all(|weight| *weight == 0) {
            return Err(format!("label {name} needs a version with a weight above zero"));
        }
        let label = self.labels.entry(name).or_default();
        let before = std::mem::replace(&mut label.versions, versions);
        if !before.is_empty() && before != label.versions {
            label.history.push(before);
            label.history.drain(..label.history.len().saturating_sub(HISTORY_MAX));
        }
        if self.labels.len() > LABELS_MAX {
            Err(format!("a prompt has at most {LABELS_MAX} labels"))
        } else {
            Ok(())
        }
    }

    fn delete_version(&mut self, number: u32) -> Result<(), String> {
        if let Some((name, _)) = self.labels.iter().find(|(_, label)| label.versions.contains_key(&number)) {
            return Err(format!("label {name} points to version {number}"));
        }
        if number == self.latest() {
            return Err(format!("version {number} is the latest, which cannot be deleted"));
        }
        self.versions.remove(&number).ok_or(format!("there is no version {number}"))?;
        self.labels
            .values_mut()
            .for_each(|label| label.history.retain(|earlier| !earlier.contains_key(&number)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_fixtures::name;
    use serde_json::json;

    fn write(text: &str, labels: &[&str]) -> PromptEdit {
        let draft =
            json!({ "name": "p", "messages": [{ "role": "system", "content": text }], "labels": labels });
        PromptEdit::Write(serde_json::from_value(draft).unwrap())
    }

    fn prompt(edits: impl IntoIterator<Item = PromptEdit>) -> Result<PromptSpec, String> {
        edits.into_iter().try_fold(PromptSpec::empty(name("p")), PromptSpec::edited)
    }

    fn selected(prompt: &PromptSpec, selector: Option<&str>) -> Option<u32> {
        prompt.select(selector, 0).map(|(number, _)| number)
    }

    #[test]
    fn the_same_content_adds_no_version_and_a_label_stays_until_it_is_moved() {
        let prompt =
            prompt([write("a", &["production"]), write("a", &["production"]), write("b", &[])]).unwrap();
        let selectors = [None, Some("latest"), Some("1"), Some("3"), Some("staging")];
        assert_eq!(selectors.map(|it| selected(&prompt, it)), [Some(1), Some(2), Some(1), None, None]);
        assert!(prompt.labels["production"].history.is_empty());
    }

    #[test]
    fn a_rollback_walks_back_through_the_versions_that_still_exist() {
        let written = ["a", "b", "c"].map(|text| write(text, &["production"]));
        let roll_back = || PromptEdit::RollBack(name("production"));
        let prompt = prompt(written.into_iter().chain([PromptEdit::DeleteVersion(2), roll_back()])).unwrap();
        assert_eq!(selected(&prompt, None), Some(1));
        assert_eq!(
            prompt.clone().edited(roll_back()).unwrap_err(),
            "label production has no earlier version"
        );
        assert!(prompt.clone().edited(PromptEdit::DeleteVersion(1)).unwrap_err().contains("points to"));
        assert!(prompt.edited(PromptEdit::DeleteVersion(3)).unwrap_err().contains("latest"));
    }

    #[test]
    fn a_weighted_label_splits_requests_by_weight() {
        let trial = PromptEdit::Label(name("trial"), [(1, 3), (2, 0), (3, 1)].into());
        let prompt = prompt([write("a", &[]), write("b", &[]), write("c", &[]), trial]).unwrap();
        let drawn = [0, 1, 2, 3].map(|quarter: u64| prompt.select(Some("trial"), quarter << 62).unwrap().0);
        assert_eq!(drawn, [1, 1, 1, 3]);
        assert_eq!(prompt.select(Some("trial"), u64::MAX).unwrap().0, 3);
    }
}
