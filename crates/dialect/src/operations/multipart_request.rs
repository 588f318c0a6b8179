//! Parses and bounds multipart requests: transcriptions, translations, image edits and image variations.
//!
//! The body may be large, so only the model name and a transcript's format are replaced, and nothing is copied.

use super::billable_units::{Workload, is_svg};
use super::non_chat_request::MULTIPLE_IMAGES_IN_STREAM;
use super::transcript_format::{RenderedTranscript, TranscriptFormat, TranscriptModel};
use crate::api_and_operation_enums::operation::Operation;
use crate::chat::request::prompt_token_bound::ModelBounds;
use crate::chat::request::unbounded_cost_reason::Unbounded;
use crate::wire::multipart::{Form, text_at};
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::replace_ranges;
use bytes::Bytes;
use quorate_domain::Tokens;
use std::ops::Range;

/// A multipart request: its original body and the fields that affect routing and cost.
#[derive(Clone, Debug)]
pub struct FormRequest {
    operation: Operation,
    body: Bytes,
    model: Range<usize>,
    end_user: Option<Range<usize>>,
    stream: bool,
    n_files: u64,
    files_bytes: u64,
    workload: Workload,
    wants_svg: bool,
    /// `None` if the response is not a buffered transcript in a known format, or must keep that format.
    transcript: Option<Transcript>,
}

/// The format in which the client wants its transcript, and the one that the provider is asked for.
#[derive(Clone, Debug)]
struct Transcript {
    wanted: TranscriptFormat,
    /// The value of `response_format`, if the form has that field.
    field: Option<Range<usize>>,
    /// `None` if the provider is asked for the client's own format.
    substitute: Option<&'static str>,
    /// Whether the response must be converted for the client.
    is_rendered: bool,
}

impl Transcript {
    fn of(form: &Form) -> Result<Option<Self>, InvalidRequest> {
        let field = form.text_span("response_format")?;
        let name = field.clone().map_or("", |span| text_at(form.body(), span));
        Ok(TranscriptFormat::named(name).map(|wanted| Self {
            wanted,
            field,
            substitute: None,
            is_rendered: false,
        }))
    }
}

impl FormRequest {
    /// Parses a request body with the given `content-type`.
    ///
    /// # Errors
    /// The body is not a form, or a field that affects routing or cost is missing, duplicated or invalid.
    /// A form that names a stored file or edit is invalid too.
    pub fn parse(operation: Operation, content_type: &str, body: &Bytes) -> Result<Self, InvalidRequest> {
        let form = Form::parse(content_type, body)?;
        // Ids in a form are not unsealed. A nested one has a name such as `mask[file_id]`.
        if form.names().any(|name| memchr::memmem::find(name, b"file_id").is_some()) {
            let expected = "left out of a form: send the file itself";
            return Err(InvalidRequest::WrongType { field: "file_id", expected });
        }
        // OpenAI would continue the stored edit of any client.
        if form.names().any(|name| name.starts_with(b"previous_request_id")) {
            let expected = "left out: send the image that the last edit made";
            return Err(InvalidRequest::WrongType { field: "previous_request_id", expected });
        }
        let model = form.text_span("model")?.filter(|model| !model.is_empty());
        let stream = match form.text("stream")?.map(str::to_ascii_lowercase).as_deref() {
            None | Some("" | "false" | "0") => false,
            Some("true" | "1") => true,
            Some(_) => return Err(InvalidRequest::WrongType { field: "stream", expected: "true or false" }),
        };
        if stream && !matches!(form.text("n")?, None | Some("" | "1")) {
            return Err(MULTIPLE_IMAGES_IN_STREAM);
        }
        let end_users = [form.text_span("safety_identifier")?, form.text_span("user")?];
        let is_transcript = matches!(operation, Operation::Transcriptions | Operation::Translations);
        Ok(Self {
            operation,
            transcript: if is_transcript && !stream { Transcript::of(&form)? } else { None },
            model: model.ok_or(InvalidRequest::Missing { field: "model" })?,
            end_user: end_users.into_iter().flatten().find(|span| !span.is_empty()),
            stream,
            n_files: form.files().count() as u64,
            files_bytes: form.files().map(|file| file.content.len() as u64).sum(),
            wants_svg: form.text("output_format").is_ok_and(|format| format.is_some_and(is_svg)),
            workload: Workload::of_form(operation, &form, body.len() as u64)?,
            body: body.clone(),
        })
    }

    /// Checks whether it asks for an SVG image, which OpenAI has a second model write.
    #[must_use]
    pub const fn wants_svg(&self) -> bool {
        self.wants_svg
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

    /// Returns the original body.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        &self.body
    }

    /// Returns the model that the client requested.
    #[must_use]
    pub fn model(&self) -> &str {
        text_at(&self.body, self.model.clone())
    }

    /// Returns the end user, if the request names one.
    #[must_use]
    pub fn end_user(&self) -> Option<&str> {
        self.end_user.clone().map(|span| text_at(&self.body, span))
    }

    /// Returns whether the client requested a stream.
    #[must_use]
    pub const fn stream(&self) -> bool {
        self.stream
    }

    /// Chooses the format in which the next attempt asks for a transcript, so that its response has usage.
    pub fn set_transcript_model(&mut self, model: &TranscriptModel<'_>) {
        if let Some(transcript) = &mut self.transcript {
            transcript.substitute = transcript.wanted.substitute(self.operation, model);
            transcript.is_rendered = transcript.substitute.is_some()
                && (transcript.wanted != TranscriptFormat::Json || model.has_bare_json());
        }
    }

    /// Makes all later attempts ask for the client's own format. Returns whether the last one asked for another.
    pub fn keep_transcript_format(&mut self) -> bool {
        self.transcript.take_if(|transcript| transcript.substitute.is_some()).is_some()
    }

    /// Converts a provider's transcript to the client's format. Returns `None` if it needs no conversion, or is
    /// not a transcript in JSON.
    #[must_use]
    pub fn render_transcript(&self, body: &[u8]) -> Option<RenderedTranscript> {
        self.transcript.as_ref().filter(|transcript| transcript.is_rendered)?.wanted.render(body)
    }

    /// Replaces the model name, and the format that [`Self::set_transcript_model`] chose. Returns chunks that
    /// share all other bytes with the original body.
    #[must_use]
    pub fn with_model(&self, model: &str) -> Vec<Bytes> {
        let mut edits: Vec<_> = self.format_edit().into_iter().collect();
        if model != self.model() {
            edits.push((self.model.clone(), Bytes::copy_from_slice(model.as_bytes())));
        }
        edits.sort_by_key(|(span, _)| span.start);
        replace_ranges(&self.body, edits)
    }

    /// Returns the edit that sets `response_format`. A missing field is added after the model.
    fn format_edit(&self) -> Option<(Range<usize>, Bytes)> {
        let transcript = self.transcript.as_ref()?;
        let format = transcript.substitute?.as_bytes();
        if let Some(field) = &transcript.field {
            return Some((field.clone(), Bytes::from_static(format)));
        }
        let delimiter = self.body.split(|byte| *byte == b'\r').next()?;
        let header = b"\r\nContent-Disposition: form-data; name=\"response_format\"\r\n\r\n";
        let part: [&[u8]; 4] = [b"\r\n", delimiter, header, format];
        Some((self.model.end..self.model.end, part.concat().into()))
    }

    /// Returns the most input tokens that the provider can bill. Each audio file counts as the model's audio
    /// bound. For a model that bills by duration, a second counts as one token.
    ///
    /// # Errors
    /// The model has no audio bound, or the operation is not billed by tokens.
    pub fn prompt_bound(&self, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        let text_bytes = (self.body.len() as u64).saturating_sub(self.files_bytes);
        let audio_tokens = match self.operation {
            Operation::Transcriptions | Operation::Translations => {
                model.media.audio.ok_or(Unbounded::Audio)?
            }
            Operation::ImageEdits
            | Operation::ImageVariations
            | Operation::Chat
            | Operation::Completions
            | Operation::Embeddings
            | Operation::Moderations
            | Operation::Rerank
            | Operation::Images
            | Operation::Speech => return Err(Unbounded::NotByTokens),
        };
        let audio_tokens = audio_tokens.saturating_mul(self.n_files);
        Ok(Tokens::new(text_bytes).saturating_add(model.overhead.request).saturating_add(audio_tokens))
    }

    /// Returns the most prompt tokens that may be billed as audio, or zero if the model has no audio bound.
    #[must_use]
    pub fn audio_bound(&self, model: &ModelBounds) -> Tokens {
        model.media.audio.unwrap_or_default().saturating_mul(self.n_files)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat::request::prompt_token_bound::MediaBounds;

    fn parse(operation: Operation, fields: &[(&str, &str)]) -> Result<FormRequest, InvalidRequest> {
        let part = |(name, text): &(&str, &str)| {
            format!("--x\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{text}\r\n")
        };
        let file =
            "--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.mp3\"\r\n\r\n123456789\r\n";
        let body = format!("{}{file}--x--\r\n", fields.iter().map(part).collect::<String>());
        FormRequest::parse(operation, "multipart/form-data; boundary=x", &Bytes::from(body))
    }

    #[test]
    fn only_the_model_changes_and_nothing_is_copied() {
        let request = parse(Operation::Transcriptions, &[("prompt", "a"), ("model", "m")]).unwrap();
        let chunks = request.with_model("whisper-1");
        let joined = String::from_utf8(chunks.concat()).unwrap();
        assert_eq!(
            joined,
            std::str::from_utf8(request.body()).unwrap().replace("\r\nm\r\n", "\r\nwhisper-1\r\n")
        );
        let (first, last) = (&chunks[0], &chunks[2]);
        assert_eq!(first.as_ptr(), request.body().as_ptr());
        assert!(request.body().as_ptr_range().contains(&last.as_ptr()));
        assert_eq!(request.with_model("m").len(), 1);
    }

    #[test]
    fn the_format_of_a_transcript_is_replaced_or_added() {
        let whisper =
            TranscriptModel { vendor: None, name: "whisper", by_second: true, by_audio_token: false };
        let sent = |fields: &[_]| {
            let mut request = parse(Operation::Translations, fields).unwrap();
            request.set_transcript_model(&whisper);
            let body = request.with_model("whisper").concat().into();
            let form = Form::parse("multipart/form-data; boundary=x", &body).unwrap();
            assert_eq!((form.text("model"), form.files().count()), (Ok(Some("whisper")), 1));
            form.text("response_format").unwrap().map(str::to_owned)
        };
        let (model, srt) = (("model", "m"), ("response_format", "srt"));
        for fields in [&[model][..], &[model, srt], &[srt, model], &[model, ("response_format", "")]] {
            assert_eq!(sent(fields).as_deref(), Some("verbose_json"), "{fields:?}");
        }
        assert_eq!(sent(&[model, ("response_format", "tsv")]).as_deref(), Some("tsv"));
        assert_eq!(sent(&[model, ("stream", "true")]), None);
    }

    #[test]
    fn a_stored_file_is_refused() {
        for name in ["file_id", "images[][file_id]"] {
            let error = parse(Operation::ImageEdits, &[("model", "m"), (name, "file-1")]).unwrap_err();
            assert_eq!(error.param(), Some("file_id"));
        }
    }

    #[test]
    fn routing_and_cost_fields_are_parsed() {
        let of = |fields: &[_]| parse(Operation::Transcriptions, fields);
        let request = of(&[("model", "m"), ("stream", "True"), ("user", "ann")]).unwrap();
        assert_eq!((request.model(), request.stream(), request.end_user()), ("m", true, Some("ann")));
        assert_eq!(
            of(&[("model", "m"), ("stream", "true"), ("n", "2")]).unwrap_err(),
            MULTIPLE_IMAGES_IN_STREAM
        );
        assert_eq!(of(&[]).unwrap_err(), InvalidRequest::Missing { field: "model" });
        assert_eq!(of(&[("model", "")]).unwrap_err(), InvalidRequest::Missing { field: "model" });
        assert_eq!(
            of(&[("model", "m"), ("stream", "x")]).unwrap_err(),
            InvalidRequest::WrongType { field: "stream", expected: "true or false" }
        );
    }

    #[test]
    fn audio_uses_the_models_bound_and_images_have_no_token_bound() {
        let bounds = |audio| {
            let media = MediaBounds { audio, ..MediaBounds::default() };
            ModelBounds { media, ..ModelBounds::default() }
        };
        let request = parse(Operation::Transcriptions, &[("model", "m")]).unwrap();
        let text_bytes = request.body().len() as u64 - 9 + 32;
        let thousand = Some(Tokens::new(1_000));
        assert_eq!(request.prompt_bound(&bounds(thousand)), Ok(Tokens::new(text_bytes + 1_000)));
        assert_eq!(request.audio_bound(&bounds(thousand)), Tokens::new(1_000));
        assert_eq!(request.prompt_bound(&bounds(None)), Err(Unbounded::Audio));
        let edit = parse(Operation::ImageEdits, &[("model", "m")]).unwrap();
        assert_eq!(edit.prompt_bound(&bounds(thousand)), Err(Unbounded::NotByTokens));
    }
}
