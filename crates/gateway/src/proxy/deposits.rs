//! What providers keep for clients (responses, files, batches), under ids that only keys of the same owner open ([`quorate_catalog::Deposit`]).
//!
//! Requests have those ids opened when they come, and go to the provider that keeps what they name. Answers have them sealed.

mod advance;
mod batches;
mod files;
mod list;
mod responses;
mod tally;
mod visit;

pub(super) use visit::{Call, Named, Visit};

use super::admit::Admitted;
use super::attempt::Target;
use super::encrypted_reasoning::Recorder;
use super::preferences::Preferences;
use super::{Proxy, admit};
use crate::error::RequestError;
use axum::Router;
use axum::routing::{get, post};
use bytes::Bytes;
use quorate_catalog::{ApiKey, Deposit, DepositKind};
use quorate_dialect::{Seal, Surface, Unopened, may_name_deposits, opened};
use quorate_domain::Name;
use quorate_gateway_replica::Replica;
use std::fmt;
use std::sync::Arc;

/// The paths of what is kept, below `/v1`.
pub(super) fn routes() -> Router<Arc<Proxy>> {
    Router::new()
        .route("/responses/{id}", get(responses::show).delete(responses::delete))
        .route("/responses/{id}/input_items", get(responses::input_items))
        .route("/responses/{id}/cancel", post(responses::cancel))
        .route("/files", get(files::list).post(files::upload))
        .route("/files/{id}", get(files::show).delete(files::delete))
        .route("/files/{id}/content", get(files::content))
        .route("/batches", get(batches::list).post(batches::create))
        .route("/batches/{id}", get(batches::show))
        .route("/batches/{id}/cancel", post(batches::cancel))
}

/// Gives the owner of a key ids for what a provider keeps.
pub(super) struct Sealer {
    replica: Arc<dyn Replica>,
    key: Arc<ApiKey>,
    provider: Name,
    /// What a file is that is named by nothing else.
    files: DepositKind,
    /// Whether the response itself is stored. A compaction is not, so its id stays the provider's.
    is_stored: bool,
    reasoning: Option<Recorder>,
}

impl Sealer {
    pub(super) fn new(proxy: &Proxy, key: &Arc<ApiKey>, provider: &Name) -> Self {
        let (replica, key) = (Arc::clone(&proxy.parts.replica), Arc::clone(key));
        Self {
            replica,
            key,
            provider: provider.clone(),
            files: DepositKind::File,
            is_stored: true,
            reasoning: None,
        }
    }

    /// The same for a file that holds requests.
    fn of_requests(self) -> Self {
        Self { files: DepositKind::Requests, ..self }
    }
}

impl Seal for Sealer {
    fn seal(&self, field: &str, id: &str) -> Option<String> {
        let kind = match id.split_once(['_', '-'])?.0 {
            "resp" if self.is_stored => DepositKind::Response,
            "batch" => DepositKind::Batch,
            "file" if field == "input_file_id" => DepositKind::Requests,
            "file" => self.files,
            _ => return None,
        };
        let deposit = Deposit { kind, provider: self.provider.clone(), id: id.to_owned() };
        self.replica.catalog().read().seal(&deposit, &self.key)
    }

    fn saw_encrypted(&self, content: &str) {
        if let Some(recorder) = &self.reasoning {
            recorder.record(content);
        }
    }
}

impl fmt::Debug for Sealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sealer").field("provider", &self.provider).finish_non_exhaustive()
    }
}

impl Proxy {
    /// The request with the ids by which its provider knows what it names, and who that provider is.
    pub(super) fn open_deposits(
        &self,
        surface: Surface,
        key: &ApiKey,
        body: Bytes,
    ) -> Result<(Bytes, Option<Name>), RequestError> {
        if !may_name_deposits(surface, &body) {
            return Ok((body, None));
        }
        let mut holder = None;
        let open = |id: &str| match surface {
            Surface::OpenAi | Surface::OpenAiEvents | Surface::Completions | Surface::Responses => {
                self.open_at(id, key, &mut holder)
            }
            // Nothing is kept for them that they could name.
            Surface::Anthropic | Surface::Gemini => None,
        };
        let body = opened(surface, &body, open).map_err(unopened)?;
        Ok((body, holder))
    }

    /// The provider's id of a deposit, if it is kept where all others are that the request names.
    fn open_at(&self, id: &str, key: &ApiKey, holder: &mut Option<Name>) -> Option<String> {
        let deposit = self.parts.replica.catalog().read().open(id, key)?;
        let is_there = *holder.get_or_insert_with(|| deposit.provider.clone()) == deposit.provider;
        is_there.then_some(deposit.id)
    }

    /// What gives the client ids of its own, if the target keeps its answers.
    pub(super) fn sealer(&self, admitted: &Admitted, target: &Target) -> Option<Arc<dyn Seal>> {
        let speaks_for_itself = admitted.foreign.is_some() && target.provider.has_responses();
        speaks_for_itself.then(|| -> Arc<dyn Seal> {
            Arc::new(Sealer {
                is_stored: !admitted.is_compaction(),
                reasoning: self.reasoning_recorder(admitted, target),
                ..Sealer::new(self, &admitted.key, target.provider.name())
            })
        })
    }
}

/// The preferences of a request that only this provider can answer, because it keeps what the request names.
pub(super) fn kept_by(
    holder: Option<Name>,
    preferences: Option<Box<Preferences>>,
) -> Option<Box<Preferences>> {
    let Some(holder) = holder else { return preferences };
    let mut preferences = preferences.unwrap_or_default();
    preferences.wishes.keep_to(holder);
    Some(preferences)
}

fn unopened(why: Unopened) -> RequestError {
    match why {
        Unopened::Unknown(id) => RequestError::UnknownId(admit::shown(&id)),
        Unopened::Invalid(invalid) => invalid.into(),
    }
}
