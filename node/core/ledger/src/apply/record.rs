//! Appends records to an asset: documents in the order of their versions, and a single chain of billing runs.

use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::record::{Document, MOST_CONTENT, Record, Run, Signatures};
use crate::state::ledger::Ledger;
use crate::state::records::{Recorded, Records};
use std::collections::BTreeSet;

const MAX_NAME_BYTES: usize = 256;
/// The limits for all versions of one asset's documents.
const MAX_DOCUMENTS: usize = 16_384;
const MAX_DOCUMENT_BYTES: usize = 128 << 20;

impl Ledger {
    pub(crate) fn add_record(&mut self, index: u64, asset: &AssetId, record: &Record) -> Result<(), Refusal> {
        self.assets.known(asset)?;
        let none = Records::default();
        let records = self.records(asset).unwrap_or(&none);
        match record {
            Record::Document { document } => check_document(records, document)?,
            Record::Run { run, signatures } => {
                check_run(records, run, index)?;
                self.check_quorum(asset, run, signatures)?;
            }
        }

        let when = Recorded { index, at: self.now };
        self.records
            .entry(asset.clone())
            .or_default()
            .0
            .push((when, record.clone()));
        Ok(())
    }

    /// Checks that a quorum signed the run. Every signature must be a voter's, which also bounds the work.
    fn check_quorum(&self, asset: &AssetId, run: &Run, signatures: &Signatures) -> Result<(), Refusal> {
        let voters = self.voters();
        let message = run.header().signed_bytes(self.cluster, asset);

        let signers = signatures.iter().map(|(key, signature)| {
            let voter = voters.0.iter().flatten().find(|voter| voter.key == Some(*key))?;
            key.verify(&message, signature).then_some(voter.node)
        });
        match signers.collect::<Option<BTreeSet<_>>>() {
            Some(signers) if voters.certified_by(&signers) => Ok(()),
            _ => Err(Refusal::RunUnconfirmed {}),
        }
    }
}

fn in_range(holds: bool, figure: &str) -> Result<(), Refusal> {
    if holds {
        return Ok(());
    }
    Err(Refusal::OutOfRange {
        figure: figure.to_owned(),
    })
}

/// Checks a document's size, and that it is the next version under its name.
fn check_document(records: &Records, new: &Document) -> Result<(), Refusal> {
    let all = || records.documents().map(|(_, document)| document);
    in_range((1..=MAX_NAME_BYTES).contains(&new.name.len()), "name")?;
    in_range(new.content.len() <= MOST_CONTENT, "content")?;
    let bytes: usize = all().chain([new]).map(|document| document.content.len()).sum();
    in_range(
        all().count() < MAX_DOCUMENTS && bytes <= MAX_DOCUMENT_BYTES,
        "documents",
    )?;

    let next = all()
        .rfind(|old| old.name == new.name)
        .map_or(1, |old| old.version + 1);
    if new.version != next {
        return Err(Refusal::DocumentConflict { next });
    }
    Ok(())
}

/// Checks that a run continues the chain without a gap, and that the records which it is based on haven't
/// changed since.
fn check_run(records: &Records, new: &Run, index: u64) -> Result<(), Refusal> {
    in_range(new.content.len() <= MOST_CONTENT, "content")?;
    in_range(new.first <= new.last && new.entry < index, "run")?;

    let last = records.last_run();
    let next = last.map_or(1, |run| run.number.saturating_add(1));
    let follows = new.number == next
        && new.previous == last.map(Run::digest).unwrap_or_default()
        && last.is_none_or(|run| new.first.get() == run.last.get() + 1);
    if !follows {
        return Err(Refusal::RunConflict { next });
    }

    // Otherwise the terms of a billed period could change without the admins.
    if records.changed_after(new.entry, new.last) {
        return Err(Refusal::RunOutdated {});
    }
    Ok(())
}
