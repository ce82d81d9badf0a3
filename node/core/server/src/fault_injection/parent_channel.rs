//! The channel between a node and its parent `gridseal up`: one line of JSON per message.

use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream as Blocking;
use std::sync::Arc;

use causes::{Command, Message, message};
use ledger::NodeId;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{Mutex, mpsc, watch};
use tokio::time::Instant;

use super::{ActiveFaults, Delays, FaultCommand, FaultKind, FaultState, LiveCommand, LiveStatus, Roster};
use crate::runtime::link_stats::RECENT;

/// A message from a node to the parent process, which answers each.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ParentRequest {
    /// Injects or removes a fault; `None` only lists them.
    Fault(Option<FaultCommand>),
    /// Switches or shows live trading.
    Live(LiveCommand),
    /// Injects a delay of the given number of milliseconds.
    Delay(FaultCommand, u64),
}

/// A message from the parent process to a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ParentMessage {
    /// The response to a command or a query: the active faults, or an error.
    Answer(Result<FaultState, String>),
    /// Sets the active faults.
    Suffer(FaultState),
    /// The answer to a request about live trading.
    Live(Result<LiveStatus, String>),
    /// Sets the link delays.
    Delays(Delays),
    /// Names the nodes that were stopped or killed, and whose processes haven't exited yet.
    Stopping(Vec<NodeId>),
    /// Names the nodes that the parent runs.
    Roster(Roster),
}

fn gone() -> Message {
    message!("`{up}` has ended"; up = Command::new("up"))
}

/// The channel to this node's parent process.
#[derive(Clone, Debug)]
pub struct ParentChannel {
    line: Arc<Mutex<Line>>,
    faults: ActiveFaults,
    /// When a fault last began or ended, on any node.
    last_change: watch::Receiver<Option<Instant>>,
    stopping: watch::Receiver<Vec<NodeId>>,
}

#[derive(Debug)]
struct Line {
    out: OwnedWriteHalf,
    answers: mpsc::Receiver<ParentMessage>,
}

impl ParentChannel {
    /// Connects to the parent over standard input. Also returns the active faults and a future that ends with
    /// the parent.
    ///
    /// # Errors
    /// Standard input is not a socket.
    pub fn at_standard_input(
        node: NodeId,
    ) -> io::Result<(ParentChannel, ActiveFaults, impl Future<Output = ()>)> {
        let socket = Blocking::from(io::stdin().as_fd().try_clone_to_owned()?);
        // This call fails if standard input is not a socket.
        socket.local_addr()?;
        socket.set_nonblocking(true)?;
        let (read, out) = UnixStream::from_std(socket)?.into_split();
        let (set_broken, broken) = watch::channel(FaultState::default());
        let (answer, answers) = mpsc::channel(1);
        let faults = ActiveFaults {
            node,
            broken,
            delays: Arc::default(),
            roster: Arc::default(),
        };
        let (changed, last_change) = watch::channel(None);
        let (set_stopping, stopping) = watch::channel(Vec::new());
        let parent = ParentChannel {
            line: Arc::new(Mutex::new(Line { out, answers })),
            faults: faults.clone(),
            last_change,
            stopping,
        };
        Ok((
            parent,
            faults.clone(),
            listen(read, set_broken, faults, answer, changed, set_stopping),
        ))
    }

    pub(crate) fn loses_responses(&self) -> bool {
        self.faults.broken.borrow().has(self.faults.node, FaultKind::Lose)
    }

    pub(crate) fn delays(&self) -> Delays {
        self.faults.delays.lock().clone()
    }

    /// The nodes that were still exiting when the parent last answered.
    pub(crate) fn stopping(&self) -> Vec<NodeId> {
        self.stopping.borrow().clone()
    }

    /// The nodes that the parent runs; none until its first message has arrived.
    pub(crate) fn roster(&self) -> Roster {
        self.faults.roster.lock().clone()
    }

    pub(crate) fn has_recent_faults(&self) -> bool {
        self.last_change.borrow().is_some_and(|at| at.elapsed() < RECENT)
    }

    /// Sends a request to the parent and returns the faults that are active afterwards.
    pub(crate) async fn ask(&self, request: ParentRequest) -> Result<FaultState, Message> {
        match self.exchange(request).await {
            Some(ParentMessage::Answer(answer)) => Ok(answer?),
            _ => Err(gone()),
        }
    }

    /// Switches or shows live trading.
    pub(crate) async fn live(&self, command: LiveCommand) -> Result<LiveStatus, Message> {
        match self.exchange(ParentRequest::Live(command)).await {
            Some(ParentMessage::Live(answer)) => Ok(answer?),
            _ => Err(gone()),
        }
    }

    async fn exchange(&self, request: ParentRequest) -> Option<ParentMessage> {
        let line = Arc::clone(&self.line);
        // A separate task finishes the exchange even if the caller is cancelled. Otherwise the next request
        // would get this response.
        let asked = tokio::spawn(async move {
            let mut line = line.lock().await;
            line.out.write_all(&json_line(&request)).await.ok()?;
            line.answers.recv().await
        });
        asked.await.ok().flatten()
    }
}

/// Encodes a message as one line of JSON.
pub fn json_line(what: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(what).expect("this channel's messages are plain JSON");
    line.push(b'\n');
    line
}

/// Receives the parent's messages until it exits.
async fn listen(
    read: OwnedReadHalf,
    set_broken: watch::Sender<FaultState>,
    faults: ActiveFaults,
    answer: mpsc::Sender<ParentMessage>,
    changed: watch::Sender<Option<Instant>>,
    stopping: watch::Sender<Vec<NodeId>>,
) {
    let mut lines = BufReader::new(read).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        match serde_json::from_str(&line) {
            Ok(ParentMessage::Suffer(broken)) => {
                if *set_broken.borrow() != broken {
                    changed.send_replace(Some(Instant::now()));
                }
                set_broken.send_replace(broken);
            }
            Ok(ParentMessage::Delays(delays)) => {
                if *faults.delays.lock() != delays {
                    changed.send_replace(Some(Instant::now()));
                }
                *faults.delays.lock() = delays;
            }
            Ok(ParentMessage::Stopping(nodes)) => drop(stopping.send_replace(nodes)),
            Ok(ParentMessage::Roster(roster)) => *faults.roster.lock() = roster,
            Ok(given) => drop(answer.send(given).await),
            Err(error) => tracing::warn!(%error, "undecodable message from the parent process"),
        }
    }
}
