//! Two folders that book the same meter.

use super::*;
use crate::FolderMark;

/// Another folder for the same ledger, with these readings.
fn successor(mut earlier: Rig, name: &str, readings: &[(i64, i64)]) -> Rig {
    earlier.deliver(LATER);
    let mut rig = Rig::named(name);
    rig.ledger = earlier.ledger;
    readings.iter().for_each(|reading| rig.read(*reading));
    rig
}

#[test]
fn a_new_folder_does_not_lower_the_epoch_in_which_it_begins() {
    let minutes = |range: std::ops::RangeInclusive<i64>| {
        Vec::from_iter(range.map(|n| (n * MINUTE, 2_750_000 + 80 * n)))
    };
    let mut rig = successor(Rig::with(&minutes(0..=26)), "new", &minutes(27..=45));
    assert_eq!(
        rig.totals(),
        [(0, 1_200, false), (1, 880, true), (2, 1_200, false)]
    );
    assert_eq!(rig.site.due(LATER, true), []);
}

#[test]
fn another_folders_different_totals_stay_until_they_are_released() {
    let first = Rig::with(&[
        (0, 1_000),
        (EPOCH, 1_550),
        (2 * EPOCH, 1_550),
        (3 * EPOCH, 1_670),
        (4 * EPOCH, 2_000),
    ]);
    let (id, own) = (
        first.site.folder_id(),
        Vec::from_iter((0..=4).map(|n| (n * EPOCH, 120 * n))),
    );
    let mut rig = successor(first, "second", &own);
    assert_eq!(
        rig.totals(),
        [(0, 550, false), (1, 0, false), (2, 120, false), (3, 330, false)]
    );
    let held = rig.site.due(LATER, true);
    assert_eq!(held.len(), 3);
    for due in held {
        assert_eq!(
            rig.site.plan(&due, &rig.ledger[&due.epoch], &[]),
            Plan::Conflicts(id.clone())
        );
    }

    // A total that anybody has changed since carries no mark.
    rig.set(START / EPOCH + 3, LABEL, 331);
    assert_eq!(rig.sum(), 550 + 120 + 120);
    rig.site.replace_folders(&[id]);
    assert_eq!(rig.sum(), 480);
    // The totals are now the second folder's, so the first can't take them back.
    assert_eq!(successor(rig, "test", &[(0, 1_000), (EPOCH, 1_550)]).sum(), 480);
}

#[test]
fn a_mark_fits_any_label_and_changes_no_estimate() {
    let label = "ä".repeat(128);
    let mut statements = vec![(label.clone(), 5)];
    let mut estimates = Estimates::default();
    estimates.mark(&label, true);
    for folder in ["0badf00d", "5c0ffee1", "0badf00d"] {
        let mark = crate::marks::next(&statements, &label, folder);
        assert!(ledger::model::statement::Label::try_from(mark.as_str()).is_ok());
        assert!(statements.iter().all(|row| row.0 != mark) && FolderMark::parse(&mark, 1).is_none());
        assert!(ledger::model::estimate::is_mark(&mark, 0) && !ledger::model::estimate::is_gap_mark(&mark));
        estimates.add(&mark, 0);
        statements.push((mark, 0));
        assert_eq!(crate::marks::owner(&statements, &label), Some(folder));
    }
    assert!(estimates.has(&label));
}
