//! The words for faults, which `gridseal break`, the page and `/api/break` share.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A fault, or a remedy. `Cut`, `Deaf`, `Mute`, `Delay`, `Mend` and `Heal` apply to a node or to a single link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// No traffic passes to or from its peers.
    Cut,
    /// No traffic comes from its peers.
    Deaf,
    /// No traffic goes to its peers.
    Mute,
    /// Each sync of its disk is delayed.
    Slow,
    /// It computes wrong seals.
    Wrong,
    /// It has stopped gracefully.
    Stop,
    /// Its process was killed.
    Kill,
    /// Ends all faults.
    Mend,
    /// Responses between it and its peers are delayed.
    Delay,
    /// It commits new writes, but drops their responses.
    Lose,
    /// Ends the faults that block links.
    Heal,
    /// No traffic passes between some nodes and the rest.
    Partition,
    /// No traffic passes in one direction of a link.
    OneWay,
    /// Each node reaches only its neighbours.
    Ring,
    /// Only one node reaches both halves of the cluster.
    Bridge,
    /// Its process is suspended.
    Pause,
    /// It stops gracefully, and starts again.
    Restart,
    /// Requests and responses between it and its peers are delayed.
    RoundTrip,
    /// One direction of a link is delayed.
    SlowLink,
    /// The syncs of its disk take a random time.
    SlowDisk,
}

impl FaultKind {
    /// The word on the command line and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            FaultKind::Cut => "cut",
            FaultKind::Deaf => "deaf",
            FaultKind::Mute => "mute",
            FaultKind::Slow => "slow",
            FaultKind::Wrong => "wrong",
            FaultKind::Stop => "stop",
            FaultKind::Kill => "kill",
            FaultKind::Mend => "mend",
            FaultKind::Delay => "delay",
            FaultKind::Lose => "lose",
            FaultKind::Heal => "heal",
            FaultKind::Partition => "partition",
            FaultKind::OneWay => "one-way",
            FaultKind::Ring => "ring",
            FaultKind::Bridge => "bridge",
            FaultKind::Pause => "pause",
            FaultKind::Restart => "restart",
            FaultKind::RoundTrip => "round-trip",
            FaultKind::SlowLink => "slow-link",
            FaultKind::SlowDisk => "slow-disk",
        }
    }

    /// Whether it ends faults, instead of being one.
    pub fn is_remedy(self) -> bool {
        matches!(self, FaultKind::Mend | FaultKind::Heal)
    }

    /// Whether its node answers nobody while it lasts.
    pub fn silences(self) -> bool {
        matches!(self, FaultKind::Stop | FaultKind::Kill | FaultKind::Pause)
    }

    /// Whether two nodes stand for the link between them.
    pub fn applies_to_links(self) -> bool {
        use FaultKind::{Cut, Deaf, Delay, Heal, Mend, Mute, OneWay, SlowLink};
        matches!(self, Cut | Deaf | Mute | Delay | Mend | Heal | OneWay | SlowLink)
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
