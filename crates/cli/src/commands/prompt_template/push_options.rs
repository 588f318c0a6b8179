//! The content of a new version of a prompt, from flags and files.

use crate::error::CliError;
use crate::read_input_file;
use crate::support::crud_subcommands::{FieldMap, name_and_value, overlay};
use clap::{ArgGroup, Args};
use serde_json::{Map, Value, json};
use std::path::PathBuf;

#[derive(Args)]
#[command(group(
    ArgGroup::new("content").required(true).multiple(true)
        .args(["file", "system", "system_file", "user", "user_file", "default", "model", "description"])
))]
pub(crate) struct Draft {
    /// A TOML or JSON file with `messages`, and optionally `defaults`, `model`, `labels` and `description`.
    #[arg(long, short, conflicts_with_all = ["system", "system_file", "user", "user_file"])]
    file: Option<PathBuf>,
    /// The system message.
    ///
    /// Variables are written {{name}}.
    #[arg(long, conflicts_with = "system_file")]
    system: Option<String>,
    /// A text file with the system message.
    #[arg(long)]
    system_file: Option<PathBuf>,
    /// A user message, which precedes the client's messages.
    ///
    /// It replaces a final user message, and never one of an example.
    #[arg(long, conflicts_with = "user_file")]
    user: Option<String>,
    /// A text file with the user message.
    #[arg(long)]
    user_file: Option<PathBuf>,
    /// The value of a variable that clients may leave out, NAME=VALUE.
    ///
    /// This option can be repeated.
    #[arg(long, value_parser = name_and_value)]
    default: Vec<(String, String)>,
    /// The model for requests that name none.
    ///
    /// `-` clears it.
    #[arg(long)]
    model: Option<String>,
    /// Point this label to the version.
    ///
    /// This option can be repeated.
    #[arg(long)]
    label: Vec<String>,
    /// A note for operators.
    #[arg(long)]
    description: Option<String>,
    /// Keep no message, default or model of the latest version.
    #[arg(long)]
    replace: bool,
}

impl Draft {
    /// Returns whether the draft takes nothing from the latest version.
    pub(super) const fn is_whole_version(&self) -> bool {
        self.replace || self.file.is_some()
    }

    /// Returns the body for the admin API. Flags override the file's fields.
    pub(super) fn to_json(&self) -> Result<Value, CliError> {
        let mut draft = match &self.file {
            Some(path) => read_input_file::read_document(path)?.to_value(),
            None => json!({ "messages": self.messages()? }),
        };
        let defaults: Map<_, _> =
            self.default.iter().map(|(name, value)| (name.clone(), json!(value))).collect();
        let flags = FieldMap::default()
            .with("defaults", (!defaults.is_empty()).then_some(defaults))
            .with("model", self.model.clone())
            .with("labels", (!self.label.is_empty()).then(|| self.label.clone()))
            .with("description", self.description.clone());
        if let Value::Object(fields) = &mut draft {
            overlay(fields, flags.into_map());
        }
        Ok(draft)
    }

    fn messages(&self) -> Result<Vec<Value>, CliError> {
        let mut messages = Vec::new();
        for (role, text, file) in
            [("system", &self.system, &self.system_file), ("user", &self.user, &self.user_file)]
        {
            // Editors differ in whether they end a file with a line break.
            let from_file = file.as_deref().map(read_input_file::read).transpose()?;
            let content = text.as_deref().or(from_file.as_deref().map(str::trim_end));
            messages.extend(content.map(|content| json!({ "role": role, "content": content })));
        }
        Ok(messages)
    }
}
