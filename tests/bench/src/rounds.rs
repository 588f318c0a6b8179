//! The measurement: every round measures every target with every body once, in turn.

use crate::admission;
use crate::agreement::{self, Scheduling};
use crate::arguments::Plan;
use crate::goals::Goals;
use crate::litellm::{self, is_litellm};
use crate::machine;
use crate::process::{self, MEASURED_CORE, OTHER_CORE};
use crate::quorate::{self, Cluster};
use crate::records;
use crate::report::{self, BASELINE, ONE_NODE, Report, THREE_NODES, WITH_TLS};
use crate::sample::{Sample, sample};
use crate::startup;
use crate::target::{self, Target};
use crate::tls::Certificate;
use crate::workloads::{HUGE, WORKLOADS};
use crate::writes;
use crate::{
    access, content, instructions, latency, long_tail, memory, mixed_traffic, nginx, people, routing, scale,
    soak, tools,
};
use anyhow::{Result, ensure};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

/// Before anything counts, each target has run this long with each body.
const WARM_UP: Duration = Duration::from_millis(500);

const PARTS: [&str; 12] = [
    "traffic",
    "mixed",
    "memory",
    "scale",
    "long-tail",
    "people",
    "records",
    "content",
    "production",
    "access",
    "tools",
    "routing",
];
/// For LiteLLM and for 4 MB bodies. A request can take a tenth of a second, so more would outlast the round.
const FEW_CONNECTIONS: usize = 4;

/// Measures and writes the report.
pub(crate) async fn measure(plan: &Plan) -> Result<()> {
    let machine = machine::describe();
    process::stay_on(OTHER_CORE)?;
    let folder = tempfile::tempdir()?;
    let (upstream, _upstream) = target::upstream(folder.path()).await?;
    let (canned, _canned) = target::canned(folder.path()).await?;
    let binaries = [(BASELINE, &plan.baseline), (ONE_NODE, &plan.quorate)];
    let binaries: Vec<_> =
        binaries.into_iter().filter_map(|(name, path)| Some((name, path.as_deref()?))).collect();
    if let (Some(binary), Some(counts)) = (&plan.quorate, &plan.instructions) {
        return instructions::check(binary, counts, canned).await;
    }
    if let Some(minutes) = plan.soak_minutes {
        println!("Machine: {machine}.");
        return soak::run(plan, minutes.get(), upstream, canned).await;
    }
    let Plan { rounds, slice, connections, .. } = plan;
    let run = format!("Machine: {machine}.\nRun: {rounds} rounds of {slice:?}, {connections} connections.\n");
    let (mut goals, mut sections, mut failed) = (Goals::default(), String::new(), Vec::new());
    let only = if PARTS.contains(&plan.only.as_str()) { plan.only.as_str() } else { "traffic" };
    for part in PARTS.into_iter().filter(|part| plan.only.is_empty() || *part == only) {
        eprintln!("bench: {part}");
        let section = match (part, plan.quorate.as_deref()) {
            ("traffic", _) => compare(plan, &binaries, folder.path(), canned, &mut goals).await,
            ("memory", Some(_)) => memory::measure(&binaries, canned, &mut goals).await,
            ("mixed", Some(binary)) => mixed_traffic::measure(plan, binary, canned).await,
            ("scale", Some(binary)) => scale::measure(plan, binary, canned, &mut goals).await,
            ("long-tail", Some(_)) => long_tail::measure(plan, &binaries, canned, &mut goals).await,
            ("people", Some(binary)) => people::measure(plan, binary, canned, &mut goals).await,
            ("records", Some(binary)) => records::measure(plan, binary, upstream).await,
            ("content", Some(binary)) => content::measure(plan, binary, upstream).await,
            ("production", Some(binary)) => {
                content::conversation::measure(plan, binary, canned, &mut goals).await
            }
            ("access", Some(binary)) => access::measure(plan, binary, upstream, &mut goals).await,
            ("tools", Some(binary)) => tools::measure(plan, binary, canned, &mut goals).await,
            ("routing", Some(binary)) => routing::measure(plan, binary, canned, &mut goals).await,
            (_, _) => Ok(String::new()),
        };
        match section {
            Ok(section) => sections += &section,
            Err(error) => {
                eprintln!("bench: {part} failed: {error:#}");
                failed.push(part);
            }
        }
        // Saved after each part, so that an interrupted run keeps what it has measured.
        if let Some(path) = &plan.report {
            fs::write(path, format!("{run}{sections}"))?;
        }
    }
    if plan.report.is_none() {
        println!("{run}{sections}");
    }
    println!("{}", goals.table());
    ensure!(failed.is_empty(), "these parts failed: {}", failed.join(", "));
    Ok(())
}

/// Measures the targets side by side.
async fn compare(
    plan: &Plan,
    binaries: &[(&'static str, &Path)],
    folder: &Path,
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<String> {
    let startup = startup::measure(binaries, upstream).await?;
    let mut clusters = start_clusters(plan, folder, upstream).await?;
    let mut times = Vec::new();
    for cluster in &mut clusters {
        times.push((cluster.target.name, writes::measure(&mut cluster.leader).await?));
    }
    let admission = admission::of_a_process()?;
    let mut agreement = Vec::new();
    for scheduling in Scheduling::allowed() {
        agreement.push((scheduling, agreement::measure(folder, scheduling).await?));
    }
    let mut targets = vec![
        target::direct(folder).await?,
        nginx::proxy(folder, upstream, None).await?,
        target::bare(folder, upstream).await?,
    ];
    targets.extend(clusters.into_iter().map(|cluster| cluster.target));
    let tls = Certificate::create(folder)?;
    let (tls_upstream, _front) = nginx::tls_front(folder, upstream, &tls).await?;
    targets.push(nginx::proxy(folder, tls_upstream, Some(&tls)).await?);
    if let Some(binary) = &plan.quorate {
        targets.push(quorate::start_with_tls(WITH_TLS, &tls, binary, folder, tls_upstream).await?.target);
    }
    if let Some(program) = &plan.litellm {
        for name in [litellm::RUST_FRONT, litellm::PYTHON] {
            targets.push(litellm::start(name, program, folder, upstream).await?);
        }
    }
    let samples = sample_all(plan, &targets).await?;
    // The others could not keep up with the open loop, or would take the core from the target that is measured.
    targets.retain(|target| {
        target.addresses.len() == 1 && target.tls.is_none() && !is_litellm(target) && target.name != BASELINE
    });
    let latency = latency::measure(plan, &targets, &samples, goals)?;
    report::write(&Report { plan, samples, latency, writes: times, admission, agreement, startup }, goals)
}

async fn start_clusters(plan: &Plan, folder: &Path, upstream: SocketAddr) -> Result<Vec<Cluster>> {
    let wanted =
        [(BASELINE, 1, &plan.baseline), (ONE_NODE, 1, &plan.quorate), (THREE_NODES, 3, &plan.quorate)];
    let mut clusters = Vec::new();
    for (name, nodes, binary) in wanted {
        if let Some(binary) = binary {
            clusters.push(quorate::start((name, nodes, MEASURED_CORE), binary, folder, upstream).await?);
        }
    }
    Ok(clusters)
}

async fn sample_all(plan: &Plan, targets: &[Target]) -> Result<Vec<Sample>> {
    let mut samples = Vec::new();
    for round in 0..=plan.rounds {
        for workload in WORKLOADS.iter().filter(|workload| workload.name.starts_with(&plan.body)) {
            let is_wanted = |target: &&Target| plan.only == "traffic" || target.name.contains(&plan.only);
            let mut order: Vec<_> = targets.iter().filter(is_wanted).collect();
            // Every other round runs backwards, so that no target always follows the same one.
            if round % 2 == 0 {
                order.reverse();
            }
            for target in order {
                // Round 0 warms up and does not count.
                let slice = if round == 0 { WARM_UP } else { plan.slice };
                let is_slow = is_litellm(target) || workload.name == HUGE.name;
                let connections = if is_slow { FEW_CONNECTIONS } else { plan.connections };
                let (found, cpu) = sample(target, workload, connections, slice).await?;
                if round > 0 {
                    samples.push(Sample { round, workload: workload.name, target: target.name, found, cpu });
                }
            }
        }
        eprintln!("bench: round {round} of {}", plan.rounds);
    }
    Ok(samples)
}
