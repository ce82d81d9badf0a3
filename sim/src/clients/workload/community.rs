//! Generates the community: meters in streets in a district, with contracts between them.

use ledger::AssetId;
use ledger::model::roster::{RosterId, roster_id};
use serde_json::{Value, json};

use super::FIRST_EPOCH;
use super::week::{STREET, Week};
use crate::support::rng::{PerMillion, Rng};

pub(super) const STREETS: [&str; 2] = ["east", "west"];
/// The balancing groups, which are the possible upstreams of a meter.
pub(super) const GROUPS: [&str; 3] = ["east", "west", "district"];

/// The probes' seller and its buyers, each with the watt-hours that it draws in a turn.
pub(super) const PROBED_METERS: [(&str, i64); 3] =
    [("school-roof", -1_000), ("bakery", 700), ("laundry", 700)];

/// The assets and the contracts between them.
pub(super) struct Community {
    pub(super) meters: Vec<Member>,
    /// Every asset that can be sealed (meters and balancing groups), downstream first.
    pub(super) assets: Vec<String>,
    /// Parameters of `asset.upsert`, upstreams first.
    pub(super) upserts: Vec<Value>,
    /// Parameters of `contract.add`.
    pub(super) contracts: Vec<Value>,
    /// Assets whose seals an auditor must approve. They come from the meters and the balancing groups.
    pub(super) audited: Vec<String>,
    /// The community week, if the mix includes it.
    pub(super) week: Option<Week>,
}

pub(super) struct Member {
    pub(super) id: String,
    /// Whether the meter mostly produces.
    pub(super) produces: bool,
}

impl Community {
    /// The id of the roster that lists all meters.
    pub(super) fn roster(&self) -> RosterId {
        let ids = self.meters.iter().map(|meter| meter.id.as_str());
        let meters: Vec<AssetId> = ids.filter_map(|id| id.try_into().ok()).collect();
        roster_id(&meters)
    }

    /// Draws two streets below one district, each with some producers and consumers who trade with each
    /// other.
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let mut community = Community {
            meters: Vec::new(),
            assets: Vec::new(),
            upserts: vec![json!({"assetId": "district", "type": "balance"})],
            contracts: Vec::new(),
            audited: Vec::new(),
            week: None,
        };

        // Real meter ids often share a long prefix that names the operator and area.
        let area = *rng.pick(&["", "DE0007-low-voltage-", "Süd + \"Nord\" 7/"]);
        for street in STREETS {
            community.draw_street(rng, area, street);
        }
        community.assets.extend(GROUPS.map(str::to_owned));

        for n in 0..rng.within(4..=8) {
            // Make the order of the ids differ from the order of creation.
            let contract = community.draw_contract(rng, (7 * n + 3) % 10);
            community.contracts.extend(contract);
        }

        if rng.chance(PerMillion::percent(50)) {
            community.audited.push(rng.pick(&community.meters).id.clone());
            if rng.chance(PerMillion::percent(50)) {
                community.audited.push((*rng.pick(&GROUPS)).to_owned());
            }
        }
        community
    }

    /// Adds a street and its meters, of which the first produces.
    fn draw_street(&mut self, rng: &mut Rng, area: &str, street: &str) {
        self.add_asset(street, "balance", upstream_rule("district"));
        for n in 0..rng.within(3..=5) {
            let produces = n == 0 || rng.chance(PerMillion::percent(30));
            let id = format!("{area}{street}-{}{n}", if produces { "pv" } else { "home" });
            // If a rule names only one side, the other side defaults to the root.
            let rule = match rng.below(4) {
                0 if produces => json!({"to": street}),
                0 => json!({"from": street}),
                _ => upstream_rule(street),
            };

            self.add_asset(&id, "meter", rule);
            self.assets.push(id.clone());
            self.meters.push(Member { id, produces });
        }
    }

    fn add_asset(&mut self, id: &str, kind: &str, rule: Value) {
        let upsert = json!({"assetId": id, "type": kind, "balancerule": rule});
        self.upserts.push(upsert);
    }

    /// The community if probes are the only clients: their assets, and a meter without contracts for the
    /// final checks to write to. Every delivery of the run is then one of the probes'.
    pub(super) fn of_probes() -> Self {
        Community::around("street-light", &PROBED_METERS.map(|(meter, _)| meter))
    }

    /// The community beside a scenario's own trade. It has none of the user's names, because the final checks
    /// write to its meters, cancel its contracts, and search for its assets by regular expressions.
    pub(super) fn of_trade() -> Self {
        Community::around(crate::scenario::trade::FINAL_CHECKS_METER, &[])
    }

    fn around(meter: &str, other_assets: &[&str]) -> Self {
        let assets = std::iter::once(meter).chain(other_assets.iter().copied());
        Community {
            meters: vec![Member {
                id: meter.to_owned(),
                produces: false,
            }],
            assets: assets.clone().map(str::to_owned).collect(),
            upserts: assets.map(|id| json!({"assetId": id, "type": "meter"})).collect(),
            contracts: Vec::new(),
            audited: Vec::new(),
            week: None,
        }
    }

    /// Adds the assets and contracts of the community week.
    pub(super) fn add_week(&mut self) {
        let week = Week::bundled();
        self.add_asset(STREET, "balance", upstream_rule("district"));
        for meter in week.meter_ids() {
            self.add_asset(meter, "meter", upstream_rule(STREET));
        }
        self.contracts.extend(week.contracts());
        self.week = Some(week);
    }

    /// Draws a contract with an id that is almost certainly new.
    pub(super) fn draw_new_contract(&self, rng: &mut Rng) -> Option<Value> {
        let n = 1_000 + rng.below(1_000_000);
        self.draw_contract(rng, n)
    }

    /// Draws the contract `ppa-{n}`, unless both parties turn out to be the same meter.
    pub(super) fn draw_contract(&self, rng: &mut Rng, n: u64) -> Option<Value> {
        // Give one owner several contracts, so that they compete.
        let same_owner = rng.chance(PerMillion::percent(50));
        let owner = if same_owner {
            &self.meters[0]
        } else {
            rng.pick(&self.meters)
        };
        let partner = rng.pick(&self.meters);
        if owner.id == partner.id {
            return None;
        }

        let mut contract = json!({
            "contractId": format!("ppa-{n}"),
            "assetId": owner.id,
            "partnerId": partner.id,
            "direction": if owner.produces { "to" } else { "from" },
            "energy": rng.within(50..=2_000),
            "priority": rng.within(1..=3),
            "delivery": rng.pick(&["as_available", "matched", "firm"]),
            "price": price(rng),
        });

        match rng.below(8) {
            0 | 1 => contract["load_min"] = json!(rng.within(0..=200)),
            // All or nothing: the minimum equals the maximum.
            2 => contract["load_min"] = contract["energy"].clone(),
            3 => contract["load_max"] = json!(rng.within(0..=4_000)),
            4 => contract["valid_from"] = json!(FIRST_EPOCH + rng.within(0..=6)),
            5 => contract["status"] = json!("proposed"),
            _ => {}
        }
        if contract["delivery"] == "firm" && contract.get("valid_from").is_none() {
            contract["valid_from"] = json!(0);
        }
        if rng.chance(PerMillion::percent(25)) {
            contract["energy_total"] = json!(rng.within(100..=5_000));
        }
        if rng.chance(PerMillion::percent(25)) {
            contract["valid_until"] = json!(FIRST_EPOCH + rng.within(6..=14));
        }
        Some(contract)
    }
}

/// The balancing rule of an asset that has one upstream for both directions.
pub(super) fn upstream_rule(upstream: &str) -> Value {
    json!({"from": upstream, "to": upstream})
}

/// Draws a price in millionths of the currency per kWh. Some prices are negative, and round ones produce
/// values that end in a half, which tests rounding.
fn price(rng: &mut Rng) -> i64 {
    let (step, max) = *rng.pick(&[(1, 300_000), (500, 600)]);
    let price = step * i64::try_from(rng.within(0..=max)).unwrap_or(0);
    if rng.chance(PerMillion::percent(30)) {
        -price
    } else {
        price
    }
}
