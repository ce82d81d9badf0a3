//! Prints the result of a scenario, whether it was simulated or ran on real processes.

use std::path::Path;

use serde_json::json;
use terminal::outln;

use super::findings::{self, Detail};
use crate::outcome::Report;
use crate::report::assessment::Assessment;
use crate::report::text;
use crate::scenario::{RunSpec, examples};

/// Prints text or one JSON object, and returns whether the scenario passed. `notes` are about the run's
/// options.
pub(crate) fn print(
    file: &Path,
    case: &RunSpec,
    report: &Report,
    mut notes: Vec<String>,
    as_json: bool,
    detail: Detail,
) -> bool {
    let assessment = Assessment::new(case, report);
    let mut warnings = case.warnings();
    warnings.extend(examples::warning_of_copy(file));
    let file = file.display().to_string();
    let title = &case.title;
    notes.extend(case.notes(report));
    notes.extend(case.advice());
    if as_json {
        let object =
            json!({"file": file, "title": title, "notes": notes, "warnings": warnings, "report": report});
        outln!("{}", assessment.added_to(object));
        return assessment.ok;
    }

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
        outln!("\n{}", text::course(case, report, None).trim_end());
    } else if !case.about.is_empty() {
        outln!("{}", case.about.trim_end());
    }
    if !notes.is_empty() {
        outln!("\n{}", notes.join("\n"));
    }
    outln!("\n{}", findings::render(&assessment, detail));
    assessment.ok
}
