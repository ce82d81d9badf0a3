//! The laws of a step, on random trees.

use loggen::Rng;

use super::{Battery, ChargeRange, Solver};
use crate::input::community::lines::{Line, Tree};

const CASES: u64 = 3_000;

#[derive(Clone, Debug)]
struct Case {
    tree: Tree,
    epoch: u64,
    loads: Vec<i64>,
    batteries: Vec<Battery>,
    ranges: Vec<[i64; 2]>,
}

#[derive(Debug)]
struct Solution {
    flows: Vec<i64>,
    cuts: Vec<i64>,
    meters: Vec<i64>,
    batteries: Vec<Battery>,
}

impl Solution {
    fn unserved(&self) -> i64 {
        self.cuts.iter().map(|cut| cut.max(&0)).sum()
    }
}

fn pick(rng: &mut Rng, count: usize) -> usize {
    rng.below(count as u64) as usize
}

fn line(parent: usize, end: usize, [import, export]: [i64; 2]) -> Line {
    Line {
        name: String::new(),
        parent,
        end,
        import,
        export,
        members: Vec::new(),
    }
}

impl Case {
    /// Tiny amounts make rounding matter, and huge ones need wide products.
    fn draw(seed: u64) -> Self {
        let rng = &mut Rng(seed);
        let size = rng.pick(&[3, 10, 1_000, 1_000, 1 << 40]);
        let (mut lines, mut path) = (Vec::<Line>::new(), Vec::new());
        for index in 0..1 + pick(rng, 9) {
            path.truncate(1 + pick(rng, path.len() + 1));
            let limits = [(); 2].map(|()| match rng.below(6) {
                0 => 0,
                1 => Line::UNLIMITED,
                _ => rng.between(0, 2 * size),
            });
            lines.push(line(path.last().copied().unwrap_or(0), 0, limits));
            path.push(index);
            path.iter().for_each(|above| lines[*above].end = index + 1);
        }
        let (mut loads, mut batteries, mut ranges) = (Vec::new(), Vec::new(), Vec::new());
        for member in 0..1 + pick(rng, 14) {
            let index = pick(rng, lines.len());
            lines[index].members.push(member);
            loads.push(rng.between(-size, size));
            for _ in 0..rng.pick(&[0, 0, 1, 1, 2]) {
                // A least charge above 0 is that of a car before a trip.
                let min = rng.between(-size, size / 3);
                let max = rng.between(min.max(0), size);
                ranges.push([min, max]);
                batteries.push(Battery {
                    member,
                    is_shared: rng.chance(40),
                    energy: rng.between(min, max),
                });
            }
        }
        Self {
            tree: Tree {
                lines,
                batteries_first: rng.chance(25),
            },
            epoch: rng.roll(),
            loads,
            batteries,
            ranges,
        }
    }

    fn solve(&self) -> Solution {
        self.solve_with(&mut Solver::default())
    }

    fn solve_with(&self, solver: &mut Solver) -> Solution {
        let mut batteries = self.batteries.clone();
        solver.step(&self.tree, self.epoch, &self.loads, &mut batteries, |index| {
            let [min_wh, max_wh] = self.ranges[index];
            ChargeRange { min_wh, max_wh }
        });
        let mut cuts = solver.cuts.clone();
        cuts.resize(self.loads.len(), 0);
        let uncut = self.meters(&batteries).into_iter().zip(&cuts);
        Solution {
            flows: solver.flows.clone(),
            meters: uncut.map(|(meter, cut)| meter - cut).collect(),
            cuts,
            batteries,
        }
    }

    fn meters(&self, batteries: &[Battery]) -> Vec<i64> {
        let mut meters = self.loads.clone();
        batteries
            .iter()
            .for_each(|battery| meters[battery.member] += battery.energy);
        meters
    }

    fn flow(&self, line: usize, meters: &[i64]) -> i64 {
        let below = &self.tree.lines[line..self.tree.lines[line].end];
        below
            .iter()
            .flat_map(|line| &line.members)
            .map(|member| meters[*member])
            .sum()
    }

    fn lines_above(&self, member: usize) -> impl Iterator<Item = (usize, &Line)> {
        let lines = &self.tree.lines;
        let own = lines
            .iter()
            .position(|line| line.members.contains(&member))
            .unwrap();
        lines
            .iter()
            .enumerate()
            .filter(move |(index, line)| (*index..line.end).contains(&own))
    }

    /// Restates the model in floating point, with bisection. A level goes from -3, where all is curtailed,
    /// to 3.
    fn meter_at(&self, member: usize, level: f64) -> f64 {
        let sign = if level < 0.0 { -1.0 } else { 1.0 };
        let mut excess = sign * self.meters(&self.batteries)[member] as f64;
        for stage in [0.0, 1.0] {
            let (mut room, own) = (0.0, self.batteries.iter().zip(&self.ranges));
            for (battery, range) in own.filter(|(battery, _)| battery.member == member) {
                let [requested, limit] =
                    [battery.energy, range[usize::from(level < 0.0)]].map(|wh| sign * wh as f64);
                let can = if stage == 0.0 {
                    requested - limit.max(0.0)
                } else {
                    requested.min(0.0) - limit
                };
                room += if battery.is_shared {
                    can
                } else {
                    can.min(excess - room)
                }
                .max(0.0);
            }
            excess -= room * (level.abs() - stage).clamp(0.0, 1.0);
        }
        sign * (excess - excess.max(0.0) * (level.abs() - 2.0).max(0.0))
    }

    fn flow_at(&self, index: usize, level: f64) -> f64 {
        let lines = &self.tree.lines;
        let own = lines[index]
            .members
            .iter()
            .map(|member| self.meter_at(*member, level));
        let children = (index + 1..lines.len()).filter(|child| lines[*child].parent == index);
        let clamped = |child: usize| {
            (self.flow_at(child, level)).clamp(-lines[child].export as f64, lines[child].import as f64)
        };
        own.chain(children.map(clamped)).sum()
    }

    fn exact_meters(&self) -> Vec<f64> {
        let fill = |index: usize, target: f64, [mut low, mut high]: [f64; 2]| {
            for _ in 0..45 {
                let middle = f64::midpoint(low, high);
                *(if self.flow_at(index, middle) > target {
                    &mut low
                } else {
                    &mut high
                }) = middle;
            }
            high
        };
        let first = if self.tree.batteries_first {
            fill(0, 0.0, [0.0, 2.0])
        } else {
            0.0
        };
        let (mut levels, mut meters) = (Vec::new(), vec![0.0; self.loads.len()]);
        for (index, line) in self.tree.lines.iter().enumerate() {
            let above = levels.get(line.parent).copied().unwrap_or(first);
            let level = match self.flow_at(index, above) {
                flow if flow > line.import as f64 => fill(index, line.import as f64, [above, 3.0]),
                flow if flow < -line.export as f64 => fill(index, -line.export as f64, [-3.0, above]),
                _ => above,
            };
            levels.push(level);
            line.members
                .iter()
                .for_each(|member| meters[*member] = self.meter_at(*member, level));
        }
        meters
    }

    /// Returns the same case with members and sibling lines in reverse order, and with another epoch.
    fn mirrored(&self) -> Self {
        fn copy(from: &[Line], index: usize, parent: usize, last: usize, to: &mut Vec<Line>) {
            let (own, place) = (&from[index], to.len());
            to.push(line(parent, 0, [own.import, own.export]));
            to[place].members = own.members.iter().rev().map(|member| last - member).collect();
            for child in (index + 1..own.end)
                .rev()
                .filter(|child| from[*child].parent == index)
            {
                copy(from, child, place, last, to);
            }
            to[place].end = to.len();
        }
        let (mut mirror, last) = (self.clone(), self.loads.len() - 1);
        mirror.tree.lines.clear();
        copy(&self.tree.lines, 0, 0, last, &mut mirror.tree.lines);
        mirror.loads.reverse();
        mirror.epoch /= 3;
        let mut batteries = Vec::from_iter(self.batteries.iter().copied().zip(self.ranges.clone()));
        batteries
            .iter_mut()
            .for_each(|(battery, _)| battery.member = last - battery.member);
        batteries.sort_by_key(|(battery, _)| battery.member);
        (mirror.batteries, mirror.ranges) = batteries.into_iter().unzip();
        mirror
    }
}

#[test]
fn no_line_exceeds_its_limits_and_every_line_and_battery_balances() {
    // One solver for all cases shows that a step leaves nothing behind.
    let mut solver = Solver::default();
    for seed in 0..CASES {
        let case = Case::draw(seed);
        let solution = case.solve_with(&mut solver);
        for (index, (line, flow)) in case.tree.lines.iter().zip(&solution.flows).enumerate() {
            assert!((-line.export..=line.import).contains(flow), "seed {seed}");
            assert_eq!(*flow, case.flow(index, &solution.meters), "seed {seed}");
        }
        for (battery, [min, max]) in solution.batteries.iter().zip(&case.ranges) {
            assert!((*min..=*max).contains(&battery.energy), "seed {seed}");
        }
    }
}

#[test]
fn nothing_changes_unless_a_limit_binds() {
    for seed in 0..CASES {
        let mut case = Case::draw(seed);
        let requests = case.meters(&case.batteries);
        case.tree.batteries_first = false;
        for index in 0..case.tree.lines.len() {
            let (flow, line) = (case.flow(index, &requests), &mut case.tree.lines[index]);
            (line.import, line.export) = (line.import.max(flow), line.export.max(-flow));
        }
        let solution = case.solve();
        let mut batteries = solution.batteries.iter().zip(&case.batteries);
        assert!(
            batteries.all(|(after, before)| after.energy == before.energy),
            "seed {seed}"
        );
        assert_eq!(solution.meters, requests, "seed {seed}");
    }
}

#[test]
fn a_member_is_cut_only_behind_a_full_line_and_after_its_batteries_and_only_to_zero() {
    let mut seen = [0; 2];
    for seed in 0..CASES {
        let case = Case::draw(seed);
        let solution = case.solve();
        for (member, cut) in solution.cuts.iter().enumerate().filter(|(_, cut)| **cut != 0) {
            let limit = |line: &Line| if *cut > 0 { line.import } else { -line.export };
            let mut above = case.lines_above(member);
            assert!(
                above.any(|(index, line)| solution.flows[index] == limit(line)),
                "seed {seed}"
            );
            assert!(solution.meters[member] * cut.signum() >= 0, "seed {seed}");
            let (side, batteries) = (usize::from(*cut < 0), solution.batteries.iter().zip(&case.ranges));
            let mut own = batteries.filter(|(battery, _)| battery.member == member);
            assert!(
                own.all(|(battery, range)| battery.energy == range[side]),
                "seed {seed}"
            );
            seen[side] += 1;
        }
    }
    assert!(seen.iter().all(|count| *count > 1_000), "{seen:?}");
}

#[test]
fn members_give_the_same_fraction_to_within_a_watt_hour() {
    for seed in 0..CASES / 5 {
        let case = Case::draw(seed);
        if case.loads.iter().any(|load| load.abs() > 1_000) {
            continue;
        }
        for (meter, exact) in case.solve().meters.into_iter().zip(case.exact_meters()) {
            assert!(
                (meter as f64 - exact).abs() < 1.0 - 1e-7,
                "seed {seed}: {meter} for {exact}"
            );
        }
    }
}

#[test]
fn order_changes_a_result_by_at_most_a_watt_hour() {
    for seed in 0..CASES {
        let case = Case::draw(seed);
        let (one, other) = (case.solve(), case.mirrored().solve());
        for (own, mirrored) in [(&one.meters, &other.meters), (&one.cuts, &other.cuts)] {
            let mut pairs = own.iter().zip(mirrored.iter().rev());
            assert!(
                pairs.all(|(own, mirrored)| (own - mirrored).abs() <= 1),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn raising_a_limit_never_raises_the_total_unserved_energy() {
    let mut lowered = 0;
    for seed in 0..test_size::quick_or_full(CASES / 5, CASES) {
        let (case, rng) = (Case::draw(seed), &mut Rng(!seed));
        let before = case.solve().unserved();
        for side in 0..2 * case.tree.lines.len() {
            let mut raised = case.clone();
            let line = &mut raised.tree.lines[side / 2];
            let limit = if side % 2 == 0 {
                &mut line.import
            } else {
                &mut line.export
            };
            *limit = limit.saturating_add(rng.pick(&[1, 2, 300, 1 << 39]));
            let after = raised.solve().unserved();
            assert!(after <= before, "seed {seed}, limit {side}");
            lowered += u32::from(after < before);
        }
    }
    assert!(lowered > test_size::quick_or_full(200, 1_000), "{lowered}");
}

#[test]
fn remainders_rotate_among_those_who_give_way() {
    let mut root = line(0, 1, [10, 0]);
    root.members = (0..5).collect();
    let mut case = Case {
        tree: Tree {
            lines: vec![root],
            batteries_first: false,
        },
        epoch: 0,
        loads: vec![5, 0, 0, 5, 5],
        batteries: Vec::new(),
        ranges: Vec::new(),
    };
    for cuts in [[2, 0, 0, 2, 1], [1, 0, 0, 2, 2], [2, 0, 0, 1, 2]] {
        assert_eq!(case.solve().cuts, cuts);
        case.epoch += 1;
    }
}
