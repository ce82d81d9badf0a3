//! Checks the auction against reference books, or clears a year of random books to be timed.
//!
//! `auction check BOOKS.ndjson` reads lines of
//! `{"epoch": 6, "book": [[Wh, price, member, buys], …], "fill": […], "price": 204900}`, cleared at k = 50 %.
//! `auction year PRICES` clears 35,040 books of 1,000 orders with up to that many distinct prices.

use std::error::Error;

use allocation::splitmix64;
use market::auction::{Auction, Order, Pricing, Side};

const PRICING: Pricing = Pricing::Uniform { k: 500_000 };

fn main() -> Result<(), Box<dyn Error>> {
    match &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        [command, path] if command == "check" => check(&std::fs::read_to_string(path)?),
        [command, prices] if command == "year" => year(prices.parse::<std::num::NonZeroU32>()?.get().into()),
        _ => Err("usage: auction check BOOKS.ndjson | auction year PRICES".into()),
    }
}

/// Returns the numbers in the value of a key, with `true` as 1 and `false` as 0.
fn numbers(line: &str, key: &str) -> Result<Vec<i64>, Box<dyn Error>> {
    let (_, rest) = line
        .split_once(&format!("\"{key}\":"))
        .ok_or(format!("no {key} in {line}"))?;
    let value = rest
        .split('"')
        .next()
        .unwrap_or(rest)
        .replace("true", "1")
        .replace("false", "0");
    let words = value
        .split(['[', ']', ',', ' ', '}'])
        .filter(|word| !["", "null"].contains(word));
    Ok(words.map(str::parse).collect::<Result<_, _>>()?)
}

fn check(text: &str) -> Result<(), Box<dyn Error>> {
    let mut auction = Auction::default();
    for (number, line) in (1..).zip(text.lines()) {
        let mut book = Vec::new();
        for [energy, price, member, buys] in numbers(line, "book")?.as_chunks().0.iter().copied() {
            let side = if buys == 1 { Side::Bid } else { Side::Offer };
            book.push(Order {
                member: member.try_into()?,
                side,
                energy,
                price,
            });
        }
        let epoch = numbers(line, "epoch")?.pop().ok_or("no epoch")?;
        let clearing = auction.clear(&book, PRICING, epoch.try_into()?)?;
        if clearing.fills != numbers(line, "fill")? || clearing.price != numbers(line, "price")?.pop() {
            return Err(format!("line {number} differs: {clearing:?}").into());
        }
    }
    println!("{} books match", text.lines().count());
    Ok(())
}

fn year(prices: u64) -> Result<(), Box<dyn Error>> {
    let order = |epoch: u64, member: u32| {
        let random = splitmix64(epoch << 32 | u64::from(member));
        let level = (random >> 24) % prices;
        // With two prices, bids have the higher one, as when all members bid their tariff.
        let buys = if prices == 2 { level == 1 } else { random & 1 == 1 };
        Order {
            member,
            side: if buys { Side::Bid } else { Side::Offer },
            energy: ((random >> 1) % 2_000).cast_signed(),
            price: (50_000 + level * 200_000 / prices).cast_signed(),
        }
    };
    // Enough different books that the processor can't learn their branches.
    let books: Vec<Vec<Order>> = (0..480)
        .map(|epoch| (0..1_000).map(|member| order(epoch, member)).collect())
        .collect();
    let (mut auction, mut volume) = (Auction::default(), 0);
    for (epoch, book) in (0..35_040).zip(books.iter().cycle()) {
        volume += auction.clear(book, PRICING, epoch)?.volume;
    }
    println!("35,040,000 orders, {volume} Wh traded");
    Ok(())
}
