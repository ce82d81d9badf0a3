//! Random communities: a few levels of houses, groups and suppliers, and contracts of every kind between any two.

use gridseal_deal::{Contract, Delivery, Direction, Flow, ROOT, Terms, Values};

/// Numbers from a seed.
pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        ((u128::from(self.0 ^ (self.0 >> 29)) * u128::from(end)) >> 64) as u64
    }

    pub(crate) fn figure(&mut self, end: u64) -> i64 {
        i64::try_from(self.below(end)).expect("small")
    }

    pub(crate) fn one_in(&mut self, chances: u64) -> bool {
        self.below(chances) == 0
    }

    pub(crate) fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len() as u64) as usize]
    }
}

/// The same community with its assets in another order.
pub(crate) fn renamed(seed: u64, terms: &Terms, values: &Values) -> (Terms, Values) {
    let mut dice = Dice(seed);
    let count = terms.upstream_to.len();
    let mut old: Vec<usize> = (0..count).collect();
    for place in 1..count {
        old.swap(place, dice.below(place as u64 + 1) as usize);
    }
    let new = |asset: u32| match asset {
        ROOT => ROOT,
        _ => old
            .iter()
            .position(|old| *old == asset as usize)
            .expect("an asset") as u32,
    };
    let (mut terms, mut values) = (terms.clone(), values.clone());
    for column in [&mut terms.upstream_from, &mut terms.upstream_to] {
        *column = old.iter().map(|asset| new(column[*asset])).collect();
    }
    for column in [&mut values.made, &mut values.used] {
        *column = old.iter().map(|asset| column[*asset]).collect();
    }
    for contract in &mut terms.contracts {
        (contract.owner, contract.partner) = (new(contract.owner), new(contract.partner));
    }
    (terms, values)
}

/// A community with up to so many assets and contracts.
pub(crate) fn community(seed: u64, assets: u64, contracts: u64) -> (Terms, Values) {
    let mut dice = Dice(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15));
    let (assets, contracts) = (2 + dice.below(assets - 1), dice.below(contracts + 1));
    let (mut terms, mut values) = (
        Terms::default(),
        Values {
            epoch: dice.below(1 << 40),
            ..Values::default()
        },
    );
    let big = dice.one_in(4);
    let (prices, kinds) = (1 + dice.below(3), 1 + dice.below(4));
    // Those with higher numbers stand above.
    let few_above = dice.one_in(2);
    for asset in 0..assets {
        let up = |dice: &mut Dice| {
            let above = assets - asset - 1;
            if above == 0 || dice.one_in(6) {
                return ROOT;
            }
            let reach = if few_above { above.min(3) } else { above };
            u32::try_from(assets - 1 - dice.below(reach)).expect("few")
        };
        let (from, to) = (up(&mut dice), up(&mut dice));
        let (from, to) = if dice.one_in(3) { (from, to) } else { (to, to) };
        terms.upstream_from.push(from);
        terms.upstream_to.push(to);
        let flow = |dice: &mut Dice| {
            if dice.one_in(3) {
                return Flow {
                    energy: 0,
                    co2: dice.pick(&[0, 0, 0, 7, -5]),
                };
            }
            let energy = dice.figure(if big { 1 << 40 } else { 60 });
            let co2 = dice.figure(if big { 1 << 40 } else { 90 });
            Flow {
                energy,
                co2: co2 - dice.pick(&[0, 0, 40]),
            }
        };
        let (made, used) = (flow(&mut dice), flow(&mut dice));
        values
            .made
            .push(if dice.one_in(2) { made } else { Flow::default() });
        values
            .used
            .push(if dice.one_in(2) { used } else { Flow::default() });
    }
    // In some communities nearly everybody trades with one of them.
    let hub = if dice.one_in(3) {
        Some(dice.below(assets))
    } else {
        None
    };
    let mut age = 0;
    for _ in 0..contracts {
        age += 1 + dice.below(3);
        let owner = hub.filter(|_| dice.one_in(2)).unwrap_or(dice.below(assets)) as u32;
        let partner = match hub {
            Some(hub) if hub as u32 != owner && !dice.one_in(8) => hub as u32,
            _ => (owner + 1 + dice.below(assets - 1) as u32) % assets as u32,
        };
        let share = dice.pick(&[333_333, 500_000, 250_000, 1, 0, 1_000_000]);
        let deliveries = [
            Delivery::Matched,
            Delivery::AsAvailable,
            Delivery::SharedByNeed,
            Delivery::SharedByKey(share),
            Delivery::Firm,
        ];
        terms.contracts.push(Contract {
            owner,
            partner,
            direction: dice.pick(&[Direction::From, Direction::To]),
            delivery: deliveries[(dice.below(kinds + 1) + dice.below(2) * 2) as usize % deliveries.len()],
            priority: dice.figure(3),
            age,
            load_min: if dice.one_in(4) { dice.figure(30) } else { 0 },
            price: dice.figure(prices) * 1000,
        });
        values.caps.push(match dice.below(6) {
            0 => 0,
            1 | 2 => dice.figure(50),
            3 => dice.figure(1 << 40),
            _ => 1_000_000,
        });
    }
    (terms, values)
}
