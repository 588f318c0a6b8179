//! Fuzzes the golden cases: nothing panics, JSON stays valid, the split of a stream does not matter, and the
//! request that is sent is the one that was bounded.
//!
//! Mutations swap in values and names from other cases, so that the result is still parsed in depth. The
//! tests run a few seconds of fixed mutations; `make fuzz SECONDS=600` tries new ones. A failure is printed
//! as a scene for a case file.

use crate::aws_event_stream;
use crate::cases::{self, Answered, Form, Said, Scene, Theme, frame_of};
use crate::embeddings::{ASKED, EMBEDDERS};
use crate::round_trip::{DIALECTS, Heard, SURFACES, answered, refused, streamed};
use crate::text_format::minified;
use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngAlgorithm, RngSeed, TestCaseError, TestRng, TestRunner};
use quorate_dialect::chat::{ChatRequest, ModelBounds};
use quorate_dialect::{ClientApi, Dialect};
use quorate_domain::Tokens;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::ops::Range;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// So many cases are tried before the clock is looked at.
const ROUND: u32 = 400;
/// What every answer is cut to.
const LIMIT: u64 = 7;
/// What parsers stumble over.
const STUMBLING_BLOCKS: [&str; 16] = [
    "null",
    "true",
    "0",
    "-1",
    "1e999",
    "1.5",
    "18446744073709551616",
    r#""""#,
    r#""\ud83d""#,
    r#""\u0000""#,
    "[]",
    "{}",
    "[[]]",
    r#"{"type":"text"}"#,
    r#"" ""#,
    r#"[null]"#,
];

static CASES: LazyLock<Corpus> = LazyLock::new(Corpus::read);

/// What mistakes are made in, and of.
struct Corpus {
    said: Vec<Said>,
    answered: Vec<Answered>,
    names: Vec<String>,
    values: Vec<String>,
}

impl Corpus {
    fn read() -> Self {
        let (mut said, mut answered, mut names) = (Vec::new(), Vec::new(), Vec::new());
        let mut values: Vec<_> = STUMBLING_BLOCKS.map(str::to_owned).into();
        for (_, text) in cases::files() {
            for scene in Theme::read(&text).scenes {
                let bytes = match &scene {
                    Scene::Said(said) => said.body.clone(),
                    Scene::Answered(answer) => answer.text(),
                };
                let text = String::from_utf8(bytes.to_vec()).expect("cases are text");
                let Parts { names: of_names, values: of_values } = Parts::of(&text);
                names.extend(of_names.into_iter().map(|span| text[span].to_owned()));
                values.extend(of_values.into_iter().map(|span| minified(&text[span])));
                match scene {
                    Scene::Said(case) => said.push(case),
                    Scene::Answered(case) => answered.push(case),
                }
            }
        }
        for all in [&mut names, &mut values] {
            all.sort();
            all.dedup();
        }
        Self { said, answered, names, values }
    }
}

/// Where the names of fields and the values of some JSON stand. It may be part of something else.
struct Parts {
    names: Vec<Range<usize>>,
    values: Vec<Range<usize>>,
}

impl Parts {
    fn of(text: &str) -> Self {
        let (mut names, mut values, mut at) = (Vec::new(), Vec::new(), 0);
        while let Some(found) = text[at..].find(|next: char| "\"{[-0123456789tfn".contains(next)) {
            let start = at + found;
            let mut read = serde_json::Deserializer::from_str(&text[start..]).into_iter::<IgnoredAny>();
            let is_read = read.next().is_some_and(|value| value.is_ok());
            let end = start + read.byte_offset();
            let is_text = text.as_bytes()[start] == b'"';
            at = if is_read && is_text { end } else { start + 1 };
            if is_read && is_text && text[end..].starts_with(':') {
                names.push(start..end);
            } else if is_read {
                values.push(start..end);
            }
        }
        Self { names, values }
    }
}

/// A mistake. Other than the last two they leave JSON what it is.
#[derive(Clone, Debug)]
enum Mistake {
    OtherValue(Index, Index),
    OtherName(Index, Index),
    Byte(Index, u8),
    Lost(Index, u8),
}

impl Mistake {
    fn of_json() -> impl Strategy<Value = Self> {
        let two = || (any::<Index>(), any::<Index>());
        prop_oneof![
            3 => two().prop_map(|(place, other)| Self::OtherValue(place, other)),
            1 => two().prop_map(|(place, other)| Self::OtherName(place, other)),
        ]
    }

    fn of_bytes() -> impl Strategy<Value = Self> {
        let byte = prop_oneof![any::<u8>(), Just(b'\n'), Just(b'\r'), Just(b'"')];
        prop_oneof![
            2 => Self::of_json(),
            1 => (any::<Index>(), byte).prop_map(|(place, byte)| Self::Byte(place, byte)),
            1 => (any::<Index>(), any::<u8>()).prop_map(|(place, length)| Self::Lost(place, length)),
        ]
    }

    const fn is_of_json(&self) -> bool {
        match self {
            Self::OtherValue(..) | Self::OtherName(..) => true,
            Self::Byte(..) | Self::Lost(..) => false,
        }
    }

    fn make(&self, bytes: &mut Vec<u8>) {
        let exchanged = |spans: Vec<Range<usize>>, place: &Index, with: &String, bytes: &mut Vec<u8>| {
            if !spans.is_empty() {
                bytes.splice(place.get(&spans).clone(), with.bytes());
            }
        };
        // What is no text any more gets no further mistakes in its JSON.
        let text = std::str::from_utf8(bytes).unwrap_or_default();
        match self {
            Self::OtherValue(place, other) => {
                exchanged(Parts::of(text).values, place, other.get(&CASES.values), bytes);
            }
            Self::OtherName(place, other) => {
                exchanged(Parts::of(text).names, place, other.get(&CASES.names), bytes);
            }
            Self::Byte(place, byte) if !bytes.is_empty() => {
                let at = place.index(bytes.len());
                bytes[at] = *byte;
            }
            Self::Lost(place, length) if !bytes.is_empty() => {
                let at = place.index(bytes.len());
                bytes.drain(at..(at + usize::from(*length)).min(bytes.len()));
            }
            Self::Byte(..) | Self::Lost(..) => {}
        }
    }
}

fn with(mistakes: &[Mistake], bytes: &Bytes) -> Bytes {
    let mut bytes = bytes.to_vec();
    mistakes.iter().for_each(|mistake| mistake.make(&mut bytes));
    bytes.into()
}

/// A stream with mistakes, and how it is written down. Those in the JSON of Bedrock's messages are made before it is framed: afterwards no checksum would be right.
fn broken(answer: &Answered, mistakes: &[Mistake]) -> (Bytes, String) {
    if !answer.is_framed() {
        let stream = with(mistakes, &answer.bytes);
        let written = frame_of(answer.dialect).written(&String::from_utf8_lossy(&stream));
        return (stream, written);
    }
    let (of_json, of_bytes): (Vec<_>, Vec<_>) = mistakes.iter().cloned().partition(Mistake::is_of_json);
    let written = String::from_utf8_lossy(&with(&of_json, &answer.text())).into_owned();
    let stream = with(&of_bytes, &aws_event_stream::stream(&written).into());
    (stream, format!("{written}\n(its bytes with {of_bytes:?})"))
}

/// Tries cases: a round that is always the same, or new ones for as long as the environment says.
#[expect(
    clippy::disallowed_methods,
    reason = "how long to search is the clock's business, and changes nothing that is found"
)]
fn search<S: Strategy>(cases: S, check: impl Fn(S::Value) -> Result<(), TestCaseError>) {
    let seconds = std::env::var("QUORATE_FUZZ_SECONDS").ok().and_then(|seconds| seconds.parse().ok());
    let until = seconds.map(|seconds| Instant::now() + Duration::from_secs(seconds));
    // With the fixed seed of `.cargo/config.toml`, every round of a timed search would try the same cases.
    let rng_seed = RngSeed::Random;
    let config = Config { cases: ROUND, failure_persistence: None, rng_seed, ..Config::default() };
    let mut runner = match until {
        None => TestRunner::new_with_rng(config.clone(), TestRng::deterministic_rng(RngAlgorithm::ChaCha)),
        Some(_) => TestRunner::new(config.clone()),
    };
    loop {
        let found = runner.run(&cases, &check).err().map(|found| found.to_string());
        assert!(found.is_none(), "{}", found.unwrap_or_default());
        if until.is_none_or(|until| Instant::now() >= until) {
            return;
        }
        runner = TestRunner::new(config.clone());
    }
}

/// Says of a case that fails what it is, so that it can become one of the files'.
fn fail(header: &str, bytes: &[u8], why: &str) -> TestCaseError {
    TestCaseError::fail(format!("{why}\n== {header}\n{}\n", String::from_utf8_lossy(bytes)))
}

/// Every limit and every number of answers that a provider of this dialect could find in a request.
fn limits(told: &Value, dialect: Dialect) -> (Vec<&Value>, Vec<&Value>) {
    let (objects, limits, choices): (Vec<_>, &[&str], &[&str]) = match dialect {
        Dialect::OpenAi => (vec![told], &["max_tokens", "max_completion_tokens"], &["n"]),
        Dialect::Anthropic | Dialect::Cohere => (vec![told], &["max_tokens"], &[]),
        Dialect::Bedrock => (told.get("inferenceConfig").into_iter().collect(), &["maxTokens"], &[]),
        Dialect::Gemini => (
            ["generationConfig", "generation_config"].iter().filter_map(|name| told.get(name)).collect(),
            &["maxOutputTokens", "max_output_tokens"],
            &["candidateCount", "candidate_count"],
        ),
    };
    let of = |names: &[&str]| -> Vec<&Value> {
        let found = objects.iter().flat_map(|object| names.iter().filter_map(|name| object.get(name)));
        found.filter(|value| !value.is_null()).collect()
    };
    (of(limits), of(choices))
}

fn check_told(said: &Said, body: &Bytes, dialect: Dialect, heard: &Heard) -> Result<(), TestCaseError> {
    let Ok((told, _)) = heard.told(dialect, Some(Tokens::new(LIMIT)), None) else { return Ok(()) };
    let fail =
        |why: &str| fail(&said.header(), body, &format!("{why}: {}", String::from_utf8_lossy(&told.body)));
    // Half a character is none to this parser, and the provider's business.
    let is_json = serde_json::from_slice::<IgnoredAny>(&told.body).is_ok();
    if !is_json {
        return Err(fail("a provider is told what is no JSON"));
    }
    let Ok(told) = serde_json::from_slice::<Value>(&told.body) else { return Ok(()) };
    let (limits, choices) = limits(&told, dialect);
    // Only Anthropic reads a limit of 0 as no output. Its clients send that to fill the prompt cache.
    let may_be_zero = (said.surface, dialect) == (ClientApi::Anthropic, Dialect::Anthropic);
    let is_reserved = |limit: &&Value| **limit == LIMIT || (may_be_zero && **limit == 0);
    if limits.is_empty() || !limits.iter().all(is_reserved) {
        return Err(fail("a provider is told another limit than was reserved"));
    }
    if choices.iter().any(|choices| choices.as_u64().is_none_or(|n| n > heard.ours.n_choices())) {
        return Err(fail("a provider is asked for more answers than were reserved"));
    }
    Ok(())
}

#[test]
fn whatever_a_client_says_its_providers_are_told_json_with_the_limit_that_was_reserved() {
    let cases = (any::<Index>(), vec(Mistake::of_json(), 0..5));
    search(cases, |(which, mistakes)| {
        let said = which.get(&CASES.said);
        let body = with(&mistakes, &said.body);
        let Ok(heard) = Heard::of(said.surface, &body, said.wants_stream) else { return Ok(()) };
        for (_, dialect) in DIALECTS {
            check_told(said, &body, dialect, &heard)?;
        }
        Ok(())
    });
}

/// Bounds by bytes and by a count of tokens.
fn bounds(request: &ChatRequest) -> Option<[Tokens; 2]> {
    let model = ModelBounds::default();
    let counted =
        request.tokenized_prompt_bound(&model, &|text: &str| Tokens::new(text.len().div_ceil(3) as u64));
    Some([request.prompt_bound(&model).ok()?, counted.ok()?])
}

#[test]
fn bounds_never_shrink_when_a_text_grows() {
    let cases = (any::<Index>(), vec(Mistake::of_json(), 0..3), any::<Index>(), 1..40_usize);
    search(cases, |(which, mistakes, place, longer)| {
        let said = which.get(&CASES.said);
        let body = with(&mistakes, &said.body);
        let text = String::from_utf8(body.to_vec()).expect("these mistakes leave a text a text");
        let is_spoken = |span: &Range<usize>| {
            let before = text[..span.start].trim_end();
            text.as_bytes()[span.start] == b'"'
                && ["\"text\":", "\"content\":", "\"input\":", "\"output\":"]
                    .iter()
                    .any(|name| before.ends_with(name))
        };
        let spoken: Vec<_> = Parts::of(&text).values.into_iter().filter(is_spoken).collect();
        if spoken.is_empty() {
            return Ok(());
        }
        let mut longer_text = text.clone();
        longer_text.insert_str(place.get(&spoken).start + 1, &"é ".repeat(longer));
        let heard =
            |body: &str| Heard::of(said.surface, &Bytes::from(body.to_owned()), said.wants_stream).ok();
        let (Some(one), Some(other)) = (heard(&text), heard(&longer_text)) else { return Ok(()) };
        let (Some(one), Some(other)) = (bounds(&one.ours), bounds(&other.ours)) else { return Ok(()) };
        if one[0] > other[0] || one[1] > other[1] || one[1] > one[0] {
            return Err(fail(&said.header(), &body, &format!("bounds of {one:?}, and {other:?} of more")));
        }
        Ok(())
    });
}

#[test]
fn whatever_a_provider_answers_its_client_gets_json() {
    let cases = (any::<Index>(), vec(Mistake::of_json(), 0..5));
    search(cases, |(which, mistakes)| {
        let answer = which.get(&CASES.answered);
        let body = with(&mistakes, &answer.bytes);
        let is_json = |body: &[u8]| serde_json::from_slice::<IgnoredAny>(body).is_ok();
        for (name, surface) in SURFACES {
            let got = match answer.form {
                Form::Stream => return Ok(()),
                Form::Whole => answered(surface, answer.dialect, &body).1,
                Form::Refusal(status) => refused(surface, answer.dialect, status, &body).1,
            };
            if is_json(&body) && !is_json(&got) {
                let got = String::from_utf8_lossy(&got);
                return Err(fail(&answer.header(), &body, &format!("a {name} client gets {got}")));
            }
        }
        Ok(())
    });
}

#[test]
fn whatever_a_provider_streams_cuts_do_not_matter_and_the_client_is_told_of_the_end() {
    let cases = (any::<Index>(), vec(Mistake::of_bytes(), 0..5), vec(any::<Index>(), 0..6), any::<Index>());
    let streams: Vec<_> = CASES.answered.iter().filter(|answer| answer.form == Form::Stream).collect();
    search(cases, |(which, mistakes, cuts, surface)| {
        let answer = which.get(&streams);
        let (stream, written) = broken(answer, &mistakes);
        let mut cuts: Vec<_> =
            cuts.iter().map(|cut| cut.index(stream.len() + 1)).chain([0, stream.len()]).collect();
        cuts.sort_unstable();
        let pieces = cuts.windows(2).map(|cut| &stream[cut[0]..cut[1]]);
        let (name, surface) = *surface.get(&SURFACES);
        let whole = streamed(surface, answer.dialect, std::iter::once(&*stream));
        let fail =
            |why: &str| Err(fail(&answer.header(), written.as_bytes(), &format!("a {name} client {why}")));
        if streamed(surface, answer.dialect, pieces) != whole {
            return fail(&format!("gets another stream when it is cut at {cuts:?}"));
        }
        let got = String::from_utf8_lossy(&whole.got);
        let last_words = [
            "[DONE]",
            "message_stop",
            "\"error\"",
            "response.completed",
            "response.incomplete",
            "blockReason",
            "finishReason",
        ];
        if !last_words.iter().any(|last| got.contains(last)) {
            return fail(&format!("is told of no end: {got}"));
        }
        Ok(())
    });
}

#[test]
fn whatever_a_message_of_bytes_holds_behind_sound_checksums_cuts_do_not_matter() {
    let cases =
        (any::<Index>(), any::<Index>(), vec(Mistake::of_bytes(), 1..5), vec(Mistake::of_bytes(), 0..2));
    let streams: Vec<_> = CASES.answered.iter().filter(|answer| answer.is_framed()).collect();
    search(cases, |(which, place, in_headers, in_words)| {
        let answer = which.get(&streams);
        let written = String::from_utf8(answer.text().to_vec()).expect("cases are text");
        let lines: Vec<_> = written.lines().filter_map(|line| line.split_once(' ')).collect();
        let (name, said) = place.get(&lines);
        let headers = with(&in_headers, &aws_event_stream::headers(name).into());
        let said = with(&in_words, &Bytes::copy_from_slice(said.as_bytes()));
        let stream = [aws_event_stream::message(&headers, &said), answer.bytes.to_vec()].concat();
        let [whole, cut] = [stream.len(), 1].map(|length| {
            let (_, surface) = SURFACES[0];
            streamed(surface, answer.dialect, stream.chunks(length))
        });
        if whole != cut {
            let why = format!("another stream when it is cut, with headers {headers:?}");
            return Err(fail(&answer.header(), &said, &why));
        }
        Ok(())
    });
}

#[test]
fn whatever_is_said_of_embeddings_stays_json() {
    let mistakes = || vec(Mistake::of_json(), 0..3);
    search(
        (any::<[Index; 3]>(), mistakes(), mistakes()),
        |([who, asked, answered], in_request, in_answer)| {
            let embedder = who.get(&EMBEDDERS);
            let request = with(&in_request, &embedder.request(ASKED[asked.index(ASKED.len())]));
            let answer = with(&in_answer, &Bytes::from(*answered.get(embedder.answers)));
            let told = embedder.told(&request).map_or_else(|_| request.clone(), |told| told.body);
            let got = embedder.got(&request, answer.clone());
            let is_json = |body: &[u8]| serde_json::from_slice::<IgnoredAny>(body).is_ok();
            for (before, after) in [(request, told), (answer, got)] {
                if is_json(&before) && !is_json(&after) {
                    return Err(fail(embedder.vendor, &before, "it is JSON no more"));
                }
            }
            Ok(())
        },
    );
}
