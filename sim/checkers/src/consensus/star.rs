//! A star's server can always be elected again: the homes, which only dial out, never get ahead of its disk.
//!
//! [`super::lasting`] checks that writes then resume in time. That takes many quiet seconds, and a run's
//! final heal would let the homes elect each other. So this checker compares the disks, which shows a breach
//! at once.

use std::collections::BTreeSet;

use crate::wording::nodes;

/// With fewer voters, a home and the server are a majority, so the home can be elected too.
const MIN_VOTERS: usize = 4;

/// Voters of which all but one only dial out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Star {
    /// The voter that accepts connections.
    pub server: u64,
    /// The other voters.
    pub homes: BTreeSet<u64>,
}

impl Star {
    /// The star that these voters form, if they do. `can_dial` says whether its second node accepts
    /// connections from its first.
    pub fn of(voters: &BTreeSet<u64>, can_dial: impl Fn(u64, u64) -> bool) -> Option<Star> {
        let is_home = |node: &u64| {
            voters
                .iter()
                .all(|other| other == node || !can_dial(*other, *node))
        };
        let (homes, servers): (BTreeSet<u64>, BTreeSet<u64>) = voters.iter().copied().partition(is_home);
        if voters.len() < MIN_VOTERS || servers.len() != 1 {
            return None;
        }

        let server = *servers.first()?;
        let all_reach_server = homes.iter().all(|home| can_dial(*home, server));
        all_reach_server.then_some(Star { server, homes })
    }
}

/// The cluster at one moment.
#[derive(Clone, Debug, Default)]
pub struct Sample {
    /// The time in milliseconds.
    pub at_ms: u64,
    /// `None` if the voters form no star, or if one of them is dishonest or has a damaged disk.
    pub star: Option<Star>,
    /// Whether the server leads, and isn't paused.
    pub server_leads: bool,
    /// The homes whose disks have a newer log than the server's.
    pub homes_ahead: BTreeSet<u64>,
    /// The highest log index on any disk.
    pub written_to: Option<u64>,
    /// The highest committed log index.
    pub committed_to: Option<u64>,
}

/// How far a star is from the promise. One that forms in a running cluster inherits the logs of that time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    /// The server doesn't lead.
    #[default]
    Unled,
    /// The server leads, but may not have noticed yet that it can't dial the homes.
    Noticing {
        since_ms: u64,
    },
    /// The server has yet to commit an entry after this one, which shows that it has synced what it sent
    /// earlier.
    Syncing {
        after: Option<u64>,
    },
    Promised,
    /// A violation has been reported.
    Broken,
}

/// Follows a star, and checks it while the promise applies.
#[derive(Debug, Default)]
pub struct Stars {
    has_begun: bool,
    star: Option<Star>,
    stage: Stage,
}

impl Stars {
    /// The server of the star to which the promise applies.
    pub fn promised_server(&self) -> Option<u64> {
        match self.stage {
            Stage::Promised | Stage::Broken => self.star.as_ref().map(|star| star.server),
            _ => None,
        }
    }

    /// Checks the next sample. The first must be from before the founding. `notice_ms` is how long a leader
    /// may take to notice that it can't dial a node.
    pub fn look(&mut self, sample: Sample, notice_ms: u64) -> Option<String> {
        self.stage = self.next_stage(&sample, notice_ms);
        self.has_begun = true;
        self.star = sample.star;

        let star = self.star.as_ref()?;
        let voters = star.homes.len() + 1;
        let can_be_elected = 2 * (voters - sample.homes_ahead.len()) > voters;
        if self.stage != Stage::Promised || sample.server_leads || can_be_elected {
            return None;
        }

        self.stage = Stage::Broken;
        Some(format!(
            "{} only dial out, and have entries that their server n{} hasn't synced, so no node can be elected after its crash",
            nodes(&sample.homes_ahead),
            star.server
        ))
    }

    fn next_stage(&self, sample: &Sample, notice_ms: u64) -> Stage {
        if sample.star.is_none() {
            return Stage::Unled;
        }
        if !self.has_begun {
            return Stage::Promised;
        }
        if sample.star != self.star {
            return Stage::Unled;
        }

        match self.stage {
            Stage::Promised | Stage::Broken => self.stage,
            _ if !sample.server_leads => Stage::Unled,
            Stage::Unled => Stage::Noticing {
                since_ms: sample.at_ms,
            },
            Stage::Noticing { since_ms } if sample.at_ms >= since_ms + notice_ms => Stage::Syncing {
                after: sample.written_to,
            },
            Stage::Syncing { after } if sample.committed_to > after => Stage::Promised,
            Stage::Noticing { .. } | Stage::Syncing { .. } => self.stage,
        }
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    fn star(voters: u64) -> Option<Star> {
        Star::of(&(1..=voters).collect(), |_, to| to == 1)
    }

    /// A sample of four voters, whose logs are committed up to `index`.
    fn sample(at_ms: u64, server_leads: bool, index: u64, homes_ahead: &[u64]) -> Sample {
        Sample {
            at_ms,
            star: star(4),
            server_leads,
            homes_ahead: homes_ahead.iter().copied().collect(),
            written_to: Some(index),
            committed_to: Some(index),
        }
    }

    #[test]
    fn a_star_has_one_server_that_at_least_three_homes_can_dial() {
        assert_eq!(star(3), None);
        assert_eq!(star(4).map(|star| (star.server, star.homes.len())), Some((1, 3)));

        let four = (1..=4).collect();
        assert_eq!(Star::of(&four, |from, to| to == 1 || (from, to) == (1, 2)), None);
        assert_eq!(Star::of(&four, |from, to| to == 1 && from != 2), None);
        assert_eq!(Star::of(&four, |_, _| false), None);
    }

    #[test]
    fn a_server_that_has_lost_its_majority_of_votes_is_reported_once() {
        let mut stars = Stars::default();
        assert_eq!(stars.look(sample(0, false, 0, &[]), 1_000), None);
        assert_eq!(stars.look(sample(1, true, 5, &[2, 3]), 1_000), None);
        assert_eq!(stars.look(sample(2, false, 5, &[2]), 1_000), None);

        let violation = stars.look(sample(3, false, 5, &[2, 3]), 1_000);
        assert!(violation.is_some_and(|what| what.says(phrase!("their server n1"))));
        assert_eq!(stars.look(sample(4, false, 5, &[2, 3]), 1_000), None);
    }

    #[test]
    fn a_later_star_gets_the_promise_once_its_server_has_noticed_it_and_committed() {
        let mut stars = Stars::default();
        stars.look(Sample::default(), 1_000);

        for (at_ms, server_leads, index, expected) in [
            (100, true, 5, None),
            (200, true, 6, None),
            (1_100, false, 7, None),
            (1_200, true, 8, None),
            (2_100, true, 9, None),
            (2_200, true, 9, None),
            (2_300, true, 9, None),
            (2_400, true, 10, Some(1)),
            (2_500, false, 10, Some(1)),
        ] {
            let homes_ahead: &[u64] = if expected.is_none() { &[2, 3, 4] } else { &[] };
            assert_eq!(
                stars.look(sample(at_ms, server_leads, index, homes_ahead), 1_000),
                None
            );
            assert_eq!(stars.promised_server(), expected, "at {at_ms} ms");
        }

        stars.look(Sample::default(), 1_000);
        assert_eq!(stars.promised_server(), None);
    }
}
