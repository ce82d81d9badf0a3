//! The synthetic meters, their upstreams and contracts, and their readings.
//!
//! A reading depends only on meter and epoch, and each pair is sent at most once, so that the ledger can be
//! compared with what was sent, statement by statement.

use std::ops::Range;

use demo::Week;
use ledger::ROOT;
use protocol::request::asset::{Rule, Upsert};
use protocol::request::contract;
use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

/// The first epoch that is settled.
pub(super) const FIRST_EPOCH: u64 = 1_900_000;
/// The largest flat population that is checked through the root's journal. Larger ones are checked meter by
/// meter.
const READABLE: usize = 50_000;
/// Meters below one upstream.
const STREET: usize = 100;
/// Streets per town.
const TOWN: usize = 100;

/// What a meter reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Reading {
    /// Watt-hours; negative is what it delivers.
    pub(super) wh: i64,
    /// Grams of CO2 equivalent.
    pub(super) grams: i64,
}

/// Neighbouring meters in one epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Slice {
    pub(super) epoch: u64,
    pub(super) first: usize,
    pub(super) len: usize,
}

impl Slice {
    /// The meters' numbers.
    pub(super) fn meters(&self) -> Range<usize> {
        self.first..self.first + self.len
    }
}

/// An asset whose journal has the metered statements of these meters, and of no others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Side {
    pub(super) asset: String,
    pub(super) meters: Range<usize>,
}

/// All meters of a workload.
#[derive(Debug)]
pub(super) struct Population {
    meters: Vec<String>,
    /// Whether meters stand below streets, and those below towns.
    grid: bool,
    /// Contracts between neighbours.
    contracts: usize,
    /// SimBench-derived readings to repeat. Without them, readings are pseudo-random.
    week: Option<Week>,
}

impl Population {
    /// Meters without rules: all of them under the root.
    pub(super) fn flat(meters: usize) -> Self {
        Self {
            meters: (0..meters).map(|meter| format!("meter-{meter:07}")).collect(),
            grid: false,
            contracts: 0,
            week: None,
        }
    }

    /// A hierarchy with 100 meters per street and 100 streets per town, in which every second meter is a
    /// plant. Each of the first `contracts` meters has a contract with its neighbour: plants sell, and
    /// consumers buy.
    pub(super) fn grid(meters: usize, contracts: usize) -> Self {
        Self {
            grid: true,
            contracts: contracts.min(meters),
            ..Self::flat(meters)
        }
    }

    /// Like [`Population::grid`], with scaled copies of the demonstration's readings. Only plants have
    /// contracts.
    pub(super) fn year(meters: usize) -> Self {
        Self {
            week: Some(Week::shipped()),
            ..Self::grid(meters, meters)
        }
    }

    /// How many meters.
    pub(super) fn len(&self) -> usize {
        self.meters.len()
    }

    /// A meter's id.
    pub(super) fn meter(&self, meter: usize) -> &str {
        &self.meters[meter]
    }

    /// The number of the meter with that id.
    pub(super) fn number(&self, id: &str) -> Option<usize> {
        let number = id.strip_prefix("meter-")?.parse().ok()?;
        (number < self.meters.len()).then_some(number)
    }

    /// What a meter reads in an epoch.
    pub(super) fn reading(&self, epoch: u64, meter: usize) -> Reading {
        let wh = match &self.week {
            Some(week) => {
                let rows = week.epochs.len().max(1) as u64;
                #[expect(clippy::cast_possible_truncation, reason = "below the number of rows")]
                let row = &week.epochs[(epoch % rows) as usize].1;
                let column = meter % row.len();
                // Each copy of a meter is scaled to between 80 and 120 %.
                let scale = i64::try_from(80 + meter / row.len() * 7 % 41).unwrap_or(100);
                row[column] * scale / 100
            }
            None => {
                let drawn = mixed(epoch.wrapping_mul(1 << 24) ^ meter as u64) % 5_000;
                i64::try_from(drawn).unwrap_or(0)
            }
        };
        // A balancing rule sets the direction of positive values. Without a rule, production must be
        // negative.
        let wh = if !self.grid && self.delivers(meter) {
            -wh
        } else {
            wh
        };
        Reading {
            wh,
            grams: wh * 38 / 100,
        }
    }

    /// Whether a meter measures production.
    pub(super) fn delivers(&self, meter: usize) -> bool {
        match &self.week {
            Some(week) => week.produces(meter % week.meters.len()),
            None if self.grid => meter.is_multiple_of(2),
            None => meter.is_multiple_of(8),
        }
    }

    /// The assets whose journals together contain each meter's statements exactly once.
    pub(super) fn sides(&self) -> Vec<Side> {
        let side = |(street, meters): (usize, Range<usize>)| Side {
            asset: street_id(street),
            meters,
        };
        match (self.grid, self.len()) {
            (true, _) => self.streets().map(side).collect(),
            (false, len) if len <= READABLE => vec![Side {
                asset: ROOT.to_string(),
                meters: 0..len,
            }],
            (false, len) => (0..len)
                .map(|meter| Side {
                    asset: self.meters[meter].clone(),
                    meters: meter..meter + 1,
                })
                .collect(),
        }
    }

    /// The ids of the topmost assets of a grid.
    pub(super) fn towns(&self) -> impl Iterator<Item = String> {
        (0..self.len().div_ceil(STREET * TOWN)).map(town_id)
    }

    fn streets(&self) -> impl Iterator<Item = (usize, Range<usize>)> + '_ {
        let len = self.len();
        (0..len.div_ceil(STREET)).map(move |street| (street, street * STREET..len.min((street + 1) * STREET)))
    }

    /// The parameters of the assets with their rules, and those of the contracts.
    pub(super) fn prepare(&self) -> (Vec<Upsert>, Vec<contract::Add>) {
        if !self.grid {
            return (Vec::new(), Vec::new());
        }
        let mut rules = Vec::new();
        for (street, meters) in self.streets() {
            let id = street_id(street);
            let town = town_id(street / TOWN);
            rules.push(Upsert::new(&id).balancerule(Rule::both(&town)));
            rules.extend(meters.map(|meter| {
                let rule = if self.delivers(meter) {
                    Rule::delivers_to(&id)
                } else {
                    Rule::draws_from(&id)
                };
                Upsert::new(self.meter(meter)).balancerule(rule)
            }));
        }
        let contracts = (0..self.contracts)
            .filter_map(|meter| self.contract(meter))
            .collect();
        (rules, contracts)
    }

    /// The contract of a meter with its neighbour of the same street. In the year only plants have one.
    fn contract(&self, meter: usize) -> Option<contract::Add> {
        let street = meter / STREET * STREET;
        let many = STREET.min(self.len() - street);
        let partner = street + (meter - street + 1) % many;
        let direction = match (self.delivers(meter), &self.week) {
            (true, _) => "to",
            (false, None) => "from",
            (false, Some(_)) => return None,
        };
        (partner != meter).then(|| {
            let id = format!("contract-{meter:07}");
            contract::Add::new(self.meter(meter), self.meter(partner), direction, 1_000)
                .contract_id(id)
                .price(95_000)
        })
    }
}

fn town_id(town: usize) -> String {
    format!("town-{town}")
}

fn street_id(street: usize) -> String {
    format!("street-{street:05}")
}

/// Hashes `seed`, so that consecutive seeds give unrelated numbers.
pub(super) fn mixed(seed: u64) -> u64 {
    SplitMix64::seed_from_u64(seed).next_u64()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checked_journals_cover_each_meter_once() {
        for population in [
            Population::flat(10),
            Population::flat(READABLE + 1),
            Population::grid(250, 250),
            Population::year(171),
        ] {
            let mut meters: Vec<usize> = population
                .sides()
                .into_iter()
                .flat_map(|side| side.meters)
                .collect();
            meters.sort_unstable();
            assert!(
                meters.into_iter().eq(0..population.len()),
                "{} meters",
                population.len()
            );
        }
    }

    #[test]
    fn readings_are_deterministic_and_meter_ids_round_trip() {
        let population = Population::flat(20);
        assert_eq!(population.reading(5, 3), population.reading(5, 3));
        assert_ne!(population.reading(5, 3), population.reading(6, 3));
        assert!(population.reading(5, 8).wh <= 0);
        assert_eq!(population.number(population.meter(17)), Some(17));
        assert_eq!(population.number("meter-0000020"), None);
        assert_eq!(population.number("street-00001"), None);
    }

    #[test]
    fn the_year_scales_the_readings_of_the_shipped_week() {
        let population = Population::year(340);
        let week = Week::shipped();
        let (epoch, readings) = &week.epochs[48];
        // The week's first epoch is no multiple of its length; the row is found by the remainder.
        let same = epoch - epoch % 672 + 48;
        for (meter, read) in readings.iter().enumerate() {
            assert_eq!(population.reading(same, meter).wh, read * 80 / 100);
            assert_eq!(population.delivers(meter), week.produces(meter));
        }
    }

    #[test]
    fn contracts_need_a_neighbour_and_in_the_year_a_plant() {
        let (rules, contracts) = Population::grid(201, 201).prepare();
        assert_eq!(rules.len(), 201 + 3);
        // The last street has a single meter, which has no neighbour.
        assert_eq!(contracts.len(), 200);
        let (_, sellers) = Population::year(170).prepare();
        assert_eq!(sellers.len(), 25);
    }
}
