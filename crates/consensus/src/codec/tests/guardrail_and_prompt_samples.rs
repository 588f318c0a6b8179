//! The commands of guardrails, prompts and cache purges, and their tables as snapshots store them.

use super::compare_with_frozen_bytes::Samples;
use crate::codec::Kind;
use crate::command::Command;
use quorate_catalog::{
    Actor, ApiKeyText, Apply, Catalog, Change, Expected, Founding, ObjectId, Outcome, PromptEdit, Rejection,
};
use quorate_domain::{ClusterId, KeyId, LogTime, Name, NodeId, Secret};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(super) const NOW: LogTime = LogTime::from_millis(1_800_000_000_000);

pub(super) fn read<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

pub(super) fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

pub(super) fn apply(changes: Vec<Change>) -> quorate_catalog::Command {
    quorate_catalog::Command::Apply(Apply { actor: Actor::Node(NodeId::new(1)), reason: None, changes })
}

fn writes() -> Vec<Change> {
    let expected = Expected::Any;
    let guardrail =
        json!({ "name": "names", "kind": "words", "action": "mask", "words": ["falcon"], "label": "NAME" });
    let draft = |text| {
        let messages = json!([{ "role": "system", "content": text }]);
        read(
            json!({ "name": "help", "messages": messages, "defaults": { "who": "all" }, "labels": ["production"] }),
        )
    };
    let edits = [
        PromptEdit::Write(draft("Help {{who}}.")),
        PromptEdit::Write(draft("Greet {{who}}.")),
        PromptEdit::Write(draft("Thank {{who}}.")),
        PromptEdit::Label(name("trial"), [(2, 90), (3, 10)].into()),
        PromptEdit::Label(name("old"), [(1, 1)].into()),
        PromptEdit::RollBack(name("production")),
        PromptEdit::DeleteLabel(name("old")),
        PromptEdit::DeleteVersion(1),
    ];
    let others = [
        Change::PutGuardrail { expected, spec: read(guardrail) },
        Change::PutOrganisation { expected, spec: read(json!({ "name": "acme", "guardrails": ["names"] })) },
        Change::PutTeam { expected, spec: read(json!({ "name": "search", "guardrails": ["names"] })) },
        Change::PurgeCache { target: None },
        Change::PurgeCache { target: Some(ObjectId::Team(name("search"))) },
    ];
    edits
        .map(|edit| Change::EditPrompt { expected, name: name("help"), edit })
        .into_iter()
        .chain(others)
        .collect()
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let expected = Expected::Any;
    let semantic = json!({ "embedding_route": "embed", "max_error_rate": 0.01, "judge_route": "judge" });
    let cache = json!({ "ttl_ms": 60_000, "scope": "team", "semantic": semantic });
    let route =
        json!({ "name": "chat", "targets": [{ "model": "m" }], "guardrails": ["names"], "cache": cache });
    let others = vec![
        Change::PutRoute { expected, spec: read(route) },
        Change::DeleteGuardrail { expected, name: name("names") },
        Change::DeletePrompt { expected, name: name("help") },
    ];
    vec![
        ("content_writes", Command::Catalog(apply(writes()))),
        ("content_others", Command::Catalog(apply(others))),
    ]
}

pub(super) fn founded() -> Catalog {
    let (mut catalog, founder) = (Catalog::default(), ApiKeyText::mint(KeyId::new(1), &[1; 32]));
    let founding = Founding::new(ClusterId::new(1), Secret::new([2; 32]), &founder);
    catalog.apply(NOW, quorate_catalog::Command::Found(founding));
    catalog
}

pub(super) fn check(samples: &mut Samples) {
    let mut catalog = founded();
    assert!(matches!(catalog.apply(NOW, apply(writes())), Outcome::Applied { .. }));
    samples.check("v1_content", Kind::State, catalog.content_tables());
    let rejections = [ObjectId::Guardrail(name("names")), ObjectId::Prompt(name("help"))]
        .map(|object| Rejection::Invalid { object, problem: "a problem".to_owned() });
    samples.check("v1_content_rejections", Kind::State, &rejections.to_vec());
    let windowed = json!({ "name": "g", "kind": "webhook", "action": "mask", "provider": "p", "stream_window_chars": 400 });
    let change = Change::PutGuardrail { expected: Expected::Any, spec: read(windowed) };
    assert_eq!(change.level(), 4);
    samples.check("v4_stream_windows", Kind::State, &change);
}
