//! `gridseal import`: books meter files into a running cluster.

mod clear;
mod dry_run;
mod figures;
mod save_layout;

use std::path::PathBuf;

use causes::Failure;
use clap::Args;
use formatting::thousands;
use gridseal_client::Connector;
use import::{Conflicts, Files};
use ledger::Role;
use session::Session;
use session::{seal_right, zone};
use terminal::{outln, text};
use upload::lookup::new_meters;
use upload::run::Booking;
use upload::sources::Sources;
use upload::survey::{Survey, Surveyor};

use self::figures::Preview;
use super::support::client::{self, Credentials};
use super::support::import_options::{Settings, outcome};
use super::support::meter_client;
use crate::cli::printed_commands::{Printed as _, printable_failure};

/// Book the values of meter files: CSV and spreadsheets of grid operators, MSCONS, NEM12, Green Button.
///
/// The layout is detected and summarised in one line. If a file is ambiguous, the error has a draft layout to
/// complete. Values are booked as totals: the same energy counts once under any heading, and a changed value
/// is a correction. The command stops with exit code 1 if it would undo a correction, replace better values,
/// choose between two files by their order, or book values that are incomplete, impossible or reversed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples: gridseal import --dry-run readings.csv            summarise the file; needs no cluster
          gridseal import --dry-run --json readings.csv     a line of JSON for each value
          gridseal import --seal 2025/*.csv
          gridseal import --clear mill --month 2025-06      undo the wrong imports of a meter")]
pub(super) struct Import {
    /// The files.
    #[arg(value_name = "FILE", required_unless_present = "clear")]
    files: Vec<PathBuf>,
    /// Book nothing, but save how the files are read, for --layout. Shows each series' total and average day
    /// to check it by.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seal", "json", "strict"])]
    save_layout: Option<PathBuf>,
    /// Book nothing, but show how the files are read, with their totals and average day. Beside a draft layout,
    /// it shows the likely reading.
    #[arg(long)]
    dry_run: bool,
    /// For programs: with --dry-run a line of JSON for each value, else the summary as JSON.
    #[arg(long)]
    json: bool,
    /// Seal each epoch as soon as its values are booked, so give all meters' files at once. Unsealed epochs
    /// stay in every node's memory.
    #[arg(long, conflicts_with = "dry_run")]
    seal: bool,
    /// The files are of this further device of their meter, such as 2 for a second inverter. Its energy is
    /// booked in addition, under labels of its own.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(2..), conflicts_with_all = ["clear", "save_layout"])]
    device: Option<u16>,
    #[command(flatten)]
    settings: Settings,
    /// Nodes to connect to, as host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL", conflicts_with = "dry_run")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE", conflicts_with = "dry_run")]
    cluster: Option<PathBuf>,
    #[command(flatten, next_help_heading = "Undoing an import")]
    undo: clear::Options,
    #[command(flatten, next_help_heading = "Signing")]
    credentials: Credentials,
}

impl Import {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.credentials.needs(Role::Metering, self.undo.clear.as_deref());

        self.import(connector).await.map_err(printable_failure)
    }

    async fn connect(&self, connector: &Connector) -> Result<Session, Failure> {
        let nodes = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
        meter_client::connect(nodes, &self.credentials).await
    }

    async fn clear(&self, meter: &str, connector: &Connector) -> Result<(), Failure> {
        let session = self.connect(connector).await?;
        let zone = match &self.settings.layout.time_zone {
            Some(name) => zone::parse(name).map_err(|why| Failure::usage(format!("--zone: {why}")))?,
            None => session.zone().await?,
        };
        let request = clear::Request {
            meter,
            period: self.undo.period(&session, &zone).await?,
            conflicts: &self.settings.conflicts.get()?,
            seal: self.seal && seal_right::check(&session).await?,
            json: self.json,
        };
        request.run(&session).await
    }

    async fn import(self, connector: &Connector) -> Result<(), Failure> {
        if let Some(meter) = &self.undo.clear {
            return self.clear(meter, connector).await;
        }
        if let Some(target) = &self.save_layout {
            return save_layout::run(&self.files, self.settings.layout.options()?, target);
        }

        let conflicts = Conflicts {
            device: self.device,
            ..self.settings.conflicts.get()?
        };
        let look = |preview: &mut Preview, value: &meters::Value| {
            if self.dry_run {
                preview.add(value);
            }
            true
        };
        let mut layouts = vec![self.settings.layout.options()?; self.files.len()];
        let surveyor = Surveyor {
            explains: self.dry_run,
            ..self.settings.surveyor()
        };
        let Survey {
            counts,
            estimated,
            review,
            seen: preview,
        } = surveyor
            .survey(&self.files, &mut layouts, Preview::default, look)
            .inspect_err(|_| {
                if self.dry_run {
                    dry_run::show_likely_reading(&self.files, &layouts);
                }
            })?;
        if counts.is_empty() {
            return Err(upload::Error::NoValues {
                files: self.files.len(),
            }
            .into());
        }
        [review.gaps(|_| vec![::community::ALWAYS]), review.lines()]
            .iter()
            .flatten()
            .for_each(|line| text::note(line));

        let sources = Sources {
            files: Files {
                paths: &self.files,
                entries: None,
                assets: None,
                conflicts: &conflicts,
            },
            layouts: &layouts,
            clock: review.clock(),
            may_overlap: review.may_overlap,
            has_partial_values: review.has_partial_values,
            exceeded_fuse: review.exceeded_fuse(),
        };
        let consent = &self.settings.conflicts.consent();
        if self.dry_run {
            return dry_run::run(&sources, &counts, consent, preview, review.zone(), self.json);
        }

        let session = self.connect(connector).await?;
        let seal = self.seal && seal_right::check(&session).await?;
        note_new_meters(&session, review.meters()).await?;
        let booking = Booking {
            session: &session,
            sources: &sources,
            counts: &counts,
            consent,
        };
        let booked = booking
            .run(seal)
            .await
            .inspect_err(|error| outcome::print_causes(error, self.json))?;
        outcome::note_totals(&booked);
        if self.json {
            return client::print(&booked.json(estimated), true);
        }
        outln!(
            "{booked}; {} of the values are estimates",
            thousands(estimated.into())
        );
        if let Some(advice) = booked.sealing_advice(&session, &counts).await {
            text::note(&advice.printed());
        }
        Ok(())
    }
}

/// Names the meters that nobody has set up. An exchanged meter often has a new id, and its values then reach
/// no contract.
async fn note_new_meters(session: &Session, meters: impl Iterator<Item = &str>) -> Result<(), Failure> {
    const CHECKED: usize = 2_000;
    const NAMED: usize = 10;
    let new = new_meters(session, meters.take(CHECKED)).await?;
    if !new.is_empty() {
        let more = if new.len() > NAMED { " and more" } else { "" };
        text::note(&format!(
            "new to the ledger, and so without a group or a contract: {}{more}. If a meter was exchanged, book its values under the old id",
            new[..new.len().min(NAMED)].join(", ")
        ));
    }
    Ok(())
}
