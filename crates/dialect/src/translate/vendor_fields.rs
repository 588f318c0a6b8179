//! Renames or removes the request fields in which a vendor differs from its dialect.
//!
//! All other bytes stay as the client sent them. A field that would have had an effect is never dropped
//! silently.

use crate::vendors::differences::FieldDifference;
use crate::wire::json::{self, Field};
use crate::wire::request_error::Untranslatable;
use crate::wire::splice::{Edit, Insert, apply_edits};
use crate::wire::translated_request::TranslatedRequest;
use std::borrow::Cow;

/// What is lost with a field that a vendor does not have.
enum Loss {
    Nothing,
    /// How to answer.
    Hint,
    /// What was asked for.
    Answer,
}

/// Without these the answer would be another one. All other fields only hint at how to answer.
const OF_THE_ANSWER: [&str; 13] = [
    "audio",
    "dimensions",
    "function_call",
    "functions",
    "logprobs",
    "modalities",
    "n",
    "parallel_tool_calls",
    "prediction",
    "response_format",
    "tool_choice",
    "top_logprobs",
    "web_search_options",
];

impl FieldDifference {
    /// The field, as the dialect calls it.
    const fn field(self) -> &'static str {
        match self {
            Self::Calls(field, _) | Self::Lacks(field) | Self::LacksWord(field, _) => field,
        }
    }
}

impl TranslatedRequest {
    /// The same for a vendor that differs so from the dialect; the very same bytes where that changes nothing.
    ///
    /// # Errors
    /// It asks for something that the vendor does not have.
    pub fn with_vendor_fields(mut self, differences: &[FieldDifference]) -> Result<Self, Untranslatable> {
        if differences.is_empty() {
            return Ok(self);
        }
        let body = self.body.clone();
        let fields = Fields::of(&body);
        let mut edits = Vec::new();
        for (place, name) in fields.names.iter().enumerate() {
            let Some(difference) = differences.iter().find(|difference| difference.field() == name) else {
                continue;
            };
            match *difference {
                FieldDifference::Calls(_, other) => edits.extend(fields.renamed(place, other)),
                FieldDifference::Lacks(field) => {
                    match loss(field, fields.value(place)) {
                        Loss::Answer => return Err(Untranslatable::Unsupported { field }),
                        Loss::Hint => self.ignored.push(field.to_owned()),
                        Loss::Nothing => {}
                    }
                    edits.extend(fields.removed(place));
                }
                FieldDifference::LacksWord(field, word) if fields.says(place, word) => {
                    return Err(Untranslatable::Unsupported { field });
                }
                FieldDifference::LacksWord(_, _) => {}
            }
        }
        self.body = apply_edits(&body, edits);
        Ok(self)
    }
}

fn loss(field: &str, value: &str) -> Loss {
    let says_nothing = match field {
        // Usage is reported anyway.
        "stream_options" => true,
        "service_tier" => matches!(value, r#""auto""# | r#""default""# | r#""flex""#),
        "n" => value == "1",
        "parallel_tool_calls" => value == "true",
        "tool_choice" => value == r#""auto""#,
        "seed" => false,
        _ => matches!(value, "false" | "[]" | "{}" | "0" | "0.0"),
    };
    if says_nothing || value == "null" {
        Loss::Nothing
    } else if OF_THE_ANSWER.contains(&field) {
        Loss::Answer
    } else {
        Loss::Hint
    }
}

/// The fields of a body, by their places.
struct Fields<'a> {
    body: &'a [u8],
    spans: Vec<Field>,
    names: Vec<Cow<'a, str>>,
    /// The place of the model: a field that every request has, and that stays.
    model: usize,
}

impl<'a> Fields<'a> {
    fn of(body: &'a [u8]) -> Self {
        let spans = json::fields(body);
        let names: Vec<_> = spans.iter().map(|field| json::text(&body[field.name.clone()])).collect();
        let model = names.iter().position(|name| name == "model").unwrap_or_default();
        Self { body, spans, names, model }
    }

    fn value(&self, place: usize) -> &'a str {
        std::str::from_utf8(&self.body[self.spans[place].value.clone()]).unwrap_or_default()
    }

    /// Whether a text of the value is this word.
    fn says(&self, place: usize, word: &str) -> bool {
        self.value(place).split('"').any(|part| part == word)
    }

    /// Of two fields that would have the same name, the one that is named so already counts, unless it is `null`.
    fn renamed(&self, place: usize, other: &'static str) -> impl Iterator<Item = Edit<'static>> {
        let renamed = (self.spans[place].name.clone(), Insert::Text(other));
        let (removed, renamed) = match self.names.iter().position(|name| name == other) {
            None => (None, Some(renamed)),
            Some(there) if self.value(there) == "null" => (self.removed(there), Some(renamed)),
            Some(_) => (self.removed(place), None),
        };
        removed.into_iter().chain(renamed)
    }

    /// What stands before the model goes with the comma behind it, what stands after it with the one before: so no two overlap.
    fn removed(&self, place: usize) -> Option<Edit<'static>> {
        let span = if place < self.model {
            self.spans[place].name.start..self.spans[place + 1].name.start
        } else {
            self.spans[place.checked_sub(1)?].value.end..self.spans[place].value.end
        };
        Some((span, Insert::Literal("")))
    }
}
