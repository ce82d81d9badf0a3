//! Checks that a cluster compacts its log while a node is down, and that this node then catches up, also if a
//! forger leads.

use std::time::Duration;

use ed25519_dalek::Signer as _;
use ledger::{NodeId, Signature};
use serde_json::json;
use server::backend::Reads as _;
use server::runtime::admin_command::{self, AdminCommand, AdminTask};
use tokio::time::{Instant, sleep};

use super::{Operator, RECOVERY_TIMEOUT};
use crate::clients::workload::genesis::{key, public};
use crate::support::trace;

impl Operator {
    /// Does nothing unless the seed has a forger.
    pub(super) async fn compact_without_one_node(&mut self) -> Result<(), String> {
        let Some(forger) = self.site.borrow().forger else {
            return Ok(());
        };
        let lagging = forger % self.site.borrow().nodes + 1;
        self.stop(&[lagging]).await;

        // Make the forger the leader, so that it is the one that later sends the snapshot.
        let deadline = Instant::now() + RECOVERY_TIMEOUT;
        loop {
            sleep(Duration::from_secs(1)).await;
            let leader = self.site.borrow().leader().filter(|leader| *leader != forger);
            if let Some(leader) = leader {
                self.order(leader, AdminTask::Transfer { to: forger }).await;
            }
            if self.order(forger, AdminTask::Snapshot {}).await {
                break;
            }
            if Instant::now() > deadline {
                return Err(format!(
                    "n{forger} can't take a snapshot while n{lagging} is down"
                ));
            }
        }

        if !self.lineage().0.is_empty() {
            self.record_coverage("a log compacted after a recovery");
        }

        // A leader purges once it has given up sending those entries.
        sleep(Duration::from_secs(2)).await;
        self.start(&[lagging]).await;
        self.wait_until_certifying().await
    }

    /// Sends an admin command to a node, and returns whether it was executed.
    async fn order(&mut self, node: NodeId, order: AdminTask) -> bool {
        let Some(backend) = self.backend(node) else {
            return false;
        };

        let (now_ms, _) = trace::current();
        let admin = key(self.site.borrow().seed, "admin", 0);
        let command = AdminCommand {
            cluster: self.site.borrow().setup.id(),
            node,
            order,
            not_after: backend.glance().now.plus(admin_command::LIFETIME_MS / 2),
            nonce: now_ms.to_string(),
        };
        let sign = |message: &[u8]| Signature(admin.sign(message).to_bytes());
        let body = json!({"order": admin_command::issue(&command, &public(&admin), sign)});

        let response = self
            .http
            .call(node, "cluster.order", None, &body, Duration::from_secs(5))
            .await;
        response.is_ok_and(|response| response.status == 200)
    }
}
