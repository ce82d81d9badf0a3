//! Books values epoch by epoch, as totals.
//!
//! An interrupted import can be rerun and books nothing twice. Files are reread for each range of epochs that
//! fits in memory.

use std::collections::BTreeSet;
use std::fmt;
use std::mem::take;
use std::ops::RangeInclusive;

use causes::{Message, message};
use formatting::thousands;
use import::{Adjoining, Change, Counts, Entry, Excerpt, Findings, Overruled, Planner, Shares, Window};
use protocol::request::cluster::Status;
use serde_json::json;
use session::Session;
use session::seal_right;
use session::sealing::EpochList;

use crate::advice::LateMeters;
use crate::approval::Remainder;
use crate::consent::Consent;
use crate::energy::Energy;
use crate::lookup::{Lookup, batches};
use crate::sending::Sender;
use crate::sources::Sources;
use crate::{EPOCH_MS, Error, Undone, inquiries, wording};

/// The numbers of imported values by outcome.
#[derive(Debug)]
pub struct Booked {
    /// Values that were new or changed.
    booked: u64,
    /// Those of them that had another value before.
    corrected: u64,
    known: u64,
    /// Left out, so that no estimate replaces a measured value.
    ignored: u64,
    /// Left out, because the ledger has finer or more complete values.
    inferior: u64,
    /// Values that fell in epochs that were sealed already.
    pub late: u64,
    sealed: u64,
    /// The names of the causes that were found and accepted.
    accepted: BTreeSet<String>,
    /// The energy of all values.
    pub energy: Energy,
    /// How to avoid sealing many epochs twice, if this import had to.
    pub resealing_advice: Option<Message>,
}

impl Booked {
    /// How to get late values into the bills. `counts` has the number of imported values by epoch.
    pub async fn sealing_advice(&self, session: &Session, counts: &Counts) -> Option<Message> {
        if self.late == 0 || self.sealed > 0 {
            return None;
        }

        let first = *counts.keys().next()?;
        let last = *counts.keys().next_back()?;
        let remedy = seal_right::how_to_seal(seal_right::may_seal(session).await, first, last, EPOCH_MS);
        Some(message!(
            "note: bills include the late values after a new seal. If the nodes don't seal automatically, {remedy}";
            remedy = remedy
        ))
    }

    /// The summary for `--json`.
    pub fn json(&self, estimated: u64) -> serde_json::Value {
        let Self {
            booked,
            corrected,
            known,
            ignored,
            inferior,
            late,
            sealed,
            ref accepted,
            ..
        } = *self;
        let mut counts = json!({
            "booked": booked, "new": booked - corrected, "changed": corrected, "known": known, "late": late, "estimated": estimated,
            "sealedEpochs": sealed,
        });
        if ignored > 0 {
            counts["ignoredEstimates"] = ignored.into();
        }
        if inferior > 0 {
            counts["ignoredCoarseOrCut"] = inferior.into();
        }
        if !accepted.is_empty() {
            counts["accepted"] = json!(accepted);
        }
        counts
    }
}

impl fmt::Display for Booked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let new = self.booked - self.corrected;
        let [new, changed, known, late, sealed] =
            [new, self.corrected, self.known, self.late, self.sealed].map(|count| thousands(count.into()));
        write!(f, "{new} values are new, {changed} changed, {known} were known")?;
        if self.ignored > 0 {
            let ignored = thousands(self.ignored.into());
            write!(
                f,
                ", {ignored} estimates were ignored in favour of measured values (--replace-measured books them)"
            )?;
        }
        if self.inferior > 0 {
            let inferior = thousands(self.inferior.into());
            write!(
                f,
                ", {inferior} were ignored in favour of finer or more complete values"
            )?;
        }
        if self.late > 0 {
            write!(f, ", {late} fell in epochs that were already sealed")?;
        }
        if self.sealed > 0 {
            write!(f, ", {sealed} epochs sealed")?;
        }
        Ok(())
    }
}

/// The files of one command on their way into a cluster.
pub struct Booking<'a> {
    /// The session with the cluster.
    pub session: &'a Session,
    /// The files.
    pub sources: &'a Sources<'a>,
    /// The number of their values in each epoch.
    pub counts: &'a Counts,
    /// What they may replace.
    pub consent: &'a Consent,
}

/// What planning has found so far.
#[derive(Clone)]
struct Planning<'a> {
    planner: Planner<'a>,
    late_meters: LateMeters,
}

impl<'a> Booking<'a> {
    /// Books the files' values, one range of epochs after the other.
    pub async fn run(&self, seal: bool) -> Result<Booked, Error> {
        let Booking { session, sources, .. } = *self;
        let ranges = import::ranges(self.counts);
        let mut values_left = self.counts.values().sum();
        let reporter = session.reporter();
        let progress = reporter.progress("values", values_left);
        let mut sender = Sender::new(session, &progress).await;

        let is_flow_given = sources.layouts.iter().any(|layout| layout.options.flow.is_some());
        let mut planning = Planning {
            planner: Planner::new(
                sources.files.conflicts,
                sources.clock.clone(),
                is_flow_given,
                rules_in_force(session).await?,
            ),
            late_meters: LateMeters::default(),
        };
        let mut accepted = BTreeSet::new();
        let mut energy = Energy::default();
        for (place, epochs) in ranges.iter().enumerate() {
            let mut overruled = Overruled::default();
            let window = sources.load(epochs, &mut overruled)?;
            let lookup = Lookup::new(session, &window).await?;
            let (changes, names) = if place == 0 {
                self.plan_first(&lookup, &window, &ranges[1..], &mut planning)
                    .await?
            } else {
                self.plan_later(&lookup, &window, *epochs.start(), &mut planning)
                    .await?
            };
            accepted.extend(names);
            planning.planner.known += window.repeated;

            // Report the notes before booking, so that an interruption can't replace values silently.
            let mut notes = wording::overruled(&overruled, sources.files.paths);
            notes.extend(wording::fates(&take(&mut planning.planner.fates)));
            notes.iter().for_each(|line| reporter.note(line));

            let sent = if seal {
                sender.book_and_seal(&window, &changes, &lookup.up_to_date).await
            } else {
                sender.book(&window, &changes).await
            };
            if let Some(batch) = sender.waiting.get() {
                let remainder = self.remainder(&ranges[place..], &mut planning).await?;
                remainder.request(session, batch).await?;
            }
            sent?;

            for entry in &window.entries {
                energy.add(entry.drawn);
            }
            values_left = values_left.saturating_sub(window.entries.len() as u64);
        }
        if seal {
            sender.seal_changed_caps().await?;
        }
        progress.add(values_left);
        progress.finish();

        // A community's import already takes all of its files together.
        let resealing_advice = if seal && sources.files.entries.is_none() {
            planning.late_meters.advice()
        } else {
            None
        };

        let planner = planning.planner;
        Ok(Booked {
            booked: planner.new + planner.changed,
            corrected: planner.changed,
            known: planner.known,
            ignored: planner.ignored,
            inferior: planner.inferior,
            late: sender.late,
            sealed: sender.sealed,
            accepted,
            energy,
            resealing_advice,
        })
    }

    /// Plans the first window, and checks the `later` ranges too, so that a refusal leaves nothing half done.
    /// Returns the window's changes, and the names of the accepted causes.
    async fn plan_first<'w>(
        &self,
        lookup: &Lookup<'_>,
        window: &'w Window,
        later: &[RangeInclusive<u64>],
        planning: &mut Planning<'a>,
    ) -> Result<(Vec<Change<'w>>, Vec<String>), Error> {
        let mut shares = Shares::new(self.sources.files.conflicts, planning.planner.marks_flows);
        let changes = self
            .plan(lookup, window, planning, Some(&mut shares), &Undone::All)
            .await?;

        let mut ahead = planning.clone();
        planning.planner.findings = Findings::default();
        for epochs in later {
            if self.sources.may_have_causes() || self.may_replace_values(epochs).await? {
                let window = self.sources.load(epochs, &mut Overruled::default())?;
                let lookup = Lookup::new(self.session, &window).await?;
                self.plan(&lookup, &window, &mut ahead, Some(&mut shares), &Undone::All)
                    .await?;
            }
        }
        if !self.consent.override_readings {
            self.check_shares(&shares, lookup).await?;
        }

        inquiries::answer_all(self.session, &mut ahead.planner.findings).await?;
        let accepted = self
            .consent
            .decide(ahead.planner.findings, self.sources, Undone::All)?;
        for report in &accepted {
            self.session.reporter().note(report.acceptance());
        }
        Ok((changes, accepted.into_iter().map(|report| report.name).collect()))
    }

    /// Likewise for the window that begins at `start`, in which other clients may have booked since the check.
    async fn plan_later<'w>(
        &self,
        lookup: &Lookup<'_>,
        window: &'w Window,
        start: u64,
        planning: &mut Planning<'a>,
    ) -> Result<(Vec<Change<'w>>, Vec<String>), Error> {
        let undone = Undone::From(self.sources.clock.moment(start));
        let changes = self.plan(lookup, window, planning, None, &undone).await?;

        let mut findings = take(&mut planning.planner.findings);
        inquiries::answer_all(self.session, &mut findings).await?;
        let accepted = self.consent.decide(findings, self.sources, undone)?;
        Ok((changes, accepted.into_iter().map(|report| report.name).collect()))
    }

    /// Whether the files' values of these epochs can meet the ledger's. If not, they needn't be read to be checked.
    async fn may_replace_values(&self, epochs: &RangeInclusive<u64>) -> Result<bool, Error> {
        let epochs = Vec::from_iter(self.counts.range(epochs.clone()).map(|(epoch, _)| *epoch));
        Ok(!EpochList::read(self.session, &epochs).await?.used.is_empty())
    }

    /// Refuses the import if it changes the sum of a part of the energy that was spread over a gap.
    async fn check_shares(&self, shares: &Shares<'_>, lookup: &Lookup<'_>) -> Result<(), Error> {
        for change in shares.partial_changes() {
            let before = change.epochs.start.checked_sub(1);
            for epoch in before.into_iter().chain([change.epochs.end]) {
                let neighbour = lookup.read_journal(&change.meter, epoch).await?;
                let is_share = match shares.adjoining(&change, &neighbour) {
                    Adjoining::Nothing => false,
                    Adjoining::Share => true,
                    Adjoining::ShareIfMeterHasReadings => lookup.has_reading(&change.meter).await?,
                };
                if is_share {
                    return Err(Error::PartialChange {
                        meter: change.meter,
                        epochs: change.epochs,
                        excess_wh: change.excess_wh,
                        neighbour: epoch,
                        clock: self.sources.clock.clone(),
                    });
                }
            }
        }
        Ok(())
    }

    /// Sums up what these ranges have yet to book.
    async fn remainder(
        &self,
        ranges: &[RangeInclusive<u64>],
        planning: &mut Planning<'a>,
    ) -> Result<Remainder, Error> {
        let mut remainder = Remainder::default();
        for epochs in ranges {
            let window = self.sources.load(epochs, &mut Overruled::default())?;
            let lookup = Lookup::new(self.session, &window).await?;
            let changes = self
                .plan(&lookup, &window, planning, None, &Undone::OldValues)
                .await?;
            remainder.add(&window, &changes)?;
        }
        Ok(remainder)
    }

    /// Compares a whole window with the ledger, so that a question comes before any of it is booked.
    async fn plan<'w>(
        &self,
        lookup: &Lookup<'_>,
        window: &'w Window,
        planning: &mut Planning<'a>,
        mut shares: Option<&mut Shares<'_>>,
        undone: &Undone,
    ) -> Result<Vec<Change<'w>>, Error> {
        let mut changes = Vec::new();
        let mut ledger = Excerpt::default();
        let mut unread = batches(&window.entries).peekable();
        for entries in batches(&window.entries) {
            ledger.advance_to(entries[0].epoch);
            let reach = entries[entries.len() - 1].epoch + Excerpt::REACH;
            while let Some(next) = unread.next_if(|next| next[0].epoch <= reach) {
                ledger.extend(lookup.totals(next).await?, self.sources.files.conflicts);
            }

            for cell in entries.chunk_by(Entry::is_same_cell) {
                let Entry { meter, epoch, .. } = cell[0];
                let stored = ledger.at(epoch, meter);
                let meter = &window.meters[meter];
                if stored.is_empty() && lookup.sealed.contains(&epoch) {
                    planning.late_meters.add(epoch, meter);
                }

                let start = changes.len();
                if let Err(question) = planning.planner.plan(window, cell, &ledger, &mut changes) {
                    return Err(Error::Question {
                        meter: meter.clone(),
                        time: self.sources.clock.moment(epoch),
                        question,
                        undone: undone.clone(),
                    });
                }
                if let Some(shares) = &mut shares {
                    shares.add(window, cell, stored, &changes[start..]);
                }
            }
        }
        Ok(changes)
    }
}

/// The newest rules that any node reports. A status is local, so one node alone may not know of their
/// adoption yet.
async fn rules_in_force(session: &Session) -> Result<u32, Error> {
    let rules = session.fetch(0, &Status::new()).await?.rules_in_force();
    if rules >= ledger::state::rules_version::NEWEST {
        return Ok(rules);
    }
    let all = session.fetch_all(&Status::new()).await?.into_iter().flatten();
    Ok(all.map(|status| status.rules_in_force()).fold(rules, u32::max))
}
