//! Decodes a request of any client API into the internal format.

use super::native_or_translated::NativeRequest;
use super::strip_undecodable_conversation;
use crate::api::client_api::ClientApi;
use crate::chat::request::ChatRequest;
use crate::chat::request::native_body_rewrite::NativeBody;
use crate::clients::responses::detect_stored_state::StoredState;
use crate::clients::unsupported_fields::{DecodedRequest, Losses};
use crate::clients::url_model_and_stream::UrlParams;
use crate::clients::{anthropic, gemini, responses};
use crate::wire::request_error::{InvalidRequest, Untranslatable};
use bytes::Bytes;

impl ClientApi {
    /// Decodes a chat request, parts of which may be in its URL. Returns it in the internal format, together
    /// with the native request if the client uses another API.
    ///
    /// # Errors
    /// The body is not a valid request of this API.
    pub fn decode_request(
        self,
        body: &Bytes,
        url_params: &UrlParams,
    ) -> Result<(ChatRequest, Option<NativeRequest>), InvalidRequest> {
        let request = match self {
            Self::OpenAi | Self::OpenAiEvents => return Ok((ChatRequest::parse(body)?, None)),
            Self::Completions => return Ok((ChatRequest::parse_completion(body)?, None)),
            Self::Responses | Self::Anthropic => NativeBody::parse(self, body)?,
            Self::Gemini => NativeBody::parse_gemini(body)?,
        };
        let (decoded, untranslatable) = self.decode_for_accounting(body, url_params).map_err(|error| {
            InvalidRequest::WrongType { field: error.field(), expected: "as this API has it" }
        })?;
        let stored_state =
            if self == Self::Responses { StoredState::of(body) } else { StoredState::default() };
        let mut internal = ChatRequest::parse_translation(&decoded.body, self, body)?;
        internal.set_uses_stored_context(stored_state.uses_stored_context);
        let native = NativeRequest {
            api: self,
            request,
            url_params: url_params.clone(),
            stored_state,
            losses: decoded.losses,
            has_web_search: decoded.has_web_search,
            untranslatable,
            has_responses: false,
        };
        Ok((internal, Some(native)))
    }

    /// Decodes a request into the internal format.
    ///
    /// If only its conversation or tools have a shape that the decoder does not know, the request is decoded
    /// without them and the error is returned beside it. A provider of the client's own API can still serve
    /// it.
    fn decode_for_accounting(
        self,
        body: &Bytes,
        url_params: &UrlParams,
    ) -> Result<(DecodedRequest, Option<Untranslatable>), Untranslatable> {
        self.decode_chat(body, url_params).map(|decoded| (decoded, None)).or_else(|error| {
            // The Messages API has no item without a known role.
            let has_known_roles = error.field() != "messages.role";
            let stripped =
                strip_undecodable_conversation::strip(self, body).filter(|_| has_known_roles).ok_or(error)?;
            Ok((self.decode_chat(&stripped, url_params)?, Some(error)))
        })
    }

    fn decode_chat(self, body: &Bytes, url_params: &UrlParams) -> Result<DecodedRequest, Untranslatable> {
        match self {
            Self::OpenAi | Self::OpenAiEvents | Self::Completions => {
                Ok(DecodedRequest { body: body.clone(), losses: Losses::default(), has_web_search: false })
            }
            Self::Responses => responses::request::decode(body),
            Self::Anthropic => anthropic::request::decode(body),
            Self::Gemini => gemini::request::decode(body, url_params),
        }
    }
}
