//! The build script: finds the commit for `quorate --version`. Outside a checkout, set `QUORATE_COMMIT`.
#![expect(clippy::print_stdout, reason = "a build script gives Cargo its instructions on standard output")]

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=QUORATE_COMMIT");
    // Every commit and checkout appends to this file.
    if let Some(log) = git(&["--git-path", "logs/HEAD"]).filter(|log| Path::new(log).exists()) {
        println!("cargo::rerun-if-changed={log}");
    }
    let commit = option_env!("QUORATE_COMMIT").map(str::to_owned).or_else(|| git(&["--short=12", "HEAD"]));
    println!("cargo::rustc-env=QUORATE_COMMIT={}", commit.as_deref().unwrap_or("unknown commit"));
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("rev-parse").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
