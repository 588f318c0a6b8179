//! Random sequences of changes to a learned route, against a small model.

use crate::internal::{DetailChange, DetailEdit, Measure, Observations};
use crate::learning::{Example, FitInputs, LearningEdit, PromptFeatures, Router, SampleReport};
use crate::test_fixtures::{apply, founded, name, put_model, put_provider, route};
use crate::{Actor, Apply, Change, Command, Expected, Fraction, Outcome, RouteSpec, Strategy};
use proptest::prelude::{any, proptest};
use quorate_domain::{KeyId, LogTime, Revision};
use std::sync::Arc;

fn report(epoch: Revision) -> Change {
    let prompt = PromptFeatures::default();
    let example = Example { prompt, scores: Vec::new(), client: Some(1), tool_loop: None, margin: None };
    let edit =
        LearningEdit::Report(SampleReport { examples: vec![Arc::new(example)], ..SampleReport::default() });
    Change::EditLearning { route: name("r"), epoch, edit }
}

fn publish(epoch: Revision) -> Change {
    let inputs = FitInputs {
        prices: Vec::new(),
        judge_error_rate: Fraction::percent(0),
        examples: 0,
        ratings: 0,
        samples: 0,
    };
    let router = Box::new(Router { inputs, best: 0, predictors: Vec::new(), curve: Vec::new() });
    Change::EditLearning { route: name("r"), epoch, edit: LearningEdit::Publish { after: None, router } }
}

proptest! {
    /// Two operators upload files of three parts, and give up or start again at any point.
    #[test]
    fn a_file_takes_effect_whole_and_with_its_router(steps in proptest::collection::vec((0..2_usize, 0..12), 0..80)) {
        let (mut catalog, expected) = (founded(), Expected::Any);
        let spec = RouteSpec { strategy: Strategy::Learned, ..route("r", &["a", "b"]) };
        let objects = [put_provider("p", None), put_model("a", "p"), put_model("b", "p"), Change::PutRoute { expected, spec }];
        apply(&mut catalog, objects).unwrap();
        // Each operator's upload, its epoch and its number of parts.
        let (mut uploads, mut in_use, mut n_published, mut n_observed) = ([None; 2], None, 0, [0; 2]);
        for ((operator, step), number) in steps.into_iter().zip(0..) {
            let current = catalog.learning()["r"].epoch;
            let (upload, epoch, offset) = uploads[operator].take().filter(|_| step > 2).unwrap_or((number, current, 0));
            let prompt = PromptFeatures { bytes: upload as u32, ..PromptFeatures::default() };
            let example = Example { prompt, scores: Vec::new(), client: None, tool_loop: None, margin: None };
            let mut observed = Observations::default();
            observed.route.add(Measure::Openings, 1, 1);
            let (changes, edit) = match (step, offset) {
                (0, _) => {
                    (in_use, n_observed) = (None, [0, n_observed[1] + 1]);
                    (vec![Change::EditLearning { route: name("r"), epoch, edit: LearningEdit::Retreat }], DetailEdit::Observe(observed.into()))
                }
                (1, _) => {
                    n_observed = n_observed.map(|count| count + 1);
                    (Vec::new(), DetailEdit::Observe(observed.into()))
                }
                (_, ..3) => (Vec::new(), DetailEdit::Stage { upload, offset, examples: vec![Arc::new(example)] }),
                _ => {
                    let edit = DetailEdit::Cover { coverage: Arc::default(), upload: Some(upload), restarts_comparison: true };
                    (vec![publish(epoch)], edit)
                }
            };
            let (before, extra) = (catalog.clone(), DetailChange { route: name("r"), epoch, edit }.alone());
            let command = Command::Apply(Apply { actor: Actor::Key(KeyId::new(1)), reason: None, changes });
            match catalog.apply_extended(LogTime::default(), command, extra).0 {
                Outcome::Rejected(_) => assert!(offset > 0 && catalog == before),
                Outcome::Applied { .. } if offset == 3 => (in_use, n_published) = (Some(upload as u32), n_published + 1),
                Outcome::Applied { .. } => uploads[operator] = (step > 1).then_some((upload, epoch, offset + 1)),
            }
            let (state, details) = (&catalog.learning()["r"], &catalog.learning_details()["r"]);
            let stored: Vec<_> = state.examples.iter().map(|example| example.prompt.bytes).collect();
            assert_eq!((stored, state.latest_number()), (Vec::from_iter(in_use).repeat(3), n_published));
            assert!(details.coverage.keys().eq(state.versions.iter().map(|version| &version.number)));
            assert_eq!([&details.recent, &details.total].map(|it| it.route.get(Measure::Openings).count), n_observed);
        }
        apply(&mut catalog, [Change::DeleteRoute { expected, name: name("r") }]).unwrap();
        assert!(catalog.learning_details().is_empty());
    }

    #[test]
    fn examples_outlive_every_change_but_those_of_their_targets(
        steps in proptest::collection::vec((0..9, any::<bool>()), 0..60),
    ) {
        let (mut catalog, expected) = (founded(), Expected::Any);
        let providers = ["p", "q"].map(|it| put_provider(it, None));
        apply(&mut catalog, providers.into_iter().chain(["a", "b", "c"].map(|it| put_model(it, "p")))).unwrap();
        // The second target and the provider of the first, as configured and as the examples knew them.
        let (mut second, mut provider, mut learned_for) = (None, "p", None);
        let (mut count, mut slow_sample) = (0, (Revision::default(), false));
        for (step, flag) in steps {
            let epoch = catalog.learning().get("r").map(|state| state.epoch).unwrap_or_default();
            let (put, mut is_reset) = (|spec| vec![Change::PutRoute { expected, spec }], false);
            let changes = match step {
                0 | 1 => {
                    let mut targets = ["a", *second.insert(if step == 0 { "b" } else { "c" })];
                    targets.rotate_left(flag.into());
                    put(RouteSpec { strategy: Strategy::Learned, ..route("r", &targets) })
                }
                2 => {
                    second = None;
                    put(route("r", &["a"]))
                }
                3 => {
                    provider = if flag { "p" } else { "q" };
                    vec![put_model("a", provider)]
                }
                4 if flag => {
                    (second, learned_for, is_reset) = (None, None, true);
                    vec![Change::DeleteRoute { expected, name: name("r") }]
                }
                4 => {
                    is_reset = true;
                    vec![Change::EditLearning { route: name("r"), epoch, edit: LearningEdit::Retreat }]
                }
                5 => vec![report(epoch), put_model("a", "missing")],
                _ => {
                    if flag {
                        slow_sample = (epoch, learned_for.is_some());
                    }
                    count += usize::from(slow_sample.1);
                    vec![report(slow_sample.0)]
                }
            };
            let _may_be_rejected = apply(&mut catalog, changes);
            if let Some(second) = second {
                is_reset |= learned_for.replace((second, provider)) != Some((second, provider));
            }
            if is_reset {
                (count, slow_sample.1) = (0, false);
            }
            assert_eq!(catalog.learning().get("r").map(|state| state.examples.len()), learned_for.map(|_| count));
        }
    }
}
