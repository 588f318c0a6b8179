//! Prompt templates: their versions and labels.

use crate::auth::caller::Administrator;
use crate::auth::extractors::{ConditionalWriter, ConsistentReader, Listing};
use crate::catalog::prompt_diff;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::JsonBody;
use crate::request::page::Order;
use crate::request::path_params::{PathName, PathNames};
use crate::responses::{self, List, PromptDiff};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use quorate_catalog::{
    Change, Expected, Prompt, PromptDraft, PromptEdit, PromptSpec, PromptVersion, Weights,
};
use quorate_domain::Name;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

/// The target of a label: one version, or several with their weights.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LabelRequest {
    version: Option<u32>,
    versions: Option<Weights>,
}

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { page, .. }: Listing,
) -> Result<Json<List<responses::Prompt>>, AdminError> {
    let prompts: Vec<_> = admin.replica()?.catalog().read().prompts().values().cloned().collect();
    let summaries = prompts.iter().map(|prompt| summary(prompt));
    page.of(Order::Ascending, |it: &responses::Prompt| it.name.clone(), summaries).map(Json)
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
    PathName(name): PathName,
) -> Result<Response, AdminError> {
    respond(&admin, StatusCode::OK, &name)
}

pub(crate) async fn create(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Response, AdminError> {
    let draft: PromptDraft = body.read()?;
    let name = draft.name.clone();
    let change =
        Change::EditPrompt { expected: Expected::Absent, name: name.clone(), edit: PromptEdit::Write(draft) };
    admin.commit_catalog(&caller, vec![change]).await?;
    respond(&admin, StatusCode::CREATED, &name)
}

/// Adds a version unless the latest has this content, and creates the prompt if it does not exist.
pub(crate) async fn write(
    State(admin): State<Arc<Admin>>,
    writer: ConditionalWriter,
    PathName(name): PathName,
    body: JsonBody,
) -> Result<Response, AdminError> {
    let draft = body.with_name(&name)?.read()?;
    edit(&admin, writer, name, PromptEdit::Write(draft)).await
}

pub(crate) async fn remove(
    State(admin): State<Arc<Admin>>,
    ConditionalWriter { caller, precondition }: ConditionalWriter,
    PathName(name): PathName,
) -> Result<StatusCode, AdminError> {
    admin.commit_catalog(&caller, vec![Change::DeletePrompt { expected: precondition.into(), name }]).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn show_version(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
    PathNames((name, selector)): PathNames<(Name, String)>,
) -> Result<Json<responses::PromptVersion>, AdminError> {
    let prompt = find(&admin, &name)?;
    let (number, version) = select(&prompt.spec, &selector)?;
    Ok(Json(responses::PromptVersion {
        name: name.to_string(),
        version: number,
        model: version.model.as_ref().map(Name::to_string),
        variables: version.variables().into_iter().map(str::to_owned).collect(),
        defaults: version.defaults.clone(),
        messages: version.messages.clone(),
    }))
}

pub(crate) async fn remove_version(
    State(admin): State<Arc<Admin>>,
    writer: ConditionalWriter,
    PathNames((name, number)): PathNames<(Name, u32)>,
) -> Result<Response, AdminError> {
    edit(&admin, writer, name, PromptEdit::DeleteVersion(number)).await
}

pub(crate) async fn set_label(
    State(admin): State<Arc<Admin>>,
    writer: ConditionalWriter,
    PathNames((name, label)): PathNames<(Name, Name)>,
    body: JsonBody,
) -> Result<Response, AdminError> {
    let versions = match body.read()? {
        LabelRequest { version: Some(number), versions: None } => Weights::from([(number, 1)]),
        LabelRequest { version: None, versions: Some(versions) } => versions,
        LabelRequest { .. } => return Err(AdminError::Body("give either version or versions".to_owned())),
    };
    edit(&admin, writer, name, PromptEdit::Label(label, versions)).await
}

pub(crate) async fn remove_label(
    State(admin): State<Arc<Admin>>,
    writer: ConditionalWriter,
    PathNames((name, label)): PathNames<(Name, Name)>,
) -> Result<Response, AdminError> {
    edit(&admin, writer, name, PromptEdit::DeleteLabel(label)).await
}

pub(crate) async fn roll_back(
    State(admin): State<Arc<Admin>>,
    writer: ConditionalWriter,
    PathNames((name, label)): PathNames<(Name, Name)>,
) -> Result<Response, AdminError> {
    edit(&admin, writer, name, PromptEdit::RollBack(label)).await
}

pub(crate) async fn diff(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
    PathNames((name, from, to)): PathNames<(Name, String, String)>,
) -> Result<Json<PromptDiff>, AdminError> {
    let prompt = find(&admin, &name)?;
    let (from, to) = (select(&prompt.spec, &from)?, select(&prompt.spec, &to)?);
    Ok(Json(PromptDiff {
        name: name.to_string(),
        from: from.0,
        to: to.0,
        diff: prompt_diff::unified(from, to),
    }))
}

async fn edit(
    admin: &Admin,
    writer: ConditionalWriter,
    name: Name,
    edit: PromptEdit,
) -> Result<Response, AdminError> {
    let change = Change::EditPrompt { expected: writer.precondition.into(), name: name.clone(), edit };
    admin.commit_catalog(&writer.caller, vec![change]).await?;
    respond(admin, StatusCode::OK, &name)
}

fn find(admin: &Admin, name: &Name) -> Result<Arc<Prompt>, AdminError> {
    let prompt = admin.replica()?.catalog().read().prompts().get(name).cloned();
    prompt.ok_or_else(|| AdminError::Missing(format!("prompt {name}")))
}

/// Finds the version for a number, `latest`, or a label that is not in a trial.
fn select<'a>(prompt: &'a PromptSpec, selector: &str) -> Result<(u32, &'a PromptVersion), AdminError> {
    if let Some(label) = prompt.labels.get(selector).filter(|label| label.versions.len() > 1) {
        let numbers = json!(label.versions.keys().collect::<Vec<_>>());
        return Err(AdminError::Request(format!(
            "label {selector} points to the versions {numbers}: name one"
        )));
    }
    let missing =
        || AdminError::Missing(format!("version or label {selector:.64} of prompt {}", prompt.name));
    prompt.select(Some(selector), 0).ok_or_else(missing)
}

fn respond(admin: &Admin, status: StatusCode, name: &Name) -> Result<Response, AdminError> {
    let prompt = find(admin, name)?;
    Ok(json_response::with_etag(status, prompt.revision, summary(&prompt)))
}

/// Renders a prompt without the text of its versions.
fn summary(prompt: &Prompt) -> responses::Prompt {
    let spec = &prompt.spec;
    responses::Prompt {
        name: spec.name.to_string(),
        description: spec.description.as_ref().map(ToString::to_string),
        latest: Some(spec.latest()),
        versions: spec.versions.keys().copied().collect(),
        labels: spec.labels.iter().map(|(name, label)| (name.to_string(), label.versions.clone())).collect(),
        versioned: json_response::versioned(prompt.revision, prompt.created_at, prompt.updated_at),
    }
}
