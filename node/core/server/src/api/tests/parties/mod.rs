//! A jointly founded cluster with a key of every kind: who may do what, and who sees what.
//!
//! `coop/roof` is a meter in the group `coop/house`, as is the foreign `ann/flat`. It sells to `city/shop`
//! under the contract `deal`. `city/plant` has nothing to do with `coop/`.

mod actions;
mod community;
mod diagnosis;
mod events;
mod market;
mod mishaps;
mod moves;
mod reads;
mod routes;
mod tokens;
mod writes;

use std::collections::BTreeSet;
use std::sync::Arc;

use config::Cluster;
use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical as _;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, AssetId, Body, Envelope, Epoch, Genesis, GramsCo2, Grant, MicroCurrency, Outcome, PublicKey,
    Role, SealPolicy, Settlement, Wh,
};
use serde_json::Value;

use self::Actor::*;
use super::{BEGUN, Client, EPOCH_MS, Got, NODE, Solo, key, public};
use crate::backend::{Reads as _, Writes as _};
use crate::keys::reader_token;

/// The current epoch, from entry 100 to entry 999.
const NOW: u64 = BEGUN / EPOCH_MS + 1;
/// Sealed, with late values.
const SEALED: u64 = NOW - 3;
/// Ended and open, but not yet due for automatic sealing.
const OPEN: u64 = NOW - 2;
const FUTURE: u64 = NOW + 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Actor {
    // Each role on `coop/`.
    Operator,
    Metering,
    Member,
    Reader,
    Auditor,
    // Each role on `far/`, where there is no asset.
    FarOperator,
    FarMetering,
    FarMember,
    FarReader,
    FarAuditor,
    // Each role on `*`.
    OperatorOfAll,
    MeteringOfAll,
    MemberOfAll,
    ReaderOfAll,
    AuditorOfAll,
    /// Operates `city/`.
    Counterparty,
    /// Operates `far/`, and is a member of `coop/house`.
    Joiner,
    /// Has no grant, but is in the audit rule of `coop/roof`.
    Listed,
    /// One of the three admins.
    Admin,
    Node,
    /// Had every role on `*`, and is still in the audit rule of `coop/roof`.
    Revoked,
    Stranger,
    /// Sends no token, and envelopes in the name of `OperatorOfAll` without its signature.
    NoKey,
}

const ACTORS: [Actor; 23] = [
    Operator,
    Metering,
    Member,
    Reader,
    Auditor,
    FarOperator,
    FarMetering,
    FarMember,
    FarReader,
    FarAuditor,
    OperatorOfAll,
    MeteringOfAll,
    MemberOfAll,
    ReaderOfAll,
    AuditorOfAll,
    Counterparty,
    Joiner,
    Listed,
    Admin,
    Node,
    Revoked,
    Stranger,
    NoKey,
];

/// The actors that may read all of `coop/roof`, of `city/`, and of everything.
const ROOF: &[Actor] = &[Operator, Reader, Auditor, Listed];
const CITY: &[Actor] = &[Counterparty];
const ALL: &[Actor] = &[OperatorOfAll, ReaderOfAll, AuditorOfAll];

/// Values that are planted in the ledger, and who may see them.
const MARKERS: &[(&str, &[&[Actor]])] = &[
    // Metered by `coop/roof`: sealed, late, open, and its register.
    ("7654321", &[ROOF, ALL, &[Metering, MeteringOfAll]]),
    ("4440001", &[ROOF, ALL, &[Metering, MeteringOfAll]]),
    ("3330001", &[ROOF, ALL, &[Metering, MeteringOfAll]]),
    ("5550123", &[ROOF, ALL, &[Metering, MeteringOfAll]]),
    ("roof-note", &[ROOF, ALL, &[Metering, MeteringOfAll]]),
    // The energy and the price of `deal`.
    ("1234567", &[ROOF, CITY, ALL]),
    ("9182736", &[ROOF, CITY, ALL]),
    // Metered by `city/plant`, and the price of its contract.
    ("8888777", &[CITY, ALL, &[MeteringOfAll]]),
    ("2220002", &[CITY, ALL, &[MeteringOfAll]]),
    ("6660666", &[CITY, ALL, &[MeteringOfAll]]),
    ("plant-note", &[CITY, ALL, &[MeteringOfAll]]),
    ("6060606", &[CITY, ALL]),
    ("flat-note", &[ALL, &[MeteringOfAll]]),
];

impl Actor {
    fn key(self) -> SigningKey {
        key(if self == Node { 1 } else { 100 + self as u8 })
    }

    fn public(self) -> PublicKey {
        public(&self.key())
    }

    fn is_in(self, groups: &[&[Actor]]) -> bool {
        groups.iter().any(|group| group.contains(&self))
    }

    /// The markers in a response to this actor, which must have the right to each.
    #[track_caller]
    fn markers_in(self, got: &Got, request: &str) -> BTreeSet<&'static str> {
        let text = format!("{:?} {}", got.headers, got.body);
        let found = MARKERS.iter().filter(|(marker, _)| text.contains(marker));
        let checked = found.map(|(marker, allowed)| {
            assert!(self.is_in(allowed), "{self:?} sees {marker} in {request}: {text}");
            *marker
        });
        checked.collect()
    }
}

fn id(name: &str) -> AssetId {
    name.parse().expect("an id")
}

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("an epoch")
}

fn grant(key: PublicKey, role: Role, scope: &str) -> Grant {
    let scope = scope.parse().expect("a scope");
    Grant { key, role, scope }
}

fn under(group: &str) -> Option<Rule> {
    let (from, to) = (Some(id(group)), Some(id(group)));
    Some(Rule { from, to })
}

fn upsert(asset: &str, rule: Option<Rule>, note: &str) -> Action {
    Action::UpsertAsset {
        asset: id(asset),
        kind: None,
        rule,
        metadata: [("note".to_owned(), format!("{note:?}"))].into(),
    }
}

/// A firm sale.
fn terms(name: &str, seller: &str, buyer: &str, valid_from: u64) -> Terms {
    Terms {
        id: name.parse().expect("an id"),
        asset: id(seller),
        partner: id(buyer),
        direction: Direction::To,
        delivery: Delivery::Firm,
        energy: Wh::new(10).expect("small"),
        load_min: Wh::ZERO,
        load_max: None,
        energy_total: None,
        valid_from: Some(epoch(valid_from)),
        valid_until: None,
        price: MicroCurrency::ZERO,
    }
}

fn add(terms: Terms) -> Action {
    let (status, priority) = (Status::Active, 1);
    Action::AddContract {
        terms,
        status,
        priority,
    }
}

fn propose(terms: Terms) -> Action {
    let (priority, notice) = (1, 0);
    Action::ProposeContract {
        terms,
        priority,
        notice,
    }
}

fn values(meter: &str, at: u64, energy: i64) -> Vec<Settlement> {
    vec![Settlement {
        meter: id(meter),
        epoch: epoch(at),
        consumption: Wh::new(energy).expect("small"),
        label: "l".parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    }]
}

fn settle(meter: &str, at: u64, energy: i64) -> Action {
    let settlements = values(meter, at, energy);
    Action::Settle { settlements }
}

fn reading(meter: &str, register: i64) -> Action {
    Action::UpdateReading {
        meter: id(meter),
        time: None,
        reading: Wh::new(register).expect("small"),
        stage: false,
    }
}

fn seal_epoch(at: u64, under: Option<&str>) -> Action {
    let (epoch, under) = (epoch(at), under.map(id));
    Action::SealEpoch { epoch, under }
}

fn policy(grace_epochs: u64) -> Action {
    let policy = SealPolicy {
        auto: true,
        grace_epochs,
        correction_epochs: 100,
    };
    Action::SetSealPolicy { policy }
}

/// The contract that `city/shop` has proposed to `coop/roof`.
fn offer() -> Terms {
    terms("offer", "city/shop", "coop/roof", FUTURE)
}

impl Got {
    /// `done`, `pending`, or the error's code.
    fn result(&self) -> &str {
        match self.body["error"]["code"].as_str() {
            Some(code) => code,
            None if self.body["pending"].is_string() => "pending",
            None if self.status.is_success() => "done",
            None => "no code",
        }
    }
}

impl Client {
    /// A node of a jointly founded cluster that has not applied the genesis.
    fn unfounded() -> Client {
        let mut cluster = Cluster::shipped();
        cluster.nodes.truncate(1);
        let solo = Solo::empty();
        solo.state.lock().is_private = true;
        let router = crate::api::router(Arc::clone(&solo), &cluster, Default::default());
        Client { solo, router }
    }

    fn joint() -> Client {
        let client = Client::unfounded();
        let genesis = Genesis {
            nodes: vec![(NODE, Node.public())],
            admins: vec![Admin.public(), public(&key(2)), public(&key(3))],
            gateways: Vec::new(),
            development: false,
            ..super::genesis()
        };
        client.solo.state.lock().index = 100;
        client.solo.apply(Body::founding(genesis.jointly(NEWEST)));
        client.grant_roles();
        client.create_assets();
        client.book_values();
        let (old, new) = (Revoked.public(), None);
        client.by_admins(Action::ReplaceKey { old, new });
        client.must(&Admin.key(), policy(77));
        client
    }

    fn grant_roles(&self) {
        let roles = [
            Role::Operator,
            Role::Metering,
            Role::Member,
            Role::Reader,
            Role::Auditor,
        ];
        let holders = [
            (&ACTORS[..5], "coop/"),
            (&ACTORS[5..10], "far/"),
            (&ACTORS[10..15], "*"),
            (&[Revoked; 5], "*"),
        ];
        let each = |(actors, scope): (&[Actor], &'static str)| {
            let pairs = actors.iter().zip(roles);
            Vec::from_iter(pairs.map(|(actor, role)| (*actor, role, scope)))
        };
        let others = [
            (Counterparty, Role::Operator, "city/"),
            (Joiner, Role::Operator, "far/"),
            (Joiner, Role::Member, "coop/house"),
        ];
        for (actor, role, scope) in holders.into_iter().flat_map(each).chain(others) {
            let grant = grant(actor.public(), role, scope);
            self.by_admins(Action::Grant { grant });
        }
    }

    fn create_assets(&self) {
        let priced = |terms: Terms, energy: i64, price: i64| Terms {
            energy: Wh::new(energy).expect("small"),
            price: MicroCurrency::new(price).expect("small"),
            ..terms
        };
        for action in [
            upsert("coop/house", None, ""),
            upsert("coop/roof", under("coop/house"), "roof-note"),
            upsert("ann/flat", under("coop/house"), "flat-note"),
            upsert("city/shop", None, ""),
            upsert("city/plant", None, "plant-note"),
            add(priced(
                terms("deal", "coop/roof", "city/shop", SEALED),
                1_234_567,
                9_182_736,
            )),
            add(priced(
                terms("inner", "city/plant", "city/shop", SEALED),
                5,
                6_060_606,
            )),
        ] {
            self.must(&OperatorOfAll.key(), action);
        }
        self.must(&Counterparty.key(), propose(offer()));
        self.by_admins(Action::SetAuditRule {
            asset: id("coop/roof"),
            approvals: 0,
            auditors: [Listed.public(), Revoked.public()].into(),
        });
    }

    fn book_values(&self) {
        let meters = vec![id("coop/roof")].into();
        for (actor, action) in [
            (MeteringOfAll, Action::AddRoster { meters }),
            (MeteringOfAll, settle("coop/roof", SEALED, 7_654_321)),
            (MeteringOfAll, settle("city/plant", SEALED, 8_888_777)),
            (MeteringOfAll, settle("ann/flat", SEALED, -50)),
            (OperatorOfAll, seal_epoch(SEALED, None)),
            (MeteringOfAll, settle("coop/roof", SEALED, 4_440_001)),
            (MeteringOfAll, settle("city/plant", SEALED, 2_220_002)),
            (MeteringOfAll, settle("coop/roof", OPEN, 3_330_001)),
            (MeteringOfAll, settle("ann/flat", OPEN, -60)),
            (MeteringOfAll, reading("coop/roof", 5_550_123)),
            (MeteringOfAll, reading("city/plant", 6_660_666)),
        ] {
            self.must(&actor.key(), action);
        }
    }

    /// Applies an action that must not be refused.
    #[track_caller]
    fn must(&self, signer: &SigningKey, action: Action) -> Outcome {
        let envelope = self.solo.envelope(signer, self.solo.nonce(), action.clone());
        let outcome = self.solo.order(envelope).expect("an answer").outcome;
        assert_eq!(outcome.refusal(), None, "{action:?}");
        outcome
    }

    #[track_caller]
    fn by_admins(&self, action: Action) {
        self.must(&key(2), action.clone());
        assert!(!matches!(self.must(&key(3), action), Outcome::Pending { .. }));
    }

    fn signed_by(&self, actor: Actor, action: Action) -> Envelope {
        let mut envelope = self.solo.envelope(&actor.key(), self.solo.nonce(), action);
        if actor == NoKey {
            envelope.signer = OperatorOfAll.public();
        }
        envelope
    }

    fn submit(&self, envelope: &Envelope) -> Got {
        let headers = [("content-type", "application/octet-stream")];
        self.raw("POST", "/api/envelope/submit", &headers, envelope.to_bytes())
    }

    fn act(&self, actor: Actor, action: Action) -> Got {
        self.submit(&self.signed_by(actor, action))
    }

    /// The value of the `Authorization` header for a token that lasts `ms` milliseconds.
    fn bearer(&self, signer: &SigningKey, ms: u64) -> String {
        let ledger = self.solo.glance();
        format!(
            "Bearer {}",
            reader_token::issue(signer, ledger.cluster, ledger.now.plus(ms))
        )
    }

    fn send_as(&self, actor: Actor, method: &str, path: &str, header: (&str, &str), body: String) -> Got {
        let bearer = self.bearer(&actor.key(), 60_000);
        let headers = [header, ("authorization", &bearer)];
        self.raw(method, path, &headers[..if actor == NoKey { 1 } else { 2 }], body)
    }

    fn read_as(&self, actor: Actor, action: &str, body: &Value) -> Got {
        let path = format!("/api/{}", action.replacen('.', "/", 1));
        self.send_as(
            actor,
            "POST",
            &path,
            ("content-type", "application/json"),
            body.to_string(),
        )
    }

    /// Everything that an action can change, except pending actions and the nonces.
    fn contents(&self) -> String {
        let ledger = self.solo.ledger.read();
        let access = ledger.access();
        let keys = (
            access.admins(),
            access.grants(),
            access.revoked(),
            access.policy(),
        );
        let nodes = (ledger.members(), ledger.node_keys(), ledger.rules());
        let assets = (Vec::from_iter(ledger.assets()), Vec::from_iter(ledger.readings()));
        let books = (Vec::from_iter(ledger.export().events()), ledger.head());
        format!("{keys:?} {nodes:?} {assets:?} {books:?}")
    }
}
