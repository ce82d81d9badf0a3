//! Books and seals the trade of docs/internals/rules.md, "The reference example", without a node: a plant
//! feeds in 500 Wh, and its operator sells 200 Wh of them.
//!
//! Run it with `cargo run -p gridseal-ledger --example lesson`.

use std::collections::BTreeMap;
use std::error::Error;

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::log::envelope::signing_bytes;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, Body, Entry, Envelope, Epoch, Genesis, GramsCo2, Ledger, MicroCurrency, Outcome, PublicKey,
    Settlement, Signature, Statement, Timestamp, Wh,
};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const EPOCH: u64 = 1337;
const EPOCH_MS: u64 = 900_000;

fn main() -> Result<()> {
    println!("{}", statements()?.join("\n"));
    Ok(())
}

/// Applies the lesson to a new ledger, and describes what that has booked.
fn statements() -> Result<Vec<String>> {
    let epoch = Epoch::new(EPOCH)?;
    let gateway = SigningKey::from_bytes(&[1; 32]);
    // The ledger has no clock, so each entry states the time.
    let at = Timestamp::new((EPOCH + 1) * EPOCH_MS)?;

    let mut ledger = Ledger::new();
    let body = Body::founding(genesis(&gateway, at).with_rules(NEWEST));
    ledger.apply(1, &Entry { at, body });

    for (index, action) in (2_u8..).zip(actions(epoch)?) {
        let envelopes = vec![sign(&ledger, &gateway, [index; 16], at.plus(60_000), action)];
        let body = Body::Envelopes { envelopes };
        let applied = ledger.apply(index.into(), &Entry { at, body });
        if let Outcome::Refused { refusal } = &applied.answers[0].outcome {
            return Err(refusal.clone().into());
        }
    }

    let lines = ledger.statements(epoch).map(describe).collect();
    Ok(lines)
}

fn actions(epoch: Epoch) -> Result<[Action; 6]> {
    let terms = Terms {
        id: "ppa1".parse()?,
        asset: "seller1".parse()?,
        partner: "buyer1".parse()?,
        direction: Direction::To,
        delivery: Delivery::AsAvailable,
        energy: Wh::new(200)?,
        load_min: Wh::ZERO,
        load_max: None,
        energy_total: None,
        valid_from: Some(epoch),
        valid_until: None,
        price: MicroCurrency::ZERO,
    };
    let total = Settlement {
        meter: "production1".parse()?,
        epoch,
        // A negative total is fed in.
        consumption: Wh::new(-500)?,
        label: "feed-in".parse()?,
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    };

    Ok([
        set_upstream("seller1", "bigbalancer")?,
        set_upstream("production1", "seller1")?,
        Action::AddContract {
            terms,
            status: Status::Active,
            priority: 1,
        },
        Action::SetTotals { totals: vec![total] },
        Action::Seal {
            asset: "production1".parse()?,
            epoch,
        },
        Action::Seal {
            asset: "seller1".parse()?,
            epoch,
        },
    ])
}

fn set_upstream(asset: &str, upstream: &str) -> Result<Action> {
    Ok(Action::UpsertAsset {
        asset: asset.parse()?,
        kind: None,
        rule: Some(Rule {
            from: None,
            to: Some(upstream.parse()?),
        }),
        metadata: BTreeMap::new(),
    })
}

/// A cluster of one node, in which the gateway's key may act for every asset.
fn genesis(gateway: &SigningKey, created: Timestamp) -> Genesis {
    Genesis {
        salt: [0; 32],
        created,
        epoch_ms: EPOCH_MS,
        nodes: vec![(1, public(&SigningKey::from_bytes(&[2; 32])))],
        admins: vec![public(&SigningKey::from_bytes(&[3; 32]))],
        gateways: vec![public(gateway)],
        development: true,
    }
}

fn sign(
    ledger: &Ledger,
    key: &SigningKey,
    nonce: [u8; 16],
    not_after: Timestamp,
    action: Action,
) -> Envelope {
    let signer = public(key);
    let bytes = signing_bytes(ledger.cluster(), signer, nonce, not_after, &action);
    let signature = Signature(key.sign(&bytes).to_bytes());

    Envelope {
        signer,
        nonce,
        not_after,
        action,
        signature,
    }
}

fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}

fn describe(statement: Statement) -> String {
    let Statement { from, to, energy, .. } = &statement;
    format!("{from} -> {to}: {energy} Wh ({})", statement.kind_name())
}

#[test]
fn the_lesson_books_the_four_statements_of_the_specification() {
    assert_eq!(
        statements().expect("no action is refused"),
        [
            "production1 -> seller1: 500 Wh (metered)",
            "seller1 -> bigbalancer: 500 Wh (residual)",
            "seller1 -> buyer1: 200 Wh (contract)",
            "bigbalancer -> seller1: 200 Wh (counter)",
        ]
    );
}
