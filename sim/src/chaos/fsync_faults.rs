//! Makes a node's syncs fail or take longer, using strace's fault injection.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::{fs, io};

use rustix::process::{Pid, Signal, kill_process};

use super::command;
use super::layout::Layout;

/// strace, attached to a node. Detaches when it is dropped.
#[derive(Debug)]
pub(super) struct Strace {
    strace: Child,
    record: PathBuf,
}

/// Whether it can be done here.
pub(super) async fn possible() -> io::Result<()> {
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
    /// The first sync of each thread fails from here on.
    pub(super) fn fail(layout: &Layout, id: u64, pid: Pid) -> io::Result<Self> {
        Self::attach(layout, id, pid, "error=EIO:when=1")
    }

    /// Each sync takes so many milliseconds longer.
    pub(super) fn slow(layout: &Layout, id: u64, pid: Pid, ms: u64) -> io::Result<Self> {
        Self::attach(
            layout,
            id,
            pid,
            &format!("delay_exit={}", ms.saturating_mul(1_000)),
        )
    }

    fn attach(layout: &Layout, id: u64, pid: Pid, how: &str) -> io::Result<Self> {
        let record = layout.data.join(format!("node-{id}.strace"));
        let strace = Command::new("strace")
            .args([
                "-f",
                "-q",
                "-p",
                &pid.as_raw_nonzero().to_string(),
                "-e",
                "trace=fsync,fdatasync",
            ])
            .args(["-e", &format!("inject=fsync,fdatasync:{how}"), "-o"])
            .arg(&record)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        Ok(Strace { strace, record })
    }

    /// Whether it gave up, as when it may not attach to the node.
    pub(super) fn has_failed(&mut self) -> bool {
        matches!(self.strace.try_wait(), Ok(Some(status)) if !status.success())
    }

    /// Lets go; whether any sync failed.
    pub(super) fn finish(mut self) -> bool {
        // It writes its record down at its end.
        self.detach();
        fs::read_to_string(&self.record)
            .is_ok_and(|record| record.contains("(INJECTED)") && record.contains("EIO"))
    }

    fn detach(&mut self) {
        // On SIGTERM it lets go in good order. An error means that it is gone, with the process it traced.
        if let Ok(None) = self.strace.try_wait() {
            let _ = kill_process(Pid::from_child(&self.strace), Signal::TERM);
            let _ = self.strace.wait();
        }
    }
}

impl Drop for Strace {
    fn drop(&mut self) {
        self.detach();
        let _ = fs::remove_file(&self.record);
    }
}
