//! Archive: at the end of a run, every file that a ledger refers to matches its name and its recorded digest.
//!
//! A file name ends with the first eight bytes of the content's SHA-256, in hexadecimal. The rows of each
//! table must match the log. A name starts with one epoch, with the first and last of a group, or with an
//! epoch and `late` for the rows that its group lacks.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::{Value, json};

use crate::oracle::book::Book;
use crate::oracle::digest::{Hash, sha256};
use crate::oracle::model::{Seal, Statement};
use crate::wal::DiskView;
use crate::wording::list;

/// Hexadecimal digits of a SHA-256 in a file's name.
const DIGITS: usize = 16;

/// Checks the archive of a node that has had time to repair corrupt files. `needed` holds the files that its
/// ledger refers to, each with the recorded SHA-256.
pub fn at_rest(node: u64, disk_view: &dyn DiskView, needed: &BTreeMap<String, Hash>) -> Vec<String> {
    let durable = disk_view.list("archive");
    // Missing files are reported by the retention checker.
    let present = needed.iter().filter(|(name, _)| durable.contains(name));
    let violations = present.filter_map(|(name, recorded)| {
        let digest: Hash = sha256(&[&disk_view.read(&format!("archive/{name}"), 0, usize::MAX)]);
        let actual = hex::encode(digest);
        let matches_name = name
            .strip_suffix(".parquet")
            .is_some_and(|name| name.ends_with(&format!("-{}", &actual[..DIGITS])));
        match (digest == *recorded, matches_name) {
            (true, true) => None,
            (false, true) => Some(format!(
                "the ledger of n{node} records digest {} for {name}, whose SHA-256 is {actual}",
                hex::encode(recorded)
            )),
            (_, false) => Some(format!("{name} of n{node} is corrupt: its SHA-256 is {actual}")),
        }
    });
    violations.collect()
}

/// Checks the archived tables, decoded by `rows`, against the oracle's books. A table holds either seals, or
/// the statements that its epochs had when it was written.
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
    let check_file = |(name, content): (&&str, &&Bytes)| {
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
        // An epoch with only clearings has no rows.
        let is_cleared = |epoch: &u64| book.oracle.clearings.keys().any(|(own, _)| own == epoch);
        let epochs_match_name = numbers.iter().all(|epoch| (first..=last).contains(epoch))
            && [first, last]
                .iter()
                .all(|end| numbers.contains(end) || is_cleared(end));
        // A correction need not add to both tables.
        let ordered =
            epochs_match_name && numbers.len() == epochs.len() && numbers.is_sorted_by(|a, b| a < b);
        if !(ordered || late && rows.is_empty()) {
            return Some(format!(
                "{name} has the epochs {}, which don't match its name or are out of order",
                list(&numbers)
            ));
        }
        let differing = epochs.iter().zip(numbers).find_map(|(rows, epoch)| {
            if !parts.contains(&"statements") {
                return rows
                    .iter()
                    .find_map(|row| differs(row, seal_row(book, &seals, row)));
            }
            let all = statements.get(&epoch).map_or(&[][..], Vec::as_slice);
            let from = |start: usize| {
                let mut rows = rows.iter().zip(start..);
                rows.find_map(|(row, position)| differs(row, all.get(position).map(|s| statement_row(s))))
            };
            let least = usize::from(!is_cleared(&epoch));
            if late {
                // Where the group ends is for the replay to check, which restores the epoch from both.
                from(least).filter(|_| (least + 1..all.len()).all(|start| from(start).is_some()))
            } else {
                from(0)
            }
        });
        differing.map(|message| format!("{name} has {message}"))
    };
    files.iter().filter_map(check_file).collect()
}

/// Describes a row that lacks one of the expected fields, or that wasn't expected at all.
fn differs(row: &Value, expected: Option<Value>) -> Option<String> {
    let expected = expected.unwrap_or_default();
    let mut fields = expected.as_object().into_iter().flatten();
    let differs = expected.is_null() || fields.any(|(name, value)| row[name] != *value);
    differs.then(|| format!("{row}, expected {expected}"))
}

/// The expected row of a statement. It holds the effective figures, so that sums over the tables give what
/// was delivered.
fn statement_row(s: &Statement) -> Value {
    let (from, to, energy, co2) = s.counts();
    json!({
        "from": from, "to": to, "epoch": s.epoch, "energy_wh": energy, "co2eq_g": co2, "kind": s.kind,
        "label": (s.kind == "metered").then_some(&s.label), "meter": s.meter, "contract_id": s.contract,
        "value_micro": s.value.filter(|_| s.kind == "contract"),
    })
}

/// Seals by asset, epoch and version.
type Seals<'a> = BTreeMap<(&'a str, u64, usize), &'a Seal>;

/// The expected fields of the seal that `row` identifies.
fn seal_row(book: &Book, seals: &Seals<'_>, row: &Value) -> Option<Value> {
    let version = usize::try_from(row["version"].as_u64()?).ok()?;
    let seal = seals.get(&(row["asset"].as_str()?, row["epoch"].as_u64()?, version))?;
    let digest = book.versions(&seal.asset, seal.epoch).get(seal.version)?;
    Some(json!({
        "watermark": seal.watermark, "residual_wh": seal.residual, "position_wh": seal.position,
        "energy_in_wh": seal.energy_in, "energy_out_wh": seal.energy_out, "co2_in_g": seal.co2_in, "co2_out_g": seal.co2_out,
        "upstream_from": seal.upstream_from, "upstream_to": seal.upstream_to, "digest": hex::encode(digest),
    }))
}
