//! Validates and rewrites OpenAI batches: the input file, with one request a line, and the call that starts
//! one.

use super::stored_id_rewrite::{UnsealError, unseal_ids};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::operation::Operation;
use crate::chat::request::native_body_rewrite::NativeBody;
use crate::vendors::Vendor;
use crate::vendors::dialect_differences::FieldDifference;
use crate::wire::JsonBody;
use crate::wire::json_scan;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::{Insert, apply_edits};
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// The call that creates a batch (<https://platform.openai.com/docs/api-reference/batch/create>).
///
/// The call and the lines of its file are parsed strictly, because an unknown field might name another model
/// or more requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The id of the input file.
    pub file: String,
    /// The API of its requests.
    pub surface: ClientApi,
    /// The operation of its requests.
    pub operation: Operation,
}

impl Batch {
    /// Parses the request that creates a batch.
    ///
    /// # Errors
    /// A field is missing, unknown or duplicated, or the endpoint is not a JSON endpoint of this gateway.
    pub fn parse(body: &[u8]) -> Result<Self, InvalidRequest> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct CreateBatch {
            input_file_id: Option<String>,
            endpoint: Option<String>,
            #[serde(default, rename = "completion_window")]
            _window: IgnoredAny,
            #[serde(default, rename = "metadata")]
            _metadata: IgnoredAny,
            #[serde(default, rename = "output_expires_after")]
            _expiry: IgnoredAny,
        }
        let call: CreateBatch = object(body, "the batch")?;
        let file = call.input_file_id.ok_or(InvalidRequest::Missing { field: "input_file_id" })?;
        let unknown = InvalidRequest::WrongType {
            field: "endpoint",
            expected: "a path that this gateway serves in JSON",
        };
        let (surface, operation) = call.endpoint.as_deref().and_then(served_at).ok_or(unknown)?;
        Ok(Self { file, surface, operation })
    }

    /// Returns the request body in each line of the input file. A line yields an error if it targets another
    /// endpoint, is ambiguous, or has a field for which the vendor uses another name.
    pub fn bodies(
        &self,
        file: &Bytes,
        vendor: Option<&'static Vendor>,
    ) -> impl Iterator<Item = Result<Bytes, InvalidRequest>> + Send {
        self.requests(file, vendor).map(|request| request.map(|(_, body)| body))
    }

    /// Does the same, and also returns each line's `custom_id`.
    pub fn requests(
        &self,
        file: &Bytes,
        vendor: Option<&'static Vendor>,
    ) -> impl Iterator<Item = Result<(Option<String>, Bytes), InvalidRequest>> + Send {
        lines(file).map(move |(number, line)| {
            let (id, body) = self.request_in(line, number)?;
            Self::check_names(body, vendor).map(|()| (id, file.slice_ref(body)))
        })
    }

    /// Rejects fields for which the vendor uses another name. Fields in a file are not renamed, and a limit
    /// that the vendor ignores would not bound the cost.
    fn check_names(body: &[u8], vendor: Option<&Vendor>) -> Result<(), InvalidRequest> {
        let has = |name| {
            body.starts_with(b"{")
                && json_scan::fields(body)
                    .iter()
                    .any(|field| json_scan::text(&body[field.name.clone()]) == name)
        };
        for difference in vendor.into_iter().flat_map(|vendor| vendor.differences) {
            if let FieldDifference::Calls(field, expected) = *difference
                && has(field)
            {
                return Err(InvalidRequest::WrongType { field, expected });
            }
        }
        Ok(())
    }

    fn request_in<'a>(
        &self,
        line: &'a [u8],
        number: usize,
    ) -> Result<(Option<String>, &'a [u8]), InvalidRequest> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Line<'a> {
            #[serde(borrow)]
            body: &'a RawValue,
            url: Option<String>,
            #[serde(borrow, default)]
            custom_id: Option<&'a RawValue>,
            #[serde(default, rename = "method")]
            _method: IgnoredAny,
        }
        // JSON treats a CR as whitespace, but a parser that splits lines at it could find more requests here.
        if line.trim_ascii().contains(&b'\r') {
            return Err(InvalidRequest::NotJson {
                reason: format!("line {number} of the file contains a carriage return"),
            });
        }
        let line: Line<'_> = object(line, &format!("line {number} of the file"))?;
        if line.url.is_some_and(|url| served_at(&url) != Some((self.surface, self.operation))) {
            return Err(InvalidRequest::WrongType { field: "url", expected: "the endpoint of the batch" });
        }
        Ok((line.custom_id.map(request_id), line.body.get().as_bytes()))
    }
}

/// Returns a `custom_id` as text, whether it is written as a string or not.
pub(crate) fn request_id(id: &RawValue) -> String {
    json_scan::string_value(id).map_or_else(|| id.get().to_owned(), std::borrow::Cow::into_owned)
}

/// Returns the client API and operation served at a path. Azure omits the version prefix.
pub(crate) fn served_at(path: &str) -> Option<(ClientApi, Operation)> {
    let path = path.strip_prefix("/v1/").or_else(|| path.strip_prefix('/'))?;
    if path == "responses" {
        return Some((ClientApi::Responses, Operation::Chat));
    }
    let operation = Operation::ALL.into_iter().find(|each| each.path() == path && !each.takes_form())?;
    Some((operation.client_api(), operation))
}

/// Parses a JSON object. Serde alone would also accept an array.
pub(crate) fn object<'a, T: Deserialize<'a>>(text: &'a [u8], context: &str) -> Result<T, InvalidRequest> {
    if !text.trim_ascii_start().starts_with(b"{") {
        return Err(InvalidRequest::NotAnObject);
    }
    serde_json::from_slice(text)
        .map_err(|error| InvalidRequest::NotJson { reason: format!("{context}: {error}") })
}

/// Returns the lines that are not blank, with their numbers.
fn lines(file: &[u8]) -> impl Iterator<Item = (usize, &[u8])> + Send {
    let file = file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(file);
    (1..).zip(file.split(|byte| *byte == b'\n')).filter(|(_, line)| !line.trim_ascii().is_empty())
}

/// The reason why a batch input file is rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchLineError<E> {
    /// A line is malformed or references an unknown id.
    Unreadable(UnsealError),
    /// The model of a line is rejected.
    Model(E),
}

/// Rewrites each request in a batch input file, mapping its model with `rename` and its ids with `unseal`.
///
/// # Errors
/// A line is not a valid request, or its model or one of its ids is rejected.
pub fn rewrite_batch_file<E>(
    file: &[u8],
    mut rename: impl FnMut(&str) -> Result<String, E>,
    mut unseal: impl FnMut(&str) -> Option<String>,
) -> Result<Vec<u8>, BatchLineError<E>> {
    edit_batch_file(file, |request| {
        let request =
            unseal_ids(ClientApi::OpenAi, &request, &mut unseal).map_err(BatchLineError::Unreadable)?;
        rename_model(request, |model| rename(model).map_err(BatchLineError::Model))
    })
}

impl<E> From<InvalidRequest> for BatchLineError<E> {
    fn from(error: InvalidRequest) -> Self {
        Self::Unreadable(UnsealError::Invalid(error))
    }
}

/// Replaces the request body in each line of a batch input file.
///
/// # Errors
/// A line has no request, or `edit` fails.
pub fn edit_batch_file<E: From<InvalidRequest>>(
    file: &[u8],
    mut edit: impl FnMut(Bytes) -> Result<Bytes, E>,
) -> Result<Vec<u8>, E> {
    let mut edited = Vec::with_capacity(file.len() + file.len() / 8);
    for (number, line) in lines(file) {
        let body = body_of(line, number)?;
        edited.extend_from_slice(&line[..body.start]);
        edited.extend_from_slice(&edit(Bytes::copy_from_slice(&line[body.clone()]))?);
        edited.extend_from_slice(&line[body.end..]);
        edited.push(b'\n');
    }
    Ok(edited)
}

/// Replaces the `model` of a request.
///
/// # Errors
/// The request has no model or has it twice, or `rename` fails.
pub fn rename_model<E: From<InvalidRequest>>(
    request: Bytes,
    rename: impl FnOnce(&str) -> Result<String, E>,
) -> Result<Bytes, E> {
    let native = NativeBody::parse(ClientApi::OpenAi, &JsonBody::new(request))?;
    Ok(native.rewrite(&rename(native.model())?, None).bytes().clone())
}

/// Returns the byte range of the request body in a line.
fn body_of(line: &[u8], number: usize) -> Result<std::ops::Range<usize>, InvalidRequest> {
    #[derive(Deserialize)]
    struct Line<'a> {
        #[serde(borrow)]
        body: &'a RawValue,
    }
    let not_json = |reason: String| InvalidRequest::NotJson {
        reason: format!("line {number} of the file: {}", reason.replace("line 1 ", "")),
    };
    let text = std::str::from_utf8(line)
        .map_err(|_| not_json("it is not UTF-8: save the file as UTF-8".to_owned()))?;
    let line: Line<'_> = serde_json::from_str(text).map_err(|error| not_json(error.to_string()))?;
    Ok(json_scan::span_of(line.body.get(), text))
}

/// Adds an entry to the `metadata` of a batch creation request, so that the batch can be found later.
#[must_use]
pub fn add_batch_metadata(body: &Bytes, name: &str, value: &str) -> Bytes {
    let fields = json_scan::fields(body);
    let metadata = fields.iter().find(|field| json_scan::text(&body[field.name.clone()]) == "metadata");
    let (span, text) = match metadata.map(|field| (field, body[field.value.clone()].trim_ascii())) {
        None => {
            let inside = body.len() - body.trim_ascii_start().len() + 1;
            let comma = if fields.is_empty() { "" } else { "," };
            (inside..inside, format!(r#""metadata":{{"{name}":"{value}"}}{comma}"#))
        }
        Some((field, existing))
            if !existing.starts_with(b"{") || existing[1..].trim_ascii_start().starts_with(b"}") =>
        {
            (field.value.clone(), format!(r#"{{"{name}":"{value}"}}"#))
        }
        Some((field, existing)) => {
            // A client may have copied the entry from another batch.
            let inside = field.value.start + 1;
            let entries = json_scan::fields(existing).into_iter();
            let same = entries.filter(|entry| json_scan::text(&existing[entry.name.clone()]) == name);
            let replace = |entry: json_scan::Field| {
                let span = field.value.start + entry.value.start..field.value.start + entry.value.end;
                (span, Insert::Owned(format!(r#""{value}""#)))
            };
            let edits: Vec<_> = same.map(replace).collect();
            if !edits.is_empty() {
                return apply_edits(body, edits);
            }
            (inside..inside, format!(r#""{name}":"{value}","#))
        }
    };
    apply_edits(body, vec![(span, Insert::Owned(text))])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(file: &str) -> Result<String, BatchLineError<String>> {
        let rename = |model: &str| if model == "m" { Ok("big".to_owned()) } else { Err(model.to_owned()) };
        let unseal = |id: &str| id.strip_prefix("mine:").map(str::to_owned);
        rewrite_batch_file(file.as_bytes(), rename, unseal)
            .map(|rewritten| String::from_utf8(rewritten).unwrap())
    }

    #[test]
    fn only_the_model_and_ids_of_each_line_are_rewritten() {
        let line = r#"{"custom_id" : "1","method":"POST","url":"/v1/chat/completions","body":{"messages":[{"file_id":"mine:f"}],"model":"m"},"x":1e0}"#;
        let file = format!("{line}\r\n\n{line}");
        let one = r#"{"custom_id" : "1","method":"POST","url":"/v1/chat/completions","body":{"messages":[{"file_id":"f"}],"model":"big"},"x":1e0}"#;
        assert_eq!(rewritten(&file), Ok(format!("{one}\r\n{one}\n")));
    }

    #[test]
    fn a_forbidden_or_malformed_line_rejects_the_file() {
        assert_eq!(rewritten(r#"{"body":{"model":"n"}}"#), Err(BatchLineError::Model("n".to_owned())));
        let unknown = Err(BatchLineError::Unreadable(UnsealError::Unknown("f".to_owned())));
        assert_eq!(rewritten(r#"{"body":{"model":"m","file_id":"f"}}"#), unknown);
        for line in
            ["hello", "{}", r#"{"body":3}"#, r#"{"body":{}}"#, r#"{"body":{"model":"m","model":"n"}}"#]
        {
            assert!(
                matches!(rewritten(line), Err(BatchLineError::Unreadable(UnsealError::Invalid(_)))),
                "{line}"
            );
        }
    }

    #[test]
    fn an_entry_is_added_to_absent_empty_or_existing_metadata() {
        let with_metadata = |body: &'static str| {
            String::from_utf8(add_batch_metadata(&Bytes::from(body), "q", "1").to_vec()).unwrap()
        };
        assert_eq!(with_metadata(r#"{"a":1}"#), r#"{"metadata":{"q":"1"},"a":1}"#);
        assert_eq!(with_metadata("{}"), r#"{"metadata":{"q":"1"}}"#);
        assert_eq!(with_metadata(r#"{"a":1,"metadata":null}"#), r#"{"a":1,"metadata":{"q":"1"}}"#);
        assert_eq!(with_metadata(r#"{"metadata":{ }}"#), r#"{"metadata":{"q":"1"}}"#);
        assert_eq!(with_metadata(r#"{"metadata":{"b":"2"}}"#), r#"{"metadata":{"q":"1","b":"2"}}"#);
        assert_eq!(with_metadata(r#"{"metadata":{"b":"2","q":"9"}}"#), r#"{"metadata":{"b":"2","q":"1"}}"#);
    }
}
