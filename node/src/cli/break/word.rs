//! The faults that `gridseal break` takes, with their help and the nodes that each needs.

use std::ops::RangeInclusive;

use clap::ValueEnum;
use clap::builder::PossibleValue;
use server::fault_injection::FaultKind::{
    self, Bridge, Cut, Deaf, Delay, Heal, Kill, Lose, Mend, Mute, OneWay, Partition, Pause, Restart, Ring,
    RoundTrip, Slow, SlowDisk, SlowLink, Stop, Wrong,
};

/// A fault or a remedy on the command line.
#[derive(Clone, Copy, Debug)]
pub(super) struct Word(pub(super) FaultKind);

impl Word {
    /// How many nodes it names.
    pub(super) fn node_count(self) -> RangeInclusive<usize> {
        match self.0 {
            Ring => 0..=0,
            Mend | Heal => 0..=2,
            RoundTrip => 0..=usize::MAX,
            Bridge => 1..=1,
            Cut | Deaf | Mute | Delay => 1..=2,
            Partition | Slow | SlowDisk | Wrong | Stop | Kill | Pause | Restart | Lose => 1..=usize::MAX,
            OneWay | SlowLink => 2..=2,
        }
    }

    fn help(self) -> &'static str {
        match self.0 {
            Partition => "Cut these nodes off from the others, but not from each other or from clients",
            Cut => "Block its traffic to and from the other nodes; clients still reach it",
            Deaf => "Block its incoming traffic from the other nodes",
            Mute => "Block its outgoing traffic to the other nodes",
            OneWay => "Block the traffic from the first node to the second",
            Ring => "Let each node reach only its neighbours by number; needs four nodes, and names none",
            Bridge => "Split the cluster in two, so that only this node reaches both halves",
            RoundTrip => {
                "Make round trips between these nodes and their peers take the time --by, half of it in each \
                 direction; without a node, between all nodes"
            }
            SlowLink => {
                "Make data from the first node to the second take the time --by, or else 50 to 300 ms"
            }
            Delay => {
                "Lengthen its round trips to the other nodes. Only responses are delayed, so a write at \
                 a follower takes one such round trip, and not two as on a real long line"
            }
            Lose => {
                "Commit each new write that it gets over HTTP, then close the connection without a response"
            }
            Slow => "Delay each sync of its disk by 200 ms",
            SlowDisk => {
                "Make each sync of its disk take between half and all of --by, or else a fifth of them 20 to 200 ms"
            }
            Wrong => "Restart it so that it computes each block of seals with one watt-hour too much",
            Pause => "Suspend its process",
            Restart => "Stop it gracefully, and start it again",
            Stop => "Stop it gracefully, handing over leadership",
            Kill => "Kill its process at once; the operating system keeps what it has written",
            Mend => "Remove all its faults, and start it if it is down",
            Heal => "End partition, cut, deaf, mute, one-way, ring and bridge, and keep the other faults",
        }
    }
}

impl ValueEnum for Word {
    fn value_variants<'a>() -> &'a [Word] {
        &[
            Word(Partition),
            Word(Cut),
            Word(Deaf),
            Word(Mute),
            Word(OneWay),
            Word(Ring),
            Word(Bridge),
            Word(RoundTrip),
            Word(SlowLink),
            Word(Delay),
            Word(Lose),
            Word(Slow),
            Word(SlowDisk),
            Word(Wrong),
            Word(Pause),
            Word(Restart),
            Word(Stop),
            Word(Kill),
            Word(Mend),
            Word(Heal),
        ]
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.0.name()).help(self.help()))
    }
}
