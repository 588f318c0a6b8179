//! Classifies the content of a conversation: text, images, audio, files, or content of unknown size.

use super::classify_tools::updated_tools;
use super::scan_state::Scan;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::request::image_url_media_type::{is_image_url, points_to_image};
use crate::chat::request::inline_media::MediaContent;
use crate::chat::request::unbounded_cost_reason::Unbounded;
use crate::wire::google_field_names::{google_values, is_google_name};
use crate::wire::json_scan::borrowed_value::Node;

/// Types of parts and items that hold only text, so that their bytes bound their tokens.
///
/// Encrypted reasoning and summaries are among them: their ciphertext is longer than the text inside.
const TEXT_TYPES: &[&str] = &[
    "apply_patch_call",
    "apply_patch_call_output",
    "clock_call",
    "clock_call_output",
    "compaction_summary",
    "computer_call",
    "custom_tool_call",
    "function_call",
    "input_text",
    "local_shell_call",
    "local_shell_call_output",
    "mcp_tool_use",
    "output_text",
    "reasoning",
    "redacted_thinking",
    "refusal",
    "server_tool_use",
    "shell_call",
    "shell_call_output",
    "text",
    "thinking",
    "tool_removal",
    "tool_search_call",
    "tool_use",
];

/// Types whose `content`, `output` or `tools` holds further parts.
const CONTAINER_TYPES: &[&str] = &[
    "additional_tools",
    "computer_call_output",
    "custom_tool_call_output",
    "function_call_output",
    "mcp_tool_result",
    "message",
    "search_result",
    "tool_result",
    "tool_search_output",
];

/// Fields of a Gemini part that hold only text or describe the part.
const GEMINI_TEXT_FIELDS: &[&str] = &[
    "codeExecutionResult",
    "executableCode",
    "functionCall",
    "mediaResolution",
    "partMetadata",
    "text",
    "thought",
    "thoughtSignature",
    "videoMetadata",
];

#[derive(Clone, Copy)]
enum Media {
    Image,
    Audio,
    File,
}

impl Scan<'_> {
    /// Scans `messages` or `input`.
    pub(super) fn messages(&mut self, messages: Node<'_>) {
        for message in messages.items() {
            self.found.messages = self.found.messages.saturating_add(1);
            if self.api == ClientApi::Responses && message.is_object() {
                self.item(message);
            } else {
                self.contents_of(message);
            }
        }
    }

    /// Scans an input item of the Responses API. If it has a role, one provider may read it as a message, and
    /// another by its type.
    fn item(&mut self, item: Node<'_>) {
        if item.all("role").next().is_none() {
            return self.part(item);
        }
        let fits_a_message =
            |kind: &str| kind.is_empty() || CONTAINER_TYPES.contains(&kind) || TEXT_TYPES.contains(&kind);
        if item.all("type").all(|kind| fits_a_message(&kind.text().unwrap_or_default())) {
            return self.contents_of(item);
        }
        self.found.has_opaque_content = true;
        let n_earlier = self.found.media_spans.len();
        self.part(item);
        let n_by_type = self.found.media_spans.len();
        self.contents_of(item);
        if n_by_type > n_earlier {
            // Spans must not overlap.
            self.found.media_spans.truncate(n_by_type);
        }
    }

    /// Scans a string, one part or a list of parts.
    pub(super) fn parts(&mut self, parts: Node<'_>) {
        parts.items().filter(|part| part.is_object()).for_each(|part| self.part(part));
    }

    fn contents_of(&mut self, container: Node<'_>) {
        for (name, value) in container.fields() {
            match &*name {
                "content" | "output" => self.parts(value),
                // An earlier audio response is referenced by id, and its tokens are billed again.
                "audio" if !value.is_null() => self.media(Media::Audio, value),
                "tools" => self.tools(value, "input.tools"),
                "citations" => self.citations(value),
                _ => {}
            }
        }
    }

    fn part(&mut self, part: Node<'_>) {
        match &*part.text_at("type").unwrap_or_default() {
            kind if TEXT_TYPES.contains(&kind) => {}
            kind if CONTAINER_TYPES.contains(&kind) => self.contents_of(part),
            "image" | "image_url" | "input_image" | "computer_screenshot" => {
                // Some providers fetch any URL and bill the content by its actual type.
                let in_source = part.all("source").flat_map(|source| source.all("url"));
                let is_image = part.all("image_url").chain(in_source).all(|url| is_image_url(url.raw()))
                    && !part.all("source").any(has_other_data);
                self.media(if is_image { Media::Image } else { Media::File }, part);
            }
            "input_audio" => self.media(Media::Audio, part),
            "document" => self.document(part),
            "document_url" | "file" | "input_file" | "video_url" => self.media(Media::File, part),
            "tool_reference" => {
                self.found.loads_tools = true;
                self.references.push(part.text_at("tool_name").unwrap_or_default().into_owned());
            }
            "tool_addition" => {
                self.found.loads_tools = true;
                let definitions = part.all("tool").flat_map(|tool| tool.all("definition"));
                definitions.for_each(|definition| self.tools(definition, "messages.content.tool"));
            }
            // Anthropic's summary restores the tools that the dropped turns had added.
            "compaction" => part.all("tool_changes").for_each(|changes| self.parts(changes)),
            "configuration_update" => self.configuration_update(part),
            "compaction_trigger" => self.found.has_hidden_pass = true,
            _ => self.found.has_opaque_content = true,
        }
    }

    /// Scans an item that changes the tools and the reasoning of a conversation.
    fn configuration_update(&mut self, update: Node<'_>) {
        self.found.has_opaque_content = true;
        update.all("reasoning").for_each(|settings| self.reasoning(settings, "input.reasoning"));
        update.all("tools").flat_map(updated_tools).for_each(|tool| self.tools(tool, "input.tools"));
    }

    fn document(&mut self, document: Node<'_>) {
        document.all("citations").for_each(|setting| self.citations(setting));
        let source = document.get("source");
        match (source, source.and_then(|source| source.text_at("type")).as_deref()) {
            (Some(source), Some("text" | "content")) => self.contents_of(source),
            _ => self.media(Media::File, document),
        }
    }

    fn citations(&mut self, setting: Node<'_>) {
        self.found.has_citations |= setting.all("enabled").any(Node::is_set);
    }

    /// Scans Gemini's `contents` or `systemInstruction`.
    pub(super) fn gemini_contents(&mut self, contents: Node<'_>) {
        for content in contents.items() {
            self.found.messages = self.found.messages.saturating_add(1);
            self.gemini_parts_of(content);
        }
    }

    fn gemini_parts_of(&mut self, container: Node<'_>) {
        for (name, value) in container.all("parts").flat_map(Node::items).flat_map(Node::fields) {
            let is = |known: &&str| is_google_name(&name, known);
            if value.is_null() || GEMINI_TEXT_FIELDS.iter().any(is) {
                continue;
            }
            if is(&"functionResponse") {
                self.gemini_parts_of(value);
            } else if is(&"mediaProcessing")
                && value
                    .text()
                    .is_some_and(|it| it.eq_ignore_ascii_case("agentic") || it.eq_ignore_ascii_case("auto"))
            {
                self.no_bound(Unbounded::UnlimitedCalls, "contents.parts.mediaProcessing");
            } else if is(&"inlineData") || is(&"fileData") {
                self.media(gemini_media(value), value);
            } else {
                self.found.has_opaque_content = true;
            }
        }
    }

    fn media(&mut self, kind: Media, part: Node<'_>) {
        let count = match kind {
            Media::Image => &mut self.found.images,
            Media::Audio => &mut self.found.audios,
            Media::File => &mut self.found.files,
        };
        *count = count.saturating_add(1);
        self.found.media_spans.push(part.span(self.body));
        let content = MediaContent::of(part);
        self.found.has_linked_media |= content == MediaContent::Linked;
        if matches!(kind, Media::Image) {
            self.found.image_sizes.extend(content.image_size());
        }
    }
}

/// Returns whether a `source` has inline data that is not an image. A translation keeps its media type.
fn has_other_data(source: Node<'_>) -> bool {
    let is_image = source.text_at("media_type").is_some_and(|kind| points_to_image(&format!("data:{kind}")));
    // Some clients write every field, also the empty `data` of an image by URL.
    !is_image && source.all("data").any(|data| data.raw() != r#""""#)
}

fn gemini_media(blob: Node<'_>) -> Media {
    let types: Vec<_> = google_values(blob, "mimeType").map(Node::text).collect();
    let has_image_url = google_values(blob, "fileUri").all(|uri| is_image_url(uri.raw()));
    match types.as_slice() {
        [Some(mime)] if mime.starts_with("image/") && has_image_url => Media::Image,
        [Some(mime)] if mime.starts_with("audio/") && has_image_url => Media::Audio,
        _ => Media::File,
    }
}
