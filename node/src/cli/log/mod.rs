//! `gridseal log`: prints the replicated log, an action a line.
//!
//! The log stores no outcomes, so it is replayed from the genesis, as in an audit.

mod filter_options;
mod printer;

use std::collections::VecDeque;
use std::time::Duration;

use causes::{Failure, Kind};
use clap::Args;
use gridseal_client::Connector;
use history::lines::Narrator;
use history::reader::{Reader, Step};
use history::wording::Calendar;
use protocol::request::cluster;
use protocol::response::node::status::Status;
use server::audit::record::Record;
use session::Session;
use terminal::text;
use tokio::time::sleep;

use self::filter_options::FilterOptions;
use self::printer::Printer;
use super::support::log_source::Source;
use super::support::zone::ZoneOption;
use crate::cli::printed_commands::{Printed as _, printable_failure};

/// The pause between two requests of --follow.
const POLL: Duration = Duration::from_millis(500);

/// Show the newest actions of the replicated log: who signed what, when, and with which result.
///
/// The results come from replaying the whole log on this machine, so it takes as long as `gridseal audit`,
/// and needs the same: a cluster that keeps its log, its genesis, and in a jointly founded cluster the role
/// auditor on *.
#[derive(Debug, Args)]
pub(super) struct Command {
    /// How many of the newest actions to show.
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 20)]
    lines: usize,
    /// Keep printing new actions until Ctrl-C. It waits through outages, and exits with 1 after a recovery.
    #[arg(short, long, conflicts_with = "from")]
    follow: bool,
    #[command(flatten)]
    filter: FilterOptions,
    #[command(flatten)]
    zone: ZoneOption,
    /// Print one JSON object a line.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    source: Source,
}

impl Command {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        self.show(connector).await.map_err(printable_failure)
    }

    async fn show(mut self, connector: &Connector) -> Result<(), Failure> {
        let mut reader = self.source.open()?;
        // The log may come from a disk, so no node is asked.
        if self.zone.given().is_none()
            && let Some(zone) = self.source.time_zone()?
        {
            self.zone.default_to(zone);
        }
        let calendar = Calendar {
            zone: self.zone.get().clone(),
            epoch_ms: reader.genesis.epoch_ms,
        };
        let filter = self.filter.get();
        let mut narrator = Narrator::new(&filter, &calendar, &reader.genesis, filter.all || self.json);

        let mut newest = VecDeque::new();
        let mut keep = |step: &Step<'_>| {
            newest.extend(narrator.lines(step));
            newest.drain(..newest.len().saturating_sub(self.lines));
            Ok(())
        };
        let mut outage = Outage::default();
        let claimed = loop {
            match self.source.read(&mut reader, &mut keep, connector).await {
                Err(failure) if failure.kind == Kind::Unavailable && self.follow => {
                    outage.report(&failure.message.printed())
                }
                result => break result?,
            }
            sleep(POLL).await;
        };
        reader.replay.check_claims(&claimed)?;

        let mut printer = Printer::new(&calendar, self.json);
        printer.print(newest.make_contiguous())?;
        if newest.is_empty() && self.lines > 0 {
            text::note("No action in the log matches.");
        }
        note_withheld(&reader);

        if self.follow {
            follow(&self.source.connect(connector).await?, reader, narrator, printer).await?;
        }
        Ok(())
    }
}

async fn follow(
    session: &Session,
    mut reader: Reader,
    mut narrator: Narrator<'_>,
    mut printer: Printer<'_>,
) -> Result<(), Failure> {
    let generation = reader.replay.recoveries();
    let mut outage = Outage::default();
    let mut seen = None;
    while !printer.is_closed() {
        sleep(POLL).await;

        // A node compresses its newest chunk for each request, so ask for that only if there is something
        // new.
        let Some((node, status)) = most_advanced(session, generation).await? else {
            outage.report("no node that responds is in touch with a majority");
            continue;
        };
        if seen == Some(status.applied) {
            continue;
        }

        let was_withheld = reader.withheld_from.is_some();
        let mut print = |step: &Step<'_>| match step.record {
            Record::Recovery(..) => Err(recovered()),
            Record::Entry(_) => printer.print(&narrator.lines(step)),
        };
        match reader.catch_up(session, node, None, &mut print).await {
            Ok(claimed) => reader.replay.check_claims(&claimed)?,
            Err(failure) if failure.kind == Kind::Unavailable => {
                outage.report(&failure.message.printed());
                continue;
            }
            Err(failure) => {
                // A recovery during the request is the better explanation.
                most_advanced(session, generation).await?;
                return Err(failure);
            }
        }

        seen = Some(status.applied);
        outage = Outage::default();
        if !was_withheld {
            note_withheld(&reader);
        }
    }
    Ok(())
}

/// The place and status of the node with the longest log among those in a majority. Fails if any is of a
/// later generation.
async fn most_advanced(session: &Session, generation: u32) -> Result<Option<(usize, Status)>, Failure> {
    let responses = session.fetch_local_all(&cluster::Status::new()).await?;
    let mut serving = Vec::new();
    for (node, response) in responses.into_iter().enumerate() {
        let Ok(status) = response else {
            continue;
        };
        if status.generation.number > generation {
            return Err(recovered());
        }
        if status.majority {
            serving.push((node, status));
        }
    }
    Ok(serving.into_iter().max_by_key(|(_, status)| status.applied))
}

fn recovered() -> Failure {
    Failure::refused("the cluster was recovered, which may have dropped some of the actions above. Run this command again to see its present log".to_owned())
}

fn note_withheld(reader: &Reader) {
    if let Some(index) = reader.withheld_from {
        text::note(&format!(
            "The entries from {index} on are withheld until the auctions with open orders have closed. A backup withholds nothing."
        ));
    }
}

/// Reports each outage once.
#[derive(Default)]
struct Outage {
    is_reported: bool,
}

impl Outage {
    fn report(&mut self, why: &str) {
        if !self.is_reported {
            text::note(&format!("Waiting for the cluster: {why}."));
        }
        self.is_reported = true;
    }
}
