//! Verifies the proofs of seals that `balancing.proof` returns, each by itself and against each other.

use std::collections::BTreeSet;
use std::path::PathBuf;

use ledger::query::certificate::{self, Proof};
use ledger::query::consistency::{Conflict, History};
use ledger::{AssetId, Epoch};
use serde::de::IgnoredAny;

use super::error::Error;
use super::trust::{TrustedKeys, Verified};

/// A proof as the user gave it.
pub struct Source<'a> {
    /// Where it is, such as "line 3".
    pub place: String,
    /// Its JSON.
    pub text: &'a str,
}

/// Several proofs, each of which holds.
#[derive(Default)]
pub struct Several {
    /// The assets that they seal.
    pub assets: BTreeSet<AssetId>,
    /// The epochs that they seal.
    pub epochs: BTreeSet<Epoch>,
    /// Whether the voters of any are on no list, but linked to the genesis.
    pub is_endorsed: bool,
    /// What keeps them from fitting one history.
    pub conflicts: Vec<Conflict>,
}

/// The proofs in these files, whose `texts` are in the same order.
pub fn sources<'a>(files: &[PathBuf], texts: &'a [String]) -> Vec<Source<'a>> {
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
    proofs
}

/// Parses a response of `balancing.proof`.
///
/// # Errors
/// It is none.
pub fn parse(text: &str) -> Result<Proof, Error> {
    serde_json::from_str(text).map_err(Error::NoSealProof)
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

/// Verifies one proof.
///
/// # Errors
/// The part that fails.
pub fn check(text: &str, trusted: &TrustedKeys) -> Result<(Proof, Verified), Error> {
    let (proof, verified) = check_signatures(text, trusted)?;
    trusted
        .recoveries()
        .check_block(&verified.lineage, proof.header.index)?;
    Ok((proof, verified))
}

/// Verifies several proofs, and compares them with each other.
///
/// # Errors
/// Those of [`check`], with the place of the first proof that fails.
pub fn check_all(proofs: &[Source<'_>], trusted: &TrustedKeys) -> Result<Several, Error> {
    let mut several = Several::default();
    let mut history = History::default();
    let mut first_abandoned = None;
    for Source { place, text } in proofs {
        let (proof, verified) = check_signatures(text, trusted).map_err(|error| error.at(place))?;
        if let Err(error) = trusted
            .recoveries()
            .check_block(&verified.lineage, proof.header.index)
        {
            first_abandoned.get_or_insert(error.at(place));
        }

        history.add(&proof, &verified.verdict, &verified.lineage);
        several.is_endorsed |= verified.is_endorsed;
        several.assets.insert(proof.seal.asset);
        several.epochs.insert(proof.seal.epoch);
    }

    // Conflicts say more, because they name every such proof, and a fork too.
    several.conflicts = history.conflicts();
    match first_abandoned {
        Some(error) if several.conflicts.is_empty() => Err(error),
        _ => Ok(several),
    }
}

fn check_signatures(text: &str, trusted: &TrustedKeys) -> Result<(Proof, Verified), Error> {
    let proof = parse(text)?;
    let additions = serde_json::from_str(text).map_err(Error::invalid)?;
    let verify = |keys: &[_]| certificate::verify(&proof, keys);
    let verified = trusted.verify(&proof.header, &proof.voters, additions, verify)?;
    Ok((proof, verified))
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
