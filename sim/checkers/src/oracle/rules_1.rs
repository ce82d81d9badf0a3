//! Sealing under rules 1 (docs/internals/rules.md, "Rules 1"): contracts are served as each asset is sealed.
//!
//! This code is frozen: an epoch keeps the rules of its first seal, so stored epochs still need it.

use std::collections::{BTreeMap, BTreeSet};

use super::allocation::{Mix, round_div};
use super::model::{
    Contract, DeliveryKind, LIMIT, Oracle, Refused, Seal, Sealed, Served, Statement, refuse_if,
};

/// An asset's balance over the unsealed part of its journal.
#[derive(Default)]
struct Balance {
    /// What passes through it: inflow minus outflow, without its own meter.
    residual: Mix,
    /// What it can sell (+) or must buy (−).
    position: Mix,
}

/// A residual statement. Those of contracts are derived from it.
fn statement(from: &str, to: &str, epoch: u64, amount: Mix) -> Statement {
    Statement {
        from: from.to_owned(),
        to: to.to_owned(),
        epoch,
        energy: amount.energy,
        co2: amount.co2,
        back: false,
        kind: "residual",
        label: ".end".to_owned(),
        meter: None,
        closing: None,
        contract: None,
        value: None,
    }
}

impl Oracle {
    /// Steps 1, 2 and 4 of sealing an asset.
    fn unsealed_balance(&self, asset: &str, epoch: u64) -> Balance {
        let mut balance = Balance::default();
        for s in self.unsealed(asset, epoch) {
            let sign = if s.to == asset { 1 } else { -1 };
            if s.meter.as_deref() == Some(asset) {
                // Production is outgoing and raises the position; consumption is incoming and lowers it.
                balance.position.energy -= sign * s.energy;
                balance.position.co2 -= sign * s.co2;
            } else {
                for sum in [&mut balance.residual, &mut balance.position] {
                    sum.energy += sign * s.energy;
                    sum.co2 += sign * s.co2;
                }
            }
        }
        balance
    }

    fn book_in_range(&mut self, s: Statement) -> Result<(), Refused> {
        let figures = [s.energy, s.co2, s.value.unwrap_or(0)];
        refuse_if(figures.iter().any(|figure| figure.abs() > LIMIT), "out_of_range")?;
        self.append(s);
        Ok(())
    }

    /// Steps 1 to 5 of sealing an asset.
    pub(super) fn close_rules_1(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        let (upstream_from, upstream_to) = self.upstreams(asset, epoch);
        let Balance { residual, position } = self.unsealed_balance(asset, epoch);
        if residual.energy < 0 {
            let deficit = Mix {
                energy: -residual.energy,
                co2: -residual.co2,
            };
            self.book_in_range(statement(&upstream_from, asset, epoch, deficit))?;
        } else if residual.energy > 0 || residual.co2 != 0 {
            self.book_in_range(statement(asset, &upstream_to, epoch, residual))?;
        }

        let merit_order = Vec::from_iter(self.valid_merit_order(asset, epoch).into_iter().cloned());
        let mut remaining_wh = position.energy;
        let mut contracts = Vec::new();
        for contract in &merit_order {
            let delivery = self.delivery_rules_1(contract, epoch, position, remaining_wh);
            if let Ok(amount) = delivery {
                let upstream = if contract.sells() {
                    &upstream_to
                } else {
                    &upstream_from
                };
                self.book_delivery(contract, upstream, epoch, amount)?;
                remaining_wh += if contract.sells() {
                    -amount.energy
                } else {
                    amount.energy
                };
            }
            contracts.push(Served {
                contract: contract.terms.id.clone(),
                energy: delivery.map_or(0, |amount| amount.energy),
                total: None,
                reason: delivery.err(),
            });
        }

        Ok(Seal {
            residual: residual.energy,
            position: position.energy,
            contracts,
            ..Seal::default()
        })
    }

    /// What a contract delivers in step 5, or the reason why it delivers nothing. The owner's position was
    /// `initial` before any contract, and is `remaining_wh` after the earlier ones.
    fn delivery_rules_1(
        &self,
        contract: &Contract,
        epoch: u64,
        initial: Mix,
        remaining_wh: i128,
    ) -> Result<Mix, &'static str> {
        let terms = &contract.terms;
        if !self.versions(&terms.partner, epoch).is_empty() {
            return Err("partner_sealed");
        }
        let cap = terms.cap(self.booked(&terms.id, Some(epoch)), self.booked(&terms.id, None));
        if cap == 0 {
            return Err("fulfilled");
        }

        let partner = self.unsealed_balance(&terms.partner, epoch).position;
        let sign = if contract.sells() { 1 } else { -1 };
        let available = (sign * remaining_wh).max(0);
        let room = (-sign * partner.energy).max(0);
        let energy = match terms.delivery {
            DeliveryKind::AsAvailable => available.min(cap),
            // Rules 1 have no shares, so a shared contract is served as a matched one.
            DeliveryKind::Matched | DeliveryKind::Shared => available.min(room).min(cap),
            DeliveryKind::Firm => cap,
        };
        if energy == 0 {
            return Err("exhausted");
        }
        if energy < terms.load_min.into() {
            return Err("below_load_min");
        }

        // The delivery has the seller's CO2 intensity.
        let seller = if contract.sells() { initial } else { partner };
        let co2 = if seller.energy <= 0 {
            0
        } else {
            round_div(seller.co2 * energy, seller.energy)
        };
        Ok(Mix { energy, co2 })
    }

    /// Books a delivery, and the counter that takes it out of the owner's trade with this upstream.
    fn book_delivery(
        &mut self,
        contract: &Contract,
        upstream: &str,
        epoch: u64,
        amount: Mix,
    ) -> Result<(), Refused> {
        let terms = &contract.terms;
        let of_contract = |from: &str, to: &str, kind, value| Statement {
            kind,
            label: ".ppa".to_owned(),
            contract: Some(terms.id.clone()),
            value: Some(value),
            ..statement(from, to, epoch, amount)
        };

        let [seller, buyer] = contract.seller_and_buyer();
        self.book_in_range(of_contract(seller, buyer, "contract", terms.value(amount.energy)))?;
        self.book_in_range(if contract.sells() {
            of_contract(upstream, &terms.asset, "counter", 0)
        } else {
            of_contract(&terms.asset, upstream, "counter", 0)
        })
    }

    /// Seals a whole epoch. A contract can reach a skipped asset, so passes repeat until one seals nothing.
    pub(super) fn seal_epoch_rules_1(&mut self, epoch: u64, under: Option<&str>) -> Sealed {
        let mut seals = Vec::new();
        loop {
            let seals_before = seals.len();
            let mut held = BTreeMap::new();
            let mut remaining = self.members(epoch, under);
            while !remaining.is_empty() {
                let next = self.next_to_seal_rules_1(&remaining, epoch);
                remaining.remove(&next);
                if !self.is_open(&next, epoch) {
                    continue;
                }
                match self.close(&next, epoch, &None) {
                    Ok(seal) => seals.push(seal),
                    Err(code) => {
                        held.insert(next, code);
                    }
                }
            }

            if seals.len() == seals_before {
                return (seals, held.into_iter().collect());
            }
        }
    }

    /// Steps 2 and 3: the first ready asset. Free ones are preferred, because a contract books nothing once
    /// its partner is sealed.
    fn next_to_seal_rules_1(&self, remaining: &BTreeSet<String>, epoch: u64) -> String {
        let is_ready = |asset: &&String| {
            let below = self.downstream(asset, epoch);
            !below.iter().any(|lower| remaining.contains(lower))
        };
        let is_free = |asset: &&String| {
            let mut contracts = remaining
                .iter()
                .flat_map(|owner| self.valid_merit_order(owner, epoch));
            !contracts.any(|contract| contract.terms.partner == **asset)
        };

        let free = remaining.iter().filter(is_ready).find(is_free);
        let next = free.or_else(|| remaining.iter().find(is_ready));
        next.expect("rules form no cycle").clone()
    }

    /// The set `S` of step 1: the open assets, and transitively their upstreams and contract partners.
    fn members(&self, epoch: u64, under: Option<&str>) -> BTreeSet<String> {
        let inside = |asset: &String| self.is_inside(asset, under, epoch);
        let open = self
            .assets
            .iter()
            .filter(|asset| inside(asset) && self.is_open(asset, epoch));
        let mut members: BTreeSet<String> = open.cloned().collect();
        loop {
            let mut reached = BTreeSet::new();
            for member in &members {
                reached.extend(<[String; 2]>::from(self.upstreams(member, epoch)));
                reached.extend(
                    self.valid_merit_order(member, epoch)
                        .into_iter()
                        .map(|c| c.terms.partner.clone()),
                );
            }

            let before = members.len();
            members.extend(reached.into_iter().filter(&inside));
            if members.len() == before {
                return members;
            }
        }
    }
}
