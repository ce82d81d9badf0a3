//! The oracle reads each kind of delivery from a log entry, and refuses an entry with an unknown one.

use checkers::oracle::entry::{self, Action, Body};
use checkers::oracle::model::DeliveryKind;
use ledger::state::rules_version::NEWEST;

use super::common::{Cluster, script};

/// The log entry that adds a contract with this kind of delivery.
fn entry_with(delivery: &str) -> Vec<u8> {
    let mut cluster = Cluster::with_rules(NEWEST);
    let line = format!("contract sun roof->flat 900 {delivery}");
    cluster.act(script::parse(&line).expect("an action"));

    let (_, bytes) = cluster.log.pop().expect("an entry");
    bytes
}

fn decoded_delivery(bytes: &[u8]) -> DeliveryKind {
    let entry = entry::decode(bytes).expect("a valid entry");
    let Body::Envelopes(envelopes) = entry.body else {
        panic!("no envelopes: {entry:?}");
    };
    let Action::AddContract { terms, .. } = &envelopes[0].action else {
        panic!("no new contract: {envelopes:?}");
    };
    terms.delivery
}

#[test]
fn each_word_of_the_specification_is_its_own_kind() {
    for (word, kind) in [
        ("as_available", DeliveryKind::AsAvailable),
        ("matched", DeliveryKind::Matched),
        ("firm", DeliveryKind::Firm),
        ("shared", DeliveryKind::Shared),
    ] {
        assert_eq!(decoded_delivery(&entry_with(word)), kind);
    }
}

#[test]
fn an_entry_with_an_unknown_word_is_invalid() {
    let mut bytes = entry_with("matched");
    let word_at = memchr::memmem::find(&bytes, b"matched").expect("the word");
    bytes[word_at] = b'p';

    assert_eq!(entry::decode(&bytes), None);
}
