//! Notices that a meter has turned round, as it does if one month's file gets the wrong `--flow`.
//!
//! The files show a *run*: a day or more in which energy flows in only one direction. Whether that is a turn
//! depends on the time before it, which is read from the ledger backwards, and only until it decides. For most
//! meters, the last few hours do.

use std::collections::BTreeMap;
use std::mem::take;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use meters::{Clock, Flow};

use crate::cause::{Cause, Extent};
use crate::change::Change;
use crate::stored::Stored;
use crate::window::{Entry, Window};

const DAY: u64 = 96;
const WEEK: u64 = 7 * DAY;
/// The epochs of the day on which the clocks go forward.
const SHORTEST_DAY: u64 = 92;
/// A plant that hasn't drawn more than standby power for this long counts as one that never has.
const MAX_HISTORY: u64 = 366 * DAY;
/// The epochs that are read first, which take one request.
const FIRST_LOOK: u64 = 64;
/// A quarter-hour of 50 W, which bills take for an inverter's standby power too.
const MAX_STANDBY_WH: i64 = 12;

/// A meter's energy in one epoch, over all labels.
#[derive(Clone, Copy, Default)]
struct Energy {
    drawn_wh: i64,
    fed_in_wh: i64,
}

impl Energy {
    fn of(stored: &Stored) -> Energy {
        let mut energy = Energy::default();
        for total in &stored.totals {
            energy.replace(0, total.drawn);
        }
        energy
    }

    /// Changes one label's total.
    fn replace(&mut self, old: i64, new: i64) {
        self.drawn_wh += new.max(0) - old.max(0);
        self.fed_in_wh += old.min(0) - new.min(0);
    }

    fn is_load(self) -> bool {
        self.drawn_wh > MAX_STANDBY_WH
    }
}

/// What is known of a meter, from some epoch on.
#[derive(Clone, Copy, Default)]
struct Past {
    since: u64,
    last_feed_in: Option<u64>,
    /// The last epoch in which it drew more than standby power.
    last_load: Option<u64>,
}

impl Past {
    fn add(&mut self, epoch: u64, energy: Energy) {
        self.since = self.since.min(epoch);
        if energy.fed_in_wh > 0 {
            self.last_feed_in = self.last_feed_in.max(Some(epoch));
        }
        if energy.is_load() {
            self.last_load = self.last_load.max(Some(epoch));
        }
    }
}

/// A run that may be a turn.
#[derive(Clone)]
pub(crate) struct Turn {
    flow: Flow,
    epochs: Range<u64>,
    /// The epochs with energy.
    extent: Extent,
    before: Past,
    /// Its first value that a meter of the other direction can't have: feed-in at night, or a real load.
    evidence: Option<Evidence>,
}

#[derive(Clone, Copy)]
struct Evidence {
    file: usize,
    /// If the ledger has it already, the turn was accepted, and stops no later import of its file.
    is_new: bool,
}

enum Verdict {
    Turned,
    Ordinary,
    /// The past must be known from this epoch on.
    Open(u64),
}

impl Turn {
    fn verdict(&self) -> Verdict {
        let week_before = self.epochs.start.saturating_sub(WEEK);
        let year_before = self.epochs.start.saturating_sub(MAX_HISTORY);
        let has_fed_in = self.before.last_feed_in >= Some(week_before);
        let (had_new_flow, had_old_flow, known_since) = match self.flow {
            Flow::FedIn => (
                has_fed_in,
                self.before.last_load >= Some(week_before),
                week_before,
            ),
            Flow::Drawn => (self.before.last_load.is_some(), has_fed_in, year_before),
        };

        if had_new_flow {
            Verdict::Ordinary
        } else if self.before.since > week_before {
            Verdict::Open(week_before)
        } else if !had_old_flow {
            Verdict::Ordinary
        } else if self.before.since > known_since {
            Verdict::Open(known_since)
        } else {
            Verdict::Turned
        }
    }

    fn is_suspect(&self) -> bool {
        let lasts_a_day = self.epochs.end - self.epochs.start >= SHORTEST_DAY;
        lasts_a_day && self.evidence.is_some_and(|evidence| evidence.is_new)
    }
}

/// A meter's values in the files so far.
#[derive(Clone)]
struct Track {
    past: Past,
    last_epoch: u64,
    /// The present run of each direction.
    runs: [Option<Turn>; 2],
}

/// Follows the directions of an import's meters.
#[derive(Clone, Default)]
pub(crate) struct Turns {
    tracks: BTreeMap<Arc<str>, Track>,
    suspects: Vec<(Arc<str>, Turn)>,
    /// Each meter's first turn.
    found: BTreeMap<Arc<str>, Turn>,
}

impl Turns {
    /// Records what a meter would have in one epoch after these changes. Epochs must come in order.
    pub(crate) fn add(
        &mut self,
        window: &Window,
        cell: &[Entry],
        stored: &Stored,
        changes: &[Change<'_>],
        clock: &Clock,
    ) {
        let Entry { meter, epoch, .. } = cell[0];
        let meter = &window.meters[meter];
        let mut energy = Energy::of(stored);
        for change in changes {
            energy.replace(change.old, change.drawn());
        }

        let track = self.tracks.entry(Arc::clone(meter)).or_insert(Track::new(epoch));
        if epoch > track.last_epoch + DAY {
            // The ledger may have the days that the files leave out.
            let ended = std::mem::replace(track, Track::new(epoch));
            self.suspects.extend(ended.into_suspects(meter));
        }

        for (flow, run) in [Flow::Drawn, Flow::FedIn].into_iter().zip(&mut track.runs) {
            let (own_wh, opposite_wh) = match flow {
                Flow::Drawn => (energy.drawn_wh, energy.fed_in_wh),
                Flow::FedIn => (energy.fed_in_wh, energy.drawn_wh),
            };
            if opposite_wh > 0 {
                let ended = run.take().filter(Turn::is_suspect);
                self.suspects.extend(ended.map(|turn| (Arc::clone(meter), turn)));
                continue;
            }

            let run = run.get_or_insert(Turn {
                flow,
                epochs: epoch..epoch,
                extent: Extent::default(),
                before: track.past,
                evidence: None,
            });
            run.epochs.end = epoch + 1;
            if own_wh == 0 {
                continue;
            }

            run.extent.add(epoch, own_wh);
            let is_evidence = || match flow {
                Flow::Drawn => energy.is_load(),
                // A day's total is spread into the night too.
                Flow::FedIn => is_night(epoch, clock) && cell.iter().any(|entry| !entry.estimated),
            };
            if run.evidence.is_none() && is_evidence() {
                run.evidence = Some(Evidence {
                    file: window.file(&cell[0]),
                    is_new: changes.iter().any(|change| change.drawn() != change.old),
                });
            }
        }
        track.past.add(epoch, energy);
        track.last_epoch = epoch;
    }

    /// Ends all runs. Returns those that may be turns, each with the epochs that must be read next.
    pub(super) fn take_suspects(&mut self) -> Vec<(Arc<str>, Range<u64>, Turn)> {
        for (meter, track) in take(&mut self.tracks) {
            self.suspects.extend(track.into_suspects(&meter));
        }

        let mut open = Vec::new();
        for (meter, turn) in take(&mut self.suspects) {
            match turn.verdict() {
                Verdict::Ordinary => {}
                Verdict::Turned => {
                    self.found.entry(meter).or_insert(turn);
                }
                Verdict::Open(needed) => {
                    let end = turn.before.since;
                    let length = if end == turn.epochs.start {
                        FIRST_LOOK
                    } else {
                        WEEK
                    };
                    open.push((meter, needed.max(end.saturating_sub(length))..end, turn));
                }
            }
        }
        open
    }

    /// Takes a suspect back, with what the ledger has in the epochs that were asked for.
    pub(super) fn resume<'a>(
        &mut self,
        meter: Arc<str>,
        mut turn: Turn,
        cells: impl Iterator<Item = (u64, &'a Stored)>,
    ) {
        for (epoch, stored) in cells {
            turn.before.add(epoch, Energy::of(stored));
        }
        self.suspects.push((meter, turn));
    }

    pub(super) fn into_causes(self, paths: &[PathBuf]) -> impl Iterator<Item = Cause> {
        self.found.into_iter().filter_map(|(meter, turn)| {
            Some(Cause::ReversedMeter {
                meter,
                file: paths[turn.evidence?.file].display().to_string(),
                flow: turn.flow,
                extent: turn.extent,
            })
        })
    }
}

impl Track {
    fn new(epoch: u64) -> Track {
        Track {
            past: Past {
                since: epoch,
                ..Past::default()
            },
            last_epoch: epoch,
            runs: [None, None],
        }
    }

    fn into_suspects(self, meter: &Arc<str>) -> impl Iterator<Item = (Arc<str>, Turn)> {
        let suspects = self.runs.into_iter().flatten().filter(Turn::is_suspect);
        suspects.map(|turn| (Arc::clone(meter), turn))
    }
}

/// Whether an epoch lies between 23:00 and 03:00, when no solar plant feeds in.
fn is_night(epoch: u64, clock: &Clock) -> bool {
    !(3..23).contains(&clock.at(epoch).hour())
}
