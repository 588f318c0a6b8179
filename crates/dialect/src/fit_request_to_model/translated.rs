//! Fits a request in the internal format, before it is encoded for a provider of another API.

use super::params::forces_tool;
use super::target_and_dropped_fields::Fit;
use super::thinking::Mode;
use super::tool_names::{self, RenamedTools};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::request::decode_content_parts::Part;
use crate::chat::request::decode_tools::ToolChoice;
use crate::chat::request::full_decode::{ParsedRequest, Turn};
use crate::chat::sealed_reasoning_state::ReasoningKey;
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::request_error::Untranslatable;
use quorate_domain::MediaKind;

/// What becomes of a request's web search tool at the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Search {
    /// The provider has none.
    Unavailable,
    /// The provider's own is used, with the call limit that the cost bound assumes.
    Mapped { calls: Option<u32> },
}

impl Fit<'_> {
    /// Fits everything but the conversation. The body is not copied if it already fits.
    ///
    /// # Errors
    /// The model cannot be forced to call a tool, or cannot follow the response's schema.
    pub(crate) fn parameters(&mut self, body: &JsonBody) -> Result<JsonBody, Untranslatable> {
        let mut request = Json::of_node(body.root());
        let is_forced = forces_tool(&mut request);
        let stops_thinking = is_forced && self.may_stop_thinking(&mut request);
        self.check_forced_tool(is_forced && !stops_thinking)?;
        let limits =
            ["max_tokens", "max_completion_tokens"].map(|name| request.get(name)?.raw().parse().ok());
        let thinking = self.translated_thinking(&mut request, limits[0].max(limits[1]), is_forced);
        if stops_thinking {
            Mode::Off.write(&mut request);
        }
        self.sampling(&mut request, thinking.is_on(&self.rules), false);
        self.stop_sequences(&mut request, "stop");
        self.schemas(&mut request)?;
        Ok(request.edited().map_or_else(|| body.clone(), JsonBody::around_request))
    }

    /// Fits the conversation and the tools. Returns the tools whose calls must be restored.
    ///
    /// # Errors
    /// The request depends on a web search, a kind of media or a response format that the model lacks.
    pub(crate) fn conversation(
        &mut self,
        request: &mut ParsedRequest<'_>,
        key: &ReasoningKey,
        search: Search,
    ) -> Result<RenamedTools, Untranslatable> {
        self.web_search(request, search)?;
        self.check_media(request)?;
        self.format_beside_tools(request)?;
        let renamed = tool_names::rename(request, self.rules.get(|rules| rules.tool_name.as_ref()));
        self.restore_reasoning(&mut request.turns, key);
        self.repair_history(request);
        self.allow_foreign_calls(request);
        self.cache_marks(request);
        Ok(renamed)
    }

    fn check_media(&self, request: &mut ParsedRequest<'_>) -> Result<(), Untranslatable> {
        let Some(taken) = self.rules.get(|rules| rules.media.as_deref()) else { return Ok(()) };
        for part in request.turns.iter_mut().flat_map(Turn::parts) {
            let (kind, field) = match part {
                Part::Image { .. } => (MediaKind::Image, "messages.content.image_url"),
                Part::Audio(_) => (MediaKind::Audio, "messages.content.input_audio"),
                Part::File { source, .. } if source.as_text().is_none() => {
                    (MediaKind::File, "messages.content.file")
                }
                Part::Text(_) | Part::File { .. } | Part::CacheMark(_) => continue,
            };
            if !taken.contains(&kind) {
                return Err(Untranslatable::Unsupported { field });
            }
        }
        Ok(())
    }

    /// Maps the web search. One that is merely offered is dropped if the provider lacks it.
    fn web_search(&mut self, request: &mut ParsedRequest<'_>, search: Search) -> Result<(), Untranslatable> {
        let Some(mut tool) = request.web_search.take() else { return Ok(()) };
        // Gemini's search takes no domain lists.
        let loses_filter =
            self.api == ProviderApi::Gemini && tool.allowed_domains.or(tool.blocked_domains).is_some();
        // Agents that use these two APIs offer a search in every request. Other clients ask for one.
        let is_offered = request.tools.len() > usize::from(self.answer_tool.is_some())
            && matches!(self.client, ClientApi::Responses | ClientApi::Gemini);
        match search {
            _ if request.tool_choice == Some(ToolChoice::None) => {}
            Search::Mapped { calls } if !loses_filter => {
                self.ignore_if(
                    self.api == ProviderApi::Gemini && tool.user_location.is_some(),
                    "tools.user_location",
                );
                tool.max_uses = calls;
                request.web_search = Some(tool);
            }
            Search::Mapped { .. } | Search::Unavailable if !is_offered => {
                return Err(Untranslatable::Unsupported {
                    field: if self.is_chat_client() { "web_search_options" } else { "tools" },
                });
            }
            Search::Mapped { .. } | Search::Unavailable => self.ignore_if(true, "tools.web_search"),
        }
        Ok(())
    }
}
