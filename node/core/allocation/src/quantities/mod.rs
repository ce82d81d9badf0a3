//! The quantities of rules 3 (docs/reference/rules.md, "Quantities"). Priorities are served one after another, over all owners, and a later one
//! never reduces a delivery.

mod intermediaries;
mod market;
mod min_tree;
mod open_contracts;
mod resale;
mod turns;

use crate::accounts::Accounts;
use crate::network::Network;
use crate::types::Values;
use intermediaries::Intermediaries;
use market::Market;
use turns::Turns;

/// Returns the energy of each non-firm contract, or else an amount that its `load_min` refused. `accounts` must be new, and
/// `all_turns` is the turn order over all contracts.
pub(crate) fn quantities<'a>(
    network: &'a Network,
    values: &'a Values,
    accounts: &mut Accounts<'a>,
    all_turns: &[u32],
) -> Vec<i64> {
    let ranks = network
        .trades
        .iter()
        .zip(0..)
        .map(|(trade, contract)| (trade.terms.priority, trade.terms.age, contract));
    let mut ranks: Vec<(i64, u64, u32)> = ranks.collect();
    ranks.sort_by_key(|(priority, age, _)| (*priority, *age));
    let ranked: Vec<u32> = ranks.iter().map(|(.., contract)| *contract).collect();

    let mut market = Market::new(network, values, accounts);
    let mut intermediaries = Intermediaries::new(&market, &ranked);
    let mut turns = Turns::new(network, values.epoch, all_turns);
    let mut start = 0;
    for level in ranks.chunk_by(|a, b| a.0 == b.0) {
        let contracts = turns.serving_order(&ranked[start..start + level.len()]);
        start += level.len();
        market.begin_priority();
        for contract in &contracts {
            market.serve_directly(*contract);
        }
        if let Some(intermediaries) = &mut intermediaries {
            intermediaries.serve(&mut market, &contracts);
        }
    }
    market.into_quantities()
}
