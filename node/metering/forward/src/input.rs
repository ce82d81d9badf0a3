//! Turns one register's messages into the site's readings, and reports what is suspicious about them.

use serde_json::Value;
use site::{Definition, Site, When};

use crate::clock::{Now, SKEW_MS, show};
use crate::config::Source;
use crate::payload::{self, Invalid, excerpt};
use crate::report::Report;

/// A register without a reading for this long is reported.
const SILENCE_MS: i64 = 3_600_000;
/// More readings of one register within a minute of their own time are a flood.
const FLOOD: u32 = 600;
/// A live reading that is older suggests a wrong time zone.
const BEHIND_MS: i64 = 45 * 60_000;
/// A first reading that is older would put energy into epochs that were settled without this meter.
const STALE_MS: i64 = DAY_MS;
const DAY_MS: i64 = 86_400_000;

/// How a message has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// From the broker, just after it was published.
    Live,
    /// From the broker, where it may have waited.
    Queued,
    /// From the broker, as the last message of its topic, however old.
    Retained,
    /// On standard input, which may be live or a recording.
    Line,
}

/// A configured register.
pub(crate) struct Input {
    source: Source,
    /// Its position in the site.
    register: usize,
    /// When its last reading in this run arrived.
    heard_ms: Option<i64>,
    is_silent: bool,
    /// The minute of its last reading, and the number of readings in it.
    rate: (i64, u32),
}

impl Input {
    pub(crate) fn new(source: &Source, site: &mut Site) -> Self {
        Input {
            register: site.define(&source.definition),
            source: source.clone(),
            heard_ms: None,
            is_silent: false,
            rate: (0, 0),
        }
    }

    pub(crate) fn register(&self) -> usize {
        self.register
    }

    pub(crate) fn has_time(&self) -> bool {
        self.source.time.is_some()
    }

    pub(crate) fn name(&self) -> String {
        name(&self.source.definition)
    }

    /// Records the reading in a message, and returns its watt-hours, when it was read, and the time to show
    /// for it.
    pub(crate) fn read(
        &mut self,
        message: &Value,
        (arrival, now): (Arrival, Now),
        site: &mut Site,
        report: &mut Report,
    ) -> Result<(i64, When, i64), Invalid> {
        let source = &self.source;
        let newest_ms = site.newest_ms(self.register);
        let find = |path: &String| payload::find(message, path).ok_or(Invalid::Missing);
        let wh = payload::watt_hours(source.path.as_ref().map_or(Ok(message), find)?, source.unit)?;
        // If the cluster has set the time back, readings must stay as far apart as they arrive, or their
        // energy looks like a jump.
        let is_ahead = newest_ms > Some(now.ms + SKEW_MS);
        let mut arrival_ms = if is_ahead { now.latest_ms() } else { now.ms };
        let stated = source.time.as_ref().map(|path| {
            let near_ms = [now.ms, newest_ms.unwrap_or(0)];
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
                report.problem("bad_time", Some(self.register), 5, || {
                    let message = excerpt(message.to_string().as_bytes());
                    format!(
                        "{}: the time in {message} {why}. Its energy is booked as an estimate",
                        self.name()
                    )
                });
                (When::Earlier, now.ms)
            }
            None if matches!(arrival, Arrival::Live | Arrival::Line) && now.skew_ms == 0 => {
                (When::Now, now.ms)
            }
            None => (When::Earlier, now.ms),
        };
        if self.check_age(time_ms, now.ms - time_ms, newest_ms.is_none(), arrival, report) {
            site.record(self.register, wh, when, arrival_ms);
        }
        report.readings += 1;
        self.heard_ms = Some(now.ms);
        self.check_rate(time_ms, report);
        Ok((wh, when, time_ms))
    }

    /// Reports a reading that is suspiciously old, and returns whether to use it.
    fn check_age(
        &self,
        time_ms: i64,
        age_ms: i64,
        is_first: bool,
        arrival: Arrival,
        report: &mut Report,
    ) -> bool {
        let is_stale = is_first && age_ms > STALE_MS && arrival != Arrival::Line;
        let is_ignored = is_stale && arrival == Arrival::Retained;
        if is_stale {
            report.problem("old_first_reading", Some(self.register), 1, || {
                let consequence = if is_ignored {
                    "It is a retained message, and is ignored"
                } else {
                    "The energy since then will be booked into past epochs; check the device's clock"
                };
                let name = self.name();
                let days = age_ms / DAY_MS;
                format!(
                    "{name}: its first reading is {days} day(s) old, from {}. {consequence}",
                    show(time_ms)
                )
            });
        } else if arrival == Arrival::Live && age_ms > BEHIND_MS {
            report.problem("old_reading", Some(self.register), 1, || {
                format!(
                    "{}: a reading that has just been published is dated {} minutes ago, at {}, so its energy is booked too early. \
                     Check the device's clock and the meter's `time_zone`; Tasmota's default is \"+01:00\" all year",
                    self.name(),
                    (age_ms + 30_000) / 60_000,
                    show(time_ms)
                )
            });
        }
        !is_ignored
    }

    fn check_rate(&mut self, time_ms: i64, report: &mut Report) {
        let minute = time_ms / 60_000;
        let (last_minute, count) = self.rate;
        self.rate = (
            minute,
            if minute == last_minute {
                count.saturating_add(1)
            } else {
                0
            },
        );
        if self.rate.1 == FLOOD {
            report.problem("flood", Some(self.register), 1, || {
                format!(
                    "{}: more than {FLOOD} readings in a minute; one every ten seconds is enough",
                    self.name()
                )
            });
        }
    }

    /// Reports a message without a usable reading. It `is_parsed` if it is a number or JSON.
    pub(crate) fn report_unreadable(
        &self,
        payload: &[u8],
        is_parsed: bool,
        why: Invalid,
        report: &mut Report,
    ) {
        // Many devices send other messages on the same topic.
        if why != Invalid::Missing || self.heard_ms.is_none() {
            report.problem("unreadable", Some(self.register), 5, || {
                let path = self.source.path.as_ref().filter(|_| is_parsed);
                let part = path.map(|path| format!("`{path}` in ")).unwrap_or_default();
                format!("{}: {part}the payload {} {why}", self.name(), excerpt(payload))
            });
        }
    }

    /// Reports it once when it has fallen silent.
    pub(crate) fn check_silence(&mut self, started_ms: i64, now_ms: i64, report: &mut Report) {
        let since_ms = self.heard_ms.unwrap_or(started_ms);
        let was_silent = std::mem::replace(&mut self.is_silent, now_ms - since_ms > SILENCE_MS);
        if self.is_silent && !was_silent {
            report.problem("silent", Some(self.register), 1, || {
                format!(
                    "{}: no reading on `{}` since {}",
                    self.name(),
                    self.source.topic,
                    show(since_ms)
                )
            });
        }
    }
}

pub(crate) fn name(register: &Definition) -> String {
    format!("{} ({})", register.meter, register.label)
}
