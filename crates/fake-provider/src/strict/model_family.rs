//! A model's family and version, derived from its name, and when a model of that family thinks.

use super::json_accessors::{field, text};
use serde_json::Value;

/// A line of models whose rules depend on the version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    Claude,
    Gpt,
    /// OpenAI's `o1`, `o3` and `o4-mini`.
    OSeries,
    Gemini,
    Grok,
    Other,
}

/// A parsed model name.
#[derive(Clone, Debug)]
pub(crate) struct Model {
    /// In lower case.
    pub(crate) name: String,
    pub(crate) family: Family,
    /// 100 × major + minor, so that 4.5 is 405. It is 0 if the name has none.
    version: u32,
}

const FAMILIES: [(&str, Family); 5] = [
    ("gpt-oss", Family::Other),
    ("claude", Family::Claude),
    ("gpt-", Family::Gpt),
    ("gemini", Family::Gemini),
    ("grok", Family::Grok),
];

impl Model {
    /// Parses a name as its maker or a reseller spells it.
    pub(crate) fn parse(name: &str) -> Self {
        let name = name.to_ascii_lowercase();
        let known =
            FAMILIES.iter().find_map(|(word, family)| Some((*family, version(name.split_once(word)?.1))));
        let last = name.rsplit(['/', '.']).next().unwrap_or_default();
        let is_o_series = matches!(last.as_bytes(), [b'o', b'1'..=b'9'] | [b'o', b'1'..=b'9', b'-', ..]);
        let (family, version) =
            known.unwrap_or((if is_o_series { Family::OSeries } else { Family::Other }, 0));
        Self { name, family, version }
    }

    /// Returns whether the name contains one of the space-separated `words`.
    pub(crate) fn has(&self, words: &str) -> bool {
        words.split(' ').any(|word| self.name.contains(word))
    }

    /// Returns whether the model is of `family` and has a known version within `versions`.
    pub(crate) fn is(&self, family: Family, versions: impl std::ops::RangeBounds<u32>) -> bool {
        self.family == family && self.version > 0 && versions.contains(&self.version)
    }

    /// Returns whether this is a Claude whose thinking cannot be turned off.
    pub(crate) fn claude_always_thinks(&self) -> bool {
        self.has("claude-fable claude-mythos") || (self.is(Family::Claude, 505..) && !self.has("haiku"))
    }

    /// Returns whether Claude thinks, given the request's `thinking`.
    pub(crate) fn claude_thinks(&self, thinking: &Value) -> bool {
        let by_default = self.is(Family::Claude, 500..) || self.claude_always_thinks();
        thinking["type"].as_str().map_or(by_default, |mode| mode != "disabled")
    }

    /// Returns whether this is one of OpenAI's reasoning models.
    pub(crate) fn is_openai_reasoner(&self) -> bool {
        self.family == Family::OSeries || (self.is(Family::Gpt, 500..) && !self.has("chat"))
    }

    /// Returns whether one of OpenAI's models reasons, given the request's effort.
    pub(crate) fn openai_thinks(&self, effort: &Value) -> bool {
        let is_off_by_default = self.is(Family::Gpt, 501..=504) && !self.has("-pro codex");
        self.is_openai_reasoner() && effort.as_str().map_or(!is_off_by_default, |effort| effort != "none")
    }

    /// Returns whether DeepSeek thinks, given a chat request.
    pub(crate) fn deepseek_thinks(&self, body: &Value) -> bool {
        let by_default =
            !self.has("deepseek-chat deepseek-coder deepseek-v3") && body["reasoning_effort"] != "none";
        body["thinking"]["type"].as_str().map_or(by_default, |mode| mode != "disabled")
    }

    /// Returns whether Gemini thinks, given the request's `thinkingConfig`.
    pub(crate) fn gemini_thinks(&self, config: &Value) -> bool {
        let by_default = self.is(Family::Gemini, 205..) && !self.has("2.5-flash-lite");
        let has_level = !text(field(config, "thinkingLevel")).is_empty();
        let is_asked = has_level || field(config, "includeThoughts") == true;
        field(config, "thinkingBudget").as_i64().map_or(by_default || is_asked, |budget| budget != 0)
    }
}

/// Reads the version from the text after the family's name: `-sonnet-4-5-20250929`, `-3.7-sonnet` or
/// `4o-mini`.
fn version(rest: &str) -> u32 {
    let number = |word: &str| word.trim_end_matches('o').parse::<u32>().ok().filter(|_| word.len() <= 2);
    let words = rest.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let is_tier = |word: &&str| ["opus", "sonnet", "haiku", "fable", "mythos"].contains(word);
    let mut numbers = words.skip_while(is_tier).map_while(number);
    match numbers.next() {
        None => 0,
        // Azure spells GPT-3.5 without the dot.
        Some(35) => 305,
        Some(major) => major * 100 + numbers.next().unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spellings_of_resellers_give_the_same_family_and_version() {
        for (name, family, version) in [
            ("claude-sonnet-4-5", Family::Claude, 405),
            ("anthropic/claude-sonnet-4.5", Family::Claude, 405),
            ("claude-sonnet-4-5@20250929", Family::Claude, 405),
            ("us.anthropic.claude-sonnet-4-20250514-v1:0", Family::Claude, 400),
            ("us.anthropic.claude-3-7-sonnet-20250219-v1:0", Family::Claude, 307),
            ("anthropic.claude", Family::Claude, 0),
            ("openai.gpt-5.6-luna", Family::Gpt, 506),
            ("gpt-5-2025-08-07", Family::Gpt, 500),
            ("gpt-4o-mini", Family::Gpt, 400),
            ("gpt-35-turbo", Family::Gpt, 305),
            ("openai/o3", Family::OSeries, 0),
            ("openai/gpt-oss-120b", Family::Other, 0),
            ("google/gemini-2.5-pro-preview-05-06", Family::Gemini, 205),
            ("grok-4-0709", Family::Grok, 400),
        ] {
            let model = Model::parse(name);
            assert_eq!((model.family, model.version), (family, version), "{name}");
        }
    }
}
