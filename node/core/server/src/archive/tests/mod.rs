//! Archive files round-trip, and damage is detected.

mod compact;
mod correctable;
mod corrections;
mod groups;
mod rewrites;

use std::collections::BTreeMap;
use std::sync::Arc;

use config::Archiving;
use ed25519_dalek::{Signer as _, SigningKey};
use futures::FutureExt as _;
use ledger::log::block::Attestation;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::model::statement::{Kind, MeterSide};
use ledger::state::archive::{ArchivedEpoch, EvictionPolicy, MemoryUsage};
use ledger::{
    Action, AssetId, Body, Entry, Epoch, Genesis, GramsCo2, Ledger, MicroCurrency, PublicKey, Settlement,
    Signature, Timestamp, Wh,
};
use parking_lot::RwLock;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::Field;
use raft::{Attachments, FileDisk};
use threads::Priority;
use tokio::sync::{mpsc, watch};

use super::format::{self, Names};
use super::{Archive, decode};
use crate::gateway::sign_envelope;
use crate::runtime::read_view::ReadView;
use crate::testing::Founders;

const EAGER: EvictionPolicy = EvictionPolicy {
    after_epochs: 0,
    keep_seals: 0,
    keep_statements: usize::MAX,
};

fn key(n: u8) -> SigningKey {
    SigningKey::from_bytes(&[n; 32])
}

fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}

fn asset(name: &str) -> AssetId {
    AssetId::try_from(name).expect("a name")
}

fn epoch(n: u64) -> Epoch {
    Epoch::new(n).expect("an epoch")
}

/// A ledger of one node that signs all its blocks.
struct Solo {
    ledger: Ledger,
    index: u64,
    /// The ledger's time is the start of this epoch.
    now: u64,
}

fn genesis() -> Genesis {
    let founders = Founders {
        nodes: 1,
        admin: 2,
        gateway: 3,
    };
    founders.genesis()
}

/// The genesis of the cluster whose files are pinned from earlier releases. It names no rules, which means
/// rules 1.
fn genesis_without_rules() -> Genesis {
    Genesis {
        salt: [1; 32],
        ..genesis()
    }
}

impl Solo {
    fn new() -> Solo {
        Solo::founded(genesis())
    }

    fn founded(genesis: Genesis) -> Solo {
        let mut solo = Solo {
            ledger: Ledger::new(),
            index: 0,
            now: 1000,
        };
        solo.apply(Body::founding(genesis));
        solo
    }

    fn apply(&mut self, body: Body) -> ledger::Applied {
        self.index += 1;
        let at = Timestamp::new(900_000 * self.now).expect("a moment");
        self.ledger.apply(self.index, &Entry { at, body })
    }

    fn act(&mut self, actions: Vec<Action>) {
        self.act_as(&key(3), actions);
    }

    fn act_as(&mut self, signer: &SigningKey, actions: Vec<Action>) {
        let cluster = self.ledger.cluster();
        let not_after = Timestamp::new(900_000 * self.now + 1).expect("a moment");
        let envelopes = actions.into_iter().enumerate().map(|(n, action)| {
            let nonce = [self.index.to_be_bytes(), (n as u64).to_be_bytes()].concat();
            sign_envelope(
                signer,
                cluster,
                nonce.try_into().expect("16 bytes"),
                not_after,
                action,
            )
        });
        let body = Body::Envelopes {
            envelopes: envelopes.collect(),
        };
        let applied = self.apply(body);
        for answer in &applied.answers {
            assert_eq!(answer.outcome.refusal(), None);
        }
        if let Some(header) = applied.block {
            let signature = key(1).sign(header.signing_input(&public(&key(1))).as_bytes());
            let attestation = Attestation {
                node: 1,
                index: header.index,
                header: header.digest(),
                signature: Signature(signature.to_bytes()),
            };
            let certified = self.apply(Body::Attestations {
                attestations: vec![attestation],
            });
            assert_eq!(certified.certified, [header.index]);
        }
    }
}

/// Resolves the numbers in an archived epoch to names.
fn named(archived: &ArchivedEpoch, ledger: &RwLock<Ledger>) -> Names {
    let mut names = Names::meet(std::slice::from_ref(archived));
    names.learn(ledger);
    names
}

fn settle(meter: &str, at: u64, consumption: i64) -> Action {
    Action::Settle {
        settlements: vec![Settlement {
            meter: asset(meter),
            epoch: epoch(at),
            consumption: Wh::new(i128::from(consumption)).expect("watt-hours"),
            label: "virtual_1".try_into().expect("a label"),
            co2eq: GramsCo2::new(-3).expect("grams"),
            autoseal: None,
        }],
    }
}

/// One settlement for each of the meters `m0`, `m1` and so on.
fn settle_many(meters: std::ops::Range<u32>, at: u64) -> Action {
    let settlements = meters.flat_map(|n| match settle(&format!("m{n}"), at, 1) {
        Action::Settle { settlements } => settlements,
        _ => Vec::new(),
    });
    Action::Settle {
        settlements: settlements.collect(),
    }
}

fn seal(at: u64) -> Action {
    Action::SealEpoch {
        epoch: epoch(at),
        under: None,
    }
}

/// An epoch with every kind of statement, a corrected seal, and blocks shared with other epochs.
fn sample_history() -> Solo {
    let mut solo = Solo::new();
    let rule = |name: &str, to: &str| Action::UpsertAsset {
        asset: asset(name),
        kind: None,
        rule: Some(Rule {
            from: None,
            to: Some(asset(to)),
        }),
        metadata: BTreeMap::new(),
    };
    let contract = Action::AddContract {
        terms: Terms {
            id: "ppa \u{e4}".try_into().expect("a name"),
            asset: asset("seller"),
            partner: asset("buyer"),
            direction: Direction::To,
            delivery: Delivery::AsAvailable,
            energy: Wh::new(200).expect("watt-hours"),
            load_min: Wh::ZERO,
            load_max: None,
            energy_total: None,
            valid_from: None,
            valid_until: None,
            price: MicroCurrency::new(95_000).expect("a price"),
        },
        status: Status::Active,
        priority: 1,
    };
    solo.act(vec![rule("pv", "seller"), rule("seller", "grid"), contract]);
    solo.act(vec![
        settle("pv", 7, 500),
        settle("pv", 8, 1),
        settle("load", 7, -90),
    ]);
    solo.act(vec![seal(8), seal(7)]);
    solo.act(vec![settle("pv", 7, 40)]);
    solo.act(vec![seal(7)]);
    solo
}

fn lent(ledger: &Ledger, at: u64) -> ledger::state::archive::ArchivedEpoch {
    let mut lent = ledger
        .snapshot_epoch(epoch(at))
        .expect("it can be evicted")
        .scan();
    ledger.add_leaves(&mut lent);
    lent
}

#[test]
fn an_epoch_round_trips_through_its_archive_files() {
    let Solo { mut ledger, .. } = sample_history();
    let whole = ledger.snapshot();
    assert_eq!(ledger.evictable(&EAGER), Some(epoch(7)));
    let out = lent(&ledger, 7);
    let (cluster, bounds) = (ledger.cluster(), ledger.bounds());
    let shared = RwLock::new(ledger);
    let encoded = format::encode(&out, None, cluster, &named(&out, &shared)).expect("it can be encoded");
    let again = format::encode(&out, None, cluster, &named(&out, &shared)).expect("it can be encoded");
    assert_eq!(encoded, again, "the same bytes each time");
    ledger = shared.into_inner();

    let contents: Vec<_> = encoded.iter().map(|(_, content)| content.clone()).collect();
    let back = decode(epoch(7), bounds, &contents).expect("our own files");
    assert!(
        out.rows().eq(back.rows()) && out.rows().len() >= 7,
        "{:?}",
        out.rows().collect::<Vec<_>>()
    );
    assert!(out.seals().eq(back.seals()) && out.seals().count() >= 4);
    assert_eq!(out.rest(), back.rest());

    let named = encoded
        .iter()
        .map(|(attachment, _)| super::file(attachment))
        .collect();
    assert!(ledger.evict(&out, named));
    assert_ne!(ledger.snapshot(), whole);
    assert!(ledger.load(&back));
    // A snapshot also records that the epoch has been archived before.
    ledger.forget_archive_files();
    assert_eq!(ledger.snapshot(), whole);
}

/// A file's rows as any Parquet reader sees them, by column name, without the ledger's internal columns.
fn columns(content: &bytes::Bytes) -> Vec<BTreeMap<String, Field>> {
    const OURS: [&str; 5] = ["content", "frontier", "booked", "leaf", "block"];
    let reader = SerializedFileReader::new(content.clone()).expect("a Parquet file");
    let rows = reader.get_row_iter(None).expect("rows");
    let shown = |name: &str| !name.ends_with("_number") && !OURS.contains(&name);
    rows.map(|row| {
        let row = row.expect("a row").into_columns();
        row.into_iter().filter(|(name, _)| shown(name)).collect()
    })
    .collect()
}

fn text(text: impl ToString) -> Field {
    Field::Str(text.to_string())
}

fn long(figure: impl TryInto<i64>) -> Field {
    Field::Long(figure.try_into().ok().expect("in range"))
}

#[test]
fn the_parquet_columns_have_the_ledgers_names_and_figures() {
    let Solo { ledger, .. } = sample_history();
    let all = |id: &str| {
        let journal = ledger.journal(&asset(id), epoch(7)).expect("a journal");
        journal.statements
    };
    let statements: BTreeMap<_, _> = ["pv", "seller", "buyer", "load", "grid"]
        .into_iter()
        .flat_map(all)
        .map(|statement| (statement.id, statement))
        .collect();
    let figure = |figure: i64| Field::Long(figure);
    let statements: Vec<_> = statements
        .values()
        .map(|one| {
            let (mut label, mut meter, mut contract, mut value) =
                (Field::Null, Field::Null, Field::Null, Field::Null);
            let kind = match &one.kind {
                Kind::Metered {
                    meter: side,
                    label: of,
                } => {
                    label = text(of);
                    meter = text(match side {
                        MeterSide::From => &one.from,
                        MeterSide::To => &one.to,
                    });
                    "metered"
                }
                Kind::Residual | Kind::Closing { .. } => "residual",
                Kind::Contract {
                    contract: id,
                    value: of,
                } => {
                    (contract, value) = (text(id), figure(of.get()));
                    "contract"
                }
                Kind::Market { .. } => "market",
                Kind::Counter { contract: id } => {
                    contract = text(id);
                    "counter"
                }
            };
            let row = [
                ("index", long(one.id.index)),
                ("position", Field::UInt(one.id.position)),
                ("from", text(&one.from)),
                ("to", text(&one.to)),
                ("epoch", long(one.epoch.get())),
                ("energy_wh", figure(one.energy.get())),
                ("co2eq_g", figure(one.co2eq.get())),
                ("kind", text(kind)),
                ("label", label),
                ("meter", meter),
                ("contract_id", contract),
                ("value_micro", value),
            ];
            row.map(|(name, field)| (name.to_owned(), field)).into()
        })
        .collect();
    let seals: Vec<_> = ["pv", "seller", "grid", "buyer", "load"]
        .into_iter()
        .flat_map(|id| ledger.seals(&asset(id), epoch(7)))
        .map(|record| {
            let seal = &record.seal;
            let bytes = |digest: &ledger::Digest| Field::Bytes(digest.0.to_vec().into());
            let row = [
                ("asset", text(&seal.asset)),
                ("epoch", long(seal.epoch.get())),
                ("version", Field::UInt(seal.version)),
                ("watermark", long(seal.watermark)),
                ("residual_wh", figure(seal.residual.get())),
                ("position_wh", figure(seal.position.get())),
                ("energy_in_wh", figure(seal.energy_in.get())),
                ("energy_out_wh", figure(seal.energy_out.get())),
                ("co2_in_g", figure(seal.co2_in.get())),
                ("co2_out_g", figure(seal.co2_out.get())),
                ("upstream_from", text(&seal.upstream_from)),
                ("upstream_to", text(&seal.upstream_to)),
                ("digest", bytes(&record.digest)),
                ("previous", bytes(&seal.previous)),
                ("root", bytes(&seal.root)),
            ];
            row.map(|(name, field)| (name.to_owned(), field)).into()
        })
        .collect();
    let out = lent(&ledger, 7);
    let cluster = ledger.cluster();
    let shared = RwLock::new(ledger);
    let encoded = format::encode(&out, None, cluster, &named(&out, &shared)).expect("it can be encoded");
    assert_eq!(columns(&encoded[0].1), statements);
    assert_eq!(columns(&encoded[1].1), seals);
}

#[test]
fn reversed_energy_does_not_count_as_delivered_in_the_files() {
    let mut solo = Solo::new();
    for drawn in [500, 450] {
        let Action::Settle { settlements } = settle("load", 7, drawn) else {
            panic!("settlements");
        };
        solo.act(vec![Action::SetTotals { totals: settlements }, seal(7)]);
    }
    let out = lent(&solo.ledger, 7);
    let (cluster, bounds) = (solo.ledger.cluster(), solo.ledger.bounds());
    let encoded = format::encode(&out, None, cluster, &named(&out, &RwLock::new(solo.ledger)))
        .expect("it can be encoded");
    let rows = columns(&encoded[0].1);
    let shown = |name: &str| -> Vec<&Field> { rows.iter().map(|row| &row[name]).collect() };
    assert_eq!(shown("energy_wh"), [&long(500), &long(-50)]);
    assert_eq!(shown("to"), [&text("load"), &text("load")]);
    assert_eq!(shown("meter"), [&text("load"), &text("load")]);
    let contents: Vec<_> = encoded.into_iter().map(|(_, content)| content).collect();
    let back = decode(epoch(7), bounds, &contents).expect("our own files");
    assert!(out.rows().eq(back.rows()));
}

#[test]
fn files_of_another_kind_or_epoch_are_refused() {
    let Solo { ledger, .. } = sample_history();
    let (out, cluster, bounds) = (lent(&ledger, 7), ledger.cluster(), ledger.bounds());
    let encoded =
        format::encode(&out, None, cluster, &named(&out, &RwLock::new(ledger))).expect("it can be encoded");
    let contents: Vec<_> = encoded.into_iter().map(|(_, content)| content).collect();
    let refused = |at, contents: &[bytes::Bytes]| decode(epoch(at), bounds, contents).map(drop);
    assert!(refused(7, &contents).is_ok());
    assert!(refused(8, &contents).is_err());
    assert!(refused(7, &[contents[1].clone(), contents[0].clone()]).is_err());
    assert!(refused(7, &contents[..1]).is_err());
    for content in [&contents[0], &contents[1]] {
        for len in (0..content.len()).step_by(7) {
            let cut = content.slice(..len);
            assert!(decode(epoch(7), bounds, &[cut.clone(), contents[1].clone()]).is_err());
            assert!(decode(epoch(7), bounds, &[contents[0].clone(), cut]).is_err());
        }
    }
    drop(Arc::new(out));
}

/// Limits exceeded by the fixture's two evictable sealed epochs, which have four statements and at least six
/// seals.
const FULL: Archiving = Archiving {
    correctable_seals: 0,
    after_epochs: 96,
    keep_seals: 0,
    keep_statements: 0,
    most_seals: 2,
    most_statements: usize::MAX,
    cache_statements: 0,
};

const SOON: std::time::Duration = std::time::Duration::from_secs(60);

/// Creates an archive of these epochs in a directory.
fn archive_of(
    mut ledger: Ledger,
    directory: &std::path::Path,
) -> (Archive, mpsc::UnboundedReceiver<crate::runtime::feed::ApplyEvent>) {
    // This policy archives each epoch separately instead of in groups.
    ledger.plan_archive(&EAGER.into());
    let cluster = ledger.cluster();
    let (fed, feed) = mpsc::unbounded_channel();
    let archive = Archive::new(
        ReadView::new(Arc::new(RwLock::new(ledger))),
        Attachments::new(Arc::new(FileDisk::new(directory))),
        FULL,
        cluster,
        fed.downgrade(),
        crate::runtime::feed::Backlog::new(8 << 20),
        Arc::default(),
    );
    (archive, feed)
}

/// A temporary directory for an archive's files.
fn place() -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(directory.path().join("archive")).expect("a directory");
    directory
}

/// An archive to which all epochs of `sample_history` have been written.
async fn archived(
    directory: &std::path::Path,
) -> (Archive, mpsc::UnboundedReceiver<crate::runtime::feed::ApplyEvent>) {
    let (_ready_at, ready) = watch::channel(Some(0));
    let (archive, feed) = archive_of(sample_history().ledger, directory);
    archive.archive_all(&ready).await.expect("a disk");
    (archive, feed)
}

/// Reports applied entries that certified nothing, and returns whether the archiver was notified.
fn applied(archive: &Archive, ledger: &mut Ledger) -> bool {
    archive.plan(ledger);
    archive.applied(ledger, false);
    archive.due.notified().now_or_never().is_some()
}

#[tokio::test]
async fn a_value_for_a_new_epoch_triggers_archiving_without_a_new_seal() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut solo = sample_history();
    let (mut archive, _feed) = archive_of(Ledger::new(), directory.path());
    archive.limits = Archiving {
        after_epochs: 1,
        ..Archiving::default()
    };
    let is_due = |solo: &mut Solo| applied(&archive, &mut solo.ledger);
    assert!(!is_due(&mut solo));
    solo.act(vec![settle("pv", 8, 1)]);
    assert!(!is_due(&mut solo), "a late value");
    solo.act(vec![settle("pv", 9, 1)]);
    assert!(is_due(&mut solo));
    assert!(!is_due(&mut solo));
}

#[tokio::test]
async fn an_epoch_that_was_loaded_but_not_changed_is_evicted_again() {
    let directory = place();
    let (_ready_at, ready) = watch::channel(Some(0));
    let (archive, _feed) = archive_of(sample_history().ledger, directory.path());
    let is_due = || applied(&archive, &mut archive.ledger.write());
    archive.archive_all(&ready).await.expect("a disk");
    assert_eq!(archive.status().epochs, 2);
    assert!(!is_due());
    archive.load([epoch(7)].into()).await.expect("a disk");
    assert_eq!(archive.status().epochs, 1);
    assert!(is_due());
    archive.archive_all(&ready).await.expect("a disk");
    assert_eq!(archive.status().epochs, 2);
    assert!(!is_due());
}

/// Applying the entry without the epoch would make the ledger diverge from the other nodes.
#[tokio::test(start_paused = true)]
async fn an_entry_that_needs_a_damaged_epoch_is_not_applied() {
    let directory = place();
    let (archive, _feed) = archived(directory.path()).await;
    let files = archive
        .ledger
        .read()
        .uncached_files(epoch(7))
        .expect("it is archived")
        .to_vec();
    let path = format!("archive/{}", files[0].name);
    std::fs::write(directory.path().join(&path), "no Parquet").expect("a disk");
    archive.pause_evictions();
    let refused = archive.load([epoch(7)].into()).await.expect_err("it is damaged");
    assert!(refused.to_string().contains(&path), "{refused}");
    assert!(matches!(refused, raft::AttachmentError::Damaged { name, .. } if name == files[0].name));
    assert!(!archive.is_applying(), "evictions go on meanwhile");
}

#[tokio::test]
async fn entries_wait_until_the_archiver_has_freed_enough_memory() {
    let directory = place();
    let (_ready_at, ready) = watch::channel(Some(0));
    let (archive, _feed) = archive_of(sample_history().ledger, directory.path());
    assert!(FULL.is_full(archive.ledger.read().memory_usage()));
    archive.applied(&mut archive.ledger.write(), true);
    assert!(archive.room().is_none(), "nobody is there to make room");
    // Consume the wake-up, so that the first poll only starts the archiver.
    assert!(archive.due.notified().now_or_never().is_some());
    let mut archiver = std::pin::pin!(archive.run(ready));
    assert!(futures::poll!(&mut archiver).is_pending());

    // Entries wait even before the archiver is scheduled again.
    archive.applied(&mut archive.ledger.write(), true);
    let room = archive.room().expect("there is no room");
    tokio::select! {
        error = archiver => panic!("the archiver stopped: {error}"),
        room = tokio::time::timeout(SOON, room) => room.expect("there is room in the end"),
    }
    let held = archive.ledger.read().memory_usage();
    assert!(!FULL.is_full(held), "{held:?}");
    assert!(archive.ledger.read().archived_epochs().next().is_some());
    assert!(archive.room().is_none());
}

#[test]
fn entries_do_not_wait_for_an_archiver_that_has_failed() {
    let directory = tempfile::tempdir().expect("a directory");
    // The directory `archive` is missing, so the archiver's first write fails.
    let (_ready_at, ready) = watch::channel(Some(0));
    let (archive, _feed) = archive_of(sample_history().ledger, directory.path());
    archive.applied(&mut archive.ledger.write(), true);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .max_blocking_threads(1)
        .build()
        .expect("a runtime");
    // Occupy the only thread for disk operations, so that the write can't fail before an entry waits.
    let (release, released) = std::sync::mpsc::channel::<()>();
    let _occupied = runtime.spawn_blocking(move || released.recv());
    runtime.block_on(async {
        let mut archiver = std::pin::pin!(archive.run(ready));
        assert!(futures::poll!(&mut archiver).is_pending());
        let room = archive.room().expect("there is no room");
        drop(release);
        let (_error, room) = tokio::join!(archiver, tokio::time::timeout(SOON, room));
        room.expect("there is room in the end");
    });
    assert!(FULL.is_full(archive.ledger.read().memory_usage()));
    archive.applied(&mut archive.ledger.write(), true);
    assert!(archive.room().is_none());
}

#[test]
fn archiving_has_low_priority_until_it_lags_or_during_startup_until_memory_is_full() {
    let directory = tempfile::tempdir().expect("a directory");
    let (mut archive, _feed) = archive_of(sample_history().ledger, directory.path());
    let MemoryUsage { seals, .. } = archive.ledger.read().memory_usage();
    let (ready, starting) = (watch::channel(Some(0)).1, watch::channel(None).1);
    let mut pace = |most_seals, ready| {
        archive.limits.most_seals = most_seals;
        archive.next(ready).map(|(_, pace)| pace)
    };
    // Archiving lags once more than a quarter of `most_seals` is in memory.
    assert_eq!(pace(4 * seals, &ready), Some(Priority::Behind));
    assert_eq!(pace(4 * seals - 4, &ready), Some(Priority::Beside));
    assert_eq!(pace(4 * seals - 4, &starting), Some(Priority::Behind));
    assert_eq!(pace(seals - 1, &starting), Some(Priority::Beside));
}

/// Names are looked up a thousand at a time, and these files have two row groups.
#[test]
fn names_are_archived_correctly_for_thousands_of_meters() {
    let mut solo = Solo::new();
    let meters: Vec<String> = (0..17_000).map(|n| format!("m{n}")).collect();
    solo.act(vec![settle_many(0..17_000, 7), seal(7)]);
    let out = lent(&solo.ledger, 7);
    let cluster = solo.ledger.cluster();
    let shared = RwLock::new(solo.ledger);
    let files = format::encode(&out, None, cluster, &named(&out, &shared)).expect("it can be encoded");
    let contents = [files[0].1.clone(), files[1].1.clone()];
    let back = decode(epoch(7), shared.read().bounds(), &contents).expect("our own files");
    assert!(out.rows().eq(back.rows()) && out.seals().eq(back.seals()));
    let mut found: Vec<String> = columns(&files[0].1)
        .into_iter()
        .filter_map(|row| match row.get("meter") {
            Some(Field::Str(meter)) => Some(meter.clone()),
            _ => None,
        })
        .collect();
    found.sort();
    let mut expected = meters;
    expected.sort();
    assert_eq!(found, expected);
}

#[tokio::test]
async fn concurrent_readers_of_an_epoch_share_one_load() {
    let directory = place();
    let (archive, _feed) = archived(directory.path()).await;
    for shown in futures::future::join_all((0..9).map(|_| archive.show(epoch(7)))).await {
        shown.expect("a whole file");
    }
    assert_eq!(archive.status().loads, 1);
}

#[tokio::test]
async fn an_assets_exchanged_energy_is_read_without_loading_the_whole_epoch() {
    let directory = place();
    let (archive, _feed) = archived(directory.path()).await;
    for at in [7, 8] {
        let assets: Vec<AssetId> = {
            let ledger = archive.ledger.read();
            (0..)
                .map_while(|number| ledger.asset_numbered(number).cloned())
                .collect()
        };
        let mut found = Vec::new();
        // Query each asset twice; the second result comes from the cache.
        for asset in assets.iter().chain(&assets) {
            found.push(archive.exchanged(epoch(at), asset).await.expect("a whole file"));
        }
        assert_eq!(archive.status().loads, at - 7, "no epoch was read whole for it");
        archive.show(epoch(at)).await.expect("a whole file");
        let ledger = archive.ledger.read();
        let expected: Vec<_> = assets
            .iter()
            .map(|asset| ledger.exchanged(epoch(at), asset))
            .collect();
        assert_eq!(found, [&expected[..], &expected[..]].concat());
        assert!(expected.iter().any(|(got, gave)| got != gave), "{expected:?}");
    }
}

#[tokio::test]
async fn reading_an_epoch_evicts_the_previous_one_from_a_full_cache() {
    let directory = place();
    let (archive, _feed) = archived(directory.path()).await;
    for at in [7, 8] {
        archive.show(epoch(at)).await.expect("a whole file");
    }
    let ledger = archive.ledger.read();
    assert!(ledger.uncached_files(epoch(7)).is_some() && ledger.uncached_files(epoch(8)).is_none());
}
