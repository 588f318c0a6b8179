//! Reports the effects of withdrawing access: the keys that stop or keep working, and unconfirmed nodes.

use crate::admin_client::decode;
use crate::error::CliError;
use crate::output::{Output, cell, tell};
use crate::support::readable_values::owner;
use quorate_gateway_admin::internal::Withdrawn;
use serde_json::Value;

const CREATED_KEYS: [(&str, &str); 2] = [
    ("dependent_keys", "these keys with a role stop too"),
    (
        "running_keys",
        "these keys that it created keep working; rotate or revoke them if their secrets are known",
    ),
];

/// Fails if the response says that unreachable nodes may still accept a withdrawn key. `what` describes the
/// change in the error.
pub(crate) fn check_revocation(response: &Value, what: String) -> Result<(), CliError> {
    let withdrawn: Option<Withdrawn> = decode(&response["withdrawn"])?;
    let Some(withdrawn) = withdrawn.filter(Withdrawn::may_go_on) else { return Ok(()) };
    let nodes: Vec<_> = withdrawn.silent_nodes.iter().map(u64::to_string).collect();
    Err(CliError::Unconfirmed { what, nodes: nodes.join(", ") })
}

/// Reduces `withdrawn` to how it was confirmed. [`check_revocation`] names the nodes that did not.
pub(crate) fn reword_withdrawal(object: &mut Value) {
    if let Some(by) = object.pointer("/withdrawn/by").cloned() {
        object["withdrawn"] = by;
    }
}

/// Prints a key or an account that has been stopped, and then the keys that it created.
pub(crate) fn show_with_created_keys(stopped: &Value, output: &Output) {
    let mut shown = stopped.clone();
    if let Some(fields) = shown.as_object_mut().filter(|_| output.is_table()) {
        fields.retain(|name, _| CREATED_KEYS.iter().all(|(list, _)| list != name));
    }
    output.show(&output.for_people(&shown, reword_withdrawal));
    let text = describe(stopped, &CREATED_KEYS);
    if !text.is_empty() {
        tell(text.trim_start_matches('\n'));
    }
}

/// Returns each list that is not empty under its heading.
pub(crate) fn describe(response: &Value, lists: &[(&str, &str)]) -> String {
    let line = |item: &Value| match item.get("id") {
        Some(id) if item["subject"].is_string() => format!("\n    {} (id {id})", cell(&item["subject"])),
        Some(id) => {
            let [id, role, label, owner] = [id, &item["role"], &item["label"], &owner(item)].map(cell);
            format!("\n    {label:<20}  {role:<10}  {id:<15}  {owner}")
        }
        None => format!("\n    {}", cell(item)),
    };
    let list = |(name, heading): &(&str, &str)| {
        let items = response[name].as_array().filter(|items| !items.is_empty())?;
        Some(format!("\n  {heading}:{}", items.iter().map(line).collect::<String>()))
    };
    lists.iter().filter_map(list).collect()
}
