//! Communities and their records.

use std::collections::BTreeSet;

use causes::Accepted;
use ledger::PublicKey;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::response::Hex;

/// What the ledger holds of a community, and who may change it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CommunityLayout {
    /// The bytes of `layout::Observed` of the crate `gridseal-community`, in base64url.
    pub state: String,
    /// The keys that may change the community.
    #[schemars(with = "Vec<String>")]
    pub operators: BTreeSet<PublicKey>,
    /// The number of admins that must sign a change to a billed month.
    pub admins: usize,
    /// Whether unsigned requests are accepted.
    pub development: bool,
    /// The newest version of billing runs that all voters compute.
    pub billing_version: u8,
}

/// The communities that the reader may see.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Communities {
    pub communities: Vec<ListedCommunity>,
}

/// A community's members and months.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct ListedCommunity {
    pub community: String,
    /// Whether the reader may read the whole community.
    pub operator: bool,
    pub currency: String,
    /// The assets of the members that the reader may read.
    pub members: Vec<String>,
    /// The months to date in which one of `members` belonged to the community.
    pub months: Vec<String>,
    pub runs: usize,
}

/// A community's terms and price series.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Documents {
    /// The last billed epoch.
    #[serde(deserialize_with = "Option::deserialize")]
    pub billed_until: Option<u64>,
    pub documents: Vec<ListedDocument>,
}

/// One version of a document.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct ListedDocument {
    pub name: String,
    pub version: u32,
    pub valid_from: u64,
    /// The index of the log entry that added the document.
    pub index: u64,
    pub digest: Hex,
    pub bytes: usize,
    /// The document's content, in base64url.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
}

/// A community's final billing runs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RecordedRuns {
    pub runs: Vec<ListedRun>,
}

/// A recorded billing run.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(inline)]
pub struct ListedRun {
    pub number: u32,
    pub month: String,
    pub first: u64,
    pub last: u64,
    /// The index of the last log entry that the run takes into account.
    pub entry: u64,
    /// The index of the log entry that recorded the run.
    pub index: u64,
    /// The time at which the run was recorded, in Unix milliseconds.
    pub recorded_at: u64,
    pub root: Hex,
    /// Whether meter values were missing.
    pub incomplete: bool,
    /// The names of the other causes that were accepted.
    #[schemars(with = "Vec<String>")]
    pub accepted: Accepted,
    /// The decimals of the run's amounts.
    pub decimals: u32,
    /// The amount that the member has to pay, in the currency's minor unit. Present if the request names a
    /// `member`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total: Option<i64>,
}
