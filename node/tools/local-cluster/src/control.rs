//! The socket `DATA/up.sock`, on which `gridseal member` has a running `gridseal up` start and stop nodes.
//!
//! Only root and the user who runs `up` are served, as the kernel names them. A request names no program, path
//! or address. `up` serves one connection at a time, so that two commands never work on the same node.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ledger::NodeId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use server::fault_injection::AddedNode;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::sleep;

pub(crate) const FILE: &str = "up.sock";

/// The pause after a failure to accept, as for lack of descriptors.
const RETRY: Duration = Duration::from_millis(100);

/// What a command asks of `up`. Each request may be repeated.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Answered with [`Running`].
    Describe,
    /// Starts a new node, unless one has yet to finish joining. Answered with [`Joining`].
    Start {
        /// The voters and learners.
        members: Vec<NodeId>,
        /// The nodes that were removed.
        former_members: Vec<NodeId>,
    },
    /// Records that a node has finished joining.
    Joined(NodeId),
    /// Takes a node that is no member out of the cluster file, and stops it.
    Stop(NodeId),
}

/// What `up` runs.
#[derive(Debug, Serialize, Deserialize)]
pub struct Running {
    /// The absolute path of its cluster file; `None` for the built-in one.
    pub cluster_file: Option<PathBuf>,
    /// Its nodes.
    pub nodes: Vec<NodeId>,
}

/// A node that runs, and is to become a voter.
#[derive(Debug, Serialize, Deserialize)]
pub struct Joining {
    /// Its id and addresses.
    pub node: AddedNode,
    /// Its public key, in base64url.
    pub key: String,
    /// Whether an earlier command began to add it.
    pub is_resumed: bool,
}

/// Either end of a connection, which carries one line of JSON for each message.
#[derive(Debug)]
pub struct Line(BufReader<UnixStream>);

impl Line {
    /// Connects to the `up` that runs on this data directory, if there is one.
    pub async fn connect(data: &Path) -> io::Result<Option<Line>> {
        let connected = async { UnixStream::connect(&Address::of(data)?.path).await };
        match connected.await {
            Ok(stream) => Ok(Some(Line(BufReader::new(stream)))),
            Err(error) => match error.kind() {
                io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => Ok(None),
                _ => Err(error),
            },
        }
    }

    /// Sends a message.
    pub async fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        let mut line = serde_json::to_vec(message)?;
        line.push(b'\n');
        self.0.write_all(&line).await
    }

    /// Waits for the next message. Fails once the other end is closed.
    pub async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut line = Vec::new();
        if self.0.read_until(b'\n', &mut line).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(serde_json::from_slice(&line)?)
    }
}

/// The socket of a running `up`. Dropping it deletes the file.
#[derive(Debug)]
pub struct Listener {
    socket: UnixListener,
    path: PathBuf,
}

impl Listener {
    /// Creates the socket, in place of one that a killed `up` has left. The caller holds the directory's lock.
    pub fn bind(data: &Path) -> io::Result<Listener> {
        let path = data.join(FILE);
        if fs::symlink_metadata(&path).is_ok_and(|file| file.file_type().is_socket()) {
            fs::remove_file(&path)?;
        }

        let socket = UnixListener::bind(&Address::of(data)?.path)?;
        let listener = Listener { socket, path };
        fs::set_permissions(&listener.path, Permissions::from_mode(0o600))?;
        Ok(listener)
    }

    /// Waits for a connection of the owner, and closes all others.
    pub async fn accept(&self) -> Line {
        let owner = rustix::process::geteuid().as_raw();
        loop {
            let Ok((stream, _)) = self.socket.accept().await else {
                sleep(RETRY).await;
                continue;
            };
            // The file's mode isn't enough, because it is set only after the socket has begun to listen.
            if stream
                .peer_cred()
                .is_ok_and(|peer| [0, owner].contains(&peer.uid()))
            {
                return Line(BufReader::new(stream));
            }
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        // A socket that stays refuses connections, and the next `up` replaces it.
        let _ = fs::remove_file(&self.path);
    }
}

/// A path of the socket that is short enough for the system, whose limit is about a hundred bytes.
struct Address {
    path: PathBuf,
    _directory: Option<File>,
}

impl Address {
    fn of(data: &Path) -> io::Result<Address> {
        let path = data.join(FILE);
        if SocketAddr::from_pathname(&path).is_ok() {
            return Ok(Address {
                path,
                _directory: None,
            });
        }

        let directory = File::open(data)?;
        Ok(Address {
            path: format!("/dev/fd/{}/{FILE}", directory.as_raw_fd()).into(),
            _directory: Some(directory),
        })
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_socket_is_private_and_works_at_a_long_path() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let data = dir.path().join("d".repeat(200));
        fs::create_dir(&data).expect("a directory");
        assert!(Line::connect(&data).await.expect("no error").is_none());

        let listener = Listener::bind(&data).expect("a socket");
        let mode = fs::metadata(data.join(FILE))
            .expect("its file")
            .permissions()
            .mode();
        assert_eq!(mode & 0o777, 0o600);

        let mut command = Line::connect(&data).await.expect("no error").expect("it listens");
        command.send(&Request::Stop(4)).await.expect("sent");
        let received = listener.accept().await.receive().await;
        assert!(matches!(received, Ok(Request::Stop(4))), "{received:?}");

        drop(listener);
        assert!(!data.join(FILE).exists());
    }
}
