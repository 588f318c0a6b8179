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
