//! `quorate guardrail`.

use crate::output::Column;
use crate::read_input_file;
use crate::support::crud_subcommands::{FieldMap, Fields, count_or_dash, listed};
use crate::support::option_flags::ServiceOptionFlags;
use clap::Args;
use quorate_input::duration;
use serde_json::{Value, json};
use std::path::Path;

const KINDS: [&str; 8] =
    ["pii", "secrets", "words", "patterns", "webhook", "presidio", "openai_moderation", "bedrock"];

/// The fields of a guardrail.
#[derive(Args)]
pub(crate) struct GuardrailFields {
    /// The detector or service.
    #[arg(long, value_parser = KINDS)]
    kind: Option<String>,
    /// The action to take on a finding.
    #[arg(long, value_parser = ["observe", "block", "mask", "pseudonymize"])]
    action: Option<String>,
    /// The content to screen.
    ///
    /// The default is both.
    #[arg(long, value_parser = ["input", "output", "both"])]
    applies_to: Option<String>,
    /// A kind of personal data, or a moderation category.
    ///
    /// This option can be repeated. `-` means the default, which is all but `pii`'s national ids.
    #[arg(long, value_delimiter = ',')]
    entity: Vec<String>,
    /// A word or phrase, for the kind words.
    ///
    /// This option can be repeated.
    #[arg(long)]
    word: Vec<String>,
    /// A file with one word or phrase per line.
    ///
    /// It may be UTF-8, or UTF-16 with a byte order mark, and have any line endings.
    #[arg(long, value_parser = words_in)]
    words_file: Option<Words>,
    /// A regular expression, for the kind patterns.
    ///
    /// This option can be repeated.
    #[arg(long)]
    pattern: Vec<String>,
    /// The name of a matched word or pattern, in masks and records.
    #[arg(long)]
    label: Option<String>,
    /// The provider that has the service's address and credential.
    #[arg(long, help_heading = "External services")]
    provider: Option<String>,
    /// The timeout of a call.
    ///
    /// The default is 3s.
    #[arg(long, value_parser = duration::millis, help_heading = "External services")]
    timeout: Option<u64>,
    /// Let content pass when the service fails.
    #[arg(long, help_heading = "External services")]
    fail_open: Option<bool>,
    /// Screen a stream in windows of this many characters, from 100 to 5000.
    ///
    /// `-` holds a stream back until its end, which is the default.
    #[arg(long, value_name = "CHARS", value_parser = count_or_dash, help_heading = "External services")]
    stream_window_chars: Option<Value>,
    /// Whether the service gets only the messages that it has not passed before.
    ///
    /// It then judges them without the rest of the conversation.
    #[arg(long, value_name = "BOOL", help_heading = "External services")]
    only_new_messages: Option<bool>,
    /// The language of texts, for Presidio.
    ///
    /// The default is en.
    #[arg(long, help_heading = "External services")]
    language: Option<String>,
    /// The lowest score of a finding, from 0 to 1, for Presidio and OpenAI.
    #[arg(long, help_heading = "External services")]
    score_min: Option<String>,
    /// OpenAI's moderation model.
    #[arg(long, help_heading = "External services")]
    model: Option<String>,
    /// The id or ARN of a Bedrock guardrail.
    #[arg(long, help_heading = "External services")]
    bedrock_id: Option<String>,
    /// The version of the Bedrock guardrail: a number, or DRAFT.
    #[arg(long, help_heading = "External services")]
    bedrock_version: Option<String>,
    #[command(flatten)]
    options: ServiceOptionFlags,
}

#[derive(Clone)]
struct Words(Vec<String>);

fn words_in(path: &str) -> Result<Words, String> {
    let text = read_input_file::read(Path::new(path)).map_err(|error| error.to_string())?;
    let words: Vec<_> =
        text.lines().map(str::trim).filter(|word| !word.is_empty()).map(str::to_owned).collect();
    if words.is_empty() { Err("the file has no words".to_owned()) } else { Ok(Words(words)) }
}

impl Fields for GuardrailFields {
    const PATH: &'static str = "/guardrails";
    const KIND: &'static str = "guardrail";
    const COLUMNS: &'static [Column] =
        &[("NAME", "/name"), ("KIND", "/kind"), ("ACTION", "/action"), ("APPLIES TO", "/applies_to")];

    fn given(&self) -> FieldMap {
        let words: Vec<_> = self.word.iter().chain(self.words_file.iter().flat_map(|file| &file.0)).collect();
        self.options
            .given()
            .with("kind", self.kind.clone())
            .with("action", self.action.clone())
            .with("applies_to", self.applies_to.clone())
            .with("entities", listed(&self.entity))
            .with("words", (!words.is_empty()).then(|| json!(words)))
            .with("patterns", listed(&self.pattern))
            .with("label", self.label.clone())
            .with("provider", self.provider.clone())
            .with("timeout_ms", self.timeout)
            .with("fail_open", self.fail_open)
            .with("stream_window_chars", self.stream_window_chars.clone())
            .with("only_new_messages", self.only_new_messages)
            .with("language", self.language.clone())
            .with("score_min", self.score_min.clone())
            .with("model", self.model.clone())
            .with("bedrock_id", self.bedrock_id.clone())
            .with("bedrock_version", self.bedrock_version.clone())
    }
}
