//! The table of the request fields that name a stored object.
//!
//! An object for which no response seals an id, such as a vector store, is always refused.

use crate::api_and_operation_enums::client_api::ClientApi;

/// What a request does with the object that an id names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdUse {
    /// The provider reads or changes the object.
    Object,
    /// The provider reads an audio clip or an image that it has generated. Release 0.3.0 did not seal these ids.
    Media,
    /// The provider only compares the object's prompt with this one. An unknown id is sent as `null`.
    Comparison,
    /// The provider reads its stored reasoning. The id is not always sealed, and other providers ignore it.
    Reasoning,
    /// The id is not the client's, but the request holds the object itself.
    Label,
}

/// A field that names a stored object.
#[derive(Clone, Copy)]
pub(super) struct IdField {
    pub(super) name: &'static str,
    /// The names that the enclosing object may have, or none for any. The top level has the empty name.
    pub(super) parents: &'static [&'static str],
    /// The start of the values that are such ids.
    pub(super) prefix: &'static str,
    /// A word that every request with this field has, and few others.
    pub(super) marker: &'static str,
    /// The field beside this one that makes the id a mere label, because it holds the object itself.
    pub(super) content: Option<&'static str>,
    pub(super) id_use: IdUse,
}

/// The fields of one API.
pub(super) struct IdFields {
    /// The first row that matches counts.
    pub(super) references: &'static [IdField],
    /// The fields with free-form content from the client or the model, which are not searched.
    pub(super) free_form: &'static [&'static str],
}

const fn field(name: &'static str) -> IdField {
    IdField { name, parents: &[], prefix: "", marker: name, content: None, id_use: IdUse::Object }
}

const fn id_of(parent: &'static [&'static str; 1]) -> IdField {
    IdField { parents: parent, marker: parent[0], ..field("id") }
}

/// Built-in skills are public and have plain names.
const SKILL: IdField = IdField { prefix: "skill_", ..field("skill_id") };

const OPENAI_FIELDS: IdFields = IdFields {
    references: &[
        field("previous_response_id"),
        field("previous_request_id"),
        IdField { id_use: IdUse::Comparison, ..field("comparison_response_id") },
        field("file_id"),
        field("file_ids"),
        field("input_file_id"),
        IdField { parents: &["", "extra_body"], ..field("conversation") },
        id_of(&["conversation"]),
        IdField { parents: &["", "extra_body", "tools", "definition"], ..field("container") },
        id_of(&["container"]),
        field("container_id"),
        field("vector_store_ids"),
        SKILL,
        IdField { prefix: "audio_", id_use: IdUse::Media, ..id_of(&["audio"]) },
        IdField {
            prefix: "ig_",
            marker: "image_generation_call",
            content: Some("result"),
            id_use: IdUse::Media,
            ..id_of(&["input"])
        },
        IdField {
            prefix: "rs_",
            marker: "summary",
            content: Some("encrypted_content"),
            id_use: IdUse::Reasoning,
            ..id_of(&["input"])
        },
    ],
    free_form: &["metadata", "parameters", "schema", "arguments", "input_schema", "output_schema"],
};

const ANTHROPIC_FIELDS: IdFields = IdFields {
    references: &[
        field("file_id"),
        field("container"),
        id_of(&["container"]),
        IdField { parents: &["diagnostics"], id_use: IdUse::Comparison, ..field("previous_message_id") },
        field("previous_message_id"),
        SKILL,
    ],
    free_form: &["metadata", "input", "input_examples", "input_schema", "schema"],
};

/// Gemini accepts each field name in both camel case and snake case.
const GEMINI_FIELDS: IdFields = IdFields {
    references: &[
        field("cachedContent"),
        field("cached_content"),
        field("datastore"),
        field("engine"),
        field("fileSearchStoreNames"),
        field("file_search_store_names"),
        field("ragCorpus"),
        field("rag_corpus"),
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
    pub(super) const fn of(api: ClientApi) -> &'static Self {
        match api {
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions | ClientApi::Responses => {
                &OPENAI_FIELDS
            }
            ClientApi::Anthropic => &ANTHROPIC_FIELDS,
            ClientApi::Gemini => &GEMINI_FIELDS,
        }
    }
}
