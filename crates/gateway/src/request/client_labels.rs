//! The session and the custom properties that a client attaches to its request's record.
//!
//! The headers of Helicone, Portkey and LiteLLM are read too. They affect neither routing nor budgets, and never
//! make a request fail: what does not fit is left out.

use crate::error::RequestError;
use http::{HeaderMap, HeaderValue};
use quorate_records::{Property, Text};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

const PROPERTIES_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 512;
const LIMITS: &str = "within the limits of custom properties: 32 of them, with names of 1 to 64 bytes and values of at most 512";
/// A longer session or end user is cut. Requests with one were served before they were recorded.
const ID_BYTES_MAX: usize = 256;

const OWN_PREFIX: &str = "x-quorate-";
/// The first one present counts.
const SESSION_HEADERS: [&str; 7] = [
    "x-quorate-session",
    "helicone-session-id",
    "x-litellm-session-id",
    "x-litellm-trace-id",
    "x-portkey-trace-id",
    "x-claude-code-session-id",
    "session-id",
];
const END_USER_HEADERS: [&str; 3] = ["helicone-user-id", "x-litellm-customer-id", "x-litellm-end-user-id"];
/// The property in which Portkey's clients name their end user.
const END_USER_PROPERTY: &str = "_user";
/// Each is followed by the name of one property.
const PROPERTY_PREFIXES: [&str; 2] = ["x-quorate-property-", "helicone-property-"];
/// Each holds a JSON object of properties.
const JSON_HEADERS: [&str; 3] =
    ["x-quorate-properties", "x-portkey-metadata", "x-litellm-spend-logs-metadata"];
/// Each becomes the property of the second name.
const NAMED_HEADERS: [(&str, &str); 3] = [
    ("helicone-session-name", "session_name"),
    ("helicone-session-path", "session_path"),
    ("x-litellm-tags", "tags"),
];

/// What a client says about its request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClientLabels {
    pub(crate) session: Option<Text>,
    /// The end user in another gateway's header.
    pub(crate) end_user: Option<Text>,
    /// Sorted by name, which is in lower case.
    pub(crate) properties: Vec<Property>,
}

impl ClientLabels {
    /// Reads the labels. Returns `None` if there are none.
    ///
    /// # Errors
    /// One of our own headers is not the JSON object that it must be, or exceeds the limits of properties.
    pub(crate) fn read(headers: &HeaderMap) -> Result<Option<Box<Self>>, RequestError> {
        if headers.keys().any(|name| may_be_label(name.as_str())) {
            Self::read_all(headers)
        } else {
            Ok(None)
        }
    }

    #[inline(never)]
    fn read_all(headers: &HeaderMap) -> Result<Option<Box<Self>>, RequestError> {
        let (mut session, mut end_user, mut properties) = (None, None, BTreeMap::new());
        let mut foreign = Vec::new();
        for (header, value) in headers.iter().filter(|(name, _)| may_be_label(name.as_str())) {
            let name = header.as_str();
            keep_first(&mut session, &SESSION_HEADERS, name, value);
            keep_first(&mut end_user, &END_USER_HEADERS, name, value);
            let named = NAMED_HEADERS.iter().find(|(known, _)| *known == name).map(|(_, property)| *property);
            let found = match named.or_else(|| PROPERTY_PREFIXES.iter().find_map(|it| name.strip_prefix(it)))
            {
                Some(property) => Some(vec![(property.to_owned(), text(value))]),
                None if JSON_HEADERS.contains(&name) => from_json(value),
                None => continue,
            };
            if !name.starts_with(OWN_PREFIX) {
                foreign.extend(found.into_iter().flatten());
                continue;
            }
            let invalid = |takes| RequestError::InvalidHeader { name: header.clone(), takes };
            for (property, value) in found.ok_or_else(|| invalid("a JSON object"))? {
                if !add(&mut properties, &property, &value) {
                    return Err(invalid(LIMITS));
                }
            }
        }
        for (property, value) in foreign {
            if !properties.contains_key(&property.to_ascii_lowercase()) {
                add(&mut properties, &property, &value[..value.floor_char_boundary(VALUE_BYTES_MAX)]);
            }
        }
        let id = |(_, value): (usize, &HeaderValue)| {
            let text = text(value);
            Text::copy(&text[..text.floor_char_boundary(ID_BYTES_MAX)])
        };
        let end_user = end_user.map(id).or_else(|| properties.get(END_USER_PROPERTY).cloned());
        let properties =
            properties.into_iter().map(|(name, value)| Property { name: Text::copy(&name), value });
        let labels = Self { session: session.map(id), end_user, properties: properties.collect() };
        Ok((labels != Self::default()).then(|| Box::new(labels)))
    }
}

/// Most headers begin like none of those above.
const fn may_be_label(header: &str) -> bool {
    matches!(header.as_bytes(), [b'x', b'-', ..] | [b'h', b'e', ..] | [b's', b'e', b's', ..])
}

/// Keeps the value of the header that stands first in `names`.
fn keep_first<'a>(
    kept: &mut Option<(usize, &'a HeaderValue)>,
    names: &[&str],
    name: &str,
    value: &'a HeaderValue,
) {
    if let Some(rank) = names.iter().position(|known| *known == name)
        && !value.is_empty()
        && kept.is_none_or(|(best, _)| rank < best)
    {
        *kept = Some((rank, value));
    }
}

/// Decodes a header as UTF-8, or else as Latin-1, which is what browsers and Python's `requests` send.
fn text(value: &HeaderValue) -> String {
    let bytes = value.as_bytes();
    std::str::from_utf8(bytes).map_or_else(|_| bytes.iter().copied().map(char::from).collect(), str::to_owned)
}

/// Returns `false` if the property does not fit.
fn add(properties: &mut BTreeMap<String, Text>, name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let fits = (1..=NAME_BYTES_MAX).contains(&name.len())
        && value.len() <= VALUE_BYTES_MAX
        && (properties.len() < PROPERTIES_MAX || properties.contains_key(&name));
    if fits {
        properties.insert(name, Text::copy(value));
    }
    fits
}

/// Returns the fields of a JSON object as text, or `None` if the header holds something else.
fn from_json(value: &HeaderValue) -> Option<Vec<(String, String)>> {
    let object: Option<Map<String, Value>> =
        if value.is_empty() { None } else { serde_json::from_str(&text(value)).ok()? };
    let as_text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let fields = object.into_iter().flatten().filter(|(_, value)| !value.is_null());
    Some(fields.map(|(name, value)| (name, as_text(value))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(sent: &[(&str, &[u8])]) -> Result<String, String> {
        let header =
            |(name, value): &(&str, &[u8])| (name.parse().unwrap(), HeaderValue::from_bytes(value).unwrap());
        let labels =
            ClientLabels::read(&sent.iter().map(header).collect()).map_err(|error| error.to_string())?;
        let ClientLabels { session, end_user, properties } = *labels.unwrap_or_default();
        let properties: Vec<_> = properties.iter().map(|it| format!("{}={}", it.name, it.value)).collect();
        Ok(format!("{session:?} {end_user:?} {}", properties.join(" ")))
    }

    #[test]
    fn each_gateways_headers_are_read_and_ours_come_first() {
        let helicone: [(&str, &[u8]); 4] = [
            ("Helicone-Session-Id", b"theirs"),
            ("Helicone-User-Id", b"ann"),
            ("Helicone-Property-City", b"K\xf6ln"),
            ("x-quorate-session", b"ours"),
        ];
        assert_eq!(read(&helicone).unwrap(), r#"Some("ours") Some("ann") city=Köln"#);
        let portkey = [("x-portkey-metadata", r#"{"_user":"bö","Tries":2,"gone":null}"#.as_bytes())];
        assert_eq!(read(&portkey).unwrap(), r#"None Some("bö") _user=bö tries=2"#);
        assert_eq!(
            read(&[("x-litellm-tags", b"a,b"), ("x-litellm-session-id", b"")]).unwrap(),
            "None None tags=a,b"
        );
    }

    #[test]
    fn a_header_past_a_limit_is_named() {
        assert!(read(&[("x-quorate-property-a", &[b'x'; VALUE_BYTES_MAX])]).is_ok());
        let error = read(&[("x-quorate-property-a", &[b'x'; VALUE_BYTES_MAX + 1])]).unwrap_err();
        assert!(error.contains("x-quorate-property-a") && error.contains("512"), "{error}");
        let many =
            |count| serde_json::to_vec(&(0..count).map(|it| (it, 1)).collect::<BTreeMap<_, _>>()).unwrap();
        assert!(read(&[("x-quorate-properties", &many(PROPERTIES_MAX))]).is_ok());
        assert!(read(&[("x-quorate-properties", &many(PROPERTIES_MAX + 1))]).is_err());
        assert!(read(&[("x-quorate-properties", b"{'a': 1}")]).unwrap_err().ends_with("a JSON object"));
    }

    #[test]
    fn another_gateways_header_never_fails_a_request() {
        assert_eq!(read(&[("x-portkey-metadata", b"{'a': 1}")]).unwrap(), "None None ");
        let cut = read(&[("helicone-property-a", &[b'x'; VALUE_BYTES_MAX + 1])]).unwrap();
        assert_eq!(cut, format!("None None a={}", "x".repeat(VALUE_BYTES_MAX)));
        let many = serde_json::to_vec(&(0..99).map(|it| (it, 1)).collect::<BTreeMap<_, _>>()).unwrap();
        let kept = read(&[("x-portkey-metadata", &many), ("x-quorate-property-own", b"1")]).unwrap();
        assert_eq!((kept.matches('=').count(), kept.contains("own=1")), (PROPERTIES_MAX, true));
    }
}
