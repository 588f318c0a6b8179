//! Parses and bounds JSON requests for embeddings, moderation, rerank, images and speech.

use super::workload::Workload;
use crate::api::operation::Operation;
use crate::chat::request::prompt_bound::{ModelBounds, normalisation_growth};
use crate::chat::request::routing_preferences::{self, RoutingPreferences};
use crate::chat::request::tokenized_bound::{BodyCounter, TokenCounter};
use crate::chat::request::top_level_fields;
use crate::chat::request::unbounded::Unbounded;
use crate::wire::request_error::InvalidRequest;
use crate::wire::typed_fields::{
    StringField, body_as_str, non_null, optional_bool, optional_count, required_string,
};
use crate::wire::{json, splice};
use bytes::Bytes;
use quorate_domain::Tokens;
use serde_json::value::RawValue;

/// A stream that broke after its first picture would pass for a whole one. OpenAI refuses it, too.
pub(super) const MULTIPLE_IMAGES_IN_STREAM: InvalidRequest =
    InvalidRequest::WrongType { field: "n", expected: "1 in a stream" };

/// A request for anything but an answer in words: its body as it came, and what decides route and cost.
#[derive(Clone, Debug)]
pub struct NonChatRequest {
    operation: Operation,
    body: Bytes,
    model: StringField,
    end_user: Option<StringField>,
    pub(super) input: Input,
    workload: Workload,
    stream: bool,
    preferences: Option<Box<RoutingPreferences>>,
}

/// What a request gives to work on, as far as its cost goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Input {
    /// Text or tokens.
    Text,
    /// Objects, which may be images, audio or video, beside any text.
    Objects {
        count: u64,
        /// The bytes of all objects together.
        bytes: u64,
    },
    /// Whatever it is: pictures are billed, or seconds, or searches.
    NotByTokens,
}

impl NonChatRequest {
    /// Reads a request body. The body is kept, not copied.
    ///
    /// # Errors
    /// When the body is no JSON object, or `model` or what is needed beside it is missing, doubled or ill-typed; when it wants a stream, whose end nobody
    /// could tell.
    pub fn parse(operation: Operation, body: &Bytes) -> Result<Self, InvalidRequest> {
        let text = body_as_str(body)?;
        let fields = top_level_fields::read(text)?;
        if let Some((rest, preferences)) = routing_preferences::extract(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse(operation, &rest)? });
        }
        let says_stream = optional_bool(fields.stream, "stream")?;
        if says_stream && operation != Operation::Images {
            return Err(InvalidRequest::WrongType { field: "stream", expected: "false here" });
        }
        if says_stream && optional_count(fields.n, "n")?.is_some_and(|n| n > 1) {
            return Err(MULTIPLE_IMAGES_IN_STREAM);
        }
        let input = match operation {
            Operation::Embeddings | Operation::Moderations => {
                input(fields.input.ok_or(InvalidRequest::Missing { field: "input" })?)?
            }
            Operation::Rerank | Operation::Images | Operation::Speech => Input::NotByTokens,
            // Those are read as conversations are, or as forms.
            Operation::Chat
            | Operation::Completions
            | Operation::Transcriptions
            | Operation::Translations
            | Operation::ImageEdits
            | Operation::ImageVariations => Input::NotByTokens,
        };
        // Speech by itself comes as bytes. Nobody else has this field.
        let is_of_events =
            non_null(fields.stream_format).and_then(json::string_value).is_some_and(|form| form == "sse");
        let stream = says_stream || (operation == Operation::Speech && is_of_events);
        let (model, end_user) =
            (required_string(fields.model, "model", text)?, top_level_fields::end_user(&fields, text)?);
        let workload = Workload::of_json(operation, text)?;
        Ok(Self {
            operation,
            model,
            end_user,
            input,
            workload,
            stream,
            preferences: None,
            body: body.clone(),
        })
    }

    /// Whether the client wants events as they come.
    #[must_use]
    pub const fn stream(&self) -> bool {
        self.stream
    }

    /// Returns its size, in the units that providers bill.
    #[must_use]
    pub const fn workload(&self) -> Workload {
        self.workload
    }

    /// What is asked.
    #[must_use]
    pub const fn operation(&self) -> Operation {
        self.operation
    }

    /// The body as it came, without its preferences.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        &self.body
    }

    /// Where the client wants it to be sent.
    #[must_use]
    pub fn preferences(&self) -> Option<&RoutingPreferences> {
        self.preferences.as_deref()
    }

    /// The model the client named.
    #[must_use]
    pub fn model(&self) -> &str {
        self.model.read(&self.body)
    }

    /// Whom it is for in the end, if it says so.
    #[must_use]
    pub fn end_user(&self) -> Option<&str> {
        self.end_user.as_ref().map(|text| text.read(&self.body))
    }

    /// The body with another model name; the same bytes where the name is the same.
    #[must_use]
    pub fn with_model(&self, model: &str) -> Bytes {
        splice::apply_edits(&self.body, self.model.edit_to(model, &self.body).into_iter().collect())
    }
}

fn input(input: &RawValue) -> Result<Input, InvalidRequest> {
    let refused = InvalidRequest::WrongType { field: "input", expected: "a string or a list" };
    match input.get().as_bytes().first() {
        Some(b'"') => Ok(Input::Text),
        Some(b'[') if memchr::memchr(b'{', input.get().as_bytes()).is_none() => Ok(Input::Text),
        Some(b'[') => {
            let inputs: Vec<&RawValue> = serde_json::from_str(input.get()).map_err(|_| refused)?;
            let objects = inputs.iter().map(|input| input.get()).filter(|input| input.starts_with('{'));
            let (count, bytes) =
                objects.fold((0, 0), |(count, bytes), one| (count + 1, bytes + one.len() as u64));
            Ok(if count == 0 { Input::Text } else { Input::Objects { count, bytes } })
        }
        Some(_) | None => Err(refused),
    }
}

impl NonChatRequest {
    /// The most tokens the provider can bill. There is no output.
    ///
    /// Tokenizers that mark the beginning and the end of each input add two tokens to it; the quotes and the comma
    /// around it are three bytes.
    ///
    /// # Errors
    /// An input is an object and the context window is not known, or something else than tokens is billed.
    pub fn prompt_bound(&self, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        let object_bytes = match self.input {
            Input::Text => 0,
            Input::Objects { .. } if model.context == Tokens::ZERO => return Err(Unbounded::UnknownPart),
            Input::Objects { bytes, .. } => bytes,
            Input::NotByTokens => return Err(Unbounded::NotByTokens),
        };
        let text = self.body().len() as u64 - object_bytes + normalisation_growth(self.body());
        Ok(Tokens::new(text).saturating_add(self.objects_bound(model)).saturating_add(model.overhead.request))
    }

    /// Returns the most tokens of the inputs that are objects. Each may fill the context window, with any medium.
    #[must_use]
    pub const fn objects_bound(&self, model: &ModelBounds) -> Tokens {
        match self.input {
            Input::Objects { count, .. } => model.context.saturating_mul(count),
            Input::Text | Input::NotByTokens => Tokens::ZERO,
        }
    }
}

impl NonChatRequest {
    /// The most tokens the provider can bill, the inputs that are texts counted; never more than by bytes.
    ///
    /// # Errors
    /// As [`NonChatRequest::prompt_bound`].
    pub fn tokenized_prompt_bound(
        &self,
        model: &ModelBounds,
        count: TokenCounter<'_>,
    ) -> Result<Tokens, Unbounded> {
        let by_bytes = self.prompt_bound(model)?;
        if self.objects_bound(model) != Tokens::ZERO {
            return Ok(by_bytes);
        }
        let counter = BodyCounter { body: self.body(), media: &[], count };
        let tokens = counter.request(|name, value| match name {
            "input" => value.items().map(|input| counter.embedding_input(input)).sum(),
            _ => counter.field(name, value),
        });
        Ok(tokens.saturating_add(model.overhead.request).min(by_bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(body: &'static str) -> Result<NonChatRequest, InvalidRequest> {
        NonChatRequest::parse(Operation::Embeddings, &Bytes::from_static(body.as_bytes()))
    }

    #[test]
    fn texts_and_tokens_are_bounded_by_their_bytes() {
        for body in [
            r#"{"model":"e","input":"hello"}"#,
            r#"{"model":"e","input":["hello {", "you"]}"#,
            r#"{"input":[[1,2],[3]],"model":"e"}"#,
        ] {
            let bound = parse(body).unwrap().prompt_bound(&ModelBounds::default()).unwrap();
            assert_eq!(bound.get(), body.len() as u64 + 32);
        }
    }

    #[test]
    fn each_object_is_bounded_by_the_context_window_if_that_is_known() {
        let request = parse(r#"{"model":"e","input":["a",{"image":"b"}]}"#).unwrap();
        assert_eq!(request.prompt_bound(&ModelBounds::default()), Err(Unbounded::UnknownPart));
        let model = ModelBounds { context: Tokens::new(8_000), ..ModelBounds::default() };
        let text = r#"{"model":"e","input":["a",]}"#.len() as u64;
        assert_eq!(request.prompt_bound(&model).unwrap().get(), 8_000 + text + 32);
    }

    #[test]
    fn an_input_is_needed_and_must_be_text_or_a_list() {
        assert_eq!(parse(r#"{"model":"e"}"#).unwrap_err(), InvalidRequest::Missing { field: "input" });
        assert!(matches!(
            parse(r#"{"model":"e","input":3}"#).unwrap_err(),
            InvalidRequest::WrongType { field: "input", .. }
        ));
    }

    #[test]
    fn the_end_user_is_whom_the_newer_field_names() {
        let of = |fields: &str| {
            let body = Bytes::from(format!(r#"{{"model":"e","input":"x",{fields}}}"#));
            NonChatRequest::parse(Operation::Embeddings, &body)
                .map(|request| request.end_user().map(str::to_owned))
        };
        assert_eq!(of(r#""user":"old","safety_identifier":"n\u0065w""#).unwrap().as_deref(), Some("new"));
        assert_eq!(of(r#""user":"old","safety_identifier":"""#).unwrap().as_deref(), Some("old"));
        assert_eq!(of(r#""user":"","safety_identifier":null"#).unwrap(), None);
        assert!(matches!(of(r#""user":7"#), Err(InvalidRequest::WrongType { field: "user", .. })));
        assert_eq!(of(r#""user":"a","user":"b""#), Err(InvalidRequest::Duplicate { field: "user" }));
    }

    #[test]
    fn only_the_model_changes() {
        let request = parse(r#"{"model" : "e","input":"x","dimensions":3e1}"#).unwrap();
        assert_eq!(request.with_model("big"), r#"{"model" : "big","input":"x","dimensions":3e1}"#);
        assert_eq!(request.with_model("e").as_ptr(), request.body().as_ptr());
    }

    #[test]
    fn what_is_not_billed_by_tokens_has_no_bound() {
        for (operation, body) in [
            (Operation::Images, r#"{"model":"p","prompt":"a cat"}"#),
            (Operation::Speech, r#"{"model":"p","input":"Hi","voice":"v"}"#),
            (Operation::Rerank, r#"{"model":"p","query":"q","documents":["a"]}"#),
        ] {
            let request = NonChatRequest::parse(operation, &Bytes::from_static(body.as_bytes())).unwrap();
            assert_eq!(request.prompt_bound(&ModelBounds::default()), Err(Unbounded::NotByTokens));
        }
    }

    #[test]
    fn a_stream_is_of_one_picture() {
        let several = Bytes::from_static(br#"{"model":"p","prompt":"a cat","stream":true,"n":2}"#);
        assert_eq!(
            NonChatRequest::parse(Operation::Images, &several).unwrap_err(),
            MULTIPLE_IMAGES_IN_STREAM
        );
        let stream = Bytes::from_static(br#"{"model":"p","prompt":"a cat","stream":true}"#);
        assert!(NonChatRequest::parse(Operation::Images, &stream).unwrap().stream());
        assert!(NonChatRequest::parse(Operation::Rerank, &stream).is_err());
    }
}
