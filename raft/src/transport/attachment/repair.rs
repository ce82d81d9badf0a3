//! Repairs corrupt or missing attachments by fetching them from another member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::transport::{Context, attachment};
use crate::types::PeerAddr;

/// The pause before a file that no member supplied is requested again.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Runs until dropped. `members` returns the nodes that may be asked; this node is skipped.
pub(crate) async fn run(context: Arc<Context>, members: impl Fn() -> BTreeMap<u64, PeerAddr>) {
    let attachments = &context.attachments;
    loop {
        let damaged = attachments.next_damaged(RETRY_INTERVAL).await;
        if attachments.notice_return(&damaged).await {
            continue;
        }

        let mut refusals = Vec::new();
        for (peer, addr) in members() {
            if peer == context.identity.node {
                continue;
            }
            match attachment::fetch(&context, peer, &addr.0, &damaged).await {
                Ok(hold) => {
                    attachments.repaired(&damaged, peer);
                    drop(hold);
                    break;
                }
                Err(error) => refusals.push(format!("node {peer}: {error}")),
            }
        }

        if refusals.is_empty() {
            refusals.push("there are no other members".to_owned());
        }
        attachments.tried(&damaged, &refusals.join("; "));
    }
}
