//! Translates LiteLLM's `config.yaml`. Every setting ends up in the report. Pure.

mod api_choice;
mod catalogue;
mod deployment;
mod fallbacks;
mod guardrails;
mod mcp_servers;
mod operations;
mod pricing;
mod provider;
mod request_settings;
mod routing;
mod settings;
mod track_used_settings;
mod vendors;
mod wildcards;

pub(crate) use catalogue::Catalogue;
pub use track_used_settings::Environment;
pub use vendors::key_variables;

use crate::mcp_server_rules::ServerRules;
use crate::parse_loose_values::{free_name, items, push};
use crate::report::Report;
use request_settings::RouterDefaults;
use serde_json::{Value, json};
use std::cell::RefCell;
use track_used_settings::Section;

/// Returns our configuration. References to credentials stay references; others are read from `environment`.
#[must_use]
pub fn translate(config: &Value, environment: Environment<'_>) -> (Value, Report) {
    let (translated, report, _) = translate_with_rules(config, environment, &Catalogue::default());
    (translated, report)
}

/// Also returns who may use each MCP server, which our file does not say.
pub(crate) fn translate_with_rules(
    config: &Value,
    environment: Environment<'_>,
    catalogue: &Catalogue,
) -> (Value, Report, Vec<ServerRules>) {
    let report = RefCell::default();
    let in_file = |name: &str| config["environment_variables"][name].as_str().map(str::to_owned);
    let environment =
        |name: &str| in_file(name).filter(|it| !it.starts_with("os.environ/")).or_else(|| environment(name));
    let mut output = Output(json!({ "node": { "litellm_api": true } }));
    let rules = output.read(Section::root(config, &report, &environment), catalogue);
    (output.0, report.into_inner(), rules)
}

/// The configuration so far.
struct Output(Value);

impl Output {
    fn read(&mut self, mut root: Section<'_>, catalogue: &Catalogue) -> Vec<ServerRules> {
        // The router's settings override the library's.
        let mut settings = [root.section("router_settings"), root.section("litellm_settings")];
        let defaults = RouterDefaults::read(&mut settings);
        let credentials =
            root.take("credential_list", "the providers of the models that name one").unwrap_or_default();
        let entries = root.fields.get("model_list").cloned().unwrap_or_default();
        root.each("model_list", |entry| self.add_deployment(entry, &credentials, &defaults, catalogue));
        for entry in wildcards::entries_for_named_models(&entries, &settings) {
            // The wildcard's settings are reported already. A failure is reported where the name is used.
            let unused = RefCell::default();
            _ = self.add_deployment(
                Section::root(&entry, &unused, root.environment),
                &credentials,
                &defaults,
                catalogue,
            );
        }
        self.set_balancing(&mut settings[0]);
        let aliases = self.add_aliases(&mut settings);
        self.add_fallbacks(&mut settings, &aliases, &entries);
        self.finish_models();
        self.add_cluster_budget(&mut settings[1]);
        self.add_cache(&mut settings[1]);
        let aliases = settings[1].take("mcp_aliases", "mcp_servers.name").unwrap_or_default();
        let rules = self.add_mcp_servers(root.section("mcp_servers"), &aliases);
        root.each("guardrails", |entry| self.add_guardrail(entry));
        self.add_callbacks(&mut settings[1]);
        self.add_general(root.section("general_settings"));
        if let Some(master) = self.0.pointer_mut("/keys/0").filter(|_| !rules.is_empty()) {
            master["mcp"] = rules.iter().flat_map(|it| it.entries.clone()).collect();
        }
        rules
    }

    /// Adds an object, unless an equal one is there, and returns its name.
    fn add(&mut self, table: &str, wanted_name: &str, mut object: Value) -> String {
        let existing = items(&self.0[table]);
        let same = existing.iter().find(|other| {
            object["name"] = other["name"].clone();
            **other == object
        });
        if let Some(name) = same.and_then(|it| it["name"].as_str()) {
            return name.to_owned();
        }
        let name = free_name(wanted_name, |name| existing.iter().any(|it| it["name"] == name));
        object["name"] = json!(name);
        push(&mut self.0[table], object);
        name
    }

    fn routes(&mut self) -> impl Iterator<Item = &mut Value> {
        self.0.get_mut("routes").and_then(Value::as_array_mut).into_iter().flatten()
    }

    /// Finds a route by LiteLLM's name for it.
    fn route(&mut self, name: &str) -> Option<&mut Value> {
        self.routes().find(|it| {
            it["name"] == name || (it["prefix"] == true && it["name"].as_str() == name.strip_suffix('*'))
        })
    }
}
