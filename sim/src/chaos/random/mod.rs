//! `sim chaos` without a file: draws a scenario, runs it, and saves it if it fails.

mod counters;
mod draw;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use config::{Cluster, Timing};
use serde_json::json;
use terminal::{errln, outln};

use super::fault_class::FaultClass;
use super::options::{Options, invalid};
use super::scenario::{self, Outcome};
use super::testbed::Testbed;
use crate::faults::syntax;
use crate::report::assessment::Assessment;
use crate::report::overwrite;
use crate::report::text::findings::Detail;
use crate::report::text::scenario_report;
use crate::scenario::RunSpec;
use crate::scenario::settings::NodeSettings;
use crate::scenario::timing::OwnTiming;
use crate::support::{output, program};

/// Runs random faults, prints the report, and returns whether all checks passed.
pub(super) async fn main(options: &Options) -> io::Result<bool> {
    let given = options.whole_cluster()?;
    let mut case = calm_scenario(options, given.as_ref())?;
    let file = PathBuf::from(format!("failed-chaos-{}.toml", case.seed));
    overwrite::check(&options.inputs(), vec![file.clone()])?;

    let mut testbed = Testbed::new(options, &case).await?;
    let faults = draw::faults(
        case.seed,
        case.nodes,
        case.duration_ms,
        &testbed.classes,
        &testbed.proxied,
    );
    case.steps = syntax::steps(&faults);

    let mut outcome = scenario::run(&case, given, &mut testbed, options).await?;
    counters::add_to(&mut outcome.result);

    let mut saved = None;
    if let Some(kept) = &outcome.kept {
        let save = |file: PathBuf| {
            let command = replay_command(&file, options, &testbed);
            output::replace(&file, &scenario_text(&case, &command))?;
            errln!("the scenario is saved; to inject its faults again, run\n  {command}");
            if let Err(error) = RunSpec::load(&file, None, &[]) {
                errln!("warning: this run exceeds a limit of scenarios, so edit the file first: {error}");
            }
            io::Result::Ok(file)
        };
        // The working directory may be read-only.
        saved = Some(save(file.clone()).or_else(|_| save(kept.join(&file)))?);
    }

    Ok(print(&case, &outcome, &testbed, saved.as_deref(), options))
}

/// The scenario without its faults. It states its timing, because a fault of a line would otherwise select
/// `"wan"`.
fn calm_scenario(options: &Options, given: Option<&Cluster>) -> io::Result<RunSpec> {
    let seed = options.seed.unwrap_or(1);
    let duration_ms = Duration::from_secs_f64(options.minutes * 60.0).as_millis() as u64;
    let mut case = RunSpec {
        title: format!("Random faults of seed {seed}"),
        seed,
        nodes: options.nodes.unwrap_or(5),
        clients: options.clients,
        duration_ms: duration_ms.max(1_000),
        timing: Some(OwnTiming(Timing::default())),
        settings: NodeSettings::Drawn,
        ..RunSpec::default()
    };
    let Some(given) = given else { return Ok(case) };

    // The clients assume that node ids count up from 1.
    let ids = Vec::from_iter(given.nodes.iter().map(|node| node.id));
    case.nodes = ids.len() as u64;
    if ids.iter().copied().ne(1..=case.nodes) {
        return Err(invalid(format!(
            "the ids of the nodes are {ids:?}: expected 1 to {}",
            case.nodes
        )));
    }

    case.timing = Some(OwnTiming(given.timing));
    case.settings = NodeSettings::Default;
    Ok(case)
}

/// The command that runs a saved scenario with the options that a file can't hold.
fn replay_command(file: &Path, options: &Options, testbed: &Testbed) -> String {
    let mut words = vec!["chaos".to_owned(), file.display().to_string()];
    if testbed.proxied.len() < testbed.layout.binaries.len() {
        words.extend(["--faults".to_owned(), class_names(testbed).join(",")]);
    }
    if let Some(cluster) = &options.cluster {
        words.extend([
            "--cluster".to_owned(),
            cluster.display().to_string(),
            "--all-settings".to_owned(),
        ]);
    }
    for binary in &options.gridseal {
        words.extend(["--gridseal".to_owned(), binary.display().to_string()]);
    }

    format!("{} {}", program::name(), formatting::shell_words(&words))
}

fn scenario_text(case: &RunSpec, command: &str) -> String {
    format!(
        "# This command injects the same faults again, but the operating system's scheduling will differ:\n#   {}\n{}",
        command.replace(char::is_control, "?"),
        case.to_toml()
    )
}

fn class_names(testbed: &Testbed) -> Vec<String> {
    testbed.classes.iter().map(FaultClass::to_string).collect()
}

fn print(
    case: &RunSpec,
    outcome: &Outcome,
    testbed: &Testbed,
    saved: Option<&Path>,
    options: &Options,
) -> bool {
    let result = &outcome.result;
    let mut notes = testbed.notes.clone();
    if !options.json {
        let counts = result.counts.iter().map(|(what, n)| format!("{what} {n}"));
        notes.push(format!("Kinds of faults: {}.", class_names(testbed).join(", ")));
        notes.push(format!("Counters: {}.", Vec::from_iter(counts).join(", ")));
        return scenario_report::print(
            Path::new("chaos"),
            case,
            result,
            notes,
            false,
            options.detail(Detail::Brief),
        );
    }

    let unavailable = testbed
        .unavailable
        .iter()
        .map(|(class, why)| (class.to_string(), why));
    notes.extend(case.notes(result));

    let assessment = Assessment::new(case, result);
    let mut object = assessment.added_to(json!(result));
    object["trace"] = json!(null);
    object["faults"] = json!(class_names(testbed));
    object["unavailable"] = json!(BTreeMap::from_iter(unavailable));
    object["notes"] = json!(notes);
    object["kept"] = json!(outcome.kept.as_deref().map(Path::to_string_lossy));
    object["saved"] = json!(saved.map(Path::to_string_lossy));
    outln!("{object}");
    assessment.ok
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_file_is_the_scenario_that_ran_and_real_processes_accept_it() {
        for seed in (0..200).chain([u64::MAX]) {
            let nodes = 1 + seed % 9;
            let faults = draw::faults(seed, nodes, 60_000, &FaultClass::ALL, &[nodes]);
            let case = RunSpec {
                seed,
                nodes,
                duration_ms: 60_000,
                timing: Some(OwnTiming(Timing::default())),
                steps: syntax::steps(&faults),
                ..RunSpec::default()
            };

            let text = scenario_text(&case, "a path\nwith two lines");
            assert_eq!(RunSpec::parse("saved.toml", &text).as_ref(), Ok(&case), "{text}");
            assert_eq!(scenario::supported::check(&case), Ok(()), "{text}");
            assert!(
                !text.contains("do = \"start\""),
                "each fault has its `for`: {text}"
            );
        }
    }
}
