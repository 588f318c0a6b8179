//! The settings of active health checks, which detect a failing provider before a client's request does.

use quorate_domain::Span;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const PATH_LENGTH_MAX: usize = 256;

/// A `GET` request that each node sends to a provider periodically.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct HealthCheck {
    /// The path to request. It is relative to `base_url`, or to its host if it starts with `/`.
    pub path: CheckPath,
    /// The time from the start of one check to the start of the next.
    #[serde(rename = "interval_ms")]
    pub interval: Span,
    /// How long a check waits for the status of the response.
    #[serde(rename = "timeout_ms")]
    pub timeout: Span,
}

/// The default path is `models`, because nearly every vendor lists its models free of charge.
impl Default for HealthCheck {
    fn default() -> Self {
        Self {
            path: CheckPath("models".to_owned()),
            interval: Span::from_millis(10_000),
            timeout: Span::from_millis(5_000),
        }
    }
}

/// A path relative to a provider's base URL, or to its host if the path starts with a slash. It cannot lead
/// to another host, which would receive the credential.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
pub struct CheckPath(String);

/// The error for an invalid health check path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a health check path must be up to {PATH_LENGTH_MAX} characters of A-Z a-z 0-9 . _ - and single \
     slashes, such as models or /health"
)]
pub struct CheckPathError;

impl TryFrom<String> for CheckPath {
    type Error = CheckPathError;

    fn try_from(text: String) -> Result<Self, CheckPathError> {
        let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte));
        let is_path = is_plain && text.len() <= PATH_LENGTH_MAX && !text.contains("//");
        is_path.then_some(Self(text)).ok_or(CheckPathError)
    }
}

impl From<CheckPath> for String {
    fn from(path: CheckPath) -> Self {
        path.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_leads_to_another_host() {
        let is_path = |text: &str| CheckPath::try_from(text.to_owned()).is_ok();
        assert!(["models", "/health", "models/gpt-4.1"].into_iter().all(is_path));
        assert!(
            !["//other.example", "https:other.example", r"/\other.example", "/\t/a", "a?b"]
                .into_iter()
                .any(is_path)
        );
    }
}
