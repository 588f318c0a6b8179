//! A message from a server, decoded just enough to tell how a request has ended.

use crate::json::Object;
use bytes::Bytes;

/// How the official SDKs and their examples begin the error for an unknown session.
const LOST_SESSION_MESSAGES: [&str; 5] = [
    "no valid session id",
    "invalid session id",
    "invalid or missing session id",
    "session not found",
    "server not initialized",
];

/// One valid JSON-RPC message from a server.
#[derive(Clone, Debug)]
pub struct ServerMessage {
    /// The whole message.
    pub body: Bytes,
    /// What it means for the request.
    pub kind: ServerMessageKind,
    pub(crate) has_cache_scope: bool,
    /// Whether it is a result that names no item, as those of most tools are.
    pub(crate) is_plain_result: bool,
}

/// The meaning of a [`ServerMessage`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerMessageKind {
    /// A notification, or a request to the client. The response is still to come.
    Interim,
    /// A successful result.
    Complete,
    /// The result of a tool that has failed.
    ToolError,
    /// The client must repeat its request with answers.
    InputRequired,
    /// A JSON-RPC error with this code.
    Error(i64),
}

impl ServerMessage {
    /// Returns `None` unless the body is one message that every client reads alike.
    #[must_use]
    pub fn parse(body: &Bytes) -> Option<Self> {
        let envelope = Object::parse(str::from_utf8(body).ok()?)
            .filter(|it| it.is_unambiguous(&["params", "result"]))?;
        let result = envelope.get("result").map_or(Some(Object::default()), Object::parse)?;
        let kind = match (envelope.get("method"), envelope.get("result"), envelope.get("error")) {
            _ if !result.is_unambiguous(&["tools"]) => return None,
            (Some(_), None, None) => ServerMessageKind::Interim,
            (None, Some(_), None) if result.text("resultType").as_deref() == Some("input_required") => {
                ServerMessageKind::InputRequired
            }
            (None, Some(_), None) if result.get("isError") == Some("true") => ServerMessageKind::ToolError,
            (None, Some(_), None) => ServerMessageKind::Complete,
            (None, None, Some(_)) => {
                ServerMessageKind::Error(envelope.object("error").get("code")?.parse().ok()?)
            }
            _ => return None,
        };
        let is_plain_result = envelope.get("result").is_some()
            && result.fields().all(|(name, value)| match name {
                "content" => !value.contains("\"uri\"") && !value.contains("\\u"),
                "_meta" => !value.contains("\"taskId\""),
                _ => matches!(name, "structuredContent" | "isError" | "resultType"),
            });
        Some(Self {
            body: body.clone(),
            kind,
            is_plain_result,
            has_cache_scope: result.get("cacheScope").is_some(),
        })
    }

    /// Returns whether it ends a request.
    #[must_use]
    pub fn is_response(&self) -> bool {
        self.kind != ServerMessageKind::Interim
    }

    /// Returns whether it is an error that belongs to no request.
    #[must_use]
    pub fn is_transport_error(&self) -> bool {
        // The official Python SDK makes up this id.
        self.is_response() && matches!(Object::of(&self.body).get("id"), None | Some("\"server-error\""))
    }

    /// Returns whether an error response says that the server has no such session. The specification asks for
    /// 404, but the examples of the official SDKs send 400.
    #[must_use]
    pub fn is_session_gone(status: u16, body: &Bytes) -> bool {
        if Self::parse(body).is_some_and(|it| !it.is_transport_error()) {
            // This error may come from a tool that has run, and a client would repeat the call in a new session.
            let text = Object::of(body).object("error").text("message").unwrap_or_default().to_lowercase();
            let text = text.trim_start_matches("bad request: ").trim_start_matches("not found: ");
            return matches!(status, 400 | 404)
                && LOST_SESSION_MESSAGES.iter().any(|it| text.starts_with(it));
        }
        let text = String::from_utf8_lossy(body).to_lowercase();
        status == 404
            || (status == 400 && ["session id", "not initialized"].iter().any(|it| text.contains(it)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_error_of_the_transport_means_a_lost_session() {
        for (status, id, text, expected) in [
            (400, "1", "Bad Request: No valid session ID provided", true),
            (404, "1", "Session not found", true),
            (404, "null", "anything", true),
            (400, "1", "Browser not initialized", false),
            (404, "1", "checkout session not found", false),
            (500, "1", "Session not found", false),
        ] {
            let body = format!(r#"{{"id":{id},"error":{{"code":-32000,"message":"{text}"}}}}"#);
            assert_eq!(ServerMessage::is_session_gone(status, &body.into()), expected, "{status} {text}");
        }
    }
}
