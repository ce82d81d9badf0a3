//! Tells each election in one line, and folds a node's failing pre-votes into another.

use std::collections::{BTreeMap, BTreeSet};

use checkers::wording::nodes;
use raft::tap::MessageKind;

use super::Item;
use crate::action_logs::{Delivery, Message, Recording, StoredVote};
use crate::faults::moments::Moments;

/// Pre-votes that fail for a shorter time are routine, for example while the nodes start.
const MIN_PRE_VOTING_MS: u64 = 500;
/// An unread answer that is later than this, as from a paused node, is no part of its election.
const LATE_ANSWER_MS: u64 = 500;

/// What became of a request for a vote. The best comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reply {
    Grants,
    /// Unlike in the Raft paper, a voter may change to a higher node id within a term.
    ChangesVote,
    /// The voter has granted the vote, but the candidate never read that.
    GrantIsLost,
    Refuses,
    Silent,
    Unreachable,
}

impl Reply {
    fn in_words(self, voters: &BTreeSet<u64>) -> String {
        let (of_one, of_several) = match self {
            Reply::Grants => ("grants", "grant"),
            Reply::ChangesVote => ("changes its vote", "change their votes"),
            Reply::GrantIsLost => (
                "grants, but the answer is lost",
                "grant, but the answers are lost",
            ),
            Reply::Refuses => ("refuses", "refuse"),
            Reply::Silent => ("doesn't answer", "don't answer"),
            Reply::Unreachable => ("can't be reached", "can't be reached"),
        };
        let verb = if voters.len() == 1 { of_one } else { of_several };
        format!("{} {verb}", nodes(voters))
    }
}

/// One request for a vote or a pre-vote.
#[derive(Clone, Copy)]
struct Ballot {
    sent_ms: u64,
    voter: u64,
    reply: Reply,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidacy {
    node: u64,
    term: u64,
}

/// Each candidacy's ballots, in chronological order.
type Ballots = BTreeMap<Candidacy, Vec<Ballot>>;

pub(super) fn items(recording: &Recording, moments: &Moments) -> Vec<Item> {
    let votes = ballots(recording, MessageKind::Vote);
    let mut items = Vec::new();

    for (candidacy, ballots) in ballots(recording, MessageKind::PreVote) {
        // A node that stores an entry has had a leader again.
        let copies = recording.entries.iter().flat_map(|entry| &entry.copies);
        let own = copies.filter(|copy| copy.node == candidacy.node);
        let stored_ms = own.map(|copy| copy.stored_ms).collect();

        let election_ms = votes
            .get(&candidacy)
            .and_then(|votes| votes.last())
            .map(|vote| vote.sent_ms);
        for series in split_at(&ballots, &stored_ms) {
            items.extend(failing_pre_votes(candidacy, series, election_ms, moments));
        }
    }

    for (candidacy, ballots) in &votes {
        // A node that has lost its disk may stand for the same term again.
        let is_own_candidacy = |vote: &&StoredVote| {
            vote.node == candidacy.node && vote.candidate.node == vote.node && !vote.is_elected
        };
        let candidacies_ms = recording
            .votes
            .iter()
            .filter(is_own_candidacy)
            .map(|vote| vote.at_ms)
            .collect();

        for election in split_at(ballots, &candidacies_ms) {
            // A request may be sent on several connections.
            let best = |replies: &[Reply]| replies.iter().copied().min();
            let what = format!(
                "asks for votes in term {}: {}",
                candidacy.term,
                replies(election, best)
            );
            items.push(Item::of_node(election[0].sent_ms, candidacy.node, what));
        }
    }
    items
}

/// Begins a new series of ballots at each of these times.
fn split_at<'a>(ballots: &'a [Ballot], times_ms: &BTreeSet<u64>) -> impl Iterator<Item = &'a [Ballot]> {
    ballots.chunk_by(|earlier, later| {
        times_ms
            .range(earlier.sent_ms + 1..later.sent_ms + 1)
            .next()
            .is_none()
    })
}

fn ballots(recording: &Recording, kind: MessageKind) -> Ballots {
    let mut answers = BTreeMap::new();
    for message in recording.messages.values() {
        answers.extend(message.answers.map(|request| (request, message)));
    }

    let mut ballots = Ballots::new();
    for (key, request) in &recording.messages {
        let Some(term) = request.term else { continue };
        if request.kind != kind {
            continue;
        }

        let candidacy = Candidacy {
            node: request.from,
            term,
        };
        ballots.entry(candidacy).or_default().push(Ballot {
            sent_ms: request.sent_ms,
            voter: request.to,
            reply: reply(recording, request, answers.get(key).copied()),
        });
    }

    for ballots in ballots.values_mut() {
        ballots.sort_by_key(|ballot| ballot.sent_ms);
    }
    ballots
}

fn reply(recording: &Recording, request: &Message, answer: Option<&Message>) -> Reply {
    let was_cut_off = matches!(request.delivery, Delivery::NoConnection | Delivery::Stuck { .. });
    match answer {
        Some(answer) if answer.kind == MessageKind::Granted && answer.read_ms().is_some() => {
            if request.kind == MessageKind::Vote && had_voted_otherwise(recording, request, answer.sent_ms) {
                Reply::ChangesVote
            } else {
                Reply::Grants
            }
        }
        _ if was_cut_off => Reply::Unreachable,
        Some(answer) if answer.read_ms().is_none() && answer.sent_ms > request.sent_ms + LATE_ANSWER_MS => {
            Reply::Silent
        }
        Some(answer) if answer.kind == MessageKind::Granted => Reply::GrantIsLost,
        Some(_) => Reply::Refuses,
        None => Reply::Silent,
    }
}

/// Whether the receiver of a request had last voted for another candidate of the same term.
fn had_voted_otherwise(recording: &Recording, request: &Message, granted_ms: u64) -> bool {
    let is_granted =
        |vote: &StoredVote| vote.candidate.node == request.from && Some(vote.candidate.term) == request.term;
    let mut votes = recording.votes.iter();
    let previous =
        votes.rfind(|vote| vote.node == request.to && vote.at_ms <= granted_ms && !is_granted(vote));
    previous.is_some_and(|vote| Some(vote.candidate.term) == request.term)
}

/// The line for pre-votes that have failed repeatedly.
fn failing_pre_votes(
    candidacy: Candidacy,
    series: &[Ballot],
    election_ms: Option<u64>,
    moments: &Moments,
) -> Option<Item> {
    let mut failed = series.to_vec();
    let last_ms = series.last()?.sent_ms;
    if election_ms.is_some_and(|election_ms| election_ms >= last_ms) {
        // The last request to each voter may belong to the round that succeeded.
        let mut seen = BTreeSet::new();
        failed.reverse();
        failed.retain(|ballot| !seen.insert(ballot.voter));
        failed.reverse();
    }

    let voters = BTreeSet::from_iter(failed.iter().map(|ballot| ballot.voter));
    let first_ms = failed.first()?.sent_ms;
    let until_ms = failed.last()?.sent_ms;
    if failed.len() <= voters.len() || until_ms - first_ms < MIN_PRE_VOTING_MS {
        return None;
    }

    let what = format!(
        "keeps asking until {} whether it could win term {} (pre-votes): {}",
        moments.at(until_ms),
        candidacy.term,
        replies(&failed, most_frequent)
    );
    Some(Item::of_node(first_ms, candidacy.node, what))
}

fn most_frequent(replies: &[Reply]) -> Option<Reply> {
    let count = |reply: &Reply| replies.iter().filter(|other| *other == reply).count();
    BTreeSet::from_iter(replies.iter().copied())
        .into_iter()
        .max_by_key(count)
}

/// Groups the voters by their reply. `choose` picks one of a voter's several replies.
fn replies(ballots: &[Ballot], choose: impl Fn(&[Reply]) -> Option<Reply>) -> String {
    let mut by_voter: BTreeMap<u64, Vec<Reply>> = BTreeMap::new();
    for ballot in ballots {
        by_voter.entry(ballot.voter).or_default().push(ballot.reply);
    }

    let mut by_reply: BTreeMap<Reply, BTreeSet<u64>> = BTreeMap::new();
    for (voter, replies) in by_voter {
        if let Some(reply) = choose(&replies) {
            by_reply.entry(reply).or_default().insert(voter);
        }
    }
    Vec::from_iter(by_reply.iter().map(|(reply, voters)| reply.in_words(voters))).join("; ")
}
