//! Reads the clearings and their settlement from the healed cluster's ledger, and checks them against the
//! study.

use std::collections::BTreeMap;

use ledger::{AssetId, Epoch, Ledger};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use study::{BatteryStep, MarketFill, Replay, Seals, Sites};

use super::{ID, Market};

/// A member's fill, settled by one of its seals. Energy that it sold and money that it receives are negative.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Fill {
    pub(crate) fill_wh: i64,
    pub(crate) payment: i64,
    /// The part of the fill that the member's meter doesn't back.
    pub(crate) imbalance_wh: i64,
    pub(crate) imbalance_payment: i64,
}

/// A member's part in a clearing.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Position {
    /// 0 if the book has no list of the member.
    pub(crate) revision: u64,
    pub(crate) orders: Vec<Value>,
    /// By the epoch's first seals.
    pub(crate) first: Fill,
    /// By its newest seals.
    pub(crate) last: Fill,
    /// What the member's batteries did during delivery. The ledger doesn't have this.
    pub(crate) batteries: Vec<BatteryStep>,
}

/// The result of an epoch's auction.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Clearing {
    /// The virtual time at which a node first had it. A book without orders doesn't clear.
    pub(crate) cleared_ms: Option<u64>,
    pub(crate) price: Option<i64>,
    pub(crate) volume: i64,
    pub(crate) surplus: i64,
    /// By member.
    pub(crate) positions: Vec<Position>,
}

pub(crate) fn asset_id(id: &str) -> Result<AssetId, String> {
    AssetId::try_from(id).map_err(|_| format!("invalid asset id {id:?}"))
}

/// Returns when a node first had the block at `index`. Polling may miss a block, so a later one counts too.
pub(crate) fn block_time_ms(created_ms: &BTreeMap<u64, u64>, index: u64) -> Option<u64> {
    created_ms.range(index..).map(|(_, at_ms)| *at_ms).min()
}

impl Clearing {
    /// `created_ms` has, by log index, the time at which a node first had that block or a later one.
    pub(crate) fn read(
        ledger: &Ledger,
        replay: &Replay,
        epoch: Epoch,
        first_seals: &Seals,
        created_ms: &BTreeMap<u64, u64>,
    ) -> Result<Self, String> {
        let market = asset_id(ID)?;
        let mut positions = vec![Position::default(); replay.community().member.len()];
        let Some(record) = ledger.clearing(&market, epoch) else {
            return Ok(Clearing {
                positions,
                ..Clearing::default()
            });
        };

        let clearing = &record.cleared.clearing;
        for (member, position) in positions.iter_mut().enumerate() {
            let asset = asset_id(&replay.member_asset(member))?;
            let Some(found) = ledger.position(&market, &asset, epoch) else {
                continue;
            };

            let fill_wh = found.fill.bought - found.fill.sold;
            let settle = |backed: Option<i64>| {
                let imbalance = clearing.terms.imbalance(&found.fill, backed.unwrap_or(0));
                let (unbacked, imbalance_payment) = imbalance
                    .ok_or_else(|| format!("a seal of {asset} for epoch {epoch} backs more than its fill"))?;
                Ok::<_, String>(Fill {
                    fill_wh,
                    payment: found.fill.payment,
                    imbalance_wh: fill_wh.signum() * unbacked,
                    imbalance_payment,
                })
            };

            // If the first block has no seal of the asset, nothing backed its fill then.
            let mut first_backed = None;
            if first_seals.contains_key(asset.as_str()) {
                first_backed = ledger.backed(&asset, epoch, Some(0));
            }
            *position = Position {
                revision: found.placed.revision,
                orders: found.placed.orders.iter().map(|order| json!(order)).collect(),
                first: settle(first_backed)?,
                last: settle(ledger.backed(&asset, epoch, None))?,
                batteries: Vec::new(),
            };
        }

        Ok(Clearing {
            cleared_ms: block_time_ms(created_ms, record.index),
            price: clearing.price,
            volume: clearing.volume,
            surplus: clearing.surplus,
            positions,
        })
    }

    /// Returns the members' fills as they are billed.
    pub(crate) fn fills(&self, select: fn(&Position) -> Fill) -> Vec<MarketFill> {
        let billed = |fill: Fill| MarketFill {
            energy_wh: fill.fill_wh,
            imbalance_wh: fill.imbalance_wh,
            amount: fill.payment + fill.imbalance_payment,
        };
        self.positions.iter().map(select).map(billed).collect()
    }

    /// Whether the book has exactly the study's orders.
    pub(crate) fn has_orders_of(&self, replay: &Replay, epoch: u64) -> bool {
        let mut positions = self.positions.iter().enumerate();
        positions.all(|(member, position)| position.orders == replay.orders(epoch, member))
    }

    /// Fails if a member without a program has other orders than in the study, if a program orders for
    /// somebody who isn't a member at that time, or if the study's book has other results.
    pub(crate) fn check(&self, market: &Market, replay: &Replay, epoch: u64) -> Result<(), String> {
        let is_same_book = self.has_orders_of(replay, epoch);
        let in_study = replay.fills_in_study(epoch)?;

        for (member, (position, (energy, paid))) in self.positions.iter().zip(in_study).enumerate() {
            let name = &replay.community().member[member].name;
            if !market.has_program[member]
                && position.revision > 0
                && position.orders != replay.orders(epoch, member)
            {
                return Err(format!(
                    "epoch {epoch}: {name} has other orders than in the study; a program that places them needs `member`"
                ));
            }
            if market.has_program[member] && !position.orders.is_empty() && !replay.is_member(epoch, member) {
                return Err(format!(
                    "epoch {epoch}: the program of {name} placed orders outside the member's `from` and `until`"
                ));
            }

            let Fill { fill_wh, payment, .. } = position.last;
            if is_same_book && (fill_wh, payment) != (energy, paid) {
                return Err(format!(
                    "epoch {epoch}: {name} buys {energy} Wh for {paid} millionths in the study, but {fill_wh} Wh for {payment} in the cluster"
                ));
            }
        }
        Ok(())
    }
}

/// Returns the study's replay with the meter values that follow from a run's battery decisions, and the
/// batteries at its end. Fails if the run recorded other steps than the battery model gives.
pub(crate) fn operated<'a>(
    replay: &Replay,
    clearings: impl Iterator<Item = &'a Clearing>,
) -> Result<(Replay, Sites), String> {
    let mut replay = replay.clone();
    let mut sites = Sites::new(&replay).map_err(|error| error.to_string())?;
    for (epoch, clearing) in replay.epochs().zip(clearings) {
        let recorded = || clearing.positions.iter().map(|position| &position.batteries);
        let wanted = recorded().map(|steps| Vec::from_iter(steps.iter().map(|step| step.wanted_wh)));
        let steps = sites.step(&mut replay, &wanted.enumerate().collect());
        if !steps.iter().eq(recorded()) {
            return Err(format!(
                "epoch {epoch}: the batteries' energy doesn't follow from the decisions"
            ));
        }
    }
    Ok((replay, sites))
}
