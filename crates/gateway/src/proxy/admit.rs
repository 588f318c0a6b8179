//! Admission, up to the point where money is needed: who asks, for what, and on whose budgets.

use super::content_encoding::Compression;
use super::count::MayBeWrapped;
use super::deposits::kept_by;
use super::idempotency;
use super::inference::Inference;
use super::native_call::{NativeCall, NativeEndpoint};
use super::pass::Cover;
use super::permits::Permits;
use super::preferences::{FirstRoute, Preferences};
use super::request::Ticket;
use super::wishes::Wishes;
use super::{Proxy, claim};
use crate::error::RequestError;
use crate::metrics::Phase;
use axum::extract::Request;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderMap, HeaderName};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use quorate_catalog::{ApiKey, Claim, Role, Route};
use quorate_dialect::{Address, Foreign, Operation, Surface};
use quorate_domain::{Name, Secret, Tokens};
use quorate_gateway_funds::Unmet;
use quorate_gateway_replica::log_time;
use quorate_wallet::Charge;
use std::sync::Arc;
use std::time::Duration;

/// A request that may be served, if there is money for it. It keeps the version of the route it began with.
pub(super) struct Admitted {
    /// The client's headers, with its key: it is looked at again after every wait.
    pub(super) head: Arc<Secret<HeaderMap>>,
    pub(super) key: Arc<ApiKey>,
    pub(super) route: Arc<Route>,
    /// What it says of whose budgets it spends.
    pub(super) claim: Claim,
    /// The budgets it is charged to. Those of a request that claims something by its `Idempotency-Key` are found when it is
    /// about to begin: a repeat spends nothing, and meets nobody.
    pub(super) path: Vec<Charge>,
    pub(super) inference: Inference,
    /// The same as it came, if its client speaks another dialect.
    pub(super) foreign: Option<Box<Foreign>>,
    /// What is sent instead, if the endpoint has a wire format of its own.
    pub(super) native_call: Option<Box<NativeCall>>,
    pub(super) wishes: Wishes,
    pub(super) preferences: Option<Box<Preferences>>,
    /// What it claims by its `Idempotency-Key`, until it has begun.
    pub(super) once: Option<idempotency::Claim>,
    /// What it holds of the path's permits.
    pub(super) permits: Permits,
    /// Whether cheaper models were tried, because a budget did not cover a whole answer.
    pub(super) was_too_dear: bool,
    /// What it asks for now, if that is not its model as it is written: the same without a suffix, or the next of its `models`.
    pub(super) turned_to: Option<Name>,
    /// Whether a provider was asked already, or is asked for another route, so that the request has to be let in again.
    pub(super) was_sent: bool,
    /// Whether it is a copy that no budget of its client pays for.
    pub(super) is_shadow: bool,
    /// The client's headers that a provider is to see.
    pub(super) headers: HeaderMap,
}

/// The budgets of a request that is admitted again, compared with those before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Path {
    Same,
    Other,
}

/// A body of the largest size comes in this time over five megabits a second; a slower one holds its place in vain.
const BODY_LIMIT: Duration = Duration::from_secs(120);
/// Of a body that nobody wants, so much is read at most, and for so long.
const UNWANTED_BYTES_MAX: usize = 64 * 1_024;
const UNWANTED_LIMIT: Duration = Duration::from_secs(1);
/// So often an end user is met whose budgets are gone again, because somebody changed the template.
const MEETINGS_MAX: usize = 8;
const X_API_KEY: HeaderName = HeaderName::from_static("x-api-key");
const API_KEY: HeaderName = HeaderName::from_static("api-key");
const X_GOOG_API_KEY: HeaderName = HeaderName::from_static("x-goog-api-key");
const X_QUORATE_KEY: HeaderName = HeaderName::from_static("x-quorate-key");
/// Where SDKs of other APIs carry a key.
const KEY_HEADERS: [HeaderName; 4] = [X_QUORATE_KEY, X_API_KEY, API_KEY, X_GOOG_API_KEY];

impl Admitted {
    /// Whether it names something that its provider keeps, or has it keep the answer: all of that is in one account.
    pub(super) fn is_about_deposits(&self) -> bool {
        let names_kept = |preferences: &Preferences| preferences.wishes.names_kept();
        self.preferences.as_deref().is_some_and(names_kept)
            || self.foreign.as_deref().is_some_and(Foreign::is_kept)
    }

    /// The body as its client wrote it.
    pub(super) fn written(&self) -> &Bytes {
        self.foreign.as_ref().map_or(self.inference.body(), |foreign| foreign.body())
    }

    /// Goes on with another route. Before anything is sent there it is let in again, and pays by the budgets of that route.
    pub(super) fn turn_to(&mut self, name: Name, route: Arc<Route>) {
        self.claim.route = route.spec.name.clone();
        self.route = route;
        (self.turned_to, self.was_sent) = (Some(name), true);
    }

    /// What it asks for, by the name that the client gave it.
    pub(super) fn asked_for(&self) -> &str {
        self.turned_to.as_ref().map_or_else(|| self.inference.model(), Name::as_str)
    }

    /// The same request once more. It holds nothing yet.
    pub(super) fn copied(&self) -> Self {
        Self {
            head: Arc::clone(&self.head),
            key: Arc::clone(&self.key),
            route: Arc::clone(&self.route),
            claim: self.claim.clone(),
            path: self.path.clone(),
            inference: self.inference.clone(),
            foreign: self.foreign.clone(),
            native_call: self.native_call.clone(),
            wishes: self.wishes,
            preferences: self.preferences.clone(),
            once: None,
            permits: Permits::default(),
            was_too_dear: self.was_too_dear,
            turned_to: self.turned_to.clone(),
            was_sent: self.was_sent,
            is_shadow: self.is_shadow,
            headers: self.headers.clone(),
        }
    }

    /// Whether there are cheaper models that it was not sent to yet. From then on it was.
    pub(super) fn turns_to_cheaper(&mut self) -> bool {
        let has_cheaper = !self.route.spec.fallbacks.budget.is_empty();
        has_cheaper && !std::mem::replace(&mut self.was_too_dear, true)
    }
}

impl Proxy {
    pub(super) async fn admit(
        &self,
        (surface, operation): (Surface, Operation),
        request: Request,
        ticket: &mut Ticket,
    ) -> Result<Admitted, RequestError> {
        let (mut head, body) = request.into_parts();
        let address = head.extensions.remove::<Address>().unwrap_or_default();
        let key = match self.knock(&head.headers) {
            Ok(key) => key,
            Err(refused) => {
                pass_over(body).await;
                return Err(refused);
            }
        };
        ticket.label.key = Some(key.id);
        ticket.phase_ended(self, Phase::Authenticate);
        let body = read(&head.headers, body, self.parts.limits.body_bytes_max).await?;
        ticket.phase_ended(self, Phase::ReadBody);
        // A body may take its time, and the key may have been revoked meanwhile.
        let key = self.reauthenticate(&key, &head.headers)?;
        let mut wishes = Wishes::read(&head.headers, &self.parts.limits)?;
        ticket.ends_within(wishes.time);
        // Pictures have events of their own, but a request for one may name files and addresses as one for chat does.
        let naming = if operation == Operation::Images { Surface::OpenAi } else { surface };
        let may_be_wrapped = surface == Surface::Gemini && head.extensions.get::<MayBeWrapped>().is_some();
        let body = if may_be_wrapped { quorate_dialect::unwrap_count_request(body) } else { body };
        let (body, holder) = self.open_deposits(naming, &key, body)?;
        let received = (&head.headers, &body, &address);
        let ((inference, foreign), native_call) = match head.extensions.get::<NativeEndpoint>() {
            None => (Inference::hear(surface, operation, received)?, None),
            Some(endpoint) => {
                // These endpoints take no output limit, so the whole output must be covered.
                wishes.output_tokens_min = Tokens::new(u64::MAX);
                endpoint.decode(received).map(|(decoded, call)| (decoded, Some(Box::new(call))))?
            }
        };
        let FirstRoute { route, without_suffix, preferences } = self.first_route(&key, &inference)?;
        let mut preferences = kept_by(holder, preferences);
        self.prefer_origin((surface, &body), &route, &mut preferences);
        ticket.label.route = Some(route.spec.name.clone());
        let claim = claim::read(&head.headers, inference.end_user(), route.spec.name.clone())?;
        let whose = || claim::whose(&head.headers, &claim);
        let once =
            idempotency::Claim::read(&head.headers, key.id, (operation, head.uri.path(), &body), whose)?;
        let path = match once {
            None => self.covered_path(&key, &claim).await?,
            Some(_) => self.check_claim(&claim, &key).map(|()| Vec::new())?,
        };
        let headers = sent_along(operation, &head.headers);
        Ok(Admitted {
            head: Arc::new(Secret::new(head.headers)),
            key,
            route,
            claim,
            path,
            inference,
            foreign: foreign.map(Box::new),
            native_call,
            wishes,
            preferences,
            once,
            permits: Permits::default(),
            was_too_dear: false,
            turned_to: without_suffix,
            was_sent: false,
            is_shadow: false,
            headers,
        })
    }

    /// The body of a request whose key opens something.
    pub(super) async fn hear(
        &self,
        headers: &HeaderMap,
        body: axum::body::Body,
    ) -> Result<Bytes, RequestError> {
        if let Err(refused) = self.knock(headers) {
            pass_over(body).await;
            return Err(refused);
        }
        read(headers, body, self.parts.limits.body_bytes_max).await
    }

    /// The key of a request whose body is not there yet.
    pub(super) fn knock(&self, headers: &HeaderMap) -> Result<Arc<ApiKey>, RequestError> {
        if self.parts.funds.is_open() { self.authenticate(headers) } else { Err(RequestError::NotReady) }
    }

    /// Lets the request in once more, as on arrival, after it had to wait for something: by the key and the budgets of now.
    /// Says whether the budgets are still those that it was let in by before. Nothing is reserved for a request that claims
    /// something by its `Idempotency-Key` until this was called.
    pub(super) async fn admit_again(&self, admitted: &mut Admitted) -> Result<Path, RequestError> {
        let key = self.authenticate(admitted.head.expose())?;
        let _still_there = self.route(&key, admitted.asked_for())?;
        let path =
            if admitted.is_shadow { Vec::new() } else { self.covered_path(&key, &admitted.claim).await? };
        let same = path == admitted.path;
        (admitted.key, admitted.path) = (key, path);
        Ok(if same { Path::Same } else { Path::Other })
    }

    /// The budgets that a request with the key is charged to, if it may go on by them. Waits only for those of an end user
    /// who was never seen.
    pub(super) async fn covered_path(
        &self,
        key: &ApiKey,
        claim: &Claim,
    ) -> Result<Vec<Charge>, RequestError> {
        self.check_claim(claim, key)?;
        for _ in 0..MEETINGS_MAX {
            match self.path_of(key, claim) {
                Ok(path) => {
                    self.trust(self.parts.replica.lease().hold(), key, Cover::of(&path))?;
                    return Ok(path);
                }
                Err(unmet) => self.meet(&unmet).await?,
            }
        }
        Err(RequestError::QuotaUnavailable)
    }

    fn path_of(&self, key: &ApiKey, claim: &Claim) -> Result<Vec<Charge>, Unmet> {
        let subjects = self.parts.replica.catalog().read().subjects_of(key, claim);
        self.parts.funds.path_of(&subjects)
    }

    /// The key the request carries, if it opens the data plane.
    pub(super) fn authenticate(&self, headers: &HeaderMap) -> Result<Arc<ApiKey>, RequestError> {
        let text = key_text(headers)?;
        let held = self.parts.replica.lease().hold();
        let now = log_time(&*self.parts.replica, &*self.parts.clock);
        let key = self.parts.replica.catalog().read().authenticate(text, now);
        match key {
            Ok(key) if key.role == Role::Client => self.trust(held, &key, Cover::Grants).map(|()| key),
            Ok(_admin) => Err(RequestError::InvalidKey),
            Err(failure) if failure.may_have_changed() && !held.lasts(self.parts.clock.mono()) => {
                Err(RequestError::NotFresh)
            }
            Err(failure) => {
                self.parts.metrics.authentication_failed(failure);
                Err(RequestError::InvalidKey)
            }
        }
    }

    /// Checks again the key that these headers opened before. Their text is hashed only if the key may have changed.
    fn reauthenticate(&self, known: &ApiKey, headers: &HeaderMap) -> Result<Arc<ApiKey>, RequestError> {
        let held = self.parts.replica.lease().hold();
        match self.unchanged(known) {
            Some(key) => self.trust(held, &key, Cover::Grants).map(|()| key),
            None => self.authenticate(headers),
        }
    }

    /// Returns the key if it has the same revision now, and does not expire or end a rotation without a new one.
    pub(super) fn unchanged(&self, known: &ApiKey) -> Option<Arc<ApiKey>> {
        let current = self.parts.replica.catalog().read().key(known.id);
        current.filter(|key| key.revision == known.revision && !key.ends_by_itself())
    }

    pub(super) fn route(&self, key: &ApiKey, model: &str) -> Result<Arc<Route>, RequestError> {
        let route = self.parts.replica.catalog().read().route_for(model);
        let name = route.as_ref().map_or(model, |route| route.spec.name.as_str());
        // Whether a model exists that the key may not use is nobody's business but its operators'.
        if !key.spec.allowed_models.contains(name) {
            return Err(RequestError::ModelNotAllowed(shown(model)));
        }
        route.ok_or_else(|| RequestError::ModelNotFound(shown(model)))
    }
}

/// The headers that a provider is to see. A form cannot be read without its own.
fn sent_along(operation: Operation, headers: &HeaderMap) -> HeaderMap {
    let mut forwarded = quorate_upstream::forwardable(headers);
    if let Some(content_type) = headers.get(CONTENT_TYPE).filter(|_| operation.takes_form()) {
        forwarded.insert(CONTENT_TYPE, content_type.clone());
    }
    forwarded
}

/// The part of a client's text that an error repeats.
pub(super) fn shown(text: &str) -> String {
    text.chars().take(128).collect()
}

pub(super) fn key_text(headers: &HeaderMap) -> Result<&str, RequestError> {
    if let Some(value) = headers.get(AUTHORIZATION) {
        let text = value.to_str().map_err(|_| RequestError::InvalidKey)?;
        let (scheme, key) = text.split_once(' ').ok_or(RequestError::InvalidKey)?;
        return if scheme.eq_ignore_ascii_case("bearer") {
            Ok(key.trim())
        } else {
            Err(RequestError::InvalidKey)
        };
    }
    let value = KEY_HEADERS.iter().find_map(|name| headers.get(name)).ok_or(RequestError::MissingKey)?;
    value.to_str().map_err(|_| RequestError::InvalidKey)
}

/// Reads on to the end of a body that nobody wants, if it is short: an answer in the middle of it costs the client its connection, and the
/// next request on it an error.
async fn pass_over(body: axum::body::Body) {
    let rest = Limited::new(body, UNWANTED_BYTES_MAX).collect();
    // However it ends: the answer is the same.
    drop(tokio::time::timeout(UNWANTED_LIMIT, rest).await);
}

async fn read(headers: &HeaderMap, body: axum::body::Body, bytes_max: usize) -> Result<Bytes, RequestError> {
    let declared = headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
    if declared.is_some_and(|length| length > bytes_max) {
        return Err(RequestError::TooLarge(bytes_max));
    }
    let compression = match Compression::of(headers) {
        Ok(compression) => compression,
        Err(unsupported) => {
            pass_over(body).await;
            return Err(unsupported);
        }
    };
    let body = match tokio::time::timeout(BODY_LIMIT, Limited::new(body, bytes_max).collect()).await {
        Ok(Ok(collected)) => collected.to_bytes(),
        Ok(Err(error)) if error.is::<LengthLimitError>() => return Err(RequestError::TooLarge(bytes_max)),
        Ok(Err(_)) | Err(_) => return Err(RequestError::UnreadableBody),
    };
    match compression {
        None => Ok(body),
        Some(compression) => compression.decode(body, bytes_max).await,
    }
}
