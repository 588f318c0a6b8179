//! Who a budget is for.

use crate::end_user::EVERYBODY;
use crate::{EndUserId, EndUserIdError, KeyId, Name, NameError, RouteName};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::num::NonZeroU8;
use std::str::FromStr;
use std::sync::Arc;

/// The one whose spending a budget limits. Written `key:17`, `user:ann`, `team:search`, `org:acme`,
/// `key:17/model:gpt-4o`, `tag:batch`, `end-user:acme/u-1`, `end-user:acme/*`, `end-user:acme/u-1/model:gpt-4o`,
/// `provider:openai`, `model:gpt-4o-eu`, `credential:openai/2`, `mcp:github`, `mcp:github/search`, `cluster`,
/// `learning:auto`.
///
/// The order of variants is a stored format: add at the end, never reorder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    /// Everyone in an organisation.
    Organisation(Name),
    /// Everyone in a team.
    Team(Name),
    /// One user, through whichever key.
    User(Name),
    /// One API key.
    Key(KeyId),
    /// One API key through one route, by the route's name.
    KeyModel(KeyId, #[serde(deserialize_with = "RouteName::deserialize_field")] Name),
    /// Every request that bears a tag, in the whole cluster.
    Tag(Name),
    /// One end user of an organisation, by what requests say.
    EndUser(Name, EndUserId),
    /// Each end user of an organisation by himself: from its budgets those are made that nobody wrote.
    EndUserDefault(Name),
    /// Every attempt at a provider, whoever it is for: what the provider can take.
    Provider(Name),
    /// Every attempt at one model of the catalogue.
    Model(Name),
    /// Every attempt by one credential of a provider, by its number in the provider's list: what that account can take.
    Credential(Name, NonZeroU8),
    /// One end user of an organisation through one route, by the route's name. Needs cluster level 4.
    EndUserModel(Name, EndUserId, #[serde(deserialize_with = "RouteName::deserialize_field")] Name),
    /// Every tool call at an MCP server, or every call of one of its tools. Needs cluster level 4.
    Mcp(Name, Option<Arc<str>>),
    /// Every request of every key. Needs cluster level 4.
    Cluster,
    /// The samples of a learned route, and their judge. Needs cluster level 4.
    Learning(#[serde(deserialize_with = "RouteName::deserialize_field")] Name),
}

/// Between a key or an end user and the route it is limited on.
const ON_ROUTE: &str = "/model:";

/// Why a text names no subject.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseSubjectError {
    /// The part before the colon is not a kind of subject.
    #[error(
        "{0:?} is not a subject: write key:ID, key:ID/model:ROUTE, user:NAME, team:NAME, org:NAME, tag:NAME, \
         end-user:ORG/ID, end-user:ORG/ID/model:ROUTE, end-user:ORG/*, provider:NAME, model:NAME, \
         mcp:SERVER, mcp:SERVER/TOOL, credential:PROVIDER/NUMBER, learning:ROUTE or cluster"
    )]
    UnknownKind(String),
    /// The part after the colon is not a name.
    #[error(transparent)]
    Name(#[from] NameError),
    /// The part after the organisation is no end user's.
    #[error(transparent)]
    EndUser(#[from] EndUserIdError),
    /// A template cannot be limited to a route.
    #[error(
        "end-user:ORG/* applies to all routes; only a budget of one named end user can have /model:ROUTE"
    )]
    TemplateOnRoute,
}

impl Subject {
    /// Returns whether releases before cluster level 4 cannot decode the subject.
    #[must_use]
    pub fn needs_level_4(&self) -> bool {
        matches!(self, Self::EndUserModel(..) | Self::Mcp(..) | Self::Cluster | Self::Learning(_))
            || matches!(self, Self::KeyModel(_, route) if route.is_for_routes_only())
    }

    /// Returns whether the subject is one end user, on all routes or on one.
    #[must_use]
    pub const fn is_single_end_user(&self) -> bool {
        matches!(self, Self::EndUser(..) | Self::EndUserModel(..))
    }

    /// How it is shown where nobody's end users are to be seen: in logs.
    #[must_use]
    pub fn for_logs(&self) -> String {
        match self {
            Self::EndUser(organisation, _) => format!("end-user:{organisation}/***"),
            Self::EndUserModel(organisation, _, route) => {
                format!("end-user:{organisation}/***{ON_ROUTE}{route}")
            }
            Self::Organisation(_)
            | Self::Team(_)
            | Self::User(_)
            | Self::Key(_)
            | Self::KeyModel(..)
            | Self::Tag(_)
            | Self::EndUserDefault(_)
            | Self::Provider(_)
            | Self::Model(_)
            | Self::Mcp(..)
            | Self::Cluster
            | Self::Learning(_)
            | Self::Credential(..) => self.to_string(),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Organisation(name) => write!(f, "org:{name}"),
            Self::Cluster => f.write_str("cluster"),
            Self::Learning(route) => write!(f, "learning:{route}"),
            Self::Team(name) => write!(f, "team:{name}"),
            Self::User(name) => write!(f, "user:{name}"),
            Self::Key(id) => write!(f, "key:{id}"),
            Self::Tag(name) => write!(f, "tag:{name}"),
            Self::EndUser(organisation, id) => write!(f, "end-user:{organisation}/{}", id.as_str()),
            Self::EndUserDefault(organisation) => write!(f, "end-user:{organisation}/{EVERYBODY}"),
            Self::Provider(name) => write!(f, "provider:{name}"),
            Self::Model(name) => write!(f, "model:{name}"),
            Self::Credential(provider, number) => write!(f, "credential:{provider}/{number}"),
            Self::Mcp(server, None) => write!(f, "mcp:{server}"),
            Self::Mcp(server, Some(tool)) => write!(f, "mcp:{server}/{tool}"),
            Self::KeyModel(id, route) => write!(f, "key:{id}{ON_ROUTE}{route}"),
            Self::EndUserModel(organisation, id, route) => {
                write!(f, "end-user:{organisation}/{}{ON_ROUTE}{route}", id.as_str())
            }
        }
    }
}

impl FromStr for Subject {
    type Err = ParseSubjectError;

    fn from_str(text: &str) -> Result<Self, ParseSubjectError> {
        if text.eq_ignore_ascii_case("cluster") {
            return Ok(Self::Cluster);
        }
        let unknown = || ParseSubjectError::UnknownKind(text.to_owned());
        let (kind, rest) = text.split_once(':').ok_or_else(unknown)?;
        match kind.to_ascii_lowercase().as_str() {
            "org" | "organisation" | "organization" => Ok(Self::Organisation(Name::parse(rest)?)),
            "learning" => Ok(Self::Learning(Name::parse_route(rest)?)),
            "team" => Ok(Self::Team(Name::parse(rest)?)),
            "user" => Ok(Self::User(Name::parse(rest)?)),
            "tag" => Ok(Self::Tag(Name::parse(rest)?)),
            "provider" => Ok(Self::Provider(Name::parse(rest)?)),
            "model" => Ok(Self::Model(Name::parse(rest)?)),
            "credential" => {
                let (provider, number) = rest.rsplit_once('/').ok_or_else(unknown)?;
                Ok(Self::Credential(Name::parse(provider)?, number.parse().map_err(|_| unknown())?))
            }
            "mcp" => match rest.split_once('/') {
                None => Ok(Self::Mcp(Name::parse(rest)?, None)),
                Some((server, tool)) if is_tool_name(tool) => {
                    Ok(Self::Mcp(Name::parse(server)?, Some(tool.into())))
                }
                Some(_) => Err(unknown()),
            },
            "end-user" | "end_user" => of_end_user(rest.split_once('/').ok_or_else(unknown)?),
            "key" => of_key(rest).unwrap_or_else(|| Err(unknown())),
            _ => Err(unknown()),
        }
    }
}

/// A pattern or a stray space would give a budget that limits nothing.
fn is_tool_name(text: &str) -> bool {
    (1..=256).contains(&text.len())
        && text.trim() == text
        && !text.contains(|it: char| it.is_control() || it == '*')
}

/// A key, or a key on a route; `None` if there is no key's id.
fn of_key(text: &str) -> Option<Result<Subject, ParseSubjectError>> {
    let (id, route) = text.split_once(ON_ROUTE).map_or((text, None), |(id, route)| (id, Some(route)));
    let id = id.parse().map(KeyId::new).ok()?;
    let on = |route| Ok(Subject::KeyModel(id, Name::parse_route(route)?));
    Some(route.map_or(Ok(Subject::Key(id)), on))
}

/// The organisation ends at the first slash: an end user may have one, and an organisation whose name has one has no
/// budgets of end users.
fn of_end_user((organisation, id): (&str, &str)) -> Result<Subject, ParseSubjectError> {
    let organisation = Name::parse(organisation)?;
    match id.split_once(ON_ROUTE) {
        Some((EVERYBODY, _)) => Err(ParseSubjectError::TemplateOnRoute),
        Some((id, route)) => {
            Ok(Subject::EndUserModel(organisation, EndUserId::parse(id)?, Name::parse_route(route)?))
        }
        None if id == EVERYBODY => Ok(Subject::EndUserDefault(organisation)),
        None => Ok(Subject::EndUser(organisation, EndUserId::parse(id)?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_reads_back_as_it_was_written() {
        for text in [
            "key:17",
            "user:ann@acme.org",
            "team:search",
            "org:acme",
            "key:17/model:openai/gpt-4o:free",
            "tag:batch",
            "cluster",
            "key:17/model:Team Assistant [EU]",
            "end-user:acme/a/b",
            "end-user:acme/*",
            "provider:openai",
            "model:eu/gpt-4o",
            "credential:eu/openai/2",
        ] {
            assert_eq!(text.parse::<Subject>().unwrap().to_string(), text);
        }
        let none = [
            "",
            "key:",
            "key:x",
            "team",
            "group:a",
            "team:a b",
            "key:17/model:",
            "key:/model:a",
            "key:17/a",
            "end-user:acme",
            "end-user:/a",
            "end-user:a/b/*",
            "end-user:acme/",
            "credential:openai",
            "credential:openai/0",
        ];
        for text in none {
            assert!(text.parse::<Subject>().is_err(), "{text}");
        }
    }
}
