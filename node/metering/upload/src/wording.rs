//! Words what the planning of an import has found.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use causes::{Command, Remedy, Report};
use formatting::{abridged_list, kwh, plural, thousands};
use import::{Cause, Extent, LabelFate, Overruled, Precedence, Reversal};
use meters::overlap::Fate;
use meters::{Clock, Flow};
use protocol::id_text::quoted_id;

use crate::remedies::Remedies;
use crate::sources::Sources;

/// The number of labels whose fates are named one by one.
const MAX_LABELS: usize = 20;
/// The number of meters that a cause's message names.
const MAX_METERS: usize = 5;

/// `import` is the running command.
pub(crate) fn reports(causes: &[Cause], sources: &Sources<'_>, import: &Command) -> Vec<Report> {
    let remedies = Remedies::new(causes, &sources.files, import);
    let is_listed = sources.files.entries.is_some();
    let report = |cause| report(cause, &sources.clock, is_listed, import, &remedies);
    causes.iter().map(report).collect()
}

/// `is_listed` says whether the files are those of a community's `files`.
fn report(
    cause: &Cause,
    clock: &Clock,
    is_listed: bool,
    import: &Command,
    remedies: &Remedies<'_>,
) -> Report {
    match cause {
        Cause::UndoneCorrection {
            meter,
            extent,
            reversals,
        } => {
            let mut message = format!(
                "the files would undo the correction of {} of {}, {}",
                values(extent.values),
                quoted_id(meter),
                period(extent, clock)
            );
            if let Some(first) = reversals.first() {
                let which = if extent.values == 1 { "it" } else { "the first" };
                message += &format!(
                    ", and set {which} from {} Wh back to {} Wh",
                    thousands(first.corrected_wh.abs().into()),
                    thousands(first.former_wh.abs().into())
                );
            }

            let advice = if is_listed {
                "If the correction is right, make a file that has it the last entry of `files`"
            } else {
                "If the correction is right, make it in the files too"
            };
            let mut report = Report::of(cause, message).remedy(Remedy::new(advice));
            if !is_listed && reversals.len() as u64 == extent.values {
                report = report.remedy(correct_again(import, meter, reversals));
            }
            report
        }
        Cause::ConflictingFiles {
            files: [loser, winner],
            meters,
            labels,
            extent,
        } => {
            let message = format!(
                "{loser} and {winner} differ in {} of {}, {}, and only their order speaks for {winner}",
                values(extent.values),
                names(meters),
                period(extent, clock)
            );
            let advice = if is_listed {
                "Add the right file as the last entry of `files`, or remove the other"
            } else {
                "Leave out the outdated file. If you need its other values, import it first, and the right file in a second command"
            };
            let mut report = Report::of(cause, message).remedy(Remedy::new(advice));
            if !labels.is_empty() {
                let both = labels.iter().fold(import.clone(), |command, label| {
                    command.option("keep-label", label)
                });
                report = report.remedy(Remedy::new(OTHER_ENERGY).run(both));
            }
            report
        }
        Cause::ReplacedLabel {
            label,
            meters,
            extent,
        } => {
            let message = format!(
                "the files use another label than {label:?}, and would erase {} ({} Wh) of {} under that one, {}",
                values(extent.values),
                thousands(extent.watt_hours.into()),
                names(meters),
                period(extent, clock)
            );
            let keep = import.clone().option("keep-label", label);
            let replace = import.clone().option("replace-label", label);
            Report::of(cause, message)
                .remedy(Remedy::new(OTHER_ENERGY).run(keep))
                .remedy(Remedy::new("If the files correct those values").run(replace))
        }
        Cause::MissingValues { file, meters, extent } => {
            let message = format!(
                "{file} lacks rows within a quarter-hour, so {} of {}, {}, may be too small",
                values(extent.values),
                names(meters),
                period(extent, clock)
            );
            Report::of(cause, message).remedy(Remedy::new(
                "Add the missing rows, with 0 where there was no energy. If you accept the cause, they count as 0, and no bill says so",
            ))
        }
        Cause::CoarserValues { meter, extent, first } => {
            let message = format!(
                "the files have longer intervals than the ledger, and other sums, so they would flatten {} of {}, {}. In the \
                 first such interval, the ledger has {} and the files have {}",
                values(extent.values),
                quoted_id(meter),
                period(extent, clock),
                kwh(first.ledger_wh),
                kwh(first.files_wh)
            );
            Report::of(cause, message)
                .remedy(Remedy::new(
                    "Import a file with quarter-hours instead, or leave out those rows",
                ))
                .remedy(remedies.correction("If the files' sums are right, and you have nothing finer"))
        }
        Cause::SplitHour { meter, file, extent } => {
            let message = format!(
                "{file} begins or ends within an hour or half-hour that the ledger seems to have as one reading of {}. It would \
                 replace only a part, and make the sum wrong: {}, {}",
                quoted_id(meter),
                values(extent.values),
                period(extent, clock)
            );
            Report::of(cause, message).remedy(Remedy::new(
                "Export whole hours, or delete the rows of the incomplete ones. Accept the cause only if the ledger's values are \
                 quarter-hours that happen to be equal",
            ))
        }
        Cause::OverwrittenMeter {
            meter,
            file,
            extent,
            sums,
        } => {
            let message = format!(
                "{file} doesn't name {}, but would change most of a day's measured values of that meter: {}, {}, from {} to {}",
                quoted_id(meter),
                values(extent.values),
                period(extent, clock),
                kwh(sums.ledger_wh),
                kwh(sums.files_wh)
            );
            Report::of(cause, message)
                .remedy(remedies.further_device(file))
                .remedy(Remedy::new(
                    "If it is another meter's file, give that meter's id with --meter or in its layout",
                ))
                .remedy(remedies.correction("If it corrects those values, or they were another meter's"))
        }
        Cause::ImpossibleValue {
            meter,
            file,
            extent,
            largest,
        } => {
            let mut message = format!(
                "{file} has {} for {} in the quarter-hour from {}, which is above the fuse, whereas its usual value is {}",
                kwh(largest.drawn.abs()),
                quoted_id(meter),
                clock.moment(largest.epoch),
                kwh(largest.usual_wh)
            );
            if extent.values > 1 {
                message += &format!(
                    ". In all, {} are that far off, {}",
                    values(extent.values),
                    period(extent, clock)
                );
            }
            Report::of(cause, message)
                .remedy(Remedy::new("Correct or delete those rows"))
                .remedy(remedies.larger_fuse())
        }
        Cause::ReversedMeter {
            meter,
            file,
            flow,
            extent,
        } => {
            let (before, now) = match flow {
                Flow::FedIn => ("only drew energy", "only feed in, also at night"),
                Flow::Drawn => ("fed in, and drew no more than standby power", "only draw energy"),
            };
            let message = format!(
                "in the week before, {} {before}, but with {file} it would {now}: {}, {}",
                quoted_id(meter),
                kwh(extent.watt_hours),
                period(extent, clock)
            );
            Report::of(cause, message)
                .remedy(remedies.other_direction(file, *flow))
                .remedy(Remedy::new(
                    "If the earlier values have the wrong direction, correct those first",
                ))
        }
    }
}

const OTHER_ENERGY: &str =
    "If the labels stand for different energy, such as that of two inverters, keep both";

/// Books the files as they are, and then each correction again.
fn correct_again(import: &Command, meter: &str, reversals: &[Reversal]) -> Remedy {
    let import = import.clone().option("accept", "undone-correction");
    let seals = import.arguments().iter().any(|argument| argument == "--seal");

    let mut remedy = Remedy::new("Or import the files as they are, and repeat the correction").run(import);
    for Reversal {
        epoch,
        label,
        corrected_wh,
        former_wh,
    } in reversals
    {
        let is_fed_in = *corrected_wh < 0 || (*corrected_wh == 0 && *former_wh < 0);
        let direction = if is_fed_in { "fed-in" } else { "drawn" };
        let book = Command::new("book")
            .operand(meter)
            .option(direction, format!("{}Wh", corrected_wh.abs()))
            .option("at", epoch)
            .option("label", label);
        remedy = remedy.run(if seals { book.flag("seal") } else { book });
    }
    remedy
}

/// A number of values, with the noun.
pub fn values(count: u64) -> String {
    format!("{} value{}", thousands(count.into()), plural(count))
}

fn names(meters: &BTreeSet<Arc<str>>) -> String {
    abridged_list(meters.iter().map(quoted_id), MAX_METERS)
}

fn period(extent: &Extent, clock: &Clock) -> String {
    let start = clock.moment(extent.first_epoch);
    if extent.first_epoch == extent.last_epoch {
        return format!("at {start}");
    }
    format!("between {start} and {}", clock.moment(extent.last_epoch + 1))
}

/// A line for each file that overruled another.
pub fn overruled(overruled: &Overruled, paths: &[PathBuf]) -> Vec<String> {
    let mut lines = Vec::new();
    for ((files, precedence), count) in overruled {
        let [loser, winner] = files.map(|place| paths[place].display());
        let why = match precedence {
            Precedence::Measured => "they are measured",
            Precedence::IssuedLater => "they were issued later",
            Precedence::Order => "it comes later in the list",
        };
        lines.push(format!(
            "{loser} and {winner} differ in {} values of the same meter and time: those of {winner} count, because {why}",
            thousands((*count).into())
        ));
    }
    lines
}

/// What happens to the values under other labels, a line for each label.
pub(crate) fn fates(fates: &BTreeMap<(Fate, Arc<str>), LabelFate>) -> Vec<String> {
    let mut lines = Vec::new();
    for ((fate, label), sum) in fates.iter().take(MAX_LABELS) {
        let outcome = match fate {
            Fate::Replaced if sum.is_forwarded => {
                "a forwarder's totals, replaced by the files' values".to_owned()
            }
            Fate::Replaced => "replaced by the files' values".to_owned(),
            Fate::Kept => format!(
                "kept, although the files have other values. If it is the same energy, use --replace-label {label:?}"
            ),
            Fate::Confirmed => "the same energy as in the files, which is not booked again".to_owned(),
        };
        lines.push(format!(
            "label {label:?} in the ledger, {} ({} Wh): {outcome}",
            values(sum.values),
            thousands(sum.watt_hours.into())
        ));
    }

    if fates.len() > MAX_LABELS {
        lines.push(format!("{} more labels are affected", fates.len() - MAX_LABELS));
    }
    lines
}
