//! Progress in a lasting [`Situation`]: writes and certificates resume where they are promised, and
//! leadership comes to rest.
//!
//! Every deadline starts again with each change. [`super::progress`] also checks the writes of the built-in
//! clients amid changes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::raft::Finding;
use super::situation::{DEGRADED_WRITES_MS, Situation, WRITES_MS, certificates_ms};
use crate::Checker;
use crate::evidence::Evidence;
use crate::wording::nodes;

/// How long a seal may take to be certified once the cluster has settled.
const SEAL_MS: u64 = 10_000;
/// Writes count as stopped if one fails that was sent this long after the last acknowledgement.
const SILENCE_MS: u64 = 10_000;
/// The same beside a voter that half works. A leader whose entries are lost waits for ten seconds before it
/// gives way.
const DEGRADED_SILENCE_MS: u64 = 20_000;
/// The time limits are multiplied by this under wide-area timing, in which each test of a cut link takes five
/// seconds.
const WIDE_AREA_FACTOR: u64 = 3;
/// How often a node may take over. The second time may follow a handover that failed, because a voter didn't
/// know yet that its disk hangs.
const MAX_TAKEOVERS: usize = 2;
/// How often a node that acknowledges other writes may refuse a trade's change. An election may coincide with
/// an attempt or two.
const MAX_REFUSALS: usize = 2;

/// What the cluster has reached at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sample {
    /// The time in milliseconds.
    pub at_ms: u64,
    /// The leader of the newest term.
    pub leader: Option<u64>,
    /// The log index of the newest block on any node.
    pub newest_block: Option<u64>,
    /// The log index of the newest certified block on any node.
    pub certified: Option<u64>,
}

/// How a write ended, unless it was refused for a reason of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The node acknowledged it.
    Acknowledged,
    /// The node reported that it couldn't get it committed.
    GivenUp,
    /// No response came. That proves nothing against the node, because the client itself may be cut off.
    Unanswered,
}

/// One request of a client.
#[derive(Clone, Copy, Debug)]
pub struct Write {
    /// The node that it was sent to.
    pub node: u64,
    /// When the request was sent.
    pub sent_ms: u64,
    /// When the client stopped waiting.
    pub ended_ms: u64,
    /// How it ended.
    pub ending: Ending,
}

/// What became of one of the two promises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Whether the promise's condition was met.
    pub promised: bool,
    /// Whether there was progress, and no sign that it had stopped again.
    pub went_on: bool,
}

/// A situation that lasted beyond the time limits of both promises, or until one was broken.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// When the situation began.
    pub from_ms: u64,
    /// When it was last seen.
    pub until_ms: u64,
    /// The leaders, in their order.
    pub leaders: Vec<u64>,
    /// The promise about writes.
    pub writes: Progress,
    /// The promise about certificates.
    pub certificates: Progress,
}

/// The present situation, and what has happened in it.
#[derive(Default)]
struct Current {
    situation: Situation,
    /// The server of a [star](super::star) to which writes are promised now.
    star_server: Option<u64>,
    since_ms: u64,
    /// When the situation was last seen.
    seen_ms: u64,
    /// The leaders, in their order.
    leaders: Vec<u64>,
    /// When the last write was acknowledged.
    acknowledged_ms: Option<u64>,
    /// Whether a write has failed that was sent long after the last acknowledgement.
    has_stalled: bool,
    /// The nodes that have given up on such a write, and when the latest was sent.
    failing: BTreeMap<u64, u64>,
    /// When each node last acknowledged a write.
    served_ms: BTreeMap<u64, u64>,
    /// For each of a trade's changes, when it was refused by a node that had acknowledged another write since
    /// the refusal before.
    refusals_ms: BTreeMap<String, Vec<u64>>,
    /// Describes a change that has been refused for too long.
    refused_change: Option<String>,
    /// The blocks of this period that aren't certified yet, and when each appeared.
    uncertified: BTreeMap<u64, u64>,
    has_certified: bool,
    /// The checkers that have reported a violation.
    reported: BTreeSet<Checker>,
}

impl Current {
    fn promises_writes(&self) -> bool {
        self.situation.promises_writes() || self.star_server.is_some()
    }
}

/// How long a block may be uncertified. The limit that ends later applies.
struct CertificateLimits {
    after_change_ms: u64,
    after_creation_ms: u64,
}

/// Checks both promises in every situation.
#[derive(Default)]
pub struct Lasting {
    /// Whether the cluster has the timing for distant sites.
    pub is_wide_area: bool,
    /// For any timing: the time limits, in per cent of the usual ones. It takes precedence over
    /// `is_wide_area`.
    pub limits_percent: Option<u64>,
    /// The nodes that no client can reach. They count towards a majority, but no write ever gets an answer
    /// from them.
    pub closed_to_clients: BTreeSet<u64>,
    current: Current,
    newest_block: Option<u64>,
    periods: Vec<Period>,
    writes_checked: u64,
    blocks_checked: u64,
}

impl Lasting {
    /// Whether this is still the situation.
    pub fn is_in(&self, situation: &Situation) -> bool {
        self.current.situation == *situation
    }

    /// Begins a new period, which owes nothing for the blocks that exist by now.
    pub fn begin(&mut self, situation: Situation, sample: Sample) {
        self.periods.extend(self.period());
        self.newest_block = self.newest_block.max(sample.newest_block);
        self.current = Current {
            situation,
            since_ms: sample.at_ms,
            seen_ms: sample.at_ms,
            ..Current::default()
        };
    }

    /// Records the server of a [star](super::star) whose promise applies, provided that all voters are
    /// healthy.
    pub fn note_star(&mut self, server: Option<u64>) {
        let now = &mut self.current;
        now.star_server = server.filter(|server| now.situation.is_healthy_star(*server));
    }

    /// Records a write that has ended. Call it in chronological order.
    pub fn note(&mut self, write: Write) {
        let (change_ms, silence_ms) = self.write_limits_ms();
        let is_due = write.ended_ms >= self.current.since_ms + change_ms;
        let now = &mut self.current;
        if write.sent_ms < now.since_ms {
            return;
        }

        if write.ending == Ending::Acknowledged {
            now.acknowledged_ms = Some(write.ended_ms);
            now.served_ms.insert(write.node, write.ended_ms);
            now.has_stalled = false;
            now.failing.clear();
            self.writes_checked += u64::from(is_due && now.promises_writes());
        } else if write.sent_ms >= now.acknowledged_ms.unwrap_or(now.since_ms) + silence_ms {
            now.has_stalled = true;
            if write.ending == Ending::GivenUp {
                now.failing.insert(write.node, write.sent_ms);
            }
        }
    }

    /// Records that a node has refused a trade's change for now. Other writes must not hide that this one
    /// never gets through.
    pub fn note_refused_change(&mut self, key: &str, action: &str, write: Write) {
        let (change_ms, silence_ms) = self.write_limits_ms();
        let now = &mut self.current;
        let refusals_ms = now.refusals_ms.entry(key.to_owned()).or_default();
        // A node that acknowledges nothing may lack its link to the leader, which `stalled_writes` judges.
        if now.served_ms.get(&write.node) <= refusals_ms.last() {
            return;
        }
        refusals_ms.push(write.ended_ms);

        let due_ms = (now.since_ms + change_ms).max(refusals_ms[0] + silence_ms);
        let is_promised = now.situation.is_predictable() && now.situation.promises_writes();
        if is_promised && refusals_ms.len() > MAX_REFUSALS && write.sent_ms >= due_ms {
            now.refused_change = Some(format!(
                "a healthy majority has been linked since {} ms, but n{} has kept refusing the trade's {action} since {} ms, while it \
                 acknowledged other writes",
                now.since_ms, write.node, refusals_ms[0]
            ));
        }
    }

    /// Checks the present period. Call it in chronological order.
    pub fn look(&mut self, sample: Sample) -> Vec<Finding> {
        self.current.seen_ms = sample.at_ms;
        if let Some(leader) = sample.leader
            && self.current.leaders.last() != Some(&leader)
        {
            self.current.leaders.push(leader);
        }
        self.track_blocks(sample);

        let checks = [
            (Checker::MajorityProgress, self.stalled_writes()),
            (Checker::MajorityProgress, self.current.refused_change.clone()),
            (Checker::CertificateProgress, self.overdue_certificate()),
            (Checker::Liveness, self.cycle()),
        ];

        // Each checker reports at most once in a period.
        let mut findings = Vec::new();
        for (checker, violation) in checks {
            if let Some(message) = violation
                && self.current.reported.insert(checker)
            {
                findings.push((checker, message));
            }
        }
        findings
    }

    /// Starts waiting for the certificate of a new block, and stops waiting for those that have one.
    fn track_blocks(&mut self, sample: Sample) {
        let now = &mut self.current;
        if let Some(index) = sample.newest_block
            && Some(index) > self.newest_block
        {
            self.newest_block = Some(index);
            now.uncertified.insert(index, sample.at_ms);
        }

        let before = now.uncertified.len();
        now.uncertified.retain(|index, _| Some(*index) > sample.certified);
        let certified = before - now.uncertified.len();
        if certified == 0 {
            return;
        }

        now.has_certified = true;
        if self.promises_certificates() {
            self.blocks_checked += certified as u64;
        }
    }

    /// The periods so far.
    pub fn periods(&self) -> Vec<Period> {
        self.periods.iter().cloned().chain(self.period()).collect()
    }

    /// Adds what was examined.
    pub fn add_evidence(&self, evidence: &mut Evidence) {
        let writes = "write(s) acknowledged in a lasting topology";
        evidence.add(Checker::MajorityProgress, self.writes_checked, writes);
        evidence.add(
            Checker::CertificateProgress,
            self.blocks_checked,
            "block(s) certified in time",
        );
    }

    /// Adapts a time limit to the cluster's timing.
    fn scaled(&self, ms: u64) -> u64 {
        let factor = if self.is_wide_area { WIDE_AREA_FACTOR } else { 1 };
        ms * self.limits_percent.unwrap_or(100 * factor) / 100
    }

    /// How long after the last change, and how long after the last acknowledgement, all writes may fail.
    fn write_limits_ms(&self) -> (u64, u64) {
        let situation = &self.current.situation;
        if !situation.is_degraded() {
            return (self.scaled(WRITES_MS), SILENCE_MS);
        }

        let stalled_ms = situation.stalled_leaders_ms();
        (
            self.scaled(DEGRADED_WRITES_MS.max(stalled_ms)),
            self.scaled(DEGRADED_SILENCE_MS.max(stalled_ms)),
        )
    }

    fn certificate_limits(&self) -> CertificateLimits {
        let situation = &self.current.situation;
        if situation.is_transparent() {
            return CertificateLimits {
                after_change_ms: self.scaled(certificates_ms(situation.voters.len())),
                after_creation_ms: self.scaled(SEAL_MS),
            };
        }

        // Slow disks and retransmissions delay every step, so allow the longest limit for both.
        let longest_ms = self.scaled(certificates_ms(usize::MAX));
        CertificateLimits {
            after_change_ms: longest_ms,
            after_creation_ms: longest_ms,
        }
    }

    fn promises_certificates(&self) -> bool {
        let now = &self.current;
        // Without a linked majority, there may be no leader, or an unhealthy one that no other node can
        // replace.
        let is_led = now
            .leaders
            .last()
            .is_some_and(|node| now.situation.is_healthy(*node));
        now.situation.promises_certificates()
            && (now.situation.promises_writes() || (is_led && now.acknowledged_ms.is_some()))
    }

    /// Some nodes of a linked majority may lack their link to the leader, so only a failure on all of them is
    /// a violation. A node that is closed to clients can't give up on a write, and must not excuse the
    /// others.
    fn stalled_writes(&self) -> Option<String> {
        let now = &self.current;
        let (change_ms, _) = self.write_limits_ms();
        let due_ms = now.since_ms + change_ms;
        let has_given_up = |node| now.failing.get(&node).is_some_and(|sent_ms| *sent_ms >= due_ms);
        let is_failing = |node| has_given_up(node) || self.closed_to_clients.contains(&node);

        // Every write of a star passes through its server.
        let has_failed =
            now.situation.has_linked_majority(is_failing) || now.star_server.is_some_and(has_given_up);

        (now.situation.is_predictable() && has_failed).then(|| {
            format!(
                "a healthy majority has been linked since {} ms, but no write was acknowledged after {} ms; {} gave up on writes",
                now.since_ms,
                now.acknowledged_ms.unwrap_or(now.since_ms),
                nodes(now.failing.keys())
            )
        })
    }

    fn overdue_certificate(&self) -> Option<String> {
        let now = &self.current;
        let (index, made_ms) = now.uncertified.first_key_value()?;
        let limits = self.certificate_limits();
        let due_ms = (now.since_ms + limits.after_change_ms).max(made_ms + limits.after_creation_ms);

        (now.seen_ms >= due_ms && self.promises_certificates()).then(|| {
            format!(
                "block {index} was made at {made_ms} ms and is still not certified under the leader {}, although a healthy voter has \
                 had links to a signing quorum since {} ms",
                nodes(now.leaders.last()),
                now.since_ms
            )
        })
    }

    /// Reports that the present leader has taken over too often, although the nodes could see that nothing
    /// changed.
    fn cycle(&self) -> Option<String> {
        let now = &self.current;
        if !now.situation.is_transparent() || now.situation.voters.is_empty() {
            return None;
        }

        // The first leader of a period may have led before it, which is no takeover.
        let (_, successors) = now.leaders.split_first()?;
        let leader = now.leaders.last()?;
        let takeovers = successors.iter().filter(|node| *node == leader).count();
        if takeovers <= MAX_TAKEOVERS {
            return None;
        }

        Some(format!(
            "leadership moves in a cycle, although nothing has changed since {} ms: the leaders were {}",
            now.since_ms,
            nodes(&now.leaders)
        ))
    }

    /// The present period, if it has lasted long enough to be judged.
    fn period(&self) -> Option<Period> {
        let now = &self.current;
        let limits = self.certificate_limits();
        let can_be_judged = now.seen_ms >= now.since_ms + limits.after_change_ms || !now.reported.is_empty();
        if !can_be_judged || now.situation.voters.is_empty() {
            return None;
        }

        let is_overdue = |made_ms: &u64| now.seen_ms >= made_ms + limits.after_creation_ms;
        Some(Period {
            from_ms: now.since_ms,
            until_ms: now.seen_ms,
            leaders: now.leaders.clone(),
            writes: Progress {
                promised: now.promises_writes(),
                went_on: now.acknowledged_ms.is_some() && !now.has_stalled,
            },
            certificates: Progress {
                promised: self.promises_certificates(),
                went_on: now.has_certified && !now.uncertified.values().any(is_overdue),
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::Ending::{Acknowledged, GivenUp, Unanswered};
    use super::*;
    use crate::consensus::situation::Condition;

    const THREE_CUTS: [(u64, u64); 3] = [(1, 4), (1, 5), (2, 3)];

    /// A checker whose situation begins at 1 s, when block 10 is not yet certified.
    fn begun(situation: Situation) -> Lasting {
        let mut lasting = Lasting::default();
        lasting.begin(situation, sample(1_000, 10, 5));
        lasting
    }

    fn sample(at_ms: u64, newest_block: u64, certified: u64) -> Sample {
        Sample {
            at_ms,
            leader: Some(1),
            newest_block: Some(newest_block),
            certified: Some(certified),
        }
    }

    fn write(node: u64, sent_ms: u64, ending: Ending) -> Write {
        Write {
            node,
            sent_ms,
            ended_ms: sent_ms + 1_000,
            ending,
        }
    }

    fn broken(lasting: &mut Lasting, sample: Sample) -> Vec<Checker> {
        Vec::from_iter(lasting.look(sample).into_iter().map(|(checker, _)| checker))
    }

    #[test]
    fn a_new_block_is_due_after_the_limit_of_the_change_or_its_own_whichever_is_later() {
        for (made_ms, is_wide_area, due_ms) in [
            (2_000, false, 36_000),
            (50_000, false, 60_000),
            (2_000, true, 106_000),
        ] {
            let mut lasting = begun(Situation::with(5, &THREE_CUTS, &[]));
            lasting.is_wide_area = is_wide_area;
            assert!(broken(&mut lasting, sample(made_ms - 1, 10, 5)).is_empty());
            assert!(broken(&mut lasting, sample(made_ms, 20, 5)).is_empty());
            assert!(broken(&mut lasting, sample(due_ms - 1, 30, 10)).is_empty());
            assert_eq!(
                broken(&mut lasting, sample(due_ms, 30, 10)),
                [Checker::CertificateProgress]
            );
            assert!(
                broken(&mut lasting, sample(due_ms + 1, 30, 10)).is_empty(),
                "only once"
            );
            let certificates = lasting.periods()[0].certificates;
            assert!(certificates.promised && !certificates.went_on);
        }
    }

    #[test]
    fn a_star_owes_writes_only_with_its_promise_and_while_all_voters_are_healthy() {
        let between_homes = [(2, 3), (2, 4), (3, 4)];
        for (server, cut, unhealthy, expected) in [
            (Some(1), None, &[][..], &[Checker::MajorityProgress][..]),
            (None, None, &[], &[]),
            (Some(1), Some((1, 4)), &[], &[]),
            (Some(1), None, &[(4, Condition::Unreachable)], &[]),
        ] {
            let cuts = Vec::from_iter(between_homes.into_iter().chain(cut));
            let mut lasting = begun(Situation::with(4, &cuts, unhealthy));
            lasting.note_star(server);

            lasting.note(write(1, 15_999, GivenUp));
            assert!(broken(&mut lasting, sample(17_000, 10, 10)).is_empty());
            lasting.note(write(1, 16_000, GivenUp));
            assert_eq!(broken(&mut lasting, sample(17_000, 10, 10)), expected);
        }
    }

    #[test]
    fn certified_blocks_are_evidence_and_a_change_forgives_the_others() {
        let situation = Situation::with(5, &THREE_CUTS, &[]);
        let mut lasting = begun(situation.clone());
        lasting.look(sample(2_000, 20, 5));
        assert!(broken(&mut lasting, sample(40_000, 30, 20)).is_empty());
        lasting.begin(situation, sample(41_000, 30, 20));
        assert!(broken(&mut lasting, sample(99_000, 30, 20)).is_empty());
        let went_on = lasting
            .periods()
            .into_iter()
            .map(|period| period.certificates.went_on);
        assert_eq!(Vec::from_iter(went_on), [true, false]);
        let mut evidence = Evidence::default();
        lasting.add_evidence(&mut evidence);
        assert_eq!(
            evidence.describe(Checker::CertificateProgress).expect("evidence"),
            Only(phrase!("1 block certified in time"))
        );
    }

    #[test]
    fn without_a_linked_majority_certificates_need_a_healthy_leader_that_acknowledges() {
        let star = [(3, 4), (3, 5), (4, 5), (1, 3), (1, 4), (1, 5)];
        for (leader, ending, is_due) in [
            (2, Acknowledged, true),
            (2, GivenUp, false),
            (1, Acknowledged, false),
        ] {
            let mut lasting = begun(Situation::with(5, &star, &[(1, Condition::Hung)]));
            let led = |at_ms| Sample {
                leader: Some(leader),
                ..sample(at_ms, 20, 5)
            };
            lasting.note(write(2, 1_000, ending));
            lasting.look(led(2_000));
            assert_eq!(!broken(&mut lasting, led(40_000)).is_empty(), is_due, "{leader}");
        }
    }

    #[test]
    fn writes_have_stopped_once_a_whole_linked_majority_gives_up_after_the_limit() {
        let mut lasting = begun(Situation::with(3, &[(1, 3)], &[(1, Condition::Unreachable)]));
        for (write, expected) in [
            (write(2, 15_999, GivenUp), &[][..]),
            (write(3, 16_000, GivenUp), &[]),
            (write(3, 17_000, Acknowledged), &[]),
            (write(2, 27_999, GivenUp), &[]),
            (write(3, 28_000, GivenUp), &[]),
            (write(2, 28_000, Unanswered), &[]),
            (write(2, 28_000, GivenUp), &[Checker::MajorityProgress]),
        ] {
            lasting.note(write);
            assert_eq!(
                broken(&mut lasting, sample(write.ended_ms, 10, 5)),
                expected,
                "{write:?}"
            );
        }
        let writes = lasting.periods()[0].writes;
        assert!(writes.promised && !writes.went_on);
    }

    #[test]
    fn a_change_must_not_keep_being_refused_by_a_node_that_acknowledges_other_writes() {
        let one_down = [(3, Condition::Unreachable)];
        let two_down = [(2, Condition::Unreachable), (3, Condition::Unreachable)];
        for (down, serving, first_ms, expected_ms) in [
            (&one_down[..], 1, 2_000, Some(16_000)),
            (&one_down, 1, 30_000, Some(42_000)),
            (&one_down, 2, 2_000, None),
            (&two_down, 1, 2_000, None),
        ] {
            let mut lasting = begun(Situation::with(3, &[], down));
            let mut broken_ms = None;
            for sent_ms in (first_ms..90_000).step_by(2_000) {
                lasting.note(write(serving, sent_ms, Acknowledged));
                lasting.note_refused_change("change1-1", "contract.replace", write(1, sent_ms, GivenUp));
                if broken(&mut lasting, sample(sent_ms + 1_000, 10, 5)) == [Checker::MajorityProgress] {
                    broken_ms = Some(sent_ms);
                }
            }
            assert_eq!(broken_ms, expected_ms, "{down:?}, {serving}, {first_ms}");
        }
    }

    #[test]
    fn a_node_that_is_closed_to_clients_does_not_excuse_its_majority() {
        let mut lasting = begun(Situation::with(3, &[], &[(1, Condition::Unreachable)]));
        lasting.closed_to_clients.insert(3);

        lasting.note(write(3, 16_000, Unanswered));
        assert!(broken(&mut lasting, sample(17_000, 10, 5)).is_empty());

        lasting.note(write(2, 16_000, GivenUp));
        assert_eq!(
            broken(&mut lasting, sample(17_000, 10, 5)),
            [Checker::MajorityProgress]
        );
    }

    #[test]
    fn writes_have_twice_as_long_beside_a_voter_that_half_works() {
        for unhealthy in [
            &[(1, Condition::SmallMtu)][..],
            &[(1, Condition::BehindTunnel)],
            &[(1, Condition::Unreachable), (2, Condition::Slow)],
        ] {
            let mut lasting = begun(Situation::with(3, &[], unhealthy));
            for (write, expected) in [
                (write(2, 30_999, GivenUp), &[][..]),
                (write(3, 31_000, GivenUp), &[]),
                (write(3, 32_000, Acknowledged), &[]),
                (write(2, 52_999, GivenUp), &[]),
                (write(3, 53_000, GivenUp), &[]),
                (write(2, 53_000, GivenUp), &[Checker::MajorityProgress]),
            ] {
                lasting.note(write);
                let found = broken(&mut lasting, sample(write.ended_ms, 10, 5));
                assert_eq!(found, expected, "{write:?}");
            }
        }
    }

    #[test]
    fn only_beside_a_tunnel_do_the_limits_grow_with_the_faulty_voters() {
        use Condition::{BehindTunnel, Slow, SmallMtu};

        for (conditions, expected) in [
            (&[SmallMtu][..], (30_000, 20_000)),
            (&[SmallMtu, SmallMtu], (30_000, 20_000)),
            (&[SmallMtu, SmallMtu, SmallMtu], (30_000, 20_000)),
            (&[BehindTunnel], (30_000, 20_000)),
            (&[BehindTunnel, BehindTunnel], (30_000, 30_000)),
            (&[BehindTunnel, BehindTunnel, Slow], (30_000, 30_000)),
            (&[BehindTunnel, BehindTunnel, SmallMtu], (45_000, 45_000)),
            (&[BehindTunnel, BehindTunnel, BehindTunnel], (45_000, 45_000)),
        ] {
            let faulty = Vec::from_iter((1..).zip(conditions.iter().copied()));
            let lasting = begun(Situation::with(7, &[], &faulty));
            assert_eq!(lasting.write_limits_ms(), expected, "{conditions:?}");
        }
    }

    #[test]
    fn two_voters_behind_a_tunnel_have_thirty_seconds() {
        let faulty = [1, 2].map(|node| (node, Condition::BehindTunnel));
        let mut lasting = begun(Situation::with(5, &[], &faulty));
        for (write, expected) in [
            (write(3, 30_999, GivenUp), &[][..]),
            (write(4, 31_000, GivenUp), &[]),
            (write(5, 31_000, GivenUp), &[]),
            (write(3, 31_000, GivenUp), &[Checker::MajorityProgress]),
        ] {
            lasting.note(write);
            let found = broken(&mut lasting, sample(write.ended_ms, 10, 5));
            assert_eq!(found, expected, "{write:?}");
        }
    }

    #[test]
    fn a_third_takeover_by_the_same_node_is_a_cycle() {
        let mut lasting = begun(Situation::with(5, &THREE_CUTS, &[]));
        let findings = [1, 2, 2, 1, 2, 1, 2].map(|leader| {
            let leader = Some(leader);
            broken(
                &mut lasting,
                Sample {
                    leader,
                    ..sample(2_000, 10, 5)
                },
            )
            .len()
        });
        assert_eq!(findings, [0, 0, 0, 0, 0, 0, 1]);
    }
}
