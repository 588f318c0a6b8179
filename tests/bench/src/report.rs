//! The tables of docs/performance-results.md: medians over the rounds, ratios within each round.

use crate::admission::AdmissionTimes;
use crate::agreement::{Point, Scheduling};
use crate::arguments::Plan;
use crate::goals::Goals;
use crate::plot::{self, Bar};
use crate::sample::Sample;
use crate::startup::StartupCost;
use crate::statistics::median;
use crate::workloads::{NATIVE, PACED, SMALL, TRANSLATED, WORKLOADS};
use crate::writes::WriteTimes;
use crate::{litellm, nginx};
use anyhow::Result;
use std::fmt::Write as _;
use std::time::Duration;

/// Everything that was found.
#[derive(Debug)]
pub(crate) struct Report<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) samples: Vec<Sample>,
    /// The table of the open loop.
    pub(crate) latency: String,
    pub(crate) writes: Vec<(&'static str, WriteTimes)>,
    pub(crate) admission: AdmissionTimes,
    pub(crate) agreement: Vec<(Scheduling, Vec<Point>)>,
    pub(crate) startup: Vec<StartupCost>,
}

/// The name of the build that is measured, as a single node.
pub(crate) const ONE_NODE: &str = "quorate 1 node";
/// The name of the same build as a cluster.
pub(crate) const THREE_NODES: &str = "quorate 3 nodes";
/// The name of the same build with TLS on both hops.
pub(crate) const WITH_TLS: &str = "quorate 1 node, TLS";
/// The name of the build that it is compared with.
pub(crate) const BASELINE: &str = "baseline 1 node";

/// Formats the tables.
pub(crate) fn write(report: &Report<'_>, goals: &mut Goals) -> Result<String> {
    add_goals(goals, report);
    let bar = |group, name| Bar { group, name, value: cpu_ratio(&report.samples, group, name, nginx::PLAIN) };
    let names = targets(&report.samples).into_iter().filter(|name| !["direct", BASELINE].contains(name));
    let bars = WORKLOADS.iter().flat_map(|workload| names.clone().map(|name| bar(workload.name, name)));
    let bars: Vec<_> = bars.filter(|bar| bar.value > 0.0).collect();
    let plot =
        plot::save(report.plan.plots.as_deref(), "cpu", "CPU per request, as a multiple of nginx's", &bars)?;
    let mut page = format!("\n### CPU per request\n\n{plot}");
    line(&mut page, "| workload | target | requests/s | CPU µs | CPU vs bare | CPU vs nginx | errors |");
    line(&mut page, "|---|---|---|---|---|---|---|");
    for workload in
        WORKLOADS.iter().filter(|it| report.samples.iter().any(|sample| sample.workload == it.name))
    {
        for target in targets(&report.samples) {
            line(&mut page, &row(&report.samples, workload.name, target));
        }
    }
    write_comparison(&mut page, &report.samples);
    line(&mut page, &format!("\n### Latency at half load\n\n{}", report.latency.trim_end()));
    write_startup(&mut page, &report.startup);
    write_admission(&mut page, &report.admission);
    write_agreement(&mut page, &report.agreement);
    if !report.writes.is_empty() {
        line(&mut page, "\n### Admin API writes on the leader, one at a time\n");
        line(&mut page, "| cluster | p50 ms | p99 ms |\n|---|---|---|");
        for (name, times) in &report.writes {
            line(&mut page, &format!("| {name} | {:.2} | {:.2} |", millis(times.p50), millis(times.p99)));
        }
    }
    Ok(page)
}

/// Compares CPU per request with the baseline. The quartiles show how much the machine's noise moves the ratio.
fn write_comparison(page: &mut String, samples: &[Sample]) {
    if !targets(samples).contains(&BASELINE) {
        return;
    }
    line(page, "\n### CPU per request against the baseline\n");
    line(page, "| workload | median ratio | lower quartile | upper quartile |\n|---|---|---|---|");
    for body in WORKLOADS {
        let mut ratios = cpu_ratios(samples, body.name, ONE_NODE, BASELINE);
        ratios.sort_by(f64::total_cmp);
        let quarter = ratios.len() / 4;
        let (Some(&low), Some(&high)) = (ratios.get(quarter), ratios.iter().nth_back(quarter)) else {
            continue;
        };
        line(page, &format!("| {} | {:.3} | {low:.3} | {high:.3} |", body.name, median(ratios)));
    }
}

fn write_startup(page: &mut String, costs: &[StartupCost]) {
    line(page, "\n### Start-up\n\n| target | ms until ready | resident MiB |\n|---|---|---|");
    for cost in costs {
        line(page, &format!("| {} | {:.0} | {:.1} |", cost.name, cost.ready_millis, cost.resident_mib));
    }
}

/// What the project wants of itself, and whether this run shows it.
fn add_goals(goals: &mut Goals, report: &Report<'_>) {
    let mut goal = |what: &str, limit, found| goals.add(what, limit, found);
    for (workload, target, to, limit) in [
        (SMALL, ONE_NODE, "bare", 1.5),
        (SMALL, ONE_NODE, "nginx", 3.0),
        (NATIVE, ONE_NODE, "nginx", 3.0),
        (NATIVE, ONE_NODE, litellm::RUST_FRONT, 0.1),
        (TRANSLATED, ONE_NODE, "nginx", 5.0),
        (PACED, ONE_NODE, "nginx", 1.3),
        (PACED, ONE_NODE, "bare", 1.15),
        (SMALL, THREE_NODES, ONE_NODE, 1.1),
    ] {
        let has_run =
            |name| report.samples.iter().any(|it| it.workload == workload.name && it.target == name);
        if has_run(target) && has_run(to) {
            let ratios = cpu_ratios(&report.samples, workload.name, target, to);
            goal(&format!("CPU, {}: {target} against {to}", workload.name), limit, median(ratios));
        }
    }
    goal("admission covered by a grant, p99, µs", 20.0, f64::from(report.admission.p99) / 1_000.0);
    // Of the two, the first is the one that the neighbours disturb less.
    for (scheduling, points) in report.agreement.iter().take(1) {
        for (point, before) in points.iter().zip(scheduling.prototype()) {
            let (callers, name) = (point.callers, scheduling.name());
            let what =
                format!("one write, {callers} at a time, p50 against the prototype, {name} scheduling");
            goal(&what, 2.0, f64::from(point.p50_micros) / 1_000.0 / before.p50);
        }
    }
}

fn write_admission(page: &mut String, times: &AdmissionTimes) {
    let micros = |nanos: u32| f64::from(nanos) / 1_000.0;
    line(page, "\n### Admission covered by a grant\n\n| p50 µs | p99 µs | p999 µs | covered | not covered |");
    line(page, "|---|---|---|---|---|");
    let (p50, p99, p999) = (micros(times.p50), micros(times.p99), micros(times.p999));
    line(page, &format!("| {p50:.2} | {p99:.2} | {p999:.2} | {} | {} |", times.covered, times.waited));
}

fn write_agreement(page: &mut String, found: &[(Scheduling, Vec<Point>)]) {
    line(page, "\n### Raft writes, three nodes\n");
    line(
        page,
        "| scheduling | callers | writes/s | p50 ms | p99 ms | prototype: writes/s | p50 ms | p99 ms | p50 ratio |",
    );
    line(page, "|---|---|---|---|---|---|---|---|---|");
    for (scheduling, points) in found {
        for (point, before) in points.iter().zip(scheduling.prototype()) {
            let (name, callers, rate) = (scheduling.name(), point.callers, point.per_second);
            let [p50, p99] = [point.p50_micros, point.p99_micros].map(|micros| f64::from(micros) / 1_000.0);
            let (its_rate, its_p50, its_p99) = (before.per_second, before.p50, before.p99);
            let ratio = p50 / its_p50;
            line(
                page,
                &format!(
                    "| {name} | {callers} | {rate:.0} | {p50:.2} | {p99:.2} | {its_rate:.0} | {its_p50:.2} | {its_p99:.2} | {ratio:.2} |"
                ),
            );
        }
    }
}

fn line(page: &mut String, text: &str) {
    writeln!(page, "{text}").expect("writing to a text cannot fail");
}

/// The targets in the order in which they were measured.
fn targets(samples: &[Sample]) -> Vec<&'static str> {
    let mut names = Vec::new();
    for sample in samples {
        if !names.contains(&sample.target) {
            names.push(sample.target);
        }
    }
    names
}

fn row(samples: &[Sample], body: &str, target: &str) -> String {
    let own: Vec<&Sample> = samples.iter().filter(|s| s.workload == body && s.target == target).collect();
    let of = |figure: fn(&Sample) -> f64| median(own.iter().map(|sample| figure(sample)));
    let errors: u64 = own.iter().map(|sample| sample.found.errors).sum();
    format!(
        "| {body} | {target} | {:.0} | {:.0} | {:.2} | {:.2} | {errors} |",
        of(|s| s.found.per_second),
        of(|s| s.cpu * 1_000.0),
        cpu_ratio(samples, body, target, "bare"),
        cpu_ratio(samples, body, target, "nginx"),
    )
}

/// The median over the rounds of CPU to CPU within the round.
fn cpu_ratio(samples: &[Sample], body: &str, target: &str, to: &str) -> f64 {
    median(cpu_ratios(samples, body, target, to))
}

fn cpu_ratios(samples: &[Sample], body: &str, target: &str, to: &str) -> Vec<f64> {
    let cpu = |round: usize, target: &str| {
        let sample = samples.iter().find(|s| s.round == round && s.workload == body && s.target == target)?;
        // Failed requests use CPU too, which would be charged to the others.
        (sample.found.errors == 0).then_some(sample.cpu)
    };
    let rounds = samples.iter().filter(|s| s.workload == body && s.target == target).map(|s| s.round);
    rounds
        .filter_map(|round| Some(cpu(round, target)? / cpu(round, to)?))
        .filter(|ratio| ratio.is_finite())
        .collect()
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1_000.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::Found;

    #[test]
    fn a_ratio_is_taken_within_its_round() {
        let sample =
            |round, target, cpu| Sample { round, workload: "small", target, found: Found::default(), cpu };
        let slow_round = [sample(1, "bare", 1.0), sample(1, "quorate", 2.0)];
        let fast_round = [sample(2, "bare", 0.1), sample(2, "quorate", 0.2)];
        let samples: Vec<Sample> = slow_round.into_iter().chain(fast_round).collect();
        assert!((cpu_ratio(&samples, "small", "quorate", "bare") - 2.0).abs() < 1e-9);
        assert_eq!(targets(&samples), ["bare", "quorate"]);
        let failed = Sample { found: Found { errors: 1, ..Found::default() }, ..slow_round[0] };
        assert!(cpu_ratios(&[failed, slow_round[1]], "small", "quorate", "bare").is_empty());
    }
}
