//! The faults of a run as its page names them. Dishonest nodes and lying disks are no steps of the plan, but a
//! reader looks for them among the faults too.

use std::ops::Range;

use crate::faults::spans::Span;
use crate::outcome::Report;
use crate::report::text;
use crate::scenario::RunSpec;

/// Faults that began and ended together.
#[derive(PartialEq)]
pub(super) struct NamedFault {
    pub(super) lasts: Range<u64>,
    pub(super) description: String,
    /// A short name for each of them.
    pub(super) labels: Vec<String>,
}

impl From<&Span> for NamedFault {
    fn from(span: &Span) -> Self {
        NamedFault {
            lasts: span.lasts.clone(),
            description: span.describe(),
            labels: span
                .faults
                .iter()
                .map(|fault| text::label(&fault.clone().into()))
                .collect(),
        }
    }
}

/// All faults that took effect, in the order in which they began.
pub(super) fn all(case: &RunSpec, report: &Report) -> Vec<NamedFault> {
    let mut faults = Vec::from_iter(report.timeline.spans().iter().map(NamedFault::from));
    faults.extend(outside_plan(case, report));
    faults.sort_by_key(|fault| fault.lasts.start);
    faults
}

/// Those that are no steps of the plan. Nothing ends them.
pub(super) fn outside_plan(case: &RunSpec, report: &Report) -> Vec<NamedFault> {
    let mut faults = Vec::new();
    if case.lying_disks {
        faults.push(NamedFault {
            lasts: 0..report.end_ms(),
            description: text::LYING_DISKS.to_owned(),
            labels: vec!["lying disks".to_owned()],
        });
    }

    for (node, how) in case.corrupt_from_start() {
        if let Some(from_ms) = report.timeline.first_misbehaviour_ms(node) {
            faults.push(NamedFault {
                lasts: from_ms..report.end_ms(),
                description: text::misbehaviour(node, how.what),
                labels: vec![format!("corrupt n{node}")],
            });
        }
    }
    faults
}
