//! Tests of parsing, bounding and rewriting chat requests.

use super::prompt_token_bound::{MediaBounds, ModelBounds};
use super::splice_model_and_limit::{OutputLimitField, Rewrite};
use super::unbounded_cost_reason::Unbounded;
use super::*;
use crate::wire::request_error::InvalidRequest;

fn parse(body: &str) -> Result<ChatRequest, InvalidRequest> {
    ChatRequest::parse(&Bytes::copy_from_slice(body.as_bytes()))
}

fn with(fields: &str) -> String {
    format!(r#"{{"model":"m","messages":[{{"role":"user","content":"hi"}}]{fields}}}"#)
}

#[test]
fn parses_routing_and_cost_fields() {
    let request = parse(&with(
        r#","stream":true,"max_tokens":10,"max_completion_tokens":20,"n":3,"service_tier":"flex","tools":[{"type":"function","function":{}}],
        "stream_options":{"include_usage":true},"unknown":{"model":"not this","n":[9]}"#,
    ))
    .unwrap();
    assert_eq!((request.model(), request.stream(), request.n_choices()), ("m", true, 3));
    assert_eq!(request.output_limit(), Some(OutputLimit(Tokens::new(20))));
    assert_eq!((request.n_messages, request.n_tools), (1, 1));
    assert!(request.wants_usage_chunk());
    assert_eq!(request.service_tier(), Some("flex"));
    assert_eq!(request.output_bound(Tokens::new(20)), Tokens::new(60));
}

#[test]
fn escapes_do_not_hide_a_field() {
    let request = parse(r#"{"m\u006fdel":"\u006d\"x","messages":[],"str\u0065am":true}"#).unwrap();
    assert_eq!((request.model(), request.stream()), ("m\"x", true));
}

#[test]
fn rejects_duplicate_fields() {
    for field in ["model", "messages", "stream", "max_tokens", "n", "stream_options", "tools"] {
        let body = with("").replacen('}', &format!(r#"}}],"{field}":null,"{field}":null,"x":[{{}}"#), 1);
        let error = parse(&body).unwrap_err();
        assert_eq!(error, InvalidRequest::Duplicate { field }, "{body}");
        assert_eq!(error.param(), Some(field));
    }
    let duplicated = with(r#","stream_options":{"include_usage":true,"include_usage":false}"#);
    assert_eq!(parse(&duplicated).unwrap_err(), InvalidRequest::Duplicate { field: "stream_options" });
}

#[test]
fn rejects_malformed_bodies_with_an_error_code() {
    let code = |body: &str| parse(body).unwrap_err().code();
    assert_eq!(code("[]"), "invalid_json");
    assert_eq!(code(r#""x""#), "invalid_json");
    assert_eq!(code(""), "invalid_json");
    assert_eq!(code(r#"{"model":"m","messages":[]"#), "invalid_json");
    assert_eq!(code(&(with("") + "x")), "invalid_json");
    assert_eq!(code(r#"{"messages":[]}"#), "missing_required_parameter");
    assert_eq!(code(r#"{"model":"m"}"#), "missing_required_parameter");
    assert_eq!(code(r#"{"model":"m","messages":null}"#), "missing_required_parameter");
    assert_eq!(code(&with(&format!(r#","x":{}{}"#, "[".repeat(200), "]".repeat(200)))), "json_too_deep");
    let error = ChatRequest::parse(&Bytes::from_static(b"{\"model\":\"\xff\"}")).unwrap_err();
    assert_eq!(error, InvalidRequest::NotUtf8 { at: 10 });
}

#[test]
fn type_errors_name_the_field() {
    for (field, value) in [
        ("max_tokens", "0"),
        ("max_tokens", "-1"),
        ("max_tokens", "1.0"),
        ("max_completion_tokens", "\"9\""),
        ("n", "129"),
        ("n", "99999999999999999999"),
        ("stream", "1"),
        ("stream_options", "[]"),
        ("modalities", "\"text\""),
        ("tools", "{}"),
    ] {
        let error = parse(&with(&format!(r#","{field}":{value}"#))).unwrap_err();
        assert_eq!((error.param(), error.code()), (Some(field), "invalid_type"), "{value}");
    }
    let error = parse(r#"{"model":"m","messages":"hi"}"#).unwrap_err();
    assert_eq!(error.param(), Some("messages"));
    assert_eq!(parse(r#"{"model":5,"messages":[]}"#).unwrap_err().param(), Some("model"));
}

#[test]
fn body_length_bounds_a_text_prompt() {
    let body = with(r#","tools":[{"type":"function"}]"#);
    let bound = parse(&body).unwrap().prompt_bound(&ModelBounds::default()).unwrap();
    assert_eq!(bound, Tokens::new(body.len() as u64 + 32 + 8 + 32));
}

#[test]
fn media_parts_need_their_own_bounds() {
    let of = |part: &str| {
        parse(&format!(r#"{{"model":"m","messages":[{{"content":[{{"type":"text","text":"x"}},{part}]}}]}}"#))
            .unwrap()
    };
    let image = of(r#"{"type":"image_url","image_url":{"url":"data:image/png;base64,AAAA"}}"#);
    assert_eq!(image.prompt_bound(&ModelBounds::default()), Err(Unbounded::Image));
    let media = MediaBounds { image: Some(Tokens::new(1_000)), ..MediaBounds::default() };
    let bound = image.prompt_bound(&ModelBounds { media, ..ModelBounds::default() }).unwrap();
    assert_eq!(bound.get(), 1_000 + 32 + 8 + image.body().len() as u64 - image.features().media_bytes());

    let media = MediaBounds { audio: Some(Tokens::new(700)), file: Some(Tokens::new(50)), image: None };
    let model = ModelBounds { media, ..ModelBounds::default() };
    let audio_and_file =
        of(r#"{"type":"input_audio","input_audio":{"data":"AAAA"}},{"type":"file","file":{}}"#);
    let bound = audio_and_file.prompt_bound(&model).unwrap();
    assert_eq!(
        bound.get(),
        750 + 32 + 8 + audio_and_file.body().len() as u64 - audio_and_file.features().media_bytes()
    );
    assert_eq!((audio_and_file.audio_bound(&model).get(), image.audio_bound(&model).get()), (750, 0));

    let reason = |part: &str| of(part).prompt_bound(&ModelBounds::default()).unwrap_err();
    assert_eq!(reason(r#"{"type":"input_audio","input_audio":{}}"#), Unbounded::Audio);
    assert_eq!(reason(r#"{"type":"file","file":{}}"#), Unbounded::File);
    assert_eq!(reason(r#"{"type":"hologram"}"#), Unbounded::UnknownPart);
    assert_eq!(reason(r#"{"no":"type"}"#), Unbounded::UnknownPart);
    assert_eq!(reason(r#"{"type":"text","type":"image_url"}"#), Unbounded::UnknownPart);
}

#[test]
fn hosted_tools_and_paid_options_are_unbounded() {
    let reason =
        |fields: &str| parse(&with(fields)).unwrap().prompt_bound(&ModelBounds::default()).unwrap_err();
    assert_eq!(reason(r#","tools":[{"type":"web_search"}]"#), Unbounded::UnknownPart);
    assert_eq!(reason(r#","web_search_options":{}"#), Unbounded::PaidExtras);
    assert_eq!(reason(r#","plugins":[{"id":"web"}]"#), Unbounded::PaidExtras);
    assert!(parse(&with(r#","modalities":["text","\u0061udio"]"#)).unwrap().rate_options().audio_output);
    let earlier = r#"{"model":"m","messages":[{"role":"assistant","audio":{"id":"a"}}]}"#;
    assert_eq!(parse(earlier).unwrap().prompt_bound(&ModelBounds::default()), Err(Unbounded::Audio));
}

#[test]
fn prediction_counts_towards_the_output_bound() {
    let request = parse(&with(r#","prediction":{"content":"abc"}"#)).unwrap();
    assert_eq!(request.output_bound(Tokens::new(5)), Tokens::new(5 + 17));
}

fn rewritten(body: &str, rewrite: &Rewrite<'_>) -> String {
    String::from_utf8(parse(body).unwrap().rewrite(rewrite).to_vec()).unwrap()
}

#[test]
fn no_op_rewrite_does_not_copy() {
    let request = parse(&with("")).unwrap();
    let same = request.rewrite(&Rewrite { model: Some("m"), include_usage: true, ..Rewrite::default() });
    assert_eq!(same.as_ptr(), request.body().as_ptr());
}

#[test]
fn rewrite_changes_only_the_given_values() {
    let body =
        "\n{ \"n\" : 1, \"model\":\"m\" , \"messages\":[ ],\"max_tokens\":\t7e0x}".replace("7e0x", "7");
    let limit = Some((OutputLimitField::MaxCompletionTokens, Tokens::new(5)));
    let rewrite = Rewrite { model: Some("prov/x\"y"), output_limit: limit, include_usage: true };
    assert_eq!(
        rewritten(&body, &rewrite),
        "\n{ \"n\" : 1, \"model\":\"prov/x\\\"y\" , \"messages\":[ ],\"max_tokens\":\t5}"
    );
}

#[test]
fn adds_a_missing_limit_in_the_providers_field() {
    let limit = |field| Rewrite { output_limit: Some((field, Tokens::new(5))), ..Rewrite::default() };
    assert_eq!(
        rewritten(r#"{"model":"m","messages":[]}"#, &limit(OutputLimitField::MaxTokens)),
        r#"{"max_tokens":5,"model":"m","messages":[]}"#
    );
    let null = r#"{"model":"m","max_tokens":null,"messages":[]}"#;
    assert_eq!(
        rewritten(null, &limit(OutputLimitField::MaxTokens)),
        r#"{"model":"m","max_tokens":5,"messages":[]}"#
    );
    assert_eq!(
        rewritten(null, &limit(OutputLimitField::MaxCompletionTokens)),
        r#"{"max_completion_tokens":5,"model":"m","max_tokens":null,"messages":[]}"#
    );
}

#[test]
fn rewrite_always_enables_include_usage() {
    let rewrite = Rewrite { include_usage: true, ..Rewrite::default() };
    for (original, expected) in [
        (r#","stream_options":null"#, r#","stream_options":{"include_usage":true}"#),
        (r#","stream_options":{ }"#, r#","stream_options":{"include_usage":true }"#),
        (r#","stream_options":{"a":1}"#, r#","stream_options":{"include_usage":true,"a":1}"#),
        (r#","stream_options":{"include_usage": false}"#, r#","stream_options":{"include_usage": true}"#),
        (r#","stream_options":{"include_usage":null}"#, r#","stream_options":{"include_usage":true}"#),
        (r#","stream_options":{"include_usage":true}"#, r#","stream_options":{"include_usage":true}"#),
    ] {
        let stream = |fields: &str| with(&format!(r#"{fields},"stream":true"#));
        assert_eq!(rewritten(&stream(original), &rewrite), stream(expected));
    }
    assert_eq!(
        rewritten(r#"{"stream":true,"model":"m","messages":[]}"#, &rewrite),
        r#"{"stream_options":{"include_usage":true},"stream":true,"model":"m","messages":[]}"#
    );
}

#[test]
fn decoding_a_conversation_hides_none_of_its_billable_features() {
    let fields = [
        r#""content":"a""#,
        r#""content":[{"type":"image"}]"#,
        r#""content":{"type":"image"}"#,
        r#""content":[{"type":"image"}],"content":"a""#,
        r#""content":[{"type":"image","type":"text"}]"#,
        r#""content":[{"type":"web_search_tool_result"}]"#,
        r#""content":"a","output":[{"type":"image"}]"#,
        r#""content":"a","\u0061udio":{}"#,
        r#""content":"a","citations":{"enabled":true}"#,
        r#""content":"a","tools":[{"type":"new"}]"#,
    ];
    let nested = |it: &str| [it.to_owned(), format!(r#""content":[{{"type":"tool_result",{it}}}]"#)];
    for fields in fields.into_iter().flat_map(nested) {
        for role in ["user", "assistant", "system"] {
            let text = format!(r#"{{"model":"m","messages":[{{"role":"{role}",{fields}}}]}}"#);
            let (api, body) = (ClientApi::Anthropic, JsonBody::new(text.into()));
            let (request, _) = api.decode_json(&body, &crate::UrlParams::default()).unwrap();
            assert_eq!(format!("{:?}", request.features()), format!("{:?}", Features::of(api, &body)));
        }
    }
}

#[test]
fn images_and_files_are_bounded_and_split_without_the_internal_form() {
    let source =
        |media_type| format!(r#""source":{{"type":"base64","media_type":"{media_type}","data":"aGk="}}"#);
    let (image, file) = (source("image/png"), source("application/pdf"));
    let body = format!(
        r#"{{"model":"m","max_tokens":9,"messages":[{{"role":"user","content":[{{"type":"text","text":"Compare"}},
        {{"type":"image",{image},"cache_control":{{"type":"ephemeral"}}}},{{"type":"document","title":"a",{file}}}]}}]}}"#
    );
    let (request, _) =
        ClientApi::Anthropic.decode_request(&body.into(), &crate::UrlParams::default()).unwrap();
    let text = request.text_bound().get();
    let mut split = request.split(&Rewrite::default()).unwrap();
    assert_eq!(split.turns[0].parts().iter().filter(|part| part.is_media()).count(), 2);
    assert!(request.deferred.as_ref().unwrap().written.get().is_none());
    let written = request.written().unwrap();
    assert_eq!(text + written.media_bytes, written.body.bytes().len() as u64);
}
