//! `gridseal up --market`: the study's example street trades short epochs of the present.
//!
//! Each house reaches only its site's node. While that node has no majority, the house misses auctions and
//! buffers its meter values.

mod houses;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::{Failure, Kind, at};
use community::money::CENT;
use config::{Cluster, SHIPPED, identity};
use formatting::decimal;
use futures::future::join_all;
use gridseal_client::ApiRequest;
use protocol::request::{asset, balancing, market};
use server::base::seams::{Clock as _, SystemClock};
use session::Session;
use session::idempotency::random_key;
use session::sealing::seal_some;
use terminal::outln;
use tokio::time::{sleep, timeout};

pub use self::houses::MARKET;
use self::houses::{GATE, HOUSES, Houses, name};

/// The epoch length, unless the cluster file has one of at most [`LONGEST_EPOCH_MS`].
const EPOCH_MS: u32 = 5_000;
/// The longest epoch that the street trades.
pub const LONGEST_EPOCH_MS: u64 = 60_000;
/// The most epochs that one request books or seals.
const CATCH_UP: usize = 48;

/// Parses the name of a house.
pub fn house(text: &str) -> Result<usize, String> {
    let found = (0..HOUSES).find(|house| name(*house) == text);
    found.ok_or_else(|| format!("expected {} to {}", name(0), name(HOUSES - 1)))
}

/// The cluster and its file if its epochs are short, or else a copy in `data` that has short ones.
pub fn with_short_epochs(
    cluster: Cluster,
    file: Option<PathBuf>,
    data: &Path,
) -> Result<(Cluster, Option<PathBuf>), Failure> {
    if let Ok(genesis) = identity::load_genesis(data)
        && genesis.epoch_ms > LONGEST_EPOCH_MS
    {
        return Err(Failure::usage(format!(
            "--market needs epochs of at most {} s, but the cluster in {} has {} s; choose a new directory with --data DIR",
            LONGEST_EPOCH_MS / 1000,
            data.display(),
            genesis.epoch_ms / 1000
        )));
    }
    if cluster.epoch_ms <= LONGEST_EPOCH_MS {
        return Ok((cluster, file));
    }
    let text = match &file {
        Some(file) => gridseal_table::toml_file::read(file).map_err(at(file))?,
        None => SHIPPED.to_owned(),
    };
    let mut options: toml::Table = toml::from_str(&text).map_err(at(Path::new(&cluster.source)))?;
    options.insert("epoch_ms".to_owned(), EPOCH_MS.into());
    let copy = data.join("market.toml");
    let text = format!("# Every `gridseal up --market` rewrites this copy of the cluster file.\n{options}");
    std::fs::write(&copy, text).map_err(at(&copy))?;
    Ok((Cluster::read(&copy)?, Some(copy)))
}

/// The houses at one node.
struct Site {
    node: u64,
    /// It knows only that node.
    client: Session,
    houses: Vec<usize>,
    /// The epochs whose meter values the node hasn't acknowledged.
    unreported: BTreeSet<u64>,
}

impl Site {
    /// Orders for an epoch, except for the houses that have agents.
    async fn order(&self, street: &Houses, agents: &[usize], epoch: u64) -> Result<(), Failure> {
        let own = self.houses.iter().filter(|house| !agents.contains(house));
        let lists = market::SetOrdersMany(own.map(|house| street.orders(*house, epoch)).collect());
        if lists.0.is_empty() {
            return Ok(());
        }
        let answer = self.client.call(0, &ApiRequest::of(&lists)).await?;
        if !answer.is_ok() && answer.code() != "gate_closed" {
            // The batch fails as a whole if the user has ordered for one of its houses, so retry each house
            // separately.
            let singly = lists
                .0
                .iter()
                .map(async |list| Ok::<_, Failure>(self.client.write(0, list, random_key()?).await?));
            for result in join_all(singly).await {
                result?;
            }
        }
        Ok(())
    }

    /// Books the buffered values of epochs before `current`, and returns those epochs.
    async fn report(&mut self, street: &Houses, current: u64) -> Result<Vec<u64>, Failure> {
        let epochs: Vec<u64> = self.unreported.range(..current).take(CATCH_UP).copied().collect();
        let mut values = Vec::new();
        for epoch in &epochs {
            values.extend(self.houses.iter().map(|house| street.value(*house, *epoch)));
        }
        if !values.is_empty() {
            self.client
                .write(0, &balancing::SetSettlements(values), random_key()?)
                .await?;
        }
        self.unreported.retain(|epoch| !epochs.contains(epoch));
        Ok(epochs)
    }
}

/// The street's market on one cluster.
pub struct StreetMarket<'a> {
    client: &'a Session,
    epoch_ms: u64,
    sites: Vec<Site>,
    /// The epochs with values that aren't sealed yet.
    unsealed: BTreeSet<u64>,
    /// The first epoch whose clearing hasn't been printed.
    unprinted: u64,
}

impl<'a> StreetMarket<'a> {
    /// Creates what is missing of the houses and their market. `client` has the nodes of `cluster`, in order.
    pub async fn open(client: &'a Session, cluster: &Cluster) -> Result<Self, Failure> {
        if client.find(0, &market::Get::new(MARKET)).await?.is_none() {
            client.write(0, &houses::terms(), random_key()?).await?;
        }
        let names: Vec<String> = (0..HOUSES).map(name).collect();
        let assets = names.iter().map(|id| asset::Upsert::new(id).kind("household"));
        client
            .write(0, &asset::UpsertMany(assets.collect()), random_key()?)
            .await?;
        client
            .write(0, &market::Admit::new(MARKET, names), random_key()?)
            .await?;

        let epoch = Duration::from_millis(cluster.epoch_ms);
        outln!(
            "\n{HOUSES} houses trade in the market `{MARKET}`. Every {} s they replay a sunny quarter-hour, derived from SimBench\n\
             (https://simbench.de, Open Database License). Each house reaches only its own node:",
            epoch.as_secs_f64()
        );
        let mut sites = Vec::new();
        let current = SystemClock.now().get() / cluster.epoch_ms;
        for (first, node) in cluster.nodes.iter().enumerate().take(HOUSES) {
            let houses: Vec<usize> = (first..HOUSES).step_by(cluster.nodes.len()).collect();
            let listed: Vec<String> = houses.iter().copied().map(name).collect();
            outln!("  node {}: {}", node.id, listed.join(" "));
            // An earlier run was stopped between its last orders and their delivery. The next epoch's book
            // may still be open.
            let fills = client.fetch(0, &market::Fills::new(MARKET, name(first))).await?;
            let unsealed = fills.iter().filter(|fill| !fill.sealed);
            sites.push(Site {
                node: node.id,
                client: Session::new(
                    client.connector().client([node.api.clone()], epoch),
                    client.reporter().clone(),
                ),
                houses,
                unreported: unsealed.map(|fill| fill.epoch).chain([current + 1]).collect(),
            });
        }
        Ok(Self {
            client,
            epoch_ms: cluster.epoch_ms,
            sites,
            unsealed: BTreeSet::new(),
            unprinted: current,
        })
    }

    /// Trades this many epochs, and then waits until all are sealed. The houses in `agents` only report their
    /// meter values.
    ///
    /// # Errors
    /// If the nodes refuse a meter value or a seal.
    pub async fn run(mut self, epochs: u16, agents: &[usize]) -> Result<(), Failure> {
        let street = &Houses::example();
        let length = Duration::from_millis(self.epoch_ms);
        let mut left = epochs;
        let mut next = self.unprinted + 1;
        while left > 0
            || !self.unsealed.is_empty()
            || self.sites.iter().any(|site| !site.unreported.is_empty())
        {
            sleep(self.until(next)).await;
            let current = next.max(SystemClock.now().get() / self.epoch_ms);
            next = current + 1;
            let until_gate = self.until(next).saturating_sub(length.mul_f64(GATE));
            let rounds = self.sites.iter_mut().map(|site| {
                within(until_gate, async move {
                    if left > 0 {
                        site.unreported.insert(next);
                        if let Err(failure) = site.order(street, agents, next).await
                            && failure.kind == Kind::Refused
                        {
                            let refusal = failure.reworded(|why| format!("Node {}: {why}", site.node));
                            site.client.reporter().note(refusal.message);
                        }
                    }
                    site.report(street, current).await
                })
            });
            let reports = join_all(rounds).await;
            left = left.saturating_sub(1);
            let mut reachable = None;
            for (place, report) in reports.into_iter().enumerate() {
                match report? {
                    Some(reported) => {
                        self.unsealed.extend(reported);
                        reachable = Some(place);
                    }
                    None => outln!(
                        "The houses at node {} got no answer before the auction for epoch {next} closed.",
                        self.sites[place].node
                    ),
                }
            }
            if let Some(node) = reachable {
                within(length, self.seal_and_print(node)).await?;
            }
        }
        outln!(
            "The street has stopped trading at its limit of {epochs} epochs. Start `up --market` again to continue."
        );
        Ok(())
    }

    /// The time until an epoch begins.
    fn until(&self, epoch: u64) -> Duration {
        Duration::from_millis((epoch * self.epoch_ms).saturating_sub(SystemClock.now().get()))
    }

    async fn seal_and_print(&mut self, node: usize) -> Result<(), Failure> {
        let epochs: Vec<u64> = self.unsealed.iter().take(CATCH_UP).copied().collect();
        if !epochs.is_empty() {
            let key = format!("market-seal-{}", SystemClock.now().get());
            let count = seal_some(self.client, node, &epochs, &key).await?.len();
            self.unsealed.retain(|epoch| !epochs[..count].contains(epoch));
        }
        let request = market::Clearings::new(MARKET).from(self.unprinted);
        let clearings = self.sites[node].client.fetch(0, &request).await?;
        for clearing in clearings.iter().rev() {
            let kwh = decimal(clearing.volume.into(), 3);
            let traded = match clearing.price {
                Some(price) => format!("{kwh} kWh at {:.1} ct/kWh", price as f64 / CENT as f64),
                None => "nothing".to_owned(),
            };
            outln!(
                "Epoch {}: {} members ordered, and traded {traded}.",
                clearing.epoch,
                clearing.members
            );
            self.unprinted = clearing.epoch + 1;
        }
        Ok(())
    }
}

/// The result of a step, or `None` if no node answered in time.
async fn within<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, Failure>>,
) -> Result<Option<T>, Failure> {
    match timeout(limit, step).await {
        Err(_) => Ok(None),
        Ok(Err(failure)) if failure.kind == Kind::Unavailable => Ok(None),
        Ok(result) => result.map(Some),
    }
}
