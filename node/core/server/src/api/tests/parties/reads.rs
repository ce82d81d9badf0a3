//! What filtered reads leave out, and that their counts and pages don't give it away.

use serde_json::json;

use super::*;
use crate::api::guard;
use crate::api::http::Route;
use crate::api::http::spec::Access;

fn names<'a>(list: &'a Value, field: &str) -> Vec<&'a str> {
    let items = list.as_array().expect("a list").iter();
    items.map(|item| item[field].as_str().expect("a name")).collect()
}

#[test]
fn lists_are_paged_after_they_are_filtered() {
    let client = Client::joint();
    let page = |offset| client.read_as(Reader, "asset.find", &json!({ "limit": 1, "offset": offset }));
    assert_eq!(names(&page(0).body, "assetId"), ["coop/house"]);
    assert_eq!(page(0).headers["gridseal-next"], "1");
    assert_eq!(names(&page(1).body, "assetId"), ["coop/roof"]);
    assert!(!page(1).headers.contains_key("gridseal-next"));
    let contracts = client.read_as(Listed, "contract.list", &json!({ "limit": 2 }));
    assert_eq!(names(&contracts.body, "contractId"), ["deal", "offer"]);
    assert!(!contracts.headers.contains_key("gridseal-next"));
}

#[test]
fn metering_sees_a_journal_of_only_its_values() {
    let client = Client::joint();
    let journal = |actor, asset, limit| {
        let body = json!({ "assetId": asset, "epoch": SEALED, "limit": limit });
        client.read_as(actor, "balancing.journal", &body)
    };
    let own = journal(Metering, "coop/roof", 2);
    assert_eq!(names(&own.body["statements"], "kind"), ["metered", "metered"]);
    assert_eq!(own.body["watermark"], 1, "the second is late");
    assert!(!own.headers.contains_key("gridseal-next"));
    let first = journal(Metering, "coop/roof", 1);
    assert_eq!(first.body["statements"], json!([own.body["statements"][0]]));
    assert_eq!(first.headers["gridseal-next"], "1");
    assert!(names(&journal(Reader, "coop/roof", 99).body["statements"], "kind").contains(&"contract"));
    // The group's journal has the values of a member that it doesn't meter.
    assert_eq!(journal(Metering, "coop/house", 99).body["statements"], json!([]));
}

#[test]
fn values_are_read_together_only_if_every_meter_may_be_read() {
    let client = Client::joint();
    let read = |assets: &[&str]| {
        let body = json!({ "assets": assets, "epochs": [SEALED] });
        client.read_as(Metering, "balancing.metered", &body)
    };
    // The group's journal has the values of a member that the key doesn't meter.
    let own = read(&["coop/house", "coop/roof"]);
    assert_eq!(names(&own.body[0]["statements"], "meter"), ["coop/roof"; 2]);
    assert_eq!(read(&["coop/roof", "ann/flat"]).result(), "missing_role");
}

#[test]
fn figures_of_trades_and_of_the_whole_ledger_are_left_out() {
    let client = Client::joint();
    let course = |actor| {
        client
            .read_as(actor, "balancing.course", &json!({ "assetId": "coop/roof" }))
            .body
    };
    assert!(course(Reader)[1]["gave"].is_number());
    assert_eq!(
        course(Metering)[1],
        json!({ "epoch": SEALED, "time": SEALED * EPOCH_MS })
    );
    let epochs = |actor| client.read_as(actor, "balancing.epochs", &json!({})).body;
    assert!(epochs(ReaderOfAll)[0]["statements"].is_number());
    assert_eq!(
        epochs(Operator)[0],
        json!({ "epoch": OPEN, "time": OPEN * EPOCH_MS, "archived": false, "certified": false })
    );
}

#[test]
fn a_scope_that_matches_the_id_of_the_root_does_not_reveal_its_journal() {
    let client = Client::joint();
    let grant = grant(Stranger.public(), Role::Operator, "e*");
    client.by_admins(Action::Grant { grant });
    let body = json!({ "assetId": ledger::ROOT.as_str(), "epoch": SEALED });
    let got = client.read_as(Stranger, "balancing.journal", &body);
    assert_eq!(
        (got.result(), &got.body["error"]["scope"]),
        ("missing_role", &json!("*"))
    );
    assert_eq!(client.read_as(Stranger, "asset.find", &json!({})).body, json!([]));
}

#[test]
fn a_route_without_a_scope_is_closed() {
    let client = Client::joint();
    for spec in protocol::request::ALL
        .iter()
        .filter(|spec| spec.access != Access::Write)
    {
        let route = Route::from_spec(*spec);
        let refused = guard::token(&*client.solo, &route, &Default::default()).err();
        assert_eq!(refused.map(|error| error.status().1), Some("route_closed"));
    }
}

/// The actors that get a nonempty list in this field.
fn shown_to(client: &Client, action: &str, body: &Value, field: &str) -> Vec<Actor> {
    let is_shown = |actor: &Actor| !client.read_as(*actor, action, body).body[field][0].is_null();
    ACTORS.into_iter().filter(is_shown).collect()
}

#[test]
fn pending_actions_are_shown_only_to_those_concerned() {
    let client = Client::joint();
    let late = settle("coop/roof", 5, 9);
    let Outcome::Pending { action: alias, .. } = client.must(&Metering.key(), late.clone()) else {
        panic!("the value is older than the correction window");
    };
    client.by_admins(Action::SetAuditRule {
        asset: id("coop/house"),
        approvals: 1,
        auditors: [FarAuditor.public()].into(),
    });
    client.must(&Metering.key(), settle("coop/house", OPEN, 1));
    let shown = |body: Value, field| shown_to(&client, "access.pending", &body, field);
    let concerned = [Operator, Metering, OperatorOfAll, Counterparty, Admin];
    assert_eq!(shown(json!({ "digest": alias }), "actions"), concerned);
    // The plain digest would confirm a guess of the value.
    assert_eq!(shown(json!({ "digest": late.digest() }), "actions"), []);
    assert_eq!(
        shown(json!({ "key": Counterparty.public() }), "actions"),
        concerned
    );
    // Without `key`, each caller gets the pending actions that lack its own signature.
    assert_eq!(
        shown(json!({}), "actions"),
        [Operator, OperatorOfAll, Counterparty, Admin]
    );
    assert_eq!(shown(json!({}), "proposals"), [Operator, OperatorOfAll]);
    assert_eq!(shown(json!({}), "approvals"), [FarAuditor]);
    assert_eq!(
        shown(json!({ "key": Operator.public() }), "proposals"),
        [
            Operator,
            Reader,
            Auditor,
            OperatorOfAll,
            ReaderOfAll,
            AuditorOfAll,
            Counterparty,
            Listed
        ]
    );
    assert_eq!(
        shown(json!({ "key": FarAuditor.public() }), "approvals"),
        [
            Operator,
            Reader,
            Auditor,
            FarAuditor,
            OperatorOfAll,
            ReaderOfAll,
            AuditorOfAll
        ]
    );
}

#[test]
fn a_grant_is_shown_to_its_holder_its_operators_the_admins_and_readers_of_everything() {
    let body = json!({ "key": Metering.public() });
    assert_eq!(
        shown_to(&Client::joint(), "access.list", &body, "grants"),
        [
            Operator,
            Metering,
            OperatorOfAll,
            ReaderOfAll,
            AuditorOfAll,
            Admin
        ]
    );
}
