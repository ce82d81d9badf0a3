//! The energy that each contract delivers from rules 3 on (docs/internals/rules.md, "Quantities").
//!
//! Priorities are served one after another, lowest number first, over all owners. Each has four steps:
//!
//! 1. *Direct trades*: each of its contracts or pools takes what it can of the supply that is left
//!    ([`Market::serve_directly`]).
//! 2. *Passing on*: whoever has just bought serves its sales again.
//! 3. *Resale*: a trader buys what it can sell at once.
//! 4. *Buying from members*: a group buys the energy of its members that it has sold.
//!
//! Steps 2 to 4 ([`Intermediaries::serve`]) happen only if some asset both buys and sells. No step reduces
//! what an earlier one delivered, so a worse priority gets only what the better ones have left. Firm
//! contracts are booked in full beforehand.

mod intermediaries;
mod market;
mod min_tree;
mod open_contracts;
mod resale;
mod turns;

use crate::accounts::Accounts;
use crate::network::{Network, Trade};
use crate::types::Values;
use intermediaries::Intermediaries;
use market::Market;
use turns::Turns;

/// A contract with the terms that place it in the merit order.
struct Ranked {
    priority: i64,
    age: u64,
    contract: u32,
}

/// Returns the energy of each non-firm contract. `accounts` must be new, and `all_turns` is the turn order
/// over all contracts.
///
/// If a contract delivers nothing because of its `load_min`, its entry is the largest amount that was
/// refused. The second pass sees that this is below `load_min`, and so can report why the contract delivers
/// nothing.
pub(crate) fn quantities<'a>(
    network: &'a Network,
    values: &'a Values,
    accounts: &mut Accounts<'a>,
    all_turns: &[u32],
) -> Vec<i64> {
    let ranks = by_priority_and_age(network);
    let ranked: Vec<u32> = ranks.iter().map(|rank| rank.contract).collect();

    let mut market = Market::new(network, values, accounts);
    let mut intermediaries = Intermediaries::new(&market, &ranked);
    let mut turns = Turns::new(network, values.epoch, all_turns);

    let mut start = 0;
    for same_priority in ranks.chunk_by(|a, b| a.priority == b.priority) {
        let end = start + same_priority.len();
        let contracts = turns.serving_order(&ranked[start..end]);
        start = end;

        // Direct trades come first, so that at equal priority use goes before resale.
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

/// Returns all contracts, whoever owns them: lowest priority number first, then oldest first.
fn by_priority_and_age(network: &Network) -> Vec<Ranked> {
    let rank = |(trade, contract): (&Trade, u32)| Ranked {
        priority: trade.terms.priority,
        age: trade.terms.age,
        contract,
    };
    let mut ranks: Vec<Ranked> = network.trades.iter().zip(0..).map(rank).collect();
    ranks.sort_by_key(|rank| (rank.priority, rank.age));
    ranks
}
