//! Tests that each realtime response has a bound before it begins, whatever the client and provider send.

#![expect(clippy::unwrap_used, clippy::panic, reason = "a test that finds something else has failed")]

use quorate_dialect::chat::{ReportedUsage, Unbounded, Usage};
use quorate_dialect::operations::realtime::{
    ClientEvent, ClientEventError, Conversation, ProviderEvent, ResponseRequest, TurnEvent, UnboundedPolicy,
    error_event,
};
use quorate_dialect::wire::{ErrorBody, ErrorKind};
use quorate_domain::Tokens;
use serde_json::{Value, json};

const CREATED: &str = r#"{"type":"session.created","session":{"type":"realtime","model":"gpt-realtime","instructions":"be kind",
    "audio":{"input":{"turn_detection":{"type":"server_vad","create_response":true,"idle_timeout_ms":null}}}}}"#;

fn strict() -> Conversation {
    Conversation::open(CREATED, "talk", UnboundedPolicy::Refused).unwrap()
}

fn forwarded(handled: ProviderEvent<'_>) -> Value {
    serde_json::from_str(&handled.forward.unwrap()).unwrap()
}

fn forwarded_client_event(result: Result<ClientEvent<'_>, ClientEventError>) -> Value {
    match result.unwrap() {
        ClientEvent::Plain(event) => serde_json::from_str(&event).unwrap(),
        ClientEvent::Answer(response_request) => panic!("{response_request:?}"),
    }
}

fn request_response(conversation: &mut Conversation, event: &str) -> ResponseRequest {
    match conversation.on_client_event(event).unwrap() {
        ClientEvent::Answer(response_request) => response_request,
        ClientEvent::Plain(event) => panic!("{event}"),
    }
}

#[test]
fn automatic_responses_are_disabled_but_the_client_sees_its_own_settings() {
    let mut conversation = strict();
    let opening: Value = serde_json::from_str(&conversation.initial_update(CREATED).unwrap()).unwrap();
    assert_eq!(opening["session"]["audio"]["input"]["turn_detection"]["create_response"], false);
    let updated = CREATED.replace("created\"", "updated\"");
    assert!(!conversation.confirms_update(&updated), "it answers still");
    let updated = updated.replace("true", "false");
    assert!(conversation.confirms_update(&updated));
    let client_view = forwarded(conversation.on_provider_event(&updated));
    assert_eq!(client_view["session"]["model"], "talk");
    assert_eq!(client_view["session"]["audio"]["input"]["turn_detection"]["create_response"], true);
    let update = r#"{"type":"session.update","session":{"type":"realtime","model":"talk","audio":{"input":{"turn_detection":{"type":"semantic_vad"}}}}}"#;
    let sent = forwarded_client_event(conversation.on_client_event(update));
    assert_eq!(sent["session"]["audio"]["input"]["turn_detection"]["create_response"], false);
    assert!(sent["session"].get("model").is_none());
}

#[test]
fn an_unsupported_first_event_opens_no_session() {
    for event in
        ["", "{}", r#"{"type":"session.created","session":{"turn_detection":{"type":"server_vad"}}}"#]
    {
        assert!(Conversation::open(event, "talk", UnboundedPolicy::Refused).is_none(), "{event}");
    }
}

#[test]
fn committed_speech_triggers_a_response_unless_the_client_requests_it() {
    let mut conversation = strict();
    let turn_event = |conversation: &mut Conversation, kind: &str| {
        conversation
            .on_provider_event(&format!(r#"{{"type":"input_audio_buffer.{kind}","item_id":"i"}}"#))
            .news
    };
    assert_eq!(turn_event(&mut conversation, "committed"), TurnEvent::Nothing, "by the client");
    assert_eq!(turn_event(&mut conversation, "speech_stopped"), TurnEvent::Nothing);
    assert_eq!(turn_event(&mut conversation, "committed"), TurnEvent::Spoken);
    let quiet = r#"{"type":"session.update","session":{"audio":{"input":{"turn_detection":{"type":"server_vad","create_response":false}}}}}"#;
    forwarded_client_event(conversation.on_client_event(quiet));
    turn_event(&mut conversation, "speech_stopped");
    assert_eq!(turn_event(&mut conversation, "committed"), TurnEvent::Nothing);
}

#[test]
fn a_response_gets_the_applicable_output_limit() {
    let mut conversation = strict();
    let limit_of = |event: String| {
        serde_json::from_str::<Value>(&event).unwrap()["response"]["max_output_tokens"].clone()
    };
    let plain = request_response(&mut conversation, r#"{"type":"response.create"}"#);
    assert_eq!(limit_of(conversation.request_response(plain.clone(), None)), Value::Null);
    assert_eq!(limit_of(conversation.request_response(plain, Some(Tokens::new(9)))), 9);
    forwarded_client_event(
        conversation.on_client_event(r#"{"type":"session.update","session":{"max_output_tokens":50}}"#),
    );
    let by_session =
        request_response(&mut conversation, r#"{"type":"response.create","response":{"metadata":{}}}"#);
    assert_eq!(limit_of(conversation.request_response(by_session, None)), 50);
    let own = request_response(
        &mut conversation,
        r#"{"type":"response.create","response":{"max_output_tokens":70}}"#,
    );
    assert_eq!(limit_of(conversation.request_response(own, None)), 70);
    for limit in ["0", "-1", "1.5", "\"many\""] {
        let event = format!(r#"{{"type":"response.create","response":{{"max_output_tokens":{limit}}}}}"#);
        assert!(conversation.on_client_event(&event).is_err(), "{limit}");
    }
}

#[test]
fn only_an_error_about_the_pending_response_rejects_it_with_the_clients_id() {
    let mut conversation = strict();
    let response_request =
        request_response(&mut conversation, r#"{"type":"response.create","event_id":"mine"}"#);
    let sent: Value = serde_json::from_str(&conversation.request_response(response_request, None)).unwrap();
    let rejection =
        |about: &Value| json!({"type": "error", "error": {"code": "no", "event_id": about}}).to_string();
    assert_eq!(conversation.on_provider_event(&rejection(&"mine".into())).news, TurnEvent::Nothing);
    let event = rejection(&sent["event_id"]);
    let handled = conversation.on_provider_event(&event);
    assert_eq!(handled.news, TurnEvent::NotBegun);
    assert_eq!(forwarded(handled)["error"]["event_id"], "mine");
    assert_eq!(conversation.on_provider_event(&event).news, TurnEvent::Nothing, "once");
    let forged = json!({"type": "input_audio_buffer.clear", "event_id": sent["event_id"]}).to_string();
    assert!(conversation.on_client_event(&forged).is_err());
}

#[test]
fn unbounded_features_are_rejected_only_under_a_budget() {
    let cases = [
        (
            r#"{"type":"session.update","session":{"audio":{"input":{"transcription":{"model":"whisper-1"}}}}}"#,
            Unbounded::Transcription,
        ),
        (r#"{"type":"session.update","session":{"tools":[{"type":"mcp"}]}}"#, Unbounded::UnknownPart),
        (r#"{"type":"response.create","response":{"prompt":{"id":"p"}}}"#, Unbounded::StoredPrompt),
        (
            r#"{"type":"conversation.item.create","item":{"type":"message","content":[{"type":"input_image"}]}}"#,
            Unbounded::Image,
        ),
    ];
    for (event, why) in cases {
        assert_eq!(strict().on_client_event(event).unwrap_err(), ClientEventError::Unbounded(why), "{event}");
        let mut free = Conversation::open(CREATED, "talk", UnboundedPolicy::Allowed).unwrap();
        assert!(free.on_client_event(event).is_ok(), "{event}");
    }
}

#[test]
fn unknown_or_ambiguous_events_are_rejected() {
    for event in [
        "hello",
        r#"{"type":"response.create_many"}"#,
        r#"{"type":"input_audio_buffer.clear","type":"response.create"}"#,
        r#"{"type":"session.update","session":{"type":"transcription"}}"#,
        r#"{"type":"session.update","session":{"turn_detection":{"type":"server_vad"}}}"#,
        r#"{"type":"session.update","session":{"audio":{"input":{"turn_detection":{"type":"server_vad","idle_timeout_ms":5000}}}}}"#,
    ] {
        assert!(matches!(strict().on_client_event(event), Err(ClientEventError::Invalid(_))), "{event}");
    }
}

#[test]
fn a_non_object_in_place_of_an_object_does_not_panic() {
    let odd = ["null", "7", r#""a""#, "[]", r#"[{"type":"message"}]"#, "{}"];
    let paths = [
        "session",
        "session.audio",
        "session.audio.input",
        "session.audio.input.turn_detection",
        "response",
        "response.input",
        "item",
        "item.content",
        "error",
    ];
    for kind in [
        "session.update",
        "response.create",
        "conversation.item.create",
        "session.updated",
        "response.done",
        "error",
    ] {
        assert!(strict().on_client_event(&format!(r#"["{kind}"]"#)).is_err(), "{kind}");
        let nested = |(path, value): (&str, &str)| {
            let inner =
                path.rsplit('.').fold(value.to_owned(), |inner, name| format!(r#"{{"{name}":{inner}}}"#));
            format!(r#"{{"type":"{kind}",{}"#, &inner[1..])
        };
        let events = paths.into_iter().flat_map(|path| odd.map(|value| (path, value))).map(nested);
        for event in events.chain([format!(r#"["{kind}"]"#)]) {
            let mut conversation = strict();
            if let Ok(ClientEvent::Answer(response_request)) = conversation.on_client_event(&event) {
                let requested: Value = serde_json::from_str(
                    &conversation.request_response(response_request, Some(Tokens::new(5))),
                )
                .unwrap();
                assert_eq!(requested["response"]["max_output_tokens"], 5, "{event}");
            }
            assert!(conversation.on_provider_event(&event).forward.is_some(), "{event}");
        }
    }
}

#[test]
fn the_bound_grows_with_input_and_output() {
    let mut conversation = strict();
    let begun = conversation.bound();
    assert!(begun.text.get() > CREATED.len() as u64 && begun.sound == Tokens::ZERO);
    let item = r#"{"type":"conversation.item.create","item":{"type":"message","content":[{"type":"input_text","text":"hello"}]}}"#;
    forwarded_client_event(conversation.on_client_event(item));
    assert!(conversation.bound().text.get() > begun.text.get() + 100);
    let second = format!(r#"{{"type":"input_audio_buffer.append","audio":"{}"}}"#, "A".repeat(64_000));
    passed_as_it_is(&mut conversation, &second);
    assert_eq!(conversation.bound().sound, Tokens::new(251));
    let before = conversation.bound();
    let done = r#"{"type":"response.done","response":{"status":"completed","usage":{"input_tokens":9,"output_tokens":30,
        "output_token_details":{"text_tokens":10,"audio_tokens":20}}}}"#;
    assert!(matches!(conversation.on_provider_event(done).news, TurnEvent::Ended(ReportedUsage::Found(_))));
    let after = conversation.bound();
    assert_eq!((after.text.get() - before.text.get(), after.sound.get() - before.sound.get()), (26, 20));
    let referring = r#"{"type":"response.create","response":{"input":[{"type":"item_reference","id":"a"}]}}"#;
    request_response(&mut conversation, referring);
    assert_eq!(conversation.bound().sound, Tokens::new(u64::MAX), "one item may be there many times");
}

fn passed_as_it_is(conversation: &mut Conversation, event: &str) {
    assert_eq!(conversation.on_client_event(event).unwrap(), ClientEvent::Plain(event.into()));
}

#[test]
fn usage_separates_text_audio_and_their_cached_tokens() {
    let usage = |response: &str| {
        strict().on_provider_event(&format!(r#"{{"type":"response.done","response":{response}}}"#)).news
    };
    let read = usage(
        r#"{"status":"cancelled","usage":{"total_tokens":150,"input_tokens":100,"output_tokens":50,
            "input_token_details":{"text_tokens":40,"audio_tokens":60,"cached_tokens":50,"cached_tokens_details":{"text_tokens":20,"audio_tokens":30}},
            "output_token_details":{"text_tokens":10,"audio_tokens":40}}}"#,
    );
    let tokens = Tokens::new;
    let expected = Usage {
        prompt: tokens(100),
        cached: tokens(20),
        audio_prompt: tokens(60),
        cached_audio: tokens(30),
        completion: tokens(50),
        audio_completion: tokens(40),
        ..Usage::default()
    };
    assert_eq!(read, TurnEvent::Ended(ReportedUsage::Found(expected)));
    assert_eq!((expected.uncached(), expected.uncached_audio()), (tokens(20), tokens(30)));
    assert_eq!(usage(r#"{"status":"failed","usage":null}"#), TurnEvent::Failed(ReportedUsage::Absent));
    assert_eq!(usage(r#"{"status":"completed","usage":{}}"#), TurnEvent::Ended(ReportedUsage::Unreadable));
}

#[test]
fn a_response_that_fails_after_content_counts_as_ended() {
    let mut conversation = strict();
    let failed = r#"{"type":"response.done","response":{"status":"failed","usage":null}}"#;
    assert_eq!(
        conversation.on_provider_event(r#"{"type":"response.output_text.delta","delta":"a"}"#).news,
        TurnEvent::Nothing
    );
    assert_eq!(conversation.on_provider_event(failed).news, TurnEvent::Ended(ReportedUsage::Absent));
    assert_eq!(
        conversation.on_provider_event(failed).news,
        TurnEvent::Failed(ReportedUsage::Absent),
        "the next one has none"
    );
}

#[test]
fn provider_rate_limits_are_not_forwarded() {
    assert_eq!(
        strict().on_provider_event(r#"{"type":"rate_limits.updated","rate_limits":[]}"#).forward,
        None
    );
    let delta = r#"{"type":"response.output_audio.delta","delta":"AAAA"}"#;
    assert_eq!(
        strict().on_provider_event(delta),
        ProviderEvent { forward: Some(delta.into()), news: TurnEvent::Nothing }
    );
}

#[test]
fn an_error_event_has_the_openai_format() {
    let error = ErrorBody::new(ErrorKind::InsufficientQuota, "spent").with_code("credit_balance_exhausted");
    let event: Value = serde_json::from_str(&error_event(&error, Some("mine"))).unwrap();
    assert_eq!(
        event["error"],
        json!({"type": "insufficient_quota", "message": "spent", "param": null, "code": "credit_balance_exhausted", "event_id": "mine"})
    );
}

#[test]
fn an_event_with_too_many_values_is_refused() {
    let event =
        |count| format!(r#"{{"type":"session.update","session":{{}},"x":[{}0]}}"#, "{},".repeat(count));
    assert!(strict().on_client_event(&event(40_000)).is_ok());
    assert!(strict().on_client_event(&event(50_000)).unwrap_err().to_string().contains("fewer JSON values"));
}
