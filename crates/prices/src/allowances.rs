//! What hosted tools and documents ordinarily add to a prompt. `bounds.mode = "estimate"` reserves that.
//!
//! The figures are above the median of recorded responses, and six times their total is above the largest.

use crate::family::identity;
use quorate_catalog::ModelSpec;
use quorate_domain::{HostedTool, Tokens};

/// The allowance for one page of a document.
pub const PAGE_TOKENS: Tokens = Tokens::new(3_000);

/// The allowance for one kind of hosted tool in one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ToolAllowance {
    /// The number of calls.
    pub calls: u32,
    /// The tokens that each call adds to the prompt.
    pub result: Tokens,
}

impl ToolAllowance {
    /// Returns the allowance of a tool at a model.
    #[must_use]
    pub fn of(model: &ModelSpec, tool: HostedTool) -> Self {
        let is = |family| identity(model).contains(family);
        let (calls, result) = match tool {
            HostedTool::WebSearch if is("claude") => (3, 17_000),
            // Google bills a fee for a search, and little for its results.
            HostedTool::WebSearch if is("gemini") => (3, 2_000),
            HostedTool::WebSearch | HostedTool::FileSearch => (3, 8_000),
            HostedTool::CodeExecution | HostedTool::MapsSearch => (3, 2_000),
            HostedTool::ImageGeneration => (1, 3_000),
        };
        Self { calls, result: Tokens::new(result) }
    }
}
