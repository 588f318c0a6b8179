//! Finds the calls that a key's settings offer and its rules refuse, by deciding an example of each.

use crate::call::{Call, Caller, Content, Destination, DirectTarget, StorePermit};
use crate::decision::{
    Refusal, added_models, check_attribution, decide, own_list, routes_to, serves, targets_of,
};
use crate::realtime::session_parameters;
use crate::table::Purpose;
use quorate_catalog::internal::LEVEL_OPTIONS;
use quorate_catalog::{
    ApiKey, Attribution, CachePolicy, Catalog, Dialect, EndUser, EndUserPolicy, ModelSpec, RouteSpec,
};
use quorate_domain::{Name, Tags};
use std::collections::{BTreeMap, BTreeSet};

/// A `region` and `zero_retention`.
pub type Needs = (Option<Name>, bool);

/// A reason for which some calls of a key are refused.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Conflict {
    /// This guardrail's service does not meet the key's needs.
    Guardrail(Name, Needs),
    /// This MCP server does not meet them.
    McpServer(Name, Needs),
    /// This setting refuses some or all passthrough.
    UncheckedPassthrough(&'static str),
    /// This guardrail does.
    GuardedPassthrough(Name),
    /// This route's parameters name a model that does not meet the key's needs.
    AddedModel(Name),
    /// This route forces this parameter on a realtime model, whose API lacks it.
    Realtime(Name, String),
    /// The same for a wildcard model, which clients may never use for realtime.
    WildcardRealtime(Name, String),
    /// This guardrail's service does not meet what a request can ask of the key's models.
    Preference(Name, Needs),
    /// A body cannot name every model of its provider.
    NamedModel,
    /// An idempotent request's response is not stored.
    Replay,
    /// Calls without a field for the end user need one too.
    EndUser,
}

/// Returns the keys that have each conflict once the upgrade is finalized.
pub fn conflicts<'a>(
    catalog: &'a Catalog,
    keys: impl Iterator<Item = &'a ApiKey>,
) -> BTreeMap<Conflict, Vec<&'a ApiKey>> {
    let (mut known, mut found) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
    for key in keys {
        let conflicts = known.entry(rules_of(catalog, key)).or_insert_with(|| of_key(catalog, key));
        conflicts.iter().for_each(|it| found.entry(it.clone()).or_default().push(key));
    }
    found
}

/// Returns all that a key's conflicts depend on, so that keys with equal rules are tried only once.
fn rules_of<'a>(catalog: &'a Catalog, key: &'a ApiKey) -> impl Ord + use<'a> {
    let spec = &key.spec;
    // Many keys share a tenant's list, which can be long.
    let lists: Vec<_> = catalog.tenants_of(&spec.owner).model_lists().map(std::ptr::from_ref).collect();
    let servers: Vec<_> = catalog.mcp_access(key).servers().map(|(name, _)| name.clone()).collect();
    let guardrails: Vec<_> = catalog.guardrails_of(key).collect();
    (
        lists,
        own_list(key),
        servers,
        guardrails,
        &spec.passthrough,
        &spec.region,
        spec.zero_retention,
        spec.end_user,
    )
}

fn of_key(catalog: &Catalog, key: &ApiKey) -> BTreeSet<Conflict> {
    let route = Name::parse("example").expect("a word is a valid name");
    let attribution = &Attribution { route, tags: Tags::default(), end_user: EndUser::Unsaid };
    let mut found = BTreeSet::new();
    found.extend(StorePermit::of_key(key).is_none().then_some(Conflict::Replay));
    found.extend(check_attribution(key, attribution).is_err().then_some(Conflict::EndUser));
    // A client can meet these two rules, which would hide the others.
    let mut key = key.clone();
    key.spec.allowed_addresses.clear();
    key.spec.end_user = EndUserPolicy::Optional;
    let caller = Caller {
        key: &key,
        address: None,
        attribution,
        region: None,
        zero_retention: false,
        guardrails: &[],
    };
    let mut trial = Trial { catalog, caller, found, screenings: BTreeSet::new() };
    trial.screenings.extend(catalog.guardrails_of(&key).map(|name| (name, None, false)));
    targets_of(catalog, &key).for_each(|(route, model)| trial.try_target(&route.spec, model));
    key.spec.passthrough.iter().for_each(|provider| trial.try_passthrough(provider));
    trial.try_named_model();
    trial.try_servers();
    trial.try_screenings();
    trial.found
}

/// The example calls of one key.
struct Trial<'a> {
    catalog: &'a Catalog,
    caller: Caller<'a>,
    /// The guardrails of those calls, each with the region and retention that a request may ask for.
    screenings: BTreeSet<(&'a Name, Option<&'a Name>, bool)>,
    found: BTreeSet<Conflict>,
}

impl<'a> Trial<'a> {
    fn refusal(&self, purpose: Purpose, to: Destination<'_>, content: &Content) -> Option<Refusal> {
        decide(self.catalog, LEVEL_OPTIONS, &Call { purpose, caller: self.caller, to, content }).err()
    }

    fn refuses_request(&self, route: &RouteSpec, model: &ModelSpec, content: &Content) -> bool {
        let asked = format!("{}{}", route.name, if route.prefix { "example" } else { "" });
        self.refusal(Purpose::Request, Destination::Model(&asked, model), content).is_some()
    }

    fn needs(&self) -> Needs {
        (self.caller.key.spec.region.clone(), self.caller.key.spec.zero_retention)
    }

    fn try_target(&mut self, route: &'a RouteSpec, model: &'a ModelSpec) {
        let catalog = self.catalog;
        if !self.caller.needs().are_met_by(model) {
            return;
        }
        if added_models(catalog, route, model).next().is_some()
            && self.refuses_request(route, model, Content::PLAIN)
        {
            self.found.insert(Conflict::AddedModel(route.name.clone()));
        }
        let helpers = route.cache.iter().flat_map(CachePolicy::helper_routes);
        let of_helpers = helpers.filter_map(|it| catalog.routes().get(it)).flat_map(|it| &it.spec.guardrails);
        let guardrails = catalog.guardrails_of(self.caller.key).chain(&route.guardrails).chain(of_helpers);
        self.screenings.extend(guardrails.map(|name| (name, model.region.as_ref(), model.zero_retention)));
        // Only its name tells a realtime model from another.
        let identity = catalog.base_model(&model.name).unwrap_or(&model.upstream_model);
        let is_realtime = identity.as_str().contains("realtime");
        if (is_realtime || serves(model, "gpt-realtime"))
            && catalog.providers().get(&model.provider).is_some_and(|it| it.spec.dialect == Dialect::OpenAi)
            && let Err(Refusal::Parameter(name)) = session_parameters(route, model)
        {
            let conflict = if is_realtime { Conflict::Realtime } else { Conflict::WildcardRealtime };
            self.found.insert(conflict(route.name.clone(), name));
        }
    }

    /// Names an unknown model in a request to each provider.
    fn try_named_model(&mut self) {
        let content = Content::Decoded { models: vec![String::new()], has_side_effects: false };
        let mut providers = BTreeSet::new();
        let is_refused = targets_of(self.catalog, self.caller.key)
            .filter(|&(_, model)| self.caller.needs().are_met_by(model) && providers.insert(&model.provider))
            .any(|(route, model)| self.refuses_request(&route.spec, model, &content));
        self.found.extend(is_refused.then_some(Conflict::NamedModel));
    }

    /// Passes through an opaque body, and one that names the models of the routes with guardrails.
    fn try_passthrough(&mut self, provider: &Name) {
        let guarded = routes_to(self.catalog, self.caller.key, provider)
            .filter(|(it, _)| !it.spec.guardrails.is_empty());
        let models = guarded.map(|(_, model)| model.upstream_model.as_str().to_owned()).collect();
        let account = DirectTarget::Account(provider.clone());
        for content in [Content::Opaque, Content::Decoded { models, has_side_effects: false }] {
            let refusal = self.refusal(Purpose::Passthrough, Destination::Direct(&account), &content);
            self.found.extend(match refusal {
                Some(Refusal::Uncheckable(_, setting)) => Some(Conflict::UncheckedPassthrough(setting)),
                Some(Refusal::Unscreened(guardrail, _)) => Some(Conflict::GuardedPassthrough(guardrail)),
                _ => None,
            });
        }
    }

    fn try_servers(&mut self) {
        let (catalog, access) = (self.catalog, self.catalog.mcp_access(self.caller.key));
        for server in access.servers().filter_map(|(name, _)| Some(&catalog.mcp_servers().get(name)?.spec)) {
            let target = DirectTarget::Server(server.name.clone(), None);
            if self.refusal(Purpose::Tool, Destination::Direct(&target), Content::PLAIN).is_some() {
                self.found.insert(Conflict::McpServer(server.name.clone(), self.needs()));
            }
            self.screenings.extend(server.guardrails.iter().map(|name| (name, None, false)));
        }
    }

    fn try_screenings(&mut self) {
        for (name, region, zero_retention) in std::mem::take(&mut self.screenings) {
            let Some(guardrail) = self.catalog.guardrails().get(name) else { continue };
            let (purpose, to, content) =
                (Purpose::Screening, Destination::Service(&guardrail.spec), Content::PLAIN);
            let caller = Caller { region, zero_retention, ..self.caller };
            if self.refusal(purpose, to, content).is_some() {
                self.found.insert(Conflict::Guardrail(name.clone(), self.needs()));
            } else if decide(self.catalog, LEVEL_OPTIONS, &Call { purpose, caller, to, content }).is_err() {
                self.found.insert(Conflict::Preference(name.clone(), (region.cloned(), zero_retention)));
            }
        }
    }
}
