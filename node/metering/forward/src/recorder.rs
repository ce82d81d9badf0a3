//! The state that the source, the courier and the metrics share: the site, its folder, its clock and the
//! report.
//!
//! Others may read the site and the report. All changes go through the methods here, and are durable after
//! [`Recorder::save`].

use std::collections::BTreeMap;
use std::ops::Range;

use site::{Consent, Due, Edit, Event, Journals, LedgerId, Progress, Site, When};

use crate::clock::{Clock, SKEW_MS, show};
use crate::config::Config;
use crate::input::{Arrival, Input, name};
use crate::payload::{self, excerpt};
use crate::report::{Backlog, Report};
use crate::store::Store;

/// A topic without any message for this long after the start is reported. Tasmota reports every five minutes.
const UNHEARD_MS: i64 = 11 * 60_000;
/// The number of such topics that are named.
const NAMED: usize = 5;

/// Where readings go.
pub(crate) enum Output {
    Folder(Store),
    /// A dry run prints them.
    Print(fn(&str)),
}

#[derive(Default)]
struct Topic {
    /// Positions in `inputs`.
    inputs: Vec<usize>,
    /// Whether it has had a message, or has been reported for having none.
    is_accounted: bool,
}

pub(crate) struct Recorder {
    site: Site,
    clock: Clock,
    report: Report,
    inputs: Vec<Input>,
    topics: BTreeMap<Vec<u8>, Topic>,
    output: Output,
    started_ms: i64,
    /// Whether the clock has been compared with the cluster's.
    is_clock_checked: bool,
}

impl Recorder {
    pub(crate) fn new(config: &Config, mut site: Site, output: Output) -> Self {
        let mut inputs = Vec::new();
        let mut sources = Vec::new();
        let mut topics = BTreeMap::<_, Topic>::new();
        for source in &config.registers {
            let input = Input::new(source, &mut site);
            let topic = topics.entry(source.topic.clone().into_bytes()).or_default();
            topic.inputs.push(inputs.len());
            sources.push((input.register(), source.remembered()));
            inputs.push(input);
        }
        site.replace_folders(&config.replace_folders);
        let mut clock = Clock::new();
        let mut report = Report::default();
        let started_ms = clock.now().ms;
        for (register, edit) in site.set_sources(&sources, started_ms) {
            report.problem("source_changed", Some(register), 1, || {
                format!(
                    "{}: {}",
                    name(site.definition(register)),
                    describe_edit(&edit, &site)
                )
            });
        }
        Recorder {
            site,
            clock,
            report,
            inputs,
            topics,
            output,
            started_ms,
            is_clock_checked: false,
        }
    }

    pub(crate) fn site(&self) -> &Site {
        &self.site
    }

    pub(crate) fn report(&self) -> &Report {
        &self.report
    }

    /// The positions of the configured registers in the site.
    pub(crate) fn registers(&self) -> impl Iterator<Item = usize> {
        self.inputs.iter().map(Input::register)
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        matches!(self.output, Output::Print(_))
    }

    /// Whether any register's messages have no time.
    pub(crate) fn dates_on_arrival(&self) -> bool {
        self.inputs.iter().any(|input| !input.has_time())
    }

    /// Whether any register has had a reading, in this run or an earlier one.
    pub(crate) fn has_readings(&self) -> bool {
        self.registers()
            .any(|register| self.site.newest_ms(register).is_some())
    }

    pub(crate) fn knows(&self, topic: &[u8]) -> bool {
        self.topics.contains_key(topic)
    }

    /// The topics that the folder's registers had in earlier runs, and have no more.
    pub(crate) fn former_topics(&self) -> impl Iterator<Item = &str> {
        self.site.topics().filter(|topic| !self.knows(topic.as_bytes()))
    }

    /// Counts a problem, and logs the first `max` of its kind and register in each period.
    pub(crate) fn problem(
        &mut self,
        kind: &'static str,
        register: Option<usize>,
        max: u64,
        text: impl FnOnce(&Site) -> String,
    ) {
        self.report.problem(kind, register, max, || text(&self.site));
    }

    pub(crate) fn set_connected(&mut self, is_connected: bool) {
        self.report.is_connected = Some(is_connected);
    }

    pub(crate) fn receive(&mut self, topic: &[u8], payload: &[u8], arrival: Arrival) {
        self.report.messages += 1;
        if let Output::Print(print) = self.output {
            print(&format!("{} {}", excerpt(topic), excerpt(payload)));
        }
        let Some(known) = self.topics.get_mut(topic) else {
            return self.report.problem("unknown_topic", None, 10, || {
                format!("no meter has the topic {}", excerpt(topic))
            });
        };
        known.is_accounted = true;
        let parsed = payload::parse(payload);
        let now = self.clock.now();
        for place in &known.inputs {
            let input = &mut self.inputs[*place];
            let message = parsed.as_ref().map_err(|why| *why);
            let read = message
                .and_then(|message| input.read(message, (arrival, now), &mut self.site, &mut self.report));
            match (read, &self.output) {
                (Err(why), _) => input.report_unreadable(payload, parsed.is_ok(), why, &mut self.report),
                (Ok((wh, when, time_ms)), Output::Print(print)) => {
                    let word = if when == When::Earlier { "before" } else { "at" };
                    print(&format!(
                        "  {} reads {wh} Wh {word} {}",
                        input.name(),
                        show(time_ms)
                    ));
                }
                (Ok(_), Output::Folder(_)) => {}
            }
        }
    }

    /// Sets the clock by a recent time of the cluster. If that changes readings, it reports and returns what
    /// happened to them.
    pub(crate) fn confirm_clock(&mut self, cluster_ms: i64) -> Option<String> {
        let own_ms = self.clock.now().ms;
        let now = self.clock.confirm(cluster_ms);
        let was_checked = std::mem::replace(&mut self.is_clock_checked, true);
        let behind_ms = now.ms - own_ms;
        if !was_checked && behind_ms > SKEW_MS && self.site.postpone_arrivals(behind_ms, now.ms) {
            let text = format!(
                "the clock started {} s behind, so the readings since then were dated again",
                behind_ms / 1_000
            );
            self.report.problem("stale_clock", None, 1, || text.clone());
            return Some(text);
        }
        // The cluster's clock may be the wrong one, so its word alone drops nothing.
        if !self.site.drop_future(now.latest_ms()) {
            return None;
        }
        let text = format!(
            "readings that are dated after the current time, {}, were dropped",
            show(now.latest_ms())
        );
        self.report.problem("future", None, 1, || text.clone());
        Some(text)
    }

    /// Returns whether everything so far is durable, and may be acknowledged.
    pub(crate) fn save(&mut self) -> bool {
        let Output::Folder(store) = &mut self.output else {
            self.site.take_unsaved();
            return true;
        };
        let saved = store.save(&mut self.site);
        let folder = store.folder.display();
        match &saved {
            Err(error) => self.report.problem("disk", None, 1, || {
                format!("can't write to {folder}: {error}. Readings are kept in memory, and not acknowledged until this is resolved")
            }),
            Ok(()) if self.report.is_disk_failing => tracing::info!("writing to {folder} works again"),
            Ok(()) => {}
        }
        self.report.is_disk_failing = saved.is_err();
        saved.is_ok()
    }

    /// Returns the totals that are due, and reports irregular registers and clocks.
    pub(crate) fn due(&mut self, has_ended: bool) -> Vec<Due> {
        let now = self.clock.now();
        if now.skew_ms != 0 {
            self.report.problem("clock", None, 1, || {
                let [system, own] = [now.ms + now.skew_ms, now.ms].map(show);
                format!("the system's clock shows {system} instead of {own}. Readings without a time give estimates until it agrees with the cluster")
            });
        }
        let due = self.site.due(now.ms, has_ended);
        for (register, found) in self.site.take_irregularities() {
            let (kind, what) = describe_event(found.event);
            self.problem(kind, Some(register), 20, |site| {
                let name = name(site.definition(register));
                let time = show(found.time_ms);
                format!("{name}: the reading of {} Wh at {time} {what}", found.wh)
            });
        }
        for input in &mut self.inputs {
            input.check_silence(self.started_ms, now.ms, &mut self.report);
        }
        // An empty input only delivers the backlog, and expects no messages.
        let expects_messages = self.report.messages > 0 || self.report.is_connected.is_some();
        if now.ms - self.started_ms > UNHEARD_MS || has_ended && expects_messages {
            self.report_unheard();
        }
        due
    }

    fn report_unheard(&mut self) {
        let mut unheard = Vec::new();
        for (topic, state) in &mut self.topics {
            if !std::mem::replace(&mut state.is_accounted, true) {
                unheard.push(format!(
                    "{} of {}",
                    excerpt(topic),
                    self.inputs[state.inputs[0]].name()
                ));
            }
        }
        if unheard.len() > NAMED {
            let more = unheard.drain(NAMED..).count();
            unheard.push(format!("{more} more topic(s)"));
        }
        if !unheard.is_empty() {
            self.report.problem("unheard_topic", None, 1, || {
                format!(
                    "no message has arrived on {}; `mosquitto_sub -v -t '#'` shows the topics that the devices use",
                    unheard.join(", ")
                )
            });
        }
    }

    /// Adjusts one meter's estimates to what other sources have booked in the same gaps.
    pub(crate) fn balance_gaps(&mut self, due: &[Due], journals: &Journals, separate: &[String]) {
        self.site.balance_gaps(due, journals, separate);
    }

    /// Notes a step in the delivery of a total.
    pub(crate) fn progress(&mut self, due: &Due, progress: Progress) {
        if progress == Progress::Booked {
            self.report.booked += 1;
            self.report.resent += u64::from(self.site.is_resent(due));
        }

        self.site.progress(due, progress, self.clock.now().ms);
    }

    pub(crate) fn set_ledger(&mut self, ledger: LedgerId) {
        self.site.set_ledger(ledger);
    }

    /// Notes the kept totals of these epochs that their meters' journals lack.
    pub(crate) fn find_missing(&mut self, epochs: Range<i64>, by_meter: &BTreeMap<String, Journals>) {
        let unread = Journals::new();
        for register in 0..self.site.register_count() {
            let journals = by_meter.get(&self.site.definition(register).meter);
            self.site
                .find_missing(register, epochs.clone(), journals.unwrap_or(&unread));
        }
    }

    /// Makes about this many of the missing totals due, and returns whether there were any.
    pub(crate) fn reopen_missing(&mut self, count: usize) -> bool {
        self.site.reopen_missing(count)
    }

    pub(crate) fn set_consent(&mut self, consent: Option<Consent>) {
        self.site.set_consent(consent);
    }

    pub(crate) fn set_backlog(&mut self, backlog: Backlog) {
        self.report.set_backlog(backlog);
    }

    /// Prints the new and changed totals of a dry run.
    pub(crate) fn print_due(&mut self, has_ended: bool) {
        let Output::Print(print) = self.output else { return };
        for due in self.due(has_ended) {
            print(&format!(
                "would book {} Wh for {} in the epoch from {}{}",
                due.total.drawn,
                name(self.site.definition(due.register)),
                show(due.epoch * self.site.epoch_ms()),
                if due.total.is_estimate {
                    ", as an estimate"
                } else {
                    ""
                }
            ));
            self.site.progress(&due, Progress::Unneeded, 0);
        }
    }
}

fn describe_edit(edit: &Edit, site: &Site) -> String {
    const BASELINE: &str =
        "so its next reading is a new baseline, and the energy since its last one is not counted";
    match edit {
        Edit::Changed(old) => {
            let path = old.path.as_ref().map(|path| format!("`{path}` on "));
            let path = path.unwrap_or_default();
            let topic = &old.topic;
            let unit = &old.unit;
            format!("its source has changed from {path}the topic `{topic}` in {unit}, {BASELINE}")
        }
        Edit::Resumed => format!("its source may have been billed under another name meanwhile, {BASELINE}"),
        Edit::TakenFrom(former) => format!(
            "its source belonged to {}, so it counts only from that register's last reading on",
            name(site.definition(*former))
        ),
    }
}

/// An event's name in the metrics, and its explanation.
fn describe_event(event: Event) -> (&'static str, &'static str) {
    match event {
        Event::SteppedBack => (
            "stepped_back",
            "steps back; counting continues from there, unless the register returns",
        ),
        Event::Restarted => (
            "restarted",
            "is lower than the last; counting restarts there, unless the register returns",
        ),
        Event::Jumped => (
            "jumped",
            "implies more power than the meter's `max_kw`, or makes up for a fall; the jump is not counted, and its epoch gets no total",
        ),
        Event::RanAhead => (
            "ran_ahead",
            "shows that the register had run ahead; the higher readings are retracted",
        ),
        Event::Returned => (
            "returned",
            "returns to the earlier count; the readings in between are retracted",
        ),
        Event::CaughtUp => (
            "caught_up",
            "jumps after an outage; the rise is spread over the outage as an estimate. If the meter was exchanged, correct those totals",
        ),
        Event::Misplaced => (
            "misplaced",
            "is ignored, because it is too late, contradicts newer readings, or is from before its source changed",
        ),
    }
}
