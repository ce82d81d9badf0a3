//! Sums a proof's statements per meter, contract and market, and checks each amount against its price.

use std::collections::BTreeMap;
use std::ops::SubAssign;

use ledger::model::contract::{Direction, Terms};
use ledger::model::statement::{Kind, MeterSide};
use ledger::model::{estimate, merit_order};
use ledger::{AssetId, ContractId, Label, MicroCurrency, Statement};

use super::check::{Invalid, require};
use super::market::{self, MarketLine};
use super::proof::{ContractProof, EpochProof, Proof, Sealed};
use super::sums::{Charge, MeterEnergy};

/// A contract as the billed asset sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ContractLine {
    pub(super) contract: ContractId,
    pub(super) counterparty: AssetId,
    pub(super) buys: bool,
    pub(super) price: MicroCurrency,
}

/// The sums of a period. Amounts are what the billed asset pays.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Figures {
    /// By meter and label.
    pub(super) meters: BTreeMap<(AssetId, Label), MeterEnergy>,
    pub(super) contracts: BTreeMap<ContractLine, Charge>,
    /// Fills and imbalance.
    pub(super) markets: BTreeMap<MarketLine, Charge>,
}

impl Figures {
    /// The figures of a checked proof.
    pub(super) fn of(proof: &Proof) -> Result<Figures, Invalid> {
        let figures = Figures::of_epochs(proof, &proof.epochs)?;
        require!(
            figures.contracts.len() == proof.contracts.len(),
            "it has the terms of a contract without statements"
        );
        Ok(figures)
    }

    /// The figures of some of its epochs.
    pub(super) fn of_epochs(proof: &Proof, epochs: &[EpochProof]) -> Result<Figures, Invalid> {
        let terms = proof.contracts.iter().map(ContractProof::terms);
        let terms: BTreeMap<&ContractId, &Terms> = terms.map(|terms| (&terms.id, terms)).collect();

        let mut figures = Figures::default();
        for entry in epochs {
            let in_epoch = |Invalid(why)| Invalid(format!("epoch {}: {why}", entry.epoch));
            if let Some(sealed) = &entry.sealed {
                figures.add_seal(sealed, &terms).map_err(in_epoch)?;
            }
            market::add(&mut figures.markets, &proof.asset, entry).map_err(in_epoch)?;
        }
        Ok(figures)
    }

    fn add_seal(&mut self, sealed: &Sealed, terms: &BTreeMap<&ContractId, &Terms>) -> Result<(), Invalid> {
        let mut epoch_totals: BTreeMap<&ContractId, Charge> = BTreeMap::new();
        for statement in sealed.statements() {
            match &statement.kind {
                // A mark only says whether a value is estimated, and is no line of the bill.
                Kind::Metered { label, .. } if estimate::is_mark(label.as_str(), statement.energy.get()) => {}
                Kind::Metered { meter, label } => self.add_metered(statement, *meter, label),
                Kind::Contract { contract, value } => {
                    let Some(terms) = terms.get(contract) else {
                        return Err(Invalid(format!("the terms of contract {contract} are missing")));
                    };
                    let delivery = Delivery::of(statement);
                    let charge = Charge {
                        energy_wh: delivery.energy_wh,
                        amount_micro: value.wide(),
                    };

                    // Rules 1 round each statement, and later rules the epoch's total so far. Only the seals
                    // of later rules have a `standing`.
                    let rounded = epoch_totals.entry(contract).or_default();
                    if sealed.seal.standing.is_some() {
                        *rounded += charge;
                    } else {
                        *rounded = charge;
                    }
                    check_terms(terms, &delivery, *rounded)?;
                    self.add_delivery(&sealed.seal.asset, terms, &delivery, charge);
                }
                // Residuals, closings and counters cost nothing, and `market::add` prices a market's
                // deliveries.
                Kind::Residual | Kind::Closing { .. } | Kind::Counter { .. } | Kind::Market { .. } => {}
            }
        }
        Ok(())
    }

    fn add_metered(&mut self, statement: &Statement, side: MeterSide, label: &Label) {
        let meter = match side {
            MeterSide::From => &statement.from,
            MeterSide::To => &statement.to,
        };
        let delivery = Delivery::of(statement);

        let sums = self.meters.entry((meter.clone(), label.clone())).or_default();
        if meter == delivery.from {
            sums.fed_in_wh += delivery.energy_wh;
        } else {
            sums.drawn_wh += delivery.energy_wh;
        }
    }

    /// Adds a delivery, whose `charge` is what its buyer pays, to the bill of `asset`.
    fn add_delivery(&mut self, asset: &AssetId, terms: &Terms, delivery: &Delivery<'_>, mut charge: Charge) {
        let buys = delivery.to == asset;
        let counterparty = if buys { delivery.from } else { delivery.to };
        if !buys {
            charge.amount_micro = -charge.amount_micro;
        }

        let line = ContractLine {
            contract: terms.id.clone(),
            counterparty: counterparty.clone(),
            buys,
            price: terms.price,
        };
        *self.contracts.entry(line).or_default() += charge;
    }

    /// The difference from the earlier figures.
    pub(super) fn minus(&self, earlier: &Figures) -> Figures {
        Figures {
            meters: difference(&self.meters, &earlier.meters),
            contracts: difference(&self.contracts, &earlier.contracts),
            markets: difference(&self.markets, &earlier.markets),
        }
    }

    /// The total amount that the asset pays.
    pub(super) fn amount(&self) -> i128 {
        amount(&self.contracts) + amount(&self.markets)
    }
}

/// Checks that a delivery goes from the contract's seller to its buyer, and that `rounded` has its price.
fn check_terms(terms: &Terms, delivery: &Delivery<'_>, rounded: Charge) -> Result<(), Invalid> {
    let contract = &terms.id;
    let (seller, buyer) = match terms.direction {
        Direction::To => (&terms.asset, &terms.partner),
        Direction::From => (&terms.partner, &terms.asset),
    };
    require!(
        delivery.from == seller && delivery.to == buyer,
        "contract {contract} has other parties or another direction"
    );
    require!(
        merit_order::value(terms, rounded.energy_wh) == rounded.amount_micro,
        "the amount of contract {contract} is not its price times the energy"
    );
    Ok(())
}

/// The sum of some lines' amounts.
pub(super) fn amount<K>(lines: &BTreeMap<K, Charge>) -> i128 {
    lines.values().map(|charge| charge.amount_micro).sum()
}

/// Rounds millionths to hundredths, with halves away from zero.
pub(super) fn cents(amount: i128) -> i128 {
    (amount + 5_000 * amount.signum()) / 10_000
}

/// A statement's energy in its original direction, in which a reversal is negative.
struct Delivery<'a> {
    from: &'a AssetId,
    to: &'a AssetId,
    energy_wh: i128,
}

impl Delivery<'_> {
    fn of(statement: &Statement) -> Delivery<'_> {
        let Statement { from, to, energy, .. } = statement;
        if statement.back {
            Delivery {
                from: to,
                to: from,
                energy_wh: -energy.wide(),
            }
        } else {
            Delivery {
                from,
                to,
                energy_wh: energy.wide(),
            }
        }
    }
}

/// The lines that have changed, each with its change.
fn difference<K, Sums>(current: &BTreeMap<K, Sums>, earlier: &BTreeMap<K, Sums>) -> BTreeMap<K, Sums>
where
    K: Clone + Ord,
    Sums: Copy + Default + PartialEq + SubAssign,
{
    let mut changes = current.clone();
    for (key, sums) in earlier {
        *changes.entry(key.clone()).or_default() -= *sums;
    }
    changes.retain(|_, change| *change != Sums::default());
    changes
}
