//! What one seller delivered to one buyer, according to the proof of either.

use std::collections::{BTreeMap, BTreeSet};

use community::Month;
use serde::{Deserialize, Serialize};

use super::Malformed;
use crate::bill::causes::{Cause, Estimate, Kind};
use crate::bill::check::Invalid;
use crate::bill::figures::Figures;
use crate::bill::period::{Clock, Period};
use crate::bill::proof::Proof;
use crate::bill::render::invoice::times;

/// The deliveries that a bill charges. It has at least one of the two parts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Supply {
    pub cluster: String,
    pub epoch_ms: u64,
    pub seller: String,
    pub buyer: String,
    /// The period that is billed for the first time.
    pub billed: Option<Part>,
    /// A period that was billed before. It has its unchanged lines too, so that a verifier notices an omitted
    /// one.
    pub corrected: Option<Part>,
}

/// The deliveries of one period.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    pub period: Period,
    pub generation: u32,
    /// The newest block that the proof includes.
    pub block: u64,
    pub lines: Vec<Line>,
    /// What can make the period's amount wrong, and the seller has accepted. It names only the two parties.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub causes: BTreeSet<Cause>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub estimates: BTreeSet<Estimate>,
}

/// One version of a PPA.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Line {
    pub contract: String,
    /// In millionths of the currency per kWh.
    pub price: i64,
    /// What earlier bills charged for the period.
    pub before: Sum,
    pub after: Sum,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sum {
    /// In watt-hours.
    pub energy: i64,
    /// What the buyer pays, in millionths of the currency.
    pub amount: i64,
}

/// The counterparties for whom the asset of a checked proof has something to charge or to refund.
pub fn buyers(proof: &Proof) -> Result<BTreeSet<String>, Invalid> {
    let mut changes = Vec::new();
    for Versions { current, earlier } in [billed(proof), corrected(proof)].into_iter().flatten() {
        changes.push(Figures::of(current)?.minus(&figures_of(earlier)?));
    }

    let contracts = changes.iter().flat_map(|figures| figures.contracts.keys());
    let sales = contracts.filter(|line| !line.buys);
    Ok(sales.map(|line| line.counterparty.to_string()).collect())
}

/// A period in words.
pub fn when(period: &Period, epoch_ms: u64) -> String {
    let epochs = period.range();
    match period.clock(epoch_ms) {
        Ok(clock) => times::range(&clock.show(epochs.start), &clock.show(epochs.end)),
        Err(_) => format!("epochs {} to {}", period.first, period.last),
    }
}

/// The PPA that has a version such as `sun@2`.
pub fn ppa_of(contract: &str) -> &str {
    contract.split_once('@').map_or(contract, |(ppa, _)| ppa)
}

/// The proofs of one period.
struct Versions<'a> {
    current: &'a Proof,
    /// The proof of its earlier bill, if it had one.
    earlier: Option<&'a Proof>,
}

/// The period that a proof bills for the first time, if any.
fn billed(proof: &Proof) -> Option<Versions<'_>> {
    let is_billed_again = proof.since.is_some() && proof.corrected().is_none();
    if is_billed_again {
        return None;
    }
    Some(Versions {
        current: proof,
        earlier: None,
    })
}

/// The period that it corrects, which may be its own.
fn corrected(proof: &Proof) -> Option<Versions<'_>> {
    let since = proof.since.as_ref()?;
    Some(Versions {
        current: proof.corrected().unwrap_or(proof),
        earlier: Some(&since.earlier),
    })
}

fn figures_of(proof: Option<&Proof>) -> Result<Figures, Invalid> {
    proof.map_or_else(|| Ok(Figures::default()), Figures::of)
}

impl Supply {
    /// What the asset of a checked proof charges a buyer. The previous period is left out unless it has
    /// changed.
    pub fn sold(proof: &Proof, buyer: &str) -> Result<Supply, Invalid> {
        let mut supply = Supply::between(proof, proof.asset.as_str(), buyer)?;
        if supply.billed.is_some() {
            supply.corrected.take_if(|part| !part.has_changes());
        }
        Ok(supply)
    }

    /// Unlike [`Supply::sold`], it keeps an unchanged previous period. The proof's asset must be one of the
    /// two.
    pub fn between(proof: &Proof, seller: &str, buyer: &str) -> Result<Supply, Invalid> {
        let buys = proof.asset.as_str() != seller;
        let counterparty = if buys { seller } else { buyer };
        let part = |versions| Part::of(versions, counterparty, buys);

        Ok(Supply {
            cluster: proof.genesis.cluster().to_string(),
            epoch_ms: proof.genesis.epoch_ms,
            seller: seller.to_owned(),
            buyer: buyer.to_owned(),
            billed: billed(proof).map(part).transpose()?,
            corrected: corrected(proof).map(part).transpose()?,
        })
    }

    /// Whether the seller also bought from the buyer, in a period that its checked proof charges.
    pub fn omits_purchases(&self, proof: &Proof) -> Result<bool, Invalid> {
        let reverse = Supply::between(proof, &self.buyer, &self.seller)?;
        Ok(reverse.parts().any(Part::has_changes))
    }

    /// The months that begin in the newly billed period. An epoch belongs to one period, so a chain of bills
    /// has each month once.
    pub fn fee_months(&self) -> Result<Vec<Month>, Malformed> {
        let Some(part) = &self.billed else {
            return Ok(Vec::new());
        };
        let clock = self.clock(part)?;
        let month_of = |epoch| clock.day(epoch).map(Month::of);

        let mut previous = part.period.first.get().checked_sub(1).and_then(month_of);
        let mut months = Vec::new();
        for month in part.period.range().filter_map(month_of) {
            if previous.is_none_or(|previous| previous < month) {
                months.push(month);
                previous = Some(month);
            }
        }
        Ok(months)
    }

    /// The bill's own period comes first.
    pub fn parts(&self) -> impl Iterator<Item = &Part> {
        self.billed.iter().chain(&self.corrected)
    }

    pub(super) fn clock(&self, part: &Part) -> Result<Clock, Malformed> {
        part.period.clock(self.epoch_ms).map_err(|_| Malformed::Period)
    }

    /// A part's period in words.
    pub fn when(&self, part: &Part) -> String {
        when(&part.period, self.epoch_ms)
    }

    /// Whether the zone of a period is a fixed offset.
    pub fn has_offsets(&self) -> bool {
        self.parts()
            .any(|part| times::offset_name(&part.period.zone).is_some())
    }

    /// Refuses what no proof can give, and what would charge a delivery twice.
    pub(super) fn check(&self) -> Result<(), Malformed> {
        match (&self.billed, &self.corrected) {
            (None, None) => return Err(Malformed::Period),
            (Some(Part { period: new, .. }), Some(Part { period: old, .. }))
                if new.first <= old.last && old.first <= new.last =>
            {
                return Err(Malformed::Period);
            }
            _ => {}
        }

        for part in self.parts() {
            self.clock(part)?;
            let mut seen = BTreeSet::new();
            for line in &part.lines {
                if !seen.insert(line.key()) {
                    return Err(Malformed::Repeated(line.contract.clone()));
                }
                // No proof is compared with this figure, and a negative one would charge more than was
                // delivered.
                if line.before.energy < 0 {
                    return Err(Malformed::Negative(line.contract.clone()));
                }
            }
        }

        let mut new_lines = self.billed.iter().flat_map(|part| &part.lines);
        match new_lines.find(|line| line.before != Sum::default()) {
            Some(line) => Err(Malformed::Deduction(line.contract.clone())),
            None => Ok(()),
        }
    }
}

impl Part {
    fn of(
        Versions { current, earlier }: Versions<'_>,
        counterparty: &str,
        buys: bool,
    ) -> Result<Part, Invalid> {
        let before = sums(&figures_of(earlier)?, counterparty, buys)?;
        let after = sums(&Figures::of(current)?, counterparty, buys)?;

        let keys = BTreeSet::from_iter(before.keys().chain(after.keys()));
        let mut lines = Vec::from_iter(keys.into_iter().map(|key @ (contract, price)| Line {
            contract: contract.clone(),
            price: *price,
            before: before.get(key).copied().unwrap_or_default(),
            after: after.get(key).copied().unwrap_or_default(),
        }));
        // This puts a PPA's versions in order, even `sun@9` and `sun@10`.
        lines.sort_by_cached_key(|line| (ppa_of(&line.contract).to_owned(), line.contract.len()));

        let parties = [current.asset.as_str(), counterparty];
        let ppas = Vec::from_iter(lines.iter().map(|line| ppa_of(&line.contract)));
        let found = current.causes().iter();
        let mut causes = BTreeSet::from_iter(found.map(|cause| cause.between(parties, &ppas)));
        // A node that knows no causes can't put this one into its proof.
        if current.accepted().contains(Kind::Unchecked.name()) && causes.is_empty() {
            causes.insert(Cause::new(Kind::Unchecked));
        }
        let estimates = current
            .estimates()
            .iter()
            .map(|estimate| estimate.between(parties));

        Ok(Part {
            period: current.period.clone(),
            generation: current.generation(),
            block: current.as_of,
            lines,
            causes,
            estimates: estimates.collect(),
        })
    }

    pub fn has_changes(&self) -> bool {
        self.lines.iter().any(|line| line.before != line.after)
    }

    /// In millionths of the currency.
    pub(super) fn due(&self) -> i128 {
        let due = |line: &Line| i128::from(line.after.amount) - i128::from(line.before.amount);
        self.lines.iter().map(due).sum()
    }
}

impl Line {
    /// After a recovery, an id can come back with another price.
    pub fn key(&self) -> (&str, i64) {
        (&self.contract, self.price)
    }
}

/// The deliveries in one direction with one counterparty, by contract and price. Those that were wholly
/// reversed are left out.
fn sums(figures: &Figures, counterparty: &str, buys: bool) -> Result<BTreeMap<(String, i64), Sum>, Invalid> {
    let narrow = |number: i128| i64::try_from(number).map_err(|_| Invalid(Malformed::TooLarge.to_string()));

    let mut sums = BTreeMap::new();
    for (line, charge) in &figures.contracts {
        if line.buys != buys || line.counterparty.as_str() != counterparty || charge.is_zero() {
            continue;
        }
        // The figures have what the proof's asset pays, and an invoice what the buyer pays.
        let paid = charge.amount_micro;
        let sum = Sum {
            energy: narrow(charge.energy_wh)?,
            amount: narrow(if buys { paid } else { -paid })?,
        };
        sums.insert((line.contract.to_string(), narrow(line.price.wide())?), sum);
    }
    Ok(sums)
}
