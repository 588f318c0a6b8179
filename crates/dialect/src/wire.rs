//! Byte-level formats that are independent of chat: JSON, server-sent events, multipart forms and error
//! bodies.

pub(crate) mod attach_native_response;
pub(crate) mod aws_event_stream;
pub mod byte_masks;
pub(crate) mod chunk_buffer;
pub(crate) mod editable_json;
mod event_reader;
mod field_lookup;
pub(crate) mod google_field_names;
pub(crate) mod json_scan;
pub(crate) mod lazy_json_string;
pub(crate) mod multipart;
pub(crate) mod normalise_base64;
pub(crate) mod object_reader;
pub(crate) mod openai_error_body;
pub(crate) mod percent_encoding;
pub(crate) mod request_error;
pub(crate) mod splice;
pub(crate) mod sse;
pub(crate) mod translated_request;
pub(crate) mod typed_fields;
pub(crate) mod upstream_body;
pub(crate) mod walk_json_schema;

pub use event_reader::{EventReader, ServerEvent};
pub use field_lookup::BodyFields;
pub use json_scan::json_body::JsonBody;
pub use multipart::{Form, FormFile};
pub use openai_error_body::{ErrorBody, ErrorKind};
pub use request_error::InvalidRequest;
pub use splice::replace_ranges;
pub use sse::DONE;

/// Panics unless the scanner reads these bytes as `serde_json` does.
#[cfg(fuzzing)]
pub fn compare_with_serde_json(bytes: &[u8]) {
    json_scan::same_as_serde_json::check(bytes);
}
