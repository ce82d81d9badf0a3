//! Finds what the ledger already has for the meters and epochs of a window.
//!
//! Only epochs and meters that have statements are read, so importing a new period costs a few requests. Many
//! meters and epochs are read together. An epoch that is too large for that is read from each meter's
//! journal.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use gridseal_client::ApiRequest;
use import::{Entry, Stored, Window, tidy};
use protocol::Call;
use protocol::request::asset;
use protocol::request::balancing::{Course, Journal, Metered};
use protocol::request::metering::LastReading;
use protocol::response::books::statement::{Booking, MeteredEpoch};
use session::Session;
use session::sealing::EpochList;

use crate::Error;

/// Requests at once.
const AT_ONCE: usize = 8;
/// Requests at once for single journals, which are small.
const JOURNALS_AT_ONCE: usize = 64;
/// The most that `balancing.metered` takes.
const METERS: usize = 1_000;
const EPOCHS: usize = 64;
/// A batch gets no further epoch once it has this many values.
const VALUES: usize = 10_000;

/// An epoch, and a meter's place in the window.
type Cell = (u64, usize);

/// Reads the ledger for one window.
pub struct Lookup<'a> {
    session: &'a Session,
    window: &'a Window,
    /// The places of the window's meters.
    places: BTreeMap<&'a str, usize>,
    /// The node that answered a linearizable read for this window, so its local state is recent enough.
    recent: String,
    /// The epochs in which anything is booked.
    used: BTreeSet<u64>,
    /// Those of them that need no new seal.
    pub up_to_date: BTreeSet<u64>,
    /// Those of them that have been sealed.
    pub sealed: BTreeSet<u64>,
    /// By meter: the newest epoch with a statement, up to the last that the window has of it.
    newest: Vec<Option<u64>>,
    /// Whether an epoch whose archive file is lost counts as one without values.
    skips_lost_days: bool,
}

/// Splits a window's entries into runs of whole epochs that are read together.
pub fn batches(mut entries: &[Entry]) -> impl Iterator<Item = &[Entry]> {
    std::iter::from_fn(move || {
        let mut length = 0;
        for epoch in entries
            .chunk_by(|one, other| one.epoch == other.epoch)
            .take(EPOCHS)
        {
            length += epoch.len();
            if length >= VALUES {
                break;
            }
        }
        entries.split_off(..length).filter(|batch| !batch.is_empty())
    })
}

impl<'a> Lookup<'a> {
    /// Finds out which of the window's epochs and meters have statements.
    pub async fn new(session: &'a Session, window: &'a Window) -> Result<Self, Error> {
        Self::open(session, window, false).await
    }

    /// The same for epochs around an import's own. A lost day among them must not block the import.
    pub(crate) async fn of_surroundings(session: &'a Session, window: &'a Window) -> Result<Self, Error> {
        Self::open(session, window, true).await
    }

    async fn open(session: &'a Session, window: &'a Window, skips_lost_days: bool) -> Result<Self, Error> {
        let epochs = window.entries.chunk_by(|one, other| one.epoch == other.epoch);
        let list = EpochList::read(session, &Vec::from_iter(epochs.map(|entries| entries[0].epoch))).await?;
        let mut lookup = Self {
            session,
            window,
            places: window.meters.iter().map(|id| &**id).zip(0..).collect(),
            used: list.used.iter().map(|listed| listed.epoch).collect(),
            up_to_date: list.up_to_date(),
            sealed: list.sealed(),
            recent: list.node,
            newest: Vec::new(),
            skips_lost_days,
        };
        let mut last = vec![None; window.meters.len()];
        for entry in window
            .entries
            .iter()
            .filter(|entry| lookup.used.contains(&entry.epoch))
        {
            last[entry.meter] = Some(entry.epoch);
        }
        let newest = last
            .into_iter()
            .enumerate()
            .map(|(meter, last)| lookup.find_newest(meter, last));
        lookup.newest = stream::iter(newest).buffered(AT_ONCE).try_collect().await?;
        Ok(lookup)
    }

    /// The totals for one of the [`batches`]. Cells without any may be missing.
    pub async fn totals(&self, entries: &[Entry]) -> Result<BTreeMap<Cell, Stored>, Error> {
        let wanted = entries.iter().filter(|entry| self.may_be_known(entry));
        let mut groups = BTreeMap::<usize, Vec<Cell>>::new();
        for entry in wanted {
            groups
                .entry(entry.meter / METERS)
                .or_default()
                .push((entry.epoch, entry.meter));
        }
        let mut totals = BTreeMap::new();
        for mut cells in groups.into_values() {
            cells.dedup();
            let mut rest = &cells[..];
            while !rest.is_empty() {
                rest = &rest[self.read_some(rest, &mut totals).await?..];
            }
        }
        Ok(totals)
    }

    /// Reads at least the first epoch of these ascending cells, and returns how many cells are done.
    async fn read_some(&self, cells: &[Cell], totals: &mut BTreeMap<Cell, Stored>) -> Result<usize, Error> {
        let up_to = |last: u64| cells.partition_point(|(epoch, _)| *epoch <= last);
        let found = self.read_together(cells).await?;
        let Some(last) = found.last() else {
            return self.read_singly(&cells[..up_to(cells[0].0)], totals).await;
        };
        for MeteredEpoch {
            epoch, statements, ..
        } in &found
        {
            for amount in statements {
                let meter = self.places.get(&*amount.meter).ok_or(Error::UnaskedMeter)?;
                let stored = totals.entry((*epoch, *meter)).or_default();
                stored.add(&amount.label, amount.drawn, amount.co2eq);
            }
        }
        Ok(up_to(last.epoch))
    }

    /// The statements of as many of the first epochs as fit into a response.
    async fn read_together(&self, cells: &[Cell]) -> Result<Vec<MeteredEpoch>, Error> {
        let (mut epochs, meters): (Vec<u64>, BTreeSet<usize>) = cells.iter().copied().unzip();
        epochs.dedup();
        let meters: Vec<String> = meters
            .iter()
            .map(|meter| self.window.meters[*meter].to_string())
            .collect();
        let request = Metered::new(meters, epochs);
        let found = self.ask(&request).await?.unwrap_or_default();
        let covered: Vec<u64> = found.iter().map(|listed| listed.epoch).collect();
        if request.epochs.starts_with(&covered) {
            Ok(found)
        } else {
            Err(Error::UnaskedEpochs)
        }
    }

    /// Reads each cell's journal, and returns their number.
    async fn read_singly(&self, cells: &[Cell], totals: &mut BTreeMap<Cell, Stored>) -> Result<usize, Error> {
        let read = |(epoch, meter): Cell| self.read_journal(&self.window.meters[meter], epoch);
        let journals = stream::iter(cells.iter().copied())
            .map(read)
            .buffered(JOURNALS_AT_ONCE);
        let stored: Vec<Stored> = journals.try_collect().await?;
        totals.extend(cells.iter().copied().zip(stored));
        Ok(cells.len())
    }

    /// What one meter has in any epoch, according to its own journal.
    pub async fn read_journal(&self, id: &str, epoch: u64) -> Result<Stored, Error> {
        let journal = self.ask(&Journal::new(id, epoch)).await?;
        let mut totals = Stored::default();
        for statement in journal.into_iter().flat_map(|journal| journal.statements) {
            if metered_by(&statement).is_some_and(|meter| meter == id) {
                // A reversal swaps sender and receiver, so the direction gives the sign.
                let is_receiver = statement.meter.as_ref() == Some(&statement.to);
                let sign = if is_receiver { 1 } else { -1 };
                totals.add(&statement.label, sign * statement.energy, sign * statement.co2eq);
            }
        }
        Ok(totals)
    }

    /// Whether the ledger has a register reading of a meter.
    pub(crate) async fn has_reading(&self, id: &str) -> Result<bool, Error> {
        Ok(self.ask(&LastReading::new(id)).await?.flatten().is_some())
    }

    fn may_be_known(&self, entry: &Entry) -> bool {
        self.newest[entry.meter] >= Some(entry.epoch) && self.used.contains(&entry.epoch)
    }

    async fn find_newest(&self, meter: usize, last: Option<u64>) -> Result<Option<u64>, Error> {
        let Some(last) = last else { return Ok(None) };
        let request = Course::new(&self.window.meters[meter]).before(last + 1).limit(1);
        let course = self.ask(&request).await?;
        Ok(course.and_then(|course| Some(course.first()?.epoch)))
    }

    /// `None` if the asset is unknown, or a lost day is skipped.
    async fn ask<R: Call>(&self, request: &R) -> Result<Option<R::Response>, Error> {
        // Try a local read first, which needs no round trip to the other nodes, and decode it directly from
        // the bytes.
        let ask = ApiRequest::of(request);
        let node = (0..self.session.len()).find(|node| self.session.address(*node) == self.recent);
        if let Ok(reply) = self.session.send(node.unwrap_or(0), &ask.clone().local()).await?
            && reply.is_ok()
        {
            return Ok(Some(reply.decode()?));
        }
        let answer = self.session.call(0, &ask).await?;
        if answer.code() == "unknown_asset" || self.skips_lost_days && answer.code() == "archive_damaged" {
            return Ok(None);
        }
        Ok(Some(answer.parse(R::NAME)?))
    }
}

/// The meter that measured a statement, in the form of the window's ids.
fn metered_by(statement: &Booking) -> Option<Cow<'_, str>> {
    statement
        .meter
        .as_deref()
        .filter(|_| &*statement.kind == "metered")
        .map(tidy)
}

/// The meters that nobody has set up. Each takes a request.
pub async fn new_meters<'m>(
    session: &Session,
    meters: impl Iterator<Item = &'m str>,
) -> Result<Vec<&'m str>, session::Error> {
    let check = |meter| async move {
        let answer = session.call(0, &ApiRequest::of(&asset::Get::new(meter))).await?;
        let is_new = answer.code() == "unknown_asset";
        Ok::<_, session::Error>(is_new.then_some(meter))
    };
    let found: Vec<Option<&str>> = stream::iter(meters)
        .map(check)
        .buffered(AT_ONCE)
        .try_collect()
        .await?;
    Ok(found.into_iter().flatten().collect())
}
