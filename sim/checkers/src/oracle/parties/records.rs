//! Records: documents and billing runs (rules 3).

use crate::oracle::digest::{Hash, digest};
use crate::oracle::entry::{Action, Record, Run};
use crate::oracle::model::Refused;

/// All records, each with its asset and log index.
#[derive(Clone, Debug, Default)]
pub(in crate::oracle) struct Records(Vec<(String, u64, Record)>);

impl Records {
    /// The asset of each record.
    pub(in crate::oracle) fn assets(&self) -> impl Iterator<Item = &String> {
        self.0.iter().map(|(asset, ..)| asset)
    }

    fn runs(&self, asset: &str) -> Vec<&Run> {
        let runs = self.0.iter().filter_map(|(owner, _, record)| match record {
            Record::Run(run) if owner == asset => Some(run),
            _ => None,
        });
        runs.collect()
    }

    /// Whether the action adds a document that applies to a billed period.
    pub(super) fn reopens(&self, action: &Action) -> bool {
        matches!(action, Action::Record(asset, Record::Document { valid_from, .. })
            if self.runs(asset).iter().any(|run| *valid_from <= run.last))
    }

    /// Adds a record. For a run, `is_confirmed` is whether a quorum signed it.
    pub(in crate::oracle) fn add(
        &mut self,
        index: u64,
        asset: &str,
        new: &Record,
        is_confirmed: bool,
    ) -> Result<(), Refused> {
        let documents = self.0.iter().filter_map(|(owner, index, record)| match record {
            Record::Document {
                name,
                valid_from,
                bytes,
                ..
            } if owner == asset => Some((*index, name, *valid_from, *bytes)),
            _ => None,
        });
        let documents: Vec<_> = documents.collect();
        let (in_range, is_next) = match new {
            Record::Document {
                name, version, bytes, ..
            } => {
                let total = bytes + documents.iter().map(|(.., bytes)| bytes).sum::<usize>();
                let versions = documents.iter().filter(|(_, other, ..)| *other == name).count();
                (
                    (1..=256).contains(&name.len())
                        && *bytes <= 4 << 20
                        && total <= 128 << 20
                        && documents.len() < 16_384,
                    *version == versions as u64 + 1,
                )
            }
            Record::Run(run) => {
                let runs = self.runs(asset);
                let expected: (Hash, u64) = runs.last().map_or(([0; 32], run.first), |last| {
                    (digest("run", &last.header), last.last + 1)
                });
                let is_outdated = documents
                    .iter()
                    .any(|(added, _, from, _)| *added > run.entry && *from <= run.last);
                (
                    run.bytes <= 4 << 20 && run.first <= run.last && run.entry < index,
                    run.number == runs.len() as u64 + 1
                        && (run.previous, run.first) == expected
                        && !is_outdated,
                )
            }
        };
        for (passed, code) in [
            (in_range, "out_of_range"),
            (is_next, "record_conflict"),
            (is_confirmed, "run_unconfirmed"),
        ] {
            passed.then_some(()).ok_or(code)?;
        }
        self.0.push((asset.to_owned(), index, new.clone()));
        Ok(())
    }
}
