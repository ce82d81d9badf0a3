//! The first panel: a line for what each node had sealed.

use std::collections::BTreeMap;

use checkers::wording::nodes;
use formatting::short_decimal;

use super::canvas::{Anchor, BLUE, Canvas, PURPLE, RED, RIGHT, label_width, round_step, swatch};
use super::gap::Gap;
use super::series::{Sample, Standing, plotted};
use crate::faults::moments::Moments;
use crate::report::html::svg::{to_f64, tooltip};

const HEIGHT: f64 = 220.0;
const GREEN: &str = "#00704f";

/// Each kind of line with its colour, thickness and meaning. The thinner ones come later, so that they stay
/// visible.
const LINES: [(Standing, &str, f64, &str); 4] = [
    (Standing::Current, "#56b4e9", 5.0, "same results"),
    (Standing::Behind, PURPLE, 2.0, "behind"),
    (Standing::Differs, RED, 2.0, "different results"),
    (Standing::Alarmed, RED, 2.5, "alarm, not signing"),
];

/// A node's first alarm.
pub(super) struct Alarm {
    pub(super) node: u64,
    pub(super) at_ms: u64,
    pub(super) meaning: &'static str,
}

/// The line of a node with an alarm lies on top of the others', which must show through.
fn dashes(standing: Standing) -> &'static str {
    if standing == Standing::Alarmed {
        "6 4"
    } else {
        "none"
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
    gap: Option<&Gap>,
    alarms: &[Alarm],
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

    for (standing, colour, thickness, meaning) in LINES {
        for (node, samples) in series {
            let path = path(canvas, &scale, samples, standing);
            if !path.is_empty() {
                let title = tooltip(&format!("n{node}: {meaning}"));
                canvas.add(&format!(
                    r#"<path d="{path}" fill="none" stroke="{colour}" stroke-width="{thickness}" stroke-dasharray="{}" stroke-linejoin="round">{title}</path>"#, dashes(standing)
                ));
            }
        }
    }

    if let Some(gap) = gap {
        annotate_gap(canvas, &scale, gap, moments);
    }
    annotate_difference(canvas, &scale, series);
    annotate_alarms(canvas, &scale, series, alarms);
    canvas.y = scale.bottom + 20.0;
}

/// The steps of a node's line while it had this standing.
fn path(canvas: &Canvas, scale: &Scale, samples: &[Sample], standing: Standing) -> String {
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
        if !is_drawing {
            path += &format!("M{:.1} {:.1}", canvas.x(from.at_ms), scale.y(from.value));
            is_drawing = true;
        }
        path += &format!("H{:.1}", canvas.x(to.at_ms));
        if to.standing != Standing::Absent {
            path += &format!("V{:.1}", scale.y(to.value));
        }
    }
    path
}

fn annotate_gap(canvas: &mut Canvas, scale: &Scale, gap: &Gap, moments: &Moments) {
    let fault = gap.fault;
    // After a correction, the nodes that are ahead may have less.
    let mut groups = [(&gap.behind, PURPLE), (&gap.ahead, BLUE)];
    groups.sort_by_key(|(group, _)| group.value);
    for ((group, colour), offset) in groups.into_iter().zip([17.0, -10.0]) {
        let verb = if group.nodes.len() == 1 { "has" } else { "have" };
        let text = format!("{} {verb} {}", nodes(&group.nodes), scale.format(group.value));
        canvas.label(
            canvas.x(fault.until_ms) - 8.0,
            scale.y(group.value) + offset,
            Anchor::End,
            colour,
            &text,
        );
    }

    if let Some(newest) = gap.closed
        && fault.after_ms <= canvas.end_ms
    {
        let x = canvas.x(fault.after_ms);
        let y = scale.y(plotted(newest.delivered_wh, newest.block));
        canvas.place(x, y, &ring(GREEN));

        // This is not the wait of `catches up`, because the others may have made further blocks meanwhile.
        let waited_ms = fault.after_ms - fault.until_ms;
        let text = format!(
            "gap closed in {} s{}",
            short_decimal(waited_ms, 3, 0),
            moments.on_day_clock(waited_ms)
        );
        // Near the edge, the label moves to the left, and must stay below the other two.
        let fits_beside = canvas.x(fault.until_ms) + label_width(&text) <= RIGHT;
        let lowest = gap.behind.value.min(gap.ahead.value);
        let label_y = if fits_beside {
            y + 22.0
        } else {
            scale.y(lowest) + 33.0
        };
        canvas.label(x + 12.0, label_y, Anchor::Start, GREEN, &text);
    }
}

/// Marks where digests first differed. A run may end at that moment, and then has no line to show it.
fn annotate_difference(canvas: &mut Canvas, scale: &Scale, series: &BTreeMap<u64, Vec<Sample>>) {
    let mut differing = BTreeMap::new();
    for (node, samples) in series {
        if let Some(first) = samples.iter().find(|sample| sample.standing == Standing::Differs) {
            canvas.place(canvas.x(first.at_ms), scale.y(first.value), &ring(RED));
            differing.insert(*node, first);
        }
    }

    if let Some(first) = differing.values().min_by_key(|sample| sample.at_ms) {
        let text = format!("different results on {}", nodes(differing.keys()));
        canvas.label(
            canvas.x(first.at_ms) - 8.0,
            scale.y(first.value) - 12.0,
            Anchor::End,
            RED,
            &text,
        );
    }
}

/// Marks each alarm on its node's line. The labels are at the top, where they cover no line that is still
/// rising.
fn annotate_alarms(
    canvas: &mut Canvas,
    scale: &Scale,
    series: &BTreeMap<u64, Vec<Sample>>,
    alarms: &[Alarm],
) {
    let mut label_y = scale.y(scale.max) + 14.0;
    for Alarm { node, at_ms, meaning } in alarms {
        let samples = series.get(node).map_or(&[][..], Vec::as_slice);
        let Some(sample) = samples.iter().find(|sample| sample.at_ms >= *at_ms) else {
            continue;
        };

        let x = canvas.x(*at_ms);
        let y = scale.y(sample.value);
        canvas.add(&format!(
            r#"<path d="M{x:.1} {:.1}V{y:.1}" stroke="{RED}"/>"#,
            label_y + 4.0
        ));
        canvas.place(x, y, &ring(RED));
        canvas.label(
            x - 6.0,
            label_y,
            Anchor::Start,
            RED,
            &format!("alarm on n{node}: {meaning}"),
        );
        label_y += 16.0;
    }
}

fn ring(colour: &str) -> String {
    format!(r##"<circle r="5.5" fill="#fff" stroke="{colour}" stroke-width="2.5"/>"##)
}
