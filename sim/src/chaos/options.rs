//! The options of `sim chaos`.

use std::io;
use std::path::PathBuf;

use clap::Args;
use config::Cluster;

use super::binaries;
use super::fault_class::FaultClass;
use crate::report::text::findings::Detail;
use crate::scenario::parameters::read_parameter;

/// The options that a scenario replaces.
const RANDOM_ONLY: [&str; 2] = ["minutes", "clients"];

/// Injects faults into real node processes, with the simulator's clients and checkers.
///
/// Exit codes: 0 all checks passed, 1 a check failed, 2 the run could not be set up. On Ctrl-C it cleans up
/// and exits with 2, without checking anything.
#[derive(Args, Clone, Debug)]
pub(crate) struct Options {
    /// A scenario file or a built-in example. Without one, the seed selects the faults, and a failed run is
    /// saved as failed-chaos-SEED.toml.
    #[arg(conflicts_with_all = RANDOM_ONLY)]
    pub(crate) file: Option<PathBuf>,
    /// A cluster file: how many nodes, and their [timing], [log] and [limits]. Addresses are replaced by free
    /// ones. The default is --nodes nodes, with settings chosen by the seed. A scenario takes only its timing
    /// from the file.
    #[arg(long, value_name = "FILE")]
    pub(super) cluster: Option<PathBuf>,
    /// Lets a scenario take all settings from the cluster file, as random faults do.
    #[arg(long, requires = "cluster")]
    all_settings: bool,
    /// How many nodes, without a cluster file; by default the scenario's, or else 5.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9), conflicts_with = "cluster")]
    pub(super) nodes: Option<u64>,
    /// Replaces a value in the scenario's table `parameters`. May be repeated.
    #[arg(long = "parameter", value_name = "NAME=VALUE", value_parser = read_parameter, requires = "file", conflicts_with_all = RANDOM_ONLY)]
    pub(super) parameters: Vec<(String, String)>,
    /// Minutes until the last fault ends; fractions such as 0.25 are allowed.
    #[arg(long, value_name = "M", default_value_t = 1.0)]
    pub(super) minutes: f64,
    /// Selects the faults, their targets and times, and the clients' requests; by default the scenario's, or
    /// else 1.
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// The number of concurrent clients.
    #[arg(long, default_value_t = 4)]
    pub(super) clients: u64,
    /// A directory for keys, ledgers and logs, empty or new; it is kept. By default a temporary one, which is
    /// kept only if a check failed.
    #[arg(long, value_name = "DIR")]
    pub(super) data: Option<PathBuf>,
    /// The `gridseal` to run; by default the one next to this executable, which `cargo run` builds first.
    /// To mix two releases, name one for single nodes, as in `--gridseal 1,2=old/gridseal`. That of node 1
    /// founds the cluster.
    #[arg(long, value_name = "[NODES=]PATH")]
    pub(super) gridseal: Vec<PathBuf>,
    /// The kinds of random faults, or `all` for every kind that this machine supports. netns, powercut and
    /// fulldisk need root, fsync needs strace, and clock needs faketime. With a scenario, this only connects
    /// the nodes as in such a random run.
    #[arg(
        long,
        value_name = "KINDS",
        value_delimiter = ',',
        default_value = "kill,stop,proxy"
    )]
    pub(super) faults: Vec<String>,
    /// Print one JSON object.
    #[arg(long)]
    pub(super) json: bool,
    /// Writes every request and its outcome to this file, as JSON lines.
    #[arg(long, value_name = "FILE")]
    pub(super) history: Option<PathBuf>,
    /// Writes the HTML report to this file.
    #[arg(long, value_name = "FILE")]
    pub(super) html: Option<PathBuf>,
    /// Lists every guarantee with its evidence, instead of counting them.
    #[arg(long)]
    guarantees: bool,
}

impl Options {
    pub(crate) fn validate(&self) -> io::Result<()> {
        if !(0.0..=60.0 * 24.0 * 7.0).contains(&self.minutes) {
            return Err(invalid(format!(
                "--minutes {}: expected 0 to a week",
                self.minutes
            )));
        }

        let (_, is_all) = FaultClass::parse(&self.faults).map_err(invalid)?;
        if is_all && self.file.is_some() {
            return Err(invalid(
                "--faults all: a scenario names its own faults, so leave this option out".to_owned(),
            ));
        }
        Ok(())
    }

    /// The files that the run reads.
    pub(super) fn inputs(&self) -> Vec<PathBuf> {
        let binaries = self.gridseal.iter().map(|value| binaries::split(value).1);
        self.file
            .iter()
            .chain(&self.cluster)
            .cloned()
            .chain(binaries)
            .collect()
    }

    /// Reads the cluster file if the run uses all of its settings.
    pub(super) fn whole_cluster(&self) -> io::Result<Option<Cluster>> {
        if self.file.is_some() && !self.all_settings {
            return Ok(None);
        }

        self.cluster
            .as_deref()
            .map(Cluster::read)
            .transpose()
            .map_err(|error| invalid(error.to_string()))
    }

    pub(super) fn detail(&self, default: Detail) -> Detail {
        if self.guarantees { Detail::Full } else { default }
    }
}

pub(super) fn invalid(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, what)
}
