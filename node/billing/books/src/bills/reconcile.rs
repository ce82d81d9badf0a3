//! Compares the bills that were sent with what their periods cost today, and says how to settle each
//! difference.

use std::path::{Path, PathBuf};

use formatting::decimal;
use ledger::Epoch;
use proofs::epoch_text;
use protocol::id_text::quoted_id;

use super::amounts::Amounts;
use super::chain::{self, Charge, Coverage, Part, SentBill};
use super::sent::{self, Sent};
use super::{advice, files};
use crate::cli::printed_commands::{command_line, quoted, shell_option};
use crate::cli::{Failure, text};
use server::bill::{Bill, Invalid, Period, Proof};

/// The number of counterparties that a warning names.
const MAX_NAMED: usize = 5;

pub(super) struct Reconciliation<'a> {
    pub(super) sent: &'a Sent,
    /// The new bill, which counts as sent.
    pub(super) proof: &'a Proof,
    pub(super) out: Option<&'a Path>,
    pub(super) may_seal: bool,
}

pub(super) fn invalid(why: Invalid) -> Failure {
    Failure::Refused(format!("the bill is invalid: {why}"))
}

impl Reconciliation<'_> {
    /// Prints the warnings and notes. `fetch` gets today's proof of a period.
    pub(super) async fn report(
        &self,
        fetch: impl AsyncFn(Period) -> Result<Proof, Failure>,
    ) -> Result<(), Failure> {
        let charges = sent::charges(self.proof).map_err(invalid)?;
        let mut bills = self.sent.bills.clone();
        bills.push(SentBill {
            file: PathBuf::new(),
            charges: charges.clone(),
        });

        let parts = chain::parts(&bills);
        for part in &parts {
            let period = self.period(part);
            match self.cost(&period, &charges, &fetch).await {
                Ok(cost) => self.report_difference(part, cost),
                Err(why @ Failure::Unavailable(_)) => {
                    warn(&format!(
                        "the bills from {} on weren't compared: {why}",
                        self.time(part.epochs.start)
                    ));
                    return Ok(());
                }
                Err(why) => warn(&format!(
                    "{} wasn't compared with its bills: {why}",
                    self.describe(&period)
                )),
            }
        }

        if !self.sent.is_folder {
            text::note(&format!(
                "note: earlier bills were compared back to {}. To compare all, give --since the folder of their proofs",
                self.time(parts[0].epochs.start)
            ));
        } else if !self.out.is_some_and(|name| files::is_in(name, &self.sent.path)) {
            text::note(&format!(
                "note: if you send this bill, save it in {} with --out, or it will be charged again",
                self.sent.path.display()
            ));
        }
        Ok(())
    }

    /// What a period costs today. The new bill's charges already say that for theirs.
    async fn cost(
        &self,
        period: &Period,
        charges: &[Charge],
        fetch: &impl AsyncFn(Period) -> Result<Proof, Failure>,
    ) -> Result<Amounts, Failure> {
        if let Some(charge) = charges.iter().find(|charge| charge.epochs == period.range()) {
            return Ok(charge.cost.amounts.clone());
        }

        let mut unchecked = u64::MAX;
        loop {
            let proof = fetch(period.clone()).await?;
            if (&proof.genesis, &proof.asset, &proof.period)
                != (&self.proof.genesis, &self.proof.asset, period)
            {
                return Err(Failure::Refused("the node returned another bill".to_owned()));
            }

            let bill = Bill::of(&proof).map_err(invalid)?;
            if let Some(fewer) = bill.only_unchecked().filter(|count| *count < unchecked) {
                unchecked = fewer;
                continue;
            }
            if let Some(why) = bill.why_not_final() {
                let mut sentences = vec![format!(
                    "{} is not final, so its amount may still change: {why}",
                    self.describe(period)
                )];
                if bill.awaits_seals() {
                    sentences.push(advice::how_to_seal(&bill, self.may_seal, proof.genesis.epoch_ms));
                }
                warn(&format!("{}. Bill again once it is final", sentences.join(". ")));
            }
            return proof.amounts().map(Amounts::from).map_err(invalid);
        }
    }

    fn report_difference(&self, part: &Part, cost: Amounts) {
        let period = self.period(part);
        let subject = self.describe(&period);
        let difference = part.difference(cost);

        if !difference.unbilled.is_zero() {
            let amount = itemised(&difference.unbilled);
            let finding = match part.coverage {
                Coverage::Gap => format!("lies between the bills, and amounts to {amount}"),
                _ => format!("has changed by {amount} since it was billed"),
            };
            let condition = if self.sent.is_folder {
                "To bill that"
            } else {
                "Unless another bill has charged that"
            };
            warn(&format!(
                "{subject} {finding}. {condition}, run `{}`",
                self.command(part)
            ));
        }
        if !difference.repeated.is_zero() {
            warn(&format!(
                "{subject} was billed more than once, so the bills' sum is off by {}. No bill can take that back; refund it by hand, \
                 unless you already have",
                itemised(&difference.repeated)
            ));
        }
    }

    /// The command that bills a part's difference.
    fn command(&self, part: &Part) -> String {
        let period = self.period(part);
        let mut options = format!("{} --wait", self.options(&period));
        if self.sent.is_folder || part.coverage != Coverage::Gap {
            options += &format!(" {}", shell_option("since", &self.sent.path.to_string_lossy()));
        }
        options += &self.sent.limit.as_option();
        options += &format!(
            " {}",
            shell_option("out", &self.unused_name(&period).to_string_lossy())
        );

        command_line("bill", &[self.proof.asset.as_str()], &options)
    }

    fn unused_name(&self, period: &Period) -> PathBuf {
        let asset = self
            .proof
            .asset
            .as_str()
            .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let when = self
            .month(period)
            .unwrap_or_else(|| format!("{}-{}", period.first, period.last));

        let mut number = 1;
        loop {
            let file = format!("{asset}-{when}-correction{number}");
            let name = if self.sent.is_folder {
                self.sent.path.join(file)
            } else {
                self.sent.path.with_file_name(file)
            };
            if !files::proof_paths(&name).iter().any(|path| path.exists()) {
                return name;
            }
            number += 1;
        }
    }

    fn period(&self, part: &Part) -> Period {
        // Parts lie within and between valid periods.
        Period {
            first: Epoch::new(part.epochs.start).unwrap_or_default(),
            last: Epoch::new(part.epochs.end - 1).unwrap_or_default(),
            zone: self.proof.period.zone.clone(),
        }
    }

    fn options(&self, period: &Period) -> String {
        let zone = quoted(&period.zone);
        match self.month(period) {
            Some(month) => format!("--month {month} --zone {zone}"),
            None => {
                let epoch_ms = self.proof.genesis.epoch_ms;
                let edges = epoch_text::period_options(period.first.get(), period.last.get(), epoch_ms);
                format!("{edges} --zone {zone}")
            }
        }
    }

    fn describe(&self, period: &Period) -> String {
        let epochs = period.range();
        match self.month(period) {
            Some(month) => format!("the month {month}"),
            None => format!(
                "the period from {} to {}",
                self.time(epochs.start),
                self.time(epochs.end)
            ),
        }
    }

    /// `None` unless the period is a calendar month.
    fn month(&self, period: &Period) -> Option<String> {
        let start = self.time(period.first.get());
        let month = start.get(.."2026-11".len())?;
        let whole = Period::parse(
            Some(month),
            (None, None),
            &period.zone,
            self.proof.genesis.epoch_ms,
        )
        .ok()?;
        (whole == *period).then(|| month.to_owned())
    }

    fn time(&self, epoch: u64) -> String {
        let clock = self.proof.period.clock(self.proof.genesis.epoch_ms);
        clock.map(|clock| clock.show(epoch)).unwrap_or_default()
    }
}

fn warn(message: &str) {
    text::note(&format!("warning: {message}"));
}

/// The total, and its parts if it has several.
fn itemised(amounts: &Amounts) -> String {
    let total = money(amounts.total());
    let accounts = amounts.by_account();
    if accounts.len() == 1 {
        return total;
    }

    let mut parts = Vec::new();
    for (account, amount) in accounts.iter().take(MAX_NAMED) {
        let trade = if account.buys {
            "purchases from"
        } else {
            "sales to"
        };
        parts.push(format!(
            "{} for {trade} {}",
            money(*amount),
            quoted_id(&account.counterparty)
        ));
    }
    if accounts.len() > MAX_NAMED {
        parts.push(format!("{} more", accounts.len() - MAX_NAMED));
    }
    format!("{total} ({})", parts.join(", "))
}

/// The exact amount, with two decimals if those are enough.
pub(in crate::cli) fn money(millionths: i128) -> String {
    if millionths % 10_000 == 0 {
        return decimal(millionths / 10_000, 2);
    }
    decimal(millionths, 6)
}
