//! The client that seals complete epochs during a workload, and times their seals and certificates.

use std::sync::Arc;
use std::time::Duration;

use causes::Failure;
use gridseal_client::ApiRequest;
use protocol::request::balancing::SealEpoch;
use protocol::response::books::seal::EpochSealed;
use serde::de::IgnoredAny;
use session::Session;
use session::poll::Poll;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::cluster::metric_value;
use super::latency::Latencies;
use super::report::Seals;

/// The pause between two polls for a certificate.
const POLL: Duration = Duration::from_millis(20);
/// How long a certificate may take.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Seals epochs as they become complete, one after another, without waiting for their certificates.
pub(super) struct Sealer {
    /// Where complete epochs are reported to.
    pub(super) epochs: mpsc::UnboundedSender<u64>,
    /// How many epochs are sealed.
    pub(super) sealed: watch::Receiver<u64>,
    work: JoinHandle<Result<Seals, Failure>>,
    stop: watch::Sender<bool>,
}

impl Sealer {
    /// Each epoch takes one request for each of the `parts`: what is under that asset, or all of it.
    pub(super) fn start(client: Arc<Session>, parts: Vec<Option<String>>) -> Self {
        let (epochs, mut complete) = mpsc::unbounded_channel();
        let (stop, mut stopped) = watch::channel(false);
        let (count, sealed) = watch::channel(0);
        let work = tokio::spawn(async move {
            let (blocks, awaited) = mpsc::unbounded_channel();
            let sealing = async {
                let blocks = blocks;
                let mut seals = Seals::default();
                loop {
                    let epoch: Option<u64> = tokio::select! {
                        biased;
                        _ = stopped.wait_for(|stop| *stop) => None,
                        epoch = complete.recv() => epoch,
                    };
                    let Some(epoch) = epoch else { return Ok(seals) };
                    let begun = Instant::now();
                    let mut last_block = None;
                    for under in &parts {
                        let response = seal(&client, epoch, under.as_deref()).await?;
                        seals.seals += response.seals.len() as u64;
                        last_block = response.block.or(last_block);
                    }
                    seals.epochs.add(begun.elapsed());
                    if let Some(block) = last_block {
                        // The receiver ends early only with an error, which ends this loop too.
                        let _ = blocks.send((block, begun));
                    }
                    count.send_modify(|sealed| *sealed += 1);
                }
            };
            let (seals, certified) = tokio::try_join!(sealing, time_certificates(&client, awaited))?;
            Ok(Seals { certified, ..seals })
        });
        Self {
            epochs,
            sealed,
            work,
            stop,
        }
    }

    /// Finishes the current epoch and waits for the outstanding certificates.
    pub(super) async fn stop(self) -> Result<Seals, Failure> {
        // Sending fails only if the task has exited; awaiting it returns its error.
        let _ = self.stop.send(true);
        self.work
            .await
            .map_err(|error| Failure::broken(format!("the sealing client failed: {error}")))?
    }
}

async fn seal(client: &Session, epoch: u64, under: Option<&str>) -> Result<EpochSealed<IgnoredAny>, Failure> {
    let mut body = SealEpoch::new(epoch).brief(true);
    body.under = under.map(str::to_owned);
    let key = format!("seal-{epoch}{}", under.unwrap_or_default());
    let request = ApiRequest::of(&body).with_key(key);
    // The seals are only counted: decoding 100 000 of them would take a noticeable share of the CPU.
    let parsed = match client.send(0, &request).await? {
        Ok(raw) if raw.is_ok() => raw.decode::<EpochSealed<IgnoredAny>>(),
        _ => Ok(client.call(0, &request).await?.parse(&request.action)?),
    };
    match parsed {
        Ok(response) if response.held.is_empty() => Ok(response),
        Ok(_) => Err(Failure::broken(format!(
            "epoch {epoch} could not be sealed completely"
        ))),
        Err(error) => Err(Failure::broken(format!("sealing epoch {epoch}: {error}"))),
    }
}

/// For each block, the time from its request until every node reports it as certified.
async fn time_certificates(
    client: &Session,
    mut blocks: mpsc::UnboundedReceiver<(u64, Instant)>,
) -> Result<Latencies, Failure> {
    let mut times = Latencies::default();
    while let Some((block, requested)) = blocks.recv().await {
        certified_everywhere(client, block).await?;
        times.add(requested.elapsed());
    }
    Ok(times)
}

/// Waits until every node reports a block as certified.
pub(super) async fn certified_everywhere(client: &Session, block: u64) -> Result<(), Failure> {
    let poll = Poll::new(POLL, TIMEOUT);
    let request = ApiRequest::get("/metrics");
    for node in 0..client.len() {
        loop {
            let metrics = client.send(node, &request).await?.map_err(Failure::unavailable)?;
            let text = String::from_utf8_lossy(&metrics.body);
            if metric_value(&text, "gridseal_certified_index ") >= Some(block) {
                break;
            }
            if !poll.again().await {
                return Err(Failure::broken(format!(
                    "block {block} isn't certified on {} after {} s",
                    client.address(node),
                    TIMEOUT.as_secs()
                )));
            }
        }
    }
    Ok(())
}
