//! An invoice's days as stacked bars: drawn energy upwards, and fed-in energy downwards.

use community::{Day, Energy};

use super::kwh;
use crate::bill::render::frame::{Frame, HEIGHT, LEFT, TOP, WIDTH};
use crate::bill::render::html::escape;

/// The community's colours are dark and the grid's light, for printers without colour.
const SERIES: [(&str, &str); 4] = [
    ("from the community", "#1b7046"),
    ("from the grid", "#c3c9cf"),
    ("to the community", "#b45f06"),
    ("to the grid", "#f6d9a8"),
];

/// The part of a bar that shows one series.
struct Segment {
    top_wh: i64,
    height_wh: i64,
}

/// A day's energy without negative figures, which a bar can't show.
fn shown(day: &Day) -> Energy {
    let mut energy = day.energy;
    energy.from_community = energy.from_community.max(0);
    energy.from_grid = energy.from_grid.max(0);
    energy.to_community = energy.to_community.max(0);
    energy.to_grid = energy.to_grid.max(0);
    energy
}

/// A day's bar in the order of [`SERIES`]. The community's segments touch the axis.
fn segments(day: &Day) -> [Segment; 4] {
    let energy = shown(day);
    let segment = |top_wh, height_wh| Segment { top_wh, height_wh };
    [
        segment(energy.from_community, energy.from_community),
        segment(energy.from_community + energy.from_grid, energy.from_grid),
        segment(0, energy.to_community),
        segment(-energy.to_community, energy.to_grid),
    ]
}

/// Renders the chart, or an empty string if no energy flowed.
pub(super) fn svg(days: &[Day]) -> String {
    let mut max_drawn_wh = 0;
    let mut max_fed_in_wh = 0;
    for energy in days.iter().map(shown) {
        max_drawn_wh = max_drawn_wh.max(energy.from_community + energy.from_grid);
        max_fed_in_wh = max_fed_in_wh.max(energy.to_community + energy.to_grid);
    }
    let Some(frame) = Frame::new(max_drawn_wh.into(), max_fed_in_wh.into()) else {
        return String::new();
    };
    let y = |wh: i64| frame.y(wh.into());
    let series_count = if max_fed_in_wh > 0 { 4 } else { 2 };
    let mut out = frame.open(&SERIES[..series_count]);

    // No bar is wider than those of a week.
    let slot = WIDTH / i64::try_from(days.len().max(7)).unwrap_or(WIDTH);
    for (day, place) in days.iter().zip(0_i64..) {
        let middle = LEFT + place * slot + slot / 2;
        for ((name, colour), Segment { top_wh, height_wh }) in SERIES.into_iter().zip(segments(day)) {
            if height_wh == 0 {
                continue;
            }
            out += &format!(
                "<path d=\"M{middle} {}V{}\" stroke=\"{colour}\" stroke-width=\"{}\"><title>{}: {} kWh {name}</title></path>\n",
                y(top_wh),
                y(top_wh - height_wh),
                slot * 3 / 4,
                escape(&day.date),
                kwh(height_wh)
            );
        }

        let day_of_month = day.date.get("2026-11-".len()..).unwrap_or_default();
        out += &format!(
            "<text x=\"{middle}\" y=\"{}\" text-anchor=\"middle\">{}</text>\n",
            TOP + HEIGHT + 15,
            escape(day_of_month.trim_start_matches('0'))
        );
    }
    out + "</svg>\n"
}
