//! Shows, trains and rolls back a learned route.

use super::report::report;
use super::route_snapshot::RouteSnapshot;
use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::error::AdminError;
use crate::request::body::{JsonBody, VerbatimBody};
use crate::request::path_params::PathNames;
use crate::responses::LearningReport;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::learning::{LearningEdit, RouteLearning};
use quorate_domain::Name;
use quorate_routing::learned::parse_examples;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The largest body of [`train`].
pub(crate) const TRAINING_BYTES_MAX: usize = 64 << 20;
/// Keeps a log entry below a megabyte.
const EXAMPLES_PER_ENTRY: usize = 500;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TrainingRequest {
    /// JSON lines with `prompt`, and `scores` by target. They replace the examples of an earlier file.
    examples: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RollbackRequest {
    /// The default is the version before the one in use, or the last one after a retreat.
    version: Option<u32>,
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
    PathNames(name): PathNames<String>,
) -> Result<Json<LearningReport>, AdminError> {
    current_report(&admin, &name)
}

pub(crate) async fn train(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathNames(name): PathNames<String>,
    body: VerbatimBody,
) -> Result<Json<LearningReport>, AdminError> {
    let TrainingRequest { examples } = body.read()?;
    admin.catch_up().await?;
    let route = find(&admin, &name)?;
    let edits = route.compute(move |route| training_edits(route, examples.as_deref())).await?;
    for edit in edits.map_err(|problem| AdminError::Request(format!("{problem}; nothing was changed")))? {
        admin.commit_catalog(&caller, vec![route.change(edit)]).await?;
    }
    current_report(&admin, &name)
}

pub(crate) async fn roll_back(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathNames(name): PathNames<String>,
    body: JsonBody,
) -> Result<Json<LearningReport>, AdminError> {
    let RollbackRequest { version } = body.read()?;
    admin.catch_up().await?;
    let route = find(&admin, &name)?;
    let RouteLearning { versions, active, .. } = &*route.state;
    let earlier = versions.iter().map(|it| it.number).rfind(|number| active.is_none_or(|it| *number < it));
    let version = version
        .or(earlier)
        .ok_or_else(|| AdminError::Request(format!("route {name} has no earlier version")))?;
    admin.commit_catalog(&caller, vec![route.change(LearningEdit::RollBack(version))]).await?;
    current_report(&admin, &name)
}

/// Fits the router before anything is stored, so that a file that gives none changes nothing.
fn training_edits(mut route: RouteSnapshot, file: Option<&str>) -> Result<Vec<LearningEdit>, String> {
    let mut edits = Vec::new();
    if let Some(file) = file {
        let targets: Vec<_> = route.state.targets.iter().map(|target| target.name.as_str()).collect();
        let examples = parse_examples(file, &targets)?;
        if examples.is_empty() {
            return Err("the file has no examples".to_owned());
        }
        for (index, part) in examples.chunks(EXAMPLES_PER_ENTRY).enumerate() {
            edits.push(LearningEdit::Upload { is_first: index == 0, examples: part.to_vec() });
        }
        Arc::make_mut(&mut route.state).upload(true, examples);
    }
    let kept = if route.state.active.is_some() { "its router" } else { "its best target" };
    let router = route.fit().map_err(|problem| format!("{problem}, so the route keeps {kept}"))?;
    // The router comes first, so that the leader fits none to a part of the file.
    edits.insert(0, LearningEdit::Publish { after: None, router });
    Ok(edits)
}

fn find(admin: &Admin, name: &str) -> Result<RouteSnapshot, AdminError> {
    let name = Name::parse_route(name).map_err(|error| AdminError::Request(error.to_string()))?;
    RouteSnapshot::of(&admin.replica()?.catalog().read(), &name)
}

fn current_report(admin: &Admin, name: &str) -> Result<Json<LearningReport>, AdminError> {
    let route = find(admin, name)?;
    let subject = quorate_domain::Subject::Learning(route.route.spec.name.clone());
    let has_budget = !admin.replica()?.ledger().read().budgets_of(&subject).is_empty();
    Ok(Json(report(&route, has_budget)))
}
