//! The versioned wrapper of every named object, and the ids by which errors and references name objects.

use quorate_domain::{KeyId, LogTime, Name, Revision};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// All objects of one kind.
pub(crate) type Table<S> = BTreeMap<Name, Arc<Object<S>>>;

/// One version of a named object. A change creates a new `Object`, so a holder of the old version keeps a
/// consistent view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object<S> {
    /// The object's settings.
    pub spec: S,
    /// The revision that wrote this version.
    pub revision: Revision,
    /// When the object was created.
    pub created_at: LogTime,
    /// When this version was written.
    pub updated_at: LogTime,
}

/// The id of an object in the catalogue. It is displayed as `provider openai` or `key 17`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ObjectId {
    /// A provider.
    Provider(Name),
    /// A model of a provider.
    Model(Name),
    /// A route.
    Route(#[serde(deserialize_with = "quorate_domain::RouteName::deserialize_field")] Name),
    /// An organisation.
    Organisation(Name),
    /// A team.
    Team(Name),
    /// A user.
    User(Name),
    /// An API key.
    Key(KeyId),
    /// A guardrail.
    Guardrail(Name),
    /// A prompt.
    Prompt(Name),
    /// A SCIM group.
    Group(Name),
    /// A login.
    Login(KeyId),
    /// An alert receiver.
    Receiver(Name),
    /// An MCP server.
    McpServer(Name),
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Provider(name) => write!(f, "provider {name}"),
            Self::Model(name) => write!(f, "model {name}"),
            Self::Route(name) => write!(f, "route {name}"),
            Self::Organisation(name) => write!(f, "organisation {name}"),
            Self::Team(name) => write!(f, "team {name}"),
            Self::User(name) => write!(f, "user {name}"),
            Self::Key(id) => write!(f, "key {id}"),
            Self::Guardrail(name) => write!(f, "guardrail {name}"),
            Self::Prompt(name) => write!(f, "prompt {name}"),
            Self::Receiver(name) => write!(f, "receiver {name}"),
            Self::McpServer(name) => write!(f, "mcp-server {name}"),
            Self::Group(id) => write!(f, "group {id}"),
            Self::Login(id) => write!(f, "login {id}"),
        }
    }
}
