//! `gridseal study --certify`: repeats part of a study in a running cluster, whose nodes compute, seal and
//! sign it.
//!
//! Each trading variant gets its own group of assets and contracts, named after the community and its terms.
//! Nothing else is modified, existing records are checked instead of recreated, and the study is compared
//! with what the nodes have signed. Last, the digest of the manifest is sealed.

use std::ops::Range;
use std::path::{Path, PathBuf};

use causes::{Command, Failure};
use certifier::comparison::Compared;
use certifier::group;
use certifier::results::CERTIFICATES;
use certifier::run::certify;
use clap::Args;
use config::identity;
use formatting::thousands;
use gridseal_client::Connector;
use jiff::civil::Date;
use ledger::Role;
use ledger::state::rules_version::NEWEST;
use protocol::request::cluster;
use session::Session;
use session::rules;
use study::{Certification, Study};
use terminal::outln;

use crate::cli::printed_commands::Printed as _;
use crate::cli::support::{client, meter_client};

/// The first rules version that supports totals and shared contracts.
const RULES: u32 = 2;

#[derive(Debug, Args)]
pub(in crate::cli) struct Certify {
    /// Have a running cluster compute, seal and sign a day of the study too, and compare: its cluster file,
    /// or a node's host:port.
    #[arg(long, value_name = "CLUSTER", conflicts_with = "example")]
    certify: Option<String>,
    /// The day to certify, as 2026-06-01; by default the one on which members delivered most to each other.
    #[arg(long, value_name = "DATE", requires = "certify")]
    day: Option<Date>,
    /// Certify seven days, starting on this date.
    #[arg(long, value_name = "DATE", requires = "certify", conflicts_with = "day")]
    week: Option<Date>,
    /// Certify the whole study.
    #[arg(long, requires = "certify", conflicts_with_all = ["day", "week"])]
    all: bool,
    #[command(flatten)]
    credentials: client::Credentials,
}

impl Certify {
    /// Certifies the study if `--certify` was given.
    pub(super) async fn run(&self, study: &Study, out: &Path, connector: &Connector) -> Result<(), Failure> {
        let Some(cluster) = &self.certify else {
            return Ok(());
        };
        let epochs = self.epochs(study)?;
        // A period that can't be certified is refused before the cluster is asked.
        let mut plan = Certification::new(study, epochs.clone(), NEWEST)?;

        // The ids of all its assets begin with the study's name, and then a hash of the variant.
        let name = plan
            .groups()
            .first()
            .and_then(|group| group.id().rsplit_once(' '));
        let scope = name.map(|(name, _)| format!("{name} *"));
        let mut credentials = self.credentials.clone();
        credentials.needs(Role::Operator, scope.as_deref());

        let (session, in_force) = connect(cluster, &credentials, connector).await?;
        if in_force == RULES {
            plan = Certification::new(study, epochs.clone(), RULES)?;
        }
        for index in 0..plan.groups().len() {
            let ages = group::open(&session, &plan.groups()[index]).await?;
            if plan.adapt_to_ages(index, &ages)? {
                group::open(&session, &plan.groups()[index]).await?;
            }
        }
        // The certificates of an earlier run stay until the new ones are complete.
        let partial = out.join(CERTIFICATES).with_extension("partial");
        let time = describe_period(study, &epochs);
        let certified = certify(&session, &plan, (epochs, &time), out, &partial).await;
        let (compared, digest) = certified.inspect_err(|_| drop(std::fs::remove_file(&partial)))?;

        let firm_notes = plan.firm_agreement_notes();
        let claim = if firm_notes.is_empty() {
            "The cluster reproduced"
        } else {
            "The cluster's seals match"
        };
        outln!(
            "\nCertified: {time}. {claim} the study's figures in all {} quantities: what members drew and fed in, and \
             what they delivered to each other. It has also sealed the digest of the manifest, {digest}.",
            thousands(compared.count.into())
        );
        for note in &firm_notes {
            outln!("{}", formatting::printable(note));
        }
        outln!(
            "To check the results without the cluster: {}",
            check(cluster, out, &compared)
        );
        Ok(())
    }

    /// Returns the period to certify.
    fn epochs(&self, study: &Study) -> Result<Range<u64>, Failure> {
        let trades =
            |(_, outcome): &(_, study::Outcome)| outcome.quarters.iter().any(|quarter| quarter.traded > 0);
        let (day, count) = match (self.week, self.day) {
            _ if self.all => return Ok(study.values.epochs()),
            (Some(first), _) => (first, 7),
            (None, Some(day)) => (day, 1),
            (None, None) => (
                study.busiest_day(study.variants.iter().position(trades).unwrap_or(0)),
                1,
            ),
        };
        Ok(study.days(day, count).map_err(study::Error::from)?)
    }
}

/// Formats a period, as in `12 June 2016 00:00 to 13 June 2016 00:00`.
fn describe_period(study: &Study, epochs: &Range<u64>) -> String {
    format!("{} to {}", study.moment(epochs.start), study.moment(epochs.end))
}

/// Connects to the cluster that a file or an address names, and returns its rules version. Fails if that is
/// too old.
async fn connect(
    named: &str,
    credentials: &client::Credentials,
    connector: &Connector,
) -> Result<(Session, u32), Failure> {
    let file = Path::new(named);
    let nodes = if named.contains(':') && !file.exists() {
        client::addresses(&[named.to_owned()], None, connector)
    } else {
        client::addresses(&[], Some(file), connector)
    };
    let session = meter_client::connect(nodes?, credentials).await?;
    let status = session.fetch(0, &cluster::Status::new()).await?;
    let in_force = status.rules_in_force();
    if in_force < RULES {
        return Err(Failure::refused(format!(
            "this cluster uses rules {in_force}, which don't support shared energy.{}",
            rules::hint(&status.rules).printed()
        )));
    }
    Ok((session, in_force))
}

/// The command that verifies the results. It names this cluster's genesis file if `data` has it, here or
/// beside the cluster file.
fn check(cluster: &str, out: &Path, compared: &Compared) -> String {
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
    Command::new("verify")
        .operand(out.display())
        .option("genesis", genesis.display())
        .printed()
}
