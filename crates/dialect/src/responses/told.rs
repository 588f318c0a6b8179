//! A whole answer of chat completions, told to a client that speaks OpenAI's Responses API. Its refusals are those of all OpenAI's APIs.

use super::words::{Item, Logprob, NO_ARGUMENTS, Part, Response, Spent, Standing};
use crate::openai::completion::{Completion, Said, says, thought};
use bytes::Bytes;

/// The answer; `None` if it is none.
pub(crate) fn told(body: &[u8]) -> Option<Bytes> {
    let completion: Completion<'_> = serde_json::from_slice(body).ok()?;
    let choice = completion.choices.into_iter().next().unwrap_or_default();
    let standing = Standing::of(choice.finish_reason.as_deref().unwrap_or_default());
    let id = completion.id.unwrap_or_default();
    let output = items(choice.message, Logprob::all_of(choice.logprobs), &id, standing.status());
    let model = completion.model.unwrap_or_default();
    let response = Response {
        output: &output,
        usage: Spent::of(completion.usage),
        ..Response::new(&id, &model, completion.created.unwrap_or(0), standing)
    };
    serde_json::to_vec(&response).ok().map(Bytes::from)
}

fn items(said: Said<'_>, logprobs: Vec<Logprob>, id: &str, status: &'static str) -> Vec<Item> {
    let thought = thought([said.reasoning_content, said.reasoning, said.content.thought]);
    let thought = thought.map(|text| Item::Reasoning {
        id: format!("rs_{id}"),
        summary: vec![Part::SummaryText { text }],
        status,
    });
    let content: Vec<_> = [
        says(said.content.text).map(|text| Part::output(text, logprobs)),
        says(said.refusal).map(|refusal| Part::Refusal { refusal }),
    ]
    .into_iter()
    .flatten()
    .collect();
    let message = (!content.is_empty()).then(|| Item::Message {
        id: format!("msg_{id}"),
        role: "assistant",
        content,
        status,
    });
    let calls = said.tool_calls.unwrap_or_default().into_iter().map(|call| Item::FunctionCall {
        id: format!("fc_{}", call.id),
        call_id: call.id,
        name: call.function.name,
        arguments: says(Some(call.function.arguments)).unwrap_or_else(|| NO_ARGUMENTS.to_owned()),
        status,
    });
    thought.into_iter().chain(message).chain(calls).collect()
}
