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

/// A line through points with ascending `x`.
pub(crate) struct Line {
    pub(crate) name: String,
    /// Each point is `x` with the lower end of its error bar, `y`, and the upper end.
    pub(crate) points: Vec<(f64, [f64; 3])>,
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

impl Chart {
    /// Lays out the legend's entries: the lines, and then the faults. Returns each one's `x`, and its
    /// distance below the first row.
    fn legend(&self, width: f64) -> Vec<(f64, f64)> {
        let names = self.lines.iter().map(|line| line.name.as_str());
        let mut x = LEFT;
        let mut y = 0.0;
        let mut places = Vec::new();
        for name in names.chain(self.faults.first().map(|_| "fault")) {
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
        let points = || self.lines.iter().flat_map(|line| &line.points);
        let first = self.x_labels.first().map_or(0.0, |(x, _)| *x);
        let last = self.x_labels.last().map_or(0.0, |(x, _)| *x);
        let bottom = points().map(|(_, [min, ..])| *min).fold(0.0, f64::min);
        let top = points().map(|(_, [.., max])| *max).fold(0.01, f64::max);
        let step = step(top - bottom) as f64;
        let lowest = (bottom * 100.0 / step).floor() as i32;
        let steps = (1..5).find(|n| f64::from(*n) * step >= top * 100.0).unwrap_or(5);
        let right = width - RIGHT;
        let ceiling = TOP + extra_height;
        let floor = HEIGHT + extra_height - BOTTOM;
        let x = |value: f64| {
            if last > first {
                LEFT + 8.0 + (value - first) / (last - first) * (right - LEFT - 16.0)
            } else {
                (LEFT + right) / 2.0
            }
        };
        let y = |value: f64| {
            floor
                - (value * 100.0 - f64::from(lowest) * step) / (f64::from(steps - lowest) * step)
                    * (floor - ceiling)
        };
        let mut out = vec![
            format!(
                "<g font-weight=\"bold\">{}</g>",
                text(LEFT, 16.0, "start", &self.title)
            ),
            text(
                (LEFT + right) / 2.0,
                floor + BOTTOM - 6.0,
                "middle",
                &self.x_title,
            ),
        ];
        for fault in &self.faults {
            // Even a fault without a duration, or one after the last label, is visible.
            let from = x(fault.start).clamp(LEFT, right - 2.0);
            let until = x(fault.end).min(right).max(from + 2.0);
            out.push(format!(
                "<path class=\"shaded-fault\" d=\"M{from:.1} {ceiling}H{until:.1}V{floor}H{from:.1}Z\" fill=\"{FAULT_COLOUR}\"/>"
            ));
        }
        for value in (lowest..=steps).map(|n| f64::from(n) * step / 100.0) {
            out.push(format!(
                "<path d=\"M{LEFT} {:.1}H{right}\" stroke=\"#e3e6eb\"/>",
                y(value)
            ));
            out.push(text(LEFT - 6.0, y(value) + 4.0, "end", &value.to_string()));
        }
        let mut next_free_x = f64::MIN;
        for (value, label) in &self.x_labels {
            if x(*value) >= next_free_x {
                out.push(text(x(*value), floor + 17.0, "middle", label));
                next_free_x = x(*value) + 8.0 * label.len() as f64 + 6.0;
            }
        }
        let legend = self.legend(width);
        if let Some(&(legend_x, below)) = legend.get(self.lines.len()) {
            out.push(format!(
                "<path d=\"M{legend_x} {}h22v12h-22Z\" fill=\"{FAULT_COLOUR}\"/>",
                26.0 + below
            ));
            out.push(text(legend_x + 27.0, 36.0 + below, "start", "fault"));
        }
        for ((line, (colour, dashes)), (legend_x, below)) in
            self.lines.iter().zip(STYLES.iter().cycle()).zip(legend)
        {
            if line.points.is_empty() {
                continue;
            }
            let path = line
                .points
                .iter()
                .map(|(at, [_, mean, _])| format!("{:.1} {:.1}", x(*at), y(*mean)));
            out.push(format!(
                "<path d=\"M{legend_x} {}h22M{}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"2\" stroke-dasharray=\"{dashes}\"/>",
                32.0 + below,
                path.collect::<Vec<_>>().join("L")
            ));
            out.push(text(legend_x + 27.0, 36.0 + below, "start", &line.name));
            for (at, [min, mean, max]) in line.points.iter().filter(|_| line.points.len() <= 16) {
                let x = x(*at);
                let min = y(*min);
                let mean = y(*mean);
                let max = y(*max);
                out.push(format!(
                    "<path d=\"M{x:.1} {min:.1}V{max:.1}\" stroke=\"{colour}\"/><circle cx=\"{x:.1}\" cy=\"{mean:.1}\" r=\"3\" fill=\"{colour}\"/>"
                ));
            }
        }
        out
    }
}
