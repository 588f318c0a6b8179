//! Tests of how a task is found, and of which tasks a router trusts.

use super::choose::judge_task;
use super::cost::CostModel;
use super::features::by_range;
use super::task::Task;
use super::templates::Templates;
use super::{Training, features, predicted_loss};
use crate::SeededRng;
use quorate_catalog::internal::{Coverage, Observations};
use quorate_catalog::learning::{Example, Fixed, ListPrice, PromptFeatures, RouteLearning, Router};
use quorate_catalog::{Fraction, Prices};
use std::borrow::Cow;
use std::sync::Arc;

const RULES: &str =
    "Be brief and polite, and never invent any source.\nRules:\nUse the terms of the course in every reply. ";
const QUESTION: &str =
    "Which of these gases makes up most of the air that we breathe, by volume?\nA. Argon\nAnswer:";

/// A node's counts, and its number of requests.
#[derive(Default)]
struct Node(Templates, u64);

impl Node {
    /// Reads a request whose questions are given in their order.
    fn read(&mut self, system: &str, questions: &[&str]) -> Task {
        self.1 += 1;
        let texts =
            questions.iter().rev().zip(0..).map(|(text, n_later)| (Cow::from(*text), text.len(), n_later));
        Task::read((&self.0, 7), (Some(self.1), true), vec![(system.into(), system.len())], texts).unwrap()
    }
}

fn words(rng: &mut SeededRng, first_letter: u8, count: usize) -> String {
    let word = |_| {
        String::from_iter(
            [first_letter, b'a' + rng.below(6) as u8, b'a' + rng.below(6) as u8].map(char::from),
        )
    };
    (0..count).map(word).collect::<Vec<_>>().join(" ")
}

fn question_of(task: &Task) -> &[u16] {
    by_range(&task.prompt)[0]
}

#[test]
fn a_question_is_read_alike_wherever_it_stands() {
    let bare = features(QUESTION, QUESTION.len());
    type Request = (String, Vec<String>);
    let places: [fn(&str) -> Request; 5] = [
        |it| (RULES.repeat(20), vec![it.into()]),
        |it| (String::new(), vec![format!("{0}\n{it}\n{0}", RULES.repeat(20))]),
        |it| (format!("{RULES}\n{it}"), vec!["Please give your answer now.".into()]),
        |it| (String::new(), vec![it.into(), "Yes, go ahead.".into(), "continue".into()]),
        |it| (RULES.into(), vec![RULES.into(), format!("{RULES}\n{it}"), "Do it".into()]),
    ];
    for (number, place) in places.into_iter().enumerate() {
        let (mut node, mut rng) = (Node::default(), SeededRng::of_request(0));
        let mut read = |question: &str| {
            let (system, questions) = place(question);
            node.read(&system, &questions.iter().map(String::as_str).collect::<Vec<_>>())
        };
        for _ in 0..8 {
            read(&format!("{}?\nAnswer:", words(&mut rng, b'x', 20)));
            read(&format!("{}?", words(&mut rng, b'x', 3)));
        }
        let task = read(QUESTION);
        assert_eq!(question_of(&task), bare.words, "place {number}");
        assert!(task.prompt.bytes.abs_diff(bare.bytes) <= 1, "place {number}");
    }
}

#[test]
fn a_template_is_found_among_much_other_text_and_a_popular_question_stays_a_question() {
    let (mut node, mut rng) = (Node::default(), SeededRng::of_request(0));
    for number in 0..20_000 {
        let lines: Vec<_> = (0..10).map(|_| words(&mut rng, b'x', 12)).collect();
        let question = if number % 200 == 0 { QUESTION.to_owned() } else { lines.join("\n") };
        node.read(
            "",
            &[&if number % 20 == 0 && number > 10_000 { format!("{RULES}\n{question}") } else { question }],
        );
    }
    for text in [format!("{RULES}\n{QUESTION}"), QUESTION.to_owned()] {
        assert_eq!(question_of(&node.read("", &[&text])), features(QUESTION, 0).words);
    }
}

#[test]
fn the_hashes_of_instructions_are_a_stored_format() {
    let mut node = Node::default();
    let tasks = [(); 5].map(|()| node.read("Prove it.", &["a"]));
    assert_eq!(
        [&tasks[0], &tasks[4]].map(|it| &it.prompt.words[1..]),
        [&[11_117, 11_255, 11_601][..], &[9_649, 11_117, 11_255, 11_601]]
    );
}

/// A route whose cheap target is wrong on the given percentage of each kind of traffic.
#[derive(Default)]
struct Route {
    state: RouteLearning,
    fitted: Option<(Router, Coverage)>,
    seed: u64,
}

impl Route {
    fn prompt(&mut self, kind: u8) -> PromptFeatures {
        self.seed += 1;
        let text = words(&mut SeededRng::of_request(self.seed << 8), kind, 12);
        features(&text, text.len())
    }

    fn learn(&mut self, count: usize, (kind, wrong_percent): (u8, u8), clients: &[Option<u64>]) -> &mut Self {
        for client in clients.iter().cycle().take(count) {
            let (prompt, is_wrong) =
                (self.prompt(kind), SeededRng::of_request(self.seed).sample_percent(wrong_percent));
            let scores = [f64::from(!is_wrong), 1.0].map(Fixed::new).into();
            self.state.examples.push(Arc::new(Example {
                prompt,
                scores,
                client: *client,
                tool_loop: None,
                margin: None,
            }));
        }
        self
    }

    fn fit(&mut self) {
        let prices: [Prices; 2] =
            serde_json::from_str(r#"[{"input": "1", "output": "1"}, {"input": "9", "output": "9"}]"#)
                .unwrap();
        let training =
            Training::new(&self.state, prices.iter().map(ListPrice::of).collect(), Fraction::percent(0));
        let costs = CostModel { prices: &prices.each_ref(), best: 1, observed: &Observations::default() };
        self.fitted = Some(training.unwrap().fit_with_coverage(&costs, self.fitted.as_ref().map(|it| &it.1)));
    }

    /// Returns how many of 100 prompts are familiar, and how many go to the cheap target.
    fn trusted(&mut self, kind: u8, client: u64) -> [usize; 2] {
        let tasks = [(); 100].map(|()| Task { prompt: self.prompt(kind), ..Task::default() });
        let (router, coverage) = self.fitted.as_ref().unwrap();
        let verdicts: Vec<_> =
            tasks.iter().filter_map(|it| judge_task(router, Some(coverage), it, client)).collect();
        [verdicts.len(), verdicts.iter().filter(|it| it.good_enough(0.95).has(0)).count()]
    }
}

#[test]
fn new_traffic_is_trusted_only_as_far_as_its_own_samples_go() {
    let (mut route, many) = (Route::default(), [1, 2, 3, 4].map(Some));
    route.learn(3_000, (b'x', 1), &[None]).fit();
    assert!(route.trusted(b'x', 9)[1] >= 95 && route.trusted(b'y', 9) == [0, 0]);
    route.learn(150, (b'y', 20), &many).fit();
    assert_eq!(route.trusted(b'y', 9), [0, 0]);
    // Together with the old examples, all of the new traffic could go to the cheap target and seem to keep the floor.
    route.learn(150, (b'y', 20), &many).fit();
    assert!(matches!(route.trusted(b'y', 9), [90..=100, 0..25]) && route.trusted(b'x', 9)[1] >= 95);
}

#[test]
fn a_follow_up_that_is_more_than_a_remark_must_be_familiar_itself() {
    let (mut node, mut route, mut rng) = (Node::default(), Route::default(), SeededRng::of_request(0));
    route.learn(600, (b'x', 1), &[None]).fit();
    let ((router, coverage), recurring) = (route.fitted.unwrap(), words(&mut rng, b'y', 40));
    let mut n_familiar = |follow_up: &dyn Fn(&mut SeededRng) -> String| {
        let tasks = [(); 20].map(|()| node.read("", &[&words(&mut rng, b'x', 12), &follow_up(&mut rng)]));
        tasks.iter().filter(|it| judge_task(&router, Some(&coverage), it, 1).is_some()).count()
    };
    assert!(n_familiar(&|_| "Yes, go ahead.".to_owned()) >= 18);
    assert_eq!([n_familiar(&|rng| words(rng, b'y', 12)), n_familiar(&|_| recurring.clone())], [0, 0]);
}

#[test]
fn one_client_makes_its_prompts_familiar_only_for_itself() {
    for is_there_from_the_start in [false, true] {
        let mut route = Route::default();
        route.learn(600, (b'x', 1), &[1, 2, 3].map(Some));
        if !is_there_from_the_start {
            route.fit();
        }
        for _ in 0..3 {
            route.learn(900, (b'y', 0), &[Some(1)]).fit();
            assert!(route.trusted(b'y', 1)[1] >= 90 && route.trusted(b'x', 9)[1] >= 90);
            assert_eq!([2, 9].map(|client| route.trusted(b'y', client)), [[0, 0]; 2]);
        }
        if !is_there_from_the_start {
            // Another client's samples of such prompts are not drowned by the first one's.
            route.learn(100, (b'y', 50), &[Some(2)]).fit();
            assert!(matches!(route.trusted(b'y', 2), [85..=100, 0..35]), "{:?}", route.trusted(b'y', 2));
        }
    }
}

#[test]
fn instructions_count_only_if_they_tell_hard_tasks_from_easy_ones() {
    let (mut node, mut route, mut rng) = (Node::default(), Route::default(), SeededRng::of_request(0));
    let mut read =
        |task: &str| node.read(&format!("{}\n{task}", RULES.repeat(9)), &[&words(&mut rng, b'x', 20)]);
    for at in 0..400 {
        let (prompt, scores) = (
            read(
                &[["Prove it.", "Greet them."][at % 2], ["\nIt is Friday.", "\nIt is Sunday."][at / 360]]
                    .concat(),
            )
            .prompt,
            [(at % 2) as f64, 1.0],
        );
        let example = Example {
            prompt,
            scores: scores.map(Fixed::new).into(),
            client: Some(1),
            tool_loop: None,
            margin: None,
        };
        route.state.examples.push(Arc::new(example));
    }
    route.fit();
    let ((router, coverage), easy) = (route.fitted.unwrap(), read("Greet them.\nIt is Sunday."));
    let choices = [
        read("Prove it."),
        easy.clone(),
        read("Greet them.\nIt is Monday."),
        read(&words(&mut SeededRng::of_request(1), b'y', 30)),
    ];
    assert_eq!(
        choices.map(|it| Some(judge_task(&router, Some(&coverage), &it, 1)?.choice(0.95))),
        [Some(1), Some(0), Some(0), None]
    );
    let shared = by_range(&read("It is Sunday.").prompt)[1].to_vec();
    let without = PromptFeatures {
        words: easy.prompt.words.iter().copied().filter(|it| !shared.contains(it)).collect(),
        ..easy.prompt
    };
    assert!(!shared.is_empty());
    assert_eq!(
        predicted_loss(&router.predictors[0], &without),
        predicted_loss(&router.predictors[0], &easy.prompt)
    );
}
