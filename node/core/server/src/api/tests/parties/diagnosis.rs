//! What the diagnosis of a bill tells a buyer about its seller, a rival and a stranger.

use ledger::model::contract::ppa::Replacement;
use phrases::{Says as _, phrase};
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

/// The words for a meter's missing value, as they are in JSON.
fn lacks(meter: &str) -> &'static str {
    phrase!(
        r#"values of \"{meter}\" are missing in 1 metering interval"#,
        meter
    )
}

#[test]
fn a_buyer_learns_that_a_rival_is_silent_but_not_who_and_nothing_of_a_stranger() {
    for rivals_upstream in [None, under(SELLER)] {
        let client = cluster(rivals_upstream);
        report(&client, SELLER, FUTURE + 1, -7, "l");
        let found = diagnosis(&client, Counterparty);
        for part in [
            "brook",
            phrase!(r#"\"probe\", or a change of it, awaits"#),
            phrase!("values of other meters are missing,"),
            r#""mentions":[["ppa","list"],["pending"]]"#,
        ] {
            assert!(found.says(part), "{found}");
        }
        assert!(!found.contains("far/") && !found.contains("creek"), "{found}");
        assert!(diagnosis(&client, ReaderOfAll).says(lacks(RIVAL)));

        report(&client, RIVAL, FUTURE + 1, 2, "l");
        let expected = diagnosis(&client, Counterparty);
        assert!(!expected.contains("_values"), "{expected}");
        for (energy, label) in [(3, "l"), (0, "estimated#1 l")] {
            report(&client, STRANGER, FUTURE + 1, energy, label);
            report(&client, SELLER, FUTURE, -energy, label);
            assert_eq!(diagnosis(&client, Counterparty), expected, "{label}");
        }

        report(&client, RIVAL, FUTURE + 1, 0, "estimated#1 l");
        assert!(diagnosis(&client, Counterparty).says(phrase!(r#""values of other meters were estimated""#)));
    }
}

#[test]
fn a_buyer_learns_of_its_sellers_gap_but_not_its_value() {
    let client = cluster(None);
    assert!(diagnosis(&client, Counterparty).says(lacks(SELLER)));

    report(&client, SELLER, FUTURE + 1, 0, "l");
    let expected = diagnosis(&client, Counterparty);
    report(&client, SELLER, FUTURE + 1, -900, "l");
    assert_eq!(diagnosis(&client, Counterparty), expected);
}

#[test]
fn a_partners_labels_are_never_named() {
    let client = cluster(None);
    report(&client, SELLER, FUTURE + 1, -7, "l");
    report(&client, SELLER, FUTURE, 3, "secret");

    let found = diagnosis(&client, Counterparty);
    assert!(found.says(lacks(SELLER)) && !found.contains("secret"), "{found}");
    assert!(diagnosis(&client, ReaderOfAll).says(phrase!(r#"(labelled \"secret\")"#)));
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

        // The route names only the nearest meter.
        assert!(diagnosis(&client, Operator).says(lacks(RIVAL)));
        report(&client, RIVAL, FUTURE + 1, 5, "l");

        let found = diagnosis(&client, Operator);
        assert!(found.says(phrase!("of other meters")), "{found}");
        assert!(
            !found.contains("stranger") && !found.contains("beyond"),
            "{found}"
        );
        assert!(diagnosis(&client, ReaderOfAll).says(lacks(STRANGER)));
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
    assert!(found.says(lacks(SELLER)) && !found.contains("turbine"), "{found}");
    assert!(diagnosis(&client, ReaderOfAll).says(lacks("coop/turbine")));
}

#[test]
fn a_backdated_rival_is_a_cause_only_once_the_buyer_has_signed_it() {
    let client = cluster(None);
    let other_buyer = "town/shop";
    client.must(&OperatorOfAll.key(), upsert(other_buyer, None, ""));
    client.must(
        &OperatorOfAll.key(),
        add(terms("rill", SELLER, other_buyer, FUTURE)),
    );

    let rival = add(terms("rival", SELLER, "coop/shed", FUTURE + 1));
    for (signer, is_cause) in [(Operator, false), (Counterparty, true)] {
        client.must(&signer.key(), rival.clone());
        let found = diagnosis(&client, Counterparty);
        assert_eq!(
            found.says(phrase!("another PPA, or a change of it, awaits")),
            is_cause,
            "{found}"
        );
        assert_eq!(
            found.says(phrase!("a new PPA that competes")),
            !is_cause,
            "{found}"
        );
    }
}

#[test]
fn a_buyer_who_consents_to_a_rivals_confirmation_cannot_check_a_guess_of_its_price() {
    let client = cluster(None);
    let offered = terms("rival", SELLER, RIVAL, FUTURE + 1);
    client.must(&Operator.key(), propose(offered.clone()));

    let shown = client
        .read_as(FarOperator, "contract.get", &json!({"contractId": "rival"}))
        .body;
    let confirm = |terms| Action::ConfirmContract {
        contract: offered.id.clone(),
        terms,
    };
    let confirmation = confirm(
        shown["terms"]
            .as_str()
            .and_then(ledger::Digest::parse)
            .expect("a digest"),
    );
    // The seller's past changes too, so it consents beside the rival.
    for signer in [FarOperator, Operator] {
        client.must(&signer.key(), confirmation.clone());
    }

    let waiting = client.read_as(Counterparty, "access.pending", &json!({})).body;
    let right_guess = confirm(offered.digest(shown["notice"].as_u64().expect("a notice")));
    assert_eq!(waiting["actions"][0]["digest"], confirmation.digest().to_string());
    assert_ne!(confirmation, right_guess);
    assert!(
        !waiting
            .to_string()
            .contains(shown["salt"].as_str().expect("a salt"))
    );

    client.must(&Counterparty.key(), confirmation);
    let shown = client
        .read_as(FarOperator, "contract.get", &json!({"contractId": "rival"}))
        .body;
    assert_eq!(shown["confirmed"], true);
}

#[test]
fn what_waits_is_reported_to_every_key_if_it_reaches_the_period() {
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

        for found in [Counterparty, ReaderOfAll].map(|actor| diagnosis(&client, actor)) {
            for part in [phrase!(r#"\"brook\", or a change of it"#), r#""code":"proposed""#] {
                assert_eq!(found.says(part), is_reported, "{found}");
            }
        }
    }
}
