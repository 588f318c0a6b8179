//! `POST /replace-model`: puts one model in the place of another in all routes, in one change.
//!
//! The old model stays, so that an undo can bring it back.

use super::list::near_retirement;
use super::{comparison, rewrite, traffic};
use crate::audit_entries::REPLACEMENT_REASON_START;
use crate::audit_entries::{catalog_changes, pin_to_current};
use crate::auth::caller::Administrator;
use crate::blocking::blocking;
use crate::catalog::price_updates::{complete, complete_and_commit};
use crate::configuration::plan::try_changes;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::responses::AppliedChange;
use crate::responses::Replacement;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::internal::ExtraChanges;
use quorate_catalog::{Catalog, Change, Expected};
use quorate_domain::{LogTime, Name, Subject};
use quorate_prices::Completed;
use quorate_prices::internal::PriceList;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReplaceRequest {
    /// The model to replace.
    old: String,
    /// The model that takes its place: a model's name, `PROVIDER/MODEL`, or a name at the old model's provider.
    new: String,
    /// Whether to return only the preview.
    #[serde(default)]
    dry_run: bool,
}

/// The changes of the routes that name the old model.
#[derive(Default)]
struct Plan {
    routes: Vec<String>,
    changes: Vec<Change>,
    warnings: Vec<String>,
}

pub(crate) async fn replace(
    State(admin): State<Arc<Admin>>,
    mut caller: Administrator,
    body: JsonBody,
) -> Result<Json<Replacement>, AdminError> {
    let request: ReplaceRequest = body.read()?;
    admin.catch_up().await?;
    let copy = admin.replica()?.catalog().read().deferred_copy();
    let mut catalog = blocking(move || Ok(Box::new(copy()))).await?;
    let old = old_model(&catalog, &request.old)?;
    let new = new_model(&catalog, &old, &request.new)?;
    let Plan { routes, changes, warnings: side_effects } = plan(&catalog, &old, &new)?;
    let (extra, now) = (ExtraChanges::default(), admin.clock.wall());
    let completed = complete(&admin, changes.clone(), &extra).await?;
    let described = catalog_changes(&catalog, &completed, &extra);
    let trial = blocking(move || {
        try_changes(&mut catalog, completed, ExtraChanges::default(), now).map_err(AdminError::Catalog)?;
        Ok(catalog)
    });
    let ([before, after], mut warnings) = compare(&*trial.await?, &old, &new, now)?;
    let has_budgets = |name: &Name| {
        let subject = Subject::Model(name.clone());
        admin.replica().is_ok_and(|replica| !replica.ledger().read().budgets_of(&subject).is_empty())
    };
    if has_budgets(&old) && !has_budgets(&new) {
        warnings.push(format!("the budgets of model:{old} do not limit {new}, which has none"));
    }
    warnings.extend(side_effects);
    let traffic = match admin.records() {
        Ok(records) => Some(traffic::compare(records, (&before.spec, &after.spec), now, &mut warnings).await),
        Err(_) => None,
    };
    let mut audit_entry = None;
    if !request.dry_run {
        let given = caller.reason.take().filter(|it| !it.trim().is_empty()).map(|it| format!(": {it}"));
        caller.reason =
            Some(format!("{REPLACEMENT_REASON_START}{old} by {new}{}", given.unwrap_or_default()));
        complete_and_commit(&admin, &caller, changes, &extra).await?;
        let log = admin.audit_entries().unwrap_or_default();
        audit_entry = log.iter().rfind(|it| Some(&it.reason) == caller.reason.as_ref()).map(|it| it.number);
    }
    let (old, new, changes) =
        (old.to_string(), new.to_string(), described.iter().map(AppliedChange::from).collect());
    Ok(Json(Replacement { old, new, routes, changes, traffic, warnings, audit_entry }))
}

/// Reads a model's name. A file writes the wildcard `PROVIDER/` as `PROVIDER/*`.
fn parse(field: &str, text: &str) -> Result<Name, AdminError> {
    Name::parse(text.trim().trim_end_matches('*'))
        .map_err(|error| AdminError::Body(format!("{field}: {error}")))
}

/// Finds a model by its own name, or else by its provider's name for it.
fn old_model(catalog: &Catalog, text: &str) -> Result<Name, AdminError> {
    let name = parse("old", text)?;
    if catalog.models().contains_key(&name) {
        return Ok(name);
    }
    let specs = catalog.models().values().map(|model| &model.spec);
    let found: Vec<_> =
        specs.filter(|it| it.upstream_model.as_str() == name.as_str()).map(|it| &it.name).collect();
    match found[..] {
        [] => Err(AdminError::Missing(format!("model {name}"))),
        [only] => Ok(only.clone()),
        [one, other, ..] => Err(AdminError::Body(format!(
            "old: several models stand for {name}, such as {one} and {other}: write the name of one"
        ))),
    }
}

/// Returns the name of the new model, which need not exist yet.
fn new_model(catalog: &Catalog, old: &Name, text: &str) -> Result<Name, AdminError> {
    let name = parse("new", text)?;
    let is_at = |provider: &Name| name.as_str().starts_with(&format!("{provider}/"));
    let is_whole = catalog.models().contains_key(&name) || catalog.providers().keys().any(is_at);
    let name = match catalog.models().get(old).filter(|_| !is_whole) {
        Some(old) => parse("new", &format!("{}/{name}", old.spec.provider))?,
        None => name,
    };
    if name == *old { Err(AdminError::Body(format!("old and new are both {old}"))) } else { Ok(name) }
}

fn plan(catalog: &Catalog, old: &Name, new: &Name) -> Result<Plan, AdminError> {
    let mut plan = Plan::default();
    for route in catalog.routes().values().map(|route| &route.spec) {
        let Some(spec) = rewrite::replaced(route, old, new).map_err(AdminError::Unsafe)? else { continue };
        plan.routes.push(spec.name.to_string());
        plan.warnings.extend(comparison::side_effects(catalog, route, &spec));
        let mut change = Change::PutRoute { expected: Expected::Any, spec };
        pin_to_current(catalog, &mut change);
        plan.changes.push(change);
    }
    if plan.changes.is_empty() {
        Err(AdminError::Missing(format!("a route with model {old}")))
    } else {
        Ok(plan)
    }
}

/// Completes both models, and returns them with the warnings about the new one.
fn compare(
    trial: &Catalog,
    old: &Name,
    new: &Name,
    now: LogTime,
) -> Result<([Box<Completed>; 2], Vec<String>), AdminError> {
    let completed = |name: &Name| {
        let missing = || AdminError::Missing(format!("model {name}"));
        let model = trial.model(name.as_str()).ok_or_else(missing)?;
        let provider = trial.provider(model.spec.provider.as_str()).ok_or_else(missing)?;
        let done = PriceList::for_model(trial, name).complete(&model.spec, &provider.spec, None, now);
        let mut done = Box::new(done.map_err(|cause| AdminError::Body(format!("model {name}: {cause}")))?);
        done.spec.price.factor = provider.spec.price_factor;
        Ok::<_, AdminError>((done, provider))
    };
    let ((before, _), (after, provider)) = (completed(old)?, completed(new)?);
    if before.spec.is_wildcard() != after.spec.is_wildcard() {
        let message = "a wildcard stands for many models, so it cannot replace one or be replaced by one";
        return Err(AdminError::Body(message.to_owned()));
    }
    let mut warnings = comparison::losses(&before, &after);
    let retires = after.listing.as_ref().and_then(|listing| near_retirement(listing, &provider, now));
    warnings.extend(retires.map(|day| format!("{new} has a retirement date too: {day}")));
    Ok(([before, after], warnings))
}
