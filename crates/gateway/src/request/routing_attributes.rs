//! The tags, headers and body fields of a request, which conditional targets match on.

use http::HeaderMap;
use quorate_catalog::{ApiKey, FieldPath, PublicHeader, RequestAttributes};
use quorate_dialect::wire::BodyFields;
use quorate_domain::{Name, Tags};
use std::borrow::Cow;
use std::cell::OnceCell;

/// A request, as the conditions of targets see it.
pub(crate) struct Attributes<'a> {
    key: &'a ApiKey,
    /// The tags from the request's own header.
    tags: Option<&'a Tags>,
    headers: &'a HeaderMap,
    body: &'a [u8],
    /// Parsed when the first condition asks for a field.
    fields: OnceCell<BodyFields<'a>>,
}

impl<'a> Attributes<'a> {
    pub(crate) const fn new(
        key: &'a ApiKey,
        tags: Option<&'a Tags>,
        headers: &'a HeaderMap,
        body: &'a [u8],
    ) -> Self {
        Self { key, tags, headers, body, fields: OnceCell::new() }
    }
}

impl RequestAttributes for Attributes<'_> {
    fn bears(&self, tag: &Name) -> bool {
        self.key.spec.tags.contains(tag) || self.tags.is_some_and(|tags| tags.contains(tag))
    }

    fn header(&self, name: &PublicHeader) -> Option<&str> {
        single_value(self.headers, name)
    }

    fn field(&self, path: &FieldPath) -> Option<Cow<'_, str>> {
        self.fields.get_or_init(|| BodyFields::read(self.body)).scalar_at(path.names())
    }
}

/// Returns the value of a header. A repeated header is ambiguous, and counts as absent.
fn single_value<'a>(headers: &'a HeaderMap, name: &PublicHeader) -> Option<&'a str> {
    let mut values = headers.get_all(name.as_str()).iter();
    let value = values.next()?;
    if values.next().is_none() { value.to_str().ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, HeaderValue};

    #[test]
    fn a_repeated_header_counts_as_absent() {
        let value_of = |values: &[&'static str]| {
            let mut headers = HeaderMap::new();
            let name = HeaderName::from_static("x-plan");
            values.iter().for_each(|value| _ = headers.append(&name, HeaderValue::from_static(value)));
            single_value(&headers, &PublicHeader::parse("x-plan").unwrap()).map(str::to_owned)
        };
        assert_eq!(value_of(&[]), None);
        assert_eq!(value_of(&["gold"]).as_deref(), Some("gold"));
        assert_eq!(value_of(&["gold", "silver"]), None);
    }
}
