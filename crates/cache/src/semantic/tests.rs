//! Seeded traffic on synthetic vectors, with scripted judges.

use super::Comparison::{Direct, Failed, Judged};
use super::questions::Questions;
use super::{Advice, Calibration, Candidate, Comparison, Index, Lesson, Probe, Review, Rule};
use crate::entry::{Key, mix};
use quorate_catalog::Fraction;
use quorate_domain::{MonoTime, Span};
use serde_json::json;
use std::collections::{BTreeSet, HashMap};

const NOW: MonoTime = MonoTime::from_micros(0);
const TOPICS: u64 = 8;

/// Takes whether two answers agree, and a random number.
type Judge = fn(bool, u64) -> Comparison;
const RIGHT: Judge = |agrees, _| Judged(agrees);

/// Questions whose answers never have the same text. In two of the topics, similarity says nothing.
struct Traffic {
    index: Index,
    rule: Rule,
    number: u64,
    meanings: HashMap<Key, u64>,
}

#[derive(Debug, Default)]
struct Counts {
    hits: usize,
    wrong: usize,
    judge_calls: usize,
}

fn key(number: u64) -> Key {
    Key::of([&number.to_le_bytes()[..]])
}

fn lesson(number: u64) -> Lesson {
    let value = |seed: u64, at: u64| (mix(mix(seed) ^ at) % 201) as f32 - 100.0;
    let vector: Vec<_> =
        (0..12).map(|at| value(mix(number) % TOPICS, at) + 0.35 * value(!number, at)).collect();
    Lesson {
        probe: Probe::new("question", &vector).unwrap(),
        key: key(number),
        origin: serde_json::from_value(json!({ "revision": 1, "route": "chat", "key": 1 })).unwrap(),
        ttl: Span::from_millis(1),
        answer: number,
        checked: None,
        evicted: None,
    }
}

fn learned(percent: u32) -> Rule {
    Rule::Learned { error_rate_max: Fraction::percent(percent), similarity_min: Fraction::percent(75) }
}

impl Traffic {
    fn new(seed: u64) -> Self {
        Self {
            index: Index::new(seed, usize::MAX),
            rule: learned(2),
            number: seed << 32,
            meanings: HashMap::new(),
        }
    }

    fn ask(&mut self, questions: u64, judge: Judge) -> Counts {
        let mut counts = Counts::default();
        for number in self.number..self.number + questions {
            let (lesson, topic) = (lesson(number), mix(number) % TOPICS);
            let meaning = if topic < 2 { TOPICS + mix(mix(number)) % 3 } else { topic };
            let mut review = match self.index.search(&lesson.probe, self.rule, NOW) {
                Advice::Serve(candidate) => {
                    counts.hits += 1;
                    counts.wrong += usize::from(self.meanings[&candidate.key] != meaning);
                    continue;
                }
                Advice::Check(candidate) | Advice::Sample(candidate) => Some(Review::new(candidate)),
                Advice::Miss => None,
            };
            while let Some(review) = &mut review
                && let Some(cached) = review.next_key()
            {
                let random = mix(lesson.key.short() ^ review.judge_calls() as u64);
                review.record(judge(self.meanings[&cached] == meaning, random));
            }
            counts.judge_calls += review.as_ref().map_or(0, Review::judge_calls);
            self.meanings.insert(lesson.key, meaning);
            let checked = review.as_ref().map(Review::checked);
            self.index.learn_reviewed(Lesson { checked, ..lesson }, review, NOW);
        }
        self.number += questions;
        counts
    }
}

#[test]
fn reworded_answers_are_served_within_the_error_rate_for_less_than_one_call_each() {
    let erratic: Judge = |agrees, random| Judged(agrees != random.is_multiple_of(20));
    for (seed, judge) in [(1, RIGHT), (2, erratic)] {
        let counts = Traffic::new(seed).ask(1_500, judge);
        assert!(counts.hits > 750 && counts.wrong <= 30, "seed {seed}: {counts:?}");
        assert!(counts.judge_calls < counts.hits, "seed {seed}: {counts:?}");
    }
}

#[test]
fn a_judge_that_guesses_earns_no_hits_and_is_soon_called_rarely() {
    let (mut traffic, guess): (_, Judge) = (Traffic::new(1), |_, random| Judged(random.is_multiple_of(2)));
    let (early, late) = (traffic.ask(500, guess), traffic.ask(500, guess));
    assert!(early.hits + late.hits <= 20, "{early:?} {late:?}");
    assert!((10..50).contains(&late.judge_calls), "{late:?}");
}

#[test]
fn a_failing_judge_teaches_nothing_even_if_equal_texts_agree_meanwhile() {
    let mut traffic = Traffic::new(1);
    traffic.ask(20, |_, _| Failed);
    assert_eq!(traffic.ask(300, |agrees, _| if agrees { Direct(true) } else { Failed }).hits, 0);
    assert_eq!(traffic.index.calibration.model.checks().count(), 0);
    assert!(traffic.ask(500, RIGHT).hits > 100);
}

#[test]
fn a_restored_calibration_serves_sooner_and_keeps_the_error_rate() {
    let (mut before, mut after) = (Traffic::new(1), Traffic::new(2));
    before.ask(800, RIGHT);
    let saved = before.index.calibration.to_bytes();
    after.index.calibration = Calibration::from_bytes(&saved).unwrap();
    assert_eq!(after.index.calibration.to_bytes(), saved);
    let (warm, cold) = (after.ask(100, RIGHT), Traffic::new(2).ask(100, RIGHT));
    assert!(warm.hits > cold.hits + 25, "{warm:?} {cold:?}");
    assert!(warm.wrong + after.ask(700, RIGHT).wrong <= 16);
}

#[test]
fn a_stricter_rate_does_not_spend_what_a_laxer_one_allowed() {
    let mut calibration = Calibration::default();
    (0..100).for_each(|_| calibration.count_question(0.25));
    assert!(calibration.allows(0.2));
    calibration.count_question(0.01);
    assert!(!calibration.allows(0.001));
}

#[test]
fn large_groups_merge_only_by_a_majority_of_two() {
    let mut questions = Questions::default();
    let mut groups_after = |number, verdicts: &[(u64, bool)]| {
        let verdicts: Vec<_> = verdicts.iter().map(|(other, agrees)| (key(*other), *agrees)).collect();
        questions.add(lesson(number), &verdicts, NOW);
        let all = questions.nearest(&lesson(0).probe, usize::MAX, NOW);
        all.iter().map(|(_, item)| item.group).collect::<BTreeSet<_>>().len()
    };
    assert_eq!([groups_after(0, &[]), groups_after(1, &[])], [1, 2]);
    assert!((2..10).all(|number| groups_after(number, &[(number % 2, true)]) == 2));
    for (number, agrees, groups) in [(10, true, 2), (11, false, 2), (12, true, 2), (13, true, 1)] {
        assert_eq!(groups_after(number, &[(0, true), (1, agrees)]), groups, "question {number}");
    }
}

#[test]
fn a_question_replaces_itself_under_an_earlier_key() {
    let mut questions = Questions::default();
    questions.add(lesson(0), &[], NOW);
    questions.add(Lesson { key: key(1), ..lesson(0) }, &[], NOW);
    let all = questions.nearest(&lesson(0).probe, usize::MAX, NOW);
    assert_eq!(all.iter().map(|(_, item)| item.key).collect::<Vec<_>>(), [key(1)]);
}

#[test]
fn only_two_verdicts_overturn_a_surprising_rejection() {
    let (yes, no) = (Judged(true), Judged(false));
    for (is_likely, comparisons, agrees) in [
        (true, &[yes][..], Some(true)),
        (true, &[no, yes, yes], Some(true)),
        (true, &[no, yes, no], Some(false)),
        (true, &[no, no], Some(false)),
        (true, &[no, Failed], Some(false)),
        (true, &[Direct(false)], Some(false)),
        (true, &[Failed], None),
        (false, &[no], Some(false)),
    ] {
        let mut review =
            Review::new(Candidate { key: key(0), features: [0.0; 5], rival: Some(key(1)), is_likely });
        for comparison in comparisons {
            assert_eq!(review.next_key(), Some(key(0)), "{comparisons:?}");
            review.record(*comparison);
        }
        assert_eq!((review.agrees(), review.next_key()), (agrees, agrees.map(|_| key(1))), "{comparisons:?}");
    }
}
