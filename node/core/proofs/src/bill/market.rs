//! An epoch's fills and imbalance. The clearing gives the fills and the prices, and the sealed journal how
//! much of each is backed.
//!
//! The rule is in docs/internals/rules.md, "Backing and imbalance".

use std::collections::BTreeMap;

use ledger::AssetId;
use ledger::base::units::round_div;
use ledger::market::{Clearing, Fill};

use super::check::{Invalid, require};
use super::proof::{EpochProof, Sealed};
use super::sums::Charge;

/// A line of a bill for trade in a market, as the billed asset sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MarketLine {
    pub(super) market: AssetId,
    /// The market; on the market's own bill, a member.
    pub(super) counterparty: AssetId,
    pub(super) is_imbalance: bool,
    pub(super) buys: bool,
}

impl MarketLine {
    /// The mean price of the line's sums, in millionths per kWh; `None` without energy.
    pub(super) fn mean_price(&self, charge: Charge) -> Option<i128> {
        let cost = if self.buys {
            charge.amount_micro
        } else {
            -charge.amount_micro
        };
        round_div(cost * 1000, charge.energy_wh)
    }

    /// The line's kind, as a bill names it.
    pub(super) fn kind(&self) -> &'static str {
        if self.is_imbalance { "imbalance" } else { "fills" }
    }
}

/// Adds the energy of a checked epoch, and the amount that the asset pays, to its lines.
pub(super) fn add(
    lines: &mut BTreeMap<MarketLine, Charge>,
    asset: &AssetId,
    entry: &EpochProof,
) -> Result<(), Invalid> {
    let mut received = received_wh(entry);
    if let Some(cleared) = &entry.cleared {
        let fills = cleared.fills.as_slice().iter();
        for fill in fills.filter(|fill| fill.bought != fill.sold) {
            let received_wh = received.remove(&fill.asset).unwrap_or(0);
            add_fill(lines, asset, &cleared.clearing, fill, received_wh)?;
        }
    }

    require!(
        received.is_empty(),
        "a market delivered, but its clearing is missing"
    );
    Ok(())
}

/// The sealed energy that each member received from the market; negative if it delivered.
fn received_wh(entry: &EpochProof) -> BTreeMap<&AssetId, i128> {
    let mut received = BTreeMap::new();
    for statement in entry.sealed.iter().flat_map(Sealed::statements) {
        if let Some(member) = statement.member() {
            let energy = statement.energy.wide();
            *received.entry(member).or_default() += if statement.to == *member { energy } else { -energy };
        }
    }
    received
}

/// Adds a fill, which is paid in full, and the imbalance for the part of it that wasn't delivered.
fn add_fill(
    lines: &mut BTreeMap<MarketLine, Charge>,
    asset: &AssetId,
    Clearing { market, terms, .. }: &Clearing,
    fill: &Fill,
    received_wh: i128,
) -> Result<(), Invalid> {
    let member = &fill.asset;
    let is_purchase = fill.bought > 0;
    let backed_wh = i64::try_from(if is_purchase { received_wh } else { -received_wh }).ok();
    let (imbalance_wh, imbalance_payment) = backed_wh
        .and_then(|backed_wh| terms.imbalance(fill, backed_wh))
        .ok_or_else(|| Invalid(format!("the sealed delivery doesn't fit the fill of {member}")))?;

    // Payments are the member's. The market's own bill shows the other side of each trade.
    let is_member = asset != market;
    let mut add_line = |line, energy_wh: i64, payment: i64| {
        *lines.entry(line).or_default() += Charge {
            energy_wh: energy_wh.into(),
            amount_micro: i128::from(payment) * if is_member { 1 } else { -1 },
        };
    };
    let fill_line = MarketLine {
        market: market.clone(),
        counterparty: if is_member { market } else { member }.clone(),
        is_imbalance: false,
        buys: is_purchase == is_member,
    };
    // A seller buys what it didn't deliver, and a buyer sells what it didn't use.
    let imbalance_line = MarketLine {
        is_imbalance: true,
        buys: !fill_line.buys,
        ..fill_line.clone()
    };
    add_line(fill_line, fill.bought.max(fill.sold), fill.payment);
    add_line(imbalance_line, imbalance_wh, imbalance_payment);
    Ok(())
}
