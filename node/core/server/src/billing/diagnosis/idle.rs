//! Finds out why a PPA delivered nothing: its parties are swapped, one side's values have the wrong
//! direction, or there simply was no energy.

use std::collections::{BTreeMap, BTreeSet};

use ledger::AssetId;
use ledger::model::contract::Delivery;

use super::active_ppa::ActivePpa;
use super::case::Case;
use super::found::{Finding, Found};
use super::sides::Sides;
use super::survey::meters_of;
use crate::archive::meter_shape::Flow;
use crate::archive::observations::Observations;
use crate::base::epoch_set::EpochSet;

/// An inverter draws up to this much while it is dark, which says nothing about its direction.
const MAX_STANDBY_WATTS: i128 = 50;

const HOUR_MS: i128 = 3_600_000;

/// The meters at and below a side, in the period and on the days around it.
#[derive(Default)]
struct Side {
    drawn: Flow,
    fed_in: Flow,
    /// The epochs of the period in which any of them has a value.
    with_values: EpochSet,
    /// Whether any of them has energy or an estimate in the period.
    is_active: bool,
    /// Whether a PPA has delivered its surplus at any time. A roof may get a new buyer in a dark month.
    has_sold: bool,
    /// Whether it both buys and sells. Its own values then don't limit its PPAs.
    resells: bool,
}

pub(super) fn of(case: &Case<'_>, sides: &Sides<'_>, observations: &Observations) -> Vec<Found> {
    let ppas = Vec::from_iter(
        case.active_ppas
            .iter()
            .filter(|ppa| ppa.is_active_within(&case.period)),
    );
    let surveyed = survey(case, sides, observations, &ppas);

    // While a bill isn't final, the delivery may still come.
    let proof = case.proof.filter(|proof| proof.is_final());
    let delivering = proof.and_then(|proof| proof.delivering_contracts().ok());
    let delivering = delivering.map(BTreeSet::from_iter);

    let mut found = Vec::new();
    for ppa in &ppas {
        let id = &ppa.terms.id;
        let is_idle = delivering
            .as_ref()
            .is_some_and(|delivering| !delivering.contains(id));

        let mut findings = Vec::new();
        if is_idle && ppa.may_be_mistaken(&case.period) && !has_opposite(ppa, &ppas) {
            findings = mistakes(case, ppa, &surveyed);
        }

        let has_only_zeros = |side: &&AssetId| {
            surveyed
                .get(side)
                .is_some_and(|side| !side.resells && !side.is_active && !side.with_values.is_empty())
        };
        if let Some(side) = ppa.deciding_sides().find(has_only_zeros) {
            findings.push(Finding::OnlyZeros { side: side.clone() });
        }
        if is_idle && findings.is_empty() && ppa.cap_has_room() != Some(false) {
            findings.push(Finding::Idle);
        }
        found.extend(findings.into_iter().map(|finding| Found::own(Some(id), finding)));
    }
    found
}

/// Neighbours may sell to each other, and one of their two PPAs is then idle with good reason.
fn has_opposite(ppa: &ActivePpa<'_>, all: &[&ActivePpa<'_>]) -> bool {
    all.iter()
        .any(|other| other.seller == ppa.buyer && other.buyer == ppa.seller)
}

/// The evidence against a PPA that has never delivered.
fn mistakes(case: &Case<'_>, ppa: &ActivePpa<'_>, surveyed: &BTreeMap<&AssetId, Side>) -> Vec<Finding> {
    let standby_wh = MAX_STANDBY_WATTS * i128::from(case.time.epoch_ms) / HOUR_MS;
    let goes_only = |wrong: Flow, right: Flow| wrong.peak_wh > standby_wh && !right.has_prevailed;

    // A house may sell although it mostly draws energy, so any surplus clears a seller.
    let seller = surveyed.get(ppa.seller).filter(|side| side.is_active);
    let buyer = surveyed.get(ppa.buyer).filter(|side| side.is_active);
    let wrong_seller =
        seller.filter(|side| !side.resells && !side.has_sold && goes_only(side.drawn, side.fed_in));
    let wrong_buyer =
        buyer.filter(|side| !side.resells && ppa.depends_on(ppa.buyer) && goes_only(side.fed_in, side.drawn));

    // For a buyer the sum decides, because a plant that was named as the buyer still draws a little at night.
    let seller_only_drew = seller.is_some_and(|side| !side.has_sold && !side.fed_in.has_prevailed);
    if seller_only_drew && buyer.is_some_and(|side| side.fed_in.total_wh > side.drawn.total_wh) {
        return vec![Finding::SwappedParties];
    }

    let wrong_direction = |id: &AssetId, side: &Side| Finding::WrongDirection {
        side: id.clone(),
        is_seller: id == ppa.seller,
        epochs: side.with_values.clone(),
    };
    let of_seller = wrong_seller.map(|side| wrong_direction(ppa.seller, side));
    let of_buyer = wrong_buyer.map(|side| wrong_direction(ppa.buyer, side));
    of_seller.into_iter().chain(of_buyer).collect()
}

/// The sides of these PPAs whose meters were all observed.
fn survey<'a>(
    case: &Case<'a>,
    sides: &Sides<'_>,
    observations: &Observations,
    ppas: &[&ActivePpa<'a>],
) -> BTreeMap<&'a AssetId, Side> {
    let ids = BTreeSet::from_iter(ppas.iter().flat_map(|ppa| [ppa.seller, ppa.buyer]));

    let mut surveyed = BTreeMap::new();
    for id in &ids {
        if let Some(mut side) = Side::of(case, id, observations) {
            side.resells = sides.resellers.contains(*id);
            surveyed.insert(*id, side);
        }
    }

    // A firm sale needs no surplus.
    for ppa in ActivePpa::involving(case.ppas, &ids) {
        if let Some(seller) = surveyed.get_mut(ppa.seller) {
            seller.has_sold |= ppa.delivered_wh != 0 && ppa.terms.delivery != Delivery::Firm;
        }
    }
    surveyed
}

impl Side {
    fn of(case: &Case<'_>, id: &AssetId, observations: &Observations) -> Option<Side> {
        let (meters, outcome) = meters_of(case, id);
        outcome.ok()?;

        let first_day = case.time.days_of(&case.period).of(case.period.start);
        let mut side = Side::default();
        for meter in meters {
            let shape = observations.shape(meter.number)?;
            side.drawn.include(shape.drawn);
            side.fed_in.include(shape.fed_in);

            let history = observations.history(meter.number)?;
            side.is_active |= !history.estimated.within(case.period.clone()).is_empty();
            for series in history.labels.values() {
                side.is_active |= series.days_with_energy.span().end > first_day;
                side.with_values
                    .include(&series.epochs.within(case.period.clone()));
            }
        }
        Some(side)
    }
}
