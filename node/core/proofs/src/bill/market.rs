//! An epoch's fills and imbalance. The clearing gives the fills and the prices, and the sealed journal how much of each is backed.

use std::collections::BTreeMap;

use ledger::AssetId;
use ledger::base::units::round_div;

use super::check::{Invalid, require};
use super::proof::EpochProof;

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
    pub(super) fn mean_price(&self, energy: i128, amount: i128) -> Option<i128> {
        let cost = if self.buys { amount } else { -amount };
        round_div(cost * 1000, energy)
    }
}

/// Adds the energy of a checked epoch, and the amount that the asset pays, to its lines.
pub(super) fn add(
    lines: &mut BTreeMap<MarketLine, [i128; 2]>,
    asset: &AssetId,
    entry: &EpochProof,
) -> Result<(), Invalid> {
    let mut received = BTreeMap::<&AssetId, i128>::new();
    let statements = entry.sealed.iter().flat_map(|sealed| &sealed.statements);
    for statement in statements.map(|statement| &statement.0) {
        if let Some(member) = statement.member() {
            let energy = statement.energy.wide();
            *received.entry(member).or_default() += if statement.to == *member { energy } else { -energy };
        }
    }
    if let Some(cleared) = &entry.cleared {
        let market = &cleared.clearing.market;
        let terms = &cleared.clearing.terms;
        let is_member = asset != market;
        for fill in cleared
            .fills
            .as_slice()
            .iter()
            .filter(|fill| fill.bought != fill.sold)
        {
            let member = &fill.asset;
            let bought = fill.bought > 0;
            let received = received.remove(member).unwrap_or(0);
            let backed = i64::try_from(if bought { received } else { -received }).ok();
            let imbalance = backed.and_then(|backed| terms.imbalance(fill, backed));
            let imbalance = imbalance
                .ok_or_else(|| Invalid(format!("the sealed delivery doesn't fit the fill of {member}")))?;
            let filled = (fill.bought.max(fill.sold), fill.payment);
            // A seller buys what it didn't deliver, and a buyer sells what it didn't use.
            for (is_imbalance, member_buys, (energy, payment)) in
                [(false, bought, filled), (true, !bought, imbalance)]
            {
                let line = MarketLine {
                    market: market.clone(),
                    counterparty: if is_member { market } else { member }.clone(),
                    is_imbalance,
                    buys: member_buys == is_member,
                };
                let sums = lines.entry(line).or_default();
                sums[0] += i128::from(energy);
                sums[1] += i128::from(payment) * if is_member { 1 } else { -1 };
            }
        }
    }
    require!(
        received.is_empty(),
        "a market delivered, but its clearing is missing"
    );
    Ok(())
}
