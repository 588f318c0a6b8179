//! Decodes a response message's `content`: a string, or Mistral's list of text and thinking parts.

use crate::wire::json_scan::borrowed_value::Node;
use quorate_raw_json::RawValue;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// The text and reasoning of a message or of a delta.
#[derive(Debug, Default)]
pub(crate) struct MessageContent {
    pub(crate) text: Option<String>,
    pub(crate) thought: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum WireContent {
    Text(String),
    Parts(Vec<Part>),
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Part {
    Text {
        text: String,
    },
    Thinking {
        thinking: WireContent,
    },
    #[serde(other)]
    Other,
}

impl<'a> Deserialize<'a> for MessageContent {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        let mut content = Self::default();
        let Some(raw) = Option::<&RawValue>::deserialize(deserializer)? else { return Ok(content) };
        match WireContent::read(Node::of_text(raw.get()))
            .ok_or_else(|| D::Error::custom("unreadable content"))?
        {
            WireContent::Text(text) => content.text = Some(text),
            WireContent::Parts(parts) => {
                let [mut texts, mut reasoning] = [const { String::new() }; 2];
                for part in parts {
                    match part {
                        Part::Text { text } => texts.push_str(&text),
                        Part::Thinking { thinking } => thinking.add_to(&mut reasoning),
                        Part::Other => {}
                    }
                }
                [content.text, content.thought] = [texts, reasoning].map(|text| non_empty(Some(text)));
            }
        }
        Ok(content)
    }
}

impl WireContent {
    fn read(content: Node<'_>) -> Option<Self> {
        if content.raw().starts_with('"') {
            Some(Self::Text(content.text()?.into_owned()))
        } else if content.is_list() && content.items().all(|part| part.get("type").is_some()) {
            serde_json::from_str(content.raw()).ok()
        } else {
            // Cloudflare sends a text that is valid JSON without quotes.
            Some(Self::Text(content.raw().to_owned()))
        }
    }

    fn add_to(self, reasoning: &mut String) {
        match self {
            Self::Text(text) => reasoning.push_str(&text),
            Self::Parts(parts) => {
                for part in parts {
                    if let Part::Text { text } = part {
                        reasoning.push_str(&text);
                    }
                }
            }
        }
    }
}

/// Maps an empty string to `None`.
pub(crate) fn non_empty(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

/// Returns the first non-empty reasoning text. Some providers repeat it in several fields.
pub(crate) fn first_reasoning(candidates: [Option<String>; 3]) -> Option<String> {
    candidates.into_iter().find_map(non_empty)
}
