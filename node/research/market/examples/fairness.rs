//! Shapley values of the CityLearn 2022 homes, and how fair some reference bills are.
//!
//! `fairness FOLDER [SAMPLES]` reads hourly `wh.csv` and `prices.csv`, splits each hour in four, and assesses
//! the bills in `bills.json`. Feed-in earns 5 ct.

use std::error::Error;
use std::path::Path;

use market::fairness::{Game, Prices};

/// A tenth of a cent, which covers the rounding of the reference bills to four decimals.
const TOLERANCE: u64 = 1_000;

fn millionths(text: &str) -> Result<i64, Box<dyn Error>> {
    Ok((text.trim().parse::<f64>()? * 1e6).round() as i64)
}

fn main() -> Result<(), Box<dyn Error>> {
    let folder = std::env::args()
        .nth(1)
        .ok_or("usage: fairness FOLDER [SAMPLES]")?;
    let read = |name| std::fs::read_to_string(Path::new(&folder).join(name));
    let (energy, prices) = (read("wh.csv")?, read("prices.csv")?);
    let mut game = Game::new(energy.lines().next().unwrap_or("").matches(',').count() / 2)?;
    for (energy, prices) in energy.lines().zip(prices.lines()).skip(1) {
        let values: Vec<i64> = energy
            .split(',')
            .skip(1)
            .map(str::parse)
            .collect::<Result<_, _>>()?;
        let buy = millionths(prices.split(',').nth(1).ok_or("no price")?)?;
        for quarter in 0..4 {
            let net: Vec<i64> = values
                .as_chunks()
                .0
                .iter()
                .map(|[used, made]| (used - made + quarter).div_euclid(4))
                .collect();
            game.add_step(&net, |_| Prices {
                buy,
                sell: 50_000,
                shared: 0,
            })?;
        }
    }
    let threads = std::thread::available_parallelism()?.get();
    let analysis = match std::env::args().nth(2) {
        Some(samples) => game.sample(samples.parse()?, 1, threads)?,
        None => game.exact(threads)?,
    };
    println!(
        "alone {}, together {}",
        game.costs_alone().iter().sum::<i64>(),
        analysis.total
    );
    println!("Shapley values {:?}", analysis.shapley);
    if let Some(errors) = &analysis.standard_errors {
        println!("standard errors {errors:?}");
    }
    for entry in read("bills.json")?.split(']') {
        if let Some((name, bills)) = entry.split_once('[') {
            let bills: Vec<i64> = bills.split(',').map(millionths).collect::<Result<_, _>>()?;
            println!(
                "{}: {:?}",
                name.split('"').nth(1).unwrap_or(name),
                analysis.assess(&bills, TOLERANCE)?
            );
        }
    }
    Ok(())
}
