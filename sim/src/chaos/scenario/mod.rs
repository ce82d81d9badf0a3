//! Runs a scenario on real processes, and reports it as the simulator would.

mod disk_faults;
mod effect;
mod links;
mod processes;
mod run;
mod steps;
pub(super) mod supported;
mod watch;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::{Cluster, identity};
use terminal::errln;

use self::run::Run;
use super::options::{Options, invalid};
use super::testbed::Testbed;
use crate::clients::workload::OwnTrade;
use crate::community;
use crate::harness::cluster::ClusterSetup;
use crate::outcome::Report;
use crate::report::assessment::Assessment;
use crate::report::text::findings::Detail;
use crate::report::text::scenario_report;
use crate::report::{html, overwrite};
use crate::scenario::RunSpec;
use crate::scenario::examples::Source;
use crate::scenario::settings::NodeSettings;
use crate::scenario::timing::ClusterFile;

pub(super) struct Outcome {
    pub(super) result: Report,
    /// The data directory, if the run failed.
    pub(super) kept: Option<PathBuf>,
}

/// Runs a scenario file or a built-in example, prints the report, and returns whether it passed.
pub(super) async fn main(name: &Path, options: &Options) -> io::Result<bool> {
    let cluster_file = options.cluster.as_deref().map(ClusterFile::read).transpose()?;
    let mut case = load(name, options)?;
    overwrite::check(&case.input_files(), Vec::from_iter(options.html.clone()))?;
    case.seed = options.seed.unwrap_or(case.seed);
    case.timing = cluster_file.as_ref().map(|file| file.timing).or(case.timing);

    let given = options.whole_cluster()?;
    let mut notes = Vec::new();
    if given.is_some() {
        case.settings = NodeSettings::Default;
        notes.push("The nodes have the settings of the cluster file.".to_owned());
    } else {
        notes.extend(cluster_file.map(|file| file.note(false)));
    }

    let mut testbed = Testbed::new(options, &case).await?;
    let outcome = run(&case, given, &mut testbed, options).await?;

    notes.append(&mut testbed.notes);
    Ok(scenario_report::print(
        name,
        &case,
        &outcome.result,
        notes,
        options.json,
        options.detail(Detail::Summary),
    ))
}

/// Reads the scenario, and refuses it unless real processes can do all of it.
fn load(name: &Path, options: &Options) -> io::Result<RunSpec> {
    let refusal = |why: String| invalid(format!("{}: {why}", name.display()));

    let source = Source::open(name)?;
    if community::is_scenario(&source.file) {
        return Err(refusal(supported::refusal("a `[community]`")));
    }

    let case = RunSpec::load(&source.file, options.nodes, &options.parameters).map_err(io::Error::other)?;
    supported::check(&case).map_err(refusal)?;
    Ok(case)
}

/// Runs a scenario and writes its page. The nodes have the `given` settings, or else those that the simulator
/// would use.
pub(super) async fn run(
    case: &RunSpec,
    given: Option<Cluster>,
    testbed: &mut Testbed,
    options: &Options,
) -> io::Result<Outcome> {
    let cluster = match given {
        Some(given) => given,
        None => {
            ClusterSetup::new(case, &BTreeSet::new(), Arc::default())
                .map_err(io::Error::other)?
                .cluster
        }
    };
    let (nodes, network) = testbed.start(&cluster).await?;

    let run = Run {
        case,
        is_random: options.file.is_none(),
        testbed,
        cluster,
        genesis: identity::load_genesis(&testbed.layout.data).map_err(io::Error::other)?,
        history: Arc::default(),
        services: Arc::default(),
        trade: case.trade.as_ref().map(OwnTrade::new),
        seen: RefCell::default(),
    };
    let result = run.execute(nodes, network, !options.json).await?;

    let mut kept = None;
    if !Assessment::new(case, &result).ok {
        if let Err(error) = testbed.layout.write_history(&run.history.lock()) {
            errln!("warning: can't write history.txt: {error}");
        }
        kept = Some(testbed.keep());
        errln!(
            "logs, ledgers and history.txt are kept in {}",
            testbed.layout.data.display()
        );
    }
    if let Some(path) = &options.html {
        html::write(path, case, &result)?;
    }
    Ok(Outcome { result, kept })
}
