//! The names of the checkers, as in [`Violation::checker`](crate::Violation::checker), in reports, and in a
//! scenario's `breaks CHECKER`. docs/reference/checkers.md says what each one demands.
//!
//! They are constants and not an enum, because released types and functions take them as strings. Scenarios
//! and users' scripts contain them, so a name never changes.

pub const AGREEMENT: &str = "agreement";
pub const ALARM: &str = "alarm";
pub const ANSWERS: &str = "answers";
pub const ARCHIVE: &str = "archive";
pub const ATTESTATION: &str = "attestation";
pub const AUDIT: &str = "audit";
pub const AUTHORITY: &str = "authority";
pub const BILLING: &str = "billing";
pub const BILLS: &str = "bills";
pub const BOOKS: &str = "books";
pub const CERTIFICATE_PROGRESS: &str = "certificate progress";
pub const CERTIFICATE_SOUNDNESS: &str = "certificate soundness";
pub const CERTIFICATES: &str = "certificates";
pub const CONSERVATION: &str = "conservation";
pub const CONTRACT_CAPS: &str = "contract caps";
pub const DURABILITY: &str = "durability";
pub const ELECTION_SAFETY: &str = "election safety";
pub const ENCRYPTION: &str = "encryption";
pub const EVENTS: &str = "events";
pub const EXACTLY_ONCE: &str = "exactly once";
pub const FAIL_STOP: &str = "fail-stop";
pub const FORGERY: &str = "forgery";
pub const FORWARD: &str = "forward";
pub const HONEST_ANSWERS: &str = "honest answers";
pub const IMMUTABILITY: &str = "immutability";
pub const ISOLATION: &str = "isolation";
pub const LAWS: &str = "laws";
pub const LEADER_COMPLETENESS: &str = "leader completeness";
pub const LINEARIZABLE_READS: &str = "linearizable reads";
pub const LIVENESS: &str = "liveness";
pub const LOG_MATCHING: &str = "log matching";
pub const MAJORITY_PROGRESS: &str = "majority progress";
pub const MARKET: &str = "market";
pub const METRICS: &str = "metrics";
pub const MONOTONIC: &str = "monotonic";
pub const ONE_CHAIN: &str = "one chain";
pub const ONE_HEADER: &str = "one header";
pub const ONE_HISTORY: &str = "one history";
pub const ORACLE: &str = "oracle";
pub const PANIC: &str = "panic";
pub const READINGS: &str = "readings";
pub const RECOVERY: &str = "recovery";
pub const REPLAY: &str = "replay";
pub const RIGHTS: &str = "rights";
pub const STATE_MACHINE_SAFETY: &str = "state machine safety";
/// The name under which a run that does not terminate is reported.
pub const THE_RUN: &str = "the run";
pub const TIME: &str = "time";
pub const TOKENS: &str = "tokens";
pub const UPKEEP: &str = "upkeep";
pub const UPSTREAM: &str = "upstream";

// Only in runs with programs.
pub const LOCKSTEP: &str = "lockstep";
pub const PROGRAM: &str = "program";

// Only on real processes.
pub const STAYS_UP: &str = "stays up";
pub const STOPS_IN_GOOD_ORDER: &str = "stops in good order";

// Only in `sim raft`, which has no ledger.
pub const DENSE: &str = "dense";
pub const INTEGRITY: &str = "integrity";
pub const LINEARIZABLE: &str = "linearizable";
pub const SNAPSHOT: &str = "snapshot";

/// Not a checker: a search reports under this name that a run missed an expectation.
pub const EXPECTATION: &str = "expectation";
/// Not a checker: a child process rejected its arguments or its input file, and did not run.
pub const THE_COMMAND: &str = "the command";

/// The names that `breaks CHECKER` suggests, in alphabetical order. A test demands a planted bug for each,
/// with a few exceptions.
pub const SUGGESTED: &[&str] = &[
    AGREEMENT,
    ALARM,
    ANSWERS,
    ARCHIVE,
    ATTESTATION,
    AUDIT,
    AUTHORITY,
    BILLING,
    BILLS,
    BOOKS,
    CERTIFICATE_PROGRESS,
    CERTIFICATE_SOUNDNESS,
    CERTIFICATES,
    CONSERVATION,
    CONTRACT_CAPS,
    DURABILITY,
    ELECTION_SAFETY,
    ENCRYPTION,
    EVENTS,
    EXACTLY_ONCE,
    FAIL_STOP,
    FORGERY,
    FORWARD,
    HONEST_ANSWERS,
    IMMUTABILITY,
    ISOLATION,
    LAWS,
    LEADER_COMPLETENESS,
    LINEARIZABLE_READS,
    LIVENESS,
    LOG_MATCHING,
    MAJORITY_PROGRESS,
    MARKET,
    METRICS,
    MONOTONIC,
    ONE_CHAIN,
    ONE_HEADER,
    ONE_HISTORY,
    ORACLE,
    PANIC,
    READINGS,
    RECOVERY,
    REPLAY,
    RIGHTS,
    STATE_MACHINE_SAFETY,
    THE_RUN,
    TIME,
    TOKENS,
    UPKEEP,
    UPSTREAM,
];
