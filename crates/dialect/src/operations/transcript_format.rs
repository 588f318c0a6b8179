//! Chooses the format in which a provider reports a transcript's usage, and renders the client's format from it.
//!
//! Text and subtitles carry no usage. The gateway does not measure the audio itself: the client writes its
//! headers, and a parser that panics would stop the node.

use crate::api_and_operation_enums::operation::Operation;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The fields that `verbose_json` has and `json` lacks.
const VERBOSE_FIELDS: [&str; 5] = ["task", "language", "duration", "segments", "words"];

/// A model, as far as it decides the format of its transcripts.
#[derive(Clone, Copy, Debug)]
pub struct TranscriptModel<'a> {
    /// The provider's vendor, if the operator named one.
    pub vendor: Option<&'a str>,
    /// The provider's name for the model.
    pub name: &'a str,
    /// Whether it has a price for each second.
    pub by_second: bool,
    /// Whether it has a rate for audio tokens.
    pub by_audio_token: bool,
}

/// A transcript in the format that the client asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenderedTranscript {
    /// The value of `content-type`.
    pub content_type: &'static str,
    /// The body.
    pub body: Bytes,
}

/// A `response_format` that may come without usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TranscriptFormat {
    Json,
    Text,
    Srt,
    Vtt,
}

#[derive(Deserialize)]
struct Verbose<'a> {
    text: String,
    #[serde(borrow, default)]
    duration: Option<&'a RawValue>,
    #[serde(default)]
    segments: Option<Vec<Segment>>,
}

#[derive(Deserialize)]
struct Segment {
    start: f64,
    end: f64,
    text: String,
}

impl TranscriptModel<'_> {
    /// Checks whether the vendor's `json` is known to lack [`VERBOSE_FIELDS`]. At another server, a client may
    /// rely on them.
    pub(super) fn has_bare_json(&self) -> bool {
        matches!(self.vendor, Some("openai" | "azure" | "groq"))
    }

    /// Checks whether the model offers `verbose_json`. Whisper does, and is the usual model with a price per
    /// second. The newer models report usage in `json`.
    fn has_verbose_json(&self) -> bool {
        let name = self.name.to_ascii_lowercase();
        let is_newer = ["transcribe", "voxtral"].iter().any(|family| name.contains(family));
        !is_newer && (self.by_second || name.contains("whisper"))
    }
}

impl TranscriptFormat {
    /// Reads a `response_format`. An empty one is the default.
    pub(super) fn named(name: &str) -> Option<Self> {
        match name.trim() {
            "" | "json" => Some(Self::Json),
            "text" => Some(Self::Text),
            "srt" => Some(Self::Srt),
            "vtt" => Some(Self::Vtt),
            _ => None,
        }
    }

    /// Returns the format to ask the model for instead of this one, if that brings usage.
    pub(super) fn substitute(
        self,
        operation: Operation,
        model: &TranscriptModel<'_>,
    ) -> Option<&'static str> {
        if !model.by_second && !model.by_audio_token {
            return None;
        }
        let json_has_usage = operation == Operation::Transcriptions
            && matches!(model.vendor, Some("openai" | "openrouter" | "vllm"));
        match (self, model.has_verbose_json() && (!json_has_usage || matches!(self, Self::Srt | Self::Vtt))) {
            (_, true) => Some("verbose_json"),
            (Self::Text, false) => Some("json"),
            (Self::Json | Self::Srt | Self::Vtt, false) => None,
        }
    }

    /// Renders a transcript in `json` or `verbose_json`. Returns `None` if the body is neither.
    pub(super) fn render(self, body: &[u8]) -> Option<RenderedTranscript> {
        let read = || serde_json::from_slice::<Verbose<'_>>(body).ok();
        let text = match self {
            Self::Json => return without_verbose_fields(body),
            Self::Text => format!("{}\n", read()?.text.trim()),
            Self::Srt => (1_u64..).zip(read()?.cues()).map(|(number, cue)| cue.to_srt(number)).collect(),
            Self::Vtt => read()?.cues().fold("WEBVTT\n\n".to_owned(), |file, cue| file + &cue.to_vtt()),
        };
        Some(RenderedTranscript { content_type: "text/plain; charset=utf-8", body: text.into() })
    }
}

fn without_verbose_fields(body: &[u8]) -> Option<RenderedTranscript> {
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_slice(body).ok()?;
    fields.retain(|name, _| !VERBOSE_FIELDS.contains(&name.as_str()));
    let body = serde_json::to_vec(&fields).ok()?.into();
    Some(RenderedTranscript { content_type: "application/json", body })
}

impl Verbose<'_> {
    /// Returns the segments that have text. A transcript without segments is one cue.
    fn cues(self) -> impl Iterator<Item = Segment> + use<> {
        let end = self.duration.and_then(|seconds| seconds.get().trim_matches('"').parse().ok());
        let whole = Segment { start: 0.0, end: end.unwrap_or(0.0), text: self.text };
        let segments = self.segments.filter(|segments| !segments.is_empty()).unwrap_or_else(|| vec![whole]);
        segments.into_iter().filter(|segment| !segment.text.trim().is_empty())
    }
}

impl Segment {
    fn to_srt(&self, number: u64) -> String {
        // SRT has no escapes, and a line with an arrow would be read as the times of a new cue.
        let text = self.lines().replace("-->", "-- >");
        format!("{number}\n{} --> {}\n{text}\n\n", timestamp(self.start, ','), timestamp(self.end, ','))
    }

    fn to_vtt(&self) -> String {
        let text = self.lines().replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        format!("{} --> {}\n{text}\n\n", timestamp(self.start, '.'), timestamp(self.end, '.'))
    }

    /// Returns the text without empty lines, which would end the cue.
    fn lines(&self) -> String {
        let lines = self.text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty());
        lines.collect::<Vec<_>>().join("\n")
    }
}

fn timestamp(seconds: f64, separator: char) -> String {
    let millis = (seconds * 1_000.0).round() as u64;
    let (hours, minutes, seconds) = (millis / 3_600_000, millis / 60_000 % 60, millis / 1_000 % 60);
    format!("{hours:02}:{minutes:02}:{seconds:02}{separator}{:03}", millis % 1_000)
}

#[cfg(test)]
mod tests {
    use super::TranscriptFormat::{Json, Srt, Text, Vtt};
    use super::*;
    use serde_json::{Value, json};

    fn rendered(format: TranscriptFormat, transcript: &Value) -> String {
        String::from_utf8(format.render(transcript.to_string().as_bytes()).unwrap().body.into()).unwrap()
    }

    #[test]
    fn each_format_is_rendered_from_a_verbose_transcript() {
        let transcript = json!({
            "task": "transcribe", "language": "english", "duration": 3_700.5, "text": " High tide. Low tide.",
            "segments": [
                {"id": 0, "start": 0, "end": 1.999_999_9, "text": " High tide."},
                {"id": 1, "start": 2, "end": 3, "text": " "},
                {"id": 2, "start": 3_661.25, "end": 3_700.5, "text": " Low tide."},
            ],
            "usage": {"seconds": 3_701},
        });
        assert_eq!(
            rendered(Json, &transcript),
            r#"{"text":" High tide. Low tide.","usage":{"seconds":3701}}"#
        );
        assert_eq!(rendered(Text, &transcript), "High tide. Low tide.\n");
        assert_eq!(
            rendered(Srt, &transcript),
            "1\n00:00:00,000 --> 00:00:02,000\nHigh tide.\n\n2\n01:01:01,250 --> 01:01:40,500\nLow tide.\n\n"
        );
        assert_eq!(
            rendered(Vtt, &transcript),
            "WEBVTT\n\n00:00:00.000 --> 00:00:02.000\nHigh tide.\n\n01:01:01.250 --> 01:01:40.500\nLow tide.\n\n"
        );
    }

    #[test]
    fn spoken_text_cannot_end_its_cue_or_become_markup() {
        let transcript = json!({"duration": "2", "text": "a\r\n\r\nb --> <c> & d", "segments": null});
        assert_eq!(rendered(Srt, &transcript), "1\n00:00:00,000 --> 00:00:02,000\na\nb -- > <c> & d\n\n");
        assert!(rendered(Vtt, &transcript).ends_with("\na\nb --&gt; &lt;c&gt; &amp; d\n\n"));
    }

    #[test]
    fn silence_has_no_cues_and_a_body_that_is_no_json_is_left_alone() {
        let silence = json!({"duration": 5, "text": "", "segments": []});
        assert_eq!([rendered(Srt, &silence), rendered(Vtt, &silence)], ["", "WEBVTT\n\n"]);
        assert_eq!(
            [Json, Text, Srt, Vtt].map(|format| format.render(b"High tide.")),
            [None, None, None, None]
        );
    }

    #[test]
    fn a_model_is_asked_for_the_plainest_format_that_has_its_usage() {
        let asked = |operation, vendor, name, by_second: bool| {
            let model = TranscriptModel { vendor: Some(vendor), name, by_second, by_audio_token: !by_second };
            [Json, Text, Srt].map(|format| format.substitute(operation, &model).unwrap_or("-"))
        };
        let (transcribe, verbose) = (Operation::Transcriptions, "verbose_json");
        assert_eq!(asked(transcribe, "openai", "whisper-1", true), ["-", "json", verbose]);
        assert_eq!(asked(Operation::Translations, "openai", "whisper-1", true), [verbose; 3]);
        assert_eq!(asked(transcribe, "groq", "Whisper-large-v3", false), [verbose; 3]);
        assert_eq!(asked(transcribe, "azure", "my-deployment", true), [verbose; 3]);
        assert_eq!(asked(transcribe, "azure", "gpt-4o-transcribe", false), ["-", "json", "-"]);
        assert_eq!(asked(transcribe, "mistral", "voxtral-mini-latest", true), ["-", "json", "-"]);
        let unpriced =
            TranscriptModel { vendor: None, name: "whisper", by_second: false, by_audio_token: false };
        assert_eq!(Srt.substitute(transcribe, &unpriced), None);
    }
}
