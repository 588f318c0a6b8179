//! Creates the internal form of a request that a client sent in another API.
//!
//! A provider of the client's own API needs no translation. So a conversation is only counted, and
//! written in the internal format on first use.

use super::billable_features::Features;
use super::builder::RequestBuilder;
use super::full_decode::Turn;
use super::message_and_media_counts::MediaCounts;
use super::parse_body::{n_choices, n_messages};
use super::splice_model_and_limit::Rewrite;
use super::{
    ChatRequest, DeferredBody, InternalBody, Scanned, Source, decoded_messages, scan_top_level_fields,
};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::operation::Operation;
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::Edit;
use std::mem;
use std::sync::{Arc, OnceLock};

/// A request for a translation, whose messages are already decoded.
pub(crate) struct SplitRequest<'a> {
    /// The request in the internal format, with an empty list of messages.
    pub(crate) rest: JsonBody,
    pub(crate) turns: Vec<Turn<'a>>,
}

impl ChatRequest {
    /// Takes the decoded request, and scans the body that the client sent.
    ///
    /// `source` must decode to an equal `builder`.
    pub(crate) fn of_other_api(
        (api, native): (ClientApi, &JsonBody),
        mut builder: RequestBuilder<'_>,
        source: Box<dyn Source>,
    ) -> Result<Self, InvalidRequest> {
        let n_text_messages = builder.n_text_messages;
        let scanned = Some(Scanned::of_decoded(api, native, n_text_messages));
        let Some(media) = MediaCounts::of_builder(&builder) else {
            return Ok(Self { scanned, ..Self::of_internal(&builder.body(native.bytes().len()))? });
        };
        debug_assert!(scanned.as_ref().is_some_and(|it| it.covers(media)), "{media:?} {scanned:?}");
        let added_len = decoded_messages::written_len(&builder).into();
        let (messages, tools) = (mem::take(&mut builder.messages), mem::take(&mut builder.tools));
        let [n_messages, n_tools] = [messages.len(), tools.len()].map(|n| n.try_into().unwrap_or(u32::MAX));
        let rest = builder.body(0);
        let deferred =
            Some(Arc::new(DeferredBody { source, n_text_messages, added_len, written: OnceLock::new() }));
        Ok(Self { scanned, deferred, media, n_messages, n_tools, ..Self::of_internal(&rest)? })
    }

    /// Returns the same request with other texts in its messages, if those have only text, thinking, calls and their
    /// results. Their decoder has then decided nothing by a text, so only lengths and positions change.
    pub(crate) fn reworded(&self, native: &JsonBody, source: Box<dyn Source>) -> Option<Self> {
        let n_text_messages = Some(self.deferred.as_ref()?.n_text_messages?);
        let deferred =
            DeferredBody { source, n_text_messages, added_len: OnceLock::new(), written: OnceLock::new() };
        let scanned = Some(Scanned::of_decoded(self.native().0, native, n_text_messages));
        let (deferred, &Self { media, n_messages, n_tools, .. }) = (Some(Arc::new(deferred)), self);
        Some(Self { scanned, deferred, media, n_messages, n_tools, ..Self::of_internal(&self.body).ok()? })
    }

    /// Returns the length of the internal form less its media, if that is known without writing it.
    pub(super) fn text_len(&self) -> Option<usize> {
        let DeferredBody { source, added_len, .. } = self.deferred.as_deref()?;
        let added = (*added_len.get_or_init(|| decoded_messages::written_len(&source.decode())))?;
        Some(self.body.bytes().len() + added)
    }

    /// Returns the whole body of a request in another API. The first call writes it.
    pub(super) fn written(&self) -> Option<&InternalBody> {
        let DeferredBody { source, written, .. } = self.deferred.as_deref()?;
        Some(written.get_or_init(|| {
            let written = InternalBody::of(source.decode().body(self.client_len()), self.media);
            let text_len = written.body.bytes().len() as u64 - written.media_bytes;
            debug_assert!(self.text_len().is_none_or(|len| len as u64 == text_len), "{written:?}");
            written
        }))
    }

    /// Returns the request with these changes, if its messages need not be written.
    pub(crate) fn split(&self, changes: &Rewrite<'_>) -> Option<SplitRequest<'_>> {
        let mut builder = self.text_len().and(self.deferred.as_ref())?.source.decode();
        let turns = mem::take(&mut builder.messages).into_iter().map(decoded_messages::turn).collect();
        Some(SplitRequest { rest: self.edit(&builder.body(0), self.edits(changes)), turns })
    }

    /// Adds parameters to the request in the internal format. They must not be billable.
    ///
    /// # Errors
    /// A parameter has the wrong type.
    pub fn with_parameters(
        &self,
        values: &std::collections::BTreeMap<String, serde_json::Value>,
    ) -> Result<Self, InvalidRequest> {
        let mut body = Json::of_node(self.whole_body().root());
        values.iter().for_each(|(name, value)| body.set(name.as_str(), Json::literal(value.to_string())));
        let edited = Self::of_internal(&JsonBody::new(body.to_string().into()))?;
        Ok(Self { scanned: self.scanned.clone(), uses_stored_context: self.uses_stored_context, ..edited })
    }

    /// Checks whether a chat parameter can raise a request's cost by more than its own length.
    pub(crate) fn is_billable_parameter(name: &str, value: &serde_json::Value) -> bool {
        let alone =
            serde_json::json!({ "model": "m", "messages": [{ "role": "user", "content": "" }], name: value });
        let is_plain = |it: Self| {
            it.scanned.is_none()
                && it.output_limit.is_none()
                && it.n_choices == 1
                && !it.may_cache_for_an_hour()
        };
        let only_saves = name == "enable_thinking" && *value == false;
        !only_saves && !Self::parse(&alone.to_string().into()).is_ok_and(is_plain)
    }

    fn of_internal(body: &JsonBody) -> Result<Self, InvalidRequest> {
        let (text, fields) = scan_top_level_fields::read(body)?;
        Self::of(Operation::Chat, (body, text), &fields, (n_messages(fields.messages)?, n_choices(fields.n)?))
    }

    /// Applies edits of the fields that this request has located to a body that has more of its messages or tools.
    pub(super) fn edit(&self, whole: &JsonBody, mut edits: Vec<Edit<'_>>) -> JsonBody {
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

impl Scanned {
    fn of_decoded(api: ClientApi, body: &JsonBody, n_text_messages: Option<u32>) -> Arc<Self> {
        Arc::new(Self { api, body: body.clone(), features: Features::of_decoded(api, body, n_text_messages) })
    }

    /// Returns whether the scan has found all media that a translation would send. Only those are reserved.
    const fn covers(&self, decoded: MediaCounts) -> bool {
        let Features { images, audios, files, has_opaque_content, .. } = self.features;
        // A file's bound holds for any media.
        let in_place_of_files = decoded.images.saturating_sub(images) + decoded.audios.saturating_sub(audios);
        has_opaque_content || decoded.files + in_place_of_files <= files
    }
}

impl InternalBody {
    /// `counted` is what the request was found to have before it was written.
    fn of(body: JsonBody, counted: MediaCounts) -> Self {
        let kinds = |media: MediaCounts| [media.images, media.audios, media.files];
        let written =
            || scan_top_level_fields::read(&body).map(|(_, fields)| fields.media).unwrap_or_default();
        debug_assert_eq!(kinds(written()), kinds(counted));
        let media_bytes = if kinds(counted) == [0; 3] { 0 } else { written().bytes };
        Self { body, media_bytes }
    }
}
