//! The nodes' processes, with their namespaces and clocks.
//!
//! No process outlives the run: dropping [`Nodes`] kills them, and they stop by themselves if this process is
//! killed.

use std::collections::BTreeMap;
use std::io;
use std::process::ExitStatus;
use std::time::Duration;

use checkers::Checker;
use checkers::Violation;
use local_cluster::{NodeProcess, NodeSpec, last_log_line, read_log};
use rustix::process::{Pid, Signal};

use super::clocks::{Clocks, SharedMemory};
use super::layout::Layout;
use super::netns::Namespaces;

/// How long a node may take to exit after SIGTERM.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);

/// All nodes.
#[derive(Debug)]
pub(super) struct Nodes {
    layout: Layout,
    namespaces: Option<Namespaces>,
    clocks: Option<Clocks>,
    running: BTreeMap<u64, NodeProcess>,
    /// That of each node's last process. It is dropped after the processes.
    shared_memory: BTreeMap<u64, SharedMemory>,
}

impl Nodes {
    pub(super) fn new(layout: Layout, namespaces: Option<Namespaces>, clocks: Option<Clocks>) -> Self {
        Nodes {
            layout,
            namespaces,
            clocks,
            running: BTreeMap::new(),
            shared_memory: BTreeMap::new(),
        }
    }

    pub(super) fn ids(&self) -> Vec<u64> {
        self.layout.ids()
    }

    /// Starts a node unless it is already running.
    pub(super) fn start(&mut self, id: u64) -> io::Result<()> {
        if self.pid(id).is_some() {
            return Ok(());
        }

        let layout = &self.layout;
        let file = layout.cluster_file();
        let mut spec = NodeSpec::new(
            &layout.binaries[&id],
            id,
            Some(&file),
            &layout.data,
            layout.log(id),
        )
        .supervised();
        if let Some(namespaces) = &self.namespaces {
            // nsenter execs the node, which keeps its process id. (`ip netns exec` would also copy all
            // mounts, which keeps the other nodes' disks busy.)
            let program = std::mem::replace(&mut spec.program, "nsenter".into());
            spec.arguments
                .splice(..0, [namespaces.nsenter_option(id).into(), program.into()]);
        }

        let env = self
            .clocks
            .as_ref()
            .map(|clocks| clocks.node_env(id))
            .transpose()?;
        let process = spec.spawn(&env.unwrap_or_default())?;

        if self.clocks.is_some() {
            self.shared_memory.insert(id, SharedMemory(process.pid()));
        }
        self.running.insert(id, process);
        Ok(())
    }

    /// Sets a node's clock `ahead_ms` ahead of real time, whether or not the node is running.
    pub(super) fn set_clock(&self, id: u64, ahead_ms: i64) -> io::Result<()> {
        match &self.clocks {
            Some(clocks) => clocks.set(id, ahead_ms),
            None => Ok(()),
        }
    }

    /// Returns the process id of a node, if it is running.
    pub(super) fn pid(&self, id: u64) -> Option<Pid> {
        self.running.get(&id).map(NodeProcess::pid)
    }

    /// Sends a signal to a node, if it is running.
    pub(super) fn signal(&self, id: u64, signal: Signal) {
        if let Some(process) = self.running.get(&id) {
            process.signal(signal);
        }
    }

    /// Whether all threads of a node are stopped or have exited.
    pub(super) fn is_suspended(&self, id: u64) -> bool {
        self.pid(id)
            .is_none_or(|pid| platform::is_stopped(pid.as_raw_pid().unsigned_abs()))
    }

    /// Kills a node with SIGKILL and waits for it to exit.
    pub(super) fn kill(&mut self, id: u64) {
        self.running.remove(&id);
    }

    /// Returns a node's exit status, once, after it has exited.
    pub(super) fn take_exit_status(&mut self, id: u64) -> Option<ExitStatus> {
        let status = self.running.get_mut(&id)?.exit_status()?;
        self.running.remove(&id);
        Some(status)
    }

    /// Returns the last line that a node logged.
    pub(super) fn last_log_line(&self, id: u64) -> String {
        last_log_line(&self.layout.log(id)).unwrap_or_else(|| "its log is empty".to_owned())
    }

    /// Returns the panic messages in all nodes' logs.
    fn panics(&self) -> Vec<String> {
        let mut panics = Vec::new();
        for id in self.ids() {
            let text = read_log(&self.layout.log(id));
            let lines: Vec<&str> = text.lines().collect();
            for (at, line) in lines
                .iter()
                .enumerate()
                .filter(|(_, line)| line.contains("panicked at"))
            {
                let message = lines.get(at + 1).copied().unwrap_or_default();
                panics.push(format!("n{id}: {line} {message}"));
            }
        }
        panics
    }

    /// Stops all nodes with SIGTERM, as an operator would. Returns violations for unclean shutdowns and for
    /// all panics during the run.
    pub(super) async fn stop(&mut self, at_ms: u64) -> Vec<Violation> {
        let violation = |checker, what| Violation { at_ms, checker, what };
        let panics = self.panics().into_iter();
        let mut violations: Vec<Violation> = panics.map(|what| violation(Checker::Panic, what)).collect();
        for id in self.ids() {
            self.signal(id, Signal::CONT);
            self.signal(id, Signal::TERM);
        }
        let deadline = tokio::time::Instant::now() + SHUTDOWN_TIMEOUT;
        for id in self.ids() {
            while self.pid(id).is_some() {
                if let Some(status) = self.take_exit_status(id) {
                    if !status.success() {
                        let what = format!(
                            "n{id} failed after SIGTERM ({status}): {}",
                            self.last_log_line(id)
                        );
                        violations.push(violation(Checker::StopsInGoodOrder, what));
                    }
                } else if tokio::time::Instant::now() > deadline {
                    let what = format!(
                        "n{id} is still running {} s after SIGTERM",
                        SHUTDOWN_TIMEOUT.as_secs()
                    );
                    violations.push(violation(Checker::StopsInGoodOrder, what));
                    self.kill(id);
                } else {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            }
        }
        violations
    }
}
