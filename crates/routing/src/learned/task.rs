//! Finds a request's task: in the user's latest text, inside a template, before a short approval, or in the
//! system prompt.

use super::features::{Buckets, features};
use super::templates::{Counter, Split, Templates};
use quorate_catalog::learning::PromptFeatures;
use std::borrow::Cow;

/// A text up to this length may refer to the question before it.
const FOLLOW_UP_BYTES_MAX: usize = 64;
/// One up to this length, such as "Yes, go ahead.", is no task of its own unless the router knows it as one.
const REMARK_BYTES_MAX: usize = 32;
/// The search for the task ends after this many texts of the user, or this many bytes of them.
const TEXTS_MAX: usize = 6;
const SEARCHED_BYTES_MAX: usize = 1_024;
/// The most recurring sentences of one text that an example stores.
const SENTENCES_MAX: usize = 64;

/// A user's text, its whole length, and the number of questions after its own. A long text lacks its middle.
pub type UserText<'a> = (Cow<'a, str>, usize, usize);

/// What a request asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Task {
    /// The features of the text that states the task, and of the instructions around it.
    pub prompt: PromptFeatures,
    /// Those of the earlier questions that it may refer to. A target must be good enough for them too.
    pub earlier: Vec<PromptFeatures>,
    /// Those of the user's other texts, which count only if they are familiar.
    pub remarks: Vec<PromptFeatures>,
    /// Whether all texts are so short that the task may lie in a turn that the request does not have.
    pub is_follow_up: bool,
}

/// A text without its template.
#[derive(Default)]
struct Text<'a> {
    fresh: Cow<'a, str>,
    length: usize,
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
        system: Vec<(Cow<'a, str>, usize)>,
        user_texts: impl Iterator<Item = UserText<'a>>,
    ) -> Option<Self> {
        let counter =
            |is_counted: bool| Counter { templates, scope, request: request.filter(|_| is_counted) };
        let (mut buckets, mut remarks) = (Buckets::default(), Vec::new());
        let (mut questions, mut last_number) = (Vec::<Text<'_>>::new(), None);
        for (text, length, number) in user_texts.take(TEXTS_MAX) {
            // What stands before a new text of the same question is a document or an agent's context.
            let is_same_question = last_number.replace(number) == Some(number);
            if questions
                .last()
                .is_some_and(|last| is_same_question && !last.is_repeated || last.fresh == text)
            {
                continue;
            }
            let mut own =
                Text::of((text, length), |it| counter(number == 0).split_question(it), &mut buckets);
            if let Some(repeated) = questions.last_mut().filter(|_| is_same_question) {
                if !own.is_repeated || own.length > repeated.length {
                    std::mem::swap(repeated, &mut own);
                }
                remarks.push(own);
            } else {
                questions.push(own);
            }
            let is_task =
                questions.last().is_some_and(|it| !it.is_repeated && it.length > FOLLOW_UP_BYTES_MAX);
            if is_task || questions.iter().map(|it| it.fresh.len()).sum::<usize>() > SEARCHED_BYTES_MAX {
                break;
            }
        }
        let is_follow_up = questions.iter().all(|it| it.length <= FOLLOW_UP_BYTES_MAX);
        let mut main = questions.remove(main_of(&questions)?);
        let mut instructions = Text::default();
        for text in system {
            let own = Text::of(text, |it| counter(is_new).split_instructions(it), &mut buckets);
            (instructions.fresh, instructions.length) =
                (instructions.fresh + own.fresh, instructions.length + own.length);
        }
        if main.is_repeated && instructions.length > main.length {
            std::mem::swap(&mut main, &mut instructions);
        }
        remarks.extend(questions.extract_if(.., |it| it.length <= REMARK_BYTES_MAX));
        [&instructions]
            .into_iter()
            .chain(remarks.first())
            .for_each(|it| buckets.add_context(&it.fresh, &it.fresh));
        let [earlier, remarks] =
            [questions, remarks].map(|all| all.iter().map(|it| features(&it.fresh, it.length)).collect());
        Some(Self { prompt: buckets.with_question(&main.fresh, main.length), earlier, remarks, is_follow_up })
    }

    /// Returns whether it is too short to be a task of its own, unless the router knows it as one.
    #[must_use]
    pub const fn is_remark(&self) -> bool {
        self.prompt.bytes as usize <= REMARK_BYTES_MAX
    }

    /// Returns the task of a single question.
    #[must_use]
    pub fn of_question(text: &str, length: usize) -> Self {
        Self { prompt: features(text, length), ..Self::default() }
    }
}

/// Returns the latest question that is more than a remark, or else the first that is more than a greeting.
fn main_of(latest_first: &[Text<'_>]) -> Option<usize> {
    let longest = latest_first.iter().map(|it| it.length).max()?;
    let first = || latest_first.iter().rposition(|it| 2 * it.length >= longest);
    latest_first.iter().position(|it| it.length > REMARK_BYTES_MAX).or_else(first)
}

impl<'a> Text<'a> {
    /// Moves a text's template to the buckets.
    fn of(
        (text, length): (Cow<'a, str>, usize),
        split: impl FnOnce(&str) -> Split<'_>,
        buckets: &mut Buckets,
    ) -> Self {
        let Split { fresh, mut template, is_repeated } = split(&text);
        if let Some((first, last)) = template.first().zip(template.last()) {
            buckets.add_context(first.0, last.0);
        }
        if template.len() > SENTENCES_MAX {
            template.select_nth_unstable_by_key(SENTENCES_MAX, |(_, hash)| *hash as u32);
        }
        template.iter().take(SENTENCES_MAX).for_each(|(_, hash)| buckets.add_sentence(*hash));
        let n_removed = fresh.as_ref().map_or(0, |fresh| text.len() - fresh.len());
        Self { fresh: fresh.map_or(text, Cow::Owned), length: length.saturating_sub(n_removed), is_repeated }
    }
}
