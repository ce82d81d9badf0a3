//! Notices on every node when automatic sealing has stopped. It looks at the ledger and not at the scheduler,
//! so the cause doesn't matter.

use std::time::Duration;

use config::Sealing;
use ledger::{Epoch, Ledger};
use raft::Role;
use tokio::time::Instant;

use crate::gateway::Gateway;
use crate::health::Health;

/// The interval between checks.
const EVERY: Duration = Duration::from_secs(2);
/// How long the oldest due epoch may go without a new seal.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A due epoch and its newest block. The block tells an epoch that late values keep reopening from one that
/// nobody seals.
type Waiting = (Epoch, u64);

/// Runs for the life of the node. `settings` apply while the log has no sealing policy.
pub(crate) async fn run(gateway: Gateway, health: Health, settings: Sealing) {
    let mut watch = Watch::default();
    while !gateway.is_stopping() {
        tokio::time::sleep(EVERY).await;
        let leads = gateway.replica().status().role == Role::Leader;
        let waiting = waiting(&*gateway.read_ledger().await, settings, leads);
        let overdue = watch.overdue(&waiting, Instant::now());
        let before = std::mem::replace(&mut health.stalls().overdue_epoch, overdue);
        if let (None, Some(epoch)) = (before, overdue) {
            tracing::warn!(%epoch, "an epoch is overdue for its automatic seal");
        }
    }
}

/// The epochs that await their automatic seal. Held assets are reported separately, because they wait for
/// people.
fn waiting(ledger: &Ledger, settings: Sealing, leads: bool) -> Vec<Waiting> {
    let (auto, grace_epochs) = match ledger.access().policy() {
        Some(policy) => (policy.auto, policy.grace_epochs),
        None => (settings.auto, settings.grace_epochs),
    };
    if !auto {
        return Vec::new();
    }
    let end = ledger.epoch_now().get().saturating_sub(grace_epochs);
    let unsealed = ledger
        .unsealed_epochs(0..end)
        .filter(|epoch| !ledger.is_held(*epoch));
    // Only the leader finds out in which epochs a firm contract has nothing to deliver.
    let firm = leads.then(|| ledger.firm_epochs(0..end, None).next()).flatten();
    unsealed
        .chain(firm)
        .map(|epoch| (epoch, ledger.newest_block_of(epoch)))
        .collect()
}

/// Times one epoch at a time, so a long backlog isn't overdue while it is being sealed.
#[derive(Default)]
struct Watch(Option<(Waiting, Instant)>);

impl Watch {
    fn overdue(&mut self, waiting: &[Waiting], now: Instant) -> Option<Epoch> {
        let unchanged = self.0.filter(|(watched, _)| waiting.contains(watched));
        self.0 = unchanged.or_else(|| Some((*waiting.iter().min()?, now)));
        let ((epoch, _), since) = self.0?;
        (now >= since + STALL_TIMEOUT).then_some(epoch)
    }
}

#[cfg(test)]
mod tests {
    use ledger::state::rules_version::NEWEST;
    use loggen::cluster::Cluster;

    use super::*;
    use crate::community::example;

    #[test]
    fn an_epoch_waits_only_with_automatic_sealing_and_after_its_grace_period() {
        let mut cluster = Cluster::with_rules(NEWEST);
        cluster.now = (example::EPOCHS.end + 3) * 900_000;
        assert_eq!(
            cluster
                .act(example::value("roof", example::EPOCHS.end, 5, "l"))
                .refusal(),
            None
        );
        let count = |auto, grace_epochs| waiting(&cluster.ledger, Sealing { auto, grace_epochs }, true).len();
        assert_eq!([count(true, 2), count(true, 3), count(false, 2)], [1, 0, 0]);
    }

    #[test]
    fn an_epoch_is_overdue_only_while_sealing_makes_no_progress() {
        let [old, new] = [1u64, 2].map(|epoch| Epoch::new(epoch).expect("an epoch"));
        let (mut watch, mut now) = (Watch::default(), Instant::now());
        for (waiting, expected, why) in [
            (&[(old, 0), (new, 0)][..], None, "both are new"),
            (&[(new, 0)], None, "the backlog shrinks"),
            (&[(new, 9)], None, "it was sealed and reopened"),
            (&[(old, 8), (new, 9)], Some(new), "late values don't hide it"),
            (&[], None, "everything is sealed"),
        ] {
            now += STALL_TIMEOUT;
            assert_eq!(watch.overdue(waiting, now), expected, "{why}");
        }
    }
}
