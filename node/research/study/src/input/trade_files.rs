//! Reads and checks tables of trades. Each file is read once, however many variants name it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::Clock;

use crate::Error;
use crate::input::community::Community;
use crate::input::community::trades::Trade;
use crate::input::rows::{self, Cell, Names, Row};
use crate::input::timeline::Timeline;
use crate::input::variant::Variant;

/// Trades in all variants: 64 bytes each.
const MAX_TRADES: usize = 20_000_000;
/// The most watt-hours of a trade. All trades together stay far within 64 bits.
const MAX_ENERGY: i64 = 10_000_000_000;

/// Counts a study's trades.
#[derive(Default)]
pub(crate) struct TradeCount(usize);

impl TradeCount {
    /// Counts a trade of a variant, and checks that both parties are members at its time.
    pub(crate) fn admit(
        &mut self,
        trade: &Trade,
        community: &Community,
        timeline: &Timeline,
    ) -> Result<(), String> {
        let date = timeline.day(trade.epoch).date;
        for party in [trade.seller, trade.buyer] {
            if !community.member[party].terms.period.contains(date) {
                let name = &community.member[party].name;
                return Err(format!(
                    "{name} is no member on {date}; remove the trade, or change `from` or `until`"
                ));
            }
        }
        self.0 += 1;
        if self.0 > MAX_TRADES {
            Err(format!(
                "all variants together take at most {MAX_TRADES} trades; study a shorter period"
            ))
        } else {
            Ok(())
        }
    }
}

/// Parses a trade. One of 0 Wh is `None`.
pub(crate) fn parse(
    epoch: u64,
    seller: u32,
    [buyer, energy, price, fee, rounding]: [Cell; 5],
    members: &Names,
) -> Result<Option<Trade>, String> {
    let trade = Trade {
        epoch,
        seller: seller as usize,
        buyer: members.member(buyer)? as usize,
        energy: energy.watt_hours(0, MAX_ENERGY)?,
        price: price.price()?,
        rounding: rounding.rounding()?,
        fee: match fee {
            Cell::Missing => None,
            fee => Some(fee.price().map_err(|reason| format!("`fee`: {reason}"))?),
        },
    };
    match trade.energy {
        0 => Ok(None),
        _ if trade.seller == trade.buyer => {
            Err(format!("{buyer} is both seller and buyer; expected two members"))
        }
        _ => Ok(Some(trade)),
    }
}

fn file_of(variant: &Variant) -> Option<&PathBuf> {
    variant.community.trades.as_ref()?.file.as_ref()
}

/// Gives each variant the trades of its file, whose path is relative to `folder`.
pub(crate) fn read_all(
    variants: &mut [Variant],
    folder: &Path,
    timeline: &Timeline,
) -> Result<TradeCount, Error> {
    let files: BTreeSet<PathBuf> = variants.iter().filter_map(file_of).cloned().collect();
    let mut count = TradeCount::default();
    for file in files {
        let path = folder.join(&file);
        if read(
            &path,
            variants,
            |variant| file_of(variant) == Some(&file),
            timeline,
            &mut count,
        )? == Some(0)
        {
            let clock = Clock::of(variants[0].community.time_zone.as_deref());
            let [from, until] = [timeline.epochs.start, timeline.epochs.end].map(|epoch| clock.moment(epoch));
            let reason =
                format!("no trade falls within the meter values, {from} to {until}; check the times");
            return Err(rows::invalid(&path, 1, reason));
        }
    }
    Ok(count)
}

/// Gives a file's trades to the variants that use it. Returns the number of rows within the timeline, unless
/// the file has no rows.
pub(crate) fn read(
    path: &Path,
    variants: &mut [Variant],
    uses_file: impl Fn(&Variant) -> bool,
    timeline: &Timeline,
    count: &mut TradeCount,
) -> Result<Option<usize>, Error> {
    let members = Names::of_members(&variants[0].community);
    let names = Names::new(variants.iter().map(|variant| &variant.name));
    // By name: a sweep that repeats a value repeats a variant.
    let number = |variant: &Variant| {
        names
            .find(Cell::Text(&variant.name))
            .expect("it is among the names")
    };
    let mut tables: BTreeMap<u32, (Vec<Trade>, Option<String>)> = variants
        .iter()
        .filter(|variant| uses_file(variant))
        .map(|variant| (number(variant), (Vec::new(), None)))
        .collect();
    let mut rows_within = None;
    let take = |row: Row<7>| {
        let [variant, checksum, cells @ ..] = row.cells;
        let trade = parse(row.epoch, row.member, cells, &members)?;
        let users = match (variant, names.find(variant)) {
            (Cell::Missing, _) => 0..=u32::MAX,
            (_, Some(number)) => number..=number,
            (_, None) => {
                return Err(format!(
                    "unknown variant {variant}; expected a name as in the results, or no column `variant`. \
                     A mechanism's saved trades hold only for the variants that it ran with: to add a sweep or \
                     rename a variant, change the study in Python and save it again"
                ));
            }
        };
        let is_within = timeline.epochs.contains(&row.epoch);
        *rows_within.get_or_insert(0) += usize::from(is_within);
        if let Some(trade) = trade.filter(|_| is_within) {
            for (user, (table, made_for)) in tables.range_mut(users) {
                count.admit(&trade, &variants[*user as usize].community, timeline)?;
                table.push(trade);
                if let Cell::Text(checksum) = checksum
                    && !checksum.is_empty()
                {
                    let known = made_for.get_or_insert_with(|| checksum.to_owned());
                    if known != checksum {
                        // Rows from several studies match no inputs.
                        "mixed".clone_into(known);
                    }
                }
            }
        }
        Ok(())
    };
    rows::read_by(
        path,
        variants[0].community.time_zone.as_deref(),
        ("seller", &members),
        [
            "variant?",
            "made_for?",
            "buyer",
            "energy_wh",
            "price",
            "fee?",
            "rounding_wh?",
        ],
        take,
    )?;
    for (user, (mut table, made_for)) in tables {
        table.sort_by_key(|trade| trade.epoch);
        let table = Arc::new(table);
        let users = variants.iter_mut().filter(|variant| number(variant) == user);
        for block in users.flat_map(|variant| &mut variant.community.trades) {
            block.rows = Arc::clone(&table);
            block.made_for.clone_from(&made_for);
        }
    }
    Ok(rows_within)
}
