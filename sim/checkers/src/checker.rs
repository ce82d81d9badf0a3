//! The checkers' names, as they appear in reports and in a scenario's `breaks CHECKER`. Scenarios and users'
//! scripts contain them, so a name never changes.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Declares [`Checker`] from one list, so that its text, its JSON and [`Checker::ALL`] can't differ.
macro_rules! checkers {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A checker of one guarantee. docs/reference/checkers.md says what each one demands.
        ///
        /// Checkers sort by their names, which is the order of a report.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "the reference describes them")]
        pub enum Checker {
            $($(#[$doc])* #[serde(rename = $name)] $variant,)*
        }

        impl Checker {
            /// All checkers, in order.
            pub const ALL: &[Checker] = &[$(Checker::$variant),*];

            /// The name in reports and scenarios.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Checker::$variant => $name,)*
                }
            }
        }
    };
}

checkers! {
    Agreement = "agreement",
    Alarm = "alarm",
    Answers = "answers",
    Archive = "archive",
    Attestation = "attestation",
    Audit = "audit",
    Authority = "authority",
    Billing = "billing",
    Bills = "bills",
    Books = "books",
    CertificateProgress = "certificate progress",
    CertificateSoundness = "certificate soundness",
    Certificates = "certificates",
    Conservation = "conservation",
    ContractCaps = "contract caps",
    /// Only in `sim raft`, which has no ledger.
    Dense = "dense",
    /// Only in runs with programs: a program's own unsafe retry.
    DoubleBooking = "double booking",
    Durability = "durability",
    ElectionSafety = "election safety",
    Encryption = "encryption",
    Events = "events",
    ExactlyOnce = "exactly once",
    /// Not a checker: a search reports under this name that a run missed an expectation.
    Expectation = "expectation",
    FailStop = "fail-stop",
    Forgery = "forgery",
    Forward = "forward",
    HonestAnswers = "honest answers",
    Immutability = "immutability",
    /// Only in `sim raft`, which has no ledger.
    Integrity = "integrity",
    Isolation = "isolation",
    Laws = "laws",
    LeaderCompleteness = "leader completeness",
    /// Only in `sim raft`, which has no ledger.
    Linearizable = "linearizable",
    LinearizableReads = "linearizable reads",
    Liveness = "liveness",
    /// Only in runs with programs.
    Lockstep = "lockstep",
    LogMatching = "log matching",
    MajorityProgress = "majority progress",
    Market = "market",
    Metrics = "metrics",
    Monotonic = "monotonic",
    OneChain = "one chain",
    OneHeader = "one header",
    OneHistory = "one history",
    Oracle = "oracle",
    Panic = "panic",
    /// Only in runs with programs.
    Program = "program",
    Readings = "readings",
    Recovery = "recovery",
    Replay = "replay",
    Rights = "rights",
    /// Only in `sim raft`, which has no ledger.
    Snapshot = "snapshot",
    StateMachineSafety = "state machine safety",
    /// Only on real processes.
    StaysUp = "stays up",
    /// Only on real processes.
    StopsInGoodOrder = "stops in good order",
    /// Not a checker: a child process rejected its arguments or its input file, and did not run.
    TheCommand = "the command",
    /// A run that does not terminate is reported under this name.
    TheRun = "the run",
    Time = "time",
    Tokens = "tokens",
    Upkeep = "upkeep",
    Upstream = "upstream",
}

impl Checker {
    /// The checker with this name, if there is one.
    pub fn named(name: &str) -> Option<Checker> {
        Checker::ALL
            .iter()
            .copied()
            .find(|checker| checker.name() == name)
    }

    /// Whether it checks a guarantee of a simulated cluster. `breaks CHECKER` suggests these, and a test
    /// demands a planted bug for each, with a few exceptions.
    pub fn is_suggested(self) -> bool {
        !matches!(
            self,
            Checker::Dense
                | Checker::DoubleBooking
                | Checker::Expectation
                | Checker::Integrity
                | Checker::Linearizable
                | Checker::Lockstep
                | Checker::Program
                | Checker::Snapshot
                | Checker::StaysUp
                | Checker::StopsInGoodOrder
                | Checker::TheCommand
        )
    }

    /// The checkers for which [`Checker::is_suggested`] holds, in order.
    pub fn suggested() -> impl Iterator<Item = Checker> {
        Checker::ALL
            .iter()
            .copied()
            .filter(|checker| checker.is_suggested())
    }
}

impl fmt::Display for Checker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn checkers_sort_by_their_names() {
        for pair in Checker::ALL.windows(2) {
            assert!(pair[0].name() < pair[1].name(), "{pair:?}");
        }
    }

    #[test]
    fn a_checker_is_printed_serialised_and_parsed_as_its_name() {
        assert_eq!(format!("{:<10}|", Checker::FailStop), "fail-stop |");
        assert_eq!(Checker::named("FailStop"), None);

        for &checker in Checker::ALL {
            let name = checker.to_string();
            assert_eq!(Checker::named(&name), Some(checker));
            assert_eq!(json!(checker), json!(name));
            assert_eq!(serde_json::from_value(json!(name)).ok(), Some(checker));
        }
    }
}
