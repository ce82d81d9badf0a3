//! Every action, signed by every kind of key. The expected results follow "Who may do what" in
//! `docs/internals/rules.md`.

use std::collections::BTreeSet;

use ledger::base::canonical::{Canonical as _, DecodeError};
use ledger::log::voters::Voter;
use ledger::model::allowance::Allowance;
use ledger::model::contract::{Change, ContractId, Status};
use ledger::model::record::{Document, Record};
use ledger::model::roster::{Row, Rows, roster_id};
use ledger::{Action, AssetUpsert, Ledger, NewContract, Role, RosterBatch};
use phrases::{Says as _, phrase};

use super::*;

/// The results of some actors, and the refusal of all others.
type Expected = (&'static [(&'static [Actor], &'static str)], &'static str);

const OPERATORS: &[Actor] = &[Operator, OperatorOfAll];
const METERS: &[Actor] = &[Metering, MeteringOfAll];
const SIDES: &[Actor] = &[Operator, Counterparty];

const BY_OPERATOR: Expected = (&[(OPERATORS, "done")], "missing_role");
const BY_METERING: Expected = (&[(METERS, "done")], "missing_role");
const BY_EITHER_SIDE: Expected = (&[(SIDES, "done"), (&[OperatorOfAll], "done")], "missing_role");
const BY_ADMINS: Expected = (&[(&[Admin], "pending")], "not_admin");
const BY_OPERATOR_OR_ADMINS: Expected = (&[(OPERATORS, "done"), (&[Admin], "pending")], "missing_role");
const NEEDS_COUNTERPARTY: Expected = (
    &[(&[Operator], "pending"), (&[OperatorOfAll], "done")],
    "missing_role",
);
const NEEDS_BOTH_SIDES: Expected = (
    &[(SIDES, "needs_both_sides"), (&[OperatorOfAll], "done")],
    "missing_role",
);

fn contract(name: &str) -> ContractId {
    name.parse().expect("an id")
}

fn assets() -> Vec<(Action, Expected)> {
    let rule_from = |at| Action::UpsertAssetFrom {
        asset: id("coop/roof"),
        kind: None,
        rule: Some(Rule::default()),
        metadata: Default::default(),
        valid_from: epoch(at),
    };
    let order_from = |at| Action::SetMeritOrderFrom {
        asset: id("coop/roof"),
        contracts: vec![contract("deal")],
        valid_from: epoch(at),
    };
    let item = |name| AssetUpsert {
        asset: id(name),
        kind: None,
        rule: None,
        metadata: Default::default(),
        valid_from: None,
    };
    let batch = |names: [&'static str; 2]| Action::UpsertAssets {
        assets: names.map(item).into(),
    };
    let order = Action::SetMeritOrder {
        asset: id("coop/roof"),
        contracts: vec![contract("deal")],
    };
    vec![
        (upsert("coop/new", None, ""), BY_OPERATOR),
        (
            upsert("far/new", under("coop/house"), ""),
            (&[(&[Joiner, OperatorOfAll], "done")], "missing_role"),
        ),
        (rule_from(FUTURE), BY_OPERATOR),
        (rule_from(SEALED), NEEDS_COUNTERPARTY),
        (batch(["coop/a", "coop/b"]), BY_OPERATOR),
        (
            batch(["coop/a", "city/b"]),
            (&[(&[OperatorOfAll], "done")], "missing_role"),
        ),
        (order, BY_OPERATOR),
        (order_from(FUTURE), BY_OPERATOR),
        (order_from(SEALED), NEEDS_COUNTERPARTY),
    ]
}

fn contracts() -> Vec<(Action, Expected)> {
    let own = |from| terms("new", "coop/roof", "coop/house", from);
    let foreign = terms("new", "coop/roof", "city/shop", FUTURE);
    let batch = |terms| {
        let (status, priority) = (Status::Active, 1);
        let contracts = vec![NewContract {
            terms,
            status,
            priority,
        }];
        Action::AddContracts { contracts }
    };
    let change = |name, change| Action::ChangeContract {
        contract: contract(name),
        change,
    };
    let cancel_from = |at| Action::ChangeContractFrom {
        contract: contract("deal"),
        change: Change::Cancel,
        valid_from: epoch(at),
    };
    let confirm = |notice| Action::ConfirmContract {
        contract: contract("offer"),
        terms: offer().digest(notice),
    };
    let replacement = ledger::model::contract::ppa::Replacement {
        contract: contract("deal"),
        new_id: contract("deal@2"),
        price: ledger::MicroCurrency::ZERO,
        energy: Wh::ZERO,
        valid_from: None,
        drop_later: false,
    };
    vec![
        (add(own(FUTURE)), BY_OPERATOR),
        (
            Action::ReplaceContract { replacement },
            (&[(SIDES, "pending"), (&[OperatorOfAll], "done")], "missing_role"),
        ),
        (add(own(SEALED)), NEEDS_COUNTERPARTY),
        (add(foreign.clone()), NEEDS_BOTH_SIDES),
        (batch(own(FUTURE)), BY_OPERATOR),
        (batch(foreign.clone()), NEEDS_BOTH_SIDES),
        (propose(foreign), BY_EITHER_SIDE),
        (
            confirm(0),
            (&[(OPERATORS, "done"), (CITY, "needs_both_sides")], "missing_role"),
        ),
        (
            confirm(1),
            (
                &[(OPERATORS, "terms_differ"), (CITY, "needs_both_sides")],
                "missing_role",
            ),
        ),
        (change("offer", Change::Confirm), NEEDS_BOTH_SIDES),
        (change("offer", Change::Cancel), BY_EITHER_SIDE),
        (change("deal", Change::Suspend), BY_EITHER_SIDE),
        (cancel_from(FUTURE), BY_EITHER_SIDE),
        (
            cancel_from(0),
            (&[(SIDES, "pending"), (&[OperatorOfAll], "done")], "missing_role"),
        ),
    ]
}

fn values_and_seals() -> Vec<(Action, Expected)> {
    let packed = || {
        let mut rows = Rows::with_capacity(1);
        let (place, consumption, co2eq) = (0, 9, 0);
        rows.push(Row {
            place,
            consumption,
            co2eq,
        });
        RosterBatch {
            roster: roster_id(&[id("coop/roof")]),
            epoch: epoch(OPEN),
            label: "l".parse().expect("a label"),
            rows,
        }
    };
    let mut allowance = Allowance::empty(id("coop/roof"), epoch(5));
    allowance.include(epoch(5), 0, 9);
    let mut sealing = values("coop/roof", OPEN, 9);
    sealing[0].autoseal = Some(0);
    let (asset, meters) = (|| id("coop/roof"), vec![id("coop/roof"), id("coop/house")].into());
    let seal = |at| Action::Seal {
        asset: asset(),
        epoch: epoch(at),
    };
    let seal_range = |last| Action::SealEpochs {
        range: ledger::EpochRange {
            first: epoch(last - 1),
            last: epoch(last),
        },
    };
    vec![
        (settle("coop/roof", OPEN, 9), BY_METERING),
        // Older than the correction window.
        (
            settle("coop/roof", 5, 9),
            (&[(METERS, "pending")], "missing_role"),
        ),
        // An autoseal needs both `metering` and `operator`, and no test key has both.
        (Action::Settle { settlements: sealing }, (&[], "missing_role")),
        (
            Action::SetTotals {
                totals: values("coop/roof", OPEN, 9),
            },
            BY_METERING,
        ),
        (
            Action::SetMarkedTotals {
                totals: values("coop/roof", OPEN + 9, 9),
                flows: vec![Some(ledger::model::flow::Flow::Drawn)],
            },
            BY_METERING,
        ),
        (Action::AddRoster { meters }, BY_METERING),
        (Action::SettleRoster { batch: packed() }, BY_METERING),
        (Action::SetRosterTotals { batch: packed() }, BY_METERING),
        (reading("coop/roof", 5_550_200), BY_METERING),
        (
            Action::SetMeterDirection {
                meter: asset(),
                fed_in: true,
            },
            BY_METERING,
        ),
        (
            Action::ExchangeMeter {
                meter: asset(),
                time: None,
                reading: Wh::ZERO,
            },
            BY_METERING,
        ),
        (
            Action::AllowValues {
                allowances: vec![allowance],
            },
            (&[(METERS, "pending")], "missing_role"),
        ),
        (
            Action::Record {
                asset: asset(),
                record: Record::Document {
                    document: Document::new("note", 1, epoch(0), Vec::new()),
                },
            },
            BY_OPERATOR,
        ),
        // Cosigning by digest works only for meter values, not for a policy.
        (
            Action::Cosign {
                action: policy(77).digest(),
            },
            (
                &[(&[Listed, Node, Stranger], "unknown_signer")],
                "unknown_pending",
            ),
        ),
        (seal(OPEN), BY_OPERATOR),
        (
            seal_range(OPEN),
            (
                &[(&[OperatorOfAll], "done"), (&[Node], "not_due")],
                "missing_role",
            ),
        ),
        (
            seal_range(NOW),
            (
                &[(&[OperatorOfAll], "epoch_not_ended"), (&[Node], "not_due")],
                "missing_role",
            ),
        ),
        (
            seal_range(NOW - 10),
            (&[(&[OperatorOfAll, Node], "done")], "missing_role"),
        ),
        (seal(NOW), (&[(OPERATORS, "epoch_not_ended")], "missing_role")),
        (
            Action::Correct {
                asset: asset(),
                epoch: epoch(SEALED),
            },
            BY_OPERATOR,
        ),
        (seal_epoch(OPEN, Some("coop/house")), BY_OPERATOR),
        (
            seal_epoch(OPEN, None),
            (
                &[(&[OperatorOfAll], "done"), (&[Node], "not_due")],
                "missing_role",
            ),
        ),
        (
            seal_epoch(NOW - 10, None),
            (&[(&[OperatorOfAll, Node], "done")], "missing_role"),
        ),
        (
            Action::Approve {
                asset: asset(),
                epoch: epoch(OPEN),
            },
            (&[(&[Listed], "done")], "not_auditor"),
        ),
    ]
}

fn administration() -> Vec<(Action, Expected)> {
    let new = public(&key(50));
    let give = |role, scope| Action::Grant {
        grant: grant(new, role, scope),
    };
    let take = |actor: Actor, role| Action::Revoke {
        grant: grant(actor.public(), role, "coop/"),
    };
    let endorse = Action::Endorse {
        voters: vec![Voter {
            node: NODE,
            key: Some(Node.public()),
        }],
        admins: [Admin.public(), public(&key(2)), public(&key(3))].into(),
    };
    let audit = Action::SetAuditRule {
        asset: id("coop/roof"),
        approvals: 1,
        auditors: [new].into(),
    };
    vec![
        (give(Role::Reader, "coop/roof"), BY_OPERATOR_OR_ADMINS),
        (give(Role::Member, "coop/"), BY_OPERATOR_OR_ADMINS),
        (
            give(Role::Reader, "*"),
            (
                &[(&[OperatorOfAll], "done"), (&[Admin], "pending")],
                "missing_role",
            ),
        ),
        (give(Role::Operator, "coop/roof"), BY_ADMINS),
        (give(Role::Metering, "coop/roof"), BY_ADMINS),
        (give(Role::Auditor, "coop/roof"), BY_ADMINS),
        (take(Reader, Role::Reader), BY_OPERATOR_OR_ADMINS),
        (take(Metering, Role::Metering), BY_ADMINS),
        (audit, BY_ADMINS),
        (Action::SetAdmins { admins: [new].into() }, BY_ADMINS),
        (
            Action::ReplaceKey {
                old: Operator.public(),
                new: Some(new),
            },
            BY_ADMINS,
        ),
        (policy(1), BY_ADMINS),
        (
            Action::SetLimits {
                key: None,
                reset: false,
                limits: [(ledger::Limit::HorizonEpochs, 9)].into(),
            },
            BY_ADMINS,
        ),
        (
            endorse,
            (
                &[(&[Admin, Node], "done"), (&[Listed, Stranger], "unknown_signer")],
                "not_admin",
            ),
        ),
        (Action::AdoptRules { rules: NEWEST }, BY_ADMINS),
        (
            Action::RegisterNode {
                node: 2,
                key: new,
                peer: None,
            },
            BY_ADMINS,
        ),
        (Action::PromoteNode { node: NODE }, BY_ADMINS),
        (Action::RevokeNode { node: NODE }, BY_ADMINS),
        (
            Action::KnowRules {
                node: NODE,
                rules: NEWEST,
            },
            (
                &[(&[Node], "done"), (&[Listed, Stranger], "unknown_signer")],
                "bad_signature",
            ),
        ),
        (
            Action::Withdraw {
                action: policy(77).digest(),
            },
            (
                &[(&[Admin], "done"), (&[Listed, Node, Stranger], "unknown_signer")],
                "unknown_pending",
            ),
        ),
    ]
}

fn markets() -> Vec<(Action, Expected)> {
    const BY_ITS_OPERATOR: Expected = (&[(&[FarOperator, Joiner, OperatorOfAll], "done")], "missing_role");
    let (market, assets) = (id(market::MARKET), vec![id("city/plant")]);
    vec![
        (market::open("coop/market"), BY_OPERATOR),
        (
            Action::CloseMarket {
                market: market.clone(),
            },
            BY_ITS_OPERATOR,
        ),
        (
            Action::SuspendMembers {
                market: market.clone(),
                assets: vec![id("coop/roof")],
            },
            BY_ITS_OPERATOR,
        ),
        (Action::AdmitMembers { market, assets }, BY_ITS_OPERATOR),
        (market::order("coop/roof", "offer", 5), BY_OPERATOR),
    ]
}

fn table() -> Vec<(Action, Expected)> {
    [
        assets(),
        contracts(),
        values_and_seals(),
        administration(),
        markets(),
    ]
    .concat()
}

#[test]
fn the_permission_table_covers_every_kind_of_action() {
    let is_action = |tag: &u8| !matches!(Action::from_bytes(&[*tag]), Err(DecodeError::Invalid { .. }));
    let all: BTreeSet<u8> = (0..=u8::MAX).filter(is_action).collect();
    let listed = table().into_iter().map(|(action, _)| action.to_bytes()[0]);
    assert_eq!(listed.collect::<BTreeSet<u8>>(), all);
}

#[test]
fn every_action_gives_the_expected_result_for_every_key() {
    let client = Client::joint().with_market();
    let (snapshot, index) = (
        client.solo.ledger.read().snapshot(),
        client.solo.state.lock().index,
    );
    let reset = || {
        *client.solo.ledger.write() = Ledger::restore(&snapshot).expect("its own snapshot");
        client.solo.state.lock().index = index;
    };
    reset();
    let (contents, access) = (client.contents(), client.solo.ledger.read().access().clone());
    for (action, (listed, otherwise)) in table() {
        for actor in ACTORS {
            let expected = match listed.iter().find(|(actors, _)| actors.contains(&actor)) {
                Some((_, result)) => *result,
                None if actor == Revoked => "signer_revoked",
                None if actor == NoKey => "bad_signature",
                None => otherwise,
            };
            reset();
            let (got, request) = (client.act(actor, action.clone()), format!("{action:?}"));
            assert_eq!(got.result(), expected, "{actor:?} signs {request}: {}", got.body);
            actor.markers_in(&got, &request);
            if expected != "done" {
                assert!(
                    client.contents() == contents,
                    "{actor:?} changed something: {request}"
                );
                let is_recorded = *client.solo.ledger.read().access() != access;
                assert_eq!(is_recorded, expected == "pending", "{actor:?} signs {request}");
            }
            if expected == "missing_role" {
                let names = |part| got.message().says(part);
                assert!(
                    names(phrase!("the role `")) && names(phrase!("the admins can grant")),
                    "{}",
                    got.body
                );
            }
        }
    }
}

/// This backend has no leader's check.
#[test]
fn a_request_that_a_late_signature_has_opened_is_pointed_out() {
    let client = Client::joint();
    let rule = |approvals| Action::SetAuditRule {
        asset: id("coop/roof"),
        approvals,
        auditors: [Stranger.public()].into(),
    };
    let note = || {
        let listed = client.read_as(Admin, "access.pending", &serde_json::json!({"signed": true}));
        let actions = listed.body["actions"].as_array().expect("a list").clone();
        let request = actions
            .into_iter()
            .find(|action| action["digest"] == rule(0).digest().to_string());
        request.expect("it is pending")["about"]
            .as_str()
            .map(str::to_owned)
    };
    client.by_admins(rule(0));
    client.must(&Admin.key(), rule(0));
    assert!(note().is_some_and(|note| note.says(phrase!("already in force"))));
    client.by_admins(rule(1));
    assert_eq!(note(), None);
}
