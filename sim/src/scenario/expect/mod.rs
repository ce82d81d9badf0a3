//! Scenario expectations: the sentences allowed in `expect`, and their parser. [`crate::report`] judges them.

mod community;

use std::fmt;

use checkers::Checker;

pub(crate) use self::community::Claim;
pub(crate) use self::community::CommunityExpectation;
use crate::faults::duration::{duration, read_duration};

/// The templates of the expectations. Words in capitals are placeholders.
const SENTENCES: &[&str] = &[
    "every promise holds",
    "breaks CHECKER",
    "no acknowledged write is lost",
    "every node shows the same",
    "every block is certified",
    "leader within TIME of heal",
    "minority refuses writes",
    "node N acknowledges writes between TIME and TIME",
    "node N acknowledges no writes between TIME and TIME",
    "node N answers within TIME",
    "alarm on node N",
    "node N stops",
    "node N catches up within TIME",
    "node N leads at TIME",
    "at least N of COUNT",
    "the nodes agree",
    "at most N of COUNT",
    "node N refuses a forgery of node N",
    "writes resume within TIME",
    "certificates within TIME",
    "final seals within TIME",
    "bill of MEMBER is AMOUNT",
    "delivery from SELLER to BUYER is ENERGY",
];

/// An expectation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expect {
    /// All guarantees hold. This is checked in every run anyway.
    Promises,
    /// The named checker reports a violation, and no other checker does.
    Breaks(Checker),
    /// The durability checker finds every acknowledged write, and there is at least one.
    NothingLost,
    /// The agreement checker finds no difference, and has compared at least two nodes.
    Agreement,
    /// At the end, every node reports its newest block as certified.
    Certified,
    /// Within this many milliseconds of the last heal, or without one of the last restart, a majority follows
    /// one leader.
    Leader(u64),
    /// During a partition, no node that is cut off from a majority of the voters acknowledges a write.
    MinorityRefuses,
    /// A node acknowledges at least one write, or none, of those sent to it in a time window.
    Acknowledges {
        /// The node's id.
        node: u64,
        /// `true` if an acknowledged write is expected, `false` if none is.
        yes: bool,
        /// The start of the window, in virtual milliseconds.
        from_ms: u64,
        /// The end of the window, in virtual milliseconds.
        to_ms: u64,
    },
    /// `(node, ms)`: the node responds within `ms` to the writes that are sent before the scenario ends.
    Answers(u64, u64),
    /// This node raises an alarm.
    Alarm(u64),
    /// This node's process exits by itself.
    Stops(u64),
    /// `(node, ms)`: `ms` after its last start or the end of its last fault, the node has the newest
    /// block that another honest node had at that moment.
    CatchesUp(u64, u64),
    /// `(node, at_ms)`: at that time, the node is the leader and a majority of the voters follows it and can
    /// be reached.
    Leads(u64, u64),
    /// `(n, counter)`: the report's counter of that name is at least `n`.
    AtLeast(u64, String),
    /// `(n, counter)`: the report's counter of that name is at most `n`.
    AtMost(u64, String),
    /// Clients wait at most this many milliseconds until some node acknowledges a write.
    WritesResume(u64),
    /// `(node, sender)`: a notice of the node says that it has refused a snapshot or an archive file of the
    /// sender.
    Refuses(u64, u64),
    /// An expectation that needs a community, or the scenario's own trade.
    Community(Box<CommunityExpectation>),
    /// No seal that is made before the scenario ends waits longer than this many milliseconds for its
    /// certificate. The first seal of a trade's epoch waits from when it is due.
    CertificatesWithin(u64),
    /// No epoch of a trade or a community waits longer than this many milliseconds until its certified seals
    /// have their final energy and money.
    FinalSealsWithin(u64),
    /// Another wording of [`Expect::Agreement`].
    NodesAgree,
}

impl fmt::Display for Expect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Expect::Promises => f.write_str("every promise holds"),
            Expect::Breaks(checker) => write!(f, "breaks {checker}"),
            Expect::NothingLost => f.write_str("no acknowledged write is lost"),
            Expect::Agreement => f.write_str("every node shows the same"),
            Expect::NodesAgree => f.write_str("the nodes agree"),
            Expect::Certified => f.write_str("every block is certified"),
            Expect::Leader(ms) => write!(f, "leader within {} of heal", duration(*ms)),
            Expect::MinorityRefuses => f.write_str("minority refuses writes"),
            Expect::Acknowledges {
                node,
                yes,
                from_ms,
                to_ms,
            } => {
                let no = if *yes { "" } else { "no " };
                let from = duration(*from_ms);
                let to = duration(*to_ms);
                write!(f, "node {node} acknowledges {no}writes between {from} and {to}")
            }
            Expect::Answers(node, ms) => write!(f, "node {node} answers within {}", duration(*ms)),
            Expect::Alarm(node) => write!(f, "alarm on node {node}"),
            Expect::Refuses(node, sender) => write!(f, "node {node} refuses a forgery of node {sender}"),
            Expect::Stops(node) => write!(f, "node {node} stops"),
            Expect::CatchesUp(node, ms) => write!(f, "node {node} catches up within {}", duration(*ms)),
            Expect::Leads(node, ms) => write!(f, "node {node} leads at {}", duration(*ms)),
            Expect::AtLeast(n, counter) => write!(f, "at least {n} of {counter}"),
            Expect::AtMost(n, counter) => write!(f, "at most {n} of {counter}"),
            Expect::WritesResume(ms) => write!(f, "writes resume within {}", duration(*ms)),
            Expect::CertificatesWithin(ms) => write!(f, "certificates within {}", duration(*ms)),
            Expect::FinalSealsWithin(ms) => write!(f, "final seals within {}", duration(*ms)),
            Expect::Community(expectation) => f.write_str(&expectation.sentence),
        }
    }
}

impl Expect {
    /// Parses an expectation for a cluster with `nodes` founding nodes. `known` tells whether a node id
    /// exists.
    ///
    /// # Errors
    /// The sentence matches no template, or a placeholder has an invalid value.
    pub(crate) fn read(sentence: &str, nodes: u64, known: &dyn Fn(u64) -> bool) -> Result<Self, String> {
        let node = |text: &str| match text.parse() {
            Ok(node) if known(node) => Ok(node),
            _ => Err(format!(
                "`{sentence}`: expected a node from 1 to {nodes} or a joining node, not `{text}`"
            )),
        };
        let time = |text: &str| read_duration(text).map_err(|e| format!("`{sentence}`: {e}"));
        let number = |text: &str| {
            text.parse::<u64>()
                .map_err(|_| format!("`{sentence}`: expected a number, not `{text}`"))
        };

        let words: Vec<&str> = sentence.split_whitespace().collect();
        Ok(match words[..] {
            ["every", "promise", "holds"] => Expect::Promises,
            ["breaks", _, ..] => Expect::Breaks(read_checker(sentence, &words[1..].join(" "))?),
            ["no", "acknowledged", "write", "is", "lost"] => Expect::NothingLost,
            ["every", "node", "shows", "the", "same"] => Expect::Agreement,
            ["the", "nodes", "agree"] => Expect::NodesAgree,
            ["every", "block", "is", "certified"] => Expect::Certified,
            ["leader", "within", within, "of", "heal"] => Expect::Leader(time(within)?),
            ["minority", "refuses", "writes"] => Expect::MinorityRefuses,
            [
                "node",
                n,
                "acknowledges",
                ref no @ ..,
                "writes",
                "between",
                from,
                "and",
                to,
            ] if matches!(no, [] | ["no"]) => {
                let from_ms = time(from)?;
                let to_ms = time(to)?;
                if from_ms >= to_ms {
                    return Err(format!(
                        "`{sentence}`: expected the start `{from}` before the end `{to}`"
                    ));
                }
                Expect::Acknowledges {
                    node: node(n)?,
                    yes: no.is_empty(),
                    from_ms,
                    to_ms,
                }
            }
            ["node", n, "answers", "within", within] => Expect::Answers(node(n)?, time(within)?),
            ["alarm", "on", "node", n] => Expect::Alarm(node(n)?),
            ["node", n, "refuses", "a", "forgery", "of", "node", sender] => {
                Expect::Refuses(node(n)?, node(sender)?)
            }
            ["node", n, "stops"] => Expect::Stops(node(n)?),
            ["node", n, "catches", "up", "within", within] => Expect::CatchesUp(node(n)?, time(within)?),
            ["node", n, "leads", "at", at] => Expect::Leads(node(n)?, time(at)?),
            ["at", "least", n, "of", _, ..] => Expect::AtLeast(number(n)?, words[4..].join(" ")),
            ["at", "most", n, "of", _, ..] => Expect::AtMost(number(n)?, words[4..].join(" ")),
            ["writes", "resume", "within", within] => Expect::WritesResume(time(within)?),
            ["certificates", "within", within] => Expect::CertificatesWithin(time(within)?),
            ["final", "seals", "within", within] => Expect::FinalSealsWithin(time(within)?),
            ["bill", "of", ..] | ["delivery", "from", ..] => return Err(needs_trade(sentence)),
            _ => {
                return Err(format!(
                    "unknown expectation `{sentence}`; expected one of: {}",
                    SENTENCES.join("; ")
                ));
            }
        })
    }

    /// Returns the virtual time in milliseconds that the expectation refers to, or 0. The scenario must last
    /// beyond that time.
    pub(crate) fn begins_ms(&self) -> u64 {
        match self {
            Expect::Acknowledges { from_ms, .. } => *from_ms,
            Expect::Leads(_, at_ms) => *at_ms,
            _ => 0,
        }
    }

    /// The time after `within`, in virtual milliseconds.
    pub(crate) fn limit_ms(&self) -> Option<u64> {
        match self.in_virtual_time() {
            Expect::Leader(ms)
            | Expect::Answers(_, ms)
            | Expect::CatchesUp(_, ms)
            | Expect::WritesResume(ms)
            | Expect::CertificatesWithin(ms)
            | Expect::FinalSealsWithin(ms) => Some(*ms),
            _ => None,
        }
    }

    pub(crate) fn is_deadline(&self) -> bool {
        self.limit_ms().is_some()
    }

    /// The node whose wait a deadline limits, unless that is the whole cluster's.
    pub(crate) fn waiting_node(&self) -> Option<u64> {
        match self.in_virtual_time() {
            Expect::Answers(node, _) | Expect::CatchesUp(node, _) => Some(*node),
            _ => None,
        }
    }

    /// Returns the checker that is expected to report a violation, if any.
    pub(crate) fn broken(&self) -> Option<Checker> {
        match self {
            Expect::Breaks(checker) => Some(*checker),
            _ => None,
        }
    }
}

pub(super) fn needs_trade(sentence: &str) -> String {
    format!(
        "`{sentence}` needs a trade; expected a scenario with the lists `meter` and `ppa`, or with a [community]"
    )
}

fn read_checker(sentence: &str, name: &str) -> Result<Checker, String> {
    Checker::named(name).ok_or_else(|| {
        let names = Vec::from_iter(Checker::suggested().map(Checker::name));
        format!(
            "`{sentence}`: expected a checker, not `{name}`; checker names include: {}",
            names.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_round_trip_and_invalid_ones_are_rejected() {
        for sentence in [
            "every promise holds",
            "breaks linearizable reads",
            "no acknowledged write is lost",
            "every node shows the same",
            "the nodes agree",
            "every block is certified",
            "leader within 3s of heal",
            "minority refuses writes",
            "node 2 acknowledges writes between 1500ms and 5s",
            "node 2 acknowledges no writes between 5s and 9s",
            "node 2 answers within 1500ms",
            "alarm on node 3",
            "node 1 stops",
            "node 3 refuses a forgery of node 1",
            "node 4 catches up within 10s",
            "node 2 leads at 12s",
            "at least 100 of answered by a retry",
            "at most 0 of unknown",
            "writes resume within 2s",
            "certificates within 10s",
            "final seals within 2s",
        ] {
            assert_eq!(
                Expect::read(sentence, 5, &|node| node <= 5).unwrap().to_string(),
                sentence
            );
        }
        for invalid in [
            "",
            "luck",
            "breaks luck",
            "alarm on node 6",
            "leader within 3 of heal",
            "certificates within 10",
            "node 1 acknowledges no writes between 9s and 5s",
            "at least many of done",
            "bill of ann is 0.96",
        ] {
            assert!(
                Expect::read(invalid, 5, &|node| node <= 5)
                    .unwrap_err()
                    .contains("expected"),
                "{invalid}"
            );
        }
    }
}
