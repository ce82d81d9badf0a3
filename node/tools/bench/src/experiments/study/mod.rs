//! Times `gridseal study` as a child process on generated files, at two sizes, and checks the energy in its
//! results.

mod files;

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use causes::Failure;
use clap::Args;
use serde_json::{Value, json};
use session::idempotency;
use tokio::process::Command;
use tokio::time::{Instant, sleep};

use self::files::{Shape, Town};
use super::Finding;
use crate::cluster::TempDir;

/// The ratio of the two sizes, and of the homes in a wide file to those in the other shapes, which take ten
/// times the bytes.
const RATIO: u32 = 10;
/// Between two samples of the child's memory.
const PAUSE: Duration = Duration::from_millis(10);
const BATTERIES: &str = "[[battery]]\nname = 'home'\nmembers = ['House*']\ncapacity = '6.4 kWh'\npower = '5 kW'\n\
                         efficiency = '95 %'\ncontrol = 'own-bill'\n";
/// The keys that make a store a battery or a tank.
const BATTERY: &str = "efficiency = '95 %'";
const TANK: &str = "serves = 'Pump{member}'";
/// The job that adds lines to the batteries.
const LINES: &str = "lines";
const AUCTION: &str = "[market]\nkind = 'uniform'\nbids = { random = 7 }\n";

/// The options of this experiment.
#[derive(Debug, Clone, Args)]
pub(super) struct StudyOptions {
    /// Time studies of this many homes (by default 1 000) and of a tenth: reading three shapes of files,
    /// sharing, batteries, lines, an auction, flexible loads.
    #[arg(long = "study", value_name = "HOMES", num_args = 0..=1, default_missing_value = "1000", value_parser = clap::value_parser!(u32).range(10..=10_000))]
    pub(super) homes: Option<u32>,
    /// The days that those studies cover.
    #[arg(long, value_name = "DAYS", default_value_t = 365, requires = "homes", value_parser = clap::value_parser!(u32).range(1..=3_660))]
    study_days: u32,
    /// Write their files into this new directory, and keep them.
    #[arg(long, value_name = "DIR", requires = "homes")]
    keep: Option<PathBuf>,
}

/// One study.
struct Job {
    name: &'static str,
    community: String,
}

/// A child process's run time and peak memory.
struct Cost {
    seconds: f64,
    peak_rss: u64,
}

pub(super) async fn run(
    dir: &Path,
    program: &Path,
    homes: u32,
    options: &StudyOptions,
) -> Result<Finding, Failure> {
    let own = dir.join(format!("study-{}", idempotency::random_key()?));
    let root = options.keep.as_ref().unwrap_or(&own);
    std::fs::create_dir(root).map_err(|error| {
        Failure::usage(format!(
            "{}: {error}; expected a new directory in an existing one",
            root.display()
        ))
    })?;
    let _temp = options.keep.is_none().then(|| TempDir(own.clone()));
    let mut rows = Vec::new();
    let mut lines = vec!["seconds, and peak memory".to_owned()];
    for size in [homes / RATIO, homes] {
        for (shape, name, homes) in [
            (Shape::Wide, "wide", size),
            (Shape::Long, "long", size.div_ceil(RATIO)),
            (Shape::Small, "small", size.div_ceil(RATIO)),
        ] {
            let quarters = options.study_days * 96;
            let town = Town { homes, quarters };
            let folder = root.join(format!("{size}-{name}"));
            let (bytes, totals) = generate(town, shape, folder.clone()).await?;
            for job in jobs(town, shape) {
                let label = format!(
                    "{:<15} {homes:>5} homes, {:>6.1} MB",
                    job.name,
                    bytes as f64 / 1e6
                );
                let Cost { seconds, peak_rss } = measure(program, &folder, &job, totals).await?;

                let mut line = format!("{label}: {seconds:6.2} s, {:>4} MiB", peak_rss >> 20);
                let mut row = json!({
                    "job": job.name, "homes": homes, "values": town.values(), "bytes": bytes,
                    "seconds": seconds, "peak_rss_bytes": peak_rss,
                });
                if job.name == LINES {
                    let share = cut_share(&folder.join(LINES))?;
                    line += &format!(", load is cut in {:.0} % of the steps", 100.0 * share);
                    row["cut_share"] = share.into();
                }
                lines.push(line);
                rows.push(row);
            }
        }
    }
    Ok(Finding {
        json: Value::Array(rows),
        text: lines.join("\n    "),
    })
}

/// The studies of one shape of files. A job that measures reading has a single member, so that it computes no
/// trades.
///
/// `sharing` shares energy in proportion to demand, and the others add to that. The lines are overloaded in
/// about a fifth of the quarter-hours, so that their job includes the cutting of load. The last four jobs
/// have stores in the same homes.
fn jobs(town: Town, shape: Shape) -> Vec<Job> {
    let job = |name, community| Job { name, community };
    let read = |name| job(name, town.single_member());
    match shape {
        Shape::Wide => vec![
            read("read-wide"),
            job("sharing", town.community("")),
            job("batteries", town.community(BATTERIES)),
            job(LINES, town.community(&(town.lines() + BATTERIES))),
            job("auction", town.community(AUCTION)),
            job("few-batteries", town.with_stores(BATTERY, "own-bill")),
            job("tanks", town.with_stores(TANK, "own-bill")),
            job("joint-batteries", town.with_stores(BATTERY, "community")),
            job("joint-tanks", town.with_stores(TANK, "community")),
        ],
        Shape::Long => vec![read("read-long")],
        Shape::Small => vec![read("read-small")],
    }
}

fn broken(path: &Path, error: &dyn std::fmt::Display) -> Failure {
    Failure::broken(format!("{}: {error}", path.display()))
}

/// Writes the meter files. Returns their bytes, and the watt-hours used and produced.
async fn generate(town: Town, shape: Shape, folder: PathBuf) -> Result<(u64, [u64; 2]), Failure> {
    let write = move || {
        let bytes = std::fs::create_dir(&folder).and_then(|()| town.write(shape, &folder));
        Ok((bytes.map_err(|error| broken(&folder, &error))?, town.totals()))
    };
    let written = tokio::task::spawn_blocking(write).await;
    written.map_err(|error| Failure::broken(format!("generating meter files: {error}")))?
}

/// Runs a study, whose results must have the `totals` of its files.
async fn measure(program: &Path, folder: &Path, job: &Job, totals: [u64; 2]) -> Result<Cost, Failure> {
    let file = folder.join(job.name).with_extension("toml");
    let results = folder.join(job.name);
    std::fs::write(&file, &job.community).map_err(|error| broken(&file, &error))?;
    let mut command = Command::new(program);
    command.arg("study").arg(&file).arg("--out").arg(&results);
    let cost = time(&mut command, program).await?;
    let members = results.join("members.csv");
    let table = std::fs::read_to_string(&members).map_err(|error| broken(&members, &error))?;
    let found = ["used_wh", "produced_wh"].map(|column| baseline_sum(&table, column));
    if found != totals.map(Some) {
        let message = format!("{found:?} Wh used and produced, but the meter files have {totals:?}");
        return Err(broken(&members, &message));
    }
    Ok(cost)
}

/// Fails with [`Failure::refused`] if the program finds its input invalid.
async fn time(command: &mut Command, program: &Path) -> Result<Cost, Failure> {
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let start = Instant::now();
    let child = command
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| broken(program, &error))?;
    let pid = child.id();
    let mut peak_rss = 0;
    let mut ended = std::pin::pin!(child.wait_with_output());
    let output = loop {
        tokio::select! {
            output = &mut ended => break output.map_err(|error| broken(program, &error))?,
            () = sleep(PAUSE) => peak_rss = pid.and_then(|pid| platform::peak_rss(pid).ok()).unwrap_or(peak_rss),
        }
    };
    let seconds = start.elapsed().as_secs_f64();
    let message = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    match output.status.code() {
        Some(0) => Ok(Cost { seconds, peak_rss }),
        Some(2) => Err(Failure::refused(message)),
        _ => Err(broken(program, &format!("{}: {message}", output.status))),
    }
}

/// Returns the share of the steps in which load was cut, over all variants. The generated names need no
/// quotes.
fn cut_share(results: &Path) -> Result<f64, Failure> {
    let path = results.join("quarters.csv");
    let table = std::fs::read_to_string(&path).map_err(|error| broken(&path, &error))?;
    let mut rows = table.lines();
    let index = (rows.next()).and_then(|head| head.split(',').position(|name| name == "unserved_wh"));
    let index = index.ok_or_else(|| broken(&path, &"the column `unserved_wh` is missing"))?;
    let cut = rows.clone().filter(|row| row.split(',').nth(index) != Some("0"));
    Ok(cut.count() as f64 / rows.count() as f64)
}

/// Adds up a column of `members.csv` over the baseline's rows. The generated names need no quotes.
fn baseline_sum(table: &str, column: &str) -> Option<u64> {
    let mut lines = table.lines();
    let index = lines.next()?.split(',').position(|name| name == column)?;
    let baseline = lines.filter(|line| line.split(',').next() == Some(study::BASELINE));
    baseline
        .map(|line| line.split(',').nth(index)?.parse::<u64>().ok())
        .sum()
}
