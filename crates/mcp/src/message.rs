//! A message to a server: a request, a notification, or the response to a server's own request.
//!
//! Access and price depend on the method and on the item that it names. So a message is refused if any server
//! could read either of them differently.

use crate::json::{Object, edited, encode, resembles};
use crate::{RpcError, STATELESS_REVISION};
use bytes::Bytes;
use serde::de::IgnoredAny;
use serde_json::json;
use std::borrow::Cow;
use std::fmt::Display;

const META_REVISION: &str = "io.modelcontextprotocol/protocolVersion";
const META_CAPABILITIES: &str = "io.modelcontextprotocol/clientCapabilities";
const NAME_BYTES_MAX: usize = 8 << 10;
const AGENT_SESSION_BYTES_MAX: usize = 256;
const ENVELOPE_FIELDS: [&str; 5] = ["id", "method", "params", "result", "error"];
const ROUTING_FIELDS: [&str; 6] = ["name", "uri", "taskId", "ref", "notifications", "_meta"];

/// The methods that the gateway knows, with the kind of item that each names.
const METHODS: [(&str, Option<ItemKind>); 23] = [
    ("tools/call", Some(ItemKind::Tool)),
    ("prompts/get", Some(ItemKind::Prompt)),
    ("completion/complete", Some(ItemKind::Prompt)),
    ("resources/read", Some(ItemKind::Resource)),
    ("resources/subscribe", Some(ItemKind::Resource)),
    ("resources/unsubscribe", Some(ItemKind::Resource)),
    ("tasks/get", Some(ItemKind::Task)),
    ("tasks/result", Some(ItemKind::Task)),
    ("tasks/update", Some(ItemKind::Task)),
    ("tasks/cancel", Some(ItemKind::Task)),
    ("tasks/list", None),
    ("initialize", None),
    ("server/discover", None),
    ("ping", None),
    ("logging/setLevel", None),
    ("subscriptions/listen", None),
    ("tools/list", None),
    ("prompts/list", None),
    ("resources/list", None),
    ("resources/templates/list", None),
    ("notifications/initialized", None),
    ("notifications/cancelled", None),
    ("notifications/roots/list_changed", None),
];

/// One valid JSON-RPC message.
#[derive(Clone, Debug)]
pub struct Message {
    /// The whole message.
    pub body: Bytes,
    /// The JSON of its id. A notification has none.
    pub id: Option<String>,
    /// The method, which is borrowed if the gateway knows it. A response has none.
    method: Option<Cow<'static, str>>,
    /// What the request names.
    pub item: Option<Item>,
    /// The revision in `_meta`, which only stateless requests have.
    pub revision: Option<String>,
    /// The id under which the agent also calls models. Codex sends one.
    pub agent_session: Option<String>,
    pub(crate) has_capabilities: bool,
}

/// Something of a server that a request names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// Its kind.
    pub kind: ItemKind,
    /// Its name, URI or id.
    pub name: String,
}

/// The kind of an [`Item`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "they are the protocol's terms")]
pub enum ItemKind {
    Tool,
    Prompt,
    Resource,
    Task,
}

impl ItemKind {
    const fn field(self) -> &'static str {
        match self {
            Self::Tool | Self::Prompt => "name",
            Self::Resource => "uri",
            Self::Task => "taskId",
        }
    }
}

impl Message {
    /// Validates a body.
    ///
    /// # Errors
    /// It is not exactly one unambiguous message.
    pub fn parse(body: &Bytes) -> Result<Self, RpcError> {
        let invalid = |problem| RpcError::new(RpcError::INVALID_REQUEST, problem);
        let body = body.slice_ref(body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body));
        let text = str::from_utf8(&body).unwrap_or_default();
        let Some(envelope) = Object::parse(text).filter(|it| it.is_unambiguous(&ENVELOPE_FIELDS)) else {
            return Err(match serde_json::from_str::<IgnoredAny>(text) {
                Ok(_) => {
                    invalid("send one JSON-RPC object, not a batch, with each field once and in lower case")
                }
                Err(_) => RpcError::new(RpcError::PARSE_ERROR, "the body is not JSON in UTF-8"),
            });
        };
        let id = envelope.get("id");
        let is_id =
            |id: &str| id.len() <= NAME_BYTES_MAX && matches!(id.as_bytes(), [b'"' | b'-' | b'0'..=b'9', ..]);
        if envelope.text("jsonrpc").as_deref() != Some("2.0") || !id.is_none_or(is_id) {
            return Err(invalid("jsonrpc must be \"2.0\", and id must be a string or a number"));
        }
        let mut message = Self::undecoded(body.clone(), id.map(str::to_owned));
        let is_response = envelope.get("result").or(envelope.get("error")).is_some();
        match (envelope.get("method"), envelope.text("method").filter(|it| is_name(it))) {
            (None, _) if is_response => {}
            (_, Some(method)) if !is_response => {
                message.read_request(&method, envelope.get("params").unwrap_or("{}"))?;
            }
            _ => return Err(invalid("a message needs exactly one of method, result and error")),
        }
        Ok(message)
    }

    const fn undecoded(body: Bytes, id: Option<String>) -> Self {
        Self {
            body,
            id,
            method: None,
            item: None,
            revision: None,
            agent_session: None,
            has_capabilities: false,
        }
    }

    /// Returns the id of a body that is not a valid message, if it has one.
    #[must_use]
    pub fn id_in(body: &[u8]) -> Option<String> {
        let envelope = Object::parse(str::from_utf8(body).ok()?)?;
        envelope.get("id").filter(|id| !id.starts_with(['{', '[', 't', 'f'])).map(str::to_owned)
    }

    fn read_request(&mut self, method: &str, params: &str) -> Result<(), RpcError> {
        let known = METHODS.iter().find(|(name, _)| *name == method);
        if known.is_none() && METHODS.iter().any(|(name, _)| resembles(method, name)) {
            return Err(RpcError::new(RpcError::METHOD_NOT_FOUND, "the names of methods are case-sensitive"));
        }
        if self.id.is_none() != method.starts_with("notifications/") && known.is_some() {
            return Err(RpcError::new(
                RpcError::INVALID_REQUEST,
                "a request needs an id, and a notification has none",
            ));
        }
        self.method = Some(known.map_or_else(|| method.to_owned().into(), |(name, _)| (*name).into()));
        let params = routing_object(params)?;
        self.read_meta(&params.object("_meta"));
        if self.revision.is_some() && matches!(method, "resources/subscribe" | "resources/unsubscribe") {
            return Err(RpcError::new(
                RpcError::METHOD_NOT_FOUND,
                "this revision has subscriptions/listen instead",
            ));
        }
        self.item = match known.and_then(|(_, kind)| *kind) {
            Some(_) if method == "completion/complete" => Some(completed_item(&params)?),
            Some(kind) => Some(item(&params, kind)?),
            None => None,
        };
        Ok(())
    }

    fn read_meta(&mut self, meta: &Object<'_>) {
        self.revision = meta.text(META_REVISION).map(Cow::into_owned);
        self.has_capabilities = meta.get(META_CAPABILITIES).is_some();
        let agent_session =
            meta.text("sessionId").filter(|it| it.len() <= AGENT_SESSION_BYTES_MAX && is_name(it));
        self.agent_session = agent_session.map(Cow::into_owned);
    }

    /// Creates one of the gateway's own messages, whose method names no item.
    #[must_use]
    pub fn own(id: Option<&str>, method: &'static str, params: &dyn Display) -> Self {
        let (id, params) = (id.map(encode), params.to_string());
        let field = id.as_ref().map(|id| format!(r#""id":{id},"#)).unwrap_or_default();
        let body = format!(r#"{{"jsonrpc":"2.0",{field}"method":"{method}","params":{params}}}"#);
        let mut message = Self { method: Some(method.into()), ..Self::undecoded(body.into(), id) };
        message.read_meta(&Object::parse(&params).unwrap_or_default().object("_meta"));
        message
    }

    /// Returns the method, or an empty text for a response.
    #[must_use]
    pub fn method(&self) -> &str {
        self.method.as_deref().unwrap_or_default()
    }

    /// Returns the method, if the gateway knows it.
    #[must_use]
    pub const fn known_method(&self) -> Option<&'static str> {
        if let Some(Cow::Borrowed(method)) = &self.method { Some(*method) } else { None }
    }

    /// Returns whether the client awaits a response.
    #[must_use]
    pub const fn is_request(&self) -> bool {
        self.method.is_some() && self.id.is_some()
    }

    /// Returns the tool that it calls.
    #[must_use]
    pub fn tool(&self) -> Option<&str> {
        self.item.as_ref().filter(|item| item.kind == ItemKind::Tool).map(|item| item.name.as_str())
    }

    /// Makes the request name its item otherwise.
    pub fn rename_item(&mut self, name: String) {
        let Some(kind) = self.item.as_ref().map(|item| item.kind) else { return };
        let is_nested = self.method() == "completion/complete";
        let set = |object: &mut Object<'_>| object.set(kind.field(), encode(&name));
        self.edit_params(|params| if is_nested { params.edit("ref", set) } else { set(params) });
        self.item = Some(Item { kind, name });
    }

    /// Replaces the id by this JSON.
    pub fn replace_id(&mut self, id: String) {
        self.body = edited(&self.body, |envelope| envelope.set("id", id.clone()));
        self.id = Some(id);
    }

    /// Returns a session's request as a stateless server needs it. It declares no capability, because the gateway
    /// cannot pass the server's questions on to such a client.
    #[must_use]
    pub fn to_stateless(&self) -> Self {
        let mut copy = Self { revision: Some(STATELESS_REVISION.to_owned()), ..self.clone() };
        copy.edit_params(|params| {
            params.edit("_meta", |meta| {
                meta.set(META_REVISION, encode(STATELESS_REVISION));
                meta.set(META_CAPABILITIES, "{}");
            });
        });
        copy
    }

    /// Returns a control message without any text that may be meant for only one of its receivers.
    #[must_use]
    pub fn without_content(&self) -> Self {
        let mut copy = self.clone();
        copy.edit_params(|params| params.retain(|name| ["requestId", "level", "_meta"].contains(&name)));
        copy
    }

    pub(crate) fn edit_params(&mut self, edit: impl FnOnce(&mut Object<'_>)) {
        self.body = edited(&self.body, |envelope| envelope.edit("params", edit));
    }

    /// Returns the response with this result.
    #[must_use]
    pub fn response(&self, result: &dyn Display) -> Bytes {
        format!(r#"{{"jsonrpc":"2.0","id":{},"result":{result}}}"#, self.id.as_deref().unwrap_or("null"))
            .into()
    }

    /// Returns a refusal. For a tool call it is a failed result, whose text clients show to their model.
    #[must_use]
    pub fn refusal(&self, error: &RpcError) -> Bytes {
        if self.tool().is_none() {
            return error.response(self.id.as_deref());
        }
        let content = json!([{ "type": "text", "text": error.message }]);
        let meta = json!({ "quorate/error": error.data });
        self.response(
            &json!({ "resultType": "complete", "content": content, "isError": true, "_meta": meta }),
        )
    }
}

fn is_name(text: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.trim() == text && !text.contains(char::is_control)
}

fn routing_object(json: &str) -> Result<Object<'_>, RpcError> {
    let problem =
        "params and its ref must be objects of up to 1,000 fields, each once and in the protocol's spelling";
    let object = Object::parse(json).filter(|it| it.is_unambiguous(&ROUTING_FIELDS));
    object.ok_or_else(|| RpcError::new(RpcError::INVALID_PARAMS, problem))
}

fn item(object: &Object<'_>, kind: ItemKind) -> Result<Item, RpcError> {
    let problem = || format!("{} must be one line of up to 8 KiB, without spaces around it", kind.field());
    let name = object.text(kind.field()).filter(|it| is_name(it));
    Ok(Item {
        kind,
        name: name.ok_or_else(|| RpcError::new(RpcError::INVALID_PARAMS, problem()))?.into_owned(),
    })
}

fn completed_item(params: &Object<'_>) -> Result<Item, RpcError> {
    let reference = routing_object(params.get("ref").unwrap_or_default())?;
    match (reference.get("name"), reference.get("uri")) {
        (_, None) => item(&reference, ItemKind::Prompt),
        (None, Some(_)) => item(&reference, ItemKind::Resource),
        (Some(_), Some(_)) => Err(RpcError::new(RpcError::INVALID_PARAMS, "ref has both a name and a uri")),
    }
}
