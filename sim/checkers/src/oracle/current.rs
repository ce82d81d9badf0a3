//! Sealing under rules 2 and later (docs/internals/rules.md, sections 4 and 6): computes each posting's
//! target and books the difference.
//!
//! - Statements are only ever appended. A posting that has too much is reduced by a statement in the other
//!   direction, marked `back`.
//! - The allocation starts from the epoch's metered values and terms, and not from what sealing has booked in
//!   it before.
//! - All of an asset's adjustments are computed before one is booked, so a refused seal books nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::allocation::{self, Community, Delivered, Delivery, Flows, Mix};
use super::model::{
    Allocation, Contract, Deliveries, DeliveryKind, LIMIT, Oracle, ROOT, Refused, Rules, Seal, Sealed,
    Served, Statement, Terms,
};
use super::{laws, quantities};

/// Identifies one of an asset's postings in an epoch: the net delivery from one side to the other under one
/// label or contract.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Posting {
    /// The label, or the contract's id.
    label_or_id: String,
    from: String,
    to: String,
    kind: &'static str,
}

impl Posting {
    fn new(from: &str, to: &str, kind: &'static str, label_or_id: &str) -> Posting {
        let [from, to, label_or_id] = [from, to, label_or_id].map(str::to_owned);
        Posting {
            from,
            to,
            kind,
            label_or_id,
        }
    }
}

fn is_trade(kind: &str) -> bool {
    matches!(kind, "contract" | "counter")
}

/// Postings with their booked amounts, or with their targets.
type Postings = Vec<(Posting, Mix)>;

fn amount(s: &Statement) -> Mix {
    Mix {
        energy: s.energy,
        co2: s.co2,
    }
}

fn delivery(terms: &Terms) -> Delivery {
    match terms.delivery {
        DeliveryKind::AsAvailable => Delivery::AsAvailable,
        DeliveryKind::Matched => Delivery::Matched,
        DeliveryKind::Firm => Delivery::Firm,
        DeliveryKind::Shared => Delivery::Shared(terms.share.map(i128::from)),
    }
}

/// Whether a statement's energy, CO2 and value are all within the limit of any figure.
fn is_in_range(s: &Statement) -> bool {
    let figures = [s.energy, s.co2, s.value.unwrap_or(0)];
    figures
        .iter()
        .all(|figure| figure.unsigned_abs() <= LIMIT.unsigned_abs())
}

/// Adds up signed amounts by posting, in the order of first appearance. A meter may have thousands of labels.
fn summed(amounts: impl Iterator<Item = (Posting, i128, Mix)>) -> Postings {
    let mut sums = BTreeMap::new();
    for (position, (posting, sign, mix)) in amounts.enumerate() {
        let (_, sum) = sums.entry(posting).or_insert((position, Mix::default()));
        sum.add(sign, mix);
    }

    let mut sums = Vec::from_iter(sums);
    sums.sort_unstable_by_key(|(_, (first, _))| *first);
    sums.into_iter()
        .map(|(posting, (_, sum))| (posting, sum))
        .collect()
}

/// An asset's `upstream_from` and `upstream_to` in an epoch.
struct Upstreams {
    from: String,
    to: String,
}

/// The targets of an asset's residual postings, without those of 0 Wh.
fn residual_targets(asset: &str, upstreams: &Upstreams, flows: Flows) -> Postings {
    let residual = flows.residual_postings();

    let mut targets = Postings::new();
    for (from, to, label, target) in [
        (asset, upstreams.from.as_str(), ".net", residual.net_from),
        (asset, &upstreams.to, ".end", residual.end_to),
        (&upstreams.to, asset, ".net", residual.net_to),
        (&upstreams.from, asset, ".end", residual.end_from),
    ] {
        if target.energy != 0 {
            targets.push((Posting::new(from, to, "residual", label), target));
        }
    }
    targets
}

/// The targets of a contract's posting and of its counter, which takes the same energy out of the owner's
/// trade with its upstream.
fn trade_targets(
    owner: &str,
    upstreams: &Upstreams,
    c: &Contract,
    epoch: u64,
    delivered: &Delivered,
) -> [(Posting, Mix); 2] {
    let id = &c.terms_in(epoch).id;
    let partner = &c.terms.partner;
    let counter = Mix {
        energy: delivered.trade.energy,
        co2: delivered.counter_co2,
    };

    if c.sells() {
        [
            (Posting::new(owner, partner, "contract", id), delivered.trade),
            (Posting::new(&upstreams.to, owner, "counter", id), counter),
        ]
    } else {
        [
            (Posting::new(partner, owner, "contract", id), delivered.trade),
            (Posting::new(owner, &upstreams.from, "counter", id), counter),
        ]
    }
}

/// The result of sealing each due asset once.
#[derive(Default)]
struct Pass {
    seals: Vec<Seal>,
    /// The assets whose seals were refused.
    held: BTreeMap<String, Refused>,
}

/// Selects all postings, only the contract and counter postings, or only those with a market.
#[derive(Clone, Copy, PartialEq)]
enum Part {
    All,
    Trades,
    Market,
}

impl Part {
    fn includes(self, kind: &str) -> bool {
        match self {
            Part::All => true,
            Part::Trades => is_trade(kind),
            Part::Market => kind == "market",
        }
    }
}

impl Oracle {
    /// The asset that booked a statement: the meter, or the asset whose sealing booked it.
    fn booked_by<'a>(&'a self, s: &'a Statement) -> Option<&'a str> {
        let owner = |id: &String| Some(self.ppa(id)?.terms.asset.as_str());
        let meter = s.meter.as_deref().or(s.closing.as_deref());
        meter.or_else(|| s.contract.as_ref().and_then(owner))
    }

    /// An asset's postings with the amounts that the selected statements booked, in the order of their first
    /// statements.
    fn postings(&self, asset: &str, epoch: u64, select: impl Fn(&Statement) -> bool) -> Postings {
        let own = self
            .of_epoch(epoch)
            .filter(|s| select(s) && self.booked_by(s) == Some(asset));
        summed(own.map(|s| {
            let (from, to, sign) = if s.back {
                (&s.to, &s.from, -1)
            } else {
                (&s.from, &s.to, 1)
            };
            let posting = Posting::new(from, to, s.kind, s.contract.as_ref().unwrap_or(&s.label));
            (posting, sign, amount(s))
        }))
    }

    /// The adjustment that brings a posting to its target, or `None` if it is there already.
    fn adjustment(
        &self,
        by: &str,
        epoch: u64,
        posting: &Posting,
        current: Mix,
        target: Mix,
    ) -> Option<Statement> {
        (current != target).then(|| self.difference(by, epoch, posting, current, target))
    }

    /// The statement that books the difference between a posting's target and its current amount.
    fn difference(&self, by: &str, epoch: u64, posting: &Posting, current: Mix, target: Mix) -> Statement {
        let mut delta = target;
        delta.add(-1, current);
        let Mix { energy, co2 } = delta;
        let back = energy < 0;

        let id = &posting.label_or_id;
        let contract = if is_trade(posting.kind) {
            self.ppa(id).and_then(|contract| contract.version(id))
        } else {
            None
        };
        let label = if contract.is_some() { ".ppa" } else { id };
        // Both totals are rounded, and not their difference, so that the values of all adjustments add up to
        // the amount owed.
        let value = |c: &Terms| match posting.kind {
            "contract" => c.value(target.energy) - c.value(current.energy),
            _ => 0,
        };

        let (from, to) = if back {
            (&posting.to, &posting.from)
        } else {
            (&posting.from, &posting.to)
        };
        Statement {
            from: from.clone(),
            to: to.clone(),
            epoch,
            energy: energy.abs(),
            co2: if back { co2.wrapping_neg() } else { co2 },
            back,
            kind: posting.kind,
            label: label.to_owned(),
            meter: (posting.kind == "metered").then(|| by.to_owned()),
            closing: matches!(posting.kind, "residual" | "market").then(|| by.to_owned()),
            contract: contract.map(|c| c.id.clone()),
            value: contract.map(value),
        }
    }

    fn book_all(&mut self, statements: Vec<Statement>) {
        for statement in statements {
            self.append(statement);
        }
    }

    // Totals.

    /// The (from, to) sides of a meter's statement, for energy that is fed in or drawn.
    pub(super) fn flow(&self, meter: &str, epoch: u64, fed_in: bool) -> (String, String) {
        let (from, to) = self.upstreams(meter, epoch);
        if fed_in {
            (meter.to_owned(), to)
        } else {
            (from, meter.to_owned())
        }
    }

    /// Sets the total that a meter drew under a label. Returns the number of booked statements, and whether
    /// one is late for a side.
    pub(super) fn set_total(&mut self, meter: &str, epoch: u64, drawn: Mix, label: &str) -> (u64, bool) {
        self.name(meter);
        let (from, to) = self.flow(meter, epoch, drawn.energy < 0);
        let posting = Posting::new(&from, &to, "metered", label);
        let target = Mix {
            energy: drawn.energy.abs(),
            co2: drawn.co2,
        };

        // The meter's other postings with this label are reversed first.
        let existing = self.postings(meter, epoch, |s| s.label == label && s.kind == "metered");
        let mut booked = Vec::new();
        let mut current = Mix::default();
        for (other, amount) in &existing {
            if *other == posting {
                current = *amount;
            } else {
                booked.extend(self.adjustment(meter, epoch, other, *amount, Mix::default()));
            }
        }

        // The first total under a label is booked even if it is 0.
        if existing.is_empty() || current != target {
            booked.push(self.difference(meter, epoch, &posting, current, target));
        }

        let is_sealed = |side: &String| !self.versions(side, epoch).is_empty();
        let is_late = booked.iter().any(|s| is_sealed(&s.from) || is_sealed(&s.to));
        let count = booked.len() as u64;
        self.book_all(booked);
        (count, is_late)
    }

    // Flows and allocation.

    /// An asset's four flows over the given statements.
    fn flows(&self, asset: &str, statements: &[Statement]) -> Flows {
        let mut flows = Flows::default();
        for s in statements {
            // What the asset's own sealing booked follows from its flows, and is no part of them.
            let is_own_meter = s.meter.as_deref() == Some(asset);
            if !is_own_meter && self.booked_by(s) == Some(asset) {
                continue;
            }

            let is_incoming = s.to == asset;
            if matches!(s.kind, "contract" | "market") {
                let sign = if is_incoming { 1 } else { -1 };
                flows.got.add(sign, amount(s));
                continue;
            }

            let (inward, outward) = if is_own_meter {
                (&mut flows.used, &mut flows.made)
            } else {
                (&mut flows.got, &mut flows.gave)
            };

            // A reversal reduces the flow of the opposite direction. Counters and netted residuals are
            // reversals, unless they are taken back themselves.
            let is_reversal = (s.kind == "counter" || s.label == ".net") != s.back;
            if is_reversal {
                let opposite = if is_incoming { outward } else { inward };
                opposite.add(-1, amount(s));
            } else {
                let same = if is_incoming { inward } else { outward };
                same.add(1, amount(s));
            }
        }
        flows
    }

    /// The epoch's allocation, or `None` under rules 1.
    pub(super) fn allocated(&self, epoch: u64) -> Allocation {
        if self.rules_of(epoch) == Rules::One {
            return None;
        }
        let valid = self.valid_contracts(epoch);
        if valid.is_empty() && self.fills(epoch).next().is_none() {
            return Some(Deliveries::default());
        }

        let community = self.community(epoch, &valid);
        let delivered = match self.rules_of(epoch) {
            Rules::One | Rules::Two => allocation::deal(&community),
            Rules::Three | Rules::Four | Rules::Five | Rules::Six => quantities::allocate(&community),
        };
        Some(Deliveries {
            backed: self.backed(&community, &delivered),
            contracts: valid.iter().map(|c| c.terms.id.clone()).zip(delivered).collect(),
        })
    }

    fn valid_contracts(&self, epoch: u64) -> Vec<&Contract> {
        self.contracts.values().filter(|c| c.is_valid(epoch)).collect()
    }

    /// Checks the laws on what the contracts have booked in a completely sealed epoch.
    fn check_laws(&mut self, epoch: u64) {
        let valid = self.valid_contracts(epoch);
        let booked: Vec<i128> = valid
            .iter()
            .map(|c| self.booked(&c.terms.id, Some(epoch)))
            .collect();
        let allocate = |community: &Community| {
            quantities::allocate(community)
                .iter()
                .map(|delivered| delivered.trade.energy)
                .collect()
        };

        let broken = laws::check(&self.community(epoch, &valid), &booked, allocate);
        let mut violations = Vec::new();
        for laws::Violation { law, subject, what } in broken {
            let subject = match subject {
                laws::Subject::Asset(index) => format!("asset {}", Vec::from_iter(&self.assets)[index]),
                laws::Subject::Contract(index) => format!("contract {}", valid[index].terms.id),
            };
            violations.push(format!("epoch {epoch} breaks law {law}: {subject} {what}"));
        }

        self.law_checks += booked.len() as u64;
        self.law_violations.extend(violations);
    }

    /// Builds the allocation's input for an epoch.
    fn community(&self, epoch: u64, valid: &[&Contract]) -> Community {
        let assets: Vec<&String> = self.assets.iter().collect();
        let index_of = |asset: &String| assets.binary_search(&asset).ok();
        let mut community = Community {
            epoch,
            made: vec![Mix::default(); assets.len()],
            used: vec![Mix::default(); assets.len()],
            ..Community::default()
        };

        // The root is not among the assets, so it has no index.
        for asset in &assets {
            let (from, to) = self.upstreams(asset, epoch);
            community.upstream_from.push(index_of(&from));
            community.upstream_to.push(index_of(&to));
        }

        for s in self.of_epoch(epoch) {
            let Some(meter) = s.meter.as_ref().and_then(index_of) else {
                continue;
            };
            // An incoming statement that is marked `back` reverses feed-in.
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
            let Some((owner, partner)) = index_of(&c.terms.asset).zip(index_of(&c.terms.partner)) else {
                continue;
            };
            let counts = |other: u64| other < epoch || (other > epoch && !c.caps_in_order_of_time);
            let used_of_total = match c.terms.energy_total {
                Some(_) => self.booked_where(&c.terms.id, counts),
                None => 0,
            };
            community.contracts.push(allocation::Contract {
                owner,
                partner,
                sells: c.sells(),
                delivery: delivery(&c.terms),
                priority: *c.priority.at(epoch),
                age: c.age,
                load_min: c.terms.load_min.into(),
                price: c.terms_in(epoch).price.into(),
                cap: c.terms_in(epoch).cap(0, used_of_total),
            });
        }
        community
    }

    // Sealing.

    /// The targets of an asset's postings, in booking order.
    fn targets(
        &self,
        asset: &str,
        epoch: u64,
        allocated: &Deliveries,
        booked: &Postings,
        part: Part,
    ) -> Postings {
        let (from, to) = self.upstreams(asset, epoch);
        let upstreams = Upstreams { from, to };

        // The part of a fill that its member really delivered or consumed.
        let backed = allocated.backed.get(asset).copied().unwrap_or_default();
        let fill = self
            .fills(epoch)
            .find(|fill| backed.energy > 0 && fill.placed.asset == asset);

        let mut targets = Postings::new();
        if part == Part::All {
            targets = self.metered_targets(asset, epoch, booked);

            // The flows exclude the member's own market statements, so the backed part is added here.
            let mut flows = self.flows(asset, &self.journal(asset, epoch));
            if let Some(fill) = fill {
                flows.got.add(fill.bought.signum(), backed);
            }
            targets.extend(residual_targets(asset, &upstreams, flows));
        }

        for c in self.valid_merit_order(asset, epoch) {
            if let Some(delivered) = allocated.contracts.get(&c.terms.id)
                && delivered.trade.energy != 0
            {
                targets.extend(trade_targets(asset, &upstreams, c, epoch, delivered));
            }
        }

        if let Some(fill) = fill {
            let market = fill.placed.market.as_str();
            let posting = if fill.bought > 0 {
                Posting::new(market, asset, "market", ".market")
            } else {
                Posting::new(asset, market, "market", ".market")
            };
            targets.push((posting, backed));
        }

        targets.retain(|(posting, _)| part.includes(posting.kind));
        targets
    }

    /// The booked metered amounts, each moved to the upstream that the meter now has in the epoch.
    fn metered_targets(&self, meter: &str, epoch: u64, booked: &Postings) -> Postings {
        let metered = booked.iter().filter(|(posting, _)| posting.kind == "metered");
        summed(metered.map(|(posting, mix)| {
            let fed_in = posting.from == meter;
            let (from, to) = self.flow(meter, epoch, fed_in);
            let moved = Posting::new(&from, &to, posting.kind, &posting.label_or_id);
            (moved, 1, *mix)
        }))
    }

    /// The adjustments that bring an asset's postings to their targets, those of obsolete postings first.
    fn adjustments(
        &self,
        asset: &str,
        epoch: u64,
        allocated: &Deliveries,
        part: Part,
    ) -> Result<Vec<Statement>, Refused> {
        let booked = self.postings(asset, epoch, |s| part.includes(s.kind));
        let targets = self.targets(asset, epoch, allocated, &booked, part);
        let mut adjustments = Vec::new();

        let targeted = BTreeSet::from_iter(targets.iter().map(|(posting, _)| posting));
        for (posting, current) in &booked {
            if !targeted.contains(posting) {
                adjustments.extend(self.adjustment(asset, epoch, posting, *current, Mix::default()));
            }
        }

        let amounts: BTreeMap<_, _> = booked.iter().map(|(posting, mix)| (posting, *mix)).collect();
        for (posting, target) in &targets {
            let current = amounts.get(posting).copied().unwrap_or_default();
            adjustments.extend(self.adjustment(asset, epoch, posting, current, *target));
        }

        if !adjustments.iter().all(is_in_range) {
            return Err("out_of_range".into());
        }
        Ok(adjustments)
    }

    /// Whether an asset is due: it has statements past its watermark, or a posting differs from its target.
    pub(super) fn is_due(&self, asset: &str, epoch: u64, allocated: &Allocation) -> bool {
        if self.is_open(asset, epoch) {
            return true;
        }
        let Some(allocated) = allocated else {
            return false;
        };

        match self.adjustments(asset, epoch, allocated, Part::All) {
            Ok(adjustments) => !adjustments.is_empty(),
            // An adjustment that is out of range is a difference too.
            Err(_) => true,
        }
    }

    /// Books an asset's adjustments, and returns a seal in which only the residual, position, standing and
    /// contracts are set.
    pub(super) fn close_current(
        &mut self,
        asset: &str,
        epoch: u64,
        allocated: &Deliveries,
    ) -> Result<Seal, Refused> {
        let unsealed_flows = self.flows(asset, &self.unsealed(asset, epoch));
        let standing = self.flows(asset, &self.journal(asset, epoch)).standing();

        // The seal lists what each contract has booked since the previous version, so the adjustments must be
        // booked first.
        self.book_all(self.adjustments(asset, epoch, allocated, Part::All)?);
        let contracts = self.served_contracts(asset, epoch, allocated);

        Ok(Seal {
            residual: unsealed_flows.residual(),
            position: unsealed_flows.standing(),
            standing: Some(standing),
            contracts,
            ..Seal::default()
        })
    }

    /// The contracts of an asset's next seal: the valid ones in merit order, and then, oldest first, those
    /// that were reversed because they are no longer valid.
    fn served_contracts(&self, asset: &str, epoch: u64, allocated: &Deliveries) -> Vec<Served> {
        let mut booked: BTreeMap<String, i128> = BTreeMap::new();
        for s in self.unsealed(asset, epoch) {
            if let Some(id) = &s.contract
                && s.kind == "contract"
                && self.booked_by(&s) == Some(asset)
            {
                *booked.entry(id.clone()).or_default() += if s.back { -s.energy } else { s.energy };
            }
        }

        let mut contracts: Vec<Served> = Vec::new();
        for c in self.valid_merit_order(asset, epoch) {
            let delivered = allocated.contracts.get(&c.terms.id);
            contracts.push(Served {
                contract: c.terms_in(epoch).id.clone(),
                energy: booked.remove(&c.terms_in(epoch).id).unwrap_or(0),
                total: delivered.map(|delivered| delivered.trade.energy),
                reason: delivered.and_then(|delivered| delivered.reason),
            });
        }

        let mut ended: Vec<(String, i128)> = booked.into_iter().filter(|(_, energy)| *energy != 0).collect();
        ended.sort_by_key(|(id, _)| self.created.iter().position(|known| known == id));
        contracts.extend(ended.into_iter().map(|(contract, energy)| Served {
            contract,
            energy,
            total: Some(0),
            reason: Some("ended"),
        }));
        contracts
    }

    /// Seals everything that is due in an epoch, or only the asset `under` and those below it.
    pub(super) fn seal_epoch_current(
        &mut self,
        epoch: u64,
        under: Option<&str>,
        allocated: &Allocation,
    ) -> Sealed {
        // The trades come first. A trade that was booked after its partner's seal would be late for that
        // partner.
        self.book_trades(epoch, under, allocated);

        // After a backdated change of a rule, a seal can make an asset due again that has had its turn.
        let mut seals = Vec::new();
        let held = loop {
            let pass = self.seal_due_assets(epoch, under, allocated);
            if pass.seals.is_empty() {
                break pass.held;
            }
            seals.extend(pass.seals);
        };

        // Rules 2 can break the laws, and so can an epoch that is only partly sealed.
        let is_completely_sealed = under.is_none() && held.is_empty();
        if is_completely_sealed && !seals.is_empty() && self.rules_of(epoch) >= Rules::Three {
            self.check_laws(epoch);
        }
        (seals, held.into_iter().collect())
    }

    /// Step 2 of sealing an epoch: seals each asset that is due, or becomes due because one below it is
    /// sealed.
    fn seal_due_assets(&mut self, epoch: u64, under: Option<&str>, allocated: &Allocation) -> Pass {
        let mut pass = Pass::default();
        let mut remaining = self.due_and_above(epoch, under, allocated);
        while let Some(asset) = self.next_to_seal(&remaining, epoch) {
            remaining.remove(&asset);
            if !self.is_due(&asset, epoch, allocated) {
                continue;
            }

            match self.close(&asset, epoch, allocated) {
                Ok(seal) => pass.seals.push(seal),
                Err(code) => {
                    pass.held.insert(asset, code);
                }
            }
        }
        pass
    }

    /// The first remaining asset by id whose direct downstream assets have all had their turn.
    fn next_to_seal(&self, remaining: &BTreeSet<String>, epoch: u64) -> Option<String> {
        let is_ready = |asset: &&String| {
            let below = self.downstream(asset, epoch);
            !below.iter().any(|below| remaining.contains(below))
        };
        remaining.iter().find(is_ready).cloned()
    }

    /// Step 1 of sealing an epoch: books each owner's trades, in order of the age of its oldest contract, and
    /// then the fills.
    fn book_trades(&mut self, epoch: u64, under: Option<&str>, allocated: &Allocation) {
        let Some(allocated) = allocated else {
            return;
        };

        for owner in self.owners_by_age(epoch, under) {
            self.book_part(&owner, epoch, allocated, Part::Trades);
        }

        let members = self.fills(epoch).map(|fill| fill.placed.asset.clone());
        let members: Vec<String> = members
            .filter(|member| self.is_inside(member, under, epoch))
            .collect();
        for member in members {
            self.book_part(&member, epoch, allocated, Part::Market);
        }
    }

    /// The owners of contracts, valid or not, in the scope of `under`. They are ordered by their oldest
    /// contracts.
    fn owners_by_age(&self, epoch: u64, under: Option<&str>) -> Vec<String> {
        let mut by_age: Vec<&Contract> = self.contracts.values().collect();
        by_age.sort_by_key(|c| c.age);

        let mut owners: Vec<String> = Vec::new();
        for c in by_age {
            if !owners.contains(&c.terms.asset) && self.is_inside(&c.terms.asset, under, epoch) {
                owners.push(c.terms.asset.clone());
            }
        }
        owners
    }

    /// Books the adjustments to some of an asset's postings, unless it lacks an approval.
    fn book_part(&mut self, asset: &str, epoch: u64, allocated: &Deliveries, part: Part) {
        if self.approved(asset, epoch).is_err() {
            return;
        }

        // If an adjustment is out of range, nothing is booked here, and the asset is held when its turn to be
        // sealed comes.
        if let Ok(adjustments) = self.adjustments(asset, epoch, allocated, part) {
            self.book_all(adjustments);
        }
    }

    /// The due assets and all their upstreams, restricted to the scope of `under`.
    fn due_and_above(&self, epoch: u64, under: Option<&str>, allocated: &Allocation) -> BTreeSet<String> {
        let inside = |asset: &String| self.is_inside(asset, under, epoch);
        let due = self
            .assets
            .iter()
            .filter(|a| inside(a) && self.is_due(a, epoch, allocated));

        let mut found = BTreeSet::new();
        let mut stack: Vec<String> = due.cloned().collect();
        while let Some(asset) = stack.pop() {
            if found.insert(asset.clone()) {
                let above = <[String; 2]>::from(self.upstreams(&asset, epoch));
                stack.extend(above.into_iter().filter(|above| *above != ROOT && inside(above)));
            }
        }
        found
    }
}
