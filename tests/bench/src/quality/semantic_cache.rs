//! Replays BANKING77 through the semantic index in ten orders. The model's answer to a question is its intent
//! in new words, so a hit on a question of another intent is wrong, and only a judge can tell that two
//! answers agree.
//!
//! The index was tuned in other orders, and without every third intent in alphabetical order.

use anyhow::{Context, Result, ensure};
use quorate_cache::Key;
use quorate_cache::semantic::{Advice, Comparison, Index, Lesson, Probe, Review, Rule};
use quorate_catalog::{CacheOrigin, Fraction};
use quorate_domain::{MonoTime, Span};
use serde_json::json;
use std::collections::{BTreeSet, HashMap};
use std::fmt::Write as _;
use std::path::Path;

const SHUFFLES: u64 = 10;
/// The default of `similarity_min`.
const SIMILARITY_MIN: Fraction = Fraction::percent(75);
const JUDGE_ERRS_ONE_IN: u64 = 20;

#[derive(Clone)]
struct Question {
    probe: Probe,
    intent: usize,
}

/// A scripted judge, which knows the intents.
#[derive(Clone, Copy)]
enum Judge {
    Right,
    /// Each call may be wrong.
    Erratic,
    /// Each pair of answers may get the wrong verdict, however often the judge is asked.
    Stubborn,
}

/// The counts of one order, in percent of its questions.
#[derive(Default)]
struct Run {
    hits: f64,
    wrong: f64,
    judge_calls: f64,
}

/// Returns the table, or an error if the learned rule misses one of its goals.
pub(super) fn measure(file: &Path, vectors: &Path) -> Result<String> {
    let (all, without_vetoes) = read(file, vectors)?;
    let unseen: Vec<_> = all.iter().filter(|it| it.intent.is_multiple_of(3)).cloned().collect();
    let origin: CacheOrigin = serde_json::from_value(json!({ "revision": 1, "route": "bank", "key": 1 }))?;
    let mut table =
        "| rule | hits % | wrong % | wrong %, worst order | judge calls per hit |\n|---|---|---|---|---|\n"
            .to_owned();
    let mut row = |rule, remark: &str, questions: &[Question], judge| -> Result<Run> {
        let setting = match rule {
            Rule::Fixed(threshold) => format!("threshold = {}", threshold.get()),
            Rule::Learned { error_rate_max, .. } => format!("max_error_rate = {}", error_rate_max.get()),
        };
        let (mean, worst) = in_every_order(&|seed| replay(questions, (rule, judge), seed, &origin));
        let (Run { hits, wrong, .. }, calls) = (&mean, mean.judge_calls / mean.hits);
        let line = format!("| `{setting}`{remark} | {hits:.1} | {wrong:.2} | {worst:.2} | {calls:.2} |");
        eprintln!("quality: {line}");
        writeln!(table, "{line}")?;
        Ok(mean)
    };
    let learned = |percent| Rule::Learned {
        error_rate_max: Fraction::percent(percent),
        similarity_min: SIMILARITY_MIN,
    };
    let right = row(learned(1), "", &all, Judge::Right)?;
    let others = [
        row(learned(1), ", 5 % of verdicts wrong", &all, Judge::Erratic)?,
        row(learned(1), ", 5 % of pairs always misjudged", &all, Judge::Stubborn)?,
        row(learned(1), ", unseen intents", &unseen, Judge::Right)?,
    ];
    row(learned(2), "", &all, Judge::Right)?;
    // These are just too lax for 1 %, so no threshold within 1 % has more hits.
    let fixed = [
        row(Rule::Fixed(Fraction::percent(89)), "", &all, Judge::Right)?,
        row(Rule::Fixed(Fraction::percent(90)), ", without vetoes", &without_vetoes, Judge::Right)?,
    ];
    ensure!(others.iter().chain([&right]).all(|run| run.wrong <= 1.0), "over 1 % of the answers were wrong");
    ensure!(fixed.iter().all(|run| run.hits <= right.hits), "a fixed threshold has more hits");
    ensure!(right.judge_calls <= right.hits, "a hit takes more than one call to the judge");
    Ok(table)
}

/// Returns the mean of the orders, and the highest percentage of wrong answers.
fn in_every_order(replay: &(impl Fn(u64) -> Run + Sync)) -> (Run, f64) {
    let runs: Vec<Run> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..SHUFFLES).map(|seed| scope.spawn(move || replay(seed))).collect();
        threads.into_iter().map(|thread| thread.join().expect("a replay does not panic")).collect()
    });
    let mean = |of: fn(&Run) -> f64| runs.iter().map(of).sum::<f64>() / SHUFFLES as f64;
    let worst = runs.iter().map(|it| it.wrong).fold(0.0, f64::max);
    (
        Run { hits: mean(|it| it.hits), wrong: mean(|it| it.wrong), judge_calls: mean(|it| it.judge_calls) },
        worst,
    )
}

/// Returns the questions, and the same with one wording for all, which no veto can tell apart.
fn read(file: &Path, vectors: &Path) -> Result<(Vec<Question>, Vec<Question>)> {
    let rows =
        csv::Reader::from_path(file)?.into_deserialize().collect::<Result<Vec<(String, String)>, _>>()?;
    let vectors = std::fs::read_to_string(vectors)?;
    ensure!(vectors.lines().count() == rows.len(), "there must be one vector for each question");
    let intents: BTreeSet<_> = rows.iter().map(|(_, intent)| intent).collect();
    let numbers: HashMap<_, _> = intents.into_iter().zip(0..).collect();
    let both = |((text, intent), vector): (&(String, String), &str)| {
        let (vector, intent) = (serde_json::from_str::<Vec<f32>>(vector)?, numbers[intent]);
        let question = |text| Probe::new(text, &vector).map(|probe| Question { probe, intent });
        question(text).zip(question("same")).with_context(|| format!("the index does not take {text:?}"))
    };
    rows.iter().zip(vectors.lines()).map(both).collect()
}

fn replay(questions: &[Question], (rule, judge): (Rule, Judge), seed: u64, origin: &CacheOrigin) -> Run {
    let key = |number: usize| Key::of([&seed.to_le_bytes()[..], &number.to_le_bytes()]);
    let mut order: Vec<_> = questions.iter().enumerate().map(|(number, it)| (key(number), it)).collect();
    order.sort_by_key(|(key, _)| key.short());
    let (mut index, mut answers, now) = (Index::new(seed, usize::MAX), HashMap::new(), MonoTime::default());
    let (mut run, one) = (Run::default(), 100.0 / questions.len() as f64);
    for (key, Question { probe, intent }) in order {
        let mut review = match index.search(probe, rule, now) {
            Advice::Serve(candidate) => {
                run.hits += one;
                run.wrong += if answers[&candidate.key] == intent { 0.0 } else { one };
                continue;
            }
            Advice::Check(candidate) | Advice::Sample(candidate) => Some(Review::new(candidate)),
            Advice::Miss => None,
        };
        while let Some(review) = &mut review
            && let Some(cached) = review.next_key()
        {
            let errs = judge.errs(key.with(&[&cached.short().to_le_bytes()]), review.judge_calls());
            review.record(Comparison::Judged((answers[&cached] == intent) != errs));
            run.judge_calls += one;
        }
        answers.insert(key, intent);
        let (probe, origin, ttl) = (probe.clone(), origin.clone(), Span::from_millis(1));
        let lesson = Lesson { probe, key, origin, ttl, answer: key.short(), checked: None, evicted: None };
        index.learn_reviewed(lesson, review, now);
    }
    run
}

impl Judge {
    fn errs(self, pair: Key, call: usize) -> bool {
        match self {
            Self::Right => false,
            Self::Erratic => pair.with(&[&call.to_le_bytes()]).short().is_multiple_of(JUDGE_ERRS_ONE_IN),
            Self::Stubborn => pair.short().is_multiple_of(JUDGE_ERRS_ONE_IN),
        }
    }
}
