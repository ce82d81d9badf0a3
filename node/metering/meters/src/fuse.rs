//! Finds values that a meter can't have measured, such as a logger's overflow, or a counter's reading in
//! place of an amount.

/// Between a phase and the neutral conductor, in Europe's grids.
const VOLTS: u64 = 230;
const PHASES: u64 = 3;
const QUARTERS_OF_AN_HOUR: u64 = 4;

/// A value above the fuse passes up to this multiple of the meter's usual one, as those of a large plant do.
const MAX_RATIO: u64 = 1_000;

/// The fuse of a three-phase connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fuse {
    /// Its rating.
    pub amperes: u32,
}

/// A value that is above the fuse, and far above its meter's other values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Spike {
    /// Its quarter-hour.
    pub epoch: u64,
    /// Its watt-hours; negative if fed in.
    pub drawn: i64,
    /// The median of the other values that aren't 0.
    pub usual_wh: u64,
}

impl Fuse {
    /// A large household's.
    pub const DEFAULT: Fuse = Fuse { amperes: 63 };

    /// The smallest one that lets these watt-hours through in a quarter-hour.
    pub fn carrying(energy_wh: u64) -> Fuse {
        let amperes = (energy_wh.saturating_mul(QUARTERS_OF_AN_HOUR)).div_ceil(VOLTS * PHASES);
        Fuse {
            amperes: amperes.try_into().unwrap_or(u32::MAX),
        }
    }

    /// The watt-hours that it lets through in a quarter-hour.
    pub fn max_wh(self) -> u64 {
        u64::from(self.amperes) * VOLTS * PHASES / QUARTERS_OF_AN_HOUR
    }

    /// The impossible ones among a meter's values, each of which is an epoch and the watt-hours drawn.
    pub fn spikes(self, values: impl Iterator<Item = (u64, i64)> + Clone) -> Vec<Spike> {
        let max_wh = self.max_wh();
        let large = Vec::from_iter(values.clone().filter(|(_, drawn)| drawn.unsigned_abs() > max_wh));
        if large.is_empty() {
            return Vec::new();
        }

        // A plant's standby consumption says nothing about its production.
        let [drawn_wh, fed_in_wh] = [1, -1].map(|sign| {
            let directed = values.clone().filter(|(_, drawn)| drawn.signum() == sign);
            let mut sizes = Vec::from_iter(directed.map(|(_, drawn)| drawn.unsigned_abs()));
            sizes.sort_unstable();
            sizes
        });

        let mut spikes = Vec::new();
        for (epoch, drawn) in large {
            let size_wh = drawn.unsigned_abs();
            let (own, opposite) = if drawn > 0 {
                (&drawn_wh, &fed_in_wh)
            } else {
                (&fed_in_wh, &drawn_wh)
            };
            let usual_wh = median_without(own, size_wh).or_else(|| median_without(opposite, size_wh));
            if let Some(usual_wh) = usual_wh
                && size_wh > usual_wh.saturating_mul(MAX_RATIO)
            {
                spikes.push(Spike {
                    epoch,
                    drawn,
                    usual_wh,
                });
            }
        }
        spikes
    }
}

/// The median of the sorted sizes that differ from this one by more than rounding. A logger that has failed
/// may repeat its false value more often than it has written true ones.
fn median_without(sorted_wh: &[u64], size_wh: u64) -> Option<u64> {
    let smaller = sorted_wh.partition_point(|other| other + 1 < size_wh);
    let equal = sorted_wh.partition_point(|other| *other <= size_wh + 1) - smaller;

    let middle = (sorted_wh.len() - equal).checked_sub(1)? / 2;
    Some(sorted_wh[if middle < smaller { middle } else { middle + equal }])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spikes(values: &[i64]) -> Vec<u64> {
        let found = Fuse::DEFAULT.spikes((0..).zip(values.iter().copied()));
        found.iter().map(|spike| spike.epoch).collect()
    }

    #[test]
    fn a_value_far_above_the_fuse_and_the_others_is_impossible() {
        assert_eq!(spikes(&[200, 0, 31_877_400, 260, 0, 0]), [2]);
        assert_eq!(spikes(&[200, -31_877_400, 260]), [1]);

        let overflow = -1_073_741_750;
        assert_eq!(spikes(&[overflow, overflow - 1, overflow, -1_000]), [0, 1, 2]);
    }

    #[test]
    fn a_large_plant_and_a_cars_first_charge_are_possible() {
        assert!(spikes(&[30, 30, 30, 30, -900, -120_000, -250_000, 30]).is_empty());
        assert!(spikes(&[1, 1, 1, 1, 5_500, 1]).is_empty());
        assert!(spikes(&[0, 50_000, 50_000]).is_empty());
    }

    #[test]
    fn the_advised_fuse_carries_the_value() {
        assert_eq!(Fuse::carrying(Fuse::DEFAULT.max_wh()), Fuse::DEFAULT);
        assert_eq!(Fuse::carrying(Fuse::DEFAULT.max_wh() + 1).amperes, 64);
    }
}
