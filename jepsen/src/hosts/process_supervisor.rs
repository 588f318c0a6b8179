//! A process on a machine that is kept running as a service manager would, unless somebody wants it dead.

use crate::history::Kind;
use crate::history::event_values::Ended;
use crate::history_recorder::{Recorder, Who};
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
const FOR_GOOD: [i32; 7] = [72, 73, 74, 75, 77, 78, 79];

/// How to start it.
#[derive(Clone, Debug)]
pub(crate) struct Recipe {
    /// The machine.
    pub(crate) machine: String,
    /// Program and arguments.
    pub(crate) words: Vec<String>,
    pub(crate) environment: Vec<(&'static str, PathBuf)>,
    /// Where it says what it says.
    pub(crate) log: PathBuf,
    /// Where it is noted when it ends by itself.
    pub(crate) recorder: Arc<Recorder>,
}

impl Recipe {
    fn start(&self) -> Result<Child> {
        let log = OpenOptions::new().create(true).append(true).open(&self.log)?;
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{}", self.machine)).arg("--").args(&self.words);
        command.envs(self.environment.iter().cloned()).stdin(Stdio::null());
        command.stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        command.spawn().with_context(|| format!("cannot start {}", self.words[0]))
    }

    fn has_ended(&self, how: String) {
        let ended = Ended { process: self.machine.clone(), how };
        // A history that cannot be written ends the run at the next thing that somebody does.
        let _ = self.recorder.note(&Who::other("run"), Kind::Info, "ended", ended);
    }
}

/// The process, or what keeps it.
#[derive(Debug)]
pub(crate) struct Service {
    /// Faults that want it dead: it runs while there is none.
    dead_by: watch::Sender<BTreeSet<u64>>,
    /// Faults for which its time stands still, also if it is started meanwhile.
    paused_by: Arc<Mutex<BTreeSet<u64>>>,
    /// It was told to stop, and went on.
    is_deaf: AtomicBool,
    /// While it runs.
    pid: watch::Receiver<Option<Pid>>,
    _keeper: JoinSet<()>,
}

impl Service {
    /// Starts it with an empty log, and goes on at once.
    ///
    /// # Errors
    /// The log cannot be written.
    pub(crate) fn start(recipe: Recipe) -> Result<Self> {
        File::create(&recipe.log).with_context(|| format!("cannot write {}", recipe.log.display()))?;
        let (dead_by, wanted) = watch::channel(BTreeSet::new());
        let (tell, pid) = watch::channel(None);
        let paused_by = Arc::default();
        let mut keeper = JoinSet::new();
        let told = Told { pid: tell, paused_by: Arc::clone(&paused_by) };
        keeper.spawn(keep(recipe, wanted, told));
        Ok(Self { dead_by, paused_by, is_deaf: AtomicBool::new(false), pid, _keeper: keeper })
    }

    /// `kill -9`, and nobody starts it before that fault is healed. Returns when it is dead.
    pub(crate) async fn kill(&self, fault: u64) {
        self.dead_by.send_modify(|faults| _ = faults.insert(fault));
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
            self.is_deaf.store(true, Ordering::Relaxed);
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
    pub(crate) fn obeys(&self) -> bool {
        !self.is_deaf.load(Ordering::Relaxed)
    }

    /// What that fault did to it is over: it runs again when no other holds it.
    pub(crate) fn heal(&self, fault: u64) {
        self.dead_by.send_modify(|faults| _ = faults.remove(&fault));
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
struct Told {
    pid: watch::Sender<Option<Pid>>,
    paused_by: Arc<Mutex<BTreeSet<u64>>>,
}

impl Told {
    fn begun(&self, pid: Option<Pid>) {
        // Held until it is known: whoever pauses it now finds it.
        let paused_by = self.paused_by.lock();
        self.pid.send_replace(pid);
        if !paused_by.is_empty() {
            send(pid, Signal::STOP);
        }
    }
}

async fn keep(recipe: Recipe, mut dead_by: watch::Receiver<BTreeSet<u64>>, told: Told) {
    while dead_by.wait_for(BTreeSet::is_empty).await.is_ok() {
        let end = run_once(&recipe, &mut dead_by, &told).await;
        told.pid.send_replace(None);
        let End::ByItself(said, code) = end else { continue };
        recipe.has_ended(said);
        if code.is_some_and(|code| FOR_GOOD.contains(&code)) {
            // Until whoever mends it has killed it: the next start finds something else.
            condemned(&mut dead_by).await;
            continue;
        }
        tokio::time::sleep(RESTART_PAUSE).await;
    }
}

/// How a process ended.
enum End {
    Killed,
    /// What is said of it, and its exit code if there is one.
    ByItself(String, Option<i32>),
}

async fn run_once(recipe: &Recipe, dead_by: &mut watch::Receiver<BTreeSet<u64>>, told: &Told) -> End {
    let mut child = match recipe.start() {
        Ok(child) => child,
        Err(error) => return End::ByItself(format!("{error:#}"), None),
    };
    told.begun(child.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)));
    tokio::select! {
        ended = child.wait() => match ended {
            Ok(status) => End::ByItself(status.to_string(), status.code()),
            Err(error) => End::ByItself(error.to_string(), None),
        },
        () = condemned(dead_by) => {
            // It fails only if the process has ended by now.
            let _ = child.kill().await;
            End::Killed
        }
    }
}

/// Waits until some fault wants it dead.
async fn condemned(dead_by: &mut watch::Receiver<BTreeSet<u64>>) {
    // It fails only if nobody can want that any more, and then the run is over.
    let _ = dead_by.wait_for(|faults| !faults.is_empty()).await;
}
