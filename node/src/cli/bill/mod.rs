//! `gridseal bill`: fetches the proof of an asset's bill, computes the bill from it, and prints or saves it.

mod advice;
mod amounts;
mod chain;
mod diagnosis;
mod files;
mod idle;
mod owner;
mod periods;
mod reconcile;
mod sent;
mod swapped_parties;
mod wrong_direction;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ledger::Role;
use protocol::request::balancing;
use tokio::time::{Instant, sleep_until};
use unicode_normalization::UnicodeNormalization as _;

pub(super) use self::chain::Version;
pub(super) use self::files::is_same as is_same_file;
pub(super) use self::reconcile::money;
use self::reconcile::{Reconciliation, invalid};
pub(super) use self::sent::proofs_up_to;
use self::sent::{NewBill, Sent};
use super::support::client;
use super::support::input_limit::InputLimit;
use super::support::period::{PeriodOptions, warn_of_epoch_numbers};
use super::support::seal_right;
use super::{Failure, refusals, text};
use server::base::output;
use server::bill::{Bill, Format, Period, Proof, Since, Unconfirmed};
use server::client::{ApiRequest, ApiResponse, Client};

/// How long a request is retried.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The shortest pause between two requests of --wait.
const POLL: Duration = Duration::from_secs(1);

/// Make an asset's bill for a month or any other period, with a proof that verifies offline.
///
/// It shows the metered energy, for each contract the counterparty, energy, price and amount, and for each
/// market the fills and imbalance. It names the epochs that it doesn't cover, and says so if it isn't final.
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
    /// Fails like --strict after --timeout.
    #[arg(long)]
    wait: bool,
    /// How long --wait waits for a final bill.
    ///
    /// With or without --wait, this also limits how long a node may take to compute the bill, or to diagnose
    /// the PPAs. A node gets at least 30 seconds for each.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    timeout: u32,
    /// If the bill isn't final, or `gridseal verify` would refuse it, print and write nothing, and exit
    /// with 1.
    #[arg(long)]
    strict: bool,
    /// Like --strict, but also fail if the bill is incomplete.
    ///
    /// That is so if a meter value is missing or cleared, the period hasn't ended, or a PPA or a change
    /// awaits approval. The command also fails if it can't check this. With --since, a corrected earlier
    /// period is checked too.
    ///
    /// Estimated values pass, and so do offers that you haven't signed.
    ///
    /// Use the key of the asset's operator. The check leaves out the PPAs that your key may not read, and
    /// sees a waiting change only if your key is an admin's, has signed the change, or must still approve it.
    #[arg(long)]
    complete: bool,
    /// The folder of the bills that you have sent, or the proof of one. Adds what has changed in the previous
    /// period, and warns of any other difference. For a period that was billed before, only its change is
    /// due.
    #[arg(long, value_name = "FOLDER|PROOF")]
    since: Option<PathBuf>,
    /// Also write NAME.invoice.html, NAME.proof.json, NAME.txt, NAME.csv and NAME.html.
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
    limit: InputLimit,
    #[command(flatten)]
    connection: client::Connection,
}

impl Command {
    pub(super) async fn run(self) -> Result<(), Failure> {
        refusals::needs(Role::Reader, Some(&self.asset));

        self.make().await.map_err(text::printable_failure)
    }

    async fn make(mut self) -> Result<(), Failure> {
        self.period.check_zone_fits_proof()?;
        self.period.resolve_last(&self.connection, TIMEOUT).await?;
        let sent = self.read_sent().await?;
        let earlier = sent.as_ref().and_then(|sent| sent.earlier.as_ref());

        let client = self.connection.connect(TIMEOUT).await?;
        let client = client.with_bill_timeout(Duration::from_secs(self.timeout.into()));
        let (proof, bill) = self.await_bill(&client, earlier).await?;
        warn_of_epoch_numbers(&client, &proof.period, proof.genesis.epoch_ms).await;
        if has_future_epochs(&proof) {
            text::note("warning: the period hasn't ended, so the bill covers only a part of it");
        }

        let diagnoses = diagnosis::fetch(&client, &proof).await;
        let found = diagnoses.as_deref().ok();
        let mut warnings = Vec::from_iter(bill.why_no_amount().map(str::to_owned));
        if !found.is_some_and(diagnosis::covers_meters) {
            warnings.extend(proof.meter_gaps());
        }
        if let Some(since) = &proof.since {
            warnings.extend(periods::zone_warning(
                &since.earlier.period,
                &proof.period,
                proof.genesis.epoch_ms,
            ));
        }
        for warning in warnings {
            text::note(&format!("warning: {warning}"));
        }
        for line in idle::lines(&client, &proof, &bill, found).await {
            text::note(&line);
        }
        match &diagnoses {
            Ok(diagnoses) => diagnosis::lines(diagnoses, &proof)
                .iter()
                .for_each(|line| text::note(line)),
            Err(error) => diagnosis::warn_of_failure(error),
        }

        let corrected = changed_period(&proof)?;
        let mut why_correction_incomplete = None;
        if let Some(corrected) = corrected {
            why_correction_incomplete = diagnosis::check_corrected(&client, corrected).await;
        }

        if self.complete {
            let why_incomplete = diagnosis::why_incomplete(found, proof.period.last.get());
            if let Some(why) = why_incomplete.or(why_correction_incomplete) {
                return Err(Failure::Refused(format!("--complete refuses this bill: {why}")));
            }
            self.check_is_unchanged(&client, &proof, corrected).await?;
        }
        if let Some(name) = &self.out {
            let options = files::Options {
                force: self.force,
                gzip: self.gzip,
                limit: self.limit,
            };
            files::save(name, &proof, &bill, options)?;
        }

        if let Some(sent) = &sent {
            let reconciliation = Reconciliation {
                sent,
                proof: &proof,
                out: self.out.as_deref(),
                may_seal: seal_right::may_seal(&client).await,
            };
            let today = async |period: Period| fetch(&client, request_for(&proof, &period)).await;
            reconciliation.report(today).await?;
        }

        let format = if self.json { Format::Json } else { self.format };
        output::print_text(bill.render(format))
            .map_err(|error| Failure::Broken(format!("standard output: {error}")))
    }

    async fn read_sent(&self) -> Result<Option<Sent>, Failure> {
        let Some(path) = &self.since else {
            return Ok(None);
        };
        if !path.exists() && path.as_os_str() != "-" {
            return Err(Failure::Usage(format!(
                "--since {}: no such proof or folder. For the first bill, create an empty folder",
                path.display()
            )));
        }
        if !path.is_dir() {
            return Sent::from_file(path, self.limit).map(Some);
        }

        let new = NewBill {
            asset: &self.spellings(),
            period: &self.period,
            out: self.out.as_deref(),
        };
        let client = self.connection.connect(TIMEOUT).await?;
        Sent::from_folder(&client, path, &new, self.limit).await.map(Some)
    }

    /// The diagnosis is newer than the bill, so it may have seen values that the bill lacks.
    async fn check_is_unchanged(
        &self,
        client: &Client,
        proof: &Proof,
        corrected: Option<&Proof>,
    ) -> Result<(), Failure> {
        let (newer, _) = self.await_bill(client, corrected).await?;
        if newer.statements().ne(proof.statements()) || changed_period(&newer)?.is_some() {
            return Err(Failure::Refused(
                "the bill changed while it was checked; repeat the command".to_owned(),
            ));
        }
        Ok(())
    }

    /// The asset as it was typed, and as a node normalises it.
    fn spellings(&self) -> [String; 2] {
        [self.asset.clone(), self.asset.trim().nfc().collect()]
    }

    /// Fetches the bill until it is final and confirmed, or until the options say to stop waiting.
    async fn await_bill(&self, client: &Client, earlier: Option<&Proof>) -> Result<(Proof, Bill), Failure> {
        let deadline = Instant::now() + Duration::from_secs(self.timeout.into());
        let mut unchecked = u64::MAX;
        let mut has_waited = false;
        loop {
            let started = Instant::now();
            let (proof, bill) = self.fetch_bill(client, earlier).await?;
            if bill.is_final() && bill.why_unconfirmed().is_none() {
                return Ok((proof, bill));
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
                    for obstacle in advice::obstacles(client, &proof, &bill).await {
                        text::note(&format!("Waiting up to {} s, because {obstacle}.", self.timeout));
                    }
                }
                // Building a bill slows sealing down, so pause for twice as long as it took.
                sleep_until(deadline.min(Instant::now() + POLL.max(2 * started.elapsed()))).await;
            } else if self.wait || self.strict || self.complete {
                return Err(Failure::Refused(
                    advice::obstacles(client, &proof, &bill).await.join(".\nAlso, "),
                ));
            } else {
                for obstacle in advice::obstacles(client, &proof, &bill).await {
                    text::note(&format!("warning: {obstacle}."));
                }
                if bill.why_unconfirmed() != Some(Unconfirmed::Earlier) {
                    text::note("Add --wait to wait for a bill that is final and confirmed.");
                }
                return Ok((proof, bill));
            }
        }
    }

    async fn fetch_bill(&self, client: &Client, earlier: Option<&Proof>) -> Result<(Proof, Bill), Failure> {
        let mut proof = fetch(client, self.period.bill_request(&self.asset)?).await?;
        self.check_is_asked_for(&proof)?;
        if let Some(earlier) = earlier {
            let mut baseline = earlier.baseline(&proof.period).clone();
            baseline.since = None;
            proof.since = Some(Box::new(since(client, &proof, baseline).await?));
        }
        let bill = Bill::of(&proof).map_err(invalid)?;
        Ok((proof, bill))
    }

    fn check_is_asked_for(&self, proof: &Proof) -> Result<(), Failure> {
        if self.period.period(proof.genesis.epoch_ms)? == proof.period
            && proof.since.is_none()
            && self.spellings().contains(&proof.asset.to_string())
        {
            Ok(())
        } else {
            Err(Failure::Refused(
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

pub(super) fn has_future_epochs(proof: &Proof) -> bool {
    let last_start = proof.period.last.get().saturating_mul(proof.genesis.epoch_ms);
    last_start > jiff::Timestamp::now().as_millisecond().unsigned_abs()
}

/// The request for another period of a proof's asset.
fn request_for(proof: &Proof, period: &Period) -> balancing::Bill {
    balancing::Bill::new(&proof.asset)
        .from(period.first)
        .to(period.last)
        .zone(&period.zone)
}

async fn fetch(client: &Client, request: balancing::Bill) -> Result<Proof, Failure> {
    // The bill is computed here, and the diagnosis covers the estimates, so the node is spared both.
    let request = ApiRequest::of(&request.format("proof"));
    let (node, response) = client.call_raw(0, &request).await?;
    if !response.is_ok() {
        let response = ApiResponse::of(response.clone(), client.address(node));
        if let (422, Some(refusal)) = (response.status, response.refusal()) {
            return Err(Failure::Usage(refusal.message));
        }
        response.ok(&request.action)?;
    }

    // A malformed proof is a failed verification, and gets that exit code.
    serde_json::from_slice(&response.body)
        .map_err(|error| Failure::Refused(format!("the node returned no proof of a bill: {error}")))
}

/// Pairs the earlier proof with a new one of its period.
async fn since(client: &Client, proof: &Proof, earlier: Proof) -> Result<Since, Failure> {
    if (&earlier.genesis, &earlier.asset) != (&proof.genesis, &proof.asset) {
        let asset = &earlier.asset;
        let cluster = earlier.genesis.cluster();
        return Err(Failure::Usage(format!(
            "--since: that is a bill of {asset} in cluster {cluster}; expected one of this asset in this cluster"
        )));
    }
    let old = &earlier.period;
    let new = &proof.period;
    let current = if (old.first, old.last) == (new.first, new.last) {
        None
    } else if old.last < new.first || new.last < old.first {
        let request = request_for(proof, old);
        Some(fetch(client, request).await?)
    } else {
        let why = periods::describe_overlap(old, new, proof.genesis.epoch_ms);
        return Err(Failure::Usage(format!("--since: {why}")));
    };
    Ok(Since { earlier, current })
}
