//! Keeps the accepted TLS keys current where the log can't: looks up unknown keys at trusted peers, and
//! follows Raft's membership.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::dial::dial;
use super::handshake::hello::Lane;
use super::{Context, wire, within};
use crate::codec;
use crate::status::Status;
use crate::tls::PeerTls;

/// The request of the control lane for a peer's registered keys.
pub(super) const KEYS: u8 = 5;
/// The minimum interval between lookups, which unauthenticated peers can trigger.
const PAUSE: Duration = Duration::from_secs(1);
/// The maximum size of an accepted response in bytes: about a thousand keys.
const MAX_RESPONSE_BYTES: usize = 32 << 10;
/// How long a node still counts as a member after it has left: a leader that removes itself then hands over.
const HANDOVER: Duration = Duration::from_secs(2);

/// Responds to [`KEYS`].
pub(super) fn answer(context: &Context) -> [Bytes; 2] {
    match &context.tls {
        Some(tls) => wire::good(codec::encode_postcard(&tls.registered())),
        None => wire::failed("this node doesn't use TLS"),
    }
}

/// Asks all peers for their registered keys whenever one has presented an unknown key.
pub(crate) async fn look_up(context: Arc<Context>, tls: PeerTls, status: watch::Receiver<Status>) {
    loop {
        tls.unknown_key().await;

        let mut peers: BTreeMap<u64, String> = context.addresses.configured();
        peers.extend(
            status
                .borrow()
                .addrs
                .iter()
                .map(|(peer, addr)| (*peer, addr.0.clone())),
        );
        peers.remove(&context.identity.node);

        let mut asked: FuturesUnordered<_> = peers
            .iter()
            .map(|(peer, addr)| ask(&context, &tls, *peer, addr))
            .collect();
        // Errors are ignored here, because `dial` logs failed connections.
        while asked.next().await.is_some() {}

        sleep(PAUSE).await;
    }
}

/// Asks one peer for its registered keys. A peer that connects in plain text is not asked, since nothing
/// proves who answers.
async fn ask(context: &Context, tls: &PeerTls, peer: u64, addr: &str) -> io::Result<()> {
    let mut frames = dial(context, peer, addr, Lane::Control).await?;
    let Some(peer_key) = frames.peer_key else {
        return Ok(());
    };

    frames.set_max_frame(MAX_RESPONSE_BYTES);
    let asking = frames.ask([Bytes::from_static(&[KEYS])]);
    let answer = within(context.config.timing.connect, "waiting for the response", asking).await?;

    let keys = postcard::from_bytes(&wire::open(answer).map_err(io::Error::other)?);
    tls.report(peer, peer_key, keys.map_err(io::Error::other)?);
    Ok(())
}

/// Updates the members in `tls` until the status channel closes.
pub(crate) async fn follow_members(tls: PeerTls, mut status: watch::Receiver<Status>) {
    // The current members, and those that have left within the last `HANDOVER`.
    let mut recent = BTreeSet::new();
    loop {
        let members: BTreeSet<u64> = status.borrow().addrs.keys().copied().collect();
        recent.extend(&members);
        tls.set_members(recent.clone());

        let changed = async {
            let differs = |status: &Status| !status.addrs.keys().eq(&members);
            status.wait_for(differs).await.is_ok()
        };
        let is_open = if recent == members {
            changed.await
        } else if let Ok(is_open) = timeout(HANDOVER, changed).await {
            is_open
        } else {
            // Those that have left have had their time. The next round adds the current members again.
            recent.clear();
            true
        };
        if !is_open {
            return;
        }
    }
}
