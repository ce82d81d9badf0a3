//! Measures what one key with roles can cost a cluster that keeps its log and seals automatically, and how
//! another key fares meanwhile.
//!
//! The hostile key sends all [`actions::KINDS`] at once to all nodes, and ignores `Retry-After`. The other
//! key books at fixed times, and its latency counts from those, so a stall counts for every write that it
//! delays.

mod actions;

use std::collections::BTreeMap;
use std::time::Duration;

use causes::Failure;
use config::identity::{self, public, sign_envelope};
use ed25519_dalek::SigningKey;
use futures::future::{try_join, try_join_all};
use gridseal_client::{ApiRequest, new_nonce};
use ledger::base::canonical::Canonical as _;
use ledger::{Action, ClusterId, Role, SealPolicy};
use protocol::ErrorBody;
use protocol::request::balancing::{AddSettlement, Journal};
use serde_json::json;
use server::base::seams::{Clock as _, SystemClock};
use session::Session;
use tokio::time::{Instant, sleep, sleep_until};

use self::actions::{Build, EPOCH_MS, KINDS, SCOPE};
use super::Finding;
use crate::cluster::{Cluster, Layout, Setup};
use crate::latency::Latencies;

const DURATION: Duration = Duration::from_secs(300);
const TARGET_RSS_BYTES: u64 = 1_000_000_000;
const TARGET_P99_US: u64 = 1_000_000;
/// The interval between the other key's writes.
const INTERVAL: Duration = Duration::from_millis(100);
/// A hostile client's pause after a refusal. It shares the nodes' cores, and signing without a pause would
/// take them all.
const PAUSE: Duration = Duration::from_millis(500);
/// The lifetime of hostile envelopes, for which the nodes store their outcomes.
const LIFETIME_MS: u64 = 14 * 60 * 1000;

pub(super) async fn run(setup: &Setup, duration: Option<Duration>) -> Result<Finding, Failure> {
    if setup.rules < 2 {
        return Err(Failure::usage(
            "keys with roles need --rules 2 or later".to_owned(),
        ));
    }
    let layout = Layout {
        nodes: 3,
        rules: setup.rules,
        options: String::new(),
        keeps_log: true,
    };
    let cluster = Cluster::start_as(setup, &layout).await?;
    let genesis = identity::load_genesis(&cluster.path("data"))?;
    let client_of = |key| {
        let nodes = (0..cluster.client.len()).map(|node| cluster.client.address(node).to_owned());
        let client = cluster
            .client
            .connector()
            .client(nodes, Duration::from_secs(120))
            .with_key(key, Some(&genesis));
        Session::new(client, cluster.client.reporter().clone())
    };
    let [hostile, other] = [1, 2].map(|n| SigningKey::from_bytes(&[n; 32]));
    let admin = client_of(identity::read_key(&identity::admin_key_path(
        &cluster.path("data"),
    ))?);
    let policy = SealPolicy::initial(EPOCH_MS);
    for action in [
        actions::grant(public(&hostile), Role::Operator, SCOPE),
        actions::grant(public(&hostile), Role::Metering, SCOPE),
        actions::grant(public(&other), Role::Metering, "other"),
        actions::foreign_contract(),
        Ok(Action::SetSealPolicy { policy }),
    ] {
        admin.submit(&action.map_err(broken)?).await?.done("setting up")?;
    }
    if setup.rules >= 4 {
        let operator = client_of(hostile.clone());
        for action in actions::market().map_err(broken)? {
            operator.submit(&action).await?.done("opening a market")?;
        }
    }

    let duration = duration.unwrap_or(DURATION);
    let before = cluster.stored_by_node()?;
    let until = Instant::now() + duration;
    let epoch = SystemClock.now().get() / EPOCH_MS;
    let clients = || KINDS.iter().flat_map(|kind| (0..kind.1).map(move |_| kind));
    let floods = clients().enumerate().map(|(node, kind)| {
        flood(
            &cluster.client,
            node,
            (&hostile, genesis.cluster()),
            kind.2,
            epoch,
            until,
        )
    });
    let (counts, times) = try_join(try_join_all(floods), book(&client_of(other), epoch, until)).await?;
    let mut latencies = Latencies::default();
    times.iter().for_each(|took| latencies.add(*took));
    let slowest: Vec<_> = times
        .chunks(50)
        .map(|times| times.iter().max().map(Duration::as_millis))
        .collect();
    let mut responses: BTreeMap<&str, BTreeMap<String, u64>> = BTreeMap::new();
    for ((name, ..), counts) in clients().zip(counts) {
        for (code, count) in counts {
            *responses.entry(name).or_default().entry(code).or_default() += count;
        }
    }

    let peaks = cluster.peak_rss_by_node()?;
    let stored = cluster.stored_by_node()?;
    let growth: Vec<u64> = stored
        .iter()
        .zip(before)
        .map(|(after, before)| after.saturating_sub(before))
        .collect();
    let p99_us = latencies.at(0.99);
    let is_met = p99_us < TARGET_P99_US && peaks.iter().all(|peak| *peak < TARGET_RSS_BYTES);
    let megabytes = |all: &[u64]| {
        all.iter()
            .map(|bytes| (bytes / 1_000_000).to_string())
            .collect::<Vec<_>>()
            .join(", ")
    };
    Ok(Finding {
        text: format!(
            "in {:.0} s the nodes' memory peaked at {} MB and their disks grew by {} MB; another key's {} writes had a p99 of {} ms; \
             the targets of 1 GB and 1 s are {}",
            duration.as_secs_f64(),
            megabytes(&peaks),
            megabytes(&growth),
            latencies.len(),
            p99_us / 1_000,
            if is_met { "met" } else { "MISSED" }
        ),
        json: json!({
            "seconds": duration.as_secs_f64(), "peak_rss_bytes": peaks, "disk_growth_bytes": growth, "other_writes": latencies.len(),
            "other_p50_us": latencies.at(0.5), "other_p99_us": p99_us, "targets_met": is_met, "responses": responses,
            "other_slowest_ms_of_each_50": slowest,
        }),
    })
}

fn broken(error: impl std::fmt::Display) -> Failure {
    Failure::broken(format!("can't build an action: {error}"))
}

/// Sends actions of one kind to the nodes in turn. Returns the number of responses by error code.
async fn flood(
    client: &Session,
    mut node: usize,
    (key, cluster): (&SigningKey, ClusterId),
    build: Build,
    epoch: u64,
    until: Instant,
) -> Result<BTreeMap<String, u64>, Failure> {
    let mut counts = BTreeMap::new();
    let mut n = 0;
    while Instant::now() < until {
        let key = key.clone();
        let nonce = new_nonce()?;
        let not_after = SystemClock.now().plus(LIFETIME_MS);
        let sign = move || {
            build(n, epoch).map(|action| sign_envelope(&key, cluster, nonce, not_after, action).to_bytes())
        };
        let bytes = tokio::task::spawn_blocking(sign)
            .await
            .map_err(broken)?
            .map_err(broken)?;
        let request = ApiRequest::bytes("envelope.submit", "application/octet-stream", bytes.into());
        // Parsing a long response would delay the other key's client.
        let (status, code) = match client.send(node, &request).await? {
            Ok(response) if response.is_ok() => (response.status, "accepted".to_owned()),
            Ok(response) => {
                let code = response.decode::<ErrorBody>().map(|body| body.error.code);
                (response.status, code.unwrap_or_else(|_| "no_code".to_owned()))
            }
            Err(_) => (504, "no_answer".to_owned()),
        };
        *counts.entry(code).or_default() += 1;
        n += u64::from(status != 429);
        node += 1;
        if status != 200 {
            sleep(PAUSE).await;
        }
    }
    Ok(counts)
}

/// Books a value at every interval, and checks that the journal has each once.
async fn book(client: &Session, epoch: u64, until: Instant) -> Result<Vec<Duration>, Failure> {
    let value = &AddSettlement::new("other", epoch, 1, "m");
    let times = std::iter::successors(Some(Instant::now()), |due| {
        Some(*due + INTERVAL).filter(|due| *due < until)
    });
    let writes = times.enumerate().map(|(n, due)| async move {
        sleep_until(due).await;
        let request = ApiRequest::of(value).with_key(n.to_string());
        client.call(n, &request).await?.done("the other key's write")?;
        Ok::<_, Failure>(due.elapsed())
    });
    let latencies = try_join_all(writes).await?;
    let journal = client.fetch(0, &Journal::new("other", epoch)).await?;
    let booked = journal
        .statements
        .iter()
        .filter(|statement| &*statement.kind == "metered")
        .count();
    if booked == latencies.len() {
        Ok(latencies)
    } else {
        Err(Failure::broken(format!(
            "the other key has {booked} values in its journal; expected {}",
            latencies.len()
        )))
    }
}
