//! Sealing under rules 1 (docs/reference/rules.md): contracts are served as each asset is sealed.

use std::collections::{BTreeMap, BTreeSet};

use super::allocation::round_div;
use super::model::{LIMIT, Oracle, Refused, Seal, Sealed, Served, Statement};

impl Oracle {
    /// Residual and position with their CO2, by steps 1, 2 and 4.
    fn figures(asset: &str, statements: &[Statement]) -> ((i128, i128), (i128, i128)) {
        let (mut residual, mut own) = ((0, 0), (0, 0));
        for s in statements {
            let sign = if s.to == asset { 1 } else { -1 };
            if s.meter.as_deref() == Some(asset) {
                // Production goes out and counts for the position; consumption comes in and counts against it.
                own = (own.0 - sign * s.energy, own.1 - sign * s.co2);
            } else {
                residual = (residual.0 + sign * s.energy, residual.1 + sign * s.co2);
            }
        }
        (residual, (residual.0 + own.0, residual.1 + own.1))
    }

    fn book(
        &mut self,
        (from, to): (&str, &str),
        epoch: u64,
        flow: (i128, i128),
        kind: &'static str,
        of: Option<(&str, i128)>,
    ) -> Result<(), Refused> {
        let value = of.map(|(_, value)| value);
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
            contract: of.map(|(contract, _)| contract.to_owned()),
            value,
        });
        Ok(())
    }

    /// Steps 1 to 5 of sealing an asset.
    pub(super) fn close_v1(&mut self, asset: &str, epoch: u64) -> Result<Seal, Refused> {
        let (upstream_from, upstream_to) = self.upstreams(asset, epoch);
        let (residual, offered) = Self::figures(asset, &self.unsealed(asset, epoch));
        if residual.0 < 0 {
            let flow = (-residual.0, -residual.1);
            self.book((&upstream_from, asset), epoch, flow, "residual", None)?;
        } else if residual.0 > 0 || residual.1 != 0 {
            self.book((asset, &upstream_to), epoch, residual, "residual", None)?;
        }
        let mut position = offered.0;
        let mut contracts = Vec::new();
        let served: Vec<_> = self.served(asset, epoch).into_iter().cloned().collect();
        for c in served {
            let (id, partner) = (c.terms.id.as_str(), c.terms.partner.as_str());
            let mut note = |energy, reason| {
                contracts.push(Served {
                    contract: id.to_owned(),
                    energy,
                    total: None,
                    reason,
                });
            };
            if !self.versions(partner, epoch).is_empty() {
                note(0, Some("partner_sealed"));
                continue;
            }
            let (_, theirs) = Self::figures(partner, &self.unsealed(partner, epoch));
            let cap = c.cap(self.booked(id, Some(epoch)), self.booked(id, None));
            let side = if c.sells() { 1 } else { -1 };
            let (avail, room) = ((side * position).max(0), (-side * theirs.0).max(0));
            let q = match c.terms.delivery.as_str() {
                "as_available" => avail.min(cap),
                // These rules have no shares.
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
                note(0, reason);
                continue;
            }
            let seller = if c.sells() { offered } else { theirs };
            let co2 = if seller.0 <= 0 {
                0
            } else {
                round_div(seller.1 * q, seller.0)
            };
            let (trade, mirror) = if c.sells() {
                ((asset, partner), (upstream_to.as_str(), asset))
            } else {
                ((partner, asset), (asset, upstream_from.as_str()))
            };
            self.book(trade, epoch, (q, co2), "contract", Some((id, c.value(q))))?;
            self.book(mirror, epoch, (q, co2), "counter", Some((id, 0)))?;
            position -= side * q;
            note(q, None);
        }
        Ok(Seal {
            residual: residual.0,
            position: offered.0,
            contracts,
            ..Seal::default()
        })
    }

    /// Seals a whole epoch.
    pub(super) fn seal_epoch_v1(&mut self, epoch: u64, under: Option<&str>) -> Sealed {
        let mut seals = Vec::new();
        loop {
            let (mut made, mut held) = (Vec::new(), BTreeMap::new());
            let mut undone = self.members(epoch, under);
            while !undone.is_empty() {
                let ready = |a: &&String| !self.downstream(a, epoch).iter().any(|d| undone.contains(d));
                let partners =
                    |owner: &String| self.served(owner, epoch).into_iter().map(|c| &c.terms.partner);
                let free = |a: &&String| {
                    !undone
                        .iter()
                        .any(|owner| partners(owner).any(|partner| partner == *a))
                };
                let next = undone.iter().filter(ready).find(free);
                let next = next.or_else(|| undone.iter().find(ready));
                let next = next.expect("rules form no cycle").clone();
                if self.is_open(&next, epoch) {
                    match self.close(&next, epoch, &None) {
                        Ok(seal) => made.push(seal),
                        Err(code) => drop(held.insert(next.clone(), code)),
                    }
                }
                undone.remove(&next);
            }
            if made.is_empty() {
                return (seals, held.into_iter().collect());
            }
            seals.extend(made);
        }
    }

    fn members(&self, epoch: u64, under: Option<&str>) -> BTreeSet<String> {
        let inside = |asset: &String| self.is_inside(asset, under, epoch);
        let open = self.assets.iter().filter(|a| inside(a) && self.is_open(a, epoch));
        let mut members: BTreeSet<String> = open.cloned().collect();
        loop {
            let mut reached = BTreeSet::new();
            for member in &members {
                reached.extend(<[String; 2]>::from(self.upstreams(member, epoch)));
                reached.extend(
                    self.served(member, epoch)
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
