//! `gridseal study --certify`: repeats part of a study in a running cluster, whose nodes compute, seal and sign it.
//!
//! Each trading variant gets its own group of assets and contracts, named after the community and its terms. Nothing else is modified,
//! existing records are checked instead of recreated, and the study is compared with what the nodes have signed.

mod group;
mod proofs;

use std::io::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use clap::Args;
use jiff::civil::Date;
use serde_json::json;
use study::Study;

use super::super::progress::Progress;
use super::super::support::client;
use super::super::support::program_name::{as_called, quoted};
use super::super::table::thousands;
use super::super::{Failure, rules, totals};
use group::Group;
use proofs::Compared;
use server::client::{ApiRequest, Client};
use server::keys::identity;
use server::outln;

/// The rules that know totals and shared contracts.
const RULES: u64 = 2;

#[derive(Debug, Args)]
pub(super) struct Certify {
    /// Have a running cluster compute, seal and sign a day of the study too, and compare: its cluster file, or a node's host:port.
    #[arg(long, value_name = "CLUSTER", conflicts_with = "example")]
    certify: Option<String>,
    /// The day to certify, as 2026-06-01; by default the one on which members delivered most to each other.
    #[arg(long, value_name = "DATE", requires = "certify")]
    day: Option<Date>,
    /// Certify seven days, starting on this date.
    #[arg(long, value_name = "DATE", requires = "certify", conflicts_with = "day")]
    week: Option<Date>,
}

impl Certify {
    /// Does what was asked for, if anything was.
    pub(super) async fn run(&self, study: &Study, out: &Path) -> Result<(), Failure> {
        let Some(cluster) = &self.certify else {
            return Ok(());
        };
        study.check_certifiable()?;
        let all = study.ledger_setups();
        let Some(first) = all.first() else {
            return Err(Failure::Usage(
                "there is nothing to certify: the members neither share nor have agreements".to_owned(),
            ));
        };
        let (day, count) = match (self.week, self.day) {
            (Some(first), _) => (first, 7),
            (None, Some(day)) => (day, 1),
            (None, None) => (study.busiest_day(first.variants[0]), 1),
        };
        let epochs = study.days(day, count).map_err(study::Error::from)?;
        let client = connect(cluster).await?;
        let file = out.join("certificates.ndjson");
        let failed = |error: std::io::Error| Failure::Usage(format!("{}: {error}", file.display()));
        let mut certificates = std::io::BufWriter::new(std::fs::File::create(&file).map_err(failed)?);
        let (mut compared, mut turns) = (Compared::default(), 0);
        let progress = Progress::new("quarter-hours", (epochs.end - epochs.start) * all.len() as u64);
        for books in &all {
            let group = Group::open(&client, study, books).await?;
            let ages: Vec<u64> = group.agreements.iter().map(|agreement| agreement.age).collect();
            let dealt = study.allocations(books, epochs.clone(), &ages)?;
            let own: Vec<u64> = (0..).take(ages.len()).collect();
            let in_tables = study.allocations(books, epochs.clone(), &own)?;
            turns += dealt
                .iter()
                .zip(&in_tables)
                .filter(|(one, other)| one != other)
                .count();
            for (epoch, dealt) in epochs.clone().zip(&dealt) {
                group.book(&client, epoch, dealt).await?;
                for line in group.compare(&client, epoch, dealt, &mut compared).await? {
                    writeln!(certificates, "{line}").map_err(failed)?;
                }
                progress.add(1);
            }
        }
        progress.finish();
        certificates.flush().map_err(failed)?;
        let time = said(study, &epochs);
        let count = thousands(compared.count.into());
        if !compared.differences.is_empty() {
            return Err(Failure::Refused(format!(
                "{time}: {} of {count} quantities differ from the study's:\n  {}",
                compared.different,
                compared.differences.join("\n  ")
            )));
        }
        outln!(
            "\nCertified: {time}. The cluster reproduced the study's figures in all {count} quantities: what each member drew and fed in, what \
             agreements delivered, what was shared, and the CO2."
        );
        if turns > 0 {
            outln!(
                "In {turns} quarter-hours a different seller was served than in the tables: sellers with equal claims take turns by the age of \
                 their agreements, which are younger in the cluster."
            );
        }
        outln!(
            "To check the certificates without the cluster: {}",
            check(cluster, &file, &compared)
        );
        Ok(())
    }
}

/// `12 June 2016 00:00 to 13 June 2016 00:00`
fn said(study: &Study, epochs: &Range<u64>) -> String {
    format!("{} to {}", study.moment(epochs.start), study.moment(epochs.end))
}

/// The cluster that a file or an address names, if it can do this.
async fn connect(named: &str) -> Result<Client, Failure> {
    let file = Path::new(named);
    let nodes = if named.contains(':') && !file.exists() {
        client::addresses(&[named.to_owned()], None)
    } else {
        client::addresses(&[], Some(file))
    };
    let client = totals::connect(nodes?).await?;
    let status = client
        .call(0, &ApiRequest::new("cluster.status", &json!({})))
        .await?;
    let status = status.ok("cluster.status")?;
    let known = &status["rules"];
    if known["in_force"].as_u64() < Some(RULES) {
        return Err(Failure::Refused(format!(
            "this cluster uses rules {}, which don't support shared energy.{}",
            known["in_force"],
            rules::hint(known)
        )));
    }
    Ok(client)
}

/// The command that checks the certificates, by the genesis that is here or beside the cluster's file, if it is the cluster's.
fn check(cluster: &str, file: &Path, compared: &Compared) -> String {
    let places = [
        Path::new("data").to_owned(),
        Path::new(cluster).with_file_name("data"),
    ];
    let is_its = |path: &PathBuf| {
        identity::read_genesis(path).is_ok_and(|genesis| Some(genesis.cluster()) == compared.cluster)
    };
    let genesis = places
        .iter()
        .map(|data| identity::genesis_path(data))
        .find(is_its);
    let genesis = genesis.unwrap_or_else(|| "GENESIS.json".into());
    let path = |path: &Path| quoted(&path.display().to_string());
    as_called(&format!(
        "gridseal verify {} --genesis {}",
        path(file),
        path(&genesis)
    ))
}
