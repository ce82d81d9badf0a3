//! The energy that was bought and sold on each day, as bars.

use formatting::decimal;

use crate::bill::details::Days;
use crate::bill::render::frame::{Frame, HEIGHT, LEFT, TOP, WIDTH};

/// The name and the colour of each series.
const BOUGHT: (&str, &str) = ("bought", "#1b7046");
const SOLD: (&str, &str) = ("sold", "#b45f06");

/// No bar is wider than those of a week, which have room for their month.
const WEEK: usize = 7;
/// Up to so many days each have a label. Longer periods get `LABELS` dates.
const MONTH: usize = 31;
const LABELS: usize = 6;

/// Renders the chart, or an empty string for a single day or without trades.
pub(super) fn svg(days: &Days) -> String {
    let count = days.traded.len();
    if count <= 1 {
        return String::new();
    }
    let max_bought_wh = days.traded.values().map(|day| day.bought_wh).fold(0, i128::max);
    let max_sold_wh = days.traded.values().map(|day| day.sold_wh).fold(0, i128::max);

    // Sales point downwards only where they must be told from purchases.
    let (frame, sales_sign) = if max_bought_wh == 0 {
        (Frame::new(max_sold_wh, 0), 1)
    } else {
        (Frame::new(max_bought_wh, max_sold_wh), -1)
    };
    let Some(frame) = frame else {
        return String::new();
    };
    let maxima = [(BOUGHT, max_bought_wh), (SOLD, max_sold_wh)];
    let shown = maxima.into_iter().filter(|(_, wh)| *wh > 0);
    let mut out = frame.open(&Vec::from_iter(shown.map(|(series, _)| series)));

    // In thousandths, because a year's bars are narrower than two units.
    let slot = i128::from(WIDTH) * 1000 / count.max(WEEK) as i128;
    for (place, (day, traded)) in days.traded.iter().enumerate() {
        let middle = decimal(i128::from(LEFT) * 1000 + place as i128 * slot + slot / 2, 3);
        for ((name, colour), sign, wh) in [(BOUGHT, 1, traded.bought_wh), (SOLD, sales_sign, traded.sold_wh)]
        {
            if wh <= 0 {
                continue;
            }
            out += &format!(
                "<path d=\"M{middle} {}V{}\" stroke=\"{colour}\" stroke-width=\"{}\"><title>{day}: {} kWh {name}</title></path>\n",
                frame.y(0),
                frame.y(sign * wh),
                decimal(slot * 3 / 4, 3),
                decimal(wh, 3)
            );
        }

        let label = if count <= WEEK {
            day.strftime("%-d %b").to_string()
        } else if count <= MONTH {
            day.day().to_string()
        } else if place.is_multiple_of(count.div_ceil(LABELS)) {
            day.strftime("%-d %b %Y").to_string()
        } else {
            continue;
        };
        out += &format!(
            "<text x=\"{middle}\" y=\"{}\" text-anchor=\"middle\">{label}</text>\n",
            TOP + HEIGHT + 15
        );
    }
    out + "</svg>\n"
}
