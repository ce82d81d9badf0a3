//! Checks what a node shows against its digest, so that a signature covers exactly what was displayed.

use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url_decode;
use ledger::model::contract::{Delivery, Direction, Terms, WHOLE_SHARE};
use ledger::{Action, Digest, Epoch, MicroCurrency, Wh};
use serde_json::Value;

use crate::cli::Failure;
use server::api::{quoted_id, terms_in_words};

/// A proposed contract whose digest was computed here.
#[derive(Debug)]
pub(super) struct Proposal {
    pub(super) terms: Terms,
    notice: u64,
    /// The proposer chose it, though the merit order is the owner's. The digest doesn't cover it.
    priority: i64,
    pub(super) digest: Digest,
}

impl Proposal {
    /// Reads a contract of `contract.get` or `access.pending`.
    pub(super) fn read(shown: &Value) -> Result<Proposal, Failure> {
        let read = terms(shown).zip(shown["notice"].as_u64());
        let proposal = read.map(|(terms, notice)| Proposal {
            digest: terms.digest(notice),
            terms,
            notice,
            priority: shown["priority"].as_i64().unwrap_or(1),
        });
        let matching = proposal.filter(|proposal| shown["terms"] == proposal.digest.to_string());
        matching.ok_or_else(|| mismatch(&format!("the terms of contract {}", shown["contractId"])))
    }

    pub(super) fn in_words(&self) -> String {
        format!(
            "Contract {}: {}, with a notice of {} epochs. It has priority {} in the merit order of {}.",
            quoted_id(&self.terms.id),
            terms_in_words(&self.terms),
            self.notice,
            self.priority,
            quoted_id(&self.terms.asset)
        )
    }
}

fn terms(shown: &Value) -> Option<Terms> {
    /// The outer `None` is a malformed value.
    fn optional<T>(value: &Value, read: impl Fn(&Value) -> Option<T>) -> Option<Option<T>> {
        match value {
            Value::Null => Some(None),
            value => read(value).map(Some),
        }
    }
    let energy = |value: &Value| Wh::new(value.as_i64()?).ok();
    let epoch = |value: &Value| Epoch::new(value.as_u64()?).ok();
    let share = |value: &Value| {
        let millionths = (value.as_f64()? * f64::from(WHOLE_SHARE)).round();
        format!("{millionths}").parse::<u32>().ok()
    };
    Some(Terms {
        id: shown["contractId"].as_str()?.parse().ok()?,
        asset: shown["assetId"].as_str()?.parse().ok()?,
        partner: shown["partnerId"].as_str()?.parse().ok()?,
        direction: Direction::parse(shown["direction"].as_str()?)?,
        delivery: match Delivery::parse(shown["delivery"].as_str()?)? {
            Delivery::Shared { .. } => Delivery::Shared {
                share: optional(&shown["share"], share)?,
            },
            other => other,
        },
        energy: energy(&shown["energy"])?,
        load_min: energy(&shown["load_min"])?,
        load_max: optional(&shown["load_max"], energy)?,
        energy_total: optional(&shown["energy_total"], energy)?,
        valid_from: optional(&shown["valid_from"], epoch)?,
        valid_until: optional(&shown["valid_until"], epoch)?,
        price: MicroCurrency::new(shown["price"].as_i64()?).ok()?,
    })
}

/// Decodes an action of `access.pending`, which must have this digest.
pub(super) fn action(shown: &Value, digest: &str) -> Result<Action, Failure> {
    let bytes = shown["action"].as_str().and_then(base64url_decode);
    let action = Action::from_bytes(&bytes.unwrap_or_default()).map_err(|error| {
        Failure::Refused(format!(
            "the pending action {digest} can't be decoded ({error}); nothing was signed. It may need a newer gridseal"
        ))
    })?;
    match action.digest().to_string().eq_ignore_ascii_case(digest) {
        true => Ok(action),
        false => Err(mismatch(&format!("the bytes of the pending action {digest}"))),
    }
}

fn mismatch(what: &str) -> Failure {
    Failure::Refused(format!(
        "{what}, as the node shows them, don't match their digest; nothing was signed. Ask another node with --node"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::crypto::jws::base64url;
    use serde_json::json;

    fn vector(name: &str) -> Value {
        let all = include_str!("../../../../tests/vectors/signing/actions.json");
        let all: Value = serde_json::from_str(all).expect("JSON");
        let mut vectors = all["actions"].as_array().expect("a list").iter();
        vectors.find(|vector| vector["name"] == name).expect(name).clone()
    }

    #[test]
    fn terms_with_any_altered_or_missing_field_are_refused() {
        let vector = vector("ProposeContract");
        let mut shown = vector["params"].clone();
        shown["terms"] = vector["terms_digest"].clone();
        assert_eq!(
            Proposal::read(&shown).expect("it matches").digest.to_string(),
            shown["terms"]
        );
        for field in shown
            .as_object()
            .expect("an object")
            .keys()
            .filter(|field| *field != "priority")
        {
            for other in [
                json!(7),
                json!(0.5),
                json!(-1),
                json!(1e300),
                json!("to"),
                json!("firm"),
                json!([]),
                Value::Null,
            ] {
                let mut altered = shown.clone();
                altered[field] = other;
                assert!(Proposal::read(&altered).is_err(), "{altered}");
            }
        }
    }

    #[test]
    fn an_action_with_any_altered_byte_is_refused() {
        let vector = vector("Grant");
        let digest = vector["digest"].as_str().expect("a digest");
        let bytes = hex::decode(vector["action"].as_str().expect("bytes")).expect("hexadecimal");
        let read = |bytes: &[u8]| action(&json!({"action": base64url(bytes)}), digest);
        assert!(read(&bytes).is_ok());
        for place in 0..bytes.len() {
            let mut altered = bytes.clone();
            altered[place] ^= 1;
            assert!(
                read(&altered).is_err() && read(&bytes[..place]).is_err(),
                "{place}"
            );
        }
    }
}
