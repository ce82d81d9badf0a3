//! `sim exhaust`: holds every small topology until the cluster has had time to settle, one child process
//! each. With `--steps`, it runs [`steps`] instead.
//!
//! Each run is an ordinary scenario with the ordinary checkers, so a failure can be replayed and shrunk like
//! any other.

mod deadlines;
mod page;
mod scenario;
mod single_cell;
mod steps;
mod summary;
mod topology;

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use parking_lot::Mutex;
use terminal::outln;

use self::scenario::Template;
use self::single_cell::WriteCommand;
use self::summary::{Run, Summary};
use self::topology::{Extras, Topology};
use crate::report::overwrite;
use crate::scenario::examples::Source;
use crate::scenario::parameters::read_parameter;
use crate::scenario::timing::ClusterFile;
use crate::scenario::{RunSpec, SealChoice};
use crate::search::child::{self, CaseOutcome};
use crate::support::output::{self, can_write, write_error};
use crate::support::progress::Counter;

/// Arguments of `sim exhaust`.
#[derive(Args, Clone, Debug)]
pub(crate) struct Arguments {
    /// A scenario file or a built-in example, whose trade, workload or program runs in every topology.
    /// Without one, a client at each node reports and seals the trades of two PPAs.
    file: Option<PathBuf>,
    /// Number of voters, from 3 to 5; by default that of the cluster file, or else the scenario's.
    #[arg(long, required_unless_present_any = ["file", "cluster"], value_parser = clap::value_parser!(u64).range(3..=5))]
    nodes: Option<u64>,
    /// A cluster file, whose `network`, `[timing]` and number of nodes replace the scenario's.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Replaces a value in the scenario's table `parameters`. May be repeated.
    #[arg(long = "parameter", value_name = "NAME=VALUE", value_parser = read_parameter, requires = "file")]
    parameters: Vec<(String, String)>,
    /// Also tries each topology with one node that is dead, paused or undiallable, loses large packets, or
    /// has a hung or slow disk.
    #[arg(long)]
    node_faults: bool,
    /// Also tries the patterns in which nodes refuse each other's connections, as behind a router or a
    /// firewall.
    #[arg(long)]
    refusals: bool,
    /// Runs only these topologies, named as in the report, such as `cut12-cut13,cut12-hung1`.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    only: Vec<String>,
    /// Follows one seal of the scenario's trade instead, and injects faults at each of its steps. By default,
    /// that is the seal of the first epoch after epoch 1 in which a PPA delivers.
    #[arg(long, value_name = "EPOCH", require_equals = true, requires = "file", conflicts_with_all = ["only", "node_faults", "refusals"])]
    steps: Option<Option<u64>>,
    /// Writes the scenario of one run instead of searching, into the working directory or --out. The page of
    /// --html has this command for each run.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["only", "html", "json"])]
    write: Option<String>,
    /// The seed of every run; by default the scenario's, or else 1.
    #[arg(long)]
    seed: Option<u64>,
    /// Writes an HTML page that draws each topology with its result, or has the table of --steps, to this
    /// file.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// The folder to which each failing run is written as a scenario; by default `failed-topologies`, or
    /// `failed-steps` with --steps.
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
    /// Number of parallel runs; by default one per core.
    #[arg(long, default_value_t = child::cores(), value_parser = clap::value_parser!(u64).range(1..=256))]
    jobs: u64,
    /// Timeout of one run, in real seconds.
    #[arg(long, default_value_t = 600)]
    limit_s: u64,
    /// Enables the named planted bug. Needs the build that `gridseal-sim mutants` makes.
    #[arg(long)]
    plant: Option<String>,
    /// Prints one JSON object.
    #[arg(long)]
    json: bool,
}

impl Arguments {
    pub(crate) fn validate(&self) -> io::Result<()> {
        if let Some(voters) = self.nodes {
            self.chosen_topologies(voters)?;
        }
        crate::search::mutants::check_names(self.plant.as_slice())
    }

    fn topologies(&self, template: &Template) -> io::Result<Vec<Topology>> {
        let voters = template.case().nodes;
        if !self.only.is_empty() {
            return self.chosen_topologies(voters);
        }

        let extras = Extras {
            node_faults: self.node_faults,
            refusals: self.refusals,
        };
        let distinct = template.distinct_nodes();
        let all = Topology::all(voters, extras);
        Ok(all
            .iter()
            .flat_map(|topology| topology.numberings(&distinct))
            .collect())
    }

    /// Those of `--only`.
    fn chosen_topologies(&self, voters: u64) -> io::Result<Vec<Topology>> {
        let mut chosen = Vec::new();
        for name in &self.only {
            let Some(topology) = Topology::named(voters, name) else {
                let what = format!(
                    "--only: `{name}` is not a topology of {voters} voters; expected a name from the report, such as `intact` or `cut12`"
                );
                return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
            };
            if !chosen.contains(&topology) {
                chosen.push(topology);
            }
        }
        Ok(chosen)
    }

    fn out(&self) -> &Path {
        let default = if self.write.is_some() {
            ""
        } else if self.steps.is_some() {
            "failed-steps"
        } else {
            "failed-topologies"
        };
        self.out.as_deref().unwrap_or(Path::new(default))
    }

    /// Refuses outputs that can't be written or would replace an input. `names` are those of the scenarios
    /// that may be saved.
    fn check_outputs(&self, case: &RunSpec, names: impl Iterator<Item = String>) -> io::Result<()> {
        let mut inputs = Vec::from_iter(self.file.iter().chain(&self.cluster).cloned());
        inputs.extend(case.input_files());
        let mut outputs = Vec::from_iter(self.html.clone());
        outputs.extend(names.map(|name| self.out().join(name)));
        overwrite::check(&inputs, outputs)?;

        can_write(self.html.as_deref())?;
        if self.out().exists() && !self.out().is_dir() {
            let what = format!("--out: {} is a file; expected a folder", self.out().display());
            return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
        }
        Ok(())
    }

    /// Writes a case to the file `draft`, and replays it in a child process with these further options.
    fn replay(&self, case: &RunSpec, draft: &Path, options: &[String]) -> io::Result<CaseOutcome> {
        std::fs::write(draft, case.to_toml()).map_err(|error| write_error(draft, &error))?;

        let mut arguments = vec![OsString::from("replay"), draft.into()];
        arguments.extend(self.plant.iter().flat_map(|bug| ["--plant".into(), bug.into()]));
        arguments.extend(options.iter().map(OsString::from));
        let limit = Duration::from_secs(self.limit_s);
        let outcome = child::run_case(&std::env::current_exe()?, &arguments, limit)?;

        match outcome.outcome.refusal() {
            Some(refusal) => Err(io::Error::other(format!("the run of `{}` {refusal}", case.title))),
            None => Ok(outcome),
        }
    }

    /// Keeps the scenario of a run that failed.
    fn save(&self, case: &RunSpec, file: &Path) -> io::Result<()> {
        std::fs::create_dir_all(self.out()).map_err(|error| write_error(file, &error))?;
        output::write(file, case.to_toml_for(file))
    }

    /// Runs each item in parallel, and counts the `items` and their failures on standard error.
    fn run_all<I: Send, T: Send>(
        &self,
        items: Vec<I>,
        noun: &str,
        run_one: impl Fn(I) -> io::Result<T> + Sync,
        has_failed: impl Fn(&T) -> bool + Sync,
    ) -> io::Result<Vec<T>> {
        let total = items.len();
        let counts = Mutex::new((0, 0));
        let counter = Counter::new();
        let show = |(done, failed): (usize, usize)| {
            counter.show(format!("{done} of {total} {noun}, {failed} failed"))
        };
        show((0, 0));

        child::each(items, usize::try_from(self.jobs).unwrap_or(1), |item| {
            let run = run_one(item)?;
            let mut counts = counts.lock();
            *counts = (counts.0 + 1, counts.1 + usize::from(has_failed(&run)));
            show(*counts);
            Ok(run)
        })
    }

    /// Runs one topology from a file in `drafts`, and keeps its scenario if it fails.
    fn run_one(&self, template: &Template, topology: Topology, drafts: &Path) -> io::Result<Run> {
        let name = file_name(&topology);
        let mut case = template.scenario(&topology);
        let outcome = self.replay(&case, &drafts.join(&name), &[])?;

        let run = Run::new(template, &case, topology, outcome, self.out().join(name));
        if let Some((_, file)) = &run.failure {
            deadlines::remove_excused(&mut case, &run.deadlines);
            case.expect.extend(run.lacks.clone());
            self.save(&case, file)?;
        }
        Ok(run)
    }
}

/// The name of a topology's scenario file.
fn file_name(topology: &Topology) -> String {
    format!("{}-voters-{}.toml", topology.voters, topology.name())
}

fn write_topology(args: &Arguments, template: &Template, name: &str) -> io::Result<bool> {
    let Some(topology) = Topology::named(template.case().nodes, name) else {
        return Err(single_cell::unknown(name, "cut12"));
    };
    single_cell::write(args, &template.scenario(&topology), &file_name(&topology))
}

/// Runs all topologies, prints the summary, and returns whether all passed. Progress goes to standard error.
pub(crate) fn run(args: &Arguments) -> io::Result<bool> {
    let cluster = args.cluster.as_deref().map(ClusterFile::read).transpose()?;
    let source = args.file.as_deref().map(Source::open).transpose()?;
    let file = source.as_ref().map(|source| source.file.as_path());
    let template = Template::new(file, cluster.as_ref(), args.nodes, args.seed, &args.parameters)?;
    let drafts = tempfile::Builder::new().prefix("gridseal-exhaust-").tempdir()?;
    if let Some(epoch) = args.steps {
        return steps::run(args, &template, SealChoice::of(epoch), drafts.path());
    }
    if let Some(name) = &args.write {
        return write_topology(args, &template, name);
    }

    let topologies = args.topologies(&template)?;
    args.check_outputs(template.case(), topologies.iter().map(file_name))?;

    // The child processes' own announcements are not shown.
    template.case().print_source_notes();
    template
        .case()
        .programs
        .iter()
        .for_each(crate::clients::program::announce);
    let run_one = |topology| args.run_one(&template, topology, drafts.path());
    let summary = Summary {
        template: &template,
        runs: args.run_all(topologies, "topologies", run_one, |run| run.failure.is_some())?,
    };

    if args.json {
        outln!("{}", summary.to_json());
    } else {
        outln!("{summary}");
    }
    if let Some(path) = &args.html {
        output::write(path, page::render(&summary, &WriteCommand::of(args)))?;
    }
    Ok(summary.is_ok())
}
