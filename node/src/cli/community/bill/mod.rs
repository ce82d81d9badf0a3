//! `gridseal community bill`: bills all members for a month, and writes their invoices.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::{Accepted, Explain as _, Failure, Kind, Report};
use clap::Args;
use community::{Invoice, Month};
use community_manager::apply;
use community_manager::bill::documents::{write_draft, write_recorded};
use community_manager::bill::folder::Staging;
use community_manager::bill::run::Requests;
use community_manager::bill::{checks, warnings};
use community_manager::deployment::{self, Deployment};
use community_manager::obstacle::ObstacleKind;
use gridseal_client::Connector;
use ledger::Role;
use proofs::bill::invoice::{self, kwh};
use proofs::table;
use protocol::request::cluster;
use protocol::response::books::run::{BillingRun, FILE_CAUSES, MISSING_VALUES, MeterDays, NODE_CAUSES};
use serde_json::{Value, json};
use session::Session;
use terminal::{outln, text};

use super::target::Target;
use crate::cli::printed_causes;
use crate::cli::printed_commands::{Printed as _, complete};
use crate::cli::support::{self, client};

/// The most meters that a message lists.
const LISTED: usize = 50;
const CONTRARY: &str = "contrary to their meter's `direction`";

/// Bill all members for a month: as a draft, or with --final once and for all.
///
/// It writes a printable invoice for each member, amounts.csv and lines.csv, and for a final run each
/// invoice's proof. Changes in months that are already billed appear as corrections. For a billed month, it
/// writes the recorded invoices again. A final run stops, and names the causes, if an amount may be wrong.
#[derive(Debug, Args)]
pub(super) struct Command {
    /// The community file.
    #[arg(default_value = deployment::FILE)]
    file: PathBuf,
    /// The month, in the community's time zone, such as 2026-11.
    #[arg(long, value_name = "YYYY-MM")]
    month: Month,
    /// Have a quorum of nodes compute and sign the run, and record it in the ledger. This can't be undone.
    #[arg(long = "final")]
    is_final: bool,
    /// Bill despite this cause. The run's record and the invoices name it. Can be repeated.
    #[arg(
        long,
        value_name = "NAME",
        requires_ifs = NODE_CAUSES.iter().chain(FILE_CAUSES).map(|name| (*name, "is_final")),
        value_parser = printed_causes::names(&[NODE_CAUSES, FILE_CAUSES])
    )]
    accept: Vec<String>,
    /// The same as --accept missing-values. They count as 0, the invoices say so, and a later run corrects
    /// them.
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
    /// Print JSON: {month, final, run, folder, invoices, account, missing, estimated, causes, accepted,
    /// warnings}, or only {causes} if they stop a final run. Amounts are in minor units, such as cents.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

/// What the command says about a new run.
#[derive(Default)]
struct Remarks {
    causes: Vec<Report>,
    warnings: Vec<String>,
    /// By member: the invoices of the month before, with which a draft is compared.
    previous: BTreeMap<String, Invoice>,
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        tokio::select! {
            outcome = self.bill(connector) => outcome,
            // Dropping the other branch removes its unfinished files.
            _ = tokio::signal::ctrl_c() => Err(Failure::unavailable(
                "interrupted; repeat the command, which never bills a month twice".to_owned(),
            )),
        }
    }

    async fn bill(&self, connector: &Connector) -> Result<(), Failure> {
        let role = if self.is_final {
            Role::Operator
        } else {
            Role::Reader
        };
        let (session, deployment) = self.target.open(&self.file, role, connector).await?;
        let mut requests = Requests::new(&session, &deployment, self.month);
        let mut folder = self.out.join(self.month.to_string());
        match requests.recorded().await? {
            Some(run) if self.is_final => return Err(self.billed_twice(run.number)),
            Some(_) => {}
            None if self.is_final && folder.exists() => return Err(unrecorded(&session, &folder).await),
            None => apply::update_prices(&session, &deployment).await?,
        }
        // A folder that can't be written must fail before anything is recorded.
        let staging = Staging::within(&self.out)?;
        let request = if self.is_final {
            // The node records the files' causes as it is told, so it gets none before they are found.
            let accepted = self.accepted();
            requests.final_request(
                &accepted
                    .names()
                    .filter(|name| !FILE_CAUSES.contains(name))
                    .collect(),
            )
        } else {
            requests.run_request()
        };
        let mut run = requests.run(&request, self.timeout()).await?;
        let remarks = self.review(&session, &deployment, &requests, &run).await?;
        for warning in &remarks.warnings {
            text::note(&format!("warning: {warning}"));
        }

        if self.is_final {
            run = self.decide(&mut requests, run, &remarks.causes).await?;
            self.record(&requests, &run).await?;
            run.recorded = true;
        } else {
            printed_causes::print(&remarks.causes);
        }
        if run.recorded {
            let written = write_recorded(&session, &deployment, &mut requests, &run, &staging).await;
            written.and_then(|()| staging.publish(&folder, self.force)).inspect_err(|_| {
                if self.is_final {
                    text::note("The month is billed, but its invoices are not written. Repeat the command without --final.");
                }
            })?;
        } else {
            folder.as_mut_os_string().push("-draft");
            write_draft(&deployment, &run, &staging)?;
            staging.publish(&folder, true)?;
        }
        self.report(&deployment, &run, &folder, &remarks)
    }

    fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout.into())
    }

    fn accepted(&self) -> Accepted {
        Accepted::from_iter(support::plain_text_option::others(&self.accept))
            .with(MISSING_VALUES, self.allow_missing)
    }

    /// Checks a run, unless it is recorded or can't be final anyway.
    async fn review(
        &self,
        session: &Session,
        deployment: &Deployment,
        requests: &Requests<'_>,
        run: &BillingRun,
    ) -> Result<Remarks, Failure> {
        let mut remarks = Remarks::default();
        let obstacle = run.obstacle.as_ref().map(ObstacleKind::of);
        if run.recorded || obstacle.is_some_and(|kind| !kind.is_acceptable()) {
            return Ok(remarks);
        }

        let operation = &deployment.operation;
        let before = self.month.previous();
        if !self.is_final && !operation.terms.epochs(before).is_empty() {
            match Requests::new(session, deployment, before).invoices().await {
                Ok(invoices) => remarks
                    .previous
                    .extend(invoices.into_iter().map(|one| (one.member.clone(), one))),
                Err(error) if error.kind() == Kind::Refused => remarks.warnings.push(format!(
                    "not compared with {before}: {}",
                    error.message().printed()
                )),
                Err(error) => return Err(error.into()),
            }
        }

        remarks.causes = checks::all(deployment, self.month, run, &requests.all_recorded().await?);
        complete_reader_advice(&mut remarks.causes);
        remarks.warnings.extend(warnings::of_idle_plants(run));
        remarks
            .warnings
            .extend(warnings::of_changes(&run.invoices, &remarks.previous));
        remarks
            .warnings
            .extend(warnings::of_documents(operation, &run.invoices));
        Ok(remarks)
    }

    /// Stops at causes that aren't accepted. Otherwise returns the run whose record names the accepted ones.
    async fn decide(
        &self,
        requests: &mut Requests<'_>,
        run: BillingRun,
        found: &[Report],
    ) -> Result<BillingRun, Failure> {
        let not_billed = format!("{}: {} was not billed", self.file.display(), self.month);
        let accepted = self.accepted();
        let open = accepted.open(found);
        if !open.is_empty() {
            if self.json {
                printed_causes::print_json(&open);
            }
            return Err(Failure::stopped(&not_billed, &open));
        }
        printed_causes::note_accepted(found);

        let used = accepted.used(found);
        if !FILE_CAUSES.iter().any(|name| used.contains(name)) {
            return Ok(run);
        }
        let request = requests.final_request(&used);
        Ok(requests.run(&request, self.timeout()).await?)
    }

    fn billed_twice(&self, number: u32) -> Failure {
        Failure::refused(format!(
            "{}: {} is already billed, in run {number}. Without --final this command writes those invoices again; changes since then \
             go on the next month's",
            self.file.display(),
            self.month
        ))
    }

    async fn record(&self, requests: &Requests<'_>, run: &BillingRun) -> Result<(), Failure> {
        let refuse = |why: &str| {
            Err(Failure::refused(format!(
                "{}: {} was not billed: {why}",
                self.file.display(),
                self.month
            )))
        };
        let result = match (&run.record, &run.obstacle) {
            (Some(record), _) => requests.record(record).await.map_err(Failure::from),
            (None, Some(obstacle)) if ObstacleKind::of(obstacle) == ObstacleKind::WrongDirection => {
                refuse(&format!(
                    "values are {CONTRARY}:\n{}\nImport them again with the right `flow` in their layout, or correct `direction` in the file",
                    list(&run.completeness.wrong_direction).join("\n")
                ))
            }
            (None, Some(obstacle)) => refuse(&complete(&obstacle.message, &obstacle.mentions)),
            (None, None) => refuse("the node returned no signed run"),
        };
        if result
            .as_ref()
            .is_err_and(|failure| failure.kind == Kind::Refused)
            && let Some(other) = requests.recorded().await?
        {
            return Err(self.billed_twice(other.number));
        }
        result
    }

    fn report(
        &self,
        deployment: &Deployment,
        run: &BillingRun,
        folder: &Path,
        remarks: &Remarks,
    ) -> Result<(), Failure> {
        let previous = &remarks.previous;
        let missing = &run.completeness.missing;
        let estimated = &run.completeness.estimated;
        let mut lists = vec![
            (estimated, "estimated"),
            (&run.completeness.wrong_direction, CONTRARY),
        ];
        if remarks.causes.iter().all(|cause| cause.name != MISSING_VALUES) {
            lists.insert(0, (missing, "missing, and count as 0"));
        }
        for (meters, state) in lists {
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
        if self.json {
            let report = json!({
                "month": month, "final": run.recorded, "run": run.recorded.then_some(number), "folder": folder,
                "invoices": invoices, "account": account, "missing": missing, "estimated": estimated,
                "causes": remarks.causes, "accepted": run.accepted, "warnings": remarks.warnings,
            });
            return client::print(&report, false);
        }
        let money = |units| invoice::amount(units, invoices.first().map_or(2, Invoice::decimals));
        let columns = if previous.is_empty() { 5 } else { 8 };
        let row = |invoice: &Invoice| {
            let mut cells = vec![
                formatting::printable(&invoice.member).into_owned(),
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
        let pays = format!(
            "pays {}",
            formatting::printable(&deployment.operation.terms.currency)
        );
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
            (false, false) if remarks.causes.is_empty() => {
                outln!("This is a draft. Add --final to bill {month}.")
            }
            (false, false) => {
                outln!("This is a draft. Remedy the causes above, and add --final to bill {month}.")
            }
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

/// The meter reader's advice is a part of a cause's fact `error`, where `--json` has it ready to be pasted too.
fn complete_reader_advice(causes: &mut [Report]) {
    for cause in causes
        .iter_mut()
        .filter(|cause| cause.name == checks::UNREAD_FILE)
    {
        cause.message = meters::with_own_advice(&cause.message).printed();
        if let Some(Value::String(error)) = cause.facts.get_mut("error") {
            *error = meters::with_own_advice(&*error).printed();
        }
    }
}

/// Explains why a month has a folder, although the ledger has no run for it.
async fn unrecorded(session: &Session, folder: &Path) -> Failure {
    let status = match session.fetch(0, &cluster::Status::new()).await {
        Ok(status) => status,
        Err(error) => return error.into(),
    };

    let folder = folder.display();
    if status.generation.number == 0 {
        return Failure::usage(format!(
            "{folder} exists, although this community hasn't billed that month; move it, or choose another --out"
        ));
    }
    Failure::usage(format!(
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
            gap.describe_days(),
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
