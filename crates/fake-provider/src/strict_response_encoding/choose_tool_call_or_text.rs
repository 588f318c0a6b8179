//! Chooses the model's next action: the script's next step, a forced call, or text.

use super::Accepted;
use super::offered_tools_and_call_ids::{Choice, Tool, ToolCall};
use crate::planned_tokens_tool_calls_and_usage::Generation;
use crate::strict::json_accessors::{field, list, text};
use serde_json::{Map, Value, json};

/// Returns the turn's calls, and its text unless that is the usual generated words.
///
/// The number of tool results in the history selects the step, so the provider keeps no state. A request that
/// does not offer the step's tool, such as an agent's request for a title, gets no call.
pub(super) fn next(request: &Accepted, generation: &Generation) -> (Vec<ToolCall>, Option<String>) {
    let (script, tools, results) = (&generation.behaviour.script, request.tools(), request.results());
    let choice = request.choice();
    for (step, result) in script.iter().zip(&results) {
        if step.expect.as_ref().is_some_and(|expected| !result.to_string().contains(expected)) {
            return (Vec::new(), Some(format!("The result of {} did not arrive.", step.tool)));
        }
    }
    let step = script.get(results.len());
    let may_call = !generation.clipped && !matches!(choice, Choice::Never);
    if let Some(step) = step.filter(|_| may_call) {
        let exact = tools.iter().find(|tool| tool.name == step.tool);
        if let Some(tool) = exact.or_else(|| tools.iter().find(|tool| tool.name.ends_with(&step.tool))) {
            return (vec![request.call(0, tool, &step.arguments)], None);
        }
    }
    if let Choice::Forced(names) = choice {
        let forced = tools.iter().filter(|tool| names.is_empty() || names.contains(&tool.name));
        let call = |(index, tool): (u64, &Tool<'_>)| request.call(index, tool, &json!({"of": tool.name}));
        return ((0..).zip(forced).map(call).collect(), None);
    }
    let structured = output_schema(&request.body).filter(|_| !script.is_empty());
    let final_text = generation.behaviour.final_text.clone().filter(|_| step.is_none());
    (Vec::new(), structured.map(|schema| example(&schema).to_string()).or(final_text))
}

fn output_schema(body: &Value) -> Option<Value> {
    if let Some(bedrocks) = body["outputConfig"]["textFormat"]["structure"]["jsonSchema"]["schema"].as_str() {
        return serde_json::from_str(bedrocks).ok();
    }
    let (config, format) = (field(body, "generationConfig"), &body["response_format"]["json_schema"]);
    let gemini = [field(config, "responseJsonSchema"), field(config, "responseSchema")];
    let others = [
        &format["schema"],
        format,
        &body["text"]["format"]["schema"],
        &body["output_config"]["format"]["schema"],
    ];
    gemini.into_iter().chain(others).find(|schema| schema.is_object()).cloned()
}

/// Returns a simple value of the schema's type. Agents retry a side request until its response parses.
fn example(schema: &Value) -> Value {
    if let Some(first) = list(&schema["enum"]).first() {
        return first.clone();
    }
    match text(&schema["type"]).to_ascii_lowercase().as_str() {
        "object" => {
            let properties = schema["properties"].as_object().into_iter().flatten();
            Value::Object(
                properties.map(|(name, inner)| (name.clone(), example(inner))).collect::<Map<_, _>>(),
            )
        }
        "array" => json!([]),
        "string" => json!("amber"),
        "integer" | "number" => schema.get("minimum").cloned().unwrap_or(json!(1)),
        "boolean" => json!(false),
        _ => Value::Null,
    }
}
