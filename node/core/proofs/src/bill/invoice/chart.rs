//! An invoice's days as stacked bars: drawn energy upwards, and fed-in energy downwards.
//!
//! The chart is plain SVG in whole numbers, so that it needs no script and has the same bytes everywhere.

use billing::Day;

use super::kwh;
use crate::bill::render::html::escape;

/// The plot's area.
const LEFT: i64 = 64;
const TOP: i64 = 30;
const WIDTH: i64 = 620;
const HEIGHT: i64 = 150;

/// The community's colours are dark and the grid's light, for printers without colour.
const SERIES: [(&str, &str); 4] = [
    ("from the community", "#1b7046"),
    ("from the grid", "#c3c9cf"),
    ("to the community", "#b45f06"),
    ("to the grid", "#f6d9a8"),
];

/// The Wh between two grid lines: 1, 2 or 5 times a power of ten.
fn step(range: i64) -> i64 {
    let mut steps = (0..18).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_i64.pow(power)));
    steps.find(|step| step * 5 >= range).unwrap_or(range)
}

/// Renders the chart, or an empty string if no energy flowed.
pub(super) fn svg(days: &[Day]) -> String {
    let parts = |Day { energy, .. }: &Day| {
        [
            energy.from_community,
            energy.from_grid,
            energy.to_community,
            energy.to_grid,
        ]
        .map(|wh| wh.max(0))
    };
    let most = |first: usize| {
        days.iter()
            .map(parts)
            .map(|wh| wh[first] + wh[first + 1])
            .max()
            .unwrap_or(0)
    };
    let (drawn, fed_in) = (most(0), most(2));
    if drawn + fed_in == 0 {
        return String::new();
    }
    let step = step(drawn + fed_in);
    let [above, below] = [drawn, fed_in].map(|wh| (wh + step - 1) / step);
    let y = |wh: i64| TOP + (above * step - wh) * HEIGHT / ((above + below) * step);

    let mut out = format!(
        "<svg viewBox=\"0 0 {} {}\" role=\"img\" aria-label=\"kWh on each day\">\n<text y=\"12\">kWh on each day</text>\n",
        LEFT + WIDTH,
        TOP + HEIGHT + 20
    );
    let shown = if fed_in > 0 { 4 } else { 2 };
    for ((name, colour), x) in SERIES.into_iter().zip([140, 300, 420, 570]).take(shown) {
        out += &format!(
            "<rect x=\"{x}\" y=\"3\" width=\"10\" height=\"10\" fill=\"{colour}\"/><text x=\"{}\" y=\"12\">{name}</text>\n",
            x + 15
        );
    }
    for line in -below..=above {
        let (y, colour) = (y(line * step), if line == 0 { "#111" } else { "#ddd" });
        out += &format!(
            "<path d=\"M{LEFT} {y}h{WIDTH}\" stroke=\"{colour}\"/><text x=\"{}\" y=\"{}\" text-anchor=\"end\">{}</text>\n",
            LEFT - 6,
            y + 4,
            kwh(line.abs() * step).trim_end_matches('0').trim_end_matches('.')
        );
    }
    let slot = WIDTH / i64::try_from(days.len().max(7)).unwrap_or(WIDTH);
    for (day, place) in days.iter().zip(0_i64..) {
        let (middle, wh) = (LEFT + place * slot + slot / 2, parts(day));
        let tops = [wh[0], wh[0] + wh[1], 0, -wh[2]];
        for (((name, colour), top), wh) in SERIES.into_iter().zip(tops).zip(wh).filter(|(_, wh)| *wh > 0) {
            out += &format!(
                "<path d=\"M{middle} {}V{}\" stroke=\"{colour}\" stroke-width=\"{}\"><title>{}: {} kWh {name}</title></path>\n",
                y(top),
                y(top - wh),
                slot * 3 / 4,
                escape(&day.date),
                kwh(wh)
            );
        }
        out += &format!(
            "<text x=\"{middle}\" y=\"{}\" text-anchor=\"middle\">{}</text>\n",
            TOP + HEIGHT + 15,
            escape(day.date.get(8..).unwrap_or_default().trim_start_matches('0'))
        );
    }
    out + "</svg>\n"
}
