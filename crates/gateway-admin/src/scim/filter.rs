//! The filters that identity providers send: comparisons joined by `and`, on paths such as `emails[type eq "work"].value`.

use super::attributes::{field, items, short_path};
use super::response::ScimError;
use serde_json::{Deserializer, Value};

const BYTES_MAX: usize = 1_024;
/// Their values are compared in their own letter case.
const CASE_EXACT: [&str; 2] = ["id", "externalId"];
const OPERATORS: [(&str, Operator); 6] = [
    ("eq", |found, given| found == given),
    ("ne", |found, given| found != given),
    ("co", |found, given| found.contains(given)),
    ("sw", |found, given| found.starts_with(given)),
    ("ew", |found, given| found.ends_with(given)),
    ("pr", |_, _| true),
];

type Operator = fn(&str, &str) -> bool;

/// Comparisons that must all hold.
#[derive(Default)]
pub(super) struct Filter<'a>(Vec<(Path<'a>, Operator, Value)>);

/// `attribute`, `attribute.part` or `attribute[filter].part`.
pub(super) struct Path<'a> {
    pub(super) attribute: &'a str,
    pub(super) filter: Option<Filter<'a>>,
    pub(super) part: Option<&'a str>,
}

impl<'a> Filter<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, ScimError> {
        let unsupported = || ScimError::of("invalidFilter", "use eq, ne, co, sw, ew and pr, joined by `and`");
        whole(text, Self::read).ok_or_else(unsupported)
    }

    /// Reads a filter at the start of a text, and returns the rest too.
    fn read(mut rest: &'a str) -> Option<(Self, &'a str)> {
        let mut comparisons = Vec::new();
        loop {
            let (path, mut value);
            ((path, rest), value) = (Path::read(rest)?, Value::Null);
            let mut operator = "pr";
            if path.filter.is_none() || path.part.is_some() {
                (operator, rest) = word(rest);
            }
            if !operator.eq_ignore_ascii_case("pr") {
                let mut values = Deserializer::from_str(rest).into_iter();
                (value, rest) = (values.next()?.ok()?, &rest[values.byte_offset()..]);
            }
            comparisons.push((
                path,
                OPERATORS.iter().find(|it| it.0.eq_ignore_ascii_case(operator))?.1,
                value,
            ));
            match word(rest) {
                (and, after) if and.eq_ignore_ascii_case("and") => rest = after,
                _ => return Some((Self(comparisons), rest.trim_start())),
            }
        }
    }

    /// Checks a resource, of which `attribute` returns one value. So only what the filter needs is rendered.
    pub(super) fn matches(&self, attribute: &dyn Fn(&str) -> Value) -> bool {
        self.0.iter().all(|(path, compare, given)| {
            let is_exact = CASE_EXACT.iter().any(|name| name.eq_ignore_ascii_case(path.attribute));
            let text = |value: &Value| match value.as_str() {
                Some(text) if is_exact => text.to_owned(),
                Some(text) => text.to_lowercase(),
                None => value.to_string(),
            };
            items(&attribute(path.attribute)).iter().filter(|item| path.selects(item)).any(|item| {
                let found = path.part.map_or(item.get("value").unwrap_or(item), |part| field(item, part));
                !found.is_null() && compare(&text(found), &text(given))
            })
        })
    }

    /// Returns an item with the values that the filter compares with.
    pub(super) fn example(&self) -> Value {
        self.0.iter().map(|(path, _, value)| (path.attribute, value.clone())).collect()
    }
}

impl<'a> Path<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, ScimError> {
        whole(text, Self::read)
            .ok_or_else(|| ScimError::of("invalidPath", format!("{text:.100} is not a path")))
    }

    fn read(text: &'a str) -> Option<(Self, &'a str)> {
        let (name, rest) = word(text);
        let name = Some(short_path(name)).filter(|name| !name.is_empty())?;
        let Some(inside) = rest.strip_prefix('[') else {
            let (attribute, part) =
                name.split_once('.').map_or((name, None), |(head, part)| (head, Some(part)));
            return Some((Self { attribute, filter: None, part }, rest));
        };
        let (filter, rest) = Filter::read(inside)?;
        let rest = rest.strip_prefix(']')?;
        let (part, after) = rest.strip_prefix('.').map(word).unzip();
        Some((Self { attribute: name, filter: Some(filter), part }, after.unwrap_or(rest)))
    }

    /// Returns whether an item of the attribute passes the filter in brackets.
    pub(super) fn selects(&self, item: &Value) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter.matches(&|name| field(item, name).clone()))
    }
}

/// Reads all of a text. The limits bound the recursion.
fn whole<'a, T>(text: &'a str, read: fn(&'a str) -> Option<(T, &'a str)>) -> Option<T> {
    let (value, rest) =
        (text.len() <= BYTES_MAX && text.matches('[').count() <= 16).then(|| read(text))??;
    rest.trim().is_empty().then_some(value)
}

fn word(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    text.split_at(
        text.find(|it: char| !it.is_ascii_alphanumeric() && !"$_-.:".contains(it)).unwrap_or(text.len()),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_filter_matches_or_is_refused() {
        let user = json!({"userName": "A ] and B", "externalId": "X", "active": true, "emails": [{"type": "work", "value": "a@x"}]});
        for (text, expected) in [
            (r#"USERNAME Eq "a ] and b" and active eq true"#, Some(true)),
            (r#"urn:ietf:params:scim:schemas:core:2.0:User:userName sw "a""#, Some(true)),
            (r#"emails[type eq "work"].value eq "A@x""#, Some(true)),
            (r#"emails[type eq "work"] and emails co "@""#, Some(true)),
            (r#"emails[type eq "home"].value eq "a@x""#, Some(false)),
            (r#"externalId eq "x""#, Some(false)),
            ("displayName pr", Some(false)),
            ("active pr or userName pr", None),
            ("userName eq", None),
            (&"a[".repeat(500), None),
        ] {
            assert_eq!(
                Filter::parse(text).ok().map(|it| it.matches(&|name| field(&user, name).clone())),
                expected,
                "{text}"
            );
        }
    }
}
