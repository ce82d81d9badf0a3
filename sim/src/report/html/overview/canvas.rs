//! The surface that the panels share: one time axis, and a cursor that moves down.

use std::ops::Range;

use crate::report::html::escaped;
use crate::report::html::svg::{to_f64, tooltip};

pub(super) const WIDTH: f64 = 1_160.0;
/// Where the time axis begins.
pub(super) const LEFT: f64 = 84.0;
/// Where it ends.
pub(super) const RIGHT: f64 = WIDTH - 24.0;

/// The space between the texts of a legend, which holds a shape.
const LEGEND_GAP: f64 = 38.0;

pub(super) const INK: &str = "#1b1f24";
pub(super) const GREY: &str = "#59616b";
pub(super) const BLUE: &str = "#0072b2";
pub(super) const PURPLE: &str = "#5b2c83";
pub(super) const RED: &str = "#c1121f";

/// Which part of a text is at its position.
#[derive(Clone, Copy)]
pub(super) enum Anchor {
    Start,
    Middle,
    End,
}

pub(super) struct Canvas {
    pub(super) svg: String,
    /// The time at the right edge.
    pub(super) end_ms: u64,
    /// The top of the next panel.
    pub(super) y: f64,
}

/// An estimate, since the font is the reader's.
pub(super) fn text_width(text: &str) -> f64 {
    6.8 * to_f64(text.chars().count() as u64)
}

/// The same for bold text.
pub(super) fn label_width(text: &str) -> f64 {
    1.17 * text_width(text)
}

impl Canvas {
    pub(super) fn new(end_ms: u64, y: f64) -> Self {
        Canvas {
            svg: String::new(),
            end_ms,
            y,
        }
    }

    pub(super) fn add(&mut self, element: &str) {
        self.svg.push_str(element);
        self.svg.push('\n');
    }

    /// The position of a time, or the right edge if it is later.
    pub(super) fn x(&self, at_ms: u64) -> f64 {
        LEFT + (RIGHT - LEFT) * to_f64(at_ms.min(self.end_ms)) / to_f64(self.end_ms)
    }

    pub(super) fn text(&mut self, x: f64, y: f64, anchor: Anchor, colour: &str, text: &str) {
        let anchor = match anchor {
            Anchor::Start => "start",
            Anchor::Middle => "middle",
            Anchor::End => "end",
        };
        self.add(&format!(
            r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}" fill="{colour}">{}</text>"#,
            escaped(text)
        ));
    }

    /// Bold text that stays within the panel, and is readable on top of lines.
    pub(super) fn label(&mut self, x: f64, y: f64, anchor: Anchor, colour: &str, text: &str) {
        let width = label_width(text);
        let x = match anchor {
            Anchor::Start => x.min(RIGHT - width),
            Anchor::Middle => x.min(RIGHT - width / 2.0).max(LEFT + width / 2.0),
            Anchor::End => x.max(LEFT + width),
        };
        self.add(r##"<g font-weight="600" stroke="#fff" stroke-opacity="0.6" stroke-width="3" stroke-linejoin="round" paint-order="stroke">"##);
        self.text(x, y, anchor, colour, text);
        self.add("</g>");
    }

    /// Begins a panel. Each entry of the legend is a shape around the origin, and its meaning.
    pub(super) fn heading(&mut self, title: &str, legend: &[(String, String)]) {
        let mut y = self.y + 26.0;
        self.add(&format!(
            r#"<text x="{LEFT}" y="{y}" font-size="14.5" font-weight="600" fill="{INK}">{title}</text>"#
        ));

        // The title's letters are a little larger than a label's.
        let title_width = 1.1 * label_width(title);
        let legend_width: f64 = legend
            .iter()
            .map(|(_, meaning)| text_width(meaning) + LEGEND_GAP)
            .sum();
        if LEFT + title_width + legend_width > RIGHT {
            y += 18.0;
        }

        let mut x = RIGHT;
        for (shape, meaning) in legend.iter().rev() {
            x -= text_width(meaning);
            self.text(x, y, Anchor::Start, GREY, meaning);
            self.place(x - 12.0, y - 4.5, shape);
            x -= LEGEND_GAP;
        }
        self.y = y + 12.0;
    }

    pub(super) fn place(&mut self, x: f64, y: f64, shape: &str) {
        self.add(&format!(r#"<g transform="translate({x:.1} {y:.1})">{shape}</g>"#));
    }

    pub(super) fn grid_line(&mut self, y: f64, label: &str) {
        self.add(&format!(
            r##"<path d="M{LEFT} {y:.1}H{RIGHT}" stroke="#dde1e7"/>"##
        ));
        self.text(LEFT - 8.0, y + 4.0, Anchor::End, GREY, label);
    }

    /// Fills a period, unless it begins after the picture.
    pub(super) fn bar(&mut self, lasts: &Range<u64>, y: f64, height: f64, colour: &str, title: &str) {
        if lasts.start > self.end_ms {
            return;
        }
        let x = self.x(lasts.start);
        let width = (self.x(lasts.end) - x).max(1.0);
        self.add(&format!(
            r#"<rect x="{x:.1}" y="{y:.1}" width="{width:.1}" height="{height:.1}" fill="{colour}">{}</rect>"#,
            tooltip(title)
        ));
    }
}

/// A legend's shape for a line or a bar.
pub(super) fn swatch(colour: &str, thickness: f64) -> String {
    format!(r#"<path d="M-8 0H7" stroke="{colour}" stroke-width="{thickness}"/>"#)
}

/// The smallest of 1, 2, 5, 10, 20 and so on that covers `span` in at most `max_steps` steps.
pub(super) fn round_step(span: u64, max_steps: u64) -> u64 {
    let mut steps = (0..19).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    steps
        .find(|step| span.div_ceil(*step) <= max_steps)
        .unwrap_or(span)
}
