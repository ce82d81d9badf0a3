//! Laws 3, 4, 5 and 10: the fills and payments of one clearing.

use super::Violations;
use crate::oracle::orders::{Clearing, Filled};

/// `in_study` has each order's result in a study.
pub(super) fn check(clearing: &Clearing, in_study: &[Filled], violations: &mut Violations) {
    check_limits(clearing, violations);
    let unfilled = |is_bid: bool| {
        let orders = clearing
            .orders()
            .filter(move |(_, order, filled)| order.is_bid == is_bid && filled.energy < order.energy);
        orders.map(|(_, order, _)| order.price)
    };
    if let Some((bid, offer)) = unfilled(true).max().zip(unfilled(false).min()) {
        violations.require(
            4,
            bid < offer,
            format_args!("{clearing} leaves a bid at {bid} and an offer at {offer}"),
        );
    }
    check_sums(clearing, violations);
    let is_equal = clearing.orders().map(|(.., filled)| filled).eq(in_study);
    violations.require(10, is_equal, format_args!("{clearing} differs from a study's"));
}

fn check_limits(clearing: &Clearing, violations: &mut Violations) {
    let uniform = clearing.price.filter(|_| clearing.terms.kind == "uniform");
    let purchases = clearing
        .orders()
        .filter(|(_, order, filled)| order.is_bid && filled.energy > 0)
        .count() as i128;
    for (asset, order, &Filled { energy, payment }) in clearing.orders() {
        let price = uniform.filter(|_| energy > 0).unwrap_or(order.price);
        // In thousandths. At a uniform price, the sellers share what the buyers pay after rounding.
        let rounding = match uniform {
            Some(_) if !order.is_bid && energy > 0 => 1_000 + 500 * purchases,
            _ => 500,
        };
        let holds = (0..=order.energy).contains(&energy)
            && order.sign() * price <= order.sign() * order.price
            && (1_000 * payment - order.sign() * energy * price).abs() <= rounding;
        let side = order.side();
        let ordered = order.energy;
        let limit = order.price;
        let what = format_args!(
            "in {clearing}, the {side} of {asset} for {ordered} Wh at {limit} trades {energy} Wh at {price} and pays {payment}"
        );
        violations.require(3, holds, what);
    }
}

fn check_sums(clearing: &Clearing, violations: &mut Violations) {
    let mut bought = 0;
    let mut sold = 0;
    let mut paid = 0;
    for position in &clearing.positions {
        let orders = position.placed.orders.iter().zip(&position.results);
        let energy: i128 = orders.map(|(order, filled)| order.sign() * filled.energy).sum();
        let payment: i128 = position.results.iter().map(|filled| filled.payment).sum();
        let holds = (energy, payment) == (position.bought, position.payment);
        violations.require(
            5,
            holds,
            format_args!("the fill of {} is not the sum of its orders'", position.placed),
        );
        bought += energy.max(0);
        sold -= energy.min(0);
        paid += payment;
    }
    let volume = clearing.volume;
    let surplus = clearing.surplus;
    let holds = [bought, sold, paid] == [volume, volume, surplus]
        && (surplus == 0 || clearing.terms.kind != "uniform");
    let what = format_args!(
        "{clearing} has a volume of {volume} Wh and a surplus of {surplus}; its members buy {bought} Wh, sell {sold} Wh and pay {paid}"
    );
    violations.require(5, holds, what);
}
