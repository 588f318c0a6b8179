//! Replaces the credentials that LiteLLM's API removes or masks with references to variables.

use crate::parse_loose_values::{is_unset, text};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// The providers that take no API key, or that sign in to a cloud.
const WITHOUT_KEY: [&str; 4] = ["bedrock", "vertex_ai", "sagemaker", "ollama"];

/// Completes a model's parameters or a credential's values, and returns what the operator must do.
///
/// `id` keeps the variables of two objects with similar names apart.
pub(super) fn refer_to_variables(values: &mut Value, name: &str, id: &str) -> Option<String> {
    let hash = Sha256::digest(id);
    let prefix = format!("LITELLM_{name}_{:02x}{:02x}{:02x}", hash[0], hash[1], hash[2]);
    let lacks_key = values["model"].is_string() && is_unset(&values["litellm_credential_name"]);
    let provider = text(values.get("custom_llm_provider").unwrap_or(&values["model"]));
    // The vendor's usual key must not be sent to another address.
    if lacks_key && !WITHOUT_KEY.iter().any(|it| provider.starts_with(it)) {
        if !is_unset(&values["client_id"]) {
            values["client_secret"] = json!("***");
        } else if !(is_unset(&values["api_base"]) && is_unset(&values["base_url"])) {
            values["api_key"] = json!("***");
        }
    }
    let mut needed = Vec::new();
    let uses_usual = lacks_key && values["api_key"].is_null() && values["client_secret"].is_null();
    needed.extend(uses_usual.then(|| "the vendor's usual variables".to_owned()));
    replace_masked(values, &prefix, &mut needed);
    let note =
        format!("LiteLLM's API hides credentials: set {}, or import the table files", needed.join(" and "));
    (!needed.is_empty()).then_some(note)
}

fn replace_masked(value: &mut Value, name: &str, variables: &mut Vec<String>) {
    if let Some(fields) = value.as_object_mut() {
        for (field, value) in fields.iter_mut().filter(|(field, _)| *field != "model") {
            replace_masked(value, &format!("{name}_{field}"), variables);
        }
    } else if value.as_str().is_some_and(is_masked) {
        let variable = name.replace(|it: char| !it.is_ascii_alphanumeric(), "_").to_ascii_uppercase();
        *value = json!(format!("os.environ/{variable}"));
        variables.push(variable);
    }
}

/// A mask is one run of asterisks, with up to four characters of the secret on each side.
fn is_masked(text: &str) -> bool {
    let sides = text.split_once('*').map(|(start, rest)| [start, rest.trim_start_matches('*')]);
    sides.is_some_and(|[start, end]| start.len() == end.len() && start.len() <= 4)
}
