//! Fuzzes the golden cases: nothing panics, JSON stays valid, the split of a stream does not matter, and the
//! request that is sent is the one that was bounded.
//!
//! Mutations swap in values and names from other cases, so that the result is still parsed in depth. The
//! tests run a few seconds of fixed mutations; `make fuzz SECONDS=600` tries new ones. A failure is printed
//! as a scene for a case file.

use super::cases::{self, Case, CaseFile, Form, RequestCase, ResponseCase, frame_of};
use super::embeddings::{EMBEDDERS, REQUEST_FIELDS};
use super::round_trip::{CLIENT_APIS, DIALECTS, DecodedRequest, relay_error, relay_response, relay_stream};
use super::text_format::minified;
use crate::aws_event_stream;
use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngAlgorithm, RngSeed, TestCaseError, TestRng, TestRunner};
use quorate_dialect::chat::{ChatRequest, ModelBounds};
use quorate_dialect::content::WholeTexts;
use quorate_dialect::internal::{HashedRequest, RequestPart};
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{ClientApi, Dialect, NativeRequest, UrlParams};
use quorate_domain::Tokens;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::cell::Cell;
use std::ops::Range;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// The number of cases tried between checks of the clock.
const ROUND: u32 = 400;
/// The output limit imposed on every request.
const LIMIT: u64 = 7;
/// JSON values that parsers often mishandle.
const EDGE_VALUES: [&str; 16] = [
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

/// The cases to mutate, and the names and values to substitute.
struct Corpus {
    requests: Vec<RequestCase>,
    responses: Vec<ResponseCase>,
    names: Vec<String>,
    values: Vec<String>,
}

impl Corpus {
    fn read() -> Self {
        let (mut requests, mut responses, mut names) = (Vec::new(), Vec::new(), Vec::new());
        let mut values: Vec<_> = EDGE_VALUES.map(str::to_owned).into();
        for (_, text) in cases::files() {
            for test_case in CaseFile::read(&text).test_cases {
                let bytes = match &test_case {
                    Case::Request(case) => case.body.clone(),
                    Case::Response(response) => response.text(),
                };
                let text = String::from_utf8(bytes.to_vec()).expect("cases are text");
                let Parts { names: of_names, values: of_values } = Parts::of(&text);
                names.extend(of_names.into_iter().map(|span| text[span].to_owned()));
                values.extend(of_values.into_iter().map(|span| minified(&text[span])));
                match test_case {
                    Case::Request(case) => requests.push(case),
                    Case::Response(case) => responses.push(case),
                }
            }
        }
        for all in [&mut names, &mut values] {
            all.sort();
            all.dedup();
        }
        Self { requests, responses, names, values }
    }
}

/// The byte ranges of JSON field names and values in a text, which may also contain other data.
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

/// A mutation. All but the last two variants keep JSON valid.
#[derive(Clone, Debug)]
enum Mutation {
    OtherValue(Index, Index),
    OtherName(Index, Index),
    Byte(Index, u8),
    Delete(Index, u8),
}

impl Mutation {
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
            1 => (any::<Index>(), any::<u8>()).prop_map(|(place, length)| Self::Delete(place, length)),
        ]
    }

    const fn is_of_json(&self) -> bool {
        match self {
            Self::OtherValue(..) | Self::OtherName(..) => true,
            Self::Byte(..) | Self::Delete(..) => false,
        }
    }

    fn make(&self, bytes: &mut Vec<u8>) {
        let exchanged = |spans: Vec<Range<usize>>, place: &Index, with: &String, bytes: &mut Vec<u8>| {
            if !spans.is_empty() {
                bytes.splice(place.get(&spans).clone(), with.bytes());
            }
        };
        // JSON mutations are skipped once the bytes are no longer UTF-8.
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
            Self::Delete(place, length) if !bytes.is_empty() => {
                let at = place.index(bytes.len());
                bytes.drain(at..(at + usize::from(*length)).min(bytes.len()));
            }
            Self::Byte(..) | Self::Delete(..) => {}
        }
    }
}

fn with(mutations: &[Mutation], bytes: &Bytes) -> Bytes {
    let mut bytes = bytes.to_vec();
    mutations.iter().for_each(|mutation| mutation.make(&mut bytes));
    bytes.into()
}

/// Returns a mutated stream and its text form. Bedrock's JSON is mutated before framing, so that its
/// checksums stay valid.
fn mutate_stream(response: &ResponseCase, mutations: &[Mutation]) -> (Bytes, String) {
    if !response.is_framed() {
        let stream = with(mutations, &response.bytes);
        let written = frame_of(response.dialect).written(&String::from_utf8_lossy(&stream));
        return (stream, written);
    }
    let (of_json, of_bytes): (Vec<_>, Vec<_>) = mutations.iter().cloned().partition(Mutation::is_of_json);
    let written = String::from_utf8_lossy(&with(&of_json, &response.text())).into_owned();
    let stream = with(&of_bytes, &aws_event_stream::stream(&written).into());
    (stream, format!("{written}\n(its bytes with {of_bytes:?})"))
}

/// Runs one deterministic round of cases, or random rounds for `QUORATE_FUZZ_SECONDS` if that is set.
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

/// Formats a failing case as a scene that can be added to a case file.
fn fail(header: &str, bytes: &[u8], why: &str) -> TestCaseError {
    TestCaseError::fail(format!("{why}\n== {header}\n{}\n", String::from_utf8_lossy(bytes)))
}

/// Returns every output limit and choice count that a provider of this dialect could read from a request.
fn limits(sent: &Value, dialect: Dialect) -> (Vec<&Value>, Vec<&Value>) {
    let (objects, limits, choices): (Vec<_>, &[&str], &[&str]) = match dialect {
        Dialect::OpenAi => (vec![sent], &["max_tokens", "max_completion_tokens"], &["n"]),
        Dialect::Anthropic | Dialect::Cohere => (vec![sent], &["max_tokens"], &[]),
        Dialect::Bedrock => (sent.get("inferenceConfig").into_iter().collect(), &["maxTokens"], &[]),
        Dialect::Gemini => (
            ["generationConfig", "generation_config"].iter().filter_map(|name| sent.get(name)).collect(),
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

fn check_upstream_request(
    case: &RequestCase,
    body: &Bytes,
    dialect: Dialect,
    decoded: &DecodedRequest,
) -> Result<(), TestCaseError> {
    let Ok((sent, _)) = decoded.encode(dialect, Some(Tokens::new(LIMIT)), (None, None)) else {
        return Ok(());
    };
    let fail =
        |why: &str| fail(&case.header(), body, &format!("{why}: {}", String::from_utf8_lossy(&sent.body)));
    // `Value` rejects a lone surrogate, which is for the provider to handle.
    let is_json = serde_json::from_slice::<IgnoredAny>(&sent.body).is_ok();
    if !is_json {
        return Err(fail("a provider is told what is no JSON"));
    }
    let Ok(sent) = serde_json::from_slice::<Value>(&sent.body) else { return Ok(()) };
    let (limits, choices) = limits(&sent, dialect);
    // Only Anthropic reads a limit of 0 as no output. Its clients send that to fill the prompt cache.
    let may_be_zero = (case.api, dialect) == (ClientApi::Anthropic, Dialect::Anthropic);
    let is_reserved = |limit: &&Value| **limit == LIMIT || (may_be_zero && **limit == 0);
    if limits.is_empty() || !limits.iter().all(is_reserved) {
        return Err(fail("a provider is told another limit than was reserved"));
    }
    if choices.iter().any(|choices| choices.as_u64().is_none_or(|n| n > decoded.internal.n_choices())) {
        return Err(fail("a provider is asked for more answers than were reserved"));
    }
    Ok(())
}

#[test]
fn mutated_requests_are_sent_as_json_with_the_reserved_limit() {
    let cases = (any::<Index>(), vec(Mutation::of_json(), 0..5));
    search(cases, |(which, mutations)| {
        let case = which.get(&CASES.requests);
        let body = with(&mutations, &case.body);
        let Ok(decoded) = DecodedRequest::of(case.api, &body, case.wants_stream) else { return Ok(()) };
        for (_, dialect) in DIALECTS {
            check_upstream_request(case, &body, dialect, &decoded)?;
        }
        Ok(())
    });
}

/// Returns the prompt bounds by bytes and by tokenizer.
fn bounds(request: &ChatRequest) -> Option<[Tokens; 2]> {
    let model = ModelBounds::default();
    let counted =
        request.tokenized_prompt_bound(&model, &|text: &str| Tokens::new(text.len().div_ceil(3) as u64));
    Some([request.prompt_bound(&model).ok()?, counted.ok()?])
}

/// Describes a decoded request, once it has been measured for a translation.
fn described((request, native): (ChatRequest, Option<NativeRequest>)) -> String {
    format!("{:?} {request:?} {native:?}", request.prompt_visible(&ModelBounds::default()))
}

#[test]
fn a_reworded_request_is_decoded_as_if_it_had_been_sent_so() {
    let (api, url, n_short_cuts) = (ClientApi::Anthropic, UrlParams::default(), Cell::new(0));
    let own = CASES.requests.iter().filter(|case| case.api == api).map(|case| case.body.clone());
    let billing_line =
        r#"{"model":"m","messages":[{"role":"system","content":"x-anthropic-billing-header: a"}]}"#;
    let bodies: Vec<_> = own.chain([billing_line.into()]).collect();
    let check = |body: Bytes, text: &str| {
        let json = JsonBody::new(body.clone());
        let Ok((request, Some(native))) = api.decode_json(&json, &url) else { return Ok(()) };
        let mut filter = WholeTexts::new(|_: &str, out: &mut String| out.push_str(text));
        let is_message = |part: &RequestPart<'_, '_>| part.json().contains(r#""role""#);
        let edited = HashedRequest::new(json, [1; 4], b"")
            .rewrite(|_| false, |_, part| is_message(&part) && part.rewrite(&mut filter));
        let Some((request, native)) = edited.decode_from((&request, &native)) else { return Ok(()) };
        n_short_cuts.set(n_short_cuts.get() + 1);
        if api.decode_json(edited.body(), &url).ok().map(described)
            != Some(described((request, Some(native))))
        {
            return Err(fail("anthropic client says", &body, &format!("it differs with the text {text:?}")));
        }
        Ok(())
    };
    let texts = ["[MASK]", "", "\"\n\u{fdfa}", "image"];
    for body in &bodies {
        texts.iter().try_for_each(|text| check(body.clone(), text)).unwrap();
    }
    assert!(n_short_cuts.get() > bodies.len(), "{n_short_cuts:?}");
    search((any::<Index>(), vec(Mutation::of_json(), 1..4), any::<Index>()), |(which, mutations, text)| {
        check(with(&mutations, which.get(&bodies)), text.get(&texts))
    });
}

#[test]
fn bounds_never_shrink_when_a_text_grows() {
    let cases = (any::<Index>(), vec(Mutation::of_json(), 0..3), any::<Index>(), 1..40_usize);
    search(cases, |(which, mutations, place, longer)| {
        let case = which.get(&CASES.requests);
        let body = with(&mutations, &case.body);
        let text = String::from_utf8(body.to_vec()).expect("these mistakes leave a text a text");
        let is_prompt_text = |span: &Range<usize>| {
            let before = text[..span.start].trim_end();
            text.as_bytes()[span.start] == b'"'
                && ["\"text\":", "\"content\":", "\"input\":", "\"output\":"]
                    .iter()
                    .any(|name| before.ends_with(name))
        };
        let prompt_texts: Vec<_> = Parts::of(&text).values.into_iter().filter(is_prompt_text).collect();
        if prompt_texts.is_empty() {
            return Ok(());
        }
        let mut longer_text = text.clone();
        longer_text.insert_str(place.get(&prompt_texts).start + 1, &"é ".repeat(longer));
        let decoded =
            |body: &str| DecodedRequest::of(case.api, &Bytes::from(body.to_owned()), case.wants_stream).ok();
        let (Some(one), Some(other)) = (decoded(&text), decoded(&longer_text)) else { return Ok(()) };
        let (Some(one), Some(other)) = (bounds(&one.internal), bounds(&other.internal)) else {
            return Ok(());
        };
        if one[0] > other[0] || one[1] > other[1] || one[1] > one[0] {
            return Err(fail(&case.header(), &body, &format!("bounds of {one:?}, and {other:?} of more")));
        }
        Ok(())
    });
}

#[test]
fn mutated_responses_stay_json() {
    let cases = (any::<Index>(), vec(Mutation::of_json(), 0..5));
    search(cases, |(which, mutations)| {
        let response = which.get(&CASES.responses);
        let body = with(&mutations, &response.bytes);
        let is_json = |body: &[u8]| serde_json::from_slice::<IgnoredAny>(body).is_ok();
        for (name, api) in CLIENT_APIS {
            let received = match response.form {
                Form::Stream => return Ok(()),
                Form::Buffered => relay_response(api, response.dialect, &body).1,
                Form::Error(status) => relay_error(api, response.dialect, status, &body).1,
            };
            if is_json(&body) && !is_json(&received) {
                let received = String::from_utf8_lossy(&received);
                return Err(fail(&response.header(), &body, &format!("a {name} client gets {received}")));
            }
        }
        Ok(())
    });
}

#[test]
fn mutated_streams_terminate_and_are_independent_of_chunk_boundaries() {
    let cases = (any::<Index>(), vec(Mutation::of_bytes(), 0..5), vec(any::<Index>(), 0..6), any::<Index>());
    let streams: Vec<_> = CASES.responses.iter().filter(|response| response.form == Form::Stream).collect();
    search(cases, |(which, mutations, cuts, api)| {
        let response = which.get(&streams);
        let (stream, written) = mutate_stream(response, &mutations);
        let mut cuts: Vec<_> =
            cuts.iter().map(|cut| cut.index(stream.len() + 1)).chain([0, stream.len()]).collect();
        cuts.sort_unstable();
        let chunks = cuts.windows(2).map(|cut| &stream[cut[0]..cut[1]]);
        let (name, api) = *api.get(&CLIENT_APIS);
        let whole = relay_stream(api, response.dialect, std::iter::once(&*stream));
        let fail =
            |why: &str| Err(fail(&response.header(), written.as_bytes(), &format!("a {name} client {why}")));
        if relay_stream(api, response.dialect, chunks) != whole {
            return fail(&format!("gets another stream when it is cut at {cuts:?}"));
        }
        let received = String::from_utf8_lossy(&whole.received);
        let end_markers = [
            "[DONE]",
            "message_stop",
            "\"error\"",
            "response.completed",
            "response.incomplete",
            "blockReason",
            "finishReason",
        ];
        if !end_markers.iter().any(|last| received.contains(last)) {
            return fail(&format!("is told of no end: {received}"));
        }
        Ok(())
    });
}

#[test]
fn mutated_aws_messages_are_independent_of_chunk_boundaries() {
    let cases =
        (any::<Index>(), any::<Index>(), vec(Mutation::of_bytes(), 1..5), vec(Mutation::of_bytes(), 0..2));
    let streams: Vec<_> = CASES.responses.iter().filter(|response| response.is_framed()).collect();
    search(cases, |(which, place, in_headers, in_payload)| {
        let response = which.get(&streams);
        let written = String::from_utf8(response.text().to_vec()).expect("cases are text");
        let lines: Vec<_> = written.lines().filter_map(|line| line.split_once(' ')).collect();
        let (name, payload) = place.get(&lines);
        let headers = with(&in_headers, &aws_event_stream::headers(name).into());
        let payload = with(&in_payload, &Bytes::copy_from_slice(payload.as_bytes()));
        let stream = [aws_event_stream::message(&headers, &payload), response.bytes.to_vec()].concat();
        let [whole, cut] = [stream.len(), 1].map(|length| {
            let (_, api) = CLIENT_APIS[0];
            relay_stream(api, response.dialect, stream.chunks(length))
        });
        if whole != cut {
            let why = format!("another stream when it is cut, with headers {headers:?}");
            return Err(fail(&response.header(), &payload, &why));
        }
        Ok(())
    });
}

#[test]
fn mutated_embeddings_stay_json() {
    let mutations = || vec(Mutation::of_json(), 0..3);
    search(
        (any::<[Index; 3]>(), mutations(), mutations()),
        |([who, requested, which], in_request, in_response)| {
            let embedder = who.get(&EMBEDDERS);
            let request =
                with(&in_request, &embedder.request(REQUEST_FIELDS[requested.index(REQUEST_FIELDS.len())]));
            let response = with(&in_response, &Bytes::from(*which.get(embedder.responses)));
            let sent = embedder.encode(&request).map_or_else(|_| request.clone(), |sent| sent.body);
            let received = embedder.received(&request, response.clone());
            let is_json = |body: &[u8]| serde_json::from_slice::<IgnoredAny>(body).is_ok();
            for (before, after) in [(request, sent), (response, received)] {
                if is_json(&before) && !is_json(&after) {
                    return Err(fail(embedder.vendor, &before, "it is JSON no more"));
                }
            }
            Ok(())
        },
    );
}
