//! The handshake: exchanges hello and welcome, and starts TLS if both sides have it.
//!
//! With TLS the first hello only negotiates. It is repeated inside TLS, and only that one, from an accepted
//! key, pins a disk or counts as a rejection. The ClientHello travels in the first hello, so TLS costs one
//! more round trip.

pub(super) mod hello;
mod refusal;
pub(super) mod rejection;

use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use futures::future::BoxFuture;
use hmac::Mac as _;

use self::hello::{
    CallBack, HELLO_BYTES, Lane, SUPPORTED, TlsOffer, ValidHello, WELCOME, check, mac, refusal_mac,
};
use self::refusal::{Code, REFUSED, Refusal};
use super::frame::{Frames, invalid};
use super::{Context, within};
use crate::codec::{Malformed, Reader};
use crate::group::generation_of;
use crate::network::BoxStream;
use crate::tap::End;
use crate::tls::{Distrust, PeerTls, Session};
use crate::wal::Identity;

/// A peer's connection that has passed the handshake.
pub(super) struct Accepted {
    pub(super) frames: Frames,
    pub(super) lane: Lane,
    pub(super) from: u64,
}

fn denied(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, why.into())
}

/// Waits for a connection and completes the handshake, within the connect timeout. A non-empty `request` is
/// sent right after the hello.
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
                    return Err(not_encrypted(target, &mut frames, &answer).await);
                }

                // The peer has taken the offer as a plain hello, so the handshake ends here.
                let tap = context.open_tap(target, lane, End::Initiator);
                check_welcome(context, target, lane, &mut frames, answer).await?;
                frames.tap = tap;
                send(&mut frames, [request]).await?;
                return Ok(frames);
            };

            let session = tls
                .connect(connecting, frames.into_parts(), target, &hints)
                .await?;
            let encrypted = Encrypted::new(context, target, session);
            frames = encrypted.frames;
            encrypted.verdict.map_err(|refusal| denied(refusal.reason))?;
        }

        // The request travels with the hello, so the tap is told of it before it joins the connection.
        send(&mut frames, [hello, request.clone()]).await?;
        let mut tap = context.open_tap(target, lane, End::Initiator);
        if !request.is_empty() {
            tap.sent(&[request]);
        }

        let answer = frames.next().await?;
        check_welcome(context, target, lane, &mut frames, answer).await?;
        frames.tap = tap;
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

/// A connection on which TLS is established.
struct Encrypted {
    frames: Frames,
    /// Whether the key that the peer has authenticated with is accepted for it.
    verdict: Result<(), Refusal>,
}

impl Encrypted {
    fn new(context: &Context, peer: u64, session: Session) -> Encrypted {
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
        Encrypted { frames, verdict }
    }
}

/// The error for a response in plain text where TLS is required. Anybody may have sent it, so it has no other
/// effect.
async fn not_encrypted(target: u64, frames: &mut Frames, answer: &[u8]) -> io::Error {
    if let [REFUSED, reason @ ..] = answer {
        let Refusal { code, reason } = Refusal::receive(frames, reason).await;
        if code != Code::NoCommonVersion {
            return denied(format!("refused: {reason}"));
        }
    }
    denied(format!(
        "node {target} doesn't offer TLS, which this node requires"
    ))
}

/// The fields of a welcome after its first byte.
struct Welcome {
    version: u16,
    /// The id of the sender's disk.
    disk: u128,
    mac: [u8; 32],
}

impl Welcome {
    fn read(reader: &mut Reader) -> Result<Welcome, Malformed> {
        Ok(Welcome {
            version: reader.u16("version")?,
            disk: reader.u128("disk")?,
            mac: reader.bytes32("MAC")?,
        })
    }
}

/// Checks the response to a hello, and records what it says about either node.
async fn check_welcome(
    context: &Context,
    target: u64,
    lane: Lane,
    frames: &mut Frames,
    answer: Bytes,
) -> io::Result<()> {
    let mut reader = Reader::new(answer);
    match reader.u8("welcome") {
        Ok(WELCOME) => {
            let welcome = Welcome::read(&mut reader).map_err(|malformed| invalid(malformed.to_string()))?;
            authenticate(context, target, lane, &welcome)?;

            // The peer has accepted this node, whether or not this node accepts the peer's disk.
            context.rejections.accepted(target);
            context.pins.check(target, welcome.disk).await?;
            established(context, target, frames);
            Ok(())
        }
        Ok(REFUSED) => {
            let us = &context.identity;
            let Refusal { code, reason } = Refusal::receive(frames, &reader.rest()).await;

            // The code for a removal has no MAC, so it counts only inside TLS.
            if frames.peer_key.is_some() && code == Code::Removed {
                context.rejections.removed(target);
            }
            let mac = refusal_mac(&context.config.secret, &us.cluster, target, us.node, us.disk);
            context.rejections.refused(target, code, &mac);
            Err(denied(format!("refused: {reason}")))
        }
        _ => Err(invalid("invalid handshake response".into())),
    }
}

/// Checks that a welcome names a supported version, and proves that `target` knows the secret.
fn authenticate(context: &Context, target: u64, lane: Lane, welcome: &Welcome) -> io::Result<()> {
    let version = welcome.version;
    if !SUPPORTED.contains(&version) {
        return Err(invalid(format!("the peer chose unsupported protocol {version}")));
    }

    let us = &context.identity;
    let expected = mac(
        &context.config.secret,
        &us.cluster,
        target,
        us.node,
        lane,
        welcome.disk,
    );
    if expected.verify_slice(&welcome.mac).is_err() {
        return Err(denied(
            "authentication failed: the remote node doesn't have the peers' secret",
        ));
    }
    Ok(())
}

/// Lifts the small frame limit of the handshake, now that the peer is known, and notes whether it uses TLS.
fn established(context: &Context, peer: u64, frames: &mut Frames) {
    frames.set_max_frame(context.max_frame());
    if let Some(tls) = &context.tls {
        tls.note_connection(peer, frames.peer_key.is_some());
    }
}

/// Accepts a peer, within the deadline for connecting, or refuses it with a reason. Returns `None` for a
/// call-back, whose handshake is left to the dial that has asked for it.
///
/// # Errors
/// The peer was refused, with the reason, or a network error occurred.
pub(super) async fn accept(context: &Context, stream: BoxStream) -> io::Result<Option<Accepted>> {
    let accepting = async {
        let mut frames = Frames::new(stream, HELLO_BYTES);
        let hello = frames.next().await?;
        if let Some(call_back) = CallBack::read(hello.clone()) {
            context.call_backs.deliver(call_back, frames);
            return Ok(None);
        }

        let mut checked = check(&context.identity, &context.config.secret, hello.clone());
        if let Some(tls) = &context.tls {
            checked = match negotiate(&context.identity, tls, hello, checked) {
                NextStep::Respond(checked) => checked,
                NextStep::StartTls(offer) => {
                    let from = offer.from;
                    let encrypted = accept_tls(context, tls, frames, offer).await?;
                    frames = encrypted.frames;

                    let repeated = frames.next().await?;
                    check_repeated_hello(context, repeated, from, encrypted.verdict)
                }
            };
        }

        respond(context, frames, checked).await.map(Some)
    };
    within(context.config.timing.connect, "the handshake", accepting).await
}

/// What a node with TLS does after a connection's first hello.
enum NextStep {
    /// It welcomes or refuses the peer in plain text.
    Respond(Result<ValidHello, Refusal>),
    StartTls(TlsOffer),
}

/// Decides whether to start TLS. `checked` is the result of checking the hello as one for plain text.
fn negotiate(us: &Identity, tls: &PeerTls, hello: Bytes, checked: Result<ValidHello, Refusal>) -> NextStep {
    let refuse = |reason: &str| NextStep::Respond(Err(Refusal::other(reason)));

    let Some(offer) = TlsOffer::read(hello) else {
        return match checked {
            Ok(ValidHello { from, .. }) if tls.is_required() => refuse(&format!(
                "node {} requires TLS, which node {from} doesn't offer",
                us.node
            )),
            _ => NextStep::Respond(checked),
        };
    };

    // An offer that requires TLS has no MAC, so its check has failed in any case.
    if offer.allows_plain && checked.is_err() {
        return NextStep::Respond(checked);
    }

    // Refuse only other clusters here. Another generation of this cluster is refused inside TLS, where the
    // refusal is authenticated.
    if generation_of(&offer.cluster, &us.cluster).is_none() {
        return refuse("the two nodes belong to different clusters");
    }
    if offer.to != us.node {
        return refuse(&format!("this is node {}, not {}", us.node, offer.to));
    }
    NextStep::StartTls(offer)
}

async fn accept_tls(
    context: &Context,
    tls: &PeerTls,
    mut frames: Frames,
    offer: TlsOffer,
) -> io::Result<Encrypted> {
    send(&mut frames, [hello::tls_welcome(&tls.hints(offer.from))]).await?;

    // TLS must read the ClientHello, which came inside the offer, before whatever has arrived since.
    let (stream, rest) = frames.into_parts();
    let mut unread = BytesMut::from(&offer.client_hello[..]);
    unread.put(rest);

    let session = Box::pin(tls.accept((stream, unread), offer.from, &offer.hints)).await?;
    Ok(Encrypted::new(context, offer.from, session))
}

/// Validates the hello inside TLS. It must come from the node `from`, since `key_verdict` is about that
/// node's keys.
fn check_repeated_hello(
    context: &Context,
    hello: Bytes,
    from: u64,
    key_verdict: Result<(), Refusal>,
) -> Result<ValidHello, Refusal> {
    let hello = check(&context.identity, &context.config.secret, hello)?;
    if hello.from != from {
        return Err(Refusal::other(format!(
            "node {from} claims to be node {}",
            hello.from
        )));
    }

    key_verdict?;
    Ok(hello)
}

/// Welcomes a peer whose hello has passed [`check`] and whose disk is the pinned one, and refuses any other.
async fn respond(
    context: &Context,
    mut frames: Frames,
    checked: Result<ValidHello, Refusal>,
) -> io::Result<Accepted> {
    let hello = match checked {
        Ok(hello) => hello,
        Err(refusal) => return refuse(&mut frames, refusal).await,
    };

    // Checking a disk pins it if the peer is new, so this comes only after the peer has authenticated itself.
    if let Err(error) = context.pins.check(hello.from, hello.disk).await {
        return refuse(&mut frames, Refusal::of_disk(&error)).await;
    }

    send(&mut frames, [encode_welcome(context, &hello)]).await?;
    frames.tap = context.open_tap(hello.from, hello.lane, End::Acceptor);
    established(context, hello.from, &mut frames);
    Ok(Accepted {
        frames,
        lane: hello.lane,
        from: hello.from,
    })
}

/// Sends a refusal, and returns it as the error.
async fn refuse(frames: &mut Frames, refusal: Refusal) -> io::Result<Accepted> {
    refusal.send(frames).await?;
    Err(denied(refusal.reason))
}

fn encode_welcome(context: &Context, hello: &ValidHello) -> Bytes {
    let us = &context.identity;
    let mac = mac(
        &context.config.secret,
        &us.cluster,
        us.node,
        hello.from,
        hello.lane,
        us.disk,
    );

    let mut welcome = BytesMut::new();
    welcome.put_u8(WELCOME);
    welcome.put_u16(hello.version);
    welcome.put_u128(us.disk);
    welcome.put_slice(&mac.finalize().into_bytes());
    welcome.freeze()
}
