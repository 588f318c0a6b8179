//! The commands and the snapshot section of learned routes.

use super::compare_with_frozen_bytes::Samples;
use super::guardrail_and_prompt_samples::{NOW, apply, founded, read};
use super::ledger_samples;
use crate::codec::Kind;
use crate::command::Command;
use crate::replicated_state::json_sections::StoredLearning;
use quorate_audit::Note;
use quorate_catalog::internal::ExtraChanges;
use quorate_catalog::{Change, Expected, Outcome};
use quorate_domain::Name;
use serde_json::{Value, json};

const ROUTE: &str = "auto [EU]";

fn changes() -> Vec<Change> {
    let route = json!({
        "name": ROUTE, "strategy": "learned", "targets": [{ "model": "a" }, { "model": "b" }], "quality_min": 0.9,
        "learning": { "judge_route": ROUTE, "pacing_quality_min": 0.8 },
    });
    let prompt = json!({ "words": [1, 8191], "bytes": 9, "word_length": 4_000_000 });
    let example = |client| json!({ "prompt": prompt, "scores": [0, 1_000_000], "client": client, "tool_loop": 3, "margin": -1 });
    let totals = json!({
        "requests": 1, "cheaper_requests": 2, "cost_nano_usd": 3, "saved_nano_usd": -4, "shadow_saved_nano_usd": 5,
        "learning_nano_usd": 6, "samples": 7, "failed_samples": 8, "failures_in_a_row": 0, "last_failure": "f",
    });
    let router = json!({
        "inputs": { "prices": [{ "input": 1, "output": 2 }], "judge_error_rate": 0.1, "examples": 2, "ratings": 1, "samples": 7 },
        "best": 1,
        "predictors": [{ "target": 0, "saving": 1, "lengths": [2], "words": [-3] }],
        "curve": [{ "tolerance": 1, "best_share": 2, "cost": 3, "quality": 4, "quality_low": 5, "quality_high": 6 }],
    });
    let ratings = json!([{ "prompt": prompt, "target": 0, "score": 1, "client": 2 }]);
    let first = founded().revision().next().next();
    let edits = [
        (first, json!({ "publish": { "after": 0, "router": router } })),
        (first, json!("retreat")),
        (first.next(), json!({ "upload": { "is_first": true, "examples": [example(None)] } })),
        (
            first.next(),
            json!({ "report": { "examples": [example(Some(2))], "ratings": ratings, "totals": totals } }),
        ),
        (first.next(), json!({ "roll_back": 1 })),
    ];
    let edit = |(epoch, edit)| Change::EditLearning {
        route: Name::parse_route(ROUTE).unwrap(),
        epoch,
        edit: read(edit),
    };
    [Change::PutRoute { expected: Expected::Any, spec: read(route) }]
        .into_iter()
        .chain(edits.map(edit))
        .collect()
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let mut put = ledger_samples::default();
    put.spec.subject = format!("learning:{ROUTE}").parse().unwrap();
    let budget = Command::Ledger(quorate_ledger::Command::PutBudget(put));
    assert!(budget.level() == 4 && changes().iter().all(|change| change.level() == 4));
    vec![("learned_route", Command::Catalog(apply(changes()))), ("put_learning_budget", budget)]
}

pub(super) fn check(samples: &mut Samples) {
    let (mut catalog, expected) = (founded(), Expected::Any);
    let model = |name| {
        let price = json!({ "input": "1", "output": "1" });
        let spec = json!({
            "name": name, "provider": "p", "upstream_model": name, "price": price, "context_tokens": 9, "output_tokens_max": 9,
        });
        Change::PutModel { expected, spec: read(spec) }
    };
    let provider =
        Change::PutProvider { expected, spec: read(json!({ "name": "p", "base_url": "https://p.example" })) };
    for changes in
        [vec![provider, model("a"), model("b")]].into_iter().chain(changes().into_iter().map(|it| vec![it]))
    {
        let outcome = catalog.apply(NOW, apply(changes));
        assert!(matches!(outcome, Outcome::Applied { .. }), "{outcome:?}");
    }
    samples.check("v4_learning", Kind::State, &StoredLearning::of(catalog.learning()));

    let epoch = catalog.learning()[ROUTE].epoch;
    let extras = detail_edits().map(|edit| {
        read::<ExtraChanges>(json!({ "learning": { "route": ROUTE, "epoch": epoch, "edit": edit } }))
    });
    let commands =
        extras.clone().map(|extra| Command::ExtendedCatalog(apply(Vec::new()), extra, Note::default()));
    assert!(commands.iter().all(|command| command.level() == 5));
    samples.check("v5_learning_edits", Kind::Entry, &commands.to_vec());
    for extra in extras {
        let (outcome, _) = catalog.apply_extended(NOW, apply(Vec::new()), extra);
        assert!(matches!(outcome, Outcome::Applied { .. }), "{outcome:?}");
    }
    samples.check("v5_learning_details", Kind::State, &StoredLearning::of(catalog.learning_details()));
}

fn detail_edits() -> [Value; 4] {
    let measures = "served_output sampled_output sampled_prompt cache_reads cache_writes loop_steps loop_repeats \
        loop_additions returns openings unfamiliar no_saving unsampled without_usage paced estimated_saving predicted billed";
    let all: Value = measures.split(' ').map(|name| (name, json!({ "total": -1, "count": 2 }))).collect();
    let one = json!({ "billed": { "total": 3, "count": 4 } });
    let prompt = json!({ "words": [1, 12_287], "bytes": 9, "word_length": 4_000_000 });
    let example =
        json!({ "prompt": prompt, "scores": [0, 1], "client": null, "tool_loop": null, "margin": null });
    let stage = json!({ "stage": { "upload": 5, "offset": 0, "examples": [example] } });
    let kind = json!({
        "vocabularies": [{ "client": 2, "frequencies": "#\\~", "absence": 3, "limits": [4] }],
        "curve": [{ "tolerance": 1, "best_share": 2, "cost": 3, "quality": 4, "quality_low": 5, "quality_high": 6 }],
    });
    [
        stage.clone(),
        json!({ "cover": { "coverage": [kind], "upload": 5, "restarts_comparison": true } }),
        json!({ "observe": { "route": all, "targets": { "1": one }, "routed": one, "control": { "19": one } } }),
        stage,
    ]
}
