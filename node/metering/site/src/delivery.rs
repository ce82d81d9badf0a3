//! What the ledger is known to have of a total, and what to send for it.

use std::collections::BTreeMap;

use ledger::model::estimate::{Estimates, gap_mark, is_mark};
use ledger::model::statement::LABELS_OF_READINGS;
use serde::{Deserialize, Serialize};

use crate::totals::Total;

/// An unanswered request can take effect until its envelope expires, which is within 15 minutes.
const IN_DOUBT_MS: i64 = 20 * 60_000;

/// A meter's own statements by epoch, in booking order, each as its label and the energy drawn.
pub type Journals = BTreeMap<i64, Vec<(String, i64)>>;

/// The total that a meter's statements in one epoch have under a label, if they have that label.
pub(crate) fn stored(statements: &[(String, i64)], label: &str) -> Option<Total> {
    let mut estimates = Estimates::default();
    for (label, drawn) in statements {
        estimates.add(label, *drawn);
    }

    let own = statements.iter().filter(|row| row.0 == label);
    Some(Total {
        drawn: own.map(|row| row.1).reduce(i64::saturating_add)?,
        is_estimate: estimates.has(label),
    })
}

/// A total that the ledger may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Due {
    /// Its epoch.
    pub epoch: i64,
    /// Its register's position.
    pub register: usize,
    /// What the ledger should have.
    pub total: Total,
}

/// What to do about a total, given the ledger's statements.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Plan {
    /// The ledger has it.
    Known,
    /// It is an estimate, and the ledger has a better value from another source, which stays: a measured one,
    /// or another folder's higher total for the epoch in which this folder's readings begin. Or it is sent
    /// again after a recovery, and the ledger has a value that no folder has booked.
    Outranked,
    /// The ledger has energy in the same direction under this other label, which may be the same energy. Or
    /// the total is an estimate, and this label has a measured 0, so it may have that energy in another
    /// epoch.
    Overlaps(String),
    /// The ledger has another total, which the folder with this id has booked.
    Conflicts(String),
    /// Set the total.
    Send {
        /// The value to set. It differs from an estimate if another source has filled a part of the same gap.
        drawn: i64,
        /// The value that it replaces.
        old: i64,
        /// The label of a total of 0 that must follow it, to say whether it is an estimate.
        mark: Option<String>,
    },
}

impl Plan {
    /// Whether another source's value stays in the total's place.
    pub(crate) fn yields(&self) -> bool {
        matches!(self, Plan::Outranked | Plan::Overlaps(_) | Plan::Conflicts(_))
    }
}

/// A step in the delivery of a total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// A request is about to be sent.
    Sending,
    /// That request has taken effect.
    Booked,
    /// That request has certainly had no effect.
    Refused,
    /// The plan was [`Plan::Known`] or [`Plan::Outranked`].
    Unneeded,
}

/// A request for the counterparties' consent to values beyond the correction window.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consent {
    /// The digest of the pending action.
    pub digest: String,
    /// The number of old totals at the time, and the sum of their magnitudes.
    pub scope: (u64, u128),
}

/// The delivery of one register's total for one epoch.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Delivery {
    /// The total that needs no further request.
    delivered: Option<Total>,
    /// The last value that this site has booked.
    booked: Option<i64>,
    /// The number of requests that could still overwrite a newer total. The ledger is read again when they
    /// have expired.
    unanswered: u32,
    sent_ms: i64,
}

impl Delivery {
    pub(crate) fn is_due(&self, total: Total, now_ms: i64) -> bool {
        self.delivered != Some(total) || self.unanswered > 0 && now_ms > self.sent_ms + IN_DOUBT_MS
    }

    pub(crate) fn is_done(&self) -> bool {
        self.delivered.is_some()
    }

    pub(crate) fn delivered(&self) -> Option<Total> {
        self.delivered
    }

    /// Makes the total due again.
    pub(crate) fn reopen(&mut self) {
        self.delivered = None;
    }

    /// Lets this value count as the site's own.
    pub(crate) fn having_booked(self, drawn: i64) -> Self {
        Delivery {
            booked: Some(drawn),
            ..self
        }
    }

    pub(crate) fn has(&self, total: Total) -> bool {
        self.delivered == Some(total)
    }

    /// Lets the delivered total, if there is one, count as this one.
    pub(crate) fn standing_for(self, total: Total) -> Self {
        Delivery {
            delivered: self.delivered.map(|_| total),
            ..self
        }
    }

    pub(crate) fn after(mut self, progress: Progress, total: Total, now_ms: i64) -> Self {
        self.delivered = matches!(progress, Progress::Booked | Progress::Unneeded).then_some(total);
        if self.delivered.is_some() && self.unanswered > 0 {
            self.booked = Some(total.drawn);
        }
        match progress {
            Progress::Sending => {
                self.unanswered = self.unanswered.saturating_add(1);
                self.sent_ms = now_ms;
            }
            Progress::Booked | Progress::Refused => self.unanswered = self.unanswered.saturating_sub(1),
            Progress::Unneeded if now_ms > self.sent_ms + IN_DOUBT_MS => self.unanswered = 0,
            Progress::Unneeded => {}
        }
        self
    }

    /// Decides what to send. The second result is the magnitude of the ledger's energy that has the
    /// register's `sign`.
    pub(crate) fn plan(
        &self,
        label: &str,
        sign: i64,
        total: Total,
        statements: &[(String, i64)],
        is_separate: &dyn Fn(&str) -> bool,
    ) -> (Plan, i64) {
        let mut sums = BTreeMap::<&str, i64>::new();
        let mut estimates = Estimates::default();
        for (label, drawn) in statements {
            let sum = sums.entry(label).or_default();
            *sum = sum.saturating_add(*drawn);
            estimates.add(label, *drawn);
        }
        sums.retain(|other, _| *other == label || !is_separate(other));
        let directed = sums.values().map(|drawn| drawn.saturating_mul(sign).max(0));
        let energy = directed.fold(0, i64::saturating_add);
        let stored = sums.remove(label).map(|drawn| Total {
            drawn,
            is_estimate: estimates.has(label),
        });
        let old = stored.map_or(0, |stored| stored.drawn);
        let is_foreign = self.unanswered == 0 && self.booked != Some(old);
        if stored == Some(total) {
            return (Plan::Known, energy);
        } else if total.is_estimate && is_foreign && stored.is_some_and(|stored| !stored.is_estimate) {
            return (Plan::Outranked, energy);
        }
        // A label that was cleared has measured nothing, and the ledger itself checks the labels of readings.
        let is_measured_zero = |other: &str| {
            !is_mark(other, 0)
                && !estimates.has(other)
                && LABELS_OF_READINGS.iter().all(|theirs| theirs.as_str() != other)
                && statements.iter().all(|row| row.0.as_str() != other || row.1 == 0)
        };
        // Even an estimate of 0 overlaps, since the rest of its gap has the other label's energy. A
        // retraction must go through, though.
        let may_add = total.drawn != 0 || total.is_estimate && old == 0;
        let overlaps = |other: &str, drawn: i64| {
            may_add && (drawn.signum() == sign || total.is_estimate && is_measured_zero(other))
        };
        if let Some((other, _)) = sums.into_iter().find(|(other, drawn)| overlaps(other, *drawn)) {
            return (Plan::Overlaps(other.to_owned()), energy);
        }
        let drawn = total.drawn;
        estimates.add(label, drawn.saturating_sub(old));
        let first_mark = total.is_estimate.then(|| gap_mark(label, true));
        let mark = first_mark
            .filter(|mark| statements.iter().all(|row| row.0 != *mark))
            .or_else(|| estimates.mark(label, total.is_estimate));
        (Plan::Send { drawn, old, mark }, energy)
    }
}
