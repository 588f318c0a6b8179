//! Describes the `affected_keys` of `GET /upgrade`, for `quorate doctor` and `quorate upgrade`.

use quorate_gateway_admin::internal::{AffectedKey, AffectedKeys, Upgrade};

const SHOWN_MAX: usize = 20;

/// Returns the message and the remedy of the first entries in a state. An older release reports none.
pub(crate) fn describe(upgrade: &Upgrade, state: &str) -> Vec<(String, String)> {
    let mut entries = upgrade.affected_keys.iter().flatten().filter(|it| it.state == state);
    let when = if state == "pending" { "once the upgrade is finalized, " } else { "" };
    let texts =
        |entry: &AffectedKeys| (format!("{}: {when}{}", keys(entry), entry.problem), entry.next.clone());
    let mut described: Vec<_> = entries.by_ref().take(SHOWN_MAX).map(texts).collect();
    if let more @ 1.. = entries.count() {
        described
            .push((format!("{more} more like these"), "see `quorate upgrade status -o json`".to_owned()));
    }
    described
}

fn keys(entry: &AffectedKeys) -> String {
    let name = |key: &AffectedKey| match &key.label {
        Some(label) => format!("key {} {label:?}", key.id),
        None => format!("key {}", key.id),
    };
    let named: Vec<_> = entry.keys.iter().map(name).collect();
    match entry.count.saturating_sub(named.len() as u64) {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}
