//! The kinds of bodies that guardrails screen, and the content that a service gets of each.

use bytes::Bytes;
use quorate_catalog::GuardrailSpec;
use quorate_dialect::ClientApi;
use quorate_dialect::content::{
    ChatView, Filter, NotJson, StreamRewriter, WholeTexts, rewrite_request, rewrite_response, rewrite_value,
};
use quorate_guardrails::service::Content;
use quorate_mcp::ScreenedParts;
use std::collections::HashMap;

/// The kind of a complete body.
#[derive(Clone, Copy)]
pub(crate) enum Document {
    Request,
    Response,
    Stream(ClientApi),
    /// A validated MCP message.
    Mcp,
}

impl Document {
    /// Applies a filter to every text.
    pub(crate) fn rewrite<F: Filter>(self, body: &Bytes, filter: &mut F) -> Result<Bytes, NotJson> {
        match self {
            Self::Request => Ok(rewrite_request(body, filter)),
            Self::Response => rewrite_response(body, filter),
            Self::Stream(api) => {
                let mut rewriter = StreamRewriter::new(api);
                Ok([rewriter.feed(filter, body), rewriter.close(filter)].concat().into())
            }
            Self::Mcp => match ScreenedParts::of(body) {
                Some(parts) => parts.replace(&rewrite_value(&parts.to_array(), filter)?).ok_or(NotJson),
                None => Ok(body.clone()),
            },
        }
    }

    /// Returns what this guardrail's service gets of a body.
    pub(super) fn content(self, body: &Bytes, spec: &GuardrailSpec) -> Result<Content, NotJson> {
        let mut texts = Vec::new();
        let collect = WholeTexts::new(|text: &str, out: &mut String| {
            texts.push(text.to_owned());
            out.push_str(text);
        });
        self.rewrite(body, &mut collect.decoding_json(Content::decodes_json(spec)))?;
        Ok(Content::new(spec, texts.iter().map(String::as_str), || match self {
            Self::Request => ChatView::of_request(body),
            Self::Response => ChatView::of_response(body),
            Self::Stream(_) => ChatView::of_stream(body),
            Self::Mcp => ChatView::of_mcp_message(body),
        }))
    }

    /// Replaces texts of [`Self::content`].
    pub(super) fn replace(
        self,
        body: &Bytes,
        spec: &GuardrailSpec,
        changes: &HashMap<String, String>,
    ) -> Result<Bytes, NotJson> {
        let replace = WholeTexts::new(|text: &str, out: &mut String| {
            out.push_str(changes.get(text).map_or(text, String::as_str));
        });
        self.rewrite(body, &mut replace.decoding_json(Content::decodes_json(spec)))
    }
}
