//! Runs the system commands that set up hosts, such as `ip` and `mount`.

use anyhow::{Context, Result, ensure};
use std::process::Stdio;
use tokio::process::Command;

/// Splits `line` at whitespace, runs it and returns its standard output.
///
/// # Errors
/// Fails if the program is missing or exits with an error. The message includes its standard error.
pub(crate) async fn run(line: &str) -> Result<String> {
    let argv: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
    run_argv(&argv).await
}

/// Runs the commands in order.
///
/// # Errors
/// Stops at the first command that fails.
pub(crate) async fn run_all(lines: impl IntoIterator<Item = String>) -> Result<()> {
    for line in lines {
        run(&line).await?;
    }
    Ok(())
}

/// Runs a program with its arguments and returns its standard output.
///
/// # Errors
/// See [`run`].
pub(crate) async fn run_argv(argv: &[String]) -> Result<String> {
    let (program, arguments) = argv.split_first().context("no words")?;
    let mut command = Command::new(program);
    let output = command.args(arguments).stdin(Stdio::null()).kill_on_drop(true).output().await;
    let output = output.with_context(|| format!("cannot run {program}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`{}`: {}: {}", argv.join(" "), output.status, stderr.trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
