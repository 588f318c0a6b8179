//! Names subjects and audited objects for people, with a key's label in place of its id.

use quorate_catalog::Catalog;
use quorate_domain::{KeyId, Subject};

/// Returns a subject such as `key:help-desk`. Labels need not be unique, so the result identifies nothing.
pub(crate) fn subject_label(catalog: &Catalog, subject: &Subject) -> String {
    let text = subject.to_string();
    with_key_label(catalog, &text).unwrap_or(text)
}

/// Returns the same for an actor or an object of the audit log, such as `key 17` or `budget key:17 usd`.
pub(crate) fn audit_label(catalog: &Catalog, text: &str) -> String {
    let kinds = std::iter::once("").chain(text.split(' '));
    let words = kinds.zip(text.split(' ')).map(|(kind, word)| {
        let label = match kind {
            "key" => key_label(catalog, word).map(str::to_owned),
            "invitation" => key_id(word).and_then(|id| catalog.invitation(id)).map(|it| it.user.to_string()),
            _ if kind.is_empty() || kind.ends_with("budget") => with_key_label(catalog, word),
            _ => None,
        };
        label.unwrap_or_else(|| word.to_owned())
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Returns `None` unless the subject is a key that has a label.
pub(crate) fn with_key_label(catalog: &Catalog, subject: &str) -> Option<String> {
    let rest = subject.strip_prefix("key:")?;
    let (id, route) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Some(["key:", key_label(catalog, id)?, route].concat())
}

fn key_label<'a>(catalog: &'a Catalog, id: &str) -> Option<&'a str> {
    Some(catalog.keys().get(&key_id(id)?)?.spec.label.as_ref()?.as_str())
}

fn key_id(text: &str) -> Option<KeyId> {
    text.parse().ok().map(KeyId::new)
}
