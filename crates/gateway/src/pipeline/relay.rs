//! The stage that delivers the result of `dispatch`: streams it, settles it, and completes its idempotency
//! record.
//!
//! A client sees the successful end of a response only after it is settled and its record is stored.

mod audio;
mod end_stream;
mod forward_events;
mod services;

pub(super) use services::RelayServices;

use super::deduplicate::IdempotencyRecord;
use super::provider_response::ProviderResponse;
use super::response_headers::serving_details;
use crate::request::{Client, Ending, Exchange, Outcome};

/// Relays a provider's response. A buffered response or a failure is returned for `finish` to pass on.
pub(super) async fn relay(
    services: &RelayServices<'_>,
    exchange: &mut Exchange,
    mut dispatched: Result<ProviderResponse, Outcome>,
    record: Option<Box<IdempotencyRecord>>,
    client: &mut Client,
) -> Outcome {
    if let (Ok(response), true) = (&mut dispatched, services.shows_details) {
        serving_details::add_progress(response.headers_mut(), exchange);
        if let ProviderResponse::Buffered(response) = response {
            serving_details::add_usage(response.headers_mut(), exchange);
        }
    }
    // The futures are boxed, so that they do not enlarge that of a plain buffered request.
    let outcome = match dispatched {
        Ok(ProviderResponse::Events(stream)) => {
            return Box::pin(forward_events::relay(services, exchange, stream, record, client)).await;
        }
        // A request with a record has its audio buffered.
        Ok(ProviderResponse::Audio(stream)) => {
            return Box::pin(audio::relay(services, exchange, stream, client)).await;
        }
        Ok(ProviderResponse::Buffered(response)) => response.into(),
        Err(failure) => failure,
    };
    match record {
        None => outcome,
        Some(record) => Box::pin(complete(*record, exchange, outcome)).await,
    }
}

async fn complete(record: IdempotencyRecord, exchange: &Exchange, outcome: Outcome) -> Outcome {
    if outcome.ending == Ending::ClientGone {
        record.abandon(exchange.charged).await;
        return outcome;
    }
    Outcome { response: record.store_buffered(outcome.response, exchange.charged).await, ..outcome }
}
