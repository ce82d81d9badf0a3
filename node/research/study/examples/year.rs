//! Times a study of one year of quarter-hours, excluding file reading, and NumPy apportioning as many values.
//!
//! `cargo run --release -p gridseal-study --example year -- [HOUSEHOLDS…]`; `GRIDSEAL_PYTHON` names a Python
//! that has NumPy.

#![expect(clippy::disallowed_methods, reason = "it measures time")]

use std::fmt::Write as _;
use std::time::Instant;

use study::{MeterValues, Study};

const QUARTERS: usize = 365 * 96;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let sizes: Vec<usize> = std::env::args()
        .skip(1)
        .map(|size| size.parse())
        .collect::<Result<_, _>>()?;
    for households in if sizes.is_empty() {
        vec![250, 500, 1_000]
    } else {
        sizes
    } {
        let values = values(households);
        let begun = Instant::now();
        let study = Study::compare(&described(households), values)?;
        let taken = begun.elapsed().as_secs_f64();
        let saved: i64 = study.savings(&study.variants[1].1).iter().sum();
        println!(
            "{households} households, {} million values, the baseline and a variant: {taken:.2} s, at most {} MiB; {:.0} EUR saved",
            households * QUARTERS / 1_000_000,
            peak_memory()?,
            saved as f64 / 1e6
        );
    }
    apportion(1_000);
    let python = std::env::var("GRIDSEAL_PYTHON").unwrap_or_else(|_| "python3".to_owned());
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/apportion.py");
    std::process::Command::new(python).arg(script).status()?;
    Ok(())
}

fn described(households: usize) -> String {
    let mut text = "name = 'year'\ntime_zone = 'Europe/Vienna'\ngrid_co2 = '200 g/kWh'\nfiles = []\n\
                    [[tariff]]\nname = 't'\nbuy = '22 ct'\nsell = '7 ct'\ngrid = '11 ct'\ngrid_community = '7 ct'\n\
                    [sharing]\nkey = 'dynamic'\nprice = '12 ct'\n"
        .to_owned();
    for place in 0..households {
        // Writing to a text never fails.
        let _ = write!(text, "[[member]]\nname = 'h{place}'\n");
    }
    text
}

/// Returns a pseudo-random number below `end`.
fn random(seed: usize, end: u64) -> u32 {
    u32::try_from(allocation::splitmix64(seed as u64) % end).unwrap_or(0)
}

/// Every third household has solar panels, which produce from 6 to 18 o'clock.
fn values(households: usize) -> MeterValues {
    let column = |place: usize| {
        let quarter = |at: usize| {
            let seed = place * QUARTERS + at;
            let has_sun = place.is_multiple_of(3) && (24..72).contains(&(at % 96));
            (
                random(seed, 400),
                if has_sun { random(seed + 1, 1_200) } else { 0 },
            )
        };
        (0..QUARTERS).map(quarter).collect()
    };
    MeterValues::new(1_963_536, (0..households).map(column).collect())
}

/// The sharing alone, on one core: a total by need, to the largest remainders.
fn apportion(households: usize) {
    let needs: Vec<i64> = (0..households * 96)
        .map(|seed| random(seed, 1_000).into())
        .collect();
    let begun = Instant::now();
    let (mut parts, mut given) = (Vec::new(), 0);
    for quarter in 0..QUARTERS {
        let needs = &needs[quarter % 96 * households..][..households];
        allocation::apportion(
            needs.iter().sum::<i64>() / 2 + 1,
            needs,
            quarter as u64,
            &mut parts,
        );
        given += parts.iter().sum::<i64>();
    }
    let taken = begun.elapsed().as_secs_f64();
    println!(
        "apportioned exactly, {} million values: {taken:.2} s on one core ({given} Wh)",
        households * QUARTERS / 1_000_000
    );
}

/// The most memory that this process had, in MiB.
fn peak_memory() -> Result<u64, Box<dyn std::error::Error>> {
    Ok(platform::peak_rss(std::process::id())? >> 20)
}
