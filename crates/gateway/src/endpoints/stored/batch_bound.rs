//! The most that the lines of a batch can cost, and how much of that falls on each budget.

use crate::billing::provider_budgets;
use crate::endpoints::direct_call::Visit;
use crate::error::{RequestError, excerpt};
use crate::pipeline::Services;
use crate::request::{Inference, add_costs, attribution, max_costs};
use bytes::Bytes;
use http::HeaderMap;
use quorate_catalog::{ApiKey, Model, UnknownFields};
use quorate_dialect::openai::{InvalidRequest, Terms};
use quorate_dialect::{Address, Batch, BillingRules, Dialect, Vendor};
use quorate_domain::{Amount, BudgetId, Name, ServiceTier, Subject, Unit};
use quorate_wallet::Cost;
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::sync::Arc;

/// Each budget may have to be made and waited for, while those before it are held.
const BUDGETS_MAX: usize = 256;

/// What a batch takes of each budget.
pub(super) type Amounts = BTreeMap<BudgetId, Amount>;

/// The lines of a batch, added up by whose budgets they spend.
pub(super) struct Tally {
    provider: Name,
    sums: BTreeMap<Payers, Sum>,
}

/// What decides the budgets of a line, besides the key and the headers.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Payers {
    routes: Vec<Name>,
    models: Vec<Name>,
    end_user: Option<String>,
}

#[derive(Default)]
struct Sum {
    n_lines: u64,
    /// Of the lines that have one.
    bound: Cost,
    /// Why one of them has none.
    unbounded: Option<RequestError>,
}

/// How a key can come to a model of the provider.
struct Way {
    route: Name,
    model: Arc<Model>,
}

impl Tally {
    /// Adds up a file as the provider keeps it.
    ///
    /// # Errors
    /// There is no line, or one that would be refused as a request with this key.
    pub(super) async fn of(
        visit: &Visit,
        provider: &Name,
        batch: &Batch,
        file: &Bytes,
    ) -> Result<Self, RequestError> {
        let ways = ways(visit, provider);
        let mut tally = Self { provider: provider.clone(), sums: BTreeMap::new() };
        let vendor = vendor(visit, provider);
        for body in batch.bodies(file, vendor) {
            let mut line = heard(batch, &body?)?;
            // Lines are not rewritten, so no call limit can be added, and nothing would show an overrun.
            line.set_terms(Terms {
                rules: BillingRules::of(vendor.map(|vendor| vendor.name), line.model()),
                refuses_unknown_fields: visit.key.spec.bounds.unknown_fields == UnknownFields::Refuse,
                ..Terms::default()
            });
            tally.add(&visit.services, &line, &ways)?;
            // Other requests do not wait for tens of thousands of lines.
            tokio::task::consume_budget().await;
        }
        if tally.sums.is_empty() {
            return Err(unfit_file("a file with at least one request"));
        }
        Ok(tally)
    }

    /// The file does not say by which way a line came: it counts for each that it may have taken.
    fn add(&mut self, services: &Services, line: &Inference, ways: &[Way]) -> Result<(), RequestError> {
        let name = line.model();
        let is_named = |way: &&Way| way.model.spec.upstream_model.as_str() == name;
        let leads_there = |way: &&Way| is_named(way) || way.model.spec.is_wildcard();
        let mut ways: Vec<_> = ways.iter().filter(leads_there).collect();
        if ways.is_empty() {
            return Err(RequestError::ModelNotAllowed(excerpt(name)));
        }
        let (routes, models) =
            ways.iter().map(|way| (way.route.clone(), way.model.spec.name.clone())).unzip();
        let end_user = line.end_user().map(str::to_owned);
        let so_far = self.sums.entry(Payers { routes, models, end_user }).or_default();
        so_far.n_lines += 1;
        // A model that stands for any name has the prices of none in particular.
        if ways.iter().any(is_named) {
            ways.retain(is_named);
        }
        let models: Vec<_> =
            ways.iter().filter_map(|way| services.targets.models.complete(&way.model, name)).collect();
        if models.is_empty() {
            return Err(RequestError::ModelNotPriced(excerpt(name)));
        }
        match largest_bound(line, &models) {
            Ok(bound) => so_far.bound = add_costs(so_far.bound, bound),
            Err(unbounded) => so_far.unbounded = Some(unbounded),
        }
        Ok(())
    }

    /// The bound of all lines that have one.
    pub(super) fn bound(&self) -> Cost {
        self.sums.values().map(|each| each.bound).fold(Cost::NOTHING, add_costs)
    }

    /// What it takes of each budget, by the key and the budgets of now.
    ///
    /// # Errors
    /// The caller is not let in any more, a budget needs a bound that a line does not have, or there are too many budgets.
    pub(super) async fn amounts(&self, visit: &Visit) -> Result<Amounts, RequestError> {
        let key = visit.services.admission.keys.authenticate(visit.head.expose())?;
        let mut amounts = Amounts::new();
        for (payers, lines) in &self.sums {
            for (budget, unit) in self.budgets(visit, &key, payers).await? {
                let amount = amounts.entry(budget).or_insert(Amount::ZERO);
                *amount = amount.saturating_add(lines.amount(unit)?);
            }
            if amounts.len() > BUDGETS_MAX {
                return Err(unfit_file("a file whose requests are charged to at most 256 budgets"));
            }
            tokio::task::consume_budget().await;
        }
        amounts.retain(|_, amount| !amount.is_zero());
        Ok(amounts)
    }

    async fn budgets(
        &self,
        visit: &Visit,
        key: &ApiKey,
        payers: &Payers,
    ) -> Result<BTreeMap<BudgetId, Unit>, RequestError> {
        let models = payers.models.iter().cloned().map(Subject::Model);
        // What a provider keeps is in the account of its first credential.
        let account = Subject::Credential(self.provider.clone(), NonZeroU8::MIN);
        let there: Vec<_> = models.chain([account, Subject::Provider(self.provider.clone())]).collect();
        let mut path = provider_budgets::without_rate_limits(&visit.services.node, &there);
        for route in &payers.routes {
            if !key.spec.allowed_models.contains(route.as_str()) {
                return Err(RequestError::ModelNotAllowed(route.to_string()));
            }
            let claim = attribution::read(visit.head.expose(), payers.end_user.as_deref(), route.clone())?;
            path.extend(visit.services.admission.budgets(key, &claim).await?);
        }
        Ok(path.iter().map(|charge| (charge.budget, charge.unit)).collect())
    }
}

impl Sum {
    fn amount(&self, unit: Unit) -> Result<Amount, RequestError> {
        match (unit, &self.unbounded) {
            (Unit::Tokens | Unit::NanoUsd, None) => Ok(self.bound.to_reserve(unit)),
            (Unit::Tokens | Unit::NanoUsd, Some(unbounded)) => Err(unbounded.clone()),
            (Unit::Requests, _) => Ok(Amount::new(self.n_lines)),
            // Nobody here sees a batch end, and could give them back.
            (Unit::Permits, _) => Ok(Amount::ZERO),
        }
    }
}

fn vendor(visit: &Visit, provider: &Name) -> Option<&'static Vendor> {
    let provider = visit.services.node.catalog().provider(provider.as_str())?;
    Vendor::named(provider.spec.vendor.as_ref()?.as_str())
}

fn ways(visit: &Visit, provider: &Name) -> Vec<Way> {
    let catalog = visit.services.node.catalog();
    let routes = catalog.routes().values().map(|route| &route.spec);
    let routes = routes.filter(|route| visit.key.spec.allowed_models.contains(route.name.as_str()));
    let ways = routes.flat_map(|route| {
        visit.models(route, &catalog).into_iter().map(|model| Way { route: route.name.clone(), model })
    });
    ways.filter(|way| way.model.spec.provider == *provider).collect()
}

/// A request that its provider gets as it is written.
fn heard(batch: &Batch, body: &Bytes) -> Result<Inference, RequestError> {
    let said = (&HeaderMap::new(), body, &Address::default());
    let (mut line, mut foreign) = Inference::decode(batch.surface, batch.operation, said)?;
    // They are still in the line, and a provider that knows them would ask other models.
    if line.preferences().is_some() {
        return Err(unfit_file("a file whose requests have neither 'models' nor 'provider'"));
    }
    // A batch is charged at the batch rate and its usage is never read, so a dearer tier would go unnoticed.
    if let Some(tier) = line.as_chat().and_then(|request| request.rate_options().tier) {
        return Err(RequestError::ServiceTier(tier.to_owned()));
    }
    if let Some(foreign) = &mut foreign {
        foreign.meet(true);
    }
    line.bound_for(Dialect::OpenAi, foreign.as_ref());
    Ok(line)
}

fn largest_bound(line: &Inference, models: &[Arc<Model>]) -> Result<Cost, RequestError> {
    models.iter().map(|model| &model.spec).try_fold(Cost::NOTHING, |largest, model| {
        let mut size = line.size(model, None)?;
        size.tier = ServiceTier::Batch;
        Ok(max_costs(largest, line.bound(model, &size, size.output)))
    })
}

fn unfit_file(expected: &'static str) -> RequestError {
    InvalidRequest::WrongType { field: "input_file_id", expected }.into()
}
