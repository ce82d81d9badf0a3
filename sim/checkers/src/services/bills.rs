//! Bills: a bill verifies, and its figures are the sums of the newest seals that were certified when it was
//! made.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Findings, LoggedSeal, Verdict, items, logged_seals, text};
use crate::history::services::{IssuedBill, Services};
use crate::oracle::book::Book;

/// A bill's figures as decimals, by description.
type Figures = BTreeMap<String, String>;

/// Checks every bill, and counts them.
pub fn check(services: &Services, book: &Book) -> Findings {
    let mut findings = Findings::default();
    let seals = logged_seals(book);
    for issued in &services.bills {
        let first = issued.epochs.start();
        let last = issued.epochs.end();
        let node = issued.node;
        let asset = &issued.asset;
        let subject = format_args!("n{node}'s bill of {asset} for epochs {first} to {last}");
        let verdict = check_verification(issued, book).and_then(|()| check_figures(issued, book, &seals));
        findings.add(issued.at_ms, 1, subject, verdict);
    }
    findings
}

fn check_verification(issued: &IssuedBill, book: &Book) -> Verdict {
    let unlinked = issued.bill["unlinkedBlock"].as_u64();
    match &issued.verified {
        Ok(verified) if *verified == issued.bill => Ok(()),
        Ok(_) => Err("differs from the bill that its proof gives".to_owned()),
        // After a change of members or keys, a bill verifies only once the admins have endorsed the new
        // voters, and says so.
        Err(_) if unlinked.is_some_and(|block| book.has_other_voters(block)) => Ok(()),
        Err(why) => Err(format!("doesn't verify: {why}")),
    }
}

fn check_figures(issued: &IssuedBill, book: &Book, seals: &[LoggedSeal<'_>]) -> Verdict {
    let as_of = issued.bill["period"]["asOfBlock"].as_u64().unwrap_or(0);
    if as_of > 0 && !book.blocks.get(&as_of).is_some_and(|block| block.certified) {
        return Err(format!("is as of block {as_of}, which the log doesn't certify"));
    }
    if let Some((_, known)) = book.certified_by.range(..=issued.known_index).next_back()
        && as_of < *known
    {
        return Err(format!(
            "is as of block {as_of}, but block {known} was certified before it was requested"
        ));
    }
    let certified = seals.iter().take_while(|logged| logged.block <= as_of);
    let own = certified
        .map(|logged| logged.seal)
        .filter(|seal| seal.asset == issued.asset && issued.epochs.contains(&seal.epoch));
    // A later version replaces an earlier one.
    let watermarks = own.map(|seal| (seal.epoch, seal.watermark)).collect();
    let billed = billed(&issued.bill);
    let sealed = sealed(book, issued, as_of, watermarks);
    let names: BTreeSet<&String> = billed.keys().chain(sealed.keys()).collect();
    let Some(name) = names
        .into_iter()
        .find(|name| billed.get(*name) != sealed.get(*name))
    else {
        return Ok(());
    };
    let [billed, sealed] =
        [&billed, &sealed].map(|figures| figures.get(name).map_or("nothing", String::as_str));
    Err(format!(
        "states {billed} as {name}, but its seals up to block {as_of} give {sealed}"
    ))
}

/// The figures that a bill states.
fn billed(bill: &Value) -> Figures {
    let period = &bill["period"];
    let totals = [&period["drawnKwh"], &period["fedInKwh"], &bill["due"]];
    let contracts = items(&period["contracts"]).iter().map(|line| {
        let name = (text(&line["contractId"]), text(&line["direction"]));
        (
            name,
            ["energyKwh", "amount"].map(|field| text(&line[field]).to_owned()),
        )
    });
    figures(totals.map(|total| text(total).to_owned()), contracts)
}

/// The sums of an asset's journals, each up to its watermark, and of its fills up to the block `as_of`.
fn sealed(book: &Book, issued: &IssuedBill, as_of: u64, mut watermarks: BTreeMap<u64, usize>) -> Figures {
    let asset = issued.asset.as_str();
    let mut backed = BTreeMap::new();
    let mut drawn = 0;
    let mut fed_in = 0;
    let mut due = 0;
    let mut contracts: BTreeMap<(&str, &str), [i128; 2]> = BTreeMap::new();
    for statement in &book.oracle.statements {
        let (from, to, energy, _) = statement.counts();
        match watermarks.get_mut(&statement.epoch) {
            Some(left @ 1..) if from == asset || to == asset => *left -= 1,
            _ => continue,
        }
        match (statement.kind, statement.contract.as_deref()) {
            ("metered", _) if statement.meter.as_deref() == Some(from) => fed_in += energy,
            ("metered", _) => drawn += energy,
            ("contract", Some(contract)) => {
                let (direction, sign) = if to == asset { ("bought", 1) } else { ("sold", -1) };
                let amount = sign * statement.value.unwrap_or(0);
                let sums = contracts.entry((contract, direction)).or_default();
                *sums = [sums[0] + energy, sums[1] + amount];
                due += amount;
            }
            ("market", _) => {
                *backed
                    .entry((statement.epoch, statement.closing.as_ref()))
                    .or_insert(0) += energy
            }
            _ => {}
        }
    }
    let clearings = book.oracle.clearings.values();
    for clearing in
        clearings.filter(|clearing| clearing.block <= as_of && issued.epochs.contains(&clearing.epoch))
    {
        for fill in clearing.fills() {
            let member = &fill.placed.asset;
            let backed = backed.get(&(clearing.epoch, Some(member))).unwrap_or(&0);
            let sign = i128::from(member == asset) - i128::from(clearing.market == asset);
            due += sign * fill.due(&clearing.terms, *backed);
        }
    }
    let contracts = contracts
        .into_iter()
        .map(|(name, [energy, amount])| (name, [decimal(energy, 3), decimal(amount, 6)]));
    figures(
        [decimal(drawn, 3), decimal(fed_in, 3), decimal(due, 6)],
        contracts,
    )
}

/// Names the totals, and the energy and amount of each contract and direction.
fn figures<'a>(
    totals: [String; 3],
    contracts: impl Iterator<Item = ((&'a str, &'a str), [String; 2])>,
) -> Figures {
    let names = ["the kWh drawn", "the kWh fed in", "the total due"].map(str::to_owned);
    let mut figures: Figures = names.into_iter().zip(totals).collect();
    for ((contract, direction), [energy, amount]) in contracts {
        figures.insert(format!("the kWh {direction} under {contract}"), energy);
        figures.insert(format!("the amount {direction} under {contract}"), amount);
    }
    figures
}

/// Formats `units` × 10^-`places`.
fn decimal(units: i128, places: u32) -> String {
    let sign = if units < 0 { "-" } else { "" };
    let one = 10_i128.pow(places);
    let width = places as usize;
    format!("{sign}{}.{:0width$}", units.abs() / one, units.abs() % one)
}
