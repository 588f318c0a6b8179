//! Holds `quorate-jepsen` against what it is for: it must condemn real processes that have a mistake, and acquit them without it.

use super::catalogue;
use super::mutant_build_workspaces::NODES;
use super::mutation::Edit;
use super::tree::Tree;
use crate::workspace::Metadata;
use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Two runs by one seed have the same faults, and are never quite the same.
const TRIES_MAX: u32 = 3;

/// A mistake, and the run that finds it.
struct Planted {
    what: Mistake,
    /// `quorate-jepsen run` with these words.
    run: &'static str,
    /// The check that fails.
    finds: &'static str,
}

enum Mistake {
    /// Of the program: the mutation of this name.
    Program(&'static str),
    /// Of the machines: `quorate-jepsen run --plant` with this word.
    Machines(&'static str),
}

/// The table in docs/jepsen.md has the same. Mistakes in lower crates come later, because undoing them rebuilds more.
const PLANTED: [Planted; 5] = [
    Planted {
        what: Mistake::Machines("sync-lies"),
        run: "--workload keys --nemesis power --seconds 12 --seed 6",
        finds: "key-set",
    },
    Planted {
        what: Mistake::Program("no-wait-for-lease"),
        run: "--workload revocation --nemesis partition --seconds 15 --seed 1",
        finds: "outage-wait",
    },
    Planted {
        what: Mistake::Program("revocation-not-awaited"),
        run: "--workload revocation --nemesis partition --seconds 15 --seed 1",
        finds: "revocation",
    },
    Planted {
        what: Mistake::Program("no-barrier"),
        run: "--workload quota --nemesis partition --seconds 30 --seed 3",
        finds: "no-false-denial",
    },
    Planted {
        what: Mistake::Program("no-fencing"),
        run: "--workload grants --nemesis membership --seconds 15 --seed 1",
        finds: "fencing",
    },
];

/// Plays each run twice: on the program as it is, which must be valid, and on the one with the mistake, where the check that is
/// named must fail. Parts of names pick some of the mistakes.
pub(crate) fn check(only: impl Iterator<Item = String>) -> Result<()> {
    let only: Vec<String> = only.collect();
    let program = Metadata::load()?;
    let tree = Tree::copy(&NODES, &program)?;
    let is_picked = |planted: &&Planted| {
        only.is_empty() || only.iter().any(|part| planted.what.name().contains(part.as_str()))
    };
    let picked: Vec<&Planted> = PLANTED.iter().filter(is_picked).collect();
    ensure!(!picked.is_empty(), "no mistake has such a name");
    // Built once for all that need the right version.
    let right = tree.build(&[])?;
    let mut played = BTreeSet::new();
    for planted in picked.iter().filter(|planted| played.insert(planted.run)) {
        let broken = play(&program.workspace_root, &right, planted, None)?;
        ensure!(broken.is_empty(), "`{}` fails without a mistake: {}", planted.run, told(&broken));
    }
    let mut missed = 0;
    for planted in &picked {
        let (edits, plant) = planted.what.version()?;
        let wrong = tree.build(edits)?;
        let is_it = |found: &Finding| found.check == planted.finds && found.verdict == "invalid";
        let (mut broken, mut tries) = (Vec::new(), 0);
        while tries < TRIES_MAX && !broken.iter().any(is_it) {
            broken = play(&program.workspace_root, &wrong, planted, plant)?;
            tries += 1;
        }
        let is_found = broken.iter().any(is_it);
        let said = if is_found { "found" } else { "NOT FOUND" };
        println!("planted: {:<24} {said:<9} {} [{}]", planted.what.name(), planted.run, told(&broken));
        missed += usize::from(!is_found);
    }
    ensure!(missed == 0, "{missed} of {} mistakes were not found", picked.len());
    Ok(())
}

impl Mistake {
    const fn name(&self) -> &'static str {
        match self {
            Self::Program(name) | Self::Machines(name) => name,
        }
    }

    /// What is changed in the program, and what is planted into machines.
    fn version(&self) -> Result<(&'static [Edit], Option<&'static str>)> {
        match self {
            Self::Program(name) => {
                let mutation = catalogue::all().find(|mutation| mutation.name == *name);
                Ok((mutation.with_context(|| format!("no mutation {name}"))?.edits, None))
            }
            Self::Machines(word) => Ok((&[], Some(word))),
        }
    }
}

/// What a run's `summary.json` says.
#[derive(Deserialize)]
struct Summary {
    findings: Vec<Finding>,
}

#[derive(Deserialize)]
struct Finding {
    check: String,
    verdict: String,
}

fn told(broken: &[Finding]) -> String {
    let told = broken.iter().map(|found| format!("{}: {}", found.check, found.verdict));
    told.collect::<Vec<_>>().join(", ")
}

/// Runs `quorate-jepsen` on the programs in that folder, and says which checks did not come out valid.
fn play(root: &Path, programs: &Path, planted: &Planted, plant: Option<&str>) -> Result<Vec<Finding>> {
    let out: PathBuf = root.join("target/mutants").join(NODES.name).join("run");
    if out.exists() {
        fs::remove_dir_all(&out)?;
    }
    let mut command = Command::new(programs.join("quorate-jepsen"));
    command.arg("run").current_dir(root);
    command.args(planted.run.split(' ')).arg("--out").arg(&out);
    command.arg("--quorate").arg(programs.join("quorate"));
    if let Some(plant) = plant {
        command.args(["--plant", plant]);
    }
    let said = command.output().context("cannot run quorate-jepsen")?;
    let summary = File::open(out.join("summary.json"))
        .with_context(|| format!("there was no run: {}", String::from_utf8_lossy(&said.stderr)))?;
    let summary: Summary = serde_json::from_reader(BufReader::new(summary))?;
    Ok(summary.findings.into_iter().filter(|finding| finding.verdict != "valid").collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mistake_is_a_mutation_that_there_is_and_the_docs_have_its_run() {
        let page = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/jepsen.md"));
        let page = page.expect("a page");
        for planted in &PLANTED {
            assert!(planted.what.version().is_ok(), "{}", planted.what.name());
            let row = format!("`{}` | `{}` | `{}` |", planted.what.name(), planted.run, planted.finds);
            assert!(page.contains(&row), "docs/jepsen.md lacks: {row}");
        }
    }
}
