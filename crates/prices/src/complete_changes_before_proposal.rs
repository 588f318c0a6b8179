//! Prepares changes before they are proposed, so that the state machine never needs the embedded table.

use crate::fill_model_defaults::{Incomplete, NON_TEXT_CONTEXT};
use crate::price_list::PriceList;
use crate::read_model;
use crate::vendor_lookup_and_multipliers::Seller;
use quorate_catalog::internal::ExtraChanges;
use quorate_catalog::stored::{LEVEL_JSON, LEVEL_TENANCY};
use quorate_catalog::{
    Catalog, Change, Completion, Expected, Listing, ModelSpec, ObjectId, OutputLimitParameter, ProviderSpec,
    RequiredField,
};
use quorate_domain::{LogTime, Name, PicoUsdPerToken};
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// The error for a model that cannot be completed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("model {model}: {cause}")]
pub struct Unprepared {
    /// The model, or the route target that stands for it.
    pub model: Name,
    /// What is missing.
    pub cause: Incomplete,
}

/// Attaches its catalogue entry to each model, and adds a model for each new `PROVIDER/MODEL` that a route names.
///
/// Below cluster `level` 3, a model that has all required fields stays in the older format, without an entry.
///
/// # Errors
/// A model lacks a required field that the catalogue does not have.
pub fn prepare(catalog: &Catalog, changes: &[Change], level: u32) -> Result<Vec<Change>, Unprepared> {
    prepare_with(catalog, changes, &ExtraChanges::default(), level)
}

/// Prepares changes like [`prepare`], for a command that also writes the models' options.
///
/// # Errors
/// A model lacks a required field that the catalogue does not have.
pub fn prepare_with(
    catalog: &Catalog,
    changes: &[Change],
    extra: &ExtraChanges,
    level: u32,
) -> Result<Vec<Change>, Unprepared> {
    let mut providers: BTreeMap<_, _> =
        catalog.providers().iter().map(|(name, one)| (name, &one.spec)).collect();
    let mut models: BTreeSet<_> = catalog.models().keys().collect();
    for change in changes {
        if let Change::PutProvider { spec, .. } = change {
            providers.insert(&spec.name, spec);
        } else if let Change::PutModel { spec, .. } = change {
            models.insert(&spec.name);
        }
    }
    let listings = OnceCell::new();
    let put = |expected, spec: ModelSpec| {
        // The state machine refuses a model whose provider does not exist.
        let Some(provider) = providers.get(&spec.provider) else {
            return Ok(Change::PutModel { expected, spec });
        };
        let model = spec.name.clone();
        let siblings = listings.get_or_init(|| listings_by_provider(catalog)).get(&spec.provider);
        let mut list = PriceList::for_model(catalog, &model);
        if let Some(options) = extra.services.get(&ObjectId::Model(model.clone())) {
            list.base_model.clone_from(&options.base_model);
        }
        let spec = attach(catalog, &list, spec, (provider, siblings.map_or(&[], Vec::as_slice)), level)
            .map_err(|cause| Unprepared { model, cause })?;
        Ok(Change::PutModel { expected, spec })
    };
    let mut prepared = Vec::with_capacity(changes.len());
    for change in changes {
        if let Change::PutModel { expected, spec } = change {
            prepared.push(put(*expected, spec.clone())?);
            continue;
        }
        if let Change::PutRoute { spec, .. } = change {
            let named = spec.models().chain(spec.shadow.iter().map(|shadow| &shadow.model));
            for implied in
                named.filter(|name| models.insert(name)).filter_map(|name| implied(name, &providers))
            {
                prepared.push(put(Expected::Absent, implied)?);
            }
        }
        prepared.push(change.clone());
    }
    Ok(prepared)
}

/// Returns the model that `PROVIDER/MODEL` or `PROVIDER/` stands for, if that provider has a known vendor.
fn implied(name: &Name, providers: &BTreeMap<&Name, &ProviderSpec>) -> Option<ModelSpec> {
    let known = providers.values().filter(|provider| Seller::of(provider).is_known);
    let splits = known.filter_map(|provider| {
        Some((&provider.name, name.as_str().strip_prefix(provider.name.as_str())?.strip_prefix('/')?))
    });
    let (provider, model) = splits.min_by_key(|(_, model)| model.len())?;
    let upstream_model = if model.is_empty() { "*" } else { model };
    read_model(json!({ "name": name, "provider": provider, "upstream_model": upstream_model })).ok()
}

/// Returns the first replicated entry of each name among each provider's models.
fn listings_by_provider(catalog: &Catalog) -> BTreeMap<&Name, Vec<&Listing>> {
    let (mut all, mut names) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
    for ModelSpec { provider, completion, .. } in catalog.models().values().map(|model| &model.spec) {
        let listings = completion.iter().flat_map(|it| &it.listings);
        all.entry(provider)
            .or_default()
            .extend(listings.filter(|it| names.insert((provider, &it.vendor, &it.name))));
    }
    all
}

fn attach(
    catalog: &Catalog,
    list: &PriceList,
    mut spec: ModelSpec,
    (provider, siblings): (&ProviderSpec, &[&Listing]),
    level: u32,
) -> Result<ModelSpec, Incomplete> {
    let seller = Seller::of(provider);
    let mut completion = *spec.completion.take().unwrap_or_default();
    let name = spec.upstream_model.as_str();
    let has_no_table = (!seller.is_known && list.base_model.is_none())
        || (spec.is_wildcard() && list.names_at(seller.vendor).is_empty());
    // Writing a model again does not undo `prices update`, and does not take the place of it.
    let own = catalog.models().get(&spec.name);
    completion.listings = if spec.is_wildcard() {
        own.filter(|own| own.spec.is_wildcard()).map_or_else(Vec::new, |own| listings_of(&own.spec).to_vec())
    } else {
        let own = own.map_or(&[][..], |model| listings_of(&model.spec));
        let copies = own.iter().chain(siblings.iter().copied());
        copy_for(list, seller, name, &copies).into_iter().collect()
    };
    let is_unlisted = has_no_table || (!spec.is_wildcard() && completion.listings.is_empty());
    // A reranker has no output. For any other model, one token rate does not make the other free.
    let is_reranker = spec.price.per_search.is_some() && spec.price.output == PicoUsdPerToken::FREE;
    if (spec.price.is_by_units_only() || is_reranker) && (is_unlisted || spec.is_wildcard()) {
        // The catalogue has no token rates to add, and a model that is billed by units needs none.
        completion.left_out.retain(|field| *field == RequiredField::ContextTokens);
        if is_unlisted && spec.price.is_by_units_only() && completion.left_out.pop_first().is_some() {
            spec.context_tokens = NON_TEXT_CONTEXT.max(spec.output_tokens_max);
        }
    }
    let (is_free, mut missing) =
        (seller.serves_for_free(name, &completion.left_out), completion.left_out.clone());
    // Nodes of older releases could not serve a self-hosted model without a price.
    if is_free && level >= LEVEL_TENANCY {
        missing.retain(|field| *field == RequiredField::ContextTokens);
    }
    if (has_no_table || (is_free && is_unlisted)) && !missing.is_empty() && spec.unlisted.is_none() {
        return Err(Incomplete::new(list, missing, seller, list.identity(&spec, provider), false));
    }
    completion.keeps_max_tokens &= seller.wants_max_completion_tokens();
    if seller.wants_max_completion_tokens() && !completion.keeps_max_tokens && level >= LEVEL_JSON {
        spec.output_limit_parameter = OutputLimitParameter::MaxCompletionTokens;
    }
    let mut spec = with_completion(list, spec, completion, provider)?;
    fit_to_level(&mut spec, level);
    Ok(spec)
}

/// Returns the entry that a model keeps. It is a loaded one only if the model could not be served without it, so
/// that a rollback reaches the model and never takes it down.
fn copy_for<'a>(
    list: &PriceList,
    seller: Seller<'_>,
    name: &str,
    copies: &(impl Iterator<Item = &'a Listing> + Clone),
) -> Option<Listing> {
    let find = |list: &PriceList| match &list.base_model {
        Some(_) => list.entry_of(seller, name, &Vec::from_iter(copies.clone().cloned())),
        None => seller.find(list, name, copies.clone()),
    };
    let unloaded = find(&list.builtin());
    unloaded.clone().filter(|it| it.context_tokens.is_some()).or_else(|| find(list)).or(unloaded)
}

/// Removes what [`prepare`] has set for its vendor from a rendered model, unless the operator has written it too.
/// Another vendor might ignore that output limit.
pub fn remove_vendor_settings(catalog: &Catalog, model: &mut Value, was_written: impl Fn(&str) -> bool) {
    const FIELD: &str = "output_limit_parameter";
    let provider = model["provider"].as_str().and_then(|name| catalog.provider(name));
    let is_implied = provider.is_some_and(|it| Seller::of(&it.spec).wants_max_completion_tokens());
    if is_implied && model[FIELD] == "max_completion_tokens" && !was_written(FIELD) {
        crate::json::remove(model, FIELD);
    }
}

/// Removes the entry from a model that can do without it, if a cluster at this level cannot store it.
pub fn fit_to_level(spec: &mut ModelSpec, level: u32) {
    spec.completion.take_if(|completion| level < LEVEL_JSON && completion.left_out.is_empty());
}

/// Returns the entries that are replicated with a model.
pub(crate) fn listings_of(spec: &ModelSpec) -> &[Listing] {
    spec.completion.as_ref().map_or(&[], |completion| &completion.listings)
}

/// Stores a completion in a model, with the entry's values in the required fields that were left out.
pub(crate) fn with_completion(
    list: &PriceList,
    mut spec: ModelSpec,
    completion: Completion,
    provider: &ProviderSpec,
) -> Result<ModelSpec, Incomplete> {
    let left_out = completion.left_out.clone();
    spec.completion = (completion != Completion::default()).then(|| Box::new(completion));
    // The entry's own date selects its prices, so the stored model does not depend on a clock.
    let first = list.complete(&spec, provider, None, LogTime::from_millis(0))?;
    let complete = match first.listing.filter(|it| !it.price_changes.is_empty()).and_then(|it| it.date) {
        Some(date) => list.complete(&spec, provider, None, date.start())?.spec,
        None => first.spec,
    };
    for field in left_out {
        match field {
            RequiredField::InputPrice => spec.price.input = complete.price.input,
            RequiredField::OutputPrice => spec.price.output = complete.price.output,
            RequiredField::ContextTokens => spec.context_tokens = complete.context_tokens,
        }
    }
    Ok(spec)
}
