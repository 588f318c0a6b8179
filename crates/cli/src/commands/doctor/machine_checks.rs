//! The checks of a node's configuration file and its machine. They work whether or not the node runs.

use super::findings::{Findings, Severity, severity_of};
use quorate_domain::Clock;
use quorate_node::internal::is_member;
use quorate_node::{ConfigFile, FirstStart, Settings, SystemClock};
use rustix::fs::statvfs;
use rustix::process::{Resource, getrlimit};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The fsync test writes a block of a commit's size, [`SYNCS`] times.
const BLOCK: [u8; 4096] = [0x5A; 4096];
const SYNCS: usize = 50;
const SLOW_SYNC: Duration = Duration::from_millis(50);
const BAD_SYNC: Duration = Duration::from_millis(500);
/// The recommended limit on open files: two for each request, and some for peers and storage.
const FILES_RECOMMENDED: u64 = 65_536;
const FILES_MIN: u64 = 4_096;

/// Checks the configuration file and the machine.
pub(super) fn examine(config: &Path, findings: &mut Findings) {
    let settings = match ConfigFile::read(config).and_then(|file| file.settings_to_serve()) {
        Ok((settings, _)) => settings,
        Err(error) => {
            let next = "correct the file; `quorate config validate FILE` checks it again";
            findings.add("file", (Severity::Fail, error.to_string().replace('\n', " ")), next);
            return;
        }
    };
    findings.ok("file", format!("{} is valid", config.display()));
    secrets(config, &settings, findings);
    for problem in settings.beginning.unresolved_credentials() {
        findings.add("credentials", (Severity::Warn, problem), "give the node that variable or file");
    }
    open_files(findings);
    if !settings.data_dir.exists() {
        findings.ok("data", format!("{} will be created", settings.data_dir.display()));
        return;
    }
    permissions(&settings.data_dir, findings);
    disk_space(&settings, findings);
    syncs(&settings.data_dir, findings);
}

fn permissions(dir: &Path, findings: &mut Findings) {
    match mode(dir) {
        Ok(0) => findings.ok("data", format!("{} is accessible only to its owner", dir.display())),
        Ok(_) => {
            let message = format!("{} holds secrets and is accessible to other users", dir.display());
            findings.add("data", (Severity::Fail, message), "chmod 700 it");
        }
        Err(error) => {
            findings.add(
                "data",
                (Severity::Fail, format!("{}: {error}", dir.display())),
                "run this as the user of the node",
            );
        }
    }
}

/// Returns the permission bits of the group and of other users.
fn mode(path: &Path) -> io::Result<u32> {
    Ok(path.metadata()?.permissions().mode() & 0o077)
}

/// Checks the permissions of the join token file, and of the files that the configuration refers to.
fn secrets(config: &Path, settings: &Settings, findings: &mut Findings) {
    let text = quorate_input::text::read(config).unwrap_or_default();
    let mut files: Vec<PathBuf> = named_files(&text);
    if let FirstStart::Join(token) = &settings.cluster.first_start
        && (token.exists() || !is_member(&settings.data_dir))
    {
        files.push(token.clone());
    }
    for file in files {
        let shown = file.display();
        let next = "chmod 600 it";
        match mode(&file) {
            Ok(0) => findings.ok("secrets", format!("{shown} is accessible only to its owner")),
            Ok(_) => {
                findings.add(
                    "secrets",
                    (Severity::Warn, format!("{shown} is accessible to other users")),
                    next,
                );
            }
            Err(error) => {
                findings.add(
                    "secrets",
                    (Severity::Warn, format!("{shown}: {error}")),
                    "make sure that the node can read it",
                );
            }
        }
    }
}

/// Returns the paths of all `${file:PATH}` references.
fn named_files(text: &str) -> Vec<PathBuf> {
    let ends = text.split("${file:").skip(1).filter_map(|rest| rest.split_once('}'));
    ends.map(|(path, _)| PathBuf::from(path)).collect()
}

fn open_files(findings: &mut Findings) {
    // A node raises its soft limit to the hard limit.
    let limit = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX);
    let state = match limit {
        FILES_RECOMMENDED.. => Severity::Ok,
        FILES_MIN..FILES_RECOMMENDED => Severity::Warn,
        0..FILES_MIN => Severity::Fail,
    };
    let next = "raise the node's limit, for example with systemd's LimitNOFILE=; each request needs two";
    findings.add("open files", (state, format!("this shell's hard limit is {limit}")), next);
}

fn disk_space(settings: &Settings, findings: &mut Findings) {
    let found = match statvfs(&settings.data_dir) {
        Ok(found) => found,
        Err(error) => {
            findings.add("room", (Severity::Fail, error.to_string()), "check that the disk is mounted");
            return;
        }
    };
    let used = found.f_blocks.saturating_sub(found.f_bfree);
    let percent = (used * 100).div_ceil(used.saturating_add(found.f_bavail).max(1));
    let limits = settings.machine;
    let left = found.f_bavail.saturating_mul(found.f_frsize);
    let state = if left > limits.headroom_bytes {
        Severity::Ok
    } else {
        severity_of(percent, u64::from(limits.warn_percent), u64::from(limits.read_only_percent))
    };
    let left = left >> 20;
    findings.add(
        "room",
        (state, format!("the disk is {percent} % full, with {left} MiB free")),
        "free some disk space",
    );
}

fn syncs(dir: &Path, findings: &mut Findings) {
    let path = dir.join("doctor.tmp");
    let measured = measure(&path);
    // A leftover file would be small, and the next run overwrites it.
    let removed = std::fs::remove_file(&path);
    match measured.and_then(|slowest| removed.map(|()| slowest)) {
        Ok(slowest) => {
            let state = severity_of(slowest, SLOW_SYNC, BAD_SYNC);
            let message = format!(
                "the slowest of {SYNCS} writes of 4 KiB took {:.1} ms",
                slowest.as_secs_f64() * 1_000.0
            );
            findings.add(
                "fsync",
                (state, message),
                "give the node a disk of its own, or a faster one: every change waits for it",
            );
        }
        Err(error) => {
            findings.add("fsync", (Severity::Fail, error.to_string()), "run this as the user of the node");
        }
    }
}

/// Returns the duration of the slowest of [`SYNCS`] synced writes.
fn measure(path: &Path) -> io::Result<Duration> {
    let clock = SystemClock::start();
    let mut file = std::fs::File::create(path)?;
    let mut slowest = Duration::ZERO;
    for _ in 0..SYNCS {
        let started = clock.mono();
        file.write_all(&BLOCK)?;
        file.sync_data()?;
        slowest = slowest.max(clock.mono().since(started));
    }
    Ok(slowest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_references_are_found() {
        let text = "a = \"${file:/run/a}\"\nb = \"Bearer ${file:/run/b} ${env:C}\"";
        assert_eq!(named_files(text), ["/run/a", "/run/b"].map(PathBuf::from));
    }
}
