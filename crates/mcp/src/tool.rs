//! What the gateway needs of a tool's definition: its digest, and the arguments that are mirrored in headers.

use crate::Message;
use crate::headers::{self, PARAM_PREFIX};
use crate::json::{Object, decode, encode, items};
use crate::names::sha256_hex;
use http::{HeaderMap, HeaderName};
use quorate_catalog::ToolDefinition;

const DEPTH_MAX: usize = 64;
const HEADERS_MAX: usize = 64;
const PATH_BYTES_MAX: usize = 1 << 10;

/// One tool of a server.
#[derive(Clone, Debug)]
pub struct Tool {
    /// Its name at the server.
    pub name: String,
    /// The digest of its definition.
    pub digest: String,
    /// Each header, with the path of its argument.
    mirrored: Vec<(HeaderName, Vec<String>)>,
}

impl Tool {
    /// Reads a definition. Returns `None` if it has no name, repeats a field or is nested too deeply.
    #[must_use]
    pub fn parse(json: &str) -> Option<(Self, ToolDefinition)> {
        let (object, json) = (Object::parse(json)?, canonical(json, DEPTH_MAX)?);
        let (name, digest) = (object.text("name")?.into_owned(), sha256_hex(&json));
        let mut tool = Self { name, digest: digest.clone(), mirrored: Vec::new() };
        tool.find_mirrored(&object.object("inputSchema"), &[]);
        Some((tool, ToolDefinition { digest, json }))
    }

    fn find_mirrored(&mut self, schema: &Object<'_>, path: &[&str]) {
        if self.mirrored.len() == HEADERS_MAX
            || path.iter().map(|it| it.len()).sum::<usize>() > PATH_BYTES_MAX
        {
            return;
        }
        let header = schema.text("x-mcp-header").and_then(|it| format!("{PARAM_PREFIX}{it}").try_into().ok());
        self.mirrored.extend(header.map(|it| (it, path.iter().map(ToString::to_string).collect())));
        for (name, property) in schema.object("properties").fields() {
            self.find_mirrored(&Object::parse(property).unwrap_or_default(), &[path, &[name]].concat());
        }
    }

    /// Returns the `Mcp-Param-*` headers of a call.
    #[must_use]
    pub fn headers(&self, call: &Message) -> HeaderMap {
        let header = |(name, path): &(HeaderName, Vec<String>)| {
            let value = value_at(Object::of(&call.body).object("params").get("arguments")?, path)?;
            Some((name.clone(), headers::encode(&value)))
        };
        self.mirrored.iter().filter_map(header).collect()
    }
}

fn value_at(json: &str, path: &[String]) -> Option<String> {
    match path.split_first() {
        Some((name, rest)) => value_at(Object::parse(json)?.get(name)?, rest),
        None => Some(decode(json).as_deref().unwrap_or(json).to_owned()),
    }
}

/// Returns the same text for every order of fields, spacing and escaping. Pins store it, so it must never change.
fn canonical(json: &str, depth: usize) -> Option<String> {
    let depth = depth.checked_sub(1)?;
    Some(match json.as_bytes().first()? {
        b'{' => {
            let field =
                |(name, value): (&str, &str)| Some(format!("{}:{}", encode(name), canonical(value, depth)?));
            let mut fields = Object::parse(json)?.fields().map(field).collect::<Option<Vec<_>>>()?;
            fields.sort_unstable();
            format!("{{{}}}", fields.join(","))
        }
        b'[' => format!(
            "[{}]",
            items(json)?.iter().map(|it| canonical(it, depth)).collect::<Option<Vec<_>>>()?.join(",")
        ),
        b'"' => encode(&decode(json)?),
        _ => json.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mirrored_arguments_take_bounded_memory() {
        let children: Vec<_> = (0..100).map(|it| format!(r#""{it}":{{"x-mcp-header":"h"}}"#)).collect();
        let count = |parent: &str| {
            let schema =
                format!(r#"{{"properties":{{"{parent}":{{"properties":{{{}}}}}}}}}"#, children.join(","));
            Tool::parse(&format!(r#"{{"name":"t","inputSchema":{schema}}}"#)).unwrap().0.mirrored.len()
        };
        assert_eq!((count("p"), count(&"p".repeat(PATH_BYTES_MAX))), (HEADERS_MAX, 0));
    }

    #[test]
    fn the_pinned_form_ignores_only_spelling() {
        let pinned = |json| Tool::parse(json).map(|(_, definition)| definition.json);
        assert_eq!(
            pinned(r#"{ "x": [12345678901234567890123, {"b": null, "a": 1}], "name": "\u0074" }"#).unwrap(),
            r#"{"name":"t","x":[12345678901234567890123,{"a":1,"b":null}]}"#
        );
        assert_eq!(pinned(r#"{"name":"t","x":{"a":1,"a":2}}"#), None);
    }
}
