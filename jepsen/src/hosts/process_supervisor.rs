//! Supervises a host's process as a service manager would, and lets nemeses kill, pause or restart it.

use crate::history::Kind;
use crate::history::event_payload_types::ProcessEvent;
use crate::history_recorder::{Actor, Recorder};
use anyhow::{Context, Result};
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The delay before a process that exited is started again.
const RESTART_PAUSE: Duration = Duration::from_millis(500);

/// The time that a process has to stop after SIGTERM. It is longer than any node may take to drain.
const STOP_LIMIT: Duration = Duration::from_secs(120);

/// The exit codes after which a process is not restarted (`RestartPreventExitStatus` in
/// cluster/systemd/quorate.service).
const NO_RESTART_CODES: [i32; 7] = [72, 73, 74, 75, 77, 78, 79];

/// The description of a process to start.
#[derive(Clone, Debug)]
pub(crate) struct ProcessSpec {
    /// The host's name, which is also that of its network namespace.
    pub(crate) host: String,
    /// The program and its arguments.
    pub(crate) argv: Vec<String>,
    pub(crate) environment: Vec<(&'static str, PathBuf)>,
    /// The file that receives standard output and standard error.
    pub(crate) log: PathBuf,
    /// The history in which exits are recorded.
    pub(crate) recorder: Arc<Recorder>,
}

impl ProcessSpec {
    fn start(&self) -> Result<Child> {
        let log = OpenOptions::new().create(true).append(true).open(&self.log)?;
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{}", self.host)).arg("--").args(&self.argv);
        command.envs(self.environment.iter().cloned()).stdin(Stdio::null());
        command.stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        command.spawn().with_context(|| format!("cannot start {}", self.argv[0]))
    }

    fn record_exit(&self, how: String) {
        let ended = ProcessEvent { process: self.host.clone(), how };
        // If the history cannot be written, the next operation fails and ends the run.
        let _ = self.recorder.record(&Actor::other("run"), Kind::Info, "ended", ended);
    }
}

/// A handle to a supervised process.
#[derive(Debug)]
pub(crate) struct Supervisor {
    /// The faults that keep the process dead. It runs only while this set is empty.
    killed_by: watch::Sender<BTreeSet<u64>>,
    /// The faults that keep the process paused, even across a restart.
    paused_by: Arc<Mutex<BTreeSet<u64>>>,
    /// Whether the process has ever kept running after SIGTERM.
    ignored_stop: AtomicBool,
    /// The process id, while the process runs.
    pid: watch::Receiver<Option<Pid>>,
    _task: JoinSet<()>,
}

impl Supervisor {
    /// Truncates the log and starts the process in the background.
    ///
    /// # Errors
    /// Fails if the log cannot be created.
    pub(crate) fn start(spec: ProcessSpec) -> Result<Self> {
        File::create(&spec.log).with_context(|| format!("cannot write {}", spec.log.display()))?;
        let (killed_by, receiver) = watch::channel(BTreeSet::new());
        let (sender, pid) = watch::channel(None);
        let paused_by = Arc::default();
        let mut task = JoinSet::new();
        let publisher = PidPublisher { pid: sender, paused_by: Arc::clone(&paused_by) };
        task.spawn(supervise(spec, receiver, publisher));
        Ok(Self { killed_by, paused_by, ignored_stop: AtomicBool::new(false), pid, _task: task })
    }

    /// Sends SIGKILL and waits until the process is dead. It stays dead until `fault` is healed.
    pub(crate) async fn kill(&self, fault: u64) {
        self.killed_by.send_modify(|faults| _ = faults.insert(fault));
        // This fails only if the supervising task is gone, and with it the process.
        let _ = self.pid.clone().wait_for(Option::is_none).await;
    }

    /// Sends SIGSTOP. The process stays paused until `fault` is healed.
    pub(crate) fn pause(&self, fault: u64) {
        let mut paused_by = self.paused_by.lock();
        paused_by.insert(fault);
        self.signal(Signal::STOP);
    }

    /// Sends SIGTERM and waits up to [`STOP_LIMIT`] for the process to exit. The supervisor then restarts it.
    pub(crate) async fn restart(&self) {
        let before = *self.pid.borrow();
        self.signal(Signal::TERM);
        let mut pid = self.pid.clone();
        let ended = pid.wait_for(|now| *now != before || now.is_none());
        if tokio::time::timeout(STOP_LIMIT, ended).await.is_err() {
            self.ignored_stop.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the process's memory map from `/proc`.
    ///
    /// # Errors
    /// Fails if the process is not running.
    pub(crate) fn maps(&self) -> Result<String> {
        let pid = self.pid.borrow().context("a process has ended")?;
        Ok(fs::read_to_string(format!("/proc/{}/maps", pid.as_raw_nonzero()))?)
    }

    /// Returns whether the process has stopped after every SIGTERM.
    pub(crate) fn always_stopped(&self) -> bool {
        !self.ignored_stop.load(Ordering::Relaxed)
    }

    /// Ends a fault. The process runs again unless another fault keeps it dead or paused.
    pub(crate) fn heal(&self, fault: u64) {
        self.killed_by.send_modify(|faults| _ = faults.remove(&fault));
        let mut paused_by = self.paused_by.lock();
        if paused_by.remove(&fault) && paused_by.is_empty() {
            self.signal(Signal::CONT);
        }
    }

    fn signal(&self, signal: Signal) {
        send(*self.pid.borrow(), signal);
    }
}

fn send(pid: Option<Pid>, signal: Signal) {
    if let Some(pid) = pid {
        // A process that has just exited needs no signal.
        let _ = kill_process(pid, signal);
    }
}

/// The supervising task's side of the state that it shares with [`Supervisor`].
struct PidPublisher {
    pid: watch::Sender<Option<Pid>>,
    paused_by: Arc<Mutex<BTreeSet<u64>>>,
}

impl PidPublisher {
    fn publish(&self, pid: Option<Pid>) {
        // Hold the lock while publishing the id, so that a concurrent pause cannot miss the new process.
        let paused_by = self.paused_by.lock();
        self.pid.send_replace(pid);
        if !paused_by.is_empty() {
            send(pid, Signal::STOP);
        }
    }
}

async fn supervise(
    spec: ProcessSpec,
    mut killed_by: watch::Receiver<BTreeSet<u64>>,
    publisher: PidPublisher,
) {
    while killed_by.wait_for(BTreeSet::is_empty).await.is_ok() {
        let exit = run_once(&spec, &mut killed_by, &publisher).await;
        publisher.pid.send_replace(None);
        let Exit::ByItself(how, code) = exit else { continue };
        spec.record_exit(how);
        if code.is_some_and(|code| NO_RESTART_CODES.contains(&code)) {
            // Wait until a nemesis kills the node to repair it. A restart before that would fail in the same
            // way.
            await_kill(&mut killed_by).await;
            continue;
        }
        tokio::time::sleep(RESTART_PAUSE).await;
    }
}

/// The way in which a process ended.
enum Exit {
    Killed,
    /// A description of the exit, and the exit code if there is one.
    ByItself(String, Option<i32>),
}

async fn run_once(
    spec: &ProcessSpec,
    killed_by: &mut watch::Receiver<BTreeSet<u64>>,
    publisher: &PidPublisher,
) -> Exit {
    let mut child = match spec.start() {
        Ok(child) => child,
        Err(error) => return Exit::ByItself(format!("{error:#}"), None),
    };
    publisher.publish(child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)));
    tokio::select! {
        ended = child.wait() => match ended {
            Ok(status) => Exit::ByItself(status.to_string(), status.code()),
            Err(error) => Exit::ByItself(error.to_string(), None),
        },
        () = await_kill(killed_by) => {
            // This fails only if the process has already exited.
            let _ = child.kill().await;
            Exit::Killed
        }
    }
}

/// Waits until a fault requires the process to be dead.
async fn await_kill(killed_by: &mut watch::Receiver<BTreeSet<u64>>) {
    // This fails only if the supervisor was dropped, at the end of the run.
    let _ = killed_by.wait_for(|faults| !faults.is_empty()).await;
}
