//! The scale, legend and grid of a chart of days, whose bars go up and down from one axis.
//!
//! It is plain SVG in whole numbers, so that it needs no script and has the same bytes everywhere.

use formatting::short_decimal;

/// The plot's area.
pub(in crate::bill) const LEFT: i64 = 64;
pub(in crate::bill) const TOP: i64 = 30;
pub(in crate::bill) const WIDTH: i64 = 620;
pub(in crate::bill) const HEIGHT: i64 = 150;

/// Where each entry of the legend begins.
const LEGEND_X: [i64; 4] = [140, 300, 420, 570];

pub(in crate::bill) struct Frame {
    /// The Wh between two grid lines: 1, 2 or 5 times a power of ten.
    step: i128,
    /// The steps on each side of the axis.
    above: i128,
    below: i128,
}

impl Frame {
    /// The frame for bars of at most so many Wh in each direction; `None` if both are 0.
    pub(in crate::bill) fn new(up_wh: i128, down_wh: i128) -> Option<Frame> {
        let range = up_wh + down_wh;
        if range <= 0 {
            return None;
        }

        // The smallest round step of which five span the range.
        let mut steps = (0..18).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_i128.pow(power)));
        let step = steps.find(|step| step * 5 >= range).unwrap_or(range);
        let steps_for = |wh: i128| (wh + step - 1) / step;
        Some(Frame {
            step,
            above: steps_for(up_wh),
            below: steps_for(down_wh),
        })
    }

    /// The vertical coordinate of an energy, which is negative below the axis.
    pub(in crate::bill) fn y(&self, wh: i128) -> i128 {
        let Frame { step, above, below } = self;
        i128::from(TOP) + (above * step - wh) * i128::from(HEIGHT) / ((above + below) * step)
    }

    /// The start of the SVG element, with the name and colour of up to four series.
    pub(in crate::bill) fn open(&self, series: &[(&str, &str)]) -> String {
        let mut out = format!(
            "<svg viewBox=\"0 0 {} {}\" role=\"img\" aria-label=\"kWh on each day\">\n<text y=\"12\">kWh on each day</text>\n",
            LEFT + WIDTH,
            TOP + HEIGHT + 20
        );
        for ((name, colour), x) in series.iter().zip(LEGEND_X) {
            out += &format!(
                "<rect x=\"{x}\" y=\"3\" width=\"10\" height=\"10\" fill=\"{colour}\"/><text x=\"{}\" y=\"12\">{name}</text>\n",
                x + 15
            );
        }

        for line in -self.below..=self.above {
            let y = self.y(line * self.step);
            let colour = if line == 0 { "#111" } else { "#ddd" };
            out += &format!(
                "<path d=\"M{LEFT} {y}h{WIDTH}\" stroke=\"{colour}\"/><text x=\"{}\" y=\"{}\" text-anchor=\"end\">{}</text>\n",
                LEFT - 6,
                y + 4,
                short_decimal(line.abs() * self.step, 3, 0)
            );
        }
        out
    }
}
