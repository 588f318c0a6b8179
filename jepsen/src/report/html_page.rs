//! Renders `report.html`: the verdicts, the events around each proven or suspected violation, the plots, and
//! the command to repeat the run.

use super::Summary;
use super::extract_plot_data::{Timeline, seconds};
use super::svg_plots::{self, escaped};
use crate::checkers::Finding;
use crate::history::{Event, History, Process, pair_invocations_with_completions};
use std::collections::BTreeSet;

const STYLE: &str = include_str!("style.css");
/// The number of events to show before and after the main evidence.
const AROUND: usize = 12;
/// The length at which values are truncated. The history has them in full.
const VALUE_MAX: usize = 300;

/// Renders the whole page, which refers to no external resource.
pub(super) fn page(summary: &Summary<'_>, history: &History, timeline: &Timeline) -> String {
    let plan = summary.plan;
    let faults = if plan.nemeses.is_empty() { "nothing".to_owned() } else { plan.nemeses.join(", ") };
    let title = escaped(&format!("{} against {faults}", plan.workload));
    let verdict = summary.verdict.as_str();
    let contexts: String =
        summary.findings.iter().map(|finding| context(finding, history, timeline)).collect();
    format!(
        "<!doctype html><html lang=en><meta charset=utf-8><meta name=viewport content=\"width=device-width\"><title>{verdict}: {title}</title>\
         <style>{STYLE}</style>\n<h1><span class={verdict}>{verdict}</span> {title}</h1>\n{}{contexts}\
         <h2>Faults and outcomes by node</h2>{}{LEGEND}\
         <h2>Latency</h2>{}\n<h2>Availability</h2>{}\n{}</html>\n",
        findings(summary.findings),
        svg_plots::timeline(timeline),
        svg_plots::latency(timeline),
        svg_plots::availability(timeline),
        reproduction(summary),
    )
}

const LEGEND: &str = "<p class=legend><b class=done>●</b> done <b class=denied>●</b> denied by a budget \
    <b class=refused>●</b> failed <b class=unclear>●</b> unknown. Grey: a fault was active.</p>\n";

fn findings(findings: &[Finding]) -> String {
    let row = |finding: &Finding| {
        let measured: Vec<String> = finding
            .measured
            .iter()
            .map(|(name, number)| format!("{} {number:.2}", escaped(&name.replace('_', " "))))
            .collect();
        let measured: Vec<&str> =
            measured.iter().map(|text| text.trim_end_matches('0').trim_end_matches('.')).collect();
        format!(
            "<tr><td class={0}>{0}<td>{1}<td>{2}<td>{3}",
            finding.verdict.as_str(),
            finding.check.name(),
            escaped(&finding.what),
            measured.join("<br>")
        )
    };
    let rows: String = findings.iter().map(row).collect();
    format!("<table><tr><th>verdict<th>check<th>finding<th>measured{rows}</table>\n")
}

/// Renders a finding's evidence, the events around its first operation, and the faults that were active then.
fn context(finding: &Finding, history: &History, timeline: &Timeline) -> String {
    let events = history.events();
    let Some(first) = finding.evidence.first().copied().filter(|first| *first < events.len()) else {
        return String::new();
    };
    let pairs = pair_invocations_with_completions::pairs(history).unwrap_or_default();
    let of_evidence = pairs.iter().filter(|(invoked, _)| finding.evidence.contains(invoked));
    let shown: BTreeSet<usize> =
        of_evidence.flat_map(|(invoked, ended)| [Some(*invoked), *ended]).flatten().collect();
    let around = first.saturating_sub(AROUND)..=(first + AROUND).min(events.len().saturating_sub(1));
    let indices: BTreeSet<usize> = shown.iter().copied().chain(around).collect();
    let rows: String =
        indices.iter().map(|index| row(*index, &events[*index], shown.contains(index))).collect();
    let at = seconds(events[first].time);
    let faults = timeline.faults.iter().filter(|band| band.from <= at && at <= band.to);
    let faults: Vec<String> = faults.map(|band| escaped(&band.label())).collect();
    let faults = if faults.is_empty() { "No fault was active.".to_owned() } else { faults.join("<br>") };
    format!(
        "<h2 id={0}>{1}</h2><p>{faults}</p><table class=events><tr><th>event<th>seconds<th>process<th>node<th>type<th>f<th>value{rows}</table>\n",
        finding.check.name(),
        escaped(&finding.what)
    )
}

fn row(index: usize, event: &Event, is_evidence: bool) -> String {
    let actor = match &event.process {
        Process::Client(number) => number.to_string(),
        Process::Other(name) => name.clone(),
    };
    let value = event.value.to_string();
    let cut = value.char_indices().nth(VALUE_MAX).map_or(value.len(), |(end, _)| end);
    format!(
        "<tr{}><td>{index}<td>{:.6}<td>{}<td>{}<td>{:?}<td>{}<td><code>{}</code>",
        if is_evidence { " class=evidence" } else { "" },
        seconds(event.time),
        escaped(&actor),
        escaped(event.node.as_deref().unwrap_or_default()),
        event.kind,
        escaped(&event.f),
        escaped(&value[..cut])
    )
}

fn reproduction(summary: &Summary<'_>) -> String {
    let plan = summary.plan;
    format!(
        "<h2>How to reproduce</h2><pre>{}make binaries\ncargo run -p {}</pre>\n<p>Seed {}, {} nodes, {} seconds. The same seed injects the same faults into \
         the same hosts, but timing differs from run to run. <code>quorate-jepsen check FOLDER</code> checks the history again, and \
         <code>history.edn</code> is for Jepsen's own checkers.</p>\n",
        if plan.commit.is_empty() {
            String::new()
        } else {
            format!("git checkout {}\n", escaped(&plan.commit))
        },
        escaped(&plan.command.replacen("quorate-jepsen ", "quorate-jepsen -- ", 1)),
        plan.seed,
        plan.nodes.len(),
        plan.seconds
    )
}
