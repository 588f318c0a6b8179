//! The methods and paths that passthrough may call at a provider, each with its price.

use crate::FieldPath;
use quorate_domain::{Tokens, UnitPrice};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const PATH_BYTES_MAX: usize = 256;
const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];

/// A call that passthrough may make. It needs either `price` or `price_max`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PassthroughPath {
    /// The HTTP method. The default is `POST`.
    #[serde(default = "post")]
    pub method: String,
    /// The path below the provider's `base_url`, such as `ocr`. A `*` stands for any text without a slash.
    pub path: String,
    /// The US dollars that each successful call costs. `"0"` makes it free.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<UnitPrice>,
    /// The most US dollars that a call can cost. That much is reserved, and it is charged unless the response
    /// reports its usage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price_max: Option<UnitPrice>,
    /// The most tokens that a call can use. A call with `price_max` needs it to pass a budget of tokens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tokens_max: Option<Tokens>,
    /// The response's field that counts the billed units, such as `usage_info.pages_processed`. It needs
    /// `unit_price` and `price_max`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub units: Option<FieldPath>,
    /// The US dollars for each of those units.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit_price: Option<UnitPrice>,
}

fn post() -> String {
    "POST".to_owned()
}

impl PassthroughPath {
    /// Returns whether the entry covers a call. `path` is percent-decoded, and has no query.
    #[must_use]
    pub fn matches(&self, method: &str, path: &str) -> bool {
        let (patterns, segments) = (self.path.trim_matches('/').split('/'), path.split('/'));
        let fits = |(pattern, segment): (&str, &str)| match pattern.split_once('*') {
            None => pattern == segment,
            Some((before, after)) => {
                let any = segment.strip_circumfix(before, after);
                any.is_some_and(|any| !any.is_empty() && any != ".")
            }
        };
        self.method.eq_ignore_ascii_case(method)
            && patterns.clone().count() == segments.clone().count()
            && patterns.zip(segments).all(fits)
    }

    /// Returns what is wrong with the entry, if anything.
    pub(crate) fn problem(&self) -> Option<&'static str> {
        let is_path = (1..=PATH_BYTES_MAX).contains(&self.path.trim_matches('/').len())
            && self.path.bytes().all(|byte| byte.is_ascii_graphic() && !b"?#%\\".contains(&byte))
            && !self.path.contains("//")
            && self.path.split('/').all(|segment| segment.matches('*').count() <= 1);
        if !METHODS.iter().any(|method| method.eq_ignore_ascii_case(&self.method)) {
            Some("method must be GET, POST, PUT, PATCH or DELETE")
        } else if !is_path {
            Some("path must be relative to base_url, without a query, and with at most one * between slashes")
        } else if self.price.is_some() == self.price_max.is_some() {
            Some("set either price or price_max")
        } else if self.units.is_some() != self.unit_price.is_some()
            || (self.units.is_some() && self.price_max.is_none())
        {
            Some("units, unit_price and price_max go together")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn entry(fields: Value) -> PassthroughPath {
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn a_star_stays_within_its_segment() {
        let video = entry(json!({ "method": "post", "path": "/models/*:predictLongRunning", "price": "1" }));
        assert_eq!(video.problem(), None);
        assert!(video.matches("POST", "models/veo-3:predictLongRunning"));
        for path in
            ["models/:predictLongRunning", "models/a/b:predictLongRunning", "models/a:predict", "models"]
        {
            assert!(!video.matches("POST", path), "{path}");
        }
        assert!(!video.matches("GET", "models/veo-3:predictLongRunning"));
        let one_file = entry(json!({ "method": "GET", "path": "files/*", "price": "0" }));
        assert!(["files/", "files/.", "files"].iter().all(|list| !one_file.matches("GET", list)));
    }

    #[test]
    fn an_entry_needs_one_price_and_a_relative_path() {
        for wrong in [
            json!({ "path": "ocr" }),
            json!({ "path": "ocr", "price": "1", "price_max": "2" }),
            json!({ "path": "https://api.example.com/ocr", "price": "1" }),
            json!({ "path": "ocr?x=1", "price": "1" }),
            json!({ "path": "ocr", "method": "SEND", "price": "1" }),
            json!({ "path": "ocr", "price": "1", "units": "pages", "unit_price": "1" }),
            json!({ "path": "ocr", "price_max": "1", "units": "pages" }),
        ] {
            assert!(entry(wrong.clone()).problem().is_some(), "{wrong}");
        }
    }
}
