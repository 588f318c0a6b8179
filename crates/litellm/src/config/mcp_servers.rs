//! Translates `mcp_servers`. LiteLLM's rules about who may use a server become lists on keys and teams.

use super::Output;
use super::track_used_settings::{Section, secret};
use crate::mcp_server_rules::ServerRules;
use crate::parse_loose_values::{
    dollars, free_name, is_true, is_unset, items, label, push, set, text, texts,
};
use crate::report::Verdict::{Translated, Unsupported};
use base64::prelude::{BASE64_STANDARD, Engine};
use quorate_catalog::{McpAccess, McpServerSpec};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// It leaves room for the number that tells equal names apart.
const NAME_CHARS_MAX: usize = 28;
const ON_KEYS: &str = "keys and teams list their servers; give --config when you import keys, to apply it";
const LOST: &str =
    "it cannot be enforced, so no key gets this server: grant its tools with --mcp SERVER/TOOL";
/// The restrictions that a list of tools cannot express.
const RESTRICTIONS: [&str; 4] =
    ["allowed_params", "pinned_tools", "token_validation", "oauth_identity_binding"];

impl Output {
    pub(super) fn add_mcp_servers(&mut self, mut servers: Section<'_>, aliases: &Value) -> Vec<ServerRules> {
        let mut added = Vec::new();
        for key in servers.fields.keys().cloned().collect::<Vec<_>>() {
            let mut entry = servers.section(&key);
            if let Some((alias, _)) = aliases.as_object().into_iter().flatten().find(|(_, it)| **it == key) {
                entry.fields.entry("alias").or_insert_with(|| json!(alias));
            }
            match self.add_mcp_server(&key, entry) {
                Ok(rules) => added.push(rules),
                Err(cause) => servers.reject(&key, format!("left out: {cause}")),
            }
        }
        added
    }

    fn add_mcp_server(&mut self, key: &str, mut entry: Section<'_>) -> Result<ServerRules, String> {
        let url = url(&mut entry)?;
        let alias = entry.text("alias", "mcp_servers.name")?.unwrap_or_default();
        let auth_type =
            entry.text("auth_type", "mcp_servers.credential, headers or oauth")?.unwrap_or_default();
        let wanted = if alias.is_empty() { key } else { &alias };
        let is_taken = |name: &str| items(&self.0["mcp_servers"]).iter().any(|it| it["name"] == name);
        let name = free_name(&plain_name(wanted), is_taken);
        let verdict = if name == wanted { Translated } else { Unsupported };
        entry.note(verdict, "", format!("served at /mcp/{name}; at /mcp, its tools are {name}__TOOL"));
        let mut server = json!({ "name": name, "url": url });
        add_auth(&mut entry, &auth_type, &mut server)?;
        add_headers(&mut entry, &mut server)?;
        let mut info = entry.section("mcp_info");
        for section in [&mut info, &mut entry] {
            let description = section.take("description", "mcp_servers.description");
            set(&mut server, "description", description.as_ref().and_then(label));
        }
        add_prices(info.section("mcp_server_cost_info"), &mut server)?;
        let timeout = entry.number("timeout", 3, "mcp_servers.timeouts.total_ms");
        set(&mut server, "timeouts", timeout.map(|millis| json!({ "total_ms": millis })));
        check(&server)?;

        let id = entry.text("server_id", "identifies the server when you import keys")?;
        let id = id.unwrap_or_else(|| derived_id(&format!("{key}|{url}|http|{auth_type}|{alias}")));
        let has_allow_list = info.fields.iter().any(|(name, it)| name.contains("allowlist") && is_true(it));
        let entries = allowed_entries(&mut entry, &name, has_allow_list);
        McpAccess::try_from(entries.clone()).map_err(|cause| format!("allowed_tools: {cause}"))?;
        for (setting, unit) in [("rpm", "rpm"), ("max_concurrent_requests", "concurrent")] {
            if let Some(limit) =
                entry.number(setting, 0, "budgets, for the whole cluster").filter(|it| *it > 0)
            {
                let budget = json!({ "subject": format!("mcp:{name}"), "limit": format!("{limit} {unit}") });
                push(&mut self.0["budgets"], budget);
            }
        }
        push(&mut self.0["mcp_servers"], server);
        Ok(ServerRules {
            name,
            ids: vec![id, key.to_owned(), wanted.to_owned()],
            groups: texts(&take_differing(&mut entry, "access_groups", ON_KEYS)),
            is_for_all_keys: is_true(&take_differing(&mut entry, "allow_all_keys", ON_KEYS)),
            entries,
        })
    }
}

fn url(entry: &mut Section<'_>) -> Result<String, String> {
    if entry.fields.get("spec_path").is_some_and(|it| !is_unset(it)) {
        return Err("Quorate does not make tools from an OpenAPI document".to_owned());
    }
    match entry.text("transport", "Streamable HTTP")?.as_deref() {
        None | Some("http") => {}
        Some("stdio") => {
            return Err("Quorate starts no programs: put it behind HTTP (docs/mcp.md)".to_owned());
        }
        Some(_) => return Err("only the transport http is supported: use its Streamable HTTP URL".to_owned()),
    }
    let url = entry.text("url", "mcp_servers.url, which is shown unmasked")?;
    url.ok_or_else(|| "it has no url".to_owned())
}

/// Validates a server. The error leaves out a quoted value, because a URL can hold a secret.
fn check(server: &Value) -> Result<(), String> {
    let spec = McpServerSpec::deserialize(server).map_err(|error| error.to_string());
    spec.and_then(|it| it.check()).map_err(|cause| match cause.split_once('"').zip(cause.rsplit_once('"')) {
        Some(((before, _), (_, after))) => format!("{before}the value{after}"),
        None => cause,
    })
}

fn plain_name(wanted: &str) -> String {
    let words = wanted.split(|it: char| !it.is_ascii_alphanumeric() && it != '-').filter(|it| !it.is_empty());
    format!("{:.NAME_CHARS_MAX$}", words.collect::<Vec<_>>().join("_")).trim_end_matches('_').to_owned()
}

/// Returns the id that LiteLLM gives a server with these settings.
fn derived_id(settings: &str) -> String {
    let start = Sha256::digest(settings).iter().take(16).fold(0, |id, byte| (id << 8) | u128::from(*byte));
    format!("{start:032x}")
}

/// Takes a setting that works differently here, and reports that if it has a value.
fn take_differing(entry: &mut Section<'_>, key: &str, note: &str) -> Value {
    let value = entry.take(key, "it is off here too").unwrap_or_default();
    if has_value(&value) {
        entry.reject(key, note);
    }
    value
}

/// A table whose lists are empty still restricts: it allows nothing.
fn has_value(value: &Value) -> bool {
    value.as_object().map_or(!is_unset(value), |table| !table.is_empty())
}

fn allowed_entries(entry: &mut Section<'_>, name: &str, has_allow_list: bool) -> Vec<String> {
    let note = format!("only imported keys and teams obey it: give others --mcp {name}/TOOL");
    let allowed = texts(&take_differing(entry, "allowed_tools", &note));
    let denied =
        texts(&take_differing(entry, "disallowed_tools", if allowed.is_empty() { LOST } else { &note }));
    let restrictions = RESTRICTIONS.map(|key| take_differing(entry, key, LOST));
    let public = entry.take("available_on_public_internet", "a server is as reachable as the client port");
    if public.is_some_and(|it| !is_true(&it)) {
        entry.reject(
            "available_on_public_internet",
            "no key gets this server: grant it to keys with --address",
        );
        return Vec::new();
    }
    if restrictions.iter().any(has_value) {
        return Vec::new();
    }
    if allowed.is_empty() && denied.is_empty() && !has_allow_list {
        return vec![name.to_owned()];
    }
    // LiteLLM also takes a tool's name with its server's prefix.
    let is_denied = |tool: &str| denied.iter().any(|it| it == tool || it.ends_with(&format!("-{tool}")));
    let tools = allowed.iter().map(|tool| tool.strip_prefix(&format!("{name}-")).unwrap_or(tool));
    tools.filter(|tool| !is_denied(tool) && tool.trim() != "*").map(|tool| format!("{name}/{tool}")).collect()
}

fn add_auth(entry: &mut Section<'_>, auth_type: &str, server: &mut Value) -> Result<(), String> {
    let (header, scheme) = match auth_type {
        "" | "none" => return Ok(()),
        "api_key" => ("x-api-key", ""),
        "authorization" => ("authorization", ""),
        "bearer_token" => ("authorization", "Bearer "),
        "basic" => ("authorization", "Basic "),
        "token" => ("authorization", "token "),
        "oauth2" | "oauth2_token_exchange" => return oauth(entry, auth_type).map(|it| server["oauth"] = it),
        "true_passthrough" | "oauth_delegate" => {
            forward_credential(entry, "authorization", server);
            return Ok(());
        }
        other => return Err(format!("the auth_type {other} is not translated (docs/mcp.md#identity)")),
    };
    let header =
        entry.text("upstream_token_header", "mcp_servers.headers")?.unwrap_or_else(|| header.to_owned());
    let header = header.to_ascii_lowercase();
    let key =
        if entry.fields.contains_key("authentication_token") { "authentication_token" } else { "auth_value" };
    let Some(value) = entry.secret(key, "mcp_servers.credential or headers") else {
        forward_credential(entry, &header, server);
        return Ok(());
    };
    let value = value.strip_prefix(scheme).unwrap_or(&value);
    match (scheme, value.strip_circumfix("${env:", '}')) {
        ("Bearer ", _) if header == "authorization" => server["credential"] = json!(value),
        ("Basic ", None) if value.contains(':') => {
            server["headers"][header] = json!(format!("Basic {}", BASE64_STANDARD.encode(value)));
        }
        ("", _) | (_, None) => server["headers"][header] = json!(format!("{scheme}{value}")),
        (_, Some(variable)) => {
            entry.reject(key, format!("set {variable}_HEADER to the header's whole value, `{scheme}…`"));
            server["headers"][header] = json!(format!("${{env:{variable}_HEADER}}"));
        }
    }
    Ok(())
}

fn forward_credential(entry: &Section<'_>, header: &str, server: &mut Value) {
    let name = text(&server["name"]);
    entry.reject(
        "auth_type",
        format!("callers need a key, and send their credential as x-mcp-{name}-{header}"),
    );
    push(&mut server["forward_headers"], json!(header));
}

fn oauth(entry: &mut Section<'_>, auth_type: &str) -> Result<Value, String> {
    const TARGET: &str = "mcp_servers.oauth";
    let grant = match auth_type {
        "oauth2" => entry.text("oauth2_flow", TARGET)?,
        _ => Some("token_exchange".to_owned()),
    };
    let grant = grant.ok_or("set oauth2_flow to client_credentials or authorization_code")?;
    let mut oauth = json!({ "grant": grant });
    for key in ["client_id", "token_url", "audience"] {
        set(&mut oauth, key, entry.text(key, TARGET)?);
    }
    set(&mut oauth, "client_secret", entry.secret("client_secret", TARGET));
    let scopes = entry.take("scopes", TARGET).map(|it| texts(&it).join(" "));
    set(&mut oauth, "scopes", scopes.map(|it| it.split_whitespace().collect::<Value>()));
    if grant == "token_exchange" {
        set(&mut oauth, "token_url", entry.text("token_exchange_endpoint", TARGET)?);
    } else if grant == "authorization_code" {
        set(&mut oauth, "authorization_url", entry.text("authorization_url", TARGET)?);
        entry.reject("oauth2_flow", "users log in again, with another redirect URL (docs/mcp.md#identity)");
    }
    if entry.fields.contains_key("issuer") && oauth["token_url"].is_null() {
        return Err("give its issuer's token_url, or else the server would choose the issuer".to_owned());
    }
    Ok(oauth)
}

fn add_headers(entry: &mut Section<'_>, server: &mut Value) -> Result<(), String> {
    let headers = entry.take("static_headers", "mcp_servers.headers").unwrap_or_else(|| json!({}));
    for (name, value) in headers.as_object().ok_or("static_headers is not a table")? {
        if text(value).contains("${") {
            return Err(format!("the header {name} uses env_vars: write its whole value as os.environ/NAME"));
        }
        server["headers"][name.to_ascii_lowercase()] = json!(secret(value));
    }
    let note = format!("callers must send each as x-mcp-{}-HEADER", text(&server["name"]));
    for name in texts(&take_differing(entry, "extra_headers", &note)).iter().map(|it| it.to_ascii_lowercase())
    {
        // A forwarded header would replace the configured one.
        let has_token = !(server["credential"].is_null() && server["oauth"].is_null());
        if !server["headers"][&name].is_null() || (name == "authorization" && has_token) {
            entry.note(
                Unsupported,
                "extra_headers",
                format!("{name} is not forwarded, because it is configured"),
            );
        } else {
            push(&mut server["forward_headers"], json!(name));
        }
    }
    Ok(())
}

fn add_prices(mut costs: Section<'_>, server: &mut Value) -> Result<(), String> {
    let price = costs.text("default_cost_per_query", "mcp_servers.price")?;
    set(server, "price", price.map(|it| dollars(&it.into())).transpose()?);
    let mut tools = costs.section("tool_name_to_cost_per_query");
    for tool in tools.fields.keys().cloned().collect::<Vec<_>>() {
        if let Some(price) = tools.text(&tool, "mcp_servers.prices")? {
            server["prices"][tool] = json!(dollars(&price.into())?);
        }
    }
    Ok(())
}
