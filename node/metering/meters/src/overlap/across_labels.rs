//! Decides whether a source's energy of one direction is already known under other labels.
//!
//! Sources split the same energy in different ways, such as `1.8.0` against `1.8.1` and `1.8.2`, so this
//! compares sums. The source makes a [`Claim`], the known amounts that may describe the same energy are its
//! *rivals*, and the [`Relation`] of the two decides which of them counts.

use super::{Amount, Channel, Comparison, Fate, Verdict};
use crate::base::energy::Flow;

/// Adds the verdicts and fates of one direction to a comparison of equal labels.
pub(super) fn compare(known: &[Amount], new: &[Amount], flow: Flow, comparison: &mut Comparison) {
    let claim = Claim::of(new, flow);
    if claim.amounts.is_empty() {
        return;
    }

    let booked = Booked::of(known, new, &claim);
    if booked.rivals.is_empty() {
        return;
    }

    let (verdict, fate) = match Relation::of(&claim, &booked) {
        Relation::Same => (Some(Verdict::Known), Fate::Confirmed),
        Relation::BookedTwice | Relation::Different => (Some(Verdict::Correction), Fate::Replaced),
        // The comparison of equal labels stands.
        Relation::SideBySide => (None, Fate::Kept),
        Relation::PartOfTotal if claim.total_wh == 0 => (Some(Verdict::Known), Fate::Confirmed),
        Relation::PartOfTotal => (Some(Verdict::Known), Fate::Kept),
    };

    if let Some(verdict) = verdict {
        for own in &claim.amounts {
            comparison.verdicts[own.place] = verdict;
        }
    }
    for rival in nonzero(&booked.rivals) {
        comparison.fates.push((rival.place, fate));
    }
}

/// An amount, and its place among the new or the known ones.
#[derive(Clone, Copy)]
struct Placed<'a> {
    place: usize,
    amount: Amount<'a>,
}

fn with_places<'a>(amounts: &[Amount<'a>]) -> impl Iterator<Item = Placed<'a>> {
    let amounts = amounts.iter().copied().enumerate();
    amounts.map(|(place, amount)| Placed { place, amount })
}

fn nonzero<'a>(amounts: &[Placed<'a>]) -> impl Iterator<Item = Placed<'a>> {
    amounts.iter().copied().filter(|placed| placed.amount.drawn != 0)
}

fn sum_wh(amounts: &[Placed]) -> i64 {
    amounts.iter().map(|placed| placed.amount.drawn).sum()
}

/// What the new source says has flowed in one direction.
struct Claim<'a> {
    flow: Flow,
    /// Its amounts of that direction, except those that the user has declared separate.
    amounts: Vec<Placed<'a>>,
    total_wh: i64,
}

impl<'a> Claim<'a> {
    fn of(new: &[Amount<'a>], flow: Flow) -> Claim<'a> {
        let mut amounts = Vec::from_iter(with_places(new));
        amounts.retain(|own| own.amount.flow() == Some(flow) && !own.amount.channel.is_separate);

        let total_wh = sum_wh(&amounts);
        Claim {
            flow,
            amounts,
            total_wh,
        }
    }

    fn channels(&self) -> impl Iterator<Item = &'a Channel> {
        self.amounts.iter().map(|own| own.amount.channel)
    }

    fn sole_channel(&self) -> Option<&'a Channel> {
        match self.amounts[..] {
            [only] => Some(only.amount.channel),
            _ => None,
        }
    }

    /// Whether it is the balance of both directions.
    fn is_net(&self) -> bool {
        self.sole_channel().is_some_and(|channel| channel.is_net)
    }

    /// Whether it is one tariff register or phase, without the others.
    fn is_partial(&self) -> bool {
        self.sole_channel().is_some_and(|channel| channel.is_partial)
    }

    /// Whether a known channel may count some of the same energy, as far as the labels tell.
    fn may_overlap(&self, known: &Channel) -> bool {
        !known.is_separate && self.channels().any(|own| !own.meaning.is_disjoint(known.meaning))
    }

    /// Whether a known amount that may overlap says something about the claim's direction.
    fn is_contested_by(&self, known: &Amount) -> bool {
        match known.flow() {
            Some(flow) if flow == self.flow => true,
            // A balance also covers the other direction, unless its label names only one.
            Some(_) => {
                let names_no_direction = self.channels().all(|own| own.meaning.flow.is_none());
                self.is_net() && names_no_direction && known.drawn != 0
            }
            // A zero without a direction can only be the counterpart of another zero.
            None => self.total_wh == 0,
        }
    }

    /// How far sums of the same energy may differ: by 1 Wh for each rounded amount on the side that has more.
    fn tolerance_wh(&self, rivals: &[Placed]) -> u64 {
        if !self.channels().any(|own| own.is_rounded) {
            return 0;
        }

        let roundings = nonzero(&self.amounts).count().max(nonzero(rivals).count());
        roundings.max(1) as u64
    }
}

/// What is known about the energy that a claim describes.
struct Booked<'a> {
    /// The amounts of either direction that may overlap with the claim, under labels that its file lacks.
    overlapping: Vec<Placed<'a>>,
    /// Those of them that contest the claim.
    rivals: Vec<Placed<'a>>,
    /// The sum under the claim's own labels.
    own_labels_wh: i64,
    /// Whether the claim has energy under a label that had none.
    gains_a_label: bool,
}

impl<'a> Booked<'a> {
    fn of(known: &[Amount<'a>], new: &[Amount], claim: &Claim) -> Booked<'a> {
        let mut overlapping = Vec::new();
        for other in with_places(known) {
            // A label of the same file without a value here is a gap, which changes nothing.
            let channel = other.amount.channel;
            let is_of_same_file = new
                .iter()
                .any(|amount| amount.channel.siblings.contains(&channel.label));
            if !is_of_same_file && claim.may_overlap(channel) {
                overlapping.push(other);
            }
        }

        let mut rivals = overlapping.clone();
        rivals.retain(|other| claim.is_contested_by(&other.amount));

        let mut own_labels_wh = 0;
        let mut gains_a_label = false;
        for own in &claim.amounts {
            let earlier_wh = own.amount.namesake_in(known).map_or(0, |earlier| earlier.drawn);
            own_labels_wh += earlier_wh;
            gains_a_label |= own.amount.drawn != 0 && earlier_wh == 0;
        }

        Booked {
            overlapping,
            rivals,
            own_labels_wh,
            gains_a_label,
        }
    }

    /// Whether a claim repeats what is known. A balance may match only the sum of both directions.
    fn adds_up_to(&self, claim: &Claim, tolerance_wh: u64) -> bool {
        let remainder_wh = claim.total_wh - self.own_labels_wh;
        if remainder_wh.abs_diff(sum_wh(&self.rivals)) <= tolerance_wh {
            return true;
        }
        claim.is_net() && remainder_wh.abs_diff(sum_wh(&self.overlapping)) <= tolerance_wh
    }

    /// Whether the rivals repeat the energy under the claim's own labels, either together or each by itself.
    fn has_duplicates(&self, tolerance_wh: u64) -> bool {
        if nonzero(&self.rivals).next().is_none() {
            return false;
        }

        let is_copy = |energy_wh: i64| energy_wh.abs_diff(self.own_labels_wh) <= tolerance_wh;
        is_copy(sum_wh(&self.rivals)) || nonzero(&self.rivals).all(|rival| is_copy(rival.amount.drawn))
    }
}

/// How a claim relates to its rivals. The first variant that applies counts.
enum Relation {
    /// The known amounts add up to the claim.
    Same,
    /// The claim's labels were known beside the rivals, with the same energy. So that has counted twice.
    BookedTwice,
    /// They were known beside the rivals with other energy, so both are presumably intended.
    SideBySide,
    /// The claim is one register, which can't correct the larger total that contains it.
    PartOfTotal,
    /// The claim gives another value for the rivals' energy.
    Different,
}

impl Relation {
    fn of(claim: &Claim, booked: &Booked) -> Relation {
        let tolerance_wh = claim.tolerance_wh(&booked.rivals);
        if booked.adds_up_to(claim, tolerance_wh) {
            return Relation::Same;
        }

        let were_both_known = booked.own_labels_wh != 0 && !booked.gains_a_label;
        if were_both_known && booked.has_duplicates(tolerance_wh) {
            Relation::BookedTwice
        } else if were_both_known {
            Relation::SideBySide
        } else if claim.is_partial() && claim.total_wh.abs() < sum_wh(&booked.rivals).abs() {
            Relation::PartOfTotal
        } else {
            Relation::Different
        }
    }
}
