//! Golden cases: client requests, provider responses and their translations, in readable files.
//!
//! `cases/*.txt` has one theme a file. The inputs under `==` follow the providers' documentation. `make
//! golden` writes the outputs under `--`, which must be read before they are committed. Streams are replayed
//! split at every byte.

#[path = "../aws_event_stream/mod.rs"]
mod aws_event_stream;
mod cases;
mod embeddings;
mod mutated;
mod round_trip;
mod text_format;

use cases::{Scene, Theme};
use std::collections::BTreeMap;
use std::fs;

/// Whether expectations are written anew, as those of `expect-test` are.
fn is_rewriting() -> bool {
    std::env::var_os("UPDATE_EXPECT").is_some()
}

#[test]
fn every_case_is_as_it_was_read() {
    let mut differences = String::new();
    for (path, text) in cases::files() {
        let told = Theme::read(&text).told();
        if told != text && is_rewriting() {
            fs::write(&path, &told).expect("the file can be written");
        } else if told != text {
            differences += &format!("\n{}\n{}", path.display(), text_format::difference(&text, &told));
        }
    }
    assert!(
        differences.is_empty(),
        "{differences}\nIf that is right: make golden, and read what it changed."
    );
}

#[test]
fn no_case_says_what_another_one_says() {
    let mut seen = BTreeMap::new();
    for (path, text) in cases::files() {
        for scene in Theme::read(&text).scenes {
            let before = seen.insert(scene.identity(), path.clone());
            assert_eq!(before, None, "{}: said twice: {}", path.display(), scene.header());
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
fn how_a_stream_is_cut_into_pieces_does_not_matter() {
    for (path, text) in cases::files() {
        for scene in Theme::read(&text).scenes {
            let Scene::Answered(answer) = &scene else { continue };
            for (name, surface) in round_trip::SURFACES {
                if let Some(at) = answer.depends_on_cuts(surface) {
                    panic!(
                        "{}: {}: a {name} client gets another stream, {at}",
                        path.display(),
                        scene.header()
                    );
                }
            }
        }
    }
}
