"""Meter values as data frames."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from . import _native
from ._convert import StrPath, to_frame, to_toml
from ._errors import StudyError, warn

if TYPE_CHECKING:
    from ._native import _Meters

COLUMNS = ("time", "meter", "used_wh", "produced_wh")
EPOCH_SECONDS = 900
# How far a float may be from a whole number, as 1.001 * 1000 is.
TOLERANCE = 1e-6


def read_meters(
    paths: StrPath | Iterable[StrPath], *, layout: Mapping[str, Any] | None = None, time_zone: str | None = None
) -> pd.DataFrame:
    """Reads meter files in any supported format, and returns a row for each meter and quarter-hour.

    The columns are `time`, `meter`, `used_wh` and `produced_wh`. `attrs["notes"]` says how each file was read.

    Args:
        paths: Files; `*` is a wildcard. Values that are in several files count once.
        layout: What the files don't specify, as `layout` in a community file.
        time_zone: The zone of files that specify none, and of the column `time`, which is otherwise in UTC.
    """
    files = [os.fspath(path) for path in ([paths] if isinstance(paths, str | os.PathLike) else paths)]
    if not files:
        raise StudyError("`paths` is empty; name at least one meter file")
    columns, notes, gaps = _native.read_meters(files, to_toml(layout or {}), time_zone)
    frame = to_frame(columns)
    if frame.empty:
        raise StudyError("; ".join(notes))
    frame["time"] = pd.to_datetime(frame["time"] * EPOCH_SECONDS, unit="s", utc=True).dt.tz_convert(time_zone or "UTC")
    frame.attrs["notes"] = notes
    warn(gaps)
    return frame


def to_columns(frame: pd.DataFrame) -> _Meters:
    """Checks the types of a frame of meter values, and copies its columns. The extension checks the values."""
    if not isinstance(frame, pd.DataFrame):
        raise TypeError(f"`meters` must be a pandas DataFrame, not {type(frame).__name__}; see `read_meters`")
    levels = [name for name in frame.index.names if name in COLUMNS and name not in frame.columns]
    if levels:
        frame = frame.reset_index(level=levels)
    for name in COLUMNS:
        if list(frame.columns).count(name) != 1:
            raise _invalid(
                f"expected one column `{name}`. The columns must be {', '.join(COLUMNS)}, with energy in "
                f"watt-hours; found {', '.join(map(str, frame.columns[:10]))}"
            )
    if frame.empty:
        raise _invalid("there are no rows")
    for name in COLUMNS:
        _refuse(frame[name], frame[name].isna().to_numpy(), "fill it in, or drop the row, which then counts as 0")
    codes, ids = pd.factorize(frame["meter"])
    if not all(isinstance(meter, str | int | np.integer) for meter in ids):
        raise _invalid("the ids in `meter` must be texts or integers")
    energy = [_watt_hours(frame[name]) for name in ("used_wh", "produced_wh")]
    columns = [codes, _epochs(frame["time"]), *energy]
    return [str(meter) for meter in ids], [np.asarray(column, "<i8").tobytes() for column in columns]


def from_columns(meters: _Meters) -> pd.DataFrame:
    """The reverse of `to_columns`, with times in UTC."""
    ids, columns = meters
    codes, epochs, used, produced = (np.frombuffer(column, "<i8") for column in columns)
    times = pd.to_datetime(epochs * EPOCH_SECONDS, unit="s", utc=True)
    return pd.DataFrame(dict(zip(COLUMNS, (times, pd.Index(ids).take(codes), used, produced), strict=True)))


def _invalid(reason: str) -> StudyError:
    return StudyError(f"the table of meter values: {reason}")


def _refuse(column: pd.Series[Any], is_invalid: NDArray[np.bool_], remedy: str) -> None:
    if is_invalid.any():
        row = int(is_invalid.argmax())
        raise _invalid(f"row {row}: `{column.name}` is {column.iloc[row]}; {remedy}")


def _epochs(column: pd.Series[Any]) -> NDArray[np.int64]:
    if column.dtype.kind != "M":
        raise _invalid(f"`time` has the type {column.dtype}; convert it to timestamps with `pandas.to_datetime`")
    times = pd.DatetimeIndex(column)
    if times.tz is None:
        raise _invalid('`time` has no time zone; give it one, as with `.dt.tz_localize("Europe/Berlin")`')
    exact = times.tz_convert(None).to_numpy()
    seconds = exact.astype("datetime64[s]")
    epochs, rest = np.divmod(seconds.astype(np.int64), EPOCH_SECONDS)
    remedy = "expected the start of a quarter-hour. Add up shorter intervals"
    _refuse(column, (rest != 0) | (seconds != exact), remedy)
    return np.asarray(epochs, np.int64)


def _watt_hours(column: pd.Series[Any]) -> NDArray[np.int64]:
    if column.dtype.kind not in "iuf":
        raise _invalid(f"`{column.name}` has the type {column.dtype}; expected numbers")
    values = column.to_numpy(np.float64)
    _refuse(column, ~(np.abs(values) < 2.0**53), "expected 0 to 2 GWh")
    whole = np.rint(values)
    remedy = "expected whole watt-hours. Multiply kWh by 1000, and use `.round()`"
    _refuse(column, np.abs(values - whole) > TOLERANCE, remedy)
    return np.asarray(whole, np.int64)
