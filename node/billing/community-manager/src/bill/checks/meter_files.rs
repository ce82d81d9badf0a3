//! Reads the community's `files` for what an import leaves out or only warns of.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use community::{Direction, Invoice, Meter, Month, Span, Terms};
use meters::{DailyProfile, EPOCH_SECONDS, Layout, Value};
use protocol::input::ids::normalized as normalized_id;
use study::Operation;

use super::Cause;
use super::allocation::Allocation;

/// `has_accepted_strangers` says whether an earlier run has accepted meters that no member has.
pub(crate) fn check(
    operation: &Operation,
    month: Month,
    invoices: &[Invoice],
    has_accepted_strangers: bool,
) -> Vec<Cause> {
    let terms = &operation.terms;
    let mut survey = Survey::new(terms, month);
    let mut allocation = Allocation::new(terms, month);
    let mut causes = Vec::new();

    // The files may exist only on the machine that imports them.
    for (path, layout) in operation.present_meter_files() {
        if !may_have(&path, survey.epochs.start) {
            continue;
        }
        let result = match layout {
            Ok(layout) => read(&path, &layout, &mut survey, &mut allocation),
            Err(error) => Err(error),
        };
        if let Err(error) = result {
            let file = path.display().to_string();
            causes.push(Cause::UnreadFile { file, error });
        }
    }

    causes.extend(allocation.differences(invoices));
    causes.extend(survey.causes(has_accepted_strangers));
    causes
}

fn read(
    path: &Path,
    layout: &Layout,
    survey: &mut Survey<'_>,
    allocation: &mut Allocation,
) -> Result<(), String> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let file = File::open(path).map_err(|error| error.to_string())?;

    let values = layout.read(&name, file, &mut |value| survey.add(value));
    values.map_err(|error| error.to_string())?;
    let allocated = layout.read_allocation(&name, || File::open(path), &mut |value| allocation.add(value));
    allocated.map_err(|error| error.to_string())
}

/// A file that was last written before an epoch has no values of it.
fn may_have(path: &Path, epoch: u64) -> bool {
    let start = UNIX_EPOCH + Duration::from_secs(epoch * EPOCH_SECONDS.unsigned_abs());
    path.metadata()
        .is_ok_and(|file| file.modified().ok().is_none_or(|time| time >= start))
}

/// What the files have of one meter.
#[derive(Default)]
struct Seen<'a> {
    listings: Vec<&'a Meter>,
    has_energy: bool,
    has_earlier_energy: bool,
    /// Of its drawn energy in the month, while it has both directions.
    profile: DailyProfile,
}

/// The meters of the files.
struct Survey<'a> {
    terms: &'a Terms,
    epochs: Span,
    meters: BTreeMap<Arc<str>, Seen<'a>>,
}

impl<'a> Survey<'a> {
    fn new(terms: &'a Terms, month: Month) -> Self {
        // After the last member has left, nobody's energy can be missing.
        let ends = terms.members.iter().map(|member| member.span.end);
        let epochs = terms.epochs(month);
        Self {
            terms,
            epochs: epochs.start..epochs.end.min(ends.max().unwrap_or(0)),
            meters: BTreeMap::new(),
        }
    }

    fn add(&mut self, value: &Value) {
        let terms = self.terms;
        let seen = self
            .meters
            .entry(Arc::clone(&value.meter))
            .or_insert_with_key(|id| {
                let id = normalized_id(id).unwrap_or_else(|| id.to_string());
                let listed = terms.members.iter().flat_map(|member| &member.meters);
                Seen {
                    listings: listed.filter(|meter| meter.id == id).collect(),
                    ..Seen::default()
                }
            });
        if !self.epochs.contains(&value.epoch) {
            seen.has_earlier_energy |=
                value.drawn != 0 && (terms.start..self.epochs.start).contains(&value.epoch);
            return;
        }

        seen.has_energy |= value.drawn != 0;
        let has_both_directions = seen.listings.iter().any(|meter| {
            meter.span.contains(&value.epoch)
                && matches!(meter.direction, Some(Direction::Both | Direction::Net))
        });
        if has_both_directions {
            seen.profile
                .add(terms.calendar.time(value.epoch).hour(), value.drawn.max(0));
        }
    }

    fn causes(&self, has_accepted_strangers: bool) -> Vec<Cause> {
        let mut unlisted = BTreeSet::new();
        let mut solar = BTreeSet::new();
        for (id, seen) in &self.meters {
            // A stranger that was accepted once must not stop every later month.
            let is_known_stranger = has_accepted_strangers && seen.has_earlier_energy;
            if seen.listings.is_empty() && seen.has_energy && !is_known_stranger {
                unlisted.insert(id.to_string());
            }
            if seen.has_energy && seen.profile.is_solar() {
                solar.insert(id.to_string());
            }
        }

        let unlisted = unlisted.into_iter().map(|meter| Cause::UnlistedMeter { meter });
        let solar = solar.into_iter().map(|meter| Cause::SolarConsumption { meter });
        unlisted.chain(solar).collect()
    }
}
