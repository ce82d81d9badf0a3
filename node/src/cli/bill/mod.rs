//! `gridseal bill`: fetches the proof of an asset's bill, computes the bill from it, and prints or saves it.

mod advice;
mod amounts;
mod chain;
mod fetch;
mod files;
mod owner;
mod periods;
mod reconcile;
mod sent;
mod swapped_parties;
mod wrong_direction;

use std::path::PathBuf;
use std::time::Duration;

use ::causes::{Accepted, Cause as _, Report};
use clap::Args;
use ledger::Role;
use protocol::request::balancing;
use tokio::time::{Instant, sleep_until};
use unicode_normalization::UnicodeNormalization as _;

pub(super) use self::chain::Version;
use self::fetch::{Fetched, fetch};
pub(super) use self::files::is_same as is_same_file;
pub(super) use self::reconcile::money;
use self::reconcile::{Reconciliation, invalid};
pub(super) use self::sent::proofs_up_to;
use self::sent::{NewBill, Sent};
use super::support::client;
use super::support::input_limit::InputLimit;
use super::support::period::{PeriodOptions, warn_of_epoch_numbers};
use super::support::seal_right;
use super::{Failure, causes, refusals, text};
use server::base::output;
use server::bill::{Bill, Cause, Format, Period, Proof, Since, Unconfirmed};
use server::client::Client;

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
        value_parser = causes::names(&[Cause::NAMES, advice::TooFewSigners::NAMES]),
        hide_possible_values = true
    )]
    accept: Vec<String>,
    /// The default, and the opposite of --draft.
    #[arg(long, conflicts_with = "draft")]
    strict: bool,
    /// The default, and the opposite of --draft and --accept.
    #[arg(long, conflicts_with_all = ["draft", "accept"])]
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
        let (fetched, bill) = self.await_bill(&client, earlier).await?;
        let Fetched {
            mut proof,
            causes: mut reports,
            notes,
        } = fetched;
        warn_of_epoch_numbers(&client, &proof.period, proof.genesis.epoch_ms).await;
        advice::print_notes(&notes);

        let mut warnings = Vec::from_iter(bill.why_no_amount().map(str::to_owned));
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

        advice::sharpen_remedies(&client, &proof, &mut reports).await;
        reports.extend(advice::unconfirmed(&client, &bill).await);
        let bill = self.decide(&client, &mut proof, bill, &reports).await?;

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
            let today = async |period: Period| {
                fetch(&client, request_for(&proof, &period))
                    .await
                    .map(|fetched| fetched.proof)
            };
            reconciliation.report(today).await?;
        }

        print(bill.render(self.format()))
    }

    fn format(&self) -> Format {
        if self.json { Format::Json } else { self.format }
    }

    /// Marks the proof as the options say, and returns its bill. If that must not be sent, it is shown as a
    /// draft, and the command fails.
    async fn decide(
        &self,
        client: &Client,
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
            causes::note_accepted(reports);
            return Ok(bill);
        }
        if self.draft {
            causes::print(&open);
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
            return Err(causes::stop(
                "this bill is only a draft, and nothing was written",
                &open,
            ));
        };
        causes::print(&open);
        let waiting = if self.wait {
            ""
        } else {
            "--wait waits for a final bill, and "
        };
        Err(Failure::Refused(format!(
            "{why}.\nNothing was written; {waiting}--draft writes a draft"
        )))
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

    /// The asset as it was typed, and as a node normalises it.
    fn spellings(&self) -> [String; 2] {
        [self.asset.clone(), self.asset.trim().nfc().collect()]
    }

    /// Fetches the bill until it is final and confirmed, or until the options say to stop waiting.
    async fn await_bill(&self, client: &Client, earlier: Option<&Proof>) -> Result<(Fetched, Bill), Failure> {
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
    async fn fetch_bill(&self, client: &Client, earlier: Option<&Proof>) -> Result<(Fetched, Bill), Failure> {
        let mut fetched = fetch(client, self.period.bill_request(&self.asset)?).await?;
        self.check_is_asked_for(&fetched.proof)?;

        if let Some(earlier) = earlier {
            let mut baseline = earlier.baseline(&fetched.proof.period).clone();
            baseline.since = None;
            let (since, of_corrected) = since(client, &fetched.proof, baseline).await?;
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

fn print(document: String) -> Result<(), Failure> {
    output::print_text(document).map_err(|error| Failure::Broken(format!("standard output: {error}")))
}

/// Pairs the earlier proof with a new one of its period, and returns that one's causes too.
async fn since(client: &Client, proof: &Proof, earlier: Proof) -> Result<(Since, Vec<Report>), Failure> {
    if (&earlier.genesis, &earlier.asset) != (&proof.genesis, &proof.asset) {
        let asset = &earlier.asset;
        let cluster = earlier.genesis.cluster();
        return Err(Failure::Usage(format!(
            "--since: that is a bill of {asset} in cluster {cluster}; expected one of this asset in this cluster"
        )));
    }
    let old = &earlier.period;
    let new = &proof.period;
    let (current, causes) = if (old.first, old.last) == (new.first, new.last) {
        (None, Vec::new())
    } else if old.last < new.first || new.last < old.first {
        let fetched = fetch(client, request_for(proof, old)).await?;
        (Some(fetched.proof), fetched.causes)
    } else {
        let why = periods::describe_overlap(old, new, proof.genesis.epoch_ms);
        return Err(Failure::Usage(format!("--since: {why}")));
    };
    Ok((Since { earlier, current }, causes))
}
