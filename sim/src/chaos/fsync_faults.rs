//! Makes a node's syncs fail or take longer, using strace's fault injection.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{fs, io};

use rustix::process::{Pid, Signal, kill_process};
use tokio::time::Instant;

use super::layout::Layout;
use crate::search::child::wait_or_kill;

const ATTACH_TIMEOUT: Duration = Duration::from_secs(30);
const DETACH_TIMEOUT: Duration = Duration::from_secs(2);

/// An strace process that is attached to a node. It detaches when it is dropped.
#[derive(Debug)]
pub(super) struct Strace {
    strace: Child,
    trace_file: PathBuf,
}

/// Checks that strace can attach to a process that isn't its child, which some systems allow only to root.
pub(super) async fn check_support(layout: &Layout) -> io::Result<()> {
    let idle = tokio::process::Command::new("cat")
        .stdin(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let pid = idle
        .id()
        .and_then(|id| Pid::from_raw(id.cast_signed()))
        .ok_or(io::ErrorKind::NotFound)?;

    let mut strace = Strace::fail(layout, 0, pid).await?;
    if strace.has_failed() {
        return Err(io::Error::other("strace can't attach to another process"));
    }
    Ok(())
}

impl Strace {
    /// Makes the next sync of each of the node's threads fail.
    pub(super) async fn fail(layout: &Layout, id: u64, pid: Pid) -> io::Result<Self> {
        Self::attach(layout, id, pid, "error=EIO:when=1").await
    }

    /// Delays one in `every` of the node's syncs by `ms`.
    pub(super) async fn slow(layout: &Layout, id: u64, pid: Pid, ms: u64, every: u64) -> io::Result<Self> {
        Self::attach(
            layout,
            id,
            pid,
            &format!("delay_exit={}:when=1+{every}", ms.saturating_mul(1_000)),
        )
        .await
    }

    /// Returns once strace has attached or exited.
    async fn attach(layout: &Layout, id: u64, pid: Pid, injection: &str) -> io::Result<Self> {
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
            .spawn()
            .map_err(|e| io::Error::new(e.kind(), format!("can't start strace: {e}")))?;
        let mut tracer = Strace { strace, trace_file };

        let status_file = format!("/proc/{}/status", pid.as_raw_pid());
        let attached = format!("TracerPid:\t{}\n", tracer.strace.id());
        let deadline = Instant::now() + ATTACH_TIMEOUT;
        while tracer.strace.try_wait()?.is_none() && !fs::read_to_string(&status_file)?.contains(&attached) {
            if Instant::now() > deadline {
                return Err(io::Error::other("strace did not attach in time"));
            }
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        Ok(tracer)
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
        // On SIGTERM strace detaches cleanly. An error means that it has already exited, together with the
        // traced process.
        if let Ok(None) = self.strace.try_wait() {
            let _ = kill_process(Pid::from_child(&self.strace), Signal::TERM);
            // If the node is just exiting, strace can wait forever for its main thread, which can't end before
            // strace has reaped the other threads. Killing strace releases them.
            let _ = wait_or_kill(&mut self.strace, DETACH_TIMEOUT);
        }
    }
}

impl Drop for Strace {
    fn drop(&mut self) {
        self.detach();
        let _ = fs::remove_file(&self.trace_file);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn a_tracer_that_never_detaches_is_killed_and_its_trace_counts() {
        let folder = tempfile::tempdir().expect("a folder");
        let trace_file = folder.path().join("node-1.strace");
        let trace = "7 fdatasync(13) = -1 EIO (Input/output error) (INJECTED)\n";
        fs::write(&trace_file, trace).expect("a trace");

        let mut strace = Command::new("sh")
            .args(["-c", "trap '' TERM; echo; exec cat"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("a shell");
        let _open_input = strace.stdin.take();
        let mut output = strace.stdout.take().expect("a pipe");
        output.read_exact(&mut [0]).expect("SIGTERM is ignored now");

        assert!(Strace { strace, trace_file }.finish());
        assert_eq!(output.read(&mut [0]).expect("the end of the output"), 0);
    }
}
