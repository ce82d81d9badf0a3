//! Describes events, and selects those that concern a violation: the events of the nodes, requests, seals and
//! blocks that it names.

use std::collections::{BTreeMap, BTreeSet};

use checkers::Violation;
use checkers::wording::short;
use serde::Serialize;

use crate::faults::timeline::{AttemptResult, Event, EventKind, Role, Timeline};
use crate::support::trace::Origin;

/// How many events are selected of each of the three kinds of [`Concern`].
const EVENTS_PER_CONCERN: usize = 5;

/// An event in words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Line {
    pub(crate) at_ms: u64,
    /// `n3`, `client`, or nothing for a fault.
    pub(crate) who: String,
    pub(crate) what: String,
}

impl Line {
    /// Describes an event. Returns `None` for the kinds that reports present otherwise.
    pub(crate) fn of(event: &Event) -> Option<Line> {
        let what = match &event.what {
            EventKind::Step(step) => step.to_string(),
            EventKind::Aimed(node) | EventKind::Removes(node) | EventKind::Resolved(_, node) => {
                format!("the leader is n{node}")
            }
            EventKind::Quiet => "planned faults end; the final checks begin".to_owned(),
            EventKind::Up => "starts".to_owned(),
            EventKind::Down => "goes down".to_owned(),
            EventKind::Stopped(why) => format!("exits: {why}"),
            EventKind::Paused(until_ms) => format!("pauses for {} ms", until_ms - event.at_ms),
            EventKind::Role { role, term } => match role {
                Role::Leads => format!("leads in term {term}"),
                Role::Follows => format!("follows in term {term}"),
                Role::Seeks => format!("knows no leader in term {term}"),
            },
            EventKind::Sync { failed: true, .. } => "a sync fails".to_owned(),
            EventKind::Sync { ms, .. } => format!("a sync takes {ms} ms"),
            EventKind::NewestBlock { index, digest, .. } => {
                format!("has block {index}, with the digest {}", short(digest))
            }
            EventKind::CutOff(true) => "is cut off from the majority".to_owned(),
            EventKind::CutOff(false) => "is no longer cut off".to_owned(),
            EventKind::Refuses { notice, .. } => notice.clone(),
            EventKind::Alarm(why) => format!("raises an alarm: {why}"),
            EventKind::Attempt(attempt) => {
                let outcome = match &attempt.heard {
                    AttemptResult::Done => "done".into(),
                    AttemptResult::Refused(status, code) => format!("refused, {status} {code}"),
                    AttemptResult::Unsure(status) => format!("outcome unknown, {status}"),
                    AttemptResult::NoResponse => "no response".into(),
                };
                format!(
                    "{} to n{} {}: {outcome}",
                    attempt.key, attempt.node, attempt.action
                )
            }
            EventKind::Sealed {
                asset,
                epoch,
                version,
                ..
            } => format!("sees {}", checkers::wording::seal(asset, *epoch, *version)),
            _ => return None,
        };

        let who = match event.who {
            Origin::World => String::new(),
            who => who.to_string(),
        };
        Some(Line {
            at_ms: event.at_ms,
            who,
            what,
        })
    }
}

/// Why an event concerns a violation.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Concern {
    /// It is a fault of a node that the violation names, or of the whole cluster.
    Fault,
    /// It changes the state of such a node.
    Node,
    /// It is about a request, seal or block that the violation names.
    Subject,
}

/// What a violation's message names.
struct Named<'a> {
    words: Vec<&'a str>,
    nodes: BTreeSet<u64>,
}

impl<'a> Named<'a> {
    fn in_message(message: &'a str) -> Self {
        let words = message.split_whitespace();
        let words = words.map(|word| word.trim_matches(|c: char| ",;:.()\"".contains(c)));
        let words: Vec<&str> = words.map(|word| word.trim_end_matches("'s")).collect();
        let nodes = words
            .iter()
            .filter_map(|word| word.strip_prefix('n')?.parse().ok());
        Named {
            nodes: nodes.collect(),
            words,
        }
    }

    /// Whether the message has this number after this noun, as in `epoch 7`.
    fn has(&self, noun: &str, number: u64) -> bool {
        let mut pairs = self.words.windows(2);
        pairs.any(|pair| pair[0] == noun && pair[1].parse() == Ok(number))
    }

    /// Whether the message names this node, or none at all.
    fn includes(&self, node: u64) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }

    fn concern(&self, event: &Event) -> Option<Concern> {
        let is_own = matches!(event.who, Origin::Node(node) if self.includes(node));
        match &event.what {
            EventKind::Step(step) => {
                let nodes = step.nodes();
                // A partition also affects the nodes on its other side.
                let affects_all = nodes.is_empty() || step.cuts();
                let affects_named = affects_all || nodes.iter().any(|node| self.includes(*node));
                affects_named.then_some(Concern::Fault)
            }
            EventKind::Quiet => Some(Concern::Fault),
            EventKind::Up if is_own && event.at_ms > 0 => Some(Concern::Node),
            EventKind::Stopped(_)
            | EventKind::CutOff(_)
            | EventKind::Role { .. }
            | EventKind::Sync { failed: true, .. }
                if is_own =>
            {
                Some(Concern::Node)
            }
            // Whichever node raises an alarm, it may explain the state of the others.
            EventKind::Alarm(_) => Some(Concern::Subject),
            EventKind::Attempt(attempt) if self.words.contains(&attempt.key.as_str()) => {
                Some(Concern::Subject)
            }
            EventKind::Sealed { asset, epoch, .. } => {
                let is_named = self.has("epoch", *epoch) && self.words.contains(&asset.as_str());
                is_named.then_some(Concern::Subject)
            }
            EventKind::NewestBlock { index, .. } if is_own && self.has("block", *index) => {
                Some(Concern::Subject)
            }
            _ => None,
        }
    }
}

/// The latest events up to a violation that concern it, in chronological order.
pub(crate) fn events(timeline: &Timeline, violation: &Violation) -> Vec<Line> {
    let named = Named::in_message(&violation.what);
    let quiet_ms = timeline.quiet_ms();

    let mut lines = Vec::new();
    let mut counts: BTreeMap<Concern, usize> = BTreeMap::new();
    for event in timeline.events.iter().rev() {
        // The steps that heal all faults are represented by the start of the final checks.
        let heals_all = matches!(event.what, EventKind::Step(_)) && Some(event.at_ms) == quiet_ms;
        if event.at_ms > violation.at_ms || heals_all {
            continue;
        }

        let Some(concern) = named.concern(event) else {
            continue;
        };
        let count = counts.entry(concern).or_default();
        if *count < EVENTS_PER_CONCERN {
            *count += 1;
            lines.extend(Line::of(event));
        }
    }

    lines.reverse();
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Fault;
    use crate::report::test_events;

    #[test]
    fn only_earlier_events_of_the_named_nodes_requests_and_seals_are_selected() {
        let attempt = |key| test_events::attempt(key, 1, 0, AttemptResult::Done);
        let sealed = |asset: &str, epoch| EventKind::Sealed {
            asset: asset.into(),
            epoch,
            version: 0,
            block: None,
        };
        let events = [
            (1, Origin::Clients, attempt("c1-7")),
            (2, Origin::Clients, attempt("c1-70")),
            (3, Origin::Clients, sealed("roof", 5)),
            (4, Origin::Clients, sealed("roof", 6)),
            (5, Origin::World, EventKind::Step(Fault::crash(2, None).into())),
            (6, Origin::World, EventKind::Step(Fault::crash(3, None).into())),
            (7, Origin::Node(2), EventKind::Up),
            (8, Origin::Node(3), EventKind::Up),
            (10, Origin::Node(2), EventKind::Up),
        ];
        let timeline = Timeline {
            events: events.map(|(at_ms, who, what)| Event { at_ms, who, what }).into(),
            begun: Vec::new(),
        };
        let violation = Violation {
            at_ms: 9,
            checker: checkers::Checker::Durability,
            what: "n2's journal of roof in epoch 5 lacks c1-7".into(),
        };
        let times = super::events(&timeline, &violation)
            .into_iter()
            .map(|line| line.at_ms);
        assert_eq!(Vec::from_iter(times), [1, 3, 5, 7]);
    }
}
