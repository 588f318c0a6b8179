//! Recall and precision of each kind of personal data. A finding is right if it has exactly a labelled value.

use super::findings::Finder;
use anyhow::{Context, Result};
use serde::Deserialize;
use std::fmt::Write as _;
use std::path::Path;

/// Our labels, with those of the data.
const KINDS: [(&str, &str); 6] = [
    ("CARD", "CREDIT_CARD"),
    ("IBAN", "IBAN_CODE"),
    ("EMAIL", "EMAIL_ADDRESS"),
    ("PHONE", "PHONE_NUMBER"),
    ("IP", "IP_ADDRESS"),
    ("US_SSN", "US_SSN"),
];

#[derive(Deserialize)]
struct Example {
    text: String,
    /// Kind, start and end, in code points.
    spans: Vec<(String, usize, usize)>,
}

pub(super) fn measure(file: &Path) -> Result<String> {
    let text = std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    let examples = text.lines().map(serde_json::from_str).collect::<Result<Vec<Example>, _>>()?;
    let mut finder = Finder::new()?;
    let mut table = "| kind | labelled | found | recall | precision |\n|---|---|---|---|---|\n".to_owned();
    for (label, kind) in KINDS {
        let (mut n_labelled, mut n_found, mut n_right) = (0_u32, 0_u32, 0_u32);
        for Example { text, spans } in &examples {
            let value = |(_, start, end): &(_, usize, usize)| {
                text.chars().take(*end).skip(*start).collect::<String>()
            };
            let mut labelled: Vec<_> = spans.iter().filter(|span| span.0 == kind).map(value).collect();
            n_labelled += u32::try_from(labelled.len())?;
            for value in finder.find(text).into_iter().filter(|it| it.label == label).map(|it| it.value) {
                let right = labelled.iter().position(|it| *it == value).map(|at| labelled.swap_remove(at));
                (n_found, n_right) = (n_found + 1, n_right + u32::from(right.is_some()));
            }
        }
        let [recall, precision] = [n_labelled, n_found].map(|all| f64::from(n_right) / f64::from(all));
        writeln!(
            table,
            "| {} | {n_labelled} | {n_found} | {recall:.3} | {precision:.3} |",
            label.to_lowercase()
        )?;
    }
    Ok(table)
}
