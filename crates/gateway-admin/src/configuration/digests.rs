//! The digests by which the cluster remembers what a file has set (docs/adr/0066-field-ownership.md). Pure.

use super::fields::leaves;
use quorate_catalog::Catalog;
use quorate_catalog::internal::{Declaration, FieldDigests};
use serde_json::Value;

/// The fields that give a key its secret.
pub(super) const KEY_SECRETS: [&str; 2] = ["/secret", "/sha256"];

/// Returns whether a field of this name may hold a secret.
pub(super) fn is_secret(name: &str) -> bool {
    ["credential", "headers", "secret", "sha256", "url", "password", "client_secret"].contains(&name)
}

/// Returns a digest of each value that an entry sets.
pub(super) fn digests(catalog: &Catalog, entry: &Value) -> FieldDigests {
    leaves(entry)
        .into_iter()
        .map(|(pointer, value)| (pointer, catalog.field_digest(&value.to_string())))
        .collect()
}

/// Returns the digest of one field of a rendered object, whose secrets are masked.
pub(super) fn stored_digest(catalog: &Catalog, stored: &Value, pointer: &str) -> u64 {
    catalog.field_digest(&stored.pointer(pointer).unwrap_or(&Value::Null).to_string())
}

/// Returns a digest as the cluster stores it. One byte of a secret's shows nearly every edit, and confirms no guess.
pub(super) fn shortened(pointer: &str, digest: u64) -> u64 {
    if pointer.split('/').any(is_secret) { digest & 0xff } else { digest }
}

/// Returns a file's declaration of an object.
pub(super) fn declaration<'a>(catalog: &'a Catalog, object: &str, source: &str) -> Option<&'a Declaration> {
    catalog.declarations().get(object)?.iter().find(|it| it.source == source)
}

/// Updates the `last` version of an entry with each edit that the cluster has `declared` already.
///
/// A node thus does not repeat an edit that `quorate apply` has made, which would undo later changes.
pub(super) fn with_applied_edits(
    kind: &str,
    mut last: FieldDigests,
    declared: &FieldDigests,
    current: &FieldDigests,
) -> FieldDigests {
    // A rotation is never repeated, and must not be missed because two bytes are equal.
    for (pointer, digest) in
        current.iter().filter(|(it, _)| kind != "key" || !KEY_SECRETS.contains(&it.as_str()))
    {
        let is_declared = |digest: u64| declared.get(pointer) == Some(&shortened(pointer, digest));
        // The whole digest of a secret is better evidence than a byte that matches both versions.
        let is_doubtful =
            last.get(pointer).is_some_and(|it| is_declared(*it) && declared.get(pointer) != Some(it));
        if is_declared(*digest) && !is_doubtful {
            last.insert(pointer.clone(), *digest);
        }
    }
    last.retain(|pointer, _| current.contains_key(pointer) || declared.contains_key(pointer));
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_counts_as_made_only_if_the_cluster_has_declared_it() {
        let one = |digest| FieldDigests::from([("/credential".to_owned(), digest)]);
        for (last, declared, current, expected) in [
            (0x101, 2, 0x102, 0x102),
            (0x101, 1, 0x102, 0x101),
            (0x101, 1, 0x201, 0x101),
            (1, 1, 0x101, 0x101),
        ] {
            assert_eq!(
                with_applied_edits("provider", one(last), &one(declared), &one(current)),
                one(expected)
            );
        }
    }
}
