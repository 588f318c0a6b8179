//! Decodes a response message's `content`: a string, or a list of text and thinking parts as Mistral sends
//! it.

use serde::{Deserialize, Deserializer};

/// A content, or as much as a chunk brings of one.
#[derive(Debug, Default)]
pub(crate) struct MessageContent {
    pub(crate) text: Option<String>,
    pub(crate) thought: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Written {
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
        thinking: Written,
    },
    #[serde(other)]
    Other,
}

impl<'a> Deserialize<'a> for MessageContent {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        let mut worded = Self::default();
        match Option::deserialize(deserializer)? {
            None => {}
            Some(Written::Text(text)) => worded.text = Some(text),
            Some(Written::Parts(parts)) => {
                let [mut texts, mut thoughts] = [const { String::new() }; 2];
                for part in parts {
                    match part {
                        Part::Text { text } => texts.push_str(&text),
                        Part::Thinking { thinking } => thinking.add_to(&mut thoughts),
                        Part::Other => {}
                    }
                }
                [worded.text, worded.thought] = [texts, thoughts].map(|text| non_empty(Some(text)));
            }
        }
        Ok(worded)
    }
}

impl Written {
    fn add_to(self, thoughts: &mut String) {
        match self {
            Self::Text(text) => thoughts.push_str(&text),
            Self::Parts(parts) => {
                for part in parts {
                    if let Part::Text { text } = part {
                        thoughts.push_str(&text);
                    }
                }
            }
        }
    }
}

/// Those texts that say something.
pub(crate) fn non_empty(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

/// What a model thought, wherever its provider says it; some say it in several places.
pub(crate) fn first_reasoning(said: [Option<String>; 3]) -> Option<String> {
    said.into_iter().find_map(non_empty)
}
