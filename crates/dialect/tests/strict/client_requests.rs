//! Writes a conversation as a request of each client API. What an API cannot express is left out.

use super::conversation::{Call, Choice, Conversation, Part, Tool, Turn};
use quorate_dialect::ClientApi;
use serde_json::{Value, json};

const IMAGE_URL: &str = "https://files.example/a.png";
const PDF_URL: &str = "https://files.example/a.pdf";

/// Returns the media type and base64 of an inline part.
const fn inline(part: Part) -> (&'static str, &'static str) {
    match part {
        Part::Image => ("image/png", "iVBORw0KGgr7//4="),
        Part::Pdf => ("application/pdf", "JVBERi0="),
        Part::Audio => ("audio/wav", "UklGRg=="),
        Part::TextFile | Part::Text(_) | Part::ImageUrl | Part::PdfUrl => ("text/plain", "SGlnaCBhdCBzaXgu"),
    }
}

fn url(part: Part) -> String {
    match (part, inline(part)) {
        (Part::ImageUrl, _) => IMAGE_URL.to_owned(),
        (Part::PdfUrl, _) => PDF_URL.to_owned(),
        (_, (media_type, data)) => format!("data:{media_type};base64,{data}"),
    }
}

/// Removes the `null`s that stand for absent fields.
fn without_nulls(value: &mut Value) {
    if let Some(fields) = value.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
        fields.values_mut().for_each(without_nulls);
    }
    value.as_array_mut().into_iter().flatten().for_each(without_nulls);
}

fn object(call: &Call) -> Value {
    serde_json::from_str(call.arguments).unwrap_or_else(|_| json!({}))
}

fn results(calls: &[Call]) -> impl Iterator<Item = (&Call, &Vec<Part>)> {
    calls.iter().filter_map(|call| Some((call, call.result.as_ref()?)))
}

impl Conversation {
    pub(crate) fn request(&self, api: ClientApi) -> Value {
        let mut request = match api {
            ClientApi::Responses => self.responses(),
            ClientApi::Anthropic => self.messages(),
            ClientApi::Gemini => self.gemini(),
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => self.chat(),
        };
        without_nulls(&mut request);
        request
    }

    /// Picks the client's form of the tool choice. `forms` are those of `None`, `Any` and `First`.
    fn choice(&self, forms: impl Fn(&Tool) -> [Value; 3]) -> Option<Value> {
        let index =
            [Choice::None, Choice::Any, Choice::First].iter().position(|choice| *choice == self.choice)?;
        Some(forms(self.tools.first()?)[index].clone())
    }

    fn mark(&self) -> Option<Value> {
        self.has_cache_marks.then(|| json!({"type": "ephemeral"}))
    }

    fn chat(&self) -> Value {
        let part = |part: &Part| match part {
            Part::Text(text) => json!({"type": "text", "text": text}),
            Part::Image | Part::ImageUrl => json!({"type": "image_url", "image_url": {"url": url(*part)}}),
            Part::Audio => {
                json!({"type": "input_audio", "input_audio": {"data": inline(*part).1, "format": "wav"}})
            }
            Part::Pdf | Part::PdfUrl | Part::TextFile => {
                json!({"type": "file", "file": {"file_data": url(*part)}})
            }
        };
        let parts = |parts: &[Part]| parts.iter().map(part).collect::<Vec<_>>();
        let system = |text| json!({"role": "system", "content": [{"type": "text", "text": text, "cache_control": self.mark()}]});
        let mut messages: Vec<_> = self.system.map(system).into_iter().collect();
        for turn in &self.turns {
            match turn {
                Turn::System(text) => messages.push(json!({"role": "developer", "content": text})),
                Turn::User(content) => messages.push(json!({"role": "user", "content": parts(content)})),
                Turn::Assistant(text, calls) => {
                    let call = |it: &Call| json!({"id": it.id, "type": "function", "function": {"name": it.name, "arguments": it.arguments}});
                    messages.push(json!({"role": "assistant", "content": text, "tool_calls": calls.iter().map(call).collect::<Vec<_>>()}));
                    messages.extend(results(calls).map(|(call, result)| json!({"role": "tool", "tool_call_id": call.id, "content": parts(result)})));
                }
            }
        }
        let tool = |it: &Tool| json!({"type": "function", "function": {"name": it.name, "parameters": it.schema, "strict": it.is_strict}});
        json!({
            "model": "m", "messages": messages, "tools": self.tools.iter().map(tool).collect::<Vec<_>>(),
            "tool_choice": self.choice(|it| [json!("none"), json!("required"), json!({"type": "function", "function": {"name": it.name}})]),
            "web_search_options": self.web_search.then(|| json!({})),
            "response_format": self.format.as_ref().map(|it| json!({"type": "json_schema", "json_schema": {"name": "a", "schema": it}})),
            "temperature": self.temperature, "top_p": self.top_p, "presence_penalty": self.penalty, "stop": self.stops,
            "reasoning_effort": self.effort, "max_tokens": self.limit, "stream": self.is_stream,
        })
    }

    fn responses(&self) -> Value {
        let part = |part: &Part| match part {
            Part::Text(text) => json!({"type": "input_text", "text": text}),
            Part::Image | Part::ImageUrl => json!({"type": "input_image", "image_url": url(*part)}),
            Part::Audio => {
                json!({"type": "input_audio", "input_audio": {"data": inline(*part).1, "format": "wav"}})
            }
            Part::PdfUrl => json!({"type": "input_file", "file_url": PDF_URL}),
            Part::Pdf | Part::TextFile => json!({"type": "input_file", "file_data": url(*part)}),
        };
        let parts = |parts: &[Part]| parts.iter().map(part).collect::<Vec<_>>();
        let mut input = Vec::new();
        for turn in &self.turns {
            match turn {
                Turn::System(text) => input.push(json!({"role": "developer", "content": text})),
                Turn::User(content) => input.push(json!({"role": "user", "content": parts(content)})),
                Turn::Assistant(text, calls) => {
                    input.push(
                        json!({"role": "assistant", "content": [{"type": "output_text", "text": text}]}),
                    );
                    input.extend(calls.iter().map(|it| json!({"type": "function_call", "call_id": it.id, "name": it.name, "arguments": it.arguments})));
                    input.extend(results(calls).map(|(call, result)| json!({"type": "function_call_output", "call_id": call.id, "output": parts(result)})));
                }
            }
        }
        let tool = |it: &Tool| {
            let function =
                json!({"type": "function", "name": it.name, "parameters": it.schema, "strict": it.is_strict});
            match it.kind {
                "custom" => json!({"type": "custom", "name": it.name}),
                "namespace" => json!({"type": "namespace", "name": "files", "tools": [function]}),
                _ => function,
            }
        };
        let search = self.web_search.then(|| json!({"type": "web_search"}));
        json!({
            "model": "m", "instructions": self.system, "input": input, "tools": self.tools.iter().map(tool).chain(search).collect::<Vec<_>>(),
            "tool_choice": self.choice(|it| [json!("none"), json!("required"), json!({"type": "function", "name": it.name})]),
            "text": self.format.as_ref().map(|it| json!({"format": {"type": "json_schema", "name": "a", "schema": it}})),
            "temperature": self.temperature, "top_p": self.top_p, "reasoning": {"effort": self.effort},
            "max_output_tokens": self.limit.max(16), "stream": self.is_stream, "store": false,
        })
    }

    fn messages(&self) -> Value {
        let base64 = |part| json!({"type": "base64", "media_type": inline(part).0, "data": inline(part).1});
        let part = |part: &Part| match part {
            Part::Text(text) => Some(json!({"type": "text", "text": text})),
            Part::Image => Some(json!({"type": "image", "source": base64(*part)})),
            Part::ImageUrl => Some(json!({"type": "image", "source": {"type": "url", "url": IMAGE_URL}})),
            Part::Pdf => Some(json!({"type": "document", "source": base64(*part)})),
            Part::PdfUrl => Some(json!({"type": "document", "source": {"type": "url", "url": PDF_URL}})),
            Part::TextFile => Some(
                json!({"type": "document", "source": {"type": "text", "media_type": "text/plain", "data": "High at six."}}),
            ),
            Part::Audio => None,
        };
        let parts = |parts: &[Part]| parts.iter().filter_map(part).collect::<Vec<_>>();
        let mut messages = Vec::new();
        for turn in &self.turns {
            match turn {
                Turn::System(text) => messages.push(json!({"role": "system", "content": text})),
                Turn::User(content) => messages.push(json!({"role": "user", "content": parts(content)})),
                Turn::Assistant(text, calls) => {
                    let uses = calls.iter().map(
                        |it| json!({"type": "tool_use", "id": it.id, "name": it.name, "input": object(it)}),
                    );
                    messages.push(json!({"role": "assistant", "content": parts(&[Part::Text(text)]).into_iter().chain(uses).collect::<Vec<_>>()}));
                    let results = results(calls).map(|(call, result)| json!({"type": "tool_result", "tool_use_id": call.id, "content": parts(result)}));
                    messages.extend(
                        (!calls.is_empty())
                            .then(|| json!({"role": "user", "content": results.collect::<Vec<_>>()})),
                    );
                }
            }
        }
        let tool = |it: &Tool| json!({"name": it.name, "input_schema": it.schema, "strict": it.is_strict});
        let search = self.web_search.then(|| json!({"type": "web_search_20250305", "name": "web_search"}));
        let thinking = self.budget.map(|tokens| match tokens {
            0 => json!({"type": "disabled"}),
            1..1_024 => json!({"type": "adaptive"}),
            _ => json!({"type": "enabled", "budget_tokens": tokens}),
        });
        json!({
            "model": "m", "system": self.system, "messages": messages, "tools": self.tools.iter().map(tool).chain(search).collect::<Vec<_>>(),
            "tool_choice": self.choice(|it| [json!({"type": "none"}), json!({"type": "any"}), json!({"type": "tool", "name": it.name})]),
            "output_config": {
                "effort": self.effort.filter(|effort| !matches!(*effort, "none" | "minimal")),
                "format": self.format.as_ref().map(|it| json!({"type": "json_schema", "schema": it})),
            },
            "temperature": self.temperature.map(|it| it.min(1.0)), "top_p": self.top_p, "top_k": self.penalty.map(|_| 40),
            "stop_sequences": self.stops, "thinking": thinking, "cache_control": self.mark(), "max_tokens": self.limit, "stream": self.is_stream,
        })
    }

    fn gemini(&self) -> Value {
        let part = |part: &Part| match (part, inline(*part)) {
            (Part::Text(text), _) => json!({"text": text}),
            (Part::ImageUrl, _) => json!({"fileData": {"mimeType": "image/png", "fileUri": IMAGE_URL}}),
            (Part::PdfUrl, _) => json!({"fileData": {"mimeType": "application/pdf", "fileUri": PDF_URL}}),
            // Google's SDK for Python writes the alphabet for URLs.
            (_, (media_type, data)) => {
                json!({"inlineData": {"mimeType": media_type, "data": data.replace('/', "_")}})
            }
        };
        let mut contents = Vec::new();
        for turn in &self.turns {
            match turn {
                Turn::System(_) => {}
                Turn::User(parts) => contents
                    .push(json!({"role": "user", "parts": parts.iter().map(part).collect::<Vec<_>>()})),
                Turn::Assistant(text, calls) => {
                    contents.push(json!({"role": "model", "parts": [{"text": text}]}));
                    contents.extend(calls.iter().map(|it| json!({"role": "model", "parts": [{"functionCall": {"name": it.name, "args": object(it)}}]})));
                    let results = results(calls).map(|(call, _)| json!({"functionResponse": {"name": call.name, "response": {"output": "done"}}}));
                    contents.extend(
                        (!calls.is_empty())
                            .then(|| json!({"role": "user", "parts": results.collect::<Vec<_>>()})),
                    );
                }
            }
        }
        let functions = self.tools.iter().map(
            |it| json!({"functionDeclarations": [{"name": it.name, "parametersJsonSchema": it.schema}]}),
        );
        let search = self.web_search.then(|| json!({"googleSearch": {}}));
        let choice = self.choice(|it| {
            [
                json!({"mode": "NONE"}),
                json!({"mode": "ANY"}),
                json!({"mode": "ANY", "allowedFunctionNames": [it.name]}),
            ]
        });
        json!({
            "systemInstruction": self.system.map(|text| json!({"parts": [{"text": text}]})), "contents": contents,
            "tools": functions.chain(search).collect::<Vec<_>>(), "toolConfig": {"functionCallingConfig": choice},
            "generationConfig": {
                "responseJsonSchema": self.format, "temperature": self.temperature, "topP": self.top_p, "presencePenalty": self.penalty,
                "stopSequences": self.stops, "maxOutputTokens": self.limit,
                "thinkingConfig": {"thinkingBudget": self.budget, "thinkingLevel": self.effort.filter(|_| self.budget.is_none())},
            },
        })
    }
}
