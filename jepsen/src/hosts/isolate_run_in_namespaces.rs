//! Isolates a run in its own network, mount and PID namespaces.
//!
//! The harness runs as PID 1 inside them. When it exits, the kernel kills every other process there. The
//! networks, mounts and in-memory disks disappear with the last process.

use super::run_system_commands::run;
use anyhow::{Context, Result, ensure};
use std::process::ExitCode;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

/// The internal flag that tells the harness that it is inside the namespaces.
pub(crate) const INSIDE: &str = "--inside";
/// The exit code of an inconclusive run.
pub(crate) const NO_VERDICT: u8 = 2;
/// The private tmpfs that holds all of a run's files except its results. It hides the machine's own `/run`.
pub(crate) const FOLDER: &str = "/run";
/// The offset that the inner process adds to its verdict's exit code. The codes of `unshare`, `setpriv` and a
/// panic (101) are smaller, so they cannot be mistaken for a verdict.
pub(crate) const VERDICT_OFFSET: u8 = 110;
/// The command prefix that enters the namespaces. `unshare` dies with this process, and the inner process
/// dies with `unshare`.
const UNSHARE: &str =
    "setpriv --pdeathsig KILL -- unshare --net --mount --pid --fork --kill-child --mount-proc --";

/// Runs the current command again inside new namespaces, and returns its verdict's exit code. On SIGINT or
/// SIGTERM, returns [`NO_VERDICT`] at once.
///
/// Call this from the main thread, because the child is killed when the thread that spawned it ends.
///
/// # Errors
/// Fails if the user is not root, or if a util-linux program is missing.
pub(crate) async fn enter() -> Result<ExitCode> {
    ensure!(rustix::process::geteuid().is_root(), "this needs root: it creates its own networks and disks");
    let mut argv = UNSHARE.split(' ');
    let mut command = Command::new(argv.next().unwrap_or_default());
    command.args(argv).arg(std::env::current_exe()?).args(std::env::args_os().skip(1)).arg(INSIDE);
    let mut inside = command.kill_on_drop(true).spawn().context("cannot run setpriv")?;
    let (mut interrupted, mut terminated) =
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let code = tokio::select! {
        ended = inside.wait() => ended?.code(),
        _ = interrupted.recv() => None,
        _ = terminated.recv() => None,
    };
    Ok(ExitCode::from(verdict(code)))
}

/// Decodes the inner process's exit code.
fn verdict(code: Option<i32>) -> u8 {
    let verdict = code.and_then(|code| u8::try_from(code).ok()?.checked_sub(VERDICT_OFFSET));
    verdict.filter(|verdict| *verdict <= NO_VERDICT).unwrap_or(NO_VERDICT)
}

/// Mounts [`FOLDER`] and brings up the loopback interface inside the namespaces.
///
/// # Errors
/// Fails if this process is not PID 1, or may not mount file systems and configure networks.
pub(crate) async fn set_up() -> Result<()> {
    ensure!(std::process::id() == 1, "{INSIDE} is an internal flag: leave it out");
    run(&format!("mount -t tmpfs -o mode=0700 quorate-jepsen {FOLDER}")).await.context("this needs root")?;
    run("ip link set lo up").await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_exit_codes_carry_no_verdict() {
        let decoded = |code: u8| verdict(Some(i32::from(VERDICT_OFFSET + code)));
        assert_eq!([0, 1, 2].map(decoded), [0, 1, 2]);
        // A panic, the codes of `unshare` itself, and a killed process.
        let others = [Some(101), Some(1), Some(0), Some(137), None];
        assert_eq!(others.map(verdict), [NO_VERDICT; 5]);
    }
}
