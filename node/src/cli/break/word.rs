//! The faults that `gridseal break` takes, with their help.

use clap::ValueEnum;
use clap::builder::PossibleValue;
use server::fault_injection::FaultKind;

/// What the command line asks for. The nodes know no partitions, only the cuts that make one up.
#[derive(Clone, Copy, Debug)]
pub(super) enum Word {
    Partition,
    Fault(FaultKind),
}

impl Word {
    pub(super) fn name(self) -> &'static str {
        match self {
            Word::Partition => "partition",
            Word::Fault(FaultKind::Cut) => "cut",
            Word::Fault(FaultKind::Deaf) => "deaf",
            Word::Fault(FaultKind::Mute) => "mute",
            Word::Fault(FaultKind::Slow) => "slow",
            Word::Fault(FaultKind::Wrong) => "wrong",
            Word::Fault(FaultKind::Stop) => "stop",
            Word::Fault(FaultKind::Kill) => "kill",
            Word::Fault(FaultKind::Mend) => "mend",
            Word::Fault(FaultKind::Delay) => "delay",
            Word::Fault(FaultKind::Lose) => "lose",
            Word::Fault(FaultKind::Heal) => "heal",
        }
    }

    fn help(self) -> &'static str {
        let Word::Fault(kind) = self else {
            return "Cut these nodes off from the others, but not from each other or from clients";
        };
        match kind {
            FaultKind::Cut => "Block its traffic to and from the other nodes; clients still reach it",
            FaultKind::Deaf => "Block its incoming traffic from the other nodes",
            FaultKind::Mute => "Block its outgoing traffic to the other nodes",
            FaultKind::Slow => "Delay each sync of its disk by 200 ms",
            FaultKind::Wrong => {
                "Restart it so that it computes each block of seals with one watt-hour too much"
            }
            FaultKind::Stop => "Stop it gracefully, handing over leadership",
            FaultKind::Kill => "Kill its process at once; the operating system keeps what it has written",
            FaultKind::Mend => "Remove all its faults, and start it if it is down",
            FaultKind::Delay => {
                "Lengthen its round trips to the other nodes. Only responses are delayed, so a write at \
                 a follower takes one such round trip, and not two as on a real long line"
            }
            FaultKind::Lose => {
                "Commit each new write that it gets over HTTP, then close the connection without a response"
            }
            FaultKind::Heal => "End partition, cut, deaf and mute, and keep the other faults",
        }
    }
}

impl ValueEnum for Word {
    fn value_variants<'a>() -> &'a [Word] {
        &[
            Word::Partition,
            Word::Fault(FaultKind::Cut),
            Word::Fault(FaultKind::Deaf),
            Word::Fault(FaultKind::Mute),
            Word::Fault(FaultKind::Slow),
            Word::Fault(FaultKind::Wrong),
            Word::Fault(FaultKind::Stop),
            Word::Fault(FaultKind::Kill),
            Word::Fault(FaultKind::Mend),
            Word::Fault(FaultKind::Delay),
            Word::Fault(FaultKind::Lose),
            Word::Fault(FaultKind::Heal),
        ]
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.name()).help(self.help()))
    }
}
