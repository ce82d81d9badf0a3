//! Fits a schedule that was planned in real numbers to a battery, which rounds its losses up to whole
//! watt-hours.

use super::error::{Error, Violation};
use super::model::{Battery, ONE, Status};

impl Battery {
    /// Returns `schedule`, adjusted where only rounding keeps the battery from following it. Any other
    /// violation is an error.
    ///
    /// `max_wh` is the real power limit in Wh per step, rounded up.
    pub fn fit(&self, schedule: &[i32], max_wh: i64) -> Result<Vec<i32>, Error> {
        match self.states(schedule) {
            Ok(_) => return Ok(schedule.to_vec()),
            // A flexible load has no losses to round.
            Err(error) if self.load.is_some() => return Err(error),
            Err(_) => {}
        }

        self.check_exactly(schedule, max_wh)?;
        let mut operation = self.start();
        let follow = |&wanted: &i32| {
            let unchanged = self.checked_step(operation.step(), operation.state(), wanted.into());
            let possible = operation.apply(wanted.into());
            if unchanged.is_ok_and(|state| state == operation.state()) {
                wanted
            } else {
                possible
            }
        };
        Ok(schedule.iter().map(follow).collect())
    }

    /// Checks a schedule without rounding the losses.
    fn check_exactly(&self, schedule: &[i32], max_wh: i64) -> Result<(), Error> {
        let efficiency = self.efficiency as f64 / ONE as f64;
        // The schedule's running total is within half a Wh of the plan. Each change of direction can move
        // that much between charging and discharging.
        let mut state = self.initial as f64;
        let mut tolerance = 0.5 / efficiency;
        let mut direction = 0;
        for (step, energy) in schedule.iter().map(|energy| i64::from(*energy)).enumerate() {
            if std::mem::replace(&mut direction, energy.signum()) != energy.signum() {
                tolerance += 0.5 * (1.0 / efficiency - efficiency);
            }
            let before = state;
            state += energy as f64 * if energy > 0 { efficiency } else { 1.0 / efficiency };
            let violation = match self.status(step) {
                Status::Away { needed, .. } if before + tolerance < needed as f64 => Violation::Departure {
                    state: before as i64,
                    needed,
                },
                Status::Away { .. } if energy != 0 => Violation::Away,
                Status::Away { drain, .. } => {
                    state -= drain as f64;
                    continue;
                }
                _ if energy.abs() > max_wh => Violation::Power {
                    energy,
                    power: self.power,
                },
                _ if energy < 0 && self.max_fall == 0 => Violation::FeedBack,
                _ if state + tolerance < 0.0 => Violation::Empty {
                    energy: -energy,
                    available: (before * efficiency).max(0.0) as i64,
                },
                _ if state - tolerance > self.capacity as f64 => Violation::Capacity {
                    state: state.ceil() as i64,
                    capacity: self.capacity,
                },
                Status::Plugged { floor }
                    if step + 1 == schedule.len() && state + tolerance < floor as f64 =>
                {
                    Violation::End {
                        state: state as i64,
                        needed: floor,
                    }
                }
                Status::Plugged { .. } => continue,
            };
            return Err(Error::Schedule { step, violation });
        }
        Ok(())
    }
}
