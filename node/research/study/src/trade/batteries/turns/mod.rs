//! Plans the batteries of owners who can trade only through agreements: in turn, each for what it can buy and
//! sell.
//!
//! One round is enough if no turn can change another's prices. Otherwise turns at exact prices would stall,
//! because nobody gains by giving way alone. As in [`battery::community()`], the first rounds then spread the
//! jumps in price over a narrowing band.

mod claims;
mod contracts;
mod prices;

use std::ops::RangeInclusive;

use market::battery::{self, Battery, Error};

pub(super) use claims::Claims;
pub(super) use contracts::Contract;
use prices::{Root, Tariffs, TurnPrices};

use crate::input::community::battery::BatteryBlock;
use crate::input::limits::JOINT_BATTERY_STEPS;
use crate::input::quantity::WHOLE;
use crate::input::tariff::PriceTable;
use crate::trade::lines::ChargeRange;

/// How often the band has been halved, in the rounds that spread the prices.
const BANDS: RangeInclusive<u32> = 1..=8;
/// The rounds in each band if batteries share a line or a meter. They then affect each other at all times,
/// and settle more slowly.
const THOROUGH_ROUNDS: usize = 3;
/// The rounds at exact prices, if turns affect each other.
const EXACT_ROUNDS: usize = 2;
/// Keeps lost load dear even if all energy is free.
const MIN_PRICE: i64 = 1_000;

/// One member's battery, with its latest schedule.
pub(super) struct Store<'a> {
    /// Its index in the plan.
    pub(super) unit: usize,
    pub(super) owner: usize,
    pub(super) block: &'a BatteryBlock,
    pub(super) battery: &'a Battery,
    pub(super) schedule: Vec<i32>,
}

impl Store<'_> {
    /// Returns what it can move in a step.
    fn reach_wh(&self) -> i64 {
        (self.block.power / 4).min(self.block.capacity.0)
    }
}

/// Improves the schedules. `room` has, by step, the least and the most by which the root line lets the
/// members' load change.
pub(super) fn plan(
    stores: &mut [Store],
    contracts: &[Contract],
    mut claims: Claims,
    table: &PriceTable,
    room: Option<Vec<ChargeRange>>,
) -> Result<(), Error> {
    stores.sort_by_cached_key(|store| contracts::turn_of(store.owner, contracts));
    let tariffs = Tariffs::new(table, &claims);
    let mut root = room.and_then(|room| root(room, stores, &tariffs));
    let steps = table.timeline.epochs.clone().count();

    let mut reaches = vec![Vec::new(); claims.parties.len()];
    for store in &*stores {
        reaches[store.owner].push(store.reach_wh());
    }
    let is_coupled = stores.len() > 1 && (root.is_some() || share_anything(&reaches, &claims, steps));
    let is_thorough = root.is_some() || reaches.iter().any(|own| own.len() > 1);

    for band in rounds(is_coupled, is_thorough, stores.len() * steps) {
        for store in &mut *stores {
            let own = &reaches[store.owner];
            claims.withdraw(store.owner);
            let prices = TurnPrices {
                claims: &claims,
                tariffs: &tariffs,
                root: root.as_ref(),
                owner: store.owner,
                shared_reach_wh: if own.len() > 1 { own.iter().sum() } else { 0 },
                band,
            };
            let load = claims.parties[store.owner].load.iter().zip(&store.schedule);
            let net = Vec::from_iter(load.map(|(load, energy)| load - i64::from(*energy)));
            let schedule = battery::at_levels(store.battery, &net, &mut prices.levels())?;

            adopt(store, schedule, &mut claims, root.as_mut());
        }

        // What these buy from one seller depends on what the owners have left them at another.
        for buyer in claims.buyers.clone() {
            if reaches[buyer].is_empty() && claims.parties[buyer].purchases.len() > 1 {
                claims.renew(buyer);
            }
        }
    }
    Ok(())
}

/// Returns the band of each round; `None` stands for exact prices.
fn rounds(is_coupled: bool, is_thorough: bool, battery_steps: usize) -> Vec<Option<u32>> {
    if !is_coupled {
        return vec![None];
    }

    let mut rounds = Vec::new();
    // Only identical batteries can exceed this limit. Each has its own turn here, so all bands would take
    // minutes.
    if battery_steps as u64 <= JOINT_BATTERY_STEPS {
        let repeats = if is_thorough { THOROUGH_ROUNDS } else { 1 };
        rounds.extend(BANDS.flat_map(|band| vec![Some(band); repeats]));
    }
    rounds.extend([None; EXACT_ROUNDS]);
    rounds
}

/// Whether batteries meet at an owner or at a seller. `reaches` has an entry for each battery, by member.
fn share_anything(reaches: &[Vec<i64>], claims: &Claims, steps: usize) -> bool {
    claims.parties.iter().zip(reaches).any(|(party, own)| {
        let is_selling_owner = !own.is_empty() && !party.sales.is_empty();
        if own.len() > 1 || is_selling_owner {
            return true;
        }

        let buyers = party.sales.iter().map(|ppa| claims.ppas[*ppa].contract.buyer);
        let owners = buyers.filter(|buyer| !reaches[*buyer].is_empty());
        owners.count() > 1 && (0..steps).any(|step| party.is_contested(step))
    })
}

/// Returns `None` if the batteries can't reach a limit. Such limits must not change a plan, not even through
/// a band around them.
fn root(room: Vec<ChargeRange>, stores: &[Store], tariffs: &Tariffs) -> Option<Root> {
    let efficiency = stores.iter().map(|store| store.block.efficiency()).min()?;
    let root = Root {
        room,
        reach_wh: stores.iter().map(|store| store.block.power / 4).sum(),
        // Serving load must pay at any price and with any losses.
        lost_load_price: 3 * tariffs.dearest().max(MIN_PRICE) * (WHOLE * WHOLE / (efficiency * efficiency)),
    };
    let can_reach_limit = (0..root.room.len()).any(|step| root.is_in_reach(step));
    can_reach_limit.then_some(root)
}

/// Replaces a battery's schedule, and updates all that depends on it.
fn adopt(store: &mut Store, schedule: Vec<i32>, claims: &mut Claims, mut root: Option<&mut Root>) {
    for (step, (new, old)) in schedule.iter().zip(&store.schedule).enumerate() {
        let change = i64::from(*new) - i64::from(*old);
        claims.parties[store.owner].load[step] += change;
        if let Some(root) = &mut root {
            let room = &mut root.room[step];
            room.min_wh = room.min_wh.saturating_sub(change);
            room.max_wh = room.max_wh.saturating_sub(change);
        }
    }
    store.schedule = schedule;

    claims.renew(store.owner);
    for ppa in claims.parties[store.owner].sales.clone() {
        claims.renew(claims.ppas[ppa].contract.buyer);
    }
}
