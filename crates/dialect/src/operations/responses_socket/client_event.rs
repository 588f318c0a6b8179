//! Reads the events that a client sends.

use super::history::History;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::{ErrorBody, ErrorKind, InvalidRequest, JsonBody};
use bytes::Bytes;
use serde_json::{Value, json};

const LANE_BYTES_MAX: usize = 256;
/// Codex puts the headers of one request into `client_metadata`, under names with this prefix.
const HEADER_PREFIX: &str = "ws_request_header_";
/// The starts of the headers that an event may set. No other can replace a header of the handshake.
const EVENT_HEADERS: [&str; 4] = ["traceparent", "tracestate", "x-codex-", "x-openai-"];
const EVENT_HEADERS_MAX: usize = 16;
/// The longest id, model name or header. They outlast the body, and so the memory that a turn has claimed.
const VALUE_BYTES_MAX: usize = 8 << 10;

/// A client's event.
#[derive(Debug)]
pub enum SocketEvent {
    /// A `response.create`.
    Create(Box<SocketRequest>),
    /// An event that the gateway answers with this one.
    Answered(String),
    /// An event that needs no answer.
    Ignored,
    /// An invalid event, and its lane.
    Invalid(ErrorBody, Option<String>),
}

/// A request for one response.
#[derive(Debug, Default)]
pub struct SocketRequest {
    /// Its `stream_id`. The requests of one lane run in order.
    pub lane: Option<String>,
    /// Its `previous_response_id`.
    pub previous: Option<String>,
    /// Whether it only leaves its input for a later request.
    pub is_warm_up: bool,
    /// The headers that it adds to those of the handshake.
    pub headers: Vec<(String, String)>,
    pub(super) model: Option<String>,
    pub(super) forbids_storage: bool,
    /// The new items, with commas between them.
    input: Option<String>,
    /// The other fields of the body, each followed by a comma.
    settings: String,
}

impl SocketEvent {
    /// Reads the text of a message.
    #[must_use]
    pub fn read(text: Bytes) -> Self {
        let json = JsonBody::new(text);
        if !json.is_valid() || !json.root().is_object() {
            return Self::Invalid(InvalidRequest::NotAnObject.body(), None);
        }
        let event = json.root();
        let lane = match event.get("stream_id").map(|id| id.text().filter(|id| is_lane(id))) {
            Some(None) => {
                let message = "'stream_id' must be 1 to 256 letters, digits, '_', '-' or '.'";
                return Self::Invalid(invalid("stream_id", "invalid_stream_id", message), None);
            }
            lane => lane.flatten().map(String::from),
        };
        match event.text_at("type").as_deref() {
            Some("response.create") => match SocketRequest::read(event) {
                Ok(request) => Self::Create(Box::new(SocketRequest { lane, ..request })),
                Err(error) => Self::Invalid(error, lane),
            },
            Some("response.steer") => Self::Answered(steer_failed(event)),
            Some("response.interrupt") => Self::Answered(interrupt_failed(event)),
            Some("response.processed") => Self::Ignored,
            Some(_) | None => {
                let message = "this gateway serves only events of the type 'response.create'";
                Self::Invalid(invalid("type", "unsupported_parameter", message), lane)
            }
        }
    }
}

impl SocketRequest {
    fn read(event: Node<'_>) -> Result<Self, ErrorBody> {
        let wrong = |field, expected| InvalidRequest::WrongType { field, expected }.body();
        let model = event.text_at("model").filter(|name| name.len() <= VALUE_BYTES_MAX);
        let mut request = Self { model: model.map(String::from), ..Self::default() };
        for (name, value) in event.fields() {
            match (&*name, value.raw()) {
                ("type" | "stream_id" | "stream", _)
                | ("background" | "generate" | "input" | "previous_response_id", "null")
                | ("background", "false")
                | ("generate", "true") => {}
                ("background", _) => {
                    let message = "a background response needs POST /v1/responses";
                    return Err(invalid("background", "unsupported_parameter", message));
                }
                ("generate", "false") => request.is_warm_up = true,
                ("generate", _) => return Err(wrong("generate", "true or false")),
                ("input", _) => {
                    request.input =
                        Some(items_of(value).ok_or_else(|| wrong("input", "a string or a list"))?);
                }
                ("previous_response_id", _) => {
                    let id = value.text().filter(|id| id.len() <= VALUE_BYTES_MAX);
                    let id = id.ok_or_else(|| wrong("previous_response_id", "a string of at most 8 KiB"))?;
                    request.previous = Some(id.into_owned());
                }
                ("client_metadata", _) if value.is_object() => request.read_metadata(value),
                (name, raw) => {
                    request.forbids_storage |= (name, raw) == ("store", "false");
                    push_field(&mut request.settings, name, raw);
                }
            }
        }
        // Only the provider can fill its prompt cache, and it charges for that.
        let prewarms = event.all("prompt_cache_options").flat_map(|it| it.all("prewarm")).any(Node::is_set);
        request.is_warm_up &= !prewarms;
        Ok(request)
    }

    fn read_metadata(&mut self, metadata: Node<'_>) {
        let mut others = String::new();
        for (name, value) in metadata.fields() {
            let header = name.strip_prefix(HEADER_PREFIX).map(|name| name.replace('_', "-"));
            let header = header.filter(|name| EVENT_HEADERS.iter().any(|start| name.starts_with(start)));
            let fits =
                self.headers.len() < EVENT_HEADERS_MAX && name.len() + value.raw().len() <= VALUE_BYTES_MAX;
            match header.zip(value.text()).filter(|_| fits) {
                Some((name, value)) => self.headers.push((name, value.into_owned())),
                None => push_field(&mut others, &name, value.raw()),
            }
        }
        push_field(&mut self.settings, "client_metadata", &format!("{{{}}}", others.trim_end_matches(',')));
    }

    /// Returns the memory that it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let texts = [&self.previous, &self.model, &self.input].into_iter().flatten();
        let headers = self.headers.iter().flat_map(|(name, value)| [name, value]);
        texts.chain(headers).map(String::len).sum::<usize>() + self.settings.len()
    }

    /// Returns the body of the streamed request, and the history up to its input.
    ///
    /// Without an `earlier` history, the provider must find the previous response itself.
    pub fn take_body(&mut self, earlier: Option<&History>) -> (Bytes, History) {
        let mut history =
            earlier.cloned().unwrap_or_else(|| History { base: self.previous.clone(), items: String::new() });
        let (input, settings) = (self.input.take(), std::mem::take(&mut self.settings));
        history.push(input.as_deref().unwrap_or_default());
        let mut body = format!("{{{settings}");
        if let Some(base) = &history.base {
            push_field(&mut body, "previous_response_id", Json::string(base).raw());
        }
        if input.is_some() || !history.items.is_empty() {
            body.reserve_exact(history.bytes() + 32);
            body.extend([r#""input":["#, history.items.as_str(), "],"]);
        }
        body.push_str(r#""stream":true}"#);
        (body.into(), history)
    }
}

fn push_field(fields: &mut String, name: &str, raw: &str) {
    fields.extend([Json::string(name).raw(), ":", raw, ","]);
}

fn items_of(input: Node<'_>) -> Option<String> {
    let raw = input.raw();
    if raw.starts_with('"') {
        return Some(format!(r#"{{"type":"message","role":"user","content":{raw}}}"#));
    }
    Some(raw.strip_circumfix('[', ']')?.trim().to_owned())
}

fn is_lane(id: &str) -> bool {
    (1..=LANE_BYTES_MAX).contains(&id.len())
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
}

fn invalid(field: &'static str, code: &'static str, message: &'static str) -> ErrorBody {
    ErrorBody::new(ErrorKind::InvalidRequestError, message).with_param(field).with_code(code)
}

/// Returns the input to the client, which can send it with its next request.
fn steer_failed(event: Node<'_>) -> String {
    let message = "this gateway cannot steer a response: send the input with the next response.create";
    let error = json!(invalid("type", "steering_not_supported", message));
    let [input, id] = ["input", "previous_response_id"].map(|name| event.get(name).map_or("null", Node::raw));
    let steer = format!(r#"{{"input":{input},"previous_response_id":{id}}}"#);
    format!(r#"{{"type":"response.steer.failed","sequence_number":0,"error":{error},"steer":{steer}}}"#)
}

fn interrupt_failed(event: Node<'_>) -> String {
    let message = "this gateway cannot interrupt a response: read it to its end, or close the connection";
    let error = invalid("type", "interrupt_not_supported", message);
    let id = Value::from(event.text_at("response_id").unwrap_or_default());
    json!({ "type": "response.interrupt.failed", "response_id": id, "error": error }).to_string()
}
