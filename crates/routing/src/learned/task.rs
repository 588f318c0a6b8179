//! Finds a request's task: in the user's latest text, inside a template, before a short approval, or in the
//! system prompt.

use super::features::{Buckets, features};
use super::templates::{Counter, Split, Templates};
use quorate_catalog::learning::PromptFeatures;
use std::borrow::Cow;

/// A text up to this length is taken to refer to the question before it, as "Yes, go ahead." does.
const FOLLOW_UP_BYTES_MAX: usize = 64;
/// The search for the task ends after this many texts of the user, or this many bytes of them.
const TEXTS_MAX: usize = 12;
const SEARCHED_BYTES_MAX: usize = 1_024;
/// The most recurring sentences that an example stores.
const SENTENCES_MAX: usize = 128;

/// A user's text, its whole length, and the number of questions after its own. A long text lacks its middle.
pub type UserText<'a> = (Cow<'a, str>, usize, usize);

/// What a request asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Task {
    /// The features of the text that states the task, and of the instructions around it.
    pub prompt: PromptFeatures,
    /// The features of the other texts that were read. Each may be a harder task of its own.
    pub others: Vec<PromptFeatures>,
    /// Whether all texts are so short that the task may lie in a turn that the request does not have.
    pub is_follow_up: bool,
}

/// A text without its template.
struct Candidate {
    text: String,
    length: usize,
    n_later: usize,
    is_repeated: bool,
}

impl Task {
    /// Reads a request. Returns `None` if the user has written nothing.
    ///
    /// `scope` identifies the route. The sentences are counted under the number `request`, if it is given: those
    /// of the latest question, and those of the system prompt if the conversation `is_new`.
    pub fn read<'a>(
        (templates, scope): (&Templates, u64),
        (request, is_new): (Option<u64>, bool),
        system: &[(Cow<'_, str>, usize)],
        user_texts: impl Iterator<Item = UserText<'a>>,
    ) -> Option<Self> {
        let counter =
            |is_counted: bool| Counter { templates, scope, request: request.filter(|_| is_counted) };
        let (mut candidates, mut sentences) = (Vec::<Candidate>::new(), Vec::new());
        for (text, length, n_later) in user_texts.take(TEXTS_MAX) {
            // A text before a new one of the same question is a document or an agent's context.
            let is_context = |last: &Candidate| last.n_later == n_later && !last.is_repeated;
            if candidates.last().is_some_and(|last| is_context(last) || last.text == text) {
                continue;
            }
            let split = counter(n_later == 0).split_question(&text);
            let candidate = Candidate::of(split, (&text, length), n_later, &mut sentences);
            let is_task = !candidate.is_repeated && !candidate.is_short();
            candidates.push(candidate);
            if is_task || candidates.iter().map(|it| it.text.len()).sum::<usize>() > SEARCHED_BYTES_MAX {
                break;
            }
        }
        let (first, mut context) = (candidates.last()?.n_later, Candidate::EMPTY);
        for (text, length) in system {
            let split = counter(is_new).split_instructions(text);
            let own = Candidate::of(split, (text, *length), first, &mut sentences);
            context =
                Candidate { text: context.text + &own.text, length: context.length + own.length, ..context };
        }
        Some(Self::of(candidates, context, sentences))
    }

    /// Returns the task of a single question.
    #[must_use]
    pub fn of_question(text: &str, length: usize) -> Self {
        Self { prompt: features(text, length), others: Vec::new(), is_follow_up: false }
    }

    fn of(mut candidates: Vec<Candidate>, mut system: Candidate, mut sentences: Vec<u64>) -> Self {
        let is_follow_up = candidates.iter().all(Candidate::is_short);
        let first = candidates.last().map_or(0, |it| it.n_later);
        let rank = |it: &Candidate| (it.n_later == first || !it.is_short(), !it.is_repeated, it.length);
        let main = (0..candidates.len()).max_by_key(|at| rank(&candidates[*at])).unwrap_or(0);
        let mut main = candidates.remove(main);
        if main.is_repeated && system.length > main.length {
            std::mem::swap(&mut main, &mut system);
        }
        let mut buckets = Buckets::default();
        if sentences.len() > SENTENCES_MAX {
            sentences.select_nth_unstable_by_key(SENTENCES_MAX, |hash| *hash as u32);
        }
        sentences.iter().take(SENTENCES_MAX).for_each(|hash| buckets.add_sentence(*hash));
        [&system].into_iter().chain(candidates.first()).for_each(|it| buckets.add_context(&it.text));
        Self {
            prompt: buckets.with_question(&main.text, main.length),
            others: candidates.iter().map(|it| features(&it.text, it.length)).collect(),
            is_follow_up,
        }
    }
}

impl Candidate {
    const EMPTY: Self = Self { text: String::new(), length: 0, n_later: 0, is_repeated: false };

    fn of(
        split: Split<'_>,
        (whole, length): (&str, usize),
        n_later: usize,
        sentences: &mut Vec<u64>,
    ) -> Self {
        let Split { fresh, mut recurring, is_repeated } = split;
        let length = length.saturating_sub(whole.len() - fresh.len());
        sentences.append(&mut recurring);
        Self { text: fresh.into_owned(), length, n_later, is_repeated }
    }

    const fn is_short(&self) -> bool {
        self.length <= FOLLOW_UP_BYTES_MAX
    }
}
