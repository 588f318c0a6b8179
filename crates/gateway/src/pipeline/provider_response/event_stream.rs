//! A provider's event stream: reads it up to its first content, and works out what it has cost so far.

use super::sent_attempt::SentAttempt;
use crate::billing::chat_cost;
use crate::node_context::NodeContext;
use crate::request::{Client, OutputExtent, add_costs, max_costs};
use bytes::{Bytes, BytesMut};
use http::{HeaderMap, StatusCode};
use quorate_catalog::Timeouts;
use quorate_dialect::StreamDecoder;
use quorate_dialect::chat::{
    RelayedBytes, ReportedUsage, StreamError, StreamReader, UsageChunk, UsageCoverage, without_comments,
};
use quorate_dialect::internal::UNREADABLE_EVENT;
use quorate_domain::{Clock, MonoTime, PicoUsdPerToken, Tokens};
use quorate_upstream::{AttemptError, UpstreamBody, UpstreamResponse};
use quorate_wallet::Cost;
use std::time::Duration;

/// The most that is buffered before the first content. A stream that sends more is relayed, and cannot fail
/// over.
const BUFFERED_BYTES_MAX: usize = 1 << 20;
/// How long a stream may send nothing but pings, unless the operator has set a timeout for its first content.
/// Anthropic works on a request for up to an hour.
const REASONING_TIME_MAX: Duration = Duration::from_hours(1);

/// An open event stream.
pub(in crate::pipeline) struct EventStream {
    pub(in crate::pipeline) status: StatusCode,
    pub(in crate::pipeline) headers: HeaderMap,
    pub(in crate::pipeline) body: UpstreamBody,
    pub(in crate::pipeline) reader: StreamReader,
    pub(in crate::pipeline) attempt: SentAttempt,
    pub(in crate::pipeline) extent: OutputExtent,
    /// The events up to the first content, which the client has not received yet.
    pub(in crate::pipeline) buffered: BytesMut,
    /// The provider's final event, once it has arrived. It is held back until the attempt is settled.
    pub(in crate::pipeline) final_event: Bytes,
}

/// Why a stream brought no content.
pub(in crate::pipeline) enum NoContent {
    /// The connection failed or timed out.
    Connection(AttemptError),
    /// The provider sent an error event.
    ErrorEvent,
    /// The model aborted, and the provider gave no reason.
    Aborted,
    /// The stream ended, or was not made of events.
    Empty,
    /// The client disconnected and the grace period has passed, or the node cut the attempt off.
    Abandoned,
}

impl EventStream {
    pub(in crate::pipeline) fn new(
        response: UpstreamResponse,
        mut attempt: SentAttempt,
        extent: OutputExtent,
        shows_usage: bool,
    ) -> Self {
        // A provider may stream although the client did not ask for it.
        attempt.disconnect.limit(attempt.target.config.spec.when_client_leaves);
        let usage_chunk = if shows_usage { UsageChunk::Show } else { UsageChunk::Hide };
        let mut reader = StreamReader::new(usage_chunk, extent.choices, StreamDecoder::EVENT_BYTES_MAX);
        if attempt.reserved.meter.is_some() {
            reader.measure_output();
        }
        Self {
            status: response.status,
            headers: response.headers,
            body: response.body,
            reader,
            attempt,
            extent,
            buffered: BytesMut::new(),
            final_event: Bytes::new(),
        }
    }

    /// Reads up to the first content. Earlier events, such as the role, are buffered so that failover stays
    /// possible.
    pub(in crate::pipeline) async fn read_to_content(
        &mut self,
        client: &mut Client,
        node: &NodeContext,
    ) -> Result<(), NoContent> {
        let has_content_timeout =
            self.attempt.target.config.spec.timeouts.first_byte != Timeouts::default().first_byte;
        loop {
            let next = async {
                if has_content_timeout || node.now().since(self.attempt.sent_to.at) > REASONING_TIME_MAX {
                    self.body.next_chunk_before_content().await
                } else {
                    self.body.next_chunk().await
                }
            };
            let chunk = tokio::select! {
                biased;
                chunk = next => chunk.map_err(NoContent::Connection)?,
                () = self.attempt.disconnect.expired(client, node) => return Err(NoContent::Abandoned),
            };
            let is_end = chunk.is_none();
            let events = match chunk {
                Some(chunk) => self.feed(&chunk, &*node.clock).map_err(|_| NoContent::Empty)?,
                None => self.reader.close(),
            };
            self.buffered.extend_from_slice(&without_comments(&events.forward));
            self.final_event = events.last;
            if self.attempt.reserved.closing_meter().is_some() && self.body.prompt_usage().is_some() {
                self.attempt.disconnect.await_usage_for(Duration::ZERO);
            }
            let seen = self.reader.progress();
            match (seen.has_content(), &seen.error) {
                // `[DONE]` came without any content, finish reason or usage.
                (true, _)
                    if !seen.finished
                        && seen.min_tokens() == Tokens::ZERO
                        && seen.usage == ReportedUsage::Absent =>
                {
                    return Err(NoContent::Empty);
                }
                (true, _) => return Ok(()),
                (false, Some(_)) => return Err(NoContent::ErrorEvent),
                (false, None) if seen.is_broken_off && (is_end || seen.done) => {
                    return Err(NoContent::Aborted);
                }
                (false, None) if is_end => return Err(NoContent::Empty),
                (false, None) if self.buffered.len() > BUFFERED_BYTES_MAX => return Ok(()),
                (false, None) => {}
            }
        }
    }

    /// Reads the provider's next chunk, and returns the events that it completes.
    ///
    /// # Errors
    /// An event is too long.
    pub(in crate::pipeline) fn feed(
        &mut self,
        chunk: &Bytes,
        clock: &dyn Clock,
    ) -> Result<RelayedBytes, StreamError> {
        let events = self.reader.feed(chunk);
        if let Some(meter) = &mut self.attempt.reserved.meter {
            meter.observe(self.reader.measure_output(), clock.mono());
        }
        events
    }

    /// Returns the usage if it covers the whole response. A running total of a truncated stream is not the
    /// final bill.
    pub(in crate::pipeline) fn final_usage(&self, is_truncated: bool) -> ReportedUsage {
        let seen = self.reader.progress();
        let is_final = match seen.usage_covers {
            UsageCoverage::All => true,
            UsageCoverage::SoFar => {
                (!is_truncated || seen.done) && !seen.is_broken_off && seen.error.is_none()
            }
            UsageCoverage::Part => false,
        };
        if is_final { seen.usage } else { ReportedUsage::Absent }
    }

    /// Sets the charge of a stream that closes now without its final usage. That includes any output beyond its
    /// limit, and is at least the provider's running total.
    pub(in crate::pipeline) fn note_closed(&mut self, now: MonoTime) {
        // Any vendor has stopped when it reports that the response has failed.
        let seen = self.reader.progress();
        self.attempt.reserved.stops_when_closed |=
            seen.error.as_ref().is_some_and(|error| error.message != UNREADABLE_EVENT);
        self.attempt.note_closed(self.body.prompt_usage().as_ref(), now);
        let model = &self.attempt.target.model.spec;
        let excess = self.extent.excess(seen.min_tokens());
        let running_total = seen.usage.found().map_or(Cost::NOTHING, |usage| chat_cost(&usage, model));
        let rate = model.price.highest_output_rate();
        let rate = model.price.factor.map_or(rate, |factor| factor.of_rate(rate));
        let assumed = &mut self.attempt.reserved.assumed;
        *assumed = max_costs(with_excess(*assumed, excess, rate), running_total);
    }
}

fn with_excess(bound: Cost, excess: Tokens, price: PicoUsdPerToken) -> Cost {
    add_costs(bound, Cost { tokens: excess, money: PicoUsdPerToken::cost_of(&[(excess, price)]) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::NanoUsd;

    #[test]
    fn output_beyond_the_limit_is_charged_on_top_of_the_bound() {
        let of = |tokens, money| Cost { tokens: Tokens::new(tokens), money: NanoUsd::new(money) };
        let price = PicoUsdPerToken::parse_usd_per_million("2").unwrap();
        assert_eq!(with_excess(of(100, 500), Tokens::new(10), price), of(110, 20_500));
        assert_eq!(with_excess(of(100, 500), Tokens::ZERO, price), of(100, 500));
    }
}
