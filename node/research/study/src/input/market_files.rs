//! Reads the auction's files of bids and forecasts. Each is read once, however many variants name it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use market::auction::{self, Auction, MAX_ENERGY, Order, Pricing, Side};
use meters::Clock;

use crate::input::community::Community;
use crate::input::community::market::{Bids, Forecast};
use crate::input::rows::{self, Cell, Line, invalid};
use crate::input::timeline::Timeline;
use crate::{CommunityError, Error};

/// Orders in all files: 40 bytes each.
pub(crate) const MAX_ORDERS: usize = 20_000_000;
/// Forecast values in all files: 4 bytes each.
const MAX_FORECASTS: usize = 250_000_000;
/// Marks a forecast that has not been read.
const MISSING: i32 = i32::MIN;

/// The files that have been read, by their paths in the community file.
#[derive(Clone, Debug, Default)]
pub(crate) struct MarketFiles {
    /// What the paths are relative to.
    pub(crate) folder: PathBuf,
    bids: BTreeMap<PathBuf, Arc<Orders>>,
    forecasts: BTreeMap<PathBuf, Arc<Forecasts>>,
}

/// The orders within a study, sorted by epoch, then member, then line.
#[derive(Debug)]
pub(crate) struct Orders {
    rows: Vec<(u64, Line, Order)>,
    /// Watt-hours in all.
    pub(crate) energy: i128,
    /// The largest absolute price.
    pub(crate) largest: i64,
}

/// Each member's expected use minus production, in watt-hours.
#[derive(Debug)]
pub(crate) struct Forecasts {
    first: u64,
    members: usize,
    /// By epoch and member.
    net: Vec<i32>,
    /// The sum of the absolute values.
    pub(crate) energy: i128,
}

impl MarketFiles {
    /// Reads the files that a variant names, unless they are known.
    pub(crate) fn read(&mut self, community: &Community, timeline: &Timeline) -> Result<(), Error> {
        let Some(market) = &community.market else {
            return Ok(());
        };
        if let Bids::File(name) = &market.bids {
            let path = self.folder.join(name);
            if !self.bids.contains_key(name) {
                let room = MAX_ORDERS - self.bids.values().map(|orders| orders.rows.len()).sum::<usize>();
                let orders = Orders::read(&path, community, &timeline.epochs, room)?;
                self.bids.insert(name.clone(), Arc::new(orders));
            }
            self.bids[name].check_membership(&path, community, timeline)?;
        }
        if let Forecast::File(name) = &market.forecast
            && !self.forecasts.contains_key(name)
        {
            let room = MAX_FORECASTS / (self.forecasts.len() + 1);
            let forecasts = Forecasts::read(&self.folder.join(name), community, &timeline.epochs, room)?;
            self.forecasts.insert(name.clone(), Arc::new(forecasts));
        }
        Ok(())
    }

    pub(crate) fn bids(&self, name: &Path) -> Result<Arc<Orders>, CommunityError> {
        self.bids.get(name).cloned().ok_or_else(|| unread(name))
    }

    pub(crate) fn forecasts(&self, name: &Path) -> Result<Arc<Forecasts>, CommunityError> {
        self.forecasts.get(name).cloned().ok_or_else(|| unread(name))
    }
}

fn unread(name: &Path) -> CommunityError {
    CommunityError::new(format!(
        "{} was not read for these meter values: use `Study::run` or `Study::compare`",
        name.display()
    ))
}

impl Orders {
    fn read(path: &Path, community: &Community, epochs: &Range<u64>, room: usize) -> Result<Self, Error> {
        let mut rows = Vec::new();
        rows::read(path, community, ["side", "energy_wh", "price"], |row| {
            let order = Order {
                member: row.member,
                side: match row.cells[0] {
                    Cell::Text("bid") => Side::Bid,
                    Cell::Text("offer") => Side::Offer,
                    other => return Err(format!("{other} is no side; expected bid or offer")),
                },
                energy: row.cells[1].watt_hours(0, MAX_ENERGY)?,
                price: row.cells[2].price()?,
            };
            if epochs.contains(&row.epoch) {
                rows.push((row.epoch, row.line, order));
            }
            if rows.len() > room {
                Err(format!(
                    "a study takes at most {MAX_ORDERS} orders; study a shorter period"
                ))
            } else {
                Ok(())
            }
        })?;
        if rows.is_empty() {
            let clock = Clock::of(community.time_zone.as_deref());
            let [from, until] = [epochs.start, epochs.end].map(|epoch| clock.moment(epoch));
            let reason =
                format!("no order falls within the meter values, {from} to {until}; check the times");
            return Err(invalid(path, 1, reason));
        }
        rows.sort_unstable_by_key(|(epoch, line, order)| (*epoch, order.member, *line));
        let orders = || rows.iter().map(|(.., order)| order);
        let all = Self {
            energy: orders().map(|order| i128::from(order.energy)).sum(),
            largest: orders().map(|order| order.price.abs()).max().unwrap_or(0),
            rows,
        };
        all.check_books(path, community)?;
        Ok(all)
    }

    /// Clears each book once, so that trading can't fail later.
    fn check_books(&self, path: &Path, community: &Community) -> Result<(), Error> {
        let mut auction = Auction::default();
        for rows in self.rows.chunk_by(|one, other| one.0 == other.0) {
            let book: Vec<Order> = rows.iter().map(|(.., order)| *order).collect();
            match auction.clear(&book, Pricing::PayAsBid, 0) {
                Ok(_) => {}
                Err(auction::Error::SelfCrossing { bid, offer }) => {
                    let reason = format!(
                        "{}'s bid crosses its own offer in {}; a member's bids must be below all its offers",
                        community.member[book[bid].member as usize].name,
                        rows::place(path, rows[offer].1)
                    );
                    return Err(invalid(path, rows[bid].1, reason));
                }
                Err(error) => return Err(invalid(path, rows[0].1, error.to_string())),
            }
        }
        Ok(())
    }

    fn check_membership(&self, path: &Path, community: &Community, timeline: &Timeline) -> Result<(), Error> {
        for (epoch, line, order) in &self.rows {
            let member = order.member as usize;
            let date = timeline.day(*epoch).date;
            if order.energy > 0 && !community.member[member].terms.period.contains(date) {
                let name = &community.member[member].name;
                let reason =
                    format!("{name} is no member on {date}; remove the order, or change `from` or `until`");
                return Err(invalid(path, *line, reason));
            }
        }
        Ok(())
    }

    /// Returns the watt-hours of the largest book.
    pub(crate) fn largest_book(&self) -> i64 {
        let books = self.rows.chunk_by(|one, other| one.0 == other.0);
        books
            .map(|rows| rows.iter().map(|row| row.2.energy).sum())
            .max()
            .unwrap_or(0)
    }

    /// Returns the book of an epoch.
    pub(crate) fn at(&self, epoch: u64) -> impl Iterator<Item = Order> {
        let rows = &self.rows[self.rows.partition_point(|row| row.0 < epoch)..];
        rows.iter().take_while(move |row| row.0 == epoch).map(|row| row.2)
    }
}

impl Forecasts {
    fn read(path: &Path, community: &Community, epochs: &Range<u64>, room: usize) -> Result<Self, Error> {
        let members = community.member.len();
        let clock = Clock::of(community.time_zone.as_deref());
        let count = members.saturating_mul(epochs.clone().count());
        if count > room {
            let reason =
                format!("a study takes at most {MAX_FORECASTS} forecast values; study a shorter period");
            return Err(invalid(path, 1, reason));
        }
        let place = |index: usize| {
            let time = clock.moment(epochs.start + (index / members) as u64);
            format!("{} at {time}", community.member[index % members].name)
        };
        let mut net = vec![MISSING; count];
        let mut last = 1;
        rows::read(path, community, ["net_wh"], |row| {
            let value = row.cells[0].watt_hours(-2_000_000_000, 2_000_000_000)?;
            last = row.line;
            if epochs.contains(&row.epoch) {
                let index = (row.epoch - epochs.start) as usize * members + row.member as usize;
                if std::mem::replace(&mut net[index], value as i32) != MISSING {
                    return Err(format!("a second forecast for {}; remove one", place(index)));
                }
            }
            Ok(())
        })?;
        if let Some(index) = net.iter().position(|value| *value == MISSING) {
            let reason = format!(
                "the file ends without a forecast for {}; add a row for each member and quarter-hour",
                place(index)
            );
            return Err(invalid(path, last, reason));
        }
        Ok(Self {
            first: epochs.start,
            members,
            energy: net.iter().map(|value| i128::from(value.abs())).sum(),
            net,
        })
    }

    /// Returns a member's forecast for an epoch of the study.
    pub(crate) fn at(&self, epoch: u64, member: usize) -> i64 {
        self.net[(epoch - self.first) as usize * self.members + member].into()
    }
}
