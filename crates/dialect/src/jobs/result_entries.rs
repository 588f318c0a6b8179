//! Reads the results of a job's requests, one at a time.

use super::job_api::JobApi;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::chat::response::parse_usage::Usage;
use crate::chat::response::read_usage_and_error::read_response_noting;
use crate::chat::response::unknown_counters::UnknownCounters;
use crate::operations::validate_and_rewrite_batch::request_id;
use crate::wire::json_scan::span_of;
use crate::wire::upstream_body::BodyFormat;
use bytes::{Bytes, BytesMut};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde_json::json;
use std::ops::Range;

/// The longest line of a result file. A response with several generated images fits.
const LINE_BYTES_MAX: usize = 24 << 20;

/// The result of one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobResult {
    /// The client's id for the request.
    pub id: Option<String>,
    /// The range of the response within the entry, or `None` if the request failed and is not billed.
    pub response: Option<Range<usize>>,
}

/// The fields of an entry in any of the APIs.
#[derive(Deserialize)]
struct Entry<'a> {
    #[serde(borrow, default)]
    custom_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    response: Option<&'a RawValue>,
    #[serde(borrow, default)]
    result: Option<&'a RawValue>,
    #[serde(borrow, default)]
    error: Option<&'a RawValue>,
    #[serde(borrow, default)]
    metadata: Option<&'a RawValue>,
}

/// OpenAI's `response`, or Anthropic's `result`.
#[derive(Deserialize)]
struct Wrapper<'a> {
    #[serde(default)]
    status_code: Option<u16>,
    #[serde(default, rename = "type")]
    kind: Option<String>,
    #[serde(borrow, default, alias = "message")]
    body: Option<&'a RawValue>,
}

impl JobApi {
    /// Reads one entry of a job's results. Returns `None` if it is not one.
    #[must_use]
    pub fn read_result(self, entry: &[u8]) -> Option<JobResult> {
        let Entry { custom_id, response, result, error, .. } = serde_json::from_slice(entry).ok()?;
        let body = match (self, response.or(result)) {
            (Self::BackgroundResponse, _) => {
                return Some(JobResult { id: None, response: Some(0..entry.len()) });
            }
            (_, None) => error.map(|_| None)?,
            (Self::GeminiBatch, Some(response)) => Some(response),
            (Self::OpenAiBatch | Self::AnthropicBatch, Some(wrapper)) => {
                let Wrapper { status_code, kind, body } = serde_json::from_str(wrapper.get()).ok()?;
                let has_failed = status_code.is_some_and(|code| code >= 400)
                    || kind.is_some_and(|kind| kind != "succeeded");
                if has_failed { None } else { Some(body?) }
            }
        };
        Some(JobResult {
            id: custom_id.map(request_id),
            response: body.map(|body| span_of(body.get(), entry)),
        })
    }

    /// Returns the usage of a result's response, if it has any.
    #[must_use]
    pub fn read_usage(self, response: Bytes) -> Option<Usage> {
        self.read_usage_noting(response, &mut UnknownCounters::default())
    }

    /// Does the same, and notes the counters that it does not know.
    #[doc(hidden)]
    pub fn read_usage_noting(self, response: Bytes, unknown: &mut UnknownCounters) -> Option<Usage> {
        let metadata = ResponseMetadata { id: String::new(), model: String::new(), created: 0 };
        let decoded = self.dialect().decode_response(response, BodyFormat::OpenAis, metadata);
        read_response_noting(&decoded, unknown).usage.found()
    }

    /// Returns an entry for the same request that reports an error in place of its response.
    #[must_use]
    pub fn failed_result(self, entry: &[u8], code: &str, message: &str) -> Bytes {
        let entry = serde_json::from_slice::<Entry<'_>>(entry).ok();
        let (id, metadata) = entry.map(|entry| (entry.custom_id, entry.metadata)).unwrap_or_default();
        let failed = match self {
            Self::OpenAiBatch | Self::BackgroundResponse => {
                json!({ "id": code, "custom_id": id, "response": null, "error": { "code": code, "message": message } })
            }
            Self::AnthropicBatch => {
                let error = json!({ "type": "invalid_request_error", "code": code, "message": message });
                json!({ "custom_id": id, "result": { "type": "errored", "error": { "type": "error", "error": error } } })
            }
            // 3 is Google's code for an invalid argument.
            Self::GeminiBatch => json!({ "metadata": metadata, "error": { "code": 3, "message": message } }),
        };
        failed.to_string().into()
    }
}

/// Splits a result file into lines as its chunks arrive. It holds only one line and one chunk.
#[derive(Debug, Default)]
pub struct LineSplitter {
    buffer: BytesMut,
    /// The length of the part of the buffer that has no line break.
    searched: usize,
    /// Whether the rest of the current line is dropped.
    is_skipping: bool,
}

/// A line of a result file is too long to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a line of the results is longer than {LINE_BYTES_MAX} bytes")]
pub struct LineTooLong;

impl LineSplitter {
    /// Adds a chunk, or with `None` ends the file. Call it only when [`Self::next_line`] has no more.
    ///
    /// # Errors
    /// See [`LineTooLong`].
    pub fn feed(&mut self, chunk: Option<&[u8]>) -> Result<(), LineTooLong> {
        if self.buffer.len() > LINE_BYTES_MAX {
            return Err(LineTooLong);
        }
        self.buffer.extend_from_slice(chunk.unwrap_or(b"\n"));
        Ok(())
    }

    /// Drops the line that is too long, so that the chunk can be fed again.
    pub fn skip_line(&mut self) {
        *self = Self { is_skipping: true, ..Self::default() };
    }

    /// Returns the next complete line that is not blank, without its line break.
    pub fn next_line(&mut self) -> Option<Bytes> {
        loop {
            let Some(end) = memchr::memchr(b'\n', &self.buffer[self.searched..]) else {
                if self.is_skipping {
                    self.buffer.clear();
                }
                self.searched = self.buffer.len();
                return None;
            };
            let line = self.buffer.split_to(std::mem::take(&mut self.searched) + end + 1).freeze();
            let text = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&line).trim_ascii();
            if !std::mem::take(&mut self.is_skipping) && !text.is_empty() {
                return Some(line.slice_ref(text));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_successful_request_has_a_response() {
        let response = |api: JobApi, entry: &'static str| {
            api.read_result(entry.as_bytes()).map(|result| result.response.map(|range| &entry[range]))
        };
        for (api, entry, expected) in [
            (
                JobApi::OpenAiBatch,
                r#"{"response":{"status_code":200,"body":{"a":1}},"error":null}"#,
                Some(Some(r#"{"a":1}"#)),
            ),
            (JobApi::OpenAiBatch, r#"{"response":{"status_code":400,"body":{}}}"#, Some(None)),
            (JobApi::OpenAiBatch, r#"{"response":null,"error":{"code":"batch_expired"}}"#, Some(None)),
            (JobApi::OpenAiBatch, r#"{"response":{"status_code":200}}"#, None),
            (JobApi::OpenAiBatch, r#"{"custom_id":"1"}"#, None),
            (JobApi::AnthropicBatch, r#"{"result":{"type":"succeeded","message":{}}}"#, Some(Some("{}"))),
            (JobApi::AnthropicBatch, r#"{"result":{"type":"canceled"}}"#, Some(None)),
            (JobApi::GeminiBatch, r#"{"response":{"b":2},"metadata":{}}"#, Some(Some(r#"{"b":2}"#))),
            (JobApi::GeminiBatch, r#"{"response":{"#, None),
        ] {
            assert_eq!(response(api, entry), expected, "{entry}");
        }
    }

    #[test]
    fn the_lines_after_a_skipped_one_are_read() {
        let (mut splitter, long) = (LineSplitter::default(), vec![b'x'; LINE_BYTES_MAX + 1]);
        splitter.feed(Some(&long)).unwrap();
        assert_eq!((splitter.next_line(), splitter.feed(Some(&long))), (None, Err(LineTooLong)));
        splitter.skip_line();
        splitter.feed(Some(&long)).unwrap();
        assert_eq!(splitter.next_line(), None);
        splitter.feed(Some(b"x\nnext\n")).unwrap();
        assert_eq!(splitter.next_line().unwrap(), "next");
    }

    #[test]
    fn lines_are_the_same_however_the_file_is_cut() {
        let file = "\u{feff}one\r\n\n two \nthree".as_bytes();
        for size in 1..=file.len() {
            let (mut splitter, mut lines) = (LineSplitter::default(), Vec::new());
            for chunk in file.chunks(size).map(Some).chain([None]) {
                splitter.feed(chunk).unwrap();
                lines.extend(std::iter::from_fn(|| splitter.next_line()));
            }
            assert_eq!(lines, ["one", "two", "three"], "{size}");
        }
    }
}
