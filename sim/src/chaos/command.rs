//! Runs system commands with a timeout.

use std::ffi::OsStr;
use std::io;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use tokio::process::Command;
use tokio::time::timeout;

/// A command that takes longer than this is considered hung.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Waits for a child when it is dropped. A `mount` that Ctrl-C has cancelled could otherwise take effect
/// after the cleanup.
struct AwaitExit(Option<Pid>);

impl Drop for AwaitExit {
    fn drop(&mut self) {
        if let Some(pid) = self.0 {
            // An error means that it has already been reaped.
            let _ = waitid(WaitId::Pid(pid), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT);
        }
    }
}

/// Runs a command to completion and returns its standard output.
///
/// # Errors
/// The command can't be started, times out, or fails. In the last case the error includes its standard error.
pub(super) async fn run<S: AsRef<OsStr>>(words: &[S]) -> io::Result<String> {
    let [program, arguments @ ..] = words else {
        return Err(io::Error::other("no command"));
    };
    let command_line = || {
        words
            .iter()
            .map(|word| word.as_ref().to_string_lossy())
            .collect::<Vec<_>>()
            .join(" ")
    };

    let child = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|e| {
            io::Error::new(
                e.kind(),
                format!("can't start {}: {e}", program.as_ref().display()),
            )
        })?;
    let _exit = AwaitExit(child.id().and_then(|id| Pid::from_raw(id.cast_signed())));

    let output = timeout(TIMEOUT, child.wait_with_output())
        .await
        .map_err(|_| {
            io::Error::other(format!(
                "{}: timed out after {} s",
                command_line(),
                TIMEOUT.as_secs()
            ))
        })?
        .map_err(|e| io::Error::new(e.kind(), format!("{}: {e}", command_line())))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!(
        "{}: {}: {}",
        command_line(),
        output.status,
        stderr.trim()
    )))
}

/// Fails unless this process runs as root, which some faults need.
pub(super) fn require_root() -> io::Result<()> {
    if rustix::process::geteuid().is_root() {
        return Ok(());
    }
    Err(io::Error::new(
        io::ErrorKind::PermissionDenied,
        "this process has no root privileges",
    ))
}
