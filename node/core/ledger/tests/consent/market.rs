//! Who may trade, what orders cost, and whose consent a change of a traded epoch needs.

use super::*;
use crate::common::script;
use crate::market::{TERMS, admit, list, open, set};

#[test]
fn members_sign_their_own_orders_and_the_market_consents_to_changes_of_the_past() {
    let (cluster, at) = (&mut parties(NEWEST), NOW + 1);
    let offer = set([list("c/m", "a/group", at, 1, &[(-500, 0)])]);
    let bid = set([list("c/m", "b/flat", at, 1, &[(500, 9)])]);
    for (stranger, operator, action) in [
        (SELLER, THIRD, open("c/m", TERMS)),
        (SELLER, THIRD, admit("c/m", &["a/group", "b/flat"])),
        (THIRD, SELLER, offer),
        (METERING, BUYER, bid),
        (BUYER, THIRD, Action::CloseMarket { market: id("c/m") }),
    ] {
        assert!(
            cluster
                .ledger
                .check_permission(&public(&key(stranger)), &action)
                .is_err()
        );
        assert_eq!(act(cluster, stranger, &action), "missing_role");
        assert_eq!(act(cluster, operator, &action), "done");
    }
    let share = |cluster: &Cluster| cluster.ledger.usage(&public(&key(SELLER))).unsealed;
    assert_eq!(share(cluster), 2560 + 512 + 64);
    cluster.now += 3 * 900_000;
    assert_eq!(
        act(cluster, SELLER, &rule("a/roof", None, Some(at))),
        r#"waits for ["c/m"] or 2 admins"#
    );
    assert_eq!(
        act(cluster, SELLER, &rule("a/roof", None, Some(at + 1))),
        format!("from {}", at + 1)
    );

    // Cleared orders count until their epoch is sealed, and then for the key that reopens it.
    assert_eq!(share(cluster), 2560 + 512 + 64);
    let line = |text: String| script::parse(&text).expect("an action");
    assert_eq!(
        act(cluster, METERING, &line(format!("total c/shop {at} 5"))),
        "done"
    );
    let metering = |cluster: &Cluster| cluster.ledger.usage(&public(&key(METERING))).unsealed;
    let first_value = metering(cluster);
    assert_eq!(act(cluster, THIRD, &line(format!("seal c/shop {at}"))), "done");
    assert_eq!(share(cluster), 0);
    assert_eq!(
        act(cluster, METERING, &line(format!("total c/shop {at} 6"))),
        "done"
    );
    assert_eq!(metering(cluster), first_value + 512 + 128 + 2 * (512 + 64));
}
