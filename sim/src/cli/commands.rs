//! The subcommands of `sim` and their arguments.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use checkers::coverage;
use clap::Args;
use serde_json::json;

use crate::cli::bench::{self, BenchArgs};
use crate::clients::history_file;
use crate::community;
use crate::community::Settings;
use crate::harness::run::{ActionLogs, OutputArgs};
use crate::harness::{disaster, raft_only, scenario};
use crate::outcome::run_report::RunReport;
use crate::report::assessment::Assessment;
use crate::report::text::findings::Detail;
use crate::report::text::{self, scenario_report};
use crate::report::{html, overwrite};
use crate::scenario::examples::Source;
use crate::scenario::timing::ClusterFile;
use crate::scenario::{RunSpec, SealChoice};
use crate::search::explore::{self, ExploreArgs};
use crate::search::shrink::ShrinkArgs;
use crate::search::{mutants, sweep};
pub use crate::support::output::can_write;
use crate::support::program;
use server::outln;

/// Arguments that select a seeded run.
#[derive(Args, Clone, Debug)]
pub struct SeedArgs {
    /// The seed, which determines the whole run.
    #[arg(long)]
    pub seed: u64,
    /// Number of nodes; by default 3 to 7, chosen by the seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=9))]
    pub nodes: Option<u64>,
    /// Virtual seconds of changing faults. From 10 on, `run` then keeps the last ones in force for
    /// another 55.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub virtual_s: u64,
    /// Injects no faults during the workload. The final checks of `gridseal-sim run` still cut power, as in
    /// most runs.
    #[arg(long)]
    pub calm: bool,
    /// Makes every disk acknowledge syncs without performing them, which the checkers should detect.
    #[arg(long)]
    pub lying_disks: bool,
    /// Output options.
    #[command(flatten)]
    pub output: OutputArgs,
}

impl SeedArgs {
    fn case(&self, parties: bool) -> RunSpec {
        let nodes = self.nodes.unwrap_or_else(|| RunSpec::founders(self.seed));
        let mut case = if parties {
            RunSpec::of_parties(self.seed, self.nodes, self.virtual_s * 1_000)
        } else {
            RunSpec::of_seed(self.seed, nodes, self.virtual_s * 1_000)
        };
        case.lying_disks = self.lying_disks;
        if self.calm {
            case.rough = false;
            case.corrupt.clear();
            case.steps.clear();
        }
        case
    }
}

/// Arguments of `sim run`.
#[derive(Args, Clone, Debug)]
pub struct RunArgs {
    /// The seed and its options.
    #[command(flatten)]
    pub seed: SeedArgs,
    /// Adds a node that joins 3 to 9 s into the workload; in most seeds it is then promoted and its key is
    /// rotated.
    #[arg(long)]
    pub joiner: bool,
    /// Runs a cluster that three parties founded jointly: roles, signing clients, private reads and TLS.
    #[arg(long, conflicts_with = "joiner")]
    pub parties: bool,
    /// Enables the named planted bug and continues after the first violation. Needs the build that
    /// `gridseal-sim mutants` makes.
    #[arg(long)]
    pub plant: Option<String>,
    /// Writes an HTML report with a timeline to this file.
    #[arg(long)]
    pub html: Option<PathBuf>,
}

impl RunArgs {
    pub(crate) fn validate(&self) -> io::Result<()> {
        self.seed.output.filter()?;
        mutants::check_names(self.plant.as_slice())?;
        self.case().map(drop)
    }

    fn case(&self) -> io::Result<RunSpec> {
        let mut case = self.seed.case(self.parties);
        if self.joiner {
            let mut plan = case.plan();
            plan.add_joiner(case.seed, case.nodes);
            if plan.joiners() == case.joiners() {
                let seed = case.seed;
                let what = format!(
                    "--joiner: with seed {seed} the node would join after the end; increase --virtual-s"
                );
                return Err(io::Error::other(what));
            }
            case.steps = plan.steps;
        }
        if !self.seed.calm {
            case = case.with_steady_phase();
        }
        Ok(case)
    }
}

/// Arguments of `sim disaster`.
#[derive(Args, Clone, Debug)]
pub struct DisasterArgs {
    /// The seed, which determines the whole run.
    #[arg(long)]
    pub seed: u64,
    /// Number of nodes; by default 3 to 5, chosen by the seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(3..=9))]
    pub nodes: Option<u64>,
    /// Virtual seconds until partitions and crashes end.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub virtual_s: u64,
    /// Output options.
    #[command(flatten)]
    pub output: OutputArgs,
}

/// Arguments of `sim replay`.
#[derive(Args, Clone, Debug)]
pub struct ReplayArgs {
    /// The case file, or the name of a built-in example.
    pub file: PathBuf,
    /// Enables the named planted bug and continues after the first violation. Needs the build that
    /// `gridseal-sim mutants` makes.
    #[arg(long)]
    pub plant: Option<String>,
    /// Writes an HTML report with a timeline to this file.
    #[arg(long)]
    pub html: Option<PathBuf>,
    /// Output options.
    #[command(flatten)]
    pub output: OutputArgs,
    /// Options for a scenario with a community.
    #[command(flatten)]
    pub community: community::Options,
}

impl ReplayArgs {
    pub(crate) fn validate(&self) -> io::Result<()> {
        self.output.filter()?;
        mutants::check_names(self.plant.as_slice())
    }
}

/// Arguments of `sim scenario`.
#[derive(Args, Clone, Debug)]
pub struct ScenarioArgs {
    /// Scenario files, or names of built-in examples, which `gridseal-sim --example` lists.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Prints one JSON object per file.
    #[arg(long)]
    pub json: bool,
    /// Writes an HTML report with a timeline to this file; needs a single scenario.
    #[arg(long)]
    pub html: Option<PathBuf>,
    /// Options for a scenario with a community.
    #[command(flatten)]
    pub community: community::Options,
}

/// More arguments of `sim scenario`. A new field in the public [`ScenarioArgs`] would break struct literals.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ScenarioOptions {
    /// Writes every event to this file, including the nodes' log lines; needs a single scenario.
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// A cluster file, whose `network` and `[timing]` replace the scenario's.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Like --out, but a scenario without a community ignores it. The Python package passes it, because it
    /// doesn't read the scenario.
    #[arg(long, hide = true, conflicts_with = "out")]
    community_out: Option<PathBuf>,
}

impl ScenarioArgs {
    /// Refuses the options that need a single scenario, if there are several.
    pub(crate) fn validate(
        &self,
        options: &ScenarioOptions,
        settings: &Settings,
        has_history: bool,
    ) -> io::Result<()> {
        if self.files.len() == 1 {
            return Ok(());
        }
        if *settings != Settings::default() || self.community != community::Options::default() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, COMMUNITY_OPTIONS));
        }
        if self.html.is_some() || options.log.is_some() || has_history {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "--html, --log and --history need exactly one scenario",
            ));
        }
        Ok(())
    }
}

/// Runs a case and writes the HTML report if requested. After a violation, the run continues for a while so
/// that one of `expected_checkers` can fire.
fn run_case(
    case: &RunSpec,
    expected_checkers: &[&str],
    output: &OutputArgs,
    html: Option<&Path>,
    in_text: ActionLogs,
) -> io::Result<RunReport> {
    can_write(html)?;

    let logs = if html.is_some() {
        ActionLogs::Shown
    } else {
        in_text
    };
    let run = output.record_with(case.seed, logs, || scenario::run_spec(case, expected_checkers))?;
    if let Some(path) = html {
        html::write(path, case, &run)?;
    }
    Ok(run)
}

/// Refuses to write a case's log, page or history over one of `files`, or over a file of its programs or
/// meters.
fn protect_inputs(
    case: &RunSpec,
    files: &[&PathBuf],
    output: &OutputArgs,
    html: Option<&PathBuf>,
) -> io::Result<()> {
    let mut inputs = Vec::from_iter(files.iter().copied().cloned());
    inputs.extend(case.input_files());
    overwrite::check(&inputs, output.log.iter().chain(html).cloned().collect())
}

/// What the text of a seeded run lists besides its summary.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct Listing {
    /// Lists every guarantee with its evidence, and the nodes' newest blocks around each fault.
    #[arg(long)]
    guarantees: bool,
    /// Lists the counters of what happened, which --json always has.
    #[arg(long)]
    counters: bool,
}

/// Prints the report of a seeded run, and returns whether it passed.
fn print(run: &RunReport, json: bool, listing: Listing) -> bool {
    let detail = if listing.guarantees {
        Detail::Full
    } else {
        Detail::Brief
    };
    if json {
        outln!(
            "{}",
            Assessment::strict(&RunSpec::default(), run).added_to(json!(run))
        );
    } else {
        outln!("{}", run.to_text(detail, listing.counters).trim_end());
    }
    run.report.ok
}

/// Enables the named planted bug, if any, and returns the checkers that should detect it.
fn plant(name: Option<&String>) -> io::Result<&'static [&'static str]> {
    let planted = name.map(|name| mutants::plant(name)).transpose();
    let planted = planted.map_err(io::Error::other)?;
    Ok(planted.map_or(&[][..], |mutant| mutant.expected))
}

/// `sim run`.
pub fn run(args: &RunArgs) -> io::Result<bool> {
    run_with(args, Listing::default())
}

pub(crate) fn run_with(args: &RunArgs, listing: Listing) -> io::Result<bool> {
    let case = args.case()?;
    let expected_checkers = plant(args.plant.as_ref())?;
    let output = &args.seed.output;
    let run = run_case(
        &case,
        expected_checkers,
        output,
        args.html.as_deref(),
        ActionLogs::Hidden,
    )?;
    Ok(print(&run, output.json, listing))
}

/// `sim raft`.
pub fn raft(args: &SeedArgs) -> io::Result<bool> {
    raft_with(args, Listing::default())
}

pub(crate) fn raft_with(args: &SeedArgs, listing: Listing) -> io::Result<bool> {
    let case = args.case(false);
    let run = args.output.record(case.seed, || raft_only::run_spec(&case))?;
    Ok(print(&run, args.output.json, listing))
}

/// `sim disaster`.
pub fn disaster(args: &DisasterArgs) -> io::Result<bool> {
    disaster_with(args, Listing::default())
}

pub(crate) fn disaster_with(args: &DisasterArgs, listing: Listing) -> io::Result<bool> {
    let run = || disaster::run(args.seed, args.nodes, args.virtual_s * 1_000);
    Ok(print(
        &args.output.record(args.seed, run)?,
        args.output.json,
        listing,
    ))
}

/// `sim mutants`: prints each verdict as soon as it is known.
pub fn mutants(args: &mutants::Options) -> io::Result<bool> {
    let outcome = mutants::run(args, |verdict| {
        if args.json {
            eprintln!("{verdict}")
        } else {
            outln!("{verdict}")
        }
    })?;
    if args.json {
        outln!("{}", json!(outcome.verdicts));
    } else {
        outln!("{outcome}");
    }
    Ok(outcome.ok())
}

const COMMUNITY_OPTIONS: &str = "--seed, --nodes and --parameter need exactly one scenario; --variant, --day, --fault-length, --bid-seed, --gate, --grace and --out need exactly one with a [community]";

const COMMUNITY_TIMING: &str = "--cluster needs a scenario without a [community]: a community's quarter-hour lasts only seconds, so your timeouts would cost it far more than they really do";

/// Reads a scenario without a community.
fn load(file: &Path, options: &community::Options, settings: &Settings) -> io::Result<RunSpec> {
    let mut options = options.clone();
    let mut settings = settings.clone();
    let parameters = std::mem::take(&mut settings.parameters);
    let mut case =
        RunSpec::load_with(file, options.overrides.nodes.take(), &parameters).map_err(io::Error::other)?;
    case.seed = options.overrides.seed.take().unwrap_or(case.seed);

    // Whatever wasn't taken above needs a community.
    if settings != Settings::default() || options != community::Options::default() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, COMMUNITY_OPTIONS));
    }
    Ok(case)
}

/// Sends the results of a built-in example to the working directory, because its own folder is temporary.
fn community_options(
    name: &Path,
    source: &Source,
    given: &community::Options,
    json: bool,
) -> community::Options {
    let mut options = given.clone();
    if source.is_built_in() && !json {
        options
            .out
            .get_or_insert_with(|| community::sibling_folder(name, "results"));
    }
    options
}

/// `sim sweep`.
pub(crate) fn sweep(mut args: sweep::SweepArgs, grid: &sweep::Grid) -> io::Result<bool> {
    let name = args.file.clone();
    let source = Source::open(&name)?;
    if source.is_built_in() {
        args.out
            .get_or_insert_with(|| community::sibling_folder(&args.file, "sweep"));
        args.file.clone_from(&source.file);
    }
    sweep::run_grid(&args, &name, grid)
}

/// `sim explore`.
pub fn explore(args: &ExploreArgs) -> io::Result<bool> {
    let found = explore::run(
        args,
        if args.disasters {
            disaster::STATES
        } else if args.parties {
            coverage::PARTIES
        } else {
            coverage::STATES
        },
    )?;
    if args.json {
        outln!("{}", json!(found));
    } else {
        outln!("{found}");
    }
    Ok(found.ok)
}

/// `sim shrink`. Returns `false` after a successful shrink, because the minimized case still fails.
pub fn shrink(args: &ShrinkArgs) -> io::Result<bool> {
    let source = args.file.as_deref().map(Source::open).transpose()?;
    let args = ShrinkArgs {
        file: source.as_ref().map(|source| source.file.clone()),
        ..args.clone()
    };
    if args.file.as_deref().is_some_and(community::is_scenario) {
        let what =
            "a scenario with a [community] can't be shrunk; narrow its `hours` and remove faults instead";
        return Err(io::Error::other(what));
    }
    let Some((minimized, out)) = args.shrink()? else {
        outln!("all checks passed: nothing to shrink");
        return Ok(true);
    };
    let run = run_case(&minimized, &[], &OutputArgs::default(), None, ActionLogs::Hidden)?;
    outln!("{}", text::render_with(&minimized, &run, Detail::Summary));
    outln!(
        "\nwritten to {}; `{} scenario {}` fails until the bug is mended",
        out.display(),
        program::name(),
        formatting::shell_word(&out.display().to_string())
    );
    Ok(run.report.ok && minimized.unmet(&run.report).is_empty())
}

/// `sim replay`.
pub fn replay(args: &ReplayArgs) -> io::Result<bool> {
    replay_with(args, &Settings::default(), Detail::Summary, None)
}

pub(crate) fn replay_with(
    args: &ReplayArgs,
    settings: &Settings,
    detail: Detail,
    follows: Option<SealChoice>,
) -> io::Result<bool> {
    let source = Source::open(&args.file)?;
    if community::is_scenario(&source.file) {
        plant(args.plant.as_ref())?;
        let output = community::Output {
            args: &args.output,
            html: args.html.as_deref(),
            is_replay: true,
        };
        let options = community_options(&args.file, &source, &args.community, args.output.json);
        return community::execute_with(&args.file, &source.file, &options, settings, detail, &output);
    }
    let mut case = load(&source.file, &args.community, settings)?;
    case.follows = follows;
    protect_inputs(&case, &[&source.file], &args.output, args.html.as_ref())?;
    let expected_checkers = plant(args.plant.as_ref())?;

    let in_text = if args.output.json {
        ActionLogs::Hidden
    } else {
        ActionLogs::Shown
    };
    let run = run_case(
        &case,
        expected_checkers,
        &args.output,
        args.html.as_deref(),
        in_text,
    )?;
    let assessment = Assessment::strict(&case, &run);
    if args.output.json {
        let mut object = assessment.added_to(json!(run));
        object["notes"] = json!(case.notes(&run.report));
        object["unmet"] = json!(case.unmet(&run.report));
        object["inconclusive"] = json!(case.inconclusive(&run.report));
        outln!("{object}");
    } else {
        outln!("{}", text::render_with(&case, &run, detail).trim_end());
    }
    Ok(assessment.ok)
}

/// `sim scenario`. All files are validated before the first one runs.
pub fn scenario(args: &ScenarioArgs) -> io::Result<bool> {
    scenario_with(
        args,
        &ScenarioOptions::default(),
        &Settings::default(),
        Detail::Summary,
    )
}

pub(crate) fn scenario_with(
    args: &ScenarioArgs,
    options: &ScenarioOptions,
    settings: &Settings,
    detail: Detail,
) -> io::Result<bool> {
    args.validate(options, settings, history_file::is_recording())?;
    let output = OutputArgs {
        log: options.log.clone(),
        ..OutputArgs::with_json(args.json)
    };
    let cluster = options.cluster.as_deref().map(ClusterFile::read).transpose()?;
    let is_community = |source: &Source| match community::is_scenario(&source.file) {
        true if cluster.is_some() => Err(io::Error::new(io::ErrorKind::InvalidInput, COMMUNITY_TIMING)),
        is_community => Ok(is_community),
    };
    if let [name] = &args.files[..] {
        let source = Source::open(name)?;
        if !is_community(&source)? {
            let mut case = load(&source.file, &args.community, settings)?;
            case.timing = cluster.as_ref().map(|cluster| cluster.timing).or(case.timing);
            let files = Vec::from_iter(options.cluster.iter().chain([&source.file]));
            protect_inputs(&case, &files, &output, args.html.as_ref())?;
            let run = run_case(&case, &[], &output, args.html.as_deref(), ActionLogs::Hidden)?;
            return Ok(scenario_report::print(
                name,
                &case,
                &run,
                Vec::from_iter(cluster.as_ref().map(|cluster| cluster.note(false))),
                args.json,
                detail,
            ));
        }
        let mut community = community_options(name, &source, &args.community, args.json);
        community.out = options.community_out.clone().or(community.out);
        let output = community::Output {
            args: &output,
            html: args.html.as_deref(),
            is_replay: false,
        };
        return community::execute_with(name, &source.file, &community, settings, detail, &output);
    }
    for name in &args.files {
        let source = Source::find(name)?;
        if is_community(&source)? {
            drop(community::load(&source.file, args.community.overrides).map_err(io::Error::other)?)
        } else {
            drop(load(&source.file, &args.community, settings)?)
        }
    }
    let mut failed = Vec::new();
    for file in &args.files {
        // Each scenario gets its own process, so that it runs exactly as it would alone.
        let mut child = Command::new(std::env::current_exe()?);
        child
            .arg("scenario")
            .arg(file)
            .args((detail == Detail::Full).then_some("--guarantees"))
            .args(args.json.then_some("--json"));
        if let Some(cluster) = &options.cluster {
            child.arg("--cluster").arg(cluster);
        }
        if !child.status()?.success() {
            failed.push(file.display().to_string());
        }
    }
    if !args.json {
        match failed.len() {
            0 => outln!("all {} scenarios passed", args.files.len()),
            n => outln!(
                "{n} of {} scenarios FAILED: {}",
                args.files.len(),
                failed.join(", ")
            ),
        }
    }
    Ok(failed.is_empty())
}

/// `sim bench`.
pub fn bench(args: &BenchArgs) -> io::Result<bool> {
    let mut speeds = Vec::new();
    for clients in &args.clients {
        let speed = bench::run(args, *clients)?;
        if !args.json {
            outln!("{speed}");
        }
        speeds.push(speed);
    }
    if args.json {
        outln!("{}", json!(speeds));
    }
    Ok(speeds.iter().all(|speed| speed.ok))
}
