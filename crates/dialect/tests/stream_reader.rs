//! Tests with recorded streams: what the reader finds and forwards, however the stream is split.

use bytes::Bytes;
use expect_test::{ExpectFile, expect_file};
use proptest::prelude::*;
use quorate_dialect::chat::{
    StreamEnd, StreamProgress, StreamReader, UsageChunk, UsageCoverage, without_comments,
};

const EVENT_BYTES_MAX: usize = 4_096;

const STREAMS: &[(&str, &[u8])] = &[
    ("plain", include_bytes!("golden/openai/plain.sse")),
    ("keep_alive_comments", include_bytes!("golden/openai/keep_alive_comments.sse")),
    ("crlf_and_bom", include_bytes!("golden/openai/crlf_and_bom.sse")),
    ("usage_with_last_choice", include_bytes!("golden/openai/usage_with_last_choice.sse")),
    ("error_inside", include_bytes!("golden/openai/error_inside.sse")),
    ("error_at_once", include_bytes!("golden/openai/error_at_once.sse")),
    ("cut", include_bytes!("golden/openai/cut.sse")),
    ("no_done", include_bytes!("golden/openai/no_done.sse")),
    ("no_last_newline", include_bytes!("golden/openai/no_last_newline.sse")),
    ("multi_line_data", include_bytes!("golden/openai/multi_line_data.sse")),
    ("absent_choices_filter", include_bytes!("golden/openai/absent_choices_filter.sse")),
    ("dearer_tier", include_bytes!("golden/openai/dearer_tier.sse")),
    ("usage_nonsense", include_bytes!("golden/openai/usage_nonsense.sse")),
];

#[derive(Debug, PartialEq, Eq)]
struct RelayResult {
    forward: Vec<u8>,
    last: Vec<u8>,
    seen: StreamProgress,
    end: StreamEnd,
}

fn relay_chunks<'a>(fragments: impl Iterator<Item = &'a [u8]>, usage_chunk: UsageChunk) -> RelayResult {
    let mut reader = StreamReader::new(usage_chunk, 1, EVENT_BYTES_MAX);
    let (mut forward, mut last) = (Vec::new(), Vec::new());
    for fragment in fragments {
        let output = reader.feed(&Bytes::copy_from_slice(fragment)).expect("every event is short");
        assert!(last.is_empty() || output.forward.is_empty(), "nothing goes on after the end");
        forward.extend_from_slice(&output.forward);
        last.extend_from_slice(&output.last);
    }
    let output = reader.close();
    forward.extend_from_slice(&output.forward);
    last.extend_from_slice(&output.last);
    RelayResult { forward, last, seen: reader.progress().clone(), end: reader.end() }
}

fn check(stream: &[u8], expected: &ExpectFile) {
    let result = relay_chunks(std::iter::once(stream), UsageChunk::Hide);
    let text =
        |bytes: &[u8]| String::from_utf8(bytes.to_vec()).expect("whole events are UTF-8").replace('\r', "␍");
    // The golden files label this struct `Seen`.
    let progress = format!("{:#?}", result.seen).replacen("StreamProgress", "Seen", 1);
    expected.assert_eq(&format!(
        "end: {:?}\nseen: {progress}\n--- forward ---\n{}--- last ---\n{}",
        result.end,
        text(&result.forward),
        text(&result.last)
    ));
}

#[test]
fn recorded_streams_are_read_as_expected() {
    for (name, stream) in STREAMS {
        check(stream, &expect_file![format!("golden/openai/{name}.expected")]);
    }
}

#[test]
fn a_client_that_asked_for_usage_gets_every_byte() {
    for (name, stream) in STREAMS {
        let result = relay_chunks(std::iter::once(*stream), UsageChunk::Show);
        let all = [result.forward, result.last].concat();
        let common = all.len().min(stream.len());
        assert_eq!(all[..common], stream[..common], "{name}");
        assert!(result.end != StreamEnd::Done || all.len() >= stream.len(), "{name}");
    }
}

#[test]
fn a_chunk_of_complete_events_is_forwarded_without_a_copy() {
    let fragment = Bytes::from_static(STREAMS[0].1);
    let output = StreamReader::new(UsageChunk::Hide, 1, EVENT_BYTES_MAX).feed(&fragment).unwrap();
    assert_eq!(output.forward.as_ptr(), fragment.as_ptr());
}

#[test]
fn an_unterminated_event_is_rejected_at_the_size_limit() {
    let mut reader = StreamReader::new(UsageChunk::Hide, 1, EVENT_BYTES_MAX);
    let fed = (0..=EVENT_BYTES_MAX / 64).map(|_| reader.feed(&Bytes::from_static(&[b'x'; 64])));
    assert!(fed.last().unwrap().is_err());
}

/// Reads the chunks of a two-choice stream. Returns whether its usage is final, and how it ended.
fn is_usage_final_after(chunks: &[&str]) -> (bool, StreamEnd) {
    let mut reader = StreamReader::new(UsageChunk::Hide, 2, EVENT_BYTES_MAX);
    for chunk in chunks {
        reader.feed(&Bytes::from(format!("data: {chunk}\n\n"))).expect("every event is short");
    }
    (reader.progress().usage_covers == UsageCoverage::All, reader.end())
}

#[test]
fn usage_and_stream_are_final_only_after_all_choices_finish() {
    const FIRST_ENDS: &str =
        r#"{"choices":[{"index":0,"delta":{},"finish_reason":"stop"}],"usage":{"prompt_tokens":1}}"#;
    const SECOND_GROWS: &str = r#"{"choices":[{"index":1,"delta":{"content":"a"},"finish_reason":null}],"usage":{"prompt_tokens":1}}"#;
    const SECOND_ENDS: &str = r#"{"choices":[{"index":1,"delta":{},"finish_reason":"stop"}]}"#;
    const USAGE_ALONE: &str = r#"{"choices":[],"usage":{"prompt_tokens":1}}"#;
    assert_eq!(is_usage_final_after(&[FIRST_ENDS]), (false, StreamEnd::Cut));
    assert_eq!(is_usage_final_after(&[FIRST_ENDS, SECOND_GROWS]), (false, StreamEnd::Cut));
    assert_eq!(is_usage_final_after(&[FIRST_ENDS, USAGE_ALONE]), (false, StreamEnd::Cut));
    assert_eq!(is_usage_final_after(&[FIRST_ENDS, FIRST_ENDS]), (false, StreamEnd::Cut), "one choice, twice");
    assert_eq!(
        is_usage_final_after(&[FIRST_ENDS, SECOND_ENDS]),
        (false, StreamEnd::Finished),
        "as it was before"
    );
    assert_eq!(is_usage_final_after(&[FIRST_ENDS, SECOND_ENDS, USAGE_ALONE]), (true, StreamEnd::Finished));
}

#[test]
fn each_content_chunk_counts_as_at_least_one_token() {
    for (name, stream) in STREAMS {
        let seen = relay_chunks(std::iter::once(*stream), UsageChunk::Hide).seen;
        assert!(seen.n_chunks_without_tokens <= seen.n_chunks, "{name}");
    }
    let plain = relay_chunks(std::iter::once(STREAMS[0].1), UsageChunk::Hide).seen;
    assert_eq!((plain.n_chunks, plain.min_tokens().get()), (3, 1), "a role, words, and the end");
}

#[test]
fn content_starts_at_the_first_delta_or_finish_reason() {
    const ROLE: &str =
        r#"{"choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}"#;
    const FILTERS: &str = r#"{"choices":[],"prompt_filter_results":[{"prompt_index":0}]}"#;
    let has_content_after = |chunks: &[&str]| {
        let mut reader = StreamReader::new(UsageChunk::Hide, 1, EVENT_BYTES_MAX);
        for chunk in chunks {
            reader.feed(&Bytes::from(format!("data: {chunk}\n\n"))).expect("every event is short");
        }
        reader.progress().has_content()
    };
    assert!(!has_content_after(&[FILTERS, ROLE, ROLE]));
    assert!(!has_content_after(&[ROLE, r#"{"error":{"message":"overloaded"}}"#]));
    assert!(has_content_after(&[FILTERS, ROLE, r#"{"choices":[{"index":0,"delta":{"content":"a"}}]}"#]));
    assert!(has_content_after(&[r#"{"choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}"#]));
    assert!(has_content_after(&["[DONE]"]));
}

#[test]
fn only_comments_are_removed() {
    let events = Bytes::from_static(b": a\n\ndata: 1\n\n:b\r\n\r\ndata: 2\n: c\n\n: d\n\n");
    assert_eq!(without_comments(&events), "data: 1\n\ndata: 2\n: c\n\n");
    assert_eq!(without_comments(&Bytes::from_static(b": a\n\n: b\n\n")), "");
}

proptest! {
    #[test]
    fn reading_is_independent_of_chunk_boundaries(
        which in 0..STREAMS.len(),
        hide in any::<bool>(),
        mut cuts in prop::collection::vec(0_usize..2_000, 0..40),
    ) {
        let stream = STREAMS[which].1;
        let usage_chunk = if hide { UsageChunk::Hide } else { UsageChunk::Show };
        cuts.extend([0, stream.len()]);
        cuts.iter_mut().for_each(|cut| *cut = (*cut).min(stream.len()));
        cuts.sort_unstable();
        let fragments = cuts.windows(2).map(|cut| &stream[cut[0]..cut[1]]);
        prop_assert_eq!(relay_chunks(fragments, usage_chunk), relay_chunks(std::iter::once(stream), usage_chunk));
    }

    #[test]
    fn arbitrary_bytes_neither_fail_the_reader_nor_lose_complete_events(fragments in prop::collection::vec(
        prop_oneof![
            prop::collection::vec(any::<u8>(), 0..20),
            Just(b"data: ".to_vec()), Just(b"\n\n".to_vec()), Just(b"\r".to_vec()), Just(b"\n".to_vec()),
            Just(br#"{"error":1,"usage":{"#.to_vec()), Just(b"[DONE]".to_vec()),
        ],
        0..40,
    )) {
        let all = fragments.concat();
        let result = relay_chunks(fragments.iter().map(Vec::as_slice), UsageChunk::Show);
        let output = [result.forward, result.last].concat();
        let common = output.len().min(all.len());
        prop_assert_eq!(&output[..common], &all[..common]);
        prop_assert!(output[common..].iter().all(|byte| *byte == b'\n'));
    }
}
