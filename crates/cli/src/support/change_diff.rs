//! Prints the change of an object as a diff.

use crate::output::cell;
use quorate_gateway_admin::internal::AppliedChange;
use serde_json::Value;

pub(crate) fn describe(AppliedChange { action, object, before, after }: &AppliedChange) -> String {
    match action.as_str() {
        "create" => {
            let detail = ["limit", "label"].iter().find_map(|name| after.get(name));
            format!("+ {object}{}\n", detail.map(|it| format!(": {}", cell(it))).unwrap_or_default())
        }
        "update" => format!("~ {object}\n{}", changed_fields("", before, after)),
        "delete" => format!("- {object}\n"),
        "revoke" => format!("- {object} ({}): revoked permanently\n", cell(&before["label"])),
        other => format!("~ {object}: {other}\n"),
    }
}

fn changed_fields(path: &str, before: &Value, after: &Value) -> String {
    let (Some(old), Some(new)) = (before.as_object(), after.as_object()) else {
        return format!("    {}: {} -> {}\n", path.trim_start_matches('.'), cell(before), cell(after));
    };
    // The top level has only changed fields, among them masked credentials that look equal.
    let names = old.keys().chain(new.keys().filter(|name| !old.contains_key(*name)));
    let names =
        names.filter(|name| *name != "completion" && (path.is_empty() || before[name] != after[name]));
    names.map(|name| changed_fields(&format!("{path}.{name}"), &before[name], &after[name])).collect()
}
