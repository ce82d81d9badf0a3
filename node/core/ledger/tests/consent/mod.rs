//! In a jointly founded cluster, nobody changes a contract or another party's past alone.

mod budgets;
mod future;
mod market;
mod meters;
mod one_sided;
mod orders;
mod pools;
mod salts;
mod versions;

use std::collections::BTreeMap;

use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Change, Delivery, Direction, Status, Terms};
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, AssetId, Body, Epoch, Genesis, GramsCo2, Grant, Ledger, MicroCurrency, Outcome, Role, Settlement,
    Wh,
};
use phrases::{Says as _, phrase};

use crate::common::{Cluster, genesis, key, public};

const ADMINS: [u8; 3] = [1, 2, 3];
const SELLER: u8 = 11;
const BUYER: u8 = 12;
const THIRD: u8 = 13;
const METERING: u8 = 14;
const NODE: u8 = 101;
/// The current epoch. The correction window has 8,640.
const NOW: u64 = 10_000;
const NOTICE: u64 = 96;

fn id(name: &str) -> AssetId {
    name.parse().expect("an id")
}

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("an epoch")
}

/// Signs and applies an action, and returns a one-word summary of its outcome. The ledger also passes through
/// a snapshot.
fn act(cluster: &mut Cluster, signer: u8, action: &Action) -> String {
    let envelope = cluster.signed(&key(signer), action.clone());
    let outcome = cluster.submit(envelope);
    cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    match outcome {
        Outcome::Refused { refusal } => refusal.code().to_owned(),
        Outcome::Pending { missing, .. } => format!(
            "waits for {:?} or {} admins",
            Vec::from_iter(missing.parties.iter().map(AssetId::as_str)),
            missing.admins
        ),
        Outcome::Deferred {
            valid_from, missing, ..
        } => format!(
            "from {valid_from}, or sooner with {:?}",
            Vec::from_iter(missing.parties.iter().map(AssetId::as_str))
        ),
        Outcome::AssetFrom { valid_from, .. } | Outcome::ContractFrom { valid_from, .. } => {
            format!("from {valid_from}")
        }
        _ => "done".to_owned(),
    }
}

fn rule(asset: &str, upstream: Option<&str>, valid_from: Option<u64>) -> Action {
    let item = ledger::AssetUpsert {
        asset: id(asset),
        kind: None,
        rule: Some(Rule {
            from: None,
            to: upstream.map(id),
        }),
        metadata: BTreeMap::new(),
        valid_from: valid_from.map(epoch),
    };
    item.into()
}

fn terms(name: &str, partner: &str, delivery: Delivery) -> Terms {
    Terms {
        id: name.parse().expect("an id"),
        asset: id("a/group"),
        partner: id(partner),
        direction: Direction::To,
        delivery,
        energy: Wh::new(2000).expect("small"),
        load_min: Wh::ZERO,
        load_max: None,
        energy_total: None,
        valid_from: Some(epoch(0)),
        valid_until: Some(epoch(2 * NOW)),
        price: MicroCurrency::new(400_000).expect("small"),
    }
}

fn propose(terms: &Terms) -> Action {
    Action::ProposeContract {
        terms: terms.clone(),
        priority: 1,
        notice: NOTICE,
    }
}

fn confirm(terms: &Terms) -> Action {
    Action::ConfirmContract {
        contract: terms.id.clone(),
        terms: terms.digest(NOTICE),
    }
}

fn change(change: Change, valid_from: Option<u64>) -> Action {
    let contract = "ppa".parse().expect("an id");
    match valid_from.map(epoch) {
        None => Action::ChangeContract { contract, change },
        Some(valid_from) => Action::ChangeContractFrom {
            contract,
            change,
            valid_from,
        },
    }
}

/// A roof in the seller's group, and the assets of two other operators.
fn parties(rules: u32) -> Cluster {
    let admins = ADMINS.map(|seed| public(&key(seed))).into();
    let genesis = Genesis {
        admins,
        gateways: Vec::new(),
        development: false,
        ..genesis(3)
    };
    let mut cluster = Cluster {
        ledger: Ledger::new(),
        now: NOW * 900_000,
        ..Cluster::newest()
    };
    cluster.apply(Body::founding(genesis.jointly(rules)));
    for (holder, role, scope) in [
        (SELLER, Role::Operator, "a/"),
        (BUYER, Role::Operator, "b/"),
        (THIRD, Role::Operator, "c/"),
        (METERING, Role::Metering, "*"),
    ] {
        let grant = Action::Grant {
            grant: grant(holder, role, scope),
        };
        assert_eq!(act(&mut cluster, ADMINS[0], &grant), "waits for [] or 1 admins");
        assert_eq!(act(&mut cluster, ADMINS[2], &grant), "done");
        // A signature after completion doesn't make the action pending again.
        assert_eq!(act(&mut cluster, ADMINS[1], &grant), "done");
    }
    for (operator, asset, upstream) in [
        (SELLER, "a/roof", Some("a/group")),
        (BUYER, "b/flat", None),
        (THIRD, "c/shop", None),
    ] {
        assert_eq!(
            act(&mut cluster, operator, &rule(asset, upstream, None)),
            "from 0"
        );
    }
    cluster
}

/// The same, with the contract `ppa` from the group to the flat.
fn trading(delivery: Delivery) -> Cluster {
    let (mut cluster, terms) = (parties(NEWEST), terms("ppa", "b/flat", delivery));
    act(&mut cluster, SELLER, &propose(&terms));
    assert_eq!(act(&mut cluster, BUYER, &confirm(&terms)), "from 0");
    cluster
}

/// A matched `ppa` without a date, which its notice protects.
fn protected() -> Cluster {
    let mut cluster = parties(NEWEST);
    assert_eq!(
        agree(
            &mut cluster,
            [SELLER, BUYER],
            &terms("ppa", "b/flat", Delivery::Matched),
            1
        ),
        "from 0"
    );
    cluster
}

fn grant(holder: u8, role: Role, scope: &str) -> Grant {
    Grant {
        key: public(&key(holder)),
        role,
        scope: scope.parse().expect("a scope"),
    }
}

/// A sale of up to 4,000 Wh, without a date.
fn sale(name: &str, seller: &str, buyer: &str, delivery: Delivery) -> Terms {
    Terms {
        asset: id(seller),
        energy: Wh::new(4000).expect("small"),
        valid_from: None,
        ..terms(name, buyer, delivery)
    }
}

fn add(terms: Terms, priority: i64) -> Action {
    Action::AddContract {
        terms,
        status: Status::Active,
        priority,
    }
}

fn confirm_stored(cluster: &Cluster, proposed: &Terms) -> Action {
    confirm(
        &cluster
            .ledger
            .contract(&proposed.id)
            .expect("it was proposed")
            .terms,
    )
}

/// One party proposes and the other confirms.
fn agree(cluster: &mut Cluster, [proposer, other]: [u8; 2], terms: &Terms, priority: i64) -> String {
    act(
        cluster,
        proposer,
        &Action::ProposeContract {
            terms: terms.clone(),
            priority,
            notice: NOTICE,
        },
    );
    let confirmation = confirm_stored(cluster, terms);
    act(cluster, other, &confirmation)
}

fn values(at: u64, drawn: &[(&str, i64)]) -> Vec<Settlement> {
    let value = |&(meter, drawn): &(&str, i64)| Settlement {
        meter: id(meter),
        epoch: epoch(at),
        consumption: Wh::new(drawn).expect("small"),
        label: "meter".parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    };
    drawn.iter().map(value).collect()
}

/// The energy that a contract delivers when a copy of the cluster seals an epoch with these values.
fn delivered(cluster: &Cluster, contract: &str, at: u64, drawn: &[(&str, i64)]) -> i128 {
    let copy = &mut Cluster {
        ledger: Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot"),
        now: (at + 10) * 900_000,
        booked: Vec::new(),
        log: Vec::new(),
        ..*cluster
    };
    assert_eq!(
        act(
            copy,
            METERING,
            &Action::SetTotals {
                totals: values(at, drawn)
            }
        ),
        "done"
    );
    assert_eq!(
        act(
            copy,
            NODE,
            &Action::SealEpoch {
                epoch: epoch(at),
                under: None
            }
        ),
        "done"
    );
    copy.ledger
        .contract_booked(&contract.parse().expect("an id"), epoch(at))
}

#[test]
fn only_the_other_side_confirms_and_only_these_terms_and_only_once() {
    let (cluster, ppa) = (&mut parties(NEWEST), terms("ppa", "b/flat", Delivery::Matched));
    let add = Action::AddContract {
        terms: ppa.clone(),
        status: Status::Active,
        priority: 1,
    };
    let cheaper = Terms {
        price: MicroCurrency::ZERO,
        ..ppa.clone()
    };
    for (signer, action, expected) in [
        (SELLER, &add, "needs_both_sides"),
        (THIRD, &propose(&ppa), "missing_role"),
        (
            SELLER,
            &propose(&terms("other", "b/none", Delivery::Matched)),
            "unknown_asset",
        ),
        (SELLER, &propose(&ppa), "from 0"),
        (SELLER, &confirm(&ppa), "needs_both_sides"),
        (SELLER, &change(Change::Confirm, None), "needs_both_sides"),
        (SELLER, &change(Change::Activate, None), "contract_status"),
        (ADMINS[0], &confirm(&ppa), "missing_role"),
        (BUYER, &confirm(&cheaper), "terms_differ"),
        (BUYER, &confirm(&ppa), "from 0"),
        (SELLER, &change(Change::Suspend, None), "from 10097"),
        (BUYER, &confirm(&ppa), "contract_status"),
    ] {
        assert_eq!(act(cluster, signer, action), expected, "{signer}: {action:?}");
    }
}

#[test]
fn ending_a_contract_early_or_reviving_it_needs_the_other_side_and_no_admins_help() {
    let waits = r#"waits for ["b/flat"] or 0 admins"#;
    for (delivery, before, action) in [
        (Delivery::Matched, None, change(Change::Cancel, Some(0))),
        (
            Delivery::Matched,
            None,
            change(Change::Cancel, Some(NOW + NOTICE)),
        ),
        (Delivery::Firm, None, change(Change::Cancel, None)),
        (
            Delivery::Matched,
            Some(Change::Suspend),
            change(Change::Activate, Some(NOW + 500)),
        ),
        (
            Delivery::Matched,
            Some(Change::Cancel),
            change(Change::Cancel, Some(NOW + 500)),
        ),
    ] {
        let cluster = &mut trading(delivery);
        if let Some(before) = before {
            assert_eq!(act(cluster, BUYER, &change(before, None)), "from 10097");
        }
        for signer in [SELLER, ADMINS[0], ADMINS[1]] {
            assert_eq!(act(cluster, signer, &action), waits, "{action:?}");
        }
        assert_eq!(act(cluster, THIRD, &action), "missing_role");
        assert!(
            act(cluster, BUYER, &action).says_first(phrase!("from ")),
            "{action:?}"
        );
        assert_eq!(cluster.ledger.pending_actions().count(), 0);
    }
}

#[test]
fn backdated_changes_need_the_counterparties_or_a_majority_of_the_admins() {
    let own_sale = Action::AddContract {
        terms: terms("own", "a/roof", Delivery::Firm),
        status: Status::Active,
        priority: 0,
    };
    // A firm contract has no protection, so these changes concern only its past.
    for action in [rule("a/roof", None, Some(NOW)), own_sale] {
        for consenting in [&[BUYER][..], &ADMINS[1..]] {
            let cluster = &mut trading(Delivery::Firm);
            assert_eq!(act(cluster, BUYER, &action), "missing_role");
            assert_eq!(
                act(cluster, SELLER, &action),
                r#"waits for ["b/flat"] or 2 admins"#
            );
            let outcomes = Vec::from_iter(consenting.iter().map(|signer| act(cluster, *signer, &action)));
            assert_eq!(
                outcomes
                    .iter()
                    .position(|outcome| outcome.says_first(phrase!("from "))),
                Some(consenting.len() - 1)
            );
        }
    }
    let cluster = &mut trading(Delivery::Firm);
    assert_eq!(act(cluster, SELLER, &rule("a/roof", None, None)), "from 10001");
    assert_eq!(act(cluster, THIRD, &rule("c/shop", None, Some(0))), "from 0");
}

#[test]
fn no_admins_stand_in_if_a_backdated_change_also_touches_a_protected_contract() {
    let cluster = &mut trading(Delivery::Matched);
    let leave = rule("a/roof", None, Some(NOW));
    for signer in [SELLER, ADMINS[0], ADMINS[1]] {
        assert_eq!(
            act(cluster, signer, &leave),
            r#"waits for ["b/flat"] or 0 admins"#
        );
    }
    assert_eq!(act(cluster, BUYER, &leave), format!("from {NOW}"));
}

#[test]
fn a_backdated_contract_needs_the_earlier_buyer_and_keeps_its_own_confirmation() {
    let (cluster, second) = (
        &mut trading(Delivery::Firm),
        terms("second", "c/shop", Delivery::Firm),
    );
    act(cluster, SELLER, &propose(&second));
    assert_eq!(
        act(cluster, THIRD, &confirm(&second)),
        r#"waits for ["a/group", "b/flat"] or 2 admins"#
    );
    act(cluster, SELLER, &confirm(&second));
    assert_eq!(act(cluster, BUYER, &confirm(&second)), "from 0");
    let agreement = cluster.ledger.access().agreement(&second.id).expect("proposed");
    let confirmation = agreement.confirmation.as_ref().expect("confirmed");
    assert!(confirmation.signer == public(&key(THIRD)) && confirmation.verify(cluster.ledger.cluster()));
}

#[test]
fn values_outside_the_correction_window_wait_for_thirty_days() {
    let value = |number| Action::SetTotals {
        totals: values(number, &[("a/roof", 0)]),
    };
    let (cluster, old) = (&mut trading(Delivery::Matched), value(NOW - 8641));
    assert_eq!(act(cluster, METERING, &value(NOW - 8640)), "done");
    assert_eq!(
        act(cluster, METERING, &old),
        r#"waits for ["a/group", "b/flat"] or 2 admins"#
    );
    cluster.now += 30 * 86_400_000;
    assert_eq!(act(cluster, SELLER, &old), r#"waits for ["b/flat"] or 2 admins"#);
    cluster.now += 1;
    assert_eq!(act(cluster, BUYER, &old), "missing_role");
}
