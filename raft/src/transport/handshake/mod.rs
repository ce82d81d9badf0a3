//! The handshake: exchanges hello and welcome, and starts TLS if both sides have it.
//!
//! With TLS the first hello only negotiates. It is repeated inside TLS, and only that one, from an accepted key, pins a disk or
//! counts as a rejection. The ClientHello travels in the first hello, so TLS costs one more round trip.

pub(super) mod hello;
mod refusal;
pub(super) mod rejection;

use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use futures::future::BoxFuture;
use hmac::Mac as _;

use self::hello::{CallBack, HELLO_BYTES, Lane, SUPPORTED, TlsOffer, check, mac, refusal_mac};
use self::refusal::{Code, REFUSED, Refusal};
use super::frame::{Frames, invalid};
use super::{Context, within};
use crate::codec::{Malformed, Reader};
use crate::group::generation_of;
use crate::network::BoxStream;
use crate::tls::{Distrust, PeerTls, Session};

fn denied(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, why.into())
}

/// Waits for a connection and completes the handshake, within the connect timeout. A non-empty `request` is sent right
/// after the hello.
///
/// # Errors
/// `TimedOut`, `PermissionDenied` with the reason if either side refuses the other, or the network's error.
pub(super) async fn initiate(
    context: &Context,
    target: u64,
    connection: BoxFuture<'_, io::Result<Frames>>,
    lane: Lane,
    request: Bytes,
) -> io::Result<Frames> {
    let connecting = async {
        let mut frames = connection.await?;
        let hello = hello::hello(&context.identity, &context.config.secret, target, lane);
        if let Some(tls) = &context.tls {
            let (connecting, client_hello) = tls.start_connecting()?;
            let offer = hello::tls_hello(&hello, tls.is_required(), &tls.hints(target), &client_hello);
            let answer = frames.ask([offer]).await?;
            let Some(hints) = hello::read_tls_welcome(answer.clone()) else {
                if tls.is_required() {
                    return Err(not_encrypted(context, target, &mut frames, &answer).await);
                }
                check_welcome(context, target, lane, &mut frames, answer).await?;
                send(&mut frames, [request]).await?;
                return Ok(frames);
            };
            let session = tls
                .connect(connecting, frames.into_parts(), target, &hints)
                .await?;
            let verdict;
            (frames, verdict) = encrypted(context, target, session);
            verdict.map_err(|refusal| denied(refusal.reason))?;
        }
        send(&mut frames, [hello, request]).await?;
        let answer = frames.next().await?;
        check_welcome(context, target, lane, &mut frames, answer).await?;
        Ok(frames)
    };
    within(context.config.timing.connect, "connecting", Box::pin(connecting)).await
}

/// Sends a frame for each body that is not empty.
async fn send<const N: usize>(frames: &mut Frames, bodies: [Bytes; N]) -> io::Result<()> {
    for body in bodies {
        if !body.is_empty() {
            frames.queue([body])?;
        }
    }
    frames.flush().await
}

/// The frames inside TLS, and the reason if the peer's key is refused.
fn encrypted(context: &Context, peer: u64, session: Session) -> (Frames, Result<(), Refusal>) {
    let Session { stream, key, verdict } = session;
    let mut frames = Frames::new(stream, HELLO_BYTES);
    frames.peer_key = Some(key);
    let verdict = verdict.map_err(|why| Refusal {
        code: match why {
            Distrust::Removed => Code::Removed,
            _ => Code::Other,
        },
        reason: why.describe(peer, &key, context.identity.node),
    });
    (frames, verdict)
}

/// The error for a response in plain text where TLS is required. Anybody may have sent it, so it has no other effect.
async fn not_encrypted(context: &Context, target: u64, frames: &mut Frames, answer: &[u8]) -> io::Error {
    if let [REFUSED, reason @ ..] = answer {
        let Refusal { code, reason } = Refusal::receive(frames, reason, context.identity.node).await;
        if code != Code::NoCommonVersion {
            return denied(format!("refused: {reason}"));
        }
    }
    denied(format!(
        "node {target} doesn't offer TLS, which this node requires"
    ))
}

/// Checks the response to a hello, and records what it says about either node.
async fn check_welcome(
    context: &Context,
    target: u64,
    lane: Lane,
    frames: &mut Frames,
    answer: Bytes,
) -> io::Result<()> {
    let (us, secret) = (&context.identity, &context.config.secret);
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
            let expected = mac(secret, &us.cluster, target, us.node, lane, disk);
            if expected.verify_slice(&shown).is_err() {
                return Err(denied(
                    "authentication failed: the remote node doesn't have the peers' secret",
                ));
            }
            context.rejections.accepted(target);
            context.pins.check(target, disk).await?;
            established(context, target, frames);
            Ok(())
        }
        Ok(REFUSED) => {
            let Refusal { code, reason } = Refusal::receive(frames, &reader.rest(), us.node).await;
            if frames.peer_key.is_some() && code == Code::Removed {
                context.rejections.removed(target);
            }
            let mac = refusal_mac(secret, &us.cluster, target, us.node, us.disk);
            context.rejections.refused(target, code, &mac);
            Err(denied(format!("refused: {reason}")))
        }
        _ => Err(invalid("invalid handshake response".into())),
    }
}

fn established(context: &Context, peer: u64, frames: &mut Frames) {
    frames.set_max_frame(context.max_frame());
    if let Some(tls) = &context.tls {
        tls.note_connection(peer, frames.peer_key.is_some());
    }
}

/// Accepts a peer, within the deadline for connecting, or refuses it with a reason. Returns `None` for a call-back, whose handshake
/// is left to the dial that has asked for it.
///
/// # Errors
/// The peer was refused, with the reason, or a network error occurred.
pub(super) async fn accept(context: &Context, stream: BoxStream) -> io::Result<Option<(Frames, Lane, u64)>> {
    let accepting = async {
        let (us, secret) = (&context.identity, &context.config.secret);
        let mut frames = Frames::new(stream, HELLO_BYTES);
        let hello = frames.next().await?;
        if let Some(call_back) = CallBack::read(hello.clone()) {
            context.call_backs.deliver(call_back, frames);
            return Ok(None);
        }

        let mut checked = check(us, secret, hello.clone());
        if let Some(tls) = &context.tls {
            checked = match TlsOffer::read(hello) {
                Some(offer) if offer.allows_plain && checked.is_err() => checked,
                // Refuse only other clusters here. Another generation of this cluster is refused inside TLS, where the refusal is
                // authenticated.
                Some(offer) if generation_of(&offer.cluster, &us.cluster).is_none() => {
                    Err(Refusal::other("the two nodes belong to different clusters"))
                }
                Some(offer) if offer.to != us.node => Err(Refusal::other(format!(
                    "this is node {}, not {}",
                    us.node, offer.to
                ))),
                Some(offer) => {
                    let from = offer.from;
                    let verdict;
                    (frames, verdict) = accept_tls(context, tls, frames, offer).await?;
                    let inner = check(us, secret, frames.next().await?);
                    inner.and_then(|inner @ (_, _, claimed, _)| match claimed == from {
                        true => verdict.map(|()| inner),
                        false => Err(Refusal::other(format!("node {from} claims to be node {claimed}"))),
                    })
                }
                None if tls.is_required() => checked.and_then(|(_, _, from, _)| {
                    Err(Refusal::other(format!(
                        "node {} requires TLS, which node {from} doesn't offer",
                        us.node
                    )))
                }),
                None => checked,
            };
        }
        respond(context, frames, checked).await.map(Some)
    };
    within(context.config.timing.connect, "the handshake", accepting).await
}

async fn accept_tls(
    context: &Context,
    tls: &PeerTls,
    mut frames: Frames,
    offer: TlsOffer,
) -> io::Result<(Frames, Result<(), Refusal>)> {
    send(&mut frames, [hello::tls_welcome(&tls.hints(offer.from))]).await?;
    let (stream, rest) = frames.into_parts();
    let mut unread = BytesMut::from(&offer.client_hello[..]);
    unread.put(rest);
    let session = Box::pin(tls.accept((stream, unread), offer.from, &offer.hints)).await?;
    Ok(encrypted(context, offer.from, session))
}

/// Welcomes a peer whose hello has passed [`check`] and whose disk is the pinned one, and refuses any other.
async fn respond(
    context: &Context,
    mut frames: Frames,
    checked: Result<(u16, Lane, u64, u128), Refusal>,
) -> io::Result<(Frames, Lane, u64)> {
    let checked = match checked {
        Ok((version, lane, from, disk)) => match context.pins.check(from, disk).await {
            Ok(()) => Ok((version, lane, from)),
            Err(error) => Err(Refusal::of_disk(&error)),
        },
        Err(why) => Err(why),
    };
    match checked {
        Ok((version, lane, from)) => {
            let us = &context.identity;
            let mut welcome = BytesMut::new();
            welcome.put_u8(0);
            welcome.put_u16(version);
            welcome.put_u128(us.disk);
            let mac = mac(&context.config.secret, &us.cluster, us.node, from, lane, us.disk);
            welcome.put_slice(&mac.finalize().into_bytes());
            send(&mut frames, [welcome.freeze()]).await?;
            established(context, from, &mut frames);
            Ok((frames, lane, from))
        }
        Err(refusal) => {
            refusal.send(&mut frames).await?;
            Err(denied(refusal.reason))
        }
    }
}
