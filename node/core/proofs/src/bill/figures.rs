//! Sums a proof's statements per meter, contract and market, and checks each amount against its price.

use std::collections::BTreeMap;

use ledger::model::contract::{Direction, Terms};
use ledger::model::statement::{Kind, MeterSide};
use ledger::model::{estimate, merit_order};
use ledger::{AssetId, ContractId, Label, MicroCurrency, Statement};

use super::check::{Invalid, require};
use super::market::{self, MarketLine};
use super::proof::{EpochProof, Proof, Sealed};

/// A contract as the billed asset sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Deal {
    pub(super) contract: ContractId,
    pub(super) counterparty: AssetId,
    pub(super) buys: bool,
    pub(super) price: MicroCurrency,
}

/// The sums of a period, in watt-hours and millionths of the currency.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Figures {
    /// Drawn and fed in, by meter and label.
    pub(super) meters: BTreeMap<(AssetId, Label), [i128; 2]>,
    /// The energy, and the amount that the asset pays.
    pub(super) deals: BTreeMap<Deal, [i128; 2]>,
    /// The energy and the amount of fills and imbalance.
    pub(super) markets: BTreeMap<MarketLine, [i128; 2]>,
}

impl Figures {
    /// The figures of a checked proof.
    pub(super) fn of(proof: &Proof) -> Result<Figures, Invalid> {
        let figures = Figures::of_epochs(proof, &proof.epochs)?;
        require!(
            figures.deals.len() == proof.contracts.len(),
            "it has the terms of a contract without statements"
        );
        Ok(figures)
    }

    /// The figures of some of its epochs.
    pub(super) fn of_epochs(proof: &Proof, epochs: &[EpochProof]) -> Result<Figures, Invalid> {
        let terms = proof.contracts.iter().map(|contract| &contract.terms.0);
        let terms: BTreeMap<&ContractId, &Terms> = terms.map(|terms| (&terms.id, terms)).collect();
        let mut figures = Figures::default();
        for entry in epochs {
            let in_epoch = |Invalid(why)| Invalid(format!("epoch {}: {why}", entry.epoch));
            if let Some(sealed) = &entry.sealed {
                figures.add(sealed, &terms).map_err(in_epoch)?;
            }
            market::add(&mut figures.markets, &proof.asset, entry).map_err(in_epoch)?;
        }
        Ok(figures)
    }

    fn add(&mut self, sealed: &Sealed, terms: &BTreeMap<&ContractId, &Terms>) -> Result<(), Invalid> {
        let mut delivered: BTreeMap<&ContractId, [i128; 2]> = BTreeMap::new();
        for statement in sealed.statements.iter().map(|statement| &statement.0) {
            let (from, to, energy) = delivery(statement);
            match &statement.kind {
                Kind::Metered { label, .. } if estimate::is_mark(label.as_str(), statement.energy.get()) => {}
                Kind::Metered { meter, label } => {
                    let meter = if *meter == MeterSide::From {
                        &statement.from
                    } else {
                        &statement.to
                    };
                    let sums = self.meters.entry((meter.clone(), label.clone())).or_default();
                    sums[usize::from(meter == from)] += energy;
                }
                Kind::Contract { contract, value } => {
                    let terms = terms.get(contract);
                    let terms = terms
                        .ok_or_else(|| Invalid(format!("the terms of contract {contract} are missing")))?;
                    let parties = match terms.direction {
                        Direction::To => (&terms.asset, &terms.partner),
                        Direction::From => (&terms.partner, &terms.asset),
                    };
                    require!(
                        (from, to) == parties,
                        "contract {contract} has other parties or another direction"
                    );
                    // Rules 1 round each statement, and rules 2 the epoch's total so far.
                    let so_far = delivered.entry(contract).or_default();
                    let [all_energy, all_value] = match sealed.seal.standing {
                        None => [energy, value.wide()],
                        Some(_) => [so_far[0] + energy, so_far[1] + value.wide()],
                    };
                    *so_far = [all_energy, all_value];
                    let fits = merit_order::value(terms, all_energy) == all_value;
                    require!(
                        fits,
                        "the amount of contract {contract} is not its price times the energy"
                    );
                    let buys = *to == sealed.seal.asset;
                    let deal = Deal {
                        contract: contract.clone(),
                        counterparty: if buys { from.clone() } else { to.clone() },
                        buys,
                        price: terms.price,
                    };
                    let sums = self.deals.entry(deal).or_default();
                    sums[0] += energy;
                    sums[1] += if buys { value.wide() } else { -value.wide() };
                }
                Kind::Residual | Kind::Closing { .. } | Kind::Counter { .. } | Kind::Market { .. } => {}
            }
        }
        Ok(())
    }

    /// The difference from the earlier figures.
    pub(super) fn minus(&self, earlier: &Figures) -> Figures {
        Figures {
            meters: difference(&self.meters, &earlier.meters),
            deals: difference(&self.deals, &earlier.deals),
            markets: difference(&self.markets, &earlier.markets),
        }
    }

    /// The total amount that the asset pays.
    pub(super) fn amount(&self) -> i128 {
        amount(&self.deals) + amount(&self.markets)
    }
}

/// The sum of some lines' amounts.
pub(super) fn amount<K>(lines: &BTreeMap<K, [i128; 2]>) -> i128 {
    lines.values().map(|[_, amount]| amount).sum()
}

/// Rounds millionths to hundredths, with halves away from zero.
pub(super) fn cents(amount: i128) -> i128 {
    (amount + 5_000 * amount.signum()) / 10_000
}

/// The sender, receiver and energy. A reversal is a negative delivery in the original direction.
fn delivery(statement: &Statement) -> (&AssetId, &AssetId, i128) {
    if statement.back {
        (&statement.to, &statement.from, -statement.energy.wide())
    } else {
        (&statement.from, &statement.to, statement.energy.wide())
    }
}

fn difference<K: Clone + Ord>(
    now: &BTreeMap<K, [i128; 2]>,
    earlier: &BTreeMap<K, [i128; 2]>,
) -> BTreeMap<K, [i128; 2]> {
    let mut changes = now.clone();
    for (key, [first, second]) in earlier {
        let change = changes.entry(key.clone()).or_default();
        *change = [change[0] - first, change[1] - second];
    }
    changes.retain(|_, change| *change != [0, 0]);
    changes
}
