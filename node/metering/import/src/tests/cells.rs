//! Which imports stop, on a ledger of one meter and quarter-hour.

use std::path::PathBuf;

use causes::Cause as _;
use meters::{Clock, Interval, Report, Value};

use crate::{Cause, Conflicts, Excerpt, Extent, Files, Overruled, Planner, Reversal, Stored, clearing};

const EPOCH: u64 = 7;
const UNDONE: &[&str] = &["undone-correction"];
const CONFLICTING: &[&str] = &["conflicting-files"];
const REPLACED: &[&str] = &["replaced-label"];
const PASSES: &[&str] = &[];

/// A file with one value.
#[derive(Clone, Copy)]
struct File {
    label: &'static str,
    drawn: i64,
    is_estimate: bool,
    is_rounded: bool,
}

fn file(label: &'static str, drawn: i64) -> File {
    File {
        label,
        drawn,
        is_estimate: false,
        is_rounded: false,
    }
}

fn load(drawn: i64) -> File {
    file("consumption", drawn)
}

fn estimate(file: File) -> File {
    File {
        is_estimate: true,
        ..file
    }
}

#[derive(Default)]
struct Ledger {
    stored: Stored,
    conflicts: Conflicts,
    /// Each file's entry, if a community lists the files.
    entries: Option<&'static [usize]>,
}

impl Ledger {
    /// A ledger into which these files were imported one by one.
    fn after(files: &[File]) -> Ledger {
        let mut ledger = Ledger::default();
        for file in files {
            assert_eq!(ledger.import(&[*file]), PASSES);
        }
        ledger
    }

    /// Books the files unless there is a cause.
    fn causes(&mut self, contents: &[File]) -> Vec<Cause> {
        let paths = Vec::from_iter((0..contents.len()).map(|place| PathBuf::from(format!("{place}.csv"))));
        let files = Files {
            paths: &paths,
            entries: self.entries,
            assets: None,
            conflicts: &self.conflicts,
        };
        let read = |place: usize, sink: &mut dyn FnMut(Value)| {
            let file = contents[place];
            sink(Value {
                meter: "m".into(),
                label: file.label.into(),
                epoch: EPOCH,
                drawn: file.drawn,
                estimated: file.is_estimate,
                is_partial: false,
                is_cut: false,
                interval: Interval::default(),
                line: 0,
            });

            let mut report = Report::default();
            report.rounded = file.is_rounded;
            Ok::<_, !>(report)
        };
        let Ok(mut window) = files.load(&(EPOCH..=EPOCH), read);
        files
            .merge(&mut window, &mut Overruled::new())
            .expect("different names");

        let mut planner = Planner::new(&self.conflicts, Clock::of(None), false, 5);
        let mut excerpt = Excerpt::default();
        excerpt.extend([((EPOCH, 0), self.stored.clone())], &self.conflicts);
        let mut changes = Vec::new();
        planner
            .plan(&window, &window.entries, &excerpt, &mut changes)
            .expect("no question");
        let causes = planner.findings.into_causes(&paths);
        if causes.is_empty() {
            for change in &changes {
                self.stored
                    .add(change.label(&window), change.drawn() - change.old, 0);
            }
        }
        causes
    }

    fn import(&mut self, files: &[File]) -> Vec<&'static str> {
        self.causes(files).iter().map(Cause::name).collect()
    }

    fn clear(&mut self) {
        let window = crate::Window::of_zeros("m", [EPOCH].into_iter());
        let mut plan = clearing::Plan::default();
        plan.add(&window.entries[0], &self.stored, &self.conflicts);
        for change in &plan.changes {
            self.stored.add(change.label(&window), -change.old, 0);
        }
    }

    fn net_wh(&self) -> i64 {
        self.stored.totals.iter().map(|total| total.drawn).sum()
    }
}

#[test]
fn a_correction_passes_and_its_reversal_stops() {
    let mut ledger = Ledger::after(&[load(900), load(100)]);
    let expected = Cause::UndoneCorrection {
        meter: "m".into(),
        extent: Extent {
            values: 1,
            watt_hours: 100,
            first_epoch: EPOCH,
            last_epoch: EPOCH,
        },
        reversals: vec![Reversal {
            epoch: EPOCH,
            label: "consumption".into(),
            corrected_wh: 100,
            former_wh: 900,
        }],
    };
    assert_eq!(ledger.causes(&[load(900)]), [expected]);
    assert_eq!(
        ledger.import(&[File {
            is_rounded: true,
            ..load(901)
        }]),
        UNDONE
    );
    assert_eq!(ledger.import(&[load(100)]), PASSES);
    assert_eq!(ledger.import(&[load(901)]), PASSES);

    assert_eq!(Ledger::after(&[load(0), load(100)]).import(&[load(0)]), UNDONE);
    assert_eq!(Ledger::after(&[load(900), load(0)]).import(&[load(900)]), UNDONE);
}

#[test]
fn an_earlier_value_may_return_after_clearing_or_as_a_measurement() {
    for first in [load(900), estimate(load(900))] {
        let mut ledger = Ledger::after(&[first]);
        ledger.clear();
        assert_eq!(ledger.import(&[first]), PASSES);
        assert_eq!(ledger.net_wh(), 900);
    }

    let mut ledger = Ledger::after(&[estimate(load(900)), estimate(load(100))]);
    assert_eq!(ledger.import(&[estimate(load(900))]), UNDONE);
    assert_eq!(ledger.import(&[load(900)]), PASSES);
}

#[test]
fn the_order_of_named_files_never_decides_what_is_booked() {
    let histories: [&[File]; 5] = [
        &[],
        &[load(200)],
        &[load(300)],
        &[load(300), load(200)],
        &[load(200), load(300)],
    ];
    for history in histories {
        for files in [[load(200), load(300)], [load(300), load(200)]] {
            let mut ledger = Ledger::after(history);
            let before = ledger.net_wh();
            let is_ranked_by_ledger = history.len() == 2 && before == files[1].drawn;

            assert_eq!(
                ledger.import(&files).contains(&CONFLICTING[0]),
                !is_ranked_by_ledger
            );
            assert_eq!(ledger.net_wh(), before);
        }
    }
}

#[test]
fn files_pass_if_they_agree_or_one_outranks_the_others() {
    let [one, other] = [estimate(load(200)), estimate(load(300))];
    assert_eq!(Ledger::default().import(&[one, other]), CONFLICTING);

    for files in [[load(100); 3], [one, other, load(100)], [load(100), one, other]] {
        let mut ledger = Ledger::default();
        assert_eq!(ledger.import(&files), PASSES);
        assert_eq!(ledger.net_wh(), 100);
    }
}

#[test]
fn a_later_entry_wins_under_any_label_but_only_for_its_own_energy() {
    let listed = |entries, history| Ledger {
        entries: Some(entries),
        ..Ledger::after(history)
    };
    let history = [load(200)];
    for correction in [load(100), file("Bezug", 100)] {
        let mut ledger = listed(&[0, 1], &history);
        for _ in 0..2 {
            assert_eq!(ledger.import(&[load(200), correction]), PASSES);
            assert_eq!(ledger.net_wh(), 100);
        }
    }

    assert_eq!(
        listed(&[0, 0, 1], &[]).import(&[load(200), load(300), load(100)]),
        PASSES
    );
    assert_eq!(
        listed(&[0, 0, 1], &[]).import(&[load(200), load(300), file("feed-in", -100)]),
        CONFLICTING
    );
    assert_eq!(listed(&[0, 0], &history).import(&[load(200), load(300)]), PASSES);
    assert_eq!(
        listed(&[0, 0], &history).import(&[load(300), load(200)]),
        CONFLICTING
    );
}

#[test]
fn another_label_is_erased_only_on_request() {
    let [east, west] = [file("production", -400), file("yield", -300)];
    let named = vec!["production".to_owned()];
    let keep = Conflicts {
        keep_label: named.clone(),
        ..Conflicts::default()
    };
    let replace = Conflicts {
        replace_label: named,
        ..Conflicts::default()
    };

    assert_eq!(Ledger::after(&[east]).import(&[west]), REPLACED);
    assert_eq!(Ledger::default().import(&[east, west]), CONFLICTING);
    for (conflicts, net_wh) in [(keep, -700), (replace, -300)] {
        let mut apart = Ledger {
            conflicts: conflicts.clone(),
            ..Ledger::after(&[east])
        };
        let mut together = Ledger {
            conflicts,
            ..Ledger::default()
        };
        assert_eq!(
            [apart.import(&[west]), together.import(&[east, west])],
            [PASSES; 2]
        );
        assert_eq!([apart.net_wh(), together.net_wh()], [net_wh; 2]);
    }
}

#[test]
fn a_kept_label_is_no_duplicate_where_both_happen_to_be_equal() {
    let mut ledger = Ledger::after(&[file("production", -400)]);
    ledger.conflicts.keep_label.push("production".to_owned());
    assert_eq!(ledger.import(&[file("yield", -400)]), PASSES);

    ledger.conflicts = Conflicts::default();
    assert_eq!(ledger.import(&[file("yield", -400)]), REPLACED);
}

#[test]
fn another_label_passes_if_it_erases_no_measured_energy() {
    for earlier in [load(300), load(0), estimate(load(900))] {
        let mut ledger = Ledger::after(&[earlier]);
        assert_eq!(ledger.import(&[file("Bezug", 300)]), PASSES);
        assert_eq!(ledger.net_wh(), 300);
    }
}
