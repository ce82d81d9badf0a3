//! The subcommands of `sim` and their arguments.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use checkers::Checker;
use checkers::coverage;
use clap::Args;
use serde_json::json;
use terminal::outln;

use crate::cli::bench::{self, BenchArgs};
use crate::clients::history_file;
use crate::community;
use crate::community::Settings;
use crate::harness::run::{ActionLogs, OutputArgs};
use crate::harness::{disaster, raft_only, scenario};
use crate::outcome::Report;
use crate::report::assessment::Assessment;
use crate::report::text::findings::Detail;
use crate::report::text::{self, scenario_report};
use crate::report::{html, overwrite};
use crate::scenario::examples::Source;
use crate::scenario::timing::ClusterFile;
use crate::scenario::{RunSpec, SealChoice};
use crate::search::explore::{self, ExploreArgs};
use crate::search::shrink::ShrinkArgs;
use crate::search::{explore_scenario, mutants, sweep};
use crate::support::output::can_write;
use crate::support::program;

/// The option of the commands whose run has clients.
#[derive(Args, Clone, Debug)]
pub(super) struct History {
    /// Writes every request and its outcome to this file, as JSON lines; needs a single run.
    #[arg(id = "history", long = "history", value_name = "FILE")]
    file: Option<PathBuf>,
}

impl History {
    pub(super) fn record(&self, command: impl FnOnce() -> io::Result<bool>) -> io::Result<bool> {
        history_file::record(self.file.as_deref(), command)
    }
}

/// The option of the commands that run a scenario file.
#[derive(Args, Clone, Copy, Debug)]
struct Guarantees {
    /// Lists every guarantee with its evidence, instead of counting them.
    #[arg(long)]
    guarantees: bool,
}

impl Guarantees {
    fn detail(self) -> Detail {
        if self.guarantees {
            Detail::Full
        } else {
            Detail::Summary
        }
    }
}

/// Improves the error for a user who gives a scenario to a command that runs a seed.
#[derive(Args, Clone, Debug)]
struct NoFile {
    #[arg(hide = true, value_name = "FILE", value_parser = refuse_file)]
    _file: Option<String>,
}

fn refuse_file(file: &str) -> Result<String, String> {
    let name = program::name();
    let file = formatting::shell_word(file);
    Err(format!(
        "this command draws its faults from --seed; to run a scenario, use `{name} scenario {file}`"
    ))
}

/// Arguments that select a seeded run.
#[derive(Args, Clone, Debug)]
pub(crate) struct SeedArgs {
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
    #[command(flatten)]
    listing: Listing,
    #[command(flatten)]
    _no_file: NoFile,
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
pub(crate) struct RunArgs {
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
    #[command(flatten)]
    pub(super) history: History,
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
pub(crate) struct DisasterArgs {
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
    #[command(flatten)]
    listing: Listing,
    #[command(flatten)]
    _no_file: NoFile,
    #[command(flatten)]
    pub(super) history: History,
}

/// Arguments of `sim replay`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReplayArgs {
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
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    guarantees: Guarantees,
    #[command(flatten)]
    pub(super) history: History,
    /// Adds the stages of an epoch's seal to the JSON. `exhaust --steps` uses it.
    #[arg(long, hide = true, value_name = "EPOCH", require_equals = true)]
    follow_seal: Option<Option<u64>>,
}

impl ReplayArgs {
    pub(crate) fn validate(&self) -> io::Result<()> {
        self.output.filter()?;
        mutants::check_names(self.plant.as_slice())
    }
}

/// Arguments of `sim scenario`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ScenarioArgs {
    /// Scenario files, or names of built-in examples, which `gridseal-sim --example` lists.
    #[arg(required = true)]
    pub files: Vec<PathBuf>,
    /// Prints one JSON object per file.
    #[arg(long)]
    pub json: bool,
    /// Writes an HTML report with a timeline to this file; needs a single scenario.
    #[arg(long)]
    pub html: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    guarantees: Guarantees,
    #[command(flatten)]
    pub(super) history: History,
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
    pub(crate) fn validate(&self) -> io::Result<()> {
        if self.files.len() == 1 {
            return Ok(());
        }
        if self.settings != Settings::default() {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, COMMUNITY_OPTIONS));
        }
        if self.html.is_some() || self.log.is_some() || self.history.file.is_some() {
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
    expected_checkers: &[Checker],
    output: &OutputArgs,
    html: Option<&Path>,
    in_text: ActionLogs,
) -> io::Result<Report> {
    can_write(html)?;

    let logs = if html.is_some() {
        ActionLogs::Shown
    } else {
        in_text
    };
    let run = output.record(case.seed, logs, || scenario::run(case, expected_checkers))?;
    if let Some(path) = html {
        html::write(path, case, &run)?;
    }
    Ok(run)
}

/// Refuses to write a case's log, page or history over one of `files`, over a file of its programs or
/// meters, or over any file that no run has written.
fn protect_files(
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
#[derive(Args, Clone, Copy, Debug)]
struct Listing {
    /// Lists every guarantee with its evidence, and the nodes' newest blocks around each fault.
    #[arg(long)]
    guarantees: bool,
    /// Lists the counters of what happened, which --json always has.
    #[arg(long)]
    counters: bool,
}

/// Prints the report of a seeded run, and returns whether it passed.
fn print(run: &Report, json: bool, listing: Listing) -> bool {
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
    run.ok
}

/// Enables the named planted bug, if any, and returns the checkers that should detect it.
fn plant(name: Option<&String>) -> io::Result<&'static [Checker]> {
    let planted = name.map(|name| mutants::plant(name)).transpose();
    let planted = planted.map_err(io::Error::other)?;
    Ok(planted.map_or(&[][..], |mutant| mutant.expected))
}

/// `sim run`.
pub(crate) fn run(args: &RunArgs) -> io::Result<bool> {
    let case = args.case()?;
    let expected_checkers = plant(args.plant.as_ref())?;
    let output = &args.seed.output;
    protect_files(&case, &[], output, args.html.as_ref())?;
    let run = run_case(
        &case,
        expected_checkers,
        output,
        args.html.as_deref(),
        ActionLogs::Hidden,
    )?;
    Ok(print(&run, output.json, args.seed.listing))
}

/// `sim raft`.
pub(crate) fn raft(args: &SeedArgs) -> io::Result<bool> {
    let case = args.case(false);
    protect_files(&case, &[], &args.output, None)?;
    let run = args.output.run(case.seed, || raft_only::run(&case))?;
    Ok(print(&run, args.output.json, args.listing))
}

/// `sim disaster`.
pub(crate) fn disaster(args: &DisasterArgs) -> io::Result<bool> {
    overwrite::check(&[], Vec::from_iter(args.output.log.clone()))?;
    let run = || disaster::run(args.seed, args.nodes, args.virtual_s * 1_000);
    Ok(print(
        &args.output.run(args.seed, run)?,
        args.output.json,
        args.listing,
    ))
}

/// `sim mutants`: prints each verdict as soon as it is known.
pub(crate) fn mutants(args: &mutants::Options) -> io::Result<bool> {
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
fn load(file: &Path, settings: &Settings) -> io::Result<RunSpec> {
    let mut settings = settings.clone();
    let parameters = std::mem::take(&mut settings.parameters);
    let mut case = RunSpec::load(file, settings.nodes.take(), &parameters).map_err(io::Error::other)?;
    case.seed = settings.seed.take().unwrap_or(case.seed);

    // Whatever wasn't taken above needs a community.
    if settings != Settings::default() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, COMMUNITY_OPTIONS));
    }
    Ok(case)
}

/// Sends the results of a built-in example to the working directory, because its own folder is temporary.
fn community_settings(name: &Path, source: &Source, given: &Settings, json: bool) -> Settings {
    let mut settings = given.clone();
    if source.is_built_in() && !json {
        settings
            .out
            .get_or_insert_with(|| community::sibling_folder(name, "results"));
    }
    settings
}

/// `sim sweep`.
pub(crate) fn sweep(mut args: sweep::SweepArgs) -> io::Result<bool> {
    let name = args.file.clone();
    let source = Source::open(&name)?;
    if source.is_built_in() {
        args.out
            .get_or_insert_with(|| community::sibling_folder(&args.file, "sweep"));
        args.file.clone_from(&source.file);
    }
    sweep::run(&args, &name)
}

/// `sim explore`.
pub(crate) fn explore(args: &ExploreArgs) -> io::Result<bool> {
    if let Some(file) = &args.file {
        return explore_scenario::run(file, args);
    }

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
pub(crate) fn shrink(args: &ShrinkArgs) -> io::Result<bool> {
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
    outln!("{}", text::render(&minimized, &run, Detail::Summary));
    outln!(
        "\nwritten to {}; `{} scenario {} --html run.html` repeats the failure and shows it",
        out.display(),
        program::name(),
        formatting::shell_word(&out.display().to_string())
    );
    Ok(run.ok && minimized.unmet(&run).is_empty())
}

/// `sim replay`.
pub(crate) fn replay(args: &ReplayArgs) -> io::Result<bool> {
    let detail = args.guarantees.detail();
    let source = Source::open(&args.file)?;
    if community::is_scenario(&source.file) {
        plant(args.plant.as_ref())?;
        let output = community::Output {
            args: &args.output,
            html: args.html.as_deref(),
            is_replay: true,
        };
        let settings = community_settings(&args.file, &source, &args.settings, args.output.json);
        return community::execute(&args.file, &source.file, &settings, detail, &output);
    }
    let mut case = load(&source.file, &args.settings)?;
    case.follows = args.follow_seal.map(SealChoice::of);
    protect_files(&case, &[&source.file], &args.output, args.html.as_ref())?;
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
        object["notes"] = json!(case.notes(&run));
        object["unmet"] = json!(case.unmet(&run));
        object["inconclusive"] = json!(case.inconclusive(&run));
        outln!("{object}");
    } else {
        outln!("{}", text::render(&case, &run, detail).trim_end());
    }
    Ok(assessment.ok)
}

/// `sim scenario`. All files are validated before the first one runs.
pub(crate) fn scenario(args: &ScenarioArgs) -> io::Result<bool> {
    let detail = args.guarantees.detail();
    let output = OutputArgs {
        log: args.log.clone(),
        ..OutputArgs::with_json(args.json)
    };
    let cluster = args.cluster.as_deref().map(ClusterFile::read).transpose()?;
    let is_community = |source: &Source| match community::is_scenario(&source.file) {
        true if cluster.is_some() => Err(io::Error::new(io::ErrorKind::InvalidInput, COMMUNITY_TIMING)),
        is_community => Ok(is_community),
    };
    if let [name] = &args.files[..] {
        let source = Source::open(name)?;
        if !is_community(&source)? {
            let mut case = load(&source.file, &args.settings)?;
            case.timing = cluster.as_ref().map(|cluster| cluster.timing).or(case.timing);
            let files = Vec::from_iter(args.cluster.iter().chain([&source.file]));
            protect_files(&case, &files, &output, args.html.as_ref())?;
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
        let mut settings = community_settings(name, &source, &args.settings, args.json);
        settings.out = args.community_out.clone().or(settings.out);
        let output = community::Output {
            args: &output,
            html: args.html.as_deref(),
            is_replay: false,
        };
        return community::execute(name, &source.file, &settings, detail, &output);
    }
    for name in &args.files {
        let source = Source::find(name)?;
        if is_community(&source)? {
            drop(community::load(&source.file, &args.settings).map_err(io::Error::other)?)
        } else {
            drop(load(&source.file, &args.settings)?)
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
        if let Some(cluster) = &args.cluster {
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
pub(crate) fn bench(args: &BenchArgs) -> io::Result<bool> {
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
