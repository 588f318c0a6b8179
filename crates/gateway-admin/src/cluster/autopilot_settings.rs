//! `GET` and `PUT /autopilot`: the settings for automatic voter management.

use crate::auth::extractors::{LocalAdmin, PlanRequest};
use crate::cluster::membership_plan::plan_and_apply;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::responses::{Autopilot, PlanResult};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_domain::Span;
use quorate_membership::{AutopilotSettings, ChangeRequest, Mode, VOTERS_MAX};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The body of an update. Omitted fields keep their values.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AutopilotUpdate {
    paused: Option<bool>,
    target: Option<u32>,
    stable_ms: Option<u64>,
    dead_voter_ms: Option<u64>,
    dead_learner_ms: Option<u64>,
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: LocalAdmin,
) -> Result<Json<Autopilot>, AdminError> {
    Ok(Json(describe(admin.replica()?.membership().read().autopilot())))
}

pub(crate) async fn set(
    State(admin): State<Arc<Admin>>,
    request: PlanRequest,
    body: JsonBody,
) -> Result<Json<PlanResult>, AdminError> {
    let update: AutopilotUpdate = body.read()?;
    let change =
        ChangeRequest::Autopilot(update.apply_to(*admin.replica()?.membership().read().autopilot())?);
    let mut response = plan_and_apply(&admin, &request, &change, "update the autopilot settings").await?;
    response.autopilot = Some(describe(admin.replica()?.membership().read().autopilot()));
    Ok(Json(response))
}

impl AutopilotUpdate {
    fn apply_to(self, current: AutopilotSettings) -> Result<AutopilotSettings, AdminError> {
        let target = self.target.unwrap_or(current.target);
        let is_valid = usize::try_from(target).is_ok_and(|target| target % 2 == 1 && target <= VOTERS_MAX);
        if !is_valid {
            return Err(AdminError::Body(format!("target: give an odd number from 1 to {VOTERS_MAX}")));
        }
        let span = |update: Option<u64>, current: Span| update.map_or(current, Span::from_millis);
        Ok(AutopilotSettings {
            mode: match self.paused {
                Some(true) => Mode::Paused,
                Some(false) => Mode::Active,
                None => current.mode,
            },
            target,
            stable: span(self.stable_ms, current.stable),
            dead_voter: span(self.dead_voter_ms, current.dead_voter),
            dead_learner: span(self.dead_learner_ms, current.dead_learner),
        })
    }
}

fn describe(settings: &AutopilotSettings) -> Autopilot {
    Autopilot {
        paused: settings.mode == Mode::Paused,
        target: settings.target.into(),
        stable_ms: settings.stable.millis(),
        dead_voter_ms: settings.dead_voter.millis(),
        dead_learner_ms: settings.dead_learner.millis(),
    }
}
