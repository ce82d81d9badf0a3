//! Tells a silent or cut-off node from a slow request or a distant node, so that a caller waits less than a
//! second for it.

use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::{Instant, sleep, timeout_at};

use crate::{ATTEMPT, ApiRequest, ApiResponse, Client, Error};

/// How often a node is checked while a request waits for it.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// The time that a node has left to answer a health check once another node has reported ready.
const GRACE: Duration = Duration::from_millis(450);
/// The longest wait of [`Client::request_all`].
const ALL_TIMEOUT: Duration = Duration::from_secs(3);
/// The minimum wait of `request_all` for a node, and its wait for a node that was unresponsive before.
const STRAGGLER: Duration = Duration::from_millis(800);
const SUSPECT: Duration = Duration::from_millis(50);
/// The round trips of a first signed request over TLS, and one to spare.
const ROUND_TRIPS: u32 = 6;

impl Client {
    /// Returns the reason once the node is silent or unready while another one is ready. Each earlier
    /// `give_up` in a call extends the wait, in case only a distant node can serve it.
    pub(crate) async fn until_unavailable(&self, node: usize, give_ups: u32) -> &'static str {
        if self.len() == 1 {
            return std::future::pending().await;
        }

        let started = Instant::now();
        loop {
            sleep(CHECK_EVERY).await;
            let extension = GRACE * give_ups + tolerated_stall(started.elapsed());
            let alternative = async {
                self.until_another_is_ready(node).await;
                sleep(GRACE + extension).await;
            };
            let stays_unready = async {
                if !self.is_unready(node).await {
                    return false;
                }
                self.until_another_is_ready(node).await;
                sleep(extension).await;
                // After an election, all nodes become ready at about the same time.
                self.is_unready(node).await
            };
            tokio::select! {
                biased;
                unready = stays_unready => if unready {
                    self.nodes[node].mark_unready();
                    return "it isn't ready";
                },
                () = alternative => {
                    self.nodes[node].mark_silent();
                    return "it doesn't respond";
                }
            }
        }
    }

    /// Whether the node reports being unready. One that refuses new connections, even behind a proxy, may
    /// still finish its requests.
    async fn is_unready(&self, node: usize) -> bool {
        let reply = self.transmit(node, &ApiRequest::get("/readyz"), None).await;
        matches!(reply, Ok(Ok(reply)) if reply.status == 503 && reply.now.is_some())
    }

    async fn until_another_is_ready(&self, node: usize) {
        let check = &ApiRequest::get("/readyz");
        let others = (0..self.len()).filter(|other| *other != node);
        let mut waits: FuturesUnordered<_> = others
            .map(|other| async move {
                // A healthy nearby node answers its own check within this delay, which saves checking the
                // others.
                sleep(SUSPECT).await;
                while !matches!(self.transmit(other, check, None).await, Ok(Ok(reply)) if reply.is_ok()) {
                    sleep(CHECK_EVERY).await;
                }
            })
            .collect();
        waits.next().await;
    }

    /// Sends a request to all nodes at once. Results are in node order.
    ///
    /// It waits at most three seconds. Once half of the nodes have answered it waits less than one, unless
    /// they were slow too or report long round trips.
    ///
    /// # Errors
    /// [`Error::Impossible`] only.
    pub async fn request_all(&self, request: &ApiRequest) -> Result<Vec<Result<ApiResponse, String>>, Error> {
        let started = Instant::now();
        let mut asked: FuturesUnordered<_> = (0..self.len())
            .map(|node| async move { (node, self.request(node, request).await) })
            .collect();
        let mut results = vec![None; self.len()];
        let mut limit = ALL_TIMEOUT;
        while let Ok(Some((node, result))) = timeout_at(started + limit, asked.next()).await {
            results[node] = Some(result?);
            let answers = || results.iter().flatten().flatten().filter(|answer| answer.is_ok());
            if 2 * answers().count() >= self.len() {
                let mut open = self
                    .nodes
                    .iter()
                    .zip(&results)
                    .filter(|(_, result)| result.is_none());
                let least = if open.all(|(node, _)| node.was_silent()) {
                    SUSPECT
                } else {
                    STRAGGLER
                };
                let distance = answers().map(longest_round_trip).max().unwrap_or_default();
                limit = (least + distance * ROUND_TRIPS)
                    .max(3 * started.elapsed())
                    .min(ALL_TIMEOUT);
            }
        }
        let results = results.into_iter().zip(&self.nodes).map(|(result, node)| {
            result.unwrap_or_else(|| {
                node.mark_silent();
                Err(format!(
                    "{}: no answer within {:.1} s",
                    node.address(),
                    limit.as_secs_f64()
                ))
            })
        });
        Ok(results.collect())
    }
}

/// How much longer a node may stall after it has worked on a request for this long. Leaving it discards that
/// work, and on a busy machine a bill of several minutes is likely to meet a pause or an election. Requests
/// of ordinary length get nothing.
fn tolerated_stall(worked: Duration) -> Duration {
    (worked.saturating_sub(ATTEMPT) / 5).min(ATTEMPT)
}

/// The longest round-trip time in a response of `cluster.status`; zero for any other response.
fn longest_round_trip(answer: &ApiResponse) -> Duration {
    let members = answer.body["members"].as_array().into_iter().flatten();
    let longest = members
        .filter_map(|member| member["round_trip_ms"].as_u64())
        .max();
    Duration::from_millis(longest.unwrap_or(0)).min(ALL_TIMEOUT)
}
