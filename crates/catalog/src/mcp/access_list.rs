//! The MCP servers and tools that a key, a team or an organisation may use.

use crate::{ObjectId, Text};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const ENTRIES_MAX: usize = 2_000;

/// A list of MCP servers and tools, each written as `SERVER` or `SERVER/TOOL`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
#[schemars(inline)]
pub struct McpAccess(Arc<BTreeMap<Name, ServerAccess>>);

/// What a caller may use of one server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerAccess {
    /// Everything, including methods that the gateway does not know.
    All,
    /// The tools and prompts with these names, and the resources with these URIs.
    Only(Arc<BTreeSet<Text>>),
}

impl ServerAccess {
    /// Returns whether it includes a tool, a prompt or a resource.
    #[must_use]
    pub fn allows(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.contains(name),
        }
    }

    /// Returns whether it includes all that `other` does.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::All, _) => true,
            (Self::Only(_), Self::All) => false,
            (Self::Only(own), Self::Only(other)) => Arc::ptr_eq(own, other) || own.is_superset(other),
        }
    }

    fn intersection(&self, other: &Self) -> Option<Self> {
        match (self, other) {
            (Self::All, narrower) | (narrower, Self::All) => Some(narrower.clone()),
            (Self::Only(one), Self::Only(other)) => {
                Some(&**one & &**other).filter(|both| !both.is_empty()).map(|both| Self::Only(both.into()))
            }
        }
    }
}

impl McpAccess {
    /// Returns what every one of these lists allows. Without any list, that is nothing.
    pub fn common<'a>(mut lists: impl Iterator<Item = &'a Self>) -> Self {
        let first = lists.next().cloned().unwrap_or_default();
        lists.fold(first, |common, list| {
            let both = common
                .servers()
                .filter_map(|(name, access)| Some((name.clone(), access.intersection(list.0.get(name)?)?)));
            Self(Arc::new(both.collect()))
        })
    }

    /// Returns what it allows of a server.
    #[must_use]
    pub fn of(&self, server: &str) -> Option<&ServerAccess> {
        self.0.get(server)
    }

    /// Returns its servers, sorted by name.
    pub fn servers(&self) -> impl Iterator<Item = (&Name, &ServerAccess)> {
        self.0.iter()
    }

    /// Returns whether it includes all that `other` does.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        other.servers().all(|(name, access)| self.0.get(name).is_some_and(|own| own.covers(access)))
    }

    pub(crate) fn references(list: Option<&Self>) -> impl Iterator<Item = ObjectId> + '_ {
        list.into_iter().flat_map(|it| it.0.keys()).cloned().map(ObjectId::McpServer)
    }
}

impl TryFrom<Vec<String>> for McpAccess {
    type Error = String;

    fn try_from(entries: Vec<String>) -> Result<Self, String> {
        if entries.len() > ENTRIES_MAX {
            return Err(format!("has more than {ENTRIES_MAX} entries"));
        }
        let mut servers = BTreeMap::new();
        for entry in &entries {
            let invalid =
                || format!("{entry:.128?} is neither SERVER nor SERVER/TOOL; patterns are not supported");
            let (server, tool) = entry.split_once('/').unwrap_or((entry, "*"));
            let server = Name::parse(server.trim()).map_err(|_| invalid())?;
            let tool = Text::parse(tool.trim()).map_err(|_| invalid())?;
            match servers.entry(server).or_insert_with(|| ServerAccess::Only(Arc::default())) {
                access if tool.as_str() == "*" => *access = ServerAccess::All,
                _ if tool.as_str().contains('*') => return Err(invalid()),
                ServerAccess::Only(tools) => drop(Arc::make_mut(tools).insert(tool)),
                ServerAccess::All => {}
            }
        }
        Ok(Self(Arc::new(servers)))
    }
}

impl From<McpAccess> for Vec<String> {
    fn from(list: McpAccess) -> Self {
        let entries = list.servers().flat_map(|(server, access)| match access {
            ServerAccess::All => vec![server.to_string()],
            ServerAccess::Only(tools) => tools.iter().map(|tool| format!("{server}/{tool}")).collect(),
        });
        entries.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_tool_is_allowed_if_there_is_a_list_and_every_list_has_it(
            lists in vec(vec("[ab](/[xy])?", 0..4), 0..4), server in "[ab]", tool in "[xyz]",
        ) {
            let parsed: Vec<McpAccess> = lists.iter().map(|it| it.clone().try_into().unwrap()).collect();
            let common = McpAccess::common(parsed.iter());
            let has = |list: &Vec<String>| list.contains(&server) || list.contains(&format!("{server}/{tool}"));
            let is_allowed = common.of(&server).is_some_and(|it| it.allows(&tool));
            prop_assert_eq!(is_allowed, !lists.is_empty() && lists.iter().all(has));
            prop_assert!(parsed.iter().all(|it| it.covers(&common) && common.covers(it) == (*it == common)));
            prop_assert_eq!(Vec::from(common.clone()).try_into(), Ok(common));
        }
    }
}
