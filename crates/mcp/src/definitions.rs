//! Checks the entries of a merged list. The official SDKs reject a whole list for one faulty entry.
//!
//! A fault whose meaning is clear is repaired. Any other entry is left out.

use crate::json::{Object, decode, encode, items};
use crate::{ItemKind, ListKind, output_schema};
use serde::Serialize;

/// An entry that a merged list leaves out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Fault {
    /// Its name or URI at the server, which may be cut or empty.
    pub name: String,
    /// What is wrong with it. It quotes nothing that the server wrote.
    pub reason: String,
}

/// The type that the specification gives a field.
#[derive(Clone, Copy)]
enum Shape {
    Text,
    Flag,
    Number,
    OneOf(&'static [&'static str]),
    Object(Fields),
    List(&'static Self),
}

/// The fields of an object. A name that ends with `!` is required.
type Fields = &'static [(&'static str, Shape)];

const TEXTS: Shape = Shape::List(&Shape::Text);
const ICON: Shape = Shape::Object(&[("src!", Shape::Text), ("mimeType", Shape::Text), ("sizes", TEXTS)]);
const COMMON: Fields = &[
    ("name!", Shape::Text),
    ("title", Shape::Text),
    ("description", Shape::Text),
    ("icons", Shape::List(&ICON)),
    ("_meta", Shape::Object(&[])),
];
const SCHEMA: Shape = Shape::Object(&[
    ("type!", Shape::OneOf(&["object"])),
    ("properties", Shape::Object(&[])),
    ("required", TEXTS),
]);
const HINTS: Shape = Shape::Object(&[
    ("title", Shape::Text),
    ("readOnlyHint", Shape::Flag),
    ("destructiveHint", Shape::Flag),
    ("idempotentHint", Shape::Flag),
    ("openWorldHint", Shape::Flag),
]);
const EXECUTION: Shape =
    Shape::Object(&[("taskSupport", Shape::OneOf(&["forbidden", "optional", "required"]))]);
const TOOL: Fields = &[("inputSchema!", SCHEMA), ("annotations", HINTS), ("execution", EXECUTION)];
const ARGUMENT: Shape =
    Shape::Object(&[("name!", Shape::Text), ("description", Shape::Text), ("required", Shape::Flag)]);
const PROMPT: Fields = &[("arguments", Shape::List(&ARGUMENT))];
const AUDIENCE: Shape = Shape::List(&Shape::OneOf(&["user", "assistant"]));
const RESOURCE: Fields = &[
    ("mimeType", Shape::Text),
    ("size", Shape::Number),
    ("annotations", Shape::Object(&[("audience", AUDIENCE), ("priority", Shape::Number)])),
];

/// Returns why `/mcp` leaves out the tool with this JSON, if it does.
#[must_use]
pub fn fault_of_tool(json: &str) -> Option<String> {
    repair(ListKind::TOOLS, &mut Object::parse(json)?, true).err()
}

/// Makes an entry fit the specification. Clients with sessions need an object as a tool's output.
///
/// # Errors
/// The entry must be left out for this reason.
pub(crate) fn repair(kind: ListKind, entry: &mut Object<'_>, has_session: bool) -> Result<(), String> {
    let own = match kind.item {
        ItemKind::Tool => TOOL,
        ItemKind::Prompt => PROMPT,
        ItemKind::Resource | ItemKind::Task => RESOURCE,
    };
    if kind == ListKind::TOOLS {
        repair_schemas(entry, has_session)?;
    }
    [COMMON, own].into_iter().try_for_each(|fields| repair_fields(entry, fields))
}

fn repair_schemas(tool: &mut Object<'_>, has_session: bool) -> Result<(), String> {
    if tool.get("inputSchema").is_some_and(|it| Object::parse(it).is_none()) {
        return Err("inputSchema is not an object".to_owned());
    }
    let mut has_valid_properties = true;
    tool.edit("inputSchema", |schema| {
        // Arguments are always an object.
        if schema.get("type").is_none() {
            schema.set("type", r#""object""#);
        }
        has_valid_properties = repair_properties(schema);
    });
    if let Some(json) = tool.get("outputSchema") {
        let mut is_usable = output_schema::compiles(json) && json.starts_with('{');
        if is_usable && has_session {
            tool.edit("outputSchema", |schema| {
                is_usable =
                    repair_properties(schema) && matches!(repaired(&schema.to_string(), SCHEMA), Ok(None));
            });
        }
        // The tool works without it.
        if !is_usable {
            tool.remove("outputSchema");
        }
    } else {
        tool.remove("outputSchema");
    }
    has_valid_properties.ok_or_else(|| "a property of inputSchema is not a schema".to_owned())
}

/// Spells out the schemas `true` and `false`. Returns whether each property is an object now.
fn repair_properties(schema: &mut Object<'_>) -> bool {
    let properties = schema.object("properties");
    if properties.fields().all(|(_, json)| json.starts_with('{')) {
        return true;
    }
    let property = |(name, json): (&str, &str)| {
        let json = match json {
            "true" => "{}",
            "false" => r#"{"not":{}}"#,
            _ => Some(json).filter(|it| it.starts_with('{'))?,
        };
        Some(format!("{}:{json}", encode(name)))
    };
    let repaired = properties.fields().map(property).collect::<Option<Vec<_>>>();
    repaired.map(|it| schema.set("properties", format!("{{{}}}", it.join(",")))).is_some()
}

/// Removes the fields that are null, and checks the others.
fn repair_fields(object: &mut Object<'_>, fields: Fields) -> Result<(), String> {
    for (spelling, shape) in fields {
        let name = spelling.trim_end_matches('!');
        match object.get(name).map(|json| repaired(json, *shape)) {
            None if name != *spelling => return Err(format!("{name} is missing")),
            None => object.remove(name),
            Some(Ok(json)) => json.into_iter().for_each(|json| object.set(name, json)),
            Some(Err(problem)) if problem.starts_with(' ') => return Err(format!("{name}{problem}")),
            Some(Err(problem)) => return Err(format!("{name}.{problem}")),
        }
    }
    Ok(())
}

/// Returns the JSON of a value if it has changed. An error continues the value's name.
fn repaired(json: &str, shape: Shape) -> Result<Option<String>, String> {
    let require =
        |is_valid: bool, kind: &str| is_valid.then_some(None).ok_or_else(|| format!(" is not {kind}"));
    match shape {
        Shape::Text => require(decode(json).is_some(), "a string"),
        Shape::Flag => require(matches!(json, "true" | "false"), "a boolean"),
        Shape::Number => require(json.parse::<f64>().is_ok(), "a number"),
        Shape::OneOf(words) => {
            require(decode(json).is_some_and(|it| words.contains(&&*it)), &words.join(" or "))
        }
        Shape::Object(fields) => {
            let mut object = Object::parse(json).ok_or(" is not an object")?;
            repair_fields(&mut object, fields)?;
            Ok(object.is_changed.then(|| object.to_string()))
        }
        Shape::List(shape) => {
            let old = items(json).ok_or(" is not an array")?;
            let item = |json: &&str| Ok(repaired(json, *shape)?.unwrap_or_else(|| (*json).to_owned()));
            let new = old.iter().map(item).collect::<Result<Vec<_>, String>>()?;
            Ok((new != old).then(|| format!("[{}]", new.join(","))))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tool(fields: &str) -> Result<String, String> {
        let json = format!(r#"{{"name":"t",{fields}}}"#);
        let mut entry = Object::parse(&json).unwrap();
        repair(ListKind::TOOLS, &mut entry, true).map(|()| entry.to_string().replace(r#""name":"t","#, ""))
    }

    #[test]
    fn a_fault_with_one_meaning_is_repaired() {
        let plain = r#"{"inputSchema":{"type":"object"}}"#;
        for fields in [
            r#""description":null"#,
            r#""inputSchema":{"required":null}"#,
            r#""outputSchema":{"type":"array"}"#,
            r##""outputSchema":{"type":"object","properties":{"a":{"$ref":"#/$defs/gone"}}}"##,
        ] {
            assert_eq!(tool(fields).unwrap(), plain, "{fields}");
        }
        assert_eq!(
            tool(r#""inputSchema":{"properties":{"a":true,"b":{"maximum":12345678901234567890123}}}"#)
                .unwrap(),
            r#"{"inputSchema":{"properties":{"a":{},"b":{"maximum":12345678901234567890123}},"type":"object"}}"#
        );
    }

    #[test]
    fn any_other_fault_is_named() {
        for (fields, reason) in [
            (r#""inputSchema":"{}""#, "inputSchema is not an object"),
            (r#""inputSchema":{"type":"array"}"#, "inputSchema.type is not object"),
            (r#""inputSchema":{"required":true}"#, "inputSchema.required is not an array"),
            (r#""inputSchema":{"properties":{"a":"string"}}"#, "a property of inputSchema is not a schema"),
            (r#""annotations":{"readOnlyHint":"yes"}"#, "annotations.readOnlyHint is not a boolean"),
            (r#""icons":[{}]"#, "icons.src is missing"),
        ] {
            assert_eq!(tool(fields).unwrap_err(), reason);
        }
    }
}
