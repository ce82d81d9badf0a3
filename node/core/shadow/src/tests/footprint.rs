//! The heap that an open epoch or a past auction takes in the ledger and the shadow ledger together.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

use config::Archiving;
use ledger::Signature;
use ledger::log::block::Attestation;
use ledger::state::archive::{ArchiveTask, ArchivedEpoch, Extent, GroupPart, Slice};

use super::*;

thread_local! {
    /// The bytes that this thread has allocated less those it has freed, with wrapping.
    static ALLOCATED: Cell<usize> = const { Cell::new(0) };
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

// SAFETY: every call is passed unchanged to the system's allocator, and the counter never allocates.
#[expect(unsafe_code, reason = "only an allocator can count allocations")]
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATED.set(ALLOCATED.get().wrapping_add(layout.size()));
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        ALLOCATED.set(ALLOCATED.get().wrapping_sub(layout.size()));
        unsafe { System.dealloc(pointer, layout) }
    }
}

fn value(meter: u32, epoch: u64) -> Settlement {
    Settlement {
        meter: format!("m{meter}").as_str().try_into().expect("a name"),
        epoch: Epoch::new(epoch).expect("small"),
        ..settlement(0, 0, 30)
    }
}

#[test]
fn sparse_epochs_take_little_memory_per_value_and_still_seal() {
    const LAST: u32 = 5000;
    let (mut both, mut signed) = trading();
    let settlements = (0..=LAST).map(|meter| value(meter, 0)).collect();
    let rule = Rule {
        from: Some(asset(0)),
        to: Some(asset(0)),
    };
    let link = Action::UpsertAsset {
        asset: value(LAST, 0).meter,
        kind: None,
        rule: Some(rule),
        metadata: BTreeMap::new(),
    };
    for action in [Action::Settle { settlements }, link] {
        both.apply(signed(action)).expect("no alarm");
    }
    let kinds: [fn(Vec<Settlement>) -> Action; 2] = [
        |settlements| Action::Settle { settlements },
        |totals| Action::SetTotals { totals },
    ];
    let scattered: Vec<u32> = (0..LAST).step_by(250).collect();
    let mut epochs = (1..10_000).rev();
    // The limit for one value leaves room within 2 kB for the allocator's overhead and for retained events.
    for (meters, limit) in [(&[0][..], 1200), (&[LAST], 1200), (&scattered, 2400)] {
        for kind in kinds {
            let used: Vec<u64> = epochs.by_ref().take(500 / meters.len()).collect();
            let values = used
                .iter()
                .flat_map(|epoch| meters.iter().map(|meter| value(*meter, *epoch)));
            let before = ALLOCATED.get();
            both.apply(signed(kind(values.collect()))).expect("no alarm");
            let each = ALLOCATED.get().wrapping_sub(before) / 500;
            assert!(each <= limit, "{each} bytes per value of the meters {meters:?}");

            let epoch = value(0, used[0]).epoch;
            both.apply(signed(Action::SealEpoch { epoch, under: None }))
                .expect("no alarm");
            let book = both.shadow.books.get(&epoch).expect("a book");
            assert!(book.packed.is_some(), "epoch {epoch} is completely sealed");
        }
    }
}

/// Applies an entry, certifies its block, and archives what is due, without writing files.
fn apply_and_archive(both: &mut Both, at: Timestamp, action: Action) {
    let ((key, public), nonce) = (testing::key(), u128::from(both.index).to_be_bytes());
    let envelopes = vec![sign_envelope(&key, both.ledger.cluster(), nonce, at, action)];
    let body = Body::Envelopes { envelopes };
    both.apply_entry(&Entry { at, body }).expect("no alarm");
    if let Some(block) = both.ledger.block(both.index) {
        let attestations = vec![Attestation {
            node: 1,
            index: both.index,
            header: block.digest,
            signature: Signature::create(&key, block.header.signing_input(&public).as_bytes()),
        }];
        both.apply(Body::Attestations { attestations }).expect("no alarm");
    }
    both.ledger.plan_archive(&Archiving::default().policy().into());
    if let Some(ArchiveTask::Group(epochs)) = both.ledger.next_archive_task() {
        let mut epochs: Vec<_> = epochs.into_iter().map(ArchivedEpoch::scan).collect();
        epochs.iter_mut().for_each(|one| both.ledger.add_leaves(one));
        let slice = Slice {
            offset: 0,
            bytes: 0,
            table_bytes: 0,
            digest: Digest::ZERO,
        };
        let parts = epochs.iter().map(|one| GroupPart {
            slices: [slice; 2].into(),
            extent: Extent::of(one),
        });
        assert!(both.ledger.add_group(&epochs, Vec::new(), parts.collect()));
        for one in &epochs {
            assert!(both.ledger.evict(one, Vec::new()));
            both.shadow.forget(one.epoch());
        }
    }
}

/// The bytes that each epoch leaves behind with an auction, with seals, or with both.
fn bytes_per_epoch(trades: bool, seals: bool) -> usize {
    // Measure a whole number of archive groups and compaction cycles, so that partial ones don't distort the
    // average.
    const MEASURED: u64 = 1536;
    const WARM_UP: u64 = 288;
    let (mut both, market, mut before) = (founded(NEWEST).0, asset(9), 0);
    let admit = Action::AdmitMembers {
        market: market.clone(),
        assets: vec![asset(0), asset(1)],
    };
    for action in [settle(0..2, 0), testing::open_market(market.clone()), admit] {
        apply_and_archive(&mut both, Timestamp::ZERO, action);
    }
    for number in 0..WARM_UP + MEASURED {
        if number == WARM_UP {
            before = ALLOCATED.get();
        }
        let [epoch, next] = [number, number + 1].map(|number| Epoch::new(number).expect("small"));
        let (at, members) = (Timestamp::ZERO.plus(number * 900_000), [(0, 90), (1, -70)]);
        if trades {
            let lists = members.map(|(n, wh)| testing::order_list(market.clone(), asset(n), next, wh));
            apply_and_archive(&mut both, at, Action::SetOrders { lists: lists.into() });
        }
        if seals {
            let settlements = members
                .map(|(n, wh)| Settlement {
                    epoch,
                    ..settlement(n, 0, wh)
                })
                .into();
            apply_and_archive(&mut both, at, Action::Settle { settlements });
            apply_and_archive(&mut both, at, Action::SealEpoch { epoch, under: None });
        }
    }
    assert!(both.ledger.archived_epochs().count() as u64 >= MEASURED);
    ALLOCATED.get().wrapping_sub(before) / MEASURED as usize
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_an_auction_retains_less_than_a_kilobyte_of_memory_whether_or_not_its_epoch_is_sealed() {
    let [auction, seals, both] =
        [(true, false), (false, true), (true, true)].map(|(trades, seals)| bytes_per_epoch(trades, seals));
    eprintln!("bytes per epoch: {auction} with an auction, {seals} with seals, {both} with both");
    // The limit leaves room for the second signature (72 bytes) that a cluster of three nodes stores.
    assert!(auction <= 850 && (100..=500).contains(&(both - seals)));
}
