//! `GET /api/events`: server-sent events (WHATWG HTML, "Server-sent events").
//!
//! The events of one log entry are sent together, and the last has the entry's index as its id. A client that reconnects to any node
//! with that id (`Last-Event-ID`) misses nothing, but may receive part of an entry again. Events are written as the client reads
//! them; a client that is slower than the ledger gets a `gap` event ([`crate::runtime::events`]).
//!
//! The id is a field of that last event, because some `EventSource` libraries ignore a block without data. Where there is no event to
//! carry it, such clients (they send `Accept: text/event-stream`) get a `position` event; line readers get the id alone.
//!
//! Where reads are private, each statement and seal is checked against the reader's grants as it is written. The stream ends with a
//! `denied` event once the token has expired or its key is no longer known.
//!
//! A node that is cut off ends the stream with an `unavailable` event, so that the client moves to another node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body as Content;
use axum::extract::{Request, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use bytes::Bytes;
use futures::channel::mpsc;
use futures::{FutureExt as _, SinkExt as _, StreamExt as _, stream};
use ledger::market::Clearing;
use ledger::model::seal::Seal;
use ledger::{Applied, AssetId, Epoch, Event, Ledger, Statement};
use protocol::request;
use protocol::response::Hex;
use protocol::response::node::events;
use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, timeout_at};

use crate::api::guard::{self, Session, Token};
use crate::api::http::params::Params;
use crate::api::http::parse::{self, ParseError};
use crate::api::http::response::NOW;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, AppState, Json, Route, body, query};
use crate::api::reader::{Part, Reader};
use crate::api::wire;
use crate::backend::{Backend, RequestError};
use crate::runtime::events::{EventId, NodeEvent, Subscription, SubscriptionItem};

pub(crate) const PATH: &str = "/api/events";

const LAST_EVENT_ID: &str = "last-event-id";
/// An idle stream sends its position this often, as a keep-alive.
const KEEP_ALIVE: Duration = Duration::from_secs(15);
/// How often an idle stream checks that its node has a majority.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// The minimum interval between `epochs` events.
const EPOCHS_INTERVAL: Duration = Duration::from_secs(1);
const CHUNK_BYTES: usize = 64 << 10;
/// The maximum number of statements read from the ledger at once.
const READ: u32 = 1000;

/// Declares the parameters; [`serve`] is the handler.
pub(crate) const ROUTE: Route = Route::from_spec(request::EVENTS).scope(ReadScope::Filtered);

#[derive(Debug)]
struct EventFilter {
    kinds: Vec<Kind>,
    asset: Option<AssetId>,
    epoch: Option<Epoch>,
    /// Whether an id without an event is sent as a `position` event.
    positions: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Statement,
    Seal,
    Certificate,
    Leader,
    Alarm,
    Epochs,
    Cleared,
    Gap,
    Denied,
    Unavailable,
}

const KINDS: [(&str, Kind); 7] = [
    ("statement", Kind::Statement),
    ("seal", Kind::Seal),
    ("certificate", Kind::Certificate),
    ("leader", Kind::Leader),
    ("alarm", Kind::Alarm),
    ("epochs", Kind::Epochs),
    ("cleared", Kind::Cleared),
];

fn kinds(given: &Json) -> Result<Vec<Kind>, ParseError> {
    let text = parse::string(given)?;
    let kind = |name: &str| Some(KINDS.iter().find(|(known, _)| *known == name.trim())?.1);
    let kinds: Option<Vec<Kind>> = text.split(',').map(kind).collect();
    kinds.ok_or_else(|| {
        let names = KINDS.map(|(name, _)| name).join(", ");
        ParseError::Expected(format!("a comma-separated list of {names}"))
    })
}

impl EventFilter {
    fn read(state: &AppState, request: &Request) -> Result<EventFilter, ApiError> {
        let fields = query::parse(request.uri().query().unwrap_or_default())?;
        let epoch_ms = state.limits.epoch_ms;
        let params = Params::new(ROUTE.params, ROUTE.body, String::new(), fields, epoch_ms)?;
        let usual = || KINDS[..5].iter().map(|(_, kind)| *kind).collect();
        Ok(EventFilter {
            kinds: params.optional("kinds", kinds)?.unwrap_or_else(usual),
            asset: params.optional("assetId", parse::asset)?,
            epoch: params.optional("epoch", parse::epoch)?,
            positions: body::accepts(request.headers(), "text/event-stream"),
        })
    }

    fn wants(&self, kind: Kind) -> bool {
        self.kinds.contains(&kind)
    }

    fn is_of(&self, epoch: Epoch) -> bool {
        self.epoch.is_none_or(|filter| filter == epoch)
    }

    fn has(&self, asset: &AssetId) -> bool {
        self.asset.as_ref().is_none_or(|filter| filter == asset)
    }
}

/// The id in `Last-Event-ID`. An invalid one is treated as a position that is no longer available.
fn last(headers: &HeaderMap) -> Option<EventId> {
    let last = headers.get(LAST_EVENT_ID)?.to_str().unwrap_or_default().trim();
    (!last.is_empty()).then(|| EventId::parse(last).unwrap_or_default())
}

pub(crate) async fn serve(State(state): State<AppState>, request: Request) -> Response {
    let started = Instant::now();
    let response = open(&state, request)
        .await
        .unwrap_or_else(|error| state.error_response(&error));
    let status = response.status().as_u16();
    state.metrics.answered(ROUTE.name, status, started.elapsed());
    response
}

async fn open(state: &AppState, request: Request) -> Result<Response, ApiError> {
    let backend = &*state.backend;
    let token = guard::token(backend, &ROUTE, request.headers())?;
    let filter = EventFilter::read(state, &request)?;
    let after = last(request.headers());
    let Some(token) = token else {
        return Ok(listen(state, filter, None, after));
    };
    let session = match authorize(backend, &token, &filter) {
        Ok(session) => session,
        // This node may not have applied the grant yet.
        Err(_) if backend.barrier().await.is_ok() => authorize(backend, &token, &filter)?,
        Err(error) => return Err(error),
    };
    let admitted = state.reads.stream(session.key);
    let read = admitted.ok_or_else(|| guard::too_many_reads(backend, session.key))?;
    Ok(guard::hold_until_sent(
        listen(state, filter, Some(session), after),
        read,
    ))
}

fn authorize(backend: &dyn Backend, token: &Token, filter: &EventFilter) -> Result<Session, ApiError> {
    let session = token.verify(backend)?;
    let ledger = backend.query();
    let reader = session.reader(&ledger)?;
    // A market's statements and seals are still checked one by one.
    if let Some(asset) = &filter.asset
        && ledger.market(asset).is_none()
    {
        guard::require(&ledger, reader, Part::Values, asset)?;
    }
    Ok(session)
}

fn listen(
    state: &AppState,
    filter: EventFilter,
    session: Option<Session>,
    after: Option<EventId>,
) -> Response {
    let events = state.backend.events();
    let listener = after.map_or_else(|| events.listen(None), |after| events.resume(after));
    let (out, chunks) = mpsc::channel(0);
    let writer = EventWriter {
        backend: Arc::clone(&state.backend),
        filter,
        session,
        out,
        text: String::new(),
        last_event: 0,
        journals: BTreeMap::new(),
        written: Instant::now(),
        changed: None,
        epochs_sent: Instant::now(),
    };
    // Polling the body drives the writer.
    let writer = writer.run(listener).into_stream();
    let end = writer.filter_map(|_| std::future::ready(None));
    let chunks = stream::select(chunks, end).map(Ok::<Bytes, std::convert::Infallible>);
    let mut response = Response::new(Content::from_stream(chunks));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Otherwise nginx holds events back until its buffer is full.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    headers.insert(NOW, HeaderValue::from(state.now().get()));
    response
}

struct Disconnected;

struct EventWriter {
    backend: Arc<dyn Backend>,
    filter: EventFilter,
    /// `None` unless reads are private.
    session: Option<Session>,
    out: mpsc::Sender<Bytes>,
    text: String,
    /// The byte offset of the last event in `text`.
    last_event: usize,
    /// Which journals of the current entry a customer may read. Deciding that takes a pass over the journal.
    journals: BTreeMap<(AssetId, Epoch), bool>,
    /// The time of the last write to the client.
    written: Instant,
    /// The first and last epoch with unreported changes.
    changed: Option<(Epoch, Epoch)>,
    epochs_sent: Instant,
}

impl EventWriter {
    async fn run(mut self, mut listener: Subscription) -> Result<(), Disconnected> {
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
            let due = self.changed.map(|_| self.epochs_sent + EPOCHS_INTERVAL);
            let quiet = (self.written + KEEP_ALIVE).min(Instant::now() + CHECK_EVERY);
            let sent = listener.id();
            let item = timeout_at(due.unwrap_or(quiet).min(quiet), listener.next()).await;
            if let Some(error) = self.denial() {
                self.event(Kind::Denied, &error.detail());
                // With a new token, the client resumes at the entry that it didn't get.
                return self.flush(sent).await;
            }
            match item {
                Err(_) => self.check_connected(sent).await?,
                Ok(None) => return Ok(()),
                Ok(Some(SubscriptionItem::Gap)) => {
                    self.event(
                        Kind::Gap,
                        &events::Position {
                            applied: listener.position(),
                        },
                    );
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
            if self.epochs_sent.elapsed() >= EPOCHS_INTERVAL
                && let Some((first, last)) = self.changed.take()
            {
                self.event(
                    Kind::Epochs,
                    &events::Epochs {
                        first: first.get(),
                        last: last.get(),
                    },
                );
                self.epochs_sent = Instant::now();
            }
            if !self.text.is_empty() || self.written.elapsed() >= KEEP_ALIVE {
                self.flush(listener.id()).await?;
            }
        }
    }

    /// Checks the position from which a client resumes. If it is beyond the cluster's commit index, the history was rolled back.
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
            None if self.written.elapsed() >= KEEP_ALIVE => self.backend.barrier().await,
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

    /// Whether the reader's grants allow an event now.
    fn allows(&self, test: impl FnOnce(Reader, &Ledger) -> bool) -> bool {
        self.session
            .is_none_or(|session| test(Reader::Key(session.key), &self.backend.query()))
    }

    fn reads_journal(&mut self, asset: &AssetId, epoch: Epoch) -> bool {
        let Some(session) = self.session else { return true };
        let reader = Reader::Key(session.key);
        let ledger = self.backend.query();
        if !reader.is_customer_of(&ledger, asset) {
            return reader.reads(&ledger, Part::Whole, asset);
        }
        *self.journals.entry((asset.clone(), epoch)).or_insert_with(|| {
            reader.reads(&ledger, Part::Whole, asset) && !reader.is_withheld(&ledger, asset, epoch)
        })
    }

    fn event(&mut self, kind: Kind, data: &impl Serialize) {
        let name = match KINDS.iter().find(|(_, known)| *known == kind) {
            Some(_) if !self.filter.wants(kind) => return,
            Some((name, _)) => *name,
            None if kind == Kind::Denied => "denied",
            None if kind == Kind::Unavailable => "unavailable",
            None => "gap",
        };
        // Serializing can't fail, because all map keys are strings. Compact JSON has no line breaks, so it fits one `data` line.
        let data = serde_json::to_string(data).unwrap_or_default();
        self.last_event = self.text.len();
        self.text.push_str(&format!("event: {name}\ndata: {data}\n\n"));
    }

    /// Sends the buffered events, with `id` as the id of its last event.
    async fn flush(&mut self, id: EventId) -> Result<(), Disconnected> {
        let mut text = std::mem::take(&mut self.text);
        // Remove the blank line that ends the last event, so that the id becomes a field of that event.
        if text.pop().is_none() && self.filter.positions {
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
        if self.last_event < CHUNK_BYTES {
            return Ok(());
        }
        let last = self.text.split_off(self.last_event);
        let text = std::mem::replace(&mut self.text, last);
        self.send(text).await
    }

    async fn send(&mut self, text: String) -> Result<(), Disconnected> {
        self.last_event = 0;
        self.written = Instant::now();
        self.out.send(text.into()).await.map_err(|_| Disconnected)
    }

    async fn entry(&mut self, applied: &Applied) -> Result<(), Disconnected> {
        self.journals.clear();
        for event in &applied.events {
            match event {
                Event::Booked { statement } => {
                    self.touch(statement.epoch);
                    self.statement(statement);
                }
                Event::RosterBooked {
                    epoch,
                    index,
                    first,
                    count,
                    ..
                } => {
                    self.touch(*epoch);
                    if self.filter.wants(Kind::Statement) && self.filter.is_of(*epoch) {
                        self.batch(*epoch, *index, *first, *count).await?;
                    }
                }
                Event::Sealed(sealed) => {
                    self.touch(sealed.seal.epoch);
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

    fn touch(&mut self, epoch: Epoch) {
        if self.filter.wants(Kind::Epochs) {
            let (first, last) = self.changed.unwrap_or((epoch, epoch));
            self.changed = Some((first.min(epoch), last.max(epoch)));
        }
    }

    fn statement(&mut self, statement: &Statement) {
        if self.filter.wants(Kind::Statement)
            && self.filter.is_of(statement.epoch)
            && (self.filter.has(&statement.from) || self.filter.has(&statement.to))
            && (self.reads_journal(&statement.from, statement.epoch)
                || self.reads_journal(&statement.to, statement.epoch)
                || statement.meter().is_some_and(|meter| {
                    self.allows(|reader, ledger| reader.reads(ledger, Part::Values, meter))
                }))
        {
            self.event(Kind::Statement, &wire::statement(statement));
        }
    }

    fn seal(&mut self, seal: &Seal, digest: &ledger::Digest, block: u64) {
        if self.filter.wants(Kind::Seal)
            && self.filter.is_of(seal.epoch)
            && self.filter.has(&seal.asset)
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
        if self.filter.is_of(clearing.epoch) && self.filter.has(&clearing.market) {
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
        for begin in (first..end).step_by(READ as usize) {
            let some = READ.min(end - begin);
            let statements: Vec<Statement> = {
                let ledger = self.backend.query();
                ledger.booked(epoch, index, begin, some).collect()
            };
            if statements.len() < some as usize {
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
