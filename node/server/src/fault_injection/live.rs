//! The messages about live trading, which `gridseal up` runs so that an injected fault has something to disturb.

use serde::{Deserialize, Serialize};

/// A request to the parent process about live trading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LiveCommand {
    /// Only return the status.
    Show,
    /// Switch it on.
    Start,
    /// Switch it off.
    Stop,
}

/// What live trading is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LiveState {
    /// The nodes are starting, or the demonstration is running.
    Preparing,
    /// This cluster can't have it.
    Unavailable,
    /// It can be switched on.
    Off,
    /// It is on.
    Trading,
    /// It is on, but no node has a majority.
    Waiting,
    /// It has reached its size limit.
    Finished,
}

/// The status of live trading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveStatus {
    /// What it is doing.
    pub state: LiveState,
    /// The same as a sentence, with the reason.
    pub message: String,
    /// The first epoch that it trades.
    pub first: u64,
    /// How many epochs it has sealed, in this run and earlier ones.
    pub traded: u64,
    /// It stops after this many.
    pub limit: u64,
}
