//! Notices that the ledger is no longer the one that got the earlier totals, and finds those that a recovery
//! has lost.

use std::collections::{BTreeMap, BTreeSet};

use gridseal_client::Error;
use ledger::Digest;
use protocol::response::node::status::Status;
use site::{LedgerId, Site};

use super::Courier;
use super::bulk::{BulkReader, epochs_at_once};
use crate::clock::show;

/// The number of different epochs in which the registers' newest totals are looked for. Older ones belong to
/// registers that have been silent while the others went on, so a rollback that loses them shows in the newer
/// ones too.
const MAX_PROBED_EPOCHS: usize = 8;

/// How far the kept totals have been compared with a ledger. After a network failure, the comparison
/// continues there.
#[derive(Clone, Copy)]
pub(super) struct Comparison {
    ledger: LedgerId,
    next_epoch: i64,
}

impl Courier<'_> {
    /// Makes the ledger of this status the one to which the folder delivers.
    pub(super) async fn follow_ledger(&mut self, status: &Status) -> Result<(), Error> {
        let current = identify(status)?;
        let known = self.recorder.lock().site().ledger();

        // An earlier release didn't note the ledger, so any recovery may have come after its deliveries.
        let earlier = known.unwrap_or(LedgerId {
            generation: Digest::ZERO.0,
            ..current
        });
        if earlier.cluster != current.cluster {
            self.warn(
                "other_cluster",
                format!(
                    "this folder was used with another cluster, {}, and now delivers to {}. The totals that the other cluster got \
                     are forgotten, and not sent to this one. To book the same readings here, forward them with a new `data` folder",
                    Digest(earlier.cluster),
                    Digest(current.cluster)
                ),
            );
        } else if earlier.generation != current.generation
            || self.comparison.is_some()
            || self.has_lost_newest().await?
        {
            self.compare_kept(current).await?;
        } else if known.is_some() {
            return Ok(());
        }

        // The reasons for which totals were held belong to the earlier ledger.
        self.holds.clear();
        self.comparison = None;
        self.recorder.lock().set_ledger(current);
        Ok(())
    }

    /// Whether the ledger lacks a register's newest delivered total. A plain copy that was put back keeps its
    /// generation, so only this reveals it. It has to precede each delivery, which would make another total
    /// the newest.
    async fn has_lost_newest(&self) -> Result<bool, Error> {
        let newest = newest_delivered(self.recorder.lock().site());
        let mut reader = BulkReader::new(self.client, self.node);

        for (epoch, registers) in newest.into_iter().rev().take(MAX_PROBED_EPOCHS) {
            let meters = BTreeSet::from_iter(registers.values().cloned());
            let journals = reader.read(&meters, &[epoch]).await?;

            // A journal that can't be read proves nothing.
            let recorder = self.recorder.lock();
            for (register, meter) in &registers {
                let statements = journals.get(meter).and_then(|own| own.get(&epoch));
                if statements.is_some_and(|statements| recorder.site().is_absent(*register, statements)) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Notes the kept totals that the ledger lacks. Those that can't be read in bulk count as missing, so
    /// that their delivery reads them singly or reports the refusal.
    async fn compare_kept(&mut self, ledger: LedgerId) -> Result<(), Error> {
        let Some(since) = kept_since(self.recorder.lock().site()) else {
            return Ok(());
        };
        let mut next_epoch = match self.comparison {
            Some(comparison) if comparison.ledger == ledger => comparison.next_epoch,
            _ => {
                self.warn(
                    "recovered",
                    format!(
                        "the cluster has been recovered, so the totals that it lacks are sent again. This folder has them from \
                         {since} on. Book any earlier ones from a file, and repeat the imports and corrections made after the backup"
                    ),
                );
                0
            }
        };

        let meters = all_meters(self.recorder.lock().site());
        let mut reader = BulkReader::new(self.client, self.node);
        loop {
            self.comparison = Some(Comparison { ledger, next_epoch });
            let Some(first) = self.recorder.lock().site().next_kept_epoch(next_epoch) else {
                break;
            };
            let epochs: Vec<i64> = (first..).take(epochs_at_once(meters.len())).collect();
            let journals = reader.read(&meters, &epochs).await?;

            next_epoch = epochs[epochs.len() - 1] + 1;
            let mut recorder = self.recorder.lock();
            recorder.find_missing(first..next_epoch, &journals);
            recorder.save();
        }

        self.unreported_recovery = Some(since);
        Ok(())
    }

    /// Whether it has noticed a recovery, and still has totals to compare or to send again.
    pub(crate) fn is_recovering(&self) -> bool {
        self.comparison.is_some() || self.recorder.lock().site().has_missing()
    }

    /// Logs how many totals a round has sent again. After a comparison, 0 is worth saying too.
    pub(super) fn report_resent(&mut self, count: u64) {
        if count == 0 && self.unreported_recovery.is_none() {
            return;
        }

        let since = self.unreported_recovery.take();
        if let Some(since) = since.or_else(|| kept_since(self.recorder.lock().site())) {
            tracing::info!("sent {count} total(s) again, of those kept from {since} on");
        }
    }

    /// These warnings are rare, and none may be left out of the log.
    fn warn(&self, kind: &'static str, text: String) {
        self.recorder.lock().problem(kind, None, u64::MAX, |_| text);
    }
}

fn identify(status: &Status) -> Result<LedgerId, Error> {
    // Taking this for another cluster would discard the kept totals just when a new host needs them.
    if status.cluster.0 == Digest::ZERO {
        return Err(Error::NoAnswer(format!("node {} has no ledger yet", status.node)));
    }

    let cluster = status.cluster.0;
    let generation = status.generation.id.0;
    Ok(LedgerId {
        cluster: cluster.0,
        generation: generation.0,
    })
}

fn kept_since(site: &Site) -> Option<String> {
    Some(show(site.kept_from()? * site.epoch_ms()))
}

/// The registers and their meters, by the epoch of their newest delivered total.
fn newest_delivered(site: &Site) -> BTreeMap<i64, BTreeMap<usize, String>> {
    let mut by_epoch = BTreeMap::<_, BTreeMap<_, _>>::new();
    for register in 0..site.register_count() {
        if let Some(epoch) = site.newest_delivered(register) {
            let meter = site.definition(register).meter.clone();
            by_epoch.entry(epoch).or_default().insert(register, meter);
        }
    }
    by_epoch
}

fn all_meters(site: &Site) -> BTreeSet<String> {
    let registers = 0..site.register_count();
    registers
        .map(|register| site.definition(register).meter.clone())
        .collect()
}
