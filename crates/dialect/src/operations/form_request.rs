//! Parses and bounds multipart requests: transcriptions, translations, image edits and image variations.
//!
//! The body may be large, so only the model name is replaced and nothing is copied.

use super::non_chat_request::MULTIPLE_IMAGES_IN_STREAM;
use super::workload::Workload;
use crate::api::operation::Operation;
use crate::chat::request::prompt_bound::ModelBounds;
use crate::chat::request::unbounded::Unbounded;
use crate::wire::multipart::{Form, text_at};
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::replace_ranges;
use bytes::Bytes;
use quorate_domain::Tokens;
use std::ops::Range;

/// A form that is sent to a model: its body as it came, and what decides route and cost.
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
}

impl FormRequest {
    /// Reads the body of a request with this `content-type`.
    ///
    /// # Errors
    /// It is no form, or what decides route or cost is missing, doubled or a file.
    pub fn parse(operation: Operation, content_type: &str, body: &Bytes) -> Result<Self, InvalidRequest> {
        let form = Form::parse(content_type, body)?;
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
        Ok(Self {
            operation,
            model: model.ok_or(InvalidRequest::Missing { field: "model" })?,
            end_user: end_users.into_iter().flatten().find(|place| !place.is_empty()),
            stream,
            n_files: form.files().count() as u64,
            files_bytes: form.files().map(|file| file.content.len() as u64).sum(),
            workload: Workload::of_form(operation, &form, body.len() as u64)?,
            body: body.clone(),
        })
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

    /// The body as it came.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        &self.body
    }

    /// The model the client named.
    #[must_use]
    pub fn model(&self) -> &str {
        text_at(&self.body, self.model.clone())
    }

    /// Whom it is for in the end, if it says so.
    #[must_use]
    pub fn end_user(&self) -> Option<&str> {
        self.end_user.clone().map(|place| text_at(&self.body, place))
    }

    /// Whether the client wants events as they come.
    #[must_use]
    pub const fn stream(&self) -> bool {
        self.stream
    }

    /// The body with another model name, in pieces of which none was copied.
    #[must_use]
    pub fn with_model(&self, model: &str) -> Vec<Bytes> {
        if model == self.model() {
            return vec![self.body.clone()];
        }
        replace_ranges(&self.body, [(self.model.clone(), Bytes::copy_from_slice(model.as_bytes()))])
    }

    /// The most tokens the provider can bill for what it is given. What is said costs at most as much as the model says of a clip; one that bills
    /// seconds has a token for each.
    ///
    /// # Errors
    /// Nobody said what a clip costs at most, or it is pictures that are billed.
    pub fn prompt_bound(&self, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        let texts = (self.body.len() as u64).saturating_sub(self.files_bytes);
        let sound = match self.operation {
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
        let sound = sound.saturating_mul(self.n_files);
        Ok(Tokens::new(texts).saturating_add(model.overhead.request).saturating_add(sound))
    }

    /// The most tokens of the prompt that may be billed as sound; nothing if that has no bound.
    #[must_use]
    pub fn audio_bound(&self, model: &ModelBounds) -> Tokens {
        model.media.audio.unwrap_or_default().saturating_mul(self.n_files)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat::request::prompt_bound::MediaBounds;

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
        let pieces = request.with_model("whisper-1");
        let whole = String::from_utf8(pieces.concat()).unwrap();
        assert_eq!(
            whole,
            std::str::from_utf8(request.body()).unwrap().replace("\r\nm\r\n", "\r\nwhisper-1\r\n")
        );
        let (first, last) = (&pieces[0], &pieces[2]);
        assert_eq!(first.as_ptr(), request.body().as_ptr());
        assert!(request.body().as_ptr_range().contains(&last.as_ptr()));
        assert_eq!(request.with_model("m").len(), 1);
    }

    #[test]
    fn what_decides_route_and_cost_is_read() {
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
    fn sound_is_bounded_by_what_the_model_says_of_it_and_pictures_not_at_all() {
        let bounds = |audio| {
            let media = MediaBounds { audio, ..MediaBounds::default() };
            ModelBounds { media, ..ModelBounds::default() }
        };
        let request = parse(Operation::Transcriptions, &[("model", "m")]).unwrap();
        let texts = request.body().len() as u64 - 9 + 32;
        let thousand = Some(Tokens::new(1_000));
        assert_eq!(request.prompt_bound(&bounds(thousand)), Ok(Tokens::new(texts + 1_000)));
        assert_eq!(request.audio_bound(&bounds(thousand)), Tokens::new(1_000));
        assert_eq!(request.prompt_bound(&bounds(None)), Err(Unbounded::Audio));
        let edit = parse(Operation::ImageEdits, &[("model", "m")]).unwrap();
        assert_eq!(edit.prompt_bound(&bounds(thousand)), Err(Unbounded::NotByTokens));
    }
}
