//! Benchmarks the allocation for a group that trades with every member, and for a trader between sellers and
//! buyers. Time should grow linearly with the number of assets, and rules 3 should take at most 1.5 times as
//! long as rules 2.

extern crate gridseal_allocation as allocation;

use allocation::{
    Contract, Delivery, Direction, Flow, Network, ROOT, Rules, Terms, Values, allocate, splitmix64,
};
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};

struct Community {
    terms: Terms,
    values: Values,
}

impl Community {
    fn new() -> Community {
        Community {
            terms: Terms::default(),
            values: Values {
                epoch: 1337,
                ..Values::default()
            },
        }
    }

    fn asset(&mut self, upstream: u32, made: i64, used: i64) -> u32 {
        let flow = |energy: i64| Flow {
            energy,
            co2: energy / 3,
        };
        self.terms.upstream_from.push(upstream);
        self.terms.upstream_to.push(upstream);
        self.values.made.push(flow(made));
        self.values.used.push(flow(used));
        u32::try_from(self.values.made.len() - 1).expect("few")
    }

    fn contract(&mut self, owner: u32, partner: u32, direction: Direction, delivery: Delivery, price: i64) {
        self.terms.contracts.push(Contract {
            owner,
            partner,
            direction,
            delivery,
            priority: 1,
            age: self.terms.contracts.len() as u64,
            load_min: 0,
            price,
        });
        self.values.caps.push(1_000_000);
    }
}

/// Members with loads and roofs in turns, below a group that sells to all of them, or from which each buys.
fn group(members: i64, delivery: Delivery, group_owns: bool) -> Community {
    let mut community = Community::new();
    let group = community.asset(ROOT, members * 100, 0);
    for number in 0..members {
        let member = community.asset(group, if number % 3 == 0 { 300 } else { 0 }, 200 + number % 7);
        match group_owns {
            true => community.contract(group, member, Direction::To, delivery, 0),
            false => community.contract(member, group, Direction::From, delivery, 0),
        }
    }
    community
}

/// A trader who buys from as many as he sells to, at many prices; who owns the contracts changes from one to
/// the next.
fn trader(sides: i64) -> Community {
    let mut community = Community::new();
    let grid = community.asset(ROOT, 0, 0);
    let trader = community.asset(grid, 0, 0);
    for number in 0..sides {
        let seller = community.asset(grid, 150 + number % 11, 0);
        let buyer = community.asset(grid, 0, 150 + number % 13);
        let price = 100_000 + number % 1000;
        match number % 2 {
            0 => {
                community.contract(trader, seller, Direction::From, Delivery::Matched, price);
                community.contract(trader, buyer, Direction::To, Delivery::Matched, price + 500);
            }
            _ => {
                community.contract(seller, trader, Direction::To, Delivery::Matched, price);
                community.contract(buyer, trader, Direction::From, Delivery::Matched, price + 500);
            }
        }
    }
    community
}

/// A pool that buys from every third member and sells to the others.
fn pool(members: i64, sales: Delivery) -> Community {
    let mut community = Community::new();
    let pool = community.asset(ROOT, 0, 0);
    for number in 0..members {
        let (made, direction, delivery) = match number % 3 {
            0 => (500, Direction::From, Delivery::SharedByNeed),
            _ => (0, Direction::To, sales),
        };
        let member = community.asset(ROOT, made, 200 + number % 7);
        community.contract(pool, member, direction, delivery, 0);
    }
    community
}

fn allocations(criterion: &mut Criterion) {
    let mut run = |name: &str, make: &dyn Fn(i64) -> Community| {
        let mut group = criterion.benchmark_group(name);
        group.sample_size(10);
        for (size, priorities) in [(10_000, 1), (100_000, 1), (10_000, 1000), (100_000, 1000)] {
            let mut community = make(size);
            for contract in &mut community.terms.contracts {
                contract.priority = (splitmix64(contract.age) % priorities).cast_signed();
            }
            group.throughput(Throughput::Elements(size.unsigned_abs()));
            for (number, rules) in [(2, Rules::Two), (3, Rules::Three)] {
                let id = BenchmarkId::new(format!("rules {number}, {priorities} priorities"), size);
                group.bench_with_input(id, &community, |bench, community| {
                    bench.iter(|| {
                        let network = Network::new(&community.terms).expect("terms");
                        allocate(rules, &network, &community.values).expect("values")
                    });
                });
            }
        }
    };
    run("a group sells to its members", &|size| {
        group(size, Delivery::Matched, true)
    });
    run("members buy from their group", &|size| {
        group(size, Delivery::Matched, false)
    });
    run("a group shares by need", &|size| {
        group(size, Delivery::SharedByNeed, true)
    });
    run("a trader between sellers and buyers", &|size| trader(size / 2));
    run("a pool buys and shares", &|size| {
        pool(size, Delivery::SharedByNeed)
    });
    run("a pool buys and sells one by one", &|size| {
        pool(size, Delivery::Matched)
    });
}

criterion_group!(benches, allocations);
criterion_main!(benches);
