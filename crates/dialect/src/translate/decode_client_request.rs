//! Decodes a request of any client API into the internal format.

use super::native_or_translated::NativeRequest;
use super::strip_undecodable_conversation;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::request::builder::RequestBuilder;
use crate::chat::request::native_body_rewrite::NativeBody;
use crate::chat::request::{ChatRequest, Source, scan_top_level_fields};
use crate::clients::gemini::interaction::Interaction;
use crate::clients::responses::detect_stored_state::StoredState;
use crate::clients::unsupported_fields::DecodedRequest;
use crate::clients::url_model_and_stream::UrlParams;
use crate::clients::{anthropic, gemini, responses};
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::{InvalidRequest, Untranslatable};
use bytes::Bytes;

type Decoder = for<'a> fn(Node<'a>, &'a UrlParams) -> Result<DecodedRequest<'a>, Untranslatable>;

static ANTHROPIC: Decoder = |root, _| anthropic::request::decode(root);

/// A request that its decoder has accepted.
#[derive(Debug)]
struct ClientRequest {
    body: JsonBody,
    url_params: UrlParams,
    decode: Decoder,
}

impl Source for ClientRequest {
    fn decode(&self) -> RequestBuilder<'_> {
        (self.decode)(self.body.root(), &self.url_params)
            .expect("decoding is pure, and has succeeded once")
            .builder
    }
}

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
        self.decode_json(&JsonBody::new(body.clone()), url_params)
    }

    /// Does the same for a body that is already indexed.
    ///
    /// If only its conversation or tools have a shape that the decoder does not know, the request is decoded
    /// without them. A provider of the client's own API can still serve it.
    ///
    /// # Errors
    /// The body is not a valid request of this API.
    pub fn decode_json(
        self,
        body: &JsonBody,
        url_params: &UrlParams,
    ) -> Result<(ChatRequest, Option<NativeRequest>), InvalidRequest> {
        let (request, decode): (_, Decoder) = match self {
            Self::OpenAi | Self::OpenAiEvents => return Ok((ChatRequest::parse_json(body)?, None)),
            Self::Completions => return Ok((ChatRequest::parse_completion(body.bytes())?, None)),
            Self::Responses => (NativeBody::parse(self, body)?, |root, _| responses::request::decode(root)),
            Self::Anthropic => (NativeBody::parse(self, body)?, ANTHROPIC),
            Self::Gemini => (NativeBody::parse_gemini(body)?, gemini::request::decode),
        };
        let invalid = |error: Untranslatable| InvalidRequest::WrongType {
            field: error.field(),
            expected: "as this API has it",
        };
        let stripped;
        let first_try = decode(body.root(), url_params);
        if first_try.is_err() && self != Self::Gemini {
            // Content of unknown types may pass, but only in the usual shape.
            scan_top_level_fields::read(body)?;
        }
        let (source, decoded, untranslatable) = match first_try {
            Ok(decoded) => (body, decoded, None),
            // The Messages API has no item without a known role.
            Err(error) if error.field() == "messages.role" => return Err(invalid(error)),
            Err(error) => {
                stripped = strip_undecodable_conversation::strip(self, body).ok_or_else(|| invalid(error))?;
                (&stripped, decode(stripped.root(), url_params).map_err(invalid)?, Some(error))
            }
        };
        let DecodedRequest { mut builder, losses, has_web_search } = decoded;
        // The decoder has not seen a conversation that was stripped.
        builder.n_text_messages.take_if(|_| untranslatable.is_some());
        let source = Box::new(ClientRequest { body: source.clone(), url_params: url_params.clone(), decode });
        let mut internal = ChatRequest::of_other_api((self, body), builder, source)?;
        let stored_state =
            if self == Self::Responses { StoredState::of(body.root()) } else { StoredState::default() };
        internal.set_uses_stored_context(stored_state.uses_stored_context);
        let native = NativeRequest {
            api: self,
            request,
            url_params: url_params.clone(),
            stored_state,
            losses,
            has_web_search,
            untranslatable,
            has_responses: false,
            interaction: None,
        };
        Ok((internal, Some(native)))
    }
}

/// Returns what decoding would give for a body that differs from this request's only in texts within its messages.
///
/// It does not read the messages again, and returns `None` if that is necessary.
pub(crate) fn decode_reworded(
    (request, native): (&ChatRequest, &NativeRequest),
    body: &JsonBody,
) -> Option<(ChatRequest, NativeRequest)> {
    let (api, url_params) = (native.api, &native.url_params);
    if api != ClientApi::Anthropic {
        return None;
    }
    let source = ClientRequest { body: body.clone(), url_params: url_params.clone(), decode: ANTHROPIC };
    let request = request.reworded(body, Box::new(source))?;
    let native =
        NativeRequest { request: NativeBody::parse(api, body).ok()?, has_responses: false, ..native.clone() };
    Some((request, native))
}

/// Decodes a request of Google's Interactions API through its view.
///
/// # Errors
/// The body is not a valid interaction, or not one that the gateway serves.
pub fn decode_interaction(body: &JsonBody) -> Result<(ChatRequest, Option<NativeRequest>), InvalidRequest> {
    scan_top_level_fields::check_object(body)?;
    let interaction = Interaction::parse(body)?;
    let (request, mut native) = ClientApi::Gemini.decode_json(&interaction.view, &interaction.url_params)?;
    if let Some(native) = &mut native {
        native.set_interaction(interaction.into());
    }
    Ok((request, native))
}
