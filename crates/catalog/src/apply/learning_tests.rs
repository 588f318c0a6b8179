//! Random sequences of changes to a learned route, against a small model.

use crate::learning::{Example, LearningEdit, PromptFeatures, SampleReport};
use crate::test_fixtures::{apply, founded, name, put_model, put_provider, route};
use crate::{Change, Expected, RouteSpec, Strategy};
use proptest::prelude::{any, proptest};
use quorate_domain::Revision;
use std::sync::Arc;

fn report(epoch: Revision) -> Change {
    let prompt = PromptFeatures::default();
    let example = Example { prompt, scores: Vec::new(), client: Some(1), tool_loop: None, margin: None };
    let edit =
        LearningEdit::Report(SampleReport { examples: vec![Arc::new(example)], ..SampleReport::default() });
    Change::EditLearning { route: name("r"), epoch, edit }
}

proptest! {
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
