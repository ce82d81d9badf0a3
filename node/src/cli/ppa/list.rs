//! `gridseal ppa list`: the PPAs in merit order, with a row for each version, and the requests that wait.

use std::collections::BTreeMap;

use causes::{Command, Failure};
use clap::Args;
use formatting::{cents, kwh};
use gridseal_client::Connector;
use ledger::Role;
use ledger::model::contract::Change;
use ppa::calendar::Calendar;
use ppa::generated::{Origin, UNLIMITED};
use ppa::merit_order::{later_orders, ranked};
use ppa::pool::{self, Sharing};
use ppa::waiting::{self, Kind, Waiting};
use ppa::wording::{listed, names};
use proofs::table;
use protocol::request::{access, asset};
use protocol::response::books::ppa::{Ppa, Version};
use session::{Session, ppas};
use terminal::outln;
use terminal::text::{self, say};

use super::options::TIMEOUT;
use crate::cli::printed_commands::{Printed as _, printed, quoted};
use crate::cli::support::client::{Connection, print};
use crate::cli::support::zone::ZoneOption;

/// Each column's heading, and whether it is aligned to the right.
const COLUMNS: [(&str, bool); 11] = [
    ("seller", false),
    ("priority", true),
    ("PPA", false),
    ("buyer", false),
    ("delivery", false),
    ("per epoch", true),
    ("price", true),
    ("from", false),
    ("until", false),
    ("status", false),
    ("delivered", true),
];

/// List the PPAs in each seller's merit order, with their versions and what waits for approval. Ended ones
/// are included.
///
/// The contracts of a community, a certified study or the demonstration are summed up in a line, unless you
/// name an asset.
#[derive(Debug, Args)]
pub(super) struct List {
    /// Only the PPAs under which this asset sells or buys.
    asset: Option<String>,
    /// Also list each contract of communities, certified studies and the demonstration.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    zone: ZoneOption,
    /// Print the items of `contract.history`: in Wh, millionths of the currency and epochs.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

impl List {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.connection.needs(Role::Reader, self.asset.as_deref());

        let session = self.connection.connect(TIMEOUT, connector).await?;
        let session = self.zone.apply(session);
        let calendar = Calendar::fetch(&session).await?;
        let all = ppas::of(&session, self.asset.as_deref()).await?;
        if all.is_empty()
            && let Some(asset) = &self.asset
        {
            // A mistyped name must not look like an asset without PPAs.
            session.fetch(0, &asset::Get::new(asset)).await?;
        }
        let mut ppas = ranked(&Vec::from_iter(&all), calendar.current());
        ppas.sort_by_key(|ppa| ppa.roles()[0]);
        if self.json {
            return print(&ppas, true);
        }

        let requests = self.requests(&session, &all).await?;
        let is_summed = !self.all && self.asset.is_none();
        if is_summed {
            ppas.retain(|ppa| Origin::of(ppa).is_none());
        }

        let is_private = session.fetch(0, &access::List::new().limit(1)).await?.filtered;
        if all.is_empty() && is_private {
            say(
                "Your key may read no PPA here. That takes the role operator, reader or auditor on its seller or buyer.",
            );
        } else if all.is_empty() {
            say(&format!("There are no PPAs; `{}` makes one.", printed("ppa add")));
        } else if is_private {
            text::note("note: this list has only the PPAs and requests that your key may read");
        }

        print_table(&ppas, &calendar);
        print_waiting(&ppas, &requests, &calendar, is_private);
        if is_summed {
            print_generated(&all);
        }
        Ok(())
    }

    /// The requests that the reader has signed or is asked to sign.
    async fn requests(&self, session: &Session, ppas: &[Ppa]) -> Result<Vec<Waiting>, Failure> {
        let mut requests = waiting::read_all(session, ppas).await?;
        requests.retain(|waiting| match (&waiting.request.kind, &self.asset) {
            (Kind::Add(new), Some(asset)) => new.roles.contains(asset),
            _ => true,
        });
        Ok(requests)
    }
}

fn print_table(ppas: &[&Ppa], calendar: &Calendar) {
    if ppas.is_empty() {
        return;
    }

    let rows: Vec<_> = ppas.iter().flat_map(|ppa| rows(ppa, calendar)).collect();
    outln!(
        "{}",
        table::render(
            &COLUMNS.map(|(head, _)| head),
            &COLUMNS.map(|(_, right)| right),
            &rows
        )
    );
    if ppas
        .iter()
        .any(|ppa| is_placeholder(ppa, ppa.current.fields.price))
    {
        say("Where no price is shown, the community file has it.");
    }
    for sales in ppas.chunk_by(|a, b| a.roles()[0] == b.roles()[0]) {
        for pool in pool::all(sales, calendar.current()) {
            print_pool(&pool);
        }
        announce(sales, calendar);
    }
}

fn print_pool(pool: &[&Ppa]) {
    let how = match Sharing::of(pool[0]) {
        Some(Sharing::Fixed { .. }) => "by fixed shares",
        _ => "in proportion to the buyers' needs",
    };
    say(&format!(
        "{} has a pool, which divides its surplus {how}: {}.",
        quoted(pool[0].roles()[0]),
        listed(pool)
    ));
}

fn print_waiting(ppas: &[&Ppa], requests: &[Waiting], calendar: &Calendar, is_private: bool) {
    // An approval that still lacks others is hidden from keys that aren't involved in it.
    let unseen = if is_private {
        ", or for third parties if that operator has already approved it"
    } else {
        ""
    };

    for ppa in ppas {
        // The other side may have confirmed it, and third parties not yet.
        let confirms = |waiting: &Waiting| {
            waiting.request.subject == ppa.id() && waiting.request.kind == Kind::Status(Change::Confirm)
        };
        if let Some(offer) = &ppa.current.offer
            && ppa.is_proposal()
            && ppa.cancelled_from.is_none()
            && !offer.lapsed
            && !requests.iter().any(confirms)
        {
            say(&format!(
                "The proposal {} waits for the operator of {}{unseen}.",
                quoted(ppa.id()),
                quoted(&offer.offered_to)
            ));
        }
    }

    for waiting in requests {
        say(&format!("The {}:", waiting.describe(calendar)));
        let key = (!waiting.awaits_reader).then_some("FILE");
        let approve = Command::new("approve")
            .operand(waiting.digest)
            .optional("key", key);
        say(&format!("  {}", approve.printed()));
    }
}

fn print_generated(all: &[Ppa]) {
    let mut counts = BTreeMap::<Origin<'_>, usize>::new();
    for origin in all.iter().filter_map(Origin::of) {
        *counts.entry(origin).or_default() += 1;
    }

    for (origin, count) in &counts {
        let noun = if *count == 1 { "contract" } else { "contracts" };
        say(&format!("{origin} has {count} {noun}."));
    }
    if !counts.is_empty() {
        say(&format!("`{}` lists them too.", printed("ppa list --all")));
    }
}

/// The ledger holds 0 for a price that only the community file has.
fn is_placeholder(ppa: &Ppa, price: i64) -> bool {
    price == 0 && Origin::of(ppa).is_some()
}

fn limit(ppa: &Ppa, version: &Version) -> String {
    if version.energy >= UNLIMITED && Origin::of(ppa).is_some() {
        return "no limit".to_owned();
    }
    kwh(version
        .energy
        .min(ppa.current.fields.load_max.unwrap_or(i64::MAX)))
}

/// Prints the coming changes of a seller's PPAs that the table doesn't show.
fn announce(sales: &[&Ppa], calendar: &Calendar) {
    for epoch in later_orders(sales, calendar.current()) {
        let seller = quoted(sales[0].roles()[0]);
        let order = names(ranked(sales, epoch).into_iter().map(Ppa::id));
        say(&format!(
            "From {}, {seller} serves in this order: {order}.",
            calendar.show(epoch)
        ));
    }
    for ppa in sales {
        let coming = calendar.current().max(ppa.lifetime().start) + 1..ppa.lifetime().end;
        for dated in ppa
            .statuses
            .iter()
            .filter(|dated| coming.contains(&dated.valid_from))
        {
            say(&format!(
                "From {}, {} is {}.",
                calendar.show(dated.valid_from),
                quoted(ppa.id()),
                dated.status
            ));
        }
    }
}

fn rows(ppa: &Ppa, calendar: &Calendar) -> Vec<Vec<String>> {
    let fields = &ppa.current.fields;
    let now = calendar.current();
    let [seller, buyer] = ppa.roles();
    let cap = fields.energy_total.map(|total| format!(" of {}", kwh(total)));
    let delivered = kwh(fields.balanced.0) + &cap.unwrap_or_default();
    let delivery = match Sharing::of(ppa) {
        Some(sharing) => format!("shared {sharing}"),
        None => fields.delivery.clone(),
    };
    // An undated proposal begins only with its confirmation.
    let confirmed = ppa
        .statuses
        .iter()
        .find(|dated| dated.status != "proposed")
        .map_or(0, |dated| dated.valid_from);
    let mut rows = Vec::new();
    let mut end = ppa.lifetime().end;
    for version in ppa.versions.iter().rev() {
        let start = version.valid_from.max(confirmed);
        let dated = ppa
            .statuses
            .iter()
            .rfind(|dated| dated.valid_from <= now.max(start));
        let status = match dated.map_or("", |dated| &dated.status) {
            _ if version.dropped => "replaced",
            _ if ppa.has_lapsed() => "lapsed",
            _ if end <= now.max(start) => "ended",
            "active" if now < start => "upcoming",
            status => status,
        };
        let [from, until] = [start, end].map(|epoch| {
            if start < end && (1..u64::MAX).contains(&epoch) {
                calendar.show(epoch)
            } else {
                "-".to_owned()
            }
        });
        let once = |cell| if version.id == fields.id { cell } else { "" };
        let priority = ppa.priority_in(now).to_string();
        let energy = limit(ppa, version);
        let price = if is_placeholder(ppa, version.price) {
            "-".to_owned()
        } else {
            cents(version.price)
        };
        let cells = [
            once(seller),
            once(&priority),
            &version.id,
            once(buyer),
            once(&delivery),
            &energy,
            &price,
            &from,
            &until,
            status,
            once(&delivered),
        ];
        rows.push(
            cells
                .iter()
                .map(|cell| formatting::printable(cell).into_owned())
                .collect(),
        );
        end = end.min(start);
    }
    rows.reverse();
    rows
}
