//! Runs a stream through its external guardrails: in windows, or held back as a whole.

use super::call_service::External;
use super::document::Document;
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::targets::Providers;
use bytes::{Bytes, BytesMut};
use quorate_dialect::ClientApi;
use quorate_guardrails::Screen;
use quorate_guardrails::service::StreamWindows;

/// The most that is held of a stream for a service.
const HELD_BYTES_MAX: usize = 32 << 20;

/// The external guardrails of one stream.
pub(crate) struct ExternalStream {
    api: ClientApi,
    /// The guardrails that screen windows. Each gets what the one before it has released.
    windows: Vec<StreamWindows>,
    /// The other guardrails, and the stream so far while they can still get all of it.
    others: External,
    whole: Option<BytesMut>,
}

impl ExternalStream {
    pub(crate) fn new(mut external: External, api: ClientApi) -> Self {
        let windows = external.take_windowed(api);
        Self { api, windows, whole: (!external.is_empty()).then(BytesMut::new), others: external }
    }

    /// Takes the next events, and returns those that have passed.
    ///
    /// # Errors
    /// A guardrail blocks the stream, or fails and is not allowed to.
    pub(crate) async fn screen(
        &mut self,
        via: (&NodeContext, &Providers),
        (events, is_end): (Bytes, bool),
        screen: &mut Screen,
    ) -> Result<Bytes, RequestError> {
        let events = self.screen_windows(via, (events, is_end), screen).await?;
        let holds = self.others.can_intervene();
        let Some(mut whole) = self.whole.take() else { return Ok(events) };
        whole.extend_from_slice(&events);
        if whole.len() > HELD_BYTES_MAX {
            self.others.fail_all(screen)?;
            return Ok(if holds { whole.freeze() } else { events });
        }
        if holds && is_end {
            return self.others.screen(via, (Document::Stream(self.api), whole.freeze()), screen).await;
        }
        self.whole = Some(whole);
        Ok(if holds { Bytes::new() } else { events })
    }

    /// Shows a stream that the client already has to the guardrails that only observe.
    pub(crate) async fn observe(self, via: (&NodeContext, &Providers), screen: &mut Screen) {
        if let Some(whole) = self.whole {
            drop(self.others.screen(via, (Document::Stream(self.api), whole.freeze()), screen).await);
        }
    }

    async fn screen_windows(
        &mut self,
        via: (&NodeContext, &Providers),
        (mut events, is_end): (Bytes, bool),
        screen: &mut Screen,
    ) -> Result<Bytes, RequestError> {
        let mut index = 0;
        while let Some(windows) = self.windows.get_mut(index) {
            let is_too_large = windows.held_bytes() + events.len() > HELD_BYTES_MAX;
            let Some(window) = windows.feed(&events, is_end || is_too_large) else { return Ok(Bytes::new()) };
            if is_too_large {
                self.others.fail(windows.spec(), &External::TOO_LARGE, screen)?;
                events = self.windows.remove(index).release(&window, &[], 0);
            } else {
                let passed = self.others.ask(via, windows.spec(), &window, screen).await?;
                events = windows.release(&window, &passed.new_texts, passed.holdback);
                index += 1;
            }
        }
        Ok(events)
    }
}
