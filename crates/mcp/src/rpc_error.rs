//! The errors that JSON-RPC and MCP define.

use crate::STATELESS_REVISION;
use bytes::Bytes;
use serde_json::{Value, json};

/// A JSON-RPC error. Its message quotes nothing from the request's arguments.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct RpcError {
    /// The numeric code.
    pub code: i64,
    /// The explanation.
    pub message: String,
    /// The details, or null.
    pub data: Value,
}

impl RpcError {
    /// The body is not JSON.
    pub const PARSE_ERROR: i64 = -32_700;
    /// The body is not one JSON-RPC message.
    pub const INVALID_REQUEST: i64 = -32_600;
    /// The method does not exist.
    pub const METHOD_NOT_FOUND: i64 = -32_601;
    /// A parameter is missing or invalid.
    pub const INVALID_PARAMS: i64 = -32_602;
    /// A header is missing, or contradicts the body.
    pub const HEADER_MISMATCH: i64 = -32_020;

    /// Creates an error without details.
    pub fn new(code: i64, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), data: Value::Null }
    }

    /// Creates the error for a stateless revision that the gateway cannot merge.
    #[must_use]
    pub fn unsupported_revision(requested: &str) -> Self {
        let data = json!({ "supported": [STATELESS_REVISION], "requested": requested });
        Self { data, ..Self::new(-32_022, "this protocol revision is not supported") }
    }

    /// Returns the response to the request whose id is this JSON.
    #[must_use]
    pub fn response(&self, id: Option<&str>) -> Bytes {
        let mut error = json!({ "code": self.code, "message": self.message });
        if !self.data.is_null() {
            error["data"] = self.data.clone();
        }
        format!(r#"{{"jsonrpc":"2.0","id":{},"error":{error}}}"#, id.unwrap_or("null")).into()
    }
}
