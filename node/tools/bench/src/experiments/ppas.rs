//! Measures a few meters with PPAs over a long period: the import, a correction, and a bill of the whole
//! period.
//!
//! Each step is the command that a user would run. The bill must verify, and its amount must equal a sum that
//! is computed here.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;

use causes::{Failure, Message, message};
use formatting::{decimal, thousands};
use meters::EPOCH_SECONDS;
use proofs::bill::MOST_EPOCHS;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::Instant;

use super::Finding;
use super::import::{EPOCHS_A_DAY, FIRST_EPOCH, archived, drawn, output_of};
use crate::cluster::{Cluster, Layout, Setup};

/// The correction covers at most this many days.
const CORRECTED_DAYS: u64 = 30;
/// What the correction adds to each value, in Wh.
const CORRECTION: u64 = 7;
/// In cents per kWh.
const PRICE: u64 = 12;

/// The meters' values. Meter 0 is a roof, which sells to the others in the order of their numbers.
struct Values {
    meters: u64,
    epochs: u64,
    /// The number of epochs, from the first on, in which the last buyer's value is corrected.
    corrected: u64,
}

impl Values {
    fn last_buyer(&self) -> u64 {
        self.meters - 1
    }

    /// What a meter produced or consumed in the period's epoch number `quarter`, in Wh.
    fn energy(&self, meter: u64, quarter: u64) -> u64 {
        let energy = drawn(quarter, meter, self.meters);
        if meter == 0 {
            let is_day = (24..72).contains(&(quarter % EPOCHS_A_DAY));
            return if is_day { energy * self.meters } else { 0 };
        }

        if meter == self.last_buyer() && quarter < self.corrected {
            return energy + CORRECTION;
        }
        energy
    }

    /// What the last buyer owes, as its bill writes it. It gets what the others leave, so this depends on
    /// every meter.
    fn amount_due(&self) -> String {
        let mut delivered = 0;
        for quarter in 0..self.epochs {
            let others = (1..self.last_buyer()).map(|meter| self.energy(meter, quarter));
            let left = self.energy(0, quarter).saturating_sub(others.sum());
            delivered += left.min(self.energy(self.last_buyer(), quarter));
        }

        // A cent per kWh is ten millionths per Wh.
        decimal((delivered * PRICE * 10).into(), 6)
    }

    /// Writes a meter's first `epochs` values into the cluster's directory, and returns the file's name.
    fn save(&self, cluster: &Cluster, meter: u64, epochs: u64) -> Result<String, Failure> {
        let name = format!("meter-{meter}.csv");
        let path = cluster.path(&name);
        self.write(&path, meter, epochs)
            .map_err(|error| Failure::broken(format!("{}: {error}", path.display())))?;
        Ok(name)
    }

    fn write(&self, path: &Path, meter: u64, epochs: u64) -> io::Result<()> {
        let mut out = BufWriter::new(File::create(path)?);
        let heading = if meter == 0 { "production" } else { "consumption" };
        writeln!(out, "start,{heading} (kWh)")?;

        for quarter in 0..epochs {
            let second = (FIRST_EPOCH + quarter).cast_signed() * EPOCH_SECONDS;
            let start = jiff::Timestamp::from_second(second).map_err(io::Error::other)?;
            writeln!(out, "{start},{}", decimal(self.energy(meter, quarter).into(), 3))?;
        }
        out.flush()
    }
}

pub(super) async fn run(setup: &Setup, days: u64, meters: u64) -> Result<Finding, Failure> {
    let epochs = days * EPOCHS_A_DAY;
    if meters < 2 || epochs > MOST_EPOCHS {
        return Err(Failure::usage(format!(
            "--import-ppas needs at least 2 meters, and at most the {} days that fit on one bill",
            MOST_EPOCHS / EPOCHS_A_DAY
        )));
    }

    let cluster = start_with_ppas(setup, meters).await?;
    let mut values = Values {
        meters,
        epochs,
        corrected: 0,
    };
    let files = (0..meters).map(|meter| values.save(&cluster, meter, epochs));
    let files = files.collect::<Result<Vec<_>, _>>()?.join(" ");
    let expected = [("new", json!(epochs * meters)), ("sealedEpochs", json!(epochs))];
    let import = measure(
        setup,
        &cluster,
        &format!("import --seal --json {files}"),
        &expected,
    )
    .await?;
    let stored = cluster.stored()?;
    let archive_files = cluster.archive_files()?;

    values.corrected = days.min(CORRECTED_DAYS) * EPOCHS_A_DAY;
    let file = values.save(&cluster, values.last_buyer(), values.corrected)?;
    let expected = ["changed", "sealedEpochs"].map(|field| (field, json!(values.corrected)));
    let correction = measure(
        setup,
        &cluster,
        &format!("import --seal --json {file}"),
        &expected,
    )
    .await?;

    let due = values.amount_due();
    let line = format!(
        "bill meter-{} --from {FIRST_EPOCH} --to {} --wait --format json --out bill",
        values.last_buyer(),
        FIRST_EPOCH + epochs - 1
    );
    let bill = measure(setup, &cluster, &line, &[("due", json!(due))]).await?;
    gridseal(
        setup,
        &cluster,
        "verify bill.proof.json --genesis data/genesis.json",
    )
    .await?;
    cluster.agreed().await?;

    let peak_rss = cluster.peak_rss()?;
    Ok(Finding {
        json: json!({
            "meters": meters, "days": days, "values": epochs * meters, "corrected_values": values.corrected, "import": import.json,
            "correction": correction.json, "bill": bill.json, "due": due, "disk_bytes": stored, "archive_files": archive_files,
            "peak_rss_bytes": peak_rss,
        }),
        text: format!(
            "{} values booked and sealed in {}, after which a node has {} MB and {} archive files; {} values of one meter corrected in \
             {}; the whole period billed in {}, with the right amount and a valid proof; a node needed {} MiB of memory",
            thousands((epochs * meters).into()),
            import.text,
            stored / 1_000_000,
            thousands(archive_files.into()),
            thousands(values.corrected.into()),
            correction.text,
            bill.text,
            peak_rss >> 20
        ),
    })
}

/// Starts a cluster like that of `gridseal up`, with a PPA for each buyer.
async fn start_with_ppas(setup: &Setup, meters: u64) -> Result<Cluster, Failure> {
    let layout = Layout {
        nodes: 3,
        rules: setup.rules,
        options: String::new(),
        keeps_log: true,
    };
    let cluster = Cluster::start_as(setup, &layout).await?;

    for buyer in 1..meters {
        let line = format!(
            "ppa add ppa-{buyer} --seller meter-0 --buyer meter-{buyer} --energy 5kWh --price {PRICE}ct --from {FIRST_EPOCH}"
        );
        gridseal(setup, &cluster, &line).await?;
    }
    Ok(cluster)
}

/// Times a command, whose JSON output must have the `expected` fields. The nodes' CPU time includes the
/// archiving that follows it.
async fn measure(
    setup: &Setup,
    cluster: &Cluster,
    line: &str,
    expected: &[(&str, Value)],
) -> Result<Finding, Failure> {
    let cpu_before: f64 = cluster.cpu_s()?.iter().sum();
    let begun = Instant::now();
    let output = gridseal(setup, cluster, line).await?;
    let seconds = begun.elapsed().as_secs_f64();
    archived(cluster).await?;
    let cpu_s = cluster.cpu_s()?.iter().sum::<f64>() - cpu_before;

    let output: Value = serde_json::from_slice(output.as_bytes()).map_err(|error| {
        Failure::broken(message!("{command} printed no JSON: {error}"; command = named(line)))
    })?;
    for (field, value) in expected {
        if output[field] != *value {
            return Err(Failure::broken(message!(
                "{command} reported {} as `{field}`; expected {value}",
                output[field];
                command = named(line)
            )));
        }
    }

    Ok(Finding {
        json: json!({"seconds": seconds, "node_cpu_s": cpu_s}),
        text: format!("{seconds:.1} s ({cpu_s:.1} CPU seconds on the nodes)"),
    })
}

/// Runs a command in the cluster's directory, where it finds the cluster file.
async fn gridseal(setup: &Setup, cluster: &Cluster, line: &str) -> Result<String, Failure> {
    let mut command = Command::new(&setup.program);
    command.args(line.split(' ')).current_dir(cluster.path(""));
    output_of(command, named(line)).await
}

/// A command as an error names it.
fn named(line: &str) -> Message {
    message!("`{command}`"; command = causes::Command::new(line))
}
