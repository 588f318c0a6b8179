//! Tests of learned routing, on seeded traffic whose true quality is known.

use super::*;
use crate::SeededRng;
use quorate_catalog::Fraction;
use quorate_catalog::learning::{Example, Fixed, ListPrice, PromptFeatures, Rating, RouteLearning, Router};
use quorate_domain::Tokens;
use std::sync::Arc;

const NO_ERRORS: Fraction = Fraction::percent(0);
/// Each topic, with the percentage that the cheap, the middle and the dear target get right.
const TOPICS: [(&str, [u8; 3]); 4] =
    [("greet", [90, 90, 90]), ("spell", [85, 90, 90]), ("solve", [40, 88, 90]), ("prove", [10, 40, 90])];

fn prompt(text: &str) -> PromptFeatures {
    features(text, text.len())
}

fn example(rng: &mut SeededRng, (topic, right): (&str, [u8; 3]), error_percent: u8) -> Example {
    let score = |right| Fixed::new(f64::from(rng.sample_percent(right) != rng.sample_percent(error_percent)));
    Example {
        prompt: prompt(topic),
        scores: right.map(score).into(),
        client: Some(rng.below(5)),
        tool_loop: None,
        margin: None,
    }
}

fn traffic(seed: u64, count: usize, error_percent: u8) -> RouteLearning {
    let mut rng = SeededRng::of_request(seed);
    let examples = (0..count).map(|at| Arc::new(example(&mut rng, TOPICS[at % 4], error_percent))).collect();
    RouteLearning { examples, ..RouteLearning::default() }
}

fn fit(state: &RouteLearning, prices: [u64; 3], errors: Fraction) -> Result<Router, NoFit> {
    Training::new(state, prices.map(|input| ListPrice { input, output: input }).into(), errors)
        .map(Training::fit)
}

fn choices(router: &Router, floor: f64) -> [usize; 4] {
    TOPICS.map(|(topic, _)| choose(router, &prompt(topic), floor))
}

#[test]
fn features_are_a_stored_format() {
    assert_eq!(prompt("Prove 17, naïve 法国!").words, [688, 1083, 4061, 4284, 6789, 7433, 8167]);
    assert_eq!(prompt("a B 12"), prompt("97 b A"));
    let (start, end) = ("é word ".repeat(60), "法 ".repeat(100));
    assert_eq!(features(&format!("{start}middle{end}"), 9), features(&format!("{start}{end}"), 9));
}

#[test]
fn each_prompt_gets_the_cheapest_of_three_targets_that_the_floor_allows() {
    let router = fit(&traffic(1, 8_000, 0), [1, 30, 100], NO_ERRORS).unwrap();
    assert_eq!([1.0, 0.92, 0.5].map(|floor| choices(&router, floor)), [[2; 4], [0, 0, 1, 2], [0; 4]]);
}

#[test]
fn every_floor_holds_with_repeated_prompts_and_a_judge_that_errs() {
    for seed in 0..10 {
        let router =
            fit(&traffic(seed, 200 + 300 * seed as usize, 10), [1, 30, 100], Fraction::percent(10)).unwrap();
        for floor in (60..100).map(|percent| f64::from(percent) / 100.0) {
            let right = TOPICS.iter().zip(choices(&router, floor)).map(|(topic, to)| f64::from(topic.1[to]));
            assert!(right.sum::<f64>() / 360.0 >= floor, "seed {seed}, floor {floor}");
        }
        assert_ne!(choices(&router, 0.7), [2; 4]);
    }
}

#[test]
fn a_cheaper_target_that_is_clearly_better_becomes_the_best() {
    assert_eq!(choices(&fit(&traffic(1, 400, 0), [100, 30, 0], NO_ERRORS).unwrap(), 0.5), [2; 4]);
}

#[test]
fn weak_evidence_gives_no_router() {
    let problem = |state: &RouteLearning, prices| fit(state, prices, NO_ERRORS).unwrap_err();
    let mut state = traffic(1, 199, 0);
    assert_eq!([[1, 2, 3], [0; 3]].map(|it| problem(&state, it)), [NoFit::TooFew(199), NoFit::EqualPrices]);
    let scored = |right| Arc::new(example(&mut SeededRng::of_request(0), ("a", [right; 3]), 0));
    state.examples = vec![scored(0); 300];
    assert_eq!(problem(&state, [1, 2, 3]), NoFit::NoVariation);
    state.examples.push(scored(100));
    assert_eq!(problem(&state, [1, 2, 3]), NoFit::ScoresTooLow);
}

#[test]
fn ratings_count_only_from_three_clients_or_from_a_routes_only_client() {
    let loss = |counts: &[usize], is_shared: bool| {
        let mut state = traffic(1, 400, 0);
        state.examples.iter_mut().filter(|_| !is_shared).for_each(|it| Arc::make_mut(it).client = Some(0));
        for (client, at) in
            (0..).zip(counts).flat_map(|(client, count)| (0..*count).map(move |at| (client, at % 2)))
        {
            let (prompt, score) = (prompt(TOPICS[at].0), Fixed::new(at as f64));
            state.ratings.push(Arc::new(Rating { prompt, target: 0, score, client }));
        }
        predicted_loss(&fit(&state, [1, 100, 100], NO_ERRORS).unwrap().predictors[0], &prompt("greet"))
    };
    let unrated = loss(&[], true);
    assert_eq!([loss(&[200], true), loss(&[200, 200], true), loss(&[0, 200], false)], [unrated; 3]);
    assert_eq!(loss(&[200, 20, 20], true), loss(&[20; 3], true));
    assert!(loss(&[20; 3], true) > unrated + 0.1 && loss(&[60], false) > unrated + 0.1);
}

#[test]
fn drift_is_noticed_soon_after_the_cheap_target_gets_worse_and_not_before() {
    for seed in 0..20 {
        let (mut rng, mut examples) = (SeededRng::of_request(seed), Vec::new());
        let alarm = (0..4_000).find(|at| {
            let mut sample = example(&mut rng, ("a", [if *at < 3_000 { 85 } else { 42 }, 0, 90]), 10);
            sample.margin =
                Some(margin(&sample, at % 2 * 2, 2, Fraction::percent(95), Fraction::percent(10)));
            examples.push(Arc::new(sample));
            at % 10 == 0 && has_drifted(&examples)
        });
        assert!(matches!(alarm, Some(3_000..3_400)), "seed {seed}: {alarm:?}");
    }
}

#[test]
fn equally_bad_replies_and_one_bad_tool_loop_are_no_drift() {
    let drifts = |right, tool_loop| {
        let sample = example(&mut SeededRng::of_request(0), ("a", right), 0);
        let margin = Some(margin(&sample, 0, 2, Fraction::percent(95), Fraction::percent(10)));
        let sample = Arc::new(Example { margin, tool_loop, ..sample });
        has_drifted(&vec![sample; 5_000])
    };
    assert_eq!(
        [drifts([0; 3], None), drifts([0, 0, 100], Some(1)), drifts([0, 0, 100], None)],
        [false, false, true]
    );
}

#[test]
fn the_steps_of_a_tool_loop_count_as_one_piece_of_evidence() {
    let best_share = |is_loop: bool| {
        let step = |task: u8| {
            let (name, right) = ([b'a' + task / 6, b'a' + task % 6], [task % 2 * 100, 0, 100]);
            let step = example(&mut SeededRng::of_request(0), (str::from_utf8(&name).unwrap(), right), 0);
            Arc::new(Example { tool_loop: is_loop.then_some(task.into()), ..step })
        };
        let state =
            RouteLearning { examples: (0..36).cycle().take(720).map(step).collect(), ..Default::default() };
        fit(&state, [1, 99, 100], NO_ERRORS).unwrap().point_for(0.95).unwrap().best_share.get()
    };
    assert!(best_share(true) > 0.85 && best_share(false) < 0.6);
}

#[test]
fn a_small_shortfall_is_drift_only_if_a_targets_score_has_fallen_too() {
    let drifts = |cheap_right, mean_margin: f64| {
        let mut rng = SeededRng::of_request(0);
        let sample = |at: usize| {
            let (right, mean) = if at < 1_000 { (85, 0.02) } else { (cheap_right, mean_margin) };
            let margin = Some(Fixed::new(mean + [0.5, -0.5][at % 2]));
            Arc::new(Example { margin, ..example(&mut rng, ("a", [right, 0, 90]), 10) })
        };
        has_drifted(&(0..1_200).map(sample).collect::<Vec<_>>())
    };
    assert_eq!([drifts(50, -0.1), drifts(85, -0.1), drifts(50, 0.02)], [true, false, false]);
}

#[test]
fn a_long_cached_prompt_is_not_worth_moving() {
    let prices = |text| serde_json::from_str(text).unwrap();
    let dear = prices(r#"{"input": "5", "cached_input": "0.5", "output": "25"}"#);
    let cheap = prices(r#"{"input": "1", "output": "5"}"#);
    assert_eq!([19_000, 21_000].map(|it| moving_pays(&dear, &cheap, Tokens::new(it))), [true, false]);
}

#[test]
fn a_file_is_read_as_people_save_it_and_a_malformed_line_is_named() {
    let parse = |text: &str| parse_examples(text, &["a", "b"]);
    let clean = r#"{"prompt": "p", "scores": {"a": 0, "b": 1}}"#;
    for scores in [r#"{"b": true, "a": false, "c": 7}"#, r#"{"a": "0", "b": 10}"#, r#"{"a": 0.0, "b": 100}"#]
    {
        let text = format!("\u{feff}{{\"id\": 1, \"prompt\": \"p\", \"scores\": {scores}}}\r\n\r\n");
        assert_eq!(parse(&text).unwrap(), parse(clean).unwrap());
    }
    for (from, to) in
        [("}}", "}"), ("\"p\"", "7"), ("\"b\"", "\"B\""), ("1", "-1"), ("1", "null"), ("1", "\"NaN\"")]
    {
        assert!(
            parse(&format!("{clean}\n\n{}", clean.replace(from, to))).unwrap_err().starts_with("line 3: ")
        );
    }
    assert!(parse(&format!("{clean}\n").repeat(10_001)).unwrap_err().starts_with("line 10001: "));
}
