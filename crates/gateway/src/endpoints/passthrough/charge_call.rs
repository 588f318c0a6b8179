//! Reserves and charges a passthrough call: by its listed price, or by the usage in its response.

use crate::billing::{Pricing, Settlement, provider_budget_lookup, with_unasked_search};
use crate::endpoints::direct_call::{
    DirectRequest, DirectReservation, DirectResponse, ProviderCall, is_definite_rejection,
};
use crate::error::{RequestError, discourage_retry};
use crate::pipeline::dispatch::classify_failure::is_proxy_timeout;
use crate::pipeline::response_headers::serving_details;
use crate::request::{Charged, attribution, token_counts};
use axum::body::{HttpBody as _, to_bytes};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::Method;
use quorate_catalog::{Attribution, Model, PassthroughPath, Provider};
use quorate_dialect::chat::{Unbounded, Usage, read_response};
use quorate_dialect::operations::Workload;
use quorate_dialect::wire::BodyFields;
use quorate_dialect::{BodyFormat, ResponseMetadata};
use quorate_domain::{Name, NanoUsd, Subject, Tokens, Unit, UnitPrice};
use quorate_wallet::{Charge, Cost};
use std::num::NonZeroU8;
use std::sync::Arc;

/// The ends of the paths whose usage is priced as a chat request's. Other responses may count tokens with other
/// rates, such as those of images.
const CHAT_PATHS: [&str; 6] =
    ["completions", "responses", "messages", "chat", ":generateContent", "converse"];

/// One call that passthrough allows.
pub(super) struct PassedCall<'a> {
    request: &'a DirectRequest,
    provider: &'a Arc<Provider>,
    /// `None` if no budget applies.
    price: Option<&'a PassthroughPath>,
    /// The model that the call names, if its usage has a known shape and the model has prices.
    model: Option<Arc<Model>>,
    is_embedding: bool,
}

impl<'a> PassedCall<'a> {
    pub(super) fn new(
        request: &'a DirectRequest,
        provider: &'a Arc<Provider>,
        (method, path): (&Method, &str),
        price: Option<&'a PassthroughPath>,
    ) -> Self {
        let is_embedding = path.ends_with("embeddings");
        let has_usage =
            method == Method::POST && (is_embedding || CHAT_PATHS.iter().any(|end| path.ends_with(end)));
        let in_path = path.split_once("models/").and_then(|(_, call)| Some(call.rsplit_once(':')?.0.into()));
        let in_body = || BodyFields::read(&request.body).scalar_at(["model"].into_iter());
        let name = has_usage.then(|| in_path.or_else(in_body)).flatten();
        let model = name.and_then(|name| request.services.targets.models.at_provider(provider, &name));
        Self { request, provider, price, model, is_embedding }
    }

    /// Reserves the call's price, sends it, and settles it before the client sees the response.
    pub(super) async fn send(&self, call: ProviderCall) -> Result<Response, RequestError> {
        let (request, bound) = (self.request, self.bound());
        let mut reservation = self.reserve(bound).await?;
        let result =
            call.send_guarded(request, &self.provider.spec.name, Arc::clone(&reservation.guard)).await;
        let has_failed = matches!(&result, Ok(DirectResponse::Error(it)) if !is_proxy_timeout(it.status()));
        if has_failed || is_definite_rejection(&result) || reservation.guard.try_cancel() {
            reservation.release();
            return result?.into_raw_response().await;
        }
        let response = async { result?.into_raw_response().await }.await;
        let (mut head, body) = response.unwrap_or_else(IntoResponse::into_response).into_parts();
        if !head.status.is_success() {
            // The provider may have done the work, so dropping the reservation charges it in full.
            discourage_retry(&mut head.headers);
            return Ok(Response::from_parts(head, body));
        }
        // Only JSON is in memory. Anything else is relayed as it arrives, and not read.
        let (json, body) = match body.size_hint().exact() {
            Some(_) => {
                to_bytes(body, usize::MAX).await.map(|json| (json.clone(), json.into())).unwrap_or_default()
            }
            None => (Bytes::new(), body),
        };
        let (settlement, usage) = self.settlement(&json);
        if let Some(held) = reservation.take() {
            let charged = settlement.apply(&request.services.node.funds, held, bound).await;
            self.record(Charged { tokens: usage.as_ref().map(token_counts).unwrap_or_default(), ..charged });
        }
        // The cost of an unlisted call is unknown, unless its response has a usage.
        if request.services.shows_details && (self.price.is_some() || usage.is_some()) {
            serving_details::add_usage(&mut head.headers, &request.exchange.lock());
        }
        Ok(Response::from_parts(head, body))
    }

    fn bound(&self) -> Cost {
        self.price.map_or(Cost::NOTHING, |entry| Cost {
            tokens: entry.tokens_max.unwrap_or_default(),
            money: dollars(entry.price.or(entry.price_max), 1),
        })
    }

    async fn reserve(&self, bound: Cost) -> Result<DirectReservation<'_>, RequestError> {
        let mut reservation = DirectReservation::new(self.request);
        if self.price.is_none() {
            return Ok(reservation);
        }
        let budgets = self.budgets().await?;
        let (services, key) = (&self.request.services, &self.request.key);
        let keys = &services.admission.keys;
        let is_complete = tokio::select! {
            biased;
            () = services.node.funds.quorum_lost(), if keys.is_open(key) => {
                let (attribution, need) = (self.attribution()?, bound.into());
                let overspent = services.admission.overspend((key, &attribution), &budgets, &need).await;
                let overspent = overspent.map_err(|it| services.reserver.queue.reject(&it))?;
                if reservation.held.insert(overspent).overspends() {
                    services.node.metrics.overspends();
                }
                keys.is_open(&*keys.authenticate(self.request.headers.expose())?)
            }
            reserved = reservation.reserve(&budgets, bound) => {
                // A deleted budget admits any amount, and a new budget may have replaced it during the wait.
                reserved?;
                self.budgets().await? == budgets && reservation.amounts().len() == budgets.len()
            }
        };
        if !is_complete {
            return Err(RequestError::QuotaUnavailable);
        }
        reservation.on_full_charge(move || self.record(Charged { assumed: Some(bound), ..Charged::NOTHING }));
        Ok(reservation)
    }

    fn attribution(&self) -> Result<Attribution, RequestError> {
        // The provider's name stands for "no route".
        attribution::read(self.request.headers.expose(), None, self.provider.spec.name.clone())
    }

    /// Returns the budgets of the key, its tenants, its tags and end user, the provider and the model. A permit
    /// could not be held until a relayed response ends, so concurrency limits do not apply.
    async fn budgets(&self) -> Result<Vec<Charge>, RequestError> {
        let (services, headers, provider) =
            (&self.request.services, self.request.headers.expose(), &self.provider.spec.name);
        let attribution = self.attribution()?;
        let mut budgets = services.admission.current_budgets(headers, &attribution).await?;
        self.request.exchange.lock().attribution = Some(attribution);
        let own =
            [Subject::Provider(provider.clone()), Subject::Credential(provider.clone(), NonZeroU8::MIN)];
        let model = self.model.iter().map(|model| Subject::Model(model.spec.name.clone()));
        budgets.extend(provider_budget_lookup::of_subjects(
            &services.node,
            &own.into_iter().chain(model).collect::<Vec<_>>(),
        ));
        let counts_tokens =
            self.price.is_some_and(|entry| entry.price.is_none() || entry.tokens_max.is_some());
        let bound = self.bound();
        budgets.retain(|charge| match charge.unit {
            Unit::Permits => false,
            Unit::Tokens => counts_tokens,
            Unit::NanoUsd => bound.money > NanoUsd::ZERO,
            Unit::Requests => true,
        });
        if bound.tokens == Tokens::ZERO && budgets.iter().any(|charge| charge.unit == Unit::Tokens) {
            return Err(Unbounded::PassedThrough.into());
        }
        Ok(budgets)
    }

    /// Returns the charge for a successful response, and its usage if that has a known shape.
    fn settlement(&self, json: &Bytes) -> (Settlement, Option<Usage>) {
        let usage = self.usage(json);
        let tokens = usage.map_or(self.bound().tokens, |usage| usage.total());
        let by_units = |entry: &PassthroughPath| {
            let count =
                BodyFields::read(json).scalar_at(entry.units.as_ref()?.names())?.parse::<f64>().ok()?;
            (count >= 0.0).then(|| dollars(entry.unit_price, count.ceil() as u64))
        };
        let by_tokens = || {
            let model = &self.model.as_ref().filter(|model| !model.spec.price.is_by_units_only())?.spec;
            let (vendor, workload) = (
                self.provider.spec.vendor.as_ref().map(Name::as_str),
                self.is_embedding.then_some(Workload::Input),
            );
            Some(Pricing { vendor, workload, ..Pricing::of(model) }.price(usage.as_ref()?).money)
        };
        let fixed = self.price.and_then(|entry| entry.price).map(|price| dollars(Some(price), 1));
        let settlement = match fixed.or_else(|| self.price.and_then(by_units)).or_else(by_tokens) {
            Some(money) => Settlement::Reported(Cost { tokens, money }),
            None if self.price.is_some() => Settlement::IN_FULL,
            None => Settlement::Free,
        };
        (settlement, usage)
    }

    fn usage(&self, json: &Bytes) -> Option<Usage> {
        let model = &self.model.as_ref()?.spec;
        let dialect =
            self.request.services.targets.providers.last_prepared(&self.provider.spec.name)?.dialect();
        let metadata = ResponseMetadata { id: String::new(), model: String::new(), created: 0 };
        let summary = read_response(&dialect.decode_response(json.clone(), BodyFormat::OpenAis, metadata));
        self.request.exchange.lock().response_id = summary.id;
        // A background response has no usage yet, and may report it as zero.
        let usage = summary.usage.found().filter(|usage| usage.total() > Tokens::ZERO)?;
        let is_preview_search =
            str::from_utf8(&self.request.body).is_ok_and(|body| body.contains("\"web_search_preview"));
        Some(Usage { is_preview_search, ..with_unasked_search(usage, model) })
    }

    fn record(&self, charged: Charged) {
        let mut exchange = self.request.exchange.lock();
        exchange.attempts.last_mut().into_iter().for_each(|attempt| attempt.model.clone_from(&self.model));
        exchange.add_charge(charged);
    }
}

fn dollars(price: Option<UnitPrice>, count: u64) -> NanoUsd {
    NanoUsd::from_picos(u128::from(price.map_or(0, UnitPrice::get)) * u128::from(count))
}
