//! Judges a scenario's deadlines in each run of a search.
//!
//! A search also holds faults under which the cluster may stand still. Every deadline is missed there, so such
//! misses are only counted, and don't bury the others.

use checkers::wording::counted;
use serde::Serialize;

use crate::scenario::{Expect, RunSpec};
use crate::search::child::{CaseOutcome, Judgement};

/// What must go on while a run's faults last.
#[derive(Clone, Copy)]
pub(super) struct Promises {
    pub(super) writes: bool,
    pub(super) certificates: bool,
}

impl Promises {
    pub(super) fn all_if(are_given: bool) -> Self {
        Promises {
            writes: are_given,
            certificates: are_given,
        }
    }

    fn cover(self, deadline: &Expect) -> bool {
        match deadline.in_virtual_time() {
            Expect::WritesResume(_) | Expect::Answers(..) => self.writes,
            Expect::CertificatesWithin(_) | Expect::FinalSealsWithin(_) => self.certificates,
            // The other waits begin when the faults have ended.
            _ => true,
        }
    }
}

/// What became of one deadline in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Standing {
    Met,
    Missed,
    MissedWithoutPromise,
    NotChecked,
}

impl Standing {
    fn of(judgement: Option<Judgement>, is_promised: bool) -> Self {
        match judgement {
            Some(judgement) if judgement.met => Standing::Met,
            Some(judgement) if judgement.is_violated() && is_promised => Standing::Missed,
            Some(judgement) if judgement.is_violated() => Standing::MissedWithoutPromise,
            _ => Standing::NotChecked,
        }
    }
}

/// The verdict on one run.
pub(super) struct Judged {
    /// For each of the scenario's deadlines.
    pub(super) standings: Vec<Standing>,
    /// Why the run failed.
    pub(super) failure: Option<String>,
}

pub(super) fn judge(case: &RunSpec, outcome: &CaseOutcome, promises: Promises) -> Judged {
    let mut standings = Vec::new();
    let mut is_excused = Vec::new();
    let mut judgements = outcome.judgements();
    for expect in &case.expect {
        let standing = Standing::of(judgements.next(), promises.cover(expect));
        is_excused.push(expect.is_deadline() && standing != Standing::Missed);
        if expect.is_deadline() {
            standings.push(standing);
        }
    }

    Judged {
        standings,
        failure: outcome.failure(&is_excused),
    }
}

/// Removes the deadlines that the search has excused from a failed run's case. Otherwise its file could never
/// pass, and `shrink` might preserve such a miss instead of the failure.
pub(super) fn remove_excused(case: &mut RunSpec, standings: &[Standing]) {
    let mut standings = standings.iter();
    case.expect.retain(|expect| {
        !expect.is_deadline() || matches!(standings.next(), Some(Standing::Met | Standing::Missed))
    });
}

/// A deadline, and the number of runs with each standing.
#[derive(Default, Serialize)]
pub(super) struct Tally {
    what: String,
    met: u64,
    missed: u64,
    missed_without_promise: u64,
    not_checked: u64,
}

impl Tally {
    /// Returns one for each of the case's deadlines.
    pub(super) fn all<'a>(case: &RunSpec, runs: impl Iterator<Item = &'a Vec<Standing>>) -> Vec<Tally> {
        let deadlines = case.expect.iter().filter(|expect| expect.is_deadline());
        let mut tallies = Vec::from_iter(deadlines.map(|deadline| Tally {
            what: deadline.to_string(),
            ..Tally::default()
        }));

        for standings in runs {
            for (tally, standing) in tallies.iter_mut().zip(standings) {
                match standing {
                    Standing::Met => tally.met += 1,
                    Standing::Missed => tally.missed += 1,
                    Standing::MissedWithoutPromise => tally.missed_without_promise += 1,
                    Standing::NotChecked => tally.not_checked += 1,
                }
            }
        }
        tallies
    }

    pub(super) fn line(&self) -> String {
        let mut line = format!("{}: met in {}", self.what, counted(self.met, "run(s)"));
        for (count, before, after) in [
            (self.missed, "MISSED", " where progress is promised"),
            (
                self.missed_without_promise,
                "missed",
                " where no progress is promised",
            ),
            (self.not_checked, "not checked", ""),
        ] {
            if count > 0 {
                line += &format!(", {before} in {count}{after}");
            }
        }
        line
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_miss_where_progress_is_promised_fails_a_run() {
        let case = RunSpec {
            expect: vec![
                Expect::CatchesUp(1, 5),
                Expect::CertificatesWithin(5),
                Expect::WritesResume(5),
                Expect::Certified,
            ],
            ..RunSpec::default()
        };
        let missed = json!({"met": false, "cause": "wrong"});
        let outcome = json!({
            "trace": "", "virtual_s": 1.0, "wall_s": 1.0, "violations": [],
            "expectations": [{"met": true}, {"met": false}, missed, missed, {"met": true}],
            "unmet": ["catches up", "certificates", "writes"],
        });
        let mut outcome: CaseOutcome = serde_json::from_value(outcome).unwrap();

        let only_writes = Promises {
            writes: true,
            certificates: false,
        };
        let judged = judge(&case, &outcome, only_writes);
        assert_eq!(judged.failure.as_deref(), Some("writes"));
        assert_eq!(
            judged.standings,
            [
                Standing::NotChecked,
                Standing::MissedWithoutPromise,
                Standing::Missed
            ]
        );

        let mut saved = case.clone();
        remove_excused(&mut saved, &judged.standings);
        assert_eq!(saved.expect, [Expect::WritesResume(5), Expect::Certified]);

        assert_eq!(judge(&case, &outcome, Promises::all_if(false)).failure, None);
        outcome.unmet.push("no bills".to_owned());
        let failure = judge(&case, &outcome, Promises::all_if(false)).failure;
        assert_eq!(failure.as_deref(), Some("no bills"));
    }
}
