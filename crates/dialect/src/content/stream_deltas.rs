//! Which fields of a stream's events continue a text, and which events end one.

use super::json_string::encode;
use super::repeated_spans::repeats_span;
use super::text_fields::{Form, Step};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::wire::json_scan::borrowed_value::Node;
use std::fmt::Write;

/// The fields of a chat chunk that arrive in pieces.
const CHAT_DELTAS: [&str; 10] = [
    "arguments",
    "content",
    "input",
    "reasoning",
    "reasoning_content",
    "refusal",
    "summary",
    "text",
    "thinking",
    "transcript",
];
/// The fields that tell a client where a delta belongs.
const ADDRESS: [&str; 3] = ["index", "thought", "type"];
/// The top-level fields that every event of a text has.
const ENVELOPE: [&str; 15] = [
    "call_id",
    "content_index",
    "created",
    "event_id",
    "id",
    "item_id",
    "logprobs",
    "model",
    "modelVersion",
    "object",
    "output_index",
    "responseId",
    "response_id",
    "sequence_number",
    "summary_index",
];

/// Identifies a text that arrives in pieces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TextId {
    /// The choice, content block or output item that the text belongs to.
    pub(super) group: u64,
    pub(super) is_json: bool,
    name: String,
}

/// The groups whose texts an event ends.
pub(super) enum Ended {
    All,
    Groups(Vec<u64>),
}

impl Ended {
    pub(super) fn includes(&self, group: u64) -> bool {
        match self {
            Self::All => true,
            Self::Groups(groups) => groups.contains(&group),
        }
    }
}

fn index_of(object: Node<'_>, position: Option<usize>) -> u64 {
    object.get("index").and_then(Node::count).unwrap_or(position.unwrap_or(0) as u64)
}

/// Returns the choice or candidate that a field is in, for the APIs that have them.
pub(super) fn choice_of(path: &[Step<'_>]) -> Option<u64> {
    let [list, choice, ..] = path else { return None };
    (list.name == "choices" || list.name == "candidates").then(|| index_of(choice.object, choice.position))
}

/// Returns the text that a field continues, or `None` if the field is complete in itself.
pub(super) fn text_of(api: ClientApi, path: &[Step<'_>], form: Form) -> Option<TextId> {
    let (event, last) = (path.first().filter(|_| form != Form::Data)?.object, path.last()?);
    let (kind, number) = (event.text_at("type").unwrap_or_default(), |name| event.get(name)?.count());
    let (group, name) = match api {
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => {
            let is_delta = path.get(1)?.name == "delta" && path.iter().all(|step| step.name != "annotations");
            ((is_delta || path.len() == 2) && CHAT_DELTAS.contains(&&*last.name)).then_some(())?;
            let name = path[1..].iter().fold(String::new(), |mut name, step| {
                let _infallible = write!(name, "{}{}", index_of(step.object, step.position), step.name);
                name
            });
            (choice_of(path)?, name)
        }
        ClientApi::Gemini if is_step_event(path) => {
            let delta = step_delta(path).filter(|_| form == Form::Arguments || last.name == "text")?;
            (number("index").unwrap_or(0), delta.0.to_owned())
        }
        ClientApi::Gemini => {
            (path.len() == 4 && path[2].name == "parts" && last.name == "text").then_some(())?;
            (choice_of(path)?, last.object.get("thought").is_some_and(Node::is_set).to_string())
        }
        ClientApi::Anthropic => {
            (kind == "content_block_delta" && path.len() == 2).then_some(())?;
            (number("index").unwrap_or(0), last.name.to_string())
        }
        ClientApi::Responses => {
            (kind.ends_with(".delta") && path.len() == 1 && last.name == "delta").then_some(())?;
            let part = number("content_index").or_else(|| number("summary_index")).unwrap_or(0);
            (number("output_index").unwrap_or(0), format!("{kind}{part}"))
        }
    };
    Some(TextId { group, is_json: form == Form::Arguments || kind.contains("arguments"), name })
}

/// Checks whether a field is in an event of an interaction that starts or continues a step.
fn is_step_event(path: &[Step<'_>]) -> bool {
    path.first().is_some_and(|first| first.name == "delta" || first.name == "step")
}

/// Returns the JSON around a text in the delta of a step, if deltas continue this field. The event that starts a step
/// may have the start of its text.
fn step_delta(path: &[Step<'_>]) -> Option<(&'static str, &'static str)> {
    let names: Vec<_> = path.iter().map(|step| &*step.name).collect();
    match names[..] {
        ["delta", "text"] | ["step", "content", "text"] => Some((r#"{"type":"text","text":"#, "}")),
        ["delta", "content", "text"] | ["step", "summary", "text"] => {
            Some((r#"{"type":"thought_summary","content":{"type":"text","text":"#, "}}"))
        }
        ["delta", "arguments"] => Some((r#"{"type":"arguments_delta","arguments":"#, "}")),
        _ => None,
    }
}

/// Returns the groups that are complete with this event.
pub(super) fn ended_by(api: ClientApi, event: Node<'_>) -> Ended {
    let kind = event.text_at("type").unwrap_or_default();
    let group = |name| Ended::Groups(vec![event.get(name).and_then(Node::count).unwrap_or(0)]);
    let finished = |list, reason| {
        let choices = event.all(list).flat_map(Node::items).enumerate();
        let choices = choices.filter(|(_, choice)| choice.text_at(reason).is_some_and(|it| !it.is_empty()));
        Ended::Groups(choices.map(|(position, choice)| index_of(choice, Some(position))).collect())
    };
    // A signature and a translated citation come after all of their block's text.
    let follows_text = || {
        event.get("delta").is_some_and(|delta| {
            delta.fields().any(|(name, value)| {
                (name == "signature" && !value.is_null()) || (name == "citation" && repeats_span(value))
            })
        })
    };
    match (api, &*kind) {
        _ if event.get("error").is_some() => Ended::All,
        (ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions, _) => {
            finished("choices", "finish_reason")
        }
        (ClientApi::Gemini, _) => match event.text_at("event_type").as_deref() {
            Some("step.stop") => group("index"),
            Some("interaction.completed") => Ended::All,
            Some(_) | None => finished("candidates", "finishReason"),
        },
        (ClientApi::Anthropic, "message_delta" | "message_stop")
        | (
            ClientApi::Responses,
            "error" | "response.completed" | "response.done" | "response.incomplete" | "response.failed",
        ) => Ended::All,
        (ClientApi::Anthropic, kind) if kind == "content_block_stop" || follows_text() => group("index"),
        // A realtime client can add an item in the middle of a response.
        (ClientApi::Responses, kind) if kind.ends_with(".done") && kind != "conversation.item.done" => {
            group("output_index")
        }
        (ClientApi::Anthropic | ClientApi::Responses, _) => Ended::Groups(Vec::new()),
    }
}

/// Returns the JSON before and after the text, for an event that carries nothing but more of this text.
pub(super) fn template(api: ClientApi, path: &[Step<'_>]) -> (String, String) {
    if let Some((start, end)) = step_delta(path).filter(|_| api == ClientApi::Gemini && is_step_event(path)) {
        let index = index_of(path[0].object, None);
        return (
            format!(r#"{{"event_type":"step.delta","index":{index},"delta":{start}"#),
            format!("{end}}}"),
        );
    }
    let (mut before, mut after) = (String::new(), String::new());
    for (depth, step) in path.iter().enumerate() {
        let (open, close) = if step.position.is_some() { ("[{", "}]") } else { ("{", "}") };
        before.push_str(open);
        after.insert_str(0, close);
        for (name, value) in step.object.fields() {
            let is_kept = ADDRESS.contains(&&*name)
                || (depth == 0 && ENVELOPE.contains(&&*name))
                // OpenAI's SDK would join a repeated role to the first one.
                || (name == "role" && api == ClientApi::Gemini);
            if is_kept {
                before.extend([&encode(&name), ":", value.raw(), ","]);
            }
        }
        if depth == 1 && path[0].name == "choices" {
            before.push_str(r#""finish_reason":null,"#);
        }
        before.extend([&encode(&step.name), ":"]);
    }
    (before, after)
}
