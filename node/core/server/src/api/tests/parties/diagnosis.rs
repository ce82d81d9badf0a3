//! What the diagnosis of a bill tells a buyer about its seller, a rival and a stranger.

use ledger::model::contract::ppa::Replacement;
use serde_json::json;

use super::*;

const BUYER: &str = "city/mill";
const SELLER: &str = "coop/weir";
/// It buys from the same seller, and is served first.
const RIVAL: &str = "far/barn";
/// The buyer has only proposed a PPA to it.
const STRANGER: &str = "far/stranger";

/// The PPAs are active only in the second of the two epochs in which the buyer has energy.
fn cluster(rivals_upstream: Option<Rule>) -> Client {
    let client = Client::joint();
    let matched = |name, seller, buyer| Terms {
        delivery: Delivery::Matched,
        ..terms(name, seller, buyer, FUTURE + 1)
    };
    for action in [
        upsert(SELLER, None, ""),
        upsert(STRANGER, None, ""),
        upsert(RIVAL, rivals_upstream, ""),
        add(matched("creek", SELLER, RIVAL)),
        add(matched("brook", SELLER, BUYER)),
    ] {
        client.must(&OperatorOfAll.key(), action);
    }
    let probe = Terms {
        direction: Direction::From,
        ..matched("probe", BUYER, STRANGER)
    };
    client.must(&Counterparty.key(), propose(probe));

    // Each entry advances the clock by a second.
    client.solo.state.lock().index += (FUTURE + 2 - NOW) * EPOCH_MS / 1000;
    for at in [FUTURE, FUTURE + 1] {
        report(&client, BUYER, at, 5, "l");
    }
    client
}

fn report(client: &Client, meter: &str, at: u64, energy: i64, label: &str) {
    let mut totals = values(meter, at, energy);
    totals[0].label = label.parse().expect("a label");
    client.solo.apply(Body::Tick {});
    client.must(&MeteringOfAll.key(), Action::SetTotals { totals });
}

fn diagnosis(client: &Client, actor: Actor) -> String {
    let got = client.read_as(
        actor,
        "balancing.diagnosis",
        &json!({"assetId": BUYER, "from": FUTURE, "to": FUTURE + 1}),
    );
    assert_eq!(got.result(), "done", "{}", got.body);
    got.body.to_string()
}

#[test]
fn a_buyers_diagnosis_is_the_same_whatever_a_rival_or_a_stranger_reports() {
    for rivals_upstream in [None, under(SELLER)] {
        let client = cluster(rivals_upstream);
        report(&client, SELLER, FUTURE + 1, -7, "l");
        let expected = diagnosis(&client, Counterparty);
        assert!(
            expected.contains("brook") && expected.contains("the PPA `probe` awaits"),
            "{expected}"
        );
        assert!(
            expected.contains("any PPAs between `coop/weir` and"),
            "{expected}"
        );
        for secret in ["far/", "creek", "_values"] {
            assert!(!expected.contains(secret), "{expected}");
        }
        assert!(diagnosis(&client, ReaderOfAll).contains("lacks meter values of `far/barn`"));

        for (energy, label) in [(3, "l"), (0, "estimated#1 l")] {
            for (meter, at) in [(RIVAL, FUTURE + 1), (STRANGER, FUTURE + 1), (SELLER, FUTURE)] {
                report(&client, meter, at, energy, label);
                assert_eq!(diagnosis(&client, Counterparty), expected, "{meter} {label}");
            }
        }
        assert!(diagnosis(&client, ReaderOfAll).contains("estimated meter values of `far/barn`"));
    }
}

#[test]
fn a_buyer_learns_of_its_sellers_gap_but_not_its_value() {
    let client = cluster(None);
    assert!(diagnosis(&client, Counterparty).contains("lacks meter values of `coop/weir` in 1 epoch"));

    report(&client, SELLER, FUTURE + 1, 0, "l");
    let expected = diagnosis(&client, Counterparty);
    report(&client, SELLER, FUTURE + 1, -900, "l");
    assert_eq!(diagnosis(&client, Counterparty), expected);
}

#[test]
fn a_partners_earlier_registers_stay_private_and_its_labels_are_never_named() {
    let client = cluster(None);
    report(&client, SELLER, FUTURE + 1, -7, "l");
    let expected = diagnosis(&client, Counterparty);

    // The PPA wasn't active in these epochs.
    for at in [FUTURE - 1, FUTURE] {
        report(&client, SELLER, at, 3, "secret");
        assert_eq!(diagnosis(&client, Counterparty), expected);
    }
    assert!(diagnosis(&client, ReaderOfAll).contains("`coop/weir` (labelled `secret`)"));

    // In the next period, the earlier epoch with the PPA shows the register.
    report(&client, SELLER, FUTURE + 1, 3, "secret");
    client.solo.state.lock().index += EPOCH_MS / 1000;
    report(&client, SELLER, FUTURE + 2, -7, "l");
    report(&client, BUYER, FUTURE + 2, 5, "l");
    let next = json!({"assetId": BUYER, "from": FUTURE + 2, "to": FUTURE + 2});
    let found = client
        .read_as(Counterparty, "balancing.diagnosis", &next)
        .body
        .to_string();
    assert!(
        found.contains("lacks meter values of `coop/weir` in 1 epoch") && !found.contains("secret"),
        "{found}"
    );
}

#[test]
fn a_seller_who_may_read_its_buyer_learns_what_its_own_bill_says_and_no_more() {
    for rivals_upstream in [None, under(SELLER)] {
        let client = cluster(rivals_upstream);
        client.by_admins(Action::Grant {
            grant: grant(Operator.public(), Role::Reader, BUYER),
        });
        let beyond = Terms {
            delivery: Delivery::Matched,
            ..terms("beyond", STRANGER, RIVAL, FUTURE + 1)
        };
        client.must(&OperatorOfAll.key(), add(beyond));
        report(&client, SELLER, FUTURE + 1, -7, "l");

        let found = diagnosis(&client, Operator);
        for part in [
            "lacks meter values of `far/barn`",
            "any PPAs between `far/barn` and",
        ] {
            assert!(found.contains(part), "{found}");
        }
        assert!(
            !found.contains("stranger") && !found.contains("beyond"),
            "{found}"
        );

        report(&client, STRANGER, FUTURE + 1, 0, "estimated#1 l");
        assert_eq!(diagnosis(&client, Operator), found);
        assert!(!diagnosis(&client, ReaderOfAll).contains("partners_unchecked"));
    }
}

#[test]
fn an_unreadable_meter_is_reported_under_the_partners_name() {
    let client = cluster(None);
    let link = Action::UpsertAssetFrom {
        asset: id("coop/turbine"),
        kind: None,
        rule: under(SELLER),
        metadata: [].into(),
        valid_from: epoch(FUTURE),
    };
    client.must(&OperatorOfAll.key(), link);
    report(&client, SELLER, FUTURE + 1, 2, "l");

    let found = diagnosis(&client, Counterparty);
    assert!(
        found.contains("of `coop/weir` in 1 epoch") && !found.contains("turbine"),
        "{found}"
    );
    assert!(diagnosis(&client, ReaderOfAll).contains("of `coop/turbine` below `coop/weir` in 1 epoch"));
}

#[test]
fn what_waits_is_reported_if_it_reaches_the_period_and_is_readable() {
    let client = cluster(None);
    for (from, is_reported) in [(FUTURE + 2, false), (FUTURE + 1, true)] {
        let replacement = Replacement {
            contract: "brook".parse().expect("an id"),
            new_id: "dearer".parse().expect("an id"),
            price: MicroCurrency::new(9).expect("small"),
            energy: Wh::new(10).expect("small"),
            valid_from: Some(epoch(from)),
            drop_later: false,
        };
        client.must(&Operator.key(), Action::ReplaceContract { replacement });
        client.must(
            &FarOperator.key(),
            propose(terms(&format!("offer{from}"), STRANGER, BUYER, from)),
        );

        let found = diagnosis(&client, Counterparty);
        for part in ["a change of the PPA `brook`", r#""code":"proposed""#] {
            assert_eq!(found.contains(part), is_reported, "{found}");
        }
        assert!(!diagnosis(&client, ReaderOfAll).contains("a change of"));
    }
}
