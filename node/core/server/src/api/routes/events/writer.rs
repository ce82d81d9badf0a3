//! Turns what happens on a node into the events of one client's stream.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::SinkExt as _;
use futures::channel::mpsc;
use ledger::market::Clearing;
use ledger::model::seal::Seal;
use ledger::{Applied, AssetId, Epoch, Event, Statement};
use protocol::response::Hex;
use protocol::response::node::events;
use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, timeout_at};

use super::filter::{EventFilter, Kind};
use crate::api::guard::Session;
use crate::api::http::ApiError;
use crate::api::reader::{Part, Reader};
use crate::api::wire;
use crate::backend::{Backend, RequestError};
use crate::runtime::events::{EventId, NodeEvent, Subscription, SubscriptionItem};

/// An idle stream sends its position this often, as a keep-alive.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// How often an idle stream checks that its node has a majority.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// The minimum interval between `epochs` events.
const EPOCHS_INTERVAL: Duration = Duration::from_secs(1);
const CHUNK_BYTES: usize = 64 << 10;
/// The maximum number of statements read from the ledger at once.
const MAX_STATEMENTS_PER_READ: u32 = 1000;

/// The stream has ended, because the client is gone or the node is cut off.
pub(super) struct Disconnected;

pub(super) struct EventWriter {
    backend: Arc<dyn Backend>,
    filter: EventFilter,
    /// `None` unless reads are private.
    session: Option<Session>,
    out: mpsc::Sender<Bytes>,
    buffer: String,
    /// The byte offset of the last event in `buffer`.
    last_event_start: usize,
    /// Which journals of the current entry a customer may read. Deciding that takes a pass over the journal.
    journals: BTreeMap<(AssetId, Epoch), bool>,
    /// The time of the last write to the client.
    last_write: Instant,
    /// The first and last epoch with unreported changes.
    changed: Option<RangeInclusive<Epoch>>,
    /// The time of the last `epochs` event.
    epochs_sent: Instant,
    /// Why an event is missing from `buffer`. It ends the stream, so that no later id skips that event.
    failure: Option<serde_json::Error>,
}

impl EventWriter {
    pub(super) fn new(
        backend: Arc<dyn Backend>,
        filter: EventFilter,
        session: Option<Session>,
        out: mpsc::Sender<Bytes>,
    ) -> EventWriter {
        EventWriter {
            backend,
            filter,
            session,
            out,
            buffer: String::new(),
            last_event_start: 0,
            journals: BTreeMap::new(),
            last_write: Instant::now(),
            changed: None,
            epochs_sent: Instant::now(),
            failure: None,
        }
    }

    /// Writes events until the client leaves or loses its rights, or the node is cut off or stops.
    pub(super) async fn run(mut self, mut listener: Subscription) -> Result<(), Disconnected> {
        let status = self.backend.status();
        self.event(
            Kind::Leader,
            &events::Leader {
                leader: status.current_leader(),
                term: status.term,
            },
        );
        for message in status.alarms.iter().cloned() {
            self.event(Kind::Alarm, &events::Alarm { message });
        }
        // A node with an alarm may have wrong results, so it sends no ledger events.
        let mut has_alarm = !status.alarms.is_empty();
        self.flush(listener.id()).await?;
        self.check_position(&mut listener).await?;

        loop {
            let deadline = self.next_timer();
            let sent = listener.id();
            let item = timeout_at(deadline, listener.next()).await;
            if let Some(error) = self.denial() {
                self.event(Kind::Denied, &error.detail());
                // With a new token, the client resumes at the entry that it didn't get.
                return self.flush(sent).await;
            }

            match item {
                Err(_) => self.check_connected(sent).await?,
                Ok(None) => return Ok(()),
                Ok(Some(SubscriptionItem::Gap)) => {
                    let applied = listener.position();
                    self.event(Kind::Gap, &events::Position { applied });
                }
                Ok(Some(SubscriptionItem::Happened(NodeEvent::Leader { leader, term }))) => {
                    self.event(Kind::Leader, &events::Leader { leader, term });
                }
                Ok(Some(SubscriptionItem::Happened(NodeEvent::Alarm(message)))) => {
                    has_alarm = true;
                    self.event(Kind::Alarm, &events::Alarm { message });
                }
                Ok(Some(SubscriptionItem::Happened(NodeEvent::Applied(applied)))) => {
                    if !has_alarm {
                        self.entry(&applied).await?;
                    }
                }
            }

            self.report_changed_epochs();
            if !self.buffer.is_empty() || self.last_write.elapsed() >= KEEP_ALIVE {
                self.flush(listener.id()).await?;
            }
        }
    }

    /// When the next keep-alive, check of the majority or `epochs` event is due.
    fn next_timer(&self) -> Instant {
        let idle = (self.last_write + KEEP_ALIVE).min(Instant::now() + CHECK_EVERY);
        if self.changed.is_none() {
            return idle;
        }
        idle.min(self.epochs_sent + EPOCHS_INTERVAL)
    }

    /// Adds an `epochs` event if one is due.
    fn report_changed_epochs(&mut self) {
        if self.epochs_sent.elapsed() >= EPOCHS_INTERVAL
            && let Some(changed) = self.changed.take()
        {
            let first = changed.start().get();
            let last = changed.end().get();
            self.event(Kind::Epochs, &events::Epochs { first, last });
            self.epochs_sent = Instant::now();
        }
    }

    /// Checks the position from which a client resumes. If it is beyond the cluster's commit index, the
    /// history was rolled back.
    async fn check_position(&mut self, listener: &mut Subscription) -> Result<(), Disconnected> {
        let position = listener.position();
        while position > self.backend.glance().applied {
            match self.backend.barrier().await {
                Err(RequestError::NoLeader) => {
                    self.flush(listener.id()).await?;
                    self.check_connected(listener.id()).await?;
                }
                Err(error @ RequestError::DiskHung) => return self.disconnect(error, listener.id()).await,
                Ok(()) if position > self.backend.glance().applied => {
                    listener.skip();
                    break;
                }
                _ => break,
            }
        }
        Ok(())
    }

    /// Ends the stream if it is idle only because this node gets no entries.
    async fn check_connected(&mut self, id: EventId) -> Result<(), Disconnected> {
        let connected = match self.backend.status().silent_for {
            Some(_) => Err(RequestError::NoLeader),
            // The node may reach the leader while the leader can't reach it.
            None if self.last_write.elapsed() >= KEEP_ALIVE => self.backend.barrier().await,
            None => Ok(()),
        };
        let Err(error) = connected else { return Ok(()) };
        self.disconnect(error, id).await
    }

    async fn disconnect(&mut self, error: RequestError, id: EventId) -> Result<(), Disconnected> {
        self.event(Kind::Unavailable, &ApiError::from(error).detail());
        self.flush(id).await?;
        Err(Disconnected)
    }

    /// Why the reader may no longer listen.
    fn denial(&self) -> Option<ApiError> {
        let reader = self.session?.reader(&self.backend.query());
        reader.err().map(ApiError::from)
    }

    /// Whether the reader's present grants cover a meter's values.
    fn reads_values(&self, meter: &AssetId) -> bool {
        let Some(session) = self.session else { return true };
        let ledger = self.backend.query();
        Reader::of(&ledger, session.key).reads(&ledger, Part::Values, meter)
    }

    fn reads_journal(&mut self, asset: &AssetId, epoch: Epoch) -> bool {
        let Some(session) = self.session else { return true };
        let ledger = self.backend.query();
        let reader = Reader::of(&ledger, session.key);
        if !reader.is_customer_of(&ledger, asset) {
            return reader.reads(&ledger, Part::Whole, asset);
        }

        *self.journals.entry((asset.clone(), epoch)).or_insert_with(|| {
            reader.reads(&ledger, Part::Whole, asset) && !reader.is_withheld(&ledger, asset, epoch)
        })
    }

    /// Adds an event to the buffer, unless the client has deselected its kind.
    fn event(&mut self, kind: Kind, data: &impl Serialize) {
        if Kind::SELECTABLE.contains(&kind) && !self.filter.wants(kind) {
            return;
        }

        let name = kind.name();
        // Compact JSON has no line breaks, so it fits one `data` line.
        let data = match serde_json::to_string(data) {
            Ok(data) => data,
            Err(error) => {
                self.failure = Some(error);
                return;
            }
        };

        self.last_event_start = self.buffer.len();
        self.buffer.push_str(&format!("event: {name}\ndata: {data}\n\n"));
    }

    /// Sends the buffered events, with `id` as the id of its last event.
    async fn flush(&mut self, id: EventId) -> Result<(), Disconnected> {
        let mut text = std::mem::take(&mut self.buffer);
        // Remove the blank line that ends the last event, so that the id becomes a field of that event.
        let has_event = text.pop().is_some();
        if !has_event && self.filter.sends_positions {
            text = format!(
                "event: position\ndata: {}\n",
                json!(events::Position { applied: id.index })
            );
        }
        text.push_str(&format!("id: {id}\n\n"));
        self.send(text).await
    }

    /// Sends the buffer if it is full, except for the last event, which may have to carry the entry's id.
    async fn flush_if_full(&mut self) -> Result<(), Disconnected> {
        if self.last_event_start < CHUNK_BYTES {
            return Ok(());
        }
        let last = self.buffer.split_off(self.last_event_start);
        let text = std::mem::replace(&mut self.buffer, last);
        self.send(text).await
    }

    async fn send(&mut self, text: String) -> Result<(), Disconnected> {
        if let Some(error) = self.failure.take() {
            let name = Kind::Unavailable.name();
            let data = json!(ApiError::from(error).detail());
            // The stream ends whether or not the client still listens.
            let _ = self
                .out
                .send(format!("event: {name}\ndata: {data}\n\n").into())
                .await;
            return Err(Disconnected);
        }

        self.last_event_start = 0;
        self.last_write = Instant::now();
        self.out.send(text.into()).await.map_err(|_| Disconnected)
    }

    /// Adds the events of one log entry.
    async fn entry(&mut self, applied: &Applied) -> Result<(), Disconnected> {
        self.journals.clear();
        for event in &applied.events {
            match event {
                Event::Booked { statement } => {
                    self.note_change(statement.epoch);
                    self.statement(statement);
                }
                Event::RosterBooked {
                    epoch,
                    index,
                    first,
                    count,
                    ..
                } => {
                    self.note_change(*epoch);
                    if self.filter.wants(Kind::Statement) && self.filter.has_epoch(*epoch) {
                        self.batch(*epoch, *index, *first, *count).await?;
                    }
                }
                Event::Sealed(sealed) => {
                    self.note_change(sealed.seal.epoch);
                    for statement in sealed.statements() {
                        self.statement(statement);
                    }
                    self.seal(&sealed.seal, &sealed.digest, applied.index);
                }
                Event::Cleared(cleared) => self.cleared(&cleared.clearing, applied.index),
                _ => {}
            }
            self.flush_if_full().await?;
        }

        if let Some(block) = applied.certified.last() {
            self.event(Kind::Certificate, &events::Certificate { block: *block });
        }
        Ok(())
    }

    fn note_change(&mut self, epoch: Epoch) {
        if !self.filter.wants(Kind::Epochs) {
            return;
        }
        self.changed = Some(match &self.changed {
            Some(changed) => epoch.min(*changed.start())..=epoch.max(*changed.end()),
            None => epoch..=epoch,
        });
    }

    fn statement(&mut self, statement: &Statement) {
        let is_wanted = self.filter.wants(Kind::Statement)
            && self.filter.has_epoch(statement.epoch)
            && (self.filter.has_asset(&statement.from) || self.filter.has_asset(&statement.to));
        if is_wanted && self.reads_statement(statement) {
            self.event(Kind::Statement, &wire::statement(statement));
        }
    }

    /// Whether the reader may read either journal of a statement, or the values of its meter.
    fn reads_statement(&mut self, statement: &Statement) -> bool {
        self.reads_journal(&statement.from, statement.epoch)
            || self.reads_journal(&statement.to, statement.epoch)
            || statement.meter().is_some_and(|meter| self.reads_values(meter))
    }

    fn seal(&mut self, seal: &Seal, digest: &ledger::Digest, block: u64) {
        if self.filter.wants(Kind::Seal)
            && self.filter.has_epoch(seal.epoch)
            && self.filter.has_asset(&seal.asset)
            && self.reads_journal(&seal.asset, seal.epoch)
        {
            let data = events::Seal {
                asset_id: seal.asset.to_string(),
                block,
                digest: Hex(*digest),
                epoch: seal.epoch.get(),
                r#in: seal.energy_in.get(),
                out: seal.energy_out.get(),
                version: seal.version,
            };
            self.event(Kind::Seal, &data);
        }
    }

    /// Every known key may read a clearing's price and volume.
    fn cleared(&mut self, clearing: &Clearing, block: u64) {
        if self.filter.has_epoch(clearing.epoch) && self.filter.has_asset(&clearing.market) {
            let data = events::Cleared {
                block,
                epoch: clearing.epoch.get(),
                market_id: clearing.market.to_string(),
                price: clearing.price,
                volume: clearing.volume,
            };
            self.event(Kind::Cleared, &data);
        }
    }

    /// Sends the statements of a packed batch, reading them from the ledger.
    async fn batch(&mut self, epoch: Epoch, index: u64, first: u32, count: u32) -> Result<(), Disconnected> {
        let end = first.saturating_add(count);
        for begin in (first..end).step_by(MAX_STATEMENTS_PER_READ as usize) {
            let expected = MAX_STATEMENTS_PER_READ.min(end - begin);
            let statements: Vec<Statement> = {
                let ledger = self.backend.query();
                ledger.booked(epoch, index, begin, expected).collect()
            };
            if statements.len() < expected as usize {
                // The epoch was archived in the meantime, so its statements are no longer in memory.
                let applied = self.backend.glance().applied;
                self.event(Kind::Gap, &events::Position { applied });
                return Ok(());
            }

            for statement in &statements {
                self.statement(statement);
            }
            self.flush_if_full().await?;
        }
        Ok(())
    }
}
