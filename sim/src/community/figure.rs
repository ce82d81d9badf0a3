//! Draws small line charts as SVG, without scripts.

use std::ops::Range;

use crate::report::html::escaped;

const WIDTH: f64 = 400.0;
const HEIGHT: f64 = 250.0;
/// The margins of a chart.
const LEFT: f64 = 48.0;
const RIGHT: f64 = 22.0;
const TOP: f64 = 50.0;
const BOTTOM: f64 = 42.0;
const LEGEND_ROW: f64 = 16.0;
/// A line with more points has no markers and error bars, which would hide it.
const MAX_MARKED_POINTS: usize = 16;
const FAULT_COLOUR: &str = "#fbe9d0";
/// Colours that are distinguishable with colour blindness, each with its own dash pattern.
const STYLES: [(&str, &str); 6] = [
    ("#0072b2", "none"),
    ("#d55e00", "6 3"),
    ("#009e73", "2 3"),
    ("#cc79a7", "9 3 2 3"),
    ("#e69f00", "12 4"),
    ("#3b424b", "1 5"),
];

/// A value between the two ends of its error bar.
#[derive(Clone, Copy)]
pub(crate) struct Spread {
    pub(crate) low: f64,
    pub(crate) mean: f64,
    pub(crate) high: f64,
}

impl Spread {
    pub(crate) fn exact(value: f64) -> Self {
        Spread {
            low: value,
            mean: value,
            high: value,
        }
    }
}

/// A line through points with ascending `x`.
pub(crate) struct Line {
    pub(crate) name: String,
    /// Each point is `x` and `y`.
    pub(crate) points: Vec<(f64, Spread)>,
}

pub(crate) struct Chart {
    pub(crate) title: String,
    pub(crate) x_title: String,
    /// The labels that span the x axis, in ascending order. Labels that would overlap are omitted.
    pub(crate) x_labels: Vec<(f64, String)>,
    pub(crate) lines: Vec<Line>,
    /// The ranges of `x` to shade, because a fault was in force.
    pub(crate) faults: Vec<Range<f64>>,
}

/// Draws the charts side by side, each `stretch` times as wide as usual.
pub(crate) fn draw(charts: &[Chart], stretch: f64) -> String {
    draw_rows(charts, stretch, charts.len().max(1))
}

/// Like [`draw`], with a new row after every `columns` charts.
pub(crate) fn draw_rows(charts: &[Chart], stretch: f64, columns: usize) -> String {
    let width = WIDTH * stretch;
    let total = width * columns as f64;
    let entries = charts.iter().flat_map(|chart| chart.legend(width));
    let extra_height = entries.map(|(_, y)| y).fold(0.0, f64::max);
    let row_height = HEIGHT + extra_height;
    let height = row_height * charts.len().div_ceil(columns) as f64;

    let mut out = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{total}\" height=\"{height}\" viewBox=\"0 0 {total} {height}\" \
         font-family=\"sans-serif\" font-size=\"12\" fill=\"#1b1f24\" role=\"img\">\n\
         <rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n"
    );
    for (n, chart) in charts.iter().enumerate() {
        let x = (n % columns) as f64 * width;
        let y = (n / columns) as f64 * row_height;
        let drawn = chart.draw(width, extra_height).join("\n");
        out.push_str(&format!("<g transform=\"translate({x} {y})\">\n{drawn}\n</g>\n"));
    }
    out + "</svg>\n"
}

fn text(x: f64, y: f64, anchor: &str, text: &str) -> String {
    format!(
        "<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"{anchor}\">{}</text>",
        escaped(text)
    )
}

/// Returns the smallest round tick interval, in hundredths, that reaches `top` in at most five ticks.
fn step(top: f64) -> u64 {
    let mut steps = (0..18).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    steps
        .find(|step| *step as f64 * 5.0 >= top * 100.0)
        .unwrap_or(u64::MAX)
}

/// Converts a chart's values to positions in the picture.
struct Axes {
    /// The edges of the plotting area, besides [`LEFT`].
    right: f64,
    ceiling: f64,
    floor: f64,
    /// The values at the ends of the x axis.
    first: f64,
    last: f64,
    /// The tick interval of the y axis in hundredths, and its lowest and highest tick as multiples of that.
    step: f64,
    lowest: i32,
    highest: i32,
}

impl Axes {
    fn of(chart: &Chart, width: f64, extra_height: f64) -> Self {
        let points = || chart.lines.iter().flat_map(|line| &line.points);
        let bottom = points().map(|(_, y)| y.low).fold(0.0, f64::min);
        let top = points().map(|(_, y)| y.high).fold(0.01, f64::max);
        let step = step(top - bottom) as f64;

        Axes {
            right: width - RIGHT,
            ceiling: TOP + extra_height,
            floor: HEIGHT + extra_height - BOTTOM,
            first: chart.x_labels.first().map_or(0.0, |(x, _)| *x),
            last: chart.x_labels.last().map_or(0.0, |(x, _)| *x),
            step,
            lowest: (bottom * 100.0 / step).floor() as i32,
            highest: (1..5).find(|n| f64::from(*n) * step >= top * 100.0).unwrap_or(5),
        }
    }

    fn x(&self, value: f64) -> f64 {
        if self.last > self.first {
            LEFT + 8.0 + (value - self.first) / (self.last - self.first) * (self.right - LEFT - 16.0)
        } else {
            (LEFT + self.right) / 2.0
        }
    }

    fn y(&self, value: f64) -> f64 {
        let above_lowest = value * 100.0 - f64::from(self.lowest) * self.step;
        let range = f64::from(self.highest - self.lowest) * self.step;
        self.floor - above_lowest / range * (self.floor - self.ceiling)
    }

    /// Draws the grid lines and the labels of both axes.
    fn draw(&self, x_labels: &[(f64, String)], out: &mut Vec<String>) {
        for tick in self.lowest..=self.highest {
            let value = f64::from(tick) * self.step / 100.0;
            let y = self.y(value);
            out.push(format!(
                "<path d=\"M{LEFT} {y:.1}H{}\" stroke=\"#e3e6eb\"/>",
                self.right
            ));
            out.push(text(LEFT - 6.0, y + 4.0, "end", &value.to_string()));
        }

        let mut next_free_x = f64::MIN;
        for (value, label) in x_labels {
            let x = self.x(*value);
            if x >= next_free_x {
                out.push(text(x, self.floor + 17.0, "middle", label));
                next_free_x = x + 8.0 * label.len() as f64 + 6.0;
            }
        }
    }
}

impl Line {
    /// Draws the line, and its entry at this place in the [legend](Chart::legend).
    fn draw(
        &self,
        axes: &Axes,
        (colour, dashes): (&str, &str),
        (legend_x, below): (f64, f64),
        out: &mut Vec<String>,
    ) {
        let point = |(x, y): &(f64, Spread)| format!("{:.1} {:.1}", axes.x(*x), axes.y(y.mean));
        let path = Vec::from_iter(self.points.iter().map(point)).join("L");
        out.push(format!(
            "<path d=\"M{legend_x} {}h22M{path}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"2\" stroke-dasharray=\"{dashes}\"/>",
            32.0 + below
        ));
        out.push(text(legend_x + 27.0, 36.0 + below, "start", &self.name));
        if self.points.len() > MAX_MARKED_POINTS {
            return;
        }

        for (at, spread) in &self.points {
            let x = axes.x(*at);
            let low = axes.y(spread.low);
            let mean = axes.y(spread.mean);
            let high = axes.y(spread.high);
            out.push(format!(
                "<path d=\"M{x:.1} {low:.1}V{high:.1}\" stroke=\"{colour}\"/><circle cx=\"{x:.1}\" cy=\"{mean:.1}\" r=\"3\" fill=\"{colour}\"/>"
            ));
        }
    }
}

impl Chart {
    /// Lays out the legend's entries: the lines, and then the faults. Returns each one's `x`, and its
    /// distance below the first row.
    fn legend(&self, width: f64) -> Vec<(f64, f64)> {
        let mut names = Vec::from_iter(self.lines.iter().map(|line| line.name.as_str()));
        if !self.faults.is_empty() {
            names.push("fault");
        }

        let mut x = LEFT;
        let mut y = 0.0;
        let mut places = Vec::new();
        for name in names {
            let length = 40.0 + 6.5 * name.chars().count() as f64;
            if x > LEFT && x + length > width {
                x = LEFT;
                y += LEGEND_ROW;
            }
            places.push((x, y));
            x += length;
        }
        places
    }

    /// `extra_height` is the room for the legend's further rows.
    fn draw(&self, width: f64, extra_height: f64) -> Vec<String> {
        let axes = Axes::of(self, width, extra_height);
        let Axes {
            right,
            ceiling,
            floor,
            ..
        } = axes;
        let title = text(LEFT, 16.0, "start", &self.title);
        let x_title = text(
            (LEFT + right) / 2.0,
            floor + BOTTOM - 6.0,
            "middle",
            &self.x_title,
        );
        let mut out = vec![format!("<g font-weight=\"bold\">{title}</g>"), x_title];

        for fault in &self.faults {
            // Even a fault without a duration, or one after the last label, is visible.
            let from = axes.x(fault.start).clamp(LEFT, right - 2.0);
            let until = axes.x(fault.end).min(right).max(from + 2.0);
            out.push(format!(
                "<path class=\"shaded-fault\" d=\"M{from:.1} {ceiling}H{until:.1}V{floor}H{from:.1}Z\" fill=\"{FAULT_COLOUR}\"/>"
            ));
        }
        axes.draw(&self.x_labels, &mut out);

        let legend = self.legend(width);
        if let Some(&(legend_x, below)) = legend.get(self.lines.len()) {
            out.push(format!(
                "<path d=\"M{legend_x} {}h22v12h-22Z\" fill=\"{FAULT_COLOUR}\"/>",
                26.0 + below
            ));
            out.push(text(legend_x + 27.0, 36.0 + below, "start", "fault"));
        }
        for ((line, style), place) in self.lines.iter().zip(STYLES.iter().cycle()).zip(legend) {
            if !line.points.is_empty() {
                line.draw(&axes, *style, place, &mut out);
            }
        }
        out
    }
}
