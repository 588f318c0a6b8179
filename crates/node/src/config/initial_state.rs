//! The objects, keys and budgets that the configuration file declares for a new cluster.
//!
//! They are applied to an empty trial catalogue when the file is read. The cluster can therefore reject them
//! later only if they conflict with a later change.

use crate::config::collect_all_problems::Problems;
use crate::config::file_format::Config;
use crate::config::{receiver_addresses, secret_reference};
use quorate_catalog::stored::LEVEL_TENANCY;
use quorate_catalog::{
    Actor, ApiKeyText, Apply, Catalog, Change, Command, Expected, Founding, KeySpec, NewKey, ObjectId,
    Outcome, Pepper, Role,
};
use quorate_domain::{ClusterId, KeyId, LogTime, NodeId, Secret};
use quorate_gateway::admin::{KeyEntry, ResolvedKey, Wanted};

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

/// A change with its path in the file, such as `routes[2]`.
type LocatedChange = (String, Change);

impl InitialState {
    /// Extracts the initial state from a configuration, and validates it against a trial catalogue.
    pub(crate) fn read(config: Config, problems: &mut Problems) -> Self {
        let mut trial = empty_catalog();
        let mut state = Self::default();
        let (declared_keys, budgets) = (config.keys.clone(), config.budgets.clone());
        for (path, change) in changes(config) {
            let prepared = quorate_prices::prepare(&trial, std::slice::from_ref(&change), LEVEL_TENANCY);
            for change in problems.take(&path, prepared).unwrap_or_else(|| vec![change]) {
                problems.take(&path, apply_to_trial(&mut trial, change.clone()));
                state.changes.push(change);
            }
        }
        for (number, declared) in declared_keys.iter().enumerate() {
            if let Err((separator, problem)) = state.add_key(&mut trial, declared.clone()) {
                problems.0.push(format!("keys[{number}]{separator}{problem}"));
            }
        }
        for (number, declared) in budgets.iter().enumerate() {
            let path = format!("budgets[{number}]");
            let checked = declared.validate().and_then(|wanted| state.check_budget(&trial, wanted));
            state.budgets.extend(problems.take(&path, checked));
        }
        state.check_size(problems);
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

    /// Returns the changes that create the objects and unexpired keys that `catalog` lacks. Models are fitted
    /// to the format `level`.
    pub(crate) fn missing_in(&self, catalog: &Catalog, level: u32, now: LogTime) -> Vec<Change> {
        let changes = self.changes.iter().cloned().map(|mut change| {
            if let Change::PutModel { spec, .. } = &mut change {
                quorate_prices::fit_to_level(spec, level);
            }
            change
        });
        let keys = self.keys.iter().filter_map(|(text, spec)| new_key(catalog, text, spec));
        let keys = keys.chain(self.imported_in(catalog).filter_map(|key| create_key_change(&key)));
        let keys = keys.filter(
            |it| !matches!(it, Change::CreateKey(key) if key.spec.expires_at.is_some_and(|at| at <= now)),
        );
        changes.chain(keys).filter(|change| existing(catalog, change).is_none()).collect()
    }

    /// Returns all budgets, those of imported keys included.
    pub(crate) fn budgets_in(&self, catalog: &Catalog) -> Vec<Wanted> {
        let imported = self.imported_in(catalog).flat_map(|key| key.budgets).map(Wanted::from);
        self.budgets.iter().cloned().chain(imported).collect()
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

    fn imported_in(&self, catalog: &Catalog) -> impl Iterator<Item = ResolvedKey> {
        self.imported_keys.iter().filter_map(|entry| entry.resolve(catalog).ok())
    }

    /// Validates a key and adds it.
    ///
    /// An error holds the separator between the key's path and the message. It is a dot if the message starts
    /// with a field name.
    fn add_key(&mut self, trial: &mut Catalog, mut entry: KeyEntry) -> Result<(), (&'static str, String)> {
        if !entry.secret.is_empty() {
            let secret = secret_reference::resolve(&entry.secret)
                .map_err(|cause| (".", format!("secret: {cause}")))?;
            entry.secret.clone_from(secret.expose());
        }
        let key = entry.resolve(trial).map_err(|cause| (".", cause))?;
        let only_id = (
            ".",
            "id: names a key of a running cluster, for `quorate apply`; a node's file needs its secret"
                .to_owned(),
        );
        apply_to_trial(trial, create_key_change(&key).ok_or(only_id)?).map_err(|cause| (": ", cause))?;
        let n_budgets = self.budgets.len();
        for spec in key.budgets {
            self.budgets.push(self.check_budget(trial, spec.into()).map_err(|cause| (": ", cause))?);
        }
        if let Ok(text) = ApiKeyText::parse(entry.secret.trim()) {
            self.keys.push((text, key.spec));
        } else {
            self.budgets.truncate(n_budgets);
            self.imported_keys.push(entry);
        }
        Ok(())
    }

    fn check_budget(&self, trial: &Catalog, wanted: Wanted) -> Result<Wanted, String> {
        let spec = &wanted.spec;
        let same = |other: &Wanted| {
            (&other.spec.subject, other.spec.unit, &other.spec.kind) == (&spec.subject, spec.unit, &spec.kind)
        };
        if !trial.has_subject(&spec.subject) {
            return Err(format!("{} does not exist, so the budget would limit nothing", spec.subject));
        }
        if self.budgets.iter().any(same) {
            return Err(format!("{} has a budget of this unit and window already", spec.subject));
        }
        Ok(wanted)
    }

    fn check_size(&self, problems: &mut Problems) {
        let count = self.changes.len() + self.keys.len() + self.imported_keys.len();
        if count > Catalog::CHANGES_MAX {
            let max = Catalog::CHANGES_MAX;
            problems.add("the file", format_args!("has {count} objects and keys, at most {max} are allowed"));
        }
    }
}

fn changes(config: Config) -> impl Iterator<Item = LocatedChange> {
    use Change::{PutGuardrail, PutOrganisation};
    use Expected::Any;
    let mut routes: Vec<_> =
        with_paths("routes", config.routes, |spec| Change::PutRoute { expected: Any, spec }).collect();
    // A semantic cache names other routes, which must exist first.
    routes.sort_by_key(|(_, change)| {
        matches!(change, Change::PutRoute { spec, .. } if spec.cache.as_ref().is_some_and(|it| it.semantic.is_some()))
    });
    let mut receivers: Vec<_> =
        with_paths("receivers", config.receivers, |spec| Change::PutReceiver { expected: Any, spec })
            .collect();
    // A mail server must exist before the receivers that share it.
    receivers.sort_by_key(|(_, it)| matches!(it, Change::PutReceiver { spec, .. } if spec.smtp.is_none()));
    with_paths("providers", config.providers, |spec| Change::PutProvider { expected: Any, spec })
        .chain(with_paths("guardrails", config.guardrails, |spec| PutGuardrail { expected: Any, spec }))
        .chain(with_paths("mcp_servers", config.mcp_servers, |spec| Change::PutMcpServer {
            expected: Any,
            spec,
        }))
        .chain(with_paths("models", config.models, |spec| Change::PutModel { expected: Any, spec }))
        .chain(routes)
        .chain(with_paths("organisations", config.organisations, |spec| PutOrganisation {
            expected: Any,
            spec,
        }))
        .chain(with_paths("teams", config.teams, |spec| Change::PutTeam { expected: Any, spec }))
        .chain(with_paths("users", config.users, |spec| Change::PutUser { expected: Any, spec }))
        .chain(with_paths("prompts", config.prompts, Change::from))
        .chain(receivers)
}

fn with_paths<S>(
    table: &'static str,
    specs: Vec<S>,
    change: fn(S) -> Change,
) -> impl Iterator<Item = LocatedChange> {
    let specs = specs.into_iter().enumerate();
    specs.map(move |(number, spec)| (format!("{table}[{number}]"), change(spec)))
}

fn create_key_change(key: &ResolvedKey) -> Option<Change> {
    let digest = key.digest?;
    Some(Change::CreateKey(NewKey { id: key.id, role: Role::Client, spec: key.spec.clone(), digest }))
}

fn new_key(catalog: &Catalog, text: &ApiKeyText, spec: &KeySpec) -> Option<Change> {
    let digest = catalog.digest(text.expose())?;
    Some(Change::CreateKey(NewKey { id: text.id(), role: Role::Client, spec: spec.clone(), digest }))
}

/// Returns a catalogue that is founded and otherwise empty.
fn empty_catalog() -> Catalog {
    let pepper = Secret::new([0; 32]);
    let admin_digest = Pepper::new(pepper.clone()).digest("");
    let founding = Founding { cluster: ClusterId::new(0), admin: KeyId::new(0), admin_digest, pepper };
    let mut catalog = Catalog::default();
    catalog.apply(LogTime::from_millis(0), Command::Found(founding));
    catalog.with_tenancy_tables(Some(Default::default()))
}

fn apply_to_trial(trial: &mut Catalog, change: Change) -> Result<(), String> {
    if let Some(object) = existing(trial, &change) {
        return Err(format!("{object} is defined twice"));
    }
    let compiled = if let Change::PutGuardrail { spec, .. } = &change {
        quorate_guardrails::validate(spec)
    } else if let Change::PutReceiver { spec, .. } = &change {
        receiver_addresses::check_syntax(spec)
    } else {
        Ok(())
    };
    let apply = Apply { actor: Actor::Node(NodeId::new(0)), reason: None, changes: vec![change] };
    match trial.apply(LogTime::from_millis(0), Command::Apply(apply)) {
        Outcome::Applied { .. } => compiled,
        Outcome::Rejected(rejection) => Err(rejection.to_string()),
    }
}

/// Returns the id of the object that `change` would create, if the catalogue already has that object.
fn existing(catalog: &Catalog, change: &Change) -> Option<ObjectId> {
    let (object, exists) = match change {
        Change::PutProvider { spec, .. } => {
            (ObjectId::Provider(spec.name.clone()), catalog.providers().contains_key(&spec.name))
        }
        Change::PutModel { spec, .. } => {
            (ObjectId::Model(spec.name.clone()), catalog.models().contains_key(&spec.name))
        }
        Change::PutRoute { spec, .. } => {
            (ObjectId::Route(spec.name.clone()), catalog.routes().contains_key(&spec.name))
        }
        Change::PutOrganisation { spec, .. } => {
            (ObjectId::Organisation(spec.name.clone()), catalog.organisations().contains_key(&spec.name))
        }
        Change::PutTeam { spec, .. } => {
            (ObjectId::Team(spec.name.clone()), catalog.teams().contains_key(&spec.name))
        }
        Change::PutUser { spec, .. } => {
            (ObjectId::User(spec.name.clone()), catalog.users().contains_key(&spec.name))
        }
        Change::PutGuardrail { spec, .. } => {
            (ObjectId::Guardrail(spec.name.clone()), catalog.guardrails().contains_key(&spec.name))
        }
        Change::PutMcpServer { spec, .. } => {
            (ObjectId::McpServer(spec.name.clone()), catalog.mcp_servers().contains_key(&spec.name))
        }
        Change::PutReceiver { spec, .. } => {
            (ObjectId::Receiver(spec.name.clone()), catalog.receivers().contains_key(&spec.name))
        }
        Change::EditPrompt { name, .. } => {
            (ObjectId::Prompt(name.clone()), catalog.prompts().contains_key(name))
        }
        Change::CreateKey(new) => (ObjectId::Key(new.id), catalog.keys().contains_key(&new.id)),
        Change::DeleteProvider { .. }
        | Change::DeleteModel { .. }
        | Change::DeleteRoute { .. }
        | Change::DeleteOrganisation { .. }
        | Change::DeleteTeam { .. }
        | Change::DeleteUser { .. }
        | Change::DeleteGuardrail { .. }
        | Change::DeletePrompt { .. }
        | Change::DeleteReceiver { .. }
        | Change::DeleteMcpServer { .. }
        | Change::EditMcpServer { .. }
        | Change::EditLearning { .. }
        | Change::Access(_)
        | Change::PurgeCache { .. }
        | Change::UpdateKey { .. }
        | Change::RotateKey { .. }
        | Change::RevokeKey { .. } => return None,
    };
    exists.then_some(object)
}
