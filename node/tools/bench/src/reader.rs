//! The client that times reads during a workload.

use std::time::Duration;

use causes::Failure;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use gridseal_client::ApiRequest;
use protocol::request::asset::Get;
use session::Session;
use tokio::time::{Instant, sleep_until};

use super::latency::Latencies;

const EVERY: Duration = Duration::from_millis(100);
/// Reads that may be under way at once.
const AT_ONCE: usize = 64;

/// Reads an asset from the nodes in turn, on a fixed schedule, so that a stall counts for every read that it
/// delays.
pub(super) async fn time_reads(
    client: &Session,
    asset: &str,
    is_local: bool,
    until: Instant,
) -> Result<Latencies, Failure> {
    let request = ApiRequest::of(&Get::new(asset));
    let request = &if is_local { request.local() } else { request };
    let schedule = std::iter::successors(Some(Instant::now()), |due| Some(*due + EVERY));
    stream::iter(schedule.take_while(|due| *due < until).enumerate())
        .map(|(turn, due)| async move {
            sleep_until(due).await;
            client.call(turn, request).await?.ok(&request.action)?;
            Ok(due.elapsed())
        })
        .buffer_unordered(AT_ONCE)
        .try_fold(Latencies::default(), |mut times, took| async move {
            times.add(took);
            Ok(times)
        })
        .await
}
