//! The import of a community: only the meters of its file, under their ids in the ledger, until the values
//! are certified.

mod certification;
mod directions;
mod gaps;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ::causes::printed;
use ::community::layout::Ids;
use clap::Args;
use formatting::abridged_list;
use gridseal_client::{ApiRequest, Client};
use import::{Files, tidy};
use meters::{Clock, EPOCH_SECONDS, Layout};
use protocol::request::cluster::Genesis;
use study::Operation;
use terminal::{outln, thousands};

use self::directions::Directions;
use super::super::{Failure, call, text};
use super::booking::Booking;
use super::lookup;
use super::review::Review;
use super::sources::Sources;
use super::survey::{self, Settings, Survey};
use crate::cli::support::seal_right::{self, Sealer};

/// Meters that a message names.
const NAMED: usize = 50;

// This has no doc comment, because clap would print it at the top of the help.
#[derive(Debug, Args)]
pub(in crate::cli) struct CommunityImport {
    /// Print the summary as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    settings: Settings,
}

/// A community, its file and its cluster.
pub(in crate::cli) struct Community<'a> {
    pub(in crate::cli) operation: &'a Operation,
    pub(in crate::cli) file: &'a Path,
    pub(in crate::cli) ids: &'a Ids,
    pub(in crate::cli) client: &'a Client,
}

/// By meter: the epochs in which it is a member's.
type Spans<'a> = BTreeMap<&'a str, Vec<Range<u64>>>;

/// The files to import, and the strict layout of each.
struct Selection {
    paths: Vec<PathBuf>,
    layouts: Vec<Layout>,
    /// Each file's entry in `files`, unless the user named them.
    entries: Option<Vec<usize>>,
}

impl CommunityImport {
    /// Imports these files; without any, those of the community's file.
    pub(in crate::cli) async fn run(
        &self,
        community: &Community<'_>,
        paths: &[PathBuf],
    ) -> Result<(), Failure> {
        let client = community.client;
        let terms = &community.operation.terms;
        let Selection {
            paths,
            mut layouts,
            entries,
        } = self.sources(community, paths)?;
        let conflicts = self.settings.conflicts.get()?;
        let spans = community.spans();
        let now = current_epoch(client).await?;
        let unseen = || (BTreeMap::<Arc<str>, bool>::new(), 0_i128, Directions::new(terms));
        let Survey {
            counts,
            estimated,
            review,
            seen: (is_listed, future, directions),
        } = self.settings.survey(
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
        directions.check()?;
        review.lines().iter().for_each(|line| text::note(line));
        if future > 0 {
            text::note(&format!(
                "not booked: {} values of quarter-hours that have not ended",
                thousands(future)
            ));
        }
        let (own, unknown): (Vec<&str>, Vec<&str>) =
            is_listed.keys().map(|id| &**id).partition(|id| is_listed[*id]);
        let unknown_note = community.unknown_note(&unknown);
        let (Some(first), Some(last)) = (counts.keys().next(), counts.keys().next_back()) else {
            return Err(unknown_note.map_or_else(|| survey::no_values(&paths), Failure::Usage));
        };
        unknown_note.iter().for_each(|line| text::note(line));

        let assets = community.assets(&own).await?;
        let files = Sources {
            files: Files {
                paths: &paths,
                entries: entries.as_deref(),
                assets: Some(&assets),
                conflicts: &conflicts,
            },
            layouts: &layouts,
            clock: Clock::of(Some(&community.operation.time_zone)),
            may_overlap: review.may_overlap,
        };
        let sealer = seal_right::sealer(client).await?;
        let sealed_before = sealed_before(sealer, now)?;
        let booking = Booking {
            client,
            sources: &files,
            counts: &counts,
            options: &self.settings.conflicts,
            json: self.json,
        };
        let mut booked = booking.run(sealer == Sealer::Client).await?;
        let (due, recent): (BTreeSet<u64>, BTreeSet<u64>) =
            counts.keys().partition(|epoch| **epoch < sealed_before);
        certification::wait(client, due, &files.clock).await?;
        // The late values are now covered by new seals.
        booked.late = 0;
        community.note_gaps(&review, *first..last + 1).await;

        if self.json {
            let mut summary = booked.json(estimated);
            summary["unknownMeters"] = unknown.into();
            summary["uncertifiedEpochs"] = recent.len().into();
            return call::print(&summary, true);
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
    fn sources(&self, community: &Community<'_>, paths: &[PathBuf]) -> Result<Selection, Failure> {
        let operation = community.operation;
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
            return Err(Failure::Usage(format!(
                "{} has no `files`: list the meter files there, or name them on the command line",
                community.file.display()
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

impl Community<'_> {
    fn spans(&self) -> Spans<'_> {
        let mut spans = Spans::new();
        for meter in self
            .operation
            .terms
            .members
            .iter()
            .flat_map(|member| &member.meters)
        {
            spans.entry(&meter.id).or_default().push(meter.span.clone());
        }
        spans
    }

    /// Names the gaps of the files' period that the ledger has too.
    async fn note_gaps(&self, review: &Review, period: Range<u64>) {
        let lines = |spans: &Spans<'_>| {
            let mut lines = review.gaps(|meter| spans.get(&*tidy(meter)).cloned().unwrap_or_default());
            lines.extend(absent(spans, &review.meters().collect(), &period));
            lines
        };
        let mut spans = self.spans();
        if lines(&spans).is_empty() {
            return;
        }
        if let Some(gaps) = gaps::in_ledger(self.client, self.ids, &self.operation.terms, &period).await {
            for (meter, own) in &mut spans {
                let days = gaps.get(*meter).into_iter().flatten();
                *own = days
                    .flat_map(|days| {
                        own.iter()
                            .map(|span| span.start.max(days.start)..span.end.min(days.end))
                    })
                    .collect();
            }
        } else {
            text::note("the following are gaps of these files only; earlier imports may have filled them");
        }
        lines(&spans).iter().for_each(|line| text::note(line));
    }

    fn unknown_note(&self, meters: &[&str]) -> Option<String> {
        (!meters.is_empty()).then(|| {
            format!(
                "not booked, because no member in {} has these meters: {}. For a new or exchanged meter, add it to its member's \
                 `meters`, run `{community_apply}`, and import again",
                self.file.display(),
                abridged_list(meters, NAMED), community_apply = printed("community apply"))
        })
    }

    /// The ledger's id for each of these meters, which must exist there.
    async fn assets(&self, meters: &[&str]) -> Result<BTreeMap<Arc<str>, Arc<str>>, Failure> {
        let mut assets = BTreeMap::<Arc<str>, Arc<str>>::new();
        for meter in meters {
            let asset = self
                .ids
                .meter(&tidy(meter))
                .map_err(|error| Failure::Usage(error.to_string()))?;
            assets.insert((*meter).into(), asset.as_str().into());
        }
        let new = lookup::new_meters(self.client, assets.values().map(|id| &**id)).await?;
        let new: Vec<&str> = meters
            .iter()
            .copied()
            .filter(|meter| new.contains(&&*assets[*meter]))
            .collect();
        if !new.is_empty() {
            return Err(Failure::Refused(format!(
                "the cluster lacks these meters of {}: {}; nothing was booked. Run `{community_apply}` first",
                self.file.display(),
                abridged_list(&new, NAMED),
                community_apply = printed("community apply")
            )));
        }
        Ok(assets)
    }
}

/// Names the meters that should have values in the files' period, and have none.
fn absent(spans: &Spans<'_>, present: &BTreeSet<&str>, period: &Range<u64>) -> Option<String> {
    let overlaps = |span: &Range<u64>| span.start.max(period.start) < span.end.min(period.end);
    let absent = spans
        .iter()
        .filter(|(meter, spans)| !present.contains(*meter) && spans.iter().any(overlaps));
    let absent: Vec<&str> = absent.map(|(meter, _)| *meter).collect();
    (!absent.is_empty()).then(|| format!("these files have no values of: {}", abridged_list(&absent, NAMED)))
}

/// The first epoch that is too recent to be sealed.
fn sealed_before(sealer: Sealer, now: u64) -> Result<u64, Failure> {
    match sealer {
        Sealer::Client => Ok(now),
        Sealer::Nodes { grace } => Ok(now.saturating_sub(grace)),
        Sealer::Nobody => Err(Failure::Refused(
            "nobody would seal these values, so nothing was booked. The admins can turn on automatic sealing with \
             `access.setSealPolicy`, or grant this key the role `operator` on `*`"
                .to_owned(),
        )),
    }
}

/// The current epoch according to the ledger's time.
async fn current_epoch(client: &Client) -> Result<u64, Failure> {
    let answer = client.call(0, &ApiRequest::of(&Genesis::new())).await?;
    let now = answer
        .now
        .ok_or_else(|| Failure::Broken("the node's answer lacks the ledger's time".to_owned()))?;
    Ok(now / (EPOCH_SECONDS.unsigned_abs() * 1_000))
}
