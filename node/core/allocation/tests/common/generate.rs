//! Random communities: a few levels of houses, groups and suppliers, and contracts of every kind between any
//! two.

use allocation::{Contract, Delivery, Direction, Flow, ROOT, Terms, Values};

/// A seeded pseudo-random generator.
pub(crate) struct Rng(pub(crate) u64);

impl Rng {
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        ((u128::from(self.0 ^ (self.0 >> 29)) * u128::from(end)) >> 64) as u64
    }

    pub(crate) fn amount(&mut self, end: u64) -> i64 {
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
pub(crate) fn shuffled(seed: u64, terms: &Terms, values: &Values) -> (Terms, Values) {
    let mut rng = Rng(seed);
    let count = terms.upstream_to.len();
    let mut old: Vec<usize> = (0..count).collect();
    for place in 1..count {
        old.swap(place, rng.below(place as u64 + 1) as usize);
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
    let mut rng = Rng(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15));
    let (assets, contracts) = (2 + rng.below(assets - 1), rng.below(contracts + 1));
    let (mut terms, mut values) = (
        Terms::default(),
        Values {
            epoch: rng.below(1 << 40),
            ..Values::default()
        },
    );
    let big = rng.one_in(4);
    let (prices, kinds) = (1 + rng.below(3), 1 + rng.below(4));
    // Those with higher numbers stand above.
    let few_above = rng.one_in(2);
    for asset in 0..assets {
        let up = |rng: &mut Rng| {
            let above = assets - asset - 1;
            if above == 0 || rng.one_in(6) {
                return ROOT;
            }
            let reach = if few_above { above.min(3) } else { above };
            u32::try_from(assets - 1 - rng.below(reach)).expect("few")
        };
        let (from, to) = (up(&mut rng), up(&mut rng));
        let (from, to) = if rng.one_in(3) { (from, to) } else { (to, to) };
        terms.upstream_from.push(from);
        terms.upstream_to.push(to);
        let flow = |rng: &mut Rng| {
            if rng.one_in(3) {
                return Flow {
                    energy: 0,
                    co2: rng.pick(&[0, 0, 0, 7, -5]),
                };
            }
            let energy = rng.amount(if big { 1 << 40 } else { 60 });
            let co2 = rng.amount(if big { 1 << 40 } else { 90 });
            Flow {
                energy,
                co2: co2 - rng.pick(&[0, 0, 40]),
            }
        };
        let (made, used) = (flow(&mut rng), flow(&mut rng));
        values
            .made
            .push(if rng.one_in(2) { made } else { Flow::default() });
        values
            .used
            .push(if rng.one_in(2) { used } else { Flow::default() });
    }
    // In some communities nearly everybody trades with one of them.
    let hub = if rng.one_in(3) {
        Some(rng.below(assets))
    } else {
        None
    };
    let mut age = 0;
    for _ in 0..contracts {
        age += 1 + rng.below(3);
        let owner = hub.filter(|_| rng.one_in(2)).unwrap_or(rng.below(assets)) as u32;
        let partner = match hub {
            Some(hub) if hub as u32 != owner && !rng.one_in(8) => hub as u32,
            _ => (owner + 1 + rng.below(assets - 1) as u32) % assets as u32,
        };
        let share = rng.pick(&[333_333, 500_000, 250_000, 1, 0, 1_000_000]);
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
            direction: rng.pick(&[Direction::From, Direction::To]),
            delivery: deliveries[(rng.below(kinds + 1) + rng.below(2) * 2) as usize % deliveries.len()],
            priority: rng.amount(3),
            age,
            load_min: if rng.one_in(4) { rng.amount(30) } else { 0 },
            price: rng.amount(prices) * 1000,
        });
        values.caps.push(match rng.below(6) {
            0 => 0,
            1 | 2 => rng.amount(50),
            3 => rng.amount(1 << 40),
            _ => 1_000_000,
        });
    }
    (terms, values)
}

/// Three to nine parties, none below another, that trade densely. Some have their meter below them, and up to
/// two are traders.
pub(crate) fn market(seed: u64) -> (Terms, Values) {
    let mut rng = Rng(allocation::splitmix64(seed));
    let (parties, traders) = (3 + rng.below(7), rng.below(3));
    let (mut terms, mut values) = (
        Terms::default(),
        Values {
            epoch: rng.below(1 << 40),
            ..Values::default()
        },
    );
    let scale = rng.pick(&[12, 1000, 1000]);
    terms.upstream_to = vec![ROOT; parties as usize];
    terms
        .upstream_to
        .extend((0..rng.below(3)).map(|_| rng.below(parties) as u32));
    terms.upstream_from = terms.upstream_to.clone();
    for asset in 0..terms.upstream_to.len() as u64 {
        let energy = if asset < traders && !rng.one_in(4) {
            0
        } else {
            rng.amount(scale)
        };
        let mut flows = [
            Flow {
                energy,
                co2: rng.amount(scale),
            },
            Flow::default(),
        ];
        flows.rotate_left(rng.below(2) as usize);
        values.made.push(flows[0]);
        values.used.push(flows[1]);
    }
    let (priorities, prices, has_minimums) = (1 + rng.below(3), 1 + rng.below(3), rng.one_in(3));
    // A few kinds per market, so that pools have several contracts.
    let kinds: Vec<u64> = (0..=rng.below(5)).map(|_| rng.below(5)).collect();
    for age in 0..=rng.below(3 * parties) {
        let among = if traders > 0 && !rng.one_in(5) {
            traders
        } else {
            parties
        };
        let one = rng.below(among);
        let other = (one + 1 + rng.below(parties - 1)) % parties;
        let (owner, partner) = if rng.one_in(4) { (other, one) } else { (one, other) };
        let delivery = match rng.pick(&kinds) {
            0 => Delivery::AsAvailable,
            1 => Delivery::SharedByNeed,
            2 => Delivery::SharedByKey(rng.pick(&[100_000, 333_333, 500_000, 1_000_000])),
            3 if rng.one_in(3) => Delivery::Firm,
            _ => Delivery::Matched,
        };
        terms.contracts.push(Contract {
            owner: owner as u32,
            partner: partner as u32,
            direction: rng.pick(&[Direction::From, Direction::To]),
            delivery,
            priority: 1 + rng.amount(priorities),
            age,
            load_min: if has_minimums && rng.one_in(2) {
                rng.amount(scale / 2)
            } else {
                0
            },
            price: rng.amount(prices) - 1,
        });
        let is_capped = delivery == Delivery::Firm || rng.one_in(4);
        values.caps.push(if is_capped {
            rng.amount(scale / 2)
        } else {
            1_000_000
        });
    }
    (terms, values)
}

/// A [`market`] in which some parties are below others.
pub(crate) fn nested_market(seed: u64) -> (Terms, Values) {
    let ((mut terms, values), mut rng) = (market(seed), Rng(allocation::splitmix64(!seed)));
    for asset in 1..terms.upstream_to.len() {
        if rng.one_in(3) {
            let upstream = rng.below(asset as u64) as u32;
            terms.upstream_from[asset] = rng.pick(&[upstream, upstream, upstream, 0, ROOT]);
            terms.upstream_to[asset] = rng.pick(&[upstream, upstream, upstream, 0, ROOT]);
        }
    }
    (terms, values)
}
