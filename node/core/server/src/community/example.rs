//! A community for tests: `roof` sells to `flat` for 20 cents a kWh, in the last hour of August 2023 and the
//! first of September.

use std::ops::Range;

use community::layout::{self, Ids};
use community::{Agreement, Calendar, Direction, Member, Meter, Schedule, SeriesSet, Tariff, Terms};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url_decode;
use ledger::model::record::Record;
use ledger::{Action, GramsCo2, Ledger, Settlement, Wh};

use super::records::epoch;

pub(crate) const START: u64 = 1_881_692;
pub(crate) const EPOCHS: Range<u64> = START..START + 8;

pub(crate) fn ids() -> Ids {
    Ids::new("coop").expect("a name")
}

pub(crate) fn meter(id: &str, span: Range<u64>, direction: Direction) -> Meter {
    Meter {
        direction: Some(direction),
        ..Meter::new(id.to_owned(), span)
    }
}

pub(crate) fn terms() -> Terms {
    let mut terms = Terms::new("EUR".to_owned(), Calendar::default(), START);
    let member =
        |id: &str, direction| Member::new(id.to_owned(), 0, EPOCHS, vec![meter(id, EPOCHS, direction)]);
    terms.tariffs = vec![Tariff::default()];
    terms.members = vec![member("flat", Direction::Drawn), member("roof", Direction::Net)];
    terms.agreements = vec![Agreement::new(
        "ppa".to_owned(),
        1,
        0,
        EPOCHS,
        Schedule::fixed(200_000),
    )];
    terms
}

pub(crate) fn apply(ledger: &Ledger, terms: &Terms) -> Vec<Action> {
    layout::actions(ledger, &ids(), terms, &SeriesSet::new()).expect("a plan")
}

pub(crate) fn value(meter: &str, at: u64, drawn: i64, label: &str) -> Action {
    let total = Settlement {
        meter: ids().meter(meter).expect("an id"),
        epoch: epoch(at),
        consumption: Wh::new(drawn).expect("small"),
        label: label.parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    };
    Action::SetTotals { totals: vec![total] }
}

pub(crate) fn seal(at: u64) -> Action {
    Action::SealEpoch {
        epoch: epoch(at),
        under: None,
    }
}

/// In each epoch the roof feeds in 3 kWh and the flat draws 1 kWh, which makes 80 cents an hour.
pub(crate) fn sealed_values(epochs: Range<u64>) -> impl Iterator<Item = Action> {
    epochs.flat_map(|at| {
        [
            value("roof", at, -3000, "l"),
            value("flat", at, 1000, "l"),
            seal(at),
        ]
    })
}

/// The action that records a response of `community.run`.
#[track_caller]
pub(crate) fn record(run: &serde_json::Value) -> Action {
    let Some(bytes) = run["record"].as_str().and_then(base64url_decode) else {
        panic!("no record in {run}");
    };
    Action::Record {
        asset: ids().community(),
        record: Record::from_bytes(&bytes).expect("a record"),
    }
}
