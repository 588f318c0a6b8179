//! Shrinks the plan of a failing seed, saves the plan and its story to files, and formats an excerpt for the
//! terminal.

use crate::harness::plan_shrinking::{Shrinkable, Shrunk, shrink};
use crate::harness::seed_campaign::Violation;
use serde::Serialize;
use serde_json::Value;
use std::error::Error;
use std::fmt::Write;
use std::path::Path;
use std::time::{Duration, Instant};

/// The time that a campaign spends at most on shrinking a failing plan.
pub const CAMPAIGN_SHRINK_LIMIT: Duration = Duration::from_mins(1);
/// The number of lines printed of the plan, and of the story.
const LINES_SHOWN: usize = 60;

/// A run that violates an invariant.
#[derive(Clone, Debug)]
pub struct FailingRun<P> {
    /// The name of the binary that can replay the plan.
    pub program: &'static str,
    /// The seed that generated the plan.
    pub seed: u64,
    /// The shrunk plan.
    pub shrunk: Shrunk<P>,
    /// The violation that the shrunk plan causes.
    pub violation: Violation,
    /// The events of the shrunk plan's run.
    pub story: Vec<String>,
}

/// Shrinks `plan` for at most `limit`. `violation_of` returns the id of the invariant that a plan violates.
///
/// # Errors
/// If `plan` violates no invariant.
pub fn shrink_within<P: Shrinkable>(
    plan: P,
    limit: Duration,
    mut violation_of: impl FnMut(&P) -> Option<String>,
) -> Result<Shrunk<P>, &'static str> {
    let id = violation_of(&plan).ok_or("this plan violates no invariant")?;
    let since = now();
    Ok(shrink(plan, |plan| violation_of(plan).as_ref() == Some(&id), || since.elapsed() < limit))
}

#[expect(clippy::disallowed_methods, reason = "a person waits for the plan; no run depends on it")]
fn now() -> Instant {
    Instant::now()
}

impl<P: Shrinkable + Serialize> FailingRun<P> {
    /// Writes the plan and the story to `folder`, and returns a summary to print.
    ///
    /// # Errors
    /// If the files cannot be written.
    pub fn save(&self, folder: &Path) -> Result<String, Box<dyn Error>> {
        std::fs::create_dir_all(folder)?;
        let file = |extension| folder.join(format!("broken-{}.{extension}", self.seed));
        let (plan, story) = (format_plan(&serde_json::to_value(self.shrunk.plan())?), self.story.join("\n"));
        std::fs::write(file("json"), &plan)?;
        std::fs::write(file("txt"), format!("{story}\n"))?;
        Ok(self.describe((&plan, &file("json")), &file("txt"))?)
    }

    fn describe(
        &self,
        (plan, plan_file): (&str, &Path),
        story_file: &Path,
    ) -> Result<String, std::fmt::Error> {
        let (mut text, mut replay) =
            (String::new(), format!("{} --plan {}", self.program, plan_file.display()));
        let minimality = match self.shrunk {
            Shrunk::Smallest(_) => "no entry can be removed",
            Shrunk::CutShort(_) => {
                replay += " [--shrink]";
                "cut short: time ran out before it was minimal"
            }
        };
        let Violation { id, what } = &self.violation;
        writeln!(text, "\nseed {}, after shrinking, violates {id}: {what}", self.seed)?;
        writeln!(text, "its plan ({minimality}), to replay with `{replay}`:")?;
        let lines: Vec<_> = plan.lines().collect();
        lines.iter().take(LINES_SHOWN).try_for_each(|line| writeln!(text, "  {line}"))?;
        if lines.len() > LINES_SHOWN {
            writeln!(text, "  … and {} lines more in {}", lines.len() - LINES_SHOWN, plan_file.display())?;
        }
        let last = &self.story[self.story.len().saturating_sub(LINES_SHOWN)..];
        let (shown, all) = (last.len(), self.story.len());
        writeln!(text, "its story, the last {shown} of {all} lines in {}:", story_file.display())?;
        last.iter().try_for_each(|line| writeln!(text, "  {line}"))?;
        Ok(text)
    }
}

/// Formats a plan as JSON, with one line for each field and for each entry of a list of objects.
fn format_plan(plan: &Value) -> String {
    let Value::Object(fields) = plan else { return plan.to_string() };
    let entries =
        |list: &[Value]| list.iter().map(|entry| format!("\n    {entry}")).collect::<Vec<_>>().join(",");
    let field = |(name, value): (&String, &Value)| match value.as_array() {
        Some(list) if list.iter().any(Value::is_object) => format!("  \"{name}\": [{}\n  ]", entries(list)),
        Some(_) | None => format!("  \"{name}\": {value}"),
    };
    format!("{{\n{}\n}}\n", fields.iter().map(field).collect::<Vec<_>>().join(",\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plans::plan_format::Plan;

    fn failing(shrunk: Shrunk<Plan>, story_lines: usize) -> FailingRun<Plan> {
        let violation = Violation { id: "G1".to_owned(), what: "7 of 5".to_owned() };
        let story = (0..story_lines).map(|line| format!("line {line}")).collect();
        FailingRun { program: "quorate-simulator", seed: 7, shrunk, violation, story }
    }

    fn saved(run: &FailingRun<Plan>, folder: &str) -> (String, Plan, String) {
        let folder = std::env::temp_dir().join(format!("quorate-failing-{}-{folder}", std::process::id()));
        let output = run.save(&folder).expect("files can be written");
        let plan = std::fs::read(folder.join("broken-7.json")).expect("the plan is there");
        let story = std::fs::read_to_string(folder.join("broken-7.txt")).expect("the story is there");
        std::fs::remove_dir_all(folder).expect("files can be removed");
        (output, serde_json::from_slice(&plan).expect("it is a plan"), story)
    }

    #[test]
    fn a_small_failure_is_printed_in_full_and_its_file_can_be_replayed() {
        let mut small = Plan::of(7);
        small.requests.truncate(2);
        small.faults.clear();
        let run = failing(Shrunk::Smallest(small.clone()), 2);
        let (output, plan, story) = saved(&run, "small");
        assert_eq!((plan, story.as_str()), (small, "line 0\nline 1\n"));
        assert!(output.contains("seed 7, after shrinking, violates G1: 7 of 5"), "{output}");
        assert!(output.contains("no entry can be removed"), "{output}");
        assert!(output.ends_with("broken-7.txt:\n  line 0\n  line 1\n"), "{output}");
        assert!(!output.contains('…'), "{output}");
    }

    #[test]
    fn a_large_failure_prints_the_start_of_the_plan_and_the_end_of_the_story() {
        let mut large = Plan::of(7);
        large.requests = large.requests.into_iter().cycle().take(2 * LINES_SHOWN).collect();
        let (output, plan, _) = saved(&failing(Shrunk::CutShort(large.clone()), 500), "large");
        assert_eq!(plan, large);
        assert!(output.contains("cut short") && output.contains("--shrink]"), "{output}");
        assert!(output.contains("lines more in "), "{output}");
        assert!(
            output.contains("the last 60 of 500 lines in ") && output.ends_with("  line 499\n"),
            "{output}"
        );
        assert!(output.lines().count() < 2 * LINES_SHOWN + 8, "{output}");
    }

    #[test]
    fn shrinking_needs_a_violation_and_time() {
        let none = shrink_within(Plan::of(7), CAMPAIGN_SHRINK_LIMIT, |_| None);
        assert_eq!(none, Err("this plan violates no invariant"));
        let violation_of = |_: &Plan| Some("G1".to_owned());
        assert_eq!(
            shrink_within(Plan::of(7), Duration::ZERO, violation_of),
            Ok(Shrunk::CutShort(Plan::of(7)))
        );
    }

    #[test]
    fn shrinking_keeps_the_same_invariant_broken() {
        let violation_of = |plan: &Plan| Some(if plan.requests.len() > 2 { "G1" } else { "I3" }.to_owned());
        let shrunk = shrink_within(Plan::of(7), CAMPAIGN_SHRINK_LIMIT, violation_of).expect("it breaks G1");
        assert_eq!(shrunk.plan().requests.len(), 3);
    }
}
