//! Certificates: every acknowledged seal can be proven offline. A proof is valid if and only if enough distinct, unrevoked voters of the
//! membership at its index signed the same header of the replayed chain. The oracle's verifier and the product's must agree.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::history::History;
use crate::oracle::book::Book;
use crate::oracle::digest::{Hash, hex};
use crate::oracle::proof;
use crate::oracle::subject::Subject;

/// Judges the proofs that nodes show in the end by the log.
pub fn check<S: Subject>(history: &History, book: &Book) -> Vec<String> {
    let mut found = Vec::new();
    let mut proven = BTreeSet::new();
    for (node, shown) in &history.shown {
        for (place @ (asset, epoch, version), proof) in &shown.proofs {
            let version = usize::try_from(*version).unwrap_or(usize::MAX);
            let seal = book.versions(asset, *epoch).get(version);
            let sound = seal.ok_or_else(|| "the oracle never sealed it".to_owned());
            match sound.and_then(|seal| sound_by::<S>(proof, seal, book)) {
                Ok(()) => {
                    proven.insert(place.clone());
                }
                Err(why) => found.push(format!("n{node}'s proof of {place:?}: {why}")),
            }
        }
    }
    let acknowledged = history
        .seals
        .iter()
        .map(|seal| (seal.asset.clone(), seal.epoch, seal.version));
    let mut lacking = acknowledged.filter(|place| !proven.contains(place));
    if !history.shown.is_empty()
        && let Some(first) = lacking.next()
    {
        let more = lacking.count();
        found.push(format!(
            "{first:?} and {more} more acknowledged seals have no proof"
        ));
    }
    found
}

/// Whether a proof is of this seal and final.
fn sound_by<S: Subject>(proof: &Value, seal: &Hash, book: &Book) -> Result<(), String> {
    let block = |header: &Value| {
        let block = book.blocks.get(&header["index"].as_u64()?)?;
        (serde_json::from_str::<Value>(&block.header).ok()? == *header).then_some(block)
    };
    let chain = proof["chain"].as_array().map_or(&[][..], Vec::as_slice);
    let mut last = None;
    for header in std::iter::once(&proof["header"]).chain(chain) {
        last =
            Some(block(header).ok_or_else(|| format!("the header {header} is not in the replayed chain"))?);
    }
    let last = last.ok_or("no header")?;
    // Whoever votes at the index, with the key of then: so a verifier who knows the log would have it.
    let voters = last.voters.first().into_iter().flatten();
    let keys: Vec<_> = voters.filter_map(|(node, key)| Some((*node, (*key)?))).collect();
    let (own, theirs) = (proof::verify(proof, &keys), S::verify(proof, &keys));
    if own.as_ref().ok().map(|proven| &proven.digest) != theirs.as_ref().ok() {
        return Err(format!(
            "the product's verifier returns {theirs:?}, the oracle's {own:?}"
        ));
    }
    let proven = own?;
    if proven.digest != *seal {
        return Err(format!("it proves {}, not {}", hex(&proven.digest), hex(seal)));
    }
    match proven.signers.difference(&last.signers).next() {
        Some(node) => Err(format!(
            "the signature of n{node} does not count according to the log"
        )),
        None => Ok(()),
    }
}
