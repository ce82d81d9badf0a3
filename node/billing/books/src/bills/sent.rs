//! Reads the bills that `--since` names, and chooses the one that the new bill continues.

use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};

use protocol::request::cluster;
use serde::Deserialize;

use super::chain::{self, Charge, Cost, SentBill, Version};
use super::{files, owner, periods};
use crate::cli::support::input_limit::InputLimit;
use crate::cli::support::period::PeriodOptions;
use crate::cli::{Failure, text, verify};
use server::bill::{Bill, Invalid, Period, Proof};
use server::client::Client;

/// What is known of the bills that were sent.
pub(super) struct Sent {
    /// The value of `--since`.
    pub(super) path: PathBuf,
    pub(super) is_folder: bool,
    pub(super) limit: InputLimit,
    pub(super) bills: Vec<SentBill>,
    /// The proof that the new bill continues.
    pub(super) earlier: Option<Proof>,
}

/// The bill that is about to be made.
pub(super) struct NewBill<'a> {
    /// The spellings of its asset.
    pub(super) asset: &'a [String],
    pub(super) period: &'a PeriodOptions,
    pub(super) out: Option<&'a Path>,
}

impl Sent {
    pub(super) fn from_file(file: &Path, limit: InputLimit) -> Result<Sent, Failure> {
        let proof = read(file, limit)?;
        let (bill, is_final) = checked(file, &proof)?;
        if !is_final {
            warn_of_draft(file);
        }
        Ok(Sent {
            path: file.to_owned(),
            is_folder: false,
            limit,
            bills: vec![bill],
            earlier: Some(proof),
        })
    }

    pub(super) async fn from_folder(
        client: &Client,
        folder: &Path,
        new: &NewBill<'_>,
        limit: InputLimit,
    ) -> Result<Sent, Failure> {
        let genesis = client.fetch(0, &cluster::Genesis::new()).await?;
        let period = new.period.period(genesis.epoch_ms)?;

        // Proofs are large, so only their charges are kept.
        let mut bills = Vec::new();
        let mut drafts = Vec::new();
        let mut billed = Vec::new();
        for file in json_files(folder)? {
            let Some(proof) = read_if_of(&file, new.asset, limit)? else {
                continue;
            };
            if proof.genesis.cluster().to_string() == genesis.cluster.0.to_string() {
                let (bill, is_final) = checked(&file, &proof)?;
                bills.push(bill);
                for part in std::iter::once(&proof).chain(proof.corrected()) {
                    billed.push((file.clone(), part.period.clone()));
                }
                if !is_final {
                    drafts.push(file);
                }
            } else {
                text::note(&format!(
                    "note: {} belongs to another cluster, and is ignored",
                    file.display()
                ));
            }
        }
        if let Some(name) = new.out {
            for out in files::proof_paths(name) {
                remove_replaced(&mut bills, &out)?;
            }
        }
        billed.retain(|(file, _)| bills.iter().any(|bill| bill.file == *file));
        refuse_overlap(&billed, &period, genesis.epoch_ms)?;
        for bill in chain::orphans(&bills) {
            text::note(&format!(
                "warning: {} continues a bill that isn't in this folder. Put its proof back, or its corrections count as unbilled",
                bill.file.display()
            ));
        }

        if bills.is_empty() {
            text::note(&format!(
                "note: {} has no earlier bill of this asset, so nothing before this period is charged",
                folder.display()
            ));
        }

        let mut earlier = None;
        if let Some((bill, charge)) = chain::baseline(&bills, &period.range()) {
            text::note(&format!("This bill continues {}.", bill.file.display()));
            if drafts.contains(&bill.file) {
                warn_of_draft(&bill.file);
            }

            let mut proof = read(&bill.file, limit)?;
            let corrected = proof.since.take().and_then(|since| since.current);
            earlier = if proof.period.range() == charge.epochs {
                Some(proof)
            } else {
                corrected
            };
        }
        Ok(Sent {
            path: folder.to_owned(),
            is_folder: true,
            limit,
            bills,
            earlier,
        })
    }
}

fn warn_of_draft(file: &Path) {
    text::note(&format!(
        "warning: {} wasn't final, so it can't have been invoiced, but this bill counts it as sent. If it is a draft, delete it, and \
         make this bill again with --force",
        file.display()
    ));
}

/// A folder's readable proofs of the same asset and cluster, from a version up to that of `newest`. They
/// aren't checked.
pub(in crate::cli) fn proofs_up_to(
    newest: &Proof,
    oldest: Version,
    folder: &Path,
    limit: InputLimit,
) -> impl Iterator<Item = (PathBuf, Proof)> {
    let versions = oldest..=Version::of(newest);
    // The start of a file has no generation, and a recovery may repeat the numbers of blocks.
    let blocks = if oldest.generation == newest.generation() {
        oldest.block..=newest.as_of
    } else {
        0..=u64::MAX
    };

    let files = json_files(folder).unwrap_or_default();
    files
        .into_iter()
        .filter(|file| file.is_file())
        .filter_map(move |file| {
            let head = owner::head_of(&file);
            if head.asset? != newest.asset.as_str()
                || head.block.is_some_and(|block| !blocks.contains(&block))
            {
                return None;
            }

            let proof = read(&file, limit).ok()?;
            let fits = proof.genesis == newest.genesis && versions.contains(&Version::of(&proof));
            fits.then_some((file, proof))
        })
}

/// What the bill of a proof charges.
pub(super) fn charges(proof: &Proof) -> Result<Vec<Charge>, Invalid> {
    let charge = |proof: &Proof, earlier: Option<&Proof>| {
        Ok::<_, Invalid>(Charge {
            epochs: proof.period.range(),
            cost: cost(proof)?,
            since: earlier.map(cost).transpose()?,
        })
    };

    let earlier = proof.since.as_ref().map(|since| &since.earlier);
    Ok(match proof.corrected() {
        Some(corrected) => vec![charge(proof, None)?, charge(corrected, earlier)?],
        None => vec![charge(proof, earlier)?],
    })
}

fn cost(proof: &Proof) -> Result<Cost, Invalid> {
    Ok(Cost {
        version: Version::of(proof),
        amounts: proof.amounts()?.into(),
    })
}

fn wrong(path: &Path, why: impl Display) -> Failure {
    Failure::Usage(format!("--since {}: {why}", path.display()))
}

fn read(file: &Path, limit: InputLimit) -> Result<Proof, Failure> {
    verify::bill::parse(&limit.read(file, 0)?).map_err(|why| wrong(file, why))
}

/// The bill of a valid proof, and whether it is final.
fn checked(file: &Path, proof: &Proof) -> Result<(SentBill, bool), Failure> {
    let invalid = |why| wrong(file, format!("the proof is invalid: {why}"));
    let is_final = Bill::of(proof).map_err(invalid)?.is_final();
    let bill = SentBill {
        file: file.to_owned(),
        charges: charges(proof).map_err(invalid)?,
    };
    Ok((bill, is_final))
}

fn json_files(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(|why| wrong(folder, why))? {
        let entry = entry.map_err(|why| wrong(folder, why))?;
        let path = entry.path();
        let name = entry.file_name();
        let name = name.as_encoded_bytes();
        let is_json = name.ends_with(b".json") || name.ends_with(b".json.gz");
        // macOS keeps a file's attributes under such a name.
        let is_attributes = name.starts_with(b"._");
        if is_json && !path.is_dir() && !is_attributes {
            files.push(path);
        }
    }

    files.sort();
    Ok(files)
}

/// `None` if the file is no proof of this asset's bill. A damaged proof is an error, because its period would
/// be billed again.
fn read_if_of(file: &Path, asset: &[String], limit: InputLimit) -> Result<Option<Proof>, Failure> {
    if owner::head_of(file)
        .asset
        .is_some_and(|owner| !asset.contains(&owner))
    {
        return Ok(None);
    }

    let json = limit.read(file, 0)?;
    let why = match verify::bill::parse(&json) {
        Ok(proof) => return Ok(asset.contains(&proof.asset.to_string()).then_some(proof)),
        Err(why) => why,
    };

    let has_format = json.contains("\"gridseal-bill/");
    let is_broken = || files::is_named_like_proof(file) && serde_json::from_str::<Object>(&json).is_err();
    if has_format || is_broken() {
        return Err(wrong(file, format!("{why}; restore it from a copy")));
    }
    Ok(None)
}

/// Any JSON object, such as the proof of a community's invoice.
#[derive(Deserialize)]
struct Object {}

/// Leaves out the bill that `--out` replaces, so that a repeated command makes the same bill.
fn remove_replaced(bills: &mut Vec<SentBill>, out: &Path) -> Result<(), Failure> {
    let Some(place) = bills.iter().position(|bill| files::is_same(&bill.file, out)) else {
        return Ok(());
    };

    let replaced = bills.remove(place);
    match bills.iter().find(|bill| bill.builds_on(&replaced)) {
        Some(later) => Err(Failure::Usage(format!(
            "--out: {} builds on {}, so that can't be replaced. Choose another --out to bill what has changed since",
            later.file.display(),
            out.display()
        ))),
        None => Ok(()),
    }
}

/// A period that was billed before stays open to corrections, even if it overlaps another.
fn refuse_overlap(billed: &[(PathBuf, Period)], new: &Period, epoch_ms: u64) -> Result<(), Failure> {
    if billed.iter().any(|(_, old)| old.range() == new.range()) {
        return Ok(());
    }

    for (file, old) in billed {
        if old.first <= new.last && new.first <= old.last {
            return Err(wrong(file, periods::describe_overlap(old, new, epoch_ms)));
        }
    }
    Ok(())
}
