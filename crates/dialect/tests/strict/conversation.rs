//! A conversation in no API, and the strategy that generates one. It has what real clients send: odd names
//! and ids, truncated arguments, missing results, and parameters meant for another model.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

#[derive(Clone, Debug, Default)]
pub(crate) struct Conversation {
    pub(crate) system: Option<&'static str>,
    pub(crate) turns: Vec<Turn>,
    pub(crate) tools: Vec<Tool>,
    pub(crate) choice: Choice,
    pub(crate) web_search: bool,
    pub(crate) format: Option<Value>,
    pub(crate) temperature: Option<f64>,
    pub(crate) top_p: Option<f64>,
    pub(crate) penalty: Option<f64>,
    pub(crate) stops: Vec<&'static str>,
    pub(crate) effort: Option<&'static str>,
    /// A thinking budget, for the APIs that have one.
    pub(crate) budget: Option<u64>,
    pub(crate) limit: u64,
    pub(crate) has_cache_marks: bool,
    pub(crate) is_stream: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Turn {
    System(&'static str),
    User(Vec<Part>),
    Assistant(&'static str, Vec<Call>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Text(&'static str),
    Image,
    ImageUrl,
    Pdf,
    PdfUrl,
    TextFile,
    Audio,
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) id: &'static str,
    pub(crate) name: &'static str,
    pub(crate) arguments: &'static str,
    pub(crate) result: Option<Vec<Part>>,
}

#[derive(Clone, Debug)]
pub(crate) struct Tool {
    pub(crate) name: &'static str,
    pub(crate) schema: Value,
    pub(crate) is_strict: bool,
    /// The form in a Responses request: `function`, `custom` or `namespace`.
    pub(crate) kind: &'static str,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Choice {
    #[default]
    Auto,
    None,
    Any,
    First,
}

const LONG_NAME: &str =
    "mcp__a_server_with_a_long_name__and_a_tool_whose_name_is_longer_than_most_models_take";
const NAMES: [&str; 6] = ["read", "files.read", "files_read", "get-weather", "3d", LONG_NAME];
const IDS: [&str; 6] =
    ["call_1", "toolu_01D7FLrfh4GYq7yT1ULFeyMV", "functions.read:0", "aB3dE6gH9", "a|b", LONG_NAME];

fn text() -> impl Strategy<Value = &'static str> {
    select(&["Hello", "Two\nlines é ", " ", ""][..])
}

fn parts() -> impl Strategy<Value = Vec<Part>> {
    let media =
        select(&[Part::Image, Part::ImageUrl, Part::Pdf, Part::PdfUrl, Part::TextFile, Part::Audio][..]);
    vec(prop_oneof![8 => text().prop_map(Part::Text), 1 => media], 1..3)
}

pub(crate) fn schemas() -> Vec<Value> {
    let bounded = json!({"type": "integer", "minimum": 1, "maximum": 5});
    let list =
        json!({"type": "array", "items": {"$ref": "#/$defs/step"}, "minItems": 2, "uniqueItems": true});
    let step =
        json!({"type": "object", "properties": {"speed": {"oneOf": [{"const": "slow"}, {"type": "null"}]}}});
    vec![
        json!({"type": "object", "properties": {"path": {"type": "string"}}, "required": ["path"], "additionalProperties": false}),
        json!({"type": "object", "properties": {"minimum": bounded, "name": {"type": "string", "maxLength": 9}}}),
        json!({"type": "object", "$defs": {"step": step}, "properties": {"steps": list}}),
        json!({"type": "object"}),
        json!({"anyOf": [{"type": "object", "properties": {"a": bounded}}, {"type": "object", "properties": {"b": bounded}}]}),
        json!({"type": "object", "properties": {"anything": {"type": "array"}}}),
    ]
}

fn turn() -> impl Strategy<Value = Turn> {
    let arguments = select(&[r#"{"path":"a"}"#, "", r#"{"path": "no"#][..]);
    let call = (select(&IDS[..]), select(&NAMES[..]), arguments, option::weighted(0.9, parts()));
    let call = call.prop_map(|(id, name, arguments, result)| Call { id, name, arguments, result });
    prop_oneof![
        1 => text().prop_map(Turn::System),
        4 => parts().prop_map(Turn::User),
        4 => (text(), vec(call, 0..3)).prop_map(|(text, calls)| Turn::Assistant(text, calls)),
    ]
}

fn tools() -> impl Strategy<Value = Vec<Tool>> {
    let tool = (select(schemas()), any::<bool>(), select(&["function", "custom", "namespace"][..]));
    (proptest::sample::subsequence(&NAMES[..], 0..4), vec(tool, 4)).prop_map(|(names, tools)| {
        let named = names.into_iter().zip(tools);
        named.map(|(name, (schema, is_strict, kind))| Tool { name, schema, is_strict, kind }).collect()
    })
}

pub(crate) fn any_conversation() -> impl Strategy<Value = Conversation> {
    let choice =
        select(&[Choice::Auto, Choice::Auto, Choice::Auto, Choice::None, Choice::Any, Choice::First][..]);
    let format = option::weighted(0.2, select(schemas()[..4].to_vec()));
    let content =
        (option::of(text()), vec(turn(), 0..6), tools(), choice, proptest::bool::weighted(0.1), format);
    let number = |values: &'static [f64]| option::weighted(0.4, select(values));
    let stops = proptest::sample::subsequence(&["END", "\n", "a", "b", "c", "d"][..], 0..=6);
    let sampling = (
        number(&[0.0, 0.7, 1.0, 1.8]),
        number(&[0.5, 1.0]),
        number(&[0.0, 0.5]),
        option::weighted(0.3, stops),
    );
    let efforts = select(&["none", "minimal", "low", "medium", "high", "xhigh"][..]);
    let budgets = option::weighted(0.3, select(&[0, 128, 2_000, 31_999][..]));
    let output = (option::of(efforts), budgets, select(&[1, 300, 2_000, 8_000][..]), any::<[bool; 2]>());
    (content, sampling, output).prop_map(|(content, sampling, output)| {
        let (system, turns, tools, choice, web_search, format) = content;
        let ((temperature, top_p, penalty, stops), (effort, budget, limit, [has_cache_marks, is_stream])) =
            (sampling, output);
        let stops = stops.unwrap_or_default();
        Conversation {
            system,
            turns,
            tools,
            choice,
            web_search,
            format,
            temperature,
            top_p,
            penalty,
            stops,
            effort,
            budget,
            limit,
            has_cache_marks,
            is_stream,
        }
    })
}
