//! Describes an error for the request's record, which must hold no prompt text.

use super::content::ContentError;
use super::mcp::McpError;
use super::request_error::RequestError;
use quorate_dialect::wire::InvalidRequest;

impl RequestError {
    /// Returns the client's message, without the parts that may quote the request's content.
    pub(crate) fn summary(&self) -> String {
        if let Self::Denied(denial) = self {
            denial.summary()
        } else if let Self::Mcp(McpError::LoginRequired { server, link, .. }) = self
            && !link.is_empty()
        {
            format!("the user has not logged in at the MCP server {server}")
        } else if let Self::ModelNotFound(model) = self {
            format!("the model {model:?} does not exist")
        } else if let Self::Invalid(InvalidRequest::NotJson { .. }) = self {
            // The parser quotes a string that it did not expect.
            "the body is not valid JSON for this endpoint".to_owned()
        } else if let Self::Content(ContentError::Blocked { guardrail, is_output, .. }) = self {
            // A guardrail service may quote the text in its reason.
            ContentError::Blocked {
                guardrail: guardrail.clone(),
                is_output: *is_output,
                reason: String::new(),
            }
            .to_string()
        } else {
            self.to_string()
        }
    }

    /// Returns the name of the model, if that is unknown or not allowed.
    pub(crate) fn refused_model(&self) -> Option<&str> {
        let (Self::ModelNotFound(model)
        | Self::ModelNotAllowed(model)
        | Self::ModelNotPriced(model)
        | Self::ModelIncomplete(model, _)) = self
        else {
            return None;
        };
        Some(model)
    }
}
