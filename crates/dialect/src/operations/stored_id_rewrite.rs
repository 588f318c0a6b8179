//! Finds and replaces the ids of objects that providers store, such as responses, files and containers.
//!
//! A provider sees a single account, the gateway's, and lets it read every stored object. Clients therefore
//! get sealed ids in place of the provider's, and no id that a client sends reaches the provider as it is.
//! Ids are found by the names of their JSON fields and replaced in place.

mod fields;
mod seal;

pub use fields::IdUse;
pub(crate) use seal::seal_event_ids;
pub use seal::{IdSealer, seal_ids};

use super::item_references::{ITEM_REFERENCE, first_reference};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::wire::JsonBody;
use crate::wire::google_field_names::{GOOGLE_FILES_HOST, GOOGLE_FILES_URL};
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::field_names::ANY_URL;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::{Edit, Insert};
use crate::wire::typed_fields::body_as_str;
use bytes::Bytes;
use fields::{IdField, IdFields};
use memchr::memmem::{self, Finder};
use seal::plain_span;
use serde::de::IgnoredAny;
use std::cell::LazyCell;
use std::sync::LazyLock;

/// The reason why a request's ids cannot be unsealed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnsealError {
    /// No object that the client may use has this id.
    Unknown(String),
    /// The request is invalid.
    Invalid(InvalidRequest),
}

/// An [`UnsealError`] and its place in the request.
#[derive(Debug)]
pub struct IdError {
    /// The field, after the name of its enclosing object. It is empty if the whole body is invalid.
    pub field: String,
    /// The reason.
    pub error: UnsealError,
}

/// The fields whose value is the URL of an image or a file.
const URL_FIELDS: [&str; 5] = ["image_url", "file_url", "file_data", "fileUri", "file_uri"];

/// A value and the field that holds it.
struct FieldValue<'a> {
    field: &'a str,
    /// The name of the enclosing object, which is empty at the top level.
    parent: &'a str,
    /// The enclosing object.
    object: &'a Node<'a>,
    value: Node<'a>,
}

/// Checks cheaply whether a request might reference a stored object or a URL. Most chat requests do not.
#[must_use]
pub fn may_reference_stored_objects(api: ClientApi, body: &[u8]) -> bool {
    let has_marker = |row: &IdField| memmem::find(body, row.marker.as_bytes()).is_some();
    match api {
        ClientApi::OpenAi | ClientApi::Completions | ClientApi::Anthropic => {
            may_have_scheme(body) || IdFields::of(api).references.iter().any(has_marker)
        }
        ClientApi::Responses | ClientApi::Gemini => true,
        // These requests contain text and files, but no ids.
        ClientApi::OpenAiEvents => false,
    }
}

/// Does the same for a body that is already indexed. Most are ruled out by their field names, without a search.
#[must_use]
pub fn may_reference_stored_objects_in(api: ClientApi, body: &JsonBody) -> bool {
    let has = |name: &&str| body.may_have_field(name);
    let has_id = || IdFields::of(api).references.iter().any(|row| has(&row.marker));
    let has_url = || URL_FIELDS.iter().any(has) || (has(&"url") && ["source", ANY_URL].iter().any(has));
    match api {
        _ if !body.is_valid() => may_reference_stored_objects(api, body.bytes()),
        ClientApi::OpenAi | ClientApi::Completions | ClientApi::Anthropic => {
            has_id() || (has_url() && may_have_scheme(body.bytes()))
        }
        ClientApi::Responses => has(&"id") || has_id() || has_url(),
        ClientApi::Gemini => has_id() || has_url(),
        ClientApi::OpenAiEvents => false,
    }
}

/// Checks for the end of a URL's scheme, and for a needless escape, which may be hiding any text.
fn may_have_scheme(body: &[u8]) -> bool {
    static FINDERS: LazyLock<[Finder<'static>; 3]> =
        LazyLock::new(|| [":/", r":\/", r"\u00"].map(Finder::new));
    let [schemes @ .., escape] = &*FINDERS;
    let is_printable = |at: usize| matches!(body.get(at + 4), Some(b'2'..=b'7'));
    schemes.iter().any(|scheme| scheme.find(body).is_some()) || escape.find_iter(body).any(is_printable)
}

/// Replaces the sealed ids in a request with the provider's ids, which `unseal` returns.
///
/// # Errors
/// An id does not belong to this client, a URL is readable only by the gateway's account, or the body is not
/// JSON.
pub fn unseal_ids(
    api: ClientApi,
    body: &Bytes,
    unseal: impl FnMut(&str) -> Option<String>,
) -> Result<Bytes, UnsealError> {
    unseal_ids_in(api, &JsonBody::new(body.clone()), unseal).map(|body| body.bytes().clone())
}

/// Does the same for a body that is already indexed.
///
/// # Errors
/// As [`unseal_ids`].
pub fn unseal_ids_in(
    api: ClientApi,
    body: &JsonBody,
    mut unseal: impl FnMut(&str) -> Option<String>,
) -> Result<JsonBody, UnsealError> {
    let mut open =
        |id: &str, id_use| if id_use == IdUse::Reasoning { Some(id.to_owned()) } else { unseal(id) };
    open_ids(api, body, &mut open).map_err(|it| it.error)
}

/// Does the same, but tells `open` what each id is for, and names the field of an error.
///
/// # Errors
/// As [`unseal_ids`].
pub fn open_ids(
    api: ClientApi,
    body: &JsonBody,
    open: &mut dyn FnMut(&str, IdUse) -> Option<String>,
) -> Result<JsonBody, IdError> {
    if !body.is_valid() {
        let parse = |text| serde_json::from_str(text).map_err(|error| not_json(&error));
        let checked = body_as_str(body.bytes()).and_then(parse);
        let error = checked.map_or_else(|error| error, |IgnoredAny| InvalidRequest::TooDeep);
        return Err(IdError { field: String::new(), error: UnsealError::Invalid(error) });
    }
    let (IdFields { references, free_form }, mut edits) = (IdFields::of(api), Vec::new());
    let rows: Vec<_> = references.iter().filter(|row| body.may_have_field(row.name)).collect();
    let root = FieldValue { field: "", parent: "", object: &Node::default(), value: body.root() };
    for_each_string(&root, free_form, &mut |found| {
        if found.is_url() {
            edits.extend(found.open_url(body.bytes(), open)?);
            return Ok(());
        }
        if found.field == "type" && found.value.text().is_none_or(|text| text == ITEM_REFERENCE) {
            return Err(found.error(UnsealError::Unknown(found.text()?)));
        }
        if let Some(row) = rows.iter().find(|row| found.matches(row)) {
            edits.extend(found.open(row, body.bytes(), open)?);
        }
        Ok(())
    })?;
    // The lines of a batch are read as OpenAI's, whatever their endpoint.
    if matches!(api, ClientApi::Responses | ClientApi::OpenAi)
        && body.may_have_field("id")
        && let Some(id) = first_reference(body.root(), api == ClientApi::Responses)
    {
        return Err(IdError { field: "input.id".to_owned(), error: UnsealError::Unknown(id) });
    }
    Ok(body.edited(edits))
}

fn not_json(error: &serde_json::Error) -> InvalidRequest {
    InvalidRequest::NotJson { reason: error.to_string() }
}

impl FieldValue<'_> {
    fn matches(&self, row: &IdField) -> bool {
        self.field == row.name
            && (row.parents.is_empty() || row.parents.contains(&self.parent))
            && self.value.text().is_none_or(|text| text.starts_with(row.prefix))
    }

    /// Returns the edit that makes an id safe to send, if it needs one.
    fn open(
        &self,
        row: &IdField,
        body: &[u8],
        open: &mut dyn FnMut(&str, IdUse) -> Option<String>,
    ) -> Result<Option<Edit<'static>>, IdError> {
        let id = self.text()?;
        let has_content = |field| self.object.text_at(field).is_some_and(|text| !text.is_empty());
        let is_label = || row.content.is_some_and(has_content);
        let opened = open(&id, row.id_use).or_else(|| is_label().then(|| open(&id, IdUse::Label))?);
        if opened.as_ref() == Some(&id) {
            return Ok(None);
        }
        match plain_span(self.value, body).zip(opened) {
            Some((span, id)) => Ok(Some((span, Insert::Owned(id)))),
            None if row.id_use == IdUse::Comparison => {
                Ok(Some((self.value.span(body), Insert::Literal("null"))))
            }
            None if is_label() => Ok(None),
            None => Err(self.error(UnsealError::Unknown(id))),
        }
    }

    /// Returns the edit for the URI of a file that the client has at Google. Any other URL must be safe as it is.
    fn open_url(
        &self,
        body: &[u8],
        open: &mut dyn FnMut(&str, IdUse) -> Option<String>,
    ) -> Result<Option<Edit<'static>>, IdError> {
        let url = self.text()?;
        let Some(name) = google_file(self.field, &url).and_then(|name| open(name, IdUse::Object)) else {
            return url_error(self.field, &url).map_or(Ok(None), |error| Err(self.error(error)));
        };
        let uri = serde_json::Value::String([GOOGLE_FILES_URL, &name].concat());
        Ok(Some((self.value.span(body), Insert::Owned(uri.to_string()))))
    }

    fn text(&self) -> Result<String, IdError> {
        self.value.decode().map_err(|error| self.error(UnsealError::Invalid(not_json(&error))))
    }

    fn error(&self, error: UnsealError) -> IdError {
        let dot = if self.parent.is_empty() { "" } else { "." };
        IdError { field: [self.parent, dot, self.field].concat(), error }
    }

    /// Checks whether the value is the URL of an image or a file.
    fn is_url(&self) -> bool {
        URL_FIELDS.contains(&self.field)
            || (self.field == "url" && (self.parent == "source" || self.parent.ends_with(ANY_URL)))
    }
}

/// Returns the name of the file at Google that a URL refers to.
fn google_file<'a>(field: &str, url: &'a str) -> Option<&'a str> {
    let name = url.strip_prefix(GOOGLE_FILES_URL).or_else(|| takes_bare_name(field).then_some(url))?;
    name.starts_with("files/").then_some(name)
}

/// Google also accepts a bare file name. In other fields, a value without a scheme is inline data.
fn takes_bare_name(field: &str) -> bool {
    matches!(field, "fileUri" | "file_uri")
}

/// Returns an error for a URL that must not reach the provider. From its own storage or disk, the provider
/// would read anything that the gateway's account can access, for any client.
fn url_error(field: &str, text: &str) -> Option<UnsealError> {
    const EXPECTED: &str = "at an address that begins with https:, http: or data:";
    // URL parsers ignore leading control characters and spaces, and tabs and line breaks anywhere.
    let url = text.trim_start_matches(|letter: char| letter <= ' ').replace(['\t', '\r', '\n'], "");
    let is_scheme =
        |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
    let scheme = url.split_once(':').map(|(scheme, _)| scheme).filter(|scheme| is_scheme(scheme));
    match scheme.map(str::to_ascii_lowercase).as_deref() {
        Some("data") => None,
        Some("http" | "https") => {
            let is_google_file = url.to_ascii_lowercase().contains(GOOGLE_FILES_HOST);
            // The error is recorded, and a query may hold a secret.
            is_google_file.then(|| UnsealError::Unknown(url.split('?').take(1).collect()))
        }
        Some(_) => Some(UnsealError::Invalid(InvalidRequest::WrongType { field: "url", expected: EXPECTED })),
        None if takes_bare_name(field) => Some(UnsealError::Unknown(url)),
        None => None,
    }
}

/// Calls `visit` for each string in a value, except inside free-form fields.
fn for_each_string(
    at: &FieldValue<'_>,
    free_form: &[&str],
    visit: &mut dyn FnMut(&FieldValue<'_>) -> Result<(), IdError>,
) -> Result<(), IdError> {
    if at.value.raw().starts_with('"') {
        return visit(at);
    }
    if at.value.is_list() {
        let mut items = at.value.items();
        return items.try_for_each(|value| for_each_string(&FieldValue { value, ..*at }, free_form, visit));
    }
    // Cursor's chat requests have Anthropic's calls, whose `input` holds the arguments.
    let is_call = LazyCell::new(|| at.value.text_at("type").as_deref() == Some("tool_use"));
    let is_arguments = |name: &str| name == "input" && at.field == "content" && *is_call;
    // A stored prompt's variable can be a file, and have any name.
    let is_searched =
        |name: &str| !(free_form.contains(&name) || is_arguments(name)) || at.field == "variables";
    at.value.fields().filter(|(name, _)| is_searched(name)).try_for_each(|(name, value)| {
        let inner = FieldValue { field: &name, parent: at.field, object: &at.value, value };
        for_each_string(&inner, free_form, visit)
    })
}

#[cfg(test)]
mod tests;
