//! Where a run lives: namespaces of its own, whose first process it is. When that ends, the kernel ends all others in them, and networks, mounts and disks
//! in memory go with the last.

use super::setup_commands::run;
use anyhow::{Context, Result, ensure};
use std::process::ExitCode;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

/// Tells the process that it is inside. Not for people.
pub(crate) const INSIDE: &str = "--inside";
/// The exit code of a run that shows nothing.
pub(crate) const NO_VERDICT: u8 = 2;
/// Everything of a run but its results is under this folder, which outside is another one.
pub(crate) const FOLDER: &str = "/run";
/// What the exit code begins with if there was a verdict: of `unshare`, of `setpriv` and after a panic (101) it is smaller, and nobody knows then what was found.
pub(crate) const VERDICT_OFFSET: u8 = 110;
/// Each ends with its parent: this process, `unshare`, and the first process inside.
const UNSHARE: &str =
    "setpriv --pdeathsig KILL -- unshare --net --mount --pid --fork --kill-child --mount-proc --";

/// Runs the same command inside, and ends with its verdict; at a signal it ends at once, without one. For the thread that lives as long as the process: what it starts ends
/// with it.
///
/// # Errors
/// Whoever runs this is not root, or a program of util-linux is missing.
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

/// What the first process inside found, by its exit code.
fn verdict(code: Option<i32>) -> u8 {
    let verdict = code.and_then(|code| u8::try_from(code).ok()?.checked_sub(VERDICT_OFFSET));
    verdict.filter(|verdict| *verdict <= NO_VERDICT).unwrap_or(NO_VERDICT)
}

/// Makes the place fit to live in.
///
/// # Errors
/// The kernel or the user may not mount or set up networks: who is not root cannot run this.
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
        // A panic, what `unshare` says of itself, and of one that was killed.
        let others = [Some(101), Some(1), Some(0), Some(137), None];
        assert_eq!(others.map(verdict), [NO_VERDICT; 5]);
    }
}
