//! The records of one asset. They are only ever appended, so every earlier state can be read.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct};
use crate::base::units::{Epoch, Timestamp};
use crate::model::record::{Document, Record, Run, Signatures};

/// The log index and time at which a record was added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recorded {
    /// The log index.
    pub index: u64,
    /// The ledger's time.
    pub at: Timestamp,
}

canonical_struct!(Recorded { index, at });

/// An asset's records, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Records(pub(crate) Vec<(Recorded, Record)>);

impl Records {
    /// The records that existed after this log entry.
    #[must_use]
    pub fn as_of(&self, entry: u64) -> Records {
        Records(
            self.0
                .iter()
                .filter(|(when, _)| when.index <= entry)
                .cloned()
                .collect(),
        )
    }

    /// All versions of all documents.
    pub fn documents(&self) -> impl DoubleEndedIterator<Item = (Recorded, &Document)> {
        self.0.iter().filter_map(|(when, record)| match record {
            Record::Document { document } => Some((*when, document)),
            Record::Run { .. } => None,
        })
    }

    /// The version of a document that applies to the billing period with this last epoch.
    pub fn document(&self, name: &str, last: Epoch) -> Option<&Document> {
        let mut documents = self.documents().map(|(_, document)| document);
        documents.rfind(|document| document.name == name && document.valid_from <= last)
    }

    /// All billing runs.
    pub fn runs(&self) -> impl DoubleEndedIterator<Item = (Recorded, &Run, &Signatures)> {
        self.0.iter().filter_map(|(when, record)| match record {
            Record::Run { run, signatures } => Some((*when, &**run, signatures)),
            Record::Document { .. } => None,
        })
    }

    /// The newest run.
    pub fn last_run(&self) -> Option<&Run> {
        self.runs().next_back().map(|(_, run, _)| run)
    }

    /// Whether a document that was added after this log entry applies to the period with this last epoch.
    pub fn changed_after(&self, entry: u64, last: Epoch) -> bool {
        self.documents()
            .any(|(when, document)| when.index > entry && document.valid_from <= last)
    }
}

impl Canonical for Records {
    fn encode(&self, out: &mut Encoder) {
        self.0.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Vec::decode(from).map(Records)
    }
}
