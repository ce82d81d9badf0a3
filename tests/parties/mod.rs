//! Clusters that several parties found together.

mod audit;
mod cap_order;
mod clients;
mod community_page;
mod consent;
mod dial_out;
mod founding;
mod host_files;
mod hosts;
mod https_page;
mod late_signatures;
mod market;
mod market_command;
mod own_files;
mod own_node;
pub mod ppa_invoices;
mod reads;
mod refusals;
mod renewal;
mod roles;
mod shared_roof;
mod sites;

use ed25519_dalek::SigningKey;
use ledger::{Action, Epoch, GramsCo2, Role, Settlement, Wh};
use serde_json::{Value, json};

use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::parties::{Parties, Party};

/// A key that books and reads the cooperative's meters, and audits everything.
fn clerk(parties: &Parties) -> SigningKey {
    let key = parties.all[0].key("clerk.key");
    parties.grant(&key, Role::Metering, "coop/");
    parties.grant(&key, Role::Auditor, "*");
    key
}

/// Books 100 Wh on each of so many meters, in an old epoch, and waits until the nodes have sealed and
/// certified it.
fn book_and_await_proof(party: &Party, key: &SigningKey, epoch: u64, meters: usize) -> Value {
    let total = |meter| Settlement {
        meter: format!("coop/{meter}").parse().expect("an id"),
        epoch: Epoch::new(epoch).expect("an epoch"),
        consumption: Wh::new(100).expect("small"),
        label: "a label that is long enough to fill the log, so that a few requests make a whole chunk of it"
            .parse()
            .expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    };
    // Several values for each meter.
    let settlements = (0..meters * 100).map(|n| total(n % meters)).collect();
    party.submit(key, Action::Settle { settlements }).ok();
    eventually("a certificate", SOON, || {
        let proof = party.read(
            key,
            "balancing.proof",
            &json!({"assetId": "coop/0", "epoch": epoch}),
        );
        proof.body["certificate"]["signatures"][1]
            .is_object()
            .then_some(proof.body)
    })
}
