//! A study's results never replace its input.

use std::fs;

use phrases::{Says as _, phrase};

use super::study::{NEIGHBOURS, neighbours};
use crate::common::{Output, gridseal_in};

#[test]
fn no_result_replaces_or_deletes_an_input() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    fs::write(path("community.toml"), NEIGHBOURS).expect("written");
    fs::write(path("meters.csv"), neighbours()).expect("written");
    for arguments in [
        &["study", "."][..],
        &["study", ".", "--out", "."],
        &["study", ".", "--out", "."],
    ] {
        let Output { code, stderr, .. } = gridseal_in(folder.path(), arguments);
        assert_eq!(code, 0, "{stderr}");
    }

    // Every file that the study wrote, and those that it would remove.
    let written = fs::read_dir(path("results")).expect("the results");
    let mut names = Vec::from_iter(written.map(|file| file.expect("a file").file_name()));
    names.extend(["member_quarters.csv", "used_series.csv", "certified_orders.csv"].map(Into::into));
    fs::create_dir(path("out")).expect("created");
    for (name, input) in names.iter().zip(["meters.csv", "community.toml"].iter().cycle()) {
        let link = path("out").join(name);
        fs::hard_link(path(input), &link).expect("linked");
        let Output { code, stderr, .. } = gridseal_in(folder.path(), &["study", ".", "--out", "out"]);
        assert!(
            code == 2 && stderr.says(phrase!("{input}: the study reads", input)),
            "{name:?}: {stderr}"
        );
        fs::remove_file(link).expect("it is still there");
    }
    assert_eq!(fs::read_dir(path("out")).expect("a folder").count(), 0);
    assert_eq!(
        fs::read_to_string(path("meters.csv")).expect("read"),
        neighbours()
    );
}
