//! Means with 95 % confidence intervals, by Student's t-distribution.

use std::f64::consts::FRAC_PI_2;

const CONFIDENCE: f64 = 0.95;

/// The mean of a sample.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Estimate {
    pub(super) count: usize,
    pub(super) mean: f64,
    /// Half the width of the confidence interval. A single value has none.
    pub(super) margin: Option<f64>,
}

impl Estimate {
    /// Returns `None` for an empty sample.
    pub(super) fn of(sample: impl Iterator<Item = f64>) -> Option<Self> {
        let sample = Vec::from_iter(sample);
        let count = sample.len();
        let degrees = sample.len().checked_sub(1)?;

        let mean = sample.iter().sum::<f64>() / count as f64;
        let squares: f64 = sample.iter().map(|value| (value - mean).powi(2)).sum();
        let margin =
            (degrees > 0).then(|| critical_value(degrees) * (squares / (degrees * count) as f64).sqrt());
        Some(Estimate { count, mean, margin })
    }
}

/// Returns the two-sided critical value of t, by bisection. With t = √degrees · tan θ, the density of θ is
/// proportional to cos θ to the power of `degrees` − 1.
fn critical_value(degrees: usize) -> f64 {
    let wanted = CONFIDENCE * cosine_power_integral(degrees - 1, FRAC_PI_2);
    let mut low = 0.0;
    let mut high = FRAC_PI_2;
    for _ in 0..50 {
        let middle = f64::midpoint(low, high);
        if cosine_power_integral(degrees - 1, middle) < wanted {
            low = middle;
        } else {
            high = middle;
        }
    }
    (degrees as f64).sqrt() * f64::tan(low)
}

/// Integrates a power of the cosine from 0 to `angle`, by the reduction formula.
fn cosine_power_integral(power: usize, angle: f64) -> f64 {
    let (sin, cos) = angle.sin_cos();
    let mut integral = if power.is_multiple_of(2) { angle } else { sin };
    for n in (2 + power % 2..=power).step_by(2).map(|n| n as f64) {
        integral = (cos.powf(n - 1.0) * sin + (n - 1.0) * integral) / n;
    }
    integral
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn critical_values_are_those_of_the_t_table() {
        for (degrees, expected) in [
            (1, 12.706),
            (2, 4.303),
            (3, 3.182),
            (4, 2.776),
            (30, 2.042),
            (9_999, 1.960),
        ] {
            assert!(f64::abs(critical_value(degrees) - expected) < 5e-4, "{degrees}");
        }
    }

    #[test]
    fn an_interval_needs_two_values() {
        assert_eq!(Estimate::of(std::iter::empty()), None);
        assert_eq!(Estimate::of(std::iter::once(3.0)).unwrap().margin, None);
        // The standard deviation is 2, so the margin is 4.303 · 2 / √3.
        let estimate = Estimate::of([1.0, 3.0, 5.0].into_iter()).unwrap();
        assert_eq!(
            format!("{} {:.3}", estimate.mean, estimate.margin.unwrap()),
            "3 4.968"
        );
    }
}
