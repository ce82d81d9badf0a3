//! Benchmarks of the functions that limit a cluster's throughput: `cargo bench -p gridseal-ledger`.

use std::cell::LazyCell;
use std::hint::black_box;
use std::time::Duration;

use criterion::measurement::{Measurement as _, WallTime};
use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::model::roster::{Row, roster_id};
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, AssetId, Body, ContractId, Entry, Epoch, GramsCo2, Label, Ledger, MicroCurrency, RosterBatch,
    Settlement, Timestamp, Wh,
};
use loggen::cluster::{GATEWAY, genesis, key, sign};

/// The time of every entry.
const NOW: u64 = 1_000;
/// The epoch that is settled and sealed.
const EPOCH: u64 = 1_900_000;

fn time(ms: u64) -> Timestamp {
    Timestamp::new(ms).expect("in range")
}

fn asset(name: impl std::fmt::Display) -> AssetId {
    name.to_string().parse().expect("an id")
}

fn epoch() -> Epoch {
    Epoch::new(EPOCH).expect("in range")
}

/// Rules 1 seal with code of their own, which the replay of an old log still runs.
const SEALING_RULES: [u32; 2] = [NEWEST, 1];

/// A ledger and its log index.
struct Cluster {
    ledger: Ledger,
    index: u64,
}

impl Cluster {
    fn new() -> Self {
        Self::with_rules(NEWEST)
    }

    fn with_rules(rules: u32) -> Self {
        let mut cluster = Self {
            ledger: Ledger::new(),
            index: 0,
        };
        let entry = Entry {
            at: time(NOW),
            body: Body::founding(genesis(1).with_rules(rules)),
        };
        cluster.index += 1;
        cluster.ledger.apply(cluster.index, &entry);
        cluster
    }

    /// An entry with one envelope of the gateway; the nonce is the index that it will have.
    fn entry(&self, action: Action) -> Entry {
        let mut nonce = [0; 16];
        nonce[8..].copy_from_slice(&self.index.to_be_bytes());
        let envelope = sign(&self.ledger, &key(GATEWAY), nonce, NOW + 60_000, action);
        Entry {
            at: time(NOW),
            body: Body::Envelopes {
                envelopes: vec![envelope],
            },
        }
    }

    fn act(&mut self, action: Action) {
        let entry = self.entry(action);
        self.take(&entry);
    }

    fn take(&mut self, entry: &Entry) {
        self.index += 1;
        let applied = self.ledger.apply(self.index, entry);
        let refusal = applied.answers.iter().find_map(|answer| answer.outcome.refusal());
        assert!(refusal.is_none(), "{refusal:?}");
    }

    /// Creates `meters` meters in streets of a hundred. Every other meter is a plant.
    fn street(meters: usize, rules: u32) -> Self {
        let mut cluster = Self::with_rules(rules);
        let assets = meters;
        for meter in 0..assets {
            let street = Some(asset(format_args!("street-{}", meter / 100)));
            let rule = match meter % 2 {
                0 => Rule {
                    from: None,
                    to: street,
                },
                _ => Rule {
                    from: street,
                    to: None,
                },
            };
            cluster.act(Action::UpsertAsset {
                asset: asset(format_args!("meter-{meter}")),
                kind: None,
                rule: Some(rule),
                metadata: std::collections::BTreeMap::new(),
            });
        }
        cluster
    }

    /// Creates meters that each have a settlement in [`EPOCH`]; every other one is a plant that sells to its
    /// neighbour. Both rules versions then book the same, whereas rules 1 would omit a purchase under the
    /// neighbour's own contract.
    fn settled(assets: usize, rules: u32) -> Self {
        let mut cluster = Self::street(assets, rules);
        for plant in (0..assets).step_by(2) {
            cluster.act(Action::AddContract {
                terms: Terms {
                    id: ContractId::try_from(format!("contract-{plant}")).expect("an id"),
                    asset: asset(format_args!("meter-{plant}")),
                    partner: asset(format_args!("meter-{}", plant + 1)),
                    direction: Direction::To,
                    delivery: Delivery::AsAvailable,
                    energy: Wh::new(500).expect("in range"),
                    load_min: Wh::ZERO,
                    load_max: None,
                    energy_total: None,
                    valid_from: None,
                    valid_until: None,
                    price: MicroCurrency::new(95_000).expect("in range"),
                },
                status: Status::Active,
                priority: 1,
            });
        }
        for settlements in settlements(assets).chunks(8_000) {
            cluster.act(Action::Settle {
                settlements: settlements.to_vec(),
            });
        }
        cluster
    }
}

/// A roster of `meters` meters, and a batch in which each reports once.
fn roster(meters: usize) -> (Action, Action) {
    let ids: Vec<AssetId> = (0..meters)
        .map(|meter| asset(format_args!("meter-{meter}")))
        .collect();
    let batch = RosterBatch {
        roster: roster_id(&ids),
        epoch: epoch(),
        label: Label::try_from("virtual_1").expect("a label"),
        rows: (0..u32::try_from(meters).expect("few"))
            .map(|place| Row {
                place,
                consumption: 100 + i64::from(place % 900),
                co2eq: 40,
            })
            .collect(),
    };
    (
        Action::AddRoster { meters: ids.into() },
        Action::SettleRoster { batch },
    )
}

/// One settlement per meter.
fn settlements(count: usize) -> Vec<Settlement> {
    (0..count)
        .map(|meter| Settlement {
            meter: asset(format_args!("meter-{meter}")),
            epoch: epoch(),
            consumption: Wh::new(100 + i128::try_from(meter % 900).expect("small")).expect("in range"),
            label: Label::try_from("virtual_1").expect("a label"),
            co2eq: GramsCo2::new(40).expect("in range"),
            autoseal: None,
        })
        .collect()
}

/// Measures applying an entry with one signed batch: verification, booking, digests.
fn apply(c: &mut Criterion) {
    let mut group = c.benchmark_group("apply a batch");
    for size in [1, 64, 1_000, 8_000] {
        group.throughput(Throughput::Elements(size as u64));
        group.bench_with_input(BenchmarkId::from_parameter(size), &size, |bench, &size| {
            bench.iter_batched(
                || {
                    let mut cluster = Cluster::new();
                    // Create the meters first, because in practice nearly all values are for existing meters.
                    cluster.act(Action::Settle {
                        settlements: settlements(size),
                    });
                    let entry = cluster.entry(Action::Settle {
                        settlements: settlements(size),
                    });
                    (cluster, entry)
                },
                |(mut cluster, entry)| {
                    let applied = cluster.ledger.apply(cluster.index + 1, &entry);
                    (cluster, applied)
                },
                BatchSize::LargeInput,
            );
        });
    }
    group.finish();
}

/// Measures sealing one balancing point and whole epochs. The time should be linear in the number of
/// statements.
fn seal(c: &mut Criterion) {
    c.bench_function("seal a point", |bench| {
        bench.iter_batched(
            || {
                let cluster = Cluster::settled(2, 1);
                let entry = cluster.entry(Action::Seal {
                    asset: asset("meter-0"),
                    epoch: epoch(),
                });
                (cluster, entry)
            },
            |(mut cluster, entry)| {
                let applied = cluster.ledger.apply(cluster.index + 1, &entry);
                (cluster, applied)
            },
            BatchSize::SmallInput,
        );
    });
    let mut group = c.benchmark_group("seal an epoch of assets");
    group.sample_size(10).measurement_time(Duration::from_secs(3));
    for (assets, rules) in [1_000, 10_000, 100_000]
        .into_iter()
        .flat_map(|assets| SEALING_RULES.map(|rules| (assets, rules)))
    {
        group.throughput(Throughput::Elements(assets as u64));
        // The set-up is slow, so it runs lazily and once for each size. Every iteration seals a copy.
        let settled = LazyCell::new(|| {
            let settled = Cluster::settled(assets, rules);
            let entry = settled.entry(Action::SealEpoch {
                epoch: epoch(),
                under: None,
            });
            (settled.ledger.snapshot(), settled.index + 1, entry)
        });
        let name = BenchmarkId::new(format!("rules {rules}"), assets);
        group.bench_with_input(name, &assets, |bench, _| {
            let (snapshot, index, entry) = &*settled;
            bench.iter_batched(
                || Ledger::restore(snapshot).expect("its own snapshot"),
                |mut ledger| {
                    let applied = ledger.apply(*index, entry);
                    assert!(applied.block.is_some(), "it makes seals");
                    (ledger, applied)
                },
                BatchSize::PerIteration,
            );
        });
    }
    group.finish();
}

/// Measures resealing an epoch after one late value. The cost depends only on what the value affects.
fn correct(c: &mut Criterion) {
    let mut group = c.benchmark_group("correct a value among assets");
    group.sample_size(10).measurement_time(Duration::from_secs(3));
    for (assets, rules) in [1_000, 10_000]
        .into_iter()
        .flat_map(|assets| SEALING_RULES.map(|rules| (assets, rules)))
    {
        let seal = || Action::SealEpoch {
            epoch: epoch(),
            under: None,
        };
        let mut sealed = None;
        let name = BenchmarkId::new(format!("rules {rules}"), assets);
        group.bench_function(name, |bench| {
            let cluster = sealed.get_or_insert_with(|| {
                let mut cluster = Cluster::settled(assets, rules);
                cluster.act(seal());
                cluster
            });
            bench.iter_custom(|times| {
                let mut taken = Duration::ZERO;
                for _ in 0..times {
                    cluster.act(Action::Settle {
                        settlements: settlements(1),
                    });
                    let entry = cluster.entry(seal());
                    let begun = WallTime.start();
                    cluster.take(&entry);
                    taken += WallTime.end(begun);
                }
                taken
            });
        });
    }
    group.finish();
}

/// Measures sealing an epoch with many values per meter, whose statements were already hashed on arrival.
fn seal_long(c: &mut Criterion) {
    let mut group = c.benchmark_group("seal 1000 meters' epoch");
    group.sample_size(10).measurement_time(Duration::from_secs(3));
    let (add, settle) = roster(1_000);
    let mut ready = Cluster::street(1_000, 1);
    ready.act(add);
    let snapshot = ready.ledger.snapshot();
    for reports in [1, 10, 100] {
        group.throughput(Throughput::Elements(reports * 1_000));
        group.bench_with_input(BenchmarkId::new("reports each", reports), &reports, |bench, _| {
            bench.iter_batched(
                || {
                    let mut cluster = Cluster {
                        ledger: Ledger::restore(&snapshot).expect("its own snapshot"),
                        index: ready.index,
                    };
                    (0..reports).for_each(|_| cluster.act(settle.clone()));
                    let entry = cluster.entry(Action::SealEpoch {
                        epoch: epoch(),
                        under: None,
                    });
                    (cluster, entry)
                },
                |(mut cluster, entry)| {
                    let applied = cluster.ledger.apply(cluster.index + 1, &entry);
                    assert!(applied.block.is_some(), "it makes seals");
                    (cluster, applied)
                },
                BatchSize::PerIteration,
            );
        });
    }
    group.finish();
}

/// Measures encoding and decoding an entry, and its envelope's signature.
fn entries(c: &mut Criterion) {
    let cluster = Cluster::new();
    let mut group = c.benchmark_group("entry");
    for size in [1, 1_000, 8_000] {
        let entry = cluster.entry(Action::Settle {
            settlements: settlements(size),
        });
        let bytes = entry.encode();
        group.throughput(Throughput::Elements(size as u64));
        group.bench_with_input(BenchmarkId::new("encode", size), &entry, |bench, entry| {
            bench.iter(|| black_box(entry).encode());
        });
        group.bench_with_input(BenchmarkId::new("decode", size), &bytes, |bench, bytes| {
            bench.iter(|| Entry::decode(black_box(bytes)));
        });
        let Body::Envelopes { envelopes } = &entry.body else {
            continue;
        };
        group.bench_with_input(
            BenchmarkId::new("verify", size),
            &envelopes[0],
            |bench, envelope| {
                bench.iter(|| assert!(black_box(envelope).verify(cluster.ledger.cluster())));
            },
        );
    }
    group.finish();
}

criterion_group!(hot, apply, seal, correct, seal_long, entries);
criterion_main!(hot);
