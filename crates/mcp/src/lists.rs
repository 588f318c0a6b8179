//! Collects the pages of a server's list, and joins the lists of several servers.

use crate::json::{Object, items};
use crate::{ListKind, Message, RpcError, ServerMessage, ServerMessageKind, View};
use bytes::Bytes;
use serde::Serialize;
use serde_json::{Value, json};

const ENTRIES_MAX: usize = 2_000;
const BYTES_MAX: usize = 4 << 20;
const PAGES_MAX: usize = 200;

/// The entries of one server's list, so far.
#[derive(Debug)]
pub struct List {
    kind: ListKind,
    /// The JSON of each entry.
    pub entries: Vec<String>,
    cursor: Option<String>,
    /// The other fields of the first page.
    rest: String,
    pages: usize,
    bytes: usize,
}

/// A server that is missing from a merged result.
#[derive(Clone, Debug, Serialize)]
pub struct LeftOut {
    /// The server's name.
    pub server: String,
    /// Why it is missing.
    pub reason: String,
}

impl List {
    /// Starts an empty list.
    #[must_use]
    pub fn new(kind: ListKind) -> Self {
        Self { kind, entries: Vec::new(), cursor: None, rest: "{}".to_owned(), pages: 0, bytes: 0 }
    }

    /// Returns the request for the next page, if there is one. It has the `_meta` of the client's request.
    #[must_use]
    pub fn next_request(&self, cause: &Message, id: &str) -> Option<Message> {
        let envelope = (self.pages == 0 || self.cursor.is_some()).then(|| Object::of(&cause.body))?;
        let mut params = envelope.object("params");
        params.retain(|name| name == "_meta" || (cause.method() == self.kind.method && name != "cursor"));
        params.edit("_meta", |meta| meta.remove("progressToken"));
        self.cursor.iter().for_each(|cursor| params.set("cursor", cursor.clone()));
        Some(Message::own(Some(id), self.kind.method, &params))
    }

    /// Adds the response to that request. A server without the method has no entries.
    ///
    /// # Errors
    /// The text completes "the server …".
    pub fn add_page(&mut self, response: &ServerMessage) -> Result<(), String> {
        let (envelope, ListKind { method, field, .. }) = (Object::of(&response.body), self.kind);
        let mut result = envelope.object("result");
        let entries = match (response.kind, result.get(field).and_then(items)) {
            (_, Some(entries)) => entries,
            (ServerMessageKind::Error(RpcError::METHOD_NOT_FOUND) | ServerMessageKind::Complete, _) => {
                Vec::new()
            }
            (ServerMessageKind::Error(code), _) => {
                return Err(format!("answered {method} with the error {code}"));
            }
            (_, None) => return Err(format!("answered {method} without a list")),
        };
        (self.pages, self.bytes) = (self.pages + 1, self.bytes + response.body.len());
        if self.entries.len() + entries.len() > ENTRIES_MAX
            || self.bytes > BYTES_MAX
            || self.pages > PAGES_MAX
        {
            return Err(format!("lists more than {ENTRIES_MAX} {field}, 4 MiB or {PAGES_MAX} pages"));
        }
        self.entries.extend(entries.into_iter().map(str::to_owned));
        self.cursor = result.get("nextCursor").filter(|it| *it != "\"\"").map(str::to_owned);
        if self.pages == 1 {
            result.retain(|name| name != field && name != "nextCursor");
            self.rest = result.to_string();
        }
        Ok(())
    }

    /// Returns the length of its pages.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    fn visible<'a>(&'a self, view: &'a View<'_>) -> impl Iterator<Item = String> + 'a {
        let entries = self.entries.iter().filter_map(|json| Object::parse(json));
        entries.filter_map(|mut entry| view.adapt_entry(self.kind, &mut entry).then(|| entry.to_string()))
    }
}

/// Returns the response with all that the client may see of these lists, on one page.
#[must_use]
pub fn response(
    request: &Message,
    kind: ListKind,
    lists: &[(View<'_>, List)],
    left_out: &[LeftOut],
) -> Bytes {
    let rest = match lists {
        [(view, list)] if !view.is_merged => list.rest.clone(),
        _ => merged_result(request, left_out).to_string(),
    };
    let mut result = Object::of(rest.as_bytes());
    let entries: Vec<_> = lists.iter().flat_map(|(view, list)| list.visible(view)).collect();
    result.set(kind.field, format!("[{}]", entries.join(",")));
    result.edit_text("cacheScope", |_| "private".to_owned());
    request.response(&result)
}

/// Returns the fields that every result of the merged endpoint has.
pub(crate) fn merged_result(request: &Message, left_out: &[LeftOut]) -> Value {
    let meta = json!({ "io.modelcontextprotocol/serverInfo": own_info() });
    let mut result = match request.revision {
        Some(_) => json!({ "resultType": "complete", "ttlMs": 0, "cacheScope": "private", "_meta": meta }),
        None => json!({}),
    };
    if !left_out.is_empty() {
        result["_meta"]["quorate/leftOut"] = json!(left_out);
    }
    result
}

pub(crate) fn own_info() -> Value {
    json!({ "name": "quorate", "version": env!("CARGO_PKG_VERSION") })
}
