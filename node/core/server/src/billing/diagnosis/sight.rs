//! Turns findings into causes that name only what their reader may know.
//!
//! Everybody who may read a bill learns of the asset's own meters, PPAs and counterparties. Of anything else
//! it learns only the kind of cause, and which counterparty to ask.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{AssetId, Label};
use proofs::bill::{Cause, Epochs, Estimate, Findings, Kind};

use super::found::{Cap, Diagnosis, Finding, Flaw, Found, Waiting};
use crate::base::epoch_set::EpochSet;

/// The maximum number of causes of one kind, and of estimates, that a proof has facts of.
const MAX_IN_PROOF: usize = 16;

/// What a reader may read besides the bill.
pub(crate) trait Sight {
    /// Whether it may read the asset's meter values.
    fn reads_values(&self, asset: &AssetId) -> bool;

    /// Whether it may read the asset's PPAs.
    fn reads_ppas(&self, asset: &AssetId) -> bool;

    /// Whether it may read each PPA that leads from a counterparty along this way.
    fn follows(&self, way: &[AssetId]) -> bool {
        way.windows(2)
            .all(|sides| sides.iter().any(|side| self.reads_ppas(side)))
    }
}

/// The proof's recipient.
struct Recipient;

impl Sight for Recipient {
    fn reads_values(&self, _: &AssetId) -> bool {
        false
    }

    fn reads_ppas(&self, _: &AssetId) -> bool {
        false
    }
}

/// What a reader is told of the place of a flaw.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place<'a> {
    Meter(&'a AssetId),
    /// Other meters, which affect the bill through this counterparty.
    Behind(&'a AssetId),
}

/// The flawed values of all meters that a reader can't tell apart.
struct Gap<'a> {
    nearest: &'a Found,
    flaw: Flaw,
    place: Place<'a>,
    labels: BTreeSet<Label>,
    epochs: EpochSet,
}

impl Diagnosis {
    /// What goes into the proof.
    pub(crate) fn findings(&self) -> Findings {
        let mut findings = Findings {
            ended: self.ended.clone(),
            ..Findings::default()
        };

        let mut counts = BTreeMap::<Kind, usize>::new();
        for (cause, _) in self.causes(&Recipient) {
            let count = counts.entry(cause.kind).or_default();
            *count += 1;
            if *count <= MAX_IN_PROOF {
                findings.causes.push(cause);
            } else if *count == MAX_IN_PROOF + 1 {
                findings.causes.push(Cause::new(cause.kind));
            }
        }

        for gap in self.gaps(&Recipient) {
            if gap.flaw != (Flaw::Estimated { is_on_bill: false }) {
                continue;
            }
            let has_room = findings.estimates.len() < MAX_IN_PROOF;
            let estimate = if has_room {
                gap.estimate()
            } else {
                Estimate::default()
            };
            if !findings.estimates.contains(&estimate) {
                findings.estimates.push(estimate);
            }
        }
        findings
    }

    /// The causes, each with the nearest finding that it stands for.
    pub(crate) fn causes(&self, sight: &dyn Sight) -> Vec<(Cause, &Found)> {
        if self.checked_before.is_none() {
            return Vec::new();
        }

        let gaps = self.gaps(sight);
        let of_values = gaps.iter().filter_map(|gap| Some((gap.cause()?, gap.nearest)));
        let others = self
            .found
            .iter()
            .filter_map(|found| Some((cause_of(found, sight)?, found)));

        let mut causes = Vec::new();
        let mut seen = BTreeSet::new();
        for (cause, found) in of_values.chain(others) {
            if seen.insert(cause.clone()) {
                causes.push((cause, found));
            }
        }
        causes.sort_by_key(|(cause, _)| cause.kind);
        causes
    }

    /// The estimates that are no cause, each with the nearest finding that it stands for.
    pub(crate) fn estimates(&self, sight: &dyn Sight) -> Vec<(Estimate, &Found)> {
        let gaps = self.gaps(sight).into_iter();
        let estimated = gaps.filter(|gap| matches!(gap.flaw, Flaw::Estimated { .. }));
        estimated.map(|gap| (gap.estimate(), gap.nearest)).collect()
    }

    fn gaps(&self, sight: &dyn Sight) -> Vec<Gap<'_>> {
        let mut gaps = Vec::<Gap<'_>>::new();
        let mut positions = BTreeMap::new();
        for found in &self.found {
            let Finding::Values {
                flaw,
                meter,
                labels,
                epochs,
            } = &found.finding
            else {
                continue;
            };

            let (place, shows_labels) = match &found.way[..] {
                [] => (Place::Meter(meter), true),
                [counterparty, ..] if !sight.follows(&found.way) => (Place::Behind(counterparty), false),
                _ if sight.reads_values(meter) => (Place::Meter(meter), true),
                // A label can reveal a partner's direction or tariff.
                [.., side] => (Place::Meter(side), false),
            };
            let position = *positions.entry((*flaw, place)).or_insert(gaps.len());
            if position == gaps.len() {
                gaps.push(Gap {
                    nearest: found,
                    flaw: *flaw,
                    place,
                    labels: BTreeSet::new(),
                    epochs: EpochSet::default(),
                });
            }

            let gap = &mut gaps[position];
            gap.epochs.include(epochs);
            if shows_labels {
                gap.labels.extend(labels.iter().cloned());
            }
        }
        gaps
    }
}

impl Gap<'_> {
    fn cause(&self) -> Option<Cause> {
        let mut cause = Cause::new(match self.flaw {
            Flaw::Missing => Kind::MissingValues,
            Flaw::Cleared => Kind::ClearedValues,
            Flaw::Spread => Kind::SpreadValues,
            Flaw::Estimated { .. } => return None,
        });

        match self.place {
            Place::Meter(meter) => {
                cause.meter = Some(meter.clone());
                cause.labels = self.labels.iter().take(MAX_IN_PROOF).cloned().collect();
                cause.epochs = summary(&self.epochs);
            }
            Place::Behind(counterparty) => cause.ask = Some(counterparty.clone()),
        }
        Some(cause)
    }

    fn estimate(&self) -> Estimate {
        match self.place {
            Place::Meter(meter) => Estimate {
                meter: Some(meter.clone()),
                epochs: summary(&self.epochs),
            },
            Place::Behind(_) => Estimate::default(),
        }
    }
}

/// The cause of a finding that isn't about values; `None` if it can't make the amount wrong.
fn cause_of(found: &Found, sight: &dyn Sight) -> Option<Cause> {
    let about_ppa = |kind, epochs: Option<&EpochSet>| Cause {
        contract: found.ppa.clone(),
        epochs: epochs.and_then(summary),
        ..Cause::new(kind)
    };
    let about_hidden_ppa = |kind| Cause {
        ask: found.way.first().cloned(),
        ..Cause::new(kind)
    };

    Some(match &found.finding {
        Finding::NotEnded(epochs) => about_ppa(Kind::PeriodNotEnded, Some(epochs)),
        Finding::Unchecked | Finding::LostDays(_) => Cause::new(Kind::Unchecked),
        Finding::Waiting(Waiting::Signed | Waiting::Change) => about_ppa(Kind::AwaitsApproval, None),
        Finding::Waiting(Waiting::RivalChange | Waiting::SignedRival) => {
            about_hidden_ppa(Kind::AwaitsApproval)
        }
        Finding::BeforeFirstPpa(epochs) => about_ppa(Kind::BeforeFirstPpa, Some(epochs)),
        Finding::UnsealedFirm(epochs) => about_ppa(Kind::UnsealedFirmPpa, Some(epochs)),
        Finding::FirmWithoutStart => about_ppa(Kind::FirmWithoutStart, None),
        // Its epochs would tell when a stranger resells.
        Finding::CountedTwice(_) if found.way.len() <= 1 => about_ppa(Kind::CountedTwice, None),
        Finding::CountedTwice(_) => about_hidden_ppa(Kind::CountedTwice),
        Finding::ExcessShares(epochs) => about_ppa(Kind::ExcessShares, Some(epochs)),
        Finding::SplitPool(epochs) => about_ppa(Kind::SplitPool, Some(epochs)),
        Finding::SwappedParties => about_ppa(Kind::SwappedParties, None),
        Finding::WrongDirection { side, epochs, .. } => Cause {
            meter: Some(side.clone()),
            ..about_ppa(Kind::WrongDirection, Some(epochs))
        },
        Finding::Cap { contract, cap } => {
            let kind = match cap {
                Cap::UsedUp { .. } => return None,
                Cap::OutOfOrder => Kind::CapOutOfOrder,
                Cap::HasRoom { .. } => Kind::CapHasRoom,
                Cap::Unchecked => Kind::Unchecked,
            };
            if !sight.follows(&found.way) {
                return Some(about_hidden_ppa(kind));
            }
            Cause {
                contract: Some(contract.clone()),
                ..Cause::new(kind)
            }
        }

        // Anybody can make an offer, so that must not stop a bill.
        Finding::Waiting(Waiting::Offered | Waiting::NewRival)
        | Finding::Values { .. }
        | Finding::Starts { .. }
        | Finding::Ends { .. }
        | Finding::OnlyZeros { .. }
        | Finding::Idle => return None,
    })
}

fn summary(epochs: &EpochSet) -> Option<Epochs> {
    let span = epochs.span();
    (!epochs.is_empty()).then(|| Epochs {
        count: epochs.len(),
        first: span.start,
        last: span.end - 1,
    })
}
