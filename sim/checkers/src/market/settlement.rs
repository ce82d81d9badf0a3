//! Laws 7, 8, 9 and 11 on the statements of a sealed epoch, and law 5 on bills.

use serde_json::Value;

use super::Violations;
use crate::history::services::IssuedBill;
use crate::oracle::market::results::{SealedEpoch, Trade};
use crate::oracle::model::Statement;
use crate::oracle::orders::{Clearing, Position};

pub(super) fn check(sealed: &SealedEpoch, clearings: &[Clearing], violations: &mut Violations) {
    let epoch = sealed.epoch;
    for trade in &sealed.contracts {
        let Some(without) = trade.without_market else {
            continue;
        };
        let (energy, co2) = sealed.traded(trade);
        let what = format_args!(
            "{} delivers {energy} Wh with {co2} g in epoch {epoch}, but {} Wh with {} g without a market",
            trade.id, without.energy, without.co2
        );
        violations.require(7, (energy, co2) == (without.energy, without.co2), what);
    }
    let is_settled = |clearing: &&Clearing| clearing.epoch == epoch && clearing.block <= sealed.block;
    let settled = Vec::from_iter(clearings.iter().filter(is_settled));
    for clearing in &settled {
        for fill in clearing.fills() {
            check_billed_once(sealed, fill, &settled, violations);
            check_sources(sealed, fill, violations);
            check_unbacked(sealed, fill, clearing, violations);
            check_needless_imbalance(sealed, fill, &settled, violations);
        }
    }
}

impl SealedEpoch {
    /// The energy and CO2 that a contract delivers.
    fn traded(&self, trade: &Trade) -> (i128, i128) {
        let own = self
            .statements
            .iter()
            .filter(|s| s.kind == "contract" && s.contract.as_ref() == Some(&trade.id));
        own.map(Statement::counts)
            .fold((0, 0), |sum, (.., energy, co2)| (sum.0 + energy, sum.1 + co2))
    }

    /// An asset's net inflow in the selected statements.
    fn inflow(&self, asset: &str, select: impl Fn(&Statement) -> bool) -> i128 {
        let signed = |s: &Statement| s.energy * (i128::from(s.to == asset) - i128::from(s.from == asset));
        self.statements.iter().filter(|s| select(s)).map(signed).sum()
    }

    fn upstreams<'a>(&'a self, asset: &'a str) -> impl Iterator<Item = &'a String> {
        self.links
            .iter()
            .filter(move |(lower, _)| lower == asset)
            .map(|(_, upper)| upper)
    }

    fn is_at_or_below(&self, asset: &str, upper: &str) -> bool {
        asset == upper || self.upstreams(asset).any(|next| self.is_at_or_below(next, upper))
    }

    /// Whether a market is below the asset, whose supplier then also covers that market's imbalance.
    fn supplies_market(&self, asset: &str, settled: &[&Clearing]) -> bool {
        settled
            .iter()
            .any(|clearing| self.is_at_or_below(&clearing.market, asset))
    }

    /// What an asset draws from its supplier, net.
    fn supplied(&self, asset: &str) -> i128 {
        let owns = |id: &String| {
            self.contracts
                .iter()
                .any(|trade| trade.id == *id && trade.owner == asset)
        };
        self.inflow(asset, |s| match s.kind {
            "metered" => s.meter.as_deref() == Some(asset),
            "residual" => s.closing.as_deref() == Some(asset),
            kind => kind == "counter" && s.contract.as_ref().is_some_and(owns),
        })
    }

    /// The part of a fill that the journals deliver.
    fn delivered(&self, fill: &Position) -> i128 {
        fill.bought.signum() * self.inflow(&fill.placed.asset, |s| s.kind == "market")
    }
}

fn check_billed_once(
    sealed: &SealedEpoch,
    fill: &Position,
    settled: &[&Clearing],
    violations: &mut Violations,
) {
    let member = &fill.placed.asset;
    let sign = fill.bought.signum();
    let filled = fill.bought.abs();
    let epoch = sealed.epoch;
    let delivered = sealed.delivered(fill);
    let subject = format_args!(
        "in epoch {epoch}, {delivered} Wh of the {filled} Wh that {member} traded are delivered"
    );
    let imbalance = sealed
        .imbalances
        .get(member)
        .map_or(0, |imbalance| imbalance.energy);
    let holds = (0..=filled).contains(&delivered) && delivered + imbalance == filled;
    violations.require(
        8,
        holds,
        format_args!("{subject}, and {imbalance} Wh are imbalance"),
    );
    let kept = sealed.inflow(member, |s| s.meter.as_ref() != Some(member));
    violations.require(
        8,
        kept == 0,
        format_args!("{subject}, and its supplier's part is off by {kept} Wh"),
    );

    // What was sold must not be missing afterwards, at the member or at an asset above that sold it by
    // contract. Purchases mirror this.
    let by_need = sealed
        .contracts
        .iter()
        .filter(|trade| !trade.is_firm && sealed.traded(trade).0 > 0);
    let same_side = by_need.map(|trade| {
        if trade.owner_sells == (sign < 0) {
            &trade.owner
        } else {
            &trade.partner
        }
    });
    for asset in same_side
        .filter(|asset| sealed.is_at_or_below(member, asset))
        .chain([member])
    {
        if sealed.supplies_market(asset, settled) {
            continue;
        }
        let supplied = sealed.supplied(asset);
        let is_overtraded = delivered > 0 && sign * supplied < 0;
        violations.require(
            8,
            !is_overtraded,
            format_args!("{subject}, but {asset} draws {supplied} Wh from its supplier"),
        );
    }
}

/// A sale is at most what meters fed in, and from rules 5 on what contracts delivered, at or below its
/// member. Purchases mirror this.
fn check_sources(sealed: &SealedEpoch, fill: &Position, violations: &mut Violations) {
    let member = &fill.placed.asset;
    let delivered = sealed.delivered(fill);
    let sources = sealed.statements.iter().filter_map(|s| {
        let (from, to, energy, _) = s.counts();
        let (meter, party) = if fill.bought < 0 { (from, to) } else { (to, from) };
        let asset = match s.kind {
            "metered" if s.meter.as_deref() == Some(meter) => meter,
            "contract" if sealed.contracts_back_fills => party,
            _ => return None,
        };
        sealed.is_at_or_below(asset, member).then_some(energy)
    });
    let available = sources.sum::<i128>();
    let epoch = sealed.epoch;
    violations.require(
        8,
        delivered <= available,
        format_args!("in epoch {epoch}, {available} Wh back {delivered} Wh of {member}"),
    );
}

/// A seller with imbalance has no net surplus, and a buyer no net deficit. Under rules 4, any contract can
/// break this.
fn check_needless_imbalance(
    sealed: &SealedEpoch,
    fill: &Position,
    settled: &[&Clearing],
    violations: &mut Violations,
) {
    let member = &fill.placed.asset;
    let epoch = sealed.epoch;
    let is_above = |side: &String| side != member && sealed.is_at_or_below(member, side);
    let excuses = |trade: &Trade| {
        !sealed.contracts_back_fills
            || (!trade.is_firm
                && (is_above(&trade.owner) || is_above(&trade.partner))
                && sealed.traded(trade).0 > 0)
    };
    if sealed.contracts.iter().any(excuses) || sealed.supplies_market(member, settled) {
        return;
    }
    let imbalance = fill.bought.abs() - sealed.delivered(fill);
    let supplied = sealed.supplied(member);
    violations.require(
        11,
        imbalance == 0 || fill.bought.signum() * supplied <= 0,
        format_args!("in epoch {epoch}, {member} has {imbalance} Wh of imbalance, but draws {supplied} Wh from its supplier"),
    );
}

fn check_unbacked(sealed: &SealedEpoch, fill: &Position, clearing: &Clearing, violations: &mut Violations) {
    let member = &fill.placed.asset;
    let delivered = sealed.delivered(fill);
    let filled = fill.bought.abs();
    let unbacked = filled - delivered;
    let charged = sealed
        .imbalances
        .get(member)
        .map_or(0, |imbalance| imbalance.payment);
    let earned = -(fill.payment * unbacked / filled + charged);
    let rounding = clearing.orders().count() as i128;
    violations.require(
        9,
        earned <= rounding,
        format_args!("after {clearing}, {member} earns {earned} with {unbacked} unbacked Wh"),
    );
}

/// Compares a market's bill with its members' bills for the same epochs and block. They must have been sealed
/// together.
pub(super) fn check_bills(bills: &[IssuedBill], violations: &mut Violations) {
    fn lines(issued: &IssuedBill) -> impl Iterator<Item = &Value> {
        issued.bill["period"]["markets"].as_array().into_iter().flatten()
    }
    let owed = |payer: &IssuedBill, payee: &IssuedBill| -> Option<i128> {
        let lines = lines(payer).filter(|line| line["counterparty"] == payee.asset);
        lines
            .map(|line| line["amount"].as_str()?.replace('.', "").parse::<i128>().ok())
            .sum()
    };
    let period = |issued: &IssuedBill| (issued.epochs.clone(), issued.bill["period"]["asOfBlock"].as_u64());
    for one in bills.iter().filter(|issued| lines(issued).next().is_some()) {
        for other in bills.iter().filter(|other| period(other) == period(one)) {
            let holds = owed(one, other).is_some_and(|amount| owed(other, one) == Some(-amount));
            violations.require(
                5,
                holds,
                format_args!(
                    "the bills of {} and {} don't mirror each other",
                    one.asset, other.asset
                ),
            );
        }
    }
}
