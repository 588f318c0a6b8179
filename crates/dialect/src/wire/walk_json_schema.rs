//! Walks a JSON Schema.

use super::editable_json::Json;

/// The keywords that hold one schema, or a list of them.
const NESTED: [&str; 7] = ["additionalProperties", "allOf", "anyOf", "items", "not", "oneOf", "prefixItems"];

/// The keywords that hold schemas by name.
const NAMED: [&str; 3] = ["$defs", "definitions", "properties"];

/// Calls `visit` on a schema and then on every schema in it. A property's name is never taken for a keyword.
pub(crate) fn visit_schemas<'a>(schema: &mut Json<'a>, visit: &mut impl FnMut(&mut Json<'a>)) {
    if !schema.is_object() {
        return;
    }
    visit(schema);
    for keyword in NESTED.into_iter().chain(NAMED) {
        match schema.get(keyword) {
            Some(one) if one.is_object() && NESTED.contains(&keyword) => visit_schemas(one, visit),
            Some(several) => several.items().for_each(|inner| visit_schemas(inner, visit)),
            None => {}
        }
    }
}
