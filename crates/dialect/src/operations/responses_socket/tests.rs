//! Tests of a connection's events.

use super::*;
use serde_json::{Value, json};

fn read(event: &Value) -> SocketEvent {
    SocketEvent::read(event.to_string().into())
}

fn request(mut fields: Value) -> SocketRequest {
    fields["type"] = "response.create".into();
    let SocketEvent::Create(request) = read(&fields) else { panic!("{fields} is no request") };
    *request
}

/// Runs a turn whose stream arrives a byte at a time. Returns its body, its events and its history.
fn turn(fields: Value, earlier: Option<&History>, stream: &[Value]) -> (Value, Vec<Value>, Option<History>) {
    let mut request = request(fields);
    let (body, history) = request.take_body(earlier);
    let mut reader = TurnEvents::new(&request, history);
    let stream: String = stream.iter().map(|event| format!(": waiting\n\ndata: {event}\n\n")).collect();
    let events: Vec<_> = stream.bytes().flat_map(|byte| reader.feed(vec![byte].into())).collect();
    let events = events.iter().map(|event| serde_json::from_str(event).unwrap()).collect();
    (serde_json::from_slice(&body).unwrap(), events, reader.take_unstored().map(|(_, history)| history))
}

#[test]
fn a_turn_gets_the_earlier_items_and_keeps_the_stored_response_below_them() {
    let output = json!([{"type": "reasoning", "id": "rs_1"}, {"type": "function_call", "call_id": "c"}]);
    let completed = json!({"type": "response.completed", "response": {"id": "r2", "output": output}});
    let first = json!({"model": "m", "input": "hi", "store": false, "previous_response_id": "r1", "instructions": "a"});
    let (_, _, history) = turn(first, None, std::slice::from_ref(&completed));
    let second =
        json!({"model": "m", "input": [{"output": "4"}], "previous_response_id": "r2", "stream_id": "a"});
    let (body, events, _) = turn(second, history.as_ref(), &[completed]);
    let input = json!([{"type": "message", "role": "user", "content": "hi"}, output[1], {"output": "4"}]);
    assert_eq!(body, json!({"model": "m", "stream": true, "previous_response_id": "r1", "input": input}));
    assert_eq!(
        (&events[0]["stream_id"], &events[0]["response"]["previous_response_id"]),
        (&json!("a"), &json!("r2"))
    );
}

#[test]
fn a_stored_or_failed_response_leaves_no_history() {
    let stored = json!({"type": "response.completed", "response": {"id": "r", "store": true}});
    assert!(turn(json!({"input": []}), None, std::slice::from_ref(&stored)).2.is_none());
    assert!(turn(json!({"input": [], "store": false}), None, &[stored]).2.is_some());

    let (_, events, history) = turn(json!({}), None, &[json!({"type": "error", "code": 7, "message": "no"})]);
    let error = json!({"type": "server_error", "code": "7", "message": "no", "param": null});
    assert_eq!(events, [json!({"type": "error", "status": 500, "error": error})]);
    assert!(history.is_none());
}

#[test]
fn an_event_sets_only_the_headers_of_codex() {
    let metadata = json!({"ws_request_header_x_openai_lite": "true", "ws_request_header_authorization": "a"});
    let mut request = request(json!({"client_metadata": metadata}));
    assert_eq!(request.headers, [("x-openai-lite".to_owned(), "true".to_owned())]);
    let body = r#"{"client_metadata":{"ws_request_header_authorization":"a"},"stream":true}"#;
    assert_eq!(request.take_body(None).0, body);
}

#[test]
fn nothing_large_outlasts_the_body() {
    let long = "a".repeat(100_000);
    let mut request =
        request(json!({"model": long, "client_metadata": {"ws_request_header_tracestate": long}}));
    drop(request.take_body(None));
    assert_eq!(request.bytes(), 0);
    let event = read(&json!({"type": "response.create", "previous_response_id": long}));
    assert!(matches!(event, SocketEvent::Invalid(..)));
}

#[test]
fn an_invalid_event_names_its_field() {
    for (field, value) in [("stream_id", json!("a b")), ("background", json!(true)), ("input", json!(1))] {
        let SocketEvent::Invalid(error, None) = read(&json!({"type": "response.create", field: value}))
        else {
            panic!("{field} is accepted")
        };
        assert_eq!(error.param.as_deref(), Some(field));
    }
}
