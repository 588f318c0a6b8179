//! Holds the simulators against what they are for: each wrong version of the program must break a promise.
//!
//! A judge that has never condemned anybody proves nothing by acquitting the program. So the crates that a simulator runs are
//! copied, one mistake at a time is put into the copy, and the simulator runs on it until it complains.

mod catalogue;
mod mutant_build_workspaces;
mod mutation;
mod options;
pub(crate) mod run_jepsen_on_mutants;
mod simulator_choice;
mod tree;
mod verdict;

use crate::workspace::Metadata;
use anyhow::{Result, ensure};
use mutation::Mutation;
use options::Options;
use std::path::Path;
use tree::Tree;
use verdict::Verdict;

/// Fails unless a simulator catches each mutation with a seed that the unmutated program passes.
pub(crate) fn check(words: impl Iterator<Item = String>) -> Result<()> {
    let options = Options::parse(words)?;
    let mut mutations = options.engine.mutations();
    mutations.retain(|mutation| options.picks(mutation.name));
    ensure!(!mutations.is_empty(), "no mutation has such a name");
    let tree = Tree::copy(options.engine.recipe(), &Metadata::load()?)?;
    let program = options.engine.program();
    let right = tree.build(&[])?.join(program);
    let unmutated = right.with_extension("unmutated");
    std::fs::copy(right, &unmutated)?;
    let mut survivors = 0;
    for mutation in &mutations {
        let verdict = search(&tree.build(mutation.edits)?.join(program), mutation, options.seeds)?;
        if let Verdict::Broken { seed, .. } = verdict {
            let control = verdict::of(&unmutated, seed..seed + 1)?;
            ensure!(control == Verdict::Held, "without any mutation: {control}");
        }
        let is_caught = mutation.is_caught(&verdict);
        println!("mutants: {}", row(mutation, &verdict, is_caught));
        survivors += usize::from(!is_caught);
    }
    ensure!(survivors == 0, "{survivors} of {} mutations were not caught", mutations.len());
    println!("mutants: all {} mutations are caught", mutations.len());
    Ok(())
}

/// Runs a mutated simulator on the mutation's recorded seed, and on the first `seeds` if that misses it.
fn search(simulator: &Path, mutation: &Mutation, seeds: u64) -> Result<Verdict> {
    if let Some(seed) = catalogue::recorded_seed(mutation) {
        let verdict = verdict::of(simulator, seed..seed + 1)?;
        if mutation.is_caught(&verdict) {
            return Ok(verdict);
        }
        println!("mutants: seed {seed} no longer catches {}; record the next in catalogue.rs", mutation.name);
    }
    verdict::of(simulator, 0..seeds)
}

fn row(mutation: &Mutation, verdict: &Verdict, is_caught: bool) -> String {
    let said = if is_caught { "caught" } else { "NOT CAUGHT" };
    let row = format!("{:<28} {said:<11} {verdict}", mutation.name);
    if is_caught { row } else { format!("{row}\n  it is wrong because {}", mutation.why) }
}
