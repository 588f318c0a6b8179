//! The billable features that a scan of a request has found so far.

use super::hosted_tool_types::HostedUse;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::request::inline_media::ImageSize;
use crate::chat::request::unbounded_cost_reason::Unbounded;
use crate::wire::google_field_names::is_google_name;
use quorate_domain::{HostedTool, InferenceRegion, ToolCalls};
use std::ops::Range;

/// The longest part of a client's text that an error repeats.
const NAME_CHARS_MAX: usize = 64;

/// The tool types and the options, in any API, that switch on each kind of hosted tool. Snake case matches too.
const OPEN_TOOLS: &[(HostedTool, &str)] = &[
    (
        HostedTool::WebSearch,
        "browserSearch enableSearch enterpriseWebSearch googleSearch googleSearchRetrieval plugins searchParameters \
         webSearch webSearchOptions webSearchPreview xSearch",
    ),
    (HostedTool::FileSearch, "fileSearch retrieval urlContext webFetch"),
    (HostedTool::MapsSearch, "googleMaps"),
    (HostedTool::CodeExecution, "codeExecution codeInterpreter container enableCodeInterpreter shell"),
    (HostedTool::ImageGeneration, "imageGeneration"),
];

/// The billable features of one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Features {
    pub(crate) messages: u32,
    pub(crate) images: u32,
    pub(crate) audios: u32,
    pub(crate) files: u32,
    /// The positions of the images, audio clips and files in the body, in order. Their bytes are not text.
    pub(crate) media_spans: Vec<Range<usize>>,
    /// The sizes of those images that show theirs.
    pub(crate) image_sizes: Vec<ImageSize>,
    /// Whether the provider fetches media, which may differ from request to request.
    pub(crate) has_linked_media: bool,
    /// Whether a message adds a tool to the prompt that may be defined elsewhere.
    pub(crate) loads_tools: bool,
    /// Whether the prompt has content whose size the body does not show, such as an item of an unknown type.
    pub(crate) has_opaque_content: bool,
    /// Whether the prompt has content that a counting endpoint is not shown, or leaves out.
    pub(crate) is_uncountable: bool,
    /// Tools of all kinds, wherever they are declared.
    pub(crate) tools: u32,
    /// Tools that the client runs and the vendor describes to the model, such as `bash` or `apply_patch`.
    pub(crate) builtin_tools: u32,
    /// Bytes of tool definitions that the provider expands more than once.
    pub(crate) repeated_bytes: u64,
    /// The most tokens that a translation adds when it writes custom and namespaced tools as functions.
    pub(crate) translated_tool_tokens: u64,
    /// Tools that the provider runs.
    pub(crate) hosted: Vec<HostedUse>,
    /// Whether the provider may run the model once more, outside the output limit: compaction or pro mode.
    pub(crate) has_hidden_pass: bool,
    /// Whether a document or search result has Anthropic's citations turned on.
    pub(crate) has_citations: bool,
    /// Whether a hosted tool is OpenAI's `web_search_preview`, which has a fee of its own.
    pub(crate) has_preview_search: bool,
    /// Whether the request starts or continues a conversation that Anthropic stores.
    pub(crate) has_thread: bool,
    pub(crate) wants_audio: bool,
    pub(crate) wants_images: bool,
    /// The largest value of a field that some servers obey before the API's own output limit.
    pub(crate) limit_override: Option<u64>,
    /// The largest value of a field that some servers obey before `n`.
    pub(crate) choices_override: u64,
    /// Whether the request sets a token budget for thinking, which must stay below the output limit.
    pub(crate) has_thinking_budget: bool,
    /// The reasoning limit from DashScope's `enable_thinking` and `thinking_budget`, if they are set.
    pub(crate) reasoning_max: Option<u64>,
    /// The field that requests a more expensive service tier, and the tier's name.
    pub(crate) tier: Option<(String, String)>,
    /// The region that the request asks for.
    pub(crate) region: Option<InferenceRegion>,
    /// The first feature without a bound, and the field that asks for it.
    pub(crate) unbounded: Option<(Unbounded, String)>,
    /// The first such feature for which no allowance can stand in either.
    pub(crate) without_allowance: Option<(Unbounded, String)>,
    /// `u32::MAX` for each kind of tool that has an allowance, but no bound.
    pub(crate) open_calls: ToolCalls,
}

/// The state of one scan.
pub(super) struct Scan<'a> {
    pub(super) api: ClientApi,
    pub(super) body: &'a [u8],
    pub(super) found: Features,
    /// The size of the largest tool definition.
    pub(super) tool_bytes_max: u64,
    /// The names in `tool_reference` blocks.
    pub(super) references: Vec<String>,
}

impl Features {
    /// The features of a request that is plain text.
    pub(crate) const NONE: &Self = &Self {
        messages: 0,
        images: 0,
        audios: 0,
        files: 0,
        media_spans: Vec::new(),
        image_sizes: Vec::new(),
        has_linked_media: false,
        loads_tools: false,
        has_opaque_content: false,
        is_uncountable: false,
        tools: 0,
        builtin_tools: 0,
        repeated_bytes: 0,
        translated_tool_tokens: 0,
        hosted: Vec::new(),
        has_hidden_pass: false,
        has_citations: false,
        has_preview_search: false,
        has_thread: false,
        wants_audio: false,
        wants_images: false,
        limit_override: None,
        choices_override: 0,
        has_thinking_budget: false,
        reasoning_max: None,
        tier: None,
        region: None,
        unbounded: None,
        without_allowance: None,
        open_calls: ToolCalls::NONE,
    };

    /// Returns how many bytes of the body are images, audio clips and files.
    pub(crate) fn media_bytes(&self) -> u64 {
        self.media_spans.iter().map(|span| span.len() as u64).sum()
    }
}

impl<'a> Scan<'a> {
    pub(super) fn new(api: ClientApi, body: &'a [u8]) -> Self {
        Self { api, body, found: Features::NONE.clone(), tool_bytes_max: 0, references: Vec::new() }
    }

    /// Records a feature without a bound, unless there is an earlier one.
    pub(super) fn no_bound(&mut self, reason: Unbounded, field: &str) {
        self.found.unbounded.get_or_insert_with(|| (reason, field.to_owned()));
        self.found.without_allowance.get_or_insert_with(|| (reason, field.to_owned()));
    }

    /// Records a tool without a bound. It has an allowance if its name is a known one.
    pub(super) fn open_tool(&mut self, name: &str, reason: Unbounded, field: &str) {
        let Some(tool) = open_tool_named(name) else {
            return self.no_bound(reason, field);
        };
        self.found.unbounded.get_or_insert_with(|| (reason, field.to_owned()));
        self.found.open_calls = self.found.open_calls.max(ToolCalls::NONE.plus(tool, u32::MAX));
        if field.starts_with("input") {
            // The provider may keep it for later turns, whose requests do not show it.
            self.no_bound(reason, field);
        }
    }

    /// Records state that the provider stores and adds to the prompt.
    pub(super) const fn stored_content(&mut self) {
        self.found.has_opaque_content = true;
        self.found.is_uncountable = true;
    }

    pub(super) fn finish(mut self) -> Features {
        let references = self.references.len();
        self.references.sort_unstable();
        self.references.dedup();
        let repeats = (references - self.references.len()) as u64;
        self.found.repeated_bytes = repeats.saturating_mul(self.tool_bytes_max);
        self.found
    }
}

pub(crate) fn open_tool_named(name: &str) -> Option<HostedTool> {
    // A type may have a reseller's prefix and a date.
    let name = name.rsplit(':').next()?.split("_20").next()?;
    let is_named = |names: &str| names.split(' ').any(|known| is_google_name(name, known));
    OPEN_TOOLS.iter().find(|(_, names)| is_named(names)).map(|(tool, _)| *tool)
}

pub(super) fn shortened(name: &str) -> String {
    name.chars().take(NAME_CHARS_MAX).collect()
}
