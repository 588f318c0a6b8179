//! Translates wildcard entries of `model_list`.

use super::track_used_settings::Section;
use crate::parse_loose_values::{items, text};
use crate::report::Verdict::{Translated, Unsupported};
use quorate_domain::Name;
use quorate_prices::embedded_names;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Returns the route for a `model_name`, without targets, and the `upstream_model` that goes with it.
/// `is_prefix` describes the route of an earlier entry with this name.
pub(super) fn route<'a>(
    (name, is_prefix): (&str, Option<bool>),
    upstream: &'a str,
    provider: &Value,
    entry: &Section<'_>,
) -> Result<(Value, &'a str), String> {
    if [name, upstream].iter().any(|it| it.trim_suffix('*').contains('*')) {
        return Err("a wildcard must be at the end of a name, as in openai/*".to_owned());
    }
    let parse = |name| Name::parse_route(name).map_err(|error| error.to_string());
    let Some(start) = name.strip_suffix('*') else { return Ok((json!({ "name": parse(name)? }), upstream)) };
    let vendor = text(&provider["vendor"]);
    // Routes of their own make the vendor's models appear in model lists. Another server has other models.
    let is_listed = provider["base_url"].is_null() && embedded_names(&vendor).any(|it| it.starts_with(start));
    if is_prefix.unwrap_or(name != upstream || !is_listed) {
        let name = if start.is_empty() { Name::CATCH_ALL_ROUTE } else { start };
        return Ok((json!({ "name": parse(name)?, "prefix": true }), upstream));
    }
    if name != upstream && upstream.contains('*') {
        return Err(format!("an earlier entry for {name} passes the whole name on, and this one does not"));
    }
    entry.note(
        Translated,
        "",
        format!("one route for each model of {vendor} in the catalogue that matches {name}"),
    );
    if start.is_empty() {
        let note = format!("it covers only {vendor}: add an entry such as anthropic/* for each other vendor");
        entry.note(Unsupported, "", note);
    }
    Ok((json!({ "name": name }), if name == upstream { "*" } else { upstream }))
}

/// Returns entries for the models that only a wildcard serves, but that a fallback or an alias names.
pub(super) fn entries_for_named_models(entries: &Value, settings: &[Section<'_>; 2]) -> Vec<Value> {
    let (mut names, mut aliases) = (BTreeSet::new(), BTreeSet::new());
    for (key, value) in settings.iter().flat_map(|section| &section.fields) {
        let pairs = items(value).iter().filter_map(Value::as_object).flatten();
        if key.ends_with("fallbacks") {
            names.extend(pairs.clone().map(|(from, _)| from.as_str()));
            names.extend(pairs.flat_map(|(_, to)| items(to)).chain(items(value)).filter_map(Value::as_str));
        } else if key == "model_group_alias" || key == "model_alias_map" {
            aliases.extend(pairs.clone().map(|(alias, _)| alias.as_str()));
            names.extend(pairs.filter_map(|(_, to)| to.get("model").unwrap_or(to).as_str()));
        }
    }
    let entries = items(entries);
    let is_new = |name: &&&str| !name.contains('*') && entries.iter().all(|it| it["model_name"] != ***name);
    names.difference(&aliases).filter(is_new).flat_map(|name| entries_for(name, entries)).collect()
}

/// Fills a name into the entries of the longest wildcard that matches it.
fn entries_for(name: &str, entries: &[Value]) -> Vec<Value> {
    let rest_of = |entry: &Value| name.strip_prefix(entry["model_name"].as_str()?.strip_suffix('*')?);
    let Some(rest) = entries.iter().filter_map(rest_of).min_by_key(|rest| rest.len()) else {
        return Vec::new();
    };
    let filled =
        entries.iter().filter(|entry| rest_of(entry) == Some(rest)).cloned().filter_map(|mut entry| {
            let model = entry.pointer_mut("/litellm_params/model")?;
            *model = json!(text(model).replace('*', rest));
            entry["model_name"] = json!(name);
            Some(entry)
        });
    filled.collect()
}
