//! Helpers for random communities over a single quarter-hour, so that errors can't cancel out in sums.

use std::fmt::Write as _;

use study::Outcome;

use crate::folder::study;

/// The quarter-hour that all is about.
pub const EPOCH: u64 = 1_978_128;

/// What the community as described comes to when its members use and produce these watt-hours.
pub fn traded(members: &[(u64, u64)], rest: &str) -> Outcome {
    let (mut described, mut heading, mut row) = (
        "name = 'drawn'\ngrid_co2 = '380 g/kWh'\nfiles = [{ path = 'meters.csv', layout = { step_minutes = 15 } }]\n\
         [[tariff]]\nname = 't'\nbuy = '30 ct'\nsell = '6 ct'\n"
            .to_owned(),
        "start".to_owned(),
        (EPOCH * 900).to_string(),
    );
    for (place, (used, made)) in members.iter().enumerate() {
        // Writing to a text never fails.
        let _ = write!(described, "[[member]]\nname = 'm_{place}'\n");
        let _ = write!(heading, ",m_{place}_load_Wh,m_{place}_pv_Wh");
        let _ = write!(row, ",{used},{made}");
    }
    let meters = format!("{heading}\n{row}\n");
    let (study, _) = study(&(described + rest), &[("meters.csv", &meters)])
        .unwrap_or_else(|error| panic!("{error}\n{rest}"));
    let (_, outcome) = study
        .variants
        .into_iter()
        .nth(1)
        .expect("the community as described");
    outcome
}
