//! An offer: encoded envelopes or signatures to be proposed, and the reasons why one may fail.

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::backend::ChangeRefusal;

/// Signed, canonically encoded items to propose. The caller has checked that they decode.
#[derive(Debug)]
pub(crate) struct Offer {
    /// Encoded `ledger::Envelope`s.
    pub(crate) envelopes: Vec<Bytes>,
    /// Encoded `ledger::log::block::Attestation`s.
    pub(crate) attestations: Vec<Bytes>,
    /// Whether the offer came from another node. It isn't forwarded again, or nodes that take each other for
    /// leader would loop.
    pub(crate) forwarded: bool,
    /// Reports the result of proposing.
    pub(crate) answer: oneshot::Sender<Result<(), NotProposed>>,
}

impl Offer {
    pub(super) fn bytes(&self) -> usize {
        self.envelopes
            .iter()
            .chain(&self.attestations)
            .map(Bytes::len)
            .sum()
    }
}

/// The reason why an offer was not proposed, or may not have been.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NotProposed {
    /// Not proposed: this node is not the leader, and knows none or may not forward to it.
    NoLeader,
    /// Not proposed: it has more bytes than a log entry may have.
    TooLarge,
    /// Not proposed: the leader has too much in flight, or can admit none of it at present.
    Busy,
    /// Not proposed: it is an unsafe membership change.
    Refused(ChangeRefusal),
    /// The offer may still commit, now or later.
    Unknown,
    /// The node is shutting down.
    Stopping,
}

/// The result channels of offers.
pub(super) type Answers = Vec<oneshot::Sender<Result<(), NotProposed>>>;
