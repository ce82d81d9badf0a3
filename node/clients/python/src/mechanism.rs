//! Calls Python functions for the trades of each quarter-hour. They run on the caller's thread.

use std::collections::BTreeMap;

use pyo3::exceptions::PyException;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedStr;
use pyo3::types::{PyDict, PyList, PyString, PyTuple};
use study::{PreparedStudy, TradingRound};

use crate::{StudyError, currency, raised};

/// By name, two functions. The first takes the fields of a `gridseal.Quarter`, and returns an iterable of
/// trades. The second converts an item in any other than the plain forms to a list of tuples.
pub(crate) type Mechanisms<'py> = BTreeMap<String, [Bound<'py, PyAny>; 2]>;

struct Failure(PyErr);

impl From<study::Error> for Failure {
    fn from(error: study::Error) -> Self {
        Self(raised(error))
    }
}

pub(crate) fn run(py: Python<'_>, study: &mut PreparedStudy, mechanisms: &Mechanisms) -> PyResult<()> {
    let members = study.variants()[0].community.member.iter();
    let names: Vec<_> = members.map(|member| PyString::new(py, &member.name)).collect();
    let trade_type = py.import("gridseal._mechanism")?.getattr("Trade")?;
    let done = study.run_mechanisms(|round| {
        let (reason, cause) = match call(&mechanisms[round.mechanism], &trade_type, &names, round) {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(reason)) => (reason, None),
            Err(error) if error.is_instance_of::<PyException>(py) => (error.to_string(), Some(error)),
            Err(interrupt) => return Err(Failure(interrupt)),
        };
        let error = StudyError::new_err(format!("{}: {reason}", round.describe()));
        error.set_cause(py, cause);
        Err(Failure(error))
    });
    done.map_err(|failure| failure.0)
}

/// Returns the function's exception, or else what is wrong with one of its trades.
fn call(
    [function, read]: &[Bound<PyAny>; 2],
    trade_type: &Bound<PyAny>,
    names: &[Bound<PyString>],
    round: &mut TradingRound,
) -> PyResult<Result<(), String>> {
    let [needs, surpluses, buy, sell, fee, vat] = std::array::from_fn(|_| PyDict::new(function.py()));
    for ((name, position), prices) in names.iter().zip(&round.positions).zip(&round.prices) {
        match position {
            1.. => needs.set_item(name, position)?,
            ..0 => surpluses.set_item(name, -position)?,
            0 => {}
        }
        for (by_member, price) in [&buy, &sell, &fee].into_iter().zip(prices) {
            by_member.set_item(name, currency(*price))?;
        }
    }
    for (name, rate) in names.iter().zip(&round.vat) {
        vat.set_item(name, *rate as f64 / 1e6)?;
    }
    let arguments = (round.variant, round.epoch, needs, surpluses, buy, sell, fee, vat);
    for trade in function.call1(arguments)?.try_iter()? {
        let trade = trade?;
        let is_plain = trade.is_exact_instance_of::<PyTuple>()
            || trade.is_exact_instance_of::<PyList>()
            || trade.is_exact_instance_of::<PyDict>()
            || trade.is_exact_instance(trade_type);
        let added = match is_plain.then(|| fields(&trade)).flatten() {
            None => {
                let rows: Vec<Bound<PyAny>> = read.call1((&trade,))?.extract()?;
                rows.iter().try_for_each(|row| add(round, fields(row)))
            }
            fields => add(round, fields),
        };
        if let Err(reason) = added {
            return Ok(Err(format!("the trade {trade:?}: {reason}")));
        }
    }
    Ok(Ok(()))
}

type Fields = (PyBackedStr, PyBackedStr, f64, f64, Option<f64>);

fn add(round: &mut TradingRound, fields: Option<Fields>) -> Result<(), String> {
    let expected = "expected (seller, buyer, energy_wh, price) and optionally a fee: two names, then numbers";
    let (seller, buyer, energy, price, fee) = fields.ok_or(expected)?;
    round.trade(&seller, &buyer, energy, price, fee)
}

fn fields(trade: &Bound<PyAny>) -> Option<Fields> {
    let length = trade.len().ok().filter(|length| (4..=5).contains(length))?;
    let has_keys = trade.is_instance_of::<PyDict>();
    let field = |index: usize, key: &str| {
        if has_keys {
            trade.get_item(key).ok()
        } else {
            trade.get_item(index).ok()
        }
    };
    Some((
        field(0, "seller")?.extract().ok()?,
        field(1, "buyer")?.extract().ok()?,
        field(2, "energy_wh")?.extract().ok()?,
        field(3, "price")?.extract().ok()?,
        if length == 5 {
            field(4, "fee")?.extract().ok()?
        } else {
            None
        },
    ))
}
