//! Checks what a node shows against its digest, so that a signature covers exactly what was displayed.

use causes::Failure;
use ledger::model::contract::{Delivery, Direction, Terms, WHOLE_SHARE};
use ledger::{Digest, Epoch, MicroCurrency, Wh};
use protocol::response::books::contract::{Contract, ContractFields, Offer};
use server::api::{quoted_id, terms_in_words};

/// A proposed contract whose digest was computed here.
#[derive(Debug)]
pub(super) struct Proposal {
    pub(super) terms: Terms,
    /// The digest covers only its notice period.
    pub(super) offer: Offer,
    /// The rank that the proposer chose in the owner's merit order. The digest doesn't cover it.
    priority: i64,
    pub(super) digest: Digest,
}

impl Proposal {
    /// Reads a contract of `contract.get` or `access.pending`.
    pub(super) fn read(shown: &Contract) -> Result<Proposal, Failure> {
        let read = terms(&shown.fields).zip(shown.offer.clone());
        let proposal = read.map(|(terms, offer)| {
            let digest = terms.digest(offer.notice);
            Proposal {
                digest: offer.salt.map_or(digest, |salt| salt.alias(&digest)),
                terms,
                offer,
                priority: shown.fields.priority,
            }
        });
        let matching = proposal.filter(|proposal| proposal.offer.terms.0 == proposal.digest);
        let what = format!("the terms of contract {:?}", shown.fields.id);
        Ok(matching.ok_or(session::Error::DigestMismatch { what })?)
    }

    /// Whether these terms have this alias or plain digest. The digest may have been shown before the cluster
    /// adopted rules 6, or signed by a program that computes it.
    pub(super) fn is_named(&self, name: &Digest) -> bool {
        *name == self.digest || *name == self.terms.digest(self.offer.notice)
    }

    /// The epochs that [`Self::in_words`] names.
    pub(super) fn epochs(&self) -> Vec<u64> {
        let ends = self.terms.valid_from.into_iter().chain(self.terms.valid_until);
        ends.map(Epoch::get).collect()
    }

    pub(super) fn in_words(&self) -> String {
        format!(
            "Contract {}: {}, with a notice of {} epochs. It has priority {} in the merit order of {}.",
            quoted_id(&self.terms.id),
            terms_in_words(&self.terms),
            self.offer.notice,
            self.priority,
            quoted_id(&self.terms.asset)
        )
    }
}

/// Converts a contract's fields back to the ledger's terms; `None` if one of them is invalid.
fn terms(shown: &ContractFields) -> Option<Terms> {
    let millionths = |share: f64| {
        (share * f64::from(WHOLE_SHARE))
            .round()
            .to_string()
            .parse::<u32>()
    };
    Some(Terms {
        id: shown.id.parse().ok()?,
        asset: shown.asset.parse().ok()?,
        partner: shown.partner.parse().ok()?,
        direction: Direction::parse(&shown.direction)?,
        delivery: match Delivery::parse(&shown.delivery)? {
            Delivery::Shared { .. } => Delivery::Shared {
                share: shown.share.flatten().map(millionths).transpose().ok()?,
            },
            other => other,
        },
        energy: Wh::new(shown.energy).ok()?,
        load_min: Wh::new(shown.load_min).ok()?,
        load_max: shown.load_max.map(Wh::new).transpose().ok()?,
        energy_total: shown.energy_total.map(Wh::new).transpose().ok()?,
        valid_from: shown.valid_from.map(Epoch::new).transpose().ok()?,
        valid_until: shown.valid_until.map(Epoch::new).transpose().ok()?,
        price: MicroCurrency::new(shown.price).ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::crypto::jws::base64url;
    use serde_json::{Value, json};
    use session::pending::action;

    fn vector(name: &str) -> Value {
        let all = include_str!("../../../../tests/vectors/signing/actions.json");
        let all: Value = serde_json::from_str(all).expect("JSON");
        let mut vectors = all["actions"].as_array().expect("a list").iter();
        vectors.find(|vector| vector["name"] == name).expect(name).clone()
    }

    /// Adds the fields that no digest covers, and reads the result as a node's response.
    fn read_proposal(signed: &Value) -> Option<Proposal> {
        let mut response = json!({"status": "proposed", "priority": 1, "balanced": 0, "offeredTo": "factory", "confirmed": false});
        response.as_object_mut()?.extend(signed.as_object()?.clone());
        Proposal::read(&serde_json::from_value(response).ok()?).ok()
    }

    #[test]
    fn terms_with_any_altered_or_missing_field_are_refused() {
        let vector = vector("ProposeContract");
        let mut shown = vector["params"].clone();
        shown["terms"] = vector["terms_digest"].clone();
        assert_eq!(
            read_proposal(&shown).expect("it matches").digest.to_string(),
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
                assert!(read_proposal(&altered).is_none(), "{altered}");
            }
        }
    }

    #[test]
    fn salted_terms_have_both_names_and_are_signed_by_their_alias() {
        let vector = vector("ProposeContract");
        let plain = vector["terms_digest"]
            .as_str()
            .and_then(Digest::parse)
            .expect("a digest");
        let salt = ledger::crypto::salt::Salt([7; 16]);
        let alias = salt.alias(&plain);
        let mut shown = vector["params"].clone();
        shown["terms"] = json!(alias.to_string());
        shown["salt"] = json!(salt);

        let proposal = read_proposal(&shown).expect("it matches");
        assert_eq!(proposal.digest, alias);
        assert!(proposal.is_named(&alias) && proposal.is_named(&plain));
        assert!(!proposal.is_named(&salt.alias(&alias)));

        shown["price"] = json!(7);
        assert!(read_proposal(&shown).is_none());
    }

    #[test]
    fn an_action_with_any_altered_byte_is_refused() {
        let vector = vector("Grant");
        let digest = vector["digest"]
            .as_str()
            .and_then(Digest::parse)
            .expect("a digest");
        let bytes = hex::decode(vector["action"].as_str().expect("bytes")).expect("hexadecimal");
        let read = |bytes: &[u8]| action(&base64url(bytes), digest, None);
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
