//! Validates the lists `meter`, `ppa` and `change`, so that the cluster has no reason to refuse any of their
//! requests.

use std::path::Path;

use ledger::model::contract::WHOLE_SHARE;
use serde::Deserialize;
use toml::{Spanned, Value};

use super::amounts::read_energy;
use super::day::{self, Day};
use super::meter_list::{MeterEntry, MeterList, read_node};
use super::{Change, ChangeKind, Delivery, EPOCH_INTERVAL_MS, MAX_WH, Ppa, Sources, Trade, names};
use crate::faults::clock::is_time_of_day;
use crate::faults::duration::{DurationText, duration, read_duration};
use crate::scenario::mistake::Mistake;

/// The limit of each list's length.
const MAX_ENTRIES: usize = 200;
/// The limit of meters times epochs, and of PPAs times epochs. The final checks hold every journal of every
/// node in memory.
const MAX_VALUES: u64 = 20_000;
/// 10,000 ct per kWh.
const MAX_PRICE: i64 = 100_000_000;
/// A request may be repeated throughout a run, and the ledger remembers its idempotency key for only fifteen
/// minutes.
pub(crate) const MAX_DURATION_MS: u64 = 600_000;
/// The latest start, for the same reason.
const MAX_START_MS: u64 = 180_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PpaEntry {
    id: Option<String>,
    seller: String,
    buyer: String,
    energy: Value,
    price: Value,
    #[serde(default)]
    delivery: Delivery,
    share: Option<Value>,
    energy_total: Option<Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeEntry {
    at: DurationText,
    node: u64,
    /// A number, or the time of day at which the epoch begins.
    from_epoch: Option<Value>,
    ppa: Option<String>,
    price: Option<Value>,
    energy: Option<Value>,
    #[serde(default)]
    end: bool,
    order: Option<Vec<String>>,
}

/// What a scenario file says about its trade, before validation.
pub(crate) struct Lists<'a> {
    pub(crate) meters: &'a [Spanned<MeterEntry>],
    pub(crate) ppas: &'a [Spanned<PpaEntry>],
    pub(crate) changes: &'a [Spanned<ChangeEntry>],
    pub(crate) start: Option<&'a Spanned<DurationText>>,
    pub(crate) day: Option<&'a Day>,
    /// The folder to which the meters' paths are relative.
    pub(crate) folder: &'a Path,
    pub(crate) nodes: u64,
    pub(crate) duration_ms: u64,
}

impl Lists<'_> {
    /// Returns `None` if the file has no trade.
    pub(crate) fn read(&self) -> Result<Option<Trade>, Mistake> {
        if self.meters.is_empty() {
            return self.check_empty().map(|()| None);
        }

        let start_ms = read_start(self.start)?;
        let epochs = self.count_epochs(start_ms)?;
        check_length("meter", self.meters, epochs)?;
        check_length("ppa", self.ppas, epochs)?;
        check_length("change", self.changes, 1)?;

        let mut trade = Trade {
            start_ms,
            epochs,
            meters: Vec::new(),
            ppas: Vec::new(),
            changes: Vec::new(),
            test_writes: None,
            sources: Sources::default(),
        };
        let meters = MeterList {
            entries: self.meters,
            day: self.day,
            folder: self.folder,
            nodes: self.nodes,
        };
        meters.add_to(&mut trade)?;
        trade.sources.notes.extend(self.day.map(Day::note));
        trade.sources.moments = self.day.map(Day::moments).unwrap_or_default();

        for entry in self.ppas {
            let given_id = entry.get_ref().id.clone();
            let id = given_id.unwrap_or_else(|| self.unused_ppa_id(&trade));
            let ppa = read_ppa(id, entry.get_ref(), &trade);
            trade.ppas.push(ppa.map_err(|what| Mistake::at(entry, what))?);
        }

        let mut changes = Vec::new();
        for entry in self.changes {
            let change = self.read_change(entry.get_ref(), &trade);
            changes.push((change.map_err(|what| Mistake::at(entry, what))?, entry));
        }
        changes.sort_by_key(|(change, _)| change.at_ms);
        for (change, entry) in changes {
            check_sequence(&change, &trade).map_err(|what| Mistake::at(entry, what))?;
            trade.changes.push(change);
        }
        Ok(Some(trade))
    }

    /// The id of the trade's next PPA if its entry has none. It is numbered by its position, unless the file
    /// uses that id elsewhere.
    fn unused_ppa_id(&self, trade: &Trade) -> String {
        let mut number = trade.ppas.len() + 1;
        loop {
            let id = format!("ppa-{number}");
            let mut given_ids = self.ppas.iter().flat_map(|entry| &entry.get_ref().id);
            if trade.find_ppa(&id).is_err() && !given_ids.any(|given| *given == id) {
                return id;
            }
            number += 1;
        }
    }

    fn check_empty(&self) -> Result<(), Mistake> {
        let what =
            "a trade needs meters; add a list such as `meter = [{ name = \"roof\", node = 1, wh = -400 }]`";
        match (self.ppas, self.changes, self.start) {
            ([ppa, ..], ..) => Err(Mistake::at(ppa, what)),
            (_, [change, ..], _) => Err(Mistake::at(change, what)),
            (.., Some(start)) => Err(Mistake::at(start, what)),
            _ => Ok(()),
        }
    }

    /// The length of the day, or else of the first list of values. Without either, there are as many epochs
    /// as fit into the scenario.
    fn count_epochs(&self, start_ms: u64) -> Result<u64, Mistake> {
        let fitting = self.duration_ms.saturating_sub(start_ms + 1) / EPOCH_INTERVAL_MS;

        // A mistake is reported at the entry that decides the number, or else at the first.
        let mut entry = &self.meters[0];
        let epochs = if let Some(day) = self.day {
            day.epochs()
        } else {
            let mut meters = self.meters.iter();
            entry = meters
                .find(|meter| meter.get_ref().listed_epochs().is_some())
                .unwrap_or(entry);
            entry.get_ref().listed_epochs().unwrap_or(fitting.max(1))
        };

        if epochs == 0 {
            return Err(Mistake::at(
                entry,
                "`wh` is empty; expected a value for each epoch",
            ));
        }
        if epochs > fitting {
            let needed = duration(start_ms + (epochs + 1) * EPOCH_INTERVAL_MS);
            let what = format!(
                "epoch {epochs} would be reported after the end; write `duration = \"{needed}\"` or more"
            );
            return Err(Mistake::at(entry, what));
        }
        Ok(epochs)
    }

    fn read_change(&self, entry: &ChangeEntry, trade: &Trade) -> Result<Change, String> {
        let at_ms = day::read_moment(self.day, &entry.at.0)?;
        if at_ms >= self.duration_ms {
            return Err(format!(
                "`at` is `{}`; expected a time before `duration`, {}",
                entry.at.0,
                duration(self.duration_ms)
            ));
        }

        let from_epoch = match &entry.from_epoch {
            Some(Value::String(text)) if is_time_of_day(text) => Some(day::read_epoch(self.day, text)?),
            Some(Value::Integer(epoch)) => u64::try_from(*epoch).ok(),
            _ => None,
        };
        let Some(from_epoch) = from_epoch.filter(|epoch| (1..=trade.epochs).contains(epoch)) else {
            return Err(format!(
                "a change needs `from_epoch`, the first epoch to which it applies; expected 1 to {}",
                trade.epochs
            ));
        };
        Ok(Change {
            at_ms,
            node: read_node(entry.node, self.nodes)?,
            from_epoch,
            kind: read_kind(entry, trade)?,
        })
    }
}

impl Trade {
    fn find_ppa(&self, id: &str) -> Result<usize, String> {
        names::find("PPA", id, self.ppas.iter().map(|ppa| &ppa.id))
    }
}

/// Reads `trade_from`.
pub(crate) fn read_start(start: Option<&Spanned<DurationText>>) -> Result<u64, Mistake> {
    let Some(start) = start else {
        return Ok(0);
    };
    match read_duration(&start.get_ref().0) {
        Ok(start_ms @ ..=MAX_START_MS) => Ok(start_ms),
        Ok(_) => Err(Mistake::at(
            start,
            "`trade_from` is too late; expected at most `3m`",
        )),
        Err(what) => Err(Mistake::at(start, what)),
    }
}

fn check_length<T>(list: &str, entries: &[Spanned<T>], epochs: u64) -> Result<(), Mistake> {
    let count = entries.len();
    if let Some(entry) = entries.get(MAX_ENTRIES) {
        return Err(Mistake::at(
            entry,
            format!("`{list}` has {count} entries; expected at most {MAX_ENTRIES}"),
        ));
    }
    if count as u64 * epochs > MAX_VALUES {
        let max_epochs = MAX_VALUES / count as u64;
        let what = format!(
            "the trade has {epochs} epochs; expected at most {max_epochs} with {count} entries in `{list}`"
        );
        return Err(Mistake::at(&entries[0], what));
    }
    Ok(())
}

fn read_ppa_energy(value: &Value) -> Result<i64, String> {
    match value.as_str().map(read_energy) {
        Some(Ok(wh @ ..=MAX_WH)) => Ok(wh),
        _ => Err(format!(
            "`energy` is {value}; expected whole watt-hours up to 1 GWh with a unit, such as \"600Wh\" or \"1.5kWh\""
        )),
    }
}

fn read_total(value: &Value) -> Result<i64, String> {
    match value.as_str().map(read_energy) {
        Some(Ok(wh @ 1..=MAX_WH)) => Ok(wh),
        _ => Err(format!(
            "`energy_total` is {value}; expected whole watt-hours from 1 Wh to 1 GWh with a unit, such as \"40kWh\""
        )),
    }
}

fn read_price(value: &Value) -> Result<i64, String> {
    let text = value.as_str().unwrap_or_default();
    match formatting::quantity::price(text) {
        Ok(price) if (-MAX_PRICE..=MAX_PRICE).contains(&price) => Ok(price),
        _ => Err(format!(
            "`price` is {value}; expected up to 10000 cents per kWh, such as \"20ct\" or \"200EUR/MWh\""
        )),
    }
}

fn read_ppa(id: String, entry: &PpaEntry, trade: &Trade) -> Result<Ppa, String> {
    names::check(&id)?;
    if id.contains('@') {
        return Err(format!(
            "the id {id:?} has an `@`, which marks the versions of a PPA; choose another"
        ));
    }
    if trade.find_ppa(&id).is_ok() {
        return Err(format!("the id {id:?} is taken; choose another"));
    }
    if trade.find_meter(&entry.seller)? == trade.find_meter(&entry.buyer)? {
        return Err(format!(
            "{:?} is both seller and buyer; expected two meters",
            entry.seller
        ));
    }

    Ok(Ppa {
        id,
        seller: entry.seller.clone(),
        buyer: entry.buyer.clone(),
        energy_wh: read_ppa_energy(&entry.energy)?,
        total_wh: entry.energy_total.as_ref().map(read_total).transpose()?,
        price: read_price(&entry.price)?,
        delivery: entry.delivery,
        share: read_share(entry, trade)?,
    })
}

/// Also checks that a shared PPA fits its seller's pool, as `gridseal ppa add` does.
fn read_share(entry: &PpaEntry, trade: &Trade) -> Result<Option<u32>, String> {
    let read = |value: &Value| {
        let share = formatting::quantity::share(value.as_str().unwrap_or_default());
        share.map_err(|why| format!("`share` is {value}; {why}, in quotes"))
    };
    let share = entry.share.as_ref().map(read).transpose()?;
    if entry.delivery != Delivery::Shared {
        if share.is_some() {
            return Err("`share` needs `delivery = \"shared\"`".to_owned());
        }
        return Ok(None);
    }

    let mut total = share.unwrap_or(0);
    for (_, member) in trade.pool(&entry.seller) {
        if member.share.is_some() != share.is_some() {
            return Err(format!(
                "this PPA and {:?} would form two pools; give all shared PPAs of a seller a `share`, or none",
                member.id
            ));
        }
        total += member.share.unwrap_or(0);
    }
    if total > WHOLE_SHARE {
        return Err(format!(
            "the shares of {:?} add up to {} %; expected at most 100 %",
            entry.seller,
            formatting::short_decimal(total, 4, 0)
        ));
    }
    Ok(share)
}

fn read_kind(entry: &ChangeEntry, trade: &Trade) -> Result<ChangeKind, String> {
    let has_terms = entry.price.is_some() || entry.energy.is_some();
    match (&entry.ppa, &entry.order) {
        (Some(id), None) if has_terms && !entry.end => Ok(ChangeKind::Terms {
            ppa: trade.find_ppa(id)?,
            price: entry.price.as_ref().map(read_price).transpose()?,
            energy_wh: entry.energy.as_ref().map(read_ppa_energy).transpose()?,
        }),
        (Some(id), None) if !has_terms && entry.end => Ok(ChangeKind::End { ppa: trade.find_ppa(id)? }),
        (None, Some(ids)) if !has_terms && !entry.end => read_order(ids, trade),
        _ => Err("a change does one thing; expected `ppa` with `price` or `energy`, `ppa` with `end = true`, or `order`".to_owned()),
    }
}

fn read_order(ids: &[String], trade: &Trade) -> Result<ChangeKind, String> {
    let first = ids
        .first()
        .ok_or("`order` is empty; expected the PPAs that come first")?;
    let seller = &trade.ppas[trade.find_ppa(first)?].seller;
    if let [(_, one), (_, other), ..] = Vec::from_iter(trade.pool(seller))[..] {
        return Err(format!(
            "any `order` of {seller:?} would split the pool of {:?} and {:?}; remove this change, and list the PPAs in the order that you want",
            one.id, other.id
        ));
    }

    let mut order = Vec::new();
    for id in ids {
        let ppa = trade.find_ppa(id)?;
        if order.contains(&ppa) {
            return Err(format!("`order` has {id:?} twice; expected each PPA once"));
        }
        if trade.ppas[ppa].seller != *seller {
            return Err(format!(
                "{first:?} and {id:?} have different sellers; write a change for each seller"
            ));
        }
        order.push(ppa);
    }
    Ok(ChangeKind::Order(order))
}

/// Checks that a change doesn't undo an earlier one, which `gridseal ppa` refuses too.
fn check_sequence(change: &Change, trade: &Trade) -> Result<(), String> {
    let mut earlier = trade.changes.iter();
    let Some(previous) = earlier.rfind(|other| trade.subject(other) == trade.subject(change)) else {
        return Ok(());
    };

    let at = duration(previous.at_ms);
    if matches!(previous.kind, ChangeKind::End { .. }) {
        return Err(format!(
            "the change at {at} has ended this PPA; expected its end to be its last change"
        ));
    }
    if change.from_epoch < previous.from_epoch {
        return Err(format!(
            "this would undo the change at {at}; expected a `from_epoch` of at least {}",
            previous.from_epoch
        ));
    }
    Ok(())
}
