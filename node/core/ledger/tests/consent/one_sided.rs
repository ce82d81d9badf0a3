//! A property: whatever one party does alone, a confirmed contract delivers the same throughout its notice.

use loggen::Rng;

use super::*;

const PARTIES: [(u8, [&str; 4]); 3] = [
    (SELLER, ["a/group", "a/roof", "a/x", "a/y"]),
    (BUYER, ["b/flat", "b/x", "b/y", "b/z"]),
    (THIRD, ["c/shop", "c/x", "c/y", "c/z"]),
];
const DELIVERIES: [Delivery; 5] = [
    Delivery::Matched,
    Delivery::AsAvailable,
    Delivery::Shared { share: None },
    Delivery::Shared { share: Some(500_000) },
    Delivery::Firm,
];

fn contract(rng: &mut Rng, name: &str, [seller, buyer]: [&str; 2], deliveries: &[Delivery]) -> Terms {
    let (direction, owner, partner) =
        rng.pick(&[(Direction::To, seller, buyer), (Direction::From, buyer, seller)]);
    let energy = Wh::new(rng.pick(&[0, 700, 2000, 9999, 9999])).expect("small");
    Terms {
        direction,
        energy,
        ..sale(name, owner, partner, rng.pick(deliveries))
    }
}

/// Any call that concerns these assets.
fn call(rng: &mut Rng, ledger: &Ledger, own: &[&str]) -> Action {
    let valid_from = rng
        .chance(40)
        .then(|| rng.pick(&[0, NOW, NOW + 1, NOW + NOTICE, NOW + NOTICE + 1]));
    let (asset, other) = (rng.pick(own), rng.pick(own));
    let name = format!("k{}", rng.roll());
    let terms = Terms {
        valid_from: valid_from.map(epoch),
        ..contract(rng, &name, [asset, other], &DELIVERIES)
    };
    let mut order = Vec::from_iter(
        ledger
            .merit_order(&id(asset))
            .into_iter()
            .map(|owned| owned.terms.clone()),
    );
    order.sort_by_cached_key(|_| rng.roll());
    let (status, priority) = (
        rng.pick(&[Status::Active, Status::Active, Status::Suspended]),
        rng.pick(&[0, 1, 2, 9]),
    );
    let change = rng.pick(Change::ALL);
    let contracts = order.iter().map(|terms| terms.id.clone()).collect();
    match (rng.below(12), order.first(), valid_from.map(epoch)) {
        (0..3, Some(old), None) => Action::ChangeContract {
            contract: old.id.clone(),
            change,
        },
        (0..3, Some(old), Some(valid_from)) => Action::ChangeContractFrom {
            contract: old.id.clone(),
            change,
            valid_from,
        },
        (3, Some(_), None) => Action::SetMeritOrder {
            asset: id(asset),
            contracts,
        },
        (3, Some(_), Some(valid_from)) => Action::SetMeritOrderFrom {
            asset: id(asset),
            contracts,
            valid_from,
        },
        (4, Some(old), _) => confirm(old),
        (4 | 5, ..) => Action::ProposeContract {
            terms,
            priority,
            notice: NOTICE,
        },
        (6, ..) => Action::AddContracts {
            contracts: vec![ledger::NewContract {
                terms,
                status,
                priority,
            }],
        },
        (7 | 8, ..) => Action::AddContract {
            terms,
            status,
            priority,
        },
        (9, ..) => Action::Revoke {
            grant: grant(THIRD, Role::Member, own[0]),
        },
        _ => rule(
            asset,
            rng.pick(&[None, Some(other), Some(other), Some("a/group"), Some("b/flat")]),
            valid_from,
        ),
    }
}

/// Whether a party's calls change what the contract delivers in a random market.
fn is_changed(rules: u32, seed: u64) -> bool {
    let (cluster, rng) = (&mut parties(rules), &mut Rng(seed));
    let calls = |cluster: &mut Cluster, rng: &mut Rng, (party, own): (u8, [&str; 4]), count| {
        for _ in 0..count {
            let envelope = cluster.signed(&key(party), call(rng, &cluster.ledger, &own));
            cluster.submit(envelope);
        }
    };
    for party in PARTIES {
        act(
            cluster,
            party.0,
            &Action::Grant {
                grant: grant(THIRD, Role::Member, party.1[0]),
            },
        );
        calls(cluster, rng, party, 5);
    }
    let rival = contract(rng, "rival", ["a/group", "c/shop"], &DELIVERIES);
    agree(cluster, [SELLER, THIRD], &rival, rng.pick(&[1, 2, 3]));
    let ppa = contract(rng, "ppa", ["a/group", "b/flat"], &DELIVERIES[..4]);
    agree(cluster, [SELLER, BUYER], &ppa, 2);
    let confirmation = confirm_stored(cluster, &ppa);
    act(cluster, THIRD, &confirmation);
    let meters = PARTIES
        .iter()
        .flat_map(|(party, own)| own.map(|meter| (meter, if *party == SELLER { -1 } else { 1 })));
    let values =
        Vec::from_iter(meters.map(|(meter, sign)| (meter, sign * (rng.below(2000).cast_signed() - 200))));
    let deliveries =
        |cluster: &Cluster| [1, NOTICE].map(|later| delivered(cluster, "ppa", NOW + later, &values));
    // The third party could join a pool's group, and newcomers may dilute a pool.
    let callers = match ppa.delivery {
        Delivery::Shared { .. } => &PARTIES[..2],
        _ => &PARTIES[..],
    };
    let (before, party) = (deliveries(cluster), rng.pick(callers));
    calls(cluster, rng, party, 25);
    deliveries(cluster) != before
}

#[test]
fn one_sided_calls_change_no_delivery_during_the_notice() {
    assert_eq!(
        (0..test_size::quick_or_full(20, 200)).find(|seed| is_changed(NEWEST, *seed)),
        None
    );
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn one_sided_calls_change_no_delivery_in_many_more_random_markets() {
    assert_eq!((200..3000).find(|seed| is_changed(NEWEST, *seed)), None);
}

#[test]
fn one_sided_calls_often_change_deliveries_under_rules_2() {
    assert!((0..40).filter(|seed| is_changed(2, *seed)).count() >= 8);
}
