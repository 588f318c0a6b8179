//! The small commands by which machines are made.

use anyhow::{Context, Result, ensure};
use std::process::Stdio;
use tokio::process::Command;

/// Runs words that have no spaces in them, and returns what was said.
///
/// # Errors
/// The program is missing, or ended badly: with what it said of that.
pub(crate) async fn run(line: &str) -> Result<String> {
    let argv: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
    run_argv(&argv).await
}

/// Runs lines one after the other.
///
/// # Errors
/// The first that ends badly.
pub(crate) async fn run_all(lines: impl IntoIterator<Item = String>) -> Result<()> {
    for line in lines {
        run(&line).await?;
    }
    Ok(())
}

/// Runs a program with its arguments.
///
/// # Errors
/// As [`run`].
pub(crate) async fn run_argv(argv: &[String]) -> Result<String> {
    let (program, arguments) = argv.split_first().context("no words")?;
    let mut command = Command::new(program);
    let output = command.args(arguments).stdin(Stdio::null()).kill_on_drop(true).output().await;
    let output = output.with_context(|| format!("cannot run {program}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`{}`: {}: {}", argv.join(" "), output.status, stderr.trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
