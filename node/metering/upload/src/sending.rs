//! Sends a window's changes to the cluster and seals its epochs.
//!
//! Epochs travel in groups, and one group is booked while the one before it is sealed. Groups are sealed
//! strictly in order, because contracts with a lifetime cap deliver to the epochs that are sealed first.
//! Booking ahead doesn't affect that.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use gridseal_client::ApiRequest;
use import::{Change, Entry, Window};
use protocol::Call as _;
use protocol::request::balancing::{SetSettlement, SetSettlements};
use protocol::response::books::write::{Pending, SetMany};
use reporter::Progress;
use session::Session;
use session::idempotency::random_key;
use session::sealing::{seal_changed_caps, seal_epochs};
use session::totals;

use crate::Error;
use crate::approval::Waiting;
use crate::pace::Pace;

/// Epochs that are booked and sealed together, unless they have more than [`totals::BATCH`] values.
const GROUP: usize = 64;

/// Sends the windows of one import.
pub struct Sender<'a> {
    session: &'a Session,
    /// The node to try first: the leader saves a round trip.
    node: usize,
    progress: &'a Progress,
    pace: Pace,
    /// Values that arrived after a seal.
    pub(crate) late: u64,
    /// Epochs in which anything was sealed.
    pub sealed: u64,
    /// The batch at which it stopped for lack of consent.
    pub waiting: OnceLock<Waiting>,
}

impl<'a> Sender<'a> {
    /// Looks for the leader. Each value that is sent or known counts as progress.
    pub async fn new(session: &'a Session, progress: &'a Progress) -> Self {
        Self {
            session,
            node: session.leader().await.unwrap_or(0),
            progress,
            pace: Pace::default(),
            late: 0,
            sealed: 0,
            waiting: OnceLock::new(),
        }
    }

    /// Books the changes and seals nothing.
    pub async fn book(&mut self, window: &Window, changes: &[Change<'_>]) -> Result<(), Error> {
        self.late += self.book_part(window, window.entries.len(), changes).await?;
        Ok(())
    }

    /// Books the changes and seals all epochs of the window, except those that are `up_to_date` and get no
    /// change.
    pub async fn book_and_seal(
        &mut self,
        window: &Window,
        mut changes: &[Change<'_>],
        up_to_date: &BTreeSet<u64>,
    ) -> Result<(), Error> {
        let mut entries = &window.entries[..];
        let mut booked: Vec<u64> = Vec::new();
        while !entries.is_empty() || !booked.is_empty() {
            let group = entries.split_off(..group_length(entries)).unwrap_or_default();
            let last = group.last().map(|entry| entry.epoch);
            let length = changes.partition_point(|change| Some(change.entry.epoch) <= last);
            let due = changes.split_off(..length).unwrap_or_default();
            let key = random_key()?;
            // Neither is cancelled if the other fails, so that no request is left with an unknown outcome.
            let (sealed, late) = tokio::join!(
                seal_epochs(self.session, self.node, &booked, &key),
                self.book_part(window, group.len(), due)
            );
            for epoch in sealed? {
                self.sealed += 1;
                let before = |epoch| window.entries.partition_point(|entry| entry.epoch < epoch);
                let values = before(epoch + 1) - before(epoch);
                self.pace.sealed(self.session, values as u64).await?;
            }
            self.late += late?;
            let is_changed = |epoch: &u64| {
                due.binary_search_by_key(epoch, |change| change.entry.epoch)
                    .is_ok()
            };
            booked = by_epoch(group)
                .map(|entries| entries[0].epoch)
                .filter(|epoch| !up_to_date.contains(epoch) || is_changed(epoch))
                .collect();
        }
        Ok(())
    }

    /// Seals the later epochs whose lifetime caps the seals so far have changed.
    pub async fn seal_changed_caps(&mut self) -> Result<(), Error> {
        self.sealed += seal_changed_caps(self.session, self.node).await? as u64;
        Ok(())
    }

    /// Books the changes that come from so many values, and returns how many were late.
    async fn book_part(
        &self,
        window: &Window,
        values: usize,
        mut changes: &[Change<'_>],
    ) -> Result<u64, Error> {
        let mut late = 0;
        let mut unsent = values;
        let mut max = totals::BATCH;
        while !changes.is_empty() {
            let (batch, later) = changes.split_at(batch_length(changes, max));
            let answer = self.session.call(self.node, &request(window, batch)?).await?;
            if matches!(answer.code(), "too_many_archived" | "over_budget") && max > 1 {
                // Nothing was booked: a request may reopen only a limited number of sealed epochs.
                max = max.min(batch.len()).div_ceil(2);
                continue;
            }
            if let Some(waiting) = answer.pending() {
                let digest = answer.decode::<Pending>()?.pending;
                self.waiting.get_or_init(|| Waiting {
                    digest,
                    values: batch.len(),
                });
                return Err(Error::BatchAwaitsConsent {
                    values: batch.len(),
                    waiting,
                });
            }
            // Under rules 1 the refusal names the command that adopts rules 2.
            let answer: SetMany = answer.parse_done(SetSettlements::NAME)?;
            let count = batch.iter().filter(|change| change.clear.is_none()).count();
            late += u64::from(answer.late).min(count as u64);
            unsent -= count;
            self.progress.add(count as u64);
            changes = later;
        }
        self.progress.add(unsent as u64);
        Ok(late)
    }
}

fn by_epoch(entries: &[Entry]) -> impl Iterator<Item = &[Entry]> {
    entries.chunk_by(|one, other| one.epoch == other.epoch)
}

/// How many entries form the next group: whole epochs, and at least one.
fn group_length(entries: &[Entry]) -> usize {
    let mut length = 0;
    for epoch in by_epoch(entries).take(GROUP) {
        if length > 0 && length + epoch.len() > totals::BATCH {
            break;
        }
        length += epoch.len();
    }
    length
}

/// How many changes go into the next request. Those of one meter and epoch stay together, so that a
/// replacement is atomic.
fn batch_length(changes: &[Change], max: usize) -> usize {
    let ends_cell = |length: &usize| !changes[length - 1].entry.is_same_cell(changes[*length].entry);
    (max..changes.len()).find(ends_cell).unwrap_or(changes.len())
}

fn request(window: &Window, batch: &[Change]) -> Result<ApiRequest, Error> {
    let totals = batch
        .iter()
        .map(|change @ Change { entry, flow, .. }| {
            let meter = &*window.channel(entry).meter;
            let mut total = SetSettlement::new(meter, entry.epoch, change.drawn(), change.label(window));
            total.flow = flow.map(|flow| flow.as_str().to_owned());
            total
        })
        .collect();
    Ok(ApiRequest::of(&SetSettlements(totals)).with_key(random_key()?))
}
