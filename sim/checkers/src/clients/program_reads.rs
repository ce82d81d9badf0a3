//! The journals that users' programs read, compared with the log.
//!
//! A program's labels needn't be unique, so log indexes give the order. Every read returns a journal as it
//! was after some entry. Unless the read is local, that entry is no older than any that a program had learned
//! of, or that was acknowledged to a built-in client, before the read was sent.

use std::collections::BTreeMap;

use super::answers::is_statement;
use crate::history::Operation;
use crate::history::services::{JournalPage, ProgramRead};
use crate::oracle::book::Book;
use crate::oracle::model::Statement;

/// A journal's statements, each with its log index.
type Journal<'a> = Vec<(u64, &'a Statement)>;

/// Checks the reads of journals, except those with statements after `last_index`. Returns their number, and
/// the violations.
pub(crate) fn check(
    reads: &[ProgramRead],
    operations: &[Operation],
    book: &Book,
    last_index: u64,
) -> (u64, Vec<(u64, String)>) {
    let mut journals: BTreeMap<(&str, u64), Journal<'_>> = BTreeMap::new();
    let mut compared = 0;
    let mut violations = Vec::new();
    for read in reads {
        let Some(page) = &read.journal else {
            continue;
        };
        if page.last_index() > Some(last_index) {
            continue;
        }
        compared += 1;

        let asset = page.asset.as_str();
        let epoch = page.epoch;
        let journal = journals
            .entry((asset, epoch))
            .or_insert_with(|| final_journal(book, asset, epoch));

        if let Some(defect) = find_defect(page, journal, required_index(read, operations)) {
            let what = format!(
                "the journal of {asset} in epoch {epoch}, which the program `{}` requested from n{} at {} ms, {defect}",
                read.program, read.node, read.asked_ms
            );
            violations.push((read.answered_ms, what));
        }
    }
    (compared, violations)
}

/// The oracle's journal after the whole log.
fn final_journal<'a>(book: &'a Book, asset: &str, epoch: u64) -> Journal<'a> {
    let own = book
        .booked()
        .filter(|(_, s)| s.epoch == epoch && (s.from == asset || s.to == asset));
    own.map(|((index, _), s)| (index, s)).collect()
}

/// The log index up to which a read must include all statements.
fn required_index(read: &ProgramRead, operations: &[Operation]) -> u64 {
    if read.local {
        return 0;
    }
    read.known_index
        .max(acknowledged_before(operations, read.asked_ms))
}

/// The highest log index that a built-in client had been told before `at_ms`, or 0.
fn acknowledged_before(operations: &[Operation], at_ms: u64) -> u64 {
    let earlier = operations.iter().filter(|operation| operation.ended.ms < at_ms);
    let indexes = earlier.filter_map(|operation| operation.told.as_ref()?.index);
    indexes.max().unwrap_or(0)
}

/// Checks that a page has the journal's statements in their places, and ends early only before an entry after
/// `required_index`.
fn find_defect(page: &JournalPage, journal: &[(u64, &Statement)], mut required_index: u64) -> Option<String> {
    let mut expected = journal
        .iter()
        .skip(page.offset)
        .take(page.limit.unwrap_or(usize::MAX));
    for actual in &page.statements {
        match expected.next() {
            // An entry is applied atomically, so its other statements must follow.
            Some((index, s)) if is_statement(actual, s) => required_index = required_index.max(*index),
            _ => return Some(format!("has {actual}, which the log doesn't have in that place")),
        }
    }

    let (index, s) = expected.next()?;
    (*index <= required_index)
        .then(|| format!("lacks {s} from entry {index}, which was known to be committed"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::write_response::WriteResponse;
    use crate::history::{Moment, Outcome};

    #[test]
    fn only_earlier_acknowledgements_bind_a_read() {
        let operations =
            [(10, Some(7)), (15, None), (20, Some(9)), (25, Some(8))].map(|(ms, index)| Operation {
                key: String::new(),
                keyed: true,
                action: String::new(),
                body: json!({}),
                settles: Vec::new(),
                asked: Moment::at(0),
                ended: Moment::at(ms),
                outcome: Outcome::Done,
                told: Some(WriteResponse {
                    index,
                    ..WriteResponse::default()
                }),
            });
        assert_eq!(
            [10, 11, 20, 30].map(|at_ms| acknowledged_before(&operations, at_ms)),
            [0, 7, 7, 9]
        );
    }

    #[test]
    fn a_stale_torn_or_invented_journal_is_a_defect() {
        let statement = Statement {
            from: "grid".into(),
            to: "roof".into(),
            epoch: 1,
            energy: 5,
            co2: 0,
            back: false,
            kind: "metered",
            label: "a".into(),
            meter: Some("roof".into()),
            closing: None,
            contract: None,
            value: None,
        };
        let journal = [7, 9, 9].map(|index| (index, &statement));
        for (count, energy, offset, limit, known_index, is_valid) in [
            (0, 5, 0, None, 6, true),
            (0, 5, 0, None, 7, false),
            (1, 5, 0, None, 8, true),
            (1, 6, 0, None, 8, false),
            (2, 5, 0, None, 0, false),
            (2, 5, 0, Some(2), 9, true),
            (2, 5, 1, None, 9, true),
            (3, 5, 0, None, 9, true),
            (4, 5, 0, None, 9, false),
        ] {
            let returned = json!({
                "from": "grid", "to": "roof", "epoch": 1, "energy": energy, "co2eq": 0, "kind": "metered", "label": "a", "meter": "roof",
            });
            let page = JournalPage {
                offset,
                limit,
                statements: vec![returned; count],
                ..JournalPage::default()
            };
            let defect = find_defect(&page, &journal, known_index);
            assert_eq!(
                defect.is_none(),
                is_valid,
                "{page:?} after {known_index}: {defect:?}"
            );
        }
    }
}
