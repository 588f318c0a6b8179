//! Relays binary audio as it arrives.
//!
//! Audio carries no usage, so it is charged its whole reservation. If the stream breaks, the client's
//! connection is closed too, because truncated audio would otherwise look complete.

use super::services::RelayServices;
use crate::billing::WithoutUsage;
use crate::pipeline::provider_response::AudioStream;
use crate::request::{Client, Exchange, INCOMPLETE_AUDIO, Outcome, StreamSender};
use crate::telemetry::Phase;
use quorate_dialect::chat::ReportedUsage;

/// Relays the audio to its end, and settles it.
pub(super) async fn relay(
    services: &RelayServices<'_>,
    exchange: &mut Exchange,
    mut stream: Box<AudioStream>,
    client: &mut Client,
) -> Outcome {
    let _open = services.node.metrics.stream_open();
    let mut sender = client.start_stream(stream.status, std::mem::take(&mut stream.headers));
    let is_complete = forward(&mut stream, &mut sender).await;
    let AudioStream { status, body, attempt, .. } = *stream;
    // Close the provider's connection before its permit is released (I11).
    drop(body);
    exchange.skip_wait();
    let charged = services
        .settler
        .settle(attempt.reserved, ReportedUsage::Absent, &attempt.target, WithoutUsage::Assumed)
        .await;
    exchange.add_charge(charged);
    exchange.end_phase(Phase::Settle);
    exchange.is_stream = true;
    if !is_complete {
        exchange.stream_error = Some(INCOMPLETE_AUDIO);
        services.node.metrics.stream_cut();
        sender.abort();
    }
    Outcome::streamed(status)
}

/// Forwards chunks until the stream stops. Returns whether the client was sent all of them.
async fn forward(stream: &mut AudioStream, sender: &mut StreamSender) -> bool {
    let mut next = stream.first_chunk.take();
    while let Some(chunk) = next {
        tokio::select! {
            biased;
            _reason = stream.attempt.interrupted() => return false,
            () = sender.send(chunk) => {}
        }
        if !sender.is_connected() {
            return false;
        }
        let read = tokio::select! {
            biased;
            _reason = stream.attempt.interrupted() => return false,
            () = sender.disconnected() => return false,
            read = stream.body.next_chunk() => read,
        };
        let Ok(read) = read.inspect_err(|error| stream.attempt.log_broken_stream(error)) else {
            return false;
        };
        next = read;
    }
    true
}
