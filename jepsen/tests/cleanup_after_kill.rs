//! Tests that a killed harness leaves no process and no loop device behind. Its networks disappear with their
//! last process.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::collections::BTreeSet;
use std::fs::{self, DirEntry, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

/// A stub provider that serves its folder. The harness first requests `_control`.
const PROVIDER: &str =
    "#!/bin/sh\nexec python3 -m http.server --bind \"${2%:*}\" --directory 'FOLDER' \"${2##*:}\"\n";
/// A stub node that never becomes ready, so that the harness waits until it is killed.
const NODE: &str = "#!/bin/sh\nexec tail -f 'FOLDER/_control'\n";

/// Returns the command lines that contain all of `words`, from processes in any namespace.
fn running(words: &[&str]) -> Vec<String> {
    let processes = fs::read_dir("/proc").unwrap().flatten().map(|entry| entry.path().join("cmdline"));
    let lines = processes.filter_map(|file| Some(fs::read_to_string(file).ok()?.replace('\0', " ")));
    lines.filter(|line| words.iter().all(|word| line.contains(word))).collect()
}

/// Returns the loop devices that back the disk of any run's first node.
fn disks() -> BTreeSet<String> {
    let devices = fs::read_dir("/sys/block").unwrap().flatten();
    let is_disk = |device: &DirEntry| {
        let image = fs::read_to_string(device.path().join("loop/backing_file"));
        image.is_ok_and(|image| image.contains("/n1.image"))
    };
    devices.filter(is_disk).map(|device| device.file_name().display().to_string()).collect()
}

/// Returns whether `condition` becomes true within 30 seconds.
fn soon(condition: impl Fn() -> bool) -> bool {
    (0..300).any(|_| {
        thread::sleep(Duration::from_millis(100));
        condition()
    })
}

#[test]
fn nothing_is_left_of_a_run_whose_harness_was_killed() {
    if !rustix::process::geteuid().is_root() || !Path::new("/dev/net/tun").exists() {
        eprintln!("skipped: only root can break machines, and only with /dev/net/tun");
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path().to_str().unwrap();
    fs::write(folder.path().join("_control"), "{}").unwrap();
    for (name, script) in [("quorate", NODE), ("quorate-fake-provider", PROVIDER)] {
        let file = folder.path().join(name);
        fs::write(&file, script.replace("FOLDER", here)).unwrap();
        fs::set_permissions(&file, Permissions::from_mode(0o755)).unwrap();
    }
    let others = disks();
    let mut harness = Command::new(env!("CARGO_BIN_EXE_quorate-jepsen"))
        .args(["run", "--nodes", "3", "--seconds", "5"])
        .arg("--out")
        .arg(folder.path().join("out"))
        .arg("--quorate")
        .arg(folder.path().join("quorate"))
        .spawn()
        .unwrap();
    let has_started = || !running(&["tail -f", here]).is_empty() && !disks().is_subset(&others);
    assert!(soon(has_started), "it never came to a node: {:?}, {:?}", running(&[here]), disks());
    let created: BTreeSet<_> = disks().difference(&others).cloned().collect();
    harness.kill().unwrap();
    harness.wait().unwrap();
    assert!(soon(|| running(&[here]).is_empty()), "processes are left: {:?}", running(&[here]));
    assert!(soon(|| disks().is_disjoint(&created)), "disks are left: {:?}", disks());
}
