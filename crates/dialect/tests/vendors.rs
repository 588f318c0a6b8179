//! Tests of the vendor table: the request that each vendor receives, and that `docs/providers.md` is current.
//!
//! `UPDATE_EXPECT=1 cargo test -p quorate-dialect --test main vendors::` regenerates both.

use bytes::Bytes;
use expect_test::expect_file;
use proptest::prelude::*;
use quorate_dialect::{FieldDifference, Operation, TranslatedRequest, Untranslatable, Vendor};
use serde_json::Value;
use std::fmt::Write;

/// A request with hint fields, an output limit and fields at their default values.
const REQUEST: &str = r#"{ "stream":true, "seed" : 7,"model":"m","messages":[{"role":"user","content":"hi"}],
"max_completion_tokens":100,"frequency_penalty":0.5,"presence_penalty":0.5,"logit_bias":{"1":5},"n":1,"user":"ann",
"metadata":{"a":"b"},"store":true,"stream_options":{"include_usage":true},"temperature":0.20 }"#;

/// Fields that each change the response.
const ESSENTIAL_FIELDS: [&str; 11] = [
    r#""n":2"#,
    r#""logprobs":true"#,
    r#""top_logprobs":3"#,
    r#""response_format":{"type":"json_schema","json_schema":{"name":"s","schema":{}}}"#,
    r#""response_format":{"type":"json_object"}"#,
    r#""tool_choice":"required""#,
    r#""parallel_tool_calls":false"#,
    r#""functions":[{"name":"f"}]"#,
    r#""modalities":["text","audio"]"#,
    r#""prediction":{"type":"content","content":"x"}"#,
    r#""dimensions":256"#,
];

fn encode_for(vendor: &Vendor, body: &str) -> Result<TranslatedRequest, Untranslatable> {
    let encoded = vendor.dialect.encode_request(Operation::Chat, &Bytes::copy_from_slice(body.as_bytes()))?;
    Ok(encoded.with_vendor_fields(vendor.differences)?.with_vendor_path(vendor, None))
}

fn refused(vendor: &Vendor) -> Vec<&'static str> {
    let body = |extra_field: &str| format!(r#"{{"model":"m","max_tokens":1,"messages":[],{extra_field}}}"#);
    ESSENTIAL_FIELDS
        .into_iter()
        .filter(|extra_field| encode_for(vendor, &body(extra_field)).is_err())
        .collect()
}

#[test]
fn each_vendor_receives_only_supported_fields() {
    let mut all = format!("{REQUEST}\n");
    for vendor in Vendor::all() {
        let TranslatedRequest { path, body, ignored } = encode_for(vendor, REQUEST).unwrap();
        let header = vendor.credential.unwrap_or_else(|| vendor.dialect.credential()).0;
        writeln!(all, "\n== {}: {}/{path}, {header}", vendor.name, vendor.address).unwrap();
        let is_same = body == REQUEST;
        writeln!(all, "{}", if is_same { "the same" } else { std::str::from_utf8(&body).unwrap() }).unwrap();
        for (what, fields) in [("ignored", ignored.join(", ")), ("refused", refused(vendor).join("  "))] {
            if !fields.is_empty() {
                writeln!(all, "{what}: {fields}").unwrap();
            }
        }
        assert!(serde_json::from_slice::<Value>(&body).is_ok(), "{}", vendor.name);
        assert!(is_same || !vendor.differences.is_empty() || !vendor.dialect.is_openai(), "{}", vendor.name);
    }
    expect_file!["golden/vendors.expected"].assert_eq(&all);
}

#[test]
fn every_row_can_be_found_and_looked_up() {
    let names: Vec<_> = Vendor::all().map(|vendor| vendor.name).collect();
    for (place, vendor) in Vendor::all().enumerate() {
        let name = vendor.name;
        assert_eq!(names.iter().position(|other| *other == name), Some(place), "{name} is there twice");
        assert_eq!(Vendor::named(name), Some(vendor));
        assert!(vendor.page.starts_with("https://"), "{name} has no page that says so");
        assert!(!vendor.address.ends_with('/') && vendor.address.starts_with("http"), "{name}");
    }
    assert!(Vendor::all().filter(|vendor| vendor.dialect.is_openai()).count() >= 40);
    assert!(Vendor::named("grok").is_none());
}

#[test]
fn renaming_never_drops_the_output_limit() {
    let body = |limits: &str| format!(r#"{{{limits}"model":"m","messages":[]}}"#);
    let encode_for = |limits| {
        let encoded = encode_for(Vendor::named("deepseek").unwrap(), &body(limits)).unwrap();
        assert_eq!(encoded.ignored, Vec::<String>::new());
        String::from_utf8(encoded.body.to_vec()).unwrap()
    };
    assert_eq!(encode_for(r#""max_completion_tokens":5,"#), body(r#""max_tokens":5,"#));
    assert_eq!(encode_for(r#""max\u005fcompletion_tokens":5,"#), body(r#""max_tokens":5,"#));
    assert_eq!(encode_for(r#""max_completion_tokens":5,"max_tokens":7,"#), body(r#""max_tokens":7,"#));
    assert_eq!(encode_for(r#""max_tokens":null,"max_completion_tokens":5,"#), body(r#""max_tokens":5,"#));
    assert_eq!(encode_for(r#""max_completion_tokens":5, "max_tokens":null,"#), body(r#""max_tokens":5, "#));
}

proptest! {
    /// Checks that, for any selection and order of fields, those that the vendor supports keep their bytes.
    #[test]
    fn remaining_fields_keep_the_clients_bytes(
        fields in prop::sample::subsequence(vec!["seed", "user", "x", "stream_options", "store", "y", "logit_bias"], 0..=7)
            .prop_shuffle(),
        model in 0_usize..8,
    ) {
        let mut written: Vec<_> = fields.iter().map(|name| (*name, format!("\"{name}\" : {{\"{name}\": [1.0]}}"))).collect();
        written.insert(model.min(written.len()), ("model", r#""model":"m""#.to_owned()));
        let body = |fields: Vec<String>| format!("{{ {} }}", fields.join(","));
        let whole = body(written.iter().map(|(_, field)| field.clone()).collect());
        let encoded = encode_for(Vendor::named("mistral").unwrap(), &whole).unwrap();

        let has = |name: &str| ["model", "seed", "x", "y"].contains(&name);
        let left = written.iter().filter(|(name, _)| has(name));
        let left = left.map(|(_, field)| field.replacen("\"seed\"", "\"random_seed\"", 1)).collect();
        prop_assert_eq!(encoded.body, body(left));
    }
}

#[test]
fn the_documented_table_is_current() {
    const MARKS: [&str; 2] =
        ["<!-- vendors: written by crates/dialect/tests/vendors.rs -->\n", "<!-- /vendors -->"];
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/providers.md");
    let text = std::fs::read_to_string(page).unwrap();
    let (before, rest) = text.split_once(MARKS[0]).unwrap();
    let (_, after) = rest.split_once(MARKS[1]).unwrap();
    let expected = format!("{before}{}{}{}{after}", MARKS[0], matrix(), MARKS[1]);
    expect_file!["../../../docs/providers.md"].assert_eq(&expected);
}

fn matrix() -> String {
    let mut rows =
        "| vendor | base URL | known operations | differences | on client disconnect |\n|---|---|---|---|---|\n"
            .to_owned();
    for vendor in Vendor::all() {
        let operations = vendor
            .operations
            .iter()
            .map(|operation| if *operation == Operation::Chat { "chat" } else { operation.path() });
        let operations = operations.chain(vendor.has_responses.then_some("responses"));
        let operations = operations.collect::<Vec<_>>().join(", ");
        let left = if vendor.stops_when_left { "stops" } else { "" };
        let Vendor { name, address, page, .. } = vendor;
        rows += &format!(
            "| [`{name}`]({page}) | `{address}` | {operations} | {} | {left} |\n",
            differences(vendor)
        );
    }
    rows
}

fn differences(vendor: &Vendor) -> String {
    let mut remarks = Vec::new();
    if !vendor.dialect.is_openai() {
        remarks.push("own dialect".to_owned());
    }
    remarks.extend(vendor.credential.map(|(header, _)| format!("key in `{header}`")));
    let mut lacks = Vec::new();
    for difference in vendor.differences {
        match difference {
            FieldDifference::Calls(field, other) => remarks.push(format!("`{field}` is `{other}`")),
            FieldDifference::Lacks(field) => lacks.push(format!("`{field}`")),
            FieldDifference::LacksWord(field, word) => lacks.push(format!("`{field}` of `{word}`")),
        }
    }
    if !lacks.is_empty() {
        remarks.push(format!("no {}", lacks.join(", ")));
    }
    remarks.extend((!vendor.remark.is_empty()).then(|| vendor.remark.to_owned()));
    remarks.join("; ")
}
