//! `gridseal up --detach`: runs the same command again in a session of its own, and returns once that is ready.
//!
//! The background process prints to `DATA/up.log`. Until it is ready, it also sends each line to its starter,
//! over a socket that is its standard input. If the starter goes before that, it stops its nodes.

use std::cell::Cell;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::Arc;

use causes::{Failure, Kind, at};
use local_cluster::rotate_log;
use local_cluster::up_lock::UpLock;
use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use terminal::output::{self, Stream};
use terminal::{errln, outln};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::stop::Stop;
use crate::cli::exit_code;

/// What the background process tells its starter, as one line of JSON.
#[derive(Serialize, Deserialize)]
enum Progress {
    Out(String),
    Error(String),
    Ready,
}

pub(super) fn log_path(data: &Path) -> PathBuf {
    data.join("up.log")
}

/// Starts the background process, and shows what it prints until it is ready.
pub(super) async fn start(data: &Path) -> Result<(), Failure> {
    let mut stop = Stop::new()?;
    let log = new_log(data).await?;
    let broken = |error| Failure::broken(format!("can't start the background process: {error}"));
    let (mut child, socket) = spawn(log).map_err(broken)?;

    let mut lines = BufReader::new(socket).lines();
    let mut is_cancelled = false;
    loop {
        let line = tokio::select! {
            line = lines.next_line() => line,
            () = stop.asked() => {
                is_cancelled = true;
                // It isn't reaped yet, so the id is still its own. An error means that it has ended.
                let _ = kill_process(Pid::from_child(&child), Signal::TERM);
                continue;
            }
        };
        let Ok(Some(line)) = line else { break };
        match serde_json::from_slice(line.as_bytes()) {
            Ok(Progress::Out(text)) => outln!("{text}"),
            Ok(Progress::Error(text)) => errln!("{}", text.trim_end_matches('\n')),
            Ok(Progress::Ready) if !is_cancelled => return Ok(()),
            Ok(Progress::Ready) | Err(_) => {}
        }
    }

    let code = child.wait().map_err(broken)?.code();
    let kind = code.and_then(exit_code::kind).unwrap_or(Kind::Unavailable);
    let message = format!("the cluster is not running; see {}", log_path(data).display());
    Err(Failure::new(kind, message))
}

/// Keeps the previous log as `up.old`, unless an `up` still writes it.
async fn new_log(data: &Path) -> Result<File, Failure> {
    let path = log_path(data);
    config::identity::create_private_dir(data).map_err(at(data))?;
    let _lock = UpLock::take_unnamed(data).await?;

    rotate_log(&path).map_err(at(&path))?;
    let log = File::options().append(true).create_new(true).open(&path);
    log.map_err(at(&path))
}

fn spawn(log: File) -> io::Result<(Child, tokio::net::UnixStream)> {
    let mut arguments = std::env::args_os();
    let called_as = arguments.next().unwrap_or_default();
    let in_background = |argument: OsString| {
        if argument == "--detach" {
            "--detached".into()
        } else {
            argument
        }
    };

    let (ours, its) = UnixStream::pair()?;
    let child = Command::new(std::env::current_exe()?)
        .arg0(called_as)
        .args(arguments.map(in_background))
        .stdin(OwnedFd::from(its))
        .stdout(log.try_clone()?)
        .stderr(log)
        .spawn()?;

    ours.set_nonblocking(true)?;
    Ok((child, tokio::net::UnixStream::from_std(ours)?))
}

/// The background process's link to the command that waits for it.
pub(super) struct Starter {
    socket: Arc<UnixStream>,
    is_released: Cell<bool>,
}

impl Starter {
    /// Leaves the terminal's session, and sends the starter a copy of all further output.
    pub(super) fn connect() -> Result<Starter, Failure> {
        let broken = |error| Failure::broken(format!("can't go into the background: {error}"));
        rustix::process::setsid().map_err(|error| broken(error.into()))?;
        let input = io::stdin().as_fd().try_clone_to_owned().map_err(broken)?;
        let socket = Arc::new(UnixStream::from(input));

        let to_starter = Arc::clone(&socket);
        output::divert(Some(Box::new(move |stream, text| {
            // Both streams are the log, and a full disk is for the nodes to report.
            let _ = io::stderr().write_all(text.as_bytes());
            let progress = match stream {
                Stream::Out => Progress::Out(text.to_owned()),
                Stream::Error => Progress::Error(text.to_owned()),
            };
            send(&to_starter, &progress);
        })));

        Ok(Starter {
            socket,
            is_released: Cell::new(false),
        })
    }

    /// Lets the starter return.
    pub(super) fn release(&self) {
        output::divert(None);
        self.is_released.set(true);
        send(&self.socket, &Progress::Ready);
    }

    /// Completes if the starter has gone before its release.
    pub(super) async fn gave_up(&self) {
        // The starter sends nothing, so the read ends only with its end of the socket.
        let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await;
        if self.is_released.get() {
            std::future::pending().await
        }
    }
}

fn send(mut socket: &UnixStream, progress: &Progress) {
    // `gave_up` notices a starter that has gone.
    let _ = socket.write_all(&server::fault_injection::json_line(progress));
}
