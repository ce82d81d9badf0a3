//! Completes a handshake with every member as soon as it is known, so that each pins the others' disks (see
//! `disk_pins`).
//!
//! In plain Raft, followers contact each other only during elections. Of two followers that had never
//! connected, one could lose its disk and still get the other's vote, forming a majority that lacks committed
//! entries. A member that loses its disk before the others have ever reached it remains undetected.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::Context;
use super::dial::dial;
use super::handshake::hello::Lane;
use crate::status::Status;

/// The delay before unreachable members are tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Exchanges a hello with a peer.
pub(crate) async fn greet(context: &Context, peer: u64, addr: &str) -> std::io::Result<()> {
    dial(context, peer, addr, Lane::Control).await.map(drop)
}

/// Runs until the status channel closes.
pub(crate) async fn run(context: Arc<Context>, mut status: watch::Receiver<Status>) {
    let mut met = BTreeSet::from([context.identity.node]);
    loop {
        let is_new = |status: &Status| status.addrs.keys().any(|peer| !met.contains(peer));
        let members = match status.wait_for(is_new).await {
            Ok(status) => status.addrs.clone(),
            Err(_) => return,
        };

        // Forget removed members, because their ids may be used again.
        met.retain(|peer| members.contains_key(peer) || *peer == context.identity.node);
        for (peer, addr) in &members {
            if met.contains(peer) {
                continue;
            }

            // The handshake alone pins the peer's disk, so no request is sent.
            let is_pinned = context.pins.knows(*peer) || greet(&context, *peer, &addr.0).await.is_ok();
            if is_pinned {
                context.pins.protect(*peer).await;
                met.insert(*peer);
            }
        }

        if !members.keys().all(|peer| met.contains(peer)) {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
}
