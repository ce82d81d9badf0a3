//! Measures `gridseal forward` as a child process that reads standard input: a backlog, and then meters that
//! report every ten seconds.

use std::fmt::Write as _;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, io};

use causes::Failure;
use serde_json::json;
use session::poll::Poll;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::time::{Instant, interval};

use super::Finding;
use super::import::{EPOCHS_A_DAY, FIRST_EPOCH, LABEL, drawn, import, meter, write};
use crate::cluster::{Cluster, Setup, metric_value};

const EPOCH_S: u64 = 900;
/// The live part has this many times the meters of the backlog.
const LIVE_FACTOR: u64 = 10;
/// The epochs before the live part. After them, the forwarder's state no longer grows.
const WARM_UP: u64 = EPOCHS_A_DAY + 6;
/// The seconds between a faulty meter's readings before the live part, which is often enough to fill its
/// state.
const GLITCH_S: usize = 50;

pub(super) async fn run(
    setup: &Setup,
    days: u64,
    meters: u64,
    seconds: Option<Duration>,
) -> Result<Finding, Failure> {
    let broken = |error: io::Error| Failure::broken(error.to_string());
    let epochs = days * EPOCHS_A_DAY;
    let values = days * EPOCHS_A_DAY * meters;
    let import_into = async |cluster: &Cluster, expected| {
        let file = cluster.path("meters.csv");
        write(&file, epochs, meters).map_err(broken)?;
        import(setup, cluster, &file, &[], expected).await
    };
    let import_s = import_into(&Cluster::start(setup).await?, [values, 0, 0]).await?;

    let cluster = Cluster::start(setup).await?;
    let (disk, delivery_s) = backlog(setup, &cluster, epochs, meters).await.map_err(broken)?;
    // The import must find every value in the ledger already.
    import_into(&cluster, [0, values, 0]).await?;
    drop(cluster);

    let live_meters = LIVE_FACTOR * meters;
    let seconds = seconds.map_or(60, |seconds| seconds.as_secs().max(1));
    let measure = async |faulty| {
        let cluster = Cluster::start(setup).await?;
        live(setup, &cluster, [live_meters, faulty], seconds)
            .await
            .map_err(broken)
    };
    let (rss, cores) = measure(0).await?;
    let (glitch_rss, glitch_cores) = measure(live_meters / 10).await?;
    Ok(Finding {
        json: json!({
            "meters": meters, "days": days, "compared": values, "disk_bytes": disk, "delivery_s": delivery_s, "import_s": import_s,
            "live_meters": live_meters, "peak_rss_bytes": rss, "cores": cores,
            "glitch_peak_rss_bytes": glitch_rss, "glitch_cores": glitch_cores,
        }),
        text: format!(
            "{days} day(s) of {meters} meters took up to {:.1} MB of disk, and were delivered after kill -9 in {delivery_s:.1} s (import: \
             {import_s:.1} s); {live_meters} meters that report every ten seconds took {} MB of memory and {cores:.3} of a core, \
             and {} MB and {glitch_cores:.3} while a tenth of them sent only glitches",
            disk as f64 / 1e6,
            rss / 1_000_000,
            glitch_rss / 1_000_000
        ),
    })
}

/// Records a reading every five minutes while no node answers. Returns the folder's largest size, and the
/// seconds to deliver it.
async fn backlog(setup: &Setup, cluster: &Cluster, epochs: u64, meters: u64) -> io::Result<(u64, f64)> {
    let silent = TcpListener::bind("127.0.0.1:0").await?;
    let mut forwarder = Forwarder::start(setup, cluster, meters, &silent.local_addr()?.to_string())?;
    let size = || {
        let files = fs::read_dir(cluster.path("forward-data")).into_iter().flatten();
        files
            .filter_map(|file| Some(file.ok()?.metadata().ok()?.len()))
            .sum::<u64>()
    };
    let mut disk = 0;
    for second in (0..=epochs * EPOCH_S).step_by(300) {
        forwarder.report(0..meters, second).await?;
        disk = disk.max(size());
    }
    forwarder.wait_for("readings_total", forwarder.sent).await?;
    forwarder.child.kill().await?;
    disk = disk.max(size());

    let leader = leader(cluster).await;
    let begun = Instant::now();
    Forwarder::start(setup, cluster, meters, leader)?.finish().await?;
    Ok((disk, begun.elapsed().as_secs_f64()))
}

/// Returns the peak memory and the share of a core, for a period that begins with an epoch and so includes
/// one delivery. The first `faulty` meters send nothing but glitches.
async fn live(
    setup: &Setup,
    cluster: &Cluster,
    [meters, faulty]: [u64; 2],
    seconds: u64,
) -> io::Result<(u64, f64)> {
    let mut forwarder = Forwarder::start(setup, cluster, meters, leader(cluster).await)?;
    let dense = (WARM_UP - 3) * EPOCH_S;
    let start = WARM_UP * EPOCH_S;
    forwarder.faulty = faulty;
    for second in (0..dense).step_by(GLITCH_S).chain((dense..start).step_by(10)) {
        let count = if second >= dense || second % 450 == 0 {
            meters
        } else {
            faulty
        };
        forwarder.report(0..count, second).await?;
    }
    forwarder.wait_for("readings_total", forwarder.sent).await?;
    forwarder
        .wait_for("booked_total", (WARM_UP - 1) * (meters - faulty))
        .await?;
    let pid = forwarder.child.id().unwrap_or(0);
    platform::reset_peak_rss(pid)?;
    let cpu_before = platform::cpu_seconds(pid)?;
    let begun = Instant::now();
    let mut ticks = interval(Duration::from_secs(10).div_f64(meters as f64));
    for number in 0..=seconds * meters / 10 {
        ticks.tick().await;
        forwarder
            .report([number % meters], start + number / meters * 10)
            .await?;
    }
    forwarder.wait_for("readings_total", forwarder.sent).await?;
    let cores = (platform::cpu_seconds(pid)? - cpu_before) / begun.elapsed().as_secs_f64();
    let rss = platform::peak_rss(pid)?;
    forwarder.finish().await?;
    Ok((rss, cores))
}

/// A false value for the reading with this number: mostly noise, and sometimes 0 or a full register.
fn glitch(number: u64) -> u64 {
    let noise = number.wrapping_mul(number).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    [0, 0xff_ffff, noise, noise][(noise % 4) as usize]
}

async fn leader(cluster: &Cluster) -> &str {
    cluster.client.address(cluster.client.leader().await.unwrap_or(0))
}

/// The child process, and the meters that report to it.
struct Forwarder {
    child: Child,
    metrics: String,
    /// Each meter's current epoch, and its register at the start of that.
    registers: Vec<(u64, u64)>,
    /// The number of meters that send nothing but glitches.
    faulty: u64,
    sent: u64,
}

impl Forwarder {
    fn start(setup: &Setup, cluster: &Cluster, meters: u64, node: &str) -> io::Result<Self> {
        let file = cluster.path("forward.toml");
        let metrics = local_cluster::free_address()?;
        let mut text = format!("metrics = '{metrics}'\n");
        for number in 0..meters {
            let _ = writeln!(
                text,
                "[[meter]]\nid = '{}'\ntopic = 'meter/{number}'\nunit = 'Wh'\nmax_kw = 100\ntime = 'time'\n\
                 registers = [{{ direction = 'drawn', path = 'total', label = '{LABEL}' }}]",
                meter(number)
            );
        }
        fs::write(&file, text)?;
        let mut command = Command::new(&setup.program);
        command
            .args(["forward", "--node", node])
            .arg(file)
            .env("RUST_LOG", "off");
        if setup.tls {
            command.arg("--ca").arg(cluster.path("https.key"));
        }
        let child = command.stdin(Stdio::piped()).kill_on_drop(true).spawn()?;
        Ok(Forwarder {
            child,
            metrics,
            registers: vec![(FIRST_EPOCH, 1_000_000); meters as usize],
            faulty: 0,
            sent: 0,
        })
    }

    /// Sends these meters' readings for a second after the start of the first epoch.
    async fn report(&mut self, numbers: impl IntoIterator<Item = u64>, second: u64) -> io::Result<()> {
        let time = FIRST_EPOCH * EPOCH_S + second;
        let meters = self.registers.len() as u64;
        let mut lines = String::new();
        for number in numbers {
            let (epoch, wh) = &mut self.registers[number as usize];
            while *epoch < time / EPOCH_S {
                *wh += drawn(*epoch, number, meters);
                *epoch += 1;
            }
            let total = if number < self.faulty {
                glitch(self.sent)
            } else {
                *wh + drawn(*epoch, number, meters) * (time % EPOCH_S) / EPOCH_S
            };
            let _ = writeln!(lines, r#"meter/{number} {{"time":{time},"total":{total}}}"#);
            self.sent += 1;
        }
        self.child
            .stdin
            .as_mut()
            .ok_or(io::ErrorKind::BrokenPipe)?
            .write_all(lines.as_bytes())
            .await
    }

    async fn wait_for(&self, metric: &str, least: u64) -> io::Result<()> {
        let read = async || {
            let mut stream = TcpStream::connect(&self.metrics).await.ok()?;
            let mut page = String::new();
            stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await.ok()?;
            stream.read_to_string(&mut page).await.ok()?;
            metric_value(&page, &format!("gridseal_forward_{metric} "))
        };
        let poll = Poll::new(Duration::from_millis(200), Duration::from_secs(300));
        while read().await < Some(least) {
            if !poll.again().await {
                return Err(io::Error::other(format!(
                    "the forwarder's {metric} stays below {least}"
                )));
            }
        }
        Ok(())
    }

    /// Ends the input, and waits until everything is delivered.
    async fn finish(mut self) -> io::Result<()> {
        let status = self.child.wait().await?;
        status
            .success()
            .then_some(())
            .ok_or_else(|| io::Error::other(format!("the forwarder failed ({status})")))
    }
}
