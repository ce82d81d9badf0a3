//! Measures the time from a market's gate to its clearing's certificate, and the memory that auctions leave behind.
//!
//! Every clearing is compared with its orders, and the certificates of the timed ones are verified against the genesis.

mod book;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use ledger::query::certificate::{ClearingProof, verify_clearing};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::Finding;
use crate::cli::Failure;
use crate::cli::bench::cluster::{Cluster, Layout, Setup};
use crate::cli::bench::latency::Latencies;
use crate::cli::support::sealing::seal_epochs;
use crate::cli::table::thousands;
use book::Books;
use server::base::seams::{Clock as _, SystemClock};
use server::client::{ApiRequest, Client};
use server::keys::identity;

/// The shortest that a cluster file allows.
const EPOCH_MS: u64 = 1_000;
/// The most epochs by which orders precede their delivery.
const HORIZON: u64 = 64;
const ORDERS_PER_REQUEST: u64 = 10_000;
const POLL: Duration = Duration::from_millis(5);
const TIMEOUT_MS: u64 = 120_000;
/// The most clearings that one request lists.
const PAGE: usize = 1_000;
/// The members of each market while memory is measured.
const MEMBERS: u64 = 10;
/// Sealed epochs are archived after this many, so that the resident ones reach their full number during the warm-up.
const RESIDENT_EPOCHS: usize = 4;

/// The options of this experiment.
#[derive(Debug, Clone, Args)]
pub(super) struct MarketOptions {
    /// Time auctions from gate to certificate, for this many members (by default 1 000) with one order each and with 100; measure
    /// the memory per auction. It takes about three minutes.
    #[arg(long, value_name = "MEMBERS", num_args = 0..=1, default_missing_value = "1000", value_parser = clap::value_parser!(u64).range(2..=10_000))]
    pub(super) market: Option<u64>,
    /// The auctions that are timed with one order per member; a third as many have 100.
    #[arg(long, value_name = "N", default_value_t = 9, requires = "market", value_parser = clap::value_parser!(u64).range(1..=1_000))]
    market_rounds: u64,
    /// The auctions over which memory is measured, after a third as many for warming up.
    #[arg(long, value_name = "N", default_value_t = 10_000, requires = "market", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    market_auctions: u64,
    /// The markets that hold those auctions, each one a second. They share what an epoch costs.
    #[arg(long, value_name = "N", default_value_t = 100, requires = "market", value_parser = clap::value_parser!(u64).range(1..=1_000))]
    market_count: u64,
}

pub(super) async fn run(setup: &Setup, members: u64, options: &MarketOptions) -> Result<Finding, Failure> {
    if setup.rules < 4 {
        return Err(Failure::Usage("markets need --rules 4 or later".to_owned()));
    }
    let small = time_gates(setup, members, 1, options.market_rounds).await?;
    let large = time_gates(setup, members, 100, options.market_rounds.div_ceil(3)).await?;
    let memory = measure_memory(setup, options.market_auctions, options.market_count).await?;
    Ok(Finding {
        json: json!({"books": [small.json, large.json], "memory": memory.json}),
        text: [small.text, large.text, memory.text].join("\n    "),
    })
}

/// Starts a cluster with these markets. Their gates are spread over an epoch, and the first one's is at the start of delivery.
async fn start(setup: &Setup, markets: &[Books], options: String) -> Result<Cluster, Failure> {
    let layout = Layout {
        nodes: 3,
        rules: setup.rules,
        options,
        keeps_log: false,
    };
    let cluster = Cluster::start_with_epochs(setup, &layout, EPOCH_MS).await?;
    for books in markets {
        let gate = (books.market * EPOCH_MS / markets.len() as u64) as f64 / EPOCH_MS as f64;
        let terms = json!({"marketId": books.id(), "gate": gate, "horizon": HORIZON,
            "price_rule": "last-pair", "max_energy": 100_000, "min_price": 0, "max_price": 400_000, "imbalance_sell": 0,
            "imbalance_buy": 400_000});
        call(&cluster.client, "market.open", terms).await?;
        let members: Vec<String> = (0..books.members).map(|member| books.member(member)).collect();
        let assets = members.iter().map(|id| json!({"assetId": id}));
        call(&cluster.client, "asset.upsertMany", assets.collect()).await?;
        call(
            &cluster.client,
            "market.admit",
            json!({"marketId": books.id(), "assets": members}),
        )
        .await?;
    }
    Ok(cluster)
}

async fn time_gates(setup: &Setup, members: u64, orders_each: u64, rounds: u64) -> Result<Finding, Failure> {
    let markets = [Books {
        market: 0,
        members,
        orders_each,
    }];
    let cluster = start(setup, &markets, String::new()).await?;
    let (client, books) = (&cluster.client, &markets[0]);
    let genesis = identity::load_genesis(&cluster.path("data"))?;
    let (mut times, mut ahead) = (Latencies::default(), 2);
    for _ in 0..rounds {
        let epoch = order(client, &markets, &mut ahead).await?;
        until_begun(epoch).await;
        until_certified(client, books, epoch).await?;
        times.add(Duration::from_millis(now().saturating_sub(epoch * EPOCH_MS)));

        let answer = call(
            client,
            "market.clearing",
            json!({"marketId": books.id(), "epoch": epoch}),
        )
        .await?;
        books.check(epoch, &answer["proof"]["clearing"])?;
        let invalid =
            |why: String| Failure::Broken(format!("the proof of the clearing of epoch {epoch}: {why}"));
        let proof: ClearingProof =
            serde_json::from_value(answer["proof"].clone()).map_err(|error| invalid(error.to_string()))?;
        verify_clearing(&proof, &genesis.nodes).map_err(|error| invalid(error.to_string()))?;
    }
    cluster.agreed().await?;
    let (orders, [p50, most]) = (
        members * orders_each,
        [0.5, 1.0].map(|share| times.at(share) / 1_000),
    );
    Ok(Finding {
        json: json!({"members": members, "orders": orders, "compared": rounds, "certified_p50_ms": p50, "certified_most_ms": most}),
        text: format!(
            "{} orders of {} members are certified on all nodes {p50} / {most} ms after the gate (p50 / max of {rounds})",
            thousands(orders.into()),
            thousands(members.into())
        ),
    })
}

/// One market would take hours, so many trade at once. Each has its own gate, because clearings at one gate share a block.
async fn measure_memory(setup: &Setup, auctions: u64, count: u64) -> Result<Finding, Failure> {
    let books = |market| Books {
        market,
        members: MEMBERS,
        orders_each: 1,
    };
    let markets: Vec<Books> = (0..count.min(auctions)).map(books).collect();
    let cluster = start(
        setup,
        &markets,
        format!("[archive]\nafter_epochs = {RESIDENT_EPOCHS}\n"),
    )
    .await?;
    let client = &cluster.client;
    let measured = auctions.div_ceil(count) as usize;
    let warm_up = measured.div_ceil(3);
    // The epochs with orders, and the memory after each one's seal.
    let (mut epochs, mut samples, mut ahead) = (Vec::new(), Vec::new(), 3);
    while samples.len() < warm_up + measured {
        let mut current = now() / EPOCH_MS;
        if epochs.len() < warm_up + measured {
            let epoch = order(client, &markets, &mut ahead).await?;
            epochs.push(epoch);
            current = epoch - ahead;
        }
        for &epoch in epochs[samples.len()..]
            .iter()
            .take_while(|epoch| **epoch < current)
        {
            let values = markets.iter().flat_map(|books| books.values(epoch));
            call(client, "balancing.setSettlements", values.collect()).await?;
            seal_epochs(client, 0, &[epoch], &format!("seal-{epoch}")).await?;
            samples.push(cluster.rss()?);
        }
        until_begun(current + 1).await;
    }
    let mut blocks = 0;
    for page in epochs.chunks(PAGE) {
        blocks += check_history(client, &markets, page).await?;
    }
    cluster.agreed().await?;

    // Memory rises and falls with each archive file and snapshot, so the lowest of several samples counts.
    let window = warm_up.min(3 * RESIDENT_EPOCHS);
    let [before, after] =
        [warm_up, samples.len()].map(|end| samples[end - window..end].iter().copied().min().unwrap_or(0));
    let (auctions, compared) = (measured * markets.len(), epochs.len() * markets.len());
    let each = ((after as f64 - before as f64) / auctions as f64).round();
    Ok(Finding {
        json: json!({"auctions": auctions, "markets": markets.len(), "members": MEMBERS, "bytes_each": each, "compared": compared,
            "blocks": blocks, "warm_up_epochs": warm_up, "rss_bytes_by_epoch": samples}),
        text: format!(
            "resident memory grew by {each} bytes for each of {} auctions ({} to {} MiB), with {} markets of {MEMBERS} members \
             sharing each sealed epoch; {} clearings in {} blocks compared",
            thousands(auctions as i128),
            before >> 20,
            after >> 20,
            markets.len(),
            thousands(compared as i128),
            thousands(blocks as i128)
        ),
    })
}

/// Checks every clearing, and that the seals back one member's fills. Returns the number of the clearings' blocks.
async fn check_history(client: &Client, markets: &[Books], epochs: &[u64]) -> Result<usize, Failure> {
    let (mut blocks, last) = (BTreeSet::new(), epochs[epochs.len() - 1]);
    for books in markets {
        until_certified(client, books, last).await?;
        let clearings = call(
            client,
            "market.clearings",
            json!({"marketId": books.id(), "to": last, "limit": epochs.len()}),
        )
        .await?;
        for (place, epoch) in epochs.iter().rev().enumerate() {
            books.check(*epoch, &clearings[place])?;
            blocks.extend(clearings[place]["block"].as_u64());
        }
    }
    let body = json!({"marketId": markets[0].id(), "assetId": markets[0].member(0), "to": last, "limit": epochs.len()});
    let fills = call(client, "market.fills", body).await?;
    let mut fills = (0..epochs.len()).map(|place| &fills[place]);
    match fills.find(|fill| fill["imbalance"] != 0 || fill["backed"] != fill["bought"]) {
        None => Ok(blocks.len()),
        Some(fill) => Err(Failure::Broken(format!("a metered fill is not backed: {fill}"))),
    }
}

/// Places all orders `ahead` epochs from now, and returns that epoch. If the gate comes first, it doubles `ahead` and starts over.
async fn order(client: &Client, markets: &[Books], ahead: &mut u64) -> Result<u64, Failure> {
    'attempt: loop {
        let epoch = now() / EPOCH_MS + *ahead;
        let lists: Vec<Value> = markets.iter().flat_map(|books| books.lists(epoch)).collect();
        for (part, lists) in lists
            .chunks((ORDERS_PER_REQUEST / markets[0].orders_each) as usize)
            .enumerate()
        {
            let request = ApiRequest::once(
                "market.setOrdersMany",
                &json!(lists),
                format!("orders-{epoch}-{part}"),
            );
            let answer = client.call(0, &request).await?;
            if answer.code() == "gate_closed" && *ahead * 2 < HORIZON {
                *ahead *= 2;
                continue 'attempt;
            }
            answer.ok(&request.action)?;
        }
        return Ok(epoch);
    }
}

/// Waits until every node has the certificate of a clearing.
async fn until_certified(client: &Client, books: &Books, epoch: u64) -> Result<(), Failure> {
    let body = json!({"marketId": books.id(), "from": epoch, "to": epoch});
    let (request, deadline) = (
        ApiRequest::new("market.clearings", &body).local(),
        now() + TIMEOUT_MS,
    );
    for node in 0..client.len() {
        loop {
            let answer = client
                .request(node, &request)
                .await?
                .map_err(Failure::Unavailable)?;
            if answer.ok(&request.action)?[0]["certified"] == true {
                break;
            }
            if now() > deadline {
                let (node, seconds) = (client.address(node), TIMEOUT_MS / 1_000);
                return Err(Failure::Broken(format!(
                    "{node} has no certified clearing of epoch {epoch} after {seconds} s"
                )));
            }
            sleep(POLL).await;
        }
    }
    Ok(())
}

async fn until_begun(epoch: u64) {
    while let Some(left @ 1..) = (epoch * EPOCH_MS).checked_sub(now()) {
        sleep(Duration::from_millis(left)).await;
    }
}

/// The nodes have the same clock.
fn now() -> u64 {
    SystemClock.now().get()
}

async fn call(client: &Client, action: &str, body: Value) -> Result<Value, Failure> {
    Ok(client
        .call(0, &ApiRequest::new(action, &body))
        .await?
        .ok(action)?)
}
