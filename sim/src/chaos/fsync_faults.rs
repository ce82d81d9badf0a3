//! Makes a node's syncs fail or take longer, using strace's fault injection.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::{fs, io};

use rustix::process::{Pid, Signal, kill_process};

use super::command;
use super::layout::Layout;

/// An strace process that is attached to a node. It detaches when it is dropped.
#[derive(Debug)]
pub(super) struct Strace {
    strace: Child,
    trace_file: PathBuf,
}

/// Checks that strace can inject faults on this machine.
pub(super) async fn check_support() -> io::Result<()> {
    let inject = "inject=fsync:error=EIO:when=1";
    command::run(&[
        "strace",
        "-f",
        "-o",
        "/dev/null",
        "-e",
        "trace=fsync",
        "-e",
        inject,
        "true",
    ])
    .await
    .map(drop)
}

impl Strace {
    /// Makes the next sync of each of the node's threads fail.
    pub(super) fn fail(layout: &Layout, id: u64, pid: Pid) -> io::Result<Self> {
        Self::attach(layout, id, pid, "error=EIO:when=1")
    }

    /// Delays each of the node's syncs by `ms`.
    pub(super) fn slow(layout: &Layout, id: u64, pid: Pid, ms: u64) -> io::Result<Self> {
        Self::attach(
            layout,
            id,
            pid,
            &format!("delay_exit={}", ms.saturating_mul(1_000)),
        )
    }

    fn attach(layout: &Layout, id: u64, pid: Pid, injection: &str) -> io::Result<Self> {
        let trace_file = layout.data.join(format!("node-{id}.strace"));
        let strace = Command::new("strace")
            .args([
                "-f",
                "-q",
                "-p",
                &pid.as_raw_nonzero().to_string(),
                "-e",
                "trace=fsync,fdatasync",
            ])
            .args(["-e", &format!("inject=fsync,fdatasync:{injection}"), "-o"])
            .arg(&trace_file)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        Ok(Strace { strace, trace_file })
    }

    /// Whether strace exited with an error, for example because it may not attach to the node.
    pub(super) fn has_failed(&mut self) -> bool {
        matches!(self.strace.try_wait(), Ok(Some(status)) if !status.success())
    }

    /// Detaches, and returns whether a sync failure was injected.
    pub(super) fn finish(mut self) -> bool {
        // The trace file is only complete once strace has exited.
        self.detach();
        fs::read_to_string(&self.trace_file)
            .is_ok_and(|trace| trace.contains("(INJECTED)") && trace.contains("EIO"))
    }

    fn detach(&mut self) {
        // On SIGTERM strace detaches cleanly. An error means that it has already exited, together with the traced process.
        if let Ok(None) = self.strace.try_wait() {
            let _ = kill_process(Pid::from_child(&self.strace), Signal::TERM);
            let _ = self.strace.wait();
        }
    }
}

impl Drop for Strace {
    fn drop(&mut self) {
        self.detach();
        let _ = fs::remove_file(&self.trace_file);
    }
}
