//! The first panel: a line for what each node had sealed.

use std::collections::BTreeMap;

use checkers::wording::nodes;
use formatting::short_decimal;

use super::canvas::{BLUE, Canvas, PURPLE, RED, round_step, swatch};
use super::deception::Deception;
use super::gap::Gap;
use super::labels::{Area, Label, Layout, Point};
use super::series::{Sample, Standing, plotted};
use crate::faults::moments::Moments;
use crate::report::html::svg::{to_f64, tooltip};

const HEIGHT: f64 = 220.0;
const RING_SIZE: f64 = 14.0;
const GREEN: &str = "#00704f";

/// Each kind of line with its colour, thickness and meaning. The thinner ones come later, so that they stay
/// visible.
const LINES: [(Standing, &str, f64, &str); 5] = [
    (Standing::Current, "#56b4e9", 5.0, "same results"),
    (Standing::Behind, PURPLE, 2.0, "behind"),
    (Standing::Deceived, RED, 2.0, "deceived"),
    (Standing::Differs, RED, 2.0, "different results"),
    (Standing::Alarmed, RED, 2.5, "alarm, not signing"),
];

/// A node's first alarm.
pub(super) struct Alarm {
    pub(super) node: u64,
    pub(super) at_ms: u64,
    pub(super) meaning: &'static str,
}

/// What the panel points out.
pub(super) struct Findings<'a> {
    pub(super) gap: Option<&'a Gap<'a>>,
    pub(super) alarms: Vec<Alarm>,
    pub(super) deception: &'a Deception,
}

/// The line of a node with an alarm lies on top of the others', which must show through. The dots tell a
/// deceived node from one with different results.
fn dashes(standing: Standing) -> &'static str {
    match standing {
        Standing::Alarmed => "6 4",
        Standing::Deceived => "2 2",
        _ => "none",
    }
}

/// The vertical axis.
struct Scale {
    is_energy: bool,
    max: u64,
    bottom: f64,
}

impl Scale {
    fn y(&self, value: u64) -> f64 {
        self.bottom - HEIGHT * to_f64(value.min(self.max)) / to_f64(self.max)
    }

    fn format(&self, value: u64) -> String {
        if !self.is_energy {
            return format!("block {value}");
        }
        let (unit, digits) = if self.max < 10_000_000 {
            ("kWh", 3)
        } else {
            ("MWh", 6)
        };
        format!("{} {unit}", short_decimal(value, digits, 0))
    }
}

pub(super) fn draw(
    canvas: &mut Canvas,
    series: &BTreeMap<u64, Vec<Sample>>,
    is_energy: bool,
    findings: &Findings,
    moments: &Moments,
) {
    let samples = || series.values().flatten();
    let used = LINES
        .iter()
        .filter(|(standing, ..)| samples().any(|sample| sample.standing == *standing));
    let legend = Vec::from_iter(used.map(|&(standing, colour, thickness, meaning)| {
        let shape = format!(
            r#"<g stroke-dasharray="{}">{}</g>"#,
            dashes(standing),
            swatch(colour, thickness)
        );
        (shape, meaning.to_owned())
    }));
    canvas.heading(
        if is_energy {
            "PPA energy sealed on each node"
        } else {
            "Newest block on each node"
        },
        &legend,
    );

    // Leave room for a label above the highest line.
    let highest = samples().map(|sample| sample.value).max().unwrap_or(0);
    let span = highest + highest / 12 + 1;
    let step = round_step(span, 7);
    let scale = Scale {
        is_energy,
        max: span.next_multiple_of(step),
        bottom: canvas.y + HEIGHT,
    };
    for value in (0..=scale.max / step).map(|line| line * step) {
        canvas.grid_line(scale.y(value), &scale.format(value));
    }

    let mut panel = Panel {
        layout: Layout::new(canvas.y, scale.bottom + 20.0),
        canvas,
        scale,
        series,
        labels: Vec::new(),
    };
    panel.draw_lines();

    // The first labels get the best places.
    panel.annotate_difference();
    panel.annotate_deception(findings.deception);
    panel.annotate_alarms(&findings.alarms);
    if let Some(gap) = findings.gap {
        panel.annotate_gap(gap, moments);
    }

    panel.layout.draw(panel.canvas, &panel.labels);
    panel.canvas.y = panel.layout.bottom;
}

struct Panel<'a> {
    canvas: &'a mut Canvas,
    scale: Scale,
    series: &'a BTreeMap<u64, Vec<Sample>>,
    layout: Layout,
    /// They are placed once everything else is drawn.
    labels: Vec<Label>,
}

impl Panel<'_> {
    fn point(&self, at_ms: u64, value: u64) -> Point {
        Point {
            x: self.canvas.x(at_ms),
            y: self.scale.y(value),
        }
    }

    fn ring(&mut self, centre: Point, colour: &str) {
        let ring = format!(r##"<circle r="5.5" fill="#fff" stroke="{colour}" stroke-width="2.5"/>"##);
        self.canvas.place(centre.x, centre.y, &ring);
        self.layout.keep_free(Area::of_line(centre, centre, RING_SIZE));
    }

    fn label(&mut self, about: Point, colour: &'static str, text: String) {
        self.labels.push(Label { about, colour, text });
    }

    fn draw_lines(&mut self) {
        for (standing, colour, thickness, meaning) in LINES {
            for (node, samples) in self.series {
                let path = self.path(samples, standing, thickness);
                if !path.is_empty() {
                    let title = tooltip(&format!("n{node}: {meaning}"));
                    self.canvas.add(&format!(
                        r#"<path class="node" d="{path}" fill="none" stroke="{colour}" stroke-width="{thickness}" stroke-dasharray="{}" stroke-linejoin="round">{title}</path>"#,
                        dashes(standing)
                    ));
                }
            }
        }
    }

    /// The steps of a node's line while it had this standing. Labels keep off them.
    fn path(&mut self, samples: &[Sample], standing: Standing, thickness: f64) -> String {
        let mut corners = samples.to_vec();
        corners.dedup_by_key(|sample| (sample.value, sample.standing));
        corners.extend(samples.last());

        let mut path = String::new();
        let mut is_drawing = false;
        for (from, to) in corners.iter().zip(corners.iter().skip(1)) {
            if from.standing != standing {
                is_drawing = false;
                continue;
            }

            let start = self.point(from.at_ms, from.value);
            let corner = self.point(to.at_ms, from.value);
            let end = self.point(to.at_ms, to.value);
            if !is_drawing {
                path += &format!("M{:.1} {:.1}", start.x, start.y);
                is_drawing = true;
            }
            path += &format!("H{:.1}", corner.x);
            self.layout.keep_free(Area::of_line(start, corner, thickness));
            if to.standing != Standing::Absent {
                path += &format!("V{:.1}", end.y);
                self.layout.keep_free(Area::of_line(corner, end, thickness));
            }
        }
        path
    }

    fn annotate_gap(&mut self, gap: &Gap, moments: &Moments) {
        let fault = gap.fault;
        for (group, colour) in [(&gap.behind, PURPLE), (&gap.ahead, BLUE)] {
            let verb = if group.nodes.len() == 1 { "has" } else { "have" };
            let text = format!(
                "{} {verb} {}",
                nodes(&group.nodes),
                self.scale.format(group.value)
            );
            self.label(self.point(fault.until_ms, group.value), colour, text);
        }

        if let Some(newest) = gap.closed
            && fault.after_ms <= self.canvas.end_ms
        {
            let closed = self.point(fault.after_ms, plotted(newest.delivered_wh, newest.block));
            self.ring(closed, GREEN);

            // This is not the wait of `catches up`, because the others may have made further blocks meanwhile.
            let waited_ms = fault.after_ms - fault.until_ms;
            let text = format!(
                "gap closed in {} s{}",
                short_decimal(waited_ms, 3, 0),
                moments.on_day_clock(waited_ms)
            );
            self.label(closed, GREEN, text);
        }
    }

    /// Marks where digests first differed. A run may end at that moment, and then has no line to show it.
    fn annotate_difference(&mut self) {
        let mut differing = BTreeMap::new();
        for (node, samples) in self.series {
            if let Some(first) = samples.iter().find(|sample| sample.standing == Standing::Differs) {
                differing.insert(*node, self.point(first.at_ms, first.value));
            }
        }
        self.mark_nodes(
            &differing,
            format!("different results on {}", nodes(differing.keys())),
        );
    }

    fn annotate_deception(&mut self, deception: &Deception) {
        let mut deceived = BTreeMap::new();
        for (node, at_ms) in &deception.deceived_ms {
            if let Some(point) = self.on_line(*node, *at_ms) {
                deceived.insert(*node, point);
            }
        }

        let verb = if deceived.len() == 1 { "is" } else { "are" };
        let text = format!(
            "{} {verb} deceived by {}",
            nodes(deceived.keys()),
            nodes(&deception.forgers)
        );
        self.mark_nodes(&deceived, text);
    }

    /// Marks a point of each of several nodes, and labels the earliest.
    fn mark_nodes(&mut self, points: &BTreeMap<u64, Point>, text: String) {
        for point in points.values() {
            self.ring(*point, RED);
        }
        if let Some(first) = points.values().min_by(|a, b| a.x.total_cmp(&b.x)) {
            self.label(*first, RED, text);
        }
    }

    fn annotate_alarms(&mut self, alarms: &[Alarm]) {
        for Alarm { node, at_ms, meaning } in alarms {
            if let Some(point) = self.on_line(*node, *at_ms) {
                self.ring(point, RED);
                self.label(point, RED, format!("alarm on n{node}: {meaning}"));
            }
        }
    }

    /// Where a node's line is at a time, unless that is after the picture.
    fn on_line(&self, node: u64, at_ms: u64) -> Option<Point> {
        let sample = self
            .series
            .get(&node)?
            .iter()
            .find(|sample| sample.at_ms >= at_ms)?;
        Some(self.point(at_ms, sample.value))
    }
}
