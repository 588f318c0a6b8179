//! What the cluster stores about an MCP server besides its settings: pinned tools, and users' OAuth grants.

use crate::versioned_object::Table;
use crate::{Credential, McpServerSpec};
use quorate_domain::{KeyId, LogTime, Name, Revision, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The tables of MCP, each by the server's name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct McpTables {
    pub(crate) servers: Table<McpServerSpec>,
    /// The tools of the servers with `pin_tools`, once they have been listed.
    pub pins: BTreeMap<Name, Arc<ToolPins>>,
    /// The grants of the servers at which users log in.
    pub grants: BTreeMap<Name, OAuthGrants>,
}

/// Definitions by the tool's name.
pub type ToolDefinitions = BTreeMap<String, ToolDefinition>;

/// The pinned tools of one server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToolPins {
    /// The only definitions that clients may see.
    pub approved: ToolDefinitions,
    /// The other definitions in the server's latest list.
    pub pending: ToolDefinitions,
}

/// One version of a tool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToolDefinition {
    /// The SHA-256 of `json`, in hexadecimal.
    pub digest: String,
    /// The whole definition, with sorted fields and without spaces.
    pub json: String,
}

/// The users' grants at one server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OAuthGrants {
    /// The key that encrypts the tokens. The nodes' key encrypts it in turn, so a rotation rewrites only this.
    pub data_key: Credential,
    /// Each grant belongs to the key with which its user logged in, because others may create keys for a user.
    pub by_key: BTreeMap<KeyId, Arc<OAuthGrant>>,
    /// The revision of each key's last logout, which keeps a used login link invalid.
    pub logouts: BTreeMap<KeyId, Revision>,
}

/// One user's tokens for one server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OAuthGrant {
    /// The encrypted tokens.
    pub tokens: String,
    /// The revision that wrote them.
    pub revision: Revision,
    /// When they were written.
    pub updated_at: LogTime,
    /// Until this time, one node has the sole right to refresh them.
    pub claimed_until: LogTime,
}

/// A change to a server's pins or grants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum McpEdit {
    /// Reports the listed definitions that are not approved. The first report approves them.
    ObserveTools(ToolDefinitions),
    /// Approves pending definitions, given by the tool's name and their digest.
    ApproveTools(BTreeMap<String, String>),
    /// Stores the data key, or a new ciphertext of it.
    SetDataKey {
        /// The value that must be stored now.
        previous: Option<Credential>,
        /// The new value.
        data_key: Credential,
    },
    /// Stores a key's tokens, and ends any claim on them.
    PutGrant {
        /// The key.
        key: KeyId,
        /// The revision of the grant that it must have now.
        previous: Option<Revision>,
        /// The encrypted tokens.
        tokens: String,
    },
    /// Takes the right to refresh the tokens of this revision, unless another node has it.
    ClaimRefresh(KeyId, Revision),
    /// Deletes a key's grant. With a revision, the grant must still have it.
    DeleteGrant(KeyId, Option<Revision>),
}

impl OAuthGrant {
    /// How long a claim lasts. It must exceed the timeouts of the refresh and of storing its result.
    pub const CLAIM: Span = Span::from_millis(60_000);
}

impl ToolPins {
    /// Returns whether clients may see this version of a tool.
    #[must_use]
    pub fn approves(&self, tool: &str, digest: &str) -> bool {
        self.approved.get(tool).is_some_and(|it| it.digest == digest)
    }
}

impl McpEdit {
    /// Returns its verb for logs.
    #[must_use]
    pub const fn action(&self) -> &'static str {
        match self {
            Self::ObserveTools(_) => "pin",
            Self::ApproveTools(_) => "approve",
            Self::SetDataKey { .. } => "encrypt",
            Self::PutGrant { .. } => "login",
            Self::ClaimRefresh(..) => "refresh",
            Self::DeleteGrant(..) => "logout",
        }
    }
}

impl McpTables {
    /// Returns a key's grant at a server.
    #[must_use]
    pub fn grant(&self, server: &Name, key: KeyId) -> Option<&Arc<OAuthGrant>> {
        self.grants.get(server)?.by_key.get(&key)
    }

    /// Returns why an edit does not fit the current state, if it does not.
    pub(crate) fn conflict(&self, server: &McpServerSpec, edit: &McpEdit, at: LogTime) -> Option<String> {
        let (name, grants) = (&server.name, self.grants.get(&server.name));
        let revision = |key: &KeyId| self.grant(name, *key).map(|it| it.revision);
        let is_current = match edit {
            McpEdit::ObserveTools(_) | McpEdit::ApproveTools(_) if !server.pin_tools => {
                return Some("pin_tools is off".to_owned());
            }
            McpEdit::ObserveTools(_) => true,
            McpEdit::ApproveTools(digests) => {
                let is_known = |pins: &Arc<ToolPins>, tool: &str, digest: &str| {
                    pins.approves(tool, digest)
                        || pins.pending.get(tool).is_some_and(|it| it.digest == digest)
                };
                let pins = self.pins.get(name);
                let (tool, _) =
                    digests.iter().find(|(tool, it)| !pins.is_some_and(|pins| is_known(pins, tool, it)))?;
                return Some(format!(
                    "that version of {tool:.128?} does not await approval; list the tools again"
                ));
            }
            McpEdit::SetDataKey { previous, .. } => {
                server.has_user_logins() && grants.map(|it| &it.data_key) == previous.as_ref()
            }
            McpEdit::PutGrant { key, previous, .. } => grants.is_some() && revision(key) == *previous,
            McpEdit::ClaimRefresh(key, claimed) => {
                self.grant(name, *key).is_some_and(|it| it.revision == *claimed && it.claimed_until <= at)
            }
            McpEdit::DeleteGrant(key, previous) => previous.is_none() || revision(key) == *previous,
        };
        (!is_current).then(|| "its logins have changed meanwhile; try again".to_owned())
    }

    /// Applies an edit that has no [`Self::conflict`].
    pub(crate) fn write(&mut self, server: Name, edit: McpEdit, at: LogTime, revision: Revision) {
        let pins = self.pins.get_mut(&server);
        match (edit, self.grants.get_mut(&server)) {
            (McpEdit::ObserveTools(mut tools), _) => match pins {
                Some(pins) => {
                    tools.retain(|tool, it| !pins.approves(tool, &it.digest));
                    Arc::make_mut(pins).pending = tools;
                }
                None => drop(
                    self.pins.insert(server, ToolPins { approved: tools, pending: BTreeMap::new() }.into()),
                ),
            },
            (McpEdit::ApproveTools(digests), _) => {
                if let Some(ToolPins { approved, pending }) = pins.map(Arc::make_mut) {
                    approved.extend(pending.extract_if(.., |tool, it| digests.get(tool) == Some(&it.digest)));
                }
            }
            (McpEdit::SetDataKey { data_key, .. }, Some(grants)) => grants.data_key = data_key,
            (McpEdit::SetDataKey { data_key, .. }, None) => {
                self.grants.insert(
                    server,
                    OAuthGrants { data_key, by_key: BTreeMap::new(), logouts: BTreeMap::new() },
                );
            }
            (McpEdit::PutGrant { key, tokens, .. }, Some(grants)) => {
                grants
                    .by_key
                    .insert(key, OAuthGrant { tokens, revision, updated_at: at, claimed_until: at }.into());
            }
            (McpEdit::ClaimRefresh(key, _), Some(grants)) => {
                grants
                    .by_key
                    .entry(key)
                    .and_modify(|it| Arc::make_mut(it).claimed_until = at.plus(OAuthGrant::CLAIM));
            }
            (McpEdit::DeleteGrant(key, _), Some(grants)) => {
                grants.logouts.extend(grants.by_key.remove(&key).map(|_| (key, revision)));
            }
            (McpEdit::PutGrant { .. } | McpEdit::ClaimRefresh(..) | McpEdit::DeleteGrant(..), None) => {}
        }
    }
}
