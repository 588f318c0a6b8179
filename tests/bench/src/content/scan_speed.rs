//! How fast the built-in guardrails screen a request on one core, with its JSON.

use crate::clock;
use crate::statistics::median;
use anyhow::{Result, anyhow};
use bytes::Bytes;
use quorate_catalog::GuardrailSpec;
use quorate_dialect::content::rewrite_request;
use quorate_guardrails::{Detector, Placeholders, Rule, Screen, pii_entities};
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

const RUNS: usize = 31;
const FOLDERS: [&str; 2] = ["docs", "crates/catalog/src"];

pub(super) fn measure() -> Result<String> {
    let words: Vec<_> = (0..1_000_u32).map(code_name).collect();
    let guardrails = [
        ("`pii`", json!({ "kind": "pii" })),
        (
            "`pii`, with every national id",
            json!({ "kind": "pii", "entities": pii_entities().collect::<Value>() }),
        ),
        ("`secrets`", json!({ "kind": "secrets" })),
        ("`words`, 1,000 of them", json!({ "kind": "words", "words": words })),
        (
            "`patterns`, 3 of them",
            json!({ "kind": "patterns", "patterns": [r"EMP-\d{6}", r"\b\d{3}-\d{2}-\d{4}\b", "(?i)confidential"] }),
        ),
    ];
    let bodies = FOLDERS.map(request_of).into_iter().collect::<Result<Vec<_>>>()?;
    let mut table = "| guardrail | MB/s on this manual | MB/s on Rust source |\n|---|---|---|\n".to_owned();
    for (name, fields) in guardrails {
        let rule = rule(fields)?;
        let [prose, code] =
            [&bodies[0], &bodies[1]].map(|body| median((0..RUNS).map(|_| speed(&rule, body))));
        writeln!(table, "| {name} | {prose:.0} | {code:.0} |")?;
    }
    Ok(table)
}

/// Returns a pronounceable word. They start with all consonants, so that no prefilter can skip the text.
fn code_name(number: u32) -> String {
    let syllable =
        |it: u32| [b"bcdfghjklmnprstvwz"[it as usize % 18], b"aeiou"[it as usize / 18 % 5]].map(char::from);
    [number, number / 90 + number * 7, number * 13].into_iter().flat_map(syllable).collect()
}

fn rule(mut fields: Value) -> Result<Rule> {
    (fields["name"], fields["action"]) = (json!("measured"), json!("mask"));
    let spec: GuardrailSpec = serde_json::from_value(fields)?;
    let detector = Arc::new(Detector::new(&spec).map_err(|problem| anyhow!(problem))?);
    Ok(Rule { name: spec.name, action: spec.action, detector })
}

/// Returns a conversation with one message for each text file in a folder of this repository.
fn request_of(folder: &str) -> Result<Bytes> {
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(folder).read_dir()?;
    let paths = files.flatten().map(|file| file.path());
    let texts = paths.filter(|path| path.extension().is_some_and(|it| it == "md" || it == "rs"));
    let message = |path| Ok(json!({ "role": "user", "content": std::fs::read_to_string(path)? }));
    Ok(json!({ "model": "bench", "messages": texts.map(message).collect::<Result<Vec<_>>>()? })
        .to_string()
        .into())
}

fn speed(rule: &Rule, body: &Bytes) -> f64 {
    let (mut screen, started) = (Screen::new(vec![rule.clone()], Placeholders::default()), clock::now());
    std::hint::black_box(rewrite_request(body, &mut screen));
    body.len() as f64 / 1e6 / (clock::now() - started).as_secs_f64()
}
