//! `gridseal community bill`: bills all members for a month, and writes their invoices.

mod allocation;
mod folder;
mod letterheads;
mod run;
mod warnings;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use billing::{Invoice, Month};
use clap::Args;
use ledger::Role;
use protocol::request::cluster;
use protocol::response::books::run::{BillingRun, MeterDays};
use serde_json::json;

use super::apply;
use super::shared::{self, Session, Target};
use crate::cli::progress::Progress;
use crate::cli::support::client;
use crate::cli::{Failure, table, text};
use folder::Staging;
use letterheads::Letterheads;
use run::{Requests, describe_days};
use server::bill::invoice::{self, Letterhead, kwh};
use server::keys::identity;
use server::outln;

/// The most meters that a message lists.
const LISTED: usize = 50;
const CONTRARY: &str = "contrary to their meter's `direction`";

/// Bill all members for a month: as a draft, or with --final once and for all.
///
/// It writes a printable invoice for each member, amounts.csv and lines.csv, and for a final run each
/// invoice's proof. Changes in months that are already billed appear as corrections. For a billed month, it
/// writes the recorded invoices again.
#[derive(Debug, Args)]
pub(super) struct Command {
    /// The community file.
    #[arg(default_value = shared::FILE)]
    file: PathBuf,
    /// The month, in the community's time zone, such as 2026-11.
    #[arg(long, value_name = "YYYY-MM")]
    month: Month,
    /// Have a quorum of nodes compute and sign the run, and record it in the ledger. This can't be undone.
    #[arg(long = "final")]
    is_final: bool,
    /// Go on although meter values are missing. They count as 0, the invoices say so, and a later run
    /// corrects them.
    #[arg(long, requires = "is_final")]
    allow_missing: bool,
    /// Where to create the month's folder, such as 2026-11 or 2026-11-draft.
    #[arg(long, value_name = "DIR", default_value = "invoices")]
    out: PathBuf,
    /// When writing a billed month again, replace files that have other contents, as after a change of
    /// address.
    #[arg(long, conflicts_with = "is_final")]
    force: bool,
    /// How long to wait for seals, certificates and a quorum.
    #[arg(long, value_name = "SECONDS", default_value_t = 120)]
    timeout: u32,
    /// Print JSON: {month, final, run, folder, invoices, account, missing, estimated, warnings}. Amounts are
    /// in minor units, such as cents.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl Command {
    pub(super) async fn run(self) -> Result<(), Failure> {
        tokio::select! {
            outcome = self.bill() => outcome,
            // Dropping the other branch removes its unfinished files.
            _ = tokio::signal::ctrl_c() => Err(Failure::Unavailable(
                "interrupted; repeat the command, which never bills a month twice".to_owned(),
            )),
        }
    }

    async fn bill(&self) -> Result<(), Failure> {
        let role = if self.is_final {
            Role::Operator
        } else {
            Role::Reader
        };
        let session = self.target.open(&self.file, role).await?;
        let mut requests = Requests::new(&session, self.month);
        let mut folder = self.out.join(self.month.to_string());
        match requests.recorded().await? {
            Some(run) if self.is_final => return Err(self.billed_twice(run.number)),
            Some(_) => {}
            None if self.is_final && folder.exists() => return Err(unrecorded(&session, &folder).await),
            None => apply::update_prices(&session).await?,
        }
        // A folder that can't be written must fail before anything is recorded.
        let staging = Staging::within(&self.out)?;
        let request = requests
            .run_request()
            .is_final(self.is_final)
            .allow_missing(self.allow_missing);
        let mut run = requests
            .run(&request, Duration::from_secs(self.timeout.into()))
            .await?;
        let mut previous = BTreeMap::new();
        let mut warnings = Vec::new();
        let operation = &session.operation;
        let before = self.month.previous();
        if !run.recorded && !self.is_final && !operation.terms.epochs(before).is_empty() {
            match Requests::new(&session, before).invoices().await {
                Ok(invoices) => previous.extend(invoices.into_iter().map(|one| (one.member.clone(), one))),
                Err(Failure::Refused(why)) => warnings.push(format!("not compared with {before}: {why}")),
                Err(failure) => return Err(failure),
            }
        }
        if !run.recorded && run.number == 1 {
            session.warn_of_default_currency();
        }
        if !run.recorded && run.obstacle.is_none() {
            warnings.extend(warnings::of_values(operation, self.month, &run));
            warnings.extend(warnings::of_changes(&run.invoices, &previous));
            warnings.extend(allocation::compare(operation, self.month, &run.invoices));
            warnings.extend(warnings::of_documents(operation, &run.invoices));
        }
        warnings
            .iter()
            .for_each(|warning| text::note(&format!("warning: {warning}")));
        if self.is_final {
            self.record(&requests, &run).await?;
            run.recorded = true;
        }
        if run.recorded {
            let written = write_recorded(&session, &mut requests, &run, &staging).await;
            written.and_then(|()| staging.publish(&folder, self.force)).inspect_err(|_| {
                if self.is_final {
                    text::note("The month is billed, but its invoices are not written. Repeat the command without --final.");
                }
            })?;
        } else {
            folder.as_mut_os_string().push("-draft");
            write_draft(&session, &run, &staging)?;
            staging.publish(&folder, true)?;
        }
        self.report(&session, &run, &folder, &previous, &warnings)
    }

    fn billed_twice(&self, number: u32) -> Failure {
        Failure::Refused(format!(
            "{}: {} is already billed, in run {number}. Without --final this command writes those invoices again; changes since then \
             go on the next month's",
            self.file.display(),
            self.month
        ))
    }

    async fn record(&self, requests: &Requests<'_>, run: &BillingRun) -> Result<(), Failure> {
        let refuse = |why: &str| {
            Err(Failure::Refused(format!(
                "{}: {} was not billed: {why}",
                self.file.display(),
                self.month
            )))
        };
        let result = match (&run.record, &run.obstacle) {
            (Some(record), _) => requests.record(record).await,
            (None, Some(obstacle)) if obstacle.code == "missing_values" => refuse(&format!(
                "values are missing:\n{}\nBook them with `gridseal community import`, correct the meters' dates or `direction` in the file, or add \
                 --allow-missing to bill now and correct later",
                list(&run.completeness.missing).join("\n")
            )),
            (None, Some(obstacle)) if obstacle.code == "wrong_direction" => refuse(&format!(
                "values are {CONTRARY}:\n{}\nImport them again with the right `flow` in their layout, or correct `direction` in the file",
                list(&run.completeness.wrong_direction).join("\n")
            )),
            (None, Some(obstacle)) => refuse(&obstacle.message),
            (None, None) => refuse("the node returned no signed run"),
        };
        if matches!(result, Err(Failure::Refused(_)))
            && let Some(other) = requests.recorded().await?
        {
            return Err(self.billed_twice(other.number));
        }
        result
    }

    fn report(
        &self,
        session: &Session,
        run: &BillingRun,
        folder: &Path,
        previous: &BTreeMap<String, Invoice>,
        warnings: &[String],
    ) -> Result<(), Failure> {
        let missing = &run.completeness.missing;
        let estimated = &run.completeness.estimated;
        for (meters, state) in [
            (missing, "missing, and count as 0"),
            (estimated, "estimated"),
            (&run.completeness.wrong_direction, CONTRARY),
        ] {
            if !meters.is_empty() {
                text::note(&format!("warning: values are {state}:"));
                list(meters).iter().for_each(|line| text::note(line));
            }
        }
        let BillingRun {
            number,
            invoices,
            account,
            ..
        } = run;
        let month = self.month;
        let folder = folder.display().to_string();
        if invoices.is_empty() {
            text::note(&format!(
                "warning: nobody is a member in {month}; see `until` in {}",
                self.file.display()
            ));
        }
        if self.json {
            let report = json!({
                "month": month, "final": run.recorded, "run": run.recorded.then_some(number), "folder": folder,
                "invoices": invoices, "account": account, "missing": missing, "estimated": estimated, "warnings": warnings,
            });
            return client::print(&report, false);
        }
        let money = |units| invoice::amount(units, invoices.first().map_or(2, Invoice::decimals));
        let columns = if previous.is_empty() { 5 } else { 8 };
        let row = |invoice: &Invoice| {
            let mut cells = vec![
                text::printable(&invoice.member).into_owned(),
                kwh(invoice.energy.from_community),
                kwh(invoice.energy.to_community),
                money(
                    invoice
                        .corrections
                        .iter()
                        .map(|correction| correction.amount)
                        .sum(),
                ),
                money(invoice.total),
            ];
            if let Some(before) = previous.get(&invoice.member) {
                cells.extend([before.energy.from_community, before.energy.to_community].map(kwh));
                cells.push(invoice::amount(before.total, before.decimals()));
            }
            cells.resize(columns, String::new());
            cells
        };
        let pays = format!("pays {}", text::printable(&session.operation.terms.currency));
        let [bought, sold, paid] =
            ["bought", "sold", "total"].map(|what| format!("{what} {}", month.previous()));
        let head = [
            "member",
            "kWh bought",
            "kWh sold",
            "corrections",
            &pays,
            &bought,
            &sold,
            &paid,
        ];
        let is_number: Vec<bool> = (0..columns).map(|column| column > 0).collect();
        let rows: Vec<_> = invoices.iter().map(row).collect();
        outln!("{}", table::render(&head[..columns], &is_number, &rows));
        let [total, vat, fees, rounding] =
            [account.total, account.vat, account.fees, account.rounding].map(|cents| money(-cents));
        outln!("\nThe community receives {total}: VAT {vat}, fees {fees}, rounding {rounding}.");
        match (self.is_final, run.recorded) {
            (true, _) => outln!("Billed {month} in run {number}."),
            (false, true) => {
                outln!("{month} was billed earlier, in run {number}. These are the same invoices.")
            }
            (false, false) => outln!("This is a draft. Add --final to bill {month}."),
        }
        outln!(
            "Wrote {} invoices, {} and {} to {folder}",
            invoices.len(),
            invoice::TABLE,
            invoice::LINES
        );
        Ok(())
    }
}

/// Explains why a month has a folder, although the ledger has no run for it.
async fn unrecorded(session: &Session, folder: &Path) -> Failure {
    let status = match session.client.fetch(0, &cluster::Status::new()).await {
        Ok(status) => status,
        Err(error) => return error.into(),
    };

    let folder = folder.display();
    if status.generation.number == 0 {
        return Failure::Usage(format!(
            "{folder} exists, although this community hasn't billed that month; move it, or choose another --out"
        ));
    }
    Failure::Usage(format!(
        "{folder} exists, but the ledger has no run for that month. The cluster has been recovered, probably from a backup that \
         lacks the run. A new run uses the same invoice numbers, and no later run corrects a difference from the invoices that you \
         have sent. Book the values of the lost run again, until a draft has the amounts of {folder}/{}. Then move that folder, or \
         choose another --out",
        invoice::TABLE
    ))
}

/// A line for each meter.
fn list(meters: &[MeterDays]) -> Vec<String> {
    let line = |gap: &MeterDays| {
        let direction = gap
            .direction
            .as_ref()
            .map(|direction| format!(", {direction} energy"));
        format!(
            "  meter {} of {}: {}{}",
            gap.meter,
            gap.member,
            describe_days(gap),
            direction.unwrap_or_default()
        )
    };
    let more = (meters.len() > LISTED).then(|| {
        format!(
            "  and {} more; a draft with --json lists all",
            meters.len() - LISTED
        )
    });
    meters.iter().take(LISTED).map(line).chain(more).collect()
}

fn write_tables(
    staging: &Staging,
    invoices: &[(Invoice, Letterhead)],
    is_draft: bool,
) -> Result<(), Failure> {
    staging.write(invoice::TABLE, &invoice::csv(invoices, is_draft))?;
    staging.write(invoice::LINES, &invoice::lines_csv(invoices, is_draft))
}

fn write_draft(session: &Session, run: &BillingRun, staging: &Staging) -> Result<(), Failure> {
    let letterheads = Letterheads::new(&session.operation, None);
    let mut rows = Vec::new();
    for invoice in &run.invoices {
        let letterhead = letterheads.of(invoice);
        let page = invoice::draft_html(invoice, session.ids.name(), &letterhead);
        staging.write(&format!("{}{}.html", folder::DRAFT, folder::stem(invoice)), &page)?;
        rows.push((invoice.clone(), letterhead));
    }
    write_tables(staging, &rows, true)
}

/// Fetches the proofs page by page, and writes only what they prove.
async fn write_recorded(
    session: &Session,
    requests: &mut Requests<'_>,
    run: &BillingRun,
    staging: &Staging,
) -> Result<(), Failure> {
    let genesis = session.client.fetch(0, &cluster::Genesis::new()).await?;
    let genesis = identity::parse_genesis(&json!(genesis).to_string())
        .map_err(|why| Failure::Broken(format!("the node's genesis: {why}")))?;
    let issued = requests.recorded().await?.map(|run| run.recorded_at);
    let letterheads = Letterheads::new(&session.operation, issued);
    let mut rows = Vec::new();
    let count = run.invoices.len() as u64;
    let progress = (run.invoices.len() > run::PAGE).then(|| Progress::new("invoices", count));
    for invoices in run.invoices.chunks(run::PAGE) {
        let mut proofs = requests.proofs(rows.len()).await?.into_iter();
        for invoice in invoices {
            let invalid = |why: &dyn std::fmt::Display| {
                Failure::Refused(format!("the proof of invoice {}: {why}", invoice.number))
            };
            let proof = proofs
                .next()
                .filter(|proof| proof.invoice == *invoice && proof.head.count == count);
            let proof = proof.ok_or_else(|| invalid(&"the node returned another one; try another --node"))?;
            proof.verify(&genesis).map_err(|why| invalid(&why))?;
            let stem = folder::stem(invoice);
            let letterhead = letterheads.of(invoice);
            let json = serde_json::to_string(&proof).map_err(|why| invalid(&why))?;
            staging.write(&format!("{stem}{}", folder::PROOF), &(json + "\n"))?;
            staging.write(&format!("{stem}.html"), &invoice::html(&proof, &letterhead))?;
            rows.push((proof.invoice, letterhead));
        }
        progress
            .iter()
            .for_each(|progress| progress.add(invoices.len() as u64));
    }
    progress.iter().for_each(Progress::finish);
    write_tables(staging, &rows, false)
}
