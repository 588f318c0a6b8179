//! The tools of an MCP server with their pins, and its users' logins.

use crate::auth::caller::Administrator;
use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::json_response;
use crate::node_traits::mcp_health::McpHealth;
use crate::request::body::JsonBody;
use crate::request::page::{Order, values_text};
use crate::request::path_params::PathName;
use crate::responses::List;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use http::StatusCode;
use quorate_alerts::Incident;
use quorate_catalog::{Catalog, Change, McpEdit, McpServer, ServerAccess, Text, ToolDefinition};
use quorate_domain::{KeyId, Name, Subject, UnitPrice};
use quorate_mcp::internal::{INSTRUCTIONS, fault_of_tool};
use quorate_mcp::{ItemKind, names};
use quorate_raw_json::{RawValue, RawValueBuf};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The tools of a server.
#[derive(Serialize, JsonSchema)]
pub(crate) struct McpTools {
    #[serde(flatten)]
    page: List<McpTool>,
    /// The server's instructions, if it pins them. They are approved like a tool.
    instructions: Option<McpTool>,
    /// Why the server could not be asked. The items are then the pinned ones.
    error: Option<String>,
    /// The names in prices, budgets and access lists that are not among the tools. They may be misspelt.
    unlisted: BTreeSet<String>,
}

#[derive(Serialize, JsonSchema)]
struct McpTool {
    name: String,
    /// Its name at `/mcp`.
    merged_name: String,
    /// `unpinned`, `approved`, `new` or `changed`. Clients do not see the last two.
    state: &'static str,
    /// Why `/mcp` leaves it out, if its definition breaks the specification.
    fault: Option<String>,
    price: Option<UnitPrice>,
    /// Identifies this version, for its approval.
    digest: String,
    #[schemars(with = "serde_json::Value")]
    definition: Option<RawValueBuf>,
    /// The version that a changed tool would replace.
    #[schemars(with = "serde_json::Value")]
    approved_definition: Option<RawValueBuf>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct McpApproval {
    /// The digest of each tool's reviewed version, by the tool's name.
    tools: BTreeMap<String, String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct McpLogins {
    #[serde(flatten)]
    page: List<McpLogin>,
}

#[derive(Serialize, JsonSchema)]
struct McpLogin {
    key: u64,
    key_label: Option<Text>,
    user: Option<Name>,
    /// The time of the login, or of the last refresh.
    updated_at: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct McpLogout {
    /// The id of the key whose tokens are deleted.
    key: u64,
}

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { page, .. }: Listing,
    PathName(name): PathName,
) -> Result<Json<McpTools>, AdminError> {
    let server = find(&admin, &name).await?;
    let listing = admin.request_path.get().and_then(|path| path.mcp_tools(&name));
    let listed = listing.ok_or(AdminError::NotInitialised)?.await;
    let pins = admin.replica()?.catalog().read().mcp().pins.get(&name).cloned().unwrap_or_default();
    let error = listed.as_ref().err().cloned();
    let mut tools = listed.unwrap_or_else(|_| pins.approved.clone());
    tools.extend(pins.pending.clone());
    let instructions = tools.remove(INSTRUCTIONS).or_else(|| pins.approved.get(INSTRUCTIONS).cloned());
    let mut unlisted = configured_names(&admin, &server)?;
    unlisted.retain(|name| error.is_none() && !tools.contains_key(name));
    let raw = |it: &ToolDefinition| RawValue::from_string(it.json.clone()).ok();
    let describe = |(tool, definition): (String, ToolDefinition)| {
        let approved = pins.approved.get(&tool);
        McpTool {
            merged_name: names::merged(name.as_str(), ItemKind::Tool, &tool),
            state: match approved {
                _ if !server.spec.pin_tools => "unpinned",
                Some(approved) if *approved == definition => "approved",
                Some(_) => "changed",
                None => "new",
            },
            fault: fault_of_tool(&definition.json).filter(|_| tool != INSTRUCTIONS),
            price: server.spec.prices.get(&*tool).copied().or(server.spec.price),
            approved_definition: approved.filter(|it| **it != definition).and_then(raw),
            definition: raw(&definition),
            digest: definition.digest,
            name: tool,
        }
    };
    let instructions = instructions.map(|it| describe((INSTRUCTIONS.to_owned(), it)));
    let items = tools.into_iter().map(describe).map(|it| (it.name.clone(), it));
    let page = page.select(Order::Ascending, items, |it| it.name.clone())?;
    Ok(Json(McpTools { page, instructions, error, unlisted }))
}

pub(crate) async fn health(
    State(admin): State<Arc<Admin>>,
    PathName(name): PathName,
) -> Result<Json<McpHealth>, AdminError> {
    find(&admin, &name).await?;
    let check = admin.request_path.get().and_then(|path| path.mcp_health(&name));
    Ok(Json(check.ok_or(AdminError::NotInitialised)?.await))
}

/// Returns the names that have a price or a budget, or that a team or an organisation is granted.
fn configured_names(admin: &Admin, server: &McpServer) -> Result<BTreeSet<String>, AdminError> {
    let (replica, server) = (admin.replica()?, &server.spec);
    let mut names: BTreeSet<_> = server.prices.keys().map(ToString::to_string).collect();
    for (_, budget) in replica.ledger().read().unpacked_budgets() {
        if let Subject::Mcp(name, Some(tool)) = &budget.spec().subject
            && *name == server.name
        {
            names.insert(tool.to_string());
        }
    }
    let catalog = replica.catalog().read();
    let of_teams = catalog.teams().values().flat_map(|it| &it.spec.mcp);
    for list in of_teams.chain(catalog.organisations().values().flat_map(|it| &it.spec.mcp)) {
        if let Some(ServerAccess::Only(items)) = list.of(server.name.as_str()) {
            // A resource's URI has a colon.
            names.extend(items.iter().map(ToString::to_string).filter(|it| !it.contains(':')));
        }
    }
    Ok(names)
}

pub(crate) async fn approve(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathName(name): PathName,
    body: JsonBody,
) -> Result<StatusCode, AdminError> {
    let edit = McpEdit::ApproveTools(body.read::<McpApproval>()?.tools);
    admin
        .commit_catalog(&caller, vec![Change::EditMcpServer { name, edit }])
        .await
        .map(|_| StatusCode::NO_CONTENT)
}

pub(crate) async fn list_logins(
    State(admin): State<Arc<Admin>>,
    Listing { page, .. }: Listing,
    PathName(name): PathName,
) -> Result<Json<McpLogins>, AdminError> {
    find(&admin, &name).await?;
    let catalog = admin.replica()?.catalog().read();
    let items =
        catalog.mcp().grants.get(&name).into_iter().flat_map(|it| &it.by_key).filter_map(|(id, grant)| {
            let (key, updated_at) = (&catalog.keys().get(id)?.spec, json_response::time(grant.updated_at));
            Some(McpLogin {
                key: id.get(),
                key_label: key.label.clone(),
                user: key.owner.user.clone(),
                updated_at,
            })
        });
    let text = |it: &McpLogin| values_text(&json!([it.key, it.key_label, it.user]));
    Ok(Json(McpLogins { page: page.select(Order::Ascending, items.map(|it| (it.key, it)), text)? }))
}

pub(crate) async fn log_out(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathName(name): PathName,
    body: JsonBody,
) -> Result<StatusCode, AdminError> {
    let key = KeyId::new(body.read::<McpLogout>()?.key);
    find(&admin, &name).await?;
    if admin.replica()?.catalog().read().mcp().grant(&name, key).is_none() {
        return Err(AdminError::Missing(format!("login of key {key} at {name}")));
    }
    let edit = McpEdit::DeleteGrant(key, None);
    admin
        .commit_catalog(&caller, vec![Change::EditMcpServer { name, edit }])
        .await
        .map(|_| StatusCode::NO_CONTENT)
}

async fn find(admin: &Admin, name: &Name) -> Result<Arc<McpServer>, AdminError> {
    admin.catch_up().await?;
    let server = admin.replica()?.catalog().read().mcp_servers().get(name).cloned();
    server.ok_or_else(|| AdminError::Missing(format!("mcp-server {name}")))
}

/// Returns an incident for each server with tools that await approval. It quotes nothing that the server wrote.
pub(crate) fn incidents(catalog: &Catalog) -> Vec<Incident> {
    let waiting = catalog.mcp().pins.iter().filter(|(_, pins)| !pins.pending.is_empty());
    let incidents = waiting.map(|(server, _)| Incident {
        kind: "mcp_tool_changed",
        subject: format!("mcp:{server}"),
        message: format!("MCP server {server} has new or changed tools or instructions, which are hidden: review them with `quorate mcp tools {server}`"),
    });
    incidents.collect()
}
