//! TLS between peers: this node's keys, the keys it accepts, and the handshake on a stream of the
//! [`crate::Network`].
//!
//! A node may hold several keys while its key is being replaced. Before the handshake each side names the
//! keys it accepts for the other, which then presents a matching one, so two nodes connect even if only one
//! of them has applied the replacement.
//!
//! The handshake's randomness comes from the operating system, not from [`crate::Config::seed`]. It changes
//! the bytes on the wire, but not their number or timing.

mod raw_keys;
mod stream;
mod trust;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::{fmt, io};

use bytes::BytesMut;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use tokio::sync::Notify;
use tokio_rustls::{Connect, TlsAcceptor, TlsConnector, TlsStream};
use tokio_util::sync::CancellationToken;

use self::raw_keys::{ClientKey, OwnKey};
use self::stream::{Buffered, Revocable};
pub(crate) use self::trust::Distrust;
use self::trust::Trust;
pub use self::trust::{KeyRegistry, NodeKey};
use crate::config::Secret;
use crate::network::BoxStream;

/// The first bytes of a key, enough to choose among a node's own.
pub(crate) type KeyHint = [u8; 8];

/// The maximum number of hints that a handshake carries.
const HINTS: usize = 8;
/// The maximum number of unknown keys that are remembered. Anybody can present one.
const MAX_UNKNOWN: usize = 64;

/// A replica's TLS settings and keys. Clones share them, so the application can update the keys while the
/// replica runs.
#[derive(Clone)]
pub struct PeerTls(Arc<Shared>);

struct Shared {
    required: bool,
    key: OwnKey,
    state: Mutex<State>,
    unknown_key: Notify,
}

#[derive(Default)]
struct State {
    spare_keys: Vec<OwnKey>,
    trust: Trust,
    /// The tokens that close open connections, by peer and key.
    open: BTreeMap<(u64, NodeKey), CancellationToken>,
    plain: BTreeSet<u64>,
    /// The peers whose last handshake presented an unknown key.
    unknown: BTreeMap<u64, NodeKey>,
}

impl fmt::Debug for PeerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("PeerTls");
        fields.field("required", &self.0.required).finish_non_exhaustive()
    }
}

/// A completed handshake.
pub(crate) struct Session {
    pub(crate) stream: BoxStream,
    pub(crate) key: NodeKey,
    /// Whether the key is accepted for the peer. If not, the stream may carry nothing but the refusal.
    pub(crate) verdict: Result<(), Distrust>,
}

/// An outgoing handshake whose first message has been taken out, to travel inside the hello.
pub(crate) struct Connecting {
    handshake: Connect<Buffered>,
    key: Arc<ClientKey>,
}

impl PeerTls {
    /// Creates TLS settings from an Ed25519 seed. Unless TLS is `required`, peers without TLS connect in
    /// plain text, authenticated by [`crate::Config::secret`]. No key is accepted before
    /// [`PeerTls::set_registry`] or [`PeerTls::pin`].
    ///
    /// # Errors
    /// The TLS library refuses the key.
    pub fn new(key: &Secret, required: bool) -> io::Result<PeerTls> {
        Ok(PeerTls(Arc::new(Shared {
            required,
            key: OwnKey::new(key)?,
            state: Mutex::default(),
            unknown_key: Notify::new(),
        })))
    }

    /// Sets further keys of this node, such as its previous and its next one. They are presented to peers
    /// that don't accept the main key.
    ///
    /// # Errors
    /// The TLS library refuses a key.
    pub fn set_spare_keys(&self, keys: &[Secret]) -> io::Result<()> {
        let keys = keys.iter().map(OwnKey::new).collect::<io::Result<_>>()?;
        self.0.state.lock().spare_keys = keys;
        Ok(())
    }

    /// Replaces the registry, and closes the connections of keys that are no longer accepted.
    pub fn set_registry(&self, registry: KeyRegistry) {
        self.update(|trust| trust.set_registry(registry));
    }

    /// Sets keys that are accepted in addition to the registry's, unless it has revoked them.
    pub fn pin(&self, keys: BTreeMap<u64, NodeKey>) {
        self.update(|trust| trust.pinned = keys);
    }

    /// The members whose newest connection with this node is not encrypted.
    pub fn plain_peers(&self) -> BTreeSet<u64> {
        let state = self.0.state.lock();
        &state.plain & &state.trust.members
    }

    /// The keys that were refused as unknown and still are, by the node that their holder claimed to be.
    pub fn unknown_keys(&self) -> BTreeMap<u64, NodeKey> {
        let State { trust, unknown, .. } = &mut *self.0.state.lock();
        unknown.retain(|node, key| trust.check(*node, key) == Err(Distrust::Unknown));
        unknown.clone()
    }

    pub(crate) fn is_required(&self) -> bool {
        self.0.required
    }

    pub(crate) fn set_members(&self, members: BTreeSet<u64>) {
        self.update(|trust| trust.members = members);
    }

    pub(crate) fn registered(&self) -> BTreeMap<u64, NodeKey> {
        self.0.state.lock().trust.registered().clone()
    }

    /// Records the keys in the registry of a peer that has authenticated with `peer_key`.
    pub(crate) fn report(&self, peer: u64, peer_key: NodeKey, keys: BTreeMap<u64, NodeKey>) {
        self.update(|trust| trust.report(peer, peer_key, keys));
    }

    /// Waits until a peer has presented a key that this node doesn't know.
    pub(crate) async fn unknown_key(&self) {
        self.0.unknown_key.notified().await;
    }

    pub(crate) fn note_connection(&self, peer: u64, encrypted: bool) {
        let plain = &mut self.0.state.lock().plain;
        if encrypted {
            plain.remove(&peer);
        } else {
            plain.insert(peer);
        };
    }

    fn update(&self, change: impl FnOnce(&mut Trust)) {
        let State { trust, open, .. } = &mut *self.0.state.lock();
        change(trust);
        for (_, connections) in open.extract_if(.., |(node, key), _| trust.check(*node, key).is_err()) {
            connections.cancel();
        }
    }

    /// The hints of the keys that are accepted for a peer.
    pub(crate) fn hints(&self, peer: u64) -> Vec<KeyHint> {
        let accepted = self.0.state.lock().trust.accepted(peer);
        let hints = accepted.iter().filter_map(|key| key.first_chunk().copied());
        hints.take(HINTS).collect()
    }

    /// The first own key that a peer accepts. If there is none, the main key, which the peer will refuse with
    /// a reason.
    fn own_key(&self, hints: &[KeyHint]) -> OwnKey {
        let state = self.0.state.lock();
        let mut keys = std::iter::once(&self.0.key).chain(&state.spare_keys);
        let accepted = keys.find(|key| hints.iter().any(|hint| key.public.starts_with(hint)));
        accepted.unwrap_or(&self.0.key).clone()
    }

    /// Starts an outgoing handshake, and returns its ClientHello.
    pub(crate) fn start_connecting(&self) -> io::Result<(Connecting, Vec<u8>)> {
        let key = Arc::new(ClientKey::default());
        let connector = TlsConnector::from(raw_keys::client(Arc::clone(&key)).map_err(io::Error::other)?);
        let unconnected = Buffered {
            stream: Box::new(tokio::io::empty()),
            unread: BytesMut::new(),
        };
        // rustls requires a server name, but this one is neither sent nor checked: peers are identified by
        // their keys.
        let name = ServerName::from(Ipv4Addr::UNSPECIFIED);
        let mut client_hello = Vec::new();
        let mut written = Ok(0);
        let handshake = connector.connect_with(name, unconnected, |connection| {
            written = connection.write_tls(&mut client_hello);
        });
        written?;
        Ok((Connecting { handshake, key }, client_hello))
    }

    /// Completes an outgoing handshake on a stream of which `unread` has already arrived. `hints` are the
    /// peer's.
    pub(crate) async fn connect(
        &self,
        Connecting { mut handshake, key }: Connecting,
        (stream, unread): (BoxStream, BytesMut),
        peer: u64,
        hints: &[KeyHint],
    ) -> io::Result<Session> {
        key.choose(self.own_key(hints));
        if let Some(unconnected) = handshake.get_mut() {
            *unconnected = Buffered { stream, unread };
        }
        self.session(peer, handshake.await.map_err(failed)?.into())
    }

    /// Performs an incoming handshake with a node that claims to be `peer`. `unread` starts with its
    /// ClientHello.
    pub(crate) async fn accept(
        &self,
        (stream, unread): (BoxStream, BytesMut),
        peer: u64,
        hints: &[KeyHint],
    ) -> io::Result<Session> {
        let acceptor = TlsAcceptor::from(raw_keys::server(self.own_key(hints)).map_err(io::Error::other)?);
        let accepted = acceptor.accept(Buffered { stream, unread }).await;
        self.session(peer, accepted.map_err(failed)?.into())
    }

    fn session(&self, peer: u64, stream: TlsStream<Buffered>) -> io::Result<Session> {
        let presented = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let presented = presented.ok_or_else(|| io::Error::other("the peer presented no key"))?;
        let key = raw_keys::public_key(presented).map_err(io::Error::other)?;
        // Check the key and register the connection under one lock, so that a concurrent revocation can't
        // miss it.
        let mut state = self.0.state.lock();
        let verdict = state.trust.check(peer, &key);
        let revoked = match verdict {
            Ok(()) => state.open.entry((peer, key)).or_default().clone(),
            Err(_) => CancellationToken::new(),
        };
        state.unknown.remove(&peer);
        if verdict == Err(Distrust::Unknown) {
            if state.unknown.len() >= MAX_UNKNOWN {
                state.unknown.pop_last();
            }
            state.unknown.insert(peer, key);
            self.0.unknown_key.notify_one();
        }
        Ok(Session {
            stream: Box::new(Revocable::new(stream, revoked)),
            key,
            verdict,
        })
    }
}

fn failed(error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("the TLS handshake failed: {error}"))
}

#[cfg(test)]
impl PeerTls {
    /// The public key of a seed.
    pub(crate) fn public_key(seed: &Secret) -> NodeKey {
        OwnKey::new(seed).expect("any seed is a key").public
    }

    /// Presents the public key of `victim`, but signs with the main key.
    pub(crate) fn pose_as(&self, victim: &Secret) {
        let victim = OwnKey::new(victim).expect("any seed is a key");
        self.0.state.lock().spare_keys = vec![self.0.key.posing_as(&victim)];
    }
}
