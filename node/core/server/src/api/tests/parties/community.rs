//! Billing runs in a jointly founded cluster: what keeps a month from being billed, and who reads the result.

use ::community::{Direction, Rate, Schedule, When};
use serde_json::json;

use super::*;
use crate::api::tests::schemas::assert_promised;
use crate::community::example::{self, EPOCHS, START, record, seal, sealed_values, value};

/// It may read the member `flat`, and nothing else of the community.
const TENANT: Actor = FarReader;

impl Client {
    fn community(sealed: std::ops::Range<u64>) -> Client {
        let client = Client::joint();
        client.apply_terms(&example::terms());
        client.all(sealed_values(sealed));
        client.all([Action::Grant {
            grant: grant(TENANT.public(), Role::Reader, "coop/member/flat"),
        }]);
        client
    }

    fn apply_terms(&self, terms: &::community::Terms) {
        let actions = example::apply(&self.solo.ledger.read(), terms);
        self.all(actions);
    }

    /// Signs each action with all the keys that it needs.
    fn all(&self, actions: impl IntoIterator<Item = Action>) {
        for action in actions {
            let author = if action.books_values() {
                Metering
            } else {
                OperatorOfAll
            };
            if matches!(self.must(&author.key(), action.clone()), Outcome::Pending { .. }) {
                self.by_admins(action);
            }
        }
    }

    fn ask(&self, actor: Actor, action: &str, mut params: Value) -> Got {
        let action = format!("community.{action}");
        if action != "community.list" {
            params["community"] = json!("coop/community");
        }
        let got = self.read_as(actor, &action, &params);
        if got.status.is_success() {
            assert_promised(&action, &got.body);
        }
        got
    }

    fn final_run(&self, month: &str) -> Value {
        self.ask(Operator, "run", json!({ "month": month, "final": true }))
            .body
    }

    /// Bills a month, and returns the flat's total.
    fn bill(&self, month: &str) -> Value {
        let run = self.final_run(month);
        self.must(&Operator.key(), record(&run));
        run["invoices"][0]["total"].clone()
    }

    /// The names of the causes that stop a month's final run.
    #[track_caller]
    fn open_causes(&self, month: &str) -> Value {
        let run = self.final_run(month);
        assert_eq!(run["obstacle"]["code"], "has_causes");
        assert!(run["record"].is_null());
        let causes = run["causes"].as_array().expect("a list");
        causes.iter().map(|cause| cause["name"].clone()).collect()
    }

    /// Bills a month despite these causes, and returns the run.
    fn bill_despite(&self, month: &str, accept: &[&str]) -> Value {
        let params = json!({ "month": month, "final": true, "accept": accept });
        let run = self.ask(Operator, "run", params).body;
        self.must(&Operator.key(), record(&run));
        run
    }

    /// Checks that exactly this gap stops a month's run, and then bills it anyway.
    #[track_caller]
    fn bill_over_gap(&self, month: &str, (meter, day, epochs): (&str, &str, u32)) -> Value {
        let refused = self.final_run(month);
        assert_eq!(refused["obstacle"]["code"], "missing_values");
        assert_eq!(
            refused["completeness"]["missing"],
            json!([{ "meter": meter, "member": "roof", "days": [{ "day": day, "epochs": epochs }] }])
        );
        let params = json!({ "month": month, "final": true, "allow_missing": true });
        let run = self.ask(Operator, "run", params).body;
        self.must(&Operator.key(), record(&run));
        run
    }
}

#[test]
fn a_final_run_names_what_it_lacks() {
    let client = Client::community(START + 2..EPOCHS.end);
    let obstacle = |month| client.final_run(month)["obstacle"]["code"].clone();
    assert_eq!(obstacle("2023-11"), "month_not_ended");
    assert_eq!(obstacle("2023-09"), "earlier_month");
    for outside in ["2023-07", "2023-12"] {
        assert_eq!(client.final_run(outside)["error"]["code"], "cannot_bill");
    }
    client.all([
        value("flat", START, 0, "l"),
        value("flat", START + 1, 7, "l"),
        value("flat", START + 1, 0, "estimated#1 l"),
    ]);
    assert_eq!(obstacle("2023-08"), "unsealed");
    // An unsealed value outside the community doesn't block the billing run.
    client.all([seal(START), seal(START + 1)]);
    client.must(&MeteringOfAll.key(), settle("far/meter", START, 5));
    assert_eq!(obstacle("2023-08"), "missing_values");

    let lacks = |actor| {
        client
            .ask(actor, "completeness", json!({ "month": "2023-08" }))
            .body["completeness"]
            .take()
    };
    let days = |id: &str, epochs: u32| json!([{ "meter": id, "member": id, "days": [{ "day": "2023-08-31", "epochs": epochs }] }]);
    assert_eq!(lacks(Operator)["missing"], days("roof", 2));
    assert_eq!(lacks(TENANT)["missing"], json!([]));
    assert_eq!(lacks(TENANT)["estimated"], days("flat", 1));

    let run = client
        .ask(
            Operator,
            "run",
            json!({ "month": "2023-08", "final": true, "allow_missing": true }),
        )
        .body;
    assert_eq!(run["invoices"][0]["is_incomplete"], true);
    client.must(&Operator.key(), record(&run));
    client.all(sealed_values(START..START + 2));
    assert_eq!(lacks(Operator)["complete"], true);
    assert_eq!(client.bill("2023-09"), 80 + 40);
}

#[test]
fn an_earlier_start_needs_its_values_and_can_be_taken_back() {
    let (client, mut late) = (Client::community(START + 1..EPOCHS.end), example::terms());
    late.start = START + 4;
    let change = |terms: &::community::Terms| {
        client.apply_terms(terms);
        client.all((START + 1..EPOCHS.end).map(seal));
    };
    change(&late);
    assert_eq!(client.bill("2023-09"), 80);
    change(&example::terms());
    assert_eq!(client.final_run("2023-10")["obstacle"]["code"], "missing_values");
    client.all(sealed_values(START..START + 1));
    assert_eq!(client.bill("2023-10"), 80);
    change(&late);
    assert_eq!(client.final_run("2023-11")["invoices"][0]["total"], -80);
}

#[test]
fn a_start_that_is_postponed_after_a_run_skips_the_months_between() {
    let (client, mut postponed) = (Client::community(EPOCHS), example::terms());
    assert_eq!(client.bill("2023-08"), 80);
    postponed.start = START + 4 + 30 * 96;
    client.apply_terms(&postponed);
    assert_eq!(client.bill("2023-10"), -80);
    client.apply_terms(&example::terms());
    assert_eq!(client.final_run("2023-11")["invoices"][0]["total"], 80 + 80);
}

#[test]
fn a_meter_that_reports_only_one_of_its_directions_lacks_values() {
    let client = Client::community(START..START + 4);
    let mut terms = example::terms();
    terms.members[1].meters[0].direction = Some(Direction::Both);
    client.apply_terms(&terms);
    client.all(EPOCHS.flat_map(|at| {
        [
            value("roof", at, 10, "load"),
            value("flat", at, 2000, "l"),
            seal(at),
        ]
    }));
    assert_eq!(client.bill("2023-08"), 160);
    let run = client.final_run("2023-09");
    assert_eq!(run["obstacle"]["code"], "missing_values");
    assert_eq!(
        run["completeness"]["missing"],
        json!([{ "meter": "roof", "member": "roof", "direction": "fed-in", "days": [{ "day": "2023-09-01", "epochs": 4 }] }])
    );
    client.all(sealed_values(START + 4..EPOCHS.end));
    assert_eq!(client.bill("2023-09"), 80);
}

#[test]
fn a_declared_register_is_missing_although_it_never_had_a_value() {
    let (client, mut terms) = (Client::community(START..START), example::terms());
    terms.registers.push((terms.members[1].meters[0].clone(), 2));
    client.apply_terms(&terms);
    client.all(EPOCHS.flat_map(|at| {
        [
            value("roof", at, 10, "load"),
            value("flat", at, 1000, "l"),
            seal(at),
        ]
    }));
    // A label that marks an estimate doesn't count as a register, but a value of 0 does.
    client.all([
        value("roof", START, 0, "estimated#1 load"),
        value("roof", START + 3, 0, "l"),
        seal(START),
        seal(START + 3),
    ]);
    let run = client.bill_over_gap("2023-08", ("roof", "2023-08-31", 3));
    assert_eq!(run["invoices"][1]["missing"][0]["quarter_hours"], 3);
    assert_eq!(client.final_run("2023-09")["obstacle"]["code"], "missing_values");
    client.all(sealed_values(EPOCHS));
    assert_eq!(client.bill("2023-09"), 80 + 80);
}

#[test]
fn each_gap_in_a_billed_month_stops_exactly_one_run() {
    for was_complete in [true, false] {
        let client = Client::community(EPOCHS);
        let add_shed = |from: u64| {
            let mut terms = example::terms();
            terms.members[1]
                .meters
                .push(example::meter("shed", from..START + 4, Direction::Net));
            client.apply_terms(&terms);
            client.all(EPOCHS.map(seal));
        };
        if was_complete {
            client.bill("2023-08");
        } else {
            add_shed(START + 3);
            client.bill_over_gap("2023-08", ("shed", "2023-08-31", 1));
        }
        // One quarter-hour gets its value, and another one of the same day now lacks it.
        add_shed(START + 2);
        client.all([value("shed", START + 3, 0, "l"), seal(START + 3)]);
        client.bill_over_gap("2023-09", ("shed", "2023-08-31", 1));
        client.all([value("flat", START, 2000, "l"), seal(START)]);
        assert_eq!(client.bill("2023-10"), 20);
    }
}

#[test]
fn a_run_records_what_it_accepts_and_directions_need_no_admin() {
    let client = Client::community(EPOCHS);
    let mut unstated = example::terms();
    unstated.members[1].meters[0].direction = None;
    client.apply_terms(&unstated);
    assert_eq!(client.open_causes("2023-08"), json!(["unstated-direction"]));
    let unknown = client.ask(
        Operator,
        "run",
        json!({ "month": "2023-08", "final": true, "accept": "all" }),
    );
    assert_eq!(unknown.body["error"]["field"], "accept");

    let run = client.bill_despite("2023-08", &["unstated-direction", "no-members"]);
    assert_eq!(run["accepted"], json!(["unstated-direction"]));
    let changes = example::apply(&client.solo.ledger.read(), &example::terms());
    for change in changes {
        assert!(!matches!(
            client.must(&Operator.key(), change),
            Outcome::Pending { .. }
        ));
    }

    let again = client.final_run("2023-08");
    assert_eq!(
        (&again["root"], &again["accepted"]),
        (&run["root"], &run["accepted"])
    );
    assert_eq!(client.bill("2023-09"), 80);
}

#[test]
fn a_former_members_values_stop_only_one_run() {
    let client = Client::community(EPOCHS);
    let mut terms = example::terms();
    terms.members[0].span.end = START + 2;
    terms.members[0].meters[0].span.end = START + 2;
    terms.agreements[0].span.end = START + 2;
    client.apply_terms(&terms);
    client.all(EPOCHS.map(seal));

    assert_eq!(client.open_causes("2023-08"), json!(["unassigned-values"]));
    client.bill_despite("2023-08", &["unassigned-values"]);
    assert!(client.final_run("2023-09")["record"].is_string());
}

#[test]
fn a_missing_price_is_not_zero() {
    let (client, mut terms) = (Client::community(EPOCHS), example::terms());
    let spot = Rate::Series {
        name: "spot".to_owned(),
        times: 1_000_000,
        plus: 0,
    };
    terms.agreements[0].price = Schedule::new(vec![(When::default(), spot)]);
    client.apply_terms(&terms);
    assert_eq!(client.final_run("2023-08")["error"]["code"], "cannot_bill");
    let lacks = client
        .ask(Operator, "completeness", json!({ "month": "2023-08" }))
        .body;
    assert!(
        lacks["completeness"]["prices"]
            .to_string()
            .contains("2023-08-31 23:00"),
        "{lacks}"
    );
}

#[test]
fn a_month_is_billed_once_and_its_terms_then_need_the_admins() {
    let (client, mut terms) = (Client::community(EPOCHS), example::terms());
    let outdated = record(&client.final_run("2023-08"));
    terms.agreements[0].price = Schedule::fixed(100_000);
    client.apply_terms(&terms);
    assert_eq!(client.act(Operator, outdated).result(), "record_conflict");

    let rival = record(&client.final_run("2023-08"));
    let mut unsigned = rival.clone();
    if let Action::Record {
        record: ledger::model::record::Record::Run { signatures, .. },
        ..
    } = &mut unsigned
    {
        signatures.clear();
    }
    assert_eq!(client.act(Operator, unsigned).result(), "run_unconfirmed");
    assert_eq!(client.bill("2023-08"), 40);
    assert_eq!(client.act(Operator, rival).result(), "record_conflict");

    let change = example::apply(&client.solo.ledger.read(), &example::terms()).remove(0);
    assert_eq!(client.act(Operator, change.clone()).result(), "pending");
    assert_eq!(client.bill("2023-09"), 40);
    client.by_admins(change);
    assert_eq!(client.bill("2023-10"), 40 + 40);
    assert_eq!(client.final_run("2023-08")["invoices"][0]["total"], 40);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_member_reads_only_its_own_invoices() {
    let client = Client::community(EPOCHS);
    client.bill("2023-08");
    let (month, of) = (
        json!({ "month": "2023-08" }),
        |member: &str| json!({ "month": "2023-08", "member": member }),
    );
    for (action, params, is_tenants) in [
        ("records", json!({ "content": true }), false),
        ("run", month.clone(), false),
        ("proofs", month.clone(), false),
        ("invoice", of("roof"), false),
        ("runs", json!({ "member": "roof" }), false),
        ("invoice", of("coop/member/flat"), true),
        ("completeness", month, true),
    ] {
        for actor in ACTORS {
            let may = actor.is_in(&[&[Operator, Reader, Auditor], ALL]) || (is_tenants && actor == TENANT);
            let status = client.ask(actor, action, params.clone()).status.as_u16();
            assert!(
                matches!((may, status), (true, 200) | (false, 401 | 403)),
                "{actor:?} gets {status} for {action}"
            );
        }
    }
    let listed = client.ask(TENANT, "list", json!({})).body["communities"][0].take();
    assert_eq!(listed["members"], json!(["coop/member/flat"]));
    assert_eq!(listed["months"], json!(["2023-08", "2023-09"]));
    assert_eq!(
        client.ask(Counterparty, "list", json!({})).body["communities"],
        json!([])
    );
    assert_eq!(
        client.ask(Counterparty, "runs", json!({})).body["runs"],
        json!([])
    );
    assert_eq!(
        client.ask(TENANT, "runs", json!({ "member": "flat" })).body["runs"][0]["total"],
        80
    );

    // It turns out that the tenant had left earlier, so the invoice has somebody else's values.
    let mut terms = example::terms();
    terms.members[0].meters[0].span.end = START + 2;
    client.apply_terms(&terms);
    assert_eq!(client.ask(TENANT, "invoice", of("flat")).result(), "missing_role");
    assert_eq!(
        client.ask(Operator, "invoice", of("flat")).body["invoice"]["total"],
        80
    );
    assert_eq!(client.final_run("2023-09")["obstacle"]["code"], "unsealed");
    client.all(EPOCHS.map(seal));
    let run = client.bill_despite("2023-09", &["missing-meter", "unassigned-values"]);
    assert_eq!(run["invoices"][0]["total"], -40);
}
