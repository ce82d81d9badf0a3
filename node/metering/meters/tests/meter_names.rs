//! A column headed `meter` holds names, whatever they look like.

use crate::support::{answer, clock, load, read, read_or_draft, surplus};

const SURE: &str = "time_zone = 'UTC'\nno_guess = true\n";

/// Eight quarter-hours of a meter that feeds in 960 Wh, and of one that draws 3,000 Wh.
fn street(roof: &str, home: &str) -> Vec<u8> {
    let rows = (0..8).map(|at| {
        let time = clock(at);
        format!("{roof},{time},0,{}\n{home},{time},{},0\n", surplus(at), load(at))
    });
    format!(
        "meter,start,consumption (Wh),production (Wh)\n{}",
        String::from_iter(rows)
    )
    .into_bytes()
}

#[test]
fn names_may_look_like_directions_flags_numbers_or_times() {
    for (roof, home) in [
        ("pvA", "homeA"),
        ("pv", "home"),
        ("Solar 1", "Haus 1"),
        ("export", "import"),
        ("load", "production"),
        ("2.8.0", "1.8.0"),
        ("E", "A"),
        ("L1", "L2"),
        ("1", "2"),
        ("1-2-24", "1-3-24"),
        ("10:01", "10:02"),
    ] {
        let found = read("street.csv", &street(roof, home), SURE);

        let mut expected = [(roof, -960), (home, 3_000)];
        expected.sort_unstable();
        assert_eq!(found.meters(), expected);
    }
}

#[test]
fn beside_one_column_of_energy_each_meters_direction_is_asked_for() {
    let rows = (0..8).map(|at| format!("pvA,{0},{1}\nhomeA,{0},{2}\n", clock(at), surplus(at), load(at)));
    let file = format!("meter,start,energy (Wh)\n{}", String::from_iter(rows)).into_bytes();

    let draft = read_or_draft("street.csv", &file, SURE).err().expect("a draft");
    let layout = answer(&draft, &[("pvA", "'fed-in'"), ("homeA", "'drawn'")]);

    let found = read("street.csv", &file, &layout);
    assert_eq!(found.meters(), [("homeA", 3_000), ("pvA", -960)]);
}

#[test]
fn a_name_alone_does_not_make_a_meter_one_of_gas() {
    let file = street("roof", "gas");
    let draft = read_or_draft("street.csv", &file, SURE).err().expect("a draft");

    let electric = read("street.csv", &file, &answer(&draft, &[("gas", "'drawn'")]));
    assert_eq!(electric.meters(), [("gas", 3_000), ("roof", -960)]);
    let ignored = read("street.csv", &file, &answer(&draft, &[("gas", "'ignore'")]));
    assert_eq!(ignored.meters(), [("roof", -960)]);
}
