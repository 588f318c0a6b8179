//! Parses and bounds JSON requests for embeddings, moderation, rerank, images and speech.

use super::billable_units::{Workload, is_svg};
use crate::api_and_operation_enums::operation::Operation;
use crate::chat::request::prompt_token_bound::{ModelBounds, normalisation_growth};
use crate::chat::request::routing_preferences::{self, RoutingPreferences};
use crate::chat::request::scan_top_level_fields;
use crate::chat::request::tokenized_bound::{BodyCounter, TokenCounter};
use crate::chat::request::unbounded_cost_reason::Unbounded;
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::InvalidRequest;
use crate::wire::typed_fields::{StringField, non_null, optional_bool, optional_count, required_string};
use crate::wire::{json_scan, splice};
use bytes::Bytes;
use quorate_domain::Tokens;
use quorate_raw_json::RawValue;

/// The error for a stream of several images, which would look complete if it failed after the first. OpenAI
/// rejects such requests too.
pub(super) const MULTIPLE_IMAGES_IN_STREAM: InvalidRequest =
    InvalidRequest::WrongType { field: "n", expected: "1 when streaming" };

/// A non-chat JSON request: its original body and the fields that affect routing and cost.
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

/// The kind of input, as far as it affects cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Input {
    /// Text or tokens.
    Text,
    /// Objects, which may be images, audio or video, beside any text.
    Objects {
        count: u64,
        /// The total size of the objects.
        bytes: u64,
    },
    /// Input of an operation that is billed by images, seconds or searches.
    NotByTokens,
}

impl NonChatRequest {
    /// Parses a request body. The body is shared, not copied.
    ///
    /// # Errors
    /// The body is not a JSON object, or a required field is missing, duplicated or of the wrong type.
    /// `stream` is rejected except for a single image, because the end of such a stream could not be
    /// detected.
    pub fn parse(operation: Operation, body: &Bytes) -> Result<Self, InvalidRequest> {
        let json = JsonBody::new(body.clone());
        let (text, fields) = scan_top_level_fields::read(&json)?;
        if let Some((rest, preferences)) = routing_preferences::extract(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse(operation, &rest)? });
        }
        let stream_flag = optional_bool(fields.stream, "stream")?;
        if stream_flag && operation != Operation::Images {
            return Err(InvalidRequest::WrongType { field: "stream", expected: "false for this endpoint" });
        }
        if stream_flag && optional_count(fields.n, "n")?.is_some_and(|n| n > 1) {
            return Err(MULTIPLE_IMAGES_IN_STREAM);
        }
        let input = match operation {
            Operation::Embeddings | Operation::Moderations => {
                input(fields.input.ok_or(InvalidRequest::Missing { field: "input" })?)?
            }
            Operation::Rerank | Operation::Images | Operation::Speech => Input::NotByTokens,
            // These are parsed as `ChatRequest` or `FormRequest` instead.
            Operation::Chat
            | Operation::Completions
            | Operation::Transcriptions
            | Operation::Translations
            | Operation::ImageEdits
            | Operation::ImageVariations => Input::NotByTokens,
        };
        // Speech is returned as raw audio by default. No other operation has this field.
        let is_sse = non_null(fields.stream_format)
            .and_then(json_scan::string_value)
            .is_some_and(|form| form == "sse");
        let stream = stream_flag || (operation == Operation::Speech && is_sse);
        let (model, end_user) =
            (required_string(fields.model, "model", text)?, scan_top_level_fields::end_user(&fields, text)?);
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

    /// Returns whether the client requested a stream.
    #[must_use]
    pub const fn stream(&self) -> bool {
        self.stream
    }

    /// Checks whether it asks for an SVG image, which OpenAI has a second model write.
    #[must_use]
    pub fn wants_svg(&self) -> bool {
        self.operation == Operation::Images
            && Node::of(&self.body).text_at("output_format").is_some_and(|format| is_svg(&format))
    }

    /// Returns its size, in the units that providers bill.
    #[must_use]
    pub const fn workload(&self) -> Workload {
        self.workload
    }

    /// Returns the requested operation.
    #[must_use]
    pub const fn operation(&self) -> Operation {
        self.operation
    }

    /// Returns the original body, without the routing preferences.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        &self.body
    }

    /// Returns the client's routing preferences.
    #[must_use]
    pub fn preferences(&self) -> Option<&RoutingPreferences> {
        self.preferences.as_deref()
    }

    /// Returns the model that the client requested.
    #[must_use]
    pub fn model(&self) -> &str {
        self.model.read(&self.body)
    }

    /// Returns the end user, if the request names one.
    #[must_use]
    pub fn end_user(&self) -> Option<&str> {
        self.end_user.as_ref().map(|text| text.read(&self.body))
    }

    /// Returns the number of inputs. A list of tokens is one input.
    pub(crate) fn n_inputs(&self) -> u32 {
        let inputs = Node::of(&self.body).all("input").flat_map(Node::items);
        inputs.filter(|input| input.count().is_none()).count().try_into().unwrap_or(u32::MAX)
    }

    /// Replaces the model name. The body is not copied if the name is unchanged.
    #[must_use]
    pub fn with_model(&self, model: &str) -> Bytes {
        splice::apply_edits(&self.body, self.model.edit_to(model, &self.body).into_iter().collect())
    }
}

fn input(input: &RawValue) -> Result<Input, InvalidRequest> {
    let wrong_type = InvalidRequest::WrongType { field: "input", expected: "a string or a list" };
    match input.get().as_bytes().first() {
        Some(b'"') => Ok(Input::Text),
        Some(b'[') if memchr::memchr(b'{', input.get().as_bytes()).is_none() => Ok(Input::Text),
        Some(b'[') => {
            let inputs: Vec<&RawValue> = serde_json::from_str(input.get()).map_err(|_| wrong_type)?;
            let objects = inputs.iter().map(|input| input.get()).filter(|input| input.starts_with('{'));
            let (count, bytes) =
                objects.fold((0, 0), |(count, bytes), one| (count + 1, bytes + one.len() as u64));
            Ok(if count == 0 { Input::Text } else { Input::Objects { count, bytes } })
        }
        Some(_) | None => Err(wrong_type),
    }
}

impl NonChatRequest {
    /// Returns the most tokens that the provider can bill. These requests have no output tokens.
    ///
    /// Some tokenizers add a start and an end token to each input. The three bytes of its quotes and comma
    /// cover them.
    ///
    /// # Errors
    /// An input is an object and the context window is unknown, or the operation is not billed by tokens.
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

    /// Returns the most tokens of the inputs that are objects. Each may fill the context window, with any
    /// medium.
    #[must_use]
    pub const fn objects_bound(&self, model: &ModelBounds) -> Tokens {
        match self.input {
            Input::Objects { count, .. } => model.context.saturating_mul(count),
            Input::Text | Input::NotByTokens => Tokens::ZERO,
        }
    }
}

impl NonChatRequest {
    /// Returns the prompt bound with text inputs counted by a tokenizer. It never exceeds the bound by bytes.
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
    fn safety_identifier_takes_precedence_over_user() {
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
    fn operations_not_billed_by_tokens_have_no_token_bound() {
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
    fn only_a_single_image_can_be_streamed() {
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
