//! The classes of faults, each of which has its own mechanism on real processes.

use std::collections::BTreeSet;
use std::fmt;

use crate::faults::{Mechanism, Step};

/// A class of faults, as named in `--faults`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultClass {
    /// SIGKILL for one node, the leader, or all nodes.
    Kill,
    /// SIGSTOP, and SIGCONT some time later.
    Stop,
    /// Connection faults injected by a proxy between the nodes.
    Proxy,
    /// Cuts and packet loss injected by nftables, with the nodes in network namespaces.
    Netns,
    /// Power cuts, in which a node's own disk loses its unsynced data.
    Powercut,
    /// Syncs that fail or are slow.
    Fsync,
    /// Full disks.
    Fulldisk,
    /// Clocks that jump.
    Clock,
}

impl FaultClass {
    pub(super) const ALL: [FaultClass; 8] = [
        FaultClass::Kill,
        FaultClass::Stop,
        FaultClass::Proxy,
        FaultClass::Netns,
        FaultClass::Powercut,
        FaultClass::Fsync,
        FaultClass::Fulldisk,
        FaultClass::Clock,
    ];

    /// The class whose mechanism injects this fault in a scenario, if it needs a tool or a right.
    pub(super) fn needed_by(step: &Step) -> Option<FaultClass> {
        match step.effect().mechanism() {
            Mechanism::PacketFilter => Some(FaultClass::Netns),
            Mechanism::PowerCut => Some(FaultClass::Powercut),
            Mechanism::Sync => Some(FaultClass::Fsync),
            Mechanism::FullDisk => Some(FaultClass::Fulldisk),
            Mechanism::Clock => Some(FaultClass::Clock),
            Mechanism::Unsupported
            | Mechanism::Ending
            | Mechanism::Network
            | Mechanism::Signal
            | Mechanism::Admin => None,
        }
    }

    /// What the machine must have.
    pub(super) fn needs(self) -> &'static str {
        match self {
            FaultClass::Kill | FaultClass::Stop | FaultClass::Proxy => "nothing",
            FaultClass::Netns => "root, and the programs ip, nft and nsenter",
            FaultClass::Powercut | FaultClass::Fulldisk => "root, loop devices and the program mkfs.ext4",
            FaultClass::Fsync => "the program strace, and on some systems root",
            FaultClass::Clock => "the program faketime",
        }
    }

    /// Parses the values of `--faults`. Returns the classes, and whether `all` was given.
    pub(super) fn parse(names: &[String]) -> Result<(Vec<FaultClass>, bool), String> {
        if names.iter().any(|name| name == "all") {
            return Ok((Self::ALL.to_vec(), true));
        }
        let mut chosen = BTreeSet::new();
        for name in names {
            let found = Self::ALL.into_iter().find(|class| class.to_string() == *name);
            chosen.insert(found.ok_or_else(|| {
                let known: Vec<String> = Self::ALL.iter().map(FaultClass::to_string).collect();
                format!("--faults {name}: expected all, or some of {}", known.join(","))
            })?);
        }
        Ok((chosen.into_iter().collect(), false))
    }
}

impl fmt::Display for FaultClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FaultClass::Kill => "kill",
            FaultClass::Stop => "stop",
            FaultClass::Proxy => "proxy",
            FaultClass::Netns => "netns",
            FaultClass::Powercut => "powercut",
            FaultClass::Fsync => "fsync",
            FaultClass::Fulldisk => "fulldisk",
            FaultClass::Clock => "clock",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn class_names_are_parsed_and_an_unknown_one_is_reported() {
        let names = |list: &[&str]| list.iter().map(|&name| name.to_owned()).collect::<Vec<_>>();
        assert_eq!(
            FaultClass::parse(&names(&["stop", "kill"])),
            Ok((vec![FaultClass::Kill, FaultClass::Stop], false))
        );
        assert_eq!(
            FaultClass::parse(&names(&["all"])),
            Ok((FaultClass::ALL.to_vec(), true))
        );
        let error = FaultClass::parse(&names(&["kil"])).expect_err("the name is unknown");
        assert!(error.contains("kil:") && error.contains("powercut"), "{error}");
    }
}
