//! The part of a record that says why its request failed.

use crate::text::Text;
use serde::{Deserialize, Serialize};

/// The reason for a failure. It never holds prompt text, so it is exported with the record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Failure {
    /// One sentence for people.
    #[serde(rename = "failure_summary")]
    pub summary: Option<Text>,
    /// The provider's code for the error that ended the request.
    pub provider_code: Option<Text>,
    /// Identifies the provider's message. It may quote the prompt, so it is stored among the bodies.
    pub provider_message_id: Option<u64>,
    /// The name of a model that is unknown or not allowed.
    pub refused_model: Option<Text>,
    /// The id of the budget that refused the request.
    pub limit_budget: Option<u64>,
    /// That budget's subject.
    pub limit_subject: Option<Text>,
    /// Its limit in words, such as `$25 a month`.
    pub limit_text: Option<Text>,
    /// When it resets or has refilled enough, in milliseconds since 1970.
    pub limit_resets_at_ms: Option<u64>,
}
