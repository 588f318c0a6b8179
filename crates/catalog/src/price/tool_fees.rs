//! Fees of the tools that a provider runs.

use quorate_domain::{HostedTool, UnitPrice};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A thousandth of a US dollar, in pico-USD.
pub(super) const MILLI_USD: u64 = 1_000_000_000;

/// The fee for one call of each hosted tool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ToolFees {
    /// The US dollars for one web search that the provider runs. If it is unknown, $0.01 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub web_search: Option<UnitPrice>,
    /// The US dollars for all web searches of one request, as Gemini 2 bills them. It is ignored if
    /// `web_search` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grounded_request: Option<UnitPrice>,
    /// The US dollars for one search in stored files. If it is unknown, $0.0025 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file_search: Option<UnitPrice>,
    /// The US dollars for one container in which the provider runs code. If it is unknown, $0.03 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code_execution: Option<UnitPrice>,
    /// The US dollars for one image that the provider's tool generates. If it is unknown, $0.25 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_generation: Option<UnitPrice>,
    /// The US dollars for one query to a map service. If it is unknown, $0.025 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maps_search: Option<UnitPrice>,
}

impl ToolFees {
    /// Returns the fee of a tool if it is known.
    #[must_use]
    pub fn stated(&self, tool: HostedTool) -> Option<UnitPrice> {
        match tool {
            HostedTool::WebSearch => self.web_search.or(self.grounded_request),
            HostedTool::FileSearch => self.file_search,
            HostedTool::CodeExecution => self.code_execution,
            HostedTool::ImageGeneration => self.image_generation,
            HostedTool::MapsSearch => self.maps_search,
        }
    }

    /// Returns how many times the fee is due for this many calls.
    pub(super) fn billed_calls(&self, tool: HostedTool, calls: u32) -> u32 {
        let is_once = self.web_search.is_none() && self.grounded_request.is_some();
        if tool == HostedTool::WebSearch && is_once { calls.min(1) } else { calls }
    }

    /// Returns the list price of the large vendors, for a tool whose fee is not known.
    pub(super) const fn assumed(tool: HostedTool) -> UnitPrice {
        UnitPrice::new(match tool {
            HostedTool::WebSearch => 10 * MILLI_USD,
            HostedTool::FileSearch => 5 * MILLI_USD / 2,
            HostedTool::CodeExecution => 30 * MILLI_USD,
            HostedTool::ImageGeneration => 250 * MILLI_USD,
            HostedTool::MapsSearch => 25 * MILLI_USD,
        })
    }
}
