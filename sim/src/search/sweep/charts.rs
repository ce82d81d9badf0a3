//! Draws a sweep's figures against the last setting that it varies.

use super::grid::{Axis, Coordinate, Point, quantities};
use super::results::Sample;
use crate::community::figure::{self, Chart, Line, Spread};

/// What a chart shows.
struct Figure {
    title: String,
    /// Its column of sweep.csv, and the number to divide that by.
    column: &'static str,
    unit: f64,
}

fn figures(samples: &[Sample], axis: Axis) -> Vec<Figure> {
    let costs = &samples[0].runs[0].costs;
    let figure = |title: &str, column, unit| Figure {
        title: title.to_owned(),
        column,
        unit,
    };
    let money = |title: &str, column| figure(&format!("{title}, {}", costs.currency), column, 1.0);
    // Unserved energy lowers the bills, so each chart of a difference in money is followed by that in
    // unserved energy.
    let unserved = |title: &str, column| {
        let has_lines = costs.has_unserved_column();
        has_lines.then(|| figure(&format!("{title}, kWh"), column, 1e3))
    };
    let added_by_faults = unserved("Unserved energy added by the faults", "added_unserved_wh");

    if costs.market.is_some() && axis != Axis::Grace {
        let mut figures = vec![money("Welfare", "welfare")];
        figures.extend(unserved("Unserved energy beyond no market", "extra_unserved_wh"));
        figures.push(money("Welfare lost to the faults", "lost_welfare"));
        figures.extend(added_by_faults);
        figures.push(match axis {
            Axis::Gate => figure("Late clearings after delivery began", "cleared_after_start", 1.0),
            _ => figure("Allocative efficiency, %", "efficiency", 0.01),
        });
        return figures;
    }

    let mut figures = vec![
        money("Bills corrected after the first seal", "corrected"),
        figure("Mean time to a certificate, minutes", "mean_certificate_s", 60.0),
    ];
    if samples.iter().any(Sample::has_auction) {
        figures.push(money("Bills changed for good", "changed_for_good"));
        figures.extend(added_by_faults);
    }
    figures
}

fn legend(coordinate: &Coordinate) -> String {
    match coordinate.axis {
        Axis::Variant | Axis::Parameter => coordinate.argument.clone(),
        Axis::Nodes => format!("{} nodes", coordinate.argument),
        axis => format!("{} {}", axis.option(), coordinate.argument),
    }
}

/// Returns each value's position and label. They are evenly spaced unless all are numbers.
fn ticks(values: &[&Coordinate]) -> Vec<(f64, String)> {
    let numbers = quantities(values).map(|(numbers, _)| numbers);
    let positions = numbers.unwrap_or_else(|| (0..values.len()).map(|n| n as f64).collect());
    let labels = values.iter().map(|coordinate| match coordinate.axis {
        Axis::Parameter => coordinate.value.clone(),
        _ => coordinate.argument.clone(),
    });
    positions.into_iter().zip(labels).collect()
}

fn ascending<T>(mut points: Vec<(f64, T)>) -> Vec<(f64, T)> {
    points.sort_by(|a, b| a.0.total_cmp(&b.0));
    points
}

/// Which setting is on the horizontal axis, and which get lines of their own.
pub(super) struct Layout {
    axis: Axis,
    x_title: String,
    ticks: Vec<(f64, String)>,
    line_names: Vec<String>,
}

impl Layout {
    pub(super) fn of<'a>(points: impl Iterator<Item = &'a Point>) -> Self {
        let points = Vec::from_iter(points.map(Point::coordinates));
        let first = &points[0];
        let varies = |n: usize| points.iter().any(|point| point[n] != first[n]);

        // Variants and numbers of nodes come before the grace period, so a community's always get lines of
        // their own.
        let x = (0..first.len())
            .rfind(|n| varies(*n) || first[*n].axis == Axis::Grace)
            .unwrap_or(0);
        let first_line = points.iter().take_while(|point| point[..x] == first[..x]);
        let ticks = ticks(&Vec::from_iter(first_line.map(|point| &point[x])));
        let x_title = match first[x].axis {
            Axis::Gate => "gate before delivery",
            Axis::FaultLength => "length of the fault",
            Axis::Parameter => first[x].argument.split('=').next().unwrap_or_default(),
            Axis::Grace => "grace period",
            axis => axis.option(),
        };

        let mut named = Vec::from_iter((0..x).filter(|n| varies(*n)));
        if named.is_empty() {
            named.extend((0..x).find(|n| first[*n].axis == Axis::Nodes));
        }
        let line_names = points.chunks(ticks.len()).map(|line| {
            if named.is_empty() {
                return "all runs".to_owned();
            }
            Vec::from_iter(named.iter().map(|n| legend(&line[0][*n]))).join(", ")
        });

        Layout {
            axis: first[x].axis,
            x_title: x_title.to_owned(),
            line_names: line_names.collect(),
            ticks,
        }
    }

    /// Makes a chart of each point's value.
    pub(super) fn chart(&self, title: String, values: &[Option<Spread>]) -> Chart {
        let mut lines = Vec::new();
        for (values, name) in values.chunks(self.ticks.len()).zip(&self.line_names) {
            let at_ticks = self.ticks.iter().zip(values);
            let points = at_ticks.filter_map(|((position, _), value)| Some((*position, (*value)?)));
            lines.push(Line {
                name: name.clone(),
                points: ascending(points.collect()),
            });
        }

        Chart {
            title,
            x_title: self.x_title.clone(),
            x_labels: ascending(self.ticks.clone()),
            lines,
            faults: Vec::new(),
        }
    }
}

/// Draws a community's means with their confidence intervals. A point without a sample stays empty.
pub(super) fn draw(points: &[Point], samples: &[Sample]) -> String {
    let layout = Layout::of(points.iter());
    let chart = |Figure { title, column, unit }| {
        let values = points.iter().map(|point| {
            let sample = samples.iter().find(|sample| std::ptr::eq(sample.point, point))?;
            let estimate = sample.estimate(column)?;
            let mean = estimate.mean / unit;
            let margin = estimate.margin.unwrap_or(0.0) / unit;
            Some(Spread {
                low: mean - margin,
                mean,
                high: mean + margin,
            })
        });
        layout.chart(title, &Vec::from_iter(values))
    };

    let charts = figures(samples, layout.axis).into_iter().map(chart);
    figure::draw(&Vec::from_iter(charts), 1.0)
}
