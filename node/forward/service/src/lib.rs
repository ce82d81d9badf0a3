//! `gridseal forward`: records meter readings from MQTT or standard input, and delivers their totals to a cluster.
//!
//! The decisions are in `gridseal-site`. This crate adds the configuration, the sources, the disk, the clock and the cluster. A source
//! and the courier run concurrently, and share the recorder.

mod clock;
mod config;
mod courier;
mod error;
mod lines;
mod metrics;
mod mqtt;
mod payload;
mod recorder;
mod report;
mod store;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use gridseal_client::Client;
use parking_lot::Mutex;
use site::Site;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

pub use config::Config;
pub use error::Error;

use courier::Courier;
use recorder::Recorder;
use store::Store;

/// Forwards until `stop` completes, or until standard input has ended and its totals are delivered.
///
/// # Errors
/// It can't start, or it ends with readings that are unsaved. At the end of standard input, also if totals still wait.
pub async fn run(config: &Config, client: &Client, stop: impl Future<Output = ()>) -> Result<(), Error> {
    let (store, site) = Store::open(&config.data, new_site(config)?)?;
    check_directions(config, &site)?;
    let recorder = Arc::new(Mutex::new(Recorder::new(config, site, Some(store))));
    if let Some(address) = &config.metrics {
        metrics::serve(address, Arc::clone(&recorder)).await?;
    }
    recorder.lock().save();
    tracing::info!(
        "recording {} register(s) in {}",
        config.registers.len(),
        config.data.display()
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
        courier.round(true).await;
        recorder.lock().report.outcome()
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

/// Prints what arrives and what would be booked. It uses neither the folder, nor the cluster, nor the service's session at the broker.
///
/// # Errors
/// The source can't be set up, or no message had a reading.
pub async fn dry_run(config: &Config, print: fn(&str), stop: impl Future<Output = ()>) -> Result<(), Error> {
    let mut recorder = Recorder::new(config, new_site(config)?, None);
    recorder.print = Some(print);
    let recorder = Mutex::new(recorder);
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
    recorder.report.outcome()
}

/// Refuses a changed direction. The folder no longer has all earlier totals, so the forwarder could correct only some of them.
fn check_directions(config: &Config, site: &Site) -> Result<(), Error> {
    let definitions: Vec<_> = config.registers.iter().map(|source| &source.definition).collect();
    let Some(register) = site.reversed_by(&definitions) else {
        return Ok(());
    };
    let old = site.definition(register);
    Err(Error::Config(format!(
        "{} was recorded with `direction = \"{}\"` until {}, and the file now has the opposite. Change it back or, if it was wrong, \
         use a new `data` folder and correct the booked totals with \
         `gridseal call balancing.setSettlement meterId=METER epoch=EPOCH label=LABEL drawn=WH`",
        recorder::name(old),
        if old.is_fed_in { "fed-in" } else { "drawn" },
        clock::show(site.newest_ms(register).unwrap_or(0))
    )))
}

async fn receive(config: &Config, recorder: &Mutex<Recorder>) -> Result<(), Error> {
    match &config.mqtt {
        Some(broker) => mqtt::receive(broker, &config.registers, recorder).await,
        None => lines::receive(tokio::io::stdin(), recorder).await,
    }
}

/// The name is the default MQTT client id, for which every broker accepts 23 letters and digits.
fn new_site(config: &Config) -> Result<Site, Error> {
    let name = format!("gridseal{}", hex::encode(&gridseal_client::new_nonce()?[..7]));
    Ok(Site::new(name, config.epoch_ms))
}

fn round_interval(config: &Config) -> Duration {
    Duration::from_millis((config.epoch_ms.unsigned_abs() / 4).min(5_000))
}
