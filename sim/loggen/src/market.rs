//! Market logs, which exercise the arithmetic of rules 2: a small community with pools, resellers, equal
//! prices and priorities, and meter readings. General logs rarely have enough contracts and values in one
//! epoch for that.

use ledger::base::units::{MAX_SETTLEMENT, MicroCurrency, Timestamp, Wh};
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::{Action, Genesis};

use crate::actions::ActionGenerator;
use crate::log::{Log, genesis_of, later_rules};
use crate::rng::Rng;

const HOUR_MS: u64 = 3_600_000;

fn wh(energy: i64) -> Wh {
    Wh::new(energy).expect("in range")
}

impl Log {
    /// Generates a market log: the community's rules and contracts, and `entries` more entries.
    pub fn market(seed: u64, entries: usize) -> Log {
        let mut rng = Rng(seed);
        // Epochs 7 to 9 are in use. With the longer lengths the tariff changes between two of them, or within
        // one.
        let epoch_ms = rng.pick(&[HOUR_MS / 4, 3 * HOUR_MS / 4, 3 * HOUR_MS, 24 * HOUR_MS]);
        let assets = 5 + rng.below(4);
        let genesis = Genesis {
            epoch_ms,
            ..genesis_of(seed)
        };
        let mut log = Log::new(genesis, rng, ActionGenerator::community(assets));
        // With 20,000, a reading at the ledger's time is too many epochs after a reading in the epochs in
        // use.
        log.cluster.now = epoch_ms * log.rng.pick(&[9, 9, 20_000]);
        if log.rng.chance(25) {
            // Under rules 1, this may seal an epoch, and the reading is refused.
            let actions = vec![log.values(), log.seal_epoch(), log.reading(epoch_ms)];
            log.submit(actions);
        }
        log.adopt();
        let mut terms: Vec<Action> = (0..assets).map(|_| log.rule_change()).collect();
        while terms.len() < 24 {
            terms.extend(log.contracts(terms.len()));
        }
        log.submit(terms);
        let rules_3_at = log.rng.pick(&[None, Some(0), Some(0), Some(entries / 8)]);
        for step in 0..entries {
            if rules_3_at == Some(step) {
                log.adopt_rules(later_rules(seed));
            }
            let actions = match log.rng.below(10) {
                0..4 => vec![log.values(), log.seal_epoch()],
                4..7 => {
                    let mut actions = Vec::from_iter(log.totals_near_readings(epoch_ms));
                    actions.extend([log.reading(epoch_ms), log.reading(epoch_ms)]);
                    actions
                }
                7 => {
                    log.resend();
                    continue;
                }
                _ => {
                    log.act();
                    continue;
                }
            };
            log.submit(actions);
        }
        // Before rules 3, one refused replacement is enough.
        for _ in 0..if log.generator.rules < 3 { 1 } else { entries / 5 } {
            let actions = [
                log.version_change(),
                log.version_change(),
                Some(log.values()),
                Some(log.seal_epoch()),
            ];
            log.submit(actions.into_iter().flatten().collect());
        }
        log.finish()
    }

    pub(crate) fn rule_change(&mut self) -> Action {
        let asset = self.generator.asset(&mut self.rng);
        Action::UpsertAsset {
            rule: Some(self.generator.rule(&mut self.rng, &asset)),
            asset,
            kind: None,
            metadata: Default::default(),
        }
    }

    /// One contract, or a pool of two or three. They are numbered from `first`.
    fn contracts(&mut self, first: usize) -> Vec<Action> {
        let rng = &mut self.rng;
        let asset = self.generator.asset(rng);
        let priority = rng.between(0, 1);
        let direction = rng.pick(&[Direction::To, Direction::To, Direction::From]);
        let pool = |shares: &[Option<u32>]| shares.iter().map(|&share| Delivery::Shared { share }).collect();
        let deliveries: Vec<Delivery> = match rng.below(12) {
            0 => pool(&[Some(333_333); 3]),
            1 => pool(&[Some(500_000), Some(rng.pick(&[125_000, 500_000, 700_000]))]),
            2 => pool(&[None; 3]),
            3 => vec![Delivery::Firm],
            4..7 => vec![Delivery::AsAvailable],
            _ => vec![Delivery::Matched],
        };
        let contract = |(number, delivery)| Action::AddContract {
            terms: Terms {
                id: format!("k{number}").as_str().try_into().expect("a name"),
                asset: asset.clone(),
                partner: self.generator.asset(rng),
                direction,
                delivery,
                energy: wh(rng.pick(&[50, 200, 600, 5_000])),
                load_min: wh(rng.pick(&[0, 0, 0, 50])),
                load_max: rng.maybe(15, |rng| wh(rng.between(1, 300))),
                energy_total: rng.maybe(15, |rng| wh(rng.between(1, 900))),
                valid_from: None,
                valid_until: None,
                price: MicroCurrency::new(rng.pick(&[80_000, 80_000, 123_450, -7_250])).expect("in range"),
            },
            status: Status::Active,
            priority,
        };
        (first..).zip(deliveries).map(contract).collect()
    }

    /// Settlements or totals for several meters; half of them feed in.
    pub(crate) fn values(&mut self) -> Action {
        let value = |_| {
            let mut settlement = self.generator.settlement(&mut self.rng);
            settlement.consumption = wh(self.rng.between(-600, 600));
            settlement
        };
        let settlements = (0..6).map(value).collect();
        if self.generator.rules > 1 && self.rng.chance(50) {
            Action::SetTotals { totals: settlements }
        } else {
            Action::Settle { settlements }
        }
    }

    pub(crate) fn seal_epoch(&mut self) -> Action {
        Action::SealEpoch {
            epoch: self.generator.epoch(&mut self.rng),
            under: None,
        }
    }

    /// Generates a reading that usually follows the meter's last one, often into a sealed epoch. Other
    /// readings are not newer than the last one, are lower, or are out of range.
    pub(crate) fn reading(&mut self, epoch_ms: u64) -> Action {
        let rng = &mut self.rng;
        let now = self.cluster.now;
        let meter = self.generator.asset(rng);
        let last = self.cluster.ledger.last_reading(&meter);
        let (time, value) = last.map_or((7 * epoch_ms, 1_000), |last| {
            (last.time.get(), last.reading.get())
        });
        let time = match rng.below(20) {
            0 => None,
            1 => Some(now + 24 * HOUR_MS + 1),
            2 | 3 => Some(time.saturating_sub(rng.below(2) * epoch_ms)),
            4..9 => Some((time / epoch_ms + 1) * epoch_ms),
            // This is the longest gap whose energy is no estimate, or just longer.
            9 if self.generator.rules >= 5 => Some(time + 4 * epoch_ms + rng.below(2)),
            _ => Some(time + rng.below(2 * epoch_ms)),
        };
        let value = match rng.below(20) {
            0 => -1,
            1 => value - 1,
            2 => value + MAX_SETTLEMENT + 1,
            3 | 4 => value + rng.between(0, 2),
            _ => value + rng.between(1, 900),
        };
        Action::UpdateReading {
            meter,
            time: time.map(|time| Timestamp::new(time).expect("in range")),
            reading: wh(value),
            stage: rng.chance(15),
        }
    }
}
