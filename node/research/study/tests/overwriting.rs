//! A study replaces only the files that an earlier one has written.

use std::fs;

use study::{Error, Study};
use tempfile::TempDir;

use crate::folder::{self, community, meters};

fn study() -> (Study, TempDir) {
    let values = meters(&[("a", &[(100, 0); 2])]);
    folder::study(&community(&["a"], "buy = '30 ct'"), &[("m.csv", &values)]).expect("it runs")
}

#[test]
fn the_users_files_stay() {
    let (study, folder) = study();
    let own = ["manifest.json", "report.html", "used_series.csv", "members.csv"];
    for name in own {
        fs::write(folder.path().join(name), "mine").expect("written");
    }

    let Err(Error::ForeignFiles { names, .. }) = study.write(folder.path()) else {
        panic!("it wasn't refused");
    };
    assert_eq!(names, own);
    for name in own {
        assert_eq!(fs::read_to_string(folder.path().join(name)).expect(name), "mine");
    }
    assert_eq!(
        fs::read_dir(folder.path()).expect("a folder").count(),
        own.len() + 2
    );
}

#[test]
fn earlier_results_are_replaced_even_if_their_run_failed_halfway() {
    let (study, folder) = study();
    let report = folder.path().join("report.html");
    fs::create_dir(&report).expect("an obstacle");
    assert!(matches!(study.write(folder.path()), Err(Error::File(..))));
    assert!(folder.path().join("members.csv").exists());

    fs::remove_dir(&report).expect("removed");
    for _ in 0..2 {
        study.write(folder.path()).expect("written");
    }

    // The manifest has another digest for the first, and doesn't list the second.
    let own = ["members.csv", "used_series.csv"];
    for name in own {
        fs::write(folder.path().join(name), "mine").expect("written");
    }
    let Err(Error::ForeignFiles { names, .. }) = study.write(folder.path()) else {
        panic!("it wasn't refused");
    };
    assert_eq!(names, ["used_series.csv", "members.csv"]);
}
