//! The load generator: closed-loop clients that settle slices of a population.
//!
//! Each pair of meter and epoch is sent once, or as often as the [`Throttle`] says. A request refused with
//! 429 or 503 had no effect and is retried, with its latency still counting. After 504 or no response, its
//! outcome is *unknown* and it is never retried.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use causes::Failure;
use gridseal_client::stream::StreamClient;
use gridseal_client::{ApiRequest, RawResponse};
use ledger::Settlement;
use parking_lot::Mutex;
use protocol::response::books::write::Accepted;
use protocol::stream as stream_protocol;
use session::Session;
use session::poll::Poll;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::cluster::Cluster;
use super::payload::{self, Encoder, Encoding};
use super::population::{FIRST_EPOCH, Population, Slice};
use super::throttle::Throttle;

/// The pause before a retry.
const PUSHED_BACK: Duration = Duration::from_millis(5);
/// The time limit for connecting. It is long because a thousand clients may connect at once.
const CONNECT: Duration = Duration::from_secs(30);

/// Hands out the slices to send, epoch by epoch.
#[derive(Debug)]
pub(super) struct Schedule {
    meters: usize,
    batch: usize,
    /// Settlements per meter and epoch.
    rounds: u64,
    next: AtomicU64,
}

impl Schedule {
    pub(super) fn new(meters: usize, batch: usize, rounds: u64) -> Self {
        Self {
            meters,
            batch,
            rounds,
            next: AtomicU64::new(0),
        }
    }

    /// Claims the next slice.
    pub(super) fn next(&self) -> Slice {
        self.slice(self.next.fetch_add(1, Ordering::Relaxed))
    }

    fn slice(&self, turn: u64) -> Slice {
        let a_round = self.meters.div_ceil(self.batch) as u64;
        #[expect(
            clippy::cast_possible_truncation,
            reason = "below the number of slices of a round"
        )]
        let first = (turn % a_round) as usize * self.batch;
        Slice {
            epoch: FIRST_EPOCH + turn / (a_round * self.rounds),
            first,
            len: self.batch.min(self.meters - first),
        }
    }
}

/// Where requests go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    /// To the node that leads.
    Leader,
    /// To all nodes in turn.
    All,
}

/// A request that was acknowledged.
#[derive(Debug, Clone, Copy)]
pub(super) struct Acknowledged {
    pub(super) slice: Slice,
    /// When the acknowledgement arrived. `took` counts from the first attempt.
    pub(super) at: Instant,
    pub(super) took: Duration,
}

/// The outcomes of a load's requests.
#[derive(Debug, Default)]
pub(super) struct LoadResult {
    pub(super) acknowledged: Vec<Acknowledged>,
    /// Requests with an unknown outcome.
    pub(super) unknown: Vec<Slice>,
    /// The number of responses with status 429 or 503.
    pub(super) pushed_back: u64,
}

impl LoadResult {
    /// Settlements that were acknowledged.
    pub(super) fn settlements(&self) -> u64 {
        self.acknowledged.iter().map(|one| one.slice.len as u64).sum()
    }
}

/// A running load.
pub(super) struct Load {
    shared: Arc<Shared>,
    clients: JoinSet<Result<LoadResult, Failure>>,
}

struct Shared {
    client: Arc<Session>,
    population: Arc<Population>,
    encoder: Box<dyn Encoder>,
    schedule: Schedule,
    target: Target,
    leader: AtomicUsize,
    stop: AtomicBool,
    /// Set while the nodes are being killed, when missing responses are expected.
    dying: AtomicBool,
    /// Settlements acknowledged so far.
    acknowledged: AtomicU64,
    /// Notified of each acknowledgement.
    progress: Arc<Notify>,
    /// The acknowledged settlements of each incomplete epoch. A completed epoch is removed and sent to
    /// `complete`.
    open: Mutex<BTreeMap<u64, u64>>,
    complete: Option<mpsc::UnboundedSender<u64>>,
    throttle: Throttle,
    streams: Vec<StreamClient>,
}

/// The configuration of a load.
pub(super) struct LoadSpec {
    pub(super) client: Arc<Session>,
    pub(super) population: Arc<Population>,
    pub(super) encoder: Box<dyn Encoder>,
    pub(super) batch: usize,
    pub(super) clients: usize,
    pub(super) target: Target,
    /// The position of the leader at the beginning.
    pub(super) leader: usize,
    /// Receives each epoch whose settlements are all acknowledged.
    pub(super) complete: Option<mpsc::UnboundedSender<u64>>,
    pub(super) throttle: Throttle,
    /// Binary streams to the leader that the clients share, instead of a connection of HTTP each.
    pub(super) streams: Vec<StreamClient>,
}

impl LoadSpec {
    /// A load that sends packed batches to the leader without a rate limit.
    ///
    /// # Errors
    /// There is no leader, or the population's rosters are refused.
    pub(super) async fn packed(
        cluster: &Cluster,
        population: &Arc<Population>,
        batch: usize,
        clients: usize,
    ) -> Result<Self, Failure> {
        Ok(LoadSpec {
            client: Arc::clone(&cluster.client),
            population: Arc::clone(population),
            encoder: payload::encoder(Encoding::Packed, &cluster.client, population, batch).await?,
            batch,
            clients,
            target: Target::Leader,
            leader: cluster.leader().await?,
            complete: None,
            throttle: Throttle::default(),
            streams: Vec::new(),
        })
    }
}

impl Load {
    /// Starts the clients.
    pub(super) fn start(plan: LoadSpec) -> Self {
        let shared = Arc::new(Shared {
            client: plan.client,
            schedule: Schedule::new(plan.population.len(), plan.batch, plan.throttle.rounds),
            population: plan.population,
            encoder: plan.encoder,
            target: plan.target,
            leader: AtomicUsize::new(plan.leader),
            stop: AtomicBool::new(false),
            dying: AtomicBool::new(false),
            acknowledged: AtomicU64::new(0),
            progress: Arc::default(),
            open: Mutex::default(),
            complete: plan.complete,
            throttle: plan.throttle,
            streams: plan.streams,
        });
        let mut clients = JoinSet::new();
        for me in 0..plan.clients {
            clients.spawn(Arc::clone(&shared).work(me));
        }
        Self { shared, clients }
    }

    /// Completes only if a client fails, and returns its error.
    pub(super) async fn failed(&mut self) -> Failure {
        match self.clients.join_next().await {
            Some(Ok(Err(failure))) => failure,
            Some(Ok(Ok(_))) => Failure::broken("a load client stopped unexpectedly".to_owned()),
            Some(Err(error)) => Failure::broken(format!("a load client failed: {error}")),
            None => std::future::pending().await,
        }
    }

    /// Lets the load run for `time`.
    ///
    /// # Errors
    /// A client failed meanwhile.
    pub(super) async fn run_for(&mut self, time: Duration) -> Result<(), Failure> {
        tokio::select! {
            () = sleep(time) => Ok(()),
            failure = self.failed() => Err(failure),
        }
    }

    /// Settlements acknowledged so far.
    pub(super) fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Relaxed)
    }

    /// Returns the notifier that fires on each acknowledgement.
    pub(super) fn progress(&self) -> Arc<Notify> {
        Arc::clone(&self.shared.progress)
    }

    /// From now on, a missing response is not an error.
    pub(super) fn expect_crash(&self) {
        self.shared.dying.store(true, Ordering::Relaxed);
    }

    /// Stops the clients after their current requests, and merges their results.
    pub(super) async fn stop(mut self) -> Result<LoadResult, Failure> {
        self.shared.stop.store(true, Ordering::Relaxed);
        let mut all = LoadResult::default();
        while let Some(client) = self.clients.join_next().await {
            let sent =
                client.map_err(|error| Failure::broken(format!("a load client failed: {error}")))??;
            all.acknowledged.extend(sent.acknowledged);
            all.unknown.extend(sent.unknown);
            all.pushed_back += sent.pushed_back;
        }
        Ok(all)
    }
}

/// The outcome of one request.
enum Outcome {
    Acknowledged,
    Unknown,
}

impl Shared {
    async fn work(self: Arc<Self>, me: usize) -> Result<LoadResult, Failure> {
        let mut sent = LoadResult::default();
        self.connect(me).await?;
        while !self.stop.load(Ordering::Relaxed) {
            let slice = self.schedule.next();
            let begun;
            let outcome = if self.streams.is_empty() {
                let ask = self.encoder.encode(&self.population, &slice);
                begun = self.throttle.wait(&slice).await;
                self.persist(me, &ask, &slice, &mut sent.pushed_back).await?
            } else {
                let settlements = payload::settlements(&self.population, &slice);
                begun = self.throttle.wait(&slice).await;
                self.stream(me, settlements, &mut sent.pushed_back).await?
            };
            match outcome {
                Outcome::Acknowledged => {
                    let at = Instant::now();
                    sent.acknowledged.push(Acknowledged {
                        slice,
                        at,
                        took: at - begun,
                    });
                    self.count(&slice);
                }
                Outcome::Unknown => sent.unknown.push(slice),
            }
        }
        Ok(sent)
    }

    /// Makes sure that there is a connection, before anything is sent whose outcome matters.
    async fn connect(&self, me: usize) -> Result<(), Failure> {
        let poll = Poll::new(PUSHED_BACK, CONNECT);
        let hello = ApiRequest::get("/healthz");
        while let Err(silence) = self.client.send(self.node(me), &hello).await? {
            if !poll.again().await {
                return Err(Failure::unavailable(silence));
            }
        }
        Ok(())
    }

    fn node(&self, me: usize) -> usize {
        match self.target {
            Target::Leader => self.leader.load(Ordering::Relaxed),
            Target::All => me,
        }
    }

    /// Sends a request until it is answered, or until its outcome is unknown.
    async fn persist(
        &self,
        me: usize,
        ask: &ApiRequest,
        slice: &Slice,
        pushed_back: &mut u64,
    ) -> Result<Outcome, Failure> {
        loop {
            match self.client.send(self.node(me), ask).await? {
                Ok(reply) if reply.is_ok() => return accepted(&reply, slice),
                Ok(reply) if reply.is_outcome_unknown() => return Ok(Outcome::Unknown),
                Ok(reply) if matches!(reply.status, 429 | 503) => {
                    *pushed_back += 1;
                    if self.stop.load(Ordering::Relaxed) {
                        // The request had no effect and won't be retried. The check allows an unknown slice
                        // to be absent.
                        return Ok(Outcome::Unknown);
                    }
                    self.look_for_leader().await;
                    sleep(PUSHED_BACK).await;
                }
                Ok(reply) => {
                    let said = String::from_utf8_lossy(&reply.body).into_owned();
                    return Err(Failure::refused(format!(
                        "{}: {} {said}",
                        ask.action, reply.status
                    )));
                }
                Err(silence) if self.dying.load(Ordering::Relaxed) => {
                    drop(silence);
                    // Wait for the node. Each further request would fail at once, and add its settlements to
                    // the final check.
                    let hello = ApiRequest::get("/healthz");
                    while !self.stop.load(Ordering::Relaxed)
                        && self.client.send(self.node(me), &hello).await?.is_err()
                    {
                        sleep(PUSHED_BACK).await;
                    }
                    return Ok(Outcome::Unknown);
                }
                Err(silence) => return Err(Failure::unavailable(silence)),
            }
        }
    }

    /// Like [`Shared::persist`], but over a binary stream.
    async fn stream(
        &self,
        me: usize,
        settlements: Vec<Settlement>,
        pushed_back: &mut u64,
    ) -> Result<Outcome, Failure> {
        let stream = &self.streams[me % self.streams.len()];
        loop {
            match stream.settle(settlements.clone(), None).await {
                Ok(stream_protocol::StreamResponse::Done { .. }) => return Ok(Outcome::Acknowledged),
                Ok(stream_protocol::StreamResponse::Failed {
                    status: 429 | 503, ..
                }) => {
                    *pushed_back += 1;
                    if self.stop.load(Ordering::Relaxed) {
                        return Ok(Outcome::Unknown);
                    }
                    sleep(PUSHED_BACK).await;
                }
                Ok(stream_protocol::StreamResponse::Failed { status: 504, .. }) => {
                    return Ok(Outcome::Unknown);
                }
                Ok(failed) => return Err(Failure::refused(format!("the stream: {failed:?}"))),
                Err(_) if self.dying.load(Ordering::Relaxed) => {
                    sleep(PUSHED_BACK).await;
                    return Ok(Outcome::Unknown);
                }
                Err(silence) => return Err(Failure::unavailable(format!("the stream: {silence}"))),
            }
        }
    }

    async fn look_for_leader(&self) {
        if self.target == Target::Leader
            && let Some(leader) = self.client.leader().await
        {
            self.leader.store(leader, Ordering::Relaxed);
        }
    }

    /// Counts an acknowledgement, and reports its epoch if that is now complete.
    fn count(&self, slice: &Slice) {
        self.acknowledged.fetch_add(slice.len as u64, Ordering::Relaxed);
        self.progress.notify_waiters();
        let Some(complete) = &self.complete else { return };
        let mut open = self.open.lock();
        let settled = open.entry(slice.epoch).or_default();
        *settled += slice.len as u64;
        if *settled == self.population.len() as u64 * self.throttle.rounds {
            open.remove(&slice.epoch);
            // The sealer stops before the load does.
            let _ = complete.send(slice.epoch);
        }
    }
}

/// Checks that a batch's response counts all its settlements. The response to a single settlement has no
/// count.
fn accepted(reply: &RawResponse, slice: &Slice) -> Result<Outcome, Failure> {
    let is_complete = |body: Accepted| body.accepted as usize == slice.len;
    if slice.len == 1 || reply.decode().is_ok_and(is_complete) {
        return Ok(Outcome::Acknowledged);
    }
    Err(Failure::broken(format!(
        "{} settlements were sent, but the response is {}",
        slice.len,
        String::from_utf8_lossy(&reply.body)
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_meter_is_scheduled_once_per_epoch() {
        let schedule = Schedule::new(250, 100, 1);
        let slices: Vec<Slice> = (0..6).map(|_| schedule.next()).collect();
        let meters: Vec<(u64, usize)> = slices
            .iter()
            .flat_map(|slice| slice.meters().map(|meter| (slice.epoch - FIRST_EPOCH, meter)))
            .collect();
        let expected: Vec<(u64, usize)> = (0..2)
            .flat_map(|epoch| (0..250).map(move |meter| (epoch, meter)))
            .collect();
        assert_eq!(meters, expected);
    }

    #[test]
    fn each_meter_is_scheduled_once_per_round() {
        let schedule = Schedule::new(150, 100, 3);
        let slices: Vec<(u64, usize)> = (0..12)
            .map(|_| schedule.next())
            .map(|slice| (slice.epoch - FIRST_EPOCH, slice.first))
            .collect();
        let an_epoch = [0, 100].repeat(3);
        let expected: Vec<(u64, usize)> = (0..2)
            .flat_map(|epoch| an_epoch.iter().map(move |first| (epoch, *first)))
            .collect();
        assert_eq!(slices, expected);
    }
}
