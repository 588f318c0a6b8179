//! Finds the parts of a message that guardrails screen: every field that is not listed here as exempt.

use crate::json::{Object, items};
use bytes::Bytes;
use serde::de::IgnoredAny;
use std::ops::Range;

/// The fields of `params`, `result` and `error` that hold the protocol's own state, or definitions.
const EXEMPT: &str = "_meta cacheScope capabilities clientInfo code createdAt cursor elicitationId isError \
    lastUpdatedAt level maxTokens name nextCursor notifications pollInterval pollIntervalMs progress progressToken \
    prompts protocolVersion ref requestId requestState resourceTemplates resources resultType serverInfo \
    supportedVersions task taskId tools total ttl ttlMs uri";
/// The same within a block of content. The `data` of an image or of audio is exempt too.
const EXEMPT_IN_BLOCKS: &str = "_meta annotations blob icons mimeType role size type";
/// The fields that hold blocks of content.
const CONTAINERS: [&str; 5] = ["content", "contents", "messages", "resource", "result"];
const DEPTH_MAX: usize = 8;
/// Further content is screened as a whole, since each part takes memory.
const PARTS_MAX: usize = 10_000;

/// The positions of a message's content.
#[derive(Debug)]
pub struct ScreenedParts<'a> {
    message: &'a Bytes,
    ranges: Vec<Range<usize>>,
}

impl<'a> ScreenedParts<'a> {
    /// Finds the content of a validated message, if it has any.
    #[must_use]
    pub fn of(message: &'a Bytes) -> Option<Self> {
        let mut parts = Self { message, ranges: Vec::new() };
        for (_, value) in
            Object::of(message).fields().filter(|(name, _)| !["jsonrpc", "id", "method"].contains(name))
        {
            parts.visit(value, 0);
        }
        Some(parts).filter(|parts| !parts.ranges.is_empty())
    }

    fn visit(&mut self, json: &str, depth: usize) {
        let length = serde_json::from_str::<Vec<IgnoredAny>>(json).map_or(0, |it| it.len());
        if depth == DEPTH_MAX || self.ranges.len() + length > PARTS_MAX {
            return self.add(json);
        } else if let Some(blocks) = items(json) {
            return blocks.into_iter().for_each(|block| self.visit(block, depth + 1));
        }
        let is_block = |it: &Object<'_>| {
            depth == 0
                || ["text", "uri", "mimeType", "content", "resource"]
                    .iter()
                    .any(|name| it.get(name).is_some())
        };
        let Some(object) = Object::parse(json).filter(is_block) else {
            return self.add(json);
        };
        let is_binary = matches!(object.text("type").as_deref(), Some("image" | "audio"));
        let exempt = if depth == 0 { EXEMPT } else { EXEMPT_IN_BLOCKS };
        // A form's answers are also called `content`, and their fields have any names.
        let is_form = object.get("action").is_some();
        for (name, value) in object.fields() {
            if CONTAINERS.contains(&name) && !is_form {
                self.visit(value, depth + 1);
            } else if !(exempt.split(' ').any(|it| it == name) || (is_binary && name == "data")) {
                self.add(value);
            }
        }
    }

    fn add(&mut self, json: &str) {
        let start = json.as_ptr().addr() - self.message.as_ptr().addr();
        self.ranges.push(start..start + json.len());
    }

    /// Returns the content as one JSON array.
    #[must_use]
    pub fn to_array(&self) -> Bytes {
        let parts: Vec<_> = self.ranges.iter().map(|range| &self.message[range.clone()]).collect();
        [&b"["[..], &parts.join(&b','), b"]"].concat().into()
    }

    /// Returns the message with the content of a screened array, or `None` if that has lost its form.
    #[must_use]
    pub fn replace(&self, array: &[u8]) -> Option<Bytes> {
        let parts = items(str::from_utf8(array).ok()?).filter(|parts| parts.len() == self.ranges.len())?;
        let (mut message, mut at) = (Vec::with_capacity(self.message.len()), 0);
        for (range, part) in self.ranges.iter().zip(parts) {
            message.extend_from_slice(&self.message[at..range.start]);
            message.extend_from_slice(part.as_bytes());
            at = range.end;
        }
        message.extend_from_slice(&self.message[at..]);
        Some(message.into())
    }
}
