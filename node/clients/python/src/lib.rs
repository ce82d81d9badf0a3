//! `gridseal._native`, the extension module behind the Python package (docs/guides/python.md).
//!
//! It only converts: columns cross as buffers of 64-bit numbers, and the package wraps them in data frames.
//! `gridseal/_native.pyi` has the signatures.

mod backtest;
mod market;
mod mechanism;
mod worker;

use std::path::PathBuf;

use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use pyo3::types::PyByteArray;
use study::{Error, Frame, FrameColumn, MeterTable, Source, Supplied};

pyo3::import_exception!(gridseal._errors, StudyError);

/// The most rows of `member_quarters` that are returned: 1.5 GB.
const MEMBER_QUARTERS_IN_MEMORY: u64 = 10_000_000;

fn raised(error: Error) -> PyErr {
    let exception = StudyError::new_err(error.to_string());
    let Error::Community(error) = error else {
        return exception;
    };

    match Python::try_attach(|py| exception.value(py).setattr("_place", error.place())) {
        Some(Err(failure)) => failure,
        _ => exception,
    }
}

fn currency(millionths: i64) -> f64 {
    millionths as f64 / 1e6
}

fn supplied(files: Vec<PathBuf>) -> Supplied {
    Supplied {
        files: files.into_iter().collect(),
        ..Supplied::default()
    }
}

/// The ids, and the columns of a [`MeterTable`]. They are bytes, because an unpickled array may be unaligned.
type MeterColumns = (Vec<String>, [PyBackedBytes; 4]);

/// The text, the file, the folder and the meter values of a [`Source`].
#[derive(FromPyObject)]
struct SourceArgument(String, PathBuf, PathBuf, Option<MeterColumns>);

impl SourceArgument {
    fn into_source(self) -> Source {
        let table = |(ids, columns): MeterColumns| {
            let [meter, epoch, used, made] = columns.map(|bytes| {
                bytes
                    .as_chunks()
                    .0
                    .iter()
                    .copied()
                    .map(i64::from_le_bytes)
                    .collect()
            });
            MeterTable {
                ids,
                meter,
                epoch,
                used,
                made,
            }
        };
        Source {
            text: self.0,
            file: self.1,
            folder: self.2,
            meters: self.3.map(table),
        }
    }
}

type Buffer<'py> = Bound<'py, PyByteArray>;

fn buffer<T>(py: Python<'_>, values: Vec<T>, bytes: impl Fn(T) -> [u8; 8]) -> PyResult<Buffer<'_>> {
    PyByteArray::new_with(py, values.len() * 8, |out| {
        for (out, value) in out.as_chunks_mut().0.iter_mut().zip(values) {
            *out = bytes(value);
        }
        Ok(())
    })
}

/// A column's name, its NumPy type, its values, and the texts that they index, if any.
type Column<'py> = (&'static str, &'static str, Buffer<'py>, Option<Vec<String>>);

fn columns<'py>(py: Python<'py>, columns: Vec<(&'static str, FrameColumn)>) -> PyResult<Vec<Column<'py>>> {
    let convert = |(name, column)| {
        Ok(match column {
            FrameColumn::Text(texts, codes) => {
                (name, "int64", buffer(py, codes, i64::to_ne_bytes)?, Some(texts))
            }
            FrameColumn::Whole(values) => (name, "int64", buffer(py, values, i64::to_ne_bytes)?, None),
            FrameColumn::Real(values) => (name, "float64", buffer(py, values, f64::to_ne_bytes)?, None),
        })
    };
    columns.into_iter().map(convert).collect()
}

/// What is returned together with its notes and its warnings.
type Noted<T> = (T, Vec<String>, Vec<String>);

/// Returns the text of a community file.
#[pyfunction]
fn read_community(path: PathBuf) -> PyResult<String> {
    Source::read(&path).map(|source| source.text).map_err(raised)
}

/// Rewrites TOML 1.1, which community files may use, in the syntax that Python's `tomllib` reads.
#[pyfunction]
fn plain_toml(text: &str) -> PyResult<String> {
    let table = text.parse::<toml::Table>();
    table
        .map(|table| table.to_string())
        .map_err(|error| StudyError::new_err(error.to_string()))
}

/// Returns the spelling of a time zone that pandas knows, if there is such a zone.
#[pyfunction]
fn standard_zone(name: &str) -> Option<String> {
    formatting::zone::standard_name(name)
}

/// Reads meter files.
#[pyfunction]
fn read_meters(
    py: Python<'_>,
    paths: Vec<PathBuf>,
    layout: String,
    time_zone: Option<String>,
    guess: bool,
) -> PyResult<Noted<Vec<Column<'_>>>> {
    let reading = worker::run(py, move |_| {
        MeterTable::read(&paths, &layout, time_zone.as_deref(), guess)
    })?;
    let table = reading.table;
    let table = vec![
        ("time", FrameColumn::Whole(table.epoch)),
        ("meter", FrameColumn::Text(table.ids, table.meter)),
        ("used_wh", FrameColumn::Whole(table.used)),
        ("produced_wh", FrameColumn::Whole(table.made)),
    ];
    Ok((columns(py, table)?, reading.notes, reading.warnings))
}

type Tables<'py> = Vec<(String, Vec<Column<'py>>)>;

/// A variant's name, its name before the sweep, and each swept path with its value.
type SweepPoint = (String, String, Vec<(String, String)>);

/// Runs a study, and writes its results into `out` if given.
#[pyfunction]
fn run<'py>(
    py: Python<'py>,
    source: SourceArgument,
    files: Vec<PathBuf>,
    mechanisms: mechanism::Mechanisms<'py>,
    out: Option<PathBuf>,
) -> PyResult<Noted<(Tables<'py>, Vec<SweepPoint>)>> {
    let source = source.into_source();
    let mut supplied = supplied(files);
    supplied.mechanisms.extend(mechanisms.keys().cloned());
    let mut prepared = worker::run(py, move |_| source.prepare(&supplied))?;
    if !mechanisms.is_empty() {
        mechanism::run(py, &mut prepared, &mechanisms)?;
    }
    let point = |variant: &study::Variant| {
        let (base, values) = variant.sweep_values();
        (variant.name.clone(), base.to_owned(), values.to_vec())
    };
    let points = prepared.variants().iter().map(point).collect();
    let (frames, notes, warnings) = worker::run(py, move |interrupt| {
        let study = prepared.run(|_, _| interrupt.check())?;
        let assessment = study.assess()?;
        interrupt.check()?;
        let mut frames = assessment.frames()?;
        let mut warnings = study.values.warnings();
        warnings.extend(assessment.warnings());
        let notes = [
            study.values.notes.clone(),
            study.values.missing.clone(),
            assessment.notes(),
        ]
        .concat();
        match assessment.member_quarters_rows() {
            Some(..=MEMBER_QUARTERS_IN_MEMORY) => frames.extend(assessment.member_quarters_frame()?),
            Some(rows) => warnings.push(format!(
                "`member_quarters` has {rows} rows, and at most {MEMBER_QUARTERS_IN_MEMORY} are returned; read it from the folder `out`"
            )),
            None => {}
        }
        if let Some(out) = out {
            interrupt.defer(|| assessment.write(&out))?;
        }
        Ok((frames, notes, warnings))
    })?;
    let table = |frame: Frame| Ok((frame.name, columns(py, frame.columns)?));
    Ok((
        (frames.into_iter().map(table).collect::<PyResult<_>>()?, points),
        notes,
        warnings,
    ))
}

#[pymodule]
fn _native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add("VERSION", env!("CARGO_PKG_VERSION"))?;
    module.add_function(wrap_pyfunction!(read_community, module)?)?;
    module.add_function(wrap_pyfunction!(plain_toml, module)?)?;
    module.add_function(wrap_pyfunction!(standard_zone, module)?)?;
    module.add_function(wrap_pyfunction!(read_meters, module)?)?;
    module.add_function(wrap_pyfunction!(run, module)?)?;
    module.add_class::<backtest::FinishedStudy>()?;
    module.add_class::<backtest::Backtest>()?;
    module.add_class::<market::Market>()
}
