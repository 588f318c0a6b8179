//! What clients speak: OpenAI's API, or that of another provider. Whoever speaks another one is heard and answered in it at the door; behind it
//! there is one dialect.
//!
//! Where the provider speaks as the client does, each gets the other's own words (`original`), and the translation is only read.

mod outline;
mod reader;

pub(crate) use reader::{Heard, Ignored, Reader};

use crate::openai::{ChatRequest, InvalidRequest, OutputLimitField, OwnWords, Rewrite};
use crate::responses::Kept;
use crate::sse::Splitter;
use crate::{Dialect, Untranslatable, anthropic, completions, gemini, original, responses};
use bytes::{Bytes, BytesMut};
use std::borrow::Cow;

/// An API that clients speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Surface {
    /// OpenAI's chat completions and embeddings.
    OpenAi,
    /// What else of OpenAI's APIs answers with events of its own: sound that is written down, pictures.
    OpenAiEvents,
    /// OpenAI's legacy completions.
    Completions,
    /// OpenAI's Responses API.
    Responses,
    /// Anthropic's Messages API.
    Anthropic,
    /// Google's Gemini API.
    Gemini,
}

/// What some APIs say in the address of a request, and others in its body.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Address {
    /// The model.
    pub model: String,
    /// Whether the answer is to come as it grows.
    pub is_stream: bool,
}

/// A request of a client that does not speak OpenAI's dialect, as it came.
#[derive(Clone, Debug)]
pub struct Foreign {
    surface: Surface,
    request: OwnWords,
    address: Address,
    kept: Kept,
    /// Fields that no provider has a word for but one that speaks as the client does.
    ignored: Vec<String>,
    /// Why only a provider of the client's own API can serve it, if the decoder did not know its shape.
    untranslatable: Option<Untranslatable>,
    /// Whether the provider that is asked has OpenAI's Responses API itself.
    has_responses: bool,
}

/// The body of a request for one provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wording {
    /// As it is to be sent, or to be translated.
    pub body: Bytes,
    /// Where it goes below the provider's base URL, if it is in the provider's own words, because its client speaks as the provider does.
    pub own_path: Option<Cow<'static, str>>,
    /// Fields that the provider has no word for.
    pub ignored: Vec<String>,
    /// Whether nobody here reads the answer.
    pub is_unread: bool,
    /// What follows the body, if it is in pieces because it is too long to be copied.
    pub rest: Vec<Bytes>,
    /// The model that the body names, if that is a form: some vendors want it in the path.
    pub form_model: Option<String>,
}

/// Whose words a client and its provider have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Words {
    /// OpenAI's, which everything here speaks.
    OpenAis,
    /// The provider's own, because its client speaks as it does. The client wants its answer in them, too.
    Providers,
    /// The same, and nobody between the two reads them.
    Unread,
}

impl Wording {
    /// In the words that everything here speaks.
    #[must_use]
    pub const fn ours(body: Bytes) -> Self {
        Self {
            body,
            own_path: None,
            ignored: Vec::new(),
            is_unread: false,
            rest: Vec::new(),
            form_model: None,
        }
    }

    /// In the provider's own words, for this path.
    #[must_use]
    pub const fn own(body: Bytes, path: Cow<'static, str>) -> Self {
        Self {
            body,
            own_path: Some(path),
            ignored: Vec::new(),
            is_unread: false,
            rest: Vec::new(),
            form_model: None,
        }
    }

    /// The same in pieces.
    #[must_use]
    pub fn in_pieces(pieces: Vec<Bytes>, path: Cow<'static, str>) -> Self {
        let mut pieces = pieces.into_iter();
        let first = pieces.next().unwrap_or_default();
        Self { rest: pieces.collect(), ..Self::own(first, path) }
    }

    /// The same of a request whose answer nobody here reads.
    #[must_use]
    pub fn unread(self) -> Self {
        Self { is_unread: true, ..self }
    }

    /// Whose words it has.
    #[must_use]
    pub const fn words(&self) -> Words {
        match (&self.own_path, self.is_unread) {
            (_, true) => Words::Unread,
            (Some(_), false) => Words::Providers,
            (None, false) => Words::OpenAis,
        }
    }
}

impl Surface {
    /// Where a provider of this dialect is asked to continue a conversation, if it speaks as these clients do.
    fn path_at(self, dialect: Dialect, address: &Address, model: &str) -> Option<Cow<'static, str>> {
        let method = if address.is_stream { "streamGenerateContent?alt=sse" } else { "generateContent" };
        match (self, dialect) {
            (Self::OpenAi, Dialect::OpenAi) => Some("chat/completions".into()),
            (Self::Anthropic, Dialect::Anthropic) => Some("messages".into()),
            (Self::Gemini, Dialect::Gemini) => Some(gemini::path_of(model, method).into()),
            (
                Self::OpenAi
                | Self::OpenAiEvents
                | Self::Completions
                | Self::Anthropic
                | Self::Gemini
                | Self::Responses,
                _,
            ) => None,
        }
    }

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
            let outline = outline::of(self, body).filter(|_| has_known_roles).ok_or(error)?;
            Ok((self.read(&outline, address, Reader::Gateway)?, Some(error)))
        })
    }

    fn read(self, body: &Bytes, address: &Address, reader: Reader) -> Result<Heard, Untranslatable> {
        match self {
            Self::OpenAi | Self::OpenAiEvents | Self::Completions => {
                Ok(Heard { body: body.clone(), ignored: Vec::new() })
            }
            Self::Responses => responses::heard(body, reader),
            Self::Anthropic => anthropic::heard(body, reader),
            Self::Gemini => gemini::heard(body, address, reader),
        }
    }

    /// A whole answer or refusal for the client, of which this is the one in OpenAI's dialect. An answer that cannot be read stays as it is.
    #[must_use]
    pub fn answer(self, status: u16, body: Bytes) -> Bytes {
        if let Some(original) = original::of_answer(&body) {
            return body.slice_ref(original);
        }
        match self {
            Self::OpenAi | Self::OpenAiEvents => body,
            Self::Completions => completions::told(&body).unwrap_or(body),
            Self::Responses if status >= 400 => body,
            Self::Responses => responses::told(&body).unwrap_or(body),
            Self::Anthropic if status < 400 => anthropic::told(&body).unwrap_or(body),
            Self::Anthropic => anthropic::told_refusal(&body, status),
            Self::Gemini if status < 400 => gemini::told(&body).unwrap_or(body),
            Self::Gemini => gemini::told_refusal(&body, status),
        }
    }
}

impl Foreign {
    /// The body as its client wrote it.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        self.request.body()
    }

    /// From now on it is for a provider that has OpenAI's Responses API itself, or for one that does not.
    pub const fn meet(&mut self, has_responses: bool) {
        self.has_responses = has_responses;
    }

    /// Whether that provider keeps the answer, or may be the only one that can read what it said before: thoughts are encrypted for the account
    /// that had them.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        self.surface == Surface::Responses && self.has_responses
    }

    fn path_at(&self, dialect: Dialect, model: &str) -> Option<Cow<'static, str>> {
        if self.surface == Surface::Responses && self.has_responses {
            return Some("responses".into());
        }
        self.surface.path_at(dialect, &self.address, model)
    }

    /// How many bytes a provider of this dialect gets, if it gets the client's own.
    #[must_use]
    pub fn own_bytes(&self, dialect: Dialect) -> Option<usize> {
        self.path_at(dialect, "").map(|_| self.request.body().len())
    }

    /// The request for a provider of this dialect, changed as `changes` say: in the client's own words if the provider speaks as the client does; else in OpenAI's,
    /// as `ours` has it for whoever is to translate it.
    ///
    /// # Errors
    /// It asks for something that OpenAI's dialect does not have.
    pub fn wording_for(
        &self,
        dialect: Dialect,
        ours: &ChatRequest,
        changes: &Rewrite<'_>,
        limit_field: OutputLimitField,
    ) -> Result<Wording, Untranslatable> {
        let model = changes.model.unwrap_or(ours.model());
        if let Some(path) = self.path_at(dialect, model) {
            let limit = changes.output_limit.map(|(_, limit)| limit);
            return Ok(ours.with_reserved_calls(Wording::own(self.request.rewritten(model, limit), path)));
        }
        if let Some(error) = self.untranslatable {
            return Err(error);
        }
        if let Some(field) = self.kept.field {
            return Err(Untranslatable::Unsupported { field });
        }
        if !dialect.is_openai() {
            return Ok(Wording { ignored: self.ignored.clone(), ..Wording::ours(ours.rewrite(changes)) });
        }
        let Heard { body, ignored } =
            self.surface.read(self.request.body(), &self.address, Reader::OpenAi(limit_field))?;
        let plain = ChatRequest::parse(&body)
            .map_err(|refused| Untranslatable::Unreadable { field: refused.param().unwrap_or_default() })?;
        Ok(Wording { ignored, ..Wording::ours(plain.rewrite(changes)) })
    }
}

impl Foreign {
    /// The question how many tokens the request has, for a provider that speaks as the client does and answers it; its name for the model is `model`.
    #[must_use]
    pub fn count_wording(&self, dialect: Dialect, model: &str) -> Option<Wording> {
        let path = match (self.surface, dialect) {
            (Surface::Anthropic, Dialect::Anthropic) => "messages/count_tokens".into(),
            (Surface::Gemini, Dialect::Gemini) => gemini::path_of(model, "countTokens").into(),
            (Surface::Responses, _) if self.has_responses => "responses/input_tokens".into(),
            (
                Surface::Anthropic
                | Surface::Gemini
                | Surface::OpenAi
                | Surface::OpenAiEvents
                | Surface::Completions
                | Surface::Responses,
                _,
            ) => return None,
        };
        Some(Wording::own(self.request.rewritten(model, None), path))
    }
}

/// Tells a client a stream in its own dialect.
#[derive(Debug)]
pub struct Teller {
    splitter: Splitter,
    held: BytesMut,
    voice: Voice,
}

#[derive(Debug)]
enum Voice {
    /// Who hears nothing but the provider's own words, and ends of ours.
    Own,
    Completions,
    Responses(Box<responses::Voice>),
    Anthropic(Box<anthropic::Voice>),
    Gemini(Box<gemini::Voice>),
    JsonArray(gemini::JsonArray),
}

impl Teller {
    /// One at the beginning of a stream; `None` for clients who hear it as it is.
    #[must_use]
    pub fn new(surface: Surface) -> Option<Self> {
        let voice = match surface {
            Surface::OpenAi => return None,
            Surface::OpenAiEvents => Voice::Own,
            Surface::Completions => Voice::Completions,
            Surface::Responses => Voice::Responses(Box::default()),
            Surface::Anthropic => Voice::Anthropic(Box::default()),
            Surface::Gemini => Voice::Gemini(Box::default()),
        };
        Some(Self { splitter: Splitter::default(), held: BytesMut::new(), voice })
    }

    /// Creates an encoder that frames a stream of server-sent events as one JSON array.
    #[must_use]
    pub fn json_array() -> Self {
        let voice = Voice::JsonArray(gemini::JsonArray::default());
        Self { splitter: Splitter::default(), held: BytesMut::new(), voice }
    }

    /// Takes the next piece of the stream in OpenAI's dialect, and gives what the client hears of it.
    pub fn feed(&mut self, piece: &[u8]) -> Bytes {
        let mut told = Vec::new();
        let mut rest = piece;
        while let Some(end) = self.splitter.find_end(rest) {
            self.held.extend_from_slice(&rest[..end]);
            let event = self.held.split();
            match &mut self.voice {
                Voice::Own => original::tell(&event, &mut told),
                Voice::Completions => completions::tell(&event, &mut told),
                Voice::Responses(voice) => voice.tell(&event, &mut told),
                Voice::Anthropic(voice) => voice.tell(&event, &mut told),
                Voice::Gemini(voice) => voice.tell(&event, &mut told),
                Voice::JsonArray(array) => array.push(&event, &mut told),
            }
            rest = &rest[end..];
        }
        self.held.extend_from_slice(rest);
        told.into()
    }

    /// Says that no more comes, and gives the event that ended with a CR: it has waited for an LF that might have belonged to it.
    pub fn close(&mut self) -> Bytes {
        if let Voice::JsonArray(array) = &mut self.voice {
            let mut last = Vec::new();
            array.close(&self.held, &mut last);
            return last.into();
        }
        if self.splitter.is_at_an_end() { self.feed(b"\n") } else { Bytes::new() }
    }
}
