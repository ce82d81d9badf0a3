//! Finds what else has limited a PPA: its dates, its cap, a side without energy, or a firm delivery that
//! nothing sealed.

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::contract::Delivery;
use ledger::model::merit_order::cap;
use ledger::{AssetId, Epoch};

use super::active_ppa::ActivePpa;
use super::caps;
use super::case::Case;
use super::sides::Sides;
use super::zeros;
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// What was found for one PPA.
#[derive(Default)]
pub(super) struct Findings {
    /// The numbers of epochs with energy before and after it that no PPA of its parties covers.
    pub(super) before_start: u64,
    pub(super) after_end: u64,
    /// The epochs in which it is firm, but which nothing causes to be sealed.
    pub(super) unsealed: EpochSet,
    /// The epochs in which a cap that now has room may have limited it.
    pub(super) capped: Vec<Epoch>,
    /// A side that limits its deliveries, and has only zeros in the period.
    pub(super) idle_side: Option<AssetId>,
}

/// The findings for each of the case's PPAs, in order.
pub(super) fn of(case: &Case<'_>, sides: &Sides<'_>, observations: &Observations) -> Vec<Findings> {
    let awaited = BTreeSet::from_iter(case.ledger.firm_epochs(case.period.clone(), Some(case.asset)));
    let idle = zeros::idle_sides(case, sides, observations);

    let mut all = Vec::new();
    for ppa in &case.active_ppas {
        let idle_side = ppa.deciding_sides().find(|side| idle.contains(side));
        all.push(Findings {
            unsealed: unsealed(case, ppa, observations, &awaited),
            capped: caps::limited(case, ppa, observations),
            idle_side: idle_side.cloned(),
            ..Findings::default()
        });
    }

    count_uncovered(case, observations.with_energy(), &mut all);
    all
}

/// A firm PPA that began long before the founding causes no seals, and a bill is final without them, unless
/// they are `awaited`.
fn unsealed(
    case: &Case<'_>,
    ppa: &ActivePpa<'_>,
    observations: &Observations,
    awaited: &BTreeSet<Epoch>,
) -> EpochSet {
    // Without a start it is valid since 1970, which nobody means.
    if ppa.terms.delivery != Delivery::Firm || ppa.span().start == 0 || case.ledger.rules() < 2 {
        return EpochSet::default();
    }

    let is_forgotten = |epoch: &Epoch| {
        let terms = ppa.stored.terms_in(*epoch);
        let cap_wh = cap(terms, 0, ppa.delivered_wh);
        let delivers = cap_wh >= terms.load_min.wide().max(1);
        delivers && !observations.is_booked(*epoch) && !awaited.contains(epoch)
    };
    let ended = ppa.active.within(case.ended());
    ended
        .epochs()
        .flat_map(Epoch::new)
        .filter(is_forgotten)
        .map(Epoch::get)
        .collect()
}

/// Attributes each uncovered epoch to the parties' next PPA, or else to their last one.
fn count_uncovered(case: &Case<'_>, with_energy: &EpochSet, all: &mut [Findings]) {
    let mut by_parties = BTreeMap::<_, Vec<_>>::new();
    for (place, ppa) in case.active_ppas.iter().enumerate() {
        by_parties
            .entry((ppa.seller, ppa.buyer))
            .or_default()
            .push((ppa.span(), place));
    }

    for mut spans in by_parties.into_values() {
        spans.sort_by_key(|(span, _)| span.start);
        let mut covered_until = 0;
        let mut ends_last = 0;
        for (span, place) in spans {
            all[place].before_start = with_energy.within(covered_until..span.start).len();
            if covered_until < span.end {
                covered_until = span.end;
                ends_last = place;
            }
        }
        all[ends_last].after_end = with_energy.within(covered_until..u64::MAX).len();
    }
}
