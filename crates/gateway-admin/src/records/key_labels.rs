//! Converts between the ids and the labels of the keys in a caller's scope, revoked ones included.

use quorate_access::Scope;
use quorate_catalog::{ApiKey, Catalog, KeyState};
use quorate_domain::KeyId;
use std::collections::HashMap;

const IDS_SHOWN_MAX: usize = 10;
/// A longer text may be a key's secret, so no message repeats it.
const REPEATED_BYTES_MAX: usize = 31;

/// Returns a key's label. A key that has moved to another tenant has none for its earlier one.
pub(super) fn label_of(catalog: &Catalog, scope: &Scope, id: u64) -> Option<String> {
    let key = catalog.key(KeyId::new(id)).filter(|key| scope.contains_owner(catalog, &key.spec.owner))?;
    key.spec.label.as_ref().map(ToString::to_string)
}

/// Reads the values of a filter. Each is a label, or ids and labels with commas between them. A number is a label
/// only if no key has it as its id.
pub(super) fn ids_of(catalog: &Catalog, scope: &Scope, values: &[String]) -> Result<Vec<u64>, String> {
    let is_id = |text: &str| text.parse().is_ok_and(|id| catalog.key(KeyId::new(id)).is_some());
    let texts = values.iter().flat_map(|value| parts(value).chain([value.trim()]));
    let mut by_label: HashMap<_, Vec<&ApiKey>> =
        texts.filter(|text| !parts(text).all(is_id)).map(|text| (text.to_lowercase(), Vec::new())).collect();
    if !by_label.is_empty() {
        for key in catalog.keys().values() {
            if let Some(keys) = label(key).and_then(|label| by_label.get_mut(&label.to_lowercase()))
                && scope.contains_owner(catalog, &key.spec.owner)
            {
                keys.push(key);
            }
        }
    }
    let labelled = |text: &str| by_label.get(&text.to_lowercase()).map_or(&[][..], Vec::as_slice);
    let texts = values.iter().flat_map(|value| {
        if labelled(value.trim()).is_empty() { parts(value).collect() } else { vec![value.trim()] }
    });
    texts.map(|text| choose(text, labelled(text))).collect()
}

fn parts(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|part| !part.is_empty())
}

fn label(key: &ApiKey) -> Option<&str> {
    key.spec.label.as_ref().map(|label| label.as_str().trim())
}

/// Chooses among the keys whose label is `text` in any case. The exact spelling comes first.
fn choose(text: &str, similar: &[&ApiKey]) -> Result<u64, String> {
    let exact: Vec<_> = similar.iter().copied().filter(|key| label(key) == Some(text)).collect();
    match if exact.is_empty() { similar } else { &exact } {
        [key] => Ok(key.id.get()),
        [] if text.len() > REPEATED_BYTES_MAX || text.starts_with("qk_") || text.starts_with("sk-") => {
            Err("no key has this label: use a key's label or id, never its secret".to_owned())
        }
        [] => text.parse().map_err(|_| format!("no key has the label {text:?}")),
        keys => {
            let describe = |key: &&ApiKey| {
                let state = if matches!(key.state, KeyState::Revoked { .. }) { " (revoked)" } else { "" };
                format!("{}{state}", key.id.get())
            };
            let ids: Vec<_> = keys.iter().take(IDS_SHOWN_MAX).map(describe).collect();
            let more = if keys.len() > ids.len() { " and more" } else { "" };
            Err(format!(
                "{} keys have the label {text:?}, so use their ids: {}{more}",
                keys.len(),
                ids.join(", ")
            ))
        }
    }
}
