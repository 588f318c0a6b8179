//! Chores of this repository: `cargo xtask layers`, `shapes`, `tidy`, `mutants`, `planted`.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command-line tool talks on its standard streams"
)]

mod layers;
mod mutants;
mod shapes;
mod sources;
mod tidy;
mod workspace;

use std::process::ExitCode;

const HELP: &str = "\
usage: cargo xtask <task>

  layers    check the dependencies between crates and between modules against crates/xtask/src/layers/
  shapes    check that the public Rust items of each release in tests/released/ keep their names and shapes
            (--record FOLDER: print the shapes of the sources in FOLDER instead;
            --since FOLDER: print what breaks programs that were written for the sources in FOLDER)
  tidy      check the sources against docs/STYLE.md: size, docs, manifests, invariants, error pages
  mutants   check that the simulator detects each deliberate bug in the quota protocol
            (--cluster: the cluster simulator, with bugs in the nodes; --seeds N: seeds to try for each;
            NAME...: only bugs whose names contain one of these)
  planted   check that quorate-jepsen detects each deliberate bug in real processes; needs root
            (NAME...: only bugs whose names contain one of these)";

fn main() -> ExitCode {
    let mut words = std::env::args().skip(1);
    let chore = words.next();
    let done = match chore.as_deref() {
        // For older scripts. Cargo builds RocksDB.
        Some("rocksdb") => Ok(()),
        Some("tidy") => tidy::check(),
        Some("layers") => layers::check(),
        Some("shapes") => shapes::run(&words.collect::<Vec<_>>()),
        Some("mutants") => mutants::check(words),
        Some("planted") => mutants::run_jepsen_on_mutants::check(words),
        _ => {
            eprintln!("{HELP}");
            return ExitCode::from(2);
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}
