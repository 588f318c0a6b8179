//! Computes the maximum cost of a batch, and the amount to reserve from each budget.

use super::choose_storage_provider::usable_models;
use crate::billing::provider_budget_lookup;
use crate::endpoints::direct_call::DirectRequest;
use crate::error::{RequestError, excerpt};
use crate::pipeline::Services;
use crate::request::{Inference, add_costs, attribution, max_costs};
use bytes::Bytes;
use http::HeaderMap;
use quorate_catalog::{ApiKey, Attribution, Model, UnknownFields};
use quorate_dialect::chat::BoundOptions;
use quorate_dialect::operations::Batch;
use quorate_dialect::wire::InvalidRequest;
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{BillingRules, Dialect, UrlParams, Vendor};
use quorate_domain::{Amount, BudgetId, Name, ServiceTier, Subject, Unit};
use quorate_wallet::Cost;
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::sync::Arc;

/// The most budgets per batch. Each may have to be created and queued for while the earlier ones are held.
const BUDGETS_MAX: usize = 256;

/// The amount that a batch needs from each budget.
pub(super) type Amounts = BTreeMap<BudgetId, Amount>;

/// The maximum cost of a batch's lines, grouped by the budgets that they are charged to.
pub(super) struct BatchBound {
    provider: Name,
    groups: BTreeMap<GroupKey, GroupTotal>,
}

/// The attributes of a line that select its budgets, together with the key and the headers.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct GroupKey {
    routes: Vec<Name>,
    models: Vec<Name>,
    end_user: Option<String>,
}

#[derive(Default)]
struct GroupTotal {
    line_count: u64,
    /// The sum of the bounds of the lines that have one.
    bound: Cost,
    /// The reason why a line has no bound.
    unbounded: Option<RequestError>,
    /// The route and model under which the lines are recorded: the first that may serve them.
    recorded_as: Option<(Name, Arc<Model>)>,
}

/// A route by which the key can reach a model of the provider.
struct Candidate {
    route: Name,
    model: Arc<Model>,
}

impl BatchBound {
    /// Sums the lines of an input file as the provider stores it.
    ///
    /// # Errors
    /// The file is empty, or a line would be rejected as a request with this key.
    pub(super) async fn of_file(
        request: &DirectRequest,
        provider: &Name,
        batch: &Batch,
        file: &Bytes,
    ) -> Result<Self, RequestError> {
        let candidates = candidates(request, provider);
        let mut bound = Self { provider: provider.clone(), groups: BTreeMap::new() };
        let vendor = vendor(request, provider);
        for body in batch.bodies(file, vendor) {
            let mut line = decode_line(batch, &body?)?;
            // Lines are not rewritten, so no call limit can be added, and nothing would show an overrun.
            line.set_terms(BoundOptions {
                rules: BillingRules::of(vendor.map(|vendor| vendor.name), line.model()),
                refuses_unknown_fields: request.key.spec.bounds.unknown_fields == UnknownFields::Refuse,
                ..BoundOptions::default()
            });
            bound.add(&request.services, &line, &candidates)?;
            // Yield, so that a file with tens of thousands of lines does not block other requests.
            tokio::task::consume_budget().await;
        }
        if bound.groups.is_empty() {
            return Err(invalid_file("a file with at least one request"));
        }
        // A route may have got a guardrail since the file was uploaded.
        let routes: Vec<_> = {
            let catalog = request.services.node.catalog();
            bound
                .groups
                .keys()
                .flat_map(|key| &key.routes)
                .filter_map(|name| catalog.route(name.as_str()))
                .collect()
        };
        request.refuse_if_guarded(routes.iter().map(|route| &route.spec), "a batch")?;
        Ok(bound)
    }

    /// Adds a line. The file does not record its route, so it is charged to every route that it may have
    /// used.
    fn add(
        &mut self,
        services: &Services,
        line: &Inference,
        candidates: &[Candidate],
    ) -> Result<(), RequestError> {
        let name = line.model();
        let is_named = |candidate: &&Candidate| candidate.model.spec.upstream_model.as_str() == name;
        let matches = |candidate: &&Candidate| is_named(candidate) || candidate.model.spec.is_wildcard();
        let mut candidates: Vec<_> = candidates.iter().filter(matches).collect();
        if candidates.is_empty() {
            return Err(RequestError::ModelNotAllowed(excerpt(name)));
        }
        let (routes, models) = candidates
            .iter()
            .map(|candidate| (candidate.route.clone(), candidate.model.spec.name.clone()))
            .unzip();
        let end_user = line.end_user().map(str::to_owned);
        let total = self.groups.entry(GroupKey { routes, models, end_user }).or_default();
        total.line_count += 1;
        // Prefer exact matches, because a wildcard model's prices are not those of a specific model.
        if candidates.iter().any(is_named) {
            candidates.retain(is_named);
        }
        total
            .recorded_as
            .get_or_insert_with(|| (candidates[0].route.clone(), Arc::clone(&candidates[0].model)));
        let models: Vec<_> = candidates
            .iter()
            .filter_map(|candidate| services.targets.models.complete(&candidate.model, name))
            .collect();
        if models.is_empty() {
            return Err(RequestError::ModelNotPriced(excerpt(name)));
        }
        match largest_bound(line, &models) {
            Ok(bound) => total.bound = add_costs(total.bound, bound),
            Err(unbounded) => total.unbounded = Some(unbounded),
        }
        Ok(())
    }

    /// Returns the sums of the lines' bounds by route and model.
    pub(super) fn shares(&self) -> impl Iterator<Item = (Name, Arc<Model>, Cost)> {
        let mut shares = BTreeMap::new();
        for GroupTotal { bound, recorded_as, .. } in self.groups.values() {
            let Some((route, model)) = recorded_as else { continue };
            let (_, sum) = shares.entry((route, &model.spec.name)).or_insert((model, Cost::NOTHING));
            *sum = add_costs(*sum, *bound);
        }
        shares.into_iter().map(|((route, _), (model, bound))| (route.clone(), Arc::clone(model), bound))
    }

    /// Returns the request's tags, and its end user if all lines have the same.
    pub(super) fn attribution(&self, request: &DirectRequest) -> Option<Attribution> {
        let first = self.groups.keys().next()?;
        let is_shared = |_: &&str| self.groups.keys().all(|group| group.end_user == first.end_user);
        let end_user = first.end_user.as_deref().filter(is_shared);
        attribution::read(request.headers.expose(), end_user, first.routes.first()?.clone()).ok()
    }

    /// Returns the amount for each budget, using the current key and budgets.
    ///
    /// # Errors
    /// The key is no longer valid, a budget needs a bound that a line lacks, or there are too many budgets.
    pub(super) async fn amounts(&self, request: &DirectRequest) -> Result<Amounts, RequestError> {
        let key = request.services.admission.keys.authenticate(request.headers.expose())?;
        let mut amounts = Amounts::new();
        for (group, lines) in &self.groups {
            for (budget, unit) in self.budgets(request, &key, group).await? {
                let amount = amounts.entry(budget).or_insert(Amount::ZERO);
                *amount = amount.saturating_add(lines.amount(unit)?);
            }
            if amounts.len() > BUDGETS_MAX {
                return Err(invalid_file("a file whose requests are charged to at most 256 budgets"));
            }
            tokio::task::consume_budget().await;
        }
        amounts.retain(|_, amount| !amount.is_zero());
        Ok(amounts)
    }

    async fn budgets(
        &self,
        request: &DirectRequest,
        key: &ApiKey,
        group: &GroupKey,
    ) -> Result<BTreeMap<BudgetId, Unit>, RequestError> {
        let models = group.models.iter().cloned().map(Subject::Model);
        // Stored objects belong to the account of the provider's first credential.
        let account = Subject::Credential(self.provider.clone(), NonZeroU8::MIN);
        let subjects: Vec<_> = models.chain([account, Subject::Provider(self.provider.clone())]).collect();
        let mut budgets = provider_budget_lookup::without_rate_limits(&request.services.node, &subjects);
        for route in &group.routes {
            if !request.services.node.catalog().allows_route(key, route.as_str()) {
                return Err(RequestError::ModelNotAllowed(route.to_string()));
            }
            let attribution =
                attribution::read(request.headers.expose(), group.end_user.as_deref(), route.clone())?;
            budgets.extend(request.services.admission.budgets(key, &attribution).await?);
        }
        Ok(budgets.iter().map(|charge| (charge.budget, charge.unit)).collect())
    }
}

impl GroupTotal {
    fn amount(&self, unit: Unit) -> Result<Amount, RequestError> {
        match (unit, &self.unbounded) {
            (Unit::Tokens | Unit::NanoUsd, None) => Ok(self.bound.to_reserve(unit)),
            (Unit::Tokens | Unit::NanoUsd, Some(unbounded)) => Err(unbounded.clone()),
            (Unit::Requests, _) => Ok(Amount::new(self.line_count)),
            // The gateway does not see a batch end, so it could never release a permit.
            (Unit::Permits, _) => Ok(Amount::ZERO),
        }
    }
}

fn vendor(request: &DirectRequest, provider: &Name) -> Option<&'static Vendor> {
    let provider = request.services.node.catalog().provider(provider.as_str())?;
    Vendor::named(provider.spec.vendor.as_ref()?.as_str())
}

fn candidates(request: &DirectRequest, provider: &Name) -> Vec<Candidate> {
    let catalog = request.services.node.catalog();
    let routes = catalog.routes().values().map(|route| &route.spec);
    let routes = routes.filter(|route| catalog.allows_route(&request.key, route.name.as_str()));
    let candidates = routes.flat_map(|route| {
        usable_models(request, route, &catalog)
            .into_iter()
            .map(|model| Candidate { route: route.name.clone(), model })
    });
    candidates.filter(|candidate| candidate.model.spec.provider == *provider).collect()
}

/// Decodes a line, which the provider receives unchanged.
fn decode_line(batch: &Batch, body: &Bytes) -> Result<Inference, RequestError> {
    let input = (&HeaderMap::new(), &JsonBody::new(body.clone()), &UrlParams::default());
    let (mut line, mut native) = Inference::decode(batch.surface, batch.operation, input)?;
    // These fields would stay in the line, and a provider that supports them would call other models.
    if line.preferences().is_some() {
        return Err(invalid_file("a file whose requests have neither 'models' nor 'provider'"));
    }
    // A batch is charged at the batch rate and its usage is never read, so a more expensive tier would go
    // unnoticed.
    if let Some(tier) = line.as_chat().and_then(|chat| chat.rate_options().tier) {
        return Err(RequestError::ServiceTier(tier.to_owned()));
    }
    if let Some(native) = &mut native {
        native.set_has_responses_api(true);
    }
    line.bound_for(Dialect::OpenAi, native.as_ref());
    Ok(line)
}

fn largest_bound(line: &Inference, models: &[Arc<Model>]) -> Result<Cost, RequestError> {
    models.iter().map(|model| &model.spec).try_fold(Cost::NOTHING, |largest, model| {
        let mut size = line.size(model, None)?;
        size.tier = ServiceTier::Batch;
        Ok(max_costs(largest, line.bound(model, &size, size.output)))
    })
}

fn invalid_file(expected: &'static str) -> RequestError {
    InvalidRequest::WrongType { field: "input_file_id", expected }.into()
}
