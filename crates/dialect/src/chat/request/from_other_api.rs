//! Creates the internal form of a request that a client sent in another API.
//!
//! A provider of the client's own API needs no translation. So a conversation of plain text is only counted, and
//! written in the internal format on first use.

use super::builder::{Content, Part, RequestBuilder, Tool};
use super::message_and_media_counts::MediaCounts;
use super::{ChatRequest, DeferredBody, Scanned, n_choices, n_messages, scan_top_level_fields};
use crate::api::client_api::ClientApi;
use crate::api::operation::Operation;
use crate::wire::JsonBody;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::Edit;
use std::mem;
use std::sync::Arc;

impl ChatRequest {
    /// Takes the decoded request, and scans the body that the client sent.
    ///
    /// `write_again` must return the body of an equal `builder`.
    pub(crate) fn of_other_api(
        (api, native): (ClientApi, &JsonBody),
        mut builder: RequestBuilder<'_>,
        write_again: impl FnOnce() -> JsonBody + Send + 'static,
    ) -> Result<Self, InvalidRequest> {
        let scanned = Some(Scanned::of(api, native));
        if !is_plain_text(&builder) {
            return Ok(Self { scanned, ..Self::of_internal(&builder.body(native.bytes().len()))? });
        }
        let (messages, tools) = (mem::take(&mut builder.messages), mem::take(&mut builder.tools));
        let media = MediaCounts {
            tool_calls: messages.iter().map(|message| message.tool_calls.len() as u64).sum(),
            tool_results: messages.iter().filter(|message| message.tool_call_id.is_some()).count() as u64,
            ..MediaCounts::default()
        };
        let [n_messages, n_tools] = [messages.len(), tools.len()].map(|n| n.try_into().unwrap_or(u32::MAX));
        let deferred = Some(Arc::new(DeferredBody::new(Box::new(write_again))));
        Ok(Self { scanned, deferred, media, n_messages, n_tools, ..Self::of_internal(&builder.body(0))? })
    }

    fn of_internal(body: &JsonBody) -> Result<Self, InvalidRequest> {
        let (text, fields) = scan_top_level_fields::read(body)?;
        Self::of(Operation::Chat, (body, text), &fields, (n_messages(fields.messages)?, n_choices(fields.n)?))
    }

    /// Applies edits of the fields that this request has located to its whole body.
    pub(super) fn edit_whole_body(&self, mut edits: Vec<Edit<'_>>) -> JsonBody {
        let whole = self.whole_body();
        // The messages and the tools are written together, so each other field is before or after both.
        if let Some(messages) = self.deferred.as_ref().and_then(|_| self.body.root().get("messages")) {
            let (start, added) =
                (messages.span(self.body.bytes()).start, whole.bytes().len() - self.body.bytes().len());
            for (span, _) in edits.iter_mut().filter(|(span, _)| span.start > start) {
                *span = span.start + added..span.end + added;
            }
        }
        whole.edited(edits)
    }
}

/// Media and unknown types are counted by the size and shape that they have in the internal format.
fn is_plain_text(builder: &RequestBuilder<'_>) -> bool {
    let is_text = |content: &Content<'_>| match content {
        Content::Empty | Content::Text(_) => true,
        Content::Parts(parts) => parts.iter().all(|part| matches!(part, Part::Text { .. })),
    };
    builder.messages.iter().all(|message| is_text(&message.content))
        && !builder.tools.iter().any(|tool| matches!(tool, Tool::Native(_)))
}
