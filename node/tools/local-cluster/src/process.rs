//! One node as a child process: starting it, signalling it, reaping it, and reading its log.

use std::ffi::OsString;
use std::fs::{self, OpenOptions};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tokio::signal::unix::{SignalKind, signal};

const UNTIL_STDIN_ENDS: &str = "--until-stdin-ends";

/// How to start one node.
#[derive(Clone, Debug)]
pub struct NodeSpec {
    /// The node's id.
    pub id: u64,
    /// The binary.
    pub program: PathBuf,
    /// Its arguments.
    pub arguments: Vec<OsString>,
    /// The file to which its standard output and standard error are appended.
    pub log: PathBuf,
}

impl NodeSpec {
    /// `gridseal node` with this data directory and cluster file; without a file, the node finds one itself.
    pub fn new(program: &Path, id: u64, cluster: Option<&Path>, data: &Path, log: PathBuf) -> Self {
        let mut arguments = vec!["node".into(), "--id".into(), id.to_string().into()];
        if let Some(cluster) = cluster {
            arguments.extend(["--cluster".into(), cluster.into()]);
        }
        arguments.extend(["--data".into(), data.into()]);
        Self {
            id,
            program: program.to_owned(),
            arguments,
            log,
        }
    }

    /// Ties the node's life to this process, even if that is killed with -9: its standard input is a socket
    /// from here, and it shuts down when that closes. It also gets its own process group, so Ctrl-C reaches
    /// only this process.
    pub fn supervised(mut self) -> Self {
        self.arguments.push(UNTIL_STDIN_ENDS.into());
        self
    }

    /// Starts the node with these additional environment variables.
    pub fn spawn(&self, env: &[(String, OsString)]) -> io::Result<NodeProcess> {
        let log = OpenOptions::new().create(true).append(true).open(&self.log)?;
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).envs(env.iter().cloned());
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let mut stdin = None;
        if self.arguments.iter().any(|argument| argument == UNTIL_STDIN_ENDS) {
            let (ours, its) = UnixStream::pair()?;
            ours.set_nonblocking(true)?;
            command.stdin(OwnedFd::from(its)).process_group(0);
            stdin = Some(ours);
        }
        Ok(NodeProcess {
            child: command.spawn()?,
            reaped: false,
            stdin,
        })
    }
}

/// A node's process. Dropping it kills the process with -9 and reaps it.
#[derive(Debug)]
pub struct NodeProcess {
    child: Child,
    reaped: bool,
    /// The non-blocking socket to a [supervised](NodeSpec::supervised) node's standard input.
    pub stdin: Option<UnixStream>,
}

impl NodeProcess {
    /// The process id.
    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Sends a signal, unless the process has been reaped.
    pub fn signal(&self, signal: Signal) {
        if !self.reaped {
            // Until then the id is still its own; an error means that it is dead.
            let _ = kill_process(self.pid(), signal);
        }
    }

    /// Returns the exit status if the process has exited. Doesn't block.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        let status = self.child.try_wait().ok().flatten();
        self.reaped = status.is_some();
        status
    }

    /// Waits for the process to exit. Cancel-safe.
    pub async fn wait(&mut self) -> io::Result<ExitStatus> {
        // Subscribed before the first check, so that no exit is missed.
        let mut exits = signal(SignalKind::child())?;
        loop {
            if let Some(status) = self.child.try_wait()? {
                self.reaped = true;
                return Ok(status);
            }
            exits.recv().await;
        }
    }

    /// Kills the process with -9 and waits for it without blocking the thread.
    pub async fn kill(&mut self) {
        self.signal(Signal::KILL);
        // After an error, `drop` reaps it.
        let _ = self.wait().await;
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        let _ = self.child.wait();
    }
}

/// Returns the text of a log; empty if it can't be read.
pub fn read_log(log: &Path) -> String {
    String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned()
}

/// Returns up to 500 characters of a log's last line that isn't blank.
pub fn last_log_line(log: &Path) -> Option<String> {
    let text = read_log(log);
    let line = text.lines().rfind(|line| !line.trim().is_empty())?;
    Some(line.chars().take(500).collect())
}
