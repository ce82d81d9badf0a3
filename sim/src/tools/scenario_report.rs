//! Prints the result of a scenario, whether it was simulated or ran on real processes.

use std::path::Path;

use serde_json::json;
use server::outln;

use super::findings::{self, Detail};
use super::text_report;
use crate::case::RunSpec;
use crate::case::assessment::Assessment;
use crate::case::run_report::RunReport;
use crate::case::timing::ClusterFile;

/// Prints text or one JSON object, and returns whether the scenario passed.
pub(crate) fn print(
    file: &Path,
    case: &RunSpec,
    run: &RunReport,
    cluster: Option<&ClusterFile>,
    as_json: bool,
    detail: Detail,
) -> bool {
    let assessment = Assessment::new(case, run);
    let file = file.display().to_string();
    let title = &case.title;
    let mut notes = Vec::from_iter(cluster.map(|cluster| cluster.note(false)));
    notes.extend(case.notes(&run.report));
    if as_json {
        outln!(
            "{}",
            assessment.added_to(json!({"file": file, "title": title, "notes": notes, "report": run}))
        );
        return assessment.ok;
    }

    let report = &run.report;
    if report.is_real() {
        outln!("\n{file}: {title} ({:.1} s on real processes)", report.wall_s);
    } else {
        outln!(
            "{file}: {title} ({:.1} virtual seconds in {:.1} s)",
            report.virtual_s,
            report.wall_s
        );
    }
    if !assessment.ok {
        outln!("\n{}", text_report::course(case, report).trim_end());
    } else if !case.about.is_empty() {
        outln!("{}", case.about.trim_end());
    }
    outln!("\n{}", notes.join("\n"));
    outln!("\n{}", findings::render(&assessment, detail));
    assessment.ok
}
