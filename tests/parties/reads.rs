//! Private reads with real nodes: the page in a browser, the nodes' own tokens, and an import with only the
//! role `metering`.

use config::identity;
use ed25519_dalek::SigningKey;
use gridseal_client::reader_token;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::model::contract::{Delivery, Direction, Terms};
use ledger::{Action, Epoch, GramsCo2, Grant, MicroCurrency, Role, Settlement, Timestamp, Wh};
use serde_json::{Value, json};

use crate::api::browser::walk;
use crate::common::cluster::SOON;
use crate::common::parties::{Parties, Party};
use crate::common::{Output, eventually};

fn values(meter: &str, epoch: Epoch, energy: i64) -> Action {
    let settlements = vec![Settlement {
        meter: meter.parse().expect("an id"),
        epoch,
        consumption: Wh::new(energy).expect("small"),
        label: "l".parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    }];
    Action::Settle { settlements }
}

fn reader_of(key: &SigningKey, scope: &str) -> Grant {
    let (key, scope) = (identity::public(key), scope.parse().expect("a scope"));
    Grant {
        key,
        role: Role::Reader,
        scope,
    }
}

fn offer(valid_from: Epoch) -> Terms {
    Terms {
        id: "<img src=x onerror=alert(1)>'; $(id)".parse().expect("an id"),
        asset: "factory/hall".parse().expect("an id"),
        partner: "coop/roof".parse().expect("an id"),
        direction: Direction::From,
        delivery: Delivery::Matched,
        energy: Wh::new(2000).expect("small"),
        load_min: Wh::ZERO,
        load_max: None,
        energy_total: None,
        valid_from: Some(valid_from),
        valid_until: None,
        price: MicroCurrency::new(400_000).expect("small"),
    }
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_the_page_signs_in_and_lists_what_waits() {
    let parties = Parties::start("");
    let [coop, factory, grid] = &parties.all;
    let [operator, reader, buyer, auditor] =
        ["operator", "reader", "buyer", "auditor"].map(|name| coop.key(name));
    parties.grant(&operator, Role::Operator, "coop/");
    parties.grant(&operator, Role::Metering, "coop/");
    parties.grant(&buyer, Role::Operator, "factory/");
    parties.grant(&auditor, Role::Auditor, "*");
    let (cluster, now) = (coop.genesis().cluster(), coop.now());
    let [epoch, future] =
        [now.get() / 900_000 - 1, now.get() / 900_000 + 9].map(|at| Epoch::new(at).expect("an epoch"));
    let (asset, grant) = (
        "coop/roof".parse().expect("an id"),
        reader_of(&reader, "coop/roof"),
    );
    for action in [
        values("coop/roof", epoch, 4321),
        values("coop/cellar", epoch, 1),
        Action::Seal { asset, epoch },
        Action::Grant { grant: grant.clone() },
    ] {
        coop.submit(&operator, action).ok();
    }
    let (terms, priority, notice) = (offer(future), 1, 4);
    let proposed = factory
        .submit(
            &buyer,
            Action::ProposeContract {
                terms,
                priority,
                notice,
            },
        )
        .ok();
    let waiting = Action::Grant {
        grant: reader_of(&buyer, "*"),
    };
    coop.submit(&coop.admin(), waiting.clone()).ok();

    let token = |key| reader_token::issue(key, cluster, now.plus(3_600_000));
    let envelope = |nonce: u8, action| {
        let envelope = identity::sign_envelope(&operator, cluster, [nonce; 16], now.plus(840_000), action);
        base64url(&envelope.to_bytes())
    };
    let admin = grid.admin();
    let given = json!({
        "url": format!("http://{}", coop.api),
        "tokens": {
            "operator": token(&operator), "reader": token(&reader), "auditor": token(&auditor), "admin": token(&admin),
            "expired": reader_token::issue(&reader, cluster, Timestamp::ZERO),
        },
        "envelopes": { "late": envelope(1, values("coop/roof", epoch, 765)), "revoke": envelope(2, Action::Revoke { grant }) },
        "contract": offer(future).id.as_str(),
        "terms": proposed["terms"].as_str().expect("the name of the terms"),
        "digest": waiting.digest(),
    });
    let file = parties.dir.path().join("given.json");
    std::fs::write(&file, given.to_string()).expect("written");
    walk("browser_parties.py", &[&file.display().to_string()]);
    // Every token begins with this.
    assert!(!coop.log().contains("eyJ"), "{}", coop.log());
}

#[test]
#[ignore = "needs Chromium: run by `.ci/run`"]
fn external_the_page_shows_a_book_only_to_readers_of_its_market() {
    let mut parties = Parties::found_with("", &["--epoch-seconds=1"]);
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
    let coop = &parties.all[0];
    let [operator, member, observer] = ["operator", "member", "observer"].map(|name| coop.key(name));
    parties.grant(&operator, Role::Operator, "*");
    let call = |action: &str, body: Value| {
        std::fs::write(coop.dir.join("body.json"), body.to_string()).expect("written");
        let Output { code, stderr, .. } = coop.run(&["call", action, "@body.json", "--key", "operator"]);
        assert!(code == 0 || stderr.contains("gate_closed"), "{stderr}");
        code == 0
    };
    let terms = json!({"marketId": "m", "gate": 0, "max_energy": 1000, "min_price": 0, "max_price": 400_000,
        "imbalance_buy": 400_000, "imbalance_sell": 0});
    call("market.open", terms);
    call(
        "asset.upsertMany",
        json!([{"assetId": "roof"}, {"assetId": "bakery"}]),
    );
    call(
        "market.admit",
        json!({"marketId": "m", "assets": ["roof", "bakery"]}),
    );
    eventually("orders arrive before their gate", SOON, || {
        let epoch = coop.now().get() / 1000 + 3;
        let lists = [("roof", "offer", 100_000), ("bakery", "bid", 200_000)].map(|(asset, side, price)| {
            let orders = json!([{"side": side, "energy": 1000, "price": price}]);
            json!({"marketId": "m", "assetId": asset, "epoch": epoch, "revision": 1, "orders": orders})
        });
        call("market.setOrdersMany", json!(lists)).then_some(())
    });
    let [member, observer] = [(member, "roof"), (observer, "m")].map(|(key, scope)| {
        let grant = reader_of(&key, scope);
        coop.submit(&operator, Action::Grant { grant }).ok();
        reader_token::issue(&key, coop.genesis().cluster(), coop.now().plus(3_600_000))
    });
    let (url, genesis) = (format!("http://{}", coop.api), coop.dir.join("data/genesis.json"));
    walk(
        "browser_market.py",
        &[&url, &genesis.display().to_string(), &member, &observer],
    );
}

#[test]
fn nodes_ask_each_other_with_their_own_tokens() {
    let parties = Parties::start("");
    let coop = &parties.all[0];
    let expected = json!([1, 2, 3].map(|node| json!({"node": node, "epoch": null})));
    eventually("all nodes answer in time", SOON, || {
        let nodes = coop
            .read(&coop.admin(), "cluster.certifiedEpochs", &json!({}))
            .ok();
        println!("{nodes}");
        (nodes == expected).then_some(())
    });
}

/// With this many meters and epochs, an import that may read everything looks its values up in their
/// upstreams' journals.
#[test]
fn an_import_with_the_role_metering_finds_its_own_values() {
    let parties = Parties::start("");
    let coop = &parties.all[0];
    parties.grant(&coop.key("meter.key"), Role::Metering, "AT*");
    let row = |n: u32| {
        let clock = |quarter: u32| format!("{:02}:{:02}", quarter / 4, quarter % 4 * 15);
        let (meter, from, to) = (n / 6, clock(n % 6), clock(n % 6 + 1));
        format!("AT002000000000000000000000009990{meter};01.06.2026;{from};{to};0,1\n")
    };
    let file = "Zählpunkt;Datum;Zeit von (Europe/Vienna);Zeit bis;Verbrauch [kWh]\n".to_owned()
        + &(0..30).map(row).collect::<String>();
    std::fs::write(coop.dir.join("day.csv"), file).expect("written");
    for (new, known) in [(30, 0), (0, 30)] {
        let summary = coop.ok(&["import", "day.csv", "--key", "meter.key", "--json"]);
        let summary: serde_json::Value = summary.parse().expect("JSON");
        assert_eq!([&summary["new"], &summary["known"]], [new, known], "{summary}");
    }
}
