//! Records: a community's terms, prices and billing runs. The ledger orders and stores them, but doesn't read
//! their content.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_enum, canonical_struct};
use crate::base::units::Epoch;
use crate::crypto::digest::{ClusterId, Digest, digest};
use crate::crypto::key::{PublicKey, Signature};
use crate::model::asset::AssetId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// The maximum size of one record's content, in bytes.
pub const MOST_CONTENT: usize = 4 << 20;

/// Opaque bytes, which clones share.
#[derive(Clone, PartialEq, Eq)]
pub struct Content {
    digest: Digest,
    bytes: Arc<[u8]>,
}

impl Content {
    /// The digest of the bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }
}

impl From<Vec<u8>> for Content {
    fn from(bytes: Vec<u8>) -> Content {
        Content {
            digest: digest("record", &bytes),
            bytes: bytes.into(),
        }
    }
}

impl Deref for Content {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes with the digest {}", self.len(), self.digest)
    }
}

impl Canonical for Content {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.len());
        out.raw(self);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let length = from.count()?;
        Ok(from.raw(length)?.to_vec().into())
    }
}

/// One version of a community's terms, or of a price series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// The document's name, 1 to 256 bytes long.
    pub name: String,
    /// The version, starting at 1 for each name.
    pub version: u32,
    /// This version replaces earlier versions in the billing periods that end with this epoch or later.
    pub valid_from: Epoch,
    /// The content of this version.
    pub content: Content,
}

canonical_struct!(Document {
    name,
    version,
    valid_from,
    content
});

impl Document {
    /// Creates a version of a document.
    pub fn new(name: &str, version: u32, valid_from: Epoch, content: Vec<u8>) -> Document {
        Document {
            name: name.to_owned(),
            version,
            valid_from,
            content: content.into(),
        }
    }
}

/// A billing run. `C` is its content or the content's digest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Run<C = Content> {
    /// The run's sequence number, starting at 1.
    pub number: u32,
    /// The [digest](Run::digest) of its predecessor; zeros for the first run.
    pub previous: Digest,
    /// The first epoch of the billing period.
    pub first: Epoch,
    /// The last epoch of the billing period.
    pub last: Epoch,
    /// The index of the last log entry that the run takes into account.
    pub entry: u64,
    /// The Merkle root of its invoices.
    pub root: Digest,
    /// The data that later runs need from this run.
    pub content: C,
}

/// The part of a run that voters sign. It reveals no amounts.
pub type RunHeader = Run<Digest>;

canonical_struct!(Run {
    number,
    previous,
    first,
    last,
    entry,
    root,
    content
});
canonical_struct!(RunHeader {
    number,
    previous,
    first,
    last,
    entry,
    root,
    content
});

impl Run {
    /// Creates the run that follows `previous`, for the period from `first` to `last`.
    pub fn after(
        previous: Option<&Run>,
        (first, last): (Epoch, Epoch),
        entry: u64,
        root: Digest,
        content: Vec<u8>,
    ) -> Run {
        Run {
            number: previous.map_or(1, |run| run.number.saturating_add(1)),
            previous: previous.map_or(Digest::ZERO, Run::digest),
            first,
            last,
            entry,
            root,
            content: content.into(),
        }
    }

    /// The run's header, in which the content is replaced by its digest.
    pub fn header(&self) -> RunHeader {
        Run {
            number: self.number,
            previous: self.previous,
            first: self.first,
            last: self.last,
            entry: self.entry,
            root: self.root,
            content: self.content.digest(),
        }
    }

    /// The digest of the run's header.
    pub fn digest(&self) -> Digest {
        digest("run", &self.header().to_bytes())
    }
}

impl RunHeader {
    /// The message that a voter signs once it has computed this run of a community.
    pub fn signed_bytes(&self, cluster: ClusterId, community: &AssetId) -> Vec<u8> {
        let mut out = Encoder::new();
        out.raw(b"gridseal/run-signature/v1\0");
        cluster.encode(&mut out);
        community.encode(&mut out);
        self.encode(&mut out);
        out.into_bytes()
    }
}

/// Voters' signatures of a run, by their keys.
pub type Signatures = BTreeMap<PublicKey, Signature>;

/// The data that [`crate::Action::Record`] adds to an asset.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Record {
    /// The next version of a document.
    Document { document: Document },
    /// The next billing run.
    Run { run: Arc<Run>, signatures: Signatures },
}

canonical_enum!(Record {
    0 => Document { document },
    1 => Run { run, signatures },
});
