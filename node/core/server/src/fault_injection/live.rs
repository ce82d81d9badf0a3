//! The messages about live trading, which `gridseal up` runs so that an injected fault has something to
//! disturb.

use serde::{Deserialize, Serialize};

/// A request to the parent process about live trading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LiveCommand {
    /// Only return the status.
    Show,
    /// Start live trading.
    Start,
    /// Stop live trading.
    Stop,
}

/// The state of live trading.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LiveState {
    /// The nodes are starting, or the demonstration is running.
    Preparing,
    /// Live trading is not available in this cluster.
    Unavailable,
    /// Live trading is off and can be started.
    Off,
    /// Live trading is running.
    Trading,
    /// Live trading is on, but no node has a majority.
    Waiting,
    /// Live trading has reached its size limit.
    Finished,
}

/// The status of live trading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveStatus {
    /// The current state.
    pub state: LiveState,
    /// The state as a sentence, with the reason.
    pub message: String,
    /// The first epoch of live trading.
    pub first: u64,
    /// The number of epochs sealed, in this run and earlier ones.
    pub traded: u64,
    /// The number of epochs after which trading stops.
    pub limit: u64,
}
