//! Counts the false findings of `pii` and `secrets` in source code, applications and logs.
//!
//! A finding is false if the text does not mean it as a value of that kind. An author's address and an
//! example key are true. In sources, a finding counts as false unless `true_findings.txt` lists it.

use super::dependency_sources::{applications, packages, parts, stable_hash};
use super::findings::Finder;
use super::generated_logs::logs;
use anyhow::{Context, Result, ensure};
use std::collections::HashSet;
use std::path::{Path, PathBuf};

const TRUE_FINDINGS: &str = include_str!("true_findings.txt");
const BYTES_PER_FALSE_FINDING_MIN: usize = 10_000_000;
/// The measured number, which must not grow. The goal of three per 10 MB would be 19.
const APPLICATION_FALSE_FINDINGS_MAX: usize = 49;
/// Two are example addresses that stand for any, and one is a name of reverse DNS.
const TUNED_APPLICATION_FALSE_FINDINGS_MAX: usize = 3;
/// Most of these are malformed addresses in the tests of URL parsers. Their number must not grow.
const TUNED_FALSE_FINDINGS_MAX: usize = 60;
/// Detectors that find nothing must not pass.
const FOUND_PERCENT_MIN: usize = 99;
/// The rules were written with lower seeds in view.
const LOG_SEED: u64 = 3;
const LOG_BYTES: usize = 1_000_000;

#[derive(Default)]
struct Tally {
    n_bytes: usize,
    n_false: usize,
    /// The distinct true values of each package or log, and how many of them were found.
    n_known: usize,
    n_found: usize,
}

/// Prints each false finding, and then the table.
///
/// # Errors
/// A part of the text has too many false findings, or too few true ones.
pub(super) fn measure() -> Result<()> {
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let cargo_home =
        option_env!("CARGO_HOME").map(PathBuf::from).or_else(|| Some(std::env::home_dir()?.join(".cargo")));
    let (mut finder, [mut tuned, mut held_out, mut generated]) = (Finder::new()?, <[Tally; 3]>::default());
    for (name, package) in packages(&repository, &cargo_home.context("cannot find Cargo's home")?)? {
        let [first, second] = parts(&package)?;
        tuned.add(&mut finder, &name, &first, &true_findings(&name)?);
        let name = format!("held-out/{name}");
        held_out.add(&mut finder, &name, &second, &true_findings(&name)?);
    }
    let mut tally_applications = |part: &str| {
        let mut tally = Tally::default();
        for (name, texts) in applications(&repository.join(".applications").join(part))? {
            let name = format!("application/{name}");
            tally.add(&mut finder, &name, &texts, &true_findings(&name)?);
        }
        anyhow::Ok(tally)
    };
    let (unseen, seen) = (tally_applications("held-out")?, tally_applications("tuned")?);
    for log in logs(LOG_SEED, LOG_BYTES) {
        let log = log?;
        generated.add(
            &mut finder,
            "log",
            &[log.text],
            &log.personal.iter().map(|it| stable_hash(it)).collect(),
        );
    }
    let parts = [
        ("applications, held out", APPLICATION_FALSE_FINDINGS_MAX, unseen),
        ("applications, tuned on", TUNED_APPLICATION_FALSE_FINDINGS_MAX, seen),
        ("sources, held out", held_out.n_bytes / BYTES_PER_FALSE_FINDING_MIN, held_out),
        ("sources, tuned on", TUNED_FALSE_FINDINGS_MAX, tuned),
        ("generated logs", generated.n_bytes / BYTES_PER_FALSE_FINDING_MIN, generated),
    ];
    println!("\n| text | MB | false findings | known values found |\n|---|---|---|---|");
    for (name, _, Tally { n_bytes, n_false, n_known, n_found }) in &parts {
        println!("| {name} | {} | {n_false} | {n_found} of {n_known} |", n_bytes / 1_000_000);
    }
    parts.iter().try_for_each(|(name, n_false_max, tally)| tally.check(*n_false_max).context(*name))
}

fn true_findings(name: &str) -> Result<HashSet<u32>> {
    let lines = TRUE_FINDINGS.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    lines.flat_map(str::split_whitespace).map(|hash| Ok(u32::from_str_radix(hash, 16)?)).collect()
}

impl Tally {
    fn add(&mut self, finder: &mut Finder, name: &str, texts: &[String], known: &HashSet<u32>) {
        let mut found = HashSet::new();
        for finding in texts.iter().flat_map(|text| finder.find(text)) {
            let hash = stable_hash(&finding.value);
            if known.contains(&hash) {
                found.insert(hash);
            } else {
                self.n_false += 1;
                println!("{name} {hash:08x} {}: {}", finding.label, finding.excerpt);
            }
        }
        self.n_bytes += texts.iter().map(String::len).sum::<usize>();
        (self.n_known, self.n_found) = (self.n_known + known.len(), self.n_found + found.len());
    }

    fn check(&self, n_false_max: usize) -> Result<()> {
        let Self { n_false, n_known, n_found, .. } = *self;
        ensure!(n_false <= n_false_max, "{n_false} false findings are more than {n_false_max}");
        ensure!(
            n_found > 0 && n_found * 100 >= n_known * FOUND_PERCENT_MIN,
            "only {n_found} of {n_known} known values were found"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unlisted_finding_and_a_missed_value_both_fail_the_check() {
        let passes = |text: &str| {
            let mut tally = Tally::default();
            tally.add(
                &mut Finder::new().unwrap(),
                "test",
                &[text.to_owned()],
                &[stable_hash("a@b.example")].into(),
            );
            tally.check(0).is_ok()
        };
        assert_eq!(["a@b.example", "a@b.example c@d.example", "nothing"].map(passes), [true, false, false]);
    }
}
