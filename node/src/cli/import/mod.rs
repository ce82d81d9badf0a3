//! `gridseal import`: books meter files into a running cluster.

mod approval;
mod booking;
mod dry_run;
mod layout;
mod lookup;
mod pace;
mod plan;
mod reading;
mod review;
mod seal_right;
mod sending;
mod window;

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use meters::Report;

use super::support::client::Credentials;
use super::table::thousands;
use super::{Failure, call, text, totals};
use reading::{Reading, name};
use review::Review;
use server::outln;
use window::{Files, Overruled};

/// Values of an epoch, by its number.
type Counts = BTreeMap<u64, u64>;

/// Book the values of meter files: CSV and spreadsheets of grid operators, MSCONS, NEM12, Green Button.
///
/// The layout is detected and summarised in one line. If a file is ambiguous, the error names the option that settles it. Values are
/// booked as totals: the same energy counts once under any heading, and a changed value is a correction.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples: gridseal import --dry-run readings.csv            summarise the file; needs no cluster
          gridseal import --dry-run --json readings.csv     a line of JSON for each value
          gridseal import --seal 2026/*.csv")]
pub(super) struct Import {
    /// The files.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Read the files, but book nothing.
    #[arg(long)]
    dry_run: bool,
    /// For programs: with --dry-run a line of JSON for each value, else the summary as JSON.
    #[arg(long)]
    json: bool,
    /// Seal each epoch as soon as its values are booked. Unsealed epochs stay in every node's memory.
    #[arg(long, conflicts_with = "dry_run")]
    seal: bool,
    /// Skip invalid rows instead of refusing the file.
    #[arg(long)]
    skip_bad: bool,
    /// Warn of values above the capacity of a three-phase connection with this fuse. They are still booked.
    #[arg(long, value_name = "AMPERES", default_value_t = 63, value_parser = clap::value_parser!(u32).range(1..))]
    fuse: u32,
    #[command(flatten)]
    labels: plan::Labels,
    #[command(flatten, next_help_heading = "File layout")]
    layout: layout::Layout,
    /// Nodes to connect to, as host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL", conflicts_with = "dry_run")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE", conflicts_with = "dry_run")]
    cluster: Option<PathBuf>,
    #[command(flatten, next_help_heading = "Signing")]
    credentials: Credentials,
}

impl Import {
    pub(super) async fn run(self) -> Result<(), Failure> {
        self.import().await.map_err(text::printable_failure)
    }

    async fn import(self) -> Result<(), Failure> {
        if let Some(label) = self
            .labels
            .keep_label
            .iter()
            .find(|label| self.labels.replace_label.contains(label))
        {
            return Err(Failure::Usage(format!(
                "the label {label:?} can't be both kept and replaced"
            )));
        }
        let options = self.layout.options()?;
        // All files are read once before anything is booked: a mistake in the last one leaves nothing half done.
        let (mut counts, mut estimated) = (Counts::new(), 0);
        let mut review = Review::new(self.fuse);
        let reading = Reading::of(&self.files);
        let mut names = BTreeMap::<String, usize>::new();
        for path in &self.files {
            *names.entry(name(path)).or_default() += 1;
        }
        for path in &self.files {
            let summary = reading.read(path, &options, &mut |value| {
                *counts.entry(value.epoch).or_default() += 1;
                review.look(&value);
            })?;
            match names[&name(path)] {
                1 => describe(&name(path), &summary),
                _ => describe(&path.display().to_string(), &summary),
            }
            if summary.bad_rows > 0 && !self.skip_bad {
                let others = match summary.bad_rows {
                    1 => String::new(),
                    rows => format!(" (and {} more)", rows - 1),
                };
                return Err(Failure::Usage(format!(
                    "{}: {}{others}; nothing was booked. --skip-bad takes the other rows",
                    path.display(),
                    summary.problems[0]
                )));
            }
            estimated += summary.estimated;
            review.take(path, &summary);
        }
        reading.finish();
        if counts.is_empty() {
            let files = if self.files.len() == 1 {
                "this file has"
            } else {
                "these files have"
            };
            return Err(Failure::Usage(format!(
                "{files} no values of electric energy: nothing was booked"
            )));
        }
        review.lines().iter().for_each(|line| text::note(line));
        let files = Files {
            paths: &self.files,
            options: &options,
            separate: &self.labels.keep_label,
            clock: review.clock(),
        };
        let ranges = window::ranges(&counts);
        if review.may_overlap && ranges.len() > 1 {
            // Files that clash in a later range must stop the first one, too.
            for epochs in &ranges {
                files.load(epochs, &mut Overruled::default())?;
            }
        }
        if self.dry_run {
            return dry_run::run(&files, review.may_overlap.then_some(&ranges), self.json);
        }
        let nodes = call::addresses(&self.node, self.cluster.as_deref())?;
        let client = totals::connect(nodes, &self.credentials).await?;
        let seal = self.seal && seal_right::check(&client).await?;
        lookup::note_new_meters(&client, review.meters()).await?;
        let booked = booking::run(
            &client,
            &files,
            (&ranges, counts.values().sum()),
            &self.labels,
            seal,
        )
        .await?;
        if self.json {
            return call::print(&booked.json(estimated), true);
        }
        outln!("{booked}; {} of all are estimated", thousands(estimated.into()));
        Ok(())
    }
}

/// Prints a file's summary, notes and invalid rows.
fn describe(name: &str, summary: &Report) {
    text::note(&format!("{name}: {summary}"));
    if summary.rounding.abs() >= 1.0 {
        text::note(&format!(
            "  rounding to watt-hours changed the sum by {:+.0} Wh",
            summary.rounding
        ));
    }
    if summary.began_anew > 0 {
        text::note(&format!(
            "  a counter restarted {} times; the energy of those intervals is unknown",
            summary.began_anew
        ));
    }
    for line in summary.notes() {
        text::note(&format!("  {line}"));
    }
    for problem in &summary.problems {
        text::note(&format!("  {problem}"));
    }
}
