//! `gridseal bill`: fetches the proof of an asset's bill, computes the bill from it, and prints or saves it.

mod advice;
mod sent;
mod swapped_parties;
mod wording;
mod wrong_direction;

use std::path::PathBuf;
use std::time::Duration;

use books::bills::{self, NewBill, SaveOptions, Sent, SentError};
use causes::{Accepted, Cause as _, Failure, Report};
use clap::Args;
use gridseal_client::Connector;
use jiff::tz::TimeZone;
use ledger::Role;
use proofs::bill::{Bill, Cause, Format, Invalid, Period, Proof, Since, Unconfirmed};
use protocol::request::{balancing, cluster};
use session::Session;
use session::bill::{Fetched, fetch};
use terminal::{output, text};
use tokio::time::{Instant, sleep_until};
use unicode_normalization::UnicodeNormalization as _;

use self::wording::Wording;
use super::support::bill_commands::BillCommands;
use super::support::client;
use super::support::input_limit::LimitOption;
use super::support::period::{PeriodOptions, check_epoch_numbers};
use crate::cli::printed_causes;
use crate::cli::printed_commands::{complete, printable_failure};

/// How long a request is retried.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The shortest pause between two requests of --wait.
const POLL: Duration = Duration::from_secs(1);

/// Make an asset's bill for a month or any other period, with a proof that verifies offline.
///
/// It shows the metered energy, for each contract the counterparty, energy, price and amount, and for each
/// market the fills and imbalance. It names the epochs that it doesn't cover.
///
/// If the bill isn't final, or a cause such as missing meter values can make its amount wrong, it is only
/// shown as a draft. Nothing is written, and the exit code is 1.
///
/// With --out NAME, send the bill's printable page NAME.invoice.html, and NAME.proof.json. The recipient
/// checks both with `gridseal verify NAME.proof.json NAME.invoice.html --genesis genesis.json`. Both files
/// show all of the asset's PPAs, so a seller with several buyers sends each buyer an invoice of
/// `gridseal invoice` instead.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal bill ann --at 2025-06-01T12:00 --wait
  gridseal bill roof --month 2025-06 --zone Europe/Berlin --wait --out roof-06")]
pub(super) struct Command {
    /// The asset.
    asset: String,
    #[command(flatten)]
    period: PeriodOptions,
    /// Wait until the bill is final, so that nothing awaits a seal, and a quorum of nodes has confirmed it.
    /// Fails after --timeout.
    #[arg(long)]
    wait: bool,
    /// How long --wait waits for a final bill.
    ///
    /// With or without --wait, this also limits how long a node may take to compute the bill. A node gets
    /// at least 30 seconds for that.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    timeout: u32,
    /// Make a draft, whatever its causes. Its files say that it is one, so it can't be verified or invoiced.
    #[arg(long)]
    draft: bool,
    /// Make a payable bill despite this cause, which the bill then names. Can be repeated.
    #[arg(
        long,
        value_name = "NAME",
        value_parser = printed_causes::names(&[Cause::NAMES, advice::TooFewSigners::NAMES, bills::Cause::NAMES]),
        hide_possible_values = true
    )]
    accept: Vec<String>,
    /// The default, and the opposite of --draft.
    #[arg(long, conflicts_with = "draft")]
    strict: bool,
    /// The default, and the opposite of --draft and --accept.
    #[arg(long, conflicts_with_all = ["draft", "accept"])]
    complete: bool,
    /// The folder of the bills that you have sent, the proof of one, or `none`; by default the folder of --out.
    ///
    /// The new bill adds what has changed in the previous period, and has that bill's zone unless you give
    /// --zone. Any other difference is a cause. If you name the folder, a period that was billed before is
    /// corrected, and only its change is due.
    #[arg(long, value_name = "FOLDER|PROOF|none")]
    since: Option<PathBuf>,
    /// Also write NAME.invoice.html, NAME.proof.json, NAME.txt, NAME.csv and NAME.html, which only you can
    /// read. The bill then counts as sent.
    #[arg(long, value_name = "NAME")]
    out: Option<PathBuf>,
    /// Replace the files of a bill that you haven't sent. A CSV or text file that isn't a bill is never
    /// replaced.
    #[arg(long, requires = "out")]
    force: bool,
    /// Pack the proof, as NAME.proof.json.gz. It then has about a fifth of its size.
    #[arg(long, requires = "out")]
    gzip: bool,
    /// What to print.
    #[arg(long, value_enum, default_value = "text")]
    format: Format,
    /// The same as --format json.
    #[arg(long, conflicts_with = "format")]
    json: bool,
    #[command(flatten)]
    limit: LimitOption,
    #[command(flatten)]
    connection: client::Connection,
}

impl Command {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.connection.needs(Role::Reader, Some(&self.asset));

        self.make(connector).await.map_err(printable_failure)
    }

    async fn make(mut self, connector: &Connector) -> Result<(), Failure> {
        self.period.check_zone_fits_proof()?;
        let source = sent::source(self.since.as_deref(), self.out.as_deref())?;
        let client = self.connection.connect(TIMEOUT, connector).await?;
        let client =
            client.map_client(|client| client.with_bill_timeout(Duration::from_secs(self.timeout.into())));

        let mut sent = None;
        if let Some(source) = source {
            let genesis = client.fetch(0, &cluster::Genesis::new()).await?;
            match self.read_sent(source, &genesis.cluster.0.to_string(), genesis.epoch_ms) {
                Ok(bills) => sent = Some((bills, genesis.epoch_ms)),
                Err(error) => return self.repeat(&client, error).await,
            }
        }
        self.period
            .resolve_last(&self.connection, TIMEOUT, client.connector())
            .await?;

        let (mut proof, bill, reports) = match &sent {
            Some((sent, epoch_ms)) => self.following(&client, sent, *epoch_ms).await?,
            None => self.with_causes(&client, None).await?,
        };
        let bill = self.decide(&client, &mut proof, bill, &reports).await?;

        if let Some(name) = &self.out {
            let options = SaveOptions {
                force: self.force,
                gzip: self.gzip,
                limit: self.limit.get(),
            };
            for line in
                wording::saved(&bills::save(name, &proof, &bill, options).map_err(wording::not_saved)?)
            {
                text::note(&line);
            }
        }
        if let Some((Sent { source, .. }, _)) = &sent
            && source.is_folder()
            && !self
                .out
                .as_ref()
                .is_some_and(|name| bills::is_saved_in(name, source.path()))
        {
            text::note(&format!(
                "note: if you send this bill, save it in {} with --out, or it will be charged again",
                source.path().display()
            ));
        }

        print(bill.render(self.format()))
    }

    /// A bill that another continues can't be replaced, but its command can be repeated while its period is
    /// unchanged. That shows the saved bill.
    async fn repeat(&mut self, client: &Session, error: SentError) -> Result<(), Failure> {
        let SentError::BuiltOn { replaced, .. } = &error else {
            return Err(wording::among_sent(error));
        };
        let saved = bills::read_proof(replaced, self.limit.get())?;
        if let Ok(zone) = TimeZone::get(&saved.period.zone) {
            self.period.default_to_zone(zone);
        }
        self.period
            .resolve_last(&self.connection, TIMEOUT, client.connector())
            .await?;
        if self.draft || self.period.period(saved.genesis.epoch_ms)? != saved.period {
            return Err(wording::among_sent(error));
        }

        let (today, bill) = self.await_bill(client, None).await?;
        if !bill.is_final() || today.proof.has_changed_since(&saved).map_err(invalid)? {
            return Err(wording::among_sent(error));
        }
        text::note(&format!(
            "Kept {}, whose period is unchanged.",
            replaced.display()
        ));
        print(Bill::of(&saved).map_err(invalid)?.render(self.format()))
    }

    /// Reads the sent bills, and takes their zone as the default.
    fn read_sent(&mut self, source: bills::Source, cluster: &str, epoch_ms: u64) -> Result<Sent, SentError> {
        let new = NewBill {
            asset: &self.spellings(),
            cluster,
            out: self.out.as_deref(),
        };
        let sent = Sent::read(source, &new, self.limit.get())?;

        for file in &sent.of_other_clusters {
            text::note(&format!(
                "note: {} belongs to another cluster, and is ignored",
                file.display()
            ));
        }
        if sent.is_empty() && self.since.is_some() {
            text::note(&format!(
                "note: {} has no earlier bill of this asset, so nothing before this period is charged",
                sent.source.path().display()
            ));
        }

        let zone = sent.zone(|zone| self.period.period_in(zone, epoch_ms));
        if let Some(zone) = zone.and_then(|name| TimeZone::get(name).ok()) {
            self.period.default_to_zone(zone);
        }
        Ok(sent)
    }

    /// The bill that follows the sent ones, with its own causes and with theirs.
    async fn following(
        &self,
        client: &Session,
        sent: &Sent,
        epoch_ms: u64,
    ) -> Result<(Proof, Bill, Vec<Report>), Failure> {
        let period = self.period.period(epoch_ms)?;
        let mut wording = Wording {
            commands: BillCommands {
                asset: &self.asset,
                epoch_ms,
                limit: self.limit.get(),
            },
            source: &sent.source,
            period: &period,
            earlier_zone: None,
            out: self.out.as_deref(),
        };

        let continuation = sent
            .continuation(&period)
            .map_err(|error| wording.failure(error))?;
        let earlier = continuation.earlier.as_ref();
        if let Some(earlier) = earlier {
            text::note(&format!("This bill continues {}.", earlier.file.display()));
            wording.earlier_zone = Some(&earlier.proof.period.zone);
        }
        let (proof, bill, mut reports) = self
            .with_causes(client, earlier.map(|earlier| &earlier.proof))
            .await?;

        let findings = sent::compare(client, sent, &proof, &wording).await?;
        for other in &findings.others {
            text::note(&format!("note: {}", wording.report(other).message));
        }
        let causes = continuation.causes.iter().chain(&findings.causes);
        reports.extend(causes.map(|cause| wording.report(cause)));
        Ok((proof, bill, reports))
    }

    /// The bill, with the causes that the nodes have found.
    async fn with_causes(
        &self,
        client: &Session,
        earlier: Option<&Proof>,
    ) -> Result<(Proof, Bill, Vec<Report>), Failure> {
        let (fetched, bill) = self.await_bill(client, earlier).await?;
        let Fetched {
            proof,
            causes: mut reports,
            notes,
        } = fetched;

        check_epoch_numbers(client, &proof.period, proof.genesis.epoch_ms).await?;
        advice::print_notes(&notes);
        if let Some(why) = bill.why_no_amount() {
            let why = complete(why, &proofs::bill::mentions());
            text::note(&format!("warning: {why}"));
        }

        advice::sharpen_remedies(client, &proof, &mut reports).await;
        if let Some(report) = advice::unconfirmed(client, &bill).await {
            let is_accepted = earlier.is_some_and(|earlier| earlier.accepted().contains(&report.name));
            if !(is_accepted && bill.why_unconfirmed() == Some(Unconfirmed::Earlier)) {
                reports.push(report);
            }
        }
        Ok((proof, bill, reports))
    }

    fn format(&self) -> Format {
        if self.json { Format::Json } else { self.format }
    }

    /// Marks the proof as the options say, and returns its bill. If that must not be sent, it is shown as a
    /// draft, and the command fails.
    async fn decide(
        &self,
        client: &Session,
        proof: &mut Proof,
        mut bill: Bill,
        reports: &[Report],
    ) -> Result<Bill, Failure> {
        let accepted = Accepted::from_iter(&self.accept).used(reports);
        let open = accepted.open(reports);
        let not_final = advice::not_final(client, proof, &bill).await;
        let is_draft = self.draft || !open.is_empty() || not_final.is_some();

        // Checking a year's proof takes seconds, so an unchanged one isn't checked again.
        if is_draft || !accepted.is_empty() {
            proof.set_draft(is_draft);
            for name in accepted.names() {
                proof.accept(name);
            }
            bill = Bill::of(proof).map_err(invalid)?;
        }
        if !is_draft {
            printed_causes::note_accepted(reports);
            return Ok(bill);
        }
        if self.draft {
            printed_causes::print(&open);
            if let Some(why) = not_final {
                text::note(&format!("warning: {why}."));
            }
            return Ok(bill);
        }

        // Programs get the causes with their remedies, and those of the command too.
        if self.format() == Format::Json {
            let mut json = serde_json::json!(bill);
            json["causes"] = serde_json::json!(open);
            print(format!("{json:#}\n"))?;
        } else {
            print(bill.render(self.format()))?;
        }

        let Some(why) = not_final else {
            return Err(Failure::stopped(
                "this bill is only a draft, and nothing was written",
                &open,
            ));
        };
        printed_causes::print(&open);
        let waiting = if self.wait {
            ""
        } else {
            "--wait waits for a final bill, and "
        };
        Err(Failure::refused(format!(
            "{why}.\nNothing was written; {waiting}--draft writes a draft"
        )))
    }

    /// The asset as it was typed, and as a node normalises it.
    fn spellings(&self) -> [String; 2] {
        [self.asset.clone(), self.asset.trim().nfc().collect()]
    }

    /// Fetches the bill until it is final and confirmed, or until the options say to stop waiting.
    async fn await_bill(
        &self,
        client: &Session,
        earlier: Option<&Proof>,
    ) -> Result<(Fetched, Bill), Failure> {
        let deadline = Instant::now() + Duration::from_secs(self.timeout.into());
        let mut unchecked = u64::MAX;
        let mut has_waited = false;
        loop {
            let started = Instant::now();
            let (fetched, bill) = self.fetch_bill(client, earlier).await?;
            if bill.is_final() && bill.why_unconfirmed().is_none() {
                return Ok((fetched, bill));
            }
            let has_time = Instant::now() < deadline;
            if let Some(fewer) = bill
                .only_unchecked()
                .filter(|count| has_time && *count < unchecked)
            {
                unchecked = fewer;
            } else if self.wait && has_time && bill.why_unconfirmed() != Some(Unconfirmed::Earlier) {
                if !std::mem::replace(&mut has_waited, true) {
                    if let Some(notice) = advice::manual_sealing(client, &bill).await {
                        text::note(notice);
                    }
                    for obstacle in advice::obstacles(client, &fetched.proof, &bill).await {
                        text::note(&format!("Waiting up to {} s, because {obstacle}.", self.timeout));
                    }
                }
                // Building a bill slows sealing down, so pause for twice as long as it took.
                sleep_until(deadline.min(Instant::now() + POLL.max(2 * started.elapsed()))).await;
            } else {
                return Ok((fetched, bill));
            }
        }
    }

    /// The bill with its corrections, and the causes that no earlier bill has accepted.
    async fn fetch_bill(
        &self,
        client: &Session,
        earlier: Option<&Proof>,
    ) -> Result<(Fetched, Bill), Failure> {
        let mut fetched = fetch(client, self.period.bill_request(&self.asset)?).await?;
        self.check_is_asked_for(&fetched.proof)?;

        if let Some(earlier) = earlier {
            let (since, of_corrected) = since(client, &fetched.proof, earlier.clone()).await?;
            fetched.proof.continue_from(since);

            fetched.causes = Accepted::from_iter(fetched.proof.accepted()).open(&fetched.causes);
            if let Some(corrected) = changed_period(&fetched.proof)? {
                for mut cause in Accepted::from_iter(corrected.accepted()).open(&of_corrected) {
                    cause.message.insert_str(0, "in the corrected period, ");
                    fetched.causes.push(cause);
                }
            }
        }

        let bill = Bill::of(&fetched.proof).map_err(invalid)?;
        Ok((fetched, bill))
    }

    fn check_is_asked_for(&self, proof: &Proof) -> Result<(), Failure> {
        if self.period.period(proof.genesis.epoch_ms)? == proof.period
            && proof.since.is_none()
            && self.spellings().contains(&proof.asset.to_string())
        {
            Ok(())
        } else {
            Err(Failure::refused(
                "the node returned the bill of another asset or period".to_owned(),
            ))
        }
    }
}

/// The proof of the other period that a bill corrects, if any of its lines has changed.
fn changed_period(proof: &Proof) -> Result<Option<&Proof>, Failure> {
    let Some(Since {
        earlier,
        current: Some(current),
    }) = proof.since.as_deref()
    else {
        return Ok(None);
    };

    let has_changed = current.has_changed_since(earlier).map_err(invalid)?;
    Ok(has_changed.then_some(current))
}

fn invalid(why: Invalid) -> Failure {
    Failure::refused(format!("the bill is invalid: {why}"))
}

/// The request for another period of a proof's asset.
fn request_for(proof: &Proof, period: &Period) -> balancing::Bill {
    balancing::Bill::new(&proof.asset)
        .from(period.first)
        .to(period.last)
        .zone(&period.zone)
}

fn print(document: String) -> Result<(), Failure> {
    output::print_text(document).map_err(|error| Failure::broken(format!("standard output: {error}")))
}

/// Pairs the earlier proof with a new one of its period, and returns that one's causes too.
async fn since(client: &Session, proof: &Proof, earlier: Proof) -> Result<(Since, Vec<Report>), Failure> {
    if earlier.period.range() == proof.period.range() {
        return Ok((
            Since {
                earlier,
                current: None,
            },
            Vec::new(),
        ));
    }

    let fetched = fetch(client, request_for(proof, &earlier.period)).await?;
    let current = Some(fetched.proof);
    Ok((Since { earlier, current }, fetched.causes))
}
