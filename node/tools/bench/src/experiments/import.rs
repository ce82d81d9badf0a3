//! Measures `gridseal import --seal` of a generated meter file, and the same import again, which must book
//! nothing.
//!
//! The import is a child process. Afterwards all nodes are killed with -9 and restarted, and every epoch is
//! compared with the file. Last, it times a checkpoint of that history, and a restart from it.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use admin::members::orders;
use causes::{Failure, Message, message};
use formatting::{decimal, thousands};
use futures::future::try_join_all;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use gridseal_client::ApiRequest;
use meters::EPOCH_SECONDS;
use protocol::request::{asset, balancing};
use protocol::response::Text;
use protocol::response::books::epoch::{EpochCounts, EpochSummary};
use protocol::response::books::statement::Journal;
use serde::Deserialize;
use serde_json::json;
use server::runtime::admin_command::AdminTask;
use session::Session;
use session::idempotency::random_key;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use super::Finding;
use crate::cluster::{Cluster, Setup};
use crate::population::mixed;

pub(super) const EPOCHS_A_DAY: u64 = 96;
/// 1 January 2015, 00:00 UTC, so that the longest file ends in the past.
pub(super) const FIRST_EPOCH: u64 = 1_577_856;
pub(super) const LABEL: &str = "Verbrauch";
/// Journals that are read at once.
const AT_ONCE: usize = 6;
/// The archives count as complete when they haven't grown for this long.
const QUIET: Duration = Duration::from_secs(1);
/// A restart includes an election, whose duration is random.
const RESTARTS: usize = 3;

pub(super) fn meter(number: u64) -> String {
    format!("AT002000000000000000000000{number:07}")
}

/// What a meter drew, in Wh.
pub(super) fn drawn(epoch: u64, meter: u64, meters: u64) -> u64 {
    1 + mixed(epoch * meters + meter) % 999
}

pub(super) async fn run(setup: &Setup, days: u64, meters: u64) -> Result<Finding, Failure> {
    let mut cluster = Cluster::start(setup).await?;
    let epochs = days * EPOCHS_A_DAY;
    let file = cluster.path("meters.csv");
    write(&file, epochs, meters).map_err(|error| Failure::broken(format!("{}: {error}", file.display())))?;
    let values = epochs * meters;

    let cpu = || Ok::<f64, Failure>(cluster.cpu_s()?.iter().sum());
    let idle = cpu()?;
    let seconds = import(setup, &cluster, &file, &["--seal"], [values, 0, epochs]).await?;
    let cpu_s = cpu()? - idle;
    let files = archived(&cluster).await?;
    let stored = cluster.stored()?;
    let peak_rss = cluster.peak_rss()?;
    let repeat = import(setup, &cluster, &file, &["--seal"], [0, values, 0]).await?;

    let restart_s = cluster.crash().await?.as_secs_f64();
    cluster.agreed().await?;
    stream::iter((FIRST_EPOCH..FIRST_EPOCH + epochs).enumerate())
        .map(|(turn, epoch)| compare(&cluster.client, turn, epoch, meters))
        .buffer_unordered(AT_ONCE)
        .try_collect::<()>()
        .await?;
    let snapshot = time_snapshot(&mut cluster).await?;
    let rate = (values as f64 / seconds).round();
    Ok(Finding {
        json: json!({
            "meters": meters, "days": days, "values": values, "seconds": seconds, "values_per_s": rate, "node_cpu_s": cpu_s,
            "repeat_seconds": repeat, "disk_bytes": stored, "archive_files": files, "compared": values, "peak_rss_bytes": peak_rss,
            "restart_s": restart_s, "snapshot": snapshot.json,
        }),
        text: format!(
            "{} values booked and sealed in {seconds:.1} s ({} a second, {cpu_s:.1} CPU seconds on the nodes), imported again in \
             {repeat:.1} s; a node has {} MB and {} archive files, and needed {} MiB of memory; all values compared after kill -9, \
             and ready {restart_s:.2} s after it; {}",
            thousands(values.into()),
            thousands(rate as i128),
            stored / 1_000_000,
            thousands(files.into()),
            peak_rss >> 20,
            snapshot.text
        ),
    })
}

/// Times a snapshot, which from rules 4 on needs a certified checkpoint, and a restart that has no log to
/// replay.
async fn time_snapshot(cluster: &mut Cluster) -> Result<Finding, Failure> {
    archived(cluster).await?;
    // Without a new log entry, a node could reuse its last snapshot.
    cluster
        .client
        .write(0, &asset::Upsert::new("snapshot"), random_key()?)
        .await?;
    cluster.agreed().await?;
    let data = cluster.path("data");
    let begun = Instant::now();
    let nodes = 1..=cluster.client.len() as u64;
    try_join_all(nodes.map(|id| orders::order(&cluster.client, &data, id, AdminTask::Snapshot {}))).await?;
    let seconds = begun.elapsed().as_secs_f64();
    let checkpoints = cluster.status(0).await?.checkpoints;
    let digest_us = checkpoints.certified.is_some().then_some(checkpoints.digest_us);
    let kind = match digest_us {
        Some(us) => format!(
            "a certified snapshot (captured and hashed in {:.1} ms)",
            us as f64 / 1_000.0
        ),
        None => "an uncertified snapshot".to_owned(),
    };
    let mut restarts = [0.0; RESTARTS];
    for seconds in &mut restarts {
        *seconds = cluster.crash().await?.as_secs_f64();
        cluster.agreed().await?;
    }
    restarts.sort_by(f64::total_cmp);
    let restart_s = restarts[RESTARTS / 2];
    Ok(Finding {
        json: json!({"seconds": seconds, "digest_us": digest_us, "restart_s": restart_s}),
        text: format!(
            "all nodes store {kind} in {seconds:.2} s, and restart from it in {restart_s:.2} s (median of {RESTARTS})"
        ),
    })
}

/// Writes a row for each epoch and a column for each meter.
pub(super) fn write(path: &Path, epochs: u64, meters: u64) -> io::Result<()> {
    let mut out = BufWriter::new(File::create(path)?);
    write!(out, "start")?;
    for number in 0..meters {
        write!(out, ",{} {LABEL} [kWh]", meter(number))?;
    }
    for epoch in FIRST_EPOCH..FIRST_EPOCH + epochs {
        let start = jiff::Timestamp::from_second(epoch.cast_signed() * EPOCH_SECONDS);
        write!(out, "\n{}", start.map_err(io::Error::other)?)?;
        for number in 0..meters {
            write!(out, ",{}", decimal(drawn(epoch, number, meters).into(), 3))?;
        }
    }
    writeln!(out)?;
    out.flush()
}

/// The part of the output of `import --json` that is checked.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    new: u64,
    known: u64,
    sealed_epochs: u64,
}

/// Runs the import and returns its seconds. It must report the `expected` new values, known values and sealed
/// epochs.
pub(super) async fn import(
    setup: &Setup,
    cluster: &Cluster,
    file: &Path,
    flags: &[&str],
    expected: [u64; 3],
) -> Result<f64, Failure> {
    let mut command = Command::new(&setup.program);
    command.arg("import").args(flags).args(["--json", "--cluster"]);
    command.arg(cluster.path("cluster.toml")).arg(file);
    let begun = Instant::now();
    let summary = output_of(command, "the import").await?;
    let seconds = begun.elapsed().as_secs_f64();

    let counts = serde_json::from_str::<Summary>(&summary);
    if !counts.is_ok_and(|counts| [counts.new, counts.known, counts.sealed_epochs] == expected) {
        let [new, known, sealed] = expected;
        return Err(Failure::broken(format!(
            "the import reported {summary}; expected {new} new and {known} known values, and {sealed} sealed epochs"
        )));
    }
    Ok(seconds)
}

/// Runs a command that must succeed, and returns its standard output. An error calls it `what`.
pub(super) async fn output_of(mut command: Command, what: impl Into<Message>) -> Result<String, Failure> {
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
    let program = command.as_std().get_program().display();
    let output = output.map_err(|error| Failure::broken(format!("{program}: {error}")))?;

    if !output.status.success() {
        let notes = String::from_utf8_lossy(&output.stderr);
        let last = notes.lines().last().unwrap_or_default();
        return Err(Failure::broken(message!(
            "{what} failed ({}): {last}",
            output.status;
            what = what.into()
        )));
    }
    Ok(String::from_utf8_lossy(output.stdout.trim_ascii()).into_owned())
}

/// Waits until the nodes have stopped archiving, and returns the number of files.
pub(super) async fn archived(cluster: &Cluster) -> Result<u64, Failure> {
    let mut before = None;
    loop {
        let now = Some((cluster.archive_files()?, cluster.disk_work().await?.bytes));
        match now {
            Some((files, _)) if now == before => return Ok(files),
            _ => before = now,
        }
        sleep(QUIET).await;
    }
}

/// Compares an epoch's journal with the file: each meter has its value once, and there is nothing else.
async fn compare(client: &Session, node: usize, epoch: u64, meters: u64) -> Result<(), Failure> {
    let root = ledger::ROOT.to_string();
    let ask = ApiRequest::of(&balancing::Journal::new(&root, epoch));
    let reply = client.send(node, &ask).await?.map_err(Failure::unavailable)?;
    let journal: Journal = reply.decode().map_err(|error| {
        let status = reply.status;
        Failure::broken(format!("epoch {epoch}: no journal (status {status}): {error}"))
    })?;
    let expected = (0..meters).map(|number| {
        let names = ["metered", LABEL, &root, &meter(number)].map(Text::from);
        (names, drawn(epoch, number, meters).cast_signed())
    });
    let found = journal
        .statements
        .into_iter()
        .map(|row| ([row.kind, row.label, row.from, row.to], row.energy));
    let mut found = Vec::from_iter(found);
    let mut expected = Vec::from_iter(expected);
    found.sort_unstable();
    expected.sort_unstable();
    match (0..found.len().max(expected.len())).find(|place| found.get(*place) != expected.get(*place)) {
        None => check_sealed(client, node, epoch, meters).await,
        Some(place) => Err(Failure::broken(format!(
            "epoch {epoch}: the ledger has {:?} where the file implies {:?}",
            found.get(place),
            expected.get(place)
        ))),
    }
}

async fn check_sealed(client: &Session, node: usize, epoch: u64, meters: u64) -> Result<(), Failure> {
    let ask = ApiRequest::of(&balancing::Epochs::new().before(epoch + 1).limit(1)).local();
    let listed: Vec<EpochSummary> = client.call(node, &ask).await?.parse(&ask.action)?;
    let state = listed.first();
    let is_complete = |counts: &EpochCounts| counts.seals as u64 == meters && counts.open == 0;
    // Only an epoch that is sealed completely is archived.
    if state.is_some_and(|state| state.archived || state.counts.as_ref().is_some_and(is_complete)) {
        Ok(())
    } else {
        Err(Failure::broken(format!(
            "epoch {epoch} is not sealed: {}",
            json!(state)
        )))
    }
}
