//! Too few sound voters: so many are damaged or dishonest that certificates, or even writes, are not
//! promised.

use checkers::Checker;
use checkers::oracle::book::quorum;
use checkers::wording::counted;

use super::timeline::{self, Event, EventKind};

/// How many of the voters are neither damaged nor dishonest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SoundVoters {
    pub(crate) sound: usize,
    pub(crate) voters: usize,
}

impl SoundVoters {
    fn of(event: &Event) -> Option<Self> {
        match event.what {
            EventKind::SoundVoters { sound, voters } => Some(SoundVoters { sound, voters }),
            _ => None,
        }
    }

    fn majority(self) -> usize {
        self.voters / 2 + 1
    }

    pub(crate) fn can_certify(self) -> bool {
        self.sound >= quorum(self.voters)
    }

    pub(crate) fn can_write(self) -> bool {
        self.sound >= self.majority()
    }
}

/// Whether the run that is under way has too few sound voters for a certificate.
pub(crate) fn lacks_signers_now() -> bool {
    let mut latest = None;
    timeline::read_new(&mut 0, |event| latest = SoundVoters::of(event).or(latest));
    latest.is_some_and(|count| !count.can_certify())
}

/// The worst shortage of a finished run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shortage {
    pub(crate) from_ms: u64,
    count: SoundVoters,
    /// Whether the run also ended with too few sound voters. An admin may have replaced the others.
    pub(crate) is_lasting: bool,
}

impl Shortage {
    pub(crate) fn of(events: &[Event]) -> Option<Self> {
        let counts = || {
            events
                .iter()
                .filter_map(|event| Some((event.at_ms, SoundVoters::of(event)?)))
        };
        let too_few = counts().filter(|(_, count)| !count.can_certify());
        let (from_ms, count) = too_few.min_by_key(|(_, count)| (count.can_write(), count.sound))?;

        let (_, last) = counts().next_back()?;
        Some(Shortage {
            from_ms,
            count,
            is_lasting: !last.can_certify(),
        })
    }

    /// Whether a checker's guarantee was not promised, in whole or in part.
    pub(crate) fn suspends(&self, checker: Checker) -> bool {
        match checker {
            Checker::CertificateProgress => true,
            Checker::MajorityProgress => !self.count.can_write(),
            Checker::Certificates | Checker::Liveness | Checker::Recovery => self.is_lasting,
            _ => false,
        }
    }

    /// A clause with the numbers.
    pub(crate) fn describe(&self) -> String {
        let SoundVoters { sound, voters } = self.count;
        let mut text = format!(
            "faults left {} of {voters}, but a certificate needs {}",
            counted(sound as u64, "sound voter(s)"),
            quorum(voters)
        );
        if !self.count.can_write() {
            text += &format!(" and a write {}", self.count.majority());
        }
        text
    }

    /// What is not promised.
    pub(crate) fn consequence(&self) -> &'static str {
        if self.count.can_write() {
            "no certificates are promised"
        } else {
            "neither writes nor certificates are promised"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::trace::Origin;

    fn shortage(counts: &[(usize, usize)]) -> Option<Shortage> {
        let events = (0..).zip(counts).map(|(at_ms, &(sound, voters))| Event {
            at_ms,
            who: Origin::World,
            what: EventKind::SoundVoters { sound, voters },
        });
        Shortage::of(&Vec::from_iter(events))
    }

    #[test]
    fn only_what_the_sound_voters_cannot_do_is_suspended() {
        let checkers = [
            Checker::CertificateProgress,
            Checker::MajorityProgress,
            Checker::Recovery,
            Checker::Durability,
        ];
        for (counts, expected) in [
            (&[(4, 5)][..], None),
            (&[(2, 3)], None),
            (&[(3, 5)], Some([true, false, true, false])),
            (&[(3, 5), (2, 5)], Some([true, true, true, false])),
            (&[(1, 3)], Some([true, true, true, false])),
            (&[(3, 5), (3, 4)], Some([true, false, false, false])),
        ] {
            let suspended = shortage(counts).map(|found| checkers.map(|checker| found.suspends(checker)));
            assert_eq!(suspended, expected, "{counts:?}");
        }
    }
}
