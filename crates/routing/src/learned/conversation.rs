//! Chooses each turn's target by the bill of the whole conversation.
//!
//! A turn goes to a cheaper target only if it costs less there than the best target would charge had it served
//! every turn. The difference must also cover the risk that the best target is needed later, and then has to read
//! this turn's prompt without its cache.
//!
//! Requests with the same long preamble, such as questions about one document, share a cache as turns do. So they
//! count as one conversation, until they are so many that filling every target's cache pays.

use super::choose::TargetSet;
use super::cost::{CACHED_TOKENS_MIN, CostModel, Prompt};
use super::saving::{CONTROL_GROUPS, Comparison};
use crate::SeededRng;
use quorate_catalog::internal::{Measure, Sums};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};

/// The percentage of the conversations that the router would move, and that stay at the best target instead.
const CONTROL_PERCENT: u8 = 5;
/// None of a route's first conversations is held back, so that a new user sees what the router does.
const TRIAL_CONVERSATIONS: i64 = 50;
/// The most routes whose trials a node counts.
const TRIALS_MAX: usize = 1_000;
/// After this many uses, a preamble is taken to be in the cache of every target.
const BUSY_USES: u8 = 32;

/// A conversation's side in the comparison of bills. It joins one at the first turn that the router would move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Group {
    /// It follows the router, but is not compared, because it could not have been held back.
    Trial,
    /// It follows the router.
    Routed,
    /// It stays at the best target, and is counted in this group.
    Control(u8),
}

/// Draws the groups of a node's conversations.
#[derive(Default)]
pub struct ControlDraw {
    /// Deals the control conversations to their groups in turn, so that those fill evenly.
    n_control: AtomicU64,
    /// The trial conversations by route, because a burst of them must not wait for the cluster's count.
    trials: Mutex<BTreeMap<u64, i64>>,
}

impl ControlDraw {
    /// Returns the group of a conversation that the router is about to move. `route` identifies its route and epoch.
    pub fn group(&self, costs: &CostModel<'_>, route: u64, mut rng: SeededRng) -> Group {
        let count = |sums: &Sums| sums.get(Measure::Predicted).count;
        if count(&costs.observed.route) + count(&costs.observed.routed) < TRIAL_CONVERSATIONS {
            let mut trials = self.trials.lock().unwrap_or_else(PoisonError::into_inner);
            if trials.len() > TRIALS_MAX {
                trials.clear();
            }
            let n_own = trials.entry(route).or_default();
            *n_own += 1;
            if *n_own <= TRIAL_CONVERSATIONS {
                return Group::Trial;
            }
        }
        if !rng.sample_percent(CONTROL_PERCENT) {
            return Group::Routed;
        }
        Group::Control((self.n_control.fetch_add(1, Relaxed) % u64::from(CONTROL_GROUPS)) as u8)
    }
}

/// What the nodes remember of a conversation's last turn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The index of its target.
    pub target: usize,
    /// The length of its prompt, or 0 once the provider's cache has dropped that.
    pub tokens: u64,
    /// The cheaper targets that were good enough for the last question.
    pub good_enough: TargetSet,
    /// Its side in the comparison.
    pub group: Option<Group>,
    /// Whether pacing chose the target.
    pub is_paced: bool,
    /// The hashes of its instructions and of its question, and the question's offset. The next turn repeats them.
    pub marks: [u32; 3],
    /// The prompt tokens since the conversation last needed the best target.
    easy_tokens: u64,
    /// The length of the beginning that every target has in its cache.
    shared_tokens: u64,
    /// The requests that have had it, if this is the progress of a preamble.
    n_uses: u8,
}

impl Progress {
    /// The shortest preamble that providers cache.
    pub const PREAMBLE_TOKENS_MIN: u64 = CACHED_TOKENS_MIN as u64;

    /// Returns what is left once providers have dropped the prompt from their caches.
    #[must_use]
    pub const fn expired(self) -> Self {
        Self { tokens: 0, easy_tokens: 0, shared_tokens: 0, n_uses: 0, ..self }
    }

    /// Returns a preamble's progress as that of the conversation which has gone on from it.
    #[must_use]
    pub const fn continued(self) -> Self {
        if self.is_busy() { self } else { Self { n_uses: 0, ..self } }
    }

    /// Returns whether this is a preamble that so many requests have that they no longer affect each other.
    #[must_use]
    pub const fn is_busy(&self) -> bool {
        self.n_uses >= BUSY_USES
    }
}

/// One request of a conversation.
#[derive(Clone, Copy, Debug)]
pub struct Turn {
    /// The estimated length of the prompt.
    pub tokens: u64,
    /// Whether it offers tools.
    pub has_tools: bool,
    /// Whether it continues a tool loop.
    pub is_tool_step: bool,
    /// The cheaper targets that are good enough for its question.
    pub good_enough: TargetSet,
}

/// Why a turn goes where it does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepCause {
    /// The target is the cheapest that is good enough.
    Quality,
    /// A cheaper target is good enough, but would not lower the bill.
    Cost,
    /// The conversation belongs to the control group.
    Control,
}

/// The decision about one turn.
#[derive(Clone, Copy, Debug)]
pub struct Step {
    /// The conversation after this turn, with the chosen target.
    pub progress: Progress,
    /// The reason.
    pub cause: StepCause,
    /// The turn.
    pub turn: Turn,
    /// The conversation or the preamble before it. Its `tokens` are 0 if there is none.
    pub(super) before: Progress,
    /// Whether the turn continues no known conversation.
    pub(super) is_new: bool,
    /// The best target's predicted cost, if the conversation has joined a group with this turn.
    pub(super) predicted: Option<f64>,
}

impl Step {
    /// Chooses a turn's target. `draw` gives the group of a conversation that is moved for the first time.
    pub fn take(
        costs: &CostModel<'_>,
        earlier: Option<Progress>,
        turn: Turn,
        draw: impl FnOnce() -> Group,
    ) -> Self {
        let fresh = Progress { target: costs.best, ..Progress::default() };
        let before = match earlier {
            Some(it) if it.is_busy() => Progress { shared_tokens: it.tokens, n_uses: it.n_uses, ..fresh },
            earlier => earlier.unwrap_or(fresh),
        };
        let prompt = prompt_at(&before, &turn, before.target);
        let (choice, alone) = cheapest(costs, &before, &turn);
        let choice = choice.filter(|_| before.group.is_some() || !Comparison::of(costs.observed).is_loss());
        let group = before.group.or_else(|| choice.map(|_| draw()));
        let (target, cause) = match (choice, group) {
            (Some(_), Some(Group::Control(_))) => (costs.best, StepCause::Control),
            (Some(target), _) => (target, StepCause::Quality),
            (None, _) if turn.good_enough == TargetSet::default() => (costs.best, StepCause::Quality),
            (None, _) => (costs.best, StepCause::Cost),
        };
        // This is measured wherever the conversation is, so the route learns it without taking the risk.
        let could_stay = |target| costs.of_request(target, prompt) < costs.of_request(costs.best, prompt);
        let is_easy = prompt.tokens >= CACHED_TOKENS_MIN && turn.good_enough.iter().any(could_stay);
        let easy_tokens = if is_easy { before.easy_tokens + (prompt.tokens - prompt.seen) as u64 } else { 0 };
        let Turn { tokens, good_enough, .. } = turn;
        let progress = Progress {
            target,
            tokens,
            good_enough,
            group,
            is_paced: false,
            easy_tokens,
            n_uses: 0,
            ..before
        };
        let is_new = earlier.is_none_or(|it| it.n_uses > 0);
        Self { progress, cause, turn, before, is_new, predicted: (group != before.group).then_some(alone) }
    }

    /// Returns the progress of the turn's preamble, which has this many tokens.
    #[must_use]
    pub const fn of_preamble(&self, tokens: u64) -> Progress {
        Progress { tokens, n_uses: self.before.n_uses.saturating_add(1), ..self.progress }
    }

    /// Returns whether the conversation has stayed on its target.
    #[must_use]
    pub const fn has_stayed(&self) -> bool {
        !self.is_new && self.before.target == self.progress.target
    }

    /// Returns the tokens that the best target is needed for after all, and those that a cheaper one can take.
    pub(super) fn returned_and_easy(&self) -> (u64, u64) {
        match self.progress.easy_tokens {
            0 => (self.before.easy_tokens, 0),
            now => (0, now - self.before.easy_tokens),
        }
    }
}

/// Returns a turn's prompt as a target finds it.
pub(super) fn prompt_at(before: &Progress, turn: &Turn, target: usize) -> Prompt {
    let own = if target == before.target { before.tokens } else { 0 };
    Prompt { tokens: turn.tokens as f64, seen: own.max(before.shared_tokens).min(turn.tokens) as f64 }
}

/// Returns the target that saves most, if any saves, and the cost at the best target alone.
fn cheapest(costs: &CostModel<'_>, before: &Progress, turn: &Turn) -> (Option<usize>, f64) {
    // A tool loop moves only to the best target, so its question pays for the steps and for their risk.
    let mut candidates =
        turn.good_enough.iter().filter(|it| !turn.is_tool_step || *it == before.target).peekable();
    if candidates.peek().is_none() {
        return (None, 0.0);
    }
    let prompt = prompt_at(before, turn, before.target);
    let starts_loop = turn.has_tools && !turn.is_tool_step;
    let cost = |target, prompt: Prompt| {
        costs.of_request(target, prompt)
            + if starts_loop { costs.of_loop(target, prompt.tokens) } else { 0.0 }
    };
    let risk = if turn.is_tool_step { 0.0 } else { costs.of_return(prompt, turn.has_tools) };
    let alone = cost(costs.best, prompt);
    let at = |target| (target, cost(target, prompt_at(before, turn, target)));
    let savers = candidates.map(at).filter(|(_, cost)| cost + risk < alone);
    (savers.min_by(|one, other| one.1.total_cmp(&other.1)).map(|(target, _)| target), alone)
}
