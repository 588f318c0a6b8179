//! Tests of reading a usage.

use super::*;

fn usage(value: &str) -> Usage {
    ReportedUsage::read(value).found().unwrap()
}

#[test]
fn reads_every_token_class() {
    let read = usage(
        r#"{"prompt_tokens":100,"completion_tokens":50,"total_tokens":150,"x":[1],
            "prompt_tokens_details":{"cached_tokens":60,"audio_tokens":5},
            "completion_tokens_details":{"reasoning_tokens":40,"audio_tokens":3,"rejected_prediction_tokens":0}}"#,
    );
    assert_eq!(read.total(), Tokens::new(150));
    assert_eq!((read.uncached(), read.cached_text()), (Tokens::new(35), Tokens::new(60)));
    assert_eq!((read.reasoning, read.audio_prompt), (Tokens::new(40), Tokens::new(5)));
    assert_eq!((read.audio_completion, read.visible_output()), (Tokens::new(3), Tokens::new(7)));
}

#[test]
fn reads_newer_field_names_and_counts_seconds_as_audio_tokens() {
    let read = usage(
        r#"{"type":"tokens","input_tokens":20,"input_token_details":{"text_tokens":3,"audio_tokens":17},"output_tokens":5,"total_tokens":25}"#,
    );
    assert_eq!([read.prompt, read.audio_prompt, read.completion].map(Tokens::get), [20, 17, 5]);
    let read = usage(
        r#"{"input_tokens":20,"input_tokens_details":{"cached_tokens":8},"output_tokens":5,"output_tokens_details":{"reasoning_tokens":4}}"#,
    );
    assert_eq!([read.prompt, read.cached, read.completion, read.reasoning].map(Tokens::get), [20, 8, 5, 4]);
    let read = usage(r#"{"type":"duration","seconds":8.47}"#);
    assert_eq!([read.prompt, read.audio_prompt, read.completion].map(Tokens::get), [9, 9, 0]);
    assert_eq!(ReportedUsage::read(r#"{"type":"duration","seconds":-1}"#), ReportedUsage::Unreadable);
}

#[test]
fn a_class_that_is_larger_than_its_total_is_added_to_it() {
    let counts = |fields: &str| {
        let read = usage(&format!(r#"{{"prompt_tokens":10,"completion_tokens":10,{fields}}}"#));
        [read.prompt, read.uncached(), read.completion, read.visible_output()].map(Tokens::get)
    };
    let reasoning = r#""completion_tokens_details":{"reasoning_tokens":1000}"#;
    for (fields, expected) in [
        (format!(r#""total_tokens":20,{reasoning}"#).as_str(), [10, 10, 1_010, 10]),
        (format!(r#""total_tokens":1020,{reasoning}"#).as_str(), [10, 10, 1_010, 10]),
        (r#""completion_tokens_details":{"reasoning_tokens":11}"#, [10, 10, 10, 0]),
        (r#""completion_tokens_details":{"audio_tokens":50}"#, [10, 10, 60, 10]),
        (r#""completion_tokens_details":{"image_tokens":1290}"#, [10, 10, 1_300, 1_300]),
        (r#""total_tokens":20,"reasoning_tokens":700,"citation_tokens":90"#, [100, 100, 710, 10]),
        (r#""prompt_tokens_details":{"cached_tokens":99}"#, [109, 10, 10, 10]),
        (r#""cache_read_input_tokens":5,"cache_creation_input_tokens":99"#, [114, 10, 10, 10]),
        (r#""total_tokens":395,"prompt_tokens_details":{"audio_tokens":375}"#, [385, 10, 10, 10]),
        (r#""prompt_tokens_details":{"image_tokens":258}"#, [268, 268, 10, 10]),
    ] {
        assert_eq!(counts(fields), expected, "{fields}");
    }
}

#[test]
fn a_small_class_is_beside_the_prompt_if_the_vendors_fields_show_it() {
    let counts = |value: &str| {
        let read = usage(value);
        [read.prompt, read.uncached(), read.completion].map(Tokens::get)
    };
    let databricks = |total: u64| {
        counts(&format!(
            r#"{{"prompt_tokens":100,"completion_tokens":5,"total_tokens":{total},"cache_read_input_tokens":40}}"#
        ))
    };
    assert_eq!([databricks(105), databricks(145)], [[100, 60, 5], [140, 100, 5]]);
    let anthropic = r#"{"input_tokens":100,"output_tokens":5,"cache_read_input_tokens":40}"#;
    assert_eq!(counts(anthropic), [140, 100, 5]);
    let mistral = r#"{"prompt_audio_seconds":3,"prompt_tokens":500,"completion_tokens":5,"total_tokens":880,
        "prompt_tokens_details":{"audio_tokens":375}}"#;
    assert_eq!(counts(mistral), [875, 500, 5]);
}

#[test]
fn seconds_do_not_hide_the_tokens_beside_them() {
    let read = usage(r#"{"seconds":3.7,"input_tokens":37,"output_tokens":12}"#);
    assert_eq!((read.total(), read.units.seconds), (Tokens::new(49), 4));
}

#[test]
fn overlapping_classes_count_as_the_dearer_one() {
    let read = usage(
        r#"{"prompt_tokens":10,"completion_tokens":4,
            "prompt_tokens_details":{"cached_tokens":8,"audio_tokens":7},
            "completion_tokens_details":{"reasoning_tokens":3,"audio_tokens":3}}"#,
    );
    assert_eq!(
        (read.uncached(), read.cached_text()),
        (Tokens::ZERO, Tokens::new(3)),
        "audio counts as uncached"
    );
    assert_eq!(read.visible_output(), Tokens::ZERO);
}

#[test]
fn cache_writes_count_once_under_any_field_name() {
    let written = |details: &str, siblings: &str| {
        let read = usage(&format!(
            r#"{{"prompt_tokens":100,"completion_tokens":1,"prompt_tokens_details":{{{details}}}{siblings}}}"#
        ));
        assert_eq!(read.prompt, Tokens::new(100), "it is part of the prompt");
        [read.cache_write_text(), read.cached_text(), read.uncached()].map(Tokens::get)
    };
    assert_eq!(written(r#""cached_tokens":60,"cache_write_tokens":30"#, ""), [30, 60, 10]);
    assert_eq!(written(r#""cache_creation_tokens":30"#, ""), [30, 0, 70]);
    assert_eq!(written(r#""cached_tokens":60"#, r#","cache_creation_input_tokens":30"#), [30, 60, 10]);
    let twice = r#""cache_write_tokens":30,"cache_creation_tokens":30"#;
    assert_eq!(written(twice, r#","cache_creation_input_tokens":30"#), [30, 0, 70]);
    assert_eq!(written(r#""cache_write_tokens":null"#, ""), [0, 0, 100]);
    let of = |cached: u64, written_tokens: u64, audio: u64| {
        written(
            &format!(
                r#""cached_tokens":{cached},"cache_write_tokens":{written_tokens},"audio_tokens":{audio}"#
            ),
            "",
        )
    };
    assert_eq!(of(60, 70, 0), [70, 60, 30], "written and then read: both are billed");
    assert_eq!(of(60, 70, 50), [50, 50, 0], "audio counts as uncached");
    assert_eq!(of(20, 10, 50), [10, 20, 20]);
    assert_eq!(of(100, 100, 100), [0, 0, 0]);
    assert_eq!(of(100, 100, 0), [100, 100, 0]);
}

#[test]
fn tokens_only_in_the_total_count_as_output() {
    let read = usage(r#"{"prompt_tokens":10,"completion_tokens":5,"total_tokens":40}"#);
    assert_eq!(read.completion, Tokens::new(30));
    let read = usage(r#"{"prompt_tokens":10,"total_tokens":10,"completion_tokens":null}"#);
    assert_eq!((read.prompt, read.completion), (Tokens::new(10), Tokens::ZERO));
}

#[test]
fn distinguishes_unreadable_from_absent_usage() {
    assert_eq!(ReportedUsage::read("null"), ReportedUsage::Absent);
    for value in
        ["{}", "3", r#"{"prompt_tokens":-1}"#, r#"{"prompt_tokens":"1"}"#, r#"{"prompt_tokens":1.5}"#]
    {
        assert_eq!(ReportedUsage::read(value), ReportedUsage::Unreadable, "{value}");
    }
}

#[test]
fn a_generation_needs_an_output_count_or_a_total() {
    let is_read = |fields: &str| {
        let read = ReportedUsage::read(&format!(r#"{{"prompt_tokens":10{fields}}}"#));
        read.of_generation().found().is_some()
    };
    assert_eq!(["", r#","completion_tokens":null"#].map(is_read), [false; 2]);
    assert_eq!([r#","completion_tokens":0"#, r#","total_tokens":10"#].map(is_read), [true; 2]);
}

#[test]
fn rejects_impossible_token_counts() {
    let most = TOKENS_MAX;
    let read = |prompt: u64, completion: u64, total: u64| {
        ReportedUsage::read(&format!(
            r#"{{"prompt_tokens":{prompt},"completion_tokens":{completion},"total_tokens":{total}}}"#
        ))
    };
    assert_eq!(read(most, most, 2 * most).found().unwrap().total(), Tokens::new(2 * most));
    for (prompt, completion, total) in [
        (most + 1, 1, most + 2),
        (1, most + 1, most + 2),
        (1, 1, u64::MAX),
        (u64::MAX, u64::MAX, 1),
        (u64::MAX, 0, u64::MAX),
    ] {
        assert_eq!(read(prompt, completion, total), ReportedUsage::Impossible);
    }
    let beyond_64_bits = r#"{"prompt_tokens":99999999999999999999}"#;
    assert_eq!(ReportedUsage::read(beyond_64_bits), ReportedUsage::Unreadable);
}

#[test]
fn a_total_below_its_parts_does_not_lower_them() {
    let read = usage(r#"{"prompt_tokens":10,"completion_tokens":5,"total_tokens":3}"#);
    assert_eq!(read.total(), Tokens::new(15));
}
