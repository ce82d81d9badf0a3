//! Verifies the proofs of seals that `balancing.proof` returns, each by itself and against each other.

use std::collections::BTreeSet;
use std::path::PathBuf;

use ledger::query::certificate::{self, Proof};
use ledger::query::consistency::History;
use serde::de::IgnoredAny;

use super::conflicts::{self, Source};
use super::trust::{self, TrustedKeys, Verified, broken};
use crate::cli::Failure;

/// Verifies all proofs in these files, whose `texts` are in the same order, and describes the result.
pub(super) fn check_files(
    files: &[PathBuf],
    texts: &[String],
    trusted: &TrustedKeys,
) -> Result<String, Failure> {
    let mut proofs = Vec::new();
    for (file, text) in files.iter().zip(texts) {
        let prefix = if files.len() > 1 {
            format!("{}, ", file.display())
        } else {
            String::new()
        };
        proofs.extend(split(text).into_iter().map(|(line, text)| Source {
            place: format!("{prefix}line {line}"),
            text,
        }));
    }

    match &proofs[..] {
        [proof] => check(proof.text, trusted),
        proofs => check_all(proofs, trusted),
    }
}

/// Parses a response of `balancing.proof`.
///
/// # Errors
/// `Usage` if the text is not JSON; `Refused` if it is JSON but not a proof.
pub(in crate::cli) fn read_proof(text: &str) -> Result<Proof, Failure> {
    serde_json::from_str(text).map_err(|error| {
        let message = format!("not a proof as returned by balancing.proof: {error}");
        if error.is_data() {
            Failure::Refused(message)
        } else {
            // A syntax error suggests that the user named the wrong file, or an empty one.
            Failure::Usage(message)
        }
    })
}

/// Splits a text into its JSON values, each with the number of its first line. From the first text that is
/// not an object or array, the rest becomes one last item.
fn split(text: &str) -> Vec<(usize, &str)> {
    let mut items = Vec::new();
    let mut line = 1;
    let mut rest = text;
    loop {
        let value = rest.trim_start();
        if value.is_empty() && !items.is_empty() {
            return items;
        }
        line += rest[..rest.len() - value.len()].matches('\n').count();

        let mut values = serde_json::Deserializer::from_str(value).into_iter::<IgnoredAny>();
        let end = match values.next() {
            Some(Ok(_)) if value.starts_with(['{', '[']) => values.byte_offset(),
            _ => value.len(),
        };
        items.push((line, &value[..end]));
        line += value[..end].matches('\n').count();
        rest = &value[end..];
    }
}

/// Verifies several proofs and describes the result.
///
/// # Errors
/// Those of [`check`], with the place of the first proof that fails; `Refused` if the proofs conflict.
fn check_all(proofs: &[Source<'_>], trusted: &TrustedKeys) -> Result<String, Failure> {
    let mut assets = BTreeSet::new();
    let mut epochs = BTreeSet::new();
    let mut history = History::default();
    let mut any_endorsed = false;
    for Source { place, text } in proofs {
        let (proof, verified) = verify_one(text, trusted).map_err(|failure| match failure {
            Failure::Refused(message) => Failure::Refused(format!("{place}: {message}")),
            Failure::Usage(message) => Failure::Usage(format!("{place}: {message}")),
            other => other,
        })?;
        history.add(&proof, &verified.verdict, &verified.lineage);
        any_endorsed |= verified.is_endorsed;
        assets.insert(proof.seal.asset);
        epochs.insert(proof.seal.epoch);
    }

    let conflicts = history.conflicts();
    if !conflicts.is_empty() {
        return Err(Failure::Refused(conflicts::describe(&conflicts, proofs)));
    }
    Ok(format!(
        "VALID: all {} seals are final, of {} assets in {} epochs.\n\
         Proved: enough nodes with {} computed exactly these seals from the same log. Not proved: that the meters told the truth.\n\
         Only the given seals were checked. To check that none of a study's is missing, verify its folder of results.",
        proofs.len(),
        assets.len(),
        epochs.len(),
        trust::whose_keys(any_endorsed)
    ))
}

/// Verifies one proof and describes the result.
///
/// # Errors
/// `Refused`, saying which part fails.
pub(in crate::cli) fn check(proof: &str, trusted: &TrustedKeys) -> Result<String, Failure> {
    verify_one(proof, trusted).map(|(proof, verified)| words(&proof, &verified))
}

/// Verifies a proof against what is trusted.
pub(super) fn verify_one(text: &str, trusted: &TrustedKeys) -> Result<(Proof, Verified), Failure> {
    let proof = read_proof(text)?;
    let additions = serde_json::from_str(text).map_err(|error| broken(&error))?;
    let verify = |keys: &[_]| certificate::verify(&proof, keys);
    let verified = trusted.verify(&proof.header, &proof.voters, additions, verify)?;
    Ok((proof, verified))
}

/// The verdict in words: what is proved, by whom, and what is not.
fn words(proof: &Proof, verified: &Verified) -> String {
    let verdict = &verified.verdict;
    let lineage = &verified.lineage;
    let keys = trust::whose_keys(verified.is_endorsed);
    let seal = &proof.seal;
    let contracts = &seal.contracts;
    let served = contracts.iter().filter(|contract| contract.energy.get() > 0);
    let served = match contracts.len() {
        0 => String::new(),
        all => format!("; {} of its own {all} contracts delivered", served.count()),
    };

    let signers = conflicts::nodes(&verdict.signers);
    let generation = match lineage.number() {
        0 => String::new(),
        number => format!(", generation {number}"),
    };
    let statements = match seal.watermark {
        1 => "1 statement".to_owned(),
        count => format!("{count} statements"),
    };
    let quorums: Vec<String> = verdict
        .quorums
        .iter()
        .map(|(voters, needed)| format!("{needed} of {voters} are needed"))
        .collect();
    let signed_block = match verdict.distance {
        0 => format!("block {}", proof.header.index),
        1 => format!(
            "the next block, which contains the hash of block {},",
            proof.header.index
        ),
        steps => format!(
            "a later block, whose chain of {steps} hashes leads back to block {},",
            proof.header.index
        ),
    };

    format!(
        "VALID: version {} of the seal of {} for epoch {} is final.\n\
         It covers {statements}: {} Wh in, {} Wh out{served}.\n\
         Its hash {} is recorded in block {} of cluster {}{generation}.\n\
         {signers} signed {signed_block} with {keys}; {}.\n\
         Proved: these nodes computed exactly this seal from the same log. Not proved: that the meters told the truth.",
        seal.version,
        seal.asset,
        seal.epoch,
        seal.energy_in,
        seal.energy_out,
        verdict.digest,
        proof.header.index,
        proof.header.cluster,
        quorums.join("; "),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proofs_are_split_whether_they_take_one_line_or_many() {
        assert_eq!(split("{}\n\n{\n}{}\r\n"), [(1, "{}"), (3, "{\n}"), (4, "{}")]);
        assert_eq!(split("{}\n{\"cut\n{}"), [(1, "{}"), (2, "{\"cut\n{}")]);
        assert_eq!(split(" \n"), [(2, "")]);
    }
}
