//! The assets and contracts that represent a variant in the ledger: what is booked on them, and what their
//! seals say.
//!
//! A member's draw and feed-in are two assets, as on a smart meter, with the group above them. The ledger
//! serves agreements between those and shares what is left. Where its rules can't express the terms, further
//! assets take over (docs/reference/certified-studies.md).

use std::collections::BTreeMap;

use serde_json::{Value, json};
use unicode_normalization::UnicodeNormalization as _;

use super::ledger_setup::{Contract, LedgerSetup};
use crate::input::community::market::{Bids, Forecast};
use crate::input::community::{Community, Delivery};
use crate::input::quantity::WHOLE;
use crate::output::manifest::GroupRecord;
use crate::trade::observation::{Energy, MemberEnergy};

const ROOT: &str = "eaf_generic_balancegroup";
/// What the totals are booked under.
const LABEL: &str = "study";
/// No study books more on one asset or contract, and sums of such amounts can't overflow.
const LARGEST: u64 = 1 << 42;

/// The figures of one seal, in watt-hours and grams.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct SealFigures {
    /// What came in less what went out.
    pub net: i64,
    /// The same for CO2.
    pub co2: i64,
    /// The surplus of the asset and everything below it.
    pub standing: i64,
    /// What each of its contracts delivered.
    pub contracts: BTreeMap<String, i64>,
}

/// The seals of one epoch, by asset.
pub type Seals = BTreeMap<String, SealFigures>;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Member {
    name: String,
    /// The name as it appears in ids.
    short: String,
    feeds_in: bool,
    has_battery: bool,
    /// Contracts for difference are settled on the production.
    meters_production: bool,
}

/// The assets of a group, apart from its id and its contracts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shape {
    members: Vec<Member>,
    firm_agreements: bool,
    has_auction: bool,
    has_imbalance: bool,
    /// Sharing has assets of its own, because it gets something else than what the ledger's agreements leave.
    has_pool: bool,
    /// The cluster clears the auction. A member is then a single asset with its net draw, because it orders
    /// on either side.
    has_cluster_market: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Layout {
    id: String,
    pub(crate) shape: Shape,
    /// Agreements that deliver energy, then shared contracts.
    pub(crate) contracts: Vec<Contract>,
}

/// Returns a name in the form that ids have: normalised, not too long, and without control characters.
pub(super) fn short(name: &str, max: usize, index: usize) -> String {
    let name: String = name.trim().nfc().collect();
    if name.chars().count() <= max && !name.chars().any(char::is_control) {
        return name;
    }
    let plain = name.chars().filter(|c| !c.is_control()).take(max);
    format!("{} #{}", plain.collect::<String>(), index + 1)
}

/// Returns the last part of the id of the agreement with this index, among those that deliver energy.
pub(crate) fn agreement_name(index: usize) -> String {
    format!("agreement {}", index + 1)
}

/// An asset or a standing contract that a cluster needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its id in the ledger.
    pub id: String,
    /// The parameters of `asset.upsert` or `contract.add`, including that id.
    pub params: Value,
}

impl Record {
    pub(crate) fn params_of(records: impl IntoIterator<Item = Record>) -> Vec<Value> {
        records.into_iter().map(|record| record.params).collect()
    }
}

pub(super) fn asset(id: &str, from: Option<&str>, to: Option<&str>) -> Record {
    let rule = json!({"from": from.unwrap_or(ROOT), "to": to.unwrap_or(ROOT)});
    Record {
        id: id.to_owned(),
        params: json!({"assetId": id, "type": "study", "balancerule": rule}),
    }
}

/// Returns the parameters of `balancing.setSettlement`.
pub(crate) fn total(id: &str, epoch: u64, drawn: i64, co2: i64) -> Value {
    json!({"meterId": id, "epoch": epoch, "drawn": drawn, "label": LABEL, "co2eq": co2})
}

impl Layout {
    pub(crate) fn new(community: &Community, record: &GroupRecord) -> Self {
        let member = |(index, name): (usize, &String)| Member {
            name: name.clone(),
            short: short(name, 50, index),
            feeds_in: record.feeding.binary_search(&index).is_ok(),
            has_battery: (community.batteries.iter()).any(|block| block.belongs_to(name)),
            meters_production: (community.ppa.iter())
                .any(|ppa| ppa.delivery == Delivery::Cfd && ppa.seller == *name),
        };
        let names = community.member.iter().map(|member| &member.name);
        let market = community.market.as_ref();
        let is_partial = community.member_terms().any(|terms| {
            !terms.period.is_unlimited() || terms.participation.is_some_and(|part| i64::from(part.0) < WHOLE)
        });
        Self {
            id: record.id.clone(),
            contracts: LedgerSetup::contracts(community),
            shape: Shape {
                members: names.enumerate().map(member).collect(),
                firm_agreements: record.firm_agreements,
                has_auction: community.has_market(),
                has_imbalance: community.trades.is_some()
                    || market.is_some_and(|market| {
                        matches!(market.bids, Bids::File(_)) || market.forecast != Forecast::Exact
                    }),
                has_pool: community.sharing.is_some()
                    && (is_partial
                        || community.has_market()
                        || record.firm_agreements
                        || record.has_shortfall),
                has_cluster_market: false,
            },
        }
    }

    /// Whether any member both buys and sells under agreements.
    pub(super) fn has_resale(&self) -> bool {
        let buys = |member: usize| self.agreements().any(|(_, terms)| terms.buyer == member);
        self.agreements().any(|(seller, _)| buys(seller))
    }

    /// Leaves fills and imbalance to a market in the cluster.
    pub(crate) fn use_cluster_market(&mut self) {
        // A single asset would pass on what it buys, which a member's two assets don't.
        self.shape.firm_agreements |= self.has_resale();
        let shape = &mut self.shape;
        shape.has_cluster_market = true;
        shape.has_auction = false;
        shape.has_imbalance = false;
        for member in &mut shape.members {
            member.has_battery = false;
        }
    }

    /// Returns the id of one of the group's own assets or contracts.
    fn own(&self, part: &str) -> String {
        format!("{} / {part}", self.id)
    }

    /// Returns what follows the group's id in the id of one of its assets or contracts.
    pub(crate) fn part_of<'a>(&self, id: &'a str) -> Option<&'a str> {
        id.strip_prefix(&self.own(""))
    }

    /// Whether an asset belongs to a member.
    pub(crate) fn is_of_member(&self, id: &str, member: usize) -> bool {
        self.of(member, "trading") == id || self.meters(member).iter().any(|meter| meter == id)
    }

    pub(crate) fn is_group(&self, id: &str) -> bool {
        self.id == id
    }

    /// Returns the id of one of a member's assets.
    fn of(&self, member: usize, part: &str) -> String {
        let name = &self.shape.members[member].short;
        match part {
            "drawn" | "fed in" | "trading" if self.shape.has_cluster_market => name.clone(),
            _ => format!("{} / {name} / {part}", self.id),
        }
    }

    /// Returns the ids under which a member may report values.
    pub(crate) fn meters(&self, member: usize) -> [String; 6] {
        ["drawn", "fed in", "house", "battery", "produced", "sharing"].map(|part| self.of(member, part))
    }

    /// Returns each agreement's seller and terms.
    fn agreements(&self) -> impl Iterator<Item = (usize, &Contract)> {
        let contracts = self.contracts.iter();
        contracts.filter_map(|contract| Some((contract.seller?, contract)))
    }

    /// Returns each shared contract with its number among the buyer's, of which there is one for each dated
    /// key.
    fn shared(&self) -> impl Iterator<Item = (usize, &Contract)> {
        let mut counts = vec![0; self.shape.members.len()];
        let shared = self.contracts.iter().filter(|contract| contract.seller.is_none());
        shared.map(move |contract| {
            counts[contract.buyer] += 1;
            (counts[contract.buyer], contract)
        })
    }

    /// Returns the owner and the id of the agreement with this index.
    fn agreement(&self, index: usize, seller: usize, epoch: u64) -> (String, String) {
        let name = agreement_name(index);
        if self.shape.firm_agreements {
            (self.of(seller, "trading"), self.own(&format!("{epoch} / {name}")))
        } else {
            (self.of(seller, "fed in"), self.own(&name))
        }
    }

    /// Returns the owner, the partner and the id of a member's shared contract.
    fn share(&self, member: usize, number: usize) -> [String; 3] {
        let drawn = self.of(member, "drawn");
        let id = drawn.replace(" / drawn", " / shared");
        let id = if number > 1 { format!("{id} {number}") } else { id };
        if self.shape.has_pool {
            [self.own("pool"), self.of(member, "sharing"), id]
        } else {
            [self.id.clone(), drawn, id]
        }
    }

    /// Returns the id of a firm delivery between a member and `auction` or `imbalance`.
    fn delivery(&self, owner: &str, epoch: u64, direction: &str, member: usize) -> String {
        self.own(&format!("{epoch} / {owner} {direction} member {}", member + 1))
    }

    /// Returns the assets, each after its upstreams.
    pub(super) fn assets(&self) -> Vec<Record> {
        let shape = &self.shape;
        let top = Some(&*self.id);
        let pool = self.own("pool");
        let mut assets = vec![asset(&self.id, None, None)];
        assets.extend(self.own_parts().map(|part| asset(&self.own(part), None, top)));
        for (index, member) in shape.members.iter().enumerate() {
            let [drawn, fed_in, house] = ["drawn", "fed in", "house"].map(|part| self.of(index, part));
            if shape.has_cluster_market {
                assets.push(asset(&drawn, top, top));
                assets.extend(
                    member
                        .meters_production
                        .then(|| asset(&self.of(index, "produced"), top, None)),
                );
                continue;
            }
            assets.push(asset(&drawn, None, top));
            if member.feeds_in {
                assets.push(asset(&fed_in, None, top));
            }
            if member.has_battery {
                assets.push(asset(&house, Some(&drawn), Some(&fed_in)));
                assets.push(asset(&self.of(index, "battery"), Some(&house), Some(&house)));
            }
            if member.meters_production {
                // Below the group, so that it is sealed with it; but its energy passes the group by.
                assets.push(asset(&self.of(index, "produced"), top, None));
            }
            if shape.has_pool {
                assets.push(asset(&self.of(index, "sharing"), None, Some(&pool)));
            }
            if shape.has_auction || shape.firm_agreements {
                assets.push(asset(&self.of(index, "trading"), None, top));
            }
        }
        assets
    }

    fn own_parts(&self) -> impl Iterator<Item = &'static str> {
        let parts = [
            ("pool", self.shape.has_pool),
            ("auction", self.shape.has_auction),
            ("imbalance", self.shape.has_imbalance),
        ];
        parts
            .into_iter()
            .filter_map(|(part, exists)| exists.then_some(part))
    }

    /// Returns the agreements that the ledger computes.
    pub(super) fn agreement_contracts(&self) -> Vec<Record> {
        let contract = |(index, (seller, terms)): (usize, (usize, &Contract))| {
            let (owner, id) = self.agreement(index, seller, 0);
            standing_contract([owner, self.of(terms.buyer, "drawn"), id], terms)
        };
        let computed = self.agreements().filter(|_| !self.shape.firm_agreements);
        computed.enumerate().map(contract).collect()
    }

    pub(super) fn shared_contracts(&self) -> Vec<Record> {
        let contract =
            |(number, terms): (usize, &Contract)| standing_contract(self.share(terms.buyer, number), terms);
        self.shared().map(contract).collect()
    }

    /// Returns the firm contracts, valid for one epoch, that deliver the study's quantities.
    pub(crate) fn firm_deliveries(&self, epoch: u64, energy: &Energy) -> Vec<Value> {
        let mut all = Vec::new();
        let mut add = |owner: String,
                       id: String,
                       partner: usize,
                       direction: &str,
                       amount: i64,
                       price: i64| {
            all.push(json!({
                "contractId": id, "assetId": owner, "partnerId": self.of(partner, "trading"), "direction": direction,
                "delivery": "firm", "energy": amount, "price": price, "valid_from": epoch, "valid_until": epoch,
            }));
        };
        for (index, ((seller, terms), amount)) in self.agreements().zip(&energy.agreements).enumerate() {
            if self.shape.firm_agreements && *amount > 0 {
                let (owner, id) = self.agreement(index, seller, epoch);
                add(owner, id, terms.buyer, "to", *amount, terms.price.unwrap_or(0));
            }
        }
        for (index, member) in energy.members.iter().enumerate() {
            for (owner, amount) in [("auction", member.fill), ("imbalance", member.imbalance)] {
                if amount != 0 && !self.shape.has_cluster_market {
                    let direction = if amount > 0 { "to" } else { "from" };
                    let id = self.delivery(owner, epoch, direction, index);
                    add(self.own(owner), id, index, direction, amount.abs(), 0);
                }
            }
        }
        all
    }

    /// Returns the energy drawn and its CO2, for each asset whose seal is needed. A total of 0 makes sure
    /// that there is a seal.
    pub(crate) fn totals(&self, energy: &Energy) -> BTreeMap<String, (i64, i64)> {
        let mut totals = BTreeMap::from([(self.id.clone(), (0, 0))]);
        for part in self.own_parts() {
            totals.insert(self.own(part), (0, 0));
        }
        for (seller, _) in self.agreements().filter(|_| self.shape.firm_agreements) {
            totals.insert(self.of(seller, "trading"), (0, 0));
        }
        for (index, (member, now)) in self.shape.members.iter().zip(&energy.members).enumerate() {
            let mut add =
                |part: &str, drawn: i64, co2: i64| totals.insert(self.of(index, part), (drawn, co2));
            if self.shape.has_cluster_market {
                add("drawn", now.drawn - now.fed_in, now.drawn_co2);
            } else if member.has_battery {
                add("house", now.drawn - now.fed_in - now.battery, 0);
                add("battery", now.battery, 0);
                add("fed in", 0, 0);
            } else {
                add("drawn", now.drawn, now.drawn_co2);
                if member.feeds_in {
                    add("fed in", -now.fed_in, 0);
                }
            }
            if member.meters_production {
                add("produced", -now.produced, 0);
            }
            if self.shape.has_pool {
                add("sharing", now.pool, 0);
            }
        }
        totals
    }

    /// Returns the assets whose seals are needed, in every epoch.
    pub(crate) fn sealed_assets(&self) -> Vec<String> {
        let nothing = Energy {
            members: vec![MemberEnergy::default(); self.shape.members.len()],
            ..Energy::default()
        };
        self.totals(&nothing).into_keys().collect()
    }

    /// Reads an epoch's quantities from its seals.
    pub(crate) fn read(&self, epoch: u64, seals: &Seals) -> Result<Energy, String> {
        let figure = |asset: String, of: &dyn Fn(&SealFigures) -> i64| {
            let seal = seals.get(&asset);
            let figure = of(seal.ok_or_else(|| format!("the seal of {asset} for epoch {epoch} is missing"))?);
            if figure.unsigned_abs() <= LARGEST {
                Ok(figure)
            } else {
                Err(format!(
                    "the seal of {asset} for epoch {epoch} has too large an amount"
                ))
            }
        };
        let net = |member: usize, part: &str| figure(self.of(member, part), &|seal| seal.net);
        let delivered = |owner: String, id: String| {
            figure(owner, &|seal| {
                seal.contracts.get(&id).map_or(0, |energy| *energy.max(&0))
            })
        };
        let mut energy = Energy::default();
        for (index, member) in self.shape.members.iter().enumerate() {
            let mut now = MemberEnergy::default();
            if self.shape.has_cluster_market {
                let drawn = net(index, "drawn")?;
                now.drawn = drawn.max(0);
                now.fed_in = (-drawn).max(0);
            } else if member.has_battery {
                let standing = figure(self.of(index, "house"), &|seal| seal.standing)?;
                now.drawn = (-standing).max(0);
                now.fed_in = standing.max(0);
                now.battery = net(index, "battery")?;
            } else {
                now.drawn = net(index, "drawn")?;
                now.co2 = seals.get(&self.of(index, "drawn")).map_or(0, |seal| seal.co2);
                now.fed_in = if member.feeds_in {
                    -net(index, "fed in")?
                } else {
                    0
                };
            }
            if member.meters_production {
                now.produced = -net(index, "produced")?;
            }
            if now.drawn.min(now.fed_in).min(now.produced) < 0 {
                return Err(format!(
                    "in epoch {epoch}, a meter of {} runs backwards",
                    member.name
                ));
            }
            let bought = |owner: &str| -> Result<i64, String> {
                let of =
                    |direction| delivered(self.own(owner), self.delivery(owner, epoch, direction, index));
                Ok(of("to")? - of("from")?)
            };
            if self.shape.has_auction {
                now.fill = bought("auction")?;
            }
            if self.shape.has_imbalance {
                now.imbalance = bought("imbalance")?;
            }
            energy.members.push(now);
        }
        for (index, (seller, _)) in self.agreements().enumerate() {
            let (owner, id) = self.agreement(index, seller, epoch);
            energy.agreements.push(delivered(owner, id)?);
        }
        for (number, terms) in self.shared() {
            let [owner, _, id] = self.share(terms.buyer, number);
            energy.members[terms.buyer].shared += delivered(owner, id)?;
        }
        let traded = self.traded(&energy);
        for (index, (member, (bought, sold))) in energy.members.iter_mut().zip(traded).enumerate() {
            member.pool = if self.shape.has_pool {
                net(index, "sharing")?
            } else {
                member.drawn - bought - (member.fed_in - sold).max(0)
            };
        }
        Ok(energy)
    }

    /// Returns what each member bought and sold under agreements.
    fn traded(&self, energy: &Energy) -> Vec<(i64, i64)> {
        let mut traded = vec![(0, 0); energy.members.len()];
        for ((seller, terms), amount) in self.agreements().zip(&energy.agreements) {
            traded[terms.buyer].0 += amount;
            traded[seller].1 += amount;
        }
        traded
    }

    /// Shows `visit` each quantity that the seals hold: whose it is, what it is, and its amount.
    pub(crate) fn quantities(&self, energy: &Energy, mut visit: impl FnMut(&str, &str, i64)) {
        let shape = &self.shape;
        // The ledger knows the footprints if the CO2 travels with the energy, and nobody sells energy from
        // the grid.
        let mut sellers = energy.members.iter().zip(self.traded(energy));
        let has_co2 =
            !(shape.has_pool || shape.has_auction || shape.has_cluster_market || shape.firm_agreements)
                && shape.members.iter().all(|member| !member.has_battery)
                && sellers.all(|(member, (_, sold))| sold <= member.fed_in);
        for (member, now) in shape.members.iter().zip(&energy.members) {
            let all = [
                (true, "drew, Wh", now.drawn),
                (member.feeds_in, "fed in, Wh", now.fed_in),
                (member.has_battery, "charged, Wh", now.battery),
                (member.meters_production, "produced, Wh", now.produced),
                (shape.has_auction, "bought at auction, Wh", now.fill),
                (shape.has_imbalance, "had imbalance, Wh", now.imbalance),
                (shape.has_pool, "asked of sharing, Wh", now.pool),
                (has_co2, "has CO2, g", now.co2),
            ];
            for (_, what, amount) in all.into_iter().filter(|(is_sealed, ..)| *is_sealed) {
                visit(&member.name, what, amount);
            }
        }
        for (_, terms) in self.shared().filter(|(number, _)| *number == 1) {
            let amount = energy.members[terms.buyer].shared;
            visit(
                &shape.members[terms.buyer].name,
                "received from sharing, Wh",
                amount,
            );
        }
        for (index, amount) in energy.agreements.iter().enumerate() {
            visit(&format!("agreement {}", index + 1), "delivered, Wh", *amount);
        }
    }
}

fn standing_contract([owner, partner, id]: [String; 3], terms: &Contract) -> Record {
    let mut params = json!({
        "contractId": id, "assetId": owner, "partnerId": partner, "direction": "to", "delivery": terms.delivery,
        "energy": terms.energy, "priority": terms.priority, "price": terms.price.unwrap_or(0),
    });
    if let Some(share) = terms.share {
        params["share"] = json!(f64::from(share) / 1e6);
    }
    Record { id, params }
}
