//! Measures the time from a market's gate to its clearing's certificate, and the memory that auctions leave
//! behind.
//!
//! Every clearing is compared with its orders, and the certificates of the timed ones are verified against
//! the genesis.

mod book;

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use causes::Failure;
use clap::Args;
use config::identity;
use formatting::thousands;
use gridseal_client::{ApiRequest, new_nonce};
use ledger::base::canonical::Canonical as _;
use ledger::market::MAX_HORIZON;
use ledger::query::certificate::verify_clearing;
use ledger::{Action, Epoch};
use protocol::request::{asset, balancing, market};
use serde_json::json;
use server::base::seams::{Clock as _, SystemClock};
use session::Session;
use session::idempotency::random_key;
use session::poll::Poll;
use tokio::time::sleep;

use self::book::{Books, MARKET, Outcome, member_id};
use super::Finding;
use crate::cluster::{Cluster, Layout, Setup};
use crate::latency::Latencies;

/// The epoch length while gates are timed.
const EPOCH_MS: u64 = 1_000;
/// The longest time by which orders precede their delivery.
const MAX_LEAD_MS: u64 = 64_000;
const ORDERS_PER_REQUEST: u64 = 10_000;
const POLL: Duration = Duration::from_millis(5);
const TIMEOUT: Duration = Duration::from_secs(120);
/// The market's members while memory is measured.
const MEMBERS: u64 = 10;
/// The epochs that get their orders and values together. They are one group in the archive.
const BATCH: u64 = 96;
/// Bounded memory must reach its bound during the warm-up, so the log is short. A batch is sealed before it
/// is old enough to archive.
const MEMORY_OPTIONS: &str =
    "[archive]\nafter_epochs = 384\n[log]\nsnapshot_after_entries = 2000\nkeep_entries = 200\n";
/// How long the nodes keep a seal request's outcome. The usual 15 minutes would cover all epochs here,
/// instead of one.
const LIFETIME_MS: u64 = 20_000;
/// The auctions after which the log, the resident epochs and the retained events and outcomes have stopped
/// growing.
const WARM_UP: u64 = 3_000;
/// Memory rises and falls with each snapshot, so the lowest of this many batches counts.
const WINDOW: usize = 10;

/// The options of this experiment.
#[derive(Debug, Clone, Args)]
pub(super) struct MarketOptions {
    /// Time auctions from gate to certificate, for this many members (by default 1 000) with one order each
    /// and with 100; measure the memory per auction. It takes about ten minutes.
    #[arg(long, value_name = "MEMBERS", num_args = 0..=1, default_missing_value = "1000", value_parser = clap::value_parser!(u64).range(2..=10_000))]
    pub(super) market: Option<u64>,
    /// The auctions that are timed with one order per member; a third as many have 100.
    #[arg(long, value_name = "N", default_value_t = 9, requires = "market", value_parser = clap::value_parser!(u64).range(1..=1_000))]
    market_rounds: u64,
    /// The auctions over which memory is measured, rounded up to a multiple of 96. Fewer than 9 000 shorten
    /// the warm-up.
    #[arg(long, value_name = "N", default_value_t = 10_000, requires = "market", value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    market_auctions: u64,
    /// The epoch length while memory is measured. Raise it if the nodes don't keep up, so that clearings
    /// share blocks.
    #[arg(long, value_name = "MS", default_value_t = 20, requires = "market", value_parser = clap::value_parser!(u64).range(10..=1_000))]
    market_epoch_ms: u64,
}

pub(super) async fn run(setup: &Setup, members: u64, options: &MarketOptions) -> Result<Finding, Failure> {
    if setup.rules < 4 {
        return Err(Failure::usage("markets need --rules 4 or later".to_owned()));
    }
    let small = time_gates(setup, members, 1, options.market_rounds).await?;
    let large = time_gates(setup, members, 100, options.market_rounds.div_ceil(3)).await?;
    let unsealed = measure_memory(setup, options, false).await?;
    let sealed = measure_memory(setup, options, true).await?;
    Ok(Finding {
        json: json!({"books": [small.json, large.json], "memory": unsealed.json, "memory_with_seals": sealed.json}),
        text: [small.text, large.text, unsealed.text, sealed.text].join("\n    "),
    })
}

/// Starts a cluster with the market, whose gate is at the start of delivery.
async fn start(setup: &Setup, books: &Books, epoch_ms: u64, options: &str) -> Result<Cluster, Failure> {
    let layout = Layout {
        nodes: 3,
        rules: setup.rules,
        options: options.to_owned(),
        keeps_log: false,
    };
    let cluster = Cluster::start_with_epochs(setup, &layout, epoch_ms).await?;
    let client = &cluster.client;
    let max_energy = 100_000;
    let min_price = 0;
    let max_price = 400_000;
    let terms = market::Open::new(MARKET, max_energy, min_price, max_price, max_price, min_price)
        .gate(0.0)
        .horizon(MAX_HORIZON)
        .price_rule("last-pair");
    client.write(0, &terms, random_key()?).await?;
    let members: Vec<String> = (0..books.members).map(member_id).collect();
    let assets = members.iter().map(asset::Upsert::new).collect();
    client.write(0, &asset::UpsertMany(assets), random_key()?).await?;
    client
        .write(0, &market::Admit::new(MARKET, members), random_key()?)
        .await?;
    Ok(cluster)
}

async fn time_gates(setup: &Setup, members: u64, orders_each: u64, rounds: u64) -> Result<Finding, Failure> {
    let books = &Books { members, orders_each };
    let cluster = start(setup, books, EPOCH_MS, "").await?;
    let client = &cluster.client;
    let genesis = identity::load_genesis(&cluster.path("data"))?;
    let mut times = Latencies::default();
    let mut lead_ms = 2 * EPOCH_MS;
    for _ in 0..rounds {
        let epoch = order(client, books, 1, &mut lead_ms, |time| time / EPOCH_MS).await?;
        until(epoch * EPOCH_MS).await;
        until_certified(client, epoch).await?;
        times.add(Duration::from_millis(now().saturating_sub(epoch * EPOCH_MS)));

        let answer = client.fetch(0, &market::Clearing::new(MARKET, epoch)).await?;
        let proof = &answer.proof.proof;
        books.check(epoch, &Outcome::from(&proof.clearing))?;
        verify_clearing(proof, &genesis.nodes).map_err(|error| {
            Failure::broken(format!("the proof of the clearing of epoch {epoch}: {error}"))
        })?;
    }
    cluster.agreed().await?;
    let orders = members * orders_each;
    let [p50, max] = [0.5, 1.0].map(|share| times.at(share) / 1_000);
    Ok(Finding {
        json: json!({"members": members, "orders": orders, "compared": rounds, "certified_p50_ms": p50, "certified_most_ms": max}),
        text: format!(
            "{} orders of {} members are certified on all nodes {p50} / {max} ms after the gate (p50 / max of {rounds})",
            thousands(orders.into()),
            thousands(members.into())
        ),
    })
}

/// Runs one market in short epochs, so that each auction has an epoch and a block of its own, as it has in
/// production.
async fn measure_memory(setup: &Setup, options: &MarketOptions, seals: bool) -> Result<Finding, Failure> {
    let books = &Books {
        members: MEMBERS,
        orders_each: 1,
    };
    let epoch_ms = options.market_epoch_ms;
    let cluster = start(setup, books, epoch_ms, MEMORY_OPTIONS).await?;
    let client = &cluster.client;
    let auctions = options.market_auctions.next_multiple_of(BATCH);
    let warm_up = WARM_UP.min(auctions / 3).next_multiple_of(BATCH);
    let count = ((warm_up + auctions) / BATCH) as usize;
    // The first epoch of each batch, and the memory after it.
    let mut batches = Vec::<u64>::new();
    let mut samples = Vec::new();
    let mut lead_ms = 100;
    for batch in 0..count {
        while batches.len() < count.min(batch + 3) {
            let next = batches.last().map_or(0, |last| last + BATCH);
            let first = |time: u64| next.max((time / epoch_ms + 1).next_multiple_of(BATCH));
            let first = order(client, books, BATCH, &mut lead_ms, first).await?;
            if seals {
                // Values that are booked in advance keep their epoch from being archived before it is sealed.
                let values = (first..first + BATCH).flat_map(|epoch| books.values(epoch));
                client
                    .write(0, &balancing::SetSettlements(values.collect()), random_key()?)
                    .await?;
            }
            batches.push(first);
        }
        let epochs = batches[batch]..batches[batch] + BATCH;
        until(epochs.end * epoch_ms).await;
        until_certified(client, epochs.end - 1).await?;
        if seals {
            seal_each(&cluster, epochs).await?;
        }
        samples.push(cluster.rss()?);
    }
    let mut blocks = BTreeSet::new();
    for first in batches {
        blocks.extend(check_batch(client, books, first, seals).await?);
    }
    cluster.agreed().await?;

    let warm = (warm_up / BATCH) as usize;
    let lowest = |end: usize| samples[end - warm.min(WINDOW)..end].iter().copied().min();
    let [before, after] = [warm, count].map(|end| lowest(end).unwrap_or(0));
    let each = ((after as f64 - before as f64) / auctions as f64).round();
    Ok(Finding {
        json: json!({"auctions": auctions, "members": MEMBERS, "bytes_each": each, "compared": warm_up + auctions,
            "blocks": blocks.len(), "warm_up": warm_up, "rss_bytes_every_96": samples}),
        text: format!(
            "resident memory grew by {each} bytes for each of {} auctions of one market, {} ({} to {} MiB{}); {} clearings in {} \
             blocks compared",
            thousands(auctions.into()),
            if seals {
                "each epoch metered and sealed"
            } else {
                "without meter values"
            },
            before >> 20,
            after >> 20,
            if warm_up < WARM_UP {
                ", while caches still filled"
            } else {
                ""
            },
            thousands((warm_up + auctions).into()),
            thousands(blocks.len() as i128)
        ),
    })
}

/// Seals each epoch in a block of its own.
async fn seal_each(cluster: &Cluster, epochs: Range<u64>) -> Result<(), Failure> {
    let client = &cluster.client;
    let data = cluster.path("data");
    let id = identity::load_genesis(&data)?.cluster();
    let key = identity::read_key(&identity::gateway_key_path(&data))?;
    for epoch in epochs.flat_map(Epoch::new) {
        let seal = Action::SealEpoch { epoch, under: None };
        let not_after = SystemClock.now().plus(LIFETIME_MS);
        let bytes = identity::sign_envelope(&key, id, new_nonce()?, not_after, seal).to_bytes();
        let request = ApiRequest::bytes("envelope.submit", "application/octet-stream", bytes.into());
        client.call(0, &request).await?.done("sealing")?;
    }
    Ok(())
}

/// Checks a batch's clearings, and that its seals back one member's fills. Returns the clearings' blocks.
async fn check_batch(client: &Session, books: &Books, first: u64, seals: bool) -> Result<Vec<u64>, Failure> {
    let last = first + BATCH - 1;
    let clearings = client
        .fetch(0, &market::Clearings::new(MARKET).from(first).to(last))
        .await?;
    let fills = client
        .fetch(0, &market::Fills::new(MARKET, member_id(0)).from(first).to(last))
        .await?;
    let mut blocks = Vec::new();
    for (place, epoch) in (first..first + BATCH).rev().enumerate() {
        let (Some(clearing), Some(fill)) = (clearings.get(place), fills.get(place)) else {
            return Err(Failure::broken(format!(
                "epoch {epoch} lacks its clearing or its fill"
            )));
        };
        books.check(epoch, &Outcome::from(clearing))?;
        blocks.push(clearing.block);
        if fill.sealed != seals || (seals && fill.backed != Some(fill.bought)) {
            return Err(Failure::broken(format!(
                "a fill of epoch {epoch} doesn't match its meter values: {fill:?}"
            )));
        }
    }
    Ok(blocks)
}

/// Orders for `count` epochs, from the one that `first` picks for the time `lead_ms` from now, and returns
/// that epoch. If its gate comes first, it doubles `lead_ms` and starts over.
async fn order(
    client: &Session,
    books: &Books,
    count: u64,
    lead_ms: &mut u64,
    first: impl Fn(u64) -> u64,
) -> Result<u64, Failure> {
    'attempt: loop {
        let epoch = first(now() + *lead_ms);
        let lists: Vec<_> = (epoch..epoch + count)
            .flat_map(|epoch| books.lists(epoch))
            .collect();
        for (part, lists) in lists
            .chunks((ORDERS_PER_REQUEST / books.orders_each) as usize)
            .enumerate()
        {
            let request = ApiRequest::of(&market::SetOrdersMany(lists.to_vec()))
                .with_key(format!("orders-{epoch}-{part}"));
            let answer = client.call(0, &request).await?;
            if answer.code() == "gate_closed" && *lead_ms * 2 <= MAX_LEAD_MS {
                *lead_ms *= 2;
                continue 'attempt;
            }
            answer.ok(&request.action)?;
        }
        return Ok(epoch);
    }
}

/// Waits until every node has the certificate of a clearing.
async fn until_certified(client: &Session, epoch: u64) -> Result<(), Failure> {
    let request = market::Clearings::new(MARKET).from(epoch).to(epoch);
    let poll = Poll::new(POLL, TIMEOUT);
    for node in 0..client.len() {
        loop {
            let clearings = client.fetch_local_from(node, &request).await?;
            if clearings.first().is_some_and(|clearing| clearing.certified) {
                break;
            }
            if !poll.again().await {
                let node = client.address(node);
                let seconds = TIMEOUT.as_secs();
                return Err(Failure::broken(format!(
                    "{node} has no certified clearing of epoch {epoch} after {seconds} s"
                )));
            }
        }
    }
    Ok(())
}

async fn until(time: u64) {
    while let Some(left @ 1..) = time.checked_sub(now()) {
        sleep(Duration::from_millis(left)).await;
    }
}

/// The Unix time in milliseconds. The nodes run on this machine, so they share this clock.
fn now() -> u64 {
    SystemClock.now().get()
}
