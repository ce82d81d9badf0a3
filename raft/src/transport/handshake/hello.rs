//! The frames of the handshake: the client's *hello* and the server's *welcome*.
//!
//! Each side proves that it knows the peers' secret with a [`mac`] that is valid only for this direction,
//! pair of nodes and lane. This keeps outsiders from connecting. Without TLS, an attacker on the path can
//! replay a hello and alter what follows it.

use std::ops::RangeInclusive;

use bytes::{BufMut, Bytes, BytesMut};
use hmac::digest::common::Key;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use super::refusal::{Code, Refusal};
use crate::codec::{Malformed, Reader};
use crate::config::Secret;
use crate::group::generation_of;
use crate::tls::KeyHint;
use crate::wal::{Identity, hex};

const MAGIC: &[u8; 6] = b"GSPEER";
/// The protocol versions that this build supports. A connection uses the newest that both ends support.
pub(super) const SUPPORTED: RangeInclusive<u16> = 4..=4;
/// The protocol version that selects TLS, inside which the hello is repeated with the [`SUPPORTED`] versions.
const TLS_VERSION: u16 = 5;
/// The size of the disk id and the MAC at the end of a hello, in bytes.
const PROOF_BYTES: usize = 16 + 32;
/// The refusal sent to a peer without the secret.
const WRONG_SECRET: &str = "wrong peers' secret: the two nodes have different ones";
/// The maximum frame size before a peer is identified, in bytes.
pub(crate) const HELLO_BYTES: usize = 512;

/// The first byte of a response that accepts a hello.
pub(super) const WELCOME: u8 = 0;
/// The byte in the place of the lane that marks a [`CallBack`].
const CALL_BACK: u8 = 0;

/// The purpose of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    Append = 1,
    Control = 2,
    Snapshot = 3,
    Call = 4,
    Attachment = 5,
    Fetch = 6,
}

impl Lane {
    fn from(byte: u8) -> Option<Lane> {
        let lanes = [
            Lane::Append,
            Lane::Control,
            Lane::Snapshot,
            Lane::Call,
            Lane::Attachment,
            Lane::Fetch,
        ];
        lanes.into_iter().find(|lane| *lane as u8 == byte)
    }
}

/// The HMAC-SHA-256 (RFC 2104) that proves to `to` that `from`, with that disk, knows the secret.
pub(crate) fn mac(
    secret: &Secret,
    cluster: &[u8; 32],
    from: u64,
    to: u64,
    lane: Lane,
    disk: u128,
) -> Hmac<Sha256> {
    // Pad the secret with zeros to the block size, as HMAC specifies.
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

/// Authenticates the refusal, by node `by`, of node `of` with that disk. The suffix makes it useless in a
/// hello.
pub(super) fn refusal_mac(secret: &Secret, cluster: &[u8; 32], by: u64, of: u64, disk: u128) -> [u8; 32] {
    let mac = mac(secret, cluster, by, of, Lane::Control, disk).chain_update(b"refused");
    mac.finalize().into_bytes().into()
}

/// Writes the fields that a hello and a call-back share.
fn put_head(out: &mut BytesMut, us: &Identity, target: u64, lane: u8) {
    out.put_slice(MAGIC);
    out.put_u16(*SUPPORTED.start());
    out.put_u16(*SUPPORTED.end());
    out.put_u8(lane);
    out.put_slice(&us.cluster);
    out.put_u64(us.node);
    out.put_u64(target);
}

pub(super) fn hello(us: &Identity, secret: &Secret, target: u64, lane: Lane) -> Bytes {
    let mut out = BytesMut::with_capacity(128);
    put_head(&mut out, us, target, lane as u8);
    out.put_u128(us.disk);
    let mac = mac(secret, &us.cluster, us.node, target, lane, us.disk);
    out.put_slice(&mac.finalize().into_bytes());
    out.freeze()
}

/// The unpredictable, single-use number with which a node recognises the connection that it has asked for.
pub(crate) type Ticket = [u8; 16];

/// The first frame of a connection that a peer opens on request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CallBack {
    pub(crate) from: u64,
    pub(crate) ticket: Ticket,
}

/// Encodes a [`CallBack`]. It begins like a hello, so that a proxy finds the two nodes' ids in the same
/// place.
pub(crate) fn call_back(us: &Identity, target: u64, ticket: Ticket) -> Bytes {
    let mut out = BytesMut::with_capacity(128);
    put_head(&mut out, us, target, CALL_BACK);
    out.put_slice(&ticket);
    out.freeze()
}

impl CallBack {
    /// Parses a connection's first frame. Returns `None` unless it is a call-back. Only its ticket proves
    /// anything.
    pub(super) fn read(frame: Bytes) -> Option<CallBack> {
        let mut reader = Reader::new(frame);
        let magic = reader.take(MAGIC.len(), "magic").ok()?;
        read_versions(&mut reader).ok()?;
        let lane = reader.u8("lane").ok()?;
        if magic[..] != MAGIC[..] || lane != CALL_BACK {
            return None;
        }

        reader.bytes32("cluster").ok()?;
        let from = reader.u64("from").ok()?;
        reader.u64("to").ok()?;
        let ticket = reader.u128("ticket").ok()?.to_be_bytes();
        Some(CallBack { from, ticket })
    }
}

/// A hello that offers TLS, and plain text too unless TLS is `required`. A node without TLS ignores what
/// follows the MAC.
pub(super) fn tls_hello(hello: &[u8], required: bool, hints: &[KeyHint], client_hello: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(HELLO_BYTES);
    out.put_slice(MAGIC);
    out.put_u16(if required { TLS_VERSION } else { *SUPPORTED.start() });
    out.put_u16(TLS_VERSION);

    // Only the versions differ from the plain hello.
    out.put_slice(&hello[out.len()..]);
    if required {
        // Blank the disk id and the MAC, which an eavesdropper could replay to a node that still accepts
        // plain text.
        let len = out.len();
        out[len - PROOF_BYTES..].fill(0);
    }

    put_hints(&mut out, hints);
    out.put_slice(client_hello);
    out.freeze()
}

/// The claims of a hello that offers TLS. None of them is authenticated.
pub(super) struct TlsOffer {
    /// Whether it is also a valid hello for plain text.
    pub(super) allows_plain: bool,
    pub(super) cluster: [u8; 32],
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) hints: Vec<KeyHint>,
    pub(super) client_hello: Bytes,
}

impl TlsOffer {
    /// Parses a hello. Returns `None` unless it offers TLS.
    pub(super) fn read(hello: Bytes) -> Option<TlsOffer> {
        let mut reader = Reader::new(hello);
        let magic = reader.take(MAGIC.len(), "magic").ok()?;
        let versions = read_versions(&mut reader).ok()?;
        if magic[..] != MAGIC[..] || !versions.contains(&TLS_VERSION) {
            return None;
        }

        reader.u8("lane").ok()?;
        let cluster = reader.bytes32("cluster").ok()?;
        let from = reader.u64("from").ok()?;
        let to = reader.u64("to").ok()?;
        reader.take(PROOF_BYTES, "disk and MAC").ok()?;
        Some(TlsOffer {
            allows_plain: *versions.start() < TLS_VERSION,
            cluster,
            from,
            to,
            hints: read_hints(&mut reader)?,
            client_hello: reader.rest(),
        })
    }
}

/// The welcome after which the TLS handshake continues.
pub(super) fn tls_welcome(hints: &[KeyHint]) -> Bytes {
    let mut out = BytesMut::new();
    out.put_u8(WELCOME);
    out.put_u16(TLS_VERSION);
    put_hints(&mut out, hints);
    out.freeze()
}

/// The hints of a [`tls_welcome`]; `None` for any other response.
pub(super) fn read_tls_welcome(welcome: Bytes) -> Option<Vec<KeyHint>> {
    let mut reader = Reader::new(welcome);
    let kind = reader.u8("welcome").ok()?;
    let version = reader.u16("version").ok()?;
    if kind != WELCOME || version != TLS_VERSION {
        return None;
    }

    read_hints(&mut reader)
}

fn put_hints(out: &mut BytesMut, hints: &[KeyHint]) {
    out.put_u8(u8::try_from(hints.len()).unwrap_or(u8::MAX));
    out.put_slice(hints.as_flattened());
}

fn read_hints(reader: &mut Reader) -> Option<Vec<KeyHint>> {
    let count = reader.u8("count").ok()?;
    (0..count)
        .map(|_| Some(reader.u64("hint").ok()?.to_be_bytes()))
        .collect()
}

/// The newest protocol version that both sides support.
fn common(theirs: &RangeInclusive<u16>, ours: &RangeInclusive<u16>) -> Result<u16, String> {
    let newest = *theirs.end().min(ours.end());
    if newest >= *theirs.start().max(ours.start()) {
        return Ok(newest);
    }

    Err(format!(
        "peer protocol {}; this node speaks {}",
        describe_versions(theirs),
        describe_versions(ours)
    ))
}

fn describe_versions(range: &RangeInclusive<u16>) -> String {
    if range.start() == range.end() {
        range.end().to_string()
    } else {
        format!("{} to {}", range.start(), range.end())
    }
}

/// Reads the protocol versions that the sender of a hello supports.
fn read_versions(reader: &mut Reader) -> Result<RangeInclusive<u16>, Malformed> {
    let oldest = reader.u16("version")?;
    let newest = reader.u16("version")?;
    Ok(oldest..=newest)
}

/// The fields of a hello after its versions, before any is checked.
struct Claims {
    lane: u8,
    cluster: [u8; 32],
    from: u64,
    to: u64,
    disk: u128,
    mac: [u8; 32],
}

impl Claims {
    fn read(reader: &mut Reader) -> Result<Claims, Malformed> {
        Ok(Claims {
            lane: reader.u8("lane")?,
            cluster: reader.bytes32("cluster")?,
            from: reader.u64("from")?,
            to: reader.u64("to")?,
            disk: reader.u128("disk")?,
            mac: reader.bytes32("MAC")?,
        })
    }

    /// Whether these claims were made for this lane by a node that knows the secret.
    fn are_authentic(&self, secret: &Secret, lane: Lane) -> bool {
        let expected = mac(secret, &self.cluster, self.from, self.to, lane, self.disk);
        expected.verify_slice(&self.mac).is_ok()
    }
}

/// A hello from another node of this cluster that knows the secret. Its disk is not yet compared with the
/// pinned one.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ValidHello {
    /// The newest protocol version that both sides support.
    pub(super) version: u16,
    pub(super) lane: Lane,
    pub(super) from: u64,
    /// The id of the sender's disk.
    pub(super) disk: u128,
}

/// Validates a hello.
pub(super) fn check(us: &Identity, secret: &Secret, hello: Bytes) -> Result<ValidHello, Refusal> {
    let mut reader = Reader::new(hello);
    let magic = reader.take(MAGIC.len(), "magic").map_err(Refusal::other)?;
    if magic[..] != MAGIC[..] {
        return Err(Refusal::other("not a peer"));
    }

    // Check the version before parsing the rest, whose layout may differ in other versions.
    let theirs = read_versions(&mut reader).map_err(Refusal::other)?;
    let version = common(&theirs, &SUPPORTED).map_err(|reason| Refusal {
        code: Code::NoCommonVersion,
        reason,
    })?;

    let claims = Claims::read(&mut reader).map_err(Refusal::other)?;
    let Claims {
        lane, from, to, disk, ..
    } = claims;
    if claims.cluster != us.cluster {
        return Err(refuse_other_cluster(us, secret, &claims));
    }
    if to != us.node {
        return Err(Refusal::other(format!("this is node {}, not {to}", us.node)));
    }
    if from == us.node {
        return Err(Refusal::other(format!("this is node {from} itself")));
    }

    let lane = Lane::from(lane).ok_or_else(|| Refusal::other(format!("unknown lane {lane}")))?;
    if !claims.are_authentic(secret, lane) {
        return Err(Refusal::other(WRONG_SECRET));
    }
    Ok(ValidHello {
        version,
        lane,
        from,
        disk,
    })
}

/// The refusal of a hello with another cluster id, which may belong to another generation of this cluster.
fn refuse_other_cluster(us: &Identity, secret: &Secret, claims: &Claims) -> Refusal {
    let their_generation = generation_of(&claims.cluster, &us.cluster);
    let our_generation = generation_of(&us.cluster, &us.cluster);

    // A refusal with a MAC can stop the node that it names, so only an authentic hello gets one.
    if let Some(theirs) = their_generation
        && let Some(ours) = our_generation
        && Lane::from(claims.lane).is_some_and(|lane| claims.are_authentic(secret, lane))
    {
        let mac = refusal_mac(secret, &claims.cluster, us.node, claims.from, claims.disk);
        return Refusal::of_generation((claims.from, theirs), (us.node, ours), mac);
    }

    Refusal::other(format!(
        "cluster {} is not {}",
        hex(&claims.cluster),
        hex(&us.cluster)
    ))
}

#[cfg(test)]
mod tests {

    use phrases::{Only, Says as _, phrase};

    use super::*;

    fn of_node_1(lane: Lane, disk: u128) -> ValidHello {
        ValidHello {
            version: 4,
            lane,
            from: 1,
            disk,
        }
    }

    #[test]
    fn a_hello_is_accepted_only_with_the_right_cluster_recipient_and_secret() {
        let node = |node, cluster| Identity {
            cluster: [cluster; 32],
            node,
            disk: u128::from(node) << 100,
        };
        let us = node(2, 7);
        let secret = Secret([5; 32]);
        let hello = |us: &Identity, target, lane| hello(us, &secret, target, lane);
        let refused = |hello: Bytes| check(&us, &secret, hello).expect_err("refused").reason;
        assert_eq!(
            check(&us, &secret, hello(&node(1, 7), 2, Lane::Snapshot)),
            Ok(of_node_1(Lane::Snapshot, 1 << 100))
        );
        assert!(refused(hello(&node(1, 8), 2, Lane::Call)).says(phrase!("is not 0707")));
        assert_eq!(
            refused(hello(&node(1, 7), 3, Lane::Call)),
            Only(phrase!("this is node 2, not 3"))
        );
        assert_eq!(
            refused(hello(&us, 2, Lane::Call)),
            Only(phrase!("this is node 2 itself"))
        );
        let good = hello(&node(1, 7), 2, Lane::Control);
        let with = |at: usize, byte| {
            let mut hello = good.to_vec();
            hello[at] = byte;
            Bytes::from(hello)
        };
        assert_eq!(refused(with(0, b'g')), Only(phrase!("not a peer")));
        let mut older = good.to_vec();
        older[6..10].copy_from_slice(&[0, 2, 0, 3]);
        assert_eq!(
            refused(older.into()),
            Only(phrase!("peer protocol 2 to 3; this node speaks 4"))
        );
        assert_eq!(refused(with(10, 9)), Only(phrase!("unknown lane 9")));
        // Changing the lane, the sender, the disk id or the MAC itself invalidates the MAC.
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
        // A peer that also supports the next version is accepted, and the current version is chosen.
        assert_eq!(
            check(&us, &secret, with(9, 5)),
            Ok(of_node_1(Lane::Control, 1 << 100))
        );
    }

    #[test]
    fn a_tls_offer_allows_plain_text_only_if_tls_is_optional_and_corrupt_offers_never_panic() {
        use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
        let node = |node| Identity {
            cluster: [7; 32],
            node,
            disk: 9,
        };
        let secret = Secret([5; 32]);
        let plain = hello(&node(1), &secret, 2, Lane::Call);
        assert!(TlsOffer::read(plain.clone()).is_none());
        let offer = |required| tls_hello(&plain, required, &[[3; 8]], b"client hello");
        assert_eq!(
            check(&node(2), &secret, offer(false)),
            Ok(of_node_1(Lane::Call, 9))
        );
        let mut downgraded = offer(true).to_vec();
        downgraded[7] = 4;
        assert_eq!(
            check(&node(2), &secret, downgraded.into()),
            Err(Refusal::other(WRONG_SECRET))
        );
        let read = TlsOffer::read(offer(true)).expect("an offer");
        assert_eq!((read.from, read.to, read.hints), (1, 2, vec![[3; 8]]));
        assert_eq!(read.client_hello, "client hello");

        let mut random = rand_xoshiro::SplitMix64::seed_from_u64(1);
        let mut below = |bound: usize| random.next_u32() as usize % bound;
        for _ in 0..5_000 {
            for frame in [offer(true), tls_welcome(&[[3; 8], [4; 8]])] {
                let mut frame = frame.to_vec();
                let at = below(frame.len());
                frame[at] = below(256) as u8;
                frame.truncate(below(2 * frame.len()));
                let offered = TlsOffer::read(frame.clone().into()).map(|offer| offer.hints);
                let hints = offered.or(read_tls_welcome(frame.clone().into()));
                assert!(hints.is_none_or(|hints| 8 * hints.len() < frame.len()));
            }
        }
    }

    #[test]
    fn a_call_back_begins_like_a_hello_but_is_never_taken_for_one() {
        let node = |node| Identity {
            cluster: [7; 32],
            node,
            disk: 9,
        };
        let secret = Secret([5; 32]);
        let plain = hello(&node(1), &secret, 2, Lane::Control);
        let frame = call_back(&node(1), 2, [3; 16]);

        let expected = CallBack {
            from: 1,
            ticket: [3; 16],
        };
        assert_eq!(CallBack::read(frame.clone()), Some(expected));
        assert_eq!(frame[11..59], plain[11..59]);
        assert!(check(&node(2), &secret, frame.clone()).is_err());
        assert_eq!(CallBack::read(plain), None);
        for len in 0..frame.len() {
            assert_eq!(CallBack::read(frame.slice(..len)), None);
        }
    }

    #[test]
    fn the_newest_common_protocol_version_is_chosen() {
        let common = |theirs, ours| super::common(&theirs, &ours);
        assert_eq!(common(4..=4, 4..=5), Ok(4));
        assert_eq!(common(4..=6, 5..=5), Ok(5));
        assert_eq!(common(5..=6, 4..=9), Ok(6));
        assert_eq!(
            common(5..=6, 4..=4).expect_err("too new"),
            Only(phrase!("peer protocol 5 to 6; this node speaks 4"))
        );
        assert_eq!(
            common(3..=3, 4..=5).expect_err("too old"),
            Only(phrase!("peer protocol 3; this node speaks 4 to 5"))
        );
        assert!(common(RangeInclusive::new(9, 4), 4..=5).is_err(), "no range");
    }
}
