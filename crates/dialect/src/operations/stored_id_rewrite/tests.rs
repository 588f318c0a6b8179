//! Tests of sealing and unsealing ids, and of the URLs that are rejected.

use super::*;

#[derive(Debug)]
struct PrefixSealer;

impl IdSealer for PrefixSealer {
    fn seal(&self, _: &str, id: &str) -> Option<String> {
        Some(format!("mine:{id}"))
    }
}

fn unseal(body: &'static str) -> Result<String, UnsealError> {
    unseal_for(ClientApi::OpenAi, body)
}

fn unseal_for(api: ClientApi, body: &'static str) -> Result<String, UnsealError> {
    let unseal = |id: &str| id.strip_prefix("mine:").map(str::to_owned);
    let unsealed = unseal_ids(api, &Bytes::from_static(body.as_bytes()), unseal);
    unsealed.map(|body| String::from_utf8(body.to_vec()).unwrap())
}

#[test]
fn ids_are_unsealed_at_any_depth_and_nothing_else_changes() {
    assert_eq!(
        unseal(r#"{"previous_response_id" : "mine:resp_1","input":[{"content":[{"file_id":"mine:file-1"}]}],"x":1e0,"file_ids":["mine:a","mine:b"]}"#),
        Ok(r#"{"previous_response_id" : "resp_1","input":[{"content":[{"file_id":"file-1"}]}],"x":1e0,"file_ids":["a","b"]}"#.to_owned())
    );
}

#[test]
fn other_values_are_unchanged() {
    let body = r#"{"previous_response_id":null,"container":{"type":"auto"},"metadata":{"file_id":"x"},"tools":[{"parameters":{"default":{"file_id":"x"}}}],"text":"\"file_id\":\"x\"","id":"msg_1"}"#;
    assert_eq!(unseal(body), Ok(body.to_owned()));
}

#[test]
fn only_the_input_of_a_tool_use_block_is_not_searched() {
    let body = r#"{"messages":[{"content":[{"type":"tool_use","input":{"file_id":"x"}}]}]}"#;
    assert_eq!(unseal(body), Ok(body.to_owned()));
    assert!(unseal(r#"{"type":"tool_use","input":[{"file_id":"x"}]}"#).is_err());
}

#[test]
fn unknown_or_escaped_ids_are_rejected() {
    for body in [
        r#"{"previous_response_id":"resp_1"}"#,
        r#"{"previous_response_id":"mine:resp\u005f1"}"#,
        r#"{"conversation":"conv_1"}"#,
        r#"{"conversation":{"id":"conv_1"}}"#,
        r#"{"tools":[{"type":"file_search","vector_store_ids":["vs_1"]}]}"#,
        r#"{"tools":[{"type":"code_interpreter","container":"cntr_1"}]}"#,
        r#"{"input":[{"type":"item_reference","id":"msg_1"}]}"#,
        r#"{"fil\u0065_id":"file-1"}"#,
    ] {
        assert!(matches!(unseal(body), Err(UnsealError::Unknown(_))), "{body}");
    }
    assert!(matches!(unseal(r#"{"a":"#), Err(UnsealError::Invalid(_))));
    let may_reference = |body: &str| may_reference_stored_objects(ClientApi::OpenAi, body.as_bytes());
    assert!(may_reference(r#"{"fil\u0065_id":"file-1"}"#) && may_reference(r#"{"file_id":"a"}"#));
    assert!(!may_reference(r#"{"content":"na\u00efve \u001f"}"#));
}

#[test]
fn stored_object_references_are_rejected_in_other_client_apis() {
    for (api, body) in [
        (
            ClientApi::Anthropic,
            r#"{"messages":[{"content":[{"type":"document","source":{"type":"file","file_id":"file_1"}}]}]}"#,
        ),
        (ClientApi::Anthropic, r#"{"container":"container_1"}"#),
        (ClientApi::Anthropic, r#"{"container":{"id":"container_1"}}"#),
        (ClientApi::Anthropic, r#"{"container":{"skills":[{"type":"custom","skill_id":"skill_1"}]}}"#),
        (ClientApi::Gemini, r#"{"cachedContent":"cachedContents/1"}"#),
        (ClientApi::Gemini, r#"{"cached_content":"cachedContents/1"}"#),
        (ClientApi::Gemini, r#"{"contents":[{"parts":[{"fileData":{"fileUri":"files/1"}}]}]}"#),
        (
            ClientApi::Gemini,
            r#"{"contents":[{"parts":[{"file_data":{"file_uri":"https://GenerativeLanguage.googleapis.com/v1beta/files/1"}}]}]}"#,
        ),
        (ClientApi::Gemini, r#"{"tools":[{"fileSearch":{"fileSearchStoreNames":["fileSearchStores/1"]}}]}"#),
    ] {
        assert!(may_reference_stored_objects_in(api, &JsonBody::new(body.to_string().into())), "{body}");
        assert!(matches!(unseal_for(api, body), Err(UnsealError::Unknown(_))), "{body}");
    }
    for (api, body) in [
        (ClientApi::Anthropic, r#"{"messages":[{"content":[{"type":"tool_use","input":{"file_id":"1"}}]}]}"#),
        (ClientApi::Anthropic, r#"{"container":{"skills":[{"type":"anthropic","skill_id":"pptx"}]}}"#),
        (ClientApi::Gemini, r#"{"contents":[{"parts":[{"functionCall":{"args":{"engine":"V8"}}}]}]}"#),
        (ClientApi::Gemini, r#"{"contents":[{"parts":[{"fileData":{"fileUri":"https://a/b.png"}}]}]}"#),
    ] {
        assert_eq!(unseal_for(api, body).as_deref(), Ok(body));
    }
}

#[test]
fn urls_of_private_storage_are_rejected() {
    for body in [
        r#"{"image_url":{"url":"gs://bucket/a.pdf"}}"#,
        r#"{"image_url":{"url":" GS:\/\/bucket\/a.pdf"}}"#,
        r#"{"image_url":"s3://bucket/a.png"}"#,
        r#"{"video_url":{"url":"file:///etc/passwd"}}"#,
        r#"{"image_url":{"url":"file:/etc/passwd"}}"#,
        r#"{"image_url":{"url":"fi\tle:///etc/passwd"}}"#,
        r#"{"file":{"file_data":"gs://bucket/a.pdf"}}"#,
        r#"{"source":{"type":"url","url":"gs://bucket/a.pdf"}}"#,
    ] {
        for api in [ClientApi::OpenAi, ClientApi::Responses, ClientApi::Anthropic] {
            assert!(may_reference_stored_objects_in(api, &JsonBody::new(body.to_string().into())), "{body}");
            let result = unseal_for(api, body);
            assert!(matches!(result, Err(UnsealError::Invalid(InvalidRequest::WrongType { .. }))), "{body}");
        }
    }
    for body in [
        r#"{"image_url":{"url":"https://a/b.png"}}"#,
        r#"{"image_url":{"url":"data:image/png;base64,aGk="}}"#,
        r#"{"file":{"file_data":"aGk="}}"#,
        r#"{"content":"gs://bucket/a.pdf","url":"gs://bucket/a.pdf"}"#,
    ] {
        assert_eq!(unseal(body).as_deref(), Ok(body));
    }
}

#[test]
fn client_chosen_ids_are_never_sealed() {
    // Otherwise a client could gain access to another client's file by using its id as a tool call id.
    let response = r#"{"data":[{"id":"fc_1","call_id":"file-1"}],"output":[{"id":"file-1","item_id":"resp_1"}],"first_id":"file-1"}"#;
    assert_eq!(seal_ids(&Bytes::from_static(response.as_bytes()), &PrefixSealer), response);
}

#[test]
fn response_ids_are_sealed() {
    let response = r#"{"id":"resp_1","previous_response_id":"resp_0","output":[{"id":"msg_1","text":"resp_1"}],"metadata":{"id":"resp_1"}}"#;
    let sealed = r#"{"id":"mine:resp_1","previous_response_id":"mine:resp_0","output":[{"id":"msg_1","text":"resp_1"}],"metadata":{"id":"resp_1"}}"#;
    assert_eq!(seal_ids(&Bytes::from(response), &PrefixSealer), sealed);
    let event = format!("event: x\ndata: {response}\n\n");
    assert_eq!(
        seal_event_ids(event.as_bytes(), &PrefixSealer),
        format!("event: x\ndata: {sealed}\n\n").as_bytes()
    );
    assert_eq!(seal_ids(&Bytes::from_static(b"hello"), &PrefixSealer), "hello");
}

#[test]
fn a_response_that_echoes_the_deepest_request_is_sealed() {
    let schema = "[".repeat(128) + &"]".repeat(128);
    let response = format!(r#"{{"response":{{"id":"resp_1","tools":[{{"parameters":{schema}}}]}}}}"#);
    assert_eq!(seal_ids(&response.clone().into(), &PrefixSealer), response.replace("resp_1", "mine:resp_1"));
}

/// Returns a body with `value` at a path of field names. A name that ends in `[]` holds a list.
fn nested(path: &str, value: &str) -> String {
    path.rsplit('.').fold(format!("{value:?}"), |inner, name| match name.strip_suffix("[]") {
        Some(name) => format!(r#"{{"{name}":[{inner}]}}"#),
        None => format!(r#"{{"{name}":{inner}}}"#),
    })
}

/// Opens a body as the gateway does. The client's own ids end in `!`.
fn opened(api: ClientApi, body: &str) -> Result<Bytes, String> {
    let body = JsonBody::new(body.to_owned().into());
    if !may_reference_stored_objects_in(api, &body) {
        return Ok(body.bytes().clone());
    }
    let result = open_ids(api, &body, &mut |id, _| id.strip_suffix('!').map(str::to_owned));
    result.map(|body| body.bytes().clone()).map_err(|error| error.field)
}

#[test]
fn each_field_takes_an_own_id_and_is_named_for_any_other() {
    use ClientApi::{Anthropic, OpenAi, Responses};
    for (api, path, id, field) in [
        (OpenAi, "messages[].audio.id", "audio_1", "audio.id"),
        (OpenAi, "messages[].content[].file.file_id", "file-1", "file.file_id"),
        (OpenAi, "previous_response_id", "resp_1", "previous_response_id"),
        (OpenAi, "extra_body.container", "container_1", "extra_body.container"),
        (Responses, "conversation.id", "conv_1", "conversation.id"),
        (Responses, "tools[].container", "cntr_1", "tools.container"),
        (Responses, "tools[].container.file_ids[]", "file-1", "container.file_ids"),
        (Responses, "tools[].environment.container_id", "cntr_1", "environment.container_id"),
        (Responses, "tools[].environment.skills[].skill_id", "skill_1", "skills.skill_id"),
        (Responses, "input[].tools[].vector_store_ids[]", "vs_1", "tools.vector_store_ids"),
        (Responses, "prompt.variables.schema.file_id", "file-1", "schema.file_id"),
        (Anthropic, "container", "container_1", "container"),
        (Anthropic, "container.id", "container_1", "container.id"),
        (Anthropic, "thread.previous_message_id", "msg_1", "thread.previous_message_id"),
        (Anthropic, "messages[].content[].content.content[].file_id", "file_1", "content.file_id"),
    ] {
        assert_eq!(opened(api, &nested(path, &format!("{id}!"))), Ok(nested(path, id).into()));
        assert_eq!(opened(api, &nested(path, id)), Err(field.to_owned()));
    }
}

#[test]
fn an_own_file_at_google_is_sent_by_its_full_uri() {
    let uri = |name| format!("{GOOGLE_FILES_URL}{name}");
    for (api, path, own) in [
        (ClientApi::Gemini, "contents[].parts[].fileData.fileUri", uri("files/1!")),
        (ClientApi::Gemini, "contents[].parts[].file_data.file_uri", "files/1!".to_owned()),
        (ClientApi::OpenAi, "messages[].content[].image_url.url", uri("files/1!")),
    ] {
        let sent = Ok(nested(path, &uri("files/1")).into());
        assert_eq!(opened(api, &nested(path, &own)), sent);
        assert_eq!(opened(api, &nested(path, &own).replace('/', "\\/")), sent);
        assert!(opened(api, &nested(path, own.trim_end_matches('!'))).is_err(), "{own}");
    }
}

#[test]
fn an_operators_objects_and_a_clients_data_pass() {
    use ClientApi::{Anthropic, Gemini, OpenAi, Responses};
    for (api, path) in [
        (OpenAi, "audio.voice.id"),
        (OpenAi, "extra_body.google.cached_content"),
        (OpenAi, "documents[].conversation"),
        (Responses, "prompt.id"),
        (Responses, "tools[].tunnel_id"),
        (Anthropic, "tools[].input_examples[].file_id"),
        (Gemini, "tools[].retrieval.vertexRagStore.ragCorpora[]"),
    ] {
        assert_eq!(opened(api, &nested(path, "x")), Ok(nested(path, "x").into()));
    }
}

#[test]
fn an_unknown_id_is_not_compared_and_labels_only_an_image_that_is_sent() {
    for (api, path) in [
        (ClientApi::Anthropic, "diagnostics.previous_message_id"),
        (ClientApi::Responses, "prompt_cache_options.comparison_response_id"),
    ] {
        assert_eq!(opened(api, &nested(path, "x!")), Ok(nested(path, "x").into()));
        assert_eq!(opened(api, &nested(path, "x")), Ok(nested(path, "x").replace(r#""x""#, "null").into()));
    }
    for (result, is_sent) in [("null", false), (r#""""#, false), (r#""aGk=""#, true)] {
        let body =
            format!(r#"{{"input":[{{"type":"image_generation_call","id":"ig_1","result":{result}}}]}}"#);
        assert_eq!(opened(ClientApi::Responses, &body).is_ok(), is_sent, "{body}");
    }
}

#[test]
fn ids_are_sealed_only_where_the_provider_writes_them() {
    for (path, id, is_sealed) in [
        ("container.id", "container_1", true),
        ("delta.container.id", "container_1", true),
        ("content_block.content.content[].file_id", "file_1", true),
        ("choices[].delta.audio.id", "audio_1", true),
        ("response.output[].environment.container_id", "cntr_1", true),
        ("tools[].container", "cntr_1", true),
        ("part.annotations[].file_id", "cfile_1", true),
        ("part.annotations[].file_id", "assistant-1", true),
        ("output_file_id", "497f6eca-6276-4993", true),
        ("item.id", "ig_1", true),
        ("item_id", "ig_1", true),
        ("item_id", "rs_0123456789abcdef0123456789abcdef0123456789abcdef", true),
        ("item_id", "rs_1", false),
        ("data[].id", "ig_1", false),
        ("content[].input.container.id", "container_1", false),
        ("output[].action.env.file_id", "file-1", false),
        ("output[].error.content.file_id", "file-1", false),
        ("output[].tools[].annotations.file_id", "file-1", false),
        ("tools[].output_schema.response.id", "resp_1", false),
        ("prompt.variables.data.id", "resp_1", false),
    ] {
        let expected = nested(path, &format!("{}{id}", if is_sealed { "mine:" } else { "" }));
        assert_eq!(seal_ids(&nested(path, id).into(), &PrefixSealer), expected);
    }
}
