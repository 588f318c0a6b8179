//! Rewrites values that have one possible meaning into the form that a JSON Schema describes.
//!
//! The schema only guides. What does not fit is left for deserialisation to refuse.

use crate::parse_budget_limit::{Limit, api_name};
use crate::user_name::{escape_subject, parse_user};
use crate::{Problem, address, duration, number};
use serde_json::{Map, Value, json};

/// Fields that may hold a reference to a secret.
const SECRETS: [&str; 9] = [
    "credential",
    "headers",
    "secret",
    "password",
    "client_secret",
    "device_client_secret",
    "access_key_id",
    "secret_access_key",
    "proxy",
];

/// Normalises a value in place, and returns what is ambiguous.
pub fn normalize(value: &mut Value, schema: &Value) -> Vec<Problem> {
    let mut walk = Walk { root: schema, problems: Vec::new() };
    walk.value(value, &[schema], "", "");
    walk.problems
}

struct Walk<'a> {
    root: &'a Value,
    problems: Vec<Problem>,
}

impl<'a> Walk<'a> {
    /// Follows references and alternatives, and collects every schema that may apply.
    fn expand(&self, schema: &'a Value, found: &mut Vec<&'a Value>) {
        found.push(schema);
        let referred = schema["$ref"].as_str().and_then(|it| self.root.pointer(it.strip_prefix('#')?));
        let alternatives =
            ["anyOf", "oneOf", "allOf"].iter().filter_map(|key| schema[key].as_array()).flatten();
        alternatives.chain(referred).for_each(|schema| self.expand(schema, found));
    }

    /// `field` is the innermost name on the path that the schema declares.
    fn value(&mut self, value: &mut Value, declared: &[&'a Value], path: &str, field: &str) {
        let mut schemas = Vec::new();
        declared.iter().for_each(|schema| self.expand(schema, &mut schemas));
        let is_budget = ["unit", "limit"].iter().all(|name| !property(&schemas, name).is_empty());
        if is_budget && value.is_string() {
            *value = json!({ "limit": value });
        }
        let done = match value {
            _ if schemas.is_empty() => Ok(()),
            Value::Object(fields) => {
                self.fields(fields, &schemas, path, field);
                if is_budget && let Err(message) = split_limit(fields) {
                    self.problems.push(Problem::new(path, "limit", message));
                }
                Ok(())
            }
            // Deserialisation would read a list's items as the fields. Some encoders write an empty table as `[]`.
            _ if field == "bounds" && allows(&schemas, "object") && *value != json!([]) => {
                Err("expected a table, with a field such as `mode`".to_owned())
            }
            Value::Array(items) => {
                let schemas: Vec<_> = schemas.iter().filter_map(|schema| schema.get("items")).collect();
                items
                    .iter_mut()
                    .enumerate()
                    .for_each(|(at, item)| self.value(item, &schemas, &format!("{path}[{at}]"), field));
                Ok(())
            }
            Value::Number(number)
                if allows(&schemas, "string")
                    && !allows(&schemas, "integer")
                    && !allows(&schemas, "number") =>
            {
                from_text(&number.to_string(), &schemas, path, field).map(|new| *value = new)
            }
            Value::String(text) => from_text(text, &schemas, path, field).map(|new| *value = new),
            Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
        };
        self.problems.extend(done.err().map(|message| Problem::new(path, "", message)));
    }

    fn fields(&mut self, fields: &mut Map<String, Value>, schemas: &[&'a Value], path: &str, field: &str) {
        for (american, british) in [("organization", "organisation"), ("organizations", "organisations")] {
            if !property(schemas, british).is_empty()
                && let Some(value) = fields.remove(american)
                && fields.insert(british.to_owned(), value).is_some()
            {
                self.problems.push(Problem::new(path, british, "is given in both spellings"));
            }
        }
        let others: Vec<_> = schemas
            .iter()
            .filter_map(|it| it.get("additionalProperties"))
            .filter(|it| it.is_object())
            .collect();
        for (name, value) in fields {
            let (declared, path) = (property(schemas, name), Problem::new(path, name, "").path);
            if declared.is_empty() {
                self.value(value, &others, &path, field);
            } else {
                self.value(value, &declared, &path, name);
            }
        }
    }
}

fn property<'a>(schemas: &[&'a Value], name: &str) -> Vec<&'a Value> {
    schemas.iter().filter_map(|schema| schema["properties"].get(name)).collect()
}

fn allows(schemas: &[&Value], kind: &str) -> bool {
    schemas.iter().any(|it| {
        it["type"] == kind || it["type"].as_array().is_some_and(|all| all.iter().any(|one| one == kind))
    })
}

fn from_text(text: &str, schemas: &[&Value], path: &str, field: &str) -> Result<Value, String> {
    let word = text.trim().to_ascii_lowercase();
    if let Some(choice) = choice(&word, schemas) {
        return Ok(choice.into());
    }
    if allows(schemas, "string") {
        return string(text, path, field).map(Value::from);
    }
    if allows(schemas, "integer") {
        let has_unit = text.contains(char::is_alphabetic);
        return Ok(json!(match field {
            _ if has_unit && field.ends_with("_ms") => duration::millis(text)?,
            _ if has_unit && field.ends_with("_days") => whole_days(text)?,
            _ if field.contains("bytes") => number::bytes(text)?,
            _ if field.ends_with("percent") => number::count(word.trim_end_matches('%'))?,
            _ => number::count(text)?,
        }));
    }
    Ok(match word.as_str() {
        "true" | "yes" | "on" if allows(schemas, "boolean") => true.into(),
        "false" | "no" | "off" if allows(schemas, "boolean") => false.into(),
        _ => {
            word.parse().ok().filter(|_| allows(schemas, "number")).map_or_else(|| text.into(), Value::Number)
        }
    })
}

fn whole_days(text: &str) -> Result<u64, String> {
    let millis = duration::millis(text)?;
    millis
        .is_multiple_of(86_400_000)
        .then_some(millis / 86_400_000)
        .ok_or(format!("{text:?} is not a whole number of days"))
}

/// Finds the schema's spelling of a word.
fn choice<'a>(word: &str, schemas: &[&'a Value]) -> Option<&'a str> {
    let listed =
        schemas.iter().flat_map(|it| it["enum"].as_array().into_iter().flatten().chain(it.get("const")));
    let letters = |text: &str| text.replace(['-', '_', ' '], "").replace("organiz", "organis");
    listed
        .filter_map(Value::as_str)
        .find(|name| letters(name) == letters(word) || api_name(word) == Some(name))
}

fn string(text: &str, path: &str, field: &str) -> Result<String, String> {
    let is_money = field.ends_with("usd")
        || field == "prices"
        || path.split('.').any(|part| part == "price" || part == "unlisted");
    let table = path.split('[').next().unwrap_or_default();
    Ok(match field {
        _ if matches!((table, field), ("users", "name") | ("keys", "user")) => {
            parse_user(text).map_or_else(|_| text.to_owned(), String::from)
        }
        "subject" if table == "budgets" => escape_subject(text),
        "vendor" => text.trim().to_ascii_lowercase(),
        "base_url" => address::url(text)
            .map_or_else(|_| text.to_owned(), |url| address::without_endpoint(&url).to_owned()),
        _ if field.ends_with("_listen") => address::listen(text)?,
        // The headers of a route's target are conditions.
        _ if SECRETS.contains(&field) && !path.contains("targets[") => {
            let is_of_provider =
                field == "credential" || (field == "headers" && !path.starts_with("exporters"));
            if is_of_provider && ["${env:", "${file:"].iter().any(|start| text.find(start) > Some(0)) {
                return Err("a reference must be the whole value: put the rest into the variable".to_owned());
            }
            reference(text)?
        }
        _ if is_money => {
            number::decimal(text.trim().trim_start_matches('$'), 0).unwrap_or_else(|_| text.to_owned())
        }
        _ => text.to_owned(),
    })
}

/// Keeps another tool's reference to a variable from being sent as the secret. The error does not repeat the text.
fn reference(text: &str) -> Result<String, String> {
    let between = |(start, end)| {
        let name = text.trim().strip_circumfix(start, end)?;
        (!name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_')).then_some(name)
    };
    if let Some(name) = [("os.environ/", ""), ("${", "}")].into_iter().find_map(between) {
        return Ok(format!("${{env:{name}}}"));
    }
    let forms = [
        ("$", ""),
        ("$env:", ""),
        ("$(", ")"),
        ("%", "%"),
        ("env:", ""),
        ("env.", ""),
        ("os.environ.", ""),
        ("{env:", "}"),
        ("{{", "}}"),
        ("os.environ[\"", "\"]"),
        ("os.environ['", "']"),
    ];
    match forms.into_iter().find_map(between) {
        Some(name) if !name.contains(char::is_lowercase) => Err("looks like a variable: write ${env:NAME}, or put a value of this form in a file and write ${file:/path}".to_owned()),
        Some(_) | None => Ok(text.to_owned()),
    }
}

/// Spreads `limit = "$50/month"` over a budget's fields.
fn split_limit(fields: &mut Map<String, Value>) -> Result<(), String> {
    let Some(text) = fields.get("limit").and_then(Value::as_str) else { return Ok(()) };
    // A bare number takes its meaning from the unit.
    if number::abbreviated(text).is_ok() {
        return Ok(());
    }
    let Limit { amount, unit, period } = Limit::parse(text)?;
    for (name, value) in unit.map(|unit| ("unit", unit)).into_iter().chain(period) {
        let given = fields.entry(name).or_insert_with(|| value.into());
        if given != value {
            return Err(format!("says {value}, but {name} is {given}"));
        }
    }
    fields.get("unit").ok_or("has no unit: write it as $50/month or 5M tokens/day")?;
    fields.insert("limit".to_owned(), amount);
    Ok(())
}
