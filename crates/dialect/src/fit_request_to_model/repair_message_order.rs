//! Repairs a conversation, so that it has the message order that every provider requires.

use super::identifiers::Identifiers;
use super::target_and_dropped_fields::Fit;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::request::decode_content_parts::Part;
use crate::chat::request::decode_tools::ToolChoice;
use crate::chat::request::full_decode::{Assistant, ParsedRequest, ToolResult, Turn};
use std::collections::HashMap;
use std::mem;

/// The user message where a model requires one and the conversation has none.
const CONTINUE: &str = "Continue.";

/// The result of a call that the client did not answer.
const NO_RESULT: &str = "No result.";

impl Fit<'_> {
    pub(super) fn repair_history(&self, request: &mut ParsedRequest<'_>) {
        let turns = self.merge_system_messages(mem::take(&mut request.turns));
        let mut turns = pair_results(merge_assistant_messages(turns));
        self.rewrite_call_ids(&mut turns);
        // Bedrock takes earlier calls only beside tools that may be called, and has no `none` tool choice.
        let offers_tools = !request.tools.is_empty() && request.tool_choice != Some(ToolChoice::None);
        if self.api == ProviderApi::Bedrock && !offers_tools {
            turns.iter_mut().for_each(write_tools_as_text);
        }
        let takes_media =
            self.rules.allows(|rules| rules.media_in_tool_results) || self.api == ProviderApi::Responses;
        // Only Gemini takes audio in a result.
        let must_move = |part: &Part<'_>| {
            if takes_media {
                matches!(part, Part::Audio(_)) && self.api != ProviderApi::Gemini
            } else {
                part.is_media()
            }
        };
        let turns = move_out_of_results(turns, must_move);
        request.turns = self.complete_roles(turns);
    }

    /// Joins the system messages at the start. A chat client's later ones join them too.
    ///
    /// Agents add a system message in many turns. Moved to the start, each would invalidate the provider's
    /// cache of the whole conversation, so theirs stay in place, as user messages if the model requires it.
    fn merge_system_messages<'a>(&self, turns: Vec<Turn<'a>>) -> Vec<Turn<'a>> {
        let takes_late = self.api == ProviderApi::Responses
            || (self.api == ProviderApi::Chat && self.rules.allows(|rules| rules.late_system_messages));
        let (mut system, mut others) = (Vec::new(), Vec::with_capacity(turns.len()));
        for turn in turns {
            match turn {
                Turn::System(parts) | Turn::User(parts) if !parts.iter().any(Part::is_visible) => {}
                Turn::System(parts) if others.is_empty() || (self.is_chat_client() && !takes_late) => {
                    system.extend(parts);
                }
                Turn::System(parts) if !takes_late => others.push(Turn::User(parts)),
                Turn::System(_) | Turn::User(_) | Turn::Assistant(_) | Turn::Tool(_) => others.push(turn),
            }
        }
        (!system.is_empty()).then_some(Turn::System(system)).into_iter().chain(others).collect()
    }

    /// Gives every call a distinct id of the model's pattern. Results follow their calls in order by now.
    fn rewrite_call_ids(&self, turns: &mut [Turn<'_>]) {
        let mut identifiers = Identifiers::new(self.rules.get(|rules| rules.call_id.as_ref()));
        let mut pending = Vec::new().into_iter();
        for turn in turns {
            if let Turn::Assistant(Assistant { calls, .. }) = turn {
                calls.iter_mut().for_each(|call| call.id = identifiers.assign(mem::take(&mut call.id)));
                pending = calls.iter().map(|call| call.id.clone()).collect::<Vec<_>>().into_iter();
            } else if let Turn::Tool(result) = turn {
                result.call = pending.next().unwrap_or_default();
            }
        }
    }

    /// Adds the messages without which the model rejects the order of the roles.
    fn complete_roles<'a>(&self, turns: Vec<Turn<'a>>) -> Vec<Turn<'a>> {
        let filler = || Turn::User(vec![Part::text(CONTINUE)]);
        let must_start_with_user = matches!(self.api, ProviderApi::Bedrock | ProviderApi::Gemini);
        let mut complete = Vec::with_capacity(turns.len());
        for turn in turns {
            match (complete.last(), &turn) {
                (None | Some(Turn::System(_)), Turn::Assistant(_)) if must_start_with_user => {
                    complete.push(filler());
                }
                (Some(Turn::Tool(_)), Turn::User(_)) if !self.rules.allows(|rules| rules.user_after_tool) => {
                    complete.push(Turn::Assistant(Assistant {
                        parts: vec![Part::text("Done.")],
                        ..Assistant::default()
                    }));
                }
                _ => {}
            }
            complete.push(turn);
        }
        let needs_a_message = !matches!(self.api, ProviderApi::Chat | ProviderApi::Responses);
        match complete.as_mut_slice() {
            [] => complete.push(filler()),
            [Turn::System(parts)] if needs_a_message => complete = vec![Turn::User(mem::take(parts))],
            [.., Turn::Assistant(_)] if !self.rules.allows(|rules| rules.prefill) => complete.push(filler()),
            // Claude rejects a prefill that ends in whitespace.
            [.., Turn::Assistant(Assistant { parts, .. })] if self.is_claude => {
                if let Some(Part::Text(text)) = parts.iter_mut().rfind(|part| part.is_visible()) {
                    *text = text.decoded().trim_end().to_owned().into();
                }
            }
            _ => {}
        }
        complete
    }
}

/// Joins consecutive messages of the model, and drops those with neither content nor calls.
fn merge_assistant_messages(turns: Vec<Turn<'_>>) -> Vec<Turn<'_>> {
    let mut merged = Vec::with_capacity(turns.len());
    for turn in turns {
        match (merged.last_mut(), turn) {
            (Some(Turn::Assistant(last)), Turn::Assistant(next)) => {
                last.reasoning.append(next.reasoning);
                last.parts.extend(next.parts);
                last.calls.extend(next.calls);
            }
            (_, turn) => merged.push(turn),
        }
    }
    merged.retain(|turn| !matches!(turn, Turn::Assistant(it) if it.calls.is_empty() && !it.parts.iter().any(Part::is_visible)));
    merged
}

/// Puts each call's result right after the call's message, in the order of the calls.
///
/// A call without a result gets one that says so. A result without a call becomes a user message.
fn pair_results(turns: Vec<Turn<'_>>) -> Vec<Turn<'_>> {
    // Each message with a slot for the result of each of its calls, and the empty slots by call id.
    let mut messages: Vec<(Turn<'_>, Vec<Option<ToolResult<'_>>>)> = Vec::with_capacity(turns.len());
    let mut open = HashMap::<_, Vec<(usize, usize)>>::new();
    for turn in turns {
        match turn {
            Turn::Tool(result) => match open.get_mut(&result.call).and_then(Vec::pop) {
                Some((message, call)) => messages[message].1[call] = Some(result),
                None => messages.push((result_as_text(result), Vec::new())),
            },
            Turn::Assistant(Assistant { ref calls, .. }) => {
                for (index, call) in calls.iter().enumerate().rev() {
                    open.entry(call.id.clone()).or_default().push((messages.len(), index));
                }
                let slots = calls.iter().map(|_| None).collect();
                messages.push((turn, slots));
            }
            Turn::System(_) | Turn::User(_) => messages.push((turn, Vec::new())),
        }
    }
    let missing = || ToolResult { call: "".into(), parts: vec![Part::text(NO_RESULT)], is_error: false };
    let with_results = |(message, results): (_, Vec<Option<_>>)| {
        std::iter::once(message)
            .chain(results.into_iter().map(move |it| Turn::Tool(it.unwrap_or_else(missing))))
    };
    messages.into_iter().flat_map(with_results).collect()
}

fn result_as_text(ToolResult { call, mut parts, is_error }: ToolResult<'_>) -> Turn<'_> {
    parts.insert(0, Part::text(format!("{} of {call}:", if is_error { "Error" } else { "Result" })));
    Turn::User(parts)
}

fn write_tools_as_text(turn: &mut Turn<'_>) {
    if let Turn::Assistant(Assistant { parts, calls, .. }) = turn {
        for call in calls.drain(..) {
            parts.push(Part::text(format!("Call {}: {}({})", call.id, call.tool.name, call.arguments.get())));
            parts.extend(call.cache.map(Part::CacheMark));
        }
    } else if let Turn::Tool(ToolResult { call, parts, is_error }) = turn {
        *turn = result_as_text(ToolResult {
            call: mem::take(call),
            parts: mem::take(parts),
            is_error: *is_error,
        });
    }
}

/// Moves parts of consecutive tool results to a user message after them.
fn move_out_of_results<'a>(turns: Vec<Turn<'a>>, must_move: impl Fn(&Part<'a>) -> bool) -> Vec<Turn<'a>> {
    let (mut moved, mut media) = (Vec::with_capacity(turns.len()), Vec::new());
    for mut turn in turns {
        match &mut turn {
            Turn::Tool(result) => media.extend(result.parts.extract_if(.., |part| must_move(part))),
            Turn::User(parts) => drop(parts.splice(..0, media.drain(..))),
            Turn::System(_) | Turn::Assistant(_) => {
                moved.extend((!media.is_empty()).then(|| Turn::User(mem::take(&mut media))));
            }
        }
        moved.push(turn);
    }
    moved.extend((!media.is_empty()).then_some(Turn::User(media)));
    moved
}
