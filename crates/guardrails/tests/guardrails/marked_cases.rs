//! Checks texts in which what must be masked is marked as `«LABEL value»`.

use crate::{filtered, screen};
use proptest::prelude::*;
use quorate_dialect::content::Filter;
use quorate_guardrails::{Progress, Rule};

/// Returns the text of a case, and what it must become.
pub(crate) fn unmarked(case: &str) -> (String, String) {
    let (mut text, mut masked) = (String::new(), String::new());
    for (index, part) in case.split(['«', '»']).enumerate() {
        let (label, own) = if index % 2 == 1 { part.split_once(' ').unwrap() } else { ("", part) };
        text.push_str(own);
        masked.push_str(&if label.is_empty() { own.to_owned() } else { format!("[{label}]") });
    }
    (text, masked)
}

/// Screens a text in chunks of about this size.
pub(crate) fn streamed(rules: &[Rule], mut text: &str, size: usize) -> String {
    let (mut screen, mut progress, mut out) = (screen(rules), Progress::default(), String::new());
    while !text.is_empty() {
        let chunk;
        (chunk, text) = text.split_at(text.ceil_char_boundary(size));
        screen.push(&mut progress, chunk, false, &mut out);
    }
    screen.push(&mut progress, "", true, &mut out);
    out
}

/// Checks each case as a whole and as a stream, and that a second pass changes nothing.
pub(crate) fn check(rules: &[Rule], cases: &[impl AsRef<str>]) {
    let whole = |text: &str| filtered(&mut screen(rules), text);
    let mistake = |(text, masked): (String, String)| {
        let results =
            [("whole", whole(&text)), ("streamed", streamed(rules, &text, 1)), ("again", whole(&masked))];
        results
            .into_iter()
            .find(|(_, it)| *it != masked)
            .map(|(how, it)| format!("{how}: {it:?}, not {masked:?}"))
    };
    let mistakes: Vec<_> = cases.iter().map(|case| unmarked(case.as_ref())).filter_map(mistake).collect();
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}

/// Returns random parts of the texts, each followed by one of the joints.
pub(crate) fn spliced(texts: Vec<String>, joints: Vec<String>) -> impl Strategy<Value = String> {
    let [texts, joints] = [texts, joints].map(prop::sample::select);
    let part = (texts, prop_oneof![Just(0), 0..80_usize], 1..160_usize, joints).prop_map(
        |(text, start, length, joint)| text.chars().skip(start).take(length).collect::<String>() + &joint,
    );
    prop::collection::vec(part, 1..6).prop_map(|parts| parts.concat())
}
