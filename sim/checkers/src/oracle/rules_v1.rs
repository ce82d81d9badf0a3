//! Sealing under rules 1 (docs/reference/rules.md): contracts are served as each asset is sealed.

use std::collections::{BTreeMap, BTreeSet};

use super::allocation::round_div;
use super::model::{LIMIT, Oracle, Refused, Seal, Sealed, Served, Statement};

impl Oracle {
    /// The residual and the position, each as (energy, CO2), by steps 1, 2 and 4 of sealing.
    fn residual_and_position(asset: &str, statements: &[Statement]) -> ((i128, i128), (i128, i128)) {
        let mut residual = (0, 0);
        let mut own = (0, 0);
        for s in statements {
            let sign = if s.to == asset { 1 } else { -1 };
            if s.meter.as_deref() == Some(asset) {
                // Production is outgoing and raises the position; consumption is incoming and lowers it.
                own = (own.0 - sign * s.energy, own.1 - sign * s.co2);
            } else {
                residual = (residual.0 + sign * s.energy, residual.1 + sign * s.co2);
            }
        }
        (residual, (residual.0 + own.0, residual.1 + own.1))
    }

    /// Books a statement with the (energy, CO2) in `flow`. For a contract or counter statement, `trade` has the contract's id and the
    /// value.
    fn book(
        &mut self,
        (from, to): (&str, &str),
        epoch: u64,
        flow: (i128, i128),
        kind: &'static str,
        trade: Option<(&str, i128)>,
    ) -> Result<(), Refused> {
        let value = trade.map(|(_, value)| value);
        if [flow.0, flow.1, value.unwrap_or(0)]
            .iter()
            .any(|figure| figure.abs() > LIMIT)
        {
            return Err("out_of_range".into());
        }
        self.append(Statement {
            from: from.to_owned(),
            to: to.to_owned(),
            epoch,
            energy: flow.0,
            co2: flow.1,
            back: false,
            kind,
            label: if kind == "residual" { ".end" } else { ".ppa" }.to_owned(),
            meter: None,
            closing: None,
            contract: trade.map(|(contract, _)| contract.to_owned()),
            value,
        });
        Ok(())
    }

    /// Steps 1 to 5 of sealing an asset.
    pub(super) fn close_v1(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        let (upstream_from, upstream_to) = self.upstreams(asset, epoch);
        let (residual, initial_position) = Self::residual_and_position(asset, &self.unsealed(asset, epoch));
        if residual.0 < 0 {
            let flow = (-residual.0, -residual.1);
            self.book((&upstream_from, asset), epoch, flow, "residual", None)?;
        } else if residual.0 > 0 || residual.1 != 0 {
            self.book((asset, &upstream_to), epoch, residual, "residual", None)?;
        }
        let mut position = initial_position.0;
        let mut contracts = Vec::new();
        let served: Vec<_> = self
            .valid_merit_order(asset, epoch)
            .into_iter()
            .cloned()
            .collect();
        for c in served {
            let id = c.terms.id.as_str();
            let partner = c.terms.partner.as_str();
            let mut record = |energy, reason| {
                contracts.push(Served {
                    contract: id.to_owned(),
                    energy,
                    total: None,
                    reason,
                });
            };
            if !self.versions(partner, epoch).is_empty() {
                record(0, Some("partner_sealed"));
                continue;
            }
            let (_, partner_position) = Self::residual_and_position(partner, &self.unsealed(partner, epoch));
            let cap = c.terms.cap(self.booked(id, Some(epoch)), self.booked(id, None));
            let side = if c.sells() { 1 } else { -1 };
            let avail = (side * position).max(0);
            let room = (-side * partner_position.0).max(0);
            let q = match c.terms.delivery.as_str() {
                "as_available" => avail.min(cap),
                // Rules 1 have no shares, so a shared contract is served as a matched one.
                "matched" | "shared" => avail.min(room).min(cap),
                _ => cap,
            };
            let reason = match q {
                _ if cap == 0 => Some("fulfilled"),
                0 => Some("exhausted"),
                q if q < c.terms.load_min.into() => Some("below_load_min"),
                _ => None,
            };
            if reason.is_some() {
                record(0, reason);
                continue;
            }
            let seller = if c.sells() {
                initial_position
            } else {
                partner_position
            };
            let co2 = if seller.0 <= 0 {
                0
            } else {
                round_div(seller.1 * q, seller.0)
            };
            let (trade, counter) = if c.sells() {
                ((asset, partner), (upstream_to.as_str(), asset))
            } else {
                ((partner, asset), (asset, upstream_from.as_str()))
            };
            self.book(trade, epoch, (q, co2), "contract", Some((id, c.terms.value(q))))?;
            self.book(counter, epoch, (q, co2), "counter", Some((id, 0)))?;
            position -= side * q;
            record(q, None);
        }
        Ok(Seal {
            residual: residual.0,
            position: initial_position.0,
            contracts,
            ..Seal::default()
        })
    }

    /// Seals a whole epoch.
    pub(super) fn seal_epoch_v1(&mut self, epoch: u64, under: Option<&str>) -> Sealed {
        let mut seals = Vec::new();
        loop {
            let mut created = Vec::new();
            let mut held = BTreeMap::new();
            let mut remaining = self.members(epoch, under);
            while !remaining.is_empty() {
                let ready = |a: &&String| !self.downstream(a, epoch).iter().any(|d| remaining.contains(d));
                let partners = |owner: &String| {
                    self.valid_merit_order(owner, epoch)
                        .into_iter()
                        .map(|c| &c.terms.partner)
                };
                let free = |a: &&String| {
                    !remaining
                        .iter()
                        .any(|owner| partners(owner).any(|partner| partner == *a))
                };
                let next = remaining.iter().filter(ready).find(free);
                let next = next.or_else(|| remaining.iter().find(ready));
                let next = next.expect("rules form no cycle").clone();
                if self.is_open(&next, epoch) {
                    match self.close(&next, epoch, &None) {
                        Ok(seal) => created.push(seal),
                        Err(code) => drop(held.insert(next.clone(), code)),
                    }
                }
                remaining.remove(&next);
            }
            if created.is_empty() {
                return (seals, held.into_iter().collect());
            }
            seals.extend(created);
        }
    }

    /// The set `S` of step 1: the open assets, and transitively their upstreams and contract partners.
    fn members(&self, epoch: u64, under: Option<&str>) -> BTreeSet<String> {
        let inside = |asset: &String| self.is_inside(asset, under, epoch);
        let open = self.assets.iter().filter(|a| inside(a) && self.is_open(a, epoch));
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
