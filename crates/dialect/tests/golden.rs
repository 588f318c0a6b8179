//! Golden cases: client requests, provider responses and their translations, in readable files.
//!
//! `cases/*.txt` has one theme a file. The inputs under `==` follow the providers' documentation. `make
//! golden` writes the outputs under `--`, which must be read before they are committed. Streams are replayed
//! split at every byte.

mod cases;
mod embeddings;
mod mutated;
mod round_trip;
mod text_format;

use cases::{Case, CaseFile};
use std::collections::BTreeMap;
use std::fs;

/// Checks whether the golden files should be regenerated, using the same variable as `expect-test`.
fn is_rewriting() -> bool {
    std::env::var_os("UPDATE_EXPECT").is_some()
}

#[test]
fn translations_match_the_golden_files() {
    let mut differences = String::new();
    for (path, text) in cases::files() {
        let rendered = CaseFile::read(&text).render();
        if rendered != text && is_rewriting() {
            fs::write(&path, &rendered).expect("the file can be written");
        } else if rendered != text {
            differences += &format!("\n{}\n{}", path.display(), text_format::difference(&text, &rendered));
        }
    }
    assert!(
        differences.is_empty(),
        "{differences}\nIf that is right: make golden, and read what it changed."
    );
}

#[test]
fn no_case_is_duplicated() {
    let mut seen = BTreeMap::new();
    for (path, text) in cases::files() {
        for test_case in CaseFile::read(&text).test_cases {
            let before = seen.insert(test_case.identity(), path.clone());
            assert_eq!(before, None, "{}: said twice: {}", path.display(), test_case.header());
        }
    }
    let is_case = |line: &&str| {
        let outcomes = [" is told", " is not asked", "-- it is refused", " client gets"];
        line.starts_with("-- ") && outcomes.iter().any(|outcome| line.contains(outcome))
    };
    let n_cases: usize = cases::files().map(|(_, text)| text.lines().filter(is_case).count()).sum();
    assert!(n_cases >= 400, "{n_cases} cases are left");
}

#[test]
fn stream_output_is_independent_of_chunk_boundaries() {
    for (path, text) in cases::files() {
        for test_case in CaseFile::read(&text).test_cases {
            let Case::Response(response) = &test_case else { continue };
            for (name, api) in round_trip::CLIENT_APIS {
                if let Some(at) = response.split_dependence(api) {
                    panic!(
                        "{}: {}: a {name} client gets another stream, {at}",
                        path.display(),
                        test_case.header()
                    );
                }
            }
        }
    }
}
