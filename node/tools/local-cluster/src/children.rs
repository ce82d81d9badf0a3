//! Starts, supervises and stops the node processes of `gridseal up`.
//!
//! No child outlives its parent (see [`NodeSpec::supervised`]). A child that exits is reported and restarted
//! with exponential backoff; the others are left alone. Injected faults can stop, kill or restart a child.
//!
//! A child logs to `DATA/node-<id>/log`. Each `up` renames the previous log to `log.old`, so at most two
//! runs' logs exist.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;
use std::{fs, io};

use causes::Failure;
use rustix::process::Signal;
use terminal::errln;
use tokio::net::UnixStream;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::fault_controller::{FaultController, Process};
use crate::process::{NodeProcess, NodeSpec, last_log_line};

/// How long a node may take to stop by itself before it is killed.
const GRACE: Duration = Duration::from_secs(15);
/// An exit within this time counts as a failed start.
const STARTUP: Duration = Duration::from_secs(10);
/// After this many failed starts in a row, a crash loop is reported.
const CRASH_LOOP: u32 = 5;
/// The delay before a restart: the first, which doubles with each consecutive exit, and the longest.
const MIN_BACKOFF: Duration = Duration::from_millis(200);
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// All nodes of this machine.
#[derive(Debug)]
pub struct Children {
    watchers: JoinSet<()>,
    /// Asks a node's watcher to stop it. The channel closes when the watcher has ended.
    stops: BTreeMap<u64, watch::Sender<bool>>,
    env: Vec<(String, OsString)>,
    faults: FaultController,
}

/// Reports on the first nodes that are in a crash loop and have never started successfully.
#[derive(Debug)]
pub struct CrashLoops {
    node_count: usize,
    reports: mpsc::UnboundedReceiver<String>,
}

impl Children {
    /// Starts all nodes, with these additional environment variables.
    pub fn start(
        specs: Vec<NodeSpec>,
        env: &[(String, OsString)],
        faults: &FaultController,
    ) -> Result<(Self, CrashLoops), Failure> {
        let mut children = Self {
            watchers: JoinSet::new(),
            stops: BTreeMap::new(),
            env: env.to_vec(),
            faults: faults.clone(),
        };
        let (report, reports) = mpsc::unbounded_channel();
        let node_count = specs.len();
        for spec in specs {
            children.watch(spec, report.clone())?;
        }
        Ok((children, CrashLoops { node_count, reports }))
    }

    /// Starts a further node. Its failure says nothing about the others.
    pub fn add(&mut self, spec: NodeSpec) -> Result<(), Failure> {
        let (unheard, _) = mpsc::unbounded_channel();
        self.watch(spec, unheard)
    }

    fn watch(&mut self, spec: NodeSpec, crash_loops: mpsc::UnboundedSender<String>) -> Result<(), Failure> {
        rotate_log(&spec.log).map_err(|error| broken(&spec, &error))?;
        let running = spec.spawn(&self.env).map_err(|error| broken(&spec, &error))?;

        let (stop, stopped) = watch::channel(false);
        self.stops.insert(spec.id, stop);
        self.watchers.spawn(keep_running(
            spec,
            self.env.clone(),
            running,
            self.faults.clone(),
            stopped,
            crash_loops,
        ));
        Ok(())
    }

    /// Stops one node for good, and waits until it has exited.
    pub async fn remove(&mut self, node: u64) {
        if let Some(stop) = self.stops.remove(&node) {
            stop.send_replace(true);
            stop.closed().await;
        }
    }

    /// Stops every node gracefully; kills those that don't within 15 s.
    pub async fn stop(mut self) {
        for stop in self.stops.values() {
            stop.send_replace(true);
        }
        while self.watchers.join_next().await.is_some() {}
    }
}

impl CrashLoops {
    /// Completes with the last error if every node is in a crash loop and has never run. Otherwise the
    /// failing nodes are restarted indefinitely.
    pub async fn none_starts(mut self) -> Failure {
        let mut last = String::new();
        for _ in 0..self.node_count {
            match self.reports.recv().await {
                Some(why) => last = why,
                // The channel closes only after a stop was requested, which is not a failure.
                None => std::future::pending().await,
            }
        }
        Failure::broken(last)
    }
}

fn broken(spec: &NodeSpec, error: &io::Error) -> Failure {
    Failure::broken(format!("node {} can't be started: {error}", spec.id))
}

/// Renames the previous run's log to `log.old`.
pub fn rotate_log(log: &Path) -> io::Result<()> {
    if let Some(directory) = log.parent() {
        config::identity::create_private_dir(directory)?;
    }
    match fs::rename(log, log.with_extension("old")) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Restarts a node after each exit, with backoff, until a stop is requested.
async fn keep_running(
    spec: NodeSpec,
    env: Vec<(String, OsString)>,
    mut running: NodeProcess,
    faults: FaultController,
    mut stop: watch::Receiver<bool>,
    crash_loops: mpsc::UnboundedSender<String>,
) {
    let mut exits = 0;
    let mut ever_ran = false;
    let mut begun = Process::Runs;
    loop {
        let started = Instant::now();
        let attending = faults.attend(
            spec.id,
            begun,
            running
                .stdin
                .take()
                .and_then(|stdin| UnixStream::from_std(stdin).ok()),
        );
        let ended = loop {
            tokio::select! {
                () = stop_requested(&mut stop) => {
                    drop(attending);
                    return terminate(&spec, running).await;
                }
                wanted = faults.other_than(spec.id, begun) => {
                    drop(attending);
                    match wanted {
                        Process::Killed => running.kill().await,
                        _ => terminate(&spec, running).await,
                    }
                    break None;
                }
                ended = running.wait() => break Some(ended.map_or_else(|error| format!("({error})"), |status| explain_exit(status, &spec.log))),
                () = sleep_until(started + STARTUP), if exits > 0 => {
                    if exits >= CRASH_LOOP {
                        errln!("node {} is running again", spec.id);
                    }
                    exits = 0;
                }
            }
        };
        faults.exited(spec.id);
        ever_ran |= started.elapsed() >= STARTUP;
        exits = if ended.is_some() { exits + 1 } else { 0 };
        if let Some(ended) = ended {
            report_exit(&spec, exits, &ended, ever_ran, &crash_loops);
        }
        // Retry if spawning fails, because the cause, such as a full disk, may be temporary.
        running = loop {
            tokio::select! {
                () = stop_requested(&mut stop) => return,
                () = sleep(backoff(exits)) => {}
            }
            begun = tokio::select! {
                () = stop_requested(&mut stop) => return,
                process = faults.to_run(spec.id) => process,
            };
            let mut next = spec.clone();
            if begun == Process::RunsWrongly {
                next.arguments.push("--wrong".into());
            }
            match next.spawn(&env) {
                Ok(running) => break running,
                Err(error) => {
                    exits += 1;
                    let ended = format!("({error}): {}", last_line(&spec.log));
                    report_exit(&spec, exits, &ended, ever_ran, &crash_loops);
                }
            }
        };
    }
}

/// Reports a node's first exit, and once more when it is in a crash loop.
fn report_exit(
    spec: &NodeSpec,
    exits: u32,
    ended: &str,
    ever_ran: bool,
    crash_loops: &mpsc::UnboundedSender<String>,
) {
    let NodeSpec { id, log, .. } = spec;
    if exits == 1 {
        errln!("node {id} stopped {ended}; restarting it");
    } else if exits == CRASH_LOOP {
        let why = format!("node {id} keeps stopping {ended}; see {}", log.display());
        errln!(
            "{why}. The others go on without it; it is restarted at growing intervals of up to {} s.",
            MAX_BACKOFF.as_secs()
        );
        if !ever_ran {
            // Nobody listens for an added node, or while `up` is exiting.
            let _ = crash_loops.send(why);
        }
    }
}

/// The delay before a restart after this many consecutive exits.
fn backoff(exits: u32) -> Duration {
    let doubled = 1u32.checked_shl(exits.saturating_sub(1)).unwrap_or(u32::MAX);
    MIN_BACKOFF.saturating_mul(doubled).min(MAX_BACKOFF)
}

async fn stop_requested(stop: &mut watch::Receiver<bool>) {
    // A closed channel means that `up` is exiting, which counts as a stop request.
    let _ = stop.wait_for(|&stop| stop).await;
}

/// Stops a node with SIGTERM, and kills it after [`GRACE`].
async fn terminate(spec: &NodeSpec, mut child: NodeProcess) {
    child.signal(Signal::TERM);
    match timeout(GRACE, child.wait()).await {
        Ok(Ok(ended)) if ended.success() => {}
        Ok(Ok(ended)) => errln!(
            "node {} failed while stopping ({}); see {}",
            spec.id,
            describe_exit(ended),
            spec.log.display()
        ),
        Ok(Err(error)) => errln!("node {}: {error}", spec.id),
        Err(_) => {
            errln!(
                "node {} did not stop within {} s and was killed",
                spec.id,
                GRACE.as_secs()
            );
            child.kill().await;
        }
    }
}

fn describe_exit(ended: ExitStatus) -> String {
    match (ended.code(), ended.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => "no exit code".to_owned(),
    }
}

/// How a node ended, with the cause if its log has one.
fn explain_exit(ended: ExitStatus, log: &Path) -> String {
    // A node that fails or aborts logs the reason last. After a signal from outside, the last line is an
    // unrelated one.
    let has_failed = ended.code().is_some_and(|code| code != 0);
    let has_aborted = ended.signal() == Some(Signal::ABORT.as_raw());
    if has_failed || has_aborted {
        return format!("({}): {}", describe_exit(ended), last_line(log));
    }

    if ended.signal() == Some(Signal::KILL.as_raw()) {
        return format!(
            "({}): it was killed, by a user or for lack of memory",
            describe_exit(ended)
        );
    }
    format!("({})", describe_exit(ended))
}

/// The node's last log line, for the message about its exit.
fn last_line(log: &Path) -> String {
    if log.parent().is_some_and(|directory| !directory.exists()) {
        return "its directory was deleted or moved".to_owned();
    }
    last_log_line(log).unwrap_or_else(|| "its log is empty; the disk may be full".to_owned())
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::*;

    #[test]
    fn the_restart_delay_doubles_up_to_a_maximum() {
        let seconds: Vec<f64> = (1..=10).map(|exits| backoff(exits).as_secs_f64()).collect();
        assert_eq!(seconds, [0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 51.2, 60.0]);
        assert_eq!(backoff(u32::MAX), MAX_BACKOFF);
    }

    #[test]
    fn the_last_log_line_is_the_cause_only_if_the_node_failed_by_itself() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let log = dir.path().join("log");
        fs::write(&log, "the last line\n").expect("write");

        for (wait_status, expected) in [
            (4 << 8, Only(phrase!("(exit code 4): the last line"))),
            (6, Only(phrase!("(signal 6): the last line"))),
            (
                9,
                Only(phrase!(
                    "(signal 9): it was killed, by a user or for lack of memory"
                )),
            ),
            (1, Only(phrase!("(signal 1)"))),
            (0, Only(phrase!("(exit code 0)"))),
        ] {
            assert_eq!(explain_exit(ExitStatus::from_raw(wait_status), &log), expected);
        }
    }

    #[test]
    fn rotation_keeps_one_old_log_and_the_last_line_is_found() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let log = dir.path().join("log");
        for run in ["first", "second", "third"] {
            rotate_log(&log).expect("no old log is fine");
            fs::write(&log, format!("begin\n{run}\n\n")).expect("write");
        }
        assert_eq!(last_line(&log), "third");
        assert_eq!(last_line(&dir.path().join("log.old")), "second");
        assert_eq!(
            last_line(&dir.path().join("none")),
            Only(phrase!("its log is empty; the disk may be full"))
        );
        assert_eq!(
            last_line(&dir.path().join("gone/log")),
            Only(phrase!("its directory was deleted or moved"))
        );
        assert_eq!(fs::read_dir(dir.path()).expect("list").count(), 2);
    }
}
