//! `quorate prompt`.

mod carry_over;
mod push_options;

use crate::admin_client::{Client, decode, escaped};
use crate::error::CliError;
use crate::output::{Column, Output, cell, printable, tell};
use clap::Subcommand;
use push_options::Draft;
use quorate_domain::Name;
use quorate_gateway_admin::internal::{Prompt, PromptDiff};
use serde_json::{Map, Value, json};

const COLUMNS: &[Column] =
    &[("NAME", "/name"), ("LATEST", "/latest"), ("LABELS", "/labels"), ("DESCRIPTION", "/description")];

#[derive(Subcommand)]
pub(crate) enum PromptVerb {
    /// Add a version of a template, or create the template.
    ///
    /// The options change only their part of the latest version, whereas --file gives a whole version.
    /// Nothing is added if the latest version has the same content.
    ///
    /// Files may be UTF-8, or UTF-16 with a byte order mark, and have any line endings.
    #[command(alias = "create")]
    Push {
        /// The name that clients send as `prompt.id`.
        name: Name,
        #[command(flatten)]
        draft: Box<Draft>,
    },
    /// List all prompts.
    List,
    /// Show a prompt's labels and the text of one version.
    Show {
        /// The prompt's name.
        name: Name,
        /// A version number or a label.
        #[arg(default_value = "latest")]
        version: Name,
    },
    /// Point a label to a version, or to several for a trial.
    Label {
        /// The prompt.
        name: Name,
        /// The label.
        ///
        /// Requests that name no version get `production`.
        label: Name,
        /// VERSION, or VERSION=WEIGHT for each version of a trial, such as 3=90 4=10.
        #[arg(required = true, value_parser = weighted, value_delimiter = ',')]
        versions: Vec<(u32, u32)>,
    },
    /// Point a label back to its previous versions.
    Rollback {
        /// The prompt.
        name: Name,
        /// The label.
        #[arg(default_value = "production")]
        label: Name,
    },
    /// Compare a version with another, or with the latest.
    Diff {
        /// The prompt.
        name: Name,
        /// The old version: a number or a label.
        from: Name,
        /// The new version.
        #[arg(default_value = "latest")]
        to: Name,
    },
    /// Delete a prompt with all its versions, or only one version or label.
    Delete {
        /// The prompt.
        name: Name,
        /// Delete only this version.
        #[arg(long, conflicts_with = "label")]
        version: Option<u32>,
        /// Delete only this label.
        #[arg(long)]
        label: Option<Name>,
    },
}

fn weighted(text: &str) -> Result<(u32, u32), String> {
    let (version, weight) = text.split_once('=').unwrap_or((text, "1"));
    let version = version.trim().trim_start_matches('v').parse().ok();
    let weight = weight.trim().trim_end_matches('%').parse().ok();
    version.zip(weight).ok_or_else(|| "write VERSION or VERSION=WEIGHT, in whole numbers".to_owned())
}

/// Returns the path of a prompt, or of something in it.
fn path(name: &Name, rest: &[&str]) -> String {
    let segments = [name.as_str()].into_iter().chain(rest.iter().copied());
    segments.fold("/prompts".to_owned(), |path, segment| {
        format!("{path}/{}", escaped(segment).replace('/', "%2F"))
    })
}

impl PromptVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let prompt = match self {
            Self::Push { name, draft } => push(client, &name, &draft).await?,
            Self::Label { name, label, versions } => {
                let weights: Map<_, _> =
                    versions.iter().map(|(number, it)| (number.to_string(), json!(it))).collect();
                if weights.len() < versions.len() {
                    return Err(CliError::Usage("a version is given twice".to_owned()));
                }
                client.put(&path(&name, &["labels", label.as_str()]), &json!({ "versions": weights })).await?
            }
            Self::Rollback { name, label } => {
                client.post(&path(&name, &["labels", label.as_str(), "rollback"]), &json!({})).await?
            }
            Self::Delete { name, version: Some(number), .. } => {
                client.delete(&path(&name, &["versions", &number.to_string()])).await?
            }
            Self::Delete { name, label: Some(label), .. } => {
                client.delete(&path(&name, &["labels", label.as_str()])).await?
            }
            Self::Delete { name, .. } => {
                client.delete(&path(&name, &[])).await?;
                tell(&format!("prompt {name} is deleted"));
                return Ok(());
            }
            Self::List => return list(client, output).await,
            Self::Show { name, version } => return show(client, output, &name, &version).await,
            Self::Diff { name, from, to } => {
                let diff = client.get(&path(&name, &["diff", from.as_str(), to.as_str()])).await?;
                let text = decode::<PromptDiff>(&diff)?.diff;
                let text = if text.is_empty() { "the versions are equal" } else { text.as_str() };
                output.sentence(&printable_lines(text), &diff);
                return Ok(());
            }
        };
        output.show(&with_readable_labels(prompt, output));
        Ok(())
    }
}

/// Adds a version. One that builds on the latest version fails if the prompt was changed concurrently.
async fn push(client: &Client, name: &Name, draft: &Draft) -> Result<Value, CliError> {
    let (prompt_path, mut body) = (path(name, &[]), draft.to_json()?);
    let existing = match client.get(&prompt_path).await {
        Err(CliError::Refused { status: 404, .. }) => None,
        prompt => Some(prompt?),
    };
    let Some(prompt) = existing.filter(|_| !draft.is_whole_version()) else {
        if body["messages"] == json!([]) {
            return Err(CliError::Usage(
                "a prompt needs a message: give --system, --user or --file".to_owned(),
            ));
        }
        return client.put(&prompt_path, &body).await;
    };
    let notes = carry_over::carry_over(&mut body, &client.get(&path(name, &["versions", "latest"])).await?);
    let revision = decode::<Prompt>(&prompt)?.versioned.revision;
    let pushed = client.put(&format!("{prompt_path}?expected_revision={revision}"), &body).await?;
    notes.iter().for_each(|note| tell(note));
    Ok(pushed)
}

async fn list(client: &Client, output: &Output) -> Result<(), CliError> {
    let mut prompts = client.get("/prompts").await?;
    for prompt in prompts["items"].as_array_mut().into_iter().flatten() {
        *prompt = with_readable_labels(prompt.take(), output);
    }
    output.list(&prompts, COLUMNS);
    Ok(())
}

async fn show(client: &Client, output: &Output, name: &Name, version: &Name) -> Result<(), CliError> {
    let mut prompt = with_readable_labels(client.get(&path(name, &[])).await?, output);
    let version = client.get(&path(name, &["versions", version.as_str()])).await?;
    let shown =
        version.as_object().into_iter().flatten().filter(|(it, _)| *it != "messages" || !output.is_table());
    shown.for_each(|(field, value)| prompt[field] = value.clone());
    output.show(&prompt);
    for message in version["messages"].as_array().into_iter().flatten().filter(|_| output.is_table()) {
        let text = printable_lines(message["content"].as_str().unwrap_or_default());
        output.sentence(&format!("\n{}:\n{text}", cell(&message["role"])), message);
    }
    Ok(())
}

fn printable_lines(text: &str) -> String {
    text.lines().map(printable).collect::<Vec<_>>().join("\n")
}

/// For tables, writes labels as `production: 3 (90%) and 4 (10%)`.
fn with_readable_labels(mut prompt: Value, output: &Output) -> Value {
    let describe = |(label, weights): (&String, &Value)| {
        let weights = weights.as_object().into_iter().flatten();
        let total: f64 = weights.clone().filter_map(|(_, weight)| weight.as_f64()).sum();
        let versions = weights.map(|(number, weight)| match weight.as_f64().unwrap_or(0.0) / total {
            1.0 => number.clone(),
            share => format!("{number} ({}%)", (share * 1_000.0).round() / 10.0),
        });
        format!("{label}: {}", versions.collect::<Vec<_>>().join(" and "))
    };
    if output.is_table() {
        prompt["labels"] = prompt["labels"].as_object().into_iter().flatten().map(describe).collect();
    }
    prompt
}
