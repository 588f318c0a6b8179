//! A process on a machine that is kept running as a service manager would, unless somebody wants it dead.

use crate::history::Kind;
use crate::history::event_values::ProcessEvent;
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

/// Between the end of a process and its next start.
const RESTART_PAUSE: Duration = Duration::from_millis(500);

/// Longer than any node may take to drain.
const STOP_LIMIT: Duration = Duration::from_secs(120);

/// Whoever ends with one of these is not started again by itself (`RestartPreventExitStatus` of cluster/systemd/quorate.service).
const NO_RESTART_CODES: [i32; 7] = [72, 73, 74, 75, 77, 78, 79];

/// How to start it.
#[derive(Clone, Debug)]
pub(crate) struct ProcessSpec {
    /// The machine.
    pub(crate) host: String,
    /// Program and arguments.
    pub(crate) argv: Vec<String>,
    pub(crate) environment: Vec<(&'static str, PathBuf)>,
    /// Where it says what it says.
    pub(crate) log: PathBuf,
    /// Where it is noted when it ends by itself.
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
        // A history that cannot be written ends the run at the next thing that somebody does.
        let _ = self.recorder.record(&Actor::other("run"), Kind::Info, "ended", ended);
    }
}

/// The process, or what keeps it.
#[derive(Debug)]
pub(crate) struct Supervisor {
    /// Faults that want it dead: it runs while there is none.
    killed_by: watch::Sender<BTreeSet<u64>>,
    /// Faults for which its time stands still, also if it is started meanwhile.
    paused_by: Arc<Mutex<BTreeSet<u64>>>,
    /// It was told to stop, and went on.
    ignored_stop: AtomicBool,
    /// While it runs.
    pid: watch::Receiver<Option<Pid>>,
    _task: JoinSet<()>,
}

impl Supervisor {
    /// Starts it with an empty log, and goes on at once.
    ///
    /// # Errors
    /// The log cannot be written.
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

    /// `kill -9`, and nobody starts it before that fault is healed. Returns when it is dead.
    pub(crate) async fn kill(&self, fault: u64) {
        self.killed_by.send_modify(|faults| _ = faults.insert(fault));
        // It fails only if the keeper is gone, and with it the process.
        let _ = self.pid.clone().wait_for(Option::is_none).await;
    }

    /// Stops its time.
    pub(crate) fn pause(&self, fault: u64) {
        let mut paused_by = self.paused_by.lock();
        paused_by.insert(fault);
        self.signal(Signal::STOP);
    }

    /// Asks it to stop; whoever keeps it starts it again. Returns when it has ended, or does not for so long that it never will.
    pub(crate) async fn restart(&self) {
        let before = *self.pid.borrow();
        self.signal(Signal::TERM);
        let mut pid = self.pid.clone();
        let ended = pid.wait_for(|now| *now != before || now.is_none());
        if tokio::time::timeout(STOP_LIMIT, ended).await.is_err() {
            self.ignored_stop.store(true, Ordering::Relaxed);
        }
    }

    /// What it has in its memory, and from which files.
    ///
    /// # Errors
    /// It does not run.
    pub(crate) fn maps(&self) -> Result<String> {
        let pid = self.pid.borrow().context("a process has ended")?;
        Ok(fs::read_to_string(format!("/proc/{}/maps", pid.as_raw_nonzero()))?)
    }

    /// Whether it has stopped each time that it was told to.
    pub(crate) fn always_stopped(&self) -> bool {
        !self.ignored_stop.load(Ordering::Relaxed)
    }

    /// What that fault did to it is over: it runs again when no other holds it.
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
        // One that has just ended needs none.
        let _ = kill_process(pid, signal);
    }
}

/// Who is told that it runs.
struct PidPublisher {
    pid: watch::Sender<Option<Pid>>,
    paused_by: Arc<Mutex<BTreeSet<u64>>>,
}

impl PidPublisher {
    fn publish(&self, pid: Option<Pid>) {
        // Held until it is known: whoever pauses it now finds it.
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
            // Until whoever mends it has killed it: the next start finds something else.
            await_kill(&mut killed_by).await;
            continue;
        }
        tokio::time::sleep(RESTART_PAUSE).await;
    }
}

/// How a process ended.
enum Exit {
    Killed,
    /// What is said of it, and its exit code if there is one.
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
            // It fails only if the process has ended by now.
            let _ = child.kill().await;
            Exit::Killed
        }
    }
}

/// Waits until some fault wants it dead.
async fn await_kill(killed_by: &mut watch::Receiver<BTreeSet<u64>>) {
    // It fails only if nobody can want that any more, and then the run is over.
    let _ = killed_by.wait_for(|faults| !faults.is_empty()).await;
}
