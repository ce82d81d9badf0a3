//! An epoch takes memory only while entries need it.

use super::{Both, SEALING_RULES, epoch, founded, seal_epoch, settle};

/// Whether an epoch has a book, and if so, whether that is packed.
fn packed(both: &Both, of: u8) -> Option<bool> {
    both.shadow
        .books
        .get(&epoch(of))
        .map(|book| book.packed.is_some())
}

#[test]
fn a_sealed_epoch_is_packed_and_unpacked_for_a_correction() {
    for rules in SEALING_RULES {
        let (mut both, mut signed) = founded(rules);
        both.apply(signed(settle(0..20, 0))).expect("no alarm");
        assert!(
            both.shadow
                .books
                .get(&epoch(0))
                .expect("a book")
                .accounts
                .is_none(),
            "nothing needs them yet"
        );
        for (action, expected) in [
            (seal_epoch(0), true),
            (settle([3], 0), false),
            // After only one correction, packing all twenty assets again isn't worth the work.
            (seal_epoch(0), false),
            (settle(0..10, 0), false),
            (seal_epoch(0), true),
            (seal_epoch(1), true),
        ] {
            both.apply(signed(action)).expect("no alarm");
            assert_eq!(
                packed(&both, 0),
                Some(expected),
                "rules {rules}, entry {}",
                both.index
            );
        }
        assert_eq!(packed(&both, 1), None, "an empty epoch leaves nothing behind");
    }
}

#[test]
fn a_snapshots_sealed_epoch_is_rebuilt_when_an_entry_touches_it() {
    for rules in SEALING_RULES {
        let (mut both, mut signed) = founded(rules);
        for action in [settle(0..20, 0), seal_epoch(0), settle(0..20, 1)] {
            both.apply(signed(action)).expect("no alarm");
        }
        both.restore().expect("no alarm");
        both.apply(signed(seal_epoch(1))).expect("no alarm");
        assert_eq!(packed(&both, 0), None);
        for action in [settle([3], 0), seal_epoch(0)] {
            both.apply(signed(action)).expect("no alarm");
        }
        assert_eq!(packed(&both, 0), Some(false));
    }
}
