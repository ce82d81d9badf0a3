//! Prints the bills of the 17 homes of the CityLearn 2022 data under each battery control, and the CPU time
//! taken.
//!
//! Usage: `battery_reference FOLDER [--own-bill | --scale]`. The folder holds `wh.csv` (a time, then use and
//! production of each home) and `prices.csv` (a time, then the buy price per kWh). `--own-bill` prints only
//! that bill and its seconds; `--scale` plans 1,000 homes for a year of quarter-hours. Measuring CPU time
//! needs Linux.

use std::{env, fs, hint::black_box, path::Path};

use allocation::splitmix64;
use market::battery::{Battery, Prices, community, own_bill, own_use};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const SELL: i64 = 50_000;

fn main() -> Result<()> {
    let args: Vec<String> = env::args().skip(1).collect();
    let folder = Path::new(
        args.first()
            .ok_or("usage: battery_reference FOLDER [--own-bill | --scale]")?,
    );
    let meters = columns(&folder.join("wh.csv"), 1.0)?;
    let homes: Vec<Vec<i64>> = meters
        .as_chunks()
        .0
        .iter()
        .map(|[used, made]| used.iter().zip(made).map(|(used, made)| used - made).collect())
        .collect();
    let buy = columns(&folder.join("prices.csv"), 1e6)?
        .into_iter()
        .next()
        .ok_or("prices.csv has no prices")?;
    if homes.is_empty() || homes[0].len() != buy.len() {
        return Err("wh.csv must have at least one home, and as many rows as prices.csv".into());
    }
    let sell = vec![SELL; buy.len()];
    let battery = Battery::new(6_400, 5_000, 950_000)?;
    match args.get(1).map(String::as_str) {
        None => [buy.len().min(744), buy.len()].into_iter().try_for_each(|steps| {
            let homes: Vec<_> = homes.iter().map(|net| net[..steps].to_vec()).collect();
            compare(&battery, &homes, Prices::new(&buy[..steps], &sell[..steps])?)
        }),
        Some("--own-bill") => {
            let prices = Prices::new(&buy, &sell)?;
            let plan = || {
                Ok(homes
                    .iter()
                    .map(|net| own_bill(&battery, net, prices))
                    .collect::<std::result::Result<Vec<_>, _>>()?)
            };
            let ((), seconds) =
                timed(|| (0..50).try_for_each(|_| plan().map(|plans| drop(black_box(plans)))))?;
            println!("{:.4} {:.6}", bills(&homes, &plan()?, prices)?.0, seconds / 50.0);
            Ok(())
        }
        Some("--scale") => scale(&homes, &buy),
        Some(other) => Err(format!("unknown option {other}; use --own-bill or --scale").into()),
    }
}

fn compare(battery: &Battery, homes: &[Vec<i64>], prices: Prices<'_>) -> Result<()> {
    let idle = vec![vec![0; homes[0].len()]; homes.len()];
    let (mut simple, mut best) = (Vec::new(), Vec::new());
    for net in homes {
        simple.push(own_use(battery, net)?);
        best.push(own_bill(battery, net, prices)?);
    }
    println!("{} hours", homes[0].len());
    for (name, schedules) in [("no batteries", &idle), ("own-use", &simple), ("own-bill", &best)] {
        let (alone, shared) = bills(homes, schedules, prices)?;
        println!("  {name:22} alone {alone:9.2}, shared {shared:9.2}");
    }
    let net: Vec<i64> = (0..homes[0].len())
        .map(|step| homes.iter().map(|net| net[step]).sum())
        .collect();
    let different = (0..).zip(homes).map(|(n, _)| {
        Battery::new(
            2_000 + 600 * n,
            1_000 + 1_500 * (n % 4),
            860_000 + 30_000 * (n % 5),
        )
    });
    let different = different.collect::<std::result::Result<_, _>>()?;
    for (name, batteries) in [
        ("identical", vec![battery.clone(); homes.len()]),
        ("different", different),
    ] {
        let (plan, seconds) = timed(|| Ok(community(&batteries, idle.clone(), &net, prices)?))?;
        let (cost, bound) = (money(plan.cost), money(plan.lower_bound));
        println!(
            "  community, {name:11} {cost:9.2}, lower bound {bound:9.2}, gap {:.3} %, {seconds:.3} s",
            100.0 * (cost - bound) / cost
        );
    }
    Ok(())
}

/// Plans 1,000 homes, each hour split into four steps, and a seasonal store.
fn scale(homes: &[Vec<i64>], buy: &[i64]) -> Result<()> {
    let split = |series: &[i64], divisor: i64| -> Vec<i64> {
        series.iter().flat_map(|value| [value / divisor; 4]).collect()
    };
    let homes: Vec<_> = homes.iter().map(|net| split(net, 4)).collect();
    let tariff = split(buy, 1);
    let different = (0..)
        .zip(&tariff)
        .map(|(step, buy)| buy + (splitmix64(step) % 100_000).cast_signed())
        .collect();
    let sell = vec![SELL; tariff.len()];
    for (name, buy) in [
        ("constant", vec![220_000; sell.len()]),
        ("time-of-use", tariff),
        ("all different", different),
    ] {
        let prices = Prices::new(&buy, &sell)?;
        for (count, capacity) in [(1_000, 6_400), (1, 10_000_000)] {
            let battery = Battery::new(capacity, 1_250, 950_000)?;
            let plan =
                |net: &Vec<i64>| own_bill(&battery, net, prices).map(|schedule| drop(black_box(schedule)));
            let ((), seconds) = timed(|| Ok(homes.iter().cycle().take(count).try_for_each(plan)?))?;
            println!(
                "{name} prices, {count} × {capacity} Wh, {} steps: {seconds:.3} s",
                sell.len()
            );
        }
    }
    Ok(())
}

/// The sum of the homes' own bills, and the bill of their total net load.
fn bills(homes: &[Vec<i64>], schedules: &[Vec<i32>], prices: Prices<'_>) -> Result<(f64, f64)> {
    let (mut alone, mut total) = (0, vec![0; homes[0].len()]);
    for (net, schedule) in homes.iter().zip(schedules) {
        let load: Vec<i64> = net
            .iter()
            .zip(schedule)
            .map(|(net, &energy)| net + i64::from(energy))
            .collect();
        alone += prices.cost(&load)?;
        total
            .iter_mut()
            .zip(load)
            .for_each(|(total, load)| *total += load);
    }
    Ok((money(alone), money(prices.cost(&total)?)))
}

fn money(billionths: i128) -> f64 {
    billionths as f64 / 1e9
}

/// The columns after the first, multiplied by `factor`.
fn columns(path: &Path, factor: f64) -> Result<Vec<Vec<i64>>> {
    let text = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let mut columns = vec![Vec::new(); text.lines().next().unwrap_or_default().matches(',').count()];
    for (index, line) in text.lines().enumerate().skip(1) {
        let mut fields = line.split(',').skip(1);
        for column in &mut columns {
            let value = fields
                .next()
                .and_then(|field| field.parse::<f64>().ok())
                .filter(|value| value.abs() < 1e9);
            let value = value.ok_or_else(|| {
                format!(
                    "{}:{}: expected a number in every column",
                    path.display(),
                    index + 1
                )
            })?;
            column.push((value * factor).round() as i64);
        }
    }
    Ok(columns)
}

/// The result of `work`, and the CPU seconds that it took.
fn timed<T>(work: impl FnOnce() -> Result<T>) -> Result<(T, f64)> {
    let before = platform::thread_cpu_seconds()?;
    let result = work()?;
    Ok((result, platform::thread_cpu_seconds()? - before))
}
