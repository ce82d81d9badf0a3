//! Certificates: every acknowledged seal can be proven offline. A proof is valid if and only if enough
//! distinct, unrevoked voters of the membership at its index signed the same header of the replayed chain.
//! The oracle's verifier and the product's must agree.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::history::History;
use crate::oracle::book::{Block, Book};
use crate::oracle::digest::Hash;
use crate::oracle::proof;
use crate::oracle::subject::Subject;
use crate::wording::{self, short};

/// Checks the proofs from the final checks against the log.
pub fn check<S: Subject>(history: &History, book: &Book) -> Vec<String> {
    check_proofs::<S>(history, book, true)
}

/// Like [`check`]. Unless it `demands_all`, an acknowledged seal may lack a proof.
pub(crate) fn check_proofs<S: Subject>(history: &History, book: &Book, demands_all: bool) -> Vec<String> {
    // A run that ended before its final checks has asked for no proofs.
    if history.shown.is_empty() {
        return Vec::new();
    }

    let mut violations = Vec::new();
    let mut proven = BTreeSet::new();
    for (node, shown) in &history.shown {
        for ((asset, epoch, version), proof) in &shown.proofs {
            let position = usize::try_from(*version).unwrap_or(usize::MAX);
            let result = match book.versions(asset, *epoch).get(position) {
                Some(seal) => check_proof::<S>(proof, seal, book),
                None => Err("the oracle never sealed it".to_owned()),
            };

            match result {
                Ok(()) => {
                    proven.insert((asset, *epoch, *version));
                }
                Err(why) => violations.push(format!(
                    "n{node}'s proof of {} is invalid: {why}",
                    wording::seal(asset, *epoch, *version)
                )),
            }
        }
    }

    let acknowledged = history.seals.iter();
    let mut unproven = acknowledged.filter(|seal| !proven.contains(&(&seal.asset, seal.epoch, seal.version)));
    if demands_all && let Some(first) = unproven.next() {
        let more = unproven.count();
        violations.push(format!(
            "{} and {more} more acknowledged seals have no proof",
            wording::seal(&first.asset, first.epoch, first.version)
        ));
    }
    violations
}

/// Checks that a proof is for this seal, and that its certificate is valid according to the log.
fn check_proof<S: Subject>(proof: &Value, seal: &Hash, book: &Book) -> Result<(), String> {
    // A proof may lead through a chain of later headers, of which the last one is signed.
    let mut signed_block = replayed_block(&proof["header"], book)?;
    for header in proof["chain"].as_array().into_iter().flatten() {
        signed_block = replayed_block(header, book)?;
    }

    // Use the voters at the block's index with the keys they had then, as a verifier that knows the log
    // would.
    let voters = signed_block.voters.first().into_iter().flatten();
    let keys: Vec<_> = voters.filter_map(|(node, key)| Some((*node, (*key)?))).collect();

    let by_oracle = proof::verify(proof, &keys);
    let by_product = S::verify(proof, &keys);
    if by_oracle.as_ref().ok().map(|proven| &proven.digest) != by_product.as_ref().ok() {
        return Err(format!(
            "the product's verifier {}, but the oracle's {}",
            describe(by_product),
            describe(by_oracle.map(|proven| proven.digest))
        ));
    }

    let proven = by_oracle?;
    if proven.digest != *seal {
        return Err(format!(
            "it proves {}, not {}",
            hex::encode(proven.digest),
            hex::encode(seal)
        ));
    }
    match proven.signers.difference(&signed_block.signers).next() {
        Some(node) => Err(format!(
            "the signature of n{node} does not count according to the log"
        )),
        None => Ok(()),
    }
}

/// The oracle's block that has exactly this header.
fn replayed_block<'a>(header: &Value, book: &'a Book) -> Result<&'a Block, String> {
    let has_header =
        |block: &&Block| serde_json::from_str::<Value>(&block.header).is_ok_and(|own| own == *header);

    let at_index = header["index"].as_u64().and_then(|index| book.blocks.get(&index));
    at_index
        .filter(has_header)
        .ok_or_else(|| format!("the header {header} is not in the replayed chain"))
}

/// Describes a verifier's result.
fn describe(result: Result<Hash, String>) -> String {
    match result {
        Ok(digest) => format!("accepts it for the digest {}", short(&hex::encode(digest))),
        Err(why) => format!("rejects it ({why})"),
    }
}
