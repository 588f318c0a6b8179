//! The objects, keys and budgets that the configuration file declares for a new cluster.

use crate::config::collect_all_problems::Problems;
use crate::config::file_format::Config;
use crate::config::{receiver_addresses, secret_reference};
use quorate_catalog::internal::ListedOptions;
use quorate_catalog::{ApiKeyText, Catalog, Change, KeySpec};
use quorate_gateway::admin::internal::validate;
use quorate_gateway::admin::{Document, KeyEntry, ResolvedKey, Wanted};

/// The objects, keys and budgets that the founding node creates from its configuration file.
#[derive(Clone, Debug, Default)]
pub struct InitialState {
    /// All objects except keys and budgets, each after the objects that it refers to.
    pub changes: Vec<Change>,
    /// The API keys, each with its secret text.
    pub keys: Vec<(ApiKeyText, KeySpec)>,
    /// LiteLLM's keys, with their secrets resolved. Their ids depend on the cluster.
    pub imported_keys: Vec<KeyEntry>,
    /// The budgets, except those of imported keys.
    pub budgets: Vec<Wanted>,
}

impl InitialState {
    /// Extracts the initial state from a configuration, and validates it against an empty cluster.
    pub(crate) fn read(config: Config, options: ListedOptions, problems: &mut Problems) -> Self {
        let Config { providers, models, routes, organisations, teams, users, .. } = config;
        let Config { guardrails, prompts, receivers, mcp_servers, keys, budgets, .. } = config;
        for (at, receiver) in receivers.iter().enumerate() {
            problems.take(&format!("receivers[{at}]"), receiver_addresses::check_syntax(receiver));
        }
        let with_secret = |(at, mut key): (usize, KeyEntry)| {
            if !key.secret.is_empty() {
                let secret =
                    problems.take(&format!("keys[{at}].secret"), secret_reference::resolve(&key.secret))?;
                if secret.expose().trim().is_empty() {
                    problems.add(&format!("keys[{at}].secret"), secret_reference::EMPTY);
                    return None;
                }
                key.secret.clone_from(secret.expose());
            }
            Some((at, key))
        };
        let keys: Vec<_> = keys.into_iter().enumerate().filter_map(with_secret).collect();
        let objects = Document {
            providers,
            models,
            routes,
            organisations,
            teams,
            users,
            guardrails,
            prompts,
            receivers,
            mcp_servers,
        };
        let validated = validate(objects, options, &keys, &budgets);
        problems.0.extend(validated.problems);
        let mut state = Self { changes: validated.changes, ..Self::default() };
        for (_, entry) in keys {
            if let (Ok(text), Ok(key)) =
                (ApiKeyText::parse(entry.secret.trim()), entry.resolve(&validated.catalog))
            {
                state.keys.push((text, key.spec));
                state.budgets.extend(key.budgets.into_iter().map(Wanted::from));
            } else {
                state.imported_keys.push(entry);
            }
        }
        state.budgets.extend(budgets.iter().filter_map(|it| it.validate().ok()));
        state
    }

    /// Returns whether the file declares no object, key or budget.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.changes.is_empty()
            && self.keys.is_empty()
            && self.imported_keys.is_empty()
            && self.budgets.is_empty()
    }

    /// Returns all keys in the terms of one cluster.
    pub(crate) fn keys_in(&self, catalog: &Catalog) -> Vec<ResolvedKey> {
        let own = self.keys.iter().filter_map(|(text, spec)| {
            let (id, digest) = catalog.identify(text.expose())?;
            Some(ResolvedKey { id, digest: Some(digest), spec: spec.clone(), budgets: Vec::new() })
        });
        own.chain(self.imported_keys.iter().filter_map(|entry| entry.resolve(catalog).ok())).collect()
    }

    /// Describes each reference of a provider or an MCP server that has no value in this process.
    #[must_use]
    pub fn unresolved_credentials(&self) -> Vec<String> {
        let mut found = Vec::new();
        for change in &self.changes {
            let (owner, credentials): (_, Vec<_>) = if let Change::PutProvider { spec, .. } = change {
                (format!("provider {}", spec.name), spec.credentials().collect())
            } else if let Change::PutMcpServer { spec, .. } = change {
                (format!("MCP server {}", spec.name), spec.credentials().collect())
            } else {
                continue;
            };
            for text in credentials.into_iter().filter(|it| !it.is_in_catalog()).cloned().map(String::from) {
                let cause = match secret_reference::resolve(&text) {
                    Ok(value) if value.expose().is_empty() => format!("{text} is empty"),
                    Ok(_) => continue,
                    Err(cause) => cause.to_string(),
                };
                found.push(format!("{owner}: {cause}"));
            }
        }
        found
    }
}
