//! Restores a Messages client's text documents for Bedrock, which can cite only files.

use crate::wire::editable_json::Json;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// The most documents that Bedrock accepts in a message.
const DOCUMENTS_MAX: usize = 5;

/// Checks the limit. The messages between two of the assistant's become one message at Bedrock.
fn has_too_many_documents(request: &mut Json<'_>) -> bool {
    let mut n_documents = 0;
    request.items_of("messages").any(|message| {
        if message.is("role", "assistant") {
            n_documents = 0;
        }
        for part in message.items_of("content") {
            n_documents += usize::from(part.is("type", "file") || part.get("document_title").is_some());
        }
        n_documents > DOCUMENTS_MAX
    })
}

/// Turns each text that was a document into a file, unless there are too many. Returns whether there are files to cite.
pub(super) fn texts_as_files(request: &mut Json<'_>) -> bool {
    if has_too_many_documents(request) {
        return false;
    }
    let mut has_files = false;
    for part in request.items_of("messages").flat_map(|message| message.items_of("content")) {
        if let Some(title) = part.remove("document_title")
            && let Some(text) = part.text_at("text")
        {
            let data = format!("data:text/plain;base64,{}", STANDARD.encode(text));
            part.remove("text");
            part.set("type", Json::string("file"));
            part.set("file", Json::object([("filename", title), ("file_data", Json::string(&data))]));
        }
        has_files |= part.is("type", "file");
    }
    has_files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_than_five_documents_in_a_turn_stay_text() {
        let message = r#"{"role":"user","content":[{"type":"text","text":"a","document_title":"A"}]}"#;
        for (n_documents, is_cited) in [(5, true), (6, false)] {
            let body = format!(r#"{{"messages":[{}]}}"#, vec![message; n_documents].join(","));
            let mut request = Json::of(body.as_bytes());
            assert_eq!(texts_as_files(&mut request), is_cited);
            assert_eq!(request.edited().is_some(), is_cited);
        }
    }
}
