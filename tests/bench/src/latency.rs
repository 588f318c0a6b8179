//! An open loop: requests start on a schedule, and their latency counts from the time at which they were due.
//!
//! A target that stalls is therefore charged for every request that it delays.

use crate::arguments::Plan;
use crate::goals::Goals;
use crate::plot::{self, Bar};
use crate::report::ONE_NODE;
use crate::sample::Sample;
use crate::statistics::{median, quantile};
use crate::target::Target;
use crate::workloads::{NATIVE, SMALL, Workload};
use crate::{bare, clock};
use anyhow::{Result, anyhow, ensure};
use std::fmt::Write as _;
use std::time::{Duration, Instant};

/// Each sender is a thread, because Tokio's timers are only exact to a millisecond.
const SENDERS: u32 = 16;
const START_DELAY: Duration = Duration::from_millis(50);

/// Microseconds until the first byte at p50, and until the end at p50 and p99.
type Times = [f64; 3];

/// Loads each target with half of what one node sustained in `samples`. The first target is the provider itself.
pub(crate) fn measure(
    plan: &Plan,
    targets: &[Target],
    samples: &[Sample],
    goals: &mut Goals,
) -> Result<String> {
    let (rounds, slice, mut bars) = (plan.rounds, 2 * plan.slice, Vec::new());
    let mut table =
        "| workload | requests/s | target | first byte p50 ms | p50 ms | p99 ms | p99 added, ms |\n\
        |---|---|---|---|---|---|---|\n"
            .to_owned();
    for workload in [SMALL, NATIVE] {
        let own = samples.iter().filter(|it| it.workload == workload.name && it.target == ONE_NODE);
        let rate = median(own.map(|sample| sample.found.per_second)) / 2.0;
        if rate == 0.0 {
            continue;
        }
        let round = |_| targets.iter().map(|it| run(it, &workload, rate, slice)).collect::<Result<Vec<_>>>();
        let all = (0..rounds).map(round).collect::<Result<Vec<_>>>()?;
        for (index, target) in targets.iter().enumerate() {
            let [first, p50, p99] = [0, 1, 2].map(|at| median(all.iter().map(|it| it[index][at])) / 1_000.0);
            let added = median(all.iter().map(|it| it[index][2] - it[0][2])) / 1_000.0;
            let (name, target) = (workload.name, target.name);
            bars.extend((index > 0).then_some(Bar { group: name, name: target, value: added }));
            writeln!(
                table,
                "| {name} | {rate:.0} | {target} | {first:.2} | {p50:.2} | {p99:.2} | {added:.2} |"
            )?;
        }
        let added = |name| bars.iter().rfind(|bar: &&Bar| bar.name == name).map_or(f64::NAN, |bar| bar.value);
        let what = format!("p99 added at half load, {}: {ONE_NODE} against the bare proxy", workload.name);
        goals.add(&what, 2.0, added(ONE_NODE) / added(bare::NAME).max(0.0));
    }
    Ok(plot::save(plan.plots.as_deref(), "latency", "Latency added at p99 and half load, ms", &bars)?
        + &table)
}

fn run(target: &Target, workload: &Workload, rate: f64, slice: Duration) -> Result<Times> {
    let (request, gap) = (&workload.request(&target.key), Duration::from_secs_f64(1.0 / rate));
    let start = clock::now() + START_DELAY;
    let (mut firsts, mut ends): (Vec<_>, Vec<_>) = std::thread::scope(|scope| {
        let schedule = |sender| (0..).map(move |turn| start + gap * (turn * SENDERS + sender));
        let spawn = |it| {
            scope.spawn(move || send(target, request, schedule(it).take_while(|due| *due < start + slice)))
        };
        let senders: Vec<_> = (0..SENDERS).map(spawn).collect();
        let joined = senders.into_iter().map(|it| it.join().map_err(|_| anyhow!("a sender panicked"))?);
        joined.collect::<Result<Vec<_>>>().map(|all| all.into_iter().flatten().unzip())
    })?;
    Ok([quantile(&mut firsts, 500), quantile(&mut ends, 500), quantile(&mut ends, 990)].map(f64::from))
}

/// Returns the microseconds until the first byte and until the end of each response.
fn send(target: &Target, request: &[u8], schedule: impl Iterator<Item = Instant>) -> Result<Vec<(u32, u32)>> {
    tokio::runtime::Builder::new_current_thread().enable_io().build()?.block_on(async {
        let (mut connection, mut times) = (target.connect(0).await?, Vec::new());
        for due in schedule {
            std::thread::sleep(due.saturating_duration_since(clock::now()));
            connection.start(request).await?;
            let first = clock::now() - due;
            ensure!(connection.finish().await? == 200, "a request to {} failed", target.name);
            times.push((first.as_micros().try_into()?, (clock::now() - due).as_micros().try_into()?));
        }
        Ok(times)
    })
}
