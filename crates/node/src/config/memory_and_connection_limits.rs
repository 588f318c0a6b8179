//! How much client load a node admits: memory for requests, and connections. The defaults follow the machine.

use crate::config::collect_all_problems::Problems;
use crate::config::file_format::Limits;
use quorate_gateway::memory_needed_for;
use quorate_gateway::server::CONNECTIONS_MAX;
use rustix::process::{Resource, getrlimit};
use std::fs;
use std::path::Path;

/// The cap on the default without a cgroup limit, because the node may then share the machine.
const WITHOUT_CGROUP_BYTES_MAX: usize = 1 << 30;
/// File descriptors for storage, peers and the admin port.
const RESERVED_FILES: usize = 256;

/// The limits of the client port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capacity {
    /// The memory of all requests in flight, in bytes.
    pub in_flight_bytes: usize,
    /// The most open connections.
    pub connections: usize,
}

impl Capacity {
    pub(crate) fn check(limits: &Limits, problems: &mut Problems) -> Self {
        let needed = memory_needed_for(limits.body_bytes_max);
        if (1..needed).contains(&limits.in_flight_bytes_max) {
            problems.add(
                "limits.in_flight_bytes_max",
                format!(
                    "must be at least {} MiB to admit a body of limits.body_bytes_max; or lower that",
                    needed.div_ceil(1 << 20)
                ),
            );
        }
        let stated = |value: usize| Some(value).filter(|value| *value > 0);
        let read = |path: &Path| fs::read_to_string(path).ok();
        Self {
            in_flight_bytes: stated(limits.in_flight_bytes_max)
                .unwrap_or_else(|| default_bytes(&read).max(needed)),
            connections: stated(limits.connections_max).unwrap_or_else(default_connections),
        }
    }
}

/// Returns half of the node's memory. The rest is for the replicated state, the cache and records.
fn default_bytes(read: &dyn Fn(&Path) -> Option<String>) -> usize {
    let kibibytes =
        |text: String| text.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse::<usize>().ok();
    let machine = read("/proc/meminfo".as_ref()).and_then(kibibytes).map_or(usize::MAX, |it| it << 10);
    // Version 1 of cgroups reports "no limit" as a huge number.
    let limit = cgroup_limit(read).filter(|limit| *limit < machine);
    limit.map_or((machine / 2).min(WITHOUT_CGROUP_BYTES_MAX), |limit| limit / 2)
}

/// Returns the lowest memory limit of the process's control group and its ancestors, in version 1 or 2.
fn cgroup_limit(read: &dyn Fn(&Path) -> Option<String>) -> Option<usize> {
    let lowest = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, file) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            "memory" => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let limit =
            |group: &Path| read(&Path::new(root).join(group).join(file))?.trim().parse::<usize>().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    };
    read("/proc/self/cgroup".as_ref())?.lines().filter_map(lowest).min()
}

/// Returns the default connection limit, which leaves each request one file descriptor for its provider. It
/// uses the hard limit on open files, because `quorate serve` raises the soft limit to it.
fn default_connections() -> usize {
    let files =
        getrlimit(Resource::Nofile).maximum.and_then(|it| usize::try_from(it).ok()).unwrap_or(usize::MAX);
    (files.saturating_sub(RESERVED_FILES) / 2).clamp(1, CONNECTIONS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mebibytes(cgroup: &str, files: &[(&str, &str)]) -> usize {
        let common =
            [("/proc/self/cgroup", cgroup), ("/proc/meminfo", "MemTotal:  8388608 kB\nMemFree: 1 kB\n")];
        let read = |path: &Path| Some(files.iter().chain(&common).find(|it| path == it.0)?.1.to_owned());
        default_bytes(&read) >> 20
    }

    #[test]
    fn the_default_is_half_of_the_lowest_limit_and_else_at_most_a_gibibyte() {
        assert_eq!(mebibytes("0::/\n", &[("/sys/fs/cgroup/memory.max", "4294967296\n")]), 2_048);
        let nested =
            [("/sys/fs/cgroup/a/b/memory.max", "max\n"), ("/sys/fs/cgroup/a/memory.max", "1073741824\n")];
        assert_eq!(mebibytes("0::/a/b\n", &nested), 512);
        let version_1 = |limit| [("/sys/fs/cgroup/memory/memory.limit_in_bytes", limit)];
        assert_eq!(mebibytes("5:cpu:/\n4:memory:/docker/1\n", &version_1("536870912\n")), 256);
        assert_eq!(mebibytes("4:memory:/\n", &version_1("9223372036854771712\n")), 1_024);
        assert_eq!(mebibytes("0::/\n", &[]), 1_024);
        assert_eq!(mebibytes("0::/\n", &[("/proc/meminfo", "MemTotal: 1048576 kB\n")]), 512);
    }
}
