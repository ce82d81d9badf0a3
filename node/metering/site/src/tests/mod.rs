//! A site with one register, and models of its disk and of the ledger.

mod edits;
mod examples;
mod folders;
mod laws;
mod recovery;
mod steps;
mod upgrade;

use std::collections::BTreeMap;

use ledger::model::estimate::Estimates;

use crate::{Definition, Due, Event, Plan, Progress, Site, When};

const MINUTE: i64 = 60_000;
const EPOCH: i64 = 15 * MINUTE;
const START: i64 = 1_900_000 * EPOCH;
/// A time after all readings.
const LATER: i64 = START + 10_000 * EPOCH;
const LABEL: &str = "drawn";

/// A total, the value that is sent for it, and its marks.
type Request = (Due, i64, Vec<String>);

struct Rig {
    site: Site,
    file: Vec<u8>,
    ledger: BTreeMap<i64, Vec<(String, i64)>>,
}

impl Rig {
    fn new() -> Self {
        Rig::named("test")
    }

    fn named(name: &str) -> Self {
        let mut site = Site::new(name.to_owned(), EPOCH);
        site.define(&Definition {
            meter: "m".to_owned(),
            label: LABEL.to_owned(),
            is_fed_in: false,
            max_watts: 12_000,
        });
        Rig {
            file: site.snapshot(),
            site,
            ledger: BTreeMap::new(),
        }
    }

    fn with(readings: &[(i64, i64)]) -> Self {
        let mut rig = Rig::new();
        readings.iter().for_each(|reading| rig.read(*reading));
        rig
    }

    /// Records and saves a reading, whose time counts from `START`.
    fn read(&mut self, (time_ms, wh): (i64, i64)) {
        self.site.record(0, wh, When::At(START + time_ms), LATER);
        self.save();
    }

    fn save(&mut self) {
        self.file.extend(self.site.take_unsaved().unwrap_or_default());
    }

    fn restart(&mut self) {
        self.site = Site::restore(&self.file).unwrap();
        self.file = self.site.snapshot();
    }

    /// Sets a total as the ledger does.
    fn set(&mut self, epoch: i64, label: &str, drawn: i64) {
        let journal = self.ledger.entry(epoch).or_default();
        let old = journal
            .iter()
            .filter(|row| row.0 == label)
            .map(|row| row.1)
            .reduce(|sum, row| sum + row);
        if old != Some(drawn) {
            journal.push((label.to_owned(), drawn - old.unwrap_or(0)));
        }
    }

    fn book(&mut self, (due, drawn, marks): &Request) {
        self.set(due.epoch, LABEL, *drawn);
        marks.iter().for_each(|mark| self.set(due.epoch, mark, 0));
    }

    /// Returns the requests for what is due, which have yet to reach the ledger.
    fn send(&mut self, now_ms: i64) -> Vec<Request> {
        let mut requests = Vec::new();
        let all_due = self.site.due(now_ms, true);
        self.site.balance_gaps(&all_due, &self.ledger, &[]);
        for due in all_due {
            match self
                .site
                .plan(&due, self.ledger.entry(due.epoch).or_default(), &[])
            {
                Plan::Send { drawn, mark, .. } => {
                    self.site.progress(&due, Progress::Sending, now_ms);
                    let folder_mark = self.site.folder_mark(&due, drawn, &self.ledger[&due.epoch]);
                    requests.push((due, drawn, mark.into_iter().chain(folder_mark).collect()));
                }
                Plan::Known | Plan::Outranked => self.site.progress(&due, Progress::Unneeded, now_ms),
                Plan::Overlaps(_) | Plan::Conflicts(_) => {}
            }
        }
        self.save();
        requests
    }

    fn deliver(&mut self, now_ms: i64) {
        for request in self.send(now_ms) {
            self.book(&request);
            self.site.progress(&request.0, Progress::Booked, now_ms);
        }
    }

    /// Delivers everything. Returns the ledger's epochs, counted from `START`, with their energy and whether
    /// it is an estimate.
    fn totals(&mut self) -> Vec<(i64, i64, bool)> {
        self.deliver(LATER + 4 * EPOCH);
        let totals = self.ledger.iter().map(|(epoch, journal)| {
            let mut estimates = Estimates::default();
            journal
                .iter()
                .for_each(|(label, drawn)| estimates.add(label, *drawn));
            (
                epoch - START / EPOCH,
                journal.iter().map(|row| row.1).sum(),
                estimates.any(),
            )
        });
        totals.collect()
    }

    fn sum(&mut self) -> i64 {
        self.totals().iter().map(|total| total.1).sum()
    }

    fn events(&mut self) -> Vec<Event> {
        self.site.due(LATER, true);
        self.site
            .take_irregularities()
            .iter()
            .map(|(_, found)| found.event)
            .collect()
    }
}
