//! An invoice's days as stacked bars: drawn energy upwards, and fed-in energy downwards.

use billing::Day;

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
    let drawn = most(0);
    let fed_in = most(2);
    let Some(frame) = Frame::new(drawn.into(), fed_in.into()) else {
        return String::new();
    };
    let y = |wh: i64| frame.y(wh.into());
    let mut out = frame.open(&SERIES[..if fed_in > 0 { 4 } else { 2 }]);
    let slot = WIDTH / i64::try_from(days.len().max(7)).unwrap_or(WIDTH);
    for (day, place) in days.iter().zip(0_i64..) {
        let middle = LEFT + place * slot + slot / 2;
        let wh = parts(day);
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
