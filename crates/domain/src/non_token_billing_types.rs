//! The things besides tokens that decide a provider's bill: service tier, region, hosted tools and units.
//!
//! Dialects read them from requests and responses, and the catalogue prices them.

/// The service tier that a request asks for, or that a response was served at.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServiceTier {
    /// The published prices, or capacity that was paid for in advance.
    #[default]
    Ordinary,
    /// A line of a batch.
    Batch,
    /// Slower and cheaper.
    Flex,
    /// Served first, at a higher price.
    Priority,
    /// Generated faster, at a higher price. Includes Anthropic's `speed: "fast"`.
    Fast,
    /// Generated faster still.
    Ultrafast,
    /// A tier with an unknown name.
    Other,
}

impl ServiceTier {
    /// Finds the tier that a vendor's name stands for, in upper or lower case.
    #[must_use]
    pub fn named(name: &str) -> Self {
        const NAMES: [(&str, ServiceTier); 22] = [
            ("default", ServiceTier::Ordinary),
            ("standard", ServiceTier::Ordinary),
            ("auto", ServiceTier::Ordinary),
            ("", ServiceTier::Ordinary),
            ("on_demand", ServiceTier::Ordinary),
            ("on_demand_offpeak", ServiceTier::Ordinary),
            ("standard_only", ServiceTier::Ordinary),
            ("unspecified", ServiceTier::Ordinary),
            ("service_tier_unspecified", ServiceTier::Ordinary),
            ("traffic_type_unspecified", ServiceTier::Ordinary),
            // Paid for in advance, at OpenAI, Bedrock, OpenRouter and Vertex AI.
            ("scale", ServiceTier::Ordinary),
            ("reserved", ServiceTier::Ordinary),
            ("provisioned", ServiceTier::Ordinary),
            ("provisioned_throughput", ServiceTier::Ordinary),
            ("batch", ServiceTier::Batch),
            ("flex", ServiceTier::Flex),
            ("on_demand_flex", ServiceTier::Flex),
            ("priority", ServiceTier::Priority),
            ("on_demand_priority", ServiceTier::Priority),
            ("performance", ServiceTier::Priority),
            ("fast", ServiceTier::Fast),
            ("ultrafast", ServiceTier::Ultrafast),
        ];
        NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map_or(Self::Other, |found| found.1)
    }

    /// Returns a name that [`Self::named`] reads back.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ordinary => "default",
            Self::Batch => "batch",
            Self::Flex => "flex",
            Self::Priority => "priority",
            Self::Fast => "fast",
            Self::Ultrafast => "ultrafast",
            Self::Other => "other",
        }
    }
}

/// The region that inference is restricted to, as in Anthropic's `inference_geo`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InferenceRegion {
    /// No restriction.
    #[default]
    Global,
    /// The United States.
    Us,
    /// The European Union.
    Eu,
    /// A region with an unknown name.
    Other,
}

impl InferenceRegion {
    /// Finds the region that a vendor's name stands for, in upper or lower case.
    #[must_use]
    pub fn named(name: &str) -> Self {
        const NAMES: [(&str, InferenceRegion); 5] = [
            ("global", InferenceRegion::Global),
            ("not_available", InferenceRegion::Global),
            ("", InferenceRegion::Global),
            ("us", InferenceRegion::Us),
            ("eu", InferenceRegion::Eu),
        ];
        NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map_or(Self::Other, |found| found.1)
    }

    /// Returns a name that [`Self::named`] reads back.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Global => "global",
            Self::Us => "us",
            Self::Eu => "eu",
            Self::Other => "other",
        }
    }
}

/// A tool that the provider runs and bills by the call.
///
/// Tools that cost only tokens, such as web fetch and MCP, are not listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostedTool {
    /// A web search.
    WebSearch,
    /// A search in files that the provider stores.
    FileSearch,
    /// A container that runs code.
    CodeExecution,
    /// An image that another model generates during a conversation.
    ImageGeneration,
    /// A query to a map service.
    MapsSearch,
}

impl HostedTool {
    /// Every tool.
    pub const ALL: [Self; 5] =
        [Self::WebSearch, Self::FileSearch, Self::CodeExecution, Self::ImageGeneration, Self::MapsSearch];
}

/// A number of calls for each hosted tool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ToolCalls([u32; HostedTool::ALL.len()]);

impl ToolCalls {
    /// No calls.
    pub const NONE: Self = Self([0; HostedTool::ALL.len()]);

    /// Returns the number of calls of one tool.
    #[must_use]
    pub const fn of(&self, tool: HostedTool) -> u32 {
        self.0[tool as usize]
    }

    /// Adds calls of one tool.
    #[must_use]
    pub const fn plus(mut self, tool: HostedTool, calls: u32) -> Self {
        self.0[tool as usize] = self.of(tool).saturating_add(calls);
        self
    }

    /// Takes the larger count of each tool, to merge two reports of the same calls.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self(HostedTool::ALL.map(|tool| self.of(tool).max(other.of(tool))))
    }
}

/// Quantities that are billed instead of tokens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BilledUnits {
    /// Generated images.
    pub images: u32,
    /// Started seconds of audio.
    pub seconds: u32,
    /// Characters of text to speak.
    pub characters: u32,
    /// Search units of a rerank request.
    pub searches: u32,
}

impl BilledUnits {
    /// No units.
    pub const NONE: Self = Self { images: 0, seconds: 0, characters: 0, searches: 0 };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiers_are_found_under_the_names_of_every_vendor() {
        for name in ["", "default", "ON_DEMAND", "reserved", "scale", "PROVISIONED_THROUGHPUT"] {
            assert_eq!(ServiceTier::named(name), ServiceTier::Ordinary, "{name}");
        }
        assert_eq!(ServiceTier::named("ON_DEMAND_PRIORITY"), ServiceTier::Priority);
        assert_eq!(ServiceTier::named("ON_DEMAND_FLEX"), ServiceTier::Flex);
        assert_eq!(ServiceTier::named("platinum"), ServiceTier::Other);
    }

    #[test]
    fn two_reports_of_the_same_calls_count_once() {
        let items = ToolCalls::NONE.plus(HostedTool::WebSearch, 2).plus(HostedTool::FileSearch, 1);
        let merged = items.max(ToolCalls::NONE.plus(HostedTool::WebSearch, 3));
        assert_eq!(HostedTool::ALL.map(|tool| merged.of(tool)), [3, 1, 0, 0, 0]);
    }
}
