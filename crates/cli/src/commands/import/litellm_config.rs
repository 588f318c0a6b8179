//! `quorate import litellm`.

use crate::commands::mcp_server::fields::warn_of_secret_in_url;
use crate::error::CliError;
use crate::output::{Output, printable, tell};
use crate::read_input_file;
use crate::support::render_config_as_toml;
use quorate_input::{Document, Format};
use quorate_litellm::Verdict;
use quorate_node::{ConfigFile, environment};
use serde_json::{Value, json};
use std::path::Path;

const VERDICTS: [(Verdict, &str); 3] = [
    (Verdict::Translated, "translated"),
    (Verdict::Unnecessary, "unnecessary"),
    (Verdict::Unsupported, "unsupported"),
];

pub(super) fn translate(
    file: &Path,
    source: &Value,
    merged: quorate_litellm::Report,
    output: &Output,
) -> Result<(), CliError> {
    let (config, mut report) = quorate_litellm::config::translate(source, &|name| environment(name).ok());
    report.0.extend(merged.0);
    let (mut counts, mut header) =
        (Vec::new(), "# Translated from LiteLLM's configuration (docs/litellm.md).\n".to_owned());
    for (verdict, word) in VERDICTS {
        let findings = report.0.iter().filter(|it| it.verdict == verdict);
        let lines: Vec<_> =
            findings.map(|it| printable(&format!("{word:<11}  {}: {}", it.setting, it.note))).collect();
        lines.iter().filter(|_| output.is_table()).for_each(|line| tell(line));
        header.extend(
            lines.iter().filter(|_| verdict == Verdict::Unsupported).map(|line| format!("# {line}\n")),
        );
        counts.push(format!("{} {word}", lines.len()));
    }
    let text = format!("{header}\n{}", render_config_as_toml::render(&config));
    output.sentence(&text, &json!({ "config": config, "report": report.0 }));
    tell(&counts.join(", "));
    if config["routes"].is_null() && config["mcp_servers"].is_null() {
        tell("warning: no model was translated, so the result serves nothing");
    }
    let servers = config["mcp_servers"].as_array().into_iter().flatten();
    servers.filter_map(|server| server["url"].as_str()).for_each(warn_of_secret_in_url);
    let checked =
        ConfigFile::new(file, Document::parse(&text, Format::Toml)).and_then(|it| it.settings_and_options());
    for problem in checked
        .map_or_else(|error| error.problems, |(settings, _)| settings.beginning.unresolved_credentials())
    {
        tell(&format!("warning: before you use the result: {problem}"));
    }
    match report.models_left_out() {
        0 => Ok(()),
        count => Err(CliError::ModelsLeftOut(count)),
    }
}

/// Reads the file with those that it includes. As in LiteLLM, their lists are appended and their tables
/// replace.
pub(super) fn read(file: &Path) -> Result<Value, CliError> {
    let parse = |path: &Path| {
        let value = Document::parse(&read_input_file::read(path)?, Format::Yaml)
            .map_err(|cause| read_input_file::malformed(path, &cause))?
            .to_value();
        let settings = value.as_object().cloned().filter(|it| !it.is_empty());
        settings.ok_or_else(|| read_input_file::malformed(path, "it has no settings of LiteLLM"))
    };
    let mut config = parse(file)?;
    let included = serde_json::from_value::<Vec<String>>(config.remove("include").unwrap_or(json!([])));
    for name in included.map_err(|_| read_input_file::malformed(file, "include must be a list of files"))? {
        for (key, value) in parse(&file.with_file_name(name))? {
            match (config.entry(key).or_insert(Value::Null), value) {
                (Value::Array(items), Value::Array(more)) => items.extend(more),
                (old, new) => *old = new,
            }
        }
    }
    Ok(config.into())
}
