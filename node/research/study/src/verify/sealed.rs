//! Checks certified results against their seals: all must be there, and the bills must follow from them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use market::auction::{Order, Side};

use super::bills::Billing;
use super::tables;
use crate::certify::layout::Layout;
use crate::certify::{MAX_SEALS, OrderRow, Seals};
use crate::digest::{self, Hasher};
use crate::input::community::trades::USED_FILE;
use crate::input::meter_values::MeterValues;
use crate::input::timeline::Timeline;
use crate::input::trade_files::{self, TradeCount};
use crate::input::variant::{self, Variant};
use crate::output::manifest::{self, Certified, Manifest};
use crate::output::used_series;

/// The end of the year 9000; calendars end soon after.
const LAST_EPOCH: u64 = 246_500_000;

/// Returns the number of bills that it has recomputed.
pub(super) fn check(
    folder: &Path,
    manifest: &Manifest,
    (certified, entry): (&Certified, &str),
    seals: &BTreeMap<u64, Seals>,
) -> Result<usize, String> {
    let epochs = &certified.epochs;
    let study = &manifest.epochs;
    let mut variants = read_terms(folder, certified, manifest.format)?;
    let mut numbers: Vec<usize> = (certified.groups.iter())
        .flat_map(|group| group.variants.clone())
        .collect();
    numbers.sort_unstable();
    if !(study.start <= epochs.start && epochs.start < epochs.end && epochs.end <= study.end)
        || study.end > LAST_EPOCH
        || epochs.end - epochs.start > MAX_SEALS as u64
        || !numbers.into_iter().eq(0..variants.len())
        || certified.groups.iter().any(|group| group.variants.is_empty())
    {
        return Err(format!(
            "{}: the certified period or variants don't fit the study",
            manifest::FILE
        ));
    }
    let groups = certified.groups.iter();
    let layouts: Vec<Layout> = groups
        .map(|group| Layout::new(&variants[group.variants[0]].community, group))
        .collect();
    check_complete(&layouts, (certified, entry), seals)?;

    let described = &variants[0].community;
    let mut series = MeterValues::default();
    series.first = epochs.start;
    series.end = epochs.end;
    if !described.series.is_empty() {
        let all = used_series::read(folder, described.series.len(), epochs);
        let all = all.map_err(|why| format!("{}: {why}", used_series::FILE))?;
        let names = described.series.iter().map(|block| block.name.clone());
        series.series.extend(names.zip(all));
    }
    let in_terms = |error: crate::CommunityError| format!("{}: {error}", manifest::TERMS);
    let timeline = Arc::new(Timeline::new(described.time_zone.as_deref(), epochs.clone()).map_err(in_terms)?);
    let has_table = |variant: &Variant| variant.community.trades.is_some();
    if variants.iter().any(has_table) {
        if !manifest.files.contains_key(USED_FILE) {
            return Err(format!("{} doesn't list {USED_FILE}", manifest::FILE));
        }
        trade_files::read(
            &folder.join(USED_FILE),
            &mut variants,
            has_table,
            &timeline,
            &mut TradeCount::default(),
        )
        .map_err(|error| error.to_string())?;
    }
    let books = if manifest.files.contains_key(manifest::ORDERS) {
        read_orders(folder).map_err(|error| format!("{}: {error}", manifest::ORDERS))?
    } else {
        BTreeMap::new()
    };
    let mut bills = vec![Vec::new(); variants.len()];
    let mut quarters = vec![Vec::new(); variants.len()];
    let mut changed = None;
    for (group, layout) in certified.groups.iter().zip(&layouts) {
        let energy = epochs.clone().map(|epoch| layout.read(epoch, &seals[&epoch]));
        let energy: Vec<_> = energy.collect::<Result<_, _>>()?;
        let mut hasher = Hasher::default();
        for energy in &energy {
            layout.quantities(energy, |_, _, amount| hasher.add(&amount.to_le_bytes()));
        }
        if hasher.finish() != group.energy_sha256 {
            changed = Some(&group.id);
        }
        for index in group.variants.iter().copied() {
            let Variant { name, community } = &variants[index];
            let mut billing = Billing::new(community, &series, &timeline).map_err(in_terms)?;
            billing.rounds_in_member_order = manifest.format == 1;
            for (epoch, energy) in epochs.clone().zip(&energy) {
                let book = books.get(&(index, epoch)).map_or(&[][..], Vec::as_slice);
                let sums = billing.add(epoch, energy, book);
                quarters[index].push(sums.map_err(|why| format!("variant {name:?}, epoch {epoch}: {why}"))?);
            }
            bills[index] = billing.finish()?;
        }
    }
    let count = |epochs: u64| usize::try_from(epochs).unwrap_or(usize::MAX);
    let place = (count(study.end - study.start), count(epochs.start - study.start));
    tables::check_quarters(folder, place, &quarters)?;
    let bills = bills.concat();
    tables::check_bills(folder, manifest::BILLS, &bills)?;
    if epochs == study {
        tables::check_bills(folder, "members", &bills)?;
    }
    match changed {
        Some(id) => Err(format!(
            "the seals of {id} show other quantities than those that were certified"
        )),
        None => Ok(bills.len()),
    }
}

fn read_terms(folder: &Path, certified: &Certified, format: u32) -> Result<Vec<Variant>, String> {
    let failed = |error: &dyn std::fmt::Display| format!("{}: {error}", manifest::TERMS);
    let text = manifest::read_toml(folder, manifest::TERMS).map_err(|error| failed(&error))?;
    let mut variants = variant::read_certified(&text).map_err(|error| failed(&error))?;
    let sellers = &certified.sellers;
    let members = variants[0].community.member.len();
    if !sellers.is_sorted_by(|a, b| a < b) || sellers.last().is_some_and(|last| *last >= members) {
        return Err(format!("{}: `sellers` doesn't fit the members", manifest::FILE));
    }
    for variant in &mut variants {
        let added = variant.community.draw_agreements(sellers, format == 1);
        added.map_err(|error| failed(&error))?;
    }
    Ok(variants)
}

/// Checks that there are exactly the seals that the study should have.
fn check_complete(
    layouts: &[Layout],
    (certified, entry): (&Certified, &str),
    seals: &BTreeMap<u64, Seals>,
) -> Result<(), String> {
    let assets: BTreeSet<String> = layouts.iter().flat_map(Layout::sealed_assets).collect();
    let epochs = &certified.epochs;
    let is_needed = |epoch: u64, asset: &String| epochs.contains(&epoch) && assets.contains(asset);
    let given = || (seals.iter()).flat_map(|(epoch, seals)| seals.keys().map(move |asset| (*epoch, asset)));
    let mut needed = (epochs.clone()).flat_map(|epoch| assets.iter().map(move |asset| (epoch, asset)));
    let is_missing =
        |(epoch, asset): &(u64, &String)| !seals.get(epoch).is_some_and(|seals| seals.contains_key(*asset));
    if let Some((epoch, asset)) = needed.find(is_missing) {
        let all = assets.len() as u64 * (epochs.end - epochs.start);
        let missing = all - given().filter(|(epoch, asset)| is_needed(*epoch, asset)).count() as u64;
        return Err(format!(
            "seals are missing: {missing} of the {} that the study should have. The first is that of {asset} for epoch {epoch}",
            // With that of the manifest.
            all + 1
        ));
    }
    match given()
        .find(|(epoch, asset)| !is_needed(*epoch, asset) && (*epoch, asset.as_str()) != (epochs.start, entry))
    {
        Some((epoch, asset)) => Err(format!(
            "the seal of {asset} for epoch {epoch} does not belong to this study"
        )),
        None => Ok(()),
    }
}

/// Returns the order books by variant and epoch.
fn read_orders(folder: &Path) -> std::io::Result<BTreeMap<(usize, u64), Vec<Order>>> {
    let mut books = BTreeMap::<_, Vec<Order>>::new();
    for row in csv::Reader::from_reader(digest::open(&folder.join(manifest::ORDERS))?).deserialize() {
        let row: OrderRow = row?;
        books.entry((row.variant, row.epoch)).or_default().push(Order {
            member: row.member,
            side: if row.is_bid { Side::Bid } else { Side::Offer },
            energy: row.energy_wh,
            price: row.price_millionths,
        });
    }
    Ok(books)
}
