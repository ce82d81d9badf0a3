//! Laws that hold for every generated device.

use super::devices::{Draw, MAX_WATTS, add_glitch, add_lasting_fault, healthy};
use super::*;

fn seeds() -> std::ops::Range<u64> {
    0..test_size::quick_or_full(40, 300)
}

fn advance(readings: &[Reading]) -> i128 {
    readings[readings.len() - 1].value - readings[0].value
}

#[test]
fn a_healthy_device_gives_its_advance() {
    for seed in seeds() {
        let readings = healthy(&mut Draw(seed));
        assert_eq!(
            Live::of(MAX_WATTS, &readings).energy(),
            advance(&readings),
            "seed {seed}"
        );
    }
}

#[test]
fn a_passing_glitch_loses_no_energy_whatever_glitches_surround_it() {
    for seed in seeds() {
        let mut draw = Draw(seed);
        let healthy = healthy(&mut draw);
        let mut shown = healthy.clone();
        for _ in 0..draw.within(1..12) {
            add_glitch(&mut draw, &mut shown, &healthy);
        }
        assert_eq!(
            Live::of(MAX_WATTS, &shown).energy(),
            advance(&healthy),
            "seed {seed}"
        );
    }
}

#[test]
fn a_lasting_fault_adds_no_energy_and_glitches_away_from_it_change_nothing() {
    for seed in seeds() {
        let mut draw = Draw(seed);
        let healthy = healthy(&mut draw);
        if healthy.len() < 100 {
            continue;
        }
        let (mut faulty, at) = (healthy.clone(), draw.place(30..healthy.len() - 30));
        add_lasting_fault(&mut draw, &mut faulty, at);
        let energy = Live::of(MAX_WATTS, &faulty).energy();
        assert!(energy <= advance(&healthy), "seed {seed}");

        let mut shown = faulty.clone();
        for part in [0..at - 10, at + 10..faulty.len()] {
            add_glitch(&mut draw, &mut shown[part.clone()], &faulty[part]);
        }
        let glitched = Live::of(MAX_WATTS, &shown).energy();
        assert!(glitched <= advance(&healthy), "seed {seed}");
        // A small step back is told from a glitch by the readings after it, which another glitch may hide.
        let is_small = (0..100_000).contains(&(faulty[at - 1].value - faulty[at].value));
        assert!(is_small || glitched == energy, "seed {seed}");
    }
}

#[test]
fn a_glitch_within_the_power_limit_is_recognised_by_its_mirror_image() {
    for offset in [-150, -60, 60, 150] {
        for (start, length) in [(100, 1), (100, 3), (107, 4), (131, 30), (5, 500)] {
            let reading = |minute: i64| {
                let error = if (start..start + length).contains(&minute) {
                    offset
                } else {
                    0
                };
                Reading::new(
                    minute * MINUTE_MS,
                    (70_000 + 20 * minute + minute % 3 + error).into(),
                    (),
                )
            };
            let readings: Vec<_> = (0..=600).map(reading).collect();
            assert_eq!(
                Live::of(MAX_WATTS, &readings).energy(),
                12_000,
                "{offset} {start} {length}"
            );
        }
    }
}

#[test]
fn glitches_that_overlap_a_lasting_fault_add_no_energy() {
    // The further device steps back while it shows tenfold values.
    for seed in seeds().chain([4_103]) {
        let mut draw = Draw(seed);
        let healthy = healthy(&mut draw);
        if healthy.len() < 100 {
            continue;
        }
        let (mut faulty, at) = (healthy.clone(), draw.place(30..healthy.len() - 30));
        add_lasting_fault(&mut draw, &mut faulty, at);
        let (mut shown, near) = (faulty.clone(), at - 30..at + 30);
        add_glitch(&mut draw, &mut shown[near.clone()], &faulty[near]);
        let energy = Live::of(MAX_WATTS, &shown).energy();
        assert!(energy <= advance(&healthy), "seed {seed}");
    }
}

/// A reading every ten seconds for up to 30 hours, of which only the first and the last are true.
#[test]
fn nothing_but_glitches_take_bounded_memory_and_time() {
    let kinds: [fn(&mut Draw, i64) -> i64; 4] = [
        |draw, _| draw.within(400_000_000..4_000_000_000),
        |draw, _| draw.pick(&[0, 0xffff_ffff]),
        |_, number| 4_000_000_000 - number,
        |_, number| 400_000_000 + number / 5 * 50_000 + number,
    ];
    let count = test_size::quick_or_full(1_000, 10_800);
    let check = |kind: usize| {
        let (mut draw, value) = (Draw(1), kinds[kind]);
        let reading = |number: i64| Reading::new(number * 10_000, value(&mut draw, number).into(), ());
        let mut readings: Vec<_> = (0..).take(count + 1).map(reading).collect();
        (readings[0].value, readings[count].value) = (5_000, 9_000);
        let live = Live::of(MAX_WATTS, &readings);
        assert!(
            live.peak.0 < 2_000 && live.peak.1 < 20_000,
            "{kind}: {:?}",
            live.peak
        );
        // The last kind counts between its jumps, so it can't be told from a meter with many faults.
        assert!(kind == 3 || live.energy() == 4_000, "{kind}: {}", live.energy());
    };
    // On one thread this test would outlast all others.
    std::thread::scope(|scope| {
        for kind in 0..kinds.len() {
            scope.spawn(move || check(kind));
        }
    });
}
