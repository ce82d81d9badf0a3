//! The handshake: the client's *hello* frame and the server's *welcome*.
//!
//! Each side proves that it knows the peers' secret with a [`mac`] that is valid only for this direction, pair of nodes and lane.
//! This keeps outsiders from connecting. Connections are not encrypted, so an attacker on the path can replay a hello and alter
//! what follows it.

use std::io;
use std::ops::RangeInclusive;

use bytes::{BufMut, Bytes, BytesMut};
use hmac::digest::common::Key;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use super::frame::{Frames, invalid};
use super::{Context, rejection, within};
use crate::codec::{Malformed, Reader};
use crate::config::Secret;
use crate::group::generation_of;
use crate::network::BoxStream;
use crate::wal::{Identity, hex};

const MAGIC: &[u8; 6] = b"GSPEER";
/// The protocol versions that this build supports. A connection uses the newest that both ends support.
const SUPPORTED: RangeInclusive<u16> = 4..=4;
/// From this one on a hello says two versions, the oldest and the newest.
const FIRST_RANGE: u16 = 4;
/// The refusal sent to a peer without the secret.
const WRONG_SECRET: &str = "wrong peers' secret: the two nodes have different ones";
/// Largest frame before a peer is known.
const HELLO_BYTES: usize = 512;

/// What a connection is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Append = 1,
    Control = 2,
    Snapshot = 3,
    Call = 4,
    Attachment = 5,
}

impl Lane {
    fn from(byte: u8) -> Option<Lane> {
        let lanes = [
            Lane::Append,
            Lane::Control,
            Lane::Snapshot,
            Lane::Call,
            Lane::Attachment,
        ];
        lanes.into_iter().find(|lane| *lane as u8 == byte)
    }
}

/// Connects to exactly this address and completes the handshake, within the connect timeout. A non-empty `request` is sent right
/// after the hello.
///
/// # Errors
/// `TimedOut`, `PermissionDenied` with the reason if either side refuses the other, or the network's error.
pub(super) async fn initiate(
    context: &Context,
    target: u64,
    addr: &str,
    lane: Lane,
    request: Bytes,
) -> io::Result<Frames> {
    let deadline = context.config.timing.connect;
    let connecting = async {
        let stream = context.network.dial(addr).await?;
        let mut frames = Frames::new(stream, HELLO_BYTES);
        frames.queue([hello(&context.identity, &context.config.secret, target, lane)])?;
        if !request.is_empty() {
            frames.queue([request])?;
        }
        frames.flush().await?;
        let answer = frames.next().await?;
        let mut reader = Reader::new(answer);
        match reader.u8("welcome") {
            Ok(0) => {
                let mut fields = || {
                    Ok((
                        reader.u16("version")?,
                        reader.u128("disk")?,
                        reader.bytes32("MAC")?,
                    ))
                };
                let (version, disk, shown) = fields().map_err(|e: Malformed| invalid(e.to_string()))?;
                if !SUPPORTED.contains(&version) {
                    return Err(invalid(format!("the peer chose unsupported protocol {version}")));
                }
                let expected = mac(
                    &context.config.secret,
                    &context.identity.cluster,
                    target,
                    context.identity.node,
                    lane,
                    disk,
                );
                if expected.verify_slice(&shown).is_err() {
                    let why = "authentication failed: the remote node doesn't have the peers' secret";
                    return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
                }
                context.rejections.accepted(target);
                context.pins.check(target, disk).await?;
            }
            Ok(1) => {
                let reason = String::from_utf8_lossy(&reader.rest()).into_owned();
                let us = &context.identity;
                let mac = refusal_mac(&context.config.secret, &us.cluster, target, us.node, us.disk);
                context.rejections.refused(target, &reason, &mac);
                let why = format!("refused: {reason}");
                return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
            }
            _ => return Err(invalid("invalid handshake response".into())),
        }
        frames.set_max_frame(context.max_frame());
        Ok(frames)
    };
    within(deadline, "connecting", connecting).await
}

/// Shows `to` that `from`, with that disk, knows the secret: HMAC-SHA-256 (RFC 2104).
fn mac(secret: &Secret, cluster: &[u8; 32], from: u64, to: u64, lane: Lane, disk: u128) -> Hmac<Sha256> {
    // A key is as long as a block, filled up with zeros.
    let mut key = Key::<Hmac<Sha256>>::default();
    key[..secret.0.len()].copy_from_slice(&secret.0);
    Hmac::new(&key)
        .chain_update(b"gridseal/peer/v1\0")
        .chain_update(cluster)
        .chain_update(from.to_be_bytes())
        .chain_update(to.to_be_bytes())
        .chain_update([lane as u8])
        .chain_update(disk.to_be_bytes())
}

/// Authenticates the refusal, by node `by`, of node `of` with that disk. The suffix makes it useless in a hello.
fn refusal_mac(secret: &Secret, cluster: &[u8; 32], by: u64, of: u64, disk: u128) -> [u8; 32] {
    let mac = mac(secret, cluster, by, of, Lane::Control, disk).chain_update(b"refused");
    mac.finalize().into_bytes().into()
}

fn hello(us: &Identity, secret: &Secret, target: u64, lane: Lane) -> Bytes {
    let mut out = BytesMut::with_capacity(128);
    out.put_slice(MAGIC);
    out.put_u16(*SUPPORTED.start());
    out.put_u16(*SUPPORTED.end());
    out.put_u8(lane as u8);
    out.put_slice(&us.cluster);
    out.put_u64(us.node);
    out.put_u64(target);
    out.put_u128(us.disk);
    let mac = mac(secret, &us.cluster, us.node, target, lane, us.disk);
    out.put_slice(&mac.finalize().into_bytes());
    out.freeze()
}

/// Accepts a peer, within the deadline for connecting, or refuses it with a reason.
///
/// # Errors
/// Why it was refused, or what the network says.
pub(super) async fn accept(context: &Context, stream: BoxStream) -> io::Result<(Frames, Lane, u64)> {
    let accepting = async {
        let mut frames = Frames::new(stream, HELLO_BYTES);
        let hello = frames.next().await?;
        let secret = &context.config.secret;
        let checked = match check(&context.identity, secret, hello) {
            Ok((version, lane, from, disk)) => match context.pins.check(from, disk).await {
                Ok(()) => Ok((version, lane, from)),
                Err(error) => Err(error.to_string()),
            },
            Err(why) => Err(why),
        };
        match checked {
            Ok((version, lane, from)) => {
                let mut welcome = BytesMut::new();
                welcome.put_u8(0);
                welcome.put_u16(version);
                let us = &context.identity;
                welcome.put_u128(us.disk);
                let mac = mac(secret, &us.cluster, us.node, from, lane, us.disk);
                welcome.put_slice(&mac.finalize().into_bytes());
                frames.queue([welcome.freeze()])?;
                frames.flush().await?;
                frames.set_max_frame(context.max_frame());
                Ok((frames, lane, from))
            }
            Err(why) => {
                frames.queue([Bytes::from_static(&[1]), Bytes::from(why.clone())])?;
                frames.flush().await?;
                Err(io::Error::new(io::ErrorKind::PermissionDenied, why))
            }
        }
    };
    within(context.config.timing.connect, "the handshake", accepting).await
}

/// The newest version that both speak.
fn common(theirs: &RangeInclusive<u16>, ours: &RangeInclusive<u16>) -> Result<u16, String> {
    let newest = *theirs.end().min(ours.end());
    if newest >= *theirs.start().max(ours.start()) {
        return Ok(newest);
    }
    let name = |range: &RangeInclusive<u16>| match range.start() == range.end() {
        true => range.end().to_string(),
        false => format!("{} to {}", range.start(), range.end()),
    };
    Err(format!(
        "peer protocol {}; this node speaks {}",
        name(theirs),
        name(ours)
    ))
}

/// The version that both will speak, the lane, and which node with which disk it is that says this hello.
fn check(us: &Identity, secret: &Secret, hello: Bytes) -> Result<(u16, Lane, u64, u128), String> {
    let mut reader = Reader::new(hello);
    let magic = reader.take(MAGIC.len(), "magic").map_err(|e| e.to_string())?;
    if magic[..] != MAGIC[..] {
        return Err("not a peer".into());
    }
    let mut versions = || {
        let oldest = reader.u16("version")?;
        let newest = match oldest < FIRST_RANGE {
            true => oldest,
            false => reader.u16("version")?,
        };
        Ok(oldest..=newest)
    };
    let theirs = versions().map_err(|e: Malformed| e.to_string())?;
    // What follows may be laid out in another way by those who don't speak this version.
    let version = common(&theirs, &SUPPORTED)?;
    let mut fields = || {
        Ok((
            reader.u8("lane")?,
            reader.bytes32("cluster")?,
            reader.u64("from")?,
            reader.u64("to")?,
            reader.u128("disk")?,
            reader.bytes32("MAC")?,
        ))
    };
    let (lane, cluster, from, to, disk, shown) = fields().map_err(|e: Malformed| e.to_string())?;
    if cluster != us.cluster {
        let generation = |group| generation_of(group, &us.cluster);
        let authentic = |lane| {
            mac(secret, &cluster, from, to, lane, disk)
                .verify_slice(&shown)
                .is_ok()
        };
        if let Some((theirs, ours)) = generation(&cluster).zip(generation(&us.cluster))
            && Lane::from(lane).is_some_and(authentic)
        {
            let mac = refusal_mac(secret, &cluster, us.node, from, disk);
            return Err(rejection::other_generation((from, theirs), (us.node, ours), &mac));
        }
        return Err(format!("cluster {} is not {}", hex(&cluster), hex(&us.cluster)));
    }
    if to != us.node {
        return Err(format!("this is node {}, not {to}", us.node));
    }
    if from == us.node {
        return Err(format!("this is node {from} itself"));
    }
    let lane = Lane::from(lane).ok_or_else(|| format!("unknown lane {lane}"))?;
    let expected = mac(secret, &us.cluster, from, to, lane, disk);
    if expected.verify_slice(&shown).is_err() {
        return Err(WRONG_SECRET.into());
    }
    Ok((version, lane, from, disk))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_node_of_the_cluster_that_means_this_one_is_let_in() {
        let node = |node, cluster| Identity {
            cluster: [cluster; 32],
            node,
            disk: u128::from(node) << 100,
        };
        let us = node(2, 7);
        let secret = Secret([5; 32]);
        let hello = |us: &Identity, target, lane| hello(us, &secret, target, lane);
        let refused = |hello: Bytes| check(&us, &secret, hello).expect_err("refused");
        assert_eq!(
            check(&us, &secret, hello(&node(1, 7), 2, Lane::Snapshot)),
            Ok((4, Lane::Snapshot, 1, 1 << 100))
        );
        assert!(refused(hello(&node(1, 8), 2, Lane::Call)).contains("is not 0707"));
        assert_eq!(
            refused(hello(&node(1, 7), 3, Lane::Call)),
            "this is node 2, not 3"
        );
        assert_eq!(refused(hello(&us, 2, Lane::Call)), "this is node 2 itself");
        let good = hello(&node(1, 7), 2, Lane::Control);
        let with = |at: usize, byte| {
            let mut hello = good.to_vec();
            hello[at] = byte;
            Bytes::from(hello)
        };
        assert_eq!(refused(with(0, b'g')), "not a peer");
        assert_eq!(refused(with(7, 3)), "peer protocol 3; this node speaks 4");
        assert_eq!(refused(with(10, 9)), "unknown lane 9");
        // It is for this lane between these two, from that disk.
        for at in [10, 50, 74, good.len() - 1] {
            assert_eq!(refused(with(at, 4)), WRONG_SECRET, "byte {at}");
        }
        assert_eq!(
            refused(super::hello(&node(1, 7), &Secret([6; 32]), 2, Lane::Control)),
            WRONG_SECRET
        );
        for len in 0..good.len() {
            refused(good.slice(..len));
        }
        // One that speaks the next version too is let in, and spoken to in this one.
        assert_eq!(
            check(&us, &secret, with(9, 5)),
            Ok((4, Lane::Control, 1, 1 << 100))
        );
    }

    #[test]
    fn two_builds_speak_the_newest_version_that_both_know() {
        let common = |theirs, ours| super::common(&theirs, &ours);
        assert_eq!(common(4..=4, 4..=5), Ok(4));
        assert_eq!(common(4..=6, 5..=5), Ok(5));
        assert_eq!(common(5..=6, 4..=9), Ok(6));
        assert_eq!(
            common(5..=6, 4..=4),
            Err("peer protocol 5 to 6; this node speaks 4".into())
        );
        assert_eq!(
            common(3..=3, 4..=5),
            Err("peer protocol 3; this node speaks 4 to 5".into())
        );
        assert!(common(RangeInclusive::new(9, 4), 4..=5).is_err(), "no range");
    }
}
