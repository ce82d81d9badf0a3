//! Archiving any epoch at any time changes no outcome, seal, digest, proof or restored snapshot.

use crate::common::{Cluster, attestation, node_key, script};
use crate::strategies::mostly_newest_rules;
use ledger::checkpoint::DigestCache;
use ledger::model::statement::Label;
use ledger::state::archive::{ArchiveFile, ArchivedEpoch, BlockLeaves, EvictionPolicy, Row};
use ledger::state::rules_version::NEWEST;
use ledger::{Body, Digest, Entry, Envelope, Epoch, Event, Ledger, ROOT, Refusal, Signature, Timestamp};
use loggen::Archiving;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A log with late values, corrections, contracts and certificates in a few epochs.
fn history(rules: u32, choices: &[(u8, u8, u8)]) -> Cluster {
    let mut cluster = Cluster::with_rules(rules);
    let mut sent: Vec<Envelope> = Vec::new();
    for (what, a, b) in choices {
        let (x, y, epoch) = (a % 6, b % 6, u64::from(b / 6 % 5));
        let line = match what % 16 {
            0..=3 => format!("settle a{x} {epoch} {a} co2={b}, a{y} {epoch} {b} auto={}", b % 4),
            4 => format!("rule a{} from=a{} to=a{}", x + 1, x / 2, x / 3),
            5 => format!("contract k{} a{x}->a{y} {a} price=7", b % 4),
            6 => format!("contract k{} a{x}<-a{y} {a} matched min={b} total=300", b % 4),
            7 => format!("seal a{x} {epoch}"),
            8..=10 => format!("epoch {epoch}"),
            11 => format!("correct a{x} {epoch}"),
            12 if !sent.is_empty() => {
                let again = sent[usize::from(*a) % sent.len()].clone();
                let mixed = vec![
                    again,
                    cluster.envelope(script::parse(&format!("epoch {epoch}")).expect("an action")),
                ];
                cluster.apply(Body::Envelopes { envelopes: mixed });
                continue;
            }
            _ => {
                cluster.now += u64::from(*a) * 9_000;
                let Some(header) = cluster.ledger.head().map(|block| block.header.clone()) else {
                    continue;
                };
                let attestations = (1..=3)
                    .map(|node| attestation(node, &node_key(node), &header))
                    .collect();
                cluster.apply(Body::Attestations { attestations });
                continue;
            }
        };
        let envelope = cluster.envelope(script::parse(&line).expect("an action"));
        sent.push(envelope.clone());
        // Now and then two actions make one entry, whose block then has seals of two epochs.
        if what % 3 == 0 {
            let second = cluster.envelope(script::parse(&format!("epoch {}", b % 5)).expect("an action"));
            cluster.apply(Body::Envelopes {
                envelopes: vec![envelope, second],
            });
        } else {
            cluster.submit(envelope);
        }
    }
    cluster
}

/// Runs a log with and without archiving, and compares all query results.
fn compare(rules: u32, choices: &[(u8, u8, u8)], coins: &[u8]) -> Archiving {
    let cluster = history(rules, choices);
    let mut plain = Ledger::new();
    let mut archiving = Archiving::default();
    let mut coins = coins.iter().cycle();
    for (index, bytes) in &cluster.log {
        assert_eq!(plain.apply_raw(*index, bytes), archiving.apply(*index, bytes));
        assert_eq!(plain.state(), archiving.ledger.state());
        match coins.next().expect("a coin") % 8 {
            0 => drop(archiving.evict()),
            1..=4 => while archiving.evict() {},
            5 => archiving.restart().expect("the same"),
            _ => {}
        }
    }
    while archiving.evict() {}
    assert!(plain.epochs().eq(archiving.ledger.epochs()));
    let assets: Vec<_> = plain.assets().map(|asset| asset.id.clone()).collect();
    for asset in &assets {
        for limit in [1, 3, 100] {
            let epochs = plain.epochs_of(asset, None, limit);
            assert_eq!(epochs, archiving.ledger.epochs_of(asset, None, limit));
            let before = epochs.first().copied();
            assert_eq!(
                plain.epochs_of(asset, before, limit),
                archiving.ledger.epochs_of(asset, before, limit)
            );
        }
    }
    assert_eq!(
        plain.late(None, None, 1000),
        archiving.ledger.late(None, None, 1000)
    );
    for epoch in plain.epochs().collect::<Vec<_>>() {
        archiving.cache_archived(epoch);
        assert_eq!(archiving.ledger.uncached_files(epoch), None);
        assert_eq!(plain.open_assets(epoch), archiving.ledger.open_assets(epoch));
        assert!(plain.statements(epoch).eq(archiving.ledger.statements(epoch)));
        for asset in &assets {
            assert_eq!(
                plain.journal(asset, epoch),
                archiving.ledger.journal(asset, epoch)
            );
            assert_eq!(
                plain.balance(asset, epoch),
                archiving.ledger.balance(asset, epoch)
            );
            assert_eq!(plain.seals(asset, epoch), archiving.ledger.seals(asset, epoch));
            for record in plain.seals(asset, epoch) {
                assert_eq!(plain.eaf_figures(record), archiving.ledger.eaf_figures(record));
                let version = Some(record.seal.version);
                assert_eq!(
                    plain.proof(asset, epoch, version),
                    archiving.ledger.proof(asset, epoch, version)
                );
            }
            for contract in plain.merit_order(asset) {
                let id = &contract.terms.id;
                assert_eq!(
                    plain.contract_booked(id, epoch),
                    archiving.ledger.contract_booked(id, epoch)
                );
            }
        }
    }
    archiving.restart().expect("the same");
    for epoch in plain.epochs().collect::<Vec<_>>() {
        if archiving.ledger.uncached_files(epoch).is_some() {
            archiving.load(epoch);
            let (own, loaded) = (plain.export(), archiving.ledger.export_epochs(&[epoch]));
            let own = own.events().filter_map(|event| of_epoch(event, epoch));
            assert!(own.eq(loaded.events()));
        }
    }

    // Later snapshots also record which epochs this node has loaded again. A checkpoint covers all the rest.
    if rules == 1 {
        assert_eq!(plain.snapshot(), archiving.ledger.snapshot());
    }
    let digest = |ledger: &Ledger| {
        let state = ledger.checkpoint().expect("nothing is archived");
        state.digest(&[], &mut DigestCache::default())
    };
    assert_eq!(digest(&plain), digest(&archiving.ledger));
    archiving
}

/// Restricts an event to one epoch.
fn of_epoch(mut event: Event, epoch: Epoch) -> Option<Event> {
    let counts = match &mut event {
        Event::ContractRestored { booked, .. } => {
            booked.retain(|(of, _)| *of == epoch);
            !booked.is_empty()
        }
        Event::JournalRestored(image) => image.epoch == epoch,
        Event::Approved { epoch: of, .. } | Event::EpochRulesRestored { epoch: of, .. } => *of == epoch,
        Event::OpenRestored { statement, .. } => statement.epoch == epoch,
        _ => false,
    };
    counts.then_some(event)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_size::quick_or_full(20, 100), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn archiving_is_not_part_of_the_state(
        rules in mostly_newest_rules(),
        choices in proptest::collection::vec(any::<(u8, u8, u8)>(), 1..90),
        coins in proptest::collection::vec(any::<u8>(), 1..40),
    ) {
        compare(rules, &choices, &coins);
    }
}

/// Shows that the property above isn't vacuous: in a fixed history epochs are archived, loaded by late
/// values, and archived again.
#[test]
fn epochs_are_evicted_loaded_and_evicted_again() {
    let mut evicted = 0;
    let mut loaded = 0;
    for seed in 0..40u32 {
        let mut random = seed;
        let mut byte = || {
            random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (random >> 24) as u8
        };
        let choices: Vec<_> = (0..80).map(|_| (byte(), byte(), byte())).collect();
        // Only under rules 1 are the snapshots equal byte for byte.
        compare(1, &choices, &[1]);

        let done = compare(NEWEST, &choices, &[1]);
        evicted += done.evicted;
        loaded += done.loaded;
    }
    assert!(
        evicted > 100 && loaded > 100,
        "evicted {evicted}, loaded {loaded}"
    );
}

fn act(cluster: &mut Cluster, line: &str) {
    let outcome = cluster.act(script::parse(line).expect("an action"));
    assert!(outcome.refusal().is_none(), "{line}: {outcome:?}");
}

fn certify(cluster: &mut Cluster) {
    let header = cluster.ledger.head().expect("a block").header.clone();
    let attestations = (1..=3)
        .map(|node| attestation(node, &node_key(node), &header))
        .collect();
    cluster.apply(Body::Attestations { attestations });
}

#[test]
fn only_old_sealed_and_certified_epochs_are_evicted() {
    let mut cluster = Cluster::newest();
    cluster.now = 900_000 * 100;
    let policy = EvictionPolicy {
        after_epochs: 2,
        keep_seals: 100,
        keep_statements: 100,
    };
    for epoch in 1..=5 {
        act(&mut cluster, &format!("settle a {epoch} 5"));
    }
    let evictable = |cluster: &Cluster, policy| cluster.ledger.evictable(policy).map(Epoch::get);
    assert_eq!(evictable(&cluster, &policy), None, "nothing is sealed");
    act(&mut cluster, "epoch 1");
    assert_eq!(evictable(&cluster, &policy), None, "it is not certified");
    certify(&mut cluster);
    assert_eq!(evictable(&cluster, &policy), Some(1));
    act(&mut cluster, "settle a 1 7");
    assert_eq!(evictable(&cluster, &policy), None, "it has a late value");
    act(&mut cluster, "correct a 1");
    act(&mut cluster, "epoch 3");
    certify(&mut cluster);
    assert_eq!(evictable(&cluster, &policy), Some(1));
    let lent = lend(&cluster, 1);
    act(&mut cluster, "settle a 1 7");
    assert!(
        !cluster.ledger.evict(&lent, Vec::new()),
        "it has changed since it was lent"
    );
    act(&mut cluster, "correct a 1");
    certify(&mut cluster);
    assert!(
        !cluster.ledger.evict(&lent, Vec::new()),
        "it is closed again, and not what was lent"
    );
    let lent = lend(&cluster, 1);
    assert!(cluster.ledger.evict(&lent, Vec::new()));
    assert_eq!(evictable(&cluster, &policy), None, "3 is within two epochs of 5");
    let few = EvictionPolicy {
        keep_seals: 0,
        ..policy
    };
    assert_eq!(
        evictable(&cluster, &few),
        Some(3),
        "but too many seals are in memory"
    );
    let few = EvictionPolicy {
        keep_statements: 0,
        ..policy
    };
    assert_eq!(evictable(&cluster, &few), Some(3), "or too many statements");
    // An epoch's age is capped by the ledger's time, so a value far in the future doesn't get the others
    // archived.
    act(&mut cluster, "settle a 2000 1");
    let old = EvictionPolicy {
        after_epochs: 96,
        ..policy
    };
    assert_eq!(evictable(&cluster, &old), Some(3), "3 + 96 < 100");
    let older = EvictionPolicy {
        after_epochs: 97,
        ..policy
    };
    assert_eq!(evictable(&cluster, &older), None);
}

/// Extracts an epoch for writing to archive files.
fn lend(cluster: &Cluster, epoch: u64) -> ArchivedEpoch {
    let epoch = Epoch::new(epoch).expect("small");
    let mut lent = cluster
        .ledger
        .snapshot_epoch(epoch)
        .expect("it can be evicted")
        .scan();
    cluster.ledger.add_leaves(&mut lent);
    lent
}

/// Evicts an epoch into a file of this name.
fn evict(cluster: &mut Cluster, epoch: u64, name: &str) -> (Arc<ArchivedEpoch>, Vec<ArchiveFile>) {
    let lent = lend(cluster, epoch);
    let files = vec![ArchiveFile {
        name: name.to_owned(),
        bytes: 1,
        digest: Digest::ZERO,
    }];
    assert!(cluster.ledger.evict(&lent, files.clone()));
    (Arc::new(lent), files)
}

#[test]
fn a_forged_envelope_loads_no_archived_epoch() {
    let mut cluster = Cluster::newest();
    act(&mut cluster, "settle a 1 5");
    act(&mut cluster, "epoch 1");
    certify(&mut cluster);
    evict(&mut cluster, 1, "one");
    let signed = cluster.envelope(script::parse("settle a 1 7").expect("an action"));
    let forged = Envelope {
        signature: Signature([0; 64]),
        ..signed.clone()
    };
    let needs = |envelope: &Envelope| {
        let envelopes = vec![envelope.clone()];
        cluster.ledger.needs(&Entry {
            at: Timestamp::ZERO,
            body: Body::Envelopes { envelopes },
        })
    };
    let epoch = Epoch::new(1).expect("small");
    assert_eq!(needs(&signed), BTreeSet::from([epoch]));
    assert_eq!(needs(&forged), BTreeSet::new());
    // The forged envelope is refused without loading the archived epoch.
    let outcome = cluster.submit(forged);
    assert_eq!(outcome.refusal(), Some(&Refusal::BadSignature {}));
    assert!(cluster.ledger.uncached_files(epoch).is_some());
}

#[test]
fn an_unevictable_epoch_does_not_force_newer_ones_out() {
    let mut cluster = Cluster::newest();
    for line in [
        "settle a 1 5, b 1 5, c 1 5",
        "epoch 1",
        "settle a 1 7",
        "settle a 2 5",
        "epoch 2",
    ] {
        act(&mut cluster, line);
    }
    certify(&mut cluster);
    let policy = EvictionPolicy {
        after_epochs: 100,
        keep_seals: 3,
        keep_statements: 100,
    };
    assert!(cluster.ledger.memory_usage().exceeds(3, 100));
    assert_eq!(cluster.ledger.evictable(&policy), None);
    // After its correction, the oldest epoch is the next to be evicted.
    act(&mut cluster, "correct a 1");
    certify(&mut cluster);
    assert_eq!(cluster.ledger.evictable(&policy).map(Epoch::get), Some(1));
}

#[test]
fn an_archived_epoch_leaves_nothing_of_its_contracts_labels_and_leaves_in_memory() {
    let mut cluster = Cluster::newest();
    for line in [
        "settle a 1 500 label=given-once",
        "contract k a->b 40 firm",
        "epoch 1",
    ] {
        act(&mut cluster, line);
    }
    certify(&mut cluster);
    let booked = |cluster: &Cluster| {
        let export = cluster.ledger.export();
        let restored = |event| matches!(event, Event::ContractRestored { booked, .. } if !booked.is_empty());
        export.events().any(restored)
    };
    let labelled = |cluster: &Cluster| {
        let snapshot = cluster.ledger.snapshot();
        snapshot.windows(10).any(|bytes| bytes == b"given-once")
    };
    assert!(booked(&cluster) && labelled(&cluster));
    evict(&mut cluster, 1, "one");
    assert!(!booked(&cluster) && !labelled(&cluster));
    let block = cluster.ledger.head().expect("a block");
    assert!(block.seals.is_empty(), "the leaves are in the archive");
}

#[test]
fn the_read_cache_is_bounded_by_its_number_of_statements() {
    let mut cluster = Cluster::newest();
    for epoch in 1..=2 {
        act(
            &mut cluster,
            &format!("settle a {epoch} 5, b {epoch} 5, c {epoch} 5"),
        );
        act(&mut cluster, &format!("epoch {epoch}"));
    }
    certify(&mut cluster);
    let absent = |cluster: &Cluster| {
        [1, 2].map(|epoch| {
            cluster
                .ledger
                .uncached_files(Epoch::new(epoch).expect("small"))
                .is_some()
        })
    };
    let (first, second) = (evict(&mut cluster, 1, "one"), evict(&mut cluster, 2, "two"));
    assert!(
        cluster
            .ledger
            .cache_archived(Arc::clone(&first.0), &first.1, 5)
            .is_empty()
    );
    assert_eq!(absent(&cluster), [false, true], "one is always shown");
    assert_eq!(
        cluster
            .ledger
            .cache_archived(Arc::clone(&second.0), &second.1, 5)
            .len(),
        1
    );
    assert_eq!(absent(&cluster), [true, false]);
    assert!(cluster.ledger.cache_archived(first.0, &first.1, 6).is_empty());
    assert_eq!(absent(&cluster), [false, false]);
}

#[test]
fn an_epoch_counts_once_in_the_cache_and_not_after_it_is_loaded() {
    let mut cluster = Cluster::newest();
    for epoch in 1..=4 {
        act(&mut cluster, &format!("settle a {epoch} 5"));
        act(&mut cluster, &format!("epoch {epoch}"));
    }
    certify(&mut cluster);
    let evicted = [1, 2, 3, 4].map(|epoch| evict(&mut cluster, epoch, &epoch.to_string()));
    let max = 2 * evicted[0].0.rows().len();
    let cache = |cluster: &mut Cluster, number: usize| {
        let (archived, files) = &evicted[number];
        cluster
            .ledger
            .cache_archived(Arc::clone(archived), files, max)
            .len()
    };
    assert_eq!([0, 0, 1].map(|number| cache(&mut cluster, number)), [0, 1, 0]);
    assert!(cluster.ledger.load(&evicted[1].0));
    assert_eq!([2, 3].map(|number| cache(&mut cluster, number)), [0, 1]);
}

#[test]
fn an_outdated_copy_of_a_corrected_epoch_is_not_served() {
    let mut cluster = Cluster::newest();
    act(&mut cluster, "settle a 1 5");
    act(&mut cluster, "epoch 1");
    certify(&mut cluster);
    let (old, its_files) = evict(&mut cluster, 1, "old");
    assert!(cluster.ledger.load(&old));
    act(&mut cluster, "settle a 1 7");
    act(&mut cluster, "correct a 1");
    certify(&mut cluster);
    evict(&mut cluster, 1, "new");
    // A slow reader now tries to cache the outdated version that it began to load earlier.
    assert_eq!(cluster.ledger.cache_archived(old, &its_files, 100).len(), 1);
    assert!(
        cluster
            .ledger
            .uncached_files(Epoch::new(1).expect("small"))
            .is_some()
    );
}

#[test]
fn archived_statements_have_a_label_exactly_if_they_are_metered() {
    let mut cluster = Cluster::newest();
    for line in ["settle a 1 500", "contract k a->b 40 firm", "epoch 1"] {
        act(&mut cluster, line);
    }
    certify(&mut cluster);
    let lent = lend(&cluster, 1);
    let labelled = |row: Row| (row, lent.label(&row).cloned());
    let restored = |rows: Vec<(Row, Option<Label>)>| {
        let (bounds, rest) = (cluster.ledger.bounds(), lent.rest());
        ArchivedEpoch::restore(
            bounds,
            lent.epoch(),
            rows.into_iter(),
            lent.seals(),
            &rest,
            &BlockLeaves::new(),
        )
        .map(drop)
    };
    let whole: Vec<_> = lent.rows().map(labelled).collect();
    assert_eq!(restored(whole.clone()), Ok(()));
    let label = whole.iter().find_map(|(_, label)| label.clone());
    for changed in 0..whole.len() {
        let mut rows = whole.clone();
        rows[changed].1 = match rows[changed].1 {
            Some(_) => None,
            None => label.clone(),
        };
        assert!(restored(rows).is_err(), "{:?}", whole[changed]);
    }
}

#[test]
fn an_archived_epoch_of_rules_1_is_read_by_them_after_an_adoption() {
    let mut cluster = Cluster::with_rules(1);
    for line in ["rule meter to=street", "settle meter 1 5", "epoch 1"] {
        act(&mut cluster, line);
    }
    certify(&mut cluster);
    assert_eq!(cluster.adopt(NEWEST).refusal(), None);
    let (meter, epoch) = ("meter".parse().expect("an id"), Epoch::new(1).expect("small"));
    let upstreams = |cluster: &Cluster| {
        cluster
            .ledger
            .upstreams_in(&meter, epoch)
            .map(|id| id.to_string())
    };
    let before = upstreams(&cluster);
    assert_eq!(
        before[0],
        ROOT.to_string(),
        "later rules would draw from the street, too"
    );
    let (archived, files) = evict(&mut cluster, 1, "one");
    assert!(cluster.ledger.cache_archived(archived, &files, 5).is_empty());
    assert_eq!(upstreams(&cluster), before);
}

#[test]
fn epochs_sealed_under_rules_2_keep_them_in_memory_in_the_archive_and_in_a_snapshot() {
    for adoptions in [&[3][..], &[4], &[3, 4], &[NEWEST]] {
        keeps_rules_2_through(adoptions);
    }
}

fn keeps_rules_2_through(adoptions: &[u32]) {
    let mut cluster = Cluster::with_rules(2);
    for line in [
        "contract a ann->ben 5000 shared",
        "contract b ann->cat 5000 shared",
        "contract c ben->cat 5000 shared",
    ] {
        act(&mut cluster, line);
    }
    let sold_to_ben = |cluster: &mut Cluster, epoch: u64, drawn: i64| {
        act(
            cluster,
            &format!("total ann {epoch} -3000, ben {epoch} {drawn}, cat {epoch} 1000"),
        );
        act(cluster, &format!("epoch {epoch}"));
        let seals = cluster
            .ledger
            .seals(&"ann".parse().expect("an id"), Epoch::new(epoch).expect("small"));
        seals.last().expect("a seal").seal.contracts[0]
            .total
            .expect("a total")
            .get()
    };
    for epoch in [1, 2, 4] {
        assert_eq!(sold_to_ben(&mut cluster, epoch, 100), 1100);
    }
    act(&mut cluster, "total ben 3 7");
    certify(&mut cluster);
    let (archived, _) = evict(&mut cluster, 1, "one");
    for rules in adoptions {
        assert!(cluster.adopt(*rules).refusal().is_none());
        assert_eq!(sold_to_ben(&mut cluster, 5, 100), 100);
    }
    assert!(cluster.ledger.load(&archived));
    for drawn in [200, 300] {
        let excess = [0, 1, 2, 3, 4, 5].map(|epoch| sold_to_ben(&mut cluster, epoch, drawn) - drawn);
        assert_eq!(excess, [0, 1000, 1000, 0, 1000, 0]);
        cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    }
}

#[test]
fn budgets_do_not_depend_on_what_is_archived() {
    let mut loaded = 0;
    for seed in 0..12 {
        let mut cluster = Cluster {
            ledger: Ledger::new(),
            ..Cluster::newest()
        };
        let mut archiving = Archiving::default();
        for entry in loggen::Log::parties(seed, 120).decoded() {
            let (has_limits, before) = (cluster.ledger.has_limits(), archiving.loaded);
            cluster.log.clear();
            if cluster.apply_bytes(entry.encode()).block.is_some() {
                certify(&mut cluster);
            }
            for (index, bytes) in &cluster.log {
                archiving.apply(*index, bytes);
            }
            while archiving.evict() {}
            loaded += usize::from(has_limits && archiving.loaded > before);
            assert_eq!(archiving.ledger.state(), cluster.ledger.state(), "seed {seed}");
            for key in cluster.ledger.budgeted_keys() {
                assert_eq!(
                    archiving.ledger.usage(key),
                    cluster.ledger.usage(key),
                    "seed {seed}"
                );
            }
        }
    }
    assert!(loaded >= 10, "only {loaded} entries needed the archive");
}
