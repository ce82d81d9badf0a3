//! Measures a final `gridseal community bill`, beside `gridseal bill` for each member on the same cluster.
//!
//! The commands are child processes. The invoices are verified, and their energy is compared with the meter
//! file.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::path::Path;
use std::process::Stdio;

use causes::{Failure, at};
use clap::Args;
use community::Invoice;
use serde::Deserialize;
use serde_json::json;
use tokio::process::Command;
use tokio::time::Instant;

use super::Finding;
use super::import::{EPOCHS_A_DAY, FIRST_EPOCH, archived};
use crate::cluster::{Cluster, Setup};
use crate::population::mixed;

/// The billed month, which begins with [`FIRST_EPOCH`].
const MONTH: &str = "2015-01";

/// The options of this experiment.
#[derive(Debug, Clone, Args)]
pub(super) struct BillingOptions {
    /// Time a community's final billing run for this many members (by default 200), beside a loop over
    /// `gridseal bill`.
    #[arg(long = "billing", value_name = "MEMBERS", num_args = 0..=1, default_missing_value = "200", value_parser = clap::value_parser!(u64).range(2..=10_000))]
    pub(super) members: Option<u64>,
    /// The days that it bills.
    #[arg(long, value_name = "DAYS", default_value_t = 30, requires = "members", value_parser = clap::value_parser!(u64).range(1..=31))]
    billing_days: u64,
    /// The members that the loop bills; its figures are extrapolated to all. 0 leaves the loop out.
    #[arg(long, value_name = "MEMBERS", default_value_t = 8, requires = "members")]
    billing_sample: u64,
}

/// The part of the output of `community bill --json` that is checked.
#[derive(Deserialize)]
struct Report {
    invoices: Vec<Invoice>,
}

/// What a member drew and fed in, in Wh. Every fourth feeds in from 8:00 to 16:00.
fn metered(epoch: u64, member: u64) -> [u64; 2] {
    let random = mixed(epoch * 10_000 + member);
    if member.is_multiple_of(4) && (32..64).contains(&(epoch % EPOCHS_A_DAY)) {
        [0, 1 + random % 999]
    } else {
        [1 + random % 300, 0]
    }
}

pub(super) async fn run(setup: &Setup, members: u64, options: &BillingOptions) -> Result<Finding, Failure> {
    let cluster = Cluster::start(setup).await?;
    let days = options.billing_days;
    let dir = cluster.path("");
    let shared = write(&dir, members, days).map_err(at(&dir))?;
    let time = async |line: &str| timed(&setup.program, &dir, line).await;
    let (apply_s, _) = time("community apply community.toml").await?;
    let (import_s, _) = time("community import").await?;
    archived(&cluster).await?;
    let import_peak = cluster.peak_rss()?;
    cluster.reset_peak_rss()?;

    let (seconds, report) = time(&format!("community bill --month {MONTH} --final --json")).await?;
    let peak = cluster.peak_rss()?;
    let report: Report = serde_json::from_slice(&report)
        .map_err(|error| Failure::broken(format!("the output of `community bill`: {error}")))?;
    let billed: i64 = report
        .invoices
        .iter()
        .map(|invoice| invoice.energy.from_community)
        .sum();
    if billed != shared.cast_signed() {
        return Err(Failure::broken(format!(
            "the invoices have {billed} Wh from the community, but the file implies {shared}"
        )));
    }
    let (verify_s, _) = time(&format!("verify invoices/{MONTH} --genesis data/genesis.json")).await?;
    let proof = largest_proof(&dir.join("invoices").join(MONTH)).map_err(at(&dir))?;
    let mut finding = Finding {
        json: json!({
            "members": members, "days": days, "seconds": seconds, "proof_bytes": proof, "peak_rss_bytes": peak, "shared_wh": shared,
            "verify_seconds": verify_s, "apply_seconds": apply_s, "import_seconds": import_s, "import_peak_rss_bytes": import_peak,
        }),
        text: format!(
            "{members} members and {days} days billed in {seconds:.1} s and verified in {verify_s:.1} s; the largest proof has {} kB, \
             and a node needed {} MiB (before: apply {apply_s:.1} s, import {import_s:.1} s and {} MiB)",
            proof / 1000,
            peak >> 20,
            import_peak >> 20
        ),
    };

    let sample = options.billing_sample.min(members);
    let mut all_s = 0.0;
    for member in 0..sample {
        let (one_s, _) = time(&format!(
            "bill bench/member/H{member} --month {MONTH} --wait --out H{member}"
        ))
        .await?;
        all_s += one_s * members as f64 / sample as f64;
    }
    if sample > 0 {
        let proof = largest_proof(&dir).map_err(at(&dir))?;
        finding.json["loop"] = json!({"sampled": sample, "seconds": all_s, "proof_bytes": proof});
        finding.text += &format!(
            "; a loop over `gridseal bill` takes {all_s:.1} s (extrapolated from {sample} members), {:.1} times as long, with proofs of {} kB",
            all_s / seconds,
            proof / 1000
        );
    }
    Ok(finding)
}

/// Writes the community file and its meter file, and returns the Wh that the members can share.
fn write(dir: &Path, members: u64, days: u64) -> io::Result<u64> {
    let mut community = format!(
        "name = 'bench'\ntime_zone = 'UTC'\ncurrency = 'EUR'\n\
         files = [{{ path = 'meters.csv', layout = {{ counter = false, columns = {{ start = 'start', '*_load_Wh' = {{}}, '*_pv_Wh' = {{}} }} }} }}]\n\
         [operation]\nfrom = '{MONTH}-01'\nuntil = '{MONTH}-{days:02}'\n\
         [[tariff]]\nname = 'standard'\nbuy = '30 ct'\nsell = '7 ct'\nmonthly_community = '2 EUR'\nvat = '19 %'\nvat_community = '19 %'\n\
         [sharing]\nkey = 'dynamic'\nprice = 'supply-demand'\nvat = true\n"
    );
    let mut out = BufWriter::new(File::create(dir.join("meters.csv"))?);
    write!(out, "start")?;
    for member in 0..members {
        let direction = if member.is_multiple_of(4) { "both" } else { "drawn" };
        community += &format!(
            "[[member]]\nname = 'H{member}'\nmeters = [{{ id = 'H{member}', direction = '{direction}' }}]\n"
        );
        write!(out, ",H{member}_load_Wh")?;
        if member.is_multiple_of(4) {
            write!(out, ",H{member}_pv_Wh")?;
        }
    }
    let mut shared = 0;
    for epoch in FIRST_EPOCH..FIRST_EPOCH + days * EPOCHS_A_DAY {
        write!(out, "\n{}", epoch.cast_signed() * meters::EPOCH_SECONDS)?;
        let mut demand = 0;
        let mut supply = 0;
        for member in 0..members {
            let [drawn, fed_in] = metered(epoch, member);
            demand += drawn;
            supply += fed_in;
            write!(out, ",{drawn}")?;
            if member.is_multiple_of(4) {
                write!(out, ",{fed_in}")?;
            }
        }
        shared += u64::min(demand, supply);
    }
    writeln!(out)?;
    out.flush()?;
    fs::write(dir.join("community.toml"), community)?;
    Ok(shared)
}

/// Runs the program in `dir`, and returns its seconds and standard output.
async fn timed(program: &Path, dir: &Path, line: &str) -> Result<(f64, Vec<u8>), Failure> {
    eprintln!("  gridseal {line}");
    let mut command = Command::new(program);
    command
        .args(line.split(' '))
        .current_dir(dir)
        .env_remove("GRIDSEAL_KEY")
        .env_remove("GRIDSEAL_TOKEN");
    let begun = Instant::now();
    let output = command
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .map_err(at(program))?;
    let seconds = begun.elapsed().as_secs_f64();
    if output.status.success() {
        Ok((seconds, output.stdout))
    } else {
        Err(Failure::broken(format!(
            "`{line}` failed: {}",
            String::from_utf8_lossy(&output.stderr)
        )))
    }
}

fn largest_proof(folder: &Path) -> io::Result<u64> {
    fs::read_dir(folder)?.try_fold(0, |largest: u64, entry| {
        let entry = entry?;
        if entry.file_name().to_string_lossy().ends_with(".proof.json") {
            Ok(largest.max(entry.metadata()?.len()))
        } else {
            Ok(largest)
        }
    })
}
