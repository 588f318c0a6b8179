//! Restores a Messages client's text documents for Bedrock, which can cite only files.

use crate::wire::editable_json::Json;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Turns each text that was a document into a file. Returns whether the request has any file.
pub(super) fn texts_as_files(request: &mut Json<'_>) -> bool {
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
