//! Resolves LiteLLM's `object_permission` to a list of MCP servers and tools. In doubt, it grants less.

use crate::config::{self, Environment};
use crate::mcp_server_rules::ServerRules;
use crate::parse_loose_values::{is_true, is_unset, texts};
use quorate_catalog::McpAccess;
use serde_json::Value;
use std::collections::BTreeSet;

/// The fields of `object_permission` that are translated.
pub(super) const TRANSLATED: [&str; 4] =
    ["object_permission_id", "mcp_servers", "mcp_access_groups", "mcp_tool_permissions"];

/// The MCP servers that both LiteLLM's file and the cluster have.
#[derive(Debug, Default)]
pub struct McpServers {
    servers: Vec<ServerRules>,
    /// Whether a key without a list gets its team's.
    keys_inherit: bool,
    /// Whether the cluster has any server, which a key without a list could inherit.
    has_any: bool,
}

impl McpServers {
    /// Takes the names of the cluster's servers, and LiteLLM's configuration if there is one.
    #[must_use]
    pub fn new(names: &BTreeSet<String>, config: &Value, environment: Environment<'_>) -> Self {
        let (.., mut servers) =
            config::translate_with_rules(config, environment, &config::Catalogue::default());
        servers.retain(|server| names.contains(&server.name));
        Self {
            servers,
            has_any: !names.is_empty(),
            keys_inherit: !is_true(&config["general_settings"]["require_key_mcp_access_defined"]),
        }
    }

    fn access_to(&self, is_wanted: impl Fn(&ServerRules) -> bool) -> McpAccess {
        let entries = self.servers.iter().filter(|it| is_wanted(it)).flat_map(|it| it.entries.clone());
        entries.collect::<Vec<_>>().try_into().unwrap_or_default()
    }

    /// Returns the list that a row has itself, and adds to `notes` what it lacks.
    fn listed(&self, row: &Value, notes: &mut BTreeSet<String>) -> Option<McpAccess> {
        let permission = &row["object_permission"];
        let unreadable = [
            (
                "object_permission_id",
                if permission.is_object() { &Value::Null } else { &row["object_permission_id"] },
            ),
            ("access_group_ids", &row["access_group_ids"]),
            ("mcp_toolsets", &permission["mcp_toolsets"]),
            ("blocked_tools", &permission["blocked_tools"]),
        ];
        if let Some((field, _)) = unreadable.iter().find(|(_, it)| !is_unset(it) && self.has_any) {
            notes.insert(format!(
                "it gets no MCP server, because its or an owner's {field} cannot be resolved"
            ));
            return Some(McpAccess::default());
        }
        let tools = &permission["mcp_tool_permissions"];
        let tools: Value =
            tools.as_str().and_then(|it| serde_json::from_str(it).ok()).unwrap_or_else(|| tools.clone());
        let (mut ids, groups) = (texts(&permission["mcp_servers"]), texts(&permission["mcp_access_groups"]));
        ids.extend(tools.as_object().into_iter().flat_map(|it| it.keys().cloned()));
        if ids.iter().any(|id| id == "no-mcp-servers") {
            return Some(McpAccess::default());
        }
        let unknown = (ids.iter().filter(|id| !self.servers.iter().any(|it| it.ids.contains(id))))
            .chain(groups.iter().filter(|group| !self.servers.iter().any(|it| it.groups.contains(group))));
        notes.extend(
            unknown
                .map(|id| format!("the MCP server or group {id} is not in both --config and this cluster")),
        );
        let mut entries = Vec::new();
        for ServerRules { name, ids: own_ids, groups: own_groups, is_for_all_keys, .. } in &self.servers {
            if let Some(tools) = own_ids.iter().find_map(|id| tools.get(id)) {
                entries.extend(
                    texts(tools).iter().filter(|it| !it.contains('*')).map(|it| format!("{name}/{it}")),
                );
            } else if own_ids.iter().any(|it| ids.contains(it))
                || own_groups.iter().any(|it| groups.contains(it))
            {
                entries.push(name.clone());
            } else if *is_for_all_keys && !(ids.is_empty() && groups.is_empty()) {
                notes.insert(format!("the MCP server {name} has allow_all_keys, but is not added to a list"));
            }
        }
        let list =
            McpAccess::try_from(entries).map_err(|cause| notes.insert(format!("its MCP list: {cause}")));
        (!(ids.is_empty() && groups.is_empty())).then(|| list.unwrap_or_default())
    }

    /// Returns the `mcp` list of a key, or of a team if `key` is null. The rows in `limits` only narrow it.
    pub(super) fn list(
        &self,
        [key, team]: [&Value; 2],
        limits: &[&Value],
        notes: &mut BTreeSet<String>,
    ) -> Option<Vec<String>> {
        let [of_key, of_team] = [key, team].map(|row| self.listed(row, notes));
        let is_granted = of_key.is_some() || (of_team.is_some() && self.keys_inherit);
        let mut lists: Vec<_> = limits.iter().filter_map(|row| self.listed(row, notes)).collect();
        if !is_granted && !lists.is_empty() {
            notes.insert(
                "the MCP servers of a user or an organisation only limit, and are not granted".to_owned(),
            );
        }
        let is_restricted = !key.is_null() && (of_key.is_some() || !lists.is_empty());
        lists.extend(of_key.into_iter().chain(of_team));
        lists.push(self.access_to(|it| is_granted || it.is_for_all_keys));
        let list = Vec::from(McpAccess::common(lists.iter()));
        let is_needed = is_granted || !(key.is_null() || list.is_empty());
        ((is_needed && !self.servers.is_empty()) || (is_restricted && self.has_any)).then_some(list)
    }
}
