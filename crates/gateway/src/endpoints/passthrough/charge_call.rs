//! Reserves and charges a passthrough call: by its listed price, or by the usage in its response.

use crate::billing::{Pricing, Settlement, with_unasked_search};
use crate::endpoints::direct_call::{
    DirectRequest, DirectReservation, DirectResponse, Payload, ProviderCall, is_definite_rejection,
};
use crate::error::{RequestError, discourage_retry};
use crate::pipeline::dispatch::classify_failure::is_proxy_timeout;
use crate::pipeline::response_headers::serving_details;
use crate::request::{Charged, Payer, token_counts};
use axum::body::Body;
use axum::body::{HttpBody as _, to_bytes};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::Method;
use http_body_util::BodyExt as _;
use quorate_catalog::{Model, PassthroughPath, Provider};
use quorate_dialect::chat::Usage;
use quorate_dialect::internal::{UnknownCounters, read_response_noting};
use quorate_dialect::operations::Workload;
use quorate_dialect::wire::BodyFields;
use quorate_dialect::{BodyFormat, ResponseMetadata};
use quorate_domain::{Name, NanoUsd, Tokens, UnitPrice};
use quorate_gateway_funds::HeldTurn;
use quorate_wallet::Cost;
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
    pub(super) async fn send(&self, mut payer: Payer, call: ProviderCall) -> Result<Response, RequestError> {
        let (request, bound) = (self.request, self.bound());
        let (mut reservation, turn) = self.reserve(&mut payer, bound).await?;
        let payload = Payload::of_client(request, vec![request.body.clone()]);
        let result = call.send_with(request, &self.provider.spec.name, &reservation.permit, payload).await;
        let has_failed = matches!(&result, Ok(DirectResponse::Error(it)) if !is_proxy_timeout(it.status()));
        if has_failed || is_definite_rejection(&result) || reservation.permit.guard().try_cancel() {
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
            None => {
                let until_end = (payer.permits, turn);
                (
                    Bytes::new(),
                    Body::new(body.map_frame(move |frame| {
                        let _held = &until_end;
                        frame
                    })),
                )
            }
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

    async fn reserve(
        &self,
        payer: &mut Payer,
        bound: Cost,
    ) -> Result<(DirectReservation<'_>, Option<HeldTurn>), RequestError> {
        if let Some(call) = &mut payer.direct {
            let uses_tokens =
                self.price.is_none_or(|entry| entry.price.is_none() || entry.tokens_max.is_some());
            (call.bound, call.uses_tokens) = (bound, uses_tokens);
        }
        let model = self.model.as_ref().map(|model| &model.spec);
        let (mut reservation, turn) =
            DirectReservation::admit_at(self.request, payer, &self.provider.spec, model).await?;
        if self.price.is_some() {
            reservation
                .on_full_charge(move || self.record(Charged { assumed: Some(bound), ..Charged::NOTHING }));
        }
        Ok((reservation, turn))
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
        let (node, mut unknown) = (&self.request.services.node, UnknownCounters::NONE);
        let decoded = dialect.decode_response(json.clone(), BodyFormat::OpenAis, metadata);
        let summary = read_response_noting(&decoded, &mut unknown);
        node.metrics.unknown_usage.record(&self.provider.spec, &unknown, &*node.clock);
        self.request.exchange.lock().response_id = summary.id;
        // A background response has no usage yet, and may report it as zero.
        let usage = summary.usage.found().filter(|usage| usage.total() > Tokens::ZERO)?;
        let is_preview_search =
            str::from_utf8(&self.request.body).is_ok_and(|body| body.contains("\"web_search_preview"));
        Some(Usage { is_preview_search, ..with_unasked_search(usage, model) })
    }

    fn record(&self, charged: Charged) {
        self.request.record(self.model.as_ref(), charged);
    }
}

fn dollars(price: Option<UnitPrice>, count: u64) -> NanoUsd {
    NanoUsd::from_picos(u128::from(price.map_or(0, UnitPrice::get)) * u128::from(count))
}
