//! Encodes a `generateContent` response as an interaction, for a provider that lacks the Interactions API.

use bytes::Bytes;
use serde_json::{Value, json};

/// The id of an interaction that no provider stores. A request that continues it is refused, whereas SDKs would
/// leave out an empty id and so lose the conversation unnoticed.
const UNSTORED_ID: &str = "not_stored_by_this_provider";

/// The usage counters of an interaction, with their names in `usageMetadata`.
const COUNTERS: [(&str, &str); 6] = [
    ("total_cached_tokens", "cachedContentTokenCount"),
    ("total_input_tokens", "promptTokenCount"),
    ("total_output_tokens", "candidatesTokenCount"),
    ("total_thought_tokens", "thoughtsTokenCount"),
    ("total_tokens", "totalTokenCount"),
    ("total_tool_use_tokens", "toolUsePromptTokenCount"),
];

/// What a response has said about itself so far.
#[derive(Debug, Default)]
pub(super) struct Summary {
    model: Value,
    usage: Value,
    finish_reason: Option<String>,
    n_calls: usize,
}

/// A piece of a response.
pub(super) enum Piece {
    /// A block of the summary of a thought.
    Thought(Value),
    Signature(Value),
    /// A block of the answer.
    Content(Value),
    /// A whole step.
    Step(Value),
    /// The sources of the answer's text.
    Citations(Vec<Value>),
}

impl Summary {
    /// Reads a response or one event of its stream.
    pub(super) fn read(&mut self, mut response: Value) -> Vec<Piece> {
        for (own, name) in [(&mut self.model, "modelVersion"), (&mut self.usage, "usageMetadata")] {
            response.get(name).into_iter().for_each(|value| own.clone_from(value));
        }
        let candidate = response.pointer_mut("/candidates/0").map(Value::take).unwrap_or_default();
        let reason =
            candidate["finishReason"].as_str().or(response["promptFeedback"]["blockReason"].as_str());
        self.finish_reason = reason.map(str::to_owned).or(self.finish_reason.take());
        let mut pieces = Vec::new();
        for part in candidate["content"]["parts"].as_array().into_iter().flatten() {
            pieces.extend(part.get("thoughtSignature").cloned().map(Piece::Signature));
            pieces.extend(self.piece(part));
        }
        let citations = citations(&candidate["groundingMetadata"]);
        pieces.extend((!citations.is_empty()).then_some(Piece::Citations(citations)));
        pieces
    }

    /// Returns the interaction without its steps.
    pub(super) fn interaction(&self, has_ended: bool) -> Value {
        let status = match self.finish_reason.as_deref() {
            _ if !has_ended => "in_progress",
            Some("STOP") if self.n_calls > 0 => "requires_action",
            Some("STOP") => "completed",
            Some("MAX_TOKENS") | None => "incomplete",
            Some(_) => "failed",
        };
        let mut interaction =
            json!({ "id": UNSTORED_ID, "object": "interaction", "model": self.model, "status": status });
        if status == "failed" {
            let message = "the model stopped before it had answered";
            interaction["errors"] = json!([{ "code": self.finish_reason, "message": message }]);
        }
        if has_ended && self.usage.is_object() {
            let count =
                |(name, source): (&str, &str)| (name.to_owned(), self.usage[source].as_u64().unwrap_or(0));
            interaction["usage"] = COUNTERS.into_iter().map(count).collect();
        }
        interaction
    }

    fn piece(&mut self, part: &Value) -> Option<Piece> {
        if let Some(call) = part.get("functionCall") {
            self.n_calls += 1;
            let id = call.get("id").cloned().unwrap_or_else(|| format!("call_{}", self.n_calls).into());
            let arguments = call.get("args").cloned().unwrap_or_else(|| json!({}));
            let step =
                json!({ "type": "function_call", "id": id, "name": call["name"], "arguments": arguments });
            return Some(Piece::Step(step));
        }
        if let Some(code) = part.get("executableCode") {
            let arguments = json!({ "code": code["code"], "language": "python" });
            return Some(Piece::Step(
                json!({ "type": "code_execution_call", "id": "code", "arguments": arguments }),
            ));
        }
        if let Some(run) = part.get("codeExecutionResult") {
            let (result, is_error) =
                (run["output"].as_str().unwrap_or_default(), run["outcome"] != "OUTCOME_OK");
            let kind = "code_execution_result";
            return Some(Piece::Step(
                json!({ "type": kind, "call_id": "code", "result": result, "is_error": is_error }),
            ));
        }
        let block = match part.get("inlineData") {
            Some(media) => {
                let kinds = ["audio", "image", "video"];
                let kind = kinds
                    .into_iter()
                    .find(|it| media["mimeType"].as_str().is_some_and(|own| own.starts_with(it)));
                json!({ "type": kind.unwrap_or("document"), "mime_type": media["mimeType"], "data": media["data"] })
            }
            None => json!({ "type": "text", "text": part["text"].as_str().filter(|text| !text.is_empty())? }),
        };
        Some(if part["thought"] == true { Piece::Thought(block) } else { Piece::Content(block) })
    }
}

fn citations(grounding: &Value) -> Vec<Value> {
    let mut citations = Vec::new();
    for support in grounding["groundingSupports"].as_array().into_iter().flatten() {
        let [start, end] =
            ["startIndex", "endIndex"].map(|name| support["segment"][name].as_u64().unwrap_or(0));
        let indices = support["groundingChunkIndices"].as_array().into_iter().flatten();
        let source =
            |at: &Value| grounding["groundingChunks"][usize::try_from(at.as_u64()?).ok()?].get("web");
        citations.extend(indices.filter_map(source).map(|page| {
            let (url, title) = (&page["uri"], &page["title"]);
            json!({ "type": "url_citation", "url": url, "title": title, "start_index": start, "end_index": end })
        }));
    }
    citations
}

/// Encodes a buffered response of Gemini's API as an interaction. One that already is one is returned unchanged.
#[must_use]
pub fn encode_interaction(body: Bytes) -> Bytes {
    let parsed = serde_json::from_slice::<Value>(&body).ok();
    let Some(response) = parsed.filter(|it| it.get("status").is_none()) else { return body };
    let (mut summary, mut steps) = (Summary::default(), Vec::new());
    let (mut thought, mut thoughts, mut content) = (json!({ "type": "thought" }), Vec::new(), Vec::new());
    let output = |content: Vec<Value>| {
        (!content.is_empty()).then(|| json!({ "type": "model_output", "content": content }))
    };
    for piece in summary.read(response) {
        match piece {
            Piece::Thought(block) => thoughts.push(block),
            Piece::Signature(signature) => thought["signature"] = signature,
            Piece::Content(block) => content.push(block),
            Piece::Step(step) => steps.extend(output(std::mem::take(&mut content)).into_iter().chain([step])),
            Piece::Citations(citations) => {
                if let Some(text) = content.iter_mut().find(|block| block["type"] == "text") {
                    text["annotations"] = citations.into();
                }
            }
        }
    }
    steps.extend(output(content));
    if !thoughts.is_empty() || thought.get("signature").is_some() {
        thought["summary"] = thoughts.into();
        steps.insert(0, thought);
    }
    let mut interaction = summary.interaction(true);
    interaction["steps"] = steps.into();
    interaction.to_string().into()
}
