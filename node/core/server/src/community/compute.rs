//! Computes a run: one pass over its month, and over each billed month whose statements, terms or prices have
//! changed.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use causes::{Accepted, Message, Report};
use community::layout::{self, Reader};
use community::{Billed, Head, Month, MonthRun, Quantities, RunResult, Stored as _};
use ledger::model::record::Run;
use ledger::{Digest, Epoch};
use protocol::response::books::run::{Completeness, RunProgress};

use super::checks::{self, Observations, Subject};
use super::completeness::ranges;
use super::directions::Directions;
use super::history::{EpochRows, History};
use super::records::{Community, Extension, Query, RunError, Summary, before_start, epoch};
use super::tally::{Findings, Tally};
use super::unsealed::OwnAssets;
use super::version;

/// How far a run has come.
#[derive(Debug, Default)]
pub struct Progress {
    /// The quarter-hours that were read.
    pub(super) epochs: AtomicU64,
    /// Those to read; 0 while the run waits for its turn. It grows if billed months need corrections.
    of: AtomicU64,
}

impl Progress {
    pub(crate) fn snapshot(&self) -> RunProgress {
        RunProgress {
            epochs: self.epochs.load(Ordering::Relaxed),
            of: self.of.load(Ordering::Relaxed),
        }
    }
}

/// A run's invoices, and the record that commits to them.
pub(crate) struct Invoices {
    pub(crate) result: RunResult,
    pub(crate) run: Run,
}

/// The result of a query.
pub(crate) struct Computed {
    pub(crate) number: u32,
    pub(crate) entry: u64,
    pub(crate) completeness: Completeness,
    /// None for a recorded run.
    pub(crate) causes: Vec<Report>,
    /// The accepted causes that the run records.
    pub(crate) accepted: Accepted,
    /// An error if the month is billed, a price is missing, or the seals don't fit the terms.
    pub(crate) invoices: Result<Invoices, RunError>,
    /// The code and message of what keeps voters from signing it. Causes don't: the caller decides about
    /// them.
    pub(crate) obstacle: Option<(&'static str, String)>,
}

impl Computed {
    /// The run, if a voter may sign it.
    pub(crate) fn signable(&self) -> Option<&Run> {
        let invoices = self.invoices.as_ref().ok().filter(|_| self.obstacle.is_none());
        invoices.map(|invoices| &invoices.run)
    }
}

/// Computes a run. It calls `on_signable` early, once it has found no obstacle but has yet to read the
/// statements.
pub(crate) async fn compute(
    history: &impl History,
    query: &Query,
    progress: &Progress,
    on_signable: impl FnOnce(),
) -> Result<Computed, RunError> {
    let month = query.month;
    let is_new = query.recorded.is_none();
    let community = Community::as_of(&history.ledger(), &query.community, query.entry)?;
    let own = OwnAssets::of(&history.ledger(), &community.ids);
    let (terms, last) = community.terms(month)?;
    let period = terms.epochs(month);
    let now = history.ledger().epoch_now().get();
    if period.is_empty() {
        return Err(before_start(&terms, month));
    }
    if period.start > now {
        return Err(RunError::CannotBill(format!("{month} has not begun").into()));
    }
    progress
        .of
        .store(period.end.min(now) - period.start, Ordering::Relaxed);
    let previous = community.runs.last();
    // The community's start may have been moved forward; unbilled months before it are skipped.
    let first = terms.calendar.month(terms.start);
    let next = previous.map_or(first, |previous| previous.summary.month.next().max(first));
    let mut obstacle = if period.end > now {
        Some(("month_not_ended", format!("{month} has not ended")))
    } else {
        (month != next).then(|| {
            (
                "earlier_month",
                format!("months are billed in order, and the next is {next}"),
            )
        })
    };
    let mut billed = Billed::default();
    for recorded in &community.runs {
        billed.add(&Billed::from_bytes(&recorded.summary.changes)?)?;
    }
    let billed_months = community.billed_months(&billed)?;
    let mut unsealed = BTreeSet::new();
    if is_new {
        let newest = community.newest_terms()?;
        layout::check(&history.ledger(), &community.ids, &newest).map_err(|error| {
            RunError::CannotBill(Message::from(error.to_string()).mentioning(&layout::remedy()))
        })?;
        for month in billed_months.iter().chain([&month]) {
            let Range { start, end } = terms.epochs(*month);
            unsealed.extend(own.unsealed(history, start..end.min(now)).await?);
        }
    }
    if obstacle.is_none() && unsealed.is_empty() {
        on_signable();
    }

    let previous = previous.map(|previous| &previous.run);
    let number = previous.map_or(1, |run| run.number + 1);
    let cluster = history.ledger().cluster();
    let link = previous.map_or(Digest::ZERO, Run::digest);
    let head = Head::new(
        cluster,
        query.community.to_string(),
        number,
        link,
        month,
        query.entry,
    );
    let extension = version::extension(&history.ledger(), query, &community, &terms)?;
    let mut run = community::Run::new(head, &billed, query.secret);
    let mut directions = None;
    if let Some(extension) = &extension {
        let invoicing = version::invoicing(extension, &community)?;
        run = run.map(|run| run.with(invoicing));
        let mut known = Directions::new(&history.ledger(), &community.ids, &terms);
        let samples = match community
            .runs
            .last()
            .and_then(|run| run.summary.extension.as_ref())
        {
            Some(last) => last.samples.clone(),
            None => billed_months
                .iter()
                .flat_map(|month| terms.epochs(*month))
                .collect(),
        };
        progress.of.fetch_add(samples.len() as u64, Ordering::Relaxed);
        for number in samples {
            known.read(number, &history.rows(epoch(number)).await?.as_of(query.entry));
            progress.epochs.fetch_add(1, Ordering::Relaxed);
        }
        directions = Some(known);
    }
    let mut pass = Pass {
        history,
        query,
        progress,
        community: &community,
        own,
        now,
        unsealed,
        run,
        missing_price: None,
        months_with_gaps: BTreeSet::new(),
        observed: Observations::default(),
    };
    let since = previous.map_or(0, |run| run.entry);
    let mut corrected = Vec::new();
    for month in billed_months {
        if pass.run.is_ok() && pass.has_changed(month, since).await? {
            corrected.push(pass.add_month(month, Some(since), directions.as_mut()).await?);
        }
    }
    let mut completeness = pass.add_month(month, None, directions.as_mut()).await?;
    let is_incomplete = pass.months_with_gaps.iter().any(|month| {
        community
            .run_of(*month)
            .is_none_or(|run| !run.summary.is_incomplete)
    });

    for earlier in corrected {
        completeness.missing.extend(earlier.missing);
        completeness.wrong_direction.extend(earlier.wrong_direction);
        completeness.unassigned.extend(earlier.unassigned);
    }
    completeness.unsealed = ranges(&pass.unsealed);
    completeness.complete = completeness.missing.is_empty()
        && completeness.wrong_direction.is_empty()
        && pass.unsealed.is_empty()
        && pass.missing_price.is_none();
    completeness.prices.extend(pass.missing_price);
    if let Some(first) = pass.unsealed.first() {
        let count = pass.unsealed.len();
        let day = terms.calendar.date(first.get());
        obstacle.get_or_insert((
            "unsealed",
            format!("{count} quarter-hours await a seal or its certificate, the first on {day}"),
        ));
    }
    if let count @ 1.. = completeness.wrong_direction.len() {
        let message = format!(
            "the values of {} contradict the stated `direction`",
            formatting::counted(count, "meter")
        );
        obstacle.get_or_insert(("wrong_direction", message));
    }

    let result = pass.run.and_then(community::Run::finish);
    let mut causes = Vec::new();
    let mut accepted = query.accepted.clone();
    if is_new {
        let subject = Subject {
            community: &community,
            terms: &terms,
            month,
            completeness: &completeness,
            is_without_invoices: result.as_ref().is_ok_and(|result| result.invoices.is_empty()),
        };
        causes = subject.causes(pass.observed);
        accepted = checks::to_record(&accepted, &causes);
    }

    let invoices = result.map(|result| {
        let summary = Summary {
            month,
            secret: query.secret,
            is_incomplete,
            totals: result
                .invoices
                .iter()
                .map(|invoice| (invoice.member.clone(), invoice.total))
                .collect(),
            changes: result.changes.to_bytes(),
            extension: extension
                .zip(directions)
                .map(|(extension, directions)| Extension {
                    samples: directions.samples(),
                    ..extension
                }),
            accepted: accepted.clone(),
        };
        // A change of the time zone or the start moves a month's first epoch, but runs must stay contiguous.
        let first = epoch(previous.map_or(period.start, |run| run.last.get() + 1));
        let run = Run::after(
            previous,
            (first, last),
            query.entry,
            result.head.digest(),
            summary.to_bytes(),
        );
        Invoices { result, run }
    });
    if !is_new && invoices.as_ref().ok().map(|invoices| invoices.run.digest()) != query.recorded {
        return Err(RunError::CannotBill(
            format!("the statements and terms of {month} don't give the recorded run").into(),
        ));
    }
    Ok(Computed {
        number,
        entry: query.entry,
        completeness,
        causes,
        accepted,
        invoices: invoices.map_err(RunError::from),
        obstacle,
    })
}

/// A month as of one log entry.
struct Scan {
    /// `None` if the run had already failed.
    amounts: Option<MonthRun>,
    /// The error that ended the amounts early.
    added: Result<(), community::Error>,
    findings: Findings,
}

/// Reads the epochs of one run.
pub(super) struct Pass<'a, H> {
    pub(super) history: &'a H,
    query: &'a Query,
    pub(super) progress: &'a Progress,
    pub(super) community: &'a Community,
    own: OwnAssets,
    /// The first epoch that has not ended.
    pub(super) now: u64,
    unsealed: BTreeSet<Epoch>,
    /// After an error, the pass only checks completeness.
    pub(super) run: Result<community::Run, community::Error>,
    missing_price: Option<String>,
    /// Accepted gaps count too.
    pub(super) months_with_gaps: BTreeSet<Month>,
    observed: Observations,
}

impl<H: History> Pass<'_, H> {
    /// An epoch's rows up to the query's entry.
    pub(super) async fn rows(&mut self, epoch: Epoch) -> Result<EpochRows, RunError> {
        let mut all = self.history.rows(epoch).await?;
        let count = all.rows.partition_point(|row| row.index <= self.query.entry);
        // Seals can be checked only in the ledger's current state. If the community got rows after the
        // queried entry, treat the epoch as unsealed.
        if self.query.recorded.is_none() && self.own.are_in(&all.rows[count..]) {
            self.unsealed.insert(epoch);
        }
        all.rows.truncate(count);
        Ok(all)
    }

    /// Whether a billed month has changed after the entry `since`. This reads only the epochs that may have.
    async fn has_changed(&mut self, month: Month, since: u64) -> Result<bool, RunError> {
        let (terms, last) = self.community.terms(month)?;
        let Range { start, end } = terms.epochs(month);
        let mut changed = self.community.records.changed_after(since, last);
        for epoch in (start..end).map(epoch) {
            let last_change = self.history.ledger().last_change(epoch);
            if !changed && last_change.is_none_or(|index| index > since) {
                let rows = self.rows(epoch).await?.rows;
                changed = self
                    .own
                    .are_in(&rows[rows.partition_point(|row| row.index <= since)..]);
            }
        }
        if changed {
            self.progress
                .of
                .fetch_add(end.saturating_sub(start), Ordering::Relaxed);
        }
        Ok(changed)
    }

    /// Adds a month's ended epochs to the run. Of a billed month it returns only the gaps that are new
    /// `since` the last run's entry.
    async fn add_month(
        &mut self,
        month: Month,
        since: Option<u64>,
        directions: Option<&mut Directions>,
    ) -> Result<Completeness, RunError> {
        let Some(directions) = directions else {
            return self.add_month_v1(month, since).await;
        };
        let needs_original = self.run.as_ref().is_ok_and(|run| run.needs_original(month));
        let own_run = self.community.run_of(month).filter(|_| needs_original);
        let original = self
            .scan_as_of(own_run.map(|own| own.run.entry), month, directions)
            .await?;
        let last = self.scan_as_of(since, month, directions).await?;
        let Scan {
            mut amounts,
            added,
            findings,
        } = self
            .scan(self.community, self.query.entry, month, directions)
            .await?;
        if !findings.missing.is_empty() {
            self.months_with_gaps.insert(month);
        }
        if let Some(amounts) = &mut amounts {
            amounts.note_gaps(&findings.missing, false);
            amounts.note_gaps(&findings.estimated, true);
        }
        self.close_month(
            amounts,
            added,
            [&last, &original].map(|scan| scan.as_ref()?.amounts.as_ref()),
        );

        let last = last.as_ref().map(|last| &last.findings);
        self.observed.causes.extend(findings.doubtful_estimates(last));
        if month == self.query.month {
            self.observed.causes.extend_from_slice(&findings.silent);
            self.observed.producers.clone_from(&findings.producers);
        }
        Ok(findings.report(last, directions))
    }

    /// Computes a month as it was at an earlier run's entry; `None` if it had no terms then.
    async fn scan_as_of(
        &mut self,
        entry: Option<u64>,
        month: Month,
        directions: &Directions,
    ) -> Result<Option<Scan>, RunError> {
        let Some(entry) = entry else { return Ok(None) };
        let then = Community::as_of(&self.history.ledger(), &self.query.community, entry)?;
        let Ok((terms, _)) = then.terms(month) else {
            return Ok(None);
        };
        self.progress
            .of
            .fetch_add(terms.epochs(month).count() as u64, Ordering::Relaxed);
        let scan = self.scan(&then, entry, month, &mut directions.clone()).await?;
        scan.added.clone()?;
        Ok(Some(scan))
    }

    /// Reads a month's ended epochs up to a log entry.
    async fn scan(
        &mut self,
        community: &Community,
        entry: u64,
        month: Month,
        directions: &mut Directions,
    ) -> Result<Scan, RunError> {
        let (terms, last) = community.terms(month)?;
        let reader = Reader::new(&self.history.ledger(), &community.ids, &terms)?;
        let mut amounts = match &self.run {
            Ok(run) => Some(run.month(month, terms.clone(), community.series(&terms, last)?)?),
            Err(_) => None,
        };
        let mut tally = Tally::new(terms.clone(), directions);
        let mut added = Ok(());
        let Range { start, end } = terms.epochs(month);
        for number in start..end.min(self.now) {
            let mut rows = self.rows(epoch(number)).await?;
            let mut quantities = Quantities::new(&terms);
            rows.rows
                .truncate(rows.rows.partition_point(|row| row.index <= entry));
            directions.read(number, &rows);
            tally.add(number, directions);
            if let (Some(amounts), Ok(())) = (&mut amounts, &added) {
                added = reader
                    .read(number, rows.rows, &mut quantities)
                    .and_then(|()| amounts.add(number, &quantities));
            }
            self.progress.epochs.fetch_add(1, Ordering::Relaxed);
        }
        Ok(Scan {
            amounts,
            added,
            findings: tally.judge(directions, end),
        })
    }

    /// Passes a month's amounts to the run, or the error that ended them.
    pub(super) fn close_month(
        &mut self,
        amounts: Option<MonthRun>,
        mut added: Result<(), community::Error>,
        [last, original]: [Option<&MonthRun>; 2],
    ) {
        let (Ok(run), Some(amounts)) = (&mut self.run, amounts) else {
            return;
        };
        if let Err(missing @ community::Error::MissingPrice { .. }) = &added {
            self.missing_price = Some(missing.to_string());
            // Missing prices are no error in the current month; its draft simply ends at the last price.
            if amounts.epochs().end > self.now {
                added = Ok(());
            }
        }
        if let Err(error) = added.and_then(|()| run.correct(amounts, last, original)) {
            self.run = Err(error);
        }
    }
}
