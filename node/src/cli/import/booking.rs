//! Books values epoch by epoch, as totals.
//!
//! An interrupted import can be rerun and books nothing twice. Files are reread for each range of epochs that
//! fits in memory.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use protocol::request::cluster::Status;
use serde_json::json;

use super::super::progress::Progress;
use super::super::table::thousands;
use super::super::{Failure, text};
use super::approval::Remainder;
use super::figures::Energy;
use super::lookup::{Lookup, Stored, batches};
use super::plan::{Change, Conflicts, Planner, keep_corrections, keep_unseen};
use super::sending::Sender;
use super::shares::Shares;
use super::window::{Entry, Files, Overruled, Window};
use super::{EPOCH_MS, advice};
use crate::cli::support::seal_right;
use server::client::Client;

/// The numbers of imported values by outcome.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Booked {
    /// Values that were new or changed.
    booked: u64,
    /// Those of them that had another value before.
    corrected: u64,
    known: u64,
    /// Left out, so that no estimate replaces a measured value.
    ignored: u64,
    pub(super) late: u64,
    sealed: u64,
}

impl Booked {
    /// How to get late values into the bills. `counts` has the number of imported values by epoch.
    pub(super) async fn sealing_advice(self, client: &Client, counts: &BTreeMap<u64, u64>) -> Option<String> {
        if self.late == 0 || self.sealed > 0 {
            return None;
        }

        let first = *counts.keys().next()?;
        let last = *counts.keys().next_back()?;
        let remedy = seal_right::how_to_seal(seal_right::may_seal(client).await, first, last, EPOCH_MS);
        Some(format!(
            "note: bills include the late values after a new seal. If the nodes don't seal automatically, {remedy}"
        ))
    }

    pub(super) fn json(self, estimated: u64) -> serde_json::Value {
        let Self {
            booked,
            corrected,
            known,
            ignored,
            late,
            sealed,
        } = self;
        let mut counts = json!({
            "booked": booked, "new": booked - corrected, "changed": corrected, "known": known, "late": late, "estimated": estimated,
            "sealedEpochs": sealed,
        });
        if ignored > 0 {
            counts["ignoredEstimates"] = ignored.into();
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
        if self.late > 0 {
            write!(f, ", {late} fell in epochs that were already sealed")?;
        }
        if self.sealed > 0 {
            write!(f, ", {sealed} epochs sealed")?;
        }
        Ok(())
    }
}

/// Books the files' values, one range of epochs after the other. `values` is how many they have.
pub(super) async fn run(
    client: &Client,
    files: &Files<'_>,
    (ranges, values): (&[RangeInclusive<u64>], u64),
    conflicts: &Conflicts,
    seal: bool,
) -> Result<Booked, Failure> {
    let progress = Progress::new("values", values);
    let mut sender = Sender::new(client, &progress).await;
    let mut planner = Planner::new(
        conflicts,
        files.layouts.iter().any(|layout| layout.options.flow.is_some()),
        rules_in_force(client).await?,
    );
    let mut values_left = values;
    let mut energy = Energy::default();
    let mut printed_labels = String::new();
    let mut unchecked = (!conflicts.override_readings).then(|| Shares::new(conflicts, planner.marks_flows));
    for (place, epochs) in ranges.iter().enumerate() {
        let mut overruled = Overruled::default();
        let window = files.load(epochs, &mut overruled)?;
        let undone = match place {
            0 => "nothing was booked".to_owned(),
            _ => format!(
                "nothing from {} on was booked",
                files.clock.moment(*epochs.start())
            ),
        };
        let lookup = Lookup::new(client, &window).await?;
        let changes = plan(&lookup, files, &window, &mut planner, unchecked.as_mut(), &undone).await?;
        if let Some(mut shares) = unchecked.take_if(|shares| shares.are_changed()) {
            // A gap may continue in the later ranges, so all of them are checked before any share is
            // replaced.
            for epochs in &ranges[place + 1..] {
                let later = files.load(epochs, &mut Overruled::default())?;
                let lookup = Lookup::new(client, &later).await?;
                plan(
                    &lookup,
                    files,
                    &later,
                    &mut planner.clone(),
                    Some(&mut shares),
                    &undone,
                )
                .await?;
            }
            shares.check(&lookup, files, &undone).await?;
        }
        planner.known += window.repeated;
        let labels = advice::labels(&window);
        if labels != printed_labels {
            text::note(&labels);
            printed_labels = labels;
        }
        // Print the warnings before booking, so that an interruption can't replace values silently.
        overruled
            .lines(files.paths)
            .chain(planner.take_lines())
            .chain(planner.set_back.take_warnings(&files.clock))
            .for_each(|line| text::note(&line));
        let sent = if seal {
            sender.book_and_seal(&window, &changes, &lookup.up_to_date).await
        } else {
            sender.book(&window, &changes).await
        };
        if let Some(batch) = sender.waiting.get() {
            let remainder = remainder(client, files, &ranges[place..], &mut planner).await?;
            if let Some(message) = remainder.request(client, batch).await? {
                return Err(Failure::Refused(message));
            }
        }
        sent?;

        for entry in &window.entries {
            energy.add(entry.drawn);
        }
        values_left = values_left.saturating_sub(window.entries.len() as u64);
    }
    progress.add(values_left);
    progress.finish();
    text::note(&energy.to_string());

    // A community's import already takes all of its files together.
    if seal
        && files.entries.is_none()
        && let Some(advice) = planner.late_meters.advice()
    {
        text::note(&advice);
    }

    Ok(Booked {
        booked: planner.new + planner.changed,
        corrected: planner.changed,
        known: planner.known,
        ignored: planner.ignored,
        late: sender.late,
        sealed: sender.sealed,
    })
}

/// The newest rules that any node reports. A status is local, so one node alone may not know of their
/// adoption yet.
async fn rules_in_force(client: &Client) -> Result<u32, Failure> {
    let rules = client.fetch(0, &Status::new()).await?.rules_in_force();
    if rules >= ledger::state::rules_version::NEWEST {
        return Ok(rules);
    }
    let all = client.fetch_all(&Status::new()).await?.into_iter().flatten();
    Ok(all.map(|status| status.rules_in_force()).fold(rules, u32::max))
}

/// Sums up what these ranges have yet to book.
async fn remainder(
    client: &Client,
    files: &Files<'_>,
    ranges: &[RangeInclusive<u64>],
    planner: &mut Planner<'_>,
) -> Result<Remainder, Failure> {
    let mut remainder = Remainder::default();
    for epochs in ranges {
        let window = files.load(epochs, &mut Overruled::default())?;
        let lookup = Lookup::new(client, &window).await?;
        remainder.add(
            &window,
            &plan(
                &lookup,
                files,
                &window,
                planner,
                None,
                "the old values were not booked",
            )
            .await?,
        )?;
    }
    Ok(remainder)
}

/// Compares a whole window with the ledger, so that a question comes before any of it is booked.
async fn plan<'w>(
    lookup: &Lookup<'_>,
    files: &Files<'_>,
    window: &'w Window,
    planner: &mut Planner<'_>,
    mut shares: Option<&mut Shares<'_>>,
    undone: &str,
) -> Result<Vec<Change<'w>>, Failure> {
    let mut changes = Vec::new();
    let nothing = Stored::default();
    for entries in batches(&window.entries) {
        let totals = lookup.totals(entries).await?;
        for cell in entries.chunk_by(Entry::is_same_cell) {
            let Entry { meter, epoch, .. } = cell[0];
            let totals = totals.get(&(epoch, meter)).unwrap_or(&nothing);
            if totals.totals.is_empty() && lookup.sealed.contains(&epoch) {
                planner.late_meters.add(epoch, &window.meters[meter]);
            }

            let start = changes.len();
            planner
                .plan(window, cell, totals, &mut changes)
                .and_then(|()| match files.entries {
                    None => Ok(()),
                    Some(_) => keep_corrections(window, &changes[start..], totals)
                        .and_then(|()| keep_unseen(window, &cell[0], totals, files.paths)),
                })
                .map_err(|question| {
                    let meter = &window.meters[meter];
                    let time = files.clock.moment(epoch);
                    let what = question.what;
                    let options = question.options;
                    Failure::Usage(format!(
                        "at {time}, meter {meter} has {what}; {undone}. {options}"
                    ))
                })?;
            if let Some(shares) = &mut shares {
                shares.add(window, cell, totals, &changes[start..]);
            }
        }
    }
    Ok(changes)
}
