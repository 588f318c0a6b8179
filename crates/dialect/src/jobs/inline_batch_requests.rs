//! Reads and writes the calls that create a batch with its requests inline, in Anthropic's and Gemini's APIs.
//!
//! The calls are parsed strictly and written anew, because an unknown field might name another model or more
//! requests.

use crate::operations::validate_and_rewrite_batch::object;
use crate::providers::gemini::url_path::method_path;
use crate::wire::json_scan;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::{Insert, apply_edits};
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde_json::json;

/// One request of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InlineRequest {
    /// The client's id for it. Gemini's requests have none.
    pub id: Option<String>,
    /// The request, as it would be sent alone.
    pub body: Bytes,
    /// The fields that precede the request in its entry, with a comma after each.
    head: String,
}

/// The call that creates a message batch (<https://platform.claude.com/docs/en/api/creating-message-batches>).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageBatch {
    /// The requests. There is at least one.
    pub requests: Vec<InlineRequest>,
}

/// The call that creates a Gemini batch (<https://ai.google.dev/api/batch-api>).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GeminiBatch {
    /// The requests. There is at least one.
    pub requests: Vec<InlineRequest>,
    display_name: String,
    priority: Option<serde_json::Value>,
}

const NO_REQUESTS: InvalidRequest =
    InvalidRequest::WrongType { field: "requests", expected: "a list of at least one request" };

impl MessageBatch {
    /// Parses the call.
    ///
    /// # Errors
    /// A field is missing, unknown or duplicated.
    pub fn parse(body: &Bytes) -> Result<Self, InvalidRequest> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Call<'a> {
            #[serde(borrow)]
            requests: Vec<Entry<'a>>,
        }
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Entry<'a> {
            custom_id: String,
            #[serde(borrow)]
            params: &'a RawValue,
        }
        let Call { requests } = object(body, "the batch")?;
        let requests = requests.into_iter().map(|Entry { custom_id, params }| InlineRequest {
            head: format!(r#""custom_id":{},"#, json!(custom_id)),
            id: Some(custom_id),
            body: body.slice_ref(params.get().as_bytes()),
        });
        let requests: Vec<_> = requests.collect();
        if requests.is_empty() { Err(NO_REQUESTS) } else { Ok(Self { requests }) }
    }

    /// Writes the call.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        encode(r#"{"requests":["#, (&self.requests, "params"), "]}")
    }
}

impl GeminiBatch {
    /// Parses the call. The model of every request is the one in the URL.
    ///
    /// # Errors
    /// A field is missing, unknown or duplicated, or the requests are in a file.
    pub fn parse(body: &Bytes) -> Result<Self, InvalidRequest> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Call<'a> {
            #[serde(borrow)]
            batch: Batch<'a>,
        }
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "camelCase")]
        struct Batch<'a> {
            #[serde(default, rename = "model")]
            _model: Option<String>,
            #[serde(default, alias = "display_name")]
            display_name: Option<String>,
            #[serde(default)]
            priority: Option<serde_json::Value>,
            #[serde(borrow, alias = "input_config")]
            input_config: Input<'a>,
        }
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields, rename_all = "camelCase")]
        struct Input<'a> {
            #[serde(default, alias = "file_name")]
            file_name: Option<String>,
            #[serde(borrow, default)]
            requests: List<'a>,
        }
        #[derive(Default, Deserialize)]
        #[serde(deny_unknown_fields)]
        struct List<'a> {
            #[serde(borrow)]
            requests: Vec<Entry<'a>>,
        }
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Entry<'a> {
            #[serde(borrow)]
            request: &'a RawValue,
            #[serde(borrow, default)]
            metadata: Option<&'a RawValue>,
        }
        let Call { batch: Batch { display_name, priority, input_config, .. } } = object(body, "the batch")?;
        if input_config.file_name.is_some() {
            let expected =
                "left out, and the requests sent inline: Google does not let the gateway read the file";
            return Err(InvalidRequest::WrongType { field: "fileName", expected });
        }
        let requests = input_config.requests.requests.into_iter().map(|Entry { request, metadata }| {
            let head = metadata.map(|metadata| format!(r#""metadata":{metadata},"#)).unwrap_or_default();
            InlineRequest { id: None, body: body.slice_ref(request.get().as_bytes()), head }
        });
        let (requests, display_name): (Vec<_>, _) = (requests.collect(), display_name.unwrap_or_default());
        if requests.is_empty() { Err(NO_REQUESTS) } else { Ok(Self { requests, display_name, priority }) }
    }

    /// Writes the call for the provider's `model`, and returns it after its path. `marker` becomes the first word
    /// of the display name.
    #[must_use]
    pub fn encode(mut self, model: &str, marker: &str) -> (String, Bytes) {
        let name = json!(format!("models/{model}")).to_string();
        for request in &mut self.requests {
            request.body = replace_field(&request.body, "model", &name);
        }
        let display_name = json!(format!("{marker} {}", self.display_name));
        let priority = self.priority.map(|priority| format!(r#""priority":{priority},"#)).unwrap_or_default();
        let before = format!(
            r#"{{"batch":{{"displayName":{display_name},{priority}"inputConfig":{{"requests":{{"requests":["#
        );
        (method_path(model, "batchGenerateContent"), encode(&before, (&self.requests, "request"), "]}}}}"))
    }
}

/// Replaces the value of every top-level field with this name.
pub(super) fn replace_field(body: &Bytes, name: &str, value: &str) -> Bytes {
    let fields = if body.starts_with(b"{") { json_scan::fields(body) } else { Vec::new() };
    let named = fields.into_iter().filter(|field| json_scan::text(&body[field.name.clone()]) == name);
    apply_edits(body, named.map(|field| (field.value, Insert::Owned(value.to_owned()))).collect())
}

fn encode(before: &str, (requests, field): (&[InlineRequest], &str), after: &str) -> Bytes {
    let mut call = before.as_bytes().to_vec();
    for (index, InlineRequest { head, body, .. }) in requests.iter().enumerate() {
        let comma = if index == 0 { "" } else { "," };
        call.extend_from_slice(format!(r#"{comma}{{{head}"{field}":"#).as_bytes());
        call.extend_from_slice(body);
        call.push(b'}');
    }
    call.extend_from_slice(after.as_bytes());
    call.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_request_of_a_gemini_batch_gets_the_model_of_its_url() {
        let call = r#"{"batch":{"display_name":"x","input_config":{"requests":{"requests":[
            {"request":{"model":"models/dear","contents":[]},"metadata":{"k":"1"}},{"request":{"contents":[]}}]}}}}"#;
        let (path, body) = GeminiBatch::parse(&call.into()).unwrap().encode("cheap", "mark");
        let requests = json!([
            { "request": { "model": "models/cheap", "contents": [] }, "metadata": { "k": "1" } },
            { "request": { "contents": [] } },
        ]);
        let batch =
            json!({ "displayName": "mark x", "inputConfig": { "requests": { "requests": requests } } });
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&body).unwrap(), json!({ "batch": batch }));
        assert_eq!(path, "models/cheap:batchGenerateContent");
    }

    #[test]
    fn a_call_that_can_be_read_in_two_ways_is_refused() {
        for call in [
            r#"{"requests":[]}"#,
            r#"{"requests":[{"custom_id":"a","params":{},"params":{}}]}"#,
            r#"{"requests":[{"custom_id":"a","params":{}}],"more":[]}"#,
        ] {
            assert!(MessageBatch::parse(&call.into()).is_err(), "{call}");
        }
        let file = GeminiBatch::parse(&r#"{"batch":{"inputConfig":{"fileName":"files/a"}}}"#.into());
        assert!(file.unwrap_err().to_string().contains("inline"));
    }
}
