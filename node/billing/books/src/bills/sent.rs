//! Reads the bills that were sent, and chooses the one that a new bill continues.

use std::path::{Path, PathBuf};

use proofs::bill::{Bill, Period, Proof};
use serde::Deserialize;

use super::cause::{Cause, MISSING_PROOF, UNFINISHED_PROOF};
use super::chain::{self, SentBill, Version};
use super::{head, saving};
use crate::files::{self, FileError, at};
use crate::input::InputLimit;
use crate::verify;

/// Where the sent bills are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// The user has named one proof.
    Proof(PathBuf),
    /// The user has named a folder, and so has said that its bills were sent.
    Folder(PathBuf),
    /// The folder in which the new bill is saved. A bill of the same period there may be a first attempt.
    OutFolder(PathBuf),
}

impl Source {
    /// The proof or the folder.
    pub fn path(&self) -> &Path {
        let (Source::Proof(path) | Source::Folder(path) | Source::OutFolder(path)) = self;
        path
    }

    /// Whether it has all sent bills.
    pub fn is_folder(&self) -> bool {
        !matches!(self, Source::Proof(_))
    }
}

/// The bill that is about to be made.
pub struct NewBill<'a> {
    /// The spellings of its asset.
    pub asset: &'a [String],
    /// The id of its cluster.
    pub cluster: &'a str,
    /// The name under which it will be saved.
    pub out: Option<&'a Path>,
}

/// Why a new bill can't follow the sent ones.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant's message describes it")]
pub enum SentError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{} builds on {}, so that can't be replaced", later.display(), replaced.display())]
    BuiltOn { later: PathBuf, replaced: PathBuf },
    #[error("{} has a period that overlaps the new one", file.display())]
    Overlap { file: PathBuf, period: Period },
}

/// What is known of an asset's sent bills.
pub struct Sent {
    /// Where they are.
    pub source: Source,
    /// The asset's proofs from other clusters, which don't count.
    pub of_other_clusters: Vec<PathBuf>,
    pub(super) bills: Vec<SentBill>,
    limit: InputLimit,
    /// The proof that the user has named. Standard input can't be read twice.
    named: Option<Proof>,
}

/// The bill that a new one continues.
pub struct Earlier {
    /// Where its proof is.
    pub file: PathBuf,
    /// The period that the new bill corrects, as that bill has it.
    pub proof: Proof,
}

/// How a new bill follows the sent ones.
pub struct Continuation {
    /// `None` for a first bill, and for one that fills a gap.
    pub earlier: Option<Earlier>,
    /// What the folder alone shows against the new bill.
    pub causes: Vec<Cause>,
}

impl Sent {
    /// Reads the asset's bills, apart from drafts and the one that the new bill replaces.
    ///
    /// # Errors
    /// A proof is damaged, or the replaced bill has been continued.
    pub fn read(source: Source, new: &NewBill<'_>, limit: InputLimit) -> Result<Sent, SentError> {
        let path = source.path().to_owned();
        let mut sent = Sent {
            source,
            of_other_clusters: Vec::new(),
            bills: Vec::new(),
            limit,
            named: None,
        };

        if sent.source.is_folder() {
            sent.read_folder(&path, new)?;
        } else {
            sent.read_named(&path, new)?;
        }
        Ok(sent)
    }

    fn read_named(&mut self, file: &Path, new: &NewBill<'_>) -> Result<(), FileError> {
        let proof = read_proof(file, self.limit)?;
        let cluster = proof.genesis.cluster().to_string();
        if cluster != new.cluster || !new.asset.contains(&proof.asset.to_string()) {
            return Err(at(file)(format!(
                "that is a bill of {} in cluster {cluster}; expected one of this asset in this cluster",
                proof.asset
            )));
        }

        let bill = checked(file, &proof)?;
        self.bills
            .push(bill.ok_or_else(|| at(file)("that is a draft, which never counts as sent"))?);
        self.named = Some(proof);
        Ok(())
    }

    fn read_folder(&mut self, folder: &Path, new: &NewBill<'_>) -> Result<(), SentError> {
        for file in json_files(folder)? {
            let Some(proof) = read_if_of(&file, new.asset, self.limit)? else {
                continue;
            };
            if proof.genesis.cluster().to_string() == new.cluster {
                self.bills.extend(checked(&file, &proof)?);
            } else {
                self.of_other_clusters.push(file);
            }
        }

        for out in new.out.into_iter().flat_map(saving::proof_paths) {
            self.remove_replaced(out)?;
        }
        Ok(())
    }

    /// Leaves out the bill that the new one replaces, so that a repeated command makes the same bill.
    fn remove_replaced(&mut self, out: PathBuf) -> Result<(), SentError> {
        let Some(place) = self
            .bills
            .iter()
            .position(|bill| files::is_same(&bill.file, &out))
        else {
            return Ok(());
        };

        let replaced = self.bills.remove(place);
        match self.bills.iter().find(|bill| bill.builds_on(&replaced)) {
            Some(later) => Err(SentError::BuiltOn {
                later: later.file.clone(),
                replaced: out,
            }),
            None => Ok(()),
        }
    }

    /// Whether there is no bill yet.
    pub fn is_empty(&self) -> bool {
        self.bills.is_empty()
    }

    /// The zone of the bill that the new one continues. `period_in` gives the new period in a zone.
    pub fn zone(&self, period_in: impl Fn(&str) -> Option<Period>) -> Option<&str> {
        let continued = self.bills.iter().max_by_key(|bill| {
            let is_repeated = period_in(&bill.zone).is_some_and(|new| new.range() == *bill.epochs());
            (is_repeated, bill.epochs().end, bill.version())
        })?;
        Some(&continued.zone)
    }

    /// Finds the bill that a new one of this period continues.
    ///
    /// # Errors
    /// Its proof can't be read again, or the period overlaps that of a bill which is known to be sent.
    pub fn continuation(&self, period: &Period) -> Result<Continuation, SentError> {
        let mut causes = Vec::from_iter(self.clash(period)?);
        if let Some(named) = &self.named {
            let mut proof = named.baseline(period).clone();
            proof.since = None;
            let file = self.source.path().to_owned();
            let earlier = Some(Earlier { file, proof });
            return Ok(Continuation { earlier, causes });
        }

        for bill in &self.bills {
            if !bill.is_final && !self.has_accepted(UNFINISHED_PROOF, bill.version()) {
                causes.push(Cause::UnfinishedProof {
                    file: bill.file.clone(),
                });
            }
        }
        for bill in chain::orphans(&self.bills) {
            if !self.has_accepted(MISSING_PROOF, bill.version()) {
                causes.push(Cause::MissingProof {
                    file: bill.file.clone(),
                });
            }
        }

        let earlier = self.earlier(period)?;
        Ok(Continuation { earlier, causes })
    }

    fn earlier(&self, period: &Period) -> Result<Option<Earlier>, FileError> {
        let Some((bill, charge)) = chain::baseline(&self.bills, &period.range()) else {
            return Ok(None);
        };

        let mut own = read_proof(&bill.file, self.limit)?;
        let corrected = own.since.take().and_then(|since| since.current);
        let proof = if own.period.range() == charge.epochs {
            Some(own)
        } else {
            corrected
        };
        let file = bill.file.clone();
        Ok(proof.map(|proof| Earlier { file, proof }))
    }

    /// Finds a bill that has charged some epochs of the new period.
    fn clash(&self, new: &Period) -> Result<Option<Cause>, SentError> {
        let epochs = new.range();
        let is_named = !matches!(self.source, Source::OutFolder(_));
        let is_last = |bill: &SentBill| !self.bills.iter().any(|later| later.builds_on(bill));

        // A period that was billed before stays open to corrections, even if it overlaps another.
        let same = self
            .bills
            .iter()
            .filter(|bill| bill.charges.iter().any(|charge| charge.epochs == epochs));
        if let Some(bill) = same.max_by_key(|bill| (*bill.epochs() == epochs, is_last(bill), bill.version()))
        {
            if is_named {
                return Ok(None);
            }
            return Ok(Some(Cause::RepeatedPeriod {
                file: bill.file.clone(),
                is_replaceable: *bill.epochs() == epochs && is_last(bill),
            }));
        }

        let overlapping = self
            .bills
            .iter()
            .filter_map(|bill| Some((bill, bill.overlapping(&epochs)?)));
        let last =
            overlapping.max_by_key(|(bill, charge)| (charge.epochs.end, *bill.epochs() == charge.epochs));
        let Some((bill, charge)) = last else {
            return Ok(None);
        };

        let file = bill.file.clone();
        let period = chain::period(&charge.epochs, &bill.zone);
        if is_named {
            return Err(SentError::Overlap { file, period });
        }
        let rest = charge.epochs.end..epochs.end;
        let rest = (!rest.is_empty()).then(|| chain::period(&rest, &new.zone));
        let is_replaceable = *bill.epochs() == charge.epochs && is_last(bill);
        Ok(Some(Cause::OverlappingPeriod {
            file,
            period,
            rest,
            is_replaceable,
        }))
    }

    /// Whether a bill of this or a later version has accepted a cause.
    pub(super) fn has_accepted(&self, name: &str, since: Version) -> bool {
        let mut later = self.bills.iter().filter(|bill| bill.version() >= since);
        later.any(|bill| bill.accepted.contains(name))
    }
}

/// A folder's readable proofs of the same asset and cluster, from a version up to that of `newest`. They
/// aren't checked.
pub(crate) fn proofs_up_to(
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
    files.into_iter().filter_map(move |file| {
        let head = head::head_of(&file);
        if head.asset? != newest.asset.as_str() || head.block.is_some_and(|block| !blocks.contains(&block)) {
            return None;
        }

        let proof = read_proof(&file, limit).ok()?;
        let fits = proof.genesis == newest.genesis && versions.contains(&Version::of(&proof));
        fits.then_some((file, proof))
    })
}

/// Reads a proof without checking it.
///
/// # Errors
/// The file has none.
pub fn read_proof(file: &Path, limit: InputLimit) -> Result<Proof, FileError> {
    verify::bill::parse(&limit.read(file, 0)?).map_err(at(file))
}

/// The bill of a valid proof; `None` for a draft.
fn checked(file: &Path, proof: &Proof) -> Result<Option<SentBill>, FileError> {
    let invalid = |why| at(file)(format!("the proof is invalid: {why}"));
    if Bill::of(proof).map_err(invalid)?.is_draft() {
        return Ok(None);
    }
    SentBill::of(file.to_owned(), proof).map(Some).map_err(invalid)
}

fn json_files(folder: &Path) -> Result<Vec<PathBuf>, FileError> {
    let mut files = files::files_in(folder).map_err(at(folder))?;
    files.retain(|path| {
        let name = path.file_name().unwrap_or_default().as_encoded_bytes();
        let is_json = name.ends_with(b".json") || name.ends_with(b".json.gz");
        // macOS keeps a file's attributes under such a name.
        is_json && !name.starts_with(b"._")
    });
    Ok(files)
}

/// `None` if the file is no proof of this asset's bill. A damaged proof is an error, because its period would
/// be billed again.
fn read_if_of(file: &Path, asset: &[String], limit: InputLimit) -> Result<Option<Proof>, FileError> {
    // Any folder can be that of the sent bills, so an unrelated file must never be in the way.
    let head = head::head_of(file);
    let may_be_proof = head.has_format || saving::name_of(file).is_some();
    if !may_be_proof || head.asset.is_some_and(|owner| !asset.contains(&owner)) {
        return Ok(None);
    }

    let json = limit.read(file, 0)?;
    match verify::bill::parse(&json) {
        Ok(proof) => Ok(asset.contains(&proof.asset.to_string()).then_some(proof)),
        Err(_) if !head.has_format && serde_json::from_str::<Object>(&json).is_ok() => Ok(None),
        Err(why) => Err(at(file)(format!("{why}; restore it from a copy"))),
    }
}

/// Any JSON object, such as the proof of a community's invoice.
#[derive(Deserialize)]
struct Object {}
