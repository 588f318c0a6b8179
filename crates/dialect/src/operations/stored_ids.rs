//! Finds and replaces the ids of objects that providers store: responses, files and batches.
//!
//! A provider sees a single account, the gateway's, and lets it read every stored object. Clients therefore
//! get sealed ids in place of the provider's, and no id that a client sends reaches the provider as it is.
//! Ids are found by the names of their JSON fields and replaced in place.

use super::encrypted_content::ENCRYPTED_CONTENT;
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

/// Gives clients ids of their own.
pub trait IdSealer: fmt::Debug + Send + Sync {
    /// The client's id for one of the provider's, which stands under this name; `None` if it has none.
    fn seal(&self, field: &str, id: &str) -> Option<String>;

    /// Called with each `encrypted_content` of a response, which is passed on unchanged.
    fn saw_encrypted(&self, _content: &str) {}
}

/// Why a request is not sent on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnsealError {
    /// Nothing that the client may use has this id.
    Unknown(String),
    /// It could not be read.
    Invalid(InvalidRequest),
}

/// What the requests of an API are made of, as far as they name what is not in them.
struct Words {
    /// What names something that a provider keeps.
    kept: &'static [&'static str],
    /// What clients and models say in their own words is left alone.
    own: &'static [&'static str],
}

const OPENAIS: Words = Words {
    kept: &[
        "previous_response_id",
        "file_id",
        "file_ids",
        "input_file_id",
        "conversation",
        "container",
        "container_id",
        "vector_store_ids",
    ],
    own: &["metadata", "parameters", "schema", "arguments"],
};

const ANTHROPICS: Words =
    Words { kept: &["file_id", "container"], own: &["metadata", "input", "input_schema", "schema"] };

/// Its fields have two names each.
const GEMINIS: Words = Words {
    kept: &[
        "cachedContent",
        "cached_content",
        "datastore",
        "engine",
        "fileSearchStoreNames",
        "file_search_store_names",
        "ragCorpus",
        "rag_corpus",
    ],
    own: &[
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

impl Words {
    const fn of(surface: ClientApi) -> &'static Self {
        match surface {
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions | ClientApi::Responses => {
                &OPENAIS
            }
            ClientApi::Anthropic => &ANTHROPICS,
            ClientApi::Gemini => &GEMINIS,
        }
    }
}

/// Where Google keeps files that were given to it, all of those of an account.
const GOOGLES_FILES: &str = "generativelanguage.googleapis.com";

/// What in answers names something that a provider keeps. Other names that end so, as `call_id`, are chosen by clients, who would be given ids for what is
/// others'.
const TOLD: [&str; 6] =
    ["previous_response_id", "file_id", "file_ids", "input_file_id", "output_file_id", "error_file_id"];

/// Where the `id` is that of the answer, or of an entry of a list: at its top, and in these.
const WHOLE: [&str; 3] = ["", "response", "data"];

/// What begins so in an answer is the id of something that can be asked for again.
const KEPT: [&str; 4] = ["resp_", "file-", "file_", "batch_"];

/// A text that stands under a name.
struct Found<'a> {
    field: &'a str,
    /// The name of the object that it is in; none at the top.
    within: &'a str,
    text: Cow<'a, str>,
    /// Quotes excluded; `None` where it is written with escapes.
    place: Option<Range<usize>>,
}

/// Whether a request might name something that a provider keeps, or that lies elsewhere. One that is asked to continue a conversation seldom does.
#[must_use]
pub fn may_reference_stored_objects(surface: ClientApi, body: &[u8]) -> bool {
    static FINDERS: LazyLock<[Finder<'static>; 5]> =
        LazyLock::new(|| ["file_id", "container", ":/", r":\/", r"\u00"].map(Finder::new));
    let [file_id, container, scheme, escaped_scheme, escape] = &*FINDERS;
    let has = |finder: &Finder<'_>| finder.find(body).is_some();
    // Nobody needs escapes for these characters, but for hiding them.
    let is_plain = |at: usize| matches!(body.get(at + 4), Some(b'2'..=b'7'));
    let may_name = match surface {
        ClientApi::OpenAi | ClientApi::Completions => has(file_id),
        ClientApi::Anthropic => has(file_id) || has(container),
        ClientApi::Responses | ClientApi::Gemini => true,
        // Those have words and files in them, and no names.
        ClientApi::OpenAiEvents => return false,
    };
    may_name || has(scheme) || has(escaped_scheme) || escape.find_iter(body).any(is_plain)
}

/// The request with the provider's own ids, as `open` gives them.
///
/// # Errors
/// One of them is not for this client, something is at an address that only our account can read, or the body is no JSON.
pub fn unseal_ids(
    surface: ClientApi,
    body: &Bytes,
    mut open: impl FnMut(&str) -> Option<String>,
) -> Result<Bytes, UnsealError> {
    let (text, words) = (body_as_str(body).map_err(UnsealError::Invalid)?, Words::of(surface));
    let mut edits = Vec::new();
    let mut refused = None;
    let read = each_text(text, words, &mut |found| {
        if refused.is_none() && found.is_address() {
            refused = refusal_of_address(&found);
        }
        if refused.is_some() || !found.is_id(words) {
            return;
        }
        match (open(&found.text), found.place) {
            (Some(id), Some(place)) => edits.push((place, Insert::Owned(id))),
            (_, _) => refused = Some(UnsealError::Unknown(found.text.into_owned())),
        }
    });
    match (read, refused) {
        (_, Some(refused)) => Err(refused),
        (Err(error), None) => {
            Err(UnsealError::Invalid(InvalidRequest::NotJson { reason: error.to_string() }))
        }
        (Ok(()), None) => Ok(apply_edits(body, edits)),
    }
}

impl Found<'_> {
    /// Whether it names something that a provider keeps.
    fn is_id(&self, words: &Words) -> bool {
        let is_reference = self.field == "type" && self.text == "item_reference";
        // Anthropic's own skills are there for everybody, and called by words.
        let is_skill = self.field == "skill_id" && self.text.starts_with("skill_");
        is_reference || is_skill || words.kept.contains(&self.field)
    }

    /// Whether it says where a picture or a file is.
    fn is_address(&self) -> bool {
        match self.field {
            "image_url" | "file_url" | "file_data" | "fileUri" | "file_uri" => true,
            "url" => self.within == "source" || self.within.ends_with("_url"),
            _ => false,
        }
    }
}

/// Why a provider is not sent to an address, if it is not: in its own storage, or on its own disk, it would read whatever our account may, for whoever
/// asks.
fn refusal_of_address(found: &Found<'_>) -> Option<UnsealError> {
    const EXPECTED: &str = "at an address that begins with https:, http: or data:";
    // Whoever reads an address leaves out what stands before it, and breaks of lines anywhere.
    let address = found.text.trim_start_matches(|letter: char| letter <= ' ').replace(['\t', '\r', '\n'], "");
    let is_word =
        |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
    let scheme = address.split_once(':').map(|(scheme, _)| scheme).filter(|scheme| is_word(scheme));
    match scheme.map(str::to_ascii_lowercase).as_deref() {
        Some("data") => None,
        Some("http" | "https") => {
            let is_googles = address.to_ascii_lowercase().contains(GOOGLES_FILES);
            is_googles.then(|| UnsealError::Unknown(address.clone()))
        }
        Some(_) => Some(UnsealError::Invalid(InvalidRequest::WrongType { field: "url", expected: EXPECTED })),
        // Google knows its files by their names, too. Elsewhere it is the thing itself.
        None if matches!(found.field, "fileUri" | "file_uri") => Some(UnsealError::Unknown(address)),
        None => None,
    }
}

/// The answer with the client's ids; what is no JSON stays as it is.
#[must_use]
pub fn seal_ids(body: &Bytes, seal: &dyn IdSealer) -> Bytes {
    let Ok(text) = std::str::from_utf8(body) else { return body.clone() };
    let mut edits = Vec::new();
    let read = each_text(text, &OPENAIS, &mut |found| {
        if found.field == ENCRYPTED_CONTENT {
            seal.saw_encrypted(&found.text);
        }
        let is_id = TOLD.contains(&found.field) || found.field == "id" && WHOLE.contains(&found.within);
        if is_id
            && KEPT.iter().any(|prefix| found.text.starts_with(prefix))
            && let (Some(place), Some(id)) = (found.place, seal.seal(found.field, &found.text))
        {
            edits.push((place, Insert::Owned(id)));
        }
    });
    if read.is_ok() { apply_edits(body, edits) } else { body.clone() }
}

/// An event of a stream with the client's ids.
pub(crate) fn seal_event_ids(event: &[u8], seal: &dyn IdSealer) -> Vec<u8> {
    let mut told = Vec::with_capacity(event.len() + 128);
    for line in event.split_inclusive(|byte| *byte == b'\n') {
        let json = line.strip_prefix(b"data:").filter(|_| memchr::memmem::find(line, b"_").is_some());
        match json {
            Some(json) => {
                told.extend_from_slice(b"data:");
                told.extend_from_slice(&seal_ids(&Bytes::copy_from_slice(json), seal));
            }
            None => told.extend_from_slice(line),
        }
    }
    told
}

/// Looks at every text of a JSON document with the name that it stands under.
fn each_text(
    text: &str,
    words: &'static Words,
    look: &mut dyn FnMut(Found<'_>),
) -> Result<(), serde_json::Error> {
    let mut json = serde_json::Deserializer::from_str(text);
    Walk { whole: text, own_words: words.own, within: "", field: "", look }.deserialize(&mut json)?;
    json.end()
}

struct Walk<'w, 'f> {
    whole: &'w str,
    own_words: &'static [&'static str],
    within: &'f str,
    field: &'f str,
    look: &'f mut dyn FnMut(Found<'_>),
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
        let start = text.as_ptr() as usize - self.whole.as_ptr() as usize;
        let place = Some(start..start + text.len());
        (self.look)(Found { field: self.field, within: self.within, text: text.into(), place });
        Ok(())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        (self.look)(Found { field: self.field, within: self.within, text: text.into(), place: None });
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut entries: A) -> Result<(), A::Error> {
        let Self { whole, own_words, within, field, look } = self;
        while entries.next_element_seed(Walk { whole, own_words, within, field, look: &mut *look })?.is_some()
        {
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'a>>(self, mut fields: A) -> Result<(), A::Error> {
        let Self { whole, own_words, within: _, field: outer, look } = self;
        while let Some(name) = fields.next_key::<String>()? {
            if own_words.contains(&name.as_str()) {
                fields.next_value::<serde::de::IgnoredAny>()?;
                continue;
            }
            // `{"conversation": {"id": …}}` is a conversation, too.
            let is_its_id = name == "id" && matches!(outer, "conversation" | "container");
            let field = if is_its_id { outer } else { &name };
            fields.next_value_seed(Walk { whole, own_words, within: outer, field, look: &mut *look })?;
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
