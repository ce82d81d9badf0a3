//! Generates the street's households and contracts, identically on every machine.
//!
//! The data set has only meters. Each load meter gets a household; the 25 photovoltaic plants are assigned to
//! 25 households chosen by a seed (SimBench gives no pairing); and each of those sells to 2–6 neighbours,
//! using all kinds of delivery. Prices are in cents, and caps are about a household's consumption in a
//! quarter-hour.
//!
//! ```text
//! root ← grid ← LV3.101 ← household ← load meter
//!                                   ← photovoltaic plant (25 of them)
//! ```
//!
//! CO2: a plant's energy carries 40 g per kWh (roughly the life-cycle figure for photovoltaics). Consumption
//! meters carry none, and the ledger has no figure for energy from the grid.

use protocol::request::asset::{Rule, Upsert};
use protocol::request::balancing::AddSettlement;
use protocol::request::contract::{self, Priority};
use protocol::response::books::asset::Asset;

use super::random::Seeded;
use super::week::{Kind, Week};

/// The balancing group of the street.
pub(super) const GROUP: &str = "LV3.101";
/// The label of the week's meter values.
pub(super) const LABEL: &str = "virtual_1";
/// The group's upstream, which represents the rest of the grid.
pub(super) const GRID: &str = "grid";

/// The epochs after the week that live trading can fill.
pub(super) const LIVE_EPOCHS: u16 = 1_344;

/// The key of the group's metadata that names the data set.
const SOURCE: &str = "source";
/// The seed for the plants' owners and the contracts.
const SEED: u64 = 101;
/// g of CO2 equivalent per kWh of photovoltaics.
const PV_GRAMS_PER_KWH: i64 = 40;

/// The generated households, plant owners and contracts.
#[derive(Debug, Clone)]
pub(super) struct Street {
    /// One household per load meter, in the data's order.
    pub(super) households: Vec<String>,
    /// For each plant, in the data's order, the household that owns it.
    pub(super) owners: Vec<usize>,
    /// Bodies for `contract.add`.
    pub(super) contracts: Vec<contract::Add>,
}

impl Street {
    /// Generates the households and contracts for the week's meters.
    pub(super) fn generate(week: &Week) -> Self {
        let ids = |kind| {
            week.meters
                .iter()
                .filter(move |meter| meter.kind == kind)
                .map(|meter| meter.id.clone())
        };
        let households: Vec<String> = ids(Kind::Load)
            .map(|id| id.replace("_Load_", "_House_"))
            .collect();
        let mut seeded = Seeded::new(SEED);
        let owners = seeded.distinct(ids(Kind::Pv).count(), households.len());
        let span = (
            week.epochs.first().map_or(0, |row| row.0),
            week.epochs.last().map_or(0, |row| row.0),
        );
        let mut contracts = Vec::new();
        for (plant, &seller) in owners.iter().enumerate() {
            let many = usize::try_from(seeded.between(2, 6)).unwrap_or(2);
            let neighbours: Vec<usize> = seeded
                .distinct(many + 1, households.len())
                .into_iter()
                .filter(|&buyer| buyer != seller)
                .collect();
            for (place, &buyer) in neighbours.iter().take(many).enumerate() {
                let id = format!("ppa-{}-{}", plant + 1, place + 1);
                contracts.push(contract(
                    &mut seeded,
                    id,
                    place,
                    &households[seller],
                    &households[buyer],
                    span,
                ));
            }
        }
        Self {
            households,
            owners,
            contracts,
        }
    }

    /// Bodies for `asset.upsert`, in no particular order: every meter, household and group.
    pub(super) fn assets(&self, week: &Week) -> Vec<Upsert> {
        let mut assets = vec![
            Upsert::new(GRID).kind("grid"),
            Upsert::new(GROUP).balancerule(Rule::both(GRID)),
        ];
        let both = |id: &String| Upsert::new(id).kind("household").balancerule(Rule::both(GROUP));
        assets.extend(self.households.iter().map(both));
        let mut loads = self.households.iter();
        let mut plants = self.owners.iter();
        for meter in &week.meters {
            let asset = match meter.kind {
                Kind::Load => loads.next().map(|house| ("load", Rule::draws_from(house))),
                Kind::Pv => plants
                    .next()
                    .map(|&owner| ("pv", Rule::delivers_to(&self.households[owner]))),
            };
            if let Some((kind, rule)) = asset {
                assets.push(Upsert::new(&meter.id).kind(kind).balancerule(rule));
            }
        }
        assets
    }

    /// The group's metadata. It is written last, so its presence marks the setup as complete.
    pub(super) fn last(&self) -> Upsert {
        let source = "SimBench LV3.101, 2016 week 23 (ODbL); contracts and pairing generated";
        let mut group = Upsert::new(GROUP).kind("balance");
        group.metadata.insert(SOURCE.to_owned(), source.into());
        group
    }
}

/// Whether the group has the metadata that [`Street::last`] writes.
pub(super) fn is_set_up(group: &Asset) -> bool {
    let source = group.metadata.get(SOURCE).and_then(|source| source.as_str());
    source.is_some_and(|source| source.starts_with("SimBench"))
}

/// The bodies of `balancing.addSettlements` for one epoch.
pub(super) fn settlements(week: &Week, epoch: u64, readings: &[i64]) -> Vec<AddSettlement> {
    let settle = |(meter, &wh): (&super::week::Meter, &i64)| {
        let settlement = AddSettlement::new(&meter.id, epoch, wh, LABEL);
        match meter.kind {
            Kind::Load => settlement,
            Kind::Pv => settlement.co2eq((wh * PV_GRAMS_PER_KWH + 500) / 1_000),
        }
    };
    week.meters.iter().zip(readings).map(settle).collect()
}

/// Generates a contract. A fifth are small and firm; the others are as-available or matched, with a larger
/// cap.
fn contract(
    seeded: &mut Seeded,
    id: String,
    place: usize,
    seller: &str,
    buyer: &str,
    span: (u64, u64),
) -> contract::Add {
    let delivery = match seeded.between(0, 9) {
        0..=1 => "firm",
        2..=5 => "as_available",
        _ => "matched",
    };
    let energy = match delivery {
        "firm" => seeded.between(4, 15),
        "as_available" => 5 * seeded.between(4, 24),
        _ => 10 * seeded.between(4, 40),
    };
    // 8 to 18 cents a kWh, in millionths of the currency.
    let price = 1_000 * seeded.between(80, 180);
    let mut contract = contract::Add::new(seller, buyer, "to", energy.cast_signed())
        .contract_id(id)
        .delivery(delivery)
        .priority(Priority::Number((place as u64 + 1).cast_signed()))
        .price(price.cast_signed())
        .status("active");
    if delivery != "firm" && seeded.between(0, 3) == 0 {
        contract.load_min = Some(seeded.between(3, energy / 4).cast_signed());
    }
    // The default would be later once automatic sealing has reached another of the seller's contracts. A
    // firm contract delivers without values, so it must stay out of the epochs before the week.
    contract.valid_from = Some(if delivery == "firm" { span.0 } else { 0 });
    if seeded.between(0, 7) == 0 {
        // Some begin in the middle of the week.
        contract.valid_from = Some(span.0 + (span.1 - span.0) / 2);
    }
    // A firm contract delivers without values, so it ends with the week. The others can serve live trading.
    let after_week = if delivery == "firm" { 0 } else { LIVE_EPOCHS };
    contract.valid_until = Some(span.1 + u64::from(after_week));
    contract
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::collections::BTreeSet;

    #[test]
    fn the_generated_street_is_deterministic_and_consistent() {
        let week = Week::shipped();
        let (street, again) = (Street::generate(&week), Street::generate(&week));
        assert_eq!(json!(street.contracts), json!(again.contracts));
        let assets = street.assets(&week);
        let ids: BTreeSet<&str> = assets.iter().map(|asset| asset.asset_id.as_str()).collect();
        assert_eq!(ids.len(), 145 + 145 + 25 + 2, "no asset twice, none missing");
        let owners: BTreeSet<usize> = street.owners.iter().copied().collect();
        assert_eq!(owners.len(), 25, "no household owns two plants");

        let mut per_seller = std::collections::BTreeMap::<&str, BTreeSet<&str>>::new();
        for contract in &street.contracts {
            let (seller, buyer) = (contract.asset_id.as_str(), contract.partner_id.as_str());
            assert!(ids.contains(seller) && ids.contains(buyer) && seller != buyer);
            assert!(
                per_seller.entry(seller).or_default().insert(buyer),
                "a neighbour buys once from one owner"
            );
            assert!(contract.load_min.unwrap_or(0) <= contract.energy);
        }
        assert_eq!(per_seller.len(), 25);
        assert!(per_seller.values().all(|buyers| (2..=6).contains(&buyers.len())));
        for delivery in ["firm", "as_available", "matched"] {
            let many = street
                .contracts
                .iter()
                .filter(|contract| contract.delivery.as_deref() == Some(delivery))
                .count();
            assert!(many >= 10, "{delivery}: {many}");
        }
    }

    #[test]
    fn firm_contracts_deliver_only_in_the_week() {
        let week = Week::shipped();
        let is_in_week = |epoch| week.epochs.iter().any(|row| Some(row.0) == epoch);
        for contract in Street::generate(&week).contracts {
            if contract.delivery.as_deref() == Some("firm") {
                assert!(is_in_week(contract.valid_from) && is_in_week(contract.valid_until));
            }
        }
    }

    #[test]
    fn settlements_are_the_readings_with_the_plants_co2() {
        let week = Week::shipped();
        let (epoch, readings) = &week.epochs[50];
        let bodies = settlements(&week, *epoch, readings);
        assert_eq!(bodies.len(), 170);
        let sum: i64 = bodies.iter().map(|body| body.consumption).sum();
        assert_eq!(sum, readings.iter().sum::<i64>());
        assert!(bodies[..145].iter().all(|body| body.co2eq.is_none()));
        assert!(
            bodies[145..]
                .iter()
                .zip(&readings[145..])
                .all(|(body, wh)| body.co2eq == Some((wh * 40 + 500) / 1000))
        );
    }
}
