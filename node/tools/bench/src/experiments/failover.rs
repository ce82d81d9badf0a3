//! Measures how long writes are unavailable after kill -9 of the leader under load.
//!
//! The time is what a retrying client sees: from the kill to the first acknowledgement of a write that was
//! first sent after it. The killed node is restarted before the next round.

use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use parking_lot::Mutex;
use serde_json::json;
use session::Session;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::Finding;
use crate::check;
use crate::cluster::{Cluster, Setup};
use crate::load::{Acknowledged, LoadResult, Schedule};
use crate::payload::{self, Encoder as _};
use crate::population::Population;

/// Leaders killed.
const ROUNDS: usize = 10;
/// Clients that write one settlement at a time.
const CLIENTS: usize = 16;
/// Meters that they report for.
const METERS: usize = 1_000;
/// How long the cluster runs undisturbed before each kill.
const CALM: Duration = Duration::from_secs(2);
/// How long a failover may take at most.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long the check may take.
const CHECK: Duration = Duration::from_secs(20);

/// What the clients share.
struct Shared {
    client: Arc<Session>,
    population: Population,
    schedule: Schedule,
    acknowledged: Mutex<Vec<Acknowledged>>,
    /// The latest start time of any acknowledged write.
    newest: watch::Sender<Option<Instant>>,
    stop: watch::Receiver<bool>,
}

impl Shared {
    async fn write(self: Arc<Self>, me: usize) -> Result<(), Failure> {
        let encoder = payload::Single;
        while !*self.stop.borrow() {
            let slice = self.schedule.next();
            let mut ask = encoder.encode(&self.population, &slice);
            // The idempotency key makes retries on any node safe.
            ask.key = Some(format!("failover-{}-{}", slice.epoch, slice.first));
            let begun = Instant::now();
            self.client.call(me, &ask).await?.ok(&ask.action)?;
            let at = Instant::now();
            self.acknowledged.lock().push(Acknowledged {
                slice,
                at,
                took: at - begun,
            });
            self.newest.send_if_modified(|newest| {
                let newer = newest.is_none_or(|newest| newest < begun);
                if newer {
                    *newest = Some(begun);
                }
                newer
            });
        }
        Ok(())
    }
}

pub(super) async fn run(setup: &Setup) -> Result<Finding, Failure> {
    let mut cluster = Cluster::start(setup).await?;
    let (stop, stopped) = watch::channel(false);
    let (newest, mut seen) = watch::channel(None);
    let shared = Arc::new(Shared {
        client: Arc::clone(&cluster.client),
        population: Population::flat(METERS),
        schedule: Schedule::new(METERS, 1, 1),
        acknowledged: Mutex::default(),
        newest,
        stop: stopped,
    });
    let mut clients = JoinSet::new();
    for me in 0..CLIENTS {
        clients.spawn(Arc::clone(&shared).write(me));
    }
    let mut took = Vec::new();
    for _ in 0..ROUNDS {
        sleep(CALM).await;
        let leader = cluster.leader().await?;
        let killed = Instant::now();
        cluster.kill([leader]).await;
        let after = seen.wait_for(|newest| newest.is_some_and(|begun| begun > killed));
        match timeout(TIMEOUT, after).await {
            Ok(Ok(_)) => took.push(killed.elapsed()),
            _ => {
                return Err(Failure::unavailable(format!(
                    "no write was acknowledged within {} s after the leader was killed",
                    TIMEOUT.as_secs()
                )));
            }
        }
        cluster.spawn(leader)?;
        cluster.ready().await?;
    }
    // Sending fails only if the clients have exited; joining them below returns their errors.
    let _ = stop.send(true);
    while let Some(client) = clients.join_next().await {
        client.map_err(|error| Failure::broken(format!("a client task failed: {error}")))??;
    }
    let sent = LoadResult {
        acknowledged: std::mem::take(&mut *shared.acknowledged.lock()),
        ..LoadResult::default()
    };
    let checked = check::check(&cluster.client, &shared.population, &sent, CHECK).await?;
    cluster.agreed().await?;
    drop(cluster);

    let mut ms: Vec<u128> = took.iter().map(Duration::as_millis).collect();
    let text = format!("{ms:?} ms");
    ms.sort_unstable();
    let median = ms[ms.len() / 2];
    let max = ms[ms.len() - 1];
    Ok(Finding {
        json: json!({"rounds": ROUNDS, "median_ms": median, "most_ms": max, "compared": checked.compared}),
        text: format!(
            "first write after kill -9 of the leader: median {median} ms, max {max} ms of {text}; {} of {} settlements compared",
            checked.compared, checked.of
        ),
    })
}
