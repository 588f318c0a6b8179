//! What can be asked of the catalogue. Commands are stored in the log: see the ADR on catalogue identity.

pub(crate) mod access_change;
pub(crate) mod expected_revision;

use crate::format_level::LEVEL_JSON;
use crate::{
    AccessChange, ApiKeyText, Digest, Expected, GuardrailSpec, KeySpec, ModelSpec, NewKey, ObjectId,
    OrganisationSpec, Pepper, PromptEdit, ProviderSpec, RouteSpec, TeamSpec, UserSpec,
};
use quorate_domain::{ClusterId, KeyId, Name, NodeId, Secret, Span};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Commands to the catalogue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Begins a cluster. The first command ever; refused afterwards, unless it is the same one again.
    Found(Founding),
    /// Changes objects: all of them or none.
    Apply(Apply),
    /// A copy of the catalogue goes on without the original: its revisions leave out so many that none is given a second time.
    GoOn {
        /// The cluster, if it is another one from now on.
        cluster: Option<ClusterId>,
        /// So many revisions are left out.
        left_out: u64,
    },
}

/// What a new cluster begins with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The cluster's own id, freshly drawn.
    pub cluster: ClusterId,
    /// Keys the digests of all API keys, freshly drawn.
    pub pepper: Secret<[u8; 32]>,
    /// The id of the first admin key.
    pub admin: KeyId,
    /// The digest of the first admin key under that pepper.
    pub admin_digest: Digest,
}

/// Changes that belong together, and who wants them. References are checked after the last change, so that their
/// order does not matter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Apply {
    /// Who asked.
    pub actor: Actor,
    /// Why, in their words.
    pub reason: Option<String>,
    /// What is to change.
    pub changes: Vec<Change>,
}

/// Who asked for a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Actor {
    /// The holder of an admin key.
    Key(KeyId),
    /// A node, from its own configuration file.
    Node(NodeId),
}

/// One change of one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "changes are rare, and a command keeps them in a `Vec`")]
pub enum Change {
    /// Writes a provider. A credential of `***` keeps the one that is stored.
    PutProvider {
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        spec: ProviderSpec,
    },
    /// Deletes a provider that no model names.
    DeleteProvider {
        /// The version meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Writes a model.
    PutModel {
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        spec: ModelSpec,
    },
    /// Deletes a model that no route names.
    DeleteModel {
        /// The version meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Writes a route.
    PutRoute {
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        spec: RouteSpec,
    },
    /// Deletes a route that no key names.
    DeleteRoute {
        /// The version meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Writes an organisation.
    PutOrganisation {
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        spec: OrganisationSpec,
    },
    /// Deletes an organisation that no team, user or key names.
    DeleteOrganisation {
        /// The version meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Writes a team.
    PutTeam {
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        spec: TeamSpec,
    },
    /// Deletes a team that no user or key names.
    DeleteTeam {
        /// The version meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Writes a user.
    PutUser {
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        spec: UserSpec,
    },
    /// Deletes a user that no key names.
    DeleteUser {
        /// The version meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Creates a key. The same key once more is no change.
    CreateKey(NewKey),
    /// Writes what people decide about a key.
    UpdateKey {
        /// Which one.
        id: KeyId,
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        spec: KeySpec,
    },
    /// Gives a key a new text. The text before stays valid for a while.
    RotateKey {
        /// Which one.
        id: KeyId,
        /// The version meant.
        expected: Expected,
        /// The digest of the new text.
        digest: Digest,
        /// How long the text before stays valid.
        overlap: Span,
    },
    /// Closes a key for ever. A revoked key once more is no change.
    RevokeKey {
        /// Which one.
        id: KeyId,
        /// The version meant.
        expected: Expected,
    },
    /// Writes a guardrail.
    PutGuardrail {
        /// The version meant.
        expected: Expected,
        /// What it is to be.
        #[serde(with = "crate::stored::json")]
        spec: GuardrailSpec,
    },
    /// Deletes a guardrail that is attached to nothing.
    DeleteGuardrail {
        /// The version meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Changes the versions or labels of a prompt.
    EditPrompt {
        /// The revision meant.
        expected: Expected,
        /// Which one.
        name: Name,
        /// The change.
        #[serde(with = "crate::stored::json")]
        edit: PromptEdit,
    },
    /// Deletes a prompt with all its versions.
    DeletePrompt {
        /// The revision meant.
        expected: Expected,
        /// Which one.
        name: Name,
    },
    /// Invalidates cached responses.
    PurgeCache {
        /// The route or owner whose requests produced them. `None` purges all.
        target: Option<ObjectId>,
    },
    /// Changes accounts, groups, logins or encryption, or disables a key.
    Access(#[serde(with = "crate::stored::json")] AccessChange),
}

impl Command {
    /// The lowest cluster level at which it may be written.
    #[must_use]
    pub fn level(&self) -> u32 {
        match self {
            Self::Found(_) | Self::GoOn { .. } => 1,
            Self::Apply(apply) => apply.changes.iter().map(Change::level).max().unwrap_or(1),
        }
    }
}

impl From<crate::PromptDraft> for Change {
    fn from(draft: crate::PromptDraft) -> Self {
        Self::EditPrompt { expected: Expected::Any, name: draft.name.clone(), edit: PromptEdit::Write(draft) }
    }
}

impl From<AccessChange> for Change {
    fn from(change: AccessChange) -> Self {
        Self::Access(change)
    }
}

impl Change {
    /// The lowest cluster level at which it may be written.
    #[must_use]
    pub fn level(&self) -> u32 {
        match self {
            Self::PutProvider { spec, .. } => spec.level(),
            Self::PutModel { spec, .. } => spec.level(),
            Self::PutRoute { spec, .. } => spec.level(),
            Self::CreateKey(NewKey { spec, role, .. }) => spec.level().max(role.level()),
            Self::UpdateKey { spec, .. } => spec.level(),
            Self::PutOrganisation { spec, .. } => spec.level(),
            Self::PutTeam { spec, .. } => spec.level(),
            Self::PutUser { spec, .. } => spec.level(),
            Self::Access(change) => change.level(),
            Self::PutGuardrail { .. }
            | Self::DeleteGuardrail { .. }
            | Self::EditPrompt { .. }
            | Self::DeletePrompt { .. }
            | Self::PurgeCache { .. } => LEVEL_JSON,
            Self::DeleteProvider { .. }
            | Self::DeleteModel { .. }
            | Self::DeleteRoute { .. }
            | Self::DeleteOrganisation { .. }
            | Self::DeleteTeam { .. }
            | Self::DeleteUser { .. }
            | Self::RotateKey { .. }
            | Self::RevokeKey { .. } => 1,
        }
    }
}

/// What a log calls it: the verb and the object, without what is in it.
impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::PutProvider { spec, .. } => write!(f, "put provider {}", spec.name),
            Self::DeleteProvider { name, .. } => write!(f, "delete provider {name}"),
            Self::PutModel { spec, .. } => write!(f, "put model {}", spec.name),
            Self::DeleteModel { name, .. } => write!(f, "delete model {name}"),
            Self::PutRoute { spec, .. } => write!(f, "put route {}", spec.name),
            Self::DeleteRoute { name, .. } => write!(f, "delete route {name}"),
            Self::PutOrganisation { spec, .. } => write!(f, "put organisation {}", spec.name),
            Self::DeleteOrganisation { name, .. } => write!(f, "delete organisation {name}"),
            Self::PutTeam { spec, .. } => write!(f, "put team {}", spec.name),
            Self::DeleteTeam { name, .. } => write!(f, "delete team {name}"),
            Self::PutUser { spec, .. } => write!(f, "put user {}", spec.name),
            Self::DeleteUser { name, .. } => write!(f, "delete user {name}"),
            Self::CreateKey(new) => write!(f, "create key {}", new.id),
            Self::UpdateKey { id, .. } => write!(f, "put key {id}"),
            Self::RotateKey { id, .. } => write!(f, "rotate key {id}"),
            Self::RevokeKey { id, .. } => write!(f, "revoke key {id}"),
            Self::PutGuardrail { spec, .. } => write!(f, "put guardrail {}", spec.name),
            Self::DeleteGuardrail { name, .. } => write!(f, "delete guardrail {name}"),
            Self::EditPrompt { name, .. } => write!(f, "edit prompt {name}"),
            Self::DeletePrompt { name, .. } => write!(f, "delete prompt {name}"),
            Self::PurgeCache { target: Some(target) } => write!(f, "purge the cache of {target}"),
            Self::PurgeCache { target: None } => write!(f, "purge the cache"),
            Self::Access(change) => {
                let (action, object) = change.describe();
                write!(f, "{action} {object}")
            }
        }
    }
}

impl Founding {
    /// The founding of a cluster whose pepper and first admin key were freshly drawn.
    #[must_use]
    pub fn new(cluster: ClusterId, pepper: Secret<[u8; 32]>, admin: &ApiKeyText) -> Self {
        let admin_digest = Pepper::new(pepper.clone()).digest(admin.expose());
        Self { cluster, pepper, admin: admin.id(), admin_digest }
    }
}
