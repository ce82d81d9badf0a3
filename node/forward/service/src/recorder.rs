//! Turns messages into the site's readings, saves them, and reports what is wrong with them.

use std::collections::BTreeMap;

use serde_json::Value;
use site::{Definition, Due, Event, Progress, Site, When};

use crate::clock::{Clock, Now, SKEW_MS, show};
use crate::config::{Config, Source};
use crate::payload::{self, Invalid, excerpt};
use crate::report::Report;
use crate::store::Store;

/// A register without a reading for this long is reported.
const SILENCE_MS: i64 = 3_600_000;
/// More readings of one register within a minute of their own time are a flood.
const FLOOD: u32 = 600;

/// A configured register.
pub(crate) struct Input {
    pub(crate) source: Source,
    /// Its position in the site.
    pub(crate) register: usize,
    /// When its last reading in this run arrived.
    heard_ms: Option<i64>,
    is_silent: bool,
    /// The minute of its last reading, and the number of readings in it.
    rate: (i64, u32),
}

/// The state that the source, the courier and the metrics share.
pub(crate) struct Recorder {
    pub(crate) site: Site,
    pub(crate) clock: Clock,
    pub(crate) report: Report,
    pub(crate) inputs: Vec<Input>,
    /// The output of a dry run.
    pub(crate) print: Option<fn(&str)>,
    /// Positions in `inputs`.
    by_topic: BTreeMap<Vec<u8>, Vec<usize>>,
    store: Option<Store>,
    started_ms: i64,
    /// Whether the clock has been compared with the cluster's.
    is_clock_checked: bool,
}

impl Recorder {
    pub(crate) fn new(config: &Config, mut site: Site, store: Option<Store>) -> Self {
        let (mut inputs, mut by_topic) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for source in &config.registers {
            by_topic
                .entry(source.topic.clone().into_bytes())
                .or_default()
                .push(inputs.len());
            inputs.push(Input {
                source: source.clone(),
                register: site.define(&source.definition),
                heard_ms: None,
                is_silent: false,
                rate: (0, 0),
            });
        }
        let mut clock = Clock::new();
        Recorder {
            started_ms: clock.now().ms,
            site,
            clock,
            report: Report::default(),
            inputs,
            print: None,
            is_clock_checked: false,
            by_topic,
            store,
        }
    }

    pub(crate) fn knows(&self, topic: &[u8]) -> bool {
        self.by_topic.contains_key(topic)
    }

    /// Takes a message. It `is_live` unless it may have waited somewhere.
    pub(crate) fn receive(&mut self, topic: &[u8], payload: &[u8], is_live: bool) {
        self.report.messages += 1;
        if let Some(print) = self.print {
            print(&format!("{} {}", excerpt(topic), excerpt(payload)));
        }
        let Some(inputs) = self.by_topic.get(topic).cloned() else {
            return self.report.problem("unknown_topic", None, 10, || {
                format!("no meter has the topic {}", excerpt(topic))
            });
        };
        let (parsed, now) = (payload::parse(payload), self.clock.now());
        for place in inputs {
            let parsed = parsed.as_ref().map_err(|why| *why);
            let Err(why) = parsed.and_then(|message| self.read(place, message, is_live, now)) else {
                continue;
            };
            let Input {
                source,
                register,
                heard_ms,
                ..
            } = &self.inputs[place];
            // Many devices send other messages on the same topic.
            if why != Invalid::Missing || heard_ms.is_none() {
                self.report.problem("unreadable", Some(*register), 5, || {
                    let part = source
                        .path
                        .as_ref()
                        .filter(|_| parsed.is_ok())
                        .map(|path| format!("`{path}` in "));
                    format!(
                        "{}: {}the payload {} {why}",
                        name(&source.definition),
                        part.unwrap_or_default(),
                        excerpt(payload)
                    )
                });
            }
        }
    }

    fn read(&mut self, place: usize, message: &Value, is_live: bool, now: Now) -> Result<(), Invalid> {
        let Input {
            source,
            register,
            heard_ms,
            rate,
            ..
        } = &mut self.inputs[place];
        let find = |path: &String| payload::find(message, path).ok_or(Invalid::Missing);
        let wh = payload::watt_hours(source.path.as_ref().map_or(Ok(message), find)?, source.unit)?;
        // If the cluster has set the time back, readings must stay as far apart as they arrive, or their energy looks like a jump.
        let is_ahead = self.site.newest_ms(*register) > Some(now.ms + SKEW_MS);
        let mut arrival_ms = if is_ahead { now.latest_ms() } else { now.ms };
        let stated = source.time.as_ref().map(|path| {
            let near_ms = [now.ms, self.site.newest_ms(*register).unwrap_or(0)];
            let time_ms = payload::time_ms(find(path)?, source.zone.as_ref(), near_ms)?;
            // While the system's clock is in doubt, it may be the one that is right.
            let mut clocks = [now.ms, now.ms + now.skew_ms].into_iter();
            arrival_ms = clocks
                .find(|now_ms| When::is_possible(time_ms, *now_ms))
                .ok_or(Invalid::Impossible)?;
            Ok::<_, Invalid>(time_ms)
        });
        let (when, time_ms) = match stated {
            Some(Ok(time_ms)) => (When::At(time_ms), time_ms),
            Some(Err(why)) => {
                self.report.problem("bad_time", Some(*register), 5, || {
                    let message = excerpt(message.to_string().as_bytes());
                    format!(
                        "{}: the time in {message} {why}. Its energy is booked as an estimate",
                        name(&source.definition)
                    )
                });
                (When::Earlier, now.ms)
            }
            None if is_live && now.skew_ms == 0 => (When::Now, now.ms),
            None => (When::Earlier, now.ms),
        };
        self.site.record(*register, wh, when, arrival_ms);
        self.report.readings += 1;
        *heard_ms = Some(now.ms);
        *rate = (
            time_ms / 60_000,
            if rate.0 == time_ms / 60_000 {
                rate.1.saturating_add(1)
            } else {
                0
            },
        );
        if rate.1 == FLOOD {
            self.report.problem("flood", Some(*register), 1, || {
                format!(
                    "{}: more than {FLOOD} readings in a minute; one every ten seconds is enough",
                    name(&source.definition)
                )
            });
        }
        if let Some(print) = self.print {
            let word = if when == When::Earlier { "before" } else { "at" };
            print(&format!(
                "  {} reads {wh} Wh {word} {}",
                name(&source.definition),
                show(time_ms)
            ));
        }
        Ok(())
    }

    /// Sets the clock by a recent time of the cluster. If that changes readings, it reports and returns what happened to them.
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
        let Some(store) = &mut self.store else {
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
            let (kind, what) = describe(found.event);
            self.report.problem(kind, Some(register), 20, || {
                format!(
                    "{}: the reading of {} Wh at {} {what}",
                    name(self.site.definition(register)),
                    found.wh,
                    show(found.time_ms)
                )
            });
        }
        for input in &mut self.inputs {
            let since_ms = input.heard_ms.unwrap_or(self.started_ms);
            let was_silent = std::mem::replace(&mut input.is_silent, now.ms - since_ms > SILENCE_MS);
            if input.is_silent && !was_silent {
                self.report.problem("silent", Some(input.register), 1, || {
                    format!(
                        "{}: no reading on `{}` since {}",
                        name(&input.source.definition),
                        input.source.topic,
                        show(since_ms)
                    )
                });
            }
        }
        due
    }

    /// Prints the new and changed totals of a dry run.
    pub(crate) fn print_due(&mut self, has_ended: bool) {
        let Some(print) = self.print else { return };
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

pub(crate) fn name(register: &Definition) -> String {
    format!("{} ({})", register.meter, register.label)
}

/// An event's name in the metrics, and its explanation.
fn describe(event: Event) -> (&'static str, &'static str) {
    match event {
        Event::SteppedBack => (
            "stepped_back",
            "steps back; nothing is counted until the register has caught up",
        ),
        Event::Restarted => (
            "restarted",
            "is lower than the last; counting restarts there, unless the register returns",
        ),
        Event::Jumped => (
            "jumped",
            "implies more power than the meter's `max_kw`; the jump is not counted",
        ),
        Event::RanAhead => (
            "ran_ahead",
            "shows that the register had run ahead; the higher readings are retracted",
        ),
        Event::Returned => (
            "returned",
            "returns to the earlier count; the readings in between are retracted",
        ),
        Event::Misplaced => (
            "misplaced",
            "is ignored, because it is too late, contradicts newer readings or follows too many irregular ones",
        ),
    }
}
