//! `gridseal community import`: books only the meters of a community's file, under their ids in the ledger,
//! and waits until the values are certified.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use causes::Failure;
use clap::Args;
use community_manager::deployment::{Deployment, FILE};
use community_manager::import::directions::Directions;
use community_manager::import::{assets, current_epoch, remaining_gaps, sealed_before, spans, unknown_note};
use formatting::thousands;
use gridseal_client::Connector;
use import::{Files, tidy};
use ledger::Role;
use meters::{Clock, Layout};
use session::Session;
use session::seal_right::{self, Sealer};
use terminal::{outln, text};
use upload::certification;
use upload::run::Booking;
use upload::sources::Sources;
use upload::survey::Survey;

use super::target::Target;
use crate::cli::printed_commands::Printed as _;
use crate::cli::support::client;
use crate::cli::support::import_options::{Settings, outcome};

/// Book the grid operator's meter files, and wait until the values are certified.
///
/// Meters that the community's file doesn't have are named and left out. Files are read strictly: by a saved
/// or known layout, or as a standard format. It is safe to repeat.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples: gridseal community import                           all `files` of community.toml
          gridseal community import meters/2026-11*           only these
          gridseal community import street.toml november.zip")]
pub(super) struct Command {
    /// The meter files; by default the community's `files`. A TOML file before them replaces community.toml.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    import: CommunityImport,
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let is_toml = |path: &Path| {
            path.extension()
                .is_some_and(|end| end.eq_ignore_ascii_case("toml"))
        };
        let (file, paths) = match &self.files[..] {
            [first, others @ ..] if is_toml(first) => (first.as_path(), others),
            all => (Path::new(FILE), all),
        };
        if let Some(path) = paths.iter().find(|path| is_toml(path)) {
            return Err(Failure::usage(format!(
                "{} is not a meter file: name the community's file first, and a layout with --layout",
                path.display()
            )));
        }
        let (session, deployment) = self.target.open(file, Role::Metering, connector).await?;
        self.import.run(&session, &deployment, paths).await
    }
}

// This has no doc comment, because clap would print it at the top of the help.
#[derive(Debug, Args)]
struct CommunityImport {
    /// Print the summary as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    settings: Settings,
}

/// The files to import, and the strict layout of each.
struct Selection {
    paths: Vec<PathBuf>,
    layouts: Vec<Layout>,
    /// Each file's entry in `files`, unless the user named them.
    entries: Option<Vec<usize>>,
}

impl CommunityImport {
    /// Imports these files; without any, those of the community's file.
    async fn run(
        &self,
        session: &Session,
        deployment: &Deployment,
        paths: &[PathBuf],
    ) -> Result<(), Failure> {
        let terms = &deployment.operation.terms;
        let Selection {
            paths,
            mut layouts,
            entries,
        } = self.sources(deployment, paths)?;
        let conflicts = self.settings.conflicts.get()?;
        let spans = spans(terms);
        let now = current_epoch(session).await?;
        let unseen = || (BTreeMap::<Arc<str>, bool>::new(), 0_i128, Directions::new(terms));
        let Survey {
            counts,
            estimated,
            review,
            seen: (is_listed, future, directions),
        } = self.settings.surveyor().survey(
            &paths,
            &mut layouts,
            unseen,
            |(is_listed, future, directions), value| {
                let is_own = *is_listed
                    .entry(Arc::clone(&value.meter))
                    .or_insert_with_key(|id| spans.contains_key(&*tidy(id)));
                *future += i128::from(is_own && value.epoch >= now);
                if is_own {
                    directions.look(value);
                }
                is_own && value.epoch < now
            },
        )?;
        for warning in directions.check()? {
            text::note(&format!("warning: {warning}"));
        }
        review.lines().iter().for_each(|line| text::note(line));
        if future > 0 {
            text::note(&format!(
                "not booked: {} values of quarter-hours that have not ended",
                thousands(future)
            ));
        }
        let (own, unknown): (Vec<&str>, Vec<&str>) =
            is_listed.keys().map(|id| &**id).partition(|id| is_listed[*id]);
        let unknown_note = unknown_note(deployment, &unknown);
        let (Some(first), Some(last)) = (counts.keys().next(), counts.keys().next_back()) else {
            return Err(unknown_note.map_or_else(
                || upload::Error::NoValues { files: paths.len() }.into(),
                Failure::usage,
            ));
        };
        if let Some(note) = unknown_note {
            text::note(&note.printed());
        }

        let assets = assets(session, deployment, &own).await?;
        let files = Sources {
            files: Files {
                paths: &paths,
                entries: entries.as_deref(),
                assets: Some(&assets),
                conflicts: &conflicts,
            },
            layouts: &layouts,
            clock: Clock::of(Some(&deployment.operation.time_zone)),
            may_overlap: review.may_overlap,
            has_partial_values: review.has_partial_values,
            exceeded_fuse: review.exceeded_fuse(),
        };
        let sealer = seal_right::sealer(session).await?;
        let sealed_before = sealed_before(sealer, now)?;
        let booking = Booking {
            session,
            sources: &files,
            counts: &counts,
            consent: &self.settings.conflicts.consent(),
        };
        let mut booked = booking
            .run(sealer == Sealer::Client)
            .await
            .inspect_err(|error| outcome::print_causes(error, self.json))?;
        outcome::note_totals(&booked);
        let (due, recent): (BTreeSet<u64>, BTreeSet<u64>) =
            counts.keys().partition(|epoch| **epoch < sealed_before);
        certification::wait(session, due, &files.clock).await?;
        // The late values are now covered by new seals.
        booked.late = 0;
        for line in remaining_gaps(session, deployment, &review, *first..last + 1).await {
            text::note(&line);
        }

        if self.json {
            let mut summary = booked.json(estimated);
            summary["unknownMeters"] = unknown.into();
            summary["uncertifiedEpochs"] = recent.len().into();
            return client::print(&summary, true);
        }
        outln!(
            "{booked}; {} of the values are estimates",
            thousands(estimated.into())
        );
        let moment = |epoch: u64| files.clock.moment(epoch);
        match recent.first() {
            None => outln!(
                "The values from {} to {} are certified.",
                moment(*first),
                moment(last + 1)
            ),
            Some(recent) => outln!(
                "The nodes certify the values from {} on after their grace period. Earlier ones are certified.",
                moment(*recent)
            ),
        }
        Ok(())
    }

    /// The command line overrides the community's file.
    fn sources(&self, deployment: &Deployment, paths: &[PathBuf]) -> Result<Selection, Failure> {
        let operation = &deployment.operation;
        let mut sources = Vec::new();
        for path in paths {
            sources.push((path.clone(), operation.layout_for(path)?, 0));
        }
        if paths.is_empty() {
            for (entry, files) in operation.meter_files_by_entry()?.into_iter().enumerate() {
                sources.extend(files.into_iter().map(|(path, layout)| (path, layout, entry)));
            }
        }
        if sources.is_empty() {
            return Err(Failure::usage(format!(
                "{} has no `files`: list the meter files there, or name them on the command line",
                deployment.file.display()
            )));
        }
        for (_, layout, _) in &mut sources {
            *layout = self.settings.layout.over(layout)?;
        }
        let are_listed = paths.is_empty();
        let (paths, layouts, entries) = sources.into_iter().collect();
        Ok(Selection {
            paths,
            layouts,
            entries: are_listed.then_some(entries),
        })
    }
}
