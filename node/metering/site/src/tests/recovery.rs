//! The cluster is restored from a backup, or replaced by another.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::*;
use crate::kept::Kept;
use crate::{Journals, LedgerId, Total};

const FIRST: i64 = START / EPOCH;
const DAY: i64 = 96;

impl Rig {
    /// Reads a register that rises by 100 Wh in each epoch at the start of these epochs, and delivers the
    /// totals.
    fn run(&mut self, epochs: impl IntoIterator<Item = i64>) {
        for epoch in epochs {
            self.read((epoch * EPOCH, 5_000_001 + 100 * epoch));
        }
        self.deliver(LATER);
    }

    fn compare_kept(&mut self) {
        self.site.find_missing(0, FIRST..LATER / EPOCH, &self.ledger);
    }

    /// Sends what the ledger lacks, and returns the number of those totals.
    fn resend(&mut self) -> usize {
        self.compare_kept();

        let mut count = 0;
        while self.site.reopen_missing(50) {
            for request in self.send(LATER) {
                count += usize::from(self.site.is_resent(&request.0));
                self.book(&request);
                self.site.progress(&request.0, Progress::Booked, LATER);
            }
        }
        count
    }
}

#[test]
fn only_absent_values_and_its_own_are_replaced() {
    // In the longer run, the epochs are closed.
    for end in [8, 2 * DAY] {
        let mut rig = Rig::with(&[(0, 5_000_001), (EPOCH, 5_000_101), (EPOCH + MINUTE, 5_000_108)]);
        rig.deliver(LATER);
        rig.set(FIRST, LABEL, 77);
        let backup = rig.ledger.clone();
        rig.run(2..=end);

        rig.ledger = backup;
        rig.set(FIRST + 2, LABEL, 0);
        rig.set(FIRST + 3, "logger", 98);
        rig.set(FIRST + 4, LABEL, 55);
        rig.set(FIRST + 4, "measured#1 forwarder 0badf00d drawn", 0);
        assert_eq!(i64::try_from(rig.resend()), Ok(end - 4));

        let expected = (0..)
            .zip([77, 100, 0, 98, 55, 100])
            .map(|(epoch, wh)| (epoch, wh, false));
        assert_eq!(rig.totals()[..6], Vec::from_iter(expected));
        let held = rig.site.due(LATER, true).into_iter();
        assert_eq!(
            Vec::from_iter(held.map(|due| rig.site.plan(&due, &rig.ledger[&due.epoch], &[]))),
            [
                Plan::Overlaps("logger".to_owned()),
                Plan::Conflicts("0badf00d".to_owned())
            ]
        );
    }
}

#[test]
fn a_gap_that_the_backup_has_stays_as_it_is() {
    let mut rig = Rig::new();
    rig.set(FIRST + 1, LABEL, 400);
    rig.run([0].into_iter().chain(6..2 * DAY));
    rig.set(FIRST + 3, LABEL, 7);
    let before = rig.ledger.clone();

    assert_eq!(rig.resend(), 0);
    assert_eq!(rig.ledger, before);
}

#[test]
fn lost_totals_count_as_missing_until_they_are_sent_again() {
    let mut rig = Rig::new();
    rig.run(0..=2);
    rig.ledger.clear();
    rig.compare_kept();
    rig.save();
    rig.restart();
    assert!(rig.site.has_missing());

    rig.resend();
    assert!(!rig.site.has_missing());
}

#[test]
fn the_newest_delivered_total_is_absent_only_without_any_statement() {
    let mut rig = Rig::new();
    rig.run(0..=3);
    assert_eq!(rig.site.newest_delivered(0), Some(FIRST + 2));

    rig.set(FIRST + 2, LABEL, 0);
    assert!(!rig.site.is_absent(0, &rig.ledger[&(FIRST + 2)]));
    assert!(rig.site.is_absent(0, &[("logger".to_owned(), 100)]));

    // A total that waits to be sent again must not start another comparison.
    rig.ledger.remove(&(FIRST + 2));
    rig.compare_kept();
    assert_eq!(rig.site.newest_delivered(0), Some(FIRST + 1));
}

#[test]
fn a_lost_retraction_is_sent_again() {
    let mut rig = Rig::new();
    rig.run(0..=2);
    let backup = rig.ledger.clone();
    assert!(rig.site.drop_future(START + EPOCH));
    let expected = [(0, 100, false), (1, 0, true)];
    assert_eq!(rig.totals(), expected);

    rig.ledger = backup;
    rig.resend();
    assert_eq!(rig.totals(), expected);
}

#[test]
fn totals_are_kept_for_35_days_in_about_two_bytes_each() {
    let mut rig = Rig::new();
    let mut sizes = Vec::new();
    for day in 0..42 {
        rig.run(day * DAY..=(day + 1) * DAY);
        sizes.push(rig.site.snapshot().len());
    }
    assert!(sizes[41] < sizes[1] + 8_000, "{sizes:?}");

    let epochs = FIRST + 42 * DAY - rig.site.kept_from().unwrap();
    assert!((35 * DAY..39 * DAY).contains(&epochs), "{epochs}");
    rig.ledger.clear();
    rig.resend();
    assert_eq!(rig.sum(), 100 * epochs);
}

#[test]
fn another_cluster_never_gets_the_earlier_totals() {
    let [trial, production] = [1, 2].map(|byte| LedgerId {
        cluster: [byte; 32],
        generation: [0; 32],
    });
    let mut rig = Rig::new();
    rig.site.set_ledger(trial);
    rig.run(0..=10);
    rig.site.set_ledger(production);
    rig.run(11..=2 * DAY);

    rig.save();
    rig.restart();
    rig.restart();
    assert_eq!(rig.site.ledger(), Some(production));
    rig.ledger.clear();
    rig.resend();
    assert_eq!(rig.sum(), 100 * (2 * DAY - 10));
}

#[test]
fn an_earlier_releases_folder_has_its_last_day() {
    let mut site = Site::restore(include_bytes!("steps-restarted")).unwrap();
    let backlog = site.due(LATER, true);
    let first = site.kept_from().unwrap();
    assert!(backlog[0].epoch - first > DAY / 2);

    site.find_missing(0, first..first + 2 * DAY, &Journals::new());
    assert!(site.reopen_missing(1_000));
    let epochs = site.due(LATER, true).into_iter().map(|due| due.epoch);
    assert!(epochs.eq(first..=backlog[backlog.len() - 1].epoch));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_size::quick_or_full(24, 256), rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_total_is_kept_exactly(totals in vec((0..300_i64, prop_oneof![any::<i64>(), Just(i64::MIN)], 0..64_u32, any::<bool>()), 0..200)) {
        let mut kept = Kept::default();
        let mut model = BTreeMap::new();
        for (epoch, drawn, shift, is_estimate) in totals {
            let total = Total { drawn: drawn >> shift, is_estimate };
            kept.insert(epoch, total, 0);
            model.insert(epoch, total);
        }

        for epoch in 0..400 {
            prop_assert_eq!(kept.get(epoch), model.get(&epoch).copied());
            prop_assert_eq!(kept.next_epoch(epoch), model.range(epoch..).next().map(|(epoch, _)| *epoch));
        }
    }

    /// Each epoch has its true energy, whether the register is read at its end, and the label under which a
    /// file has it. That file may be imported for the lost epochs before the loss, after it, or both.
    #[test]
    fn an_interrupted_resend_restores_the_energy(
        epochs in vec((prop_oneof![0..2_i64, 0..900_i64], any::<bool>(), select(vec![None, None, Some(LABEL), Some("logger")])), 2..250),
        backed_up: Index,
        imports_before: bool,
        imports_after: bool,
        stops in vec((1..40_usize, any::<Index>()), 0..5),
    ) {
        let import = |rig: &mut Rig, from: i64| {
            for (epoch, (energy, _, label)) in (FIRST..).zip(&epochs) {
                if let Some(label) = label && epoch >= from {
                    rig.set(epoch, label, *energy);
                }
            }
        };
        let mut rig = Rig::with(&[(0, 5_000_000)]);
        let mut last = (0, 5_000_000);
        let mut backup = Journals::new();
        let mut lost_from = FIRST;
        for (place, (energy, is_read, _)) in epochs.iter().enumerate() {
            if place == backed_up.index(epochs.len()) {
                rig.deliver(LATER);
                backup = rig.ledger.clone();
                lost_from = rig.site.newest_ms(0).unwrap() / EPOCH;
            }
            last = (last.0 + EPOCH, last.1 + energy);
            if *is_read {
                rig.read(last);
            }
        }
        rig.read(last);
        if imports_before {
            import(&mut rig, lost_from);
        }
        let without_loss = rig.totals();

        rig.ledger = backup;
        if imports_after {
            import(&mut rig, lost_from);
        }
        rig.compare_kept();
        for (portion, stop) in stops {
            rig.site.reopen_missing(portion);
            let requests = rig.send(LATER);
            for request in &requests[..stop.index(requests.len() + 1)] {
                rig.book(request);
            }
            rig.restart();
        }
        rig.deliver(LATER);
        while rig.site.reopen_missing(7) {
            rig.deliver(LATER);
        }

        prop_assert_eq!(rig.sum(), last.1 - 5_000_000);
        if !imports_before && !imports_after {
            prop_assert_eq!(rig.totals(), without_loss);
        }
    }
}
