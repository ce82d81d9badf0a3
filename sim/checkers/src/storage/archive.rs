//! Archive: at the end of a run, every file that a ledger refers to matches its name and its recorded digest. A process may stop
//! because no peer supplies a file; the caller, which sees all disks, decides whether that was justified.
//!
//! A file name ends with the first eight bytes of the content's SHA-256, in hexadecimal. The rows of each table must match the log.
//! A name starts with one epoch, with the first and last of a group, or with an epoch and `late` for the rows that its group lacks.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::oracle::book::Book;
use crate::oracle::digest::{Hash, hex};
use crate::oracle::model::{Seal, Statement};
use crate::wal::DiskView;

/// Hexadecimal digits of a SHA-256 in a file's name.
const DIGITS: usize = 16;

/// The file of its archive for want of which a process stops, if that is why it does.
pub fn wanting(why: &str) -> Option<&str> {
    let (_, rest) = why.split_once("archive/")?;
    let (name, what) = rest.split_once(" is ")?;
    what.contains("no other member gave it").then_some(name)
}

/// Looks at the disk of a node that has had time to mend what was damaged: `needed` are the files to which its ledger refers,
/// with the SHA-256 that it has noted of each.
pub fn at_rest(node: u64, disk_view: &dyn DiskView, needed: &BTreeMap<String, Hash>) -> Vec<String> {
    let durable = disk_view.list("archive");
    // What is not there at all is for upkeep to say.
    let there = needed.iter().filter(|(name, _)| durable.contains(name));
    let wrong = there.filter_map(|(name, noted)| {
        let digest: Hash = Sha256::digest(disk_view.read(&format!("archive/{name}"), 0, usize::MAX)).into();
        let own = hex(&digest);
        let is_named = name
            .strip_suffix(".parquet")
            .is_some_and(|name| name.ends_with(&format!("-{}", &own[..DIGITS])));
        match (digest == *noted, is_named) {
            (true, true) => None,
            (false, true) => Some(format!(
                "the ledger of n{node} records digest {} for {name}, whose SHA-256 is {own}",
                hex(noted)
            )),
            (_, false) => Some(format!("{name} of n{node} is corrupt: its SHA-256 is {own}")),
        }
    });
    wrong.collect()
}

/// Whether tables by these names, read by `rows`, tell what the oracle's books say: the statements of an epoch as far as there were any
/// then, or its seals.
pub fn tables(
    files: &BTreeMap<&str, &Bytes>,
    book: &Book,
    rows: impl Fn(&Bytes) -> Result<Vec<Value>, String>,
) -> Vec<String> {
    let mut statements: BTreeMap<u64, Vec<&Statement>> = BTreeMap::new();
    for s in &book.oracle.statements {
        statements.entry(s.epoch).or_default().push(s);
    }
    let seals = book.oracle.seals.iter();
    let seals: Seals<'_> = seals
        .map(|seal| ((&*seal.asset, seal.epoch, seal.version), seal))
        .collect();
    let wrong = |(name, content): (&&str, &&Bytes)| {
        let parts: Vec<&str> = name.split('-').collect();
        let first: u64 = parts.first()?.parse().ok()?;
        let last = parts.get(1)?.parse().unwrap_or(first);
        let rows = match rows(content) {
            Ok(rows) => rows,
            Err(why) => return Some(format!("{name} can't be read: {why}")),
        };
        let late = parts.contains(&"late");
        let epochs: Vec<&[Value]> = rows.chunk_by(|a, b| a["epoch"] == b["epoch"]).collect();
        let numbers: Vec<u64> = epochs
            .iter()
            .filter_map(|rows| rows[0]["epoch"].as_u64())
            .collect();
        let as_named = numbers.first() == Some(&first) && numbers.last() == Some(&last);
        // A correction need not add to both tables.
        let ordered = as_named && numbers.len() == epochs.len() && numbers.is_sorted_by(|a, b| a < b);
        if !(ordered || late && rows.is_empty()) {
            return Some(format!("{name} has the epochs {numbers:?}"));
        }
        let differing = epochs.iter().zip(numbers).find_map(|(rows, epoch)| {
            if !parts.contains(&"statements") {
                return rows
                    .iter()
                    .find_map(|row| differs(row, sealed(book, &seals, row)));
            }
            let all = statements.get(&epoch).map_or(&[][..], Vec::as_slice);
            let from = |start: usize| {
                let mut rows = rows.iter().zip(start..);
                rows.find_map(|(row, place)| differs(row, all.get(place).map(|s| booked(s))))
            };
            match late {
                // Where the group ends is for the replay to check, which restores the epoch from both.
                true => from(1).filter(|_| (2..all.len()).all(|start| from(start).is_some())),
                false => from(0),
            }
        });
        differing.map(|what| format!("{name} has {what}"))
    };
    files.iter().filter_map(wrong).collect()
}

/// Describes a row that lacks one of the expected fields, or that wasn't expected at all.
fn differs(row: &Value, expected: Option<Value>) -> Option<String> {
    let expected = expected.unwrap_or_default();
    let mut fields = expected.as_object().into_iter().flatten();
    let differs = expected.is_null() || fields.any(|(name, value)| row[name] != *value);
    differs.then(|| format!("{row}, expected {expected}"))
}

/// A statement's row, as it counts: sums over the tables are what was delivered.
fn booked(s: &Statement) -> Value {
    let (from, to, energy, co2) = s.counts();
    json!({
        "from": from, "to": to, "epoch": s.epoch, "energy_wh": energy, "co2eq_g": co2, "kind": s.kind,
        "label": (s.kind == "metered").then_some(&s.label), "meter": s.meter, "contract_id": s.contract,
        "value_micro": s.value.filter(|_| s.kind == "contract"),
    })
}

/// Seals by asset, epoch and version.
type Seals<'a> = BTreeMap<(&'a str, u64, usize), &'a Seal>;

/// The row of the seal that this one is of.
fn sealed(book: &Book, seals: &Seals<'_>, row: &Value) -> Option<Value> {
    let version = usize::try_from(row["version"].as_u64()?).ok()?;
    let seal = seals.get(&(row["asset"].as_str()?, row["epoch"].as_u64()?, version))?;
    let digest = book.versions(&seal.asset, seal.epoch).get(seal.version)?;
    Some(json!({
        "watermark": seal.watermark, "residual_wh": seal.residual, "position_wh": seal.position,
        "energy_in_wh": seal.energy_in, "energy_out_wh": seal.energy_out, "co2_in_g": seal.co2_in, "co2_out_g": seal.co2_out,
        "upstream_from": seal.upstream_from, "upstream_to": seal.upstream_to, "digest": hex(digest),
    }))
}
