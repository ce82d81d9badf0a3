//! The week's figures, read back from the nodes and checked against the data and against each other.
//!
//! Nothing here comes from the generator. Consumption and production are what the meters exchanged; grid
//! exchange and trades are statements in the group's journals. Each is compared with a second source: the
//! data's columns, the sums per quarter-hour, or the contracts' own totals.
//!
//! The week is read in windows, each from one node, so that an archived epoch is loaded only once. Sealed
//! balances are read only for the plants' CO2, because the node signs a token for each of them.

use std::collections::BTreeSet;
use std::ops::Range;

use causes::Failure;
use formatting::{decimal, thousands, whole_kwh};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use protocol::request::{balancing, contract};
use protocol::response::Sum;
use protocol::response::books::balance::AnyBalance;
use session::Session;

use super::history;
use super::street::{GRID, GROUP};
use super::week::{Kind, Meter, Week};

/// Reads under way at once.
const AT_ONCE: usize = 16;
/// The epochs that are read from one node. `balancing.course` has figures for this many, even if all are
/// archived.
const WINDOW: usize = 48;
/// With more epochs outside the week than this, the contracts' totals are not compared.
const MAX_OTHER_EPOCHS: usize = 2_000;

/// Sums over the week, Wh unless said otherwise.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Figures {
    /// What the load meters read.
    pub(super) consumption: i64,
    /// What the plants' meters read.
    pub(super) production: i64,
    /// What contracts delivered.
    pub(super) traded: i64,
    /// How many contracts delivered anything.
    pub(super) contracts: usize,
    /// What the street drew from the grid, over the quarter-hours in which it drew.
    pub(super) from_grid: i64,
    /// What it delivered to the grid.
    pub(super) to_grid: i64,
    /// Quarter-hours in which it delivered.
    pub(super) surplus_epochs: usize,
    /// CO2 that the plants' energy carried, grams.
    pub(super) co2: i64,
}

/// One epoch of the group's journal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Crossing {
    from_grid: i64,
    to_grid: i64,
    traded: i64,
    /// The contracts that delivered.
    contracts: BTreeSet<String>,
}

/// What the ledger has for a window of epochs.
struct Window {
    /// By epoch.
    crossings: Vec<Crossing>,
    /// By meter: Wh, and grams of CO2.
    meters: Vec<(i64, i64)>,
}

/// Reads and checks everything.
///
/// # Errors
/// `Broken` naming the figure that does not fit.
pub(super) async fn read(client: &Session, week: &Week) -> Result<Figures, Failure> {
    let mut figures = Figures::default();
    let progress = client
        .reporter()
        .progress("quarter-hours read back", week.epochs.len() as u64);
    let windows = stream::iter(week.epochs.chunks(WINDOW).enumerate())
        .map(|(turn, rows)| window(client, turn, week, rows[0].0..rows[rows.len() - 1].0 + 1))
        .buffered(client.len())
        .inspect_ok(|window| progress.add(window.crossings.len() as u64))
        .try_collect::<Vec<_>>()
        .await;
    progress.finish();
    let windows = windows?;

    for (position, meter) in week.meters.iter().enumerate() {
        let parts = windows.iter().map(|window| window.meters[position]);
        let (wh, co2) = parts.fold((0, 0), |sum, part| (sum.0 + part.0, sum.1 + part.1));
        expect(&format!("the week of {}", meter.id), wh, week.meter_sum(position))?;
        match meter.kind {
            Kind::Load => figures.consumption += wh,
            Kind::Pv => figures.production += wh,
        }
        figures.co2 += co2;
    }

    let crossings = windows.into_iter().flat_map(|window| window.crossings);
    let mut delivering = BTreeSet::new();
    for ((epoch, readings), crossing) in week.epochs.iter().zip(crossings) {
        let (load, pv) = week.epoch_sums(readings);
        expect(
            &format!("the net of epoch {epoch}"),
            crossing.to_grid - crossing.from_grid,
            pv - load,
        )?;
        figures.from_grid += crossing.from_grid;
        figures.to_grid += crossing.to_grid;
        figures.traded += crossing.traded;
        figures.surplus_epochs += usize::from(crossing.to_grid > 0);
        delivering.extend(crossing.contracts);
    }
    figures.contracts = delivering.len();

    let contracts = client.fetch(0, &contract::List::new().limit(10_000)).await?;
    let balanced = contracts
        .iter()
        .filter(|contract| is_street_contract(&contract.fields.id))
        .map(|contract| exact(contract.fields.balanced))
        .sum::<Result<i64, _>>()?;
    if let Some(elsewhere) = traded_elsewhere(client, week).await? {
        let total = figures.traded + elsewhere;
        expect("the contracts' delivered totals", balanced, total)?;
    }

    let local = (
        figures.production - figures.to_grid,
        figures.consumption - figures.from_grid,
    );
    expect("what was produced and used in the street", local.0, local.1)?;
    Ok(figures)
}

/// What the street's contracts delivered outside the week, which their totals include: in live trading, and
/// an earlier release's firm ones in every epoch that a user seals. `None` if there are too many such epochs
/// to read.
async fn traded_elsewhere(client: &Session, week: &Week) -> Result<Option<i64>, Failure> {
    let all = history::epochs(client, 0, 0..u64::MAX).await?;
    let others: Vec<u64> = all
        .iter()
        .map(|entry| entry.epoch)
        .filter(|epoch| week.epochs.binary_search_by_key(epoch, |row| row.0).is_err())
        .collect();
    if others.len() > MAX_OTHER_EPOCHS {
        return Ok(None);
    }
    stream::iter(others.into_iter().enumerate())
        .map(|(turn, epoch)| crossing(client, turn, epoch))
        .buffered(AT_ONCE)
        .try_fold(0, |sum, crossing| async move { Ok(sum + crossing.traded) })
        .await
        .map(Some)
}

/// Whether the demonstration made this contract. Users may add others for the same houses.
fn is_street_contract(id: &str) -> bool {
    id.starts_with("ppa-")
}

fn expect(what: &str, found: i64, expected: i64) -> Result<(), Failure> {
    if found == expected {
        return Ok(());
    }
    Err(Failure::broken(format!(
        "{what}: the ledger has {found} Wh, the other source {expected} Wh"
    )))
}

async fn window(client: &Session, turn: usize, week: &Week, epochs: Range<u64>) -> Result<Window, Failure> {
    // The journals come first, because reading them puts the epochs into the node's cache.
    let crossings = stream::iter(epochs.clone())
        .map(|epoch| crossing(client, turn, epoch))
        .buffered(AT_ONCE)
        .try_collect()
        .await?;
    let meters = stream::iter(&week.meters)
        .map(|meter| metered(client, turn, meter, &epochs))
        .buffered(AT_ONCE)
        .try_collect()
        .await?;
    Ok(Window { crossings, meters })
}

/// What a meter consumed or produced in a window: Wh, and grams of CO2.
async fn metered(
    client: &Session,
    turn: usize,
    meter: &Meter,
    epochs: &Range<u64>,
) -> Result<(i64, i64), Failure> {
    let request = balancing::Course::new(&meter.id).before(epochs.end).limit(WINDOW);
    let series = client.fetch(turn, &request).await?;
    let mut drawn = 0;
    let mut producing = BTreeSet::new();
    for entry in series.iter().filter(|entry| epochs.contains(&entry.epoch)) {
        let (got, gave) = entry.got.zip(entry.gave).ok_or_else(|| {
            Failure::broken(format!(
                "the node gave no figures for {} in epoch {}",
                meter.id, entry.epoch
            ))
        })?;
        let got = exact(got)?;
        let gave = exact(gave)?;
        drawn += got - gave;
        producing.extend((gave > 0).then_some(entry.epoch));
    }
    match meter.kind {
        Kind::Load => Ok((drawn, 0)),
        Kind::Pv => Ok((-drawn, emitted(client, turn, meter, &producing).await?)),
    }
}

/// The grams of CO2 in a plant's balances, from the first of these epochs to the last.
async fn emitted(
    client: &Session,
    turn: usize,
    plant: &Meter,
    epochs: &BTreeSet<u64>,
) -> Result<i64, Failure> {
    let Some((first, last)) = epochs.first().zip(epochs.last()) else {
        return Ok(0);
    };
    let request = balancing::LatestBalances::new(&plant.id)
        .n((last - first + 1) as usize)
        .before(last + 1);
    let balances = client.fetch(turn, &request).await?;
    balances
        .iter()
        .map(AnyBalance::totals)
        .map(|totals| exact(totals.out_co2eq))
        .sum()
}

async fn crossing(client: &Session, turn: usize, epoch: u64) -> Result<Crossing, Failure> {
    let journal = client.fetch(turn, &balancing::Journal::new(GROUP, epoch)).await?;
    let statements = journal.statements.iter();
    Ok(statements.fold(Crossing::default(), |mut sum, statement| {
        let (from, to, energy) = if statement.back {
            (&*statement.to, &*statement.from, -statement.energy)
        } else {
            (&*statement.from, &*statement.to, statement.energy)
        };
        match (&*statement.kind, from, to) {
            ("residual", GRID, GROUP) => sum.from_grid += energy,
            ("residual", GROUP, GRID) => sum.to_grid += energy,
            // Each sale has a counter statement, in which the group supplies the seller with the energy sold.
            ("counter", GROUP, _) if statement.contract_id.as_deref().is_some_and(is_street_contract) => {
                sum.traded += energy;
                sum.contracts
                    .extend(statement.contract_id.as_deref().map(str::to_owned));
            }
            _ => {}
        }
        sum
    }))
}

fn exact(sum: Sum) -> Result<i64, Failure> {
    sum.exact()
        .ok_or_else(|| Failure::broken(format!("a total of {sum} is too large for the demonstration")))
}

impl Figures {
    /// Formats the figures for the terminal.
    pub(super) fn lines(&self) -> Vec<String> {
        let local = self.production - self.to_grid;
        vec![
            format!(
                "consumption {} kWh, production {} kWh ({} kg CO2eq), traded by PPA {} kWh under {} contracts",
                whole_kwh(self.consumption),
                whole_kwh(self.production),
                thousands(i128::from(self.co2 / 1_000)),
                whole_kwh(self.traded),
                self.contracts
            ),
            format!(
                "from the grid {} kWh, to the grid {} kWh in {} quarter-hours",
                whole_kwh(self.from_grid),
                whole_kwh(self.to_grid),
                self.surplus_epochs
            ),
            format!(
                "used in the street {} kWh: self-sufficiency {} %, self-consumption {} %",
                whole_kwh(local),
                percent(local, self.consumption),
                percent(local, self.production)
            ),
        ]
    }
}

/// A share in tenths of a percent, as text.
fn percent(part: i64, whole: i64) -> String {
    if whole == 0 {
        return "-".to_owned();
    }
    let tenths = (i128::from(part) * 2_000 / i128::from(whole) + 1) / 2;
    decimal(tenths, 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_rounded_to_tenths() {
        let shares = [(1, 3), (2, 3), (0, 5), (5, 5), (1, 0)].map(|(part, whole)| percent(part, whole));
        assert_eq!(shares, ["33.3", "66.7", "0.0", "100.0", "-"]);
    }
}
