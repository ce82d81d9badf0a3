//! Puts into words what the folder of sent bills shows, and what saving a bill has done.

use std::path::Path;

use books::bills::{self, Amounts, Cause, SaveError, Saved, SentError, Source};
use books::files::folder_of;
use causes::{Command, Failure, Remedy, Report};
use formatting::{abridged_list, list, short_decimal};
use proofs::bill::Period;
use protocol::id_text::quoted_id;

use crate::cli::support::bill_commands::{BillCommands, NONE};

/// The number of counterparties that a message names.
const MAX_NAMED: usize = 5;

/// What the words depend on.
pub(super) struct Wording<'a> {
    pub(super) commands: BillCommands<'a>,
    pub(super) source: &'a Source,
    /// The new bill's period.
    pub(super) period: &'a Period,
    /// The zone of the bill that it continues.
    pub(super) earlier_zone: Option<&'a str>,
    pub(super) out: Option<&'a Path>,
}

impl Wording<'_> {
    pub(super) fn report(&self, cause: &Cause) -> Report {
        let (message, remedies) = match cause {
            Cause::RepeatedPeriod { file, is_replaceable } => {
                let mut remedies = vec![self.bill_the_change()];
                if *is_replaceable {
                    remedies.push(self.replace(file));
                }
                (
                    format!(
                        "{} has already billed {}",
                        file.display(),
                        self.describe(self.period)
                    ),
                    remedies,
                )
            }
            Cause::OverlappingPeriod {
                file,
                period,
                rest,
                is_replaceable,
            } => {
                let mut remedies = vec![self.bill_the_rest(rest.as_ref())];
                if *is_replaceable {
                    remedies.push(self.replace(file));
                }
                remedies.extend(self.continue_in(&period.zone));
                (format!("{}: {}", file.display(), self.overlap(period)), remedies)
            }
            Cause::UnfinishedProof { file } => (
                format!(
                    "{} wasn't final, so it may be a draft, but it counts as sent",
                    file.display()
                ),
                vec![Remedy::new(
                    "If it wasn't sent, delete it, and make any later bills again with --force",
                )],
            ),
            Cause::MissingProof { file } => (
                format!(
                    "{} continues a bill that isn't in its folder, so that one's corrections count as unbilled",
                    file.display()
                ),
                vec![Remedy::new("Put that bill's proof back")],
            ),
            Cause::UnbilledChange { period, amount } => (
                format!(
                    "{} has changed by {} since it was billed",
                    self.describe(period),
                    itemised(amount)
                ),
                vec![self.bill_separately(period, true)],
            ),
            Cause::UnbilledGap { period, amount } => {
                let mut remedies = Vec::from_iter(self.earlier_zone.and_then(|zone| self.continue_in(zone)));
                remedies.push(self.bill_separately(period, false));
                let subject = self.describe(period);
                (
                    format!(
                        "{subject} lies between the bills, and amounts to {}",
                        itemised(amount)
                    ),
                    remedies,
                )
            }
            Cause::BilledTwice { period, amount } => (
                format!(
                    "{} was billed more than once, so the bills' sum is off by {}",
                    self.describe(period),
                    itemised(amount)
                ),
                vec![Remedy::new(
                    "Delete a bill that you haven't sent. No bill can take back a sent one, so refund that by hand, and accept this",
                )],
            ),
            Cause::UncomparedPeriod { period, why } => (
                format!("{} wasn't compared with its bills: {why}", self.describe(period)),
                vec![Remedy::new("See why it can't be billed").run(self.commands.of(period))],
            ),
        };
        remedies
            .into_iter()
            .fold(Report::of(cause, message), Report::remedy)
    }

    pub(super) fn failure(&self, error: SentError) -> Failure {
        let SentError::Overlap { file, period } = &error else {
            return among_sent(error);
        };

        let mut message = format!(
            "--since {}: {}; expected the same period, or one that doesn't overlap",
            file.display(),
            self.overlap(period)
        );
        if period.zone != self.period.zone {
            message += ". That bill has another time zone. To continue it, omit --zone. If it wasn't sent, replace it first";
        }
        Failure::usage(message)
    }

    fn overlap(&self, earlier: &Period) -> String {
        format!(
            "that bill runs {}, and this one {}",
            self.times(earlier),
            self.times(self.period)
        )
    }

    /// The command that bills a period under the new bill's name.
    fn instead(&self, period: &Period) -> Command {
        let command = self.commands.of(period);
        match self.out {
            Some(name) => command.option("out", name.display()),
            None => command.option("since", self.source.path().display()),
        }
    }

    fn bill_the_change(&self) -> Remedy {
        let command = self
            .instead(self.period)
            .option("since", self.source.path().display());
        Remedy::new("If it was sent, bill only what has changed since").run(command)
    }

    fn bill_the_rest(&self, rest: Option<&Period>) -> Remedy {
        match rest {
            Some(rest) => Remedy::new("If it was sent, bill only what follows it").run(self.instead(rest)),
            None => Remedy::new(
                "If it was sent, choose a period that doesn't overlap it, or correct its whole period with --since",
            ),
        }
    }

    fn replace(&self, file: &Path) -> Remedy {
        let Some(name) = bills::name_of(file) else {
            return Remedy::new("If it wasn't sent, delete it");
        };
        let command = self
            .commands
            .of(self.period)
            .option("out", name.display())
            .flag("force");
        Remedy::new("If it wasn't sent, replace it")
            .run(command.option("since", self.source.path().display()))
    }

    /// `None` if the new bill has that zone.
    fn continue_in(&self, zone: &str) -> Option<Remedy> {
        if zone == self.period.zone {
            return None;
        }
        Some(Remedy::new(format!(
            "The earlier bill has the time zone {zone}. To continue it, omit --zone"
        )))
    }

    fn bill_separately(&self, period: &Period, was_billed: bool) -> Remedy {
        let path = self.source.path();
        if self.source.is_folder() {
            let command = self
                .commands
                .correction(period, path)
                .option("since", path.display());
            return Remedy::new("Bill that by itself, and send that bill too").run(command);
        }

        // A single proof can't show the new bill, so only the folder lets the command pass afterwards.
        let command = self
            .commands
            .correction(period, folder_of(path).unwrap_or(Path::new(".")));
        let since = if was_billed { path } else { Path::new(NONE) };
        Remedy::new(
            "Give --since the folder of all your bills. Unless one of them has charged that, first run",
        )
        .run(command.option("since", since.display()))
    }

    pub(super) fn describe(&self, period: &Period) -> String {
        match self.commands.month(period) {
            Some(month) => format!("the month {month}"),
            None => format!("the period {}", self.times(period)),
        }
    }

    fn times(&self, period: &Period) -> String {
        let epochs = period.range();
        format!(
            "from {} to {}",
            self.time(period, epochs.start),
            self.time(period, epochs.end)
        )
    }

    /// When an epoch begins, in a period's zone.
    pub(super) fn time(&self, period: &Period, epoch: u64) -> String {
        let clock = period.clock(self.commands.epoch_ms);
        clock.map(|clock| clock.show(epoch)).unwrap_or_default()
    }
}

/// The total, and its parts if it has several.
fn itemised(amounts: &Amounts) -> String {
    let money = |millionths| short_decimal(millionths, 6, 2);
    let total = money(amounts.total());
    let accounts = amounts.by_account();
    if accounts.len() == 1 {
        return total;
    }

    let parts = accounts.iter().map(|(account, amount)| {
        let trade = if account.buys {
            "purchases from"
        } else {
            "sales to"
        };
        format!(
            "{} for {trade} {}",
            money(*amount),
            quoted_id(&account.counterparty)
        )
    });
    format!("{total} ({})", abridged_list(parts, MAX_NAMED))
}

pub(super) fn saved(saved: &Saved) -> Vec<String> {
    let mut names = Vec::from_iter(saved.written.iter().map(|file| file.display().to_string()));
    let last = names.pop().unwrap_or_default();

    let mut lines = vec![format!("Wrote {} and {last}", list(names))];
    for file in &saved.left {
        lines.push(format!(
            "warning: {} isn't a bill, so it was left as it is. To get the bill in that format too, choose another --out",
            file.display()
        ));
    }
    if let Some(megabytes) = saved.needed_mb {
        lines.push(format!(
            "warning: the proof exceeds the limit on input, so `verify`, `invoice` and later bills need \
             --max-input-mb {megabytes} to read it. Tell its recipient, or bill shorter periods"
        ));
    }
    lines
}

/// Why a bill wasn't saved.
pub(super) fn not_saved(error: SaveError) -> Failure {
    Failure::usage(match error {
        SaveError::Exists(_) => format!(
            "{error}. If you sent that bill, or an invoice from it, choose another --out. If you didn't, add --force"
        ),
        SaveError::File(_) => error.to_string(),
    })
}

/// Why the sent bills allow no new one.
pub(super) fn among_sent(error: SentError) -> Failure {
    Failure::usage(match error {
        SentError::BuiltOn { .. } => {
            format!(
                "--out: {error}. To bill what has changed since, choose another --out, and give --since their folder"
            )
        }
        SentError::File(_) | SentError::Overlap { .. } => format!("among the sent bills, {error}"),
    })
}
