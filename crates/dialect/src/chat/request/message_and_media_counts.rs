//! Counts a request's messages and tools, and the images, audio clips and files in them.

use super::builder::{Content, Part, RequestBuilder, Tool};
use super::image_url_media_type::{is_image_url, points_to_image};
use crate::wire::json_scan::borrowed_value::Node;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// Counts of a conversation's content other than text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MediaCounts {
    pub(super) images: u32,
    pub(super) audios: u32,
    pub(super) files: u32,
    /// Parts and tools of any other kind, which the scan for billable features classifies.
    pub(super) unknown: u32,
    /// Bytes of the body that are images, audio and files rather than prompt text.
    pub(super) bytes: u64,
    pub(super) tool_calls: u64,
    pub(super) tool_results: u64,
    /// Calls in the legacy form, which have no ids.
    pub(super) function_calls: u32,
    /// Whether a tool is a custom one, or has its name at the top level.
    pub(super) has_named_tools: bool,
}

impl MediaCounts {
    /// Counts the messages and tools of a request that is not written yet. `bytes` and `unknown` stay incomplete.
    ///
    /// Returns `None` if a part or a tool has a shape that the written request is rejected for.
    pub(super) fn of_builder(builder: &RequestBuilder<'_>) -> Option<Self> {
        let mut media = Self::default();
        for message in &builder.messages {
            media.tool_calls += message.tool_calls.len() as u64;
            media.tool_results += u64::from(message.tool_call_id.is_some());
            let Content::Parts(parts) = &message.content else { continue };
            for part in parts {
                match part {
                    Part::Text { .. } => {}
                    Part::ImageUrl { image_url, .. } if points_to_image(&image_url.url) => media.images += 1,
                    Part::ImageUrl { .. } | Part::File { .. } => media.files += 1,
                    Part::InputAudio { .. } => media.audios += 1,
                    Part::Native(raw) => media.add_entry(EntryKind::Part, raw)?,
                }
            }
        }
        for tool in &builder.tools {
            if let Tool::Native(raw) = tool {
                media.add_entry(EntryKind::Tool, raw)?;
            }
        }
        Some(media)
    }

    fn add_entry(&mut self, entry_kind: EntryKind, entry: &RawValue) -> Option<()> {
        let root = Node::of_text(entry.get());
        root.decode_with(Entry { entry_kind, root, media: self }).ok()
    }
}

/// The kind of a list's entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EntryKind {
    Message,
    /// A message whose content is not looked at.
    UnreadMessage,
    Part,
    Tool,
    Function,
}

/// The value of a list field: `null`, or the number of entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListLength {
    Null,
    Entries(u32),
}

impl ListLength {
    /// Returns the number of entries, which is zero for `null`.
    pub(super) const fn count(self) -> u32 {
        match self {
            Self::Null => 0,
            Self::Entries(count) => count,
        }
    }
}

/// A visitor that counts a list's entries and adds their media to `media`.
pub(super) struct ListCounter<'a, 'm> {
    entry_kind: EntryKind,
    root: Node<'a>,
    media: &'m mut MediaCounts,
}

impl<'a, 'm> ListCounter<'a, 'm> {
    pub(super) fn new(entry_kind: EntryKind, root: Node<'a>, media: &'m mut MediaCounts) -> Self {
        Self { entry_kind, root, media }
    }
}

impl<'a> DeserializeSeed<'a> for ListCounter<'a, '_> {
    type Value = ListLength;

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<ListLength, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'a> Visitor<'a> for ListCounter<'a, '_> {
    type Value = ListLength;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of objects")
    }

    fn visit_unit<E>(self) -> Result<ListLength, E> {
        Ok(ListLength::Null)
    }

    fn visit_seq<S: SeqAccess<'a>>(self, mut list: S) -> Result<ListLength, S::Error> {
        let mut count = 0_u32;
        let Self { entry_kind, root, media } = self;
        while list.next_element_seed(Entry { entry_kind, root, media })?.is_some() {
            count = count.saturating_add(1);
        }
        Ok(ListLength::Entries(count))
    }
}

#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "snake_case")]
enum EntryField {
    Type,
    Content,
    Audio,
    ImageUrl,
    ToolCalls,
    ToolCallId,
    FunctionCall,
    #[serde(alias = "custom")]
    Name,
    #[serde(other)]
    Other,
}

struct Entry<'a, 'm> {
    entry_kind: EntryKind,
    root: Node<'a>,
    media: &'m mut MediaCounts,
}

impl<'a> DeserializeSeed<'a> for Entry<'a, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<(), D::Error> {
        match self.entry_kind {
            EntryKind::Part => deserializer.deserialize_any(self),
            EntryKind::UnreadMessage => {
                let is_object = <&RawValue>::deserialize(deserializer)?.get().starts_with('{');
                if is_object { Ok(()) } else { Err(D::Error::custom("a message is not an object")) }
            }
            EntryKind::Message | EntryKind::Tool | EntryKind::Function => deserializer.deserialize_map(self),
        }
    }
}

impl<'a> Visitor<'a> for Entry<'a, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    /// Accepts a plain string as a message part, as some compatible providers do.
    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_map<M: MapAccess<'a>>(mut self, mut map: M) -> Result<(), M::Error> {
        let mut kind = None;
        let mut bytes = 0;
        let mut is_image = true;
        while let Some(field) = map.next_key::<EntryField>()? {
            let raw = map.next_value::<&RawValue>()?;
            let value = raw.get();
            bytes += value.len() as u64;
            match field {
                EntryField::Type if kind.replace(value).is_some() => self.media.unknown += 1,
                EntryField::Content => self.read_content(raw).map_err(M::Error::custom)?,
                EntryField::Audio if self.entry_kind == EntryKind::Message && value != "null" => {
                    // An earlier audio response is referenced by id, and its tokens are billed again.
                    self.media.audios += 1;
                }
                EntryField::ImageUrl => is_image &= is_image_url(value),
                EntryField::ToolCalls => {
                    let calls = self.root.decode_inner::<Vec<IgnoredAny>>(raw);
                    self.media.tool_calls += calls.map_or(0, |calls| calls.len() as u64);
                }
                EntryField::FunctionCall => self.media.function_calls += u32::from(value != "null"),
                EntryField::Name => self.media.has_named_tools |= self.entry_kind == EntryKind::Tool,
                EntryField::ToolCallId => self.media.tool_results += 1,
                EntryField::Type | EntryField::Audio | EntryField::Other => {}
            }
        }
        // Some providers fetch any URL and bill the content by its actual type.
        let is_file = !is_image && matches!(kind, Some(r#""image_url""# | r#""input_image""# | r#""image""#));
        self.count(if is_file { r#""file""# } else { kind.unwrap_or_default() }, bytes);
        Ok(())
    }
}

impl<'a> Entry<'a, '_> {
    fn read_content(&mut self, value: &'a RawValue) -> Result<(), serde_json::Error> {
        if self.entry_kind != EntryKind::Message || !value.get().starts_with('[') {
            return Ok(());
        }
        self.root.inner(value).decode_with(ListCounter::new(EntryKind::Part, self.root, self.media)).map(drop)
    }

    /// Counts an entry by its raw `type`. A type written with escapes counts as unknown.
    fn count(self, kind: &str, bytes: u64) {
        let media = self.media;
        let counter = match (self.entry_kind, kind) {
            (EntryKind::Message | EntryKind::UnreadMessage | EntryKind::Function, _)
            | (EntryKind::Part, r#""text""# | r#""refusal""# | r#""input_text""# | r#""output_text""#)
            | (EntryKind::Tool, r#""function""# | r#""custom""#) => return,
            (EntryKind::Part, r#""image_url""# | r#""input_image""# | r#""image""#) => &mut media.images,
            (EntryKind::Part, r#""input_audio""#) => &mut media.audios,
            (EntryKind::Part, r#""file""# | r#""input_file""#) => &mut media.files,
            (EntryKind::Part | EntryKind::Tool, _) => return media.unknown = media.unknown.saturating_add(1),
        };
        *counter = counter.saturating_add(1);
        media.bytes = media.bytes.saturating_add(bytes);
    }
}
