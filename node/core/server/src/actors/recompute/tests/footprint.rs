//! The heap that an open epoch takes in the ledger and the shadow ledger together.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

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
            let book = both.memory.books.get(&epoch).expect("a book");
            assert!(book.packed.is_some(), "epoch {epoch} is completely sealed");
        }
    }
}
