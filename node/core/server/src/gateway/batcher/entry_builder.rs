//! Builds a log entry from envelopes or attestations that are already encoded, without encoding them again.

use bytes::{BufMut, Bytes, BytesMut};
use ledger::base::canonical::Canonical as _;
use ledger::log::entry::VERSION;
use ledger::{Action, Envelope, Epoch, EpochRange, Timestamp};

/// The entry's body, numbered as in `ledger::Body`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyKind {
    /// The tag of `ledger::Body::Envelopes`.
    Envelopes = 1,
    /// The tag of `ledger::Body::Attestations`.
    Attestations = 2,
}

/// Assembles an entry's canonical bytes from encoded parts. The result equals encoding the entry as a whole.
pub(crate) fn entry(at: Timestamp, kind: BodyKind, parts: &[Bytes]) -> Bytes {
    let version = match kind {
        BodyKind::Envelopes => parts
            .iter()
            .map(|part| Envelope::version(part))
            .fold(VERSION, u8::max),
        BodyKind::Attestations => VERSION,
    };

    // The header has the version, the time, the kind and the number of parts.
    let length = parts.iter().map(Bytes::len).sum::<usize>();
    let mut bytes = BytesMut::with_capacity(1 + 8 + 1 + 4 + length);
    bytes.put_u8(version);
    bytes.put_u64(at.get());
    bytes.put_u8(kind as u8);
    // The size limit of a batch keeps the count far below `u32::MAX`.
    bytes.put_u32(u32::try_from(parts.len()).unwrap_or(u32::MAX));

    for part in parts {
        bytes.put_slice(part);
    }
    bytes.freeze()
}

/// Splits encoded envelopes into entries, between consecutive seals of whole epochs.
///
/// An entry's seals form one block, whose leaves most archived epochs store. So an epoch joins the entry of
/// the earlier ones only if `may_share` agrees; otherwise the archive would grow with the square of their
/// number. The same goes for a range, with each of its epochs.
pub(crate) fn split(envelopes: &[Bytes], may_share: impl Fn(&[Epoch], Epoch) -> bool) -> Vec<&[Bytes]> {
    let mut entries = Vec::new();
    let mut start = 0;
    let mut epochs = Vec::new();
    let mut has_range = false;
    let mut follows_seal = false;

    for (position, envelope) in envelopes.iter().enumerate() {
        let Some(range) = sealed_by(envelope) else {
            follows_seal = false;
            continue;
        };

        let is_range = range.first != range.last;
        let earlier = epochs.len();
        epochs.extend(range.epochs());

        let needs_check = earlier > 0 && (follows_seal || has_range || is_range);
        let joins = |place: usize| may_share(&epochs[..place], epochs[place]);
        if needs_check && !(earlier..epochs.len()).all(joins) {
            entries.push(&envelopes[start..position]);
            start = position;
            epochs.drain(..earlier);
            has_range = false;
        }
        has_range |= is_range;
        follows_seal = true;
    }

    if start < envelopes.len() {
        entries.push(&envelopes[start..]);
    }
    entries
}

/// What a `SealEpoch` or `SealEpochs` seals. Other envelopes may be large, and aren't decoded.
fn sealed_by(envelope: &[u8]) -> Option<EpochRange> {
    /// The action follows the signer, the nonce and `not_after`, and begins with its tag.
    const ACTION: usize = 32 + 16 + 8;
    const SEAL_EPOCH: u8 = 7;
    const SEAL_EPOCHS: u8 = 47;
    if !matches!(envelope.get(ACTION), Some(&(SEAL_EPOCH | SEAL_EPOCHS))) {
        return None;
    }

    match Envelope::from_bytes(envelope).ok()?.action {
        Action::SealEpoch { epoch, .. } => Some(EpochRange::of(epoch)),
        Action::SealEpochs { range } => Some(range),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ledger::log::block::Attestation;
    use ledger::{Body, Digest, Entry, PublicKey, Signature};

    #[test]
    fn an_assembled_entry_equals_its_canonical_encoding() {
        let at = Timestamp::new(1_700_000_000_000).expect("a moment");
        let envelope = Envelope {
            signer: PublicKey([1; 32]),
            nonce: [2; 16],
            not_after: at,
            action: Action::SealEpoch {
                epoch: Epoch::new(7).expect("an epoch"),
                under: None,
            },
            signature: Signature([3; 64]),
        };
        let attestation = Attestation {
            node: 1,
            index: 2,
            header: Digest([4; 32]),
            signature: Signature([5; 64]),
        };
        let other = Envelope {
            action: Action::AdoptRules { rules: 2 },
            ..envelope.clone()
        };
        let mixed = [&other, &envelope, &envelope, &other, &other].map(|part| Bytes::from(part.to_bytes()));
        let lengths = |entries: Vec<&[Bytes]>| Vec::from_iter(entries.into_iter().map(<[Bytes]>::len));
        assert_eq!(lengths(split(&mixed, |_, _| false)), [2, 3]);
        assert_eq!(lengths(split(&mixed, |_, _| true)), [5]);
        let seals = vec![mixed[1].clone(); 7];
        assert_eq!(lengths(split(&seals, |earlier, _| earlier.len() < 3)), [3, 3, 1]);
        assert!(split(&[], |_, _| true).is_empty());

        let range = Envelope {
            action: Action::SealEpochs {
                range: EpochRange {
                    first: Epoch::default(),
                    last: Epoch::new(2).expect("an epoch"),
                },
            },
            ..envelope.clone()
        };
        let parts = [
            &other, &range, &other, &range, &other, &envelope, &envelope, &other, &range,
        ];
        let parts = parts.map(|part| Bytes::from(part.to_bytes()));
        assert_eq!(lengths(split(&parts, |_, _| false)), [3, 2, 1, 2, 1]);
        assert_eq!(lengths(split(&parts, |earlier, _| earlier.len() < 5)), [3, 5, 1]);

        let envelopes = vec![envelope.clone(), envelope];
        let parts: Vec<Bytes> = envelopes
            .iter()
            .map(|part| Bytes::from(part.to_bytes()))
            .collect();
        let whole = Entry {
            at,
            body: Body::Envelopes { envelopes },
        };
        assert_eq!(entry(at, BodyKind::Envelopes, &parts), whole.encode());
        let parts = [Bytes::from(attestation.to_bytes())];
        let whole = Entry {
            at,
            body: Body::Attestations {
                attestations: vec![attestation],
            },
        };
        assert_eq!(entry(at, BodyKind::Attestations, &parts), whole.encode());
    }
}
