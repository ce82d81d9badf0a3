//! A report says what a run didn't show, and what else could mislead its reader.

use crate::folder::{Folder, SMALL_TRADE, assert_contains};

fn report(keys: &str, code: i32) -> String {
    let scenario = format!("{SMALL_TRADE}duration = '2s'\n{keys}");
    Folder::with(&[("s.toml", &scenario)]).run("scenario s.toml", code)
}

#[test]
fn only_the_limits_and_dishonest_nodes_without_an_effect_never_struck() {
    let text = report(
        "corrupt = [{ node = 2, from_entry = 0, what = 'forged-balance' }, { node = 3, from_entry = 0, what = 'withholds' }]
        fault = [
            { at = '900ms', do = 'mtu', node = 3, by = '256 bytes' },
            { at = '900ms', do = 'tunnel-mtu', nodes = [3], by = '257 bytes' },
            { at = '800ms', do = 'mtu', node = 2, by = '1499 bytes', for = '100ms' },
            { at = '800ms', do = 'tunnel-mtu', nodes = [1], by = '1499 bytes', for = '100ms' },
        ]",
        0,
    );

    assert_contains(
        &text,
        &[
            "corrupt of n2",
            " mtu of n2",
            "tunnel-mtu of n1",
            "; 3 faults never struck",
            "The timing is \"lan\"",
        ],
    );
    assert!(
        !text.contains("founding") && !text.contains("on purpose"),
        "{text}"
    );
}

#[test]
fn a_deaf_or_mute_leader_has_no_link_that_never_struck() {
    for word in ["deaf", "mute"] {
        let keys = format!("fault = [{{ at = '1200ms', do = '{word}', node = 'leader', for = '300ms' }}]");
        let text = report(&keys, 0);
        assert!(
            text.contains("one-way partition") && !text.contains("never struck"),
            "{text}"
        );
    }
}

#[test]
fn a_trade_without_bills_fails_unless_its_dishonest_node_never_acted() {
    for (from_entry, code, verdict) in [(0, 1, "FAILED"), (9_999, 0, "PASSED")] {
        let keys = format!(
            "corrupt = [{{ node = 2, from_entry = {from_entry}, what = 'drops-writes' }}]
            fault = [{{ at = '700ms', do = 'transfer', node = 2 }}]"
        );
        let text = report(&keys, code);
        assert_contains(
            text.lines().last().expect("a verdict"),
            &[verdict, "the trade never got its bills"],
        );
    }
}

#[test]
fn an_implied_timing_and_a_fault_in_the_founding_are_noted() {
    assert_contains(
        &report("fault = [{ at = '0s', do = 'round-trip', by = '2ms' }]", 0),
        &[
            "The timing is \"wan\", because",
            "A fault hit the founding",
            "not measured; `test_writes = true`",
        ],
    );
}
