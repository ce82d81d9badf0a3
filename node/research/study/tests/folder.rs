//! Helpers that run a study in a temporary folder with a community file and meter files.

use phrases::Says as _;
use study::Study;
use tempfile::TempDir;

/// The study of a community with these files; or what a user is told.
pub fn study(community: &str, files: &[(&str, &str)]) -> Result<(Study, TempDir), String> {
    let folder = tempfile::tempdir().expect("a folder");
    let described = ("community.toml", community);
    for (name, text) in files.iter().chain([&described]) {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        std::fs::write(path, text).expect("written");
    }
    let study = Study::run(&folder.path().join("community.toml"));
    study
        .map(|study| (study, folder))
        .map_err(|error| error.to_string())
}

/// A column of a table of results, as the CSV file has it.
pub fn column(study: &Study, table: &str, name: &str) -> Vec<String> {
    let folder = tempfile::tempdir().expect("a folder");
    study.write(folder.path()).expect("written");
    let mut reader =
        csv::Reader::from_path(folder.path().join(table).with_extension("csv")).expect("the table");
    let place = reader
        .headers()
        .expect("headings")
        .iter()
        .position(|heading| heading == name);
    let place = place.expect("the column");
    reader
        .records()
        .map(|row| row.expect("a row")[place].to_owned())
        .collect()
}

/// A community of members who are named like their meters, with one tariff and the file `m.csv`.
pub fn community(members: &[&str], tariff: &str) -> String {
    let head = format!(
        "name = 't'\ntime_zone = 'UTC'\nfiles = [{{ path = 'm.csv' }}]\n[[tariff]]\nname = 'standard'\n{tariff}\n"
    );
    members.iter().fold(head, |text, name| {
        text + &format!("[[member]]\nname = '{name}'\n")
    })
}

/// A meter file with each member's watt-hours used and produced, from 1 June 2026 10:00 UTC on.
pub fn meters(members: &[(&str, &[(i64, i64)])]) -> String {
    // A single time doesn't show how long a row lasts.
    let has_ends = members.iter().all(|(_, quarters)| quarters.len() <= 1);
    let time = |place: i64| jiff::Timestamp::from_second(1_780_308_000 + place * 900).expect("a time");

    let times = if has_ends { "start,end" } else { "start" };
    let mut text = format!("meter,{times},consumption (Wh),production (Wh)\n");
    for (name, quarters) in members {
        for (place, (used, made)) in (0..).zip(*quarters) {
            let end = if has_ends {
                format!(",{}", time(place + 1))
            } else {
                String::new()
            };
            text += &format!("{name},{}{end},{used},{made}\n", time(place));
        }
    }
    text
}

/// There is no study, and the user reads all these words.
#[track_caller]
pub fn refused(community: &str, files: &[(&str, &str)], words: &[&str]) {
    let error = study(community, files).err().expect("it is refused");
    for word in words {
        assert!(error.says(word), "{word}: {error}");
    }
}
