//! The responses, files and batches that the provider stores. It has one account, so every accepted key sees
//! all of them.

use crate::http_reply::{self, Reply};
use bytes::Bytes;
use hyper::StatusCode;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The stored objects, by id.
#[derive(Debug, Default)]
pub(crate) struct StoredObjects(Mutex<BTreeMap<String, StoredObject>>);

#[derive(Clone, Debug)]
struct StoredObject {
    json: Value,
    content: Bytes,
}

impl StoredObjects {
    /// Stores an object under its `id` field. `content` is a file's bytes or a response's input.
    pub(crate) fn store(&self, json: Value, content: Bytes) {
        let id = json["id"].as_str().unwrap_or_default().to_owned();
        self.0.lock().insert(id, StoredObject { json, content });
    }

    /// Stores a file, and returns its file object.
    pub(crate) fn store_file(&self, filename: &str, purpose: &str, content: Bytes) -> Value {
        let id = format!("file-{}", self.0.lock().len() + 1);
        let json = json!({
            "id": id, "object": "file", "bytes": content.len(), "created_at": 1_700_000_000, "filename": filename,
            "purpose": purpose, "status": "processed",
        });
        self.store(json.clone(), content);
        json
    }

    /// Returns the content of a stored file.
    pub(crate) fn content(&self, id: &str) -> Option<Bytes> {
        self.0.lock().get(id).map(|object| object.content.clone())
    }

    /// Returns the total tokens of a stored response, which include its history. Returns `None` for an
    /// unknown id.
    pub(crate) fn tokens_of(&self, id: &str) -> Option<u64> {
        self.0.lock().get(id)?.json["usage"]["total_tokens"].as_u64()
    }

    /// Handles a request to list, read or delete stored objects. Returns `None` for any other path.
    pub(crate) fn handle(&self, method: &str, path: &str, query: &str) -> Option<Reply> {
        let path = path.strip_prefix("/v1/")?;
        let (collection, rest) = path.split_once('/').unwrap_or((path, ""));
        if !matches!(collection, "responses" | "files" | "batches") {
            return None;
        }
        let (id, action) = rest.split_once('/').unwrap_or((rest, ""));
        if id.is_empty() {
            return (method == "GET").then(|| self.list(collection, query));
        }
        let mut objects = self.0.lock();
        let Some(object) = objects.get(id).cloned() else {
            let message = format!("no object has the id {id}");
            return Some(http_reply::error(StatusCode::NOT_FOUND, "not_found", &message));
        };
        Some(match (method, action) {
            ("GET", "content") => http_reply::octets(object.content),
            ("GET", "input_items") => {
                let input: Value = serde_json::from_slice(&object.content).unwrap_or_default();
                let item = json!({"id": "msg_in", "type": "message", "role": "user", "content": input});
                let list = json!({"object": "list", "data": [item], "has_more": false, "first_id": "msg_in", "last_id": "msg_in"});
                http_reply::json(StatusCode::OK, &list)
            }
            ("DELETE", "") => {
                objects.remove(id);
                http_reply::json(
                    StatusCode::OK,
                    &json!({"id": id, "object": object.json["object"], "deleted": true}),
                )
            }
            _ => http_reply::json(StatusCode::OK, &object.json),
        })
    }

    /// Lists two objects per page, so that tests meet pagination.
    fn list(&self, collection: &str, query: &str) -> Reply {
        let objects = self.0.lock();
        let after = query.split('&').find_map(|part| part.strip_prefix("after="));
        let kind = if collection == "files" { "file" } else { "batch" };
        let all = objects.iter().filter(|(_, object)| object.json["object"] == kind);
        let mut rest = all.skip_while(|(id, _)| after.is_some_and(|after| id.as_str() <= after));
        let data: Vec<_> = rest.by_ref().take(2).map(|(_, object)| &object.json).collect();
        http_reply::json(
            StatusCode::OK,
            &json!({"object": "list", "data": data, "has_more": rest.next().is_some()}),
        )
    }
}

/// Parses a multipart form into the name, file name and content of each part.
pub(crate) fn parse_form(body: &Bytes) -> Vec<(String, String, Bytes)> {
    let text = String::from_utf8_lossy(&body[..body.len().min(200)]).into_owned();
    let Some((boundary, _)) = text.split_once("\r\n") else { return Vec::new() };
    let delimiter = format!("\r\n{boundary}");
    let mut parts = Vec::new();
    let mut at = boundary.len();
    while let Some(length) = memchr::memmem::find(&body[at..], delimiter.as_bytes()) {
        let part = body.slice(at..at + length);
        at += length + delimiter.len();
        let Some(end) = memchr::memmem::find(&part, b"\r\n\r\n") else { continue };
        let head = String::from_utf8_lossy(&part[..end]).into_owned();
        let attribute = |name: &str| {
            let (_, rest) = head.split_once(&format!("{name}=\""))?;
            Some(rest.split_once('"')?.0.to_owned())
        };
        parts.push((
            attribute(" name").unwrap_or_default(),
            attribute("filename").unwrap_or_default(),
            part.slice(end + 4..),
        ));
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_has_its_texts_and_its_file() {
        let body = "--x\r\nContent-Disposition: form-data; name=\"model\"\r\n\r\nm\r\n--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n1\r\n2\r\n--x--\r\n";
        let parts = parse_form(&Bytes::from(body));
        let of = |name: &str, filename: &str, content: &'static str| {
            (name.to_owned(), filename.to_owned(), Bytes::from(content))
        };
        assert_eq!(parts, [of("model", "", "m"), of("file", "a", "1\r\n2")]);
    }
}
