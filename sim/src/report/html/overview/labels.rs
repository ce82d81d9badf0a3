//! Places the labels of a panel where they touch no line, no mark and no other label.

use super::canvas::{Anchor, Canvas, LEFT, RIGHT, label_width};

const LABEL_HEIGHT: f64 = 16.0;
/// The distance of a text's baseline from its top.
const BASELINE: f64 = 12.5;
/// The space around a label that stays free.
const MARGIN: f64 = 3.0;
/// The distance between the positions that are tried.
const STEP: f64 = 4.0;
/// A label that is further from its point gets a line to it.
const MAX_UNTIED_DISTANCE: f64 = 16.0;

#[derive(Clone, Copy, Debug)]
pub(super) struct Point {
    pub(super) x: f64,
    pub(super) y: f64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Area {
    left: f64,
    right: f64,
    top: f64,
    bottom: f64,
}

impl Area {
    /// What a horizontal or vertical line covers. With the same point twice, it is a square around that.
    pub(super) fn of_line(from: Point, to: Point, thickness: f64) -> Self {
        let half = thickness / 2.0;
        Area {
            left: from.x.min(to.x) - half,
            right: from.x.max(to.x) + half,
            top: from.y.min(to.y) - half,
            bottom: from.y.max(to.y) + half,
        }
    }

    fn of_label(left: f64, top: f64, width: f64) -> Self {
        Area {
            left,
            right: left + width,
            top,
            bottom: top + LABEL_HEIGHT,
        }
    }

    fn touches(&self, other: &Area) -> bool {
        self.left < other.right + MARGIN
            && other.left < self.right + MARGIN
            && self.top < other.bottom + MARGIN
            && other.top < self.bottom + MARGIN
    }

    fn nearest_to(&self, point: Point) -> Point {
        Point {
            x: point.x.clamp(self.left, self.right),
            y: point.y.clamp(self.top, self.bottom),
        }
    }

    fn distance_to(&self, point: Point) -> f64 {
        let nearest = self.nearest_to(point);
        (nearest.x - point.x).hypot(nearest.y - point.y)
    }
}

/// A text about one point of a panel.
pub(super) struct Label {
    pub(super) about: Point,
    pub(super) colour: &'static str,
    pub(super) text: String,
}

/// A panel, and what is already in it.
pub(super) struct Layout {
    top: f64,
    /// It grows if a label finds no room.
    pub(super) bottom: f64,
    taken: Vec<Area>,
}

impl Layout {
    pub(super) fn new(top: f64, bottom: f64) -> Self {
        Layout {
            top,
            bottom,
            taken: Vec::new(),
        }
    }

    pub(super) fn keep_free(&mut self, area: Area) {
        self.taken.push(area);
    }

    /// Draws each label at the free place that is nearest to its point.
    pub(super) fn draw(&mut self, canvas: &mut Canvas, labels: &[Label]) {
        let areas = Vec::from_iter(labels.iter().map(|label| self.place(label)));

        // The texts come last, so that no line runs across one.
        for (Label { about, colour, .. }, area) in labels.iter().zip(&areas) {
            if area.distance_to(*about) > MAX_UNTIED_DISTANCE {
                let end = area.nearest_to(*about);
                canvas.add(&format!(
                    r#"<path d="M{:.1} {:.1}L{:.1} {:.1}" stroke="{colour}" stroke-dasharray="2 2"/>"#,
                    about.x, about.y, end.x, end.y
                ));
            }
        }
        for (label, area) in labels.iter().zip(&areas) {
            // The width is an estimate, so the end that faces the point is the one to fix.
            let (x, anchor) = if label.about.x > area.left.midpoint(area.right) {
                (area.right, Anchor::End)
            } else {
                (area.left, Anchor::Start)
            };
            canvas.label(x, area.top + BASELINE, anchor, label.colour, &label.text);
        }
    }

    fn place(&mut self, label: &Label) -> Area {
        let width = label_width(&label.text);
        let mut candidates = Vec::new();
        for top in steps(self.top, self.bottom - LABEL_HEIGHT) {
            candidates.extend(steps(LEFT, RIGHT - width).map(|left| Area::of_label(left, top, width)));
        }
        candidates.sort_by(|a, b| a.distance_to(label.about).total_cmp(&b.distance_to(label.about)));

        let is_free = |area: &Area| !self.taken.iter().any(|taken| taken.touches(area));
        let area = candidates.into_iter().find(is_free).unwrap_or_else(|| {
            let left = label.about.x.min(RIGHT - width).max(LEFT);
            Area::of_label(left, self.bottom + 2.0 * MARGIN, width)
        });

        self.bottom = self.bottom.max(area.bottom);
        self.taken.push(area);
        area
    }
}

fn steps(first: f64, last: f64) -> impl Iterator<Item = f64> {
    let all = (0_u32..).map(move |step| first + STEP * f64::from(step));
    all.take_while(move |position| *position <= last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_of_one_point_touch_neither_each_other_nor_a_line_however_many_they_are() {
        let about = Point { x: RIGHT, y: 30.0 };
        let line = Area::of_line(Point { x: LEFT, y: 30.0 }, about, 5.0);
        let mut layout = Layout::new(0.0, 60.0);
        layout.keep_free(line);

        let label = Label {
            about,
            colour: "red",
            text: "alarm on n3: its actors disagree with its ledger".to_owned(),
        };
        let areas = Vec::from_iter((0..9).map(|_| layout.place(&label)));

        assert!(areas[0].distance_to(about) <= MAX_UNTIED_DISTANCE);
        for (position, area) in areas.iter().enumerate() {
            assert!(area.left >= LEFT && area.right <= RIGHT && area.bottom <= layout.bottom);
            assert!(!area.touches(&line), "{area:?}");
            assert!(
                areas[..position].iter().all(|other| !other.touches(area)),
                "{areas:?}"
            );
        }
    }
}
