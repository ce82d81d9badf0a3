//! Names each fault and each failure in a strip above the panels, and shades the panels below it.

use std::ops::Range;

use checkers::wording::list;

use super::canvas::{Anchor, Canvas, LEFT, PURPLE, RED, RIGHT, label_width};
use super::gap::Gap;
use crate::faults::moments::Moments;
use crate::report::html::failures::{Failure, When};
use crate::report::html::named_faults::NamedFault;
use crate::report::text::findings::shortened;

const ROW_HEIGHT: f64 = 24.0;
/// The space between two strips in a row.
const MARGIN: f64 = 8.0;
/// With more faults than this, as in a random run, all get short names, so that they need fewer rows.
const MAX_DESCRIBED: usize = 8;
/// So does a fault with a longer description.
const MAX_DESCRIPTION_CHARS: usize = 110;
/// The short names that fit into one strip.
const MAX_NAMES: usize = 5;
/// The longest name of a failure that fits into the picture.
const MAX_FAILURE_CHARS: usize = 125;

#[derive(Clone, Copy)]
enum Subject<'a> {
    Fault(&'a NamedFault),
    Failure(&'a Failure),
}

impl Subject<'_> {
    fn lasts(self) -> Range<u64> {
        match self {
            Subject::Fault(fault) => fault.lasts.clone(),
            Subject::Failure(failure) => {
                let period = failure.when.period();
                *period.start()..*period.end()
            }
        }
    }
}

struct Strip<'a> {
    subject: Subject<'a>,
    name: String,
    row: u32,
    /// Where its name is centred.
    middle: f64,
    /// What its bar and its name cover.
    extent: Range<f64>,
}

/// The strips of all faults that begin within the picture, and below them those of the failures. None covers
/// another.
pub(super) struct Strips<'a>(Vec<Strip<'a>>);

impl<'a> Strips<'a> {
    pub(super) fn arrange(faults: &'a [NamedFault], failures: &'a [Failure], end_ms: u64) -> Self {
        let axis = Canvas::new(end_ms, 0.0);
        let mut strips = Strips(Vec::new());
        for fault in faults.iter().filter(|fault| fault.lasts.start < end_ms) {
            for name in names(fault, faults.len()) {
                strips.add(Subject::Fault(fault), name, &axis, 0);
            }
        }

        let first_row = strips.rows();
        for failure in failures {
            if let Some(name) = failure_name(failure) {
                strips.add(Subject::Failure(failure), name, &axis, first_row);
            }
        }
        strips
    }

    /// Puts a strip into the first row from `row` on that has room for it.
    fn add(&mut self, subject: Subject<'a>, name: String, axis: &Canvas, mut row: u32) {
        let lasts = subject.lasts();
        let bar = axis.x(lasts.start)..axis.x(lasts.end);
        let half_width = label_width(&name) / 2.0;
        let middle = match subject {
            Subject::Fault(_) => bar
                .start
                .midpoint(bar.end)
                .min(RIGHT - half_width)
                .max(LEFT + half_width),
            Subject::Failure(failure) => beside(axis.x(failure.when.at_ms()), half_width),
        };
        let extent = bar.start.min(middle - half_width)..bar.end.max(middle + half_width) + MARGIN;

        let overlaps = |other: &Strip| other.extent.start < extent.end && extent.start < other.extent.end;
        while self.0.iter().any(|other| other.row == row && overlaps(other)) {
            row += 1;
        }
        self.0.push(Strip {
            subject,
            name,
            row,
            middle,
            extent,
        });
    }

    fn rows(&self) -> u32 {
        self.0.iter().map(|strip| strip.row + 1).max().unwrap_or(0)
    }

    pub(super) fn height(&self) -> f64 {
        ROW_HEIGHT * f64::from(self.rows())
    }

    /// Draws the strips, and their shades down to the canvas's cursor. The fault with the widest `gap` is
    /// darker. If the failures `are_targets`, the links to their moments lead here.
    pub(super) fn draw(&self, canvas: &mut Canvas, gap: Option<&Gap>, moments: &Moments, are_targets: bool) {
        self.shade_faults(canvas, gap, moments);

        for strip in &self.0 {
            let y = ROW_HEIGHT * f64::from(strip.row);
            let colour = match strip.subject {
                Subject::Fault(fault) => {
                    canvas.bar(
                        &fault.lasts,
                        y,
                        ROW_HEIGHT - 1.0,
                        "#dfd0ee",
                        &title(fault, moments),
                    );
                    PURPLE
                }
                Subject::Failure(failure) => {
                    self.mark_failure(canvas, failure, y, are_targets);
                    RED
                }
            };
            canvas.label(strip.middle, y + 16.5, Anchor::Middle, colour, &strip.name);
        }
    }

    fn shade_faults(&self, canvas: &mut Canvas, gap: Option<&Gap>, moments: &Moments) {
        let has_gap = |fault: &NamedFault| {
            gap.is_some_and(|gap| fault.lasts == (gap.fault.from_ms..gap.fault.until_ms))
        };

        let mut faults = Vec::from_iter(self.0.iter().filter_map(|strip| match strip.subject {
            Subject::Fault(fault) => Some(fault),
            Subject::Failure(_) => None,
        }));
        faults.dedup();
        faults.sort_by_key(|fault| has_gap(fault));

        let top = self.height();
        for fault in faults {
            let colour = if has_gap(fault) { "#efe7f7" } else { "#f7f3fb" };
            canvas.bar(&fault.lasts, top, canvas.y - top, colour, &title(fault, moments));
        }
    }

    /// Draws the bar of a missed wait, and a line at the moment of the failure.
    fn mark_failure(&self, canvas: &mut Canvas, failure: &Failure, y: f64, is_target: bool) {
        if is_target {
            canvas.add(&format!(r#"<g id="{}">"#, failure.anchor()));
        } else {
            canvas.add("<g>");
        }

        let lasts = Subject::Failure(failure).lasts();
        canvas.bar(&lasts, y, ROW_HEIGHT - 1.0, "#f8d3d6", &failure.reason);

        // The line leaves out the rows below, where it would cross another failure's name.
        let x = canvas.x(failure.when.at_ms());
        canvas.add(&format!(
            r#"<path d="M{x:.1} {y}v{}" stroke="{RED}" stroke-width="3"/><path d="M{x:.1} {}V{:.1}" stroke="{RED}" stroke-dasharray="3 3"/></g>"#,
            ROW_HEIGHT - 1.0,
            self.height(),
            canvas.y
        ));
    }
}

/// The middle of a name that stands after `x`, or else before it.
fn beside(x: f64, half_width: f64) -> f64 {
    let after = x + MARGIN + half_width;
    if after + half_width <= RIGHT {
        return after;
    }
    (x - MARGIN - half_width).max(LEFT + half_width)
}

fn title(fault: &NamedFault, moments: &Moments) -> String {
    let from = moments.at(fault.lasts.start);
    let until = moments.at(fault.lasts.end);
    format!("{}, {from} to {until}", fault.description)
}

/// The texts that together name all faults of one of `count` groups.
fn names(fault: &NamedFault, count: usize) -> Vec<String> {
    if count <= MAX_DESCRIBED && fault.description.chars().count() <= MAX_DESCRIPTION_CHARS {
        return vec![fault.description.clone()];
    }
    Vec::from_iter(fault.labels.chunks(MAX_NAMES).map(list))
}

/// A failure that has no moment of its own gets no strip.
fn failure_name(failure: &Failure) -> Option<String> {
    match failure.when {
        When::End(_) => None,
        When::At(_) | When::Overdue { .. } => Some(shortened(&failure.what, MAX_FAILURE_CHARS)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Fault;
    use crate::faults::spans::Span;
    use crate::support::rng::Rng;

    #[test]
    fn every_fault_is_named_and_no_strip_covers_another() {
        let rng = &mut Rng::new(1);
        for count in 0..30 {
            let spans = Vec::from_iter((0..count).map(|_| {
                let from_ms = rng.below(10_000);
                Span {
                    lasts: from_ms..from_ms + rng.below(3_000),
                    faults: (1..=rng.within(1..=9))
                        .map(|node| Fault::crash(node, None))
                        .collect(),
                }
            }));
            let named = Vec::from_iter(spans.iter().map(NamedFault::from));
            let Strips(strips) = Strips::arrange(&named, &[], 10_000);

            let faults: usize = spans.iter().map(|span| span.faults.len()).sum();
            let named: usize = strips
                .iter()
                .map(|strip| strip.name.matches("kill").count())
                .sum();
            assert_eq!(named, faults);
            for (position, a) in strips.iter().enumerate() {
                for b in strips[..position].iter().filter(|b| b.row == a.row) {
                    assert!(a.extent.end <= b.extent.start || b.extent.end <= a.extent.start);
                }
            }
        }
    }
}
