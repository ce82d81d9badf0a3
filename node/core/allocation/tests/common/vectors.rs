//! Extracts from the test vectors an epoch's terms and values at the moment it is sealed.

use allocation::{Contract, Delivery, Direction, Flow, ROOT, Terms, Values};
use serde_json::Value;
use std::collections::BTreeMap;

/// A term's values: each holds from its epoch on.
type ByEpoch<T> = BTreeMap<u64, T>;

fn at<T: Clone>(values: &ByEpoch<T>, epoch: u64) -> Option<T> {
    values.range(..=epoch).next_back().map(|(_, value)| value.clone())
}

struct Agreed {
    id: String,
    contract: Contract,
    energy: i64,
    energy_total: Option<i64>,
    from: u64,
    until: u64,
    active: ByEpoch<bool>,
    cancelled: Option<u64>,
    priority: ByEpoch<i64>,
    booked: BTreeMap<u64, i64>,
}

#[derive(Default)]
pub(crate) struct Community {
    ids: Vec<String>,
    rules: Vec<ByEpoch<(u32, u32)>>,
    contracts: Vec<Agreed>,
    /// (epoch, meter, label) → fed in, drawn.
    metered: BTreeMap<(u64, u32, String), (Flow, Flow)>,
}

fn set<T>(values: &mut ByEpoch<T>, from: u64, value: T) {
    values.split_off(&from);
    values.insert(from, value);
}

impl Community {
    fn asset(&mut self, id: &str) -> u32 {
        if id == "eaf_generic_balancegroup" {
            return ROOT;
        }
        let place = self.ids.iter().position(|known| known == id).unwrap_or_else(|| {
            self.ids.push(id.to_owned());
            self.rules.push(ByEpoch::new());
            self.ids.len() - 1
        });
        u32::try_from(place).expect("few")
    }

    /// Takes a step in; refused ones change nothing.
    pub(crate) fn step(&mut self, step: &Value) {
        let (p, expect) = (&step["params"], &step["expect"]);
        if !expect["error"].is_null() {
            return;
        }
        let valid_from = expect["valid_from"].as_u64();
        // A fraction is rounded, halves away from zero.
        let int = |key: &str| {
            p[key]
                .as_i64()
                .or_else(|| p[key].as_f64().map(|figure| figure.round() as i64))
        };
        match step["call"].as_str().expect("a call") {
            "asset.upsert" => {
                let asset = self.asset(p["assetId"].as_str().expect("an id"));
                let mut side = |key: &str| p["balancerule"][key].as_str().map(|id| self.asset(id));
                let (from, to) = (side("from"), side("to"));
                let rule = (from.or(to).unwrap_or(ROOT), to.or(from).unwrap_or(ROOT));
                set(
                    &mut self.rules[asset as usize],
                    valid_from.expect("an epoch"),
                    rule,
                );
            }
            "contract.add" => {
                let owner = self.asset(p["assetId"].as_str().expect("an id"));
                let partner = self.asset(p["partnerId"].as_str().expect("an id"));
                let valid_from = valid_from.expect("an epoch");
                let priority = int("priority").unwrap_or(1);
                let share = p["share"].as_f64().map(|share| format!("{:.0}", share * 1e6));
                let share = share.map(|millionths| millionths.parse().expect("a share"));
                self.contracts.push(Agreed {
                    id: p["contractId"].as_str().expect("an id").to_owned(),
                    contract: Contract {
                        owner,
                        partner,
                        direction: match p["direction"].as_str() {
                            Some("to") => Direction::To,
                            _ => Direction::From,
                        },
                        delivery: match (p["delivery"].as_str(), share) {
                            (Some("shared"), None) => Delivery::SharedByNeed,
                            (Some("shared"), Some(share)) => Delivery::SharedByKey(share),
                            (Some("firm"), _) => Delivery::Firm,
                            (Some("matched"), _) => Delivery::Matched,
                            _ => Delivery::AsAvailable,
                        },
                        priority,
                        age: self.contracts.len() as u64,
                        load_min: int("load_min").unwrap_or(0),
                        price: int("price").unwrap_or(0),
                    },
                    energy: int("energy")
                        .expect("energy")
                        .min(int("load_max").unwrap_or(i64::MAX)),
                    energy_total: int("energy_total"),
                    from: valid_from,
                    until: p["valid_until"].as_u64().unwrap_or(u64::MAX),
                    active: ByEpoch::from([(0, true)]),
                    cancelled: None,
                    priority: ByEpoch::from([(0, priority)]),
                    booked: BTreeMap::new(),
                });
            }
            call @ ("contract.suspend" | "contract.activate" | "contract.cancel") => {
                let contract = self.contract(p["contractId"].as_str().expect("an id"));
                let from = valid_from.expect("an epoch");
                match call {
                    "contract.cancel" => contract.cancelled = Some(from),
                    _ => set(&mut contract.active, from, call == "contract.activate"),
                }
            }
            "meritorder.set" => {
                for (id, priority) in p["mol"].as_array().expect("a list").iter().zip(1..) {
                    let contract = self.contract(id.as_str().expect("an id"));
                    set(&mut contract.priority, valid_from.expect("an epoch"), priority);
                }
            }
            "balancing.addSettlement" | "balancing.setSettlement" => {
                let meter = self.asset(p["meterId"].as_str().expect("an id"));
                let epoch = p["epoch"].as_u64().expect("an epoch");
                let label = p["label"].as_str().expect("a label").to_owned();
                let co2 = int("co2eq").unwrap_or(0);
                let flow = |energy: i64| Flow {
                    energy: energy.abs(),
                    co2,
                };
                let (fed, drawn) = self.metered.entry((epoch, meter, label)).or_default();
                if let Some(total) = int("drawn") {
                    (*fed, *drawn) = (Flow::default(), Flow::default());
                    *(if total < 0 { fed } else { drawn }) = flow(total);
                } else {
                    let statement = &expect["statement"];
                    let line = if statement["from"] == p["meterId"] {
                        fed
                    } else {
                        drawn
                    };
                    line.energy += statement["energy"].as_i64().expect("energy");
                    line.co2 += co2;
                }
            }
            _ => {}
        }
        let one = std::slice::from_ref(&expect["seal"]);
        let seals = expect["seals"].as_array().map_or(one, Vec::as_slice);
        for seal in seals.iter().filter(|seal| !seal.is_null()) {
            let epoch = seal["epoch"].as_u64().expect("an epoch");
            for served in seal["contracts"].as_array().expect("contracts") {
                let contract = self.contract(served["contractId"].as_str().expect("an id"));
                *contract.booked.entry(epoch).or_default() += served["energy"].as_i64().expect("energy");
            }
        }
    }

    fn contract(&mut self, id: &str) -> &mut Agreed {
        self.contracts
            .iter_mut()
            .find(|contract| contract.id == id)
            .expect("a contract")
    }

    /// The epoch's terms and values, and the contracts' ids.
    pub(crate) fn epoch(&self, epoch: u64) -> (Terms, Values, Vec<String>) {
        let (mut terms, mut values) = (
            Terms::default(),
            Values {
                epoch,
                ..Values::default()
            },
        );
        for rules in &self.rules {
            let (from, to) = at(rules, epoch).unwrap_or((ROOT, ROOT));
            terms.upstream_from.push(from);
            terms.upstream_to.push(to);
        }
        values.made = vec![Flow::default(); self.ids.len()];
        values.used = values.made.clone();
        for ((_, meter, _), (fed, drawn)) in self.metered.iter().filter(|((e, _, _), _)| *e == epoch) {
            for (sum, flow) in [(&mut values.made, fed), (&mut values.used, drawn)] {
                sum[*meter as usize].energy += flow.energy;
                sum[*meter as usize].co2 += flow.co2;
            }
        }
        let mut ids = Vec::new();
        for agreed in &self.contracts {
            let ended = agreed.cancelled.is_some_and(|end| epoch >= end);
            if !(agreed.from..=agreed.until).contains(&epoch)
                || ended
                || at(&agreed.active, epoch) != Some(true)
            {
                continue;
            }
            let elsewhere: i64 = agreed
                .booked
                .iter()
                .filter(|(e, _)| **e != epoch)
                .map(|(_, q)| q)
                .sum();
            let in_life = agreed.energy_total.map_or(i64::MAX, |total| total - elsewhere);
            terms.contracts.push(Contract {
                priority: at(&agreed.priority, epoch).expect("a priority"),
                ..agreed.contract
            });
            values.caps.push(agreed.energy.min(in_life).max(0));
            ids.push(agreed.id.clone());
        }
        (terms, values, ids)
    }
}

/// All vectors of rules 2, by name.
pub(crate) fn all() -> Vec<(String, Value)> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/vectors/rules_2");
    let mut found: Vec<(String, Value)> = std::fs::read_dir(folder)
        .expect("the vectors are here")
        .map(|entry| entry.expect("an entry").path())
        .map(|path| std::fs::read_to_string(path).expect("readable"))
        .map(|text| serde_json::from_str::<Value>(&text).expect("JSON"))
        .map(|vector| (vector["name"].as_str().expect("a name").to_owned(), vector))
        .collect();
    found.sort_by(|a, b| a.0.cmp(&b.0));
    found
}
