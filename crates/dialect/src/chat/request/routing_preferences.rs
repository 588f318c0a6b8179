//! Extracts the routing fields `models` and `provider`, in OpenRouter's format, from a request.
//!
//! They are meant for the gateway. They are removed before anything else is read, so no provider receives
//! them.

use super::scan_top_level_fields::Fields;
use crate::wire::json_scan;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use std::ops::Range;

/// A request's `models` and `provider` fields, each as JSON text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoutingPreferences {
    /// `models`: the fallbacks to try if the requested model fails.
    pub models: Option<Box<str>>,
    /// `provider`: the providers that may serve the request.
    pub provider: Option<Box<str>>,
}

/// Splits a body into the remaining request and its preferences. Returns `None` if it has neither field.
pub(crate) fn extract(fields: &Fields<'_>, body: &str) -> Option<(Bytes, Box<RoutingPreferences>)> {
    let found = [fields.models, fields.provider];
    let mut spans: Vec<_> =
        found.into_iter().flatten().map(|value| json_scan::span_of(value.get(), body)).collect();
    if spans.is_empty() {
        return None;
    }
    spans.sort_by_key(|span| span.start);
    let [models, provider] = found.map(|value| value.map(RawValue::get).map(Into::into));
    Some((remove_fields(body, &spans).into(), Box::new(RoutingPreferences { models, provider })))
}

/// Removes the fields whose values are at `values`, which must be sorted.
fn remove_fields(object: &str, values: &[Range<usize>]) -> String {
    let mut kept = String::with_capacity(object.len());
    let mut at = 0;
    for value in values {
        kept.push_str(&object[at..start_of_name(object, value.start)]);
        let rest = object[value.end..].trim_ascii_start();
        let rest = rest.strip_prefix(',').unwrap_or_else(|| {
            // This was the last field, so remove the comma before it.
            let before = kept.trim_ascii_end();
            kept.truncate(before.trim_suffix(',').len());
            rest
        });
        at = object.len() - rest.len();
    }
    kept.push_str(&object[at..]);
    kept
}

/// Finds the start of the name of the field whose value starts at `value`.
///
/// `models` and `provider` contain no quote, however they are escaped.
fn start_of_name(object: &str, value: usize) -> usize {
    let before = &object.as_bytes()[..value];
    let end = memchr::memrchr(b'"', before).expect("a value in an object follows a name");
    memchr::memrchr(b'"', &before[..end]).expect("a field name is quoted")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat::request::ChatRequest;

    fn split(body: &str) -> (String, Option<RoutingPreferences>) {
        let request = ChatRequest::parse(&Bytes::from(body.to_owned())).unwrap();
        let text = String::from_utf8(request.body().to_vec()).unwrap();
        (text, request.preferences().cloned())
    }

    fn preferences(models: Option<&str>, provider: Option<&str>) -> Option<RoutingPreferences> {
        Some(RoutingPreferences { models: models.map(Into::into), provider: provider.map(Into::into) })
    }

    #[test]
    fn body_without_preferences_is_unchanged() {
        let body = r#"{"model":"m", "messages":[], "metadata":{"provider":1,"models":2}}"#;
        assert_eq!(split(body), (body.to_owned(), None));
    }

    #[test]
    fn removing_preferences_preserves_the_other_bytes() {
        let expected = r#"{"model":"m","messages":[] , "n":1}"#;
        for (body, models, provider) in [
            (r#"{"models":["a"],"model":"m","messages":[] , "n":1}"#, Some(r#"["a"]"#), None),
            (
                r#"{"model":"m","provider" : {"only":["p,\"}"]},"messages":[] , "n":1}"#,
                None,
                Some(r#"{"only":["p,\"}"]}"#),
            ),
            (r#"{"model":"m","messages":[] , "n":1, "models":null}"#, Some("null"), None),
            (r#"{"model":"m","messages":[] , "n":1,"provider":{},"models":[]}"#, Some("[]"), Some("{}")),
            (r#"{"provider":{},"m\u006fdels":[],"model":"m","messages":[] , "n":1}"#, Some("[]"), Some("{}")),
        ] {
            assert_eq!(split(body), (expected.to_owned(), preferences(models, provider)), "{body}");
        }
    }
}
