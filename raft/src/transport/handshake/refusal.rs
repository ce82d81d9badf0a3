//! A refused handshake on the wire: a frame with the reason for people, then a frame with a code for the peer
//! to act on.
//!
//! Releases up to 0.4.0 send and read only the first frame, and recognise four reasons by their wording. That
//! wording must not change while such peers are supported; [`Code::of_legacy_reason`] defines it.

use std::io;

use bytes::{BufMut as _, Bytes, BytesMut};

use crate::codec::{Malformed, Reader};
use crate::disk_pins::WrongDisk;
use crate::transport::frame::Frames;
use crate::wal::hex;

/// The first byte of a response that refuses a hello.
pub(super) const REFUSED: u8 = 1;

/// The kind of a refusal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Code {
    /// A reason that is only logged, or a code of a later build.
    Other,
    /// The two nodes have no protocol version in common.
    NoCommonVersion,
    /// The refusing node has pinned the disk id `known` for the other.
    LostDisk { known: u128 },
    /// The refusing node is in a later generation. This stops the other node, so it carries the first 8 bytes
    /// of a MAC under the peers' secret.
    Superseded { mac: [u8; 8] },
    /// The refused node was removed from the cluster.
    Removed,
}

impl Code {
    fn encode(self) -> Bytes {
        let mut out = BytesMut::new();
        match self {
            Code::Other => out.put_u8(0),
            Code::NoCommonVersion => out.put_u8(1),
            Code::LostDisk { known } => {
                out.put_u8(2);
                out.put_u128(known);
            }
            Code::Superseded { mac } => {
                out.put_u8(3);
                out.put_slice(&mac);
            }
            Code::Removed => out.put_u8(4),
        }
        out.freeze()
    }

    fn decode(frame: Bytes) -> Result<Code, Malformed> {
        let mut reader = Reader::new(frame);
        Ok(match reader.u8("code")? {
            1 => Code::NoCommonVersion,
            2 => Code::LostDisk {
                known: reader.u128("disk")?,
            },
            3 => Code::Superseded {
                mac: reader.u64("MAC")?.to_be_bytes(),
            },
            4 => Code::Removed,
            _ => Code::Other,
        })
    }

    /// Translates the reason with which a release up to 0.4.0 refuses `node`.
    fn of_legacy_reason(reason: &str, node: u64) -> Option<Code> {
        if let Some((_, digits)) = reason.split_once("; MAC ") {
            let mac = u64::from_str_radix(digits, 16).ok()?.to_be_bytes();
            Some(Code::Superseded { mac })
        } else if let Some((_, rest)) = reason.split_once(", but had ") {
            let known = u128::from_str_radix(rest.get(..32)?, 16).ok()?;
            Some(Code::LostDisk { known })
        } else if reason.starts_with("peer protocol") {
            Some(Code::NoCommonVersion)
        } else {
            (reason == format!("node {node} was removed from the cluster")).then_some(Code::Removed)
        }
    }
}

/// Why a hello is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) code: Code,
    /// The text for the logs of both nodes.
    pub(super) reason: String,
}

impl Refusal {
    /// A refusal that the peer only logs.
    pub(super) fn other(reason: impl std::fmt::Display) -> Refusal {
        Refusal {
            code: Code::Other,
            reason: reason.to_string(),
        }
    }

    /// The refusal for an error of `DiskPins::check`.
    pub(super) fn of_disk(error: &io::Error) -> Refusal {
        match error
            .get_ref()
            .and_then(|inner| inner.downcast_ref::<WrongDisk>())
        {
            Some(wrong) => Refusal {
                code: Code::LostDisk { known: wrong.pinned },
                reason: wrong.to_string(),
            },
            None => Refusal::other(error),
        }
    }

    /// The refusal of node `from` of generation `theirs` by node `to` of generation `ours`.
    pub(super) fn of_generation(
        (from, theirs): (u64, u32),
        (to, ours): (u64, u32),
        mac: [u8; 32],
    ) -> Refusal {
        if theirs >= ours {
            return Refusal::other(format!(
                "node {from} (generation {theirs}) and node {to} (generation {ours}) don't come from the same recovery"
            ));
        }
        let reason = format!(
            "the cluster was recovered: node {to} is in generation {ours}, and node {from} can't rejoin with its data from \
             generation {theirs}; MAC {}",
            hex(&mac)
        );
        Refusal {
            code: Code::Superseded {
                mac: std::array::from_fn(|at| mac[at]),
            },
            reason,
        }
    }

    /// Sends both frames.
    pub(super) async fn send(&self, frames: &mut Frames) -> io::Result<()> {
        frames.queue([Bytes::from_static(&[REFUSED]), self.reason.clone().into()])?;
        frames.queue([self.code.encode()])?;
        frames.flush().await
    }

    /// Reads the code that follows the `reason` with which `node` was refused. An older peer closes the
    /// connection instead.
    pub(super) async fn receive(frames: &mut Frames, reason: &[u8], node: u64) -> Refusal {
        let reason = String::from_utf8_lossy(reason).into_owned();
        let code = match frames.next().await {
            Ok(frame) => Code::decode(frame).ok(),
            Err(_) => Code::of_legacy_reason(&reason, node),
        };
        Refusal {
            code: code.unwrap_or(Code::Other),
            reason,
        }
    }
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

    use super::*;
    use crate::tls::Distrust;

    fn connection() -> (Frames, Frames) {
        let (near, far) = tokio::io::duplex(1024);
        (Frames::new(Box::new(near), 512), Frames::new(Box::new(far), 512))
    }

    /// The reasons with which release 0.4.0 refuses node 1.
    fn released() -> [(Code, String); 5] {
        let disk = format!(
            "node 1 has disk {:032x}, but had {:032x}: a node that lost its disk must be removed and come back under a new id",
            5, 6
        );
        let mac = std::array::from_fn(|at| at as u8);
        let generation = "the cluster was recovered: node 2 is in generation 1, and node 1 can't rejoin with its data from generation 0; MAC 0001020304050607";
        [
            (Code::LostDisk { known: 6 }, disk),
            (Code::Superseded { mac }, generation.into()),
            (Code::Removed, "node 1 was removed from the cluster".into()),
            (
                Code::NoCommonVersion,
                "peer protocol 5; this node speaks 4".into(),
            ),
            (Code::Other, "node 3 was removed from the cluster".into()),
        ]
    }

    #[tokio::test]
    async fn the_code_decides_whatever_the_reason_says() {
        for (code, _) in released() {
            for (_, reason) in released() {
                let (sent, (mut near, mut far)) = (Refusal { code, reason }, connection());
                sent.send(&mut far).await.expect("an open connection");
                let first = near.next().await.expect("a frame");
                assert_eq!(first, [&[1], sent.reason.as_bytes()].concat(), "what 0.4.0 reads");
                assert_eq!(Refusal::receive(&mut near, &first[1..], 1).await, sent);
            }
        }
    }

    #[tokio::test]
    async fn a_refusal_of_release_0_4_0_is_understood_without_a_code() {
        for (code, reason) in released() {
            let (mut near, _) = connection();
            assert_eq!(Refusal::receive(&mut near, reason.as_bytes(), 1).await.code, code);
        }
    }

    #[test]
    fn the_reasons_that_release_0_4_0_parses_keep_their_wording() {
        let [disk, generation, removed, ..] = released().map(|(code, reason)| Refusal { code, reason });
        let wrong = WrongDisk {
            peer: 1,
            disk: 5,
            pinned: 6,
        };
        assert_eq!(Refusal::of_disk(&io::Error::other(wrong)), disk);
        assert_eq!(
            Refusal::of_generation((1, 0), (2, 1), std::array::from_fn(|at| at as u8)),
            generation
        );
        assert_eq!(Distrust::Removed.describe(1, &[0; 32], 2), removed.reason);
    }

    #[test]
    fn a_damaged_refusal_never_panics_or_turns_into_another_kind() {
        assert_eq!(
            Code::decode(Bytes::from_static(&[200, 1])).ok(),
            Some(Code::Other)
        );
        let mut random = rand_xoshiro::SplitMix64::seed_from_u64(1);
        let mut below = |bound: usize| random.next_u32() as usize % bound;
        for (code, reason) in released().iter().take(4).cycle().take(4_000) {
            let frame = code.encode();
            assert!(Code::decode(frame.slice(..below(frame.len()))).is_err());
            let mut text = reason.clone().into_bytes();
            text[below(reason.len())] = below(256) as u8;
            text.truncate(below(2 * reason.len()));
            let read = Code::of_legacy_reason(&String::from_utf8_lossy(&text), 1);
            assert!(read.is_none_or(|read| read.encode()[0] == frame[0]));
        }
    }
}
