//! What each party learns about the order in which a lifetime cap from before rules 6 was used up.

use ed25519_dalek::SigningKey;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::{Action, Epoch, GramsCo2, MicroCurrency, Role, Settlement, Wh};
use phrases::{Says as _, phrase};
use serde_json::json;

use crate::common::parties::{Parties, Party};

/// A seller and a buyer with a cap of 3 Wh. In the second of two epochs, both have that much.
struct Pair {
    name: &'static str,
    /// Their energy in the first epoch.
    fed_in: i64,
    drawn: i64,
    /// Whether the first epoch's values come after the second was sealed.
    is_late: bool,
}

const PAIRS: [Pair; 4] = [
    Pair {
        name: "lost",
        fed_in: 3,
        drawn: 3,
        is_late: true,
    },
    Pair {
        name: "dark",
        fed_in: 0,
        drawn: 3,
        is_late: true,
    },
    Pair {
        name: "away",
        fed_in: 3,
        drawn: 0,
        is_late: true,
    },
    Pair {
        name: "tidy",
        fed_in: 1,
        drawn: 1,
        is_late: false,
    },
];

fn sale(id: &str, seller: &str, buyer: &str, first: Epoch, cap: Option<Wh>) -> Action {
    let terms = Terms {
        id: id.parse().expect("an id"),
        asset: seller.parse().expect("an id"),
        partner: buyer.parse().expect("an id"),
        direction: Direction::To,
        delivery: Delivery::Matched,
        energy: Wh::new(10).expect("small"),
        load_min: Wh::ZERO,
        load_max: None,
        energy_total: cap,
        valid_from: Some(first),
        valid_until: None,
        price: MicroCurrency::ZERO,
    };
    Action::AddContract {
        terms,
        status: Status::Active,
        priority: 1,
    }
}

fn book_and_seal(party: &Party, key: &SigningKey, pair: &str, epoch: Epoch, fed_in: i64, drawn: i64) {
    let total = |owner: &str, energy| Settlement {
        meter: format!("{owner}/{pair}").parse().expect("an id"),
        epoch,
        consumption: Wh::new(energy).expect("small"),
        label: "l".parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    };
    let totals = vec![total("coop", -fed_in), total("factory", drawn)];

    for action in [
        Action::SetTotals { totals },
        Action::SealEpoch { epoch, under: None },
    ] {
        let done = party.submit(key, action).ok();
        assert!(done["pending"].is_null(), "{done}");
    }
}

/// Only a cap from before rules 6 depends on the order of sealing.
#[test]
fn its_two_parties_learn_the_order_of_a_cap_and_a_rival_only_whom_to_ask() {
    let mut parties = Parties::found_under(5);
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
    let coop = &parties.all[0];
    let shown = coop.run(&["rules", "show"]).stdout;
    assert!(
        shown.contains("guess"),
        "a private cluster is told what rules 5 reveal: {shown}"
    );

    let [all, seller, buyer, neighbour] = ["all", "seller", "buyer", "neighbour"].map(|name| coop.key(name));
    parties.grant(&all, Role::Operator, "*");
    parties.grant(&all, Role::Metering, "*");
    parties.grant(&seller, Role::Reader, "coop/");
    parties.grant(&buyer, Role::Reader, "factory/");
    parties.grant(&neighbour, Role::Reader, "grid/");

    let now = coop.now().get() / 900_000;
    let [first, second] = [now - 2, now - 1].map(|number| Epoch::new(number).expect("an epoch"));
    let create = |asset: &str| {
        let action = Action::UpsertAsset {
            asset: asset.parse().expect("an id"),
            kind: None,
            rule: None,
            metadata: [].into(),
        };
        coop.submit(&all, action).ok();
    };
    for Pair { name, .. } in PAIRS {
        let [roof, hall] = ["coop", "factory"].map(|owner| format!("{owner}/{name}"));
        create(&roof);
        create(&hall);
        coop.submit(&all, sale(name, &roof, &hall, first, Wh::new(3).ok()))
            .ok();
    }
    create("grid/barn");
    coop.submit(&all, sale("rest", "coop/lost", "grid/barn", first, None))
        .ok();

    for pair in PAIRS.iter().filter(|pair| !pair.is_late) {
        book_and_seal(coop, &all, pair.name, first, pair.fed_in, pair.drawn);
    }
    for pair in &PAIRS {
        book_and_seal(coop, &all, pair.name, second, 3, 3);
    }
    for pair in PAIRS.iter().filter(|pair| pair.is_late) {
        book_and_seal(coop, &all, pair.name, first, pair.fed_in, pair.drawn);
    }

    let diagnosis = |key, asset: &str| {
        let period = json!({"assetId": asset, "from": first, "to": first});
        coop.read(key, "balancing.diagnosis", &period).ok().to_string()
    };
    for (key, owner) in [(&all, "factory"), (&buyer, "factory"), (&seller, "coop")] {
        assert!(diagnosis(key, &format!("{owner}/lost")).contains("cap_out_of_order"));
        for pair in ["dark", "away", "tidy"] {
            let found = diagnosis(key, &format!("{owner}/{pair}"));
            assert!(
                found.contains("cap_used_up") && !found.contains(r#""warning":true"#),
                "{found}"
            );
        }
    }

    // The capped PPA can change the neighbour's bill, but its terms and its buyer are a secret from it.
    assert!(diagnosis(&all, "grid/barn").contains("cap_out_of_order"));
    let found = diagnosis(&neighbour, "grid/barn");
    assert!(
        found.contains("cap_out_of_order")
            && found.says(phrase!("another PPA"))
            && !found.contains("factory/"),
        "{found}"
    );
}
