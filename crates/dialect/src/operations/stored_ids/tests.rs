//! Tests of sealing and unsealing ids, and of the URLs that are rejected.

use super::*;

#[derive(Debug)]
struct Mine;

impl IdSealer for Mine {
    fn seal(&self, _: &str, id: &str) -> Option<String> {
        Some(format!("mine:{id}"))
    }
}

fn open(body: &'static str) -> Result<String, UnsealError> {
    open_for(ClientApi::OpenAi, body)
}

fn open_for(surface: ClientApi, body: &'static str) -> Result<String, UnsealError> {
    let open = |id: &str| id.strip_prefix("mine:").map(str::to_owned);
    let opened = unseal_ids(surface, &Bytes::from_static(body.as_bytes()), open);
    opened.map(|body| String::from_utf8(body.to_vec()).unwrap())
}

#[test]
fn ids_are_opened_wherever_they_stand_and_nothing_else_changes() {
    assert_eq!(
        open(r#"{"previous_response_id" : "mine:resp_1","input":[{"content":[{"file_id":"mine:file-1"}]}],"x":1e0,"file_ids":["mine:a","mine:b"]}"#),
        Ok(r#"{"previous_response_id" : "resp_1","input":[{"content":[{"file_id":"file-1"}]}],"x":1e0,"file_ids":["a","b"]}"#.to_owned())
    );
}

#[test]
fn what_is_no_id_is_left_alone() {
    let body = r#"{"previous_response_id":null,"container":{"type":"auto"},"metadata":{"file_id":"x"},"tools":[{"parameters":{"default":{"file_id":"x"}}}],"text":"\"file_id\":\"x\"","id":"msg_1"}"#;
    assert_eq!(open(body), Ok(body.to_owned()));
}

#[test]
fn whoever_names_what_is_not_his_or_hides_it_is_refused() {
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
        assert!(matches!(open(body), Err(UnsealError::Unknown(_))), "{body}");
    }
    assert!(matches!(open(r#"{"a":"#), Err(UnsealError::Invalid(_))));
    let may_name = |body: &str| may_reference_stored_objects(ClientApi::OpenAi, body.as_bytes());
    assert!(may_name(r#"{"fil\u0065_id":"file-1"}"#) && may_name(r#"{"file_id":"a"}"#));
    assert!(!may_name(r#"{"content":"na\u00efve \u001f"}"#));
}

#[test]
fn clients_of_other_apis_name_nothing_that_is_kept_either() {
    for (surface, body) in [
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
        assert!(may_reference_stored_objects(surface, body.as_bytes()), "{body}");
        assert!(matches!(open_for(surface, body), Err(UnsealError::Unknown(_))), "{body}");
    }
    for (surface, body) in [
        (ClientApi::Anthropic, r#"{"messages":[{"content":[{"type":"tool_use","input":{"file_id":"1"}}]}]}"#),
        (ClientApi::Anthropic, r#"{"container":{"skills":[{"type":"anthropic","skill_id":"pptx"}]}}"#),
        (ClientApi::Gemini, r#"{"contents":[{"parts":[{"functionCall":{"args":{"engine":"V8"}}}]}]}"#),
        (ClientApi::Gemini, r#"{"contents":[{"parts":[{"fileData":{"fileUri":"https://a/b.png"}}]}]}"#),
    ] {
        assert_eq!(open_for(surface, body).as_deref(), Ok(body));
    }
}

#[test]
fn no_provider_is_sent_to_what_only_our_account_can_read() {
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
        for surface in [ClientApi::OpenAi, ClientApi::Responses, ClientApi::Anthropic] {
            assert!(may_reference_stored_objects(surface, body.as_bytes()), "{body}");
            let refused = open_for(surface, body);
            assert!(matches!(refused, Err(UnsealError::Invalid(InvalidRequest::WrongType { .. }))), "{body}");
        }
    }
    for body in [
        r#"{"image_url":{"url":"https://a/b.png"}}"#,
        r#"{"image_url":{"url":"data:image/png;base64,aGk="}}"#,
        r#"{"file":{"file_data":"aGk="}}"#,
        r#"{"content":"gs://bucket/a.pdf","url":"gs://bucket/a.pdf"}"#,
    ] {
        assert_eq!(open(body).as_deref(), Ok(body));
    }
}

#[test]
fn what_clients_choose_themselves_never_becomes_an_id_of_theirs() {
    // Else whoever calls a tool by the id of somebody's file would be given that file.
    let answer = r#"{"data":[{"id":"fc_1","call_id":"file-1"}],"output":[{"id":"file-1","item_id":"resp_1"}],"first_id":"file-1"}"#;
    assert_eq!(seal_ids(&Bytes::from_static(answer.as_bytes()), &Mine), answer);
}

#[test]
fn answers_have_the_clients_ids() {
    let answer = r#"{"id":"resp_1","previous_response_id":"resp_0","output":[{"id":"msg_1","text":"resp_1"}],"metadata":{"id":"resp_1"}}"#;
    let told = r#"{"id":"mine:resp_1","previous_response_id":"mine:resp_0","output":[{"id":"msg_1","text":"resp_1"}],"metadata":{"id":"resp_1"}}"#;
    assert_eq!(seal_ids(&Bytes::from(answer), &Mine), told);
    let event = format!("event: x\ndata: {answer}\n\n");
    assert_eq!(seal_event_ids(event.as_bytes(), &Mine), format!("event: x\ndata: {told}\n\n").as_bytes());
    assert_eq!(seal_ids(&Bytes::from_static(b"hello"), &Mine), "hello");
}
