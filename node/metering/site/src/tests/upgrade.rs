//! Journals of release 0.5.0, whose rules gave other totals for the same readings.
//!
//! In both files, a plug of up to 2.5 kW reports each minute for 30 hours. Each hour, its register steps by
//! 1,500 Wh, which that release took for jumps. It delivered the totals of the first 28 hours, and found no
//! node for the last two. In `steps-appended`, all of this follows an empty snapshot; `steps-restarted` is
//! the snapshot of its next start.

use super::*;

/// The time of the first reading.
const FIRST_MS: i64 = 1_717_200_000_000;

#[test]
fn an_upgrade_keeps_the_delivered_totals_and_the_backlog() {
    for file in [
        &include_bytes!("steps-appended")[..],
        include_bytes!("steps-restarted"),
    ] {
        let mut site = Site::restore(file).unwrap();
        for _ in 0..2 {
            let due = site.due(LATER, true);
            let epochs = Vec::from_iter(due.iter().map(|due| due.epoch - FIRST_MS / EPOCH));
            assert_eq!(epochs, Vec::from_iter(112..120));
            assert_eq!(due.iter().map(|due| due.total.drawn).sum::<i64>(), 3_000);
            assert_eq!(site.client_id(), site.name());
            site = Site::restore(&site.snapshot()).unwrap();
        }
        // Later steps are spread, but not over the time before the upgrade.
        for minute in 1_801..=1_860 {
            let time_ms = FIRST_MS + minute * MINUTE;
            site.record(0, 268_400 + minute / 60 * 1_500, When::At(time_ms), time_ms);
        }
        let due = site.due(LATER, true);
        assert_eq!(due.len(), 12);
        assert!(
            due[8..]
                .iter()
                .all(|due| due.total.drawn == 375 && due.total.is_estimate)
        );
    }
}
