//! Bills out of a real ledger: figures computed by hand, and proofs that were tampered with.

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::log::block::Attestation;
use ledger::log::voters::Voter;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::query::trust::Trust;
use ledger::{
    Action, AssetId, Body, Entry, Epoch, Genesis, GramsCo2, Grant, Ledger, MicroCurrency, Outcome, Refusal,
    Role, Scope, Settlement, Signature, Timestamp, Wh,
};
use serde_json::{Value, json};

use super::coverage::Remark;
use super::*;
use crate::keys::identity::{public, sign_envelope};

const QUARTER: u64 = 900_000;
const ADMIN: u8 = 100;
const HOUSE: u8 = 101;
const ANN: u8 = 102;

fn key(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("an epoch")
}

fn id(name: &str) -> AssetId {
    name.try_into().expect("an id")
}

/// A ledger whose node `n` first has the key `n`.
struct Cluster {
    ledger: Ledger,
    genesis: Genesis,
    index: u64,
}

impl Cluster {
    fn new(nodes: u8, rules: u32) -> Cluster {
        let genesis = Genesis {
            salt: [7; 32],
            created: Timestamp::ZERO,
            epoch_ms: QUARTER,
            nodes: (1..=nodes)
                .map(|node| (node.into(), public(&key(node))))
                .collect(),
            admins: vec![public(&key(ADMIN))],
            gateways: Vec::new(),
            development: false,
        };
        let mut cluster = Cluster {
            ledger: Ledger::new(),
            genesis: genesis.clone(),
            index: 0,
        };
        cluster.apply(Body::GenesisWithRules { genesis, rules });
        cluster
    }

    fn apply(&mut self, body: Body) -> ledger::Applied {
        self.index += 1;
        self.ledger.apply(
            self.index,
            &Entry {
                at: Timestamp::ZERO,
                body,
            },
        )
    }

    fn try_as(&mut self, signer: u8, action: Action) -> Outcome {
        let nonce = u128::from(self.index).to_be_bytes();
        let envelopes = vec![sign_envelope(
            &key(signer),
            self.genesis.cluster(),
            nonce,
            Timestamp::ZERO,
            action,
        )];
        self.apply(Body::Envelopes { envelopes })
            .answers
            .remove(0)
            .outcome
    }

    #[track_caller]
    fn act(&mut self, signer: u8, action: Action) {
        assert_eq!(self.try_as(signer, action).refusal(), None);
    }

    /// A total under rules 2, and an addition under rules 1.
    fn meter(&mut self, meter: &str, at: u64, drawn: i64) {
        let values = vec![Settlement {
            meter: id(meter),
            epoch: epoch(at),
            consumption: Wh::new(drawn).expect("energy"),
            label: "used".try_into().expect("a label"),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        }];
        match self.ledger.rules() {
            1 => self.act(ADMIN, Action::Settle { settlements: values }),
            _ => self.act(ADMIN, Action::SetTotals { totals: values }),
        }
    }

    /// Seals an epoch; these pairs of node and key sign its block.
    fn seal(&mut self, at: u64, signers: &[(u64, u8)]) {
        self.act(
            ADMIN,
            Action::SealEpoch {
                epoch: epoch(at),
                under: None,
            },
        );
        let header = self.ledger.head().expect("a block").header.clone();
        let attest = |&(node, seed): &(u64, u8)| Attestation {
            node,
            index: header.index,
            header: header.digest(),
            signature: Signature(
                key(seed)
                    .sign(header.signing_input(&public(&key(seed))).as_bytes())
                    .to_bytes(),
            ),
        };
        let attestations = signers.iter().map(attest).collect();
        self.apply(Body::Attestations { attestations });
    }

    fn proof(&self, asset: &str, (first, last): (u64, u64), confirmers: &[u8]) -> Proof {
        let period = Period {
            first: epoch(first),
            last: epoch(last),
            zone: "UTC".to_owned(),
        };
        let proof = Draft::of_resident(&self.ledger, Query::now(&self.ledger, id(asset), period));
        let mut proof = proof.expect("small").expect("a genesis");
        let message = confirmation_bytes(proof.reference());
        let confirm = |seed: &u8| Signed {
            key: public(&key(*seed)),
            signature: Signature(key(*seed).sign(&message).to_bytes()),
        };
        proof.confirmations = confirmers.iter().map(confirm).collect();
        proof
    }

    fn bill(&self, asset: &str, range: (u64, u64)) -> Bill {
        self.verify(&self.proof(asset, range, &[1, 2]))
            .expect("a valid proof")
    }

    fn verify(&self, proof: &Proof) -> Result<Bill, Invalid> {
        Bill::verify(&Proof::parse(&proof.to_json()).expect("a proof"), &self.genesis)
    }

    fn endorsement(&self) -> Action {
        Action::Endorse {
            voters: self.ledger.voters().0[0].clone(),
            admins: self.ledger.access().admins().clone(),
        }
    }

    fn rekey(&mut self, node: u64, seed: u8) {
        self.act(
            ADMIN,
            Action::RegisterNode {
                node,
                key: public(&key(seed)),
                peer: None,
            },
        );
    }

    fn is_linked(&self) -> bool {
        let trust = Trust::of(&self.genesis, &self.ledger.links()).expect("valid links");
        trust.has_voters(&self.ledger.voters().0[0])
    }
}

const TWO: &[(u64, u8)] = &[(1, 1), (2, 2)];

/// The house sells to `buyer` at 0.333333 per kWh.
fn terms(buyer: &str) -> Terms {
    Terms {
        id: "sun".try_into().expect("an id"),
        asset: id("house"),
        partner: id(buyer),
        direction: Direction::To,
        delivery: Delivery::Matched,
        energy: Wh::new(5_000).expect("energy"),
        load_min: Wh::ZERO,
        load_max: None,
        energy_total: None,
        valid_from: None,
        valid_until: None,
        price: MicroCurrency::new(333_333).expect("a price"),
    }
}

/// Ann buys 500 Wh in epoch 1 and 1,000 Wh in epoch 2, under a contract that both sides signed. Only epoch 2's block has signatures.
fn community() -> Cluster {
    let mut cluster = Cluster::new(3, 2);
    for (seed, asset) in [(HOUSE, "house"), (ANN, "ann")] {
        let (key, scope) = (public(&key(seed)), Scope::Asset { asset: id(asset) });
        cluster.act(
            ADMIN,
            Action::Grant {
                grant: Grant {
                    key,
                    role: Role::Operator,
                    scope,
                },
            },
        );
    }
    for (at, surplus, demand) in [(1, -500, 2_000), (2, -1_500, 1_000)] {
        cluster.meter("house", at, surplus);
        cluster.meter("ann", at, demand);
    }
    let (terms, notice) = (terms("ann"), 4);
    let contract = terms.id.clone();
    cluster.act(
        HOUSE,
        Action::ProposeContract {
            terms,
            priority: 1,
            notice,
        },
    );
    let terms = cluster
        .ledger
        .contract(&contract)
        .expect("proposed")
        .terms
        .digest(notice);
    cluster.act(ANN, Action::ConfirmContract { contract, terms });
    cluster.seal(1, &[]);
    cluster.seal(2, TWO);
    cluster
}

fn remarks(part: &summary::Part) -> Vec<(u64, u64, Remark)> {
    part.remarks
        .iter()
        .map(|span| (span.first, span.last, span.remark))
        .collect()
}

fn traded(part: &summary::Part) -> Vec<[&str; 4]> {
    let lines = part.contracts.iter();
    lines
        .map(|line| {
            [
                line.direction,
                &*line.counterparty,
                &*line.energy_kwh,
                &*line.amount,
            ]
        })
        .collect()
}

#[test]
fn both_sides_get_the_same_amount_and_the_signers_are_named() {
    let cluster = community();
    let (ann, house) = (cluster.bill("ann", (1, 2)), cluster.bill("house", (1, 2)));
    // 166,666.5 rounds to 166,667, plus 333,333.
    assert_eq!(traded(&ann.period), [["bought", "house", "1.500", "0.500000"]]);
    assert_eq!(traded(&house.period), [["sold", "ann", "1.500", "-0.500000"]]);
    assert_eq!(
        [&ann.period.drawn_kwh, &ann.period.fed_in_kwh, &ann.due_rounded],
        ["3.000", "0.000", "0.50"]
    );
    assert_eq!(
        [
            &house.period.drawn_kwh,
            &house.period.fed_in_kwh,
            &house.due_rounded
        ],
        ["0.000", "2.000", "-0.50"]
    );
    assert_eq!(cluster.bill("house", (1, 1)).due_rounded, "-0.17");
    let x = |seed| crate::keys::identity::key_x(&public(&key(seed)));
    assert!(
        ann.render(Format::Text)
            .contains(&format!("proposed by {}, confirmed by {}", x(HOUSE), x(ANN)))
    );
    assert!(ann.confirmed && ann.period.remarks.is_empty());
    assert_eq!(
        cluster.proof("ann", (1, 1), &[]).chains[0].headers.len(),
        2,
        "a later block certifies it"
    );
}

#[test]
fn rules_1_round_each_delivery() {
    let mut cluster = Cluster::new(3, 1);
    let terms = Terms {
        asset: id("ann"),
        partner: id("house"),
        direction: Direction::From,
        delivery: Delivery::AsAvailable,
        ..terms("ann")
    };
    cluster.act(
        ADMIN,
        Action::AddContract {
            terms,
            status: Status::Active,
            priority: 1,
        },
    );
    for _ in 0..2 {
        cluster.meter("ann", 1, 500);
        // A sealed partner gets nothing, so only the buyer is sealed.
        let action = match cluster.ledger.seals(&id("ann"), epoch(1)) {
            [] => Action::Seal {
                asset: id("ann"),
                epoch: epoch(1),
            },
            _ => Action::Correct {
                asset: id("ann"),
                epoch: epoch(1),
            },
        };
        cluster.act(ADMIN, action);
    }
    cluster.seal(1, TWO);
    let bill = cluster.bill("ann", (1, 1));
    assert_eq!(traded(&bill.period), [["bought", "house", "1.000", "0.333334"]]);
    assert!(bill.render(Format::Text).contains("made by one key"));
}

#[test]
fn every_epoch_that_is_not_covered_is_named() {
    let mut cluster = community();
    for at in [1, 2, 4, 5] {
        cluster.meter("ann", at, 300);
    }
    cluster.seal(2, &[]);
    cluster.seal(5, &[]);
    let bill = cluster.bill("ann", (1, 7));
    let expected = [
        (1, 1, Remark::Late),
        (2, 2, Remark::UncertifiedCorrection),
        (3, 3, Remark::Empty),
        (4, 4, Remark::Unsealed),
        (5, 5, Remark::Uncertified),
        (6, 7, Remark::Empty),
    ];
    assert_eq!(remarks(&bill.period), expected);
    assert_eq!((bill.period.covered, &*bill.due), (0, "0.500000"));
    let alone = community().proof("ann", (1, 2), &[1, 1, ANN]);
    let alone = cluster.verify(&alone).expect("valid");
    assert_eq!(
        (alone.confirmed, remarks(&alone.period)),
        (false, vec![(1, 2, Remark::TermsUnbound)])
    );
}

/// The bill of epoch 3 with the corrections of epochs 1 and 2, under voters that had to be endorsed.
fn corrected() -> (Cluster, Proof) {
    let mut cluster = community();
    let earlier = cluster.proof("ann", (1, 2), &[1, 2]);
    cluster.rekey(2, 12);
    [1, 3]
        .into_iter()
        .for_each(|node| cluster.act(node, cluster.endorsement()));
    for (meter, at, drawn) in [("ann", 2, 400), ("ann", 3, 100), ("house", 3, -900)] {
        cluster.meter(meter, at, drawn);
    }
    cluster.seal(2, &[]);
    cluster.seal(3, &[(1, 1), (2, 12)]);
    let mut proof = cluster.proof("ann", (3, 4), &[1, 12]);
    let current = Some(cluster.proof("ann", (1, 2), &[1, 12]));
    proof.since = Some(Box::new(Since { earlier, current }));
    (cluster, proof)
}

#[test]
fn a_reversal_is_a_negative_correction() {
    let (cluster, proof) = corrected();
    let bill = cluster.verify(&proof).expect("valid");
    let changes = &bill.corrections.as_ref().expect("corrections").changes;
    // 400 Wh cost 133,333 in place of 333,333; epoch 3's 100 Wh cost 33,333.
    assert_eq!(traded(changes), [["bought", "house", "-0.600", "-0.200000"]]);
    assert_eq!(
        (&*changes.drawn_kwh, remarks(changes)),
        ("-0.600", vec![(2, 2, Remark::Corrected)])
    );
    assert_eq!([&bill.period.amount, &bill.due], ["0.033333", "-0.166667"]);

    let Since { earlier, current } = *proof.since.expect("since");
    let (mut again, mut backwards) = (current.expect("current"), earlier.clone());
    backwards.since = Some(Box::new(Since {
        earlier: again.clone(),
        current: None,
    }));
    again.since = Some(Box::new(Since {
        earlier,
        current: None,
    }));
    let bill = cluster.verify(&again).expect("valid");
    assert_eq!([&bill.period.amount, &bill.due], ["0.300000", "-0.200000"]);
    assert!(
        cluster
            .verify(&backwards)
            .expect_err("newer")
            .0
            .contains("is newer")
    );
}

#[test]
fn an_older_seal_a_missing_epoch_or_another_price_never_passes_silently() {
    let (cluster, proof) = corrected();
    let Since { earlier, current } = *proof.since.expect("since");
    let current = current.expect("current");
    let (mut older, mut shorter, mut dearer) = (current.clone(), current.clone(), current);
    (older.epochs, older.chains) = (earlier.epochs, earlier.chains);
    shorter.epochs.pop();
    dearer.contracts[0].terms.0.price = MicroCurrency::new(400_000).expect("a price");
    (dearer.contracts[0].proposal, dearer.contracts[0].confirmation) = (None, None);
    for proof in [&mut older, &mut shorter, &mut dearer] {
        assert!(
            cluster
                .verify(proof)
                .expect_err("changed")
                .0
                .contains("confirmed another bill")
        );
        proof.confirmations.clear();
    }
    for proof in [older, shorter] {
        assert!(
            cluster
                .verify(&proof)
                .expect("sealed")
                .render(Format::Csv)
                .contains("missing or outdated")
        );
    }
    assert!(
        cluster
            .verify(&dearer)
            .expect_err("dearer")
            .0
            .contains("price times the energy")
    );
    let other = Genesis {
        salt: [8; 32],
        ..cluster.genesis
    };
    assert!(
        Bill::verify(&dearer, &other)
            .expect_err("foreign")
            .0
            .contains("belongs to cluster")
    );
}

/// Changes, removes or repeats one value somewhere.
fn mutate(value: &mut Value, below: &mut impl FnMut(usize) -> usize) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            let name = fields
                .keys()
                .nth(below(fields.len()))
                .cloned()
                .unwrap_or_default();
            match below(10) {
                0 => drop(fields.remove(&name)),
                _ => mutate(&mut fields[&name], below),
            }
        }
        Value::Array(items) if !items.is_empty() => match (below(items.len()), below(8)) {
            (at, 0) => drop(items.remove(at)),
            (at, 1) => items.insert(at, items[at].clone()),
            (at, _) => mutate(&mut items[at], below),
        },
        Value::Number(number) => {
            let old = number.as_i64().unwrap_or_default();
            *value = [
                json!(old + 1),
                json!(old - 1),
                json!((1u64 << 40) - 1),
                json!(u64::MAX),
            ][below(4)]
            .clone();
        }
        Value::String(text) if !text.is_empty() => {
            let at = below(text.len());
            text.replace_range(at..=at, ["0", "a", "B", ""][below(4)]);
        }
        _ => *value = json!("x"),
    }
}

#[test]
fn a_mutated_proof_fails_or_says_nothing_false() {
    let (cluster, with_since) = corrected();
    let mut state = 54u64;
    let mut below = |bound: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    let (mut invalid, mut unconfirmed) = (0, 0);
    // An unconfirmed proof shows what the seals and envelopes protect by themselves.
    for proof in [
        cluster.proof("ann", (1, 4), &[1, 12]),
        cluster.proof("ann", (1, 4), &[]),
        with_since,
    ] {
        let (true_bill, original) = (cluster.verify(&proof).expect("valid"), json!(proof));
        for _ in 0..1_200 {
            let mut json = original.clone();
            mutate(&mut json, &mut below);
            let Ok(mutated) = serde_json::from_value::<Proof>(json.clone()) else {
                continue;
            };
            let Ok(bill) = Bill::verify(&mutated, &cluster.genesis) else {
                invalid += 1;
                continue;
            };
            Format::ALL.iter().for_each(|format| drop(bill.render(*format)));
            let is_same =
                bill.period == true_bill.period && (bill.corrections.is_none() || bill.due == true_bill.due);
            assert!(is_same || !bill.confirmed, "{json}");
            let is_named = bill.period.covered < true_bill.period.covered;
            assert!(
                is_named || traded(&bill.period) == traded(&true_bill.period),
                "{json}"
            );
            assert!(
                is_named || bill.period.metered == true_bill.period.metered,
                "{json}"
            );
            unconfirmed += usize::from(true_bill.confirmed && !bill.confirmed);
        }
    }
    assert!(
        invalid > 1_000 && unconfirmed > 10,
        "{invalid} invalid, {unconfirmed} unconfirmed"
    );
}

#[test]
fn voters_are_linked_by_the_old_quorum_or_by_an_admin() {
    let mut cluster = community();
    cluster.rekey(2, 12);
    cluster.meter("ann", 3, 1);
    cluster.seal(3, &[(1, 1), (2, 12)]);
    for signer in [1, 1, 12] {
        cluster.act(signer, cluster.endorsement());
        let error = cluster
            .verify(&cluster.proof("ann", (3, 3), &[1, 12]))
            .expect_err("unlinked");
        assert!(error.0.contains("gridseal member endorse"), "{error}");
    }
    cluster.act(3, cluster.endorsement());
    assert!(
        cluster
            .verify(&cluster.proof("ann", (3, 3), &[1, 12]))
            .expect("linked")
            .confirmed
    );
    let restored = Ledger::restore(&cluster.ledger.snapshot()).expect("a snapshot");
    assert_eq!(
        (restored.links(), restored.access().endorsement_count()),
        (cluster.ledger.links(), 3)
    );

    let voters = vec![Voter {
        node: 1,
        key: Some(public(&key(1))),
    }];
    let forged = Action::Endorse {
        voters,
        admins: cluster.ledger.access().admins().clone(),
    };
    let usurped = Action::Endorse {
        voters: cluster.ledger.voters().0[0].clone(),
        admins: [public(&key(ANN))].into(),
    };
    for (signer, action, refusal) in [
        (1, forged, Refusal::NotInForce {}),
        (1, usurped, Refusal::NotInForce {}),
        (ANN, cluster.endorsement(), Refusal::NotAdmin {}),
        (2, cluster.endorsement(), Refusal::UnknownSigner {}),
    ] {
        assert_eq!(cluster.try_as(signer, action).refusal(), Some(&refusal));
    }

    // Three of five are a majority for Raft, but no quorum of four.
    let mut cluster = Cluster::new(5, 1);
    cluster.index += 1;
    cluster
        .ledger
        .apply_membership(cluster.index, vec![[1, 2, 3].into()]);
    (1..=3).for_each(|node| cluster.act(node, cluster.endorsement()));
    assert!(!cluster.is_linked());
    cluster.act(ADMIN, cluster.endorsement());
    assert!(cluster.is_linked());
    cluster.rekey(3, 13);
    (1..=2).for_each(|node| cluster.act(node, cluster.endorsement()));
    assert!(cluster.is_linked(), "by two links in a row");
}

#[test]
fn periods_follow_the_local_clock() {
    let parse = |month, from, to| Period::parse(month, (from, to), "Europe/Berlin", QUARTER);
    let month = |month| parse(Some(month), None, None).expect("a month");
    let range = |from, to| parse(None, Some(from), Some(to)).map(|period| period.epochs());
    assert_eq!(
        ["2026-03", "2026-10", "2026-11"].map(|name| month(name).epochs()),
        [2_972, 2_980, 2_880]
    );
    // 2026-10-31T23:00Z is 1,793,487,600 seconds after 1970.
    assert_eq!(
        (month("2026-10").last, month("2026-11").first),
        (epoch(1_992_763), epoch(1_992_764))
    );
    let clock = month("2026-10").clock(QUARTER).expect("a clock");
    assert_eq!(
        [1_992_096, 1_992_100].map(|at| clock.show(at)),
        ["2026-10-25 02:00+02:00", "2026-10-25 02:00+01:00"]
    );
    assert_eq!(range("2026-10-25", "2026-10-25"), Ok(100));
    assert_eq!(range("2026-10-25T02:30+01:00", "2026-10-25T04:00"), Ok(6));
    assert_eq!(range("7", "7"), Ok(1));
    for (from, to, field) in [
        ("2026-10-25T02:30", "2026-10-26", "from"),
        ("2026-01-01", "2026-03-29T02:30", "to"),
        ("2026-11-02", "2026-11-01", "to"),
        ("2026-01-01", "2027-06-01", "to"),
        ("20261101", "20261130", "from"),
        ("1960-01-01", "1960-01-02", "from"),
        ("1099511627775", "1099511627775", "to"),
        ("0", "18446744073709551615", "to"),
    ] {
        assert_eq!(
            range(from, to).map_err(|error| error.field),
            Err(field),
            "{from} to {to}"
        );
    }
    assert!(
        ["2026-13", "2026-1", "9999-12", "", "ää-11"]
            .iter()
            .all(|name| parse(Some(name), None, None).is_err())
    );
    assert!(Period::parse(Some("2026-11"), (None, None), "Mars/Base", QUARTER).is_err());
}

#[test]
fn names_stay_text() {
    let (mut cluster, name) = (Cluster::new(3, 2), "=1+1,\"<b>&\u{202e}");
    cluster.act(
        ADMIN,
        Action::AddContract {
            terms: terms(name),
            status: Status::Active,
            priority: 1,
        },
    );
    cluster.meter("house", 1, -10);
    cluster.meter(name, 1, 10);
    cluster.seal(1, TWO);
    for bill in [cluster.bill("house", (1, 1)), cluster.bill(name, (1, 1))] {
        let [text, csv, html] = [Format::Text, Format::Csv, Format::Html].map(|format| bill.render(format));
        assert!(text.contains(r#"=1+1,"<b>&\u202e"#), "{text}");
        assert!(
            csv.contains(r#","'=1+1,""<b>&\u202e","#) && !csv.contains("\"=1"),
            "{csv}"
        );
        assert!(
            html.contains(r#"=1+1,"&lt;b&gt;&amp;\u202e"#) && !html.contains("<b>"),
            "{html}"
        );
    }
}
