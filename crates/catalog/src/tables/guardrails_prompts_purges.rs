//! The tables of guardrails, prompts and cache purges. Snapshots store them as a section of their own.

use crate::catalog::generic_table_and_undo::Table;
use crate::{Catalog, Guardrail, GuardrailSpec, ObjectId, Prompt, PromptSpec};
use quorate_domain::{Name, Revision};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The revision of the latest purge of each route or owner. `None` stands for the whole cache.
pub(crate) type Purges = BTreeMap<Option<ObjectId>, Revision>;

/// The part of the catalogue that needs cluster level 3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContentTables {
    #[serde(with = "crate::stored::json")]
    pub(crate) guardrails: Table<GuardrailSpec>,
    #[serde(with = "crate::stored::json")]
    pub(crate) prompts: Table<PromptSpec>,
    pub(crate) purges: Purges,
    pub(crate) last_purge: Revision,
}

impl ContentTables {
    /// Returns whether there is nothing to store.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.guardrails.is_empty() && self.prompts.is_empty() && self.purges.is_empty()
    }
}

impl Catalog {
    /// Returns all guardrails, by name.
    #[must_use]
    pub const fn guardrails(&self) -> &BTreeMap<Name, Arc<Guardrail>> {
        &self.content.guardrails
    }

    /// Returns all prompts, by name.
    #[must_use]
    pub const fn prompts(&self) -> &BTreeMap<Name, Arc<Prompt>> {
        &self.content.prompts
    }

    /// Returns the tables that the catalogue's own serialised form leaves out.
    #[must_use]
    pub const fn content_tables(&self) -> &ContentTables {
        &self.content
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_content_tables(self, content: ContentTables) -> Self {
        Self { content, ..self }
    }
}
