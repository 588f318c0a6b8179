//! Extracts the routing fields `models` and `provider`, in OpenRouter's format, from a request.
//!
//! They are meant for the gateway. They are removed before anything else is read, so no provider receives
//! them.

use super::top_level_fields::Fields;
use crate::wire::json;
use bytes::Bytes;
use serde_json::value::RawValue;
use std::ops::Range;

/// The two fields, each as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoutingPreferences {
    /// `models`: what to go on with when the model that is asked for does not answer.
    pub models: Option<Box<str>>,
    /// `provider`: which providers may answer.
    pub provider: Option<Box<str>>,
}

/// The body without the two fields, if it has one of them, and what they say.
pub(crate) fn extract(fields: &Fields<'_>, body: &str) -> Option<(Bytes, Box<RoutingPreferences>)> {
    let found = [fields.models, fields.provider];
    let mut spans: Vec<_> =
        found.into_iter().flatten().map(|value| json::span_of(value.get(), body)).collect();
    if spans.is_empty() {
        return None;
    }
    spans.sort_by_key(|span| span.start);
    let [models, provider] = found.map(|value| value.map(RawValue::get).map(Into::into));
    Some((without(body, &spans).into(), Box::new(RoutingPreferences { models, provider })))
}

/// An object without the fields whose values stand in these places, in this order.
fn without(object: &str, values: &[Range<usize>]) -> String {
    let mut kept = String::with_capacity(object.len());
    let mut at = 0;
    for value in values {
        kept.push_str(&object[at..start_of_name(object, value.start)]);
        let rest = object[value.end..].trim_ascii_start();
        let rest = rest.strip_prefix(',').unwrap_or_else(|| {
            // It was the last one: the comma before it has nothing to part any more.
            let before = kept.trim_ascii_end();
            kept.truncate(before.strip_suffix(',').unwrap_or(before).len());
            rest
        });
        at = object.len() - rest.len();
    }
    kept.push_str(&object[at..]);
    kept
}

/// Where the name of the field begins whose value stands at `value`. There is no quote in the names that are looked for, however
/// they are written.
fn start_of_name(object: &str, value: usize) -> usize {
    let before = &object.as_bytes()[..value];
    let end = memchr::memrchr(b'"', before).expect("a value in an object stands after a name");
    memchr::memrchr(b'"', &before[..end]).expect("a name stands between quotes")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat::request::ChatRequest;

    fn cut(body: &str) -> (String, Option<RoutingPreferences>) {
        let request = ChatRequest::parse(&Bytes::from(body.to_owned())).unwrap();
        let text = String::from_utf8(request.body().to_vec()).unwrap();
        (text, request.preferences().cloned())
    }

    fn said(models: Option<&str>, provider: Option<&str>) -> Option<RoutingPreferences> {
        Some(RoutingPreferences { models: models.map(Into::into), provider: provider.map(Into::into) })
    }

    #[test]
    fn a_body_without_them_stays_as_it_is() {
        let body = r#"{"model":"m", "messages":[], "metadata":{"provider":1,"models":2}}"#;
        assert_eq!(cut(body), (body.to_owned(), None));
    }

    #[test]
    fn wherever_they_stand_the_rest_stays_as_it_was_written() {
        let whole = r#"{"model":"m","messages":[] , "n":1}"#;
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
            assert_eq!(cut(body), (whole.to_owned(), said(models, provider)), "{body}");
        }
    }
}
