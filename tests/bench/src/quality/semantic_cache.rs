//! Replays BANKING77 through the semantic index in ten orders. The model's answer to a question is its intent, so a
//! hit on a question of another intent is wrong.

use anyhow::{Context, Result, ensure};
use quorate_cache::Key;
use quorate_cache::semantic::{Advice, Index, Lesson, Probe, Rule};
use quorate_catalog::{CacheOrigin, Fraction};
use quorate_domain::{MonoTime, Span};
use serde_json::json;
use std::collections::HashMap;
use std::fmt::Write as _;
use std::path::Path;

const SHUFFLES: u64 = 10;
const ERROR_RATES: [f64; 3] = [0.005, 0.01, 0.02];
const THRESHOLDS: [f64; 4] = [0.8, 0.89, 0.9, 0.95];
/// The default of `similarity_min`.
const SIMILARITY_MIN: Fraction = Fraction::percent(75);

struct Question {
    probe: Probe,
    intent: u64,
}

pub(super) fn measure(file: &Path, vectors: &Path) -> Result<String> {
    let (with_vetoes, without_vetoes) = read(file, vectors)?;
    let fraction = |value: f64| serde_json::from_value(json!(value));
    let mut rules = Vec::new();
    for rate in ERROR_RATES {
        let rule = Rule::Learned { error_rate_max: fraction(rate)?, similarity_min: SIMILARITY_MIN };
        rules.push((format!("`max_error_rate = {rate}`"), rule, &with_vetoes));
    }
    for (remark, questions) in [("", &with_vetoes), (", without vetoes", &without_vetoes)] {
        for threshold in THRESHOLDS {
            rules.push((
                format!("`threshold = {threshold}`{remark}"),
                Rule::Fixed(fraction(threshold)?),
                questions,
            ));
        }
    }
    let origin: CacheOrigin = serde_json::from_value(json!({ "revision": 1, "route": "bank", "key": 1 }))?;
    let mut table = "| rule | hits % | wrong % | wrong %, worst order |\n|---|---|---|---|\n".to_owned();
    for (name, rule, questions) in rules {
        let origin = &origin;
        let runs: Vec<(f64, f64)> = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..SHUFFLES)
                .map(|seed| scope.spawn(move || replay(questions, rule, seed, origin)))
                .collect();
            threads.into_iter().map(|thread| thread.join().expect("a replay does not panic")).collect()
        });
        let mean = |of: fn(&(f64, f64)) -> f64| runs.iter().map(of).sum::<f64>() / SHUFFLES as f64;
        let (hits, wrong, worst) =
            (mean(|it| it.0), mean(|it| it.1), runs.iter().map(|it| it.1).fold(0.0, f64::max));
        eprintln!("quality: {name}: {hits:.1} % hits, {wrong:.2} % wrong, at worst {worst:.2} %");
        writeln!(table, "| {name} | {hits:.1} | {wrong:.2} | {worst:.2} |")?;
    }
    Ok(table)
}

/// Returns the questions, and the same with one wording for all, which no veto can tell apart.
fn read(file: &Path, vectors: &Path) -> Result<(Vec<Question>, Vec<Question>)> {
    let rows =
        csv::Reader::from_path(file)?.into_deserialize().collect::<Result<Vec<(String, String)>, _>>()?;
    let vectors = std::fs::read_to_string(vectors)?;
    ensure!(vectors.lines().count() == rows.len(), "there must be one vector for each question");
    let both = |((text, intent), vector): (&(String, String), &str)| {
        let (vector, intent) =
            (serde_json::from_str::<Vec<f32>>(vector)?, Key::of([intent.as_bytes()]).short());
        let question = |text| Probe::new(text, &vector).map(|probe| Question { probe, intent });
        question(text).zip(question("same")).with_context(|| format!("the index does not take {text:?}"))
    };
    rows.iter().zip(vectors.lines()).map(both).collect()
}

/// Returns the percentages of all questions that are hits, and that get a wrong answer.
fn replay(questions: &[Question], rule: Rule, seed: u64, origin: &CacheOrigin) -> (f64, f64) {
    let key = |number: usize| Key::of([&seed.to_le_bytes()[..], &number.to_le_bytes()]);
    let mut order: Vec<_> = questions.iter().enumerate().map(|(number, it)| (key(number), it)).collect();
    order.sort_by_key(|(key, _)| key.short());
    let (mut index, mut answers, now) = (Index::new(seed, usize::MAX), HashMap::new(), MonoTime::default());
    let (mut hits, mut wrong) = (0_u32, 0_u32);
    for (key, Question { probe, intent }) in order {
        let checked = match index.search(probe, rule, now) {
            Advice::Serve(candidate) => {
                (hits, wrong) = (hits + 1, wrong + u32::from(answers[&candidate.key] != intent));
                continue;
            }
            Advice::Check(candidate) | Advice::Sample(candidate) => {
                Some((candidate, answers[&candidate.key] != intent))
            }
            Advice::Miss => None,
        };
        answers.insert(key, intent);
        let (probe, origin, ttl) = (probe.clone(), origin.clone(), Span::from_millis(1));
        index.learn(Lesson { probe, key, origin, ttl, answer: *intent, checked, evicted: None }, now);
    }
    let percent = |count: u32| 100.0 * f64::from(count) / questions.len() as f64;
    (percent(hits), percent(wrong))
}
