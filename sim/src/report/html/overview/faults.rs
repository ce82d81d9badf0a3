//! Shades the faults, and names each in a strip above the panels.

use std::ops::Range;

use checkers::wording::list;

use super::canvas::{Anchor, Canvas, LEFT, PURPLE, RIGHT, label_width};
use super::gap::Gap;
use crate::faults::moments::Moments;
use crate::faults::spans::Span;
use crate::report::text;

const ROW_HEIGHT: f64 = 24.0;
/// The space between two strips in a row.
const MARGIN: f64 = 8.0;
/// With more spans than this, as in a random run, all get short names, so that they need fewer rows.
const MAX_DESCRIBED: usize = 8;
/// So does a span with a longer description.
const MAX_DESCRIPTION_CHARS: usize = 110;
/// The short names that fit into one strip.
const MAX_NAMES: usize = 5;

struct Strip<'a> {
    span: &'a Span,
    name: String,
    row: u32,
    /// Where its name is centred.
    middle: f64,
    /// What its bar and its name cover.
    extent: Range<f64>,
}

/// The strips of all faults that begin within the picture. None covers another.
pub(super) struct Strips<'a>(Vec<Strip<'a>>);

impl<'a> Strips<'a> {
    pub(super) fn arrange(spans: &'a [Span], end_ms: u64) -> Self {
        let axis = Canvas::new(end_ms, 0.0);
        let mut strips = Strips(Vec::new());
        for span in spans.iter().filter(|span| span.lasts.start < end_ms) {
            let bar = axis.x(span.lasts.start)..axis.x(span.lasts.end);
            for name in names(span, spans.len()) {
                strips.add(span, name, &bar);
            }
        }
        strips
    }

    /// Puts a strip into the first row that has room for it.
    fn add(&mut self, span: &'a Span, name: String, bar: &Range<f64>) {
        let half_width = label_width(&name) / 2.0;
        let middle = bar.start.midpoint(bar.end);
        let middle = middle.min(RIGHT - half_width).max(LEFT + half_width);
        let extent = bar.start.min(middle - half_width)..bar.end.max(middle + half_width) + MARGIN;

        let overlaps = |other: &Strip| other.extent.start < extent.end && extent.start < other.extent.end;
        let mut row = 0;
        while self.0.iter().any(|other| other.row == row && overlaps(other)) {
            row += 1;
        }
        self.0.push(Strip {
            span,
            name,
            row,
            middle,
            extent,
        });
    }

    pub(super) fn height(&self) -> f64 {
        let rows = self.0.iter().map(|strip| strip.row + 1).max();
        ROW_HEIGHT * f64::from(rows.unwrap_or(0))
    }

    /// Shades the faults down to the canvas's cursor. The one with the widest `gap` is darker.
    pub(super) fn draw(&self, canvas: &mut Canvas, gap: Option<&Gap>, moments: &Moments) {
        let title = |span: &Span| {
            let from = moments.at(span.lasts.start);
            let until = moments.at(span.lasts.end);
            format!("{}, {from} to {until}", span.describe())
        };
        let has_gap =
            |span: &Span| gap.is_some_and(|gap| span.lasts == (gap.fault.from_ms..gap.fault.until_ms));

        let top = self.height();
        let mut spans = Vec::from_iter(self.0.iter().map(|strip| strip.span));
        spans.dedup();
        spans.sort_by_key(|span| has_gap(span));
        for span in spans {
            let colour = if has_gap(span) { "#efe7f7" } else { "#f7f3fb" };
            canvas.bar(&span.lasts, top, canvas.y - top, colour, &title(span));
        }

        for strip in &self.0 {
            let y = ROW_HEIGHT * f64::from(strip.row);
            canvas.bar(
                &strip.span.lasts,
                y,
                ROW_HEIGHT - 1.0,
                "#dfd0ee",
                &title(strip.span),
            );
            canvas.label(strip.middle, y + 16.5, Anchor::Middle, PURPLE, &strip.name);
        }
    }
}

/// The texts that together name all faults of one of `count` spans.
fn names(span: &Span, count: usize) -> Vec<String> {
    let description = span.describe();
    if count <= MAX_DESCRIBED && description.chars().count() <= MAX_DESCRIPTION_CHARS {
        return vec![description];
    }

    let groups = span.faults.chunks(MAX_NAMES);
    Vec::from_iter(groups.map(|faults| list(faults.iter().map(text::label))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Fault;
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
            let Strips(strips) = Strips::arrange(&spans, 10_000);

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
