//! `gridseal forward`: records meter readings from MQTT or standard input, and delivers their totals to a
//! cluster.
//!
//! The decisions are in `gridseal-site`. This crate adds the configuration, the sources, the disk, the clock
//! and the cluster. A source and the courier run concurrently, and share the recorder.

mod clock;
mod config;
mod courier;
mod error;
mod input;
mod lines;
mod metrics;
mod mqtt;
mod payload;
mod recorder;
mod report;
mod store;
#[cfg(test)]
mod tests;
mod tls;

use std::sync::Arc;
use std::time::Duration;

use causes::{Command, message};
use ledger::crypto::digest::digest;
use parking_lot::Mutex;
use session::Session;
use site::Site;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

pub use config::Config;
pub use error::Error;
pub use site::FolderMark;

use courier::Courier;
use recorder::{Output, Recorder};
use store::Store;

/// Forwards until `stop` completes, or until standard input has ended and its totals are delivered.
///
/// # Errors
/// It can't start, or it ends with readings that are unsaved. At the end of standard input, also if totals
/// still wait, or if it has noticed a recovery and can't finish sending the lost totals again.
pub async fn run(config: &Config, client: &Session, stop: impl Future<Output = ()>) -> Result<(), Error> {
    let new = new_site(config)?.with_client_id(derived_client_id(config));
    let (store, site) = Store::open(&config.data, new)?;
    check_directions(config, &site)?;
    if config.is_epoch_default && store.is_new() {
        tracing::warn!(
            "the file doesn't state `epoch_seconds`, so {} records epochs of {} s, which can't be changed later. If `gridseal call \
             cluster.genesis` shows another length, state that and use a new `data` folder",
            config.data.display(),
            config.epoch_ms / 1_000
        );
    }
    let recorder = Arc::new(Mutex::new(Recorder::new(config, site, Output::Folder(store))));
    if let Some(address) = &config.metrics {
        metrics::serve(address, Arc::clone(&recorder)).await?;
    }
    recorder.lock().save();
    tracing::info!(
        "recording {} register(s) in {}, whose id is {}",
        config.registers.len(),
        config.data.display(),
        recorder.lock().site().folder_id()
    );
    let ended = Notify::new();
    let input = async {
        receive(config, &recorder).await?;
        ended.notify_one();
        Ok(())
    };
    let delivery = async {
        let mut courier = Courier::new(client, &recorder, &config.separate);
        while timeout(round_interval(config), ended.notified()).await.is_err() {
            courier.round(false).await;
        }

        let failure = courier.round(true).await;
        recorder.lock().report().outcome()?;
        match failure {
            Some(error) if courier.is_recovering() => Err(Error::Cluster(error)),
            // Scripts rely on a run with nothing to deliver succeeding during an outage.
            Some(_) => {
                tracing::warn!(
                    "no totals wait, but only a later run can check whether a recovery has lost any"
                );
                Ok(())
            }
            None => Ok(()),
        }
    };
    let outcome = tokio::select! {
        done = futures::future::try_join(input, delivery) => done.map(drop),
        () = stop => Ok(()),
    };
    let is_saved = recorder.lock().save();
    if is_saved {
        outcome
    } else {
        Err(Error::Unsaved(config.data.clone()))
    }
}

/// Prints what arrives and what would be booked. It uses neither the folder, nor the cluster, nor the
/// service's session at the broker.
///
/// # Errors
/// The source can't be set up, or no message had a reading.
pub async fn dry_run(config: &Config, print: fn(&str), stop: impl Future<Output = ()>) -> Result<(), Error> {
    let recorder = Mutex::new(Recorder::new(config, new_site(config)?, Output::Print(print)));
    let show = async {
        loop {
            sleep(round_interval(config)).await;
            recorder.lock().print_due(false);
        }
    };
    tokio::select! {
        done = receive(config, &recorder) => done?,
        () = show => {}
        () = stop => {}
    }
    let mut recorder = recorder.lock();
    recorder.print_due(true);
    recorder.report().outcome()
}

/// Refuses a changed direction. The folder no longer has all earlier totals, so the forwarder could correct
/// only some of them.
fn check_directions(config: &Config, site: &Site) -> Result<(), Error> {
    let definitions: Vec<_> = config.registers.iter().map(|source| &source.definition).collect();
    let Some(register) = site.reversed_by(&definitions) else {
        return Ok(());
    };
    let old = site.definition(register);
    Err(Error::Reversed(message!(
        "{} was recorded with `direction = \"{}\"` until {}, and the file now has the opposite. Change it back or, if it was wrong, \
         use a new `data` folder and correct the booked totals with `{correct}`",
        input::name(old),
        if old.is_fed_in { "fed-in" } else { "drawn" },
        clock::show(site.newest_ms(register).unwrap_or(0));
        correct = Command::new("call balancing.setSettlement meterId=METER epoch=EPOCH label=LABEL drawn=WH")
    )))
}

async fn receive(config: &Config, recorder: &Mutex<Recorder>) -> Result<(), Error> {
    match &config.mqtt {
        Some(broker) => mqtt::receive(broker, &config.registers, recorder).await,
        None => lines::receive(tokio::io::stdin(), recorder).await,
    }
}

/// The name is random. It is a dry run's client id, since a clean session under the service's id would erase
/// its queue.
fn new_site(config: &Config) -> Result<Site, Error> {
    Ok(Site::new(
        client_id(&gridseal_client::new_nonce()?),
        config.epoch_ms,
    ))
}

/// A new folder for the same meters takes over the earlier one's session, which would otherwise queue
/// messages for ever.
fn derived_client_id(config: &Config) -> String {
    let first = config.registers.first();
    let text = first.map(|first| format!("{}\0{}", first.definition.meter, first.topic));
    client_id(&digest("forwarder", text.unwrap_or_default().as_bytes()).0)
}

/// Every broker accepts 23 letters and digits.
fn client_id(bytes: &[u8]) -> String {
    format!("gridseal{}", hex::encode(&bytes[..7]))
}

fn round_interval(config: &Config) -> Duration {
    Duration::from_millis((config.epoch_ms.unsigned_abs() / 4).min(5_000))
}
