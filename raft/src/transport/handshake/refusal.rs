//! A refused handshake on the wire: a frame with the reason for people, then a frame with a code for the peer
//! to act on.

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

    /// Reads the code that follows the `reason` of a refusal. If that frame is lost, the refusal is only
    /// logged.
    pub(super) async fn receive(frames: &mut Frames, reason: &[u8]) -> Refusal {
        let reason = String::from_utf8_lossy(reason).into_owned();
        let code = frames
            .next()
            .await
            .ok()
            .and_then(|frame| Code::decode(frame).ok());
        Refusal {
            code: code.unwrap_or(Code::Other),
            reason,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connection() -> (Frames, Frames) {
        let (near, far) = tokio::io::duplex(1024);
        (Frames::new(Box::new(near), 512), Frames::new(Box::new(far), 512))
    }

    const CODES: [Code; 5] = [
        Code::Other,
        Code::NoCommonVersion,
        Code::LostDisk { known: 6 },
        Code::Superseded { mac: [7; 8] },
        Code::Removed,
    ];

    #[tokio::test]
    async fn the_code_decides_whatever_the_reason_says() {
        for code in CODES {
            let reason = "node 1 was removed from the cluster".to_owned();
            let sent = Refusal { code, reason };
            let (mut near, mut far) = connection();
            sent.send(&mut far).await.expect("an open connection");

            let first = near.next().await.expect("a frame");
            assert_eq!(first, [&[1], sent.reason.as_bytes()].concat());
            assert_eq!(Refusal::receive(&mut near, &first[1..]).await, sent);
        }
    }

    #[tokio::test]
    async fn a_refusal_whose_code_is_lost_has_no_effect() {
        let (mut near, _) = connection();
        let reason = "node 1 was removed from the cluster";
        let received = Refusal::receive(&mut near, reason.as_bytes()).await;
        assert_eq!(received, Refusal::other(reason));
    }

    #[test]
    fn an_unknown_code_is_only_logged_and_a_truncated_one_is_malformed() {
        assert_eq!(
            Code::decode(Bytes::from_static(&[200, 1])).ok(),
            Some(Code::Other)
        );
        for frame in CODES.map(Code::encode) {
            for len in 0..frame.len() {
                assert!(Code::decode(frame.slice(..len)).is_err());
            }
        }
    }
}
