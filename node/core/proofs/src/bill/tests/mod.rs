//! Bills out of a real ledger, and the small community that these tests share.

mod causes;
mod content;
mod finality;
mod invoice;
mod links;
mod market;
mod ppa_invoice;
mod tampering;
mod versions;

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::log::block::Attestation;
use ledger::log::voters::Voter;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::query::trust::Trust;
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, AssetId, Body, Entry, Epoch, Genesis, GramsCo2, Grant, Ledger, MicroCurrency, Outcome, Refusal,
    Role, Scope, Settlement, Signature, Timestamp, Wh,
};
use serde_json::{Value, json};

use super::coverage::Remark;
use super::*;
use crate::keys::{public, sign_envelope};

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
    /// Three nodes under the newest rules.
    fn new() -> Cluster {
        Cluster::with_rules(3, NEWEST)
    }

    fn with_rules(nodes: u8, rules: u32) -> Cluster {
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
            self.ledger.now(),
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

    /// A total, or an addition under rules 1.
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
        self.certify(signers);
    }

    /// These pairs of node and key sign the newest block.
    fn certify(&mut self, signers: &[(u64, u8)]) {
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

/// Ann buys 500 Wh in epoch 1 and 1,000 Wh in epoch 2, under a contract that both sides signed. Only epoch
/// 2's block has signatures.
fn community() -> Cluster {
    community_under(NEWEST)
}

fn community_under(rules: u32) -> Cluster {
    let mut cluster = Cluster::with_rules(3, rules);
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

/// The bill of epoch 3 with the corrections of epochs 1 and 2, under voters that had to be endorsed.
fn corrected() -> (Cluster, Proof) {
    corrected_under(NEWEST)
}

fn corrected_under(rules: u32) -> (Cluster, Proof) {
    let mut cluster = community_under(rules);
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
