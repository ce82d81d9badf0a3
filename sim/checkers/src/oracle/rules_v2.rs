//! Sealing under rules 2 and 3 (docs/reference/rules.md, section 6): computes each line's target and books the difference.

use std::collections::{BTreeMap, BTreeSet};

use super::allocation::{self, Community, Delivered, Delivery, Figures, Mix};
use super::model::{
    Allocation, Contract, LIMIT, Oracle, ROOT, Refused, Rules, Seal, Sealed, Served, Statement,
};
use super::{laws, quantities};

/// What one side delivers to the other, of what one asset booked in an epoch.
#[derive(Clone, Debug, PartialEq)]
struct Line {
    from: String,
    to: String,
    kind: &'static str,
    /// Its label, or the contract's name.
    of: String,
}

impl Line {
    fn new(from: &str, to: &str, kind: &'static str, of: &str) -> Line {
        let [from, to, of] = [from, to, of].map(str::to_owned);
        Line { from, to, kind, of }
    }

    fn is_trade(&self) -> bool {
        matches!(self.kind, "contract" | "counter")
    }
}

/// Lines with what they have, or should have.
type Lines = Vec<(Line, Mix)>;

fn amount(s: &Statement) -> Mix {
    Mix {
        energy: s.energy,
        co2: s.co2,
    }
}

fn of<'a>(lines: &'a mut Lines, line: &Line) -> &'a mut Mix {
    let known = lines.iter().position(|(known, _)| known == line);
    let place = known.unwrap_or_else(|| {
        lines.push((line.clone(), Mix::default()));
        lines.len() - 1
    });
    &mut lines[place].1
}

/// Which lines are looked at.
#[derive(Clone, Copy, PartialEq)]
enum Part {
    All,
    Trades,
}

type Deliveries = BTreeMap<String, Delivered>;

impl Oracle {
    /// Who booked a statement: the meter, or the asset whose closing it was.
    fn by<'a>(&'a self, s: &'a Statement) -> Option<&'a str> {
        let owner = |id: &String| Some(self.contracts.get(id)?.terms.asset.as_str());
        let meter = s.meter.as_deref().or(s.closing.as_deref());
        meter.or_else(|| s.contract.as_ref().and_then(owner))
    }

    /// An asset's lines in the order of their first statements.
    fn lines(&self, asset: &str, epoch: u64) -> Lines {
        let mut lines = Lines::new();
        for s in self.of_epoch(epoch).filter(|s| self.by(s) == Some(asset)) {
            let (from, to, sign) = if s.back {
                (&s.to, &s.from, -1)
            } else {
                (&s.from, &s.to, 1)
            };
            let line = Line::new(from, to, s.kind, s.contract.as_ref().unwrap_or(&s.label));
            of(&mut lines, &line).add(sign, amount(s));
        }
        lines
    }

    /// What books the difference between what a line has and should have, if there is one.
    fn lack(&self, by: &str, epoch: u64, line: &Line, has: Mix, should: Mix) -> Option<Statement> {
        (has != should).then(|| self.difference(by, epoch, line, has, should))
    }

    fn difference(&self, by: &str, epoch: u64, line: &Line, has: Mix, should: Mix) -> Statement {
        let mut lacking = should;
        lacking.add(-1, has);
        let Mix { energy, co2 } = lacking;
        let back = energy < 0;
        let contract = self.contracts.get(&line.of).filter(|_| line.is_trade());
        let value = |c: &Contract| match line.kind {
            "contract" => c.value(should.energy) - c.value(has.energy),
            _ => 0,
        };
        let (from, to) = if back {
            (&line.to, &line.from)
        } else {
            (&line.from, &line.to)
        };
        Statement {
            from: from.clone(),
            to: to.clone(),
            epoch,
            energy: energy.abs(),
            co2: if back { co2.wrapping_neg() } else { co2 },
            back,
            kind: line.kind,
            label: contract.map_or(line.of.as_str(), |_| ".ppa").to_owned(),
            meter: (line.kind == "metered").then(|| by.to_owned()),
            closing: (line.kind == "residual").then(|| by.to_owned()),
            contract: contract.map(|c| c.terms.id.clone()),
            value: contract.map(value),
        }
    }

    fn book_all(&mut self, statements: Vec<Statement>) {
        statements.into_iter().for_each(|s| self.append(s));
    }

    // Totals.

    /// From whom to whom a meter's energy goes, fed in or drawn.
    pub(super) fn flow(&self, meter: &str, epoch: u64, fed_in: bool) -> (String, String) {
        let (from, to) = self.upstreams(meter, epoch);
        match fed_in {
            true => (meter.to_owned(), to),
            false => (from, meter.to_owned()),
        }
    }

    /// What a meter drew under a label. The answer is how many statements that booked, and whether one is late for a side.
    pub(super) fn set_total(&mut self, meter: &str, epoch: u64, drawn: Mix, label: &str) -> (u64, bool) {
        self.name(meter);
        let (from, to) = self.flow(meter, epoch, drawn.energy < 0);
        let line = Line::new(&from, &to, "metered", label);
        let should = Mix {
            energy: drawn.energy.abs(),
            co2: drawn.co2,
        };
        let mut known = self.lines(meter, epoch);
        known.retain(|(known, _)| (known.kind, known.of.as_str()) == ("metered", label));
        let is_first = known.is_empty();
        let has = *of(&mut known, &line);
        known.retain(|(other, _)| *other != line);
        let others = known.iter().map(|(other, has)| (other, *has, Mix::default()));
        let lacks = others.chain([(&line, has, should)]);
        let lacks = lacks.filter_map(|(line, has, should)| self.lack(meter, epoch, line, has, should));
        let mut booked: Vec<Statement> = lacks.collect();
        if is_first && booked.is_empty() {
            // A first 0 under a label is booked as 0.
            booked.push(self.difference(meter, epoch, &line, has, should));
        }
        let is_sealed = |side: &String| !self.versions(side, epoch).is_empty();
        let is_late = booked.iter().any(|s| is_sealed(&s.from) || is_sealed(&s.to));
        let count = booked.len() as u64;
        self.book_all(booked);
        (count, is_late)
    }

    // Figures.

    /// The figures of an asset over some of its statements.
    fn mixes(&self, asset: &str, statements: &[Statement]) -> Figures {
        let mut mixes = Figures::default();
        for s in statements {
            let own = s.meter.as_deref() == Some(asset);
            if !own && self.by(s) == Some(asset) {
                continue;
            }
            let comes_in = s.to == asset;
            if s.kind == "contract" {
                let sign = if comes_in { 1 } else { -1 };
                mixes.got.add(sign, amount(s));
                continue;
            }
            let undoes = (s.kind == "counter" || s.label == ".net") != s.back;
            let (inward, outward) = match own {
                true => (&mut mixes.used, &mut mixes.made),
                false => (&mut mixes.got, &mut mixes.gave),
            };
            match (undoes, comes_in) {
                (false, true) => inward.add(1, amount(s)),
                (false, false) => outward.add(1, amount(s)),
                (true, true) => outward.add(-1, amount(s)),
                (true, false) => inward.add(-1, amount(s)),
            }
        }
        mixes
    }

    /// What the epoch's contracts deliver, if its rules deal.
    pub(super) fn allocated(&self, epoch: u64) -> Allocation {
        if self.rules_of(epoch) == Rules::One {
            return None;
        }
        let valid = self.valid_contracts(epoch);
        if valid.is_empty() {
            return Some(Deliveries::new());
        }
        let community = self.community(epoch, &valid);
        let delivered = match self.rules_of(epoch) {
            Rules::One | Rules::Two => allocation::deal(&community),
            Rules::Three => quantities::allocate(&community),
        };
        Some(valid.iter().map(|c| c.terms.id.clone()).zip(delivered).collect())
    }

    fn valid_contracts(&self, epoch: u64) -> Vec<&Contract> {
        self.contracts.values().filter(|c| c.is_valid(epoch)).collect()
    }

    /// Checks the laws on what the contracts have booked in a completely sealed epoch.
    fn check_laws(&mut self, epoch: u64) {
        let valid = self.valid_contracts(epoch);
        let ids: Vec<&String> = valid.iter().map(|c| &c.terms.id).collect();
        let booked: Vec<i128> = ids.iter().map(|id| self.booked(id, Some(epoch))).collect();
        let allocate = |of: &Community| {
            quantities::allocate(of)
                .iter()
                .map(|delivered| delivered.trade.energy)
                .collect()
        };
        let broken = laws::check(&self.community(epoch, &valid), &booked, allocate).into_iter();
        let describe = |(law, what)| {
            format!(
                "epoch {epoch} breaks law {law}: {what}, of assets {:?} and contracts {ids:?}",
                self.assets
            )
        };
        let broken: Vec<String> = broken.map(describe).collect();
        self.broken_laws.extend(broken);
    }

    fn community(&self, epoch: u64, valid: &[&Contract]) -> Community {
        let assets: Vec<&String> = self.assets.iter().collect();
        let place = |asset: &String| assets.binary_search(&asset).ok();
        let mut community = Community {
            epoch,
            made: vec![Mix::default(); assets.len()],
            used: vec![Mix::default(); assets.len()],
            ..Community::default()
        };
        for asset in &assets {
            let (from, to) = self.upstreams(asset, epoch);
            community.upstream_from.push(place(&from));
            community.upstream_to.push(place(&to));
        }
        for s in self.of_epoch(epoch) {
            let Some(meter) = s.meter.as_ref().and_then(place) else {
                continue;
            };
            // What is taken back was fed in if it comes in.
            let fed_in = (s.from == *assets[meter]) != s.back;
            let sign = if s.back { -1 } else { 1 };
            let column = if fed_in {
                &mut community.made
            } else {
                &mut community.used
            };
            column[meter].add(sign, amount(s));
        }
        for c in valid {
            let (Some(owner), Some(partner)) = (place(&c.terms.asset), place(&c.terms.partner)) else {
                continue;
            };
            let elsewhere = self.booked(&c.terms.id, None) - self.booked(&c.terms.id, Some(epoch));
            community.contracts.push(allocation::Contract {
                owner,
                partner,
                sells: c.sells(),
                delivery: match c.terms.delivery.as_str() {
                    "as_available" => Delivery::AsAvailable,
                    "matched" => Delivery::Matched,
                    "firm" => Delivery::Firm,
                    _ => Delivery::Shared(c.terms.share.map(i128::from)),
                },
                priority: *c.priority.at(epoch),
                age: c.age,
                load_min: c.terms.load_min.into(),
                price: c.terms.price.into(),
                cap: c.cap(0, elsewhere),
            });
        }
        community
    }

    // Closing.

    /// What an asset's lines should have, in this order.
    fn should(&self, asset: &str, epoch: u64, allocated: &Deliveries, has: &Lines, part: Part) -> Lines {
        let (upstream_from, upstream_to) = self.upstreams(asset, epoch);
        let mut should = Lines::new();
        if part == Part::All {
            for (line, mix) in has.iter().filter(|(line, _)| line.kind == "metered") {
                let (from, to) = self.flow(asset, epoch, line.from == asset);
                let line = Line::new(&from, &to, line.kind, &line.of);
                of(&mut should, &line).add(1, *mix);
            }
            let residual = self.mixes(asset, &self.journal(asset, epoch)).close();
            let residual = [
                (asset, upstream_from.as_str(), ".net", residual.net_from),
                (asset, &upstream_to, ".end", residual.end_to),
                (&upstream_to, asset, ".net", residual.net_to),
                (&upstream_from, asset, ".end", residual.end_from),
            ];
            let lines = residual.into_iter().filter(|(.., mix)| mix.energy != 0);
            should.extend(lines.map(|(from, to, label, mix)| (Line::new(from, to, "residual", label), mix)));
        }
        for c in self.served(asset, epoch) {
            let (id, partner) = (c.terms.id.as_str(), c.terms.partner.as_str());
            let Some(delivered) = allocated.get(id).filter(|delivered| delivered.trade.energy != 0) else {
                continue;
            };
            let counter = Mix {
                co2: delivered.counter_co2,
                ..delivered.trade
            };
            let [trade, mirror] = match c.sells() {
                true => [(asset, partner), (&upstream_to, asset)],
                false => [(partner, asset), (asset, &upstream_from)],
            };
            should.push((Line::new(trade.0, trade.1, "contract", id), delivered.trade));
            should.push((Line::new(mirror.0, mirror.1, "counter", id), counter));
        }
        should
    }

    /// What an asset's lines lack: those first that should no longer be there.
    fn lacks(
        &self,
        asset: &str,
        epoch: u64,
        allocated: &Deliveries,
        part: Part,
    ) -> Result<Vec<Statement>, Refused> {
        let mut has = self.lines(asset, epoch);
        has.retain(|(line, _)| part == Part::All || line.is_trade());
        let should = self.should(asset, epoch, allocated, &has, part);
        let stays = |line: &Line| should.iter().any(|(known, _)| known == line);
        let gone = has.iter().filter(|(line, _)| !stays(line));
        let gone = gone.map(|(line, has)| self.lack(asset, epoch, line, *has, Mix::default()));
        let others = should.iter().map(|(line, should)| {
            let has = has.iter().find(|(known, _)| known == line);
            let has = has.map(|(_, mix)| *mix).unwrap_or_default();
            self.lack(asset, epoch, line, has, *should)
        });
        let lacks: Vec<Statement> = gone.chain(others).flatten().collect();
        let figures = |s: &Statement| [s.energy, s.co2, s.value.unwrap_or(0)];
        if lacks
            .iter()
            .flat_map(figures)
            .any(|figure| figure.unsigned_abs() > LIMIT.unsigned_abs())
        {
            return Err("out_of_range".into());
        }
        Ok(lacks)
    }

    /// Whether an asset has anything to be closed.
    pub(super) fn is_due(&self, asset: &str, epoch: u64, allocated: &Allocation) -> bool {
        let lacks = |allocated| self.lacks(asset, epoch, allocated, Part::All);
        let lacks_any = |allocated| lacks(allocated).map_or(true, |lacks| !lacks.is_empty());
        self.is_open(asset, epoch) || allocated.as_ref().is_some_and(lacks_any)
    }

    pub(super) fn close_v2(
        &mut self,
        asset: &str,
        epoch: u64,
        allocated: &Deliveries,
    ) -> Result<Seal, Refused> {
        let newer = self.mixes(asset, &self.unsealed(asset, epoch));
        let standing = self.mixes(asset, &self.journal(asset, epoch)).standing();
        self.book_all(self.lacks(asset, epoch, allocated, Part::All)?);
        let mut booked: BTreeMap<String, i128> = BTreeMap::new();
        for s in self.unsealed(asset, epoch) {
            if let Some(id) = s
                .contract
                .clone()
                .filter(|_| s.kind == "contract" && self.by(&s) == Some(asset))
            {
                *booked.entry(id).or_default() += if s.back { -s.energy } else { s.energy };
            }
        }
        let mut contracts: Vec<Served> = Vec::new();
        for c in self.served(asset, epoch) {
            let delivered = allocated.get(&c.terms.id);
            contracts.push(Served {
                contract: c.terms.id.clone(),
                energy: booked.remove(&c.terms.id).unwrap_or(0),
                total: delivered.map(|delivered| delivered.trade.energy),
                reason: delivered.and_then(|delivered| delivered.reason),
            });
        }
        let mut ended: Vec<(String, i128)> = booked.into_iter().filter(|(_, energy)| *energy != 0).collect();
        ended.sort_by_key(|(id, _)| self.contracts[id].age);
        contracts.extend(ended.into_iter().map(|(contract, energy)| Served {
            contract,
            energy,
            total: Some(0),
            reason: Some("ended"),
        }));
        Ok(Seal {
            residual: newer.residual(),
            position: newer.standing(),
            standing: Some(standing),
            contracts,
            ..Seal::default()
        })
    }

    pub(super) fn seal_epoch_v2(
        &mut self,
        epoch: u64,
        under: Option<&str>,
        allocated: &Allocation,
    ) -> Sealed {
        self.book_trades(epoch, under, allocated);
        let mut seals = Vec::new();
        loop {
            let (mut made, mut held) = (Vec::new(), BTreeMap::new());
            let mut undone = self.due_and_above(epoch, under, allocated);
            let ready = |oracle: &Oracle, undone: &BTreeSet<String>, asset: &String| {
                let below = oracle.downstream(asset, epoch);
                !below.iter().any(|below| undone.contains(below))
            };
            while let Some(next) = undone.iter().find(|asset| ready(self, &undone, asset)).cloned() {
                undone.remove(&next);
                if self.is_due(&next, epoch, allocated) {
                    match self.close(&next, epoch, allocated) {
                        Ok(seal) => made.push(seal),
                        Err(code) => drop(held.insert(next, code)),
                    }
                }
            }
            if made.is_empty() {
                if under.is_none()
                    && held.is_empty()
                    && !seals.is_empty()
                    && self.rules_of(epoch) >= Rules::Three
                {
                    self.check_laws(epoch);
                }
                return (seals, held.into_iter().collect());
            }
            seals.extend(made);
        }
    }

    /// Step 1: owner by owner, whose oldest contract is the oldest first.
    fn book_trades(&mut self, epoch: u64, under: Option<&str>, allocated: &Allocation) {
        let mut by_age: Vec<&Contract> = self.contracts.values().collect();
        by_age.sort_by_key(|c| c.age);
        let mut owners: Vec<String> = Vec::new();
        for c in by_age {
            if !owners.contains(&c.terms.asset) && self.is_inside(&c.terms.asset, under, epoch) {
                owners.push(c.terms.asset.clone());
            }
        }
        for owner in owners {
            let Some(allocated) = allocated
                .as_ref()
                .filter(|_| self.approved(&owner, epoch).is_ok())
            else {
                continue;
            };
            // What is out of range is held when it is closed.
            let lacks = self.lacks(&owner, epoch, allocated, Part::Trades);
            self.book_all(lacks.unwrap_or_default());
        }
    }

    fn due_and_above(&self, epoch: u64, under: Option<&str>, allocated: &Allocation) -> BTreeSet<String> {
        let inside = |asset: &String| self.is_inside(asset, under, epoch);
        let due = self
            .assets
            .iter()
            .filter(|a| inside(a) && self.is_due(a, epoch, allocated));
        let (mut members, mut stack) = (BTreeSet::new(), due.cloned().collect::<Vec<_>>());
        while let Some(asset) = stack.pop() {
            if members.insert(asset.clone()) {
                let above = <[String; 2]>::from(self.upstreams(&asset, epoch));
                stack.extend(above.into_iter().filter(|above| *above != ROOT && inside(above)));
            }
        }
        members
    }
}
