//! The node processes that `up` starts, watches and stops.
//!
//! What always holds: no child outlives its parent, not even one killed with -9: each child's standard input is
//! a socket from the parent, and a node that reads its end shuts down by itself. A child that dies is reported
//! and started again, ever more slowly if it keeps dying, and the others are left alone. Each child is in a process group of its own, so that Ctrl-C reaches
//! the parent only, which then lets them go in good order.
//!
//! A child's standard error goes to `DATA/node-<id>/log`, begun anew at each `up`; the one before is kept as
//! `log.old`, so logs never take more than two runs' room.
//!
//! What is to happen to nodes on purpose, [`Ward`] says.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::Failure;
use super::ward::{Process, Ward};
use server::note;

/// How long a node may take to stop by itself before it is killed.
const GRACE: Duration = Duration::from_secs(15);
/// A node that lives shorter than this died of its start.
const START: Duration = Duration::from_secs(10);
/// So many deaths at the start in a row, and it is said that this goes on.
const MANY: u32 = 5;
/// The pause before a node is started again: the first, which doubles with each death in a row, and the longest.
const QUICKEST: Duration = Duration::from_millis(200);
const SLOWEST: Duration = Duration::from_secs(60);

/// How to start one node.
#[derive(Debug, Clone)]
pub(super) struct Recipe {
    /// The node's id.
    pub(super) id: u64,
    /// This binary, where it was when it started: a build that replaces it while it runs takes its name away.
    pub(super) program: PathBuf,
    /// Its arguments.
    pub(super) arguments: Vec<std::ffi::OsString>,
    /// Where its standard error goes.
    pub(super) log: PathBuf,
}

impl Recipe {
    /// How to start it so that it is like this.
    fn being(&self, process: Process) -> Recipe {
        let mut recipe = self.clone();
        if process == Process::RunsWrongly {
            recipe.arguments.push("--wrong".into());
        }
        recipe
    }
}

/// All nodes of this machine.
#[derive(Debug)]
pub(super) struct Children {
    watchers: JoinSet<()>,
    stop: watch::Sender<bool>,
    /// Nodes that keep stopping and never ran for long, with what they said.
    unfit: mpsc::UnboundedReceiver<String>,
}

impl Children {
    /// Starts them all.
    pub(super) fn start(recipes: Vec<Recipe>, ward: &Ward) -> Result<Self, Failure> {
        let (stop, stopped) = watch::channel(false);
        let (tell, unfit) = mpsc::unbounded_channel();
        let mut watchers = JoinSet::new();
        for recipe in recipes {
            keep_old(&recipe.log).map_err(|error| broken(&recipe, &error))?;
            let running = spawn(&recipe).map_err(|error| broken(&recipe, &error))?;
            watchers.spawn(keep_running(
                recipe,
                running,
                ward.clone(),
                stopped.clone(),
                tell.clone(),
            ));
        }
        Ok(Self {
            watchers,
            stop,
            unfit,
        })
    }

    /// Completes if no node can be started at all, with the reason of the last. Where one runs, or ever ran, the others
    /// are tried for as long as it takes.
    pub(super) async fn none_starts(&mut self) -> Failure {
        let mut last = String::new();
        for _ in 0..self.watchers.len() {
            match self.unfit.recv().await {
                Some(why) => last = why,
                // They end only when they are told to.
                None => std::future::pending().await,
            }
        }
        Failure::Broken(last)
    }

    /// Lets every node hand over, write down and end; kills those that don't within 15 s.
    pub(super) async fn stop(mut self) {
        // No receiver means that every watcher has ended.
        let _ = self.stop.send(true);
        while self.watchers.join_next().await.is_some() {}
    }
}

fn broken(recipe: &Recipe, error: &io::Error) -> Failure {
    Failure::Broken(format!("node {} can't be started: {error}", recipe.id))
}

/// Puts the last run's log aside.
pub(super) fn keep_old(log: &Path) -> io::Result<()> {
    if let Some(directory) = log.parent() {
        fs::create_dir_all(directory)?;
    }
    match fs::rename(log, log.with_extension("old")) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// A child, and the end of the socket that keeps it alive.
pub(super) struct Running {
    pub(super) child: Child,
    line: Option<UnixStream>,
}

/// Starts one node's process.
pub(super) fn spawn(recipe: &Recipe) -> io::Result<Running> {
    let log: File = OpenOptions::new().create(true).append(true).open(&recipe.log)?;
    let (line, its) = std::os::unix::net::UnixStream::pair()?;
    line.set_nonblocking(true)?;
    let child = Command::new(&recipe.program)
        .args(&recipe.arguments)
        .stdin(OwnedFd::from(its))
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0)
        .kill_on_drop(true)
        .spawn()?;
    let line = Some(UnixStream::from_std(line)?);
    Ok(Running { child, line })
}

/// Keeps a node running until it is to stop: started again after each death, slower and slower.
async fn keep_running(
    recipe: Recipe,
    mut running: Running,
    ward: Ward,
    mut stop: watch::Receiver<bool>,
    unfit: mpsc::UnboundedSender<String>,
) {
    let mut deaths = 0;
    let mut ever_ran = false;
    let mut begun = Process::Runs;
    loop {
        let born = Instant::now();
        let attending = ward.attend(running.line.take());
        let ended = loop {
            tokio::select! {
                () = asked(&mut stop) => {
                    drop(attending);
                    return end(&recipe, running).await;
                }
                wanted = ward.other_than(recipe.id, begun) => {
                    drop(attending);
                    match wanted {
                        // An error means that it is gone already.
                        Process::Killed => drop(running.child.kill().await),
                        _ => end(&recipe, running).await,
                    }
                    break None;
                }
                ended = running.child.wait() => break Some(ended.map_or_else(|error| error.to_string(), how)),
                () = sleep_until(born + START), if deaths > 0 => {
                    if deaths >= MANY {
                        note!("node {} runs again", recipe.id);
                    }
                    deaths = 0;
                }
            }
        };
        ever_ran |= born.elapsed() >= START;
        deaths = if ended.is_some() { deaths + 1 } else { 0 };
        if let Some(ended) = ended {
            tell(&recipe, deaths, &ended, ever_ran, &unfit);
        }
        // What can't even be started now, on a full disk, say, may be later.
        running = loop {
            tokio::select! {
                () = asked(&mut stop) => return,
                () = sleep(pause(deaths)) => {}
            }
            begun = tokio::select! {
                () = asked(&mut stop) => return,
                process = ward.to_run(recipe.id) => process,
            };
            match spawn(&recipe.being(begun)) {
                Ok(running) => break running,
                Err(error) => {
                    deaths += 1;
                    tell(&recipe, deaths, &error.to_string(), ever_ran, &unfit);
                }
            }
        };
    }
}

/// Says that a node died: once when it does, and once that it keeps doing so.
fn tell(recipe: &Recipe, deaths: u32, ended: &str, ever_ran: bool, unfit: &mpsc::UnboundedSender<String>) {
    let Recipe { id, log, .. } = recipe;
    let said = last_line(log);
    if deaths == 1 {
        note!("node {id} stopped ({ended}): {said}; starting it again");
    } else if deaths == MANY {
        let why = format!(
            "node {id} keeps stopping ({ended}): {said}; see {}",
            log.display()
        );
        note!(
            "{why}. The others go on without it; it is tried again and again, at last every {} s.",
            SLOWEST.as_secs()
        );
        if !ever_ran {
            // Nobody listens any more once `up` ends.
            let _ = unfit.send(why);
        }
    }
}

/// How long to wait before a node is started again after so many deaths in a row.
fn pause(deaths: u32) -> Duration {
    let doubled = 1u32.checked_shl(deaths.saturating_sub(1)).unwrap_or(u32::MAX);
    QUICKEST.saturating_mul(doubled).min(SLOWEST)
}

async fn asked(stop: &mut watch::Receiver<bool>) {
    // An error means that the sender is gone, and `up` with it: as good as asked.
    let _ = stop.wait_for(|&stop| stop).await;
}

async fn end(recipe: &Recipe, running: Running) {
    let Running { mut child, line } = running;
    drop(line);
    if let Some(pid) = child
        .id()
        .and_then(|id| i32::try_from(id).ok())
        .and_then(Pid::from_raw)
    {
        // It may have ended on its own meanwhile.
        let _ = kill_process(pid, Signal::TERM);
    }
    match timeout(GRACE, child.wait()).await {
        Ok(Ok(ended)) if ended.success() => {}
        Ok(Ok(ended)) => note!(
            "node {} ended badly ({}); see {}",
            recipe.id,
            how(ended),
            recipe.log.display()
        ),
        Ok(Err(error)) => note!("node {}: {error}", recipe.id),
        Err(_) => {
            note!(
                "node {} did not stop within {} s and is killed",
                recipe.id,
                GRACE.as_secs()
            );
            // An error means that it is gone already.
            let _ = child.kill().await;
        }
    }
}

fn how(ended: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt as _;
    match (ended.code(), ended.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => "no code".to_owned(),
    }
}

/// What the node said last, for the message about its end.
fn last_line(log: &Path) -> String {
    if log.parent().is_some_and(|directory| !directory.exists()) {
        return "its directory was deleted or moved".to_owned();
    }
    let text = fs::read(log)
        .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        .unwrap_or_default();
    let line = text
        .lines()
        .rev()
        .find(|line| !line.trim().is_empty())
        .unwrap_or("its log is empty, as on a full disk");
    line.chars().take(500).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_started_again_ever_more_slowly() {
        let seconds: Vec<f64> = (1..=10).map(|deaths| pause(deaths).as_secs_f64()).collect();
        assert_eq!(seconds, [0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 51.2, 60.0]);
        assert_eq!(pause(u32::MAX), SLOWEST);
    }

    #[test]
    fn the_log_before_is_kept_once_and_the_last_words_are_found() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let log = dir.path().join("log");
        for run in ["first", "second", "third"] {
            keep_old(&log).expect("no old log is fine");
            fs::write(&log, format!("begin\n{run}\n\n")).expect("write");
        }
        assert_eq!(last_line(&log), "third");
        assert_eq!(last_line(&dir.path().join("log.old")), "second");
        assert_eq!(
            last_line(&dir.path().join("none")),
            "its log is empty, as on a full disk"
        );
        assert_eq!(
            last_line(&dir.path().join("gone/log")),
            "its directory was deleted or moved"
        );
        assert_eq!(fs::read_dir(dir.path()).expect("list").count(), 2);
    }
}
