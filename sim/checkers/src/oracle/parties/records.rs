//! Documents and billing runs (docs/internals/rules.md, "Records").

use std::collections::BTreeMap;

use crate::oracle::digest::digest;
use crate::oracle::entry::{Action, Record, Run};
use crate::oracle::model::{Refused, refuse_if};

const MAX_NAME_BYTES: usize = 256;
const MAX_CONTENT_BYTES: usize = 4 << 20;
const MAX_DOCUMENTS_PER_ASSET: usize = 16_384;
const MAX_DOCUMENT_BYTES_PER_ASSET: usize = 128 << 20;

/// The records of all assets, in log order.
#[derive(Clone, Debug, Default)]
pub(in crate::oracle) struct Records {
    by_asset: BTreeMap<String, AssetRecords>,
}

#[derive(Clone, Debug, Default)]
struct AssetRecords {
    documents: Vec<Document>,
    runs: Vec<Run>,
}

/// One version of a document.
#[derive(Clone, Debug)]
struct Document {
    /// The index of the log entry that added it.
    index: u64,
    name: String,
    valid_from: u64,
    bytes: usize,
}

impl AssetRecords {
    fn check_document(&self, name: &str, version: u64, bytes: usize) -> Result<(), Refused> {
        let total_bytes = bytes + self.documents.iter().map(|old| old.bytes).sum::<usize>();
        let is_in_range = (1..=MAX_NAME_BYTES).contains(&name.len())
            && bytes <= MAX_CONTENT_BYTES
            && total_bytes <= MAX_DOCUMENT_BYTES_PER_ASSET
            && self.documents.len() < MAX_DOCUMENTS_PER_ASSET;
        refuse_if(!is_in_range, "out_of_range")?;

        let versions = self.documents.iter().filter(|old| old.name == name).count();
        refuse_if(version != versions as u64 + 1, "record_conflict")
    }

    fn check_run(&self, index: u64, run: &Run) -> Result<(), Refused> {
        let is_in_range = run.bytes <= MAX_CONTENT_BYTES && run.first <= run.last && run.entry < index;
        refuse_if(!is_in_range, "out_of_range")?;

        let is_next = run.number == self.runs.len() as u64 + 1;
        let follows_newest = match self.runs.last() {
            Some(newest) => run.previous == digest("run", &newest.header) && run.first == newest.last + 1,
            None => run.previous == [0; 32],
        };
        // The run was computed without the documents that were added after its `entry`.
        let is_outdated = self
            .documents
            .iter()
            .any(|document| document.index > run.entry && document.valid_from <= run.last);
        refuse_if(!is_next || !follows_newest || is_outdated, "record_conflict")
    }
}

impl Records {
    /// The assets that have records.
    pub(in crate::oracle) fn assets(&self) -> impl Iterator<Item = &String> {
        self.by_asset.keys()
    }

    /// Whether the action adds a document that applies to a billed period.
    pub(super) fn reopens(&self, action: &Action) -> bool {
        let Action::Record(asset, Record::Document { valid_from, .. }) = action else {
            return false;
        };
        let records = self.by_asset.get(asset);
        records.is_some_and(|records| records.runs.iter().any(|run| *valid_from <= run.last))
    }

    /// Checks that the entry `index` can add a record, apart from a run's signatures.
    pub(in crate::oracle) fn check(&self, index: u64, asset: &str, new: &Record) -> Result<(), Refused> {
        let none = AssetRecords::default();
        let records = self.by_asset.get(asset).unwrap_or(&none);
        match new {
            Record::Document {
                name, version, bytes, ..
            } => records.check_document(name, *version, *bytes),
            Record::Run(run) => records.check_run(index, run),
        }
    }

    pub(in crate::oracle) fn add(&mut self, index: u64, asset: &str, new: &Record) {
        let records = self.by_asset.entry(asset.to_owned()).or_default();
        match new.clone() {
            Record::Document {
                name,
                valid_from,
                bytes,
                ..
            } => {
                records.documents.push(Document {
                    index,
                    name,
                    valid_from,
                    bytes,
                });
            }
            Record::Run(run) => records.runs.push(run),
        }
    }
}
