//! The checkers of bills, events, readings, audits and billing runs accept correct responses, and name each
//! single defect.

use std::collections::BTreeMap;

use bytes::Bytes;
use checkers::history::services::{Audit, BillingRun, EventBatch, Forwarded, IssuedBill, Services};
use checkers::history::{History, Operation, Outcome, write_response};
use checkers::oracle::book::Book;
use checkers::oracle::comparison::Payload;
use checkers::services::{Findings, audit, billing, bills, events, forward, readings};
use ledger::Body;
use ledger::state::rules_version::NEWEST;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::answers::Node;
use super::common::{Cluster, attestation, node_key, script};
use super::log::Compared;

/// A roof sells to a flat in epoch 7. The flat's value is corrected, and then comes one that is not sealed.
const TRADE: [&str; 9] = [
    "contract sun roof->coop/member/flat 900 matched price=200000",
    "total roof 7 -1000",
    "total coop/member/flat 7 600",
    "epoch 7",
    "certify",
    "total coop/member/flat 7 700",
    "epoch 7",
    "certify",
    "total coop/member/flat 7 705",
];
const FLAT: &str = "coop/member/flat";

/// Runs script lines, and returns the log index of each. `certify` has two nodes sign the newest
/// block.
fn run(lines: &[&str]) -> (Cluster, Vec<u64>) {
    let mut cluster = Cluster::with_rules(NEWEST);
    let apply = |line: &&str| {
        if let Some(action) = script::parse(line) {
            assert_eq!(cluster.act(action).refusal(), None, "{line}");
        } else {
            let header = &cluster.ledger.head().expect("a block").header;
            let attestations = [1, 2]
                .map(|node| attestation(node, &node_key(node), header))
                .into();
            cluster.apply(Body::Attestations { attestations });
        }
        cluster.index
    };
    let indexes = lines.iter().map(apply).collect();
    (cluster, indexes)
}

fn log_and_book(cluster: &Cluster) -> (BTreeMap<u64, Payload>, Book) {
    let entries = cluster.log.iter();
    let log = entries
        .map(|(index, bytes)| (*index, Payload::App(Bytes::from(bytes.clone()))))
        .collect();
    let book = Compared::of(&log).book;
    (log, book)
}

#[track_caller]
fn assert_met(findings: &Findings, compared: u64) {
    assert_eq!((&findings.violations[..], findings.compared), (&[][..], compared));
}

#[track_caller]
fn assert_violated(findings: &Findings, part: &str) {
    let is_named = findings.violations.iter().any(|(_, what)| what.says(part));
    assert!(is_named, "`{part}` in {:?}", findings.violations);
}

/// A part of the expected message, and a function that introduces the defect.
type Defect<T> = (&'static str, fn(&mut T));

/// The flat's bill for epochs 6 to 8, as n2 returned it.
fn issued(bill: Value, verified: Result<Value, String>) -> IssuedBill {
    IssuedBill {
        at_ms: 9,
        node: 2,
        asset: FLAT.to_owned(),
        epochs: 6..=8,
        known_index: 0,
        bill,
        verified,
    }
}

#[test]
fn a_forwarded_meter_has_what_it_measured_in_each_epoch() {
    let book = log_and_book(&run(&TRADE).0).1;
    let check = |meter: &str, drawn: &[(u64, i128)]| {
        let (mut services, mut forwarded) = (Services::default(), Forwarded::default());
        (forwarded.meter, forwarded.drawn) = (meter.to_owned(), drawn.iter().copied().collect());
        services.forwarded.push(forwarded);
        forward::check(&services, &book)
    };
    assert_met(&check(FLAT, &[(7, 705), (8, 0)]), 2);
    assert_met(&check("roof", &[(7, -1_000)]), 1);
    let shifted = check(FLAT, &[(8, 705)]);
    assert_violated(&shifted, phrase!("0 Wh in epoch 7, but 705 Wh"));
    assert_violated(&shifted, phrase!("705 Wh in epoch 8, but 0 Wh"));
}

#[test]
fn a_bill_must_verify_and_equal_the_newest_certified_seals() {
    let bill_after = |lines: &[&str]| {
        let params = json!({"assetId": FLAT, "from": 6, "to": 8});
        Node::of(run(lines).0).ask("balancing.bill", &params)["bill"].take()
    };
    let (cluster, indexes) = run(&TRADE);
    let book = log_and_book(&cluster).1;
    let check = |bill: &Value, verified: Result<Value, String>| {
        let services = Services {
            bills: vec![issued(bill.clone(), verified)],
            ..Services::default()
        };
        bills::check(&services, &book)
    };
    let (earlier, bill) = (bill_after(&TRADE[..7]), bill_after(&TRADE));
    assert_eq!(
        (&earlier["due"], &bill["due"]),
        (&json!("0.120000"), &json!("0.140000"))
    );
    assert_met(&check(&earlier, Ok(earlier.clone())), 1);
    assert_met(&check(&bill, Ok(bill.clone())), 1);

    assert_violated(
        &check(&bill, Ok(earlier.clone())),
        phrase!("differs from the bill that its proof gives"),
    );
    assert_violated(&check(&bill, Err("why".into())), phrase!("doesn't verify: why"));
    let mut unlinked = bill.clone();
    unlinked["unlinkedBlock"] = json!(indexes[6]);
    assert_violated(
        &check(&unlinked, Err("why".into())),
        phrase!("doesn't verify: why"),
    );
    let mut services = Services {
        bills: vec![issued(unlinked, Err("why".into()))],
        ..Services::default()
    };
    let mut changed = book.clone();
    changed.blocks.get_mut(&indexes[6]).unwrap().voters[0].pop();
    assert_met(&bills::check(&services, &changed), 1);

    services.bills = vec![issued(earlier.clone(), Ok(earlier.clone()))];
    services.bills[0].known_index = indexes[6];
    assert_met(&bills::check(&services, &book), 1);
    services.bills[0].known_index = indexes[7];
    assert_violated(
        &bills::check(&services, &book),
        phrase!("was certified before it was requested"),
    );

    let mut outdated = earlier;
    outdated["period"]["asOfBlock"] = bill["period"]["asOfBlock"].clone();
    assert_violated(
        &check(&outdated, Ok(outdated.clone())),
        phrase!(
            "n2's bill of coop/member/flat for epochs 6 to 8 states 0.120000 as the amount bought under sun"
        ),
    );
    let defects: [Defect<Value>; 6] = [
        (phrase!("0.705 as the kWh drawn"), |b| {
            b["period"]["drawnKwh"] = json!("0.705")
        }),
        (phrase!("as the kWh fed in"), |b| {
            b["period"]["fedInKwh"] = json!("0.001")
        }),
        (phrase!("as the total due"), |b| b["due"] = json!("-0.140000")),
        (phrase!("states nothing as"), |b| {
            b["period"]["contracts"] = json!([])
        }),
        (phrase!("as the kWh bought"), |b| {
            b["period"]["contracts"][0]["energyKwh"] = json!("0.600")
        }),
        (phrase!("doesn't certify"), |b| {
            b["period"]["asOfBlock"] = json!(1)
        }),
    ];
    for (part, introduce) in defects {
        let mut bill = bill.clone();
        introduce(&mut bill);
        assert_violated(&check(&bill, Ok(bill.clone())), part);
    }
}

#[test]
fn a_stream_may_omit_events_only_with_a_gap_and_may_invent_none() {
    let (cluster, indexes) = run(&TRADE);
    let book = log_and_book(&cluster).1;
    let epoch = ledger::Epoch::new(7).unwrap();
    let record = &cluster.ledger.seals(&FLAT.parse().unwrap(), epoch)[0];
    let seal = json!({
        "assetId": FLAT, "epoch": 7, "version": 0, "digest": record.seal.digest(), "block": indexes[3],
        "in": record.seal.energy_in, "out": record.seal.energy_out,
    });
    let journal =
        Node::of(run(&TRADE[..5]).0).ask("balancing.journal", &json!({"assetId": FLAT, "epoch": 7}));
    let batch = EventBatch {
        asset: Some(FLAT.to_owned()),
        after: indexes[1],
        until: indexes[4],
        statements: journal["statements"].as_array().unwrap().clone(),
        seals: vec![seal],
        ..EventBatch::default()
    };
    let events = batch.statements.len() as u64 + 1;
    let check = |change: fn(&mut EventBatch), has_gap: bool| {
        let mut services = Services {
            events: vec![batch.clone()],
            ..Services::default()
        };
        services.events[0].has_gap = has_gap;
        change(&mut services.events[0]);
        events::check(&services, &book)
    };
    assert_met(&check(|_| {}, false), events);
    let omissions: [Defect<EventBatch>; 5] = [
        (
            phrase!("(600 Wh from eaf_generic_balancegroup to coop/member/flat in epoch 7)"),
            |b| drop(b.statements.remove(0)),
        ),
        (phrase!("omits statement"), |b| drop(b.statements.pop())),
        (
            phrase!("omits version 0 of the seal of coop/member/flat in epoch 7"),
            |b| b.seals.clear(),
        ),
        (phrase!("omits statement"), |b| b.until += 1),
        ("omits", |b| b.asset = None),
    ];
    for (part, omit) in omissions {
        assert_violated(&check(omit, false), part);
        assert_eq!(check(omit, true).violations, [], "{part}");
    }
    let inventions: [fn(&mut EventBatch); 6] = [
        |b| b.statements.insert(0, b.statements[0].clone()),
        |b| b.statements[0]["energy"] = json!(601),
        |b| b.statements[0]["id"] = json!("1.0"),
        |b| b.seals[0]["digest"] = json!("00"),
        |b| b.seals[0]["block"] = json!(1),
        |b| b.after += 1,
    ];
    for invent in inventions {
        for has_gap in [false, true] {
            assert_violated(
                &check(invent, has_gap),
                phrase!("an event that the log doesn't have there"),
            );
        }
    }
    assert_violated(
        &check(|b| b.until = 1, false),
        phrase!("goes back without announcing a gap"),
    );
}

#[test]
fn a_meter_draws_exactly_what_its_register_advances() {
    let (cluster, indexes) = run(&[
        "read m 5000 at=1000",
        "read m 5100 at=2000000",
        "read m 9000 at=1500000",
        "read m 5377 at=4000000",
    ]);
    let book = log_and_book(&cluster).1;
    let check = |sent: [(u64, u64); 4], unknown: Option<usize>| {
        let operation = |(n, (reading, time))| Operation {
            action: "metering.updateReading".into(),
            body: json!({"meterId": "m", "reading": reading, "time": time}),
            outcome: if unknown == Some(n) {
                Outcome::Unknown
            } else {
                Outcome::Done
            },
            told: Some(write_response::parse(
                "",
                &Value::Null,
                &json!({"index": indexes[n]}),
            )),
            ..Operation::default()
        };
        let history = History {
            operations: sent.into_iter().enumerate().map(operation).collect(),
            ..History::default()
        };
        readings::check(&history, &book)
    };
    let mut sent = [
        (5_000, 1_000),
        (5_100, 2_000_000),
        (9_000, 1_500_000),
        (5_377, 4_000_000),
    ];
    assert_met(&check(sent, None), 2);
    assert_met(&check(sent, Some(3)), 1);
    sent[3].0 += 1;
    assert_violated(
        &check(sent, None),
        phrase!("the register of m has advanced by 378 Wh since its first reading, but 377 Wh are booked"),
    );
}

#[test]
fn an_audit_needs_the_committed_log_and_must_find_its_seals() {
    let (cluster, _) = run(&TRADE);
    let (log, book) = log_and_book(&cluster);
    let head = cluster.ledger.head().unwrap();
    let report = json!({"seals": book.oracle.seals.len(), "newest": [head.header.index, head.digest]});
    let check = |change: fn(&mut Audit)| {
        let mut services = Services {
            audits: vec![Audit {
                at_ms: 9,
                node: 2,
                log: Vec::from_iter(log.clone()),
                report: Ok(report.clone()),
            }],
            ..Services::default()
        };
        change(&mut services.audits[0]);
        audit::check(&services, &log, &book)
    };
    assert_met(&check(|_| {}), log.len() as u64);
    assert_met(&check(|a| drop(a.log.pop())), log.len() as u64 - 1);
    let defects: [Defect<Audit>; 6] = [
        (phrase!("the log that n2 keeps for audits lacks entry 1"), |a| {
            drop(a.log.remove(0))
        }),
        (phrase!("has an entry 3 that"), |a| a.log[2].1 = Payload::Blank),
        (phrase!("has an entry 99 that"), |a| {
            a.log.push((99, Payload::Blank))
        }),
        (phrase!("fails the audit: why"), |a| a.report = Err("why".into())),
        (phrase!("but the audit finds 1"), |a| {
            a.report.as_mut().unwrap()["seals"] = json!(1)
        }),
        (phrase!("doesn't certify"), |a| {
            a.report.as_mut().unwrap()["newest"][1] = json!("00")
        }),
    ];
    for (part, introduce) in defects {
        assert_violated(&check(introduce), part);
    }
}

#[test]
fn a_month_is_billed_once_and_adds_up_to_zero() {
    let (cluster, indexes) = run(&TRADE);
    let book = log_and_book(&cluster).1;
    let billing_run = |month: &str, entry: u64, cents: i64, energy: Value| {
        let mut flat = energy;
        (flat["member"], flat["total"]) = (json!("flat"), json!(cents + 3));
        let body = json!({
            "root": month, "entry": entry, "invoices": [flat, {"member": "roof", "total": -cents}],
            "account": {"vat": -2, "fees": 0, "rounding": -1, "total": -3},
        });
        BillingRun {
            at_ms: 0,
            node: 0,
            community: "coop".to_owned(),
            month: month.to_owned(),
            last_epoch: 7,
            is_recorded: true,
            body,
        }
    };
    let mut services = Services {
        billing_runs: vec![
            billing_run("01", indexes[4], 12, json!({"energy": {"from_community": 600}})),
            billing_run(
                "02",
                indexes[7],
                2,
                json!({"corrections": [{"from_community": 100}]}),
            ),
        ],
        ..Services::default()
    };
    let list = json!({"runs": [{"month": "01", "root": "01"}, {"month": "02", "root": "02"}]});
    services.run_lists = vec![(3, list)];
    let check = |change: fn(&mut Services)| {
        let mut services = services.clone();
        change(&mut services);
        billing::check(&services, &book)
    };
    fn add_rival(services: &mut Services, is_recorded: bool) {
        let mut rival = services.billing_runs[0].clone();
        (rival.body["root"], rival.is_recorded) = (json!("other"), is_recorded);
        services.billing_runs.insert(1, rival);
    }
    fn body(services: &mut Services, run: usize) -> &mut Value {
        &mut services.billing_runs[run].body
    }
    fn listed(services: &mut Services) -> &mut Vec<Value> {
        services.run_lists[0].1["runs"].as_array_mut().unwrap()
    }
    assert_met(&check(|_| {}), 2);
    assert_met(&check(|h| add_rival(h, false)), 3);
    let defects: [Defect<Services>; 8] = [
        (phrase!("is recorded, but so is a different one"), |h| {
            add_rival(h, true)
        }),
        (
            phrase!("the invoices total 3 ct, and the community's account -2 ct"),
            |h| body(h, 0)["account"]["total"] = json!(-2),
        ),
        (phrase!("only with -11 ct of rounding"), |h| {
            body(h, 0)["account"]["rounding"] = json!(-11)
        }),
        (
            phrase!("billed to flat to 1300 Wh, but 700 Wh were delivered"),
            |h| {
                body(h, 1)["invoices"][0]["corrections"][0]["from_community"] = json!(700);
            },
        ),
        (phrase!("billed to flat to 600 Wh, but 700 Wh"), |h| {
            body(h, 1)["invoices"][0]["corrections"] = json!([])
        }),
        (phrase!("has 0 runs for 02"), |h| drop(listed(h).pop())),
        (phrase!("has 2 runs for 01"), |h| {
            listed(h).push(json!({"month": "01", "root": "01"}))
        }),
        (phrase!("has another run for 01"), |h| {
            listed(h)[0]["root"] = json!("other")
        }),
    ];
    for (part, introduce) in defects {
        assert_violated(&check(introduce), part);
    }
}
