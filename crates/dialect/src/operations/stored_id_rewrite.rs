//! Finds and replaces the ids of objects that providers store: responses, files and batches.
//!
//! A provider sees a single account, the gateway's, and lets it read every stored object. Clients therefore
//! get sealed ids in place of the provider's, and no id that a client sends reaches the provider as it is.
//! Ids are found by the names of their JSON fields and replaced in place.

use super::encrypted_reasoning_fingerprint::{ENCRYPTED_CONTENT, REASONING_ID_PREFIX};
use super::item_references::{ITEM_REFERENCE, first_reference};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::field_names::ANY_URL;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::{Insert, apply_edits};
use crate::wire::typed_fields::body_as_str;
use bytes::Bytes;
use memchr::memmem::Finder;
use serde::de::IgnoredAny;
use std::convert::Infallible;
use std::fmt;
use std::ops::Range;
use std::sync::LazyLock;

/// A mapping from a provider's ids to the sealed ids that clients see.
pub trait IdSealer: fmt::Debug + Send + Sync {
    /// Returns the sealed form of the provider's `id` found in `field`, or `None` to leave it unchanged.
    fn seal(&self, field: &str, id: &str) -> Option<String>;

    /// Observes each `encrypted_content` and reasoning id of a response, which are forwarded unchanged.
    fn saw_encrypted(&self, _content: &str) {}
}

/// The reason why a request's ids cannot be unsealed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnsealError {
    /// No object that the client may use has this id.
    Unknown(String),
    /// The request is invalid.
    Invalid(InvalidRequest),
}

/// The field names that matter when searching an API's requests for ids.
struct IdFields {
    /// The fields that reference a stored object.
    references: &'static [&'static str],
    /// The fields with free-form content from the client or the model, which are not searched.
    free_form: &'static [&'static str],
}

const OPENAI_FIELDS: IdFields = IdFields {
    references: &[
        "previous_response_id",
        "file_id",
        "file_ids",
        "input_file_id",
        "conversation",
        "container",
        "container_id",
        "vector_store_ids",
    ],
    free_form: &["metadata", "parameters", "schema", "arguments"],
};

const ANTHROPIC_FIELDS: IdFields = IdFields {
    references: &["file_id", "container", "previous_message_id"],
    free_form: &["metadata", "input", "input_schema", "schema"],
};

/// Gemini accepts each field name in both camel case and snake case.
const GEMINI_FIELDS: IdFields = IdFields {
    references: &[
        "cachedContent",
        "cached_content",
        "datastore",
        "engine",
        "fileSearchStoreNames",
        "file_search_store_names",
        "ragCorpus",
        "rag_corpus",
    ],
    free_form: &[
        "args",
        "labels",
        "parameters",
        "parametersJsonSchema",
        "parameters_json_schema",
        "response",
        "responseJsonSchema",
        "response_json_schema",
        "_responseJsonSchema",
        "responseSchema",
        "response_schema",
    ],
};

impl IdFields {
    const fn of(api: ClientApi) -> &'static Self {
        match api {
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions | ClientApi::Responses => {
                &OPENAI_FIELDS
            }
            ClientApi::Anthropic => &ANTHROPIC_FIELDS,
            ClientApi::Gemini => &GEMINI_FIELDS,
        }
    }
}

/// The host of Google's Files API, which serves all files of an account.
const GOOGLE_FILES_HOST: &str = "generativelanguage.googleapis.com";

/// The response fields that reference a stored object. Other id fields, such as `call_id`, are chosen by
/// clients. Sealing those would give a client access to other clients' objects.
const RESPONSE_ID_FIELDS: [&str; 6] =
    ["previous_response_id", "file_id", "file_ids", "input_file_id", "output_file_id", "error_file_id"];

/// The parents whose `id` identifies the response or a list entry. The empty name is the top level.
const ID_PARENTS: [&str; 3] = ["", "response", "data"];

/// The prefixes of ids whose objects can be retrieved later.
const STORED_ID_PREFIXES: [&str; 4] = ["resp_", "file-", "file_", "batch_"];

const SKILL_ID: &str = "skill_id";
/// The fields whose value is the URL of an image or a file.
const URL_FIELDS: [&str; 5] = ["image_url", "file_url", "file_data", "fileUri", "file_uri"];

/// A string value and the field that holds it.
struct StringValue<'a> {
    field: &'a str,
    /// The name of the enclosing object, which is empty at the top level.
    parent: &'a str,
    value: Node<'a>,
}

/// Checks cheaply whether a request might reference a stored object or a URL. Most chat requests do not.
#[must_use]
pub fn may_reference_stored_objects(api: ClientApi, body: &[u8]) -> bool {
    static FINDERS: LazyLock<[Finder<'static>; 6]> = LazyLock::new(|| {
        ["file_id", "container", "previous_message_id", ":/", r":\/", r"\u00"].map(Finder::new)
    });
    let [file_id, container, message_id, scheme, escaped_scheme, escape] = &*FINDERS;
    // Printable ASCII needs no escapes, so an escape may be hiding a field name.
    let is_printable = |at: usize| matches!(body.get(at + 4), Some(b'2'..=b'7'));
    let names = match api {
        ClientApi::OpenAi | ClientApi::Completions => &[scheme, escaped_scheme, file_id][..],
        ClientApi::Anthropic => &[scheme, escaped_scheme, file_id, container, message_id],
        ClientApi::Responses | ClientApi::Gemini => return true,
        // These requests contain text and files, but no ids.
        ClientApi::OpenAiEvents => return false,
    };
    names.iter().any(|name| name.find(body).is_some()) || escape.find_iter(body).any(is_printable)
}

/// Does the same for a body that is already indexed. Most are ruled out by their field names, without a search.
#[must_use]
pub fn may_reference_stored_objects_in(api: ClientApi, body: &JsonBody) -> bool {
    let has = |name: &&str| body.may_have_field(name);
    let has_nested_url = || has(&"url") && ["source", ANY_URL].iter().any(has);
    // The Responses API also references objects by the value of `type`.
    let has_field = api == ClientApi::Responses
        || IdFields::of(api).references.iter().chain(&URL_FIELDS).chain(&[SKILL_ID]).any(has)
        || has_nested_url();
    has_field && may_reference_stored_objects(api, body.bytes())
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
    let not_json = |error: serde_json::Error| InvalidRequest::NotJson { reason: error.to_string() };
    if !body.is_valid() {
        let checked = body_as_str(body.bytes()).and_then(|it| serde_json::from_str(it).map_err(not_json));
        return Err(UnsealError::Invalid(
            checked.map_or_else(|error| error, |IgnoredAny| InvalidRequest::TooDeep),
        ));
    }
    let (id_fields, mut edits) = (IdFields::of(api), Vec::new());
    for_each_string(body.root(), id_fields, ("", ""), &mut |found| {
        if !found.is_url() && !found.may_be_id(id_fields) {
            return Ok(());
        }
        let text: String = found.value.decode().map_err(|error| UnsealError::Invalid(not_json(error)))?;
        if let Some(error) = found.is_url().then(|| url_error(found.field, &text)).flatten() {
            return Err(error);
        }
        if found.is_id(&text, id_fields) {
            match (unseal(&text), found.plain_span(body.bytes())) {
                (Some(id), Some(span)) => edits.push((span, Insert::Owned(id))),
                // Cache diagnostics name an ordinary message, whose id is not sealed.
                (_, _) if (found.parent, found.field) == ("diagnostics", "previous_message_id") => {}
                (_, _) => return Err(UnsealError::Unknown(text)),
            }
        }
        Ok(())
    })?;
    // The lines of a batch are read as OpenAI's, whatever their endpoint.
    if matches!(api, ClientApi::Responses | ClientApi::OpenAi)
        && body.may_have_field("id")
        && let Some(id) = first_reference(body.root())
    {
        return Err(UnsealError::Unknown(id));
    }
    Ok(body.edited(edits))
}

impl StringValue<'_> {
    /// Returns the byte range without the quotes, unless the string has escapes.
    fn plain_span(&self, body: &[u8]) -> Option<Range<usize>> {
        let span = self.value.span(body);
        (!self.value.raw().contains('\\')).then(|| span.start + 1..span.end - 1)
    }

    /// Checks whether [`Self::is_id`] needs the text. Other strings are never decoded.
    fn may_be_id(&self, id_fields: &IdFields) -> bool {
        let may_be_reference = || self.value.text().is_none_or(|text| text == ITEM_REFERENCE);
        (self.field == "type" && may_be_reference())
            || self.field == SKILL_ID
            || id_fields.references.contains(&self.field)
    }

    /// Checks whether the value references a stored object.
    fn is_id(&self, text: &str, id_fields: &IdFields) -> bool {
        let is_reference = self.field == "type" && text == ITEM_REFERENCE;
        // Anthropic's built-in skills are public and have plain names.
        let is_skill = self.field == SKILL_ID && text.starts_with("skill_");
        is_reference || is_skill || id_fields.references.contains(&self.field)
    }

    /// Checks whether the value is the URL of an image or a file.
    fn is_url(&self) -> bool {
        URL_FIELDS.contains(&self.field)
            || (self.field == "url" && (self.parent == "source" || self.parent.ends_with(ANY_URL)))
    }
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
        // Google also accepts a bare file name. In other fields, a value without a scheme is inline data.
        None if matches!(field, "fileUri" | "file_uri") => Some(UnsealError::Unknown(url)),
        None => None,
    }
}

/// Replaces the provider's ids in a response with sealed ids. A body that is not JSON is returned unchanged.
#[must_use]
pub fn seal_ids(body: &Bytes, seal: &dyn IdSealer) -> Bytes {
    let (json, mut edits) = (JsonBody::around_request(body.clone()), Vec::new());
    if !json.is_valid() {
        return body.clone();
    }
    if let Some(found) = message_id(json.root()) {
        let sealed = found.value.text().and_then(|id| seal.seal(found.field, &id)).map(Insert::Owned);
        return apply_edits(body, found.plain_span(body).zip(sealed).into_iter().collect());
    }
    let Ok(()) = for_each_string::<Infallible>(json.root(), &OPENAI_FIELDS, ("", ""), &mut |found| {
        let is_reasoning_id = found.field == "id" && found.value.raw()[1..].starts_with(REASONING_ID_PREFIX);
        if found.field == ENCRYPTED_CONTENT || is_reasoning_id {
            found.value.text().inspect(|text| seal.saw_encrypted(text));
        }
        let is_id = RESPONSE_ID_FIELDS.contains(&found.field)
            || found.field == "id" && ID_PARENTS.contains(&found.parent);
        if is_id
            && let Some(text) = found.value.text()
            && STORED_ID_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
            && let (Some(span), Some(id)) = (found.plain_span(body), seal.seal(found.field, &text))
        {
            edits.push((span, Insert::Owned(id)));
        }
        Ok(())
    });
    apply_edits(body, edits)
}

/// Returns the id of an Anthropic message, with which a thread is continued. Its place must be exact, because the
/// model can write any id into a tool call.
fn message_id(response: Node<'_>) -> Option<StringValue<'_>> {
    let message = match &*response.text_at("type")? {
        "message" => response,
        "message_start" => response.get("message")?,
        _ => return None,
    };
    Some(StringValue { field: "id", parent: "", value: message.get("id").filter(|id| id.text().is_some())? })
}

/// Seals the ids in one stream event.
pub(crate) fn seal_event_ids(event: &[u8], seal: &dyn IdSealer) -> Vec<u8> {
    let mut sealed = Vec::with_capacity(event.len() + 128);
    for line in event.split_inclusive(|byte| *byte == b'\n') {
        let json = line.strip_prefix(b"data:").filter(|_| memchr::memmem::find(line, b"_").is_some());
        match json {
            Some(json) => {
                sealed.extend_from_slice(b"data:");
                sealed.extend_from_slice(&seal_ids(&Bytes::copy_from_slice(json), seal));
            }
            None => sealed.extend_from_slice(line),
        }
    }
    sealed
}

/// Calls `visit` for each string in the value of `field`, except inside free-form fields.
fn for_each_string<E>(
    value: Node<'_>,
    id_fields: &IdFields,
    (parent, field): (&str, &str),
    visit: &mut dyn FnMut(StringValue<'_>) -> Result<(), E>,
) -> Result<(), E> {
    if value.raw().starts_with('"') {
        return visit(StringValue { field, parent, value });
    }
    if value.is_list() {
        return value.items().try_for_each(|item| for_each_string(item, id_fields, (parent, field), visit));
    }
    value.fields().filter(|(name, _)| !id_fields.free_form.contains(&&**name)).try_for_each(
        |(name, inner)| {
            // `{"conversation": {"id": …}}` is a conversation, too.
            let is_parent_id = name == "id" && matches!(field, "conversation" | "container");
            for_each_string(inner, id_fields, (field, if is_parent_id { field } else { &name }), visit)
        },
    )
}

#[cfg(test)]
mod tests;
