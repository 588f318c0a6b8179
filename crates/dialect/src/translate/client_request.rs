//! Decodes a request of any client API into the internal format.

use super::native_request::Foreign;
use super::strip_conversation;
use crate::api::client_api::Surface;
use crate::chat::request::ChatRequest;
use crate::chat::request::native_body::OwnWords;
use crate::clients::decode_target::{Heard, Reader};
use crate::clients::responses::stored_state::Kept;
use crate::clients::url_params::Address;
use crate::clients::{anthropic, gemini, responses};
use crate::wire::request_error::{InvalidRequest, Untranslatable};
use bytes::Bytes;

impl Surface {
    /// Hears a request to continue a conversation, of which some may stand in its address. Gives it in OpenAI's dialect, and as it came if that is another.
    ///
    /// # Errors
    /// It is no such request.
    pub fn hear(
        self,
        body: &Bytes,
        address: &Address,
    ) -> Result<(ChatRequest, Option<Foreign>), InvalidRequest> {
        let request = match self {
            Self::OpenAi | Self::OpenAiEvents => return Ok((ChatRequest::parse(body)?, None)),
            Self::Completions => return Ok((ChatRequest::parse_completion(body)?, None)),
            Self::Responses | Self::Anthropic => OwnWords::parse(self, body)?,
            Self::Gemini => OwnWords::parse_geminis(body)?,
        };
        let (heard, untranslatable) = self.read_for_accounting(body, address).map_err(|refused| {
            InvalidRequest::WrongType { field: refused.field(), expected: "as this API has it" }
        })?;
        let kept = if self == Self::Responses { Kept::of(body) } else { Kept::default() };
        let mut ours = ChatRequest::parse_translation(&heard.body, self, body)?;
        ours.recalls(kept.is_recalled);
        let (address, ignored) = (address.clone(), heard.ignored);
        let foreign =
            Foreign { surface: self, request, address, kept, ignored, untranslatable, has_responses: false };
        Ok((ours, Some(foreign)))
    }

    /// Decodes a request into the internal format.
    ///
    /// If only its conversation or tools have a shape that the decoder does not know, the request is decoded
    /// without them and the error is returned beside it. A provider of the client's own API can still serve it.
    fn read_for_accounting(
        self,
        body: &Bytes,
        address: &Address,
    ) -> Result<(Heard, Option<Untranslatable>), Untranslatable> {
        self.read(body, address, Reader::Gateway).map(|heard| (heard, None)).or_else(|error| {
            // The Messages API has no item without a known role.
            let has_known_roles = error.field() != "messages.role";
            let outline = strip_conversation::of(self, body).filter(|_| has_known_roles).ok_or(error)?;
            Ok((self.read(&outline, address, Reader::Gateway)?, Some(error)))
        })
    }

    pub(super) fn read(
        self,
        body: &Bytes,
        address: &Address,
        reader: Reader,
    ) -> Result<Heard, Untranslatable> {
        match self {
            Self::OpenAi | Self::OpenAiEvents | Self::Completions => {
                Ok(Heard { body: body.clone(), ignored: Vec::new() })
            }
            Self::Responses => responses::request::heard(body, reader),
            Self::Anthropic => anthropic::request::heard(body, reader),
            Self::Gemini => gemini::request::heard(body, address, reader),
        }
    }
}
