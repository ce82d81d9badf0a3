//! Two or three files for one meter, imported in each order: the ledger ends with the best values, or the
//! import stops and its remedy leads there.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

/// The causes whose remedy books the files' values.
const OF_CORRECTIONS: [&str; 3] = ["coarser-values", "overwritten-meter", "undone-correction"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Measured,
    Estimated,
    Neighbour,
}

/// What a file has.
#[derive(Clone, Debug)]
struct Download {
    origin: Origin,
    minutes: Range<u64>,
    step: u64,
}

/// The watt-hours of every five minutes of a day.
struct Load(Vec<i64>);

impl Load {
    fn draw(random: &mut StdRng) -> Load {
        Load(
            (0..DAY_MINUTES / 5)
                .map(|_| random.random_range(1..3_000))
                .collect(),
        )
    }

    fn energy_wh(&self, start: u64, length: u64) -> i64 {
        let parts = self.0.iter().skip(start as usize / 5);
        parts.take(length as usize / 5).sum()
    }
}

impl Download {
    fn draw(random: &mut StdRng) -> Download {
        let origin = match random.random_range(0..6) {
            0 => Origin::Estimated,
            1 => Origin::Neighbour,
            _ => Origin::Measured,
        };
        let step = [5, 5, 15, 30, 60, 60][random.random_range(0..6)];

        let mut minutes = 0..DAY_MINUTES;
        if origin != Origin::Neighbour && random.random_bool(0.5) {
            minutes.start += random.random_range(0..300) / step * step;
            minutes.end -= random.random_range(0..300) / step * step;
        }
        Download {
            origin,
            minutes,
            step,
        }
    }

    fn file(&self, own: &Load, random: &mut StdRng) -> File {
        let other = Load::draw(random);
        let load = if self.origin == Origin::Measured {
            own
        } else {
            &other
        };
        let file = File::new("consumption", self.minutes.clone(), self.step, |minute| {
            load.energy_wh(minute, self.step)
        });
        if self.origin == Origin::Estimated {
            file.estimated()
        } else {
            file
        }
    }
}

/// Wherever one of the meter's own files has a whole hour, half-hour or quarter-hour, the ledger must have
/// that energy. Only an hour that no file has wholly and finely may stay coarser.
fn assert_best(ledger: &Ledger, downloads: &[&Download], own: &Load, case: &str) {
    for hour in (0..DAY_MINUTES).step_by(60) {
        let covers = |download: &&&Download| {
            download.origin == Origin::Measured
                && download.minutes.start <= hour
                && hour + 60 <= download.minutes.end
        };
        let Some(step) = downloads
            .iter()
            .filter(covers)
            .map(|download| download.step.max(15))
            .min()
        else {
            continue;
        };

        for start in (hour..hour + 60).step_by(step as usize) {
            let booked_wh: i64 = ledger.values(start..start + step).iter().sum();
            let measured_wh = own.energy_wh(start, step);
            assert!(
                booked_wh.abs_diff(measured_wh) <= 2,
                "{booked_wh} for {measured_wh} Wh from minute {start}: {case}"
            );
        }
    }
}

fn orders(count: usize) -> Vec<Vec<usize>> {
    let all = [[0, 1, 2], [1, 0, 2], [0, 2, 1], [1, 2, 0], [2, 0, 1], [2, 1, 0]];
    let possible = all.iter().take(if count == 2 { 2 } else { 6 });
    possible.map(|order| order[..count].to_vec()).collect()
}

/// Imports the files one by one, as a user who follows the remedies. Returns how often that stopped.
fn import_in_turn(ledger: &mut Ledger, files: &[(&Download, &File)], case: &str) -> usize {
    let mut stops = 0;
    let mut has_own_values = false;
    for (download, file) in files {
        let causes = ledger.import(&[file]);
        stops += usize::from(!causes.is_empty());
        assert!(
            causes
                .iter()
                .all(|name| OF_CORRECTIONS.contains(name) || *name == "split-hour"),
            "{causes:?}: {case}"
        );

        if download.origin == Origin::Neighbour {
            assert!(
                !has_own_values || !causes.is_empty(),
                "the neighbour's file passes: {case}"
            );
            continue;
        }
        has_own_values |= download.origin == Origin::Measured;

        // The remedy for a split hour is to leave its rows out.
        let mut file = File::clone(file);
        if causes.contains(&"split-hour") {
            let Range { start, end } = download.minutes;
            let whole_hours = FIRST + start.div_ceil(60) * 4..FIRST + end / 60 * 4;
            file.values.retain(|value| whole_hours.contains(&value.epoch));
        }
        if !causes.is_empty() {
            ledger.accept(&file);
        }

        let booked = ledger.values(0..DAY_MINUTES);
        assert_eq!(ledger.import(&[&file]), PASSES, "{case}");
        assert_eq!(ledger.values(0..DAY_MINUTES), booked, "a second run: {case}");
    }
    stops
}

#[test]
fn the_best_values_remain_in_each_order_of_the_files() {
    let mut stops = 0;
    for seed in 0..test_size::quick_or_full(20, 300) {
        let mut random = StdRng::seed_from_u64(seed);
        let own = Load::draw(&mut random);
        let drawn = Vec::from_iter((0..random.random_range(2..=3)).map(|_| Download::draw(&mut random)));
        let read = Vec::from_iter(drawn.iter().map(|download| download.file(&own, &mut random)));

        for order in orders(drawn.len()) {
            let pairs = Vec::from_iter(order.iter().map(|place| (&drawn[*place], &read[*place])));
            let (downloads, files): (Vec<&Download>, Vec<&File>) = pairs.iter().copied().unzip();
            let case = format!("seed {seed}, {downloads:?}");
            let is_plain = |download: &&Download| {
                download.origin == Origin::Measured && download.minutes == (0..DAY_MINUTES)
            };
            let is_ordinary = downloads.iter().all(is_plain);

            let mut in_turn = Ledger::default();
            let stopped = import_in_turn(&mut in_turn, &pairs, &case);
            assert!(stopped == 0 || !is_ordinary, "a needless stop: {case}");
            assert_best(&in_turn, &downloads, &own, &case);
            stops += stopped;

            // The remedy for files that differ is to import them in turn.
            let mut together = Ledger::default();
            let causes = together.import(&files);
            if causes.is_empty() {
                assert_best(&together, &downloads, &own, &case);
            } else {
                assert!(!is_ordinary, "a needless stop together: {case}");
                assert!(
                    causes.iter().all(|name| *name == "conflicting-files"),
                    "{causes:?}: {case}"
                );
            }
        }
    }
    assert!(stops > 0);
}
