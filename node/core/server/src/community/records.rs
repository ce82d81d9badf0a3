//! Decodes a community's records: the terms and prices of a month, and what its runs have billed.

use causes::{Accepted, Message, message};
use community::layout::Ids;
use community::{Billed, Month, Series, SeriesSet, Stored as _, Terms};
use ledger::model::record::{Document, Run, Signatures};
use ledger::state::records::{Recorded, Records};
use ledger::{AssetId, Digest, Epoch, Ledger};
use serde::{Deserialize, Serialize};

const TERMS: &str = "terms";

/// Why a run has no result.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RunError {
    /// The records or the sealed quantities don't allow it.
    #[error("{0}")]
    CannotBill(Message),
    /// This node can't read an archive file.
    #[error("{0}")]
    Damaged(String),
    /// Too many runs are waiting.
    #[error("too many billing runs are waiting")]
    Busy,
}

impl From<community::Error> for RunError {
    fn from(error: community::Error) -> RunError {
        RunError::CannotBill(error.to_string().into())
    }
}

/// Identifies the run to compute. Nodes send this to each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    pub(crate) community: AssetId,
    pub(crate) month: Month,
    /// The last log entry that counts.
    pub(crate) entry: u64,
    /// Salts the invoices, so that a member can't test guesses against the hashes in its proof.
    pub(crate) secret: Digest,
    /// For a recorded run: the digest that the result must have.
    pub(crate) recorded: Option<Digest>,
    /// The causes that the caller accepts, apart from missing values. On the wire they follow the query,
    /// whose own bytes must not change.
    #[serde(skip)]
    pub(crate) accepted: Accepted,
}

/// What the record of a run of version 2 adds to its [`Summary`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Extension {
    /// Begins the invoices' numbers.
    pub(super) prefix: String,
    pub(super) decimals: u32,
    /// Epochs whose values show all directions that the meters have had, so that the next run need not read
    /// the whole history.
    pub(super) samples: Vec<u64>,
}

/// The content of a run's record: a version byte, and this and its extension in postcard. Version 3 is
/// version 2 followed by the accepted causes, and is used only if there are any.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Summary {
    pub(crate) month: Month,
    pub(super) secret: Digest,
    /// Whether values were missing in its month, or in a corrected month whose own run lacks this flag.
    pub(crate) is_incomplete: bool,
    /// Each invoice's member and total, in minor units.
    pub(crate) totals: Vec<(String, i64)>,
    /// The bytes of the [`Billed`] that it adds.
    pub(super) changes: Vec<u8>,
    #[serde(skip)]
    pub(super) extension: Option<Extension>,
    #[serde(skip)]
    pub(crate) accepted: Accepted,
}

impl Summary {
    pub(crate) fn decimals(&self) -> u32 {
        self.extension.as_ref().map_or(2, |extension| extension.decimals)
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let bytes = match &self.extension {
            None => postcard::to_vec(&(1_u8, self)),
            Some(extension) if self.accepted.is_empty() => postcard::to_vec(&(2_u8, self, extension)),
            Some(extension) => postcard::to_vec(&(3_u8, self, extension, &self.accepted)),
        };
        bytes.expect("plain data serializes")
    }

    pub(super) fn of(run: &Run) -> Result<Summary, RunError> {
        let summary = match run.content.split_first() {
            Some((1, body)) => postcard::from_bytes(body).ok(),
            Some((2, body)) => postcard::from_bytes(body)
                .ok()
                .map(|(summary, extension)| Summary {
                    extension: Some(extension),
                    ..summary
                }),
            Some((3, body)) => postcard::from_bytes(body)
                .ok()
                .map(|(summary, extension, accepted)| Summary {
                    extension: Some(extension),
                    accepted,
                    ..summary
                }),
            _ => None,
        };
        summary.ok_or_else(|| {
            RunError::CannotBill(
                format!(
                    "billing run {} has a format that this build can't read; upgrade it",
                    run.number
                )
                .into(),
            )
        })
    }
}

/// A run in the ledger.
#[derive(Debug)]
pub(crate) struct RecordedRun {
    pub(crate) when: Recorded,
    pub(crate) run: Run,
    pub(crate) signatures: Signatures,
    pub(crate) summary: Summary,
}

/// A community's records at one log index.
#[derive(Debug)]
pub(crate) struct Community {
    pub(crate) ids: Ids,
    pub(super) records: Records,
    pub(crate) runs: Vec<RecordedRun>,
}

impl Community {
    pub(crate) fn as_of(ledger: &Ledger, asset: &AssetId, entry: u64) -> Result<Community, RunError> {
        let ids = Ids::of(asset).ok_or_else(|| no_terms(asset))?;
        let records = ledger
            .records(asset)
            .map(|all| all.as_of(entry))
            .unwrap_or_default();
        let mut runs = Vec::new();
        for (when, run, signatures) in records.runs() {
            runs.push(RecordedRun {
                when,
                summary: Summary::of(run)?,
                run: run.clone(),
                signatures: signatures.clone(),
            });
        }
        Ok(Community { ids, records, runs })
    }

    pub(crate) fn now(ledger: &Ledger, asset: &AssetId) -> Result<Community, RunError> {
        Community::as_of(ledger, asset, u64::MAX)
    }

    /// The run that billed this month.
    pub(crate) fn run_of(&self, month: Month) -> Option<&RecordedRun> {
        self.runs.iter().find(|recorded| recorded.summary.month == month)
    }

    /// The query that gives a recorded run.
    pub(crate) fn query_of(&self, recorded: &RecordedRun) -> Query {
        Query {
            community: self.ids.community(),
            month: recorded.summary.month,
            entry: recorded.run.entry,
            secret: recorded.summary.secret,
            recorded: Some(recorded.run.digest()),
            accepted: recorded.summary.accepted.clone(),
        }
    }

    /// The versions of the terms, newest first.
    fn versions(&self) -> impl Iterator<Item = &Document> {
        let documents = self.records.documents().rev().map(|(_, document)| document);
        documents.filter(|document| document.name == TERMS)
    }

    pub(crate) fn newest_terms(&self) -> Result<Terms, RunError> {
        decode_terms(
            self.versions()
                .next()
                .ok_or_else(|| no_terms(&self.ids.community()))?,
        )
    }

    /// The terms that apply to a month, and its last epoch.
    pub(crate) fn terms(&self, month: Month) -> Result<(Terms, Epoch), RunError> {
        // For a month that is already billed, ignore terms that took effect after its run. Their calendar
        // could move the month's end.
        let billed = self.runs.iter().find(|recorded| recorded.summary.month >= month);
        let candidates = self
            .versions()
            .filter(|document| billed.is_none_or(|billed| document.valid_from <= billed.run.last));
        for document in candidates {
            let terms = decode_terms(document)?;
            let last = epoch(terms.calendar.epochs(month).end.saturating_sub(1));
            if document.valid_from <= last {
                return Ok((terms, last));
            }
        }
        Err(before_start(&self.newest_terms()?, month))
    }

    /// The recorded price series that these terms name, for the month with this last epoch.
    pub(super) fn series(&self, terms: &Terms, last: Epoch) -> Result<SeriesSet, RunError> {
        let mut all = SeriesSet::new();
        for name in terms.series_names() {
            if let Some(document) = self.records.document(&format!("prices/{name}"), last) {
                all.insert(name.to_owned(), Series::from_bytes(&document.content)?);
            }
        }
        Ok(all)
    }

    /// The months that a new run may have to correct. They precede the first run if the start was ever moved
    /// back.
    pub(super) fn billed_months(&self, billed: &Billed) -> Result<Vec<Month>, RunError> {
        let (Some(first), Some(last)) = (self.runs.first(), self.runs.last()) else {
            return Ok(Vec::new());
        };
        let (terms, _) = self.terms(first.summary.month)?;
        let first = first.summary.month.min(terms.calendar.month(terms.start));
        Ok(months(billed.months().fold(first, Month::min), last.summary.month).collect())
    }
}

/// The months from `first` to `last`.
pub(crate) fn months(first: Month, last: Month) -> impl Iterator<Item = Month> {
    std::iter::successors((first <= last).then_some(first), move |month| {
        (*month < last).then(|| month.next())
    })
}

/// The epoch of a calendar's month, which is always in range.
pub(super) fn epoch(number: u64) -> Epoch {
    Epoch::new(number).unwrap_or_default()
}

pub(super) fn before_start(terms: &Terms, month: Month) -> RunError {
    let start = terms.calendar.date(terms.start);
    RunError::CannotBill(format!("the community has no terms for {month}: it starts on {start}").into())
}

fn decode_terms(document: &Document) -> Result<Terms, RunError> {
    let terms = Terms::from_bytes(&document.content)?;
    terms.check()?;
    Ok(terms)
}

fn no_terms(asset: &AssetId) -> RunError {
    RunError::CannotBill(message!(
        "`{asset}` has no terms; record them with `{apply}`";
        apply = community::layout::remedy()
    ))
}
