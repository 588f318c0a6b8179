//! A TOML, YAML or JSON file as one tree that knows the line of each value.

mod json;
mod toml;
mod tree;
mod yaml;

pub use tree::Document;

use crate::collect_deserialize_errors::segments;
use crate::text;
use serde_json::{Number, Value};
use std::path::Path;
use tree::Content;

/// The tables whose values go to providers. No schema says which of them are numbers, so fractions stay numbers.
const FREE_FORM_TABLES: [&str; 3] = ["parameters", "litellm_params", "default_litellm_params"];

/// The syntax of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Format {
    Toml,
    Yaml,
    Json,
}

impl Format {
    /// Goes by a file's ending, in any letter case. Without a known one, it is JSON if it starts with `{`, or else TOML.
    #[must_use]
    pub fn of(path: &Path, text: &str) -> Self {
        match path.extension().unwrap_or_default().to_ascii_lowercase().to_str() {
            Some("yaml" | "yml") => Self::Yaml,
            Some("json") => Self::Json,
            _ if text.trim_start().starts_with('{') => Self::Json,
            _ => Self::Toml,
        }
    }
}

impl Document {
    /// Reads a file of up to 32 MiB.
    ///
    /// # Errors
    /// As for [`Document::parse`], or it cannot be read.
    pub fn read(path: &Path) -> Result<Self, String> {
        let text = text::read(path).map_err(|cause| format!("it cannot be read: {cause}"))?;
        Self::parse(&text, Format::of(path, &text))
    }

    /// Parses a text.
    ///
    /// # Errors
    /// The syntax is wrong, or a limit is exceeded. The message has the line but not its text, which may be secret.
    pub fn parse(text: &str, format: Format) -> Result<Self, String> {
        match format {
            Format::Toml => toml::parse(text),
            Format::Yaml => yaml::parse(text),
            Format::Json => json::parse(text),
        }
    }

    /// Returns the values. Of a key that occurs twice, the last counts.
    #[must_use]
    pub fn to_value(&self) -> Value {
        self.value(false)
    }

    fn value(&self, is_free_form: bool) -> Value {
        match &self.content {
            Content::Scalar(value) => value.clone(),
            Content::Decimal(text) => {
                let number = text.parse().ok().filter(|_| is_free_form).and_then(Number::from_f64);
                number.map_or_else(|| text.as_str().into(), Value::Number)
            }
            Content::List(items) => items.iter().map(|it| it.value(is_free_form)).collect(),
            Content::Table(fields) => {
                let is_free_form = |key: &str| is_free_form || FREE_FORM_TABLES.contains(&key);
                fields.iter().map(|(key, it)| (key.as_str(), it.value(is_free_form(key)))).collect()
            }
        }
    }

    /// Returns the line of a path such as `models[2].price`, or of as much of it as exists.
    #[must_use]
    pub fn line_of(&self, path: &str) -> Option<usize> {
        let found = segments(path)
            .scan(self, |parent, segment| parent.child(segment).inspect(|child| *parent = child));
        found.last().map(|value| value.line)
    }

    /// An item of a list goes by its index or its `name`.
    fn child(&self, segment: &str) -> Option<&Self> {
        let is_named = |item: &&Self| item.child("name").is_some_and(|name| name.to_value() == segment);
        match &self.content {
            Content::Scalar(_) | Content::Decimal(_) => None,
            Content::List(items) => {
                segment.parse::<usize>().map_or_else(|_| items.iter().find(is_named), |at| items.get(at))
            }
            Content::Table(fields) => {
                fields.iter().rfind(|(key, _)| key.replace("organiz", "organis") == segment).map(|(_, it)| it)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_formats_give_the_same_values_and_lines() {
        for (format, text) in [
            (Format::Toml, "[[a]]\non = true\nn = 1_000\nusd = 12345678901.123456789\nrate = 1.5e-7"),
            (
                Format::Yaml,
                "a:\n- <<: {on: true, n: 1}\n  n: 1000\n  usd: 12345678901.123456789\n  rate: 1.5e-7",
            ),
            (
                Format::Json,
                "{\"a\": [\n{\"on\": true,\n\"n\": 1000,\n\"usd\": 12345678901.123456789, \"rate\": 1.5e-7}]}",
            ),
        ] {
            let document = Document::parse(text, format).unwrap();
            let item =
                json!({ "on": true, "n": 1_000, "usd": "12345678901.123456789", "rate": "0.00000015" });
            assert_eq!(
                (document.to_value(), document.line_of("a[0].usd.more")),
                (json!({ "a": [item] }), Some(4))
            );
        }
    }

    #[test]
    fn a_parameter_keeps_its_type() {
        for (format, text) in [
            (Format::Toml, r#"parameters = { a = [0.5, "0.5", "v1.5"] }"#),
            (Format::Yaml, "parameters: {a: [.5, '0.5', v1.5]}"),
            (Format::Json, r#"{"parameters": {"a": [5e-1, "0.5", "v1.5"]}}"#),
        ] {
            let values = Document::parse(text, format).unwrap().to_value();
            assert_eq!(values["parameters"]["a"], json!([0.5, "0.5", "v1.5"]));
        }
    }

    #[test]
    fn a_json_syntax_error_names_its_line_and_cause() {
        for (text, cause) in [
            ("{\"a\": [1,\n ]}", "line 2, column 2: JSON allows no comma"),
            ("{\"a\": 1,\r\n}", "line 2, column 1: JSON allows no comma"),
            ("{\n  // keys\n}", "line 2, column 3: JSON has no comments"),
            ("{'a': 1}", "double quotes"),
            ("{\"a\": \u{201c}b\u{201d}}", "double quotes"),
            ("{\"a\": [1", "EOF"),
            (r#"{"a": "b\#c"}"#, "backslash"),
            (r#"{"a": 1/2}"#, "expected `,`"),
            (" ", "empty"),
        ] {
            let message = Document::parse(text, Format::Json).unwrap_err();
            assert!(message.contains(cause), "{text}: {message}");
        }
    }

    #[test]
    fn expansion_and_depth_are_limited() {
        let chain = |item: fn(usize) -> String| {
            (1..99).fold("a0: &a0 x\n".to_owned(), |all, at| {
                all + &format!("a{at}: &a{at} [{}]\n", item(at - 1))
            })
        };
        let deep = "[".repeat(100) + &"]".repeat(100);
        for (text, format, cause) in [
            (chain(|at| format!("*a{at}, ").repeat(9)), Format::Yaml, "aliases expand"),
            (chain(|at| format!("*a{at}")), Format::Yaml, "nested"),
            ("a: &a [*a]".to_owned(), Format::Yaml, "contains itself"),
            ("a: 1\na: 2".to_owned(), Format::Yaml, "line 2"),
            (deep.clone(), Format::Yaml, "nested"),
            (format!("a = {deep}"), Format::Toml, "line 1"),
            (deep, Format::Json, "nested"),
        ] {
            assert!(Document::parse(&text, format).unwrap_err().contains(cause), "{cause}");
        }
    }

    #[test]
    fn a_string_without_its_closing_quote_is_reported_on_its_own_line() {
        for quote in ['"', '\''] {
            let text = format!("a = [\n{{ b = {quote}cut }},\n]\nc = 1\n");
            let error = Document::parse(&text, Format::Toml).unwrap_err();
            assert!(error.starts_with("line 2: ") && error.contains("string"), "{error}");
        }
    }
}
