//! Shows, trains and rolls back a learned route.

use super::report::report;
use super::route_snapshot::{Occasion, RouteSnapshot};
use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::error::AdminError;
use crate::request::body::{JsonBody, VerbatimBody};
use crate::request::path_params::PathNames;
use crate::responses::LearningReport;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::Change;
use quorate_catalog::internal::{DetailEdit, ExtraChanges, LEVEL_OPTIONS};
use quorate_catalog::learning::{LearningEdit, RouteLearning};
use quorate_domain::Name;
use quorate_routing::internal::parse_tasks;
use quorate_routing::learned::parse_examples;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The largest body of [`train`].
pub(crate) const TRAINING_BYTES_MAX: usize = 64 << 20;
/// Keeps a log entry below a megabyte.
const EXAMPLES_PER_ENTRY: usize = 200;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TrainingRequest {
    /// JSON lines with `prompt`, `scores` by target, and optionally `system`. They replace the examples of an earlier file.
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
    let (upload, has_details) =
        (u64::from_le_bytes(crate::random::bytes()?), admin.require_level(LEVEL_OPTIONS).is_ok());
    let commands =
        route.compute(move |route| training_commands(route, examples.as_deref(), upload, has_details));
    let commands =
        commands.await?.map_err(|problem| AdminError::Request(format!("{problem}; nothing was changed")))?;
    for (change, extra) in commands {
        admin.commit_extended(&caller, Vec::from_iter(change), &extra).await?;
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
///
/// The file's parts take effect together with the router, in the last command. Below level 5 they cannot wait, so
/// there the router comes first, and the leader fits none to a part of the file.
fn training_commands(
    mut route: RouteSnapshot,
    file: Option<&str>,
    upload: u64,
    has_details: bool,
) -> Result<Vec<(Option<Change>, ExtraChanges)>, String> {
    let mut commands = Vec::new();
    if let Some(file) = file {
        let targets: Vec<_> = route.state.targets.iter().map(|target| target.name.as_str()).collect();
        let examples =
            if has_details { parse_tasks(file, &targets) } else { parse_examples(file, &targets) }?;
        if examples.is_empty() {
            return Err("the file has no examples".to_owned());
        }
        for (part, offset) in examples.chunks(EXAMPLES_PER_ENTRY).zip((0..).step_by(EXAMPLES_PER_ENTRY)) {
            let examples = part.to_vec();
            commands.push(if has_details {
                (None, route.detail_change(DetailEdit::Stage { upload, offset, examples }))
            } else {
                (
                    Some(route.change(LearningEdit::Upload { is_first: offset == 0, examples })),
                    ExtraChanges::default(),
                )
            });
        }
        Arc::make_mut(&mut route.state).upload(true, examples);
    }
    let kept = if route.state.active.is_some() { "its router" } else { "its best target" };
    let fitted = route.fit(Occasion::Training(file.map(|_| upload)), has_details);
    let (publish, extra) = fitted.map_err(|problem| format!("{problem}, so the route keeps {kept}"))?;
    commands.insert(if has_details { commands.len() } else { 0 }, (Some(publish), extra));
    Ok(commands)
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
