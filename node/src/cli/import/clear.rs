//! `gridseal import --clear`: sets a meter's totals in a period to 0.

use causes::Failure;
use clap::{ArgGroup, Args};
use formatting::thousands;
use import::clearing::{Disposition, Plan, would_clear};
use import::{Conflicts, Window, tidy};
use jiff::tz::TimeZone;
use meters::Clock;
use proofs::bill::Period;
use protocol::id_text::quoted_id;
use serde_json::json;
use session::Session;
use session::epoch_clock::{EpochClock, LAST};
use session::seal_right;
use terminal::{outln, text};
use upload::EPOCH_MS;
use upload::approval::Remainder;
use upload::lookup::{Lookup, batches, new_meters};
use upload::sending::Sender;
use upload::wording::values;

use crate::cli::printed_commands::Printed as _;
use crate::cli::support::client;
use crate::cli::support::period::check_epoch_numbers;

/// The options that need files. They are refused, because one such as `--flow` would seem to limit what is
/// cleared.
const FILE_OPTIONS: [&str; 27] = [
    "files",
    "save_layout",
    "dry_run",
    "skip_bad",
    "fuse",
    "replace_measured",
    "override_readings",
    "accept",
    "stamp",
    "inclusive_end",
    "dates",
    "time_format",
    "decimal",
    "unit",
    "flow",
    "step_minutes",
    "counter",
    "max_kw",
    "restarts",
    "count_at",
    "hold",
    "meter",
    "peak_kw",
    "first_day",
    "layout",
    "strict",
    "no_guess",
];

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("period").args(["month", "from"]))]
pub(super) struct Options {
    /// Undo wrong imports: set this meter's values in a period to 0, until you import the right ones.
    /// Register readings and a forwarder's totals stay. The period is in the cluster's time zone, unless you give --zone.
    #[arg(long, value_name = "METER", requires = "period", conflicts_with_all = FILE_OPTIONS)]
    pub(super) clear: Option<String>,
    /// The calendar month to clear, such as 2026-11.
    #[arg(long, value_name = "YYYY-MM", requires = "clear", conflicts_with_all = ["files", "to"])]
    month: Option<String>,
    /// The first day (2026-11-01) or epoch to clear, or the time at which the period begins
    /// (2026-11-01T06:00).
    #[arg(long, value_name = "WHEN", requires_all = ["clear", "to"], conflicts_with = "files")]
    from: Option<String>,
    /// The last day or epoch to clear, or the time at which the period ends. `last` is the newest epoch that
    /// has ended.
    #[arg(long, value_name = "WHEN", requires = "from", conflicts_with = "files")]
    to: Option<String>,
}

impl Options {
    pub(super) async fn period(&self, session: &Session, zone: &TimeZone) -> Result<Period, Failure> {
        let last = EpochClock::fetch(session).await?.last().unwrap_or(0).to_string();
        let edges = [&self.from, &self.to].map(|edge| match edge.as_deref() {
            Some(LAST) => Some(last.as_str()),
            other => other,
        });
        let period = Period::parse_in(self.month.as_deref(), edges.into(), zone, EPOCH_MS)
            .map_err(|error| Failure::usage(format!("--{error}")))?;

        check_epoch_numbers(session, &period, EPOCH_MS).await?;
        Ok(period)
    }
}

/// What to clear.
pub(super) struct Request<'a> {
    pub(super) meter: &'a str,
    pub(super) period: Period,
    pub(super) conflicts: &'a Conflicts,
    pub(super) seal: bool,
    pub(super) json: bool,
}

impl Request<'_> {
    pub(super) async fn run(&self, session: &Session) -> Result<(), Failure> {
        // A mistyped meter must not pass for one without values.
        let id = tidy(self.meter);
        if !new_meters(session, std::iter::once(&*id)).await?.is_empty() {
            return Err(Failure::refused(format!(
                "the ledger has no meter {}; nothing was cleared. --clear takes a meter's id, not its file",
                quoted_id(&id)
            )));
        }

        let whole = Window::of_zeros(self.meter, self.period.range());
        let lookup = Lookup::new(session, &whole).await?;
        let plan = self.plan(&lookup, &whole).await?;
        for ((label, disposition), sum) in &plan.sums {
            let energy = thousands(sum.energy);
            text::note(&format!(
                "label {label:?}, {} ({energy} Wh): {}",
                values(sum.count),
                describe(*disposition)
            ));
        }

        self.note_neighbours(&lookup).await?;

        // Sealing the period's other epochs could bill firm contracts ahead of time.
        let window = Window::of_zeros(self.meter, plan.epochs.iter().copied());
        let progress = session
            .reporter()
            .progress("quarter-hours", plan.epochs.len() as u64);
        let mut sender = Sender::new(session, &progress).await;
        let sent = if self.seal {
            sender
                .book_and_seal(&window, &plan.changes, &lookup.up_to_date)
                .await
        } else {
            sender.book(&window, &plan.changes).await
        };
        progress.finish();

        if let Some(batch) = sender.waiting.get() {
            let lookup = Lookup::new(session, &window).await?;
            let mut remainder = Remainder::default();
            remainder.add(&window, &self.plan(&lookup, &window).await?.changes)?;
            remainder.request(session, batch).await?;
        }
        sent?;
        if self.seal {
            sender.seal_changed_caps().await?;
        }
        self.report(session, &plan, sender.sealed).await
    }

    async fn plan<'w>(&self, lookup: &Lookup<'_>, window: &'w Window) -> Result<Plan<'w>, Failure> {
        let mut plan = Plan::default();
        for entries in batches(&window.entries) {
            let totals = lookup.totals(entries).await?;
            for entry in entries {
                if let Some(stored) = totals.get(&(entry.epoch, entry.meter)) {
                    plan.add(entry, stored, self.conflicts);
                }
            }
        }
        Ok(plan)
    }

    /// A wrong time zone shifts values out of their days, so a period may easily miss some of them.
    async fn note_neighbours(&self, lookup: &Lookup<'_>) -> Result<(), Failure> {
        let epochs = self.period.range();
        for (side, epoch) in [
            ("before", epochs.start.checked_sub(1)),
            ("after", Some(epochs.end)),
        ] {
            let Some(epoch) = epoch else { continue };
            let stored = lookup.read_journal(&tidy(self.meter), epoch).await?;
            if would_clear(&stored, self.conflicts) {
                text::note(&format!(
                    "note: the meter also has values right {side} this period. If they are wrong too, clear a longer one"
                ));
            }
        }
        Ok(())
    }

    async fn report(&self, session: &Session, plan: &Plan<'_>, sealed: u64) -> Result<(), Failure> {
        let cleared = plan.count(|disposition| disposition == Disposition::Cleared);
        if self.json {
            let kept = plan.count(|disposition| disposition != Disposition::Cleared);
            return client::print(
                &json!({"cleared": cleared, "kept": kept, "sealedEpochs": sealed}),
                true,
            );
        }

        let clock = Clock::of(Some(&self.period.zone));
        let epochs = self.period.range();
        outln!(
            "Cleared {} of {} from {} to {} ({}).",
            values(cleared),
            formatting::printable(self.meter),
            clock.moment(epochs.start),
            clock.moment(epochs.end),
            self.period.zone
        );
        if let (Some(first), Some(last)) = (plan.epochs.first(), plan.epochs.last()) {
            text::note("Cleared values count as estimates of 0 until you import the right ones.");
            if !self.seal {
                let remedy =
                    seal_right::how_to_seal(seal_right::may_seal(session).await, *first, *last, EPOCH_MS)
                        .printed();
                text::note(&format!(
                    "After that, {remedy}, unless the nodes seal automatically."
                ));
            }
        }
        Ok(())
    }
}

fn describe(disposition: Disposition) -> &'static str {
    match disposition {
        Disposition::Cleared => "to be cleared",
        Disposition::KeptByOption => "kept, because of --keep-label",
        Disposition::Reading => "kept, because register readings book under this label",
        Disposition::Forwarded => "kept, because a forwarder booked them",
        Disposition::PerhapsForwarded => {
            "kept, because forwarders book under this label. If they came from a file, name the label with --replace-label"
        }
    }
}
