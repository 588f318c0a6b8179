//! Applies the operations of a PATCH request to a resource's JSON.

use super::attributes::{Attribute, Kind, Type, field, find, items, read_value};
use super::filter::Path;
use super::response::ScimError;
use serde_json::{Value, json};
use std::collections::HashSet;

const OPERATIONS_MAX: usize = 1_000;

#[derive(Clone, Copy, PartialEq)]
enum Operation {
    Add,
    Replace,
    Remove,
}

pub(super) fn apply(kind: Kind, mut resource: Value, request: &Value) -> Result<Value, ScimError> {
    let operations = items(field(request, "Operations"));
    if !(1..=OPERATIONS_MAX).contains(&operations.len()) {
        return Err(ScimError::of("invalidSyntax", format!("give 1 to {OPERATIONS_MAX} Operations")));
    }
    for given in operations {
        let operation = match field(given, "op").as_str().map(str::to_ascii_lowercase).as_deref() {
            Some("add") => Operation::Add,
            Some("replace") => Operation::Replace,
            Some("remove") => Operation::Remove,
            Some(_) | None => {
                return Err(ScimError::of("invalidSyntax", "op must be add, replace or remove"));
            }
        };
        match (field(given, "path").as_str().filter(|path| !path.is_empty()), field(given, "value")) {
            (Some(path), _) if ["id", "meta"].contains(&Path::parse(path)?.attribute) => {
                return Err(ScimError::of("mutability", format!("{path} is read-only")));
            }
            (Some(path), value) => change(kind, &mut resource, (operation, path), value)?,
            (None, Value::Object(fields)) if operation != Operation::Remove => {
                fields
                    .iter()
                    .try_for_each(|(path, value)| change(kind, &mut resource, (operation, path), value))?;
            }
            (None, _) => return Err(ScimError::of("noTarget", "the operation needs a path")),
        }
    }
    Ok(resource)
}

fn change(
    kind: Kind,
    resource: &mut Value,
    (operation, path): (Operation, &str),
    value: &Value,
) -> Result<(), ScimError> {
    if let Some(fields) = value.as_object().filter(|_| path.eq_ignore_ascii_case(&kind.urn())) {
        return fields.iter().try_for_each(|(path, value)| change(kind, resource, (operation, path), value));
    }
    let path = Path::parse(path)?;
    let Some(attribute @ (name, of_type)) = find(kind.attributes(), path.attribute) else { return Ok(()) };
    let (target, new) =
        (&mut resource[name], if operation == Operation::Remove { &Value::Null } else { value });
    match of_type {
        Type::UniqueText if operation == Operation::Remove => {
            return Err(ScimError::of("mutability", format!("{name} is required")));
        }
        Type::Text | Type::UniqueText | Type::Boolean | Type::UserReference => {
            *target = read_value(attribute, new)?;
        }
        Type::Complex(parts) => merge((name, parts), target, path.part, new)?,
        Type::List(parts) => {
            let mut list = items(target).to_vec();
            if path.filter.is_none() && path.part.is_none() {
                change_list(&mut list, operation, items(&read_value(attribute, value)?), value.is_null());
            } else {
                // Microsoft Entra ID adds an address by setting `emails[type eq "work"].value`.
                if !new.is_null() && !list.iter().any(|item| path.selects(item)) {
                    list.push(path.filter.as_ref().map_or(json!({}), |filter| filter.example()));
                }
                list.iter_mut()
                    .filter(|item| path.selects(item))
                    .try_for_each(|item| merge((name, parts), item, path.part, new))?;
            }
            *target = list.into();
        }
    }
    Ok(())
}

/// Sets one part of a complex value, or those that `new` has.
fn merge(
    (name, parts): (&'static str, &'static [Attribute]),
    target: &mut Value,
    part: Option<&str>,
    new: &Value,
) -> Result<(), ScimError> {
    match part.map(|part| find(parts, part)) {
        Some(Some(part)) => target[part.0] = read_value(part, new)?,
        Some(None) => {}
        None if new.is_null() => *target = Value::Null,
        None => {
            for (part, value) in
                read_value((name, Type::Complex(parts)), new)?.as_object().into_iter().flatten()
            {
                target[part] = value.clone();
            }
        }
    }
    Ok(())
}

/// Changes a whole list. Microsoft Entra ID removes members by giving them as the value.
fn change_list(list: &mut Vec<Value>, operation: Operation, given: &[Value], lacks_value: bool) {
    let named: HashSet<_> = given.iter().map(|item| &item["value"]).collect();
    let clears = operation == Operation::Replace || (operation == Operation::Remove && lacks_value);
    list.retain(|item| !clears && !named.contains(&item["value"]));
    if operation != Operation::Remove {
        if given.iter().any(|item| item["primary"] == true) {
            list.iter_mut().filter_map(|item| item.get_mut("primary")).for_each(|flag| *flag = json!(false));
        }
        list.extend_from_slice(given);
    }
}
