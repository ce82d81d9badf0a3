//! Runs a community's scenario for `scenario` and `replay`, prints the result and writes the files.

use std::io;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use terminal::outln;

use super::costs::Costs;
use super::read::load;
use super::settings::Settings;
use super::{Scenario, page, run, sentences, tables};
use crate::harness::run::OutputArgs;
use crate::outcome::Report;
use crate::report::assessment::Assessment;
use crate::report::overwrite;
use crate::report::text;
use crate::report::text::findings::{self, Detail};
use crate::scenario::examples;
use crate::support::output::{can_write, write, write_error};

/// How the calling command reports a run.
pub(crate) struct Output<'a> {
    /// The output options: JSON or text, and the trace.
    pub args: &'a OutputArgs,
    /// Where to write the HTML page, instead of in the results folder.
    pub html: Option<&'a Path>,
    /// Whether to report as `replay` does, with the timeline, or as `scenario` does.
    pub is_replay: bool,
}

/// Returns the folder `NAME-suffix` next to a scenario file.
pub(crate) fn sibling_folder(file: &Path, suffix: &str) -> PathBuf {
    let mut name = file.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{suffix}"));
    file.with_file_name(name)
}

/// Creates a folder, and checks that these files can be written in it and are none of the run's `inputs`.
pub(crate) fn prepare(folder: &Path, names: &[&str], inputs: &[PathBuf]) -> io::Result<()> {
    let remedy = |e: io::Error| io::Error::new(e.kind(), format!("{e}; choose another folder with --out"));
    std::fs::create_dir_all(folder).map_err(|e| remedy(write_error(folder, &e)))?;
    overwrite::check(inputs, names.iter().map(|name| folder.join(name)).collect())?;
    names
        .iter()
        .try_for_each(|name| can_write(Some(&folder.join(name))).map_err(remedy))
}

/// Writes a file of results. Without content, removes that of an earlier run, so that it can't pass for this
/// one's.
pub(crate) fn replace_result(path: &Path, content: &[u8]) -> io::Result<()> {
    if !content.is_empty() {
        write(path, content)
    } else if path.exists() {
        std::fs::remove_file(path).map_err(|e| write_error(path, &e))
    } else {
        Ok(())
    }
}

/// Runs a scenario, and returns whether all checks passed and all expectations are met.
/// The JSON calls the file `name`.
pub(crate) fn execute(
    name: &Path,
    file: &Path,
    settings: &Settings,
    detail: Detail,
    output: &Output,
) -> io::Result<bool> {
    let scenario = load(file, settings).map_err(io::Error::other)?;
    let case = &scenario.case;
    let json = output.args.json;

    let mut folder = settings.out.clone();
    if folder.is_none() && !json {
        folder = Some(sibling_folder(file, "results"));
    }
    let html = match output.html {
        Some(path) => Some(path.to_owned()),
        None => folder.as_ref().map(|folder| folder.join("report.html")),
    };

    // A run can take minutes, so find out first whether its results can be written.
    if let Some(folder) = &folder {
        prepare(folder, &tables::FILES.map(|(name, _)| name), &scenario.inputs)?;
    }
    let mut outputs = Vec::from_iter(html.clone());
    outputs.extend(output.args.log.clone());
    overwrite::check(&scenario.inputs, outputs)?;
    overwrite::check_inputs(&scenario.inputs, settings.fault_free_cache.as_slice())?;
    can_write(html.as_deref())?;

    if !json {
        outln!("{}\n{}\n", case.title, sentences::setting(&scenario));
        scenario.print_warnings();
    }
    let (run, costs) = run::run(&scenario, output.args, settings.fault_free_cache.as_deref())?;

    if let Some(path) = &html {
        write(path, page::page(&scenario, &run, costs.as_ref()))?;
    }
    if let Some(folder) = &folder {
        for (name, table) in tables::FILES {
            let content = costs.as_ref().map(table).transpose()?;
            replace_result(&folder.join(name), &content.unwrap_or_default())?;
        }
    }

    let assessment = Assessment::new(case, &run);
    let ok = assessment.ok;
    if json {
        let object = to_json(name, &scenario, &run, costs.as_ref(), output);
        outln!("{}", assessment.added_to(object));
        return Ok(ok);
    }

    if output.is_replay || !ok {
        outln!("\n{}", text::course(case, &run, None).trim_end());
    }
    outln!("\n{}", findings::sections(&assessment, detail).trim_end());
    if let Some(costs) = &costs {
        print_costs(costs);
    }
    if let Some((folder, html)) = folder.zip(html) {
        let tables = costs.map(|_| format!("{} has the tables. ", folder.display()));
        outln!("\n{}Report: {}", tables.unwrap_or_default(), html.display());
    }
    outln!("{}", assessment.summary());
    Ok(ok)
}

fn to_json(name: &Path, scenario: &Scenario, run: &Report, costs: Option<&Costs>, output: &Output) -> Value {
    let case = &scenario.case;
    let mut warnings = scenario.warnings.clone();
    warnings.extend(examples::warning_of_copy(name));

    let mut object = if output.is_replay {
        json!(run)
    } else {
        json!({"file": name.display().to_string(), "title": case.title, "report": run})
    };
    object["unmet"] = json!(case.unmet(run));
    object["inconclusive"] = json!(case.inconclusive(run));
    object["costs"] = json!(costs);
    object["warnings"] = json!(warnings);
    object["summary"] = json!(costs.map(sentences::summary));
    object["caveats"] = json!(costs.map(sentences::caveats));
    object
}

fn print_costs(costs: &Costs) {
    let members = tables::text(&tables::columns(costs));
    outln!("\n{members}\n{}", sentences::summary(costs).join("\n"));
    if let Some(totals) = &costs.market {
        let market = tables::text(&tables::market_columns(totals, &costs.currency));
        outln!("{}", market.trim_end());
    }
}
