//! Reads a job's object: whether the job has ended, and where its results are.

use super::job_api::JobApi;
use crate::chat::read_response;
use crate::wire::BodyFields;
use crate::wire::json_scan::span_of;
use crate::wire::percent_encoding::encode_segment;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;
use std::ops::Range;

/// The state of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobStatus {
    /// It may still do billed work. A state that this release does not know counts as this one.
    Running,
    /// It will do no more.
    Ended(JobEnd),
}

/// A job that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobEnd {
    /// `job_failed`, `job_expired` or `job_cancelled`, or `None` if the job ran to its end.
    pub error: Option<&'static str>,
    /// The place of the results.
    pub results: JobResults,
    /// The number of requests that succeeded, if the provider says it. Results with fewer are incomplete.
    pub n_succeeded: Option<u64>,
    /// The ids of the files that the provider made for the job.
    pub files: Vec<String>,
}

/// The place of an ended job's results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobResults {
    /// No request succeeded, so nothing is billed.
    Nothing,
    /// One result a line, at this path.
    Lines(String),
    /// These ranges of the job's object.
    Inline(Vec<Range<usize>>),
    /// The provider may bill work, but shows no results.
    Unknown,
}

impl JobApi {
    /// Reads a job's object. Returns `None` if it is not one.
    #[must_use]
    pub fn read_status(self, object: &[u8]) -> Option<JobStatus> {
        let fields = BodyFields::read(object);
        let at = |path: &str| fields.scalar_at(path.split('.'));
        let state = at(match self {
            Self::OpenAiBatch | Self::BackgroundResponse => "status",
            Self::AnthropicBatch => "processing_status",
            Self::GeminiBatch => "metadata.state",
        })?;
        // Gemini's states begin with `BATCH_STATE_` or `JOB_STATE_`.
        let error = match state.to_ascii_lowercase().rsplit("state_").next()? {
            "completed" | "incomplete" | "ended" | "succeeded" => None,
            "failed" => Some("job_failed"),
            "expired" => Some("job_expired"),
            "cancelled" => Some("job_cancelled"),
            _ => return Some(JobStatus::Running),
        };
        let count = |path| at(path).and_then(|count| count.parse::<u64>().ok());
        let file = |field| at(field).map(Cow::into_owned).filter(|id| !id.is_empty());
        let has_failed = error == Some("job_failed");
        let (results, n_succeeded) = match self {
            Self::OpenAiBatch => {
                let n_succeeded = count("request_counts.completed");
                let path = file("output_file_id").map(|id| format!("files/{}/content", encode_segment(&id)));
                let is_free = n_succeeded.map_or(has_failed, |count| count == 0);
                (path.map_or(without_results(is_free), JobResults::Lines), n_succeeded)
            }
            Self::AnthropicBatch => match count("request_counts.succeeded") {
                Some(0) => (JobResults::Nothing, Some(0)),
                count => (JobResults::Lines(format!("{}/results", self.path(&at("id")?))), count),
            },
            Self::GeminiBatch => {
                // Google leaves out a count of zero. A batch that did not succeed has no results, and its
                // requests may still count as pending although they ran. So only failed requests are free.
                let n_succeeded = count("metadata.batchStats.successfulRequestCount");
                let n_failed = count("metadata.batchStats.failedRequestCount");
                let is_free = n_failed.is_some() && n_failed == count("metadata.batchStats.requestCount");
                let results = inline_results(object).into_iter().find(|results| !results.is_empty());
                (results.map_or(without_results(is_free), JobResults::Inline), n_succeeded)
            }
            Self::BackgroundResponse => match read_response(object).usage.found() {
                Some(usage) if usage.total().get() > 0 => {
                    (JobResults::Inline(std::iter::once(0..object.len()).collect()), None)
                }
                Some(_) | None => (without_results(has_failed), None),
            },
        };
        let files = ["output_file_id", "error_file_id"].into_iter().filter_map(file).collect();
        Some(JobStatus::Ended(JobEnd { error, results, n_succeeded, files }))
    }

    /// Returns the range of every result within a job's object, in order, even if it has two copies of each.
    #[must_use]
    pub fn inline_results(self, object: &[u8]) -> Vec<Range<usize>> {
        let mut all = if self == Self::GeminiBatch { inline_results(object).concat() } else { Vec::new() };
        all.sort_by_key(|range| range.start);
        all
    }
}

const fn without_results(is_free: bool) -> JobResults {
    if is_free { JobResults::Nothing } else { JobResults::Unknown }
}

/// Returns the results of a Gemini batch, which has them both in its response and in its metadata.
fn inline_results(object: &[u8]) -> [Vec<Range<usize>>; 2] {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Operation<'a> {
        #[serde(borrow)]
        response: Output<'a>,
        #[serde(borrow)]
        metadata: Metadata<'a>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Metadata<'a> {
        #[serde(borrow)]
        output: Output<'a>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Output<'a> {
        #[serde(borrow, rename = "inlinedResponses")]
        list: List<'a>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct List<'a> {
        #[serde(borrow, rename = "inlinedResponses")]
        entries: Vec<&'a RawValue>,
    }
    let Operation { response, metadata } = serde_json::from_slice(object).unwrap_or_default();
    [response, metadata.output]
        .map(|output| output.list.entries.iter().map(|entry| span_of(entry.get(), object)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn results(api: JobApi, object: &Value) -> Option<JobResults> {
        match api.read_status(object.to_string().as_bytes()).unwrap() {
            JobStatus::Running => None,
            JobStatus::Ended(end) => Some(end.results),
        }
    }

    #[test]
    fn a_job_is_free_only_if_its_provider_says_that_nothing_succeeded() {
        use JobApi::{AnthropicBatch, BackgroundResponse, GeminiBatch, OpenAiBatch};
        let (free, unknown) = (Some(JobResults::Nothing), Some(JobResults::Unknown));
        let gemini = |state, stats| json!({ "metadata": { "state": state, "batchStats": stats } });
        for (api, object, expected) in [
            (OpenAiBatch, json!({ "status": "cancelling", "request_counts": { "completed": 0 } }), &None),
            (OpenAiBatch, json!({ "status": "paused" }), &None),
            (OpenAiBatch, json!({ "status": "failed" }), &free),
            (OpenAiBatch, json!({ "status": "expired", "request_counts": { "completed": 0 } }), &free),
            (OpenAiBatch, json!({ "status": "expired", "request_counts": { "completed": 2 } }), &unknown),
            (OpenAiBatch, json!({ "status": "COMPLETED", "output_file_id": "" }), &unknown),
            (AnthropicBatch, json!({ "processing_status": "canceling" }), &None),
            (
                AnthropicBatch,
                json!({ "processing_status": "ended", "request_counts": { "succeeded": 0 } }),
                &free,
            ),
            (GeminiBatch, gemini("BATCH_STATE_RUNNING", json!({})), &None),
            (GeminiBatch, gemini("BATCH_STATE_EXPIRED", json!({ "requestCount": "2" })), &unknown),
            (
                GeminiBatch,
                gemini("BATCH_STATE_FAILED", json!({ "requestCount": "2", "failedRequestCount": "1" })),
                &unknown,
            ),
            (
                GeminiBatch,
                gemini("BATCH_STATE_FAILED", json!({ "requestCount": "2", "failedRequestCount": "2" })),
                &free,
            ),
            (GeminiBatch, gemini("BATCH_STATE_EXPIRED", json!({})), &unknown),
            (GeminiBatch, gemini("JOB_STATE_FAILED", json!({ "successfulRequestCount": "1" })), &unknown),
            (GeminiBatch, gemini("BATCH_STATE_CANCELLED", json!({ "requestCount": "2" })), &unknown),
            (BackgroundResponse, json!({ "status": "failed", "usage": null }), &free),
            (BackgroundResponse, json!({ "status": "cancelled", "usage": null }), &unknown),
        ] {
            assert_eq!(&results(api, &object), expected, "{object}");
        }
        assert_eq!(OpenAiBatch.read_status(b"<html>"), None);
    }

    #[test]
    fn gemini_results_are_counted_once_and_found_twice() {
        let output =
            json!({ "inlinedResponses": { "inlinedResponses": [{ "response": {} }, { "error": {} }] } });
        let object =
            json!({ "metadata": { "state": "BATCH_STATE_SUCCEEDED", "output": output }, "response": output });
        assert!(
            matches!(results(JobApi::GeminiBatch, &object), Some(JobResults::Inline(it)) if it.len() == 2)
        );
        assert_eq!(JobApi::GeminiBatch.inline_results(object.to_string().as_bytes()).len(), 4);
    }
}
