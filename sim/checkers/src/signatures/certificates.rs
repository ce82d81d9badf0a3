//! Certificates: every acknowledged seal can be proven offline. A proof is valid if and only if enough distinct, unrevoked voters of the
//! membership at its index signed the same header of the replayed chain. The oracle's verifier and the product's must agree.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::history::History;
use crate::oracle::book::Book;
use crate::oracle::digest::{Hash, hex};
use crate::oracle::proof;
use crate::oracle::subject::Subject;
use crate::wording::{self, short};

/// Checks the proofs from the final checks against the log.
pub fn check<S: Subject>(history: &History, book: &Book) -> Vec<String> {
    let mut violations = Vec::new();
    let mut proven = BTreeSet::new();
    for (node, shown) in &history.shown {
        for (key @ (asset, epoch, version), proof) in &shown.proofs {
            let version = usize::try_from(*version).unwrap_or(usize::MAX);
            let seal = book.versions(asset, *epoch).get(version);
            let expected_seal = seal.ok_or_else(|| "the oracle never sealed it".to_owned());
            match expected_seal.and_then(|seal| check_proof::<S>(proof, seal, book)) {
                Ok(()) => {
                    proven.insert(key.clone());
                }
                Err(why) => violations.push(format!(
                    "n{node}'s proof of {} is invalid: {why}",
                    wording::seal(asset, *epoch, key.2)
                )),
            }
        }
    }
    let acknowledged = history
        .seals
        .iter()
        .map(|seal| (seal.asset.clone(), seal.epoch, seal.version));
    let mut unproven = acknowledged.filter(|key| !proven.contains(key));
    if !history.shown.is_empty()
        && let Some((asset, epoch, version)) = unproven.next()
    {
        let more = unproven.count();
        violations.push(format!(
            "{} and {more} more acknowledged seals have no proof",
            wording::seal(&asset, epoch, version)
        ));
    }
    violations
}

/// Checks that a proof is for this seal, and that its certificate is valid according to the log.
fn check_proof<S: Subject>(proof: &Value, seal: &Hash, book: &Book) -> Result<(), String> {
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
    // Use the voters at the block's index with the keys they had then, as a verifier that knows the log would.
    let voters = last.voters.first().into_iter().flatten();
    let keys: Vec<_> = voters.filter_map(|(node, key)| Some((*node, (*key)?))).collect();
    let (by_oracle, by_product) = (proof::verify(proof, &keys), S::verify(proof, &keys));
    if by_oracle.as_ref().ok().map(|proven| &proven.digest) != by_product.as_ref().ok() {
        let describe = |result: Result<Hash, String>| match result {
            Ok(digest) => format!("accepts it for the digest {}", short(&hex(&digest))),
            Err(why) => format!("rejects it ({why})"),
        };
        let (product, oracle) = (
            describe(by_product),
            describe(by_oracle.map(|proven| proven.digest)),
        );
        return Err(format!(
            "the product's verifier {product}, but the oracle's {oracle}"
        ));
    }
    let proven = by_oracle?;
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
