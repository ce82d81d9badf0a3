//! Names the epochs that a bill doesn't cover, or not fully, and those that changed since an earlier bill.

use std::collections::BTreeMap;

use ledger::Statement;
use ledger::market::Clearing;
use ledger::model::estimate::Estimates;
use ledger::model::statement::Kind;
use schemars::JsonSchema;
use serde::Serialize;

use super::caveats::Reason;
use super::check::{Checked, Invalid, require};
use super::period::Clock;
use super::proof::{Encoded, EpochProof, Pending, Proof, Sealed};

/// What is special about an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
pub(super) enum Remark {
    Empty,
    Unsealed,
    Uncertified,
    Late,
    UncertifiedCorrection,
    TermsUnbound,
    Corrected,
    AwaitsReseal,
    Held,
    PartnerHeld,
    Unchecked,
    Estimated,
    Unbacked,
}

impl Remark {
    /// Whether an epoch with this remark keeps a bill from being final.
    pub(super) fn prevents_finality(self) -> bool {
        match self {
            Remark::Empty | Remark::TermsUnbound | Remark::Corrected | Remark::Estimated => false,
            Remark::Unsealed
            | Remark::Uncertified
            | Remark::Late
            | Remark::UncertifiedCorrection
            | Remark::AwaitsReseal
            | Remark::Held
            | Remark::PartnerHeld
            | Remark::Unchecked
            | Remark::Unbacked => true,
        }
    }

    /// Whether an epoch with this remark has to be sealed, or sealed again, and isn't held.
    pub(super) fn awaits_seal(self) -> bool {
        matches!(
            self,
            Remark::Unsealed | Remark::Late | Remark::AwaitsReseal | Remark::Unbacked
        )
    }

    pub(super) fn is_uncertified(self) -> bool {
        matches!(self, Remark::Uncertified | Remark::UncertifiedCorrection)
    }

    /// The remark as a bill shows it.
    pub(super) fn words(self) -> String {
        match self.status() {
            Some(status) => format!("{status}: {}", self.reason()),
            None => self.reason().to_owned(),
        }
    }

    fn status(self) -> Option<&'static str> {
        match self {
            Remark::Empty | Remark::Unsealed | Remark::Uncertified => Some("not covered"),
            Remark::Late | Remark::UncertifiedCorrection => Some("partly covered"),
            Remark::TermsUnbound | Remark::Corrected => None,
            Remark::AwaitsReseal => Some("outdated"),
            Remark::Held | Remark::PartnerHeld => Some("held"),
            Remark::Unchecked => Some("unknown"),
            Remark::Estimated => Some("estimated"),
            Remark::Unbacked => Some("provisional"),
        }
    }

    pub(super) fn reason(self) -> &'static str {
        match self {
            Remark::Empty => "no statements and no seal",
            Remark::Unsealed => "not sealed yet",
            Remark::Uncertified => "the seal is not certified yet",
            Remark::Late => "late statements await a correction",
            Remark::UncertifiedCorrection => "a correction is not certified yet",
            Remark::TermsUnbound => "the contracts' terms are not bound by a quorum",
            Remark::Corrected => "changed since the earlier bill",
            Remark::AwaitsReseal => "changed terms or others' values await a reseal",
            Remark::Held => "the asset can't be sealed",
            Remark::PartnerHeld => "a contract's partner can't be sealed",
            Remark::Unchecked => "not checked for changed terms yet",
            Remark::Estimated => "a meter's value was not measured",
            Remark::Unbacked => "fills count as imbalance until meter values are sealed",
        }
    }
}

/// Consecutive epochs with the same remark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(inline)]
pub(super) struct Span {
    pub(super) remark: Remark,
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) from: String,
    pub(super) to: String,
}

impl Span {
    pub(super) fn epoch_count(&self) -> u64 {
        self.last - self.first + 1
    }
}

struct EpochRemark {
    epoch: u64,
    remark: Remark,
}

/// Joins neighbours in the list that have consecutive epochs and the same remark.
fn spans(remarks: &[EpochRemark], clock: &Clock) -> Vec<Span> {
    let runs = remarks.chunk_by(|one, next| next.epoch == one.epoch + 1 && next.remark == one.remark);
    let span = |run: &[EpochRemark]| {
        let first = run.first()?;
        let last = run.last()?;
        Some(Span {
            remark: first.remark,
            first: first.epoch,
            last: last.epoch,
            from: clock.show(first.epoch),
            to: clock.show(last.epoch + 1),
        })
    };
    runs.filter_map(span).collect()
}

/// Every epoch of a checked proof's period, with its entry if it has one.
fn entries(proof: &Proof) -> impl Iterator<Item = (u64, Option<&EpochProof>)> {
    let listed: BTreeMap<u64, &EpochProof> = proof
        .epochs
        .iter()
        .map(|entry| (entry.epoch.get(), entry))
        .collect();
    (proof.period.first.get()..=proof.period.last.get())
        .map(move |epoch| (epoch, listed.get(&epoch).copied()))
}

fn sealed(entry: Option<&EpochProof>) -> Option<&Sealed> {
    entry?.sealed.as_ref()
}

fn statements(entry: Option<&EpochProof>) -> &[Encoded<Statement>] {
    sealed(entry).map_or(&[], |sealed| &sealed.statements)
}

fn clearing(entry: Option<&EpochProof>) -> Option<&Clearing> {
    Some(&entry?.cleared.as_ref()?.clearing)
}

/// The epochs that are not fully covered, then those with deliveries under unbound terms, then those with
/// estimates.
pub(super) fn remarks(proof: &Proof, checked: &Checked) -> Vec<Span> {
    let mut remarks = Vec::new();
    for (epoch, entry) in entries(proof) {
        let caveat = proof.caveats.epochs.get(&epoch).copied();
        if let Some(remark) = with_caveat(gap(entry, checked), caveat) {
            remarks.push(EpochRemark { epoch, remark });
        }
    }

    let mut remark_on_seals = |remark, applies: fn(&Sealed) -> bool| {
        let affected = entries(proof).filter(|(_, entry)| sealed(*entry).is_some_and(applies));
        remarks.extend(affected.map(|(epoch, _)| EpochRemark { epoch, remark }));
    };
    if !checked.is_confirmed {
        remark_on_seals(Remark::TermsUnbound, has_delivery);
    }
    remark_on_seals(Remark::Estimated, has_estimate);
    spans(&remarks, &checked.clock)
}

/// What an epoch lacks according to the asset's own journal and fills.
fn gap(entry: Option<&EpochProof>, checked: &Checked) -> Option<Remark> {
    let Some(entry) = entry else {
        return Some(Remark::Empty);
    };
    let is_sealed = entry.sealed.is_some();
    match entry.pending {
        // A proof can't show that an epoch with fills has no seal; that takes the voters' confirmation.
        None if !is_sealed && !checked.is_confirmed => Some(Remark::Unbacked),
        None => None,
        Some(Pending::Unmetered) => Some(Remark::Unbacked),
        Some(_) if !is_sealed && entry.cleared.is_some() => Some(Remark::Unbacked),
        Some(Pending::Unsealed) if is_sealed => Some(Remark::Late),
        Some(Pending::Unsealed) => Some(Remark::Unsealed),
        Some(Pending::Uncertified) if is_sealed => Some(Remark::UncertifiedCorrection),
        Some(Pending::Uncertified) => Some(Remark::Uncertified),
    }
}

/// An epoch's one remark. A hold always shows, and other caveats only where the journal has nothing pending.
fn with_caveat(gap: Option<Remark>, caveat: Option<Reason>) -> Option<Remark> {
    match (caveat, gap) {
        (Some(Reason::Held), _) => Some(Remark::Held),
        (Some(Reason::PartnerHeld), _) => Some(Remark::PartnerHeld),
        (Some(Reason::Due), None) => Some(Remark::AwaitsReseal),
        (Some(Reason::Due), Some(Remark::Empty)) => Some(Remark::Unsealed),
        (Some(Reason::Unchecked), None | Some(Remark::Empty)) => Some(Remark::Unchecked),
        _ => gap,
    }
}

fn has_delivery(sealed: &Sealed) -> bool {
    sealed
        .statements()
        .any(|statement| matches!(statement.kind, Kind::Contract { .. }))
}

fn has_estimate(sealed: &Sealed) -> bool {
    let mut meters = BTreeMap::<_, Vec<_>>::new();
    for statement in sealed.statements() {
        if let Some(meter) = statement.meter() {
            meters.entry(meter).or_default().push(statement);
        }
    }
    meters
        .into_iter()
        .any(|(meter, statements)| Estimates::of(meter, statements).any())
}

/// The epochs whose seal or clearing differs between two checked proofs of one period.
pub(super) fn corrected(earlier: &Proof, current: &Proof, clock: &Clock) -> Result<Vec<Span>, Invalid> {
    // A recovery may have discarded seals or clearings that the earlier bill included.
    let is_recovered = earlier.recoveries != current.recoveries;
    let mut changed = Vec::new();
    for ((epoch, before), (_, after)) in entries(earlier).zip(entries(current)) {
        let is_same_clearing = clearing(before) == clearing(after);
        require!(
            is_recovered || is_same_clearing || clearing(before).is_none(),
            "epoch {epoch}: the earlier bill has a clearing that the new one lacks"
        );
        // A sealed prefix never changes (docs/internals/rules.md, "Invariants"), so a correction only
        // appends.
        require!(
            is_recovered || statements(after).starts_with(statements(before)),
            "epoch {epoch}: the earlier bill has sealed statements that the new one lacks"
        );

        if statements(before) != statements(after) || !is_same_clearing {
            let remark = Remark::Corrected;
            changed.push(EpochRemark { epoch, remark });
        }
    }
    Ok(spans(&changed, clock))
}

#[cfg(test)]
mod tests {
    use super::Remark::*;

    /// `gridseal verify` renders a stored bill again and compares it, so these words are part of its format.
    #[test]
    fn each_remark_keeps_its_words_and_its_effect_on_finality() {
        let harmless = [
            (Empty, "not covered: no statements and no seal"),
            (TermsUnbound, "the contracts' terms are not bound by a quorum"),
            (Corrected, "changed since the earlier bill"),
            (Estimated, "estimated: a meter's value was not measured"),
        ];
        let unfinished = [
            (Unsealed, "not covered: not sealed yet"),
            (Uncertified, "not covered: the seal is not certified yet"),
            (Late, "partly covered: late statements await a correction"),
            (
                UncertifiedCorrection,
                "partly covered: a correction is not certified yet",
            ),
            (
                AwaitsReseal,
                "outdated: changed terms or others' values await a reseal",
            ),
            (Held, "held: the asset can't be sealed"),
            (PartnerHeld, "held: a contract's partner can't be sealed"),
            (Unchecked, "unknown: not checked for changed terms yet"),
            (
                Unbacked,
                "provisional: fills count as imbalance until meter values are sealed",
            ),
        ];
        for (remarks, prevents_finality) in [(&harmless[..], false), (&unfinished[..], true)] {
            for (remark, words) in remarks {
                assert_eq!(remark.words(), *words);
                assert_eq!(remark.prevents_finality(), prevents_finality, "{remark:?}");
            }
        }
    }
}
