//! Tests of an interaction's view, and of the body that its provider gets.

use super::*;
use serde_json::{Value, json};

fn parse(body: &Value) -> Result<Interaction, InvalidRequest> {
    Interaction::parse(&JsonBody::new(body.to_string().into()))
}

fn view(body: &Value) -> Value {
    serde_json::from_slice(parse(body).unwrap().view()).unwrap()
}

/// Returns what the Gemini API gets after this edit of the view.
fn sent(body: &Value, edit: impl Fn(&str) -> String) -> Result<Value, Untranslatable> {
    let interaction = parse(body).unwrap();
    let fitted = UpstreamBody::internal(edit(str::from_utf8(interaction.view()).unwrap()).into());
    let target = InteractionTarget { model: "up", may_store: true, drops_signatures: false };
    Ok(serde_json::from_slice(&interaction.upstream_body(fitted, Some(target))?.body).unwrap())
}

#[test]
fn a_tool_loop_becomes_turns_and_its_call_carries_the_signature() {
    let input = json!([
        { "type": "text", "text": "q" },
        { "type": "thought", "signature": "s" },
        { "type": "function_call", "id": "1", "name": "f", "arguments": {} },
        { "type": "function_result", "call_id": "1", "result": "r" },
    ]);
    let call = json!({ "functionCall": { "id": "1", "name": "f", "args": {} }, "thoughtSignature": "s" });
    let result = json!({ "functionResponse": { "id": "1", "name": "f", "response": { "result": "r" } } });
    let turns = json!([
        { "role": "user", "parts": [{ "text": "q" }] },
        { "role": "model", "parts": [call] },
        { "role": "user", "parts": [result] },
    ]);
    assert_eq!(view(&json!({ "model": "m", "input": input }))["contents"], turns);
}

#[test]
fn an_unknown_step_stays_in_the_view_and_reaches_no_other_api() {
    let body = json!({ "model": "m", "input": [{ "type": "new", "size": 1 }] });
    assert_eq!(view(&body)["contents"][0]["parts"][0]["interaction"], body["input"][0]);
    let refused = parse(&body).unwrap().upstream_body(UpstreamBody::internal(Bytes::new()), None);
    assert_eq!(refused, Err(Untranslatable::Unsupported { field: "input" }));
}

#[test]
fn many_results_do_not_multiply_the_name_of_their_call() {
    let mut input = vec![json!({ "type": "function_call", "id": "1", "name": "long_name" })];
    input.resize(9, json!({ "type": "function_result", "call_id": "1", "result": "r" }));
    let text = view(&json!({ "model": "m", "input": input })).to_string();
    assert_eq!(text.matches("long_name").count(), 2);
}

#[test]
fn a_bare_string_is_an_input_but_not_a_step() {
    assert!(parse(&json!({ "model": "m", "input": "q" })).is_ok());
    assert!(parse(&json!({ "model": "m", "input": ["q"] })).is_err());
}

#[test]
fn a_second_spelling_of_a_field_is_refused() {
    assert!(parse(&json!({ "model": "m", "input": "q", "previousInteractionId": "x" })).is_err());
    assert!(
        parse(&json!({ "model": "m", "input": "q", "generation_config": { "maxOutputTokens": 9 } })).is_err()
    );
    assert!(Interaction::parse(&JsonBody::new(r#"{"model":"m","input":"q","input":"r"}"#.into())).is_err());
}

#[test]
fn a_lowered_limit_is_copied_and_a_removed_tool_is_an_error() {
    let tools = json!([{ "type": "google_search" }]);
    let body = json!({ "model": "m", "input": "q", "tools": tools, "generation_config": { "max_output_tokens": 99 } });
    let lowered = json!({ "model": "up", "input": "q", "tools": tools, "generation_config": { "max_output_tokens": 7 } });
    assert_eq!(sent(&body, |view| view.replace("99", "7")), Ok(lowered));
    assert!(sent(&body, |view| view.replace(r#"{"google_search":{}}"#, "")).is_err());
}
