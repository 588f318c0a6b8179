//! The samples of a soak, and the rules for a steady state.

use crate::goals::{Goals, MEMORY_SPREAD_MAX};
use crate::plot;
use crate::process::anonymous_mib;
use crate::startup::resident_mib;
use crate::statistics::{late_spread, median, peak};
use crate::three_nodes::{ThreeNodes, Work};
use anyhow::{Result, ensure};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

const OF_EACH_NODE: [&str; 7] = [
    "anonymous MiB",
    "file descriptors",
    "Raft MiB",
    "journal MiB",
    "records MiB",
    "totals MiB",
    "resident MiB",
];
const OF_THE_CLUSTER: [&str; 3] =
    ["log entries per request", "kB written per request and node", "CPU ms per request"];

/// One series for each name in [`OF_EACH_NODE`] and node, and one for each in [`OF_THE_CLUSTER`].
#[derive(Debug, Default)]
pub(super) struct History {
    nodes: [[Vec<f64>; 3]; OF_EACH_NODE.len()],
    cluster: [Vec<f64>; OF_THE_CLUSTER.len()],
}

impl History {
    pub(super) fn sample(&mut self, cluster: &ThreeNodes) -> Result<()> {
        for (node, target) in cluster.nodes.iter().enumerate() {
            let (id, disk) = (target.process.id(), |name| disk_mib(&cluster.data_dir(node).join(name)));
            let descriptors = fs::read_dir(format!("/proc/{id}/fd"))?.count() as f64;
            let (raft, totals) = (disk("raft") + disk("snapshots"), disk("records/spend"));
            let (journal, records) = (disk("journal"), disk("records") - totals);
            let values = [anonymous_mib(id), descriptors, raft, journal, records, totals, resident_mib(id)?];
            self.nodes.iter_mut().zip(values).for_each(|(series, value)| series[node].push(value));
        }
        Ok(())
    }

    /// Adds a minute's work per request, and returns the latest figures as one line.
    pub(super) fn end_minute(&mut self, each: Work) -> String {
        let values = [each.entries, each.written_kb, each.cpu_micros / 1e3];
        self.cluster.iter_mut().zip(values).for_each(|(series, value)| series.push(value));
        let latest = |(name, lines): plot::Panel<'_>| {
            let values = lines.iter().filter_map(|line| line.last());
            values.fold(name.to_owned(), |text, value| format!("{text} {}", (value * 100.0).round() / 100.0))
        };
        self.panels().map(latest).collect::<Vec<_>>().join(", ")
    }

    pub(super) fn plot(&self, minutes: u32) -> Result<String> {
        plot::draw_lines(&self.panels().collect::<Vec<_>>(), minutes)
    }

    /// Adds the worst node's figures to the goals, and fails if one is over its limit.
    pub(super) fn check(&self, goals: &mut Goals) -> Result<()> {
        let [memory, descriptors, raft, ..] =
            self.nodes.each_ref().map(|it| it.each_ref().map(Vec::as_slice));
        let mut is_steady = true;
        for (what, limit, of_nodes) in [
            (
                "anonymous memory in the second half: highest mean against lowest",
                MEMORY_SPREAD_MAX,
                memory.map(late_spread),
            ),
            (
                "file descriptors: the last quarter's median against the earlier one",
                1.1,
                descriptors.map(|it| late_growth(it, |part| median(part.iter().copied()))),
            ),
            (
                "Raft's files: the last quarter's peak against the earlier one",
                1.1,
                raft.map(|it| late_growth(it, lasting_peak)),
            ),
        ] {
            goals.add(what, limit, peak(&of_nodes));
            is_steady &= of_nodes.iter().all(|found| *found <= limit);
        }
        ensure!(is_steady, "the nodes did not reach a steady state");
        Ok(())
    }

    fn panels(&self) -> impl Iterator<Item = plot::Panel<'_>> {
        let of_nodes = OF_EACH_NODE.into_iter().zip(self.nodes.iter().map(|lines| &lines[..]));
        of_nodes.chain(OF_THE_CLUSTER.into_iter().zip(self.cluster.chunks(1)))
    }
}

/// Returns a statistic of the last quarter against that of the time before it.
fn late_growth(series: &[f64], statistic: fn(&[f64]) -> f64) -> f64 {
    let (early, late) = series.split_at(series.len() * 3 / 4);
    statistic(late) / statistic(early)
}

/// Returns the highest level that two samples in a row reach.
///
/// Each compaction of RocksDB preallocates its output for some milliseconds, which a single sample meets only by chance.
fn lasting_peak(series: &[f64]) -> f64 {
    series.windows(2).map(|pair| pair[0].min(pair[1])).fold(0.0, f64::max)
}

/// Returns the space allocated to a file or directory. A file that is deleted meanwhile counts as empty.
fn disk_mib(path: &Path) -> f64 {
    let below: f64 = fs::read_dir(path).into_iter().flatten().flatten().map(|it| disk_mib(&it.path())).sum();
    below + fs::metadata(path).map_or(0.0, |it| it.blocks() as f64 / 2_048.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warming_up_and_cycles_are_steady_but_one_growing_series_of_one_node_is_not() {
        let series = |slope: f64| {
            (0..120).map(|at| f64::from(at.min(20) * 10 + at % 14) + slope * f64::from(at)).collect()
        };
        for growing in [None, Some(0), Some(1), Some(2)] {
            let mut history = History::default();
            history.nodes.as_flattened_mut().fill(series(0.0));
            if let Some(figure) = growing {
                history.nodes[figure][2] = series(2.0);
            }
            assert_eq!(history.check(&mut Goals::default()).is_ok(), growing.is_none(), "{growing:?}");
        }
    }

    #[test]
    fn a_late_spike_of_rafts_files_counts_only_if_it_lasts() {
        for (samples, is_steady) in [(1, true), (2, false)] {
            let mut history = History::default();
            history.nodes.as_flattened_mut().fill(vec![30.0; 120]);
            history.nodes[2][0][100..][..samples].fill(46.0);
            assert_eq!(history.check(&mut Goals::default()).is_ok(), is_steady, "{samples}");
        }
    }
}
