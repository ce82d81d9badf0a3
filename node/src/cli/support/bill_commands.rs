//! The calls of `gridseal bill` that remedies print.

use std::path::Path;

use books::InputLimit;
use causes::Command;
use proofs::bill::Period;
use proofs::epoch_text;

/// The value of `--since` that stands for no earlier bills.
pub(in crate::cli) const NONE: &str = "none";

/// Makes the commands that bill one asset.
pub(in crate::cli) struct BillCommands<'a> {
    pub(in crate::cli) asset: &'a str,
    pub(in crate::cli) epoch_ms: u64,
    pub(in crate::cli) limit: InputLimit,
}

impl BillCommands<'_> {
    /// The command that bills a period, still without a name for its files.
    pub(in crate::cli) fn of(&self, period: &Period) -> Command {
        let mut command = Command::new("bill").operand(self.asset);
        command = match self.month(period) {
            Some(month) => command.option("month", month),
            None => command
                .option("from", epoch_text::start(period.first.get(), self.epoch_ms))
                .option("to", epoch_text::end(period.last.get(), self.epoch_ms)),
        };

        command = command.option("zone", &period.zone).flag("wait");
        if self.limit != InputLimit::DEFAULT {
            command = command.option("max-input-mb", self.limit.max_input_mb);
        }
        command
    }

    /// The command that bills a period under a new name in a folder.
    pub(in crate::cli) fn correction(&self, period: &Period, folder: &Path) -> Command {
        let asset = self.asset.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let when = self
            .month(period)
            .unwrap_or_else(|| format!("{}-{}", period.first, period.last));

        let name = books::bills::unused_name(&folder.join(format!("{asset}-{when}-correction")));
        self.of(period).option("out", name.display())
    }

    /// `None` unless the period is a calendar month.
    pub(in crate::cli) fn month(&self, period: &Period) -> Option<String> {
        let start = period.clock(self.epoch_ms).ok()?.show(period.first.get());
        let month = start.get(.."2026-11".len())?;
        let whole = Period::parse(Some(month), (None, None), &period.zone, self.epoch_ms).ok()?;
        (whole == *period).then(|| month.to_owned())
    }
}
