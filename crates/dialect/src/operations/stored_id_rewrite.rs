//! Finds and replaces the ids of objects that providers store: responses, files and batches.
//!
//! A provider sees a single account, the gateway's, and lets it read every stored object. Clients therefore
//! get sealed ids in place of the provider's, and no id that a client sends reaches the provider as it is.
//! Ids are found by the names of their JSON fields and replaced in place.

use super::encrypted_reasoning_fingerprint::ENCRYPTED_CONTENT;
use crate::api::client_api::ClientApi;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::{Insert, apply_edits};
use crate::wire::typed_fields::body_as_str;
use bytes::Bytes;
use memchr::memmem::Finder;
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::LazyLock;

/// A mapping from a provider's ids to the sealed ids that clients see.
pub trait IdSealer: fmt::Debug + Send + Sync {
    /// Returns the sealed form of the provider's `id` found in `field`, or `None` to leave it unchanged.
    fn seal(&self, field: &str, id: &str) -> Option<String>;

    /// Observes each `encrypted_content` of a response, which is forwarded unchanged.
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
    references: &["file_id", "container"],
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

/// A string value and the field that holds it.
struct StringValue<'a> {
    field: &'a str,
    /// The name of the enclosing object, which is empty at the top level.
    parent: &'a str,
    text: Cow<'a, str>,
    /// The byte range without the quotes, or `None` if the string has escapes.
    span: Option<Range<usize>>,
}

/// Checks cheaply whether a request might reference a stored object or a URL. Most chat requests do not.
#[must_use]
pub fn may_reference_stored_objects(api: ClientApi, body: &[u8]) -> bool {
    static FINDERS: LazyLock<[Finder<'static>; 5]> =
        LazyLock::new(|| ["file_id", "container", ":/", r":\/", r"\u00"].map(Finder::new));
    let [file_id, container, scheme, escaped_scheme, escape] = &*FINDERS;
    let has = |finder: &Finder<'_>| finder.find(body).is_some();
    // Printable ASCII needs no escapes, so an escape may be hiding a field name.
    let is_printable = |at: usize| matches!(body.get(at + 4), Some(b'2'..=b'7'));
    let may_have_id = match api {
        ClientApi::OpenAi | ClientApi::Completions => has(file_id),
        ClientApi::Anthropic => has(file_id) || has(container),
        ClientApi::Responses | ClientApi::Gemini => true,
        // These requests contain text and files, but no ids.
        ClientApi::OpenAiEvents => return false,
    };
    may_have_id || has(scheme) || has(escaped_scheme) || escape.find_iter(body).any(is_printable)
}

/// Replaces the sealed ids in a request with the provider's ids, which `unseal` returns.
///
/// # Errors
/// An id does not belong to this client, a URL is readable only by the gateway's account, or the body is not
/// JSON.
pub fn unseal_ids(
    api: ClientApi,
    body: &Bytes,
    mut unseal: impl FnMut(&str) -> Option<String>,
) -> Result<Bytes, UnsealError> {
    let (text, id_fields) = (body_as_str(body).map_err(UnsealError::Invalid)?, IdFields::of(api));
    let mut edits = Vec::new();
    let mut rejection = None;
    let read = for_each_string(text, id_fields, &mut |found| {
        if rejection.is_none() && found.is_url() {
            rejection = url_error(&found);
        }
        if rejection.is_some() || !found.is_id(id_fields) {
            return;
        }
        match (unseal(&found.text), found.span) {
            (Some(id), Some(span)) => edits.push((span, Insert::Owned(id))),
            (_, _) => rejection = Some(UnsealError::Unknown(found.text.into_owned())),
        }
    });
    match (read, rejection) {
        (_, Some(rejection)) => Err(rejection),
        (Err(error), None) => {
            Err(UnsealError::Invalid(InvalidRequest::NotJson { reason: error.to_string() }))
        }
        (Ok(()), None) => Ok(apply_edits(body, edits)),
    }
}

impl StringValue<'_> {
    /// Checks whether the value references a stored object.
    fn is_id(&self, id_fields: &IdFields) -> bool {
        let is_reference = self.field == "type" && self.text == "item_reference";
        // Anthropic's built-in skills are public and have plain names.
        let is_skill = self.field == "skill_id" && self.text.starts_with("skill_");
        is_reference || is_skill || id_fields.references.contains(&self.field)
    }

    /// Checks whether the value is the URL of an image or a file.
    fn is_url(&self) -> bool {
        match self.field {
            "image_url" | "file_url" | "file_data" | "fileUri" | "file_uri" => true,
            "url" => self.parent == "source" || self.parent.ends_with("_url"),
            _ => false,
        }
    }
}

/// Returns an error for a URL that must not reach the provider. From its own storage or disk, the provider
/// would read anything that the gateway's account can access, for any client.
fn url_error(found: &StringValue<'_>) -> Option<UnsealError> {
    const EXPECTED: &str = "at an address that begins with https:, http: or data:";
    // URL parsers ignore leading control characters and spaces, and tabs and line breaks anywhere.
    let url = found.text.trim_start_matches(|letter: char| letter <= ' ').replace(['\t', '\r', '\n'], "");
    let is_scheme =
        |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
    let scheme = url.split_once(':').map(|(scheme, _)| scheme).filter(|scheme| is_scheme(scheme));
    match scheme.map(str::to_ascii_lowercase).as_deref() {
        Some("data") => None,
        Some("http" | "https") => {
            let is_google_file = url.to_ascii_lowercase().contains(GOOGLE_FILES_HOST);
            is_google_file.then(|| UnsealError::Unknown(url.clone()))
        }
        Some(_) => Some(UnsealError::Invalid(InvalidRequest::WrongType { field: "url", expected: EXPECTED })),
        // Google also accepts a bare file name. In other fields, a value without a scheme is inline data.
        None if matches!(found.field, "fileUri" | "file_uri") => Some(UnsealError::Unknown(url)),
        None => None,
    }
}

/// Replaces the provider's ids in a response with sealed ids. A body that is not JSON is returned unchanged.
#[must_use]
pub fn seal_ids(body: &Bytes, seal: &dyn IdSealer) -> Bytes {
    let Ok(text) = std::str::from_utf8(body) else { return body.clone() };
    let mut edits = Vec::new();
    let read = for_each_string(text, &OPENAI_FIELDS, &mut |found| {
        if found.field == ENCRYPTED_CONTENT {
            seal.saw_encrypted(&found.text);
        }
        let is_id = RESPONSE_ID_FIELDS.contains(&found.field)
            || found.field == "id" && ID_PARENTS.contains(&found.parent);
        if is_id
            && STORED_ID_PREFIXES.iter().any(|prefix| found.text.starts_with(prefix))
            && let (Some(span), Some(id)) = (found.span, seal.seal(found.field, &found.text))
        {
            edits.push((span, Insert::Owned(id)));
        }
    });
    if read.is_ok() { apply_edits(body, edits) } else { body.clone() }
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

/// Calls `visit` for each string in a JSON document, except inside free-form fields.
fn for_each_string(
    text: &str,
    id_fields: &'static IdFields,
    visit: &mut dyn FnMut(StringValue<'_>),
) -> Result<(), serde_json::Error> {
    let mut json = serde_json::Deserializer::from_str(text);
    Walk { document: text, free_form: id_fields.free_form, parent: "", field: "", visit }
        .deserialize(&mut json)?;
    json.end()
}

struct Walk<'w, 'f> {
    document: &'w str,
    free_form: &'static [&'static str],
    parent: &'f str,
    field: &'f str,
    visit: &'f mut dyn FnMut(StringValue<'_>),
}

impl<'a> DeserializeSeed<'a> for Walk<'a, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'a> Visitor<'a> for Walk<'a, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_borrowed_str<E: Error>(self, text: &'a str) -> Result<(), E> {
        let start = text.as_ptr() as usize - self.document.as_ptr() as usize;
        let span = Some(start..start + text.len());
        (self.visit)(StringValue { field: self.field, parent: self.parent, text: text.into(), span });
        Ok(())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        (self.visit)(StringValue { field: self.field, parent: self.parent, text: text.into(), span: None });
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut entries: A) -> Result<(), A::Error> {
        let Self { document, free_form, parent, field, visit } = self;
        while entries
            .next_element_seed(Walk { document, free_form, parent, field, visit: &mut *visit })?
            .is_some()
        {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'a>>(self, mut fields: A) -> Result<(), A::Error> {
        let Self { document, free_form, parent: _, field: outer, visit } = self;
        while let Some(name) = fields.next_key::<String>()? {
            if free_form.contains(&name.as_str()) {
                fields.next_value::<serde::de::IgnoredAny>()?;
                continue;
            }
            // `{"conversation": {"id": …}}` is a conversation, too.
            let is_parent_id = name == "id" && matches!(outer, "conversation" | "container");
            let field = if is_parent_id { outer } else { &name };
            fields.next_value_seed(Walk { document, free_form, parent: outer, field, visit: &mut *visit })?;
        }
        Ok(())
    }

    fn visit_bool<E: Error>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E: Error>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E: Error>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E: Error>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }
}

#[cfg(test)]
mod tests;
