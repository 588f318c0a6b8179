//! Recognises the conversation that a request continues, or the preamble that it shares with other requests.

use super::route_view::RouteView;
use crate::learner::hint_key;
use crate::pipeline::services::Services;
use crate::request::Admitted;
use quorate_catalog::{Ability, StoredObjectRef};
use quorate_dialect::content::Conversation;
use quorate_routing::internal::{Progress, Step};
use std::time::Duration;

/// Providers keep an unused prompt in their cache for five to ten minutes.
const PROMPT_CACHE_TTL: Duration = Duration::from_secs(600);
/// The other nodes hear of a busy preamble this often.
const BUSY_REFRESH: Duration = Duration::from_secs(60);
const BYTES_PER_TOKEN: usize = 4;
/// The bytes at each end and in the middle that identify a text, besides its length.
const EXCERPT_BYTES: usize = 64;

/// What the node knows of a request's past, and the names under which it remembers the request.
#[derive(Default)]
pub(super) struct History {
    pub(super) earlier: Option<Progress>,
    /// Whether `earlier` is the conversation's own last turn.
    pub(super) is_continued: bool,
    pub(super) is_tool_step: bool,
    /// The estimated length of the prompt.
    pub(super) tokens: u64,
    /// Identifies the conversation on all nodes.
    pub(super) conversation: Option<u64>,
    /// See [`Progress::marks`].
    pub(super) marks: [u32; 3],
    /// The key and the tokens of a preamble whose progress must be stored.
    preamble: Option<(u64, u64)>,
}

impl History {
    pub(super) fn of(
        services: &Services,
        route: &RouteView,
        request: &Admitted,
        turns: &Conversation<'_>,
    ) -> Self {
        let recall = |key| {
            let (progress, at) = services.learner.recent.progress_of(key)?;
            let age = services.node.now().since(at);
            let progress = if age < PROMPT_CACHE_TTL { progress } else { progress.expired() };
            (progress.target < route.models.len()).then_some((progress, age))
        };
        let (conversation, names) = identify(route, request, turns);
        let own = names.into_iter().flatten().find_map(recall).map(|(progress, _)| progress);
        let stored = own.filter(|_| turns.previous_response().is_some()).map_or(0, |it| it.tokens);
        let tokens = stored + (request.inference.client_len() / BYTES_PER_TOKEN) as u64;
        let is_tool_step = own.is_some() && turns.ends_with_tool_result();
        let (is_stored, is_long) =
            (turns.previous_response().is_some(), tokens >= Progress::PREAMBLE_TOKENS_MIN);
        let of_question = |(text, offset): (&str, usize)| [mark(&[text.as_bytes()]), offset as u32];
        // A loop repeats its question, and finding that takes as long as the loop is.
        let [question, previous] = if is_tool_step {
            [own.map(|it| [it.marks[1], it.marks[2]]); 2]
        } else {
            turns.last_questions().map(|it| it.map(of_question))
        };
        let [text, offset] = question.unwrap_or_default();
        let marks = [mark(&turns.instructions()), text, offset];
        // Requests may only open alike, or share a session. A next turn has the last one's question, or something
        // in its place. A turn without a text has no question of its own.
        let follows = |it: &Progress| {
            previous.is_some_and(|[text, offset]| text == it.marks[1] || offset == it.marks[2])
                || text == it.marks[1] && tokens > it.tokens
        };
        let own = own.filter(|it| is_stored || follows(it));
        // Changed instructions are a miss in any prompt cache.
        let own = own.map(|it| if is_stored || it.marks[0] == marks[0] { it } else { it.expired() });
        let mut history = Self {
            earlier: own,
            is_continued: own.is_some(),
            is_tool_step,
            tokens,
            conversation,
            marks,
            preamble: None,
        };
        let may_share = is_long && !is_tool_step && !is_stored;
        let preamble = |offset| may_share.then(|| preamble(route, turns, offset)).flatten();
        let Some((key, tokens)) = preamble(offset) else { return history };
        let shared = recall(key).filter(|(it, _)| it.tokens > 0 && (own.is_none() || it.is_busy()));
        if let Some((progress, _)) = shared {
            (history.earlier, history.is_continued) = (Some(progress), false);
        } else if own.is_none() {
            // A client that edits its last question afterwards changes the conversation's name, but not that preamble.
            let before = previous.and_then(|[_, offset]| recall(preamble(offset)?.0));
            history.earlier = before.map(|(it, _)| it.continued());
        }
        let is_current = shared.is_some_and(|(it, age)| it.is_busy() && age < BUSY_REFRESH);
        history.preamble = (!history.is_continued && !is_current).then_some((key, tokens));
        history
    }

    /// Tells all nodes where the request has gone.
    pub(super) fn remember(&self, services: &Services, step: &Step) {
        let of_preamble = self.preamble.map(|(key, tokens)| (key, step.of_preamble(tokens)));
        for (key, progress) in
            self.conversation.map(|key| (key, step.progress)).into_iter().chain(of_preamble)
        {
            services.learner.recent.set_progress(key, progress, services.node.now());
        }
    }
}

/// Identifies the conversation that continues a stored response.
pub(super) fn response_key(route: &RouteView, id: &str) -> u64 {
    hint_key((&route.id, route.key.id, StoredObjectRef::provider_id_in(id).as_deref().unwrap_or(id)))
}

/// Returns the key and the tokens of a preamble that is long enough to be cached. A provider's cache is shared by
/// all clients.
fn preamble(route: &RouteView, turns: &Conversation<'_>, offset: u32) -> Option<(u64, u64)> {
    let parts = turns.preamble(offset as usize);
    let tokens = (parts.iter().map(|part| part.len()).sum::<usize>() / BYTES_PER_TOKEN) as u64;
    (tokens >= Progress::PREAMBLE_TOKENS_MIN).then(|| (hint_key((&route.id, parts.map(excerpt))), tokens))
}

fn mark<const N: usize>(texts: &[&[u8]; N]) -> u32 {
    hint_key(texts.map(excerpt).as_slice()) as u32
}

/// Returns what identifies a text.
fn excerpt(text: &[u8]) -> (usize, [&[u8]; 3]) {
    let ends = [EXCERPT_BYTES.min(text.len()), text.len() / 2, text.len()];
    (text.len(), ends.map(|end| &text[end.saturating_sub(EXCERPT_BYTES)..end]))
}

/// Returns a request's conversation, and the names that its previous turn may have had.
///
/// An agent runs several conversations in one session, so its tool loops are identified by their questions.
fn identify(
    route: &RouteView,
    request: &Admitted,
    turns: &Conversation<'_>,
) -> (Option<u64>, [Option<u64>; 2]) {
    let has_tools = request.inference.needs(Ability::Tools);
    let owner = (&route.id, route.key.id, request.affinity(), has_tools);
    let is_session = request.options.session.is_some() && !has_tools;
    let named = turns.previous_response().map(|id| response_key(route, &id));
    if let Some(key) = named.or_else(|| is_session.then(|| hint_key(owner))) {
        return (Some(key), [Some(key), None]);
    }
    // Many conversations open with the same greeting, so each of the first questions renames them.
    let (opening, mut keys) = (turns.opening(), [None, None]);
    for question in opening.questions {
        keys = [
            Some(hint_key((keys[0].unwrap_or_else(|| hint_key((owner, opening.system))), question))),
            keys[0],
        ];
    }
    (keys[0], if opening.is_answered { keys } else { [None, None] })
}
