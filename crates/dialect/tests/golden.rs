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
use quorate_dialect::{ClientApi, Dialect};
use round_trip::DecodedRequest;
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

/// The scan for billable features reads fields by name, so such an image or search would not be reserved.
#[test]
fn a_list_in_place_of_an_object_is_not_translated() {
    let is_translated = |api, fields: &str| {
        let body = format!(r#"{{"model":"m",{fields}}}"#).replace("URL", r#""https://a.test/a.pdf""#);
        let decoded = DecodedRequest::of(api, &body.into(), false);
        decoded.is_ok_and(|it| {
            it.encode(Dialect::Bedrock, None, (None, None)).is_ok()
                || it.encode(Dialect::OpenAi, None, (None, None)).is_ok()
        })
    };
    let message = |content| format!(r#""messages":[{{"role":"user","content":[{content}]}}]"#);
    let part = |part| format!(r#""contents":[{{"parts":[{part}]}}]"#);
    let anthropic = [
        message(r#"["image",null,{"type":"url","url":URL}]"#),
        message(r#"{"type":"image","source":["url","",null,null,URL]}"#),
        message(r#"{"type":"text","text":"a"}"#) + r#","tools":[["custom","f"]]"#,
    ];
    let responses = [
        r#""input":[["message","user",[{"type":"input_image","image_url":URL}]]]"#.to_owned(),
        r#""input":[{"role":"user","content":[["input_image",null,null,URL]]}]"#.to_owned(),
        r#""input":"a","tools":[["function","f"]]"#.to_owned(),
    ];
    let gemini = [
        r#""contents":[["user",[{"fileData":{"mimeType":"image/png","fileUri":URL}}]]]"#.to_owned(),
        part(r#"[null,false,null,null,{"mimeType":"image/png","fileUri":URL}]"#),
        part(r#"{"fileData":["image/png",URL]}"#),
    ];
    let all =
        [(ClientApi::Anthropic, anthropic), (ClientApi::Responses, responses), (ClientApi::Gemini, gemini)];
    let all = all.iter().flat_map(|(api, bodies)| bodies.iter().map(|fields| (*api, fields)));
    assert_eq!(all.filter(|(api, fields)| is_translated(*api, fields)).collect::<Vec<_>>(), []);
    let from_php = message(r#"{"type":"text","text":"a"}"#) + r#","metadata":[]"#;
    assert!(is_translated(ClientApi::Anthropic, &from_php));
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
