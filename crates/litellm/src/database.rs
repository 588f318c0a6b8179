//! Merges the models, credentials and settings of LiteLLM's database into its configuration. Pure.

mod decrypt;
mod hidden_secrets;

use crate::config::Environment;
use crate::parse_loose_values::{is_true, items, push, text, texts};
use crate::report::Report;
use crate::report::Verdict::{Translated, Unnecessary, Unsupported};
use crate::tenants::Tables;
use serde_json::{Map, Value, json};

const SECTIONS: [&str; 3] = ["router_settings", "litellm_settings", "general_settings"];
const VARIABLES: &str = "environment_variables";
const REFERENCE: &str = "os.environ/";
/// The fields of `model_info` that LiteLLM adds for its own records.
const BOOKKEEPING: &str = "db_model blocked created_at created_by updated_at updated_by";
/// The fields that are kept of a `model_info` into which LiteLLM has copied its price list.
const OPERATORS_INFO: &str = "id base_model access_groups team_id mode max_input_tokens max_output_tokens";
/// The starts of the switches that LiteLLM stores as `false` with every model.
const DEFAULT_SWITCHES: [&str; 3] = ["use_", "merge_reasoning_", "allow_client_"];

/// Adds the database's models, credentials and settings to `config`, which then has decrypted secrets.
///
/// # Errors
/// A value cannot be decrypted with `LITELLM_SALT_KEY`, or without that variable with the master key.
pub fn merge(config: &mut Value, tables: &Tables, environment: Environment<'_>) -> Result<Report, String> {
    let (key, mut report) = (salt_key(config, environment), Report::default());
    let key = key.as_deref();
    merge_settings(config, tables, &mut report);
    for row in &tables.credentials {
        let (name, mut values) =
            (text(&row["credential_name"]), Value::from(fields(&row["credential_values"])));
        let place = format!("database credential {name}");
        if items(&config["credential_list"]).iter().any(|it| it["credential_name"] == name) {
            report.add(Unnecessary, place, "an earlier credential has its name");
            continue;
        }
        if row["credential_id"].is_null()
            && !values.as_object().is_some_and(|it| it.values().all(is_encrypted))
        {
            let note = hidden_secrets::refer_to_variables(&mut values, &name, &name);
            note.into_iter().for_each(|note| report.add(Unsupported, &place, note));
        } else {
            decrypt_fields(&mut values, key, &place)?;
        }
        push(&mut config["credential_list"], json!({ "credential_name": name, "credential_values": values }));
    }
    // The order of an export is arbitrary, and the names of our models depend on it.
    let mut models: Vec<_> = tables.models.iter().collect();
    models.sort_by_cached_key(|row| (text(&row["created_at"]), text(&row["model_id"])));
    models.into_iter().try_for_each(|row| add_model(config, row, key, &mut report))?;
    for row in tables.settings.iter().filter(|it| it["param_name"] == VARIABLES) {
        let mut variables = Value::from(fields(&row["param_value"]));
        decrypt_fields(&mut variables, key, "database environment_variables")?;
        let mut variables = fields(&variables);
        variables.retain(|name, _| config[VARIABLES][name].is_null());
        for list in ["model_list", "credential_list"] {
            config.get_mut(list).into_iter().for_each(|list| resolve(list, &variables));
        }
        variables.extend(fields(&config[VARIABLES]));
        config[VARIABLES] = variables.into();
    }
    Ok(report)
}

/// Adds only what an import of keys reads: the settings, and the models' access groups. It needs no key.
pub fn merge_for_keys(config: &mut Value, tables: &Tables) {
    merge_settings(config, tables, &mut Report::default());
    for row in &tables.models {
        push(
            &mut config["model_list"],
            json!({ "model_name": row["model_name"], "model_info": model_info(row) }),
        );
    }
}

fn salt_key(config: &Value, environment: Environment<'_>) -> Option<String> {
    let variable = |name: &str| match config[VARIABLES][name].as_str() {
        Some(value) => value.strip_prefix(REFERENCE).map_or_else(|| Some(value.to_owned()), environment),
        None => environment(name),
    };
    let master = config["general_settings"]["master_key"].as_str().unwrap_or("os.environ/LITELLM_MASTER_KEY");
    variable("LITELLM_SALT_KEY")
        .or_else(|| master.strip_prefix(REFERENCE).map_or_else(|| Some(master.to_owned()), variable))
}

/// As in LiteLLM, a setting of the file wins over the database's.
fn merge_settings(config: &mut Value, tables: &Tables, report: &mut Report) {
    for row in tables.settings.iter().filter(|it| it["param_name"] != VARIABLES) {
        let section = text(&row["param_name"]);
        if !SECTIONS.contains(&section.as_str()) {
            report.add(Unsupported, format!("database {section}"), "Quorate has no such setting");
            continue;
        }
        let mut merged = fields(&config[&section]);
        for (name, value) in fields(&row["param_value"]) {
            if *merged.entry(&name).or_insert_with(|| value.clone()) != value {
                report.add(
                    Unnecessary,
                    format!("database {section}.{name}"),
                    "the file's value overrides it",
                );
            }
        }
        config[section] = merged.into();
    }
}

fn add_model(config: &mut Value, row: &Value, key: Option<&str>, report: &mut Report) -> Result<(), String> {
    let (name, info, mut params) =
        (text(&row["model_name"]), model_info(row), fields(&row["litellm_params"]));
    let place = format!("database model {name}");
    if is_true(&row["blocked"]) || (is_from_api(row) && is_true(&row["model_info"]["blocked"])) {
        report.add(Unnecessary, place, "it is blocked, so LiteLLM does not serve it either");
        return Ok(());
    }
    params.retain(|name, value| *value != false || !DEFAULT_SWITCHES.iter().any(|it| name.starts_with(it)));
    let mut params = Value::from(params);
    // A row that was inserted by hand may be plain text.
    if is_encrypted(&params["model"]) {
        decrypt_fields(&mut params, key, &place)?;
    } else if is_from_api(row) {
        let note = hidden_secrets::refer_to_variables(&mut params, &name, &text(&row["model_info"]["id"]));
        note.into_iter().for_each(|note| report.add(Unsupported, &place, note));
    }
    report.add(Translated, place, format!("read as model_list[{}]", items(&config["model_list"]).len()));
    push(
        &mut config["model_list"],
        json!({ "model_name": name, "litellm_params": params, "model_info": info }),
    );
    Ok(())
}

fn is_from_api(model: &Value) -> bool {
    model["model_id"].is_null() && model["model_info"]["db_model"] == true
}

/// Returns what the operator wrote. A copied price may be stale, or zero for a model that LiteLLM does not know.
fn model_info(row: &Value) -> Map<String, Value> {
    let mut info = fields(&row["model_info"]);
    let is_in = |list: &str, name: &str| list.split(' ').any(|it| it == name);
    if is_from_api(row) || info.contains_key("key") {
        let own_prices =
            if is_from_api(row) { texts(&row["model_info"]["pricing_overrides"]) } else { Vec::new() };
        let is_own = |name: &String| own_prices.contains(name) && row["litellm_params"][name].is_null();
        info.retain(|name, _| is_in(OPERATORS_INFO, name) || is_own(name));
    }
    info.retain(|name, value| !is_in(BOOKKEEPING, name) && !crate::parse_loose_values::is_unset(value));
    info
}

/// Returns the fields that are not null, of an object or of its JSON text.
fn fields(value: &Value) -> Map<String, Value> {
    let parsed = value.as_str().and_then(|text| serde_json::from_str(text).ok());
    let mut fields: Map<_, _> = parsed.or_else(|| value.as_object().cloned()).unwrap_or_default();
    fields.retain(|_, value| !value.is_null());
    fields
}

fn is_encrypted(value: &Value) -> bool {
    value.as_str().is_some_and(decrypt::looks_encrypted)
}

fn decrypt_fields(object: &mut Value, key: Option<&str>, place: &str) -> Result<(), String> {
    for (name, value) in object.as_object_mut().into_iter().flatten().filter(|(_, it)| is_encrypted(it)) {
        let problem = if key.is_some() { "was encrypted with another key" } else { "is encrypted" };
        *value = json!(key.and_then(|key| decrypt::decrypt(&text(value), key)).ok_or_else(|| {
            format!("{place}: its {name} {problem}; set LITELLM_SALT_KEY, or LITELLM_MASTER_KEY if LiteLLM has no salt key")
        })?);
    }
    Ok(())
}

/// Replaces the references to variables that only the database has, since no node could look them up.
fn resolve(value: &mut Value, variables: &Map<String, Value>) {
    if let Some(found) = value.as_str().and_then(|it| variables.get(it.strip_prefix(REFERENCE)?)) {
        *value = found.clone();
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| resolve(item, variables));
    } else if let Some(fields) = value.as_object_mut() {
        fields.values_mut().for_each(|field| resolve(field, variables));
    }
}
