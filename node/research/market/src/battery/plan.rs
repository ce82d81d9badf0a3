//! The cheapest course of the state when the cost of each step is convex and piecewise linear.
//!
//! The least cost of reaching a state is itself convex, so a sorted list of its linear pieces describes it.
//! Each step starts at full discharge and adds its pieces to the list. The cheapest pieces are committed
//! until the state reaches its lower limit, and the dearest are dropped until it can't exceed the capacity.
//! Each piece enters and leaves once, so n steps take O(n log n) time.
//!
//! Slopes are costs per Wh of state, times η·10⁶ (η in millionths), which makes them exact integers.

use super::model::{Battery, ONE, Status};
use super::pieces::{Piece, Pieces};

/// A price that holds from a net load upwards, until the next level. The first level has no lower end.
#[derive(Clone, Copy, Debug)]
pub struct Level {
    /// In Wh.
    pub from: i64,
    /// In millionths per kWh.
    pub price: i64,
}

/// Identical batteries, planned as a single large one.
#[derive(Clone, Copy)]
pub(super) struct Fleet<'a> {
    pub(super) battery: &'a Battery,
    pub(super) count: i64,
}

/// The result of planning.
#[derive(Default)]
pub(super) struct Plan {
    /// For each step, the fall and the rise of the state through the terminals.
    pub(super) moves: Vec<[i64; 2]>,
    /// For each step, the slope that one more stored Wh is worth (the dual solution). Empty unless requested.
    pub(super) values: Vec<i128>,
}

impl Fleet<'_> {
    pub(super) fn charge_slope(self, price: i64) -> i128 {
        i128::from(price) * i128::from(ONE * ONE)
    }

    pub(super) fn discharge_slope(self, price: i64) -> i128 {
        i128::from(price) * i128::from(self.battery.efficiency * self.battery.efficiency)
    }

    /// Plans against a net load whose price in each step depends on its level.
    ///
    /// Where a step's cost is not convex, slopes are raised for charging and lowered for discharging until it
    /// is. This overstates the cost of any action and is exact for doing nothing, so the plan never counts on
    /// a gain that isn't real.
    pub(super) fn plan<const N: usize>(
        self,
        net: &[i64],
        with_values: bool,
        levels: impl Fn(usize) -> [Level; N],
    ) -> Plan {
        let rise_at_power = self.rise_at_power();
        self.solve(net.len(), with_values, |step, pieces| {
            self.offer(step, net[step], &levels(step), rise_at_power, &mut [0; N], pieces);
        })
    }

    /// The rise of the state in a step at full power.
    pub(super) fn rise_at_power(self) -> i64 {
        let battery = self.battery;
        battery
            .change(battery.power * self.count)
            .min(battery.max_rise * self.count)
    }

    /// Inserts the pieces of one step. `starts` is a buffer as long as `levels`.
    // Inlined, a constant number of levels unrolls the loops.
    #[inline(always)]
    pub(super) fn offer(
        self,
        step: usize,
        net: i64,
        levels: &[Level],
        rise_at_power: i64,
        starts: &mut [i64],
        pieces: &mut Pieces,
    ) {
        let battery = self.battery;
        let fall = battery.max_fall * self.count;
        let rise = battery.max_rise * self.count;
        let power = battery.power * self.count;

        // Level k covers the changes of state from starts[k] to end(k).
        starts[0] = -fall;
        for k in 1..levels.len() {
            starts[k] = match levels[k].from - net {
                energy if energy <= -power => -fall,
                energy if energy >= power => rise_at_power,
                energy => battery.change(energy).max(-fall).min(rise),
            };
        }
        let end = |k: usize| if k + 1 < levels.len() { starts[k + 1] } else { rise };
        let mut highest = i128::MIN;
        let mut lowest = i128::MAX;
        for (k, level) in levels.iter().enumerate() {
            let length = end(k) - starts[k].max(0);
            if length > 0 {
                highest = highest.max(self.charge_slope(level.price));
                lowest = lowest.min(highest);
                pieces.insert(Piece::new(highest, true, step, k, length));
            }
        }

        if fall == 0 {
            return;
        }
        for (k, level) in levels.iter().enumerate().rev() {
            let length = end(k).min(0) - starts[k];
            if length > 0 {
                lowest = lowest.min(self.discharge_slope(level.price));
                pieces.insert(Piece::new(lowest, false, step, k, length));
            }
        }
    }

    /// Finds the cheapest plan. In each step plugged in, `offer` inserts pieces that span full discharge to
    /// full charge.
    pub(super) fn solve(
        self,
        steps: usize,
        with_values: bool,
        mut offer: impl FnMut(usize, &mut Pieces),
    ) -> Plan {
        let Self { battery, count } = self;
        let fall = battery.max_fall * count;
        let rise = battery.max_rise * count;
        let capacity = battery.capacity * count;
        let mut pieces = Pieces::new();
        let mut moves = vec![[0; 2]; steps];
        let mut cuts = Vec::with_capacity(if with_values { steps } else { 0 });
        // The state with only the committed pieces, and with all that remain too.
        let mut low = battery.initial * count;
        let mut high = battery.initial * count;
        for step in 0..steps {
            let floor = match battery.status(step) {
                Status::Plugged { floor } => {
                    offer(step, &mut pieces);
                    moves[step][0] = fall;
                    let demand = battery.demand(step) * count;
                    low -= fall + demand;
                    high += rise - demand;
                    floor * count
                }
                Status::Away { drain, .. } => {
                    low -= drain * count;
                    high -= drain * count;
                    0
                }
            };
            let mut committed = i128::MIN;
            let mut dropped = i128::MAX;
            while low < floor {
                let piece = pieces
                    .take_cheapest(floor - low)
                    .expect("every departure is reachable");
                commit(&mut moves, piece);
                low += piece.length;
                committed = piece.slope();
            }
            while high > capacity {
                let piece = pieces
                    .take_dearest(high - capacity)
                    .expect("the committed state is within the capacity");
                high -= piece.length;
                dropped = piece.slope();
            }
            if with_values {
                cuts.push((committed, dropped));
            }
        }
        // The final state is free: take what earns money, and don't discharge for nothing.
        while let Some(piece) = pieces.take_cheapest(i64::MAX)
            && (piece.slope(), piece.charges()) <= (0, false)
        {
            commit(&mut moves, piece);
        }
        // A stored Wh is worth as much as in the next step, except where a limit of the state binds.
        let mut values = vec![0; cuts.len()];
        let mut value = 0;
        for (step, &(committed, dropped)) in cuts.iter().enumerate().rev() {
            value = committed.max(value).min(dropped);
            values[step] = value;
        }
        Plan { moves, values }
    }

    /// The schedule of battery number `index`, which follows an even share of the planned state.
    pub(super) fn schedule(self, plan: &Plan, index: i64) -> Vec<i32> {
        let mut operation = self.battery.start();
        let mut state = self.battery.initial * self.count;
        let follow = |(step, &[fall, rise]): (usize, &[i64; 2])| {
            state += match self.battery.status(step) {
                Status::Plugged { .. } => rise - fall - self.battery.demand(step) * self.count,
                Status::Away { drain, .. } => -drain * self.count,
            };
            operation.move_to(if self.count == 1 {
                state
            } else {
                (state + index) / self.count
            })
        };
        plan.moves.iter().enumerate().map(follow).collect()
    }
}

#[inline]
fn commit(moves: &mut [[i64; 2]], piece: Piece) {
    let [fall, rise] = &mut moves[piece.step()];
    if piece.charges() {
        *rise += piece.length
    } else {
        *fall -= piece.length
    }
}

/// The two levels of a bill: `sell` below a net load of 0, and `buy` above.
pub(super) fn bill_levels(buy: i64, sell: i64) -> [Level; 2] {
    [Level { from: 0, price: sell }, Level { from: 0, price: buy }]
}
