//! Decodes a request of any client API into the internal format.

use super::native_request::NativeRequest;
use super::strip_conversation;
use crate::api::client_api::ClientApi;
use crate::chat::request::ChatRequest;
use crate::chat::request::native_body::NativeBody;
use crate::clients::decode_target::{DecodeTarget, DecodedRequest};
use crate::clients::responses::stored_state::StoredState;
use crate::clients::url_params::UrlParams;
use crate::clients::{anthropic, gemini, responses};
use crate::wire::request_error::{InvalidRequest, Untranslatable};
use bytes::Bytes;

impl ClientApi {
    /// Hears a request to continue a conversation, of which some may stand in its address. Gives it in OpenAI's dialect, and as it came if that is another.
    ///
    /// # Errors
    /// It is no such request.
    pub fn decode_request(
        self,
        body: &Bytes,
        address: &UrlParams,
    ) -> Result<(ChatRequest, Option<NativeRequest>), InvalidRequest> {
        let request = match self {
            Self::OpenAi | Self::OpenAiEvents => return Ok((ChatRequest::parse(body)?, None)),
            Self::Completions => return Ok((ChatRequest::parse_completion(body)?, None)),
            Self::Responses | Self::Anthropic => NativeBody::parse(self, body)?,
            Self::Gemini => NativeBody::parse_gemini(body)?,
        };
        let (heard, untranslatable) = self.read_for_accounting(body, address).map_err(|refused| {
            InvalidRequest::WrongType { field: refused.field(), expected: "as this API has it" }
        })?;
        let kept = if self == Self::Responses { StoredState::of(body) } else { StoredState::default() };
        let mut ours = ChatRequest::parse_translation(&heard.body, self, body)?;
        ours.set_uses_stored_context(kept.is_recalled);
        let (address, ignored) = (address.clone(), heard.ignored);
        let foreign = NativeRequest {
            surface: self,
            request,
            address,
            kept,
            ignored,
            untranslatable,
            has_responses: false,
        };
        Ok((ours, Some(foreign)))
    }

    /// Decodes a request into the internal format.
    ///
    /// If only its conversation or tools have a shape that the decoder does not know, the request is decoded
    /// without them and the error is returned beside it. A provider of the client's own API can still serve it.
    fn read_for_accounting(
        self,
        body: &Bytes,
        address: &UrlParams,
    ) -> Result<(DecodedRequest, Option<Untranslatable>), Untranslatable> {
        self.decode_for(body, address, DecodeTarget::Gateway).map(|heard| (heard, None)).or_else(|error| {
            // The Messages API has no item without a known role.
            let has_known_roles = error.field() != "messages.role";
            let outline = strip_conversation::strip(self, body).filter(|_| has_known_roles).ok_or(error)?;
            Ok((self.decode_for(&outline, address, DecodeTarget::Gateway)?, Some(error)))
        })
    }

    pub(super) fn decode_for(
        self,
        body: &Bytes,
        address: &UrlParams,
        reader: DecodeTarget,
    ) -> Result<DecodedRequest, Untranslatable> {
        match self {
            Self::OpenAi | Self::OpenAiEvents | Self::Completions => {
                Ok(DecodedRequest { body: body.clone(), ignored: Vec::new() })
            }
            Self::Responses => responses::request::decode(body, reader),
            Self::Anthropic => anthropic::request::decode(body, reader),
            Self::Gemini => gemini::request::decode(body, address, reader),
        }
    }
}
