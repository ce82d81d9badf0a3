"""Brings data frames of any usual shape, unit and interval to whole watt-hours per quarter-hour."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from typing import Any, Literal

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from . import _native
from ._errors import StudyError

EPOCH_SECONDS = 900
# How far a float may be from a whole number, as 1.001 * 1000 is.
TOLERANCE = 1e-6
# Watt-hours in a unit of energy, and in a quarter-hour of a unit of power.
UNITS = {"wh": 1.0, "kwh": 1e3, "mwh": 1e6, "w": 0.25, "kw": 250.0, "mw": 250e3}
# What headings may call use, production, and use less production.
KINDS = {
    "used": ("used", "load", "consumption", "demand"),
    "produced": ("produced", "pv", "production", "generation"),
    "net": ("net", "net_load"),
}
TIME_NAMES = ("time", "start", "timestamp", "datetime", "epoch")
LONGEST_STEP = 4
RESAMPLE = "Resample shorter intervals: take the mean of power (W, kW, MW) and of prices, but the sum of energy"


@dataclass(frozen=True, eq=False)
class Frame:
    """A frame of pandas, polars or Arrow, or a pandas series, with what its headings don't say.

    Args:
        unit: Wh, kWh, MWh, W, kW or MW, for columns whose name doesn't end in one.
        time_zone: The zone of naive times; by default the community's.
        step: The interval of a row: "15min", "30min" or "1h".
        stamp: Whether a time is the "start" (default) or the "end" of its interval.
    """

    data: Any
    _: KW_ONLY
    unit: str | None = None
    time_zone: str | None = None
    step: str | timedelta | None = None
    stamp: Literal["start", "end"] | None = None


def is_frame(value: object) -> bool:
    """Whether a value is a table, or a series over time."""
    if isinstance(value, pd.Series):
        return value.index.dtype.kind == "M" or isinstance(value.index, pd.PeriodIndex | pd.MultiIndex)
    is_polars = type(value).__module__.startswith("polars.") and hasattr(value, "lazy")
    return is_polars or _is_arrow(value) or isinstance(value, Frame | pd.DataFrame)


def _is_arrow(value: object) -> bool:
    return type(value).__module__.startswith("pyarrow.") and hasattr(value, "schema") and hasattr(value, "to_pandas")


def to_pandas(data: Any) -> pd.DataFrame:
    """Converts polars by columns, because its own conversion needs pyarrow."""
    if isinstance(data, pd.DataFrame | pd.Series):
        return pd.DataFrame(data)
    if _is_arrow(data):
        return pd.DataFrame(data.to_pandas())
    columns: dict[str, Any] = {}
    for column in data.lazy().collect().get_columns():
        values = pd.Series(column.to_list(), dtype=object) if column.dtype.is_nested() else column.to_numpy()
        zone = getattr(column.dtype, "time_zone", None)
        columns[column.name] = pd.DatetimeIndex(values, tz="UTC") if zone else values
    return pd.DataFrame(columns)


def pandas_zone(zone: str | None) -> str:
    """Returns a zone as pandas spells it. The programs also know names in any case, and offsets such as `UTC+1`."""
    if not isinstance(zone, str):
        return zone or "UTC"
    return _native.standard_zone(zone) or zone


def to_times(epochs: Any, zone: str | None) -> pd.DatetimeIndex:
    """Returns the starts of epochs."""
    seconds = np.asarray(epochs, np.int64) * EPOCH_SECONDS
    return pd.DatetimeIndex(seconds.astype("datetime64[s]"), tz="UTC").tz_convert(pandas_zone(zone))


def to_epoch(name: str, moment: Any, first: int, zone: str | None) -> int:
    """Reads the argument `name`, which is a time or a number of epochs after `first`."""
    if isinstance(moment, int | np.integer):
        return first + int(moment)
    try:
        time = pd.Timestamp(moment)
        seconds = (time if time.tz else time.tz_localize(pandas_zone(zone))).timestamp()
    except (TypeError, ValueError) as error:
        raise StudyError(f"`{name}` is {moment!r}: {error}") from None
    if seconds % EPOCH_SECONDS:
        raise StudyError(f"`{name}` is {moment!r}; expected the start of a quarter-hour")
    return int(seconds // EPOCH_SECONDS)


def split_unit(heading: str) -> tuple[str, str | None]:
    """Splits `used_kwh` or `used (kWh)` into the name and the unit."""
    found = re.fullmatch(r"(.*?)[ _(\[]+([km]?wh?)[)\]]?", heading, re.IGNORECASE)
    return (found[1], found[2].lower()) if found else (heading, None)


def misnamed(headings: Sequence[str], *optional: str) -> str | None:
    """Returns a question if an optional column is absent and another, such as `grid_fee`, resembles it."""
    for name in optional:
        for heading in () if name in headings else headings:
            if re.search(f"(?<![a-z]){name}s?(?![a-z])", str(heading).lower()):
                return f"is `{heading}` the column `{name}`? Rename or remove it"
    return None


def _is_kind(heading: str) -> bool:
    return any(split_unit(heading)[0].lower() in words for words in KINDS.values())


def flatten(frame: Any) -> pd.DataFrame:
    """Returns a frame with texts as headings, and with its named index levels and times as columns."""
    data = to_pandas(frame)
    if isinstance(data.index, pd.PeriodIndex):
        data = data.to_timestamp()
    if isinstance(data.columns, pd.MultiIndex):
        data = data.set_axis(["_".join(sorted(map(str, names), key=_is_kind)) for names in data.columns], axis=1)
    index = data.index
    levels = [
        level
        for level, name in enumerate(index.names)
        if name not in data.columns and (name is not None or index.get_level_values(level).dtype.kind == "M")
    ]
    return (data.reset_index(level=levels) if levels else data).reset_index(drop=True).rename(columns=str)


def find_heading(headings: Sequence[str], names: Sequence[str]) -> str | None:
    """Returns the heading with the first of these names, which may be followed by a unit."""
    for name in names:
        found = [heading for heading in headings if split_unit(heading)[0].lower() == name]
        if f"{name}_wh" in found:
            return f"{name}_wh"
        if len(found) > 1:
            raise ValueError(f"expected one column `{name}`; found {', '.join(found)}")
        if found:
            return found[0]
    return None


class Reader:
    """Reads one frame. What it has to assume is added to `assumed`."""

    def __init__(self, value: Any, label: str, zone: str | None, assumed: list[str]) -> None:
        self.options = value if isinstance(value, Frame) else Frame(value)
        self._label, self._zone, self._assumed = label, zone, assumed
        if not is_frame(self.options.data):
            kind = type(self.options.data).__name__
            expected = "a DataFrame of pandas or polars, an Arrow Table, or a pandas Series with an index of timestamps"
            raise TypeError(f"{label} must be {expected}; this {kind} is none of them")
        if self.options.stamp not in (None, "start", "end"):
            raise self.invalid('`stamp` must be "start" or "end"')
        self.data = flatten(self.options.data)
        if self.data.columns.has_duplicates:
            raise self.invalid(f"two columns are called `{self.data.columns[self.data.columns.duplicated()][0]}`")
        self._time = self.data.pop(self._time_column())

    def invalid(self, reason: str) -> StudyError:
        """Returns an error about the frame."""
        return StudyError(f"{self._label}: {reason}")

    def assume(self, what: str, remedy: str) -> None:
        """Notes an assumption, and how to state the fact."""
        self._assumed.append(f"{self._label}: {what}; state that with {remedy}")

    def refuse(self, column: pd.Series[Any], is_invalid: Any, remedy: str) -> None:
        """Fails at the first invalid row."""
        if is_invalid.any():
            row = int(np.argmax(is_invalid))
            raise self.invalid(f"row {row}: `{column.name}` is {column.iloc[row]}; {remedy}")

    def missing(self, expected: str) -> StudyError:
        """Returns the error for a column that is absent or ambiguous."""
        return self.invalid(f"expected one column {expected}; found {', '.join(self.data.columns[:10])}")

    def find(self, names: Sequence[str]) -> str | None:
        """Returns the column with the first of these names, which may be followed by a unit."""
        try:
            return find_heading(list(self.data.columns), names)
        except ValueError as error:
            raise self.invalid(str(error)) from None

    def _time_column(self) -> str:
        if name := self.find(TIME_NAMES):
            return name
        found = [heading for heading in self.data.columns if self.data[heading].dtype.kind == "M"]
        if len(found) != 1:
            raise self.missing("`time`, or an index of timestamps")
        if self.options.stamp is None and re.search(r"(?<![a-z])(end|until|to$)", found[0].lower()):
            raise self.invalid(f'does `{found[0]}` mark the ends of intervals? Write gridseal.Frame(…, stamp="end")')
        return found[0]

    def times(self, keys: NDArray[Any] | None) -> pd.DatetimeIndex:
        """Returns the times in UTC. With `keys`, each key has one row per interval."""
        column = self._time
        self.refuse(column, column.isna(), "fill it in")
        if column.empty or (column.name == "epoch" and column.dtype.kind in "iu"):
            return to_times(column, None)
        if column.dtype.kind != "M":
            remedy = "convert it to timestamps with `pandas.to_datetime`"
            raise self.invalid(f"`{column.name}` has the type {column.dtype}; {remedy}")
        times = pd.DatetimeIndex(column)
        return (self._localize(times, keys) if times.tz is None else times).tz_convert("UTC")

    def _localize(self, times: pd.DatetimeIndex, keys: NDArray[Any] | None) -> pd.DatetimeIndex:
        zone = self.options.time_zone or self._zone
        if zone is None:
            raise self.invalid('the times have no time zone; write gridseal.Frame(…, time_zone="Europe/Berlin")')
        if self.options.time_zone is None:
            self.assume(f"times without a zone are taken as {zone}", f'gridseal.Frame(…, time_zone="{zone}")')
        try:
            local = times.tz_localize(pandas_zone(zone), ambiguous="NaT", nonexistent="NaT")
        except (KeyError, TypeError, ValueError):
            raise self.invalid(f'unknown time zone {zone!r}; expected an IANA name such as "Europe/Vienna"') from None
        if local.hasnans and keys is not None:
            # In rows that are in order, a time's first occurrence is the one before the clocks go back.
            rows = pd.DataFrame({"key": keys, "time": times})
            if rows[local.notna()].groupby("key")["time"].is_monotonic_increasing.all():
                local = times.tz_localize(pandas_zone(zone), ambiguous=~rows.duplicated().to_numpy(), nonexistent="NaT")
        remedy = f"clocks in {zone} skip or repeat that time. Give the times an offset, or name a zone without DST"
        self.refuse(self._time, local.isna(), remedy)
        return local

    def stated_step(self) -> int | None:
        """Returns the option `step` in quarter-hours."""
        if self.options.step is None:
            return None
        try:
            step = pd.Timedelta(self.options.step).total_seconds() / EPOCH_SECONDS
        except ValueError:
            step = 0
        if step not in (1, 2, LONGEST_STEP):
            raise self.invalid(f'`step` is {self.options.step!r}; expected "15min", "30min" or "1h". {RESAMPLE}')
        return int(step)

    def epochs(self, keys: NDArray[Any] | None) -> NDArray[np.int64]:
        """Returns the epochs that each row covers, as a matrix. Without `keys`, intervals have any number of rows."""
        exact = self.times(keys).tz_convert(None).to_numpy()
        seconds = exact.astype("datetime64[s]")
        epochs, rest = np.divmod(seconds.astype(np.int64), EPOCH_SECONDS)
        remedy = f"expected the start of a quarter-hour. {RESAMPLE}"
        if self.options.stamp == "end":
            remedy += ', with closed="right" and label="right"'
        self.refuse(self._time, (rest != 0) | (seconds != exact), remedy)
        step = self.stated_step() or self._infer_step(epochs, is_sparse=keys is None)
        if "end" in self.data and self.data["end"].dtype == self._time.dtype and self._time.dtype.kind == "M":
            # The median, because naive times jump when the clocks change.
            minutes = pd.to_timedelta(self.data["end"] - self._time).dt.total_seconds().median() / 60
            if minutes > 0 and abs(minutes - 15 * step) > 1:
                stated = f"by `end`, rows last {minutes:g} minutes and not {15 * step}"
                raise self.invalid(f'{stated}; write gridseal.Frame(…, step="{minutes:g}min")')
        if self.options.stamp == "end" and re.search(r"(?<![a-z])start", str(self._time.name).lower()):
            raise self.invalid(f'the heading `{self._time.name}` contradicts stamp="end"; rename it if it is wrong')
        if step > 1:
            self.refuse(self._time, (epochs - epochs[:1]) % step != 0, f"expected a row every {15 * step} minutes")
        if step > 1 and keys is not None:
            rows = pd.DataFrame({"key": keys, "epoch": epochs}).sort_values("epoch")
            if (rows.groupby("key")["epoch"].diff().groupby(rows["key"]).median() > step).any():
                raise self.invalid(f"some have rows more than {15 * step} minutes apart; a frame has one interval")
        if keys is not None and self.options.step is None and self._time.name != "epoch":
            self._refuse_changed_step(epochs, keys, step)
        first = epochs - step if self.options.stamp == "end" else epochs
        return np.asarray(first[:, None] + np.arange(step), np.int64)

    def _refuse_changed_step(self, epochs: NDArray[np.int64], keys: NDArray[Any], step: int) -> None:
        """Refuses four successive rows of one key that are evenly a longer step apart."""
        order = np.lexsort((epochs, keys))
        distances = np.where(np.diff(keys[order]) == 0, np.diff(epochs[order]), 0)
        # A key that never has the step gets another error.
        has_step = np.isin(keys[order[1:]], keys[order[1:]][distances == step])
        for longer in (2, LONGEST_STEP):
            fits = has_step & (distances == longer)
            if longer > step and (runs := np.flatnonzero(fits[:-2] & fits[1:-1] & fits[2:])).size:
                raise self.invalid(
                    f"from row {order[runs[0]]}, rows are {15 * longer} minutes apart and not {15 * step}. "
                    "If the step changes, resample the frame, or give meter values as a list with a frame for each "
                    f'step. If a few rows are missing, write gridseal.Frame(…, step="{15 * step}min")'
                )

    def _infer_step(self, epochs: NDArray[np.int64], *, is_sparse: bool) -> int:
        step = int(np.gcd.reduce(np.diff(pd.unique(epochs))))
        if self._time.name == "epoch" or step == 0 or step % 2 == 1:
            return 1
        if is_sparse:
            question = "all times are whole hours or half-hours apart; how long is a row's interval?"
            raise self.invalid(f'{question} Write gridseal.Frame(…, step="15min"), "30min" or "1h"')
        if step > LONGEST_STEP:
            raise self.invalid(f"the rows are {15 * step} minutes apart; expected 15, 30 or 60")
        self.assume(f"each row is spread evenly over {15 * step} minutes", f'gridseal.Frame(…, step="{15 * step}min")')
        return step

    def numbers(self, heading: str, if_missing: str) -> NDArray[np.float64]:
        """Returns a column of finite numbers."""
        column = self.data[heading]
        self.refuse(column, column.isna(), if_missing)
        if column.dtype.kind not in "iuf" and not column.empty:
            raise self.invalid(f"`{heading}` has the type {column.dtype}; expected numbers")
        values = column.to_numpy(np.float64)
        self.refuse(column, ~(np.abs(values) <= 1e12), "expected a number of at most 10^12")
        return values

    def exact_watt_hours(self, heading: str, step: int) -> NDArray[np.float64]:
        """Returns a column's energy in each of a row's `step` quarter-hours, flattened."""
        written, given = split_unit(heading)[1], self.options.unit and self.options.unit.lower()
        if written and given and written != given:
            raise self.invalid(f"the heading `{heading}` contradicts unit={self.options.unit!r}")
        unit = written or given or ""
        if unit not in UNITS:
            raise self.invalid(f'`{heading}` needs a unit; write gridseal.Frame(…, unit="kW"), or W, MW, Wh, kWh, MWh')
        values = self.numbers(heading, "fill it in, as with `.fillna(0)` where there was no energy")
        if unit == "wh" and not given:
            remedy = 'expected whole watt-hours. If these are not kWh, gridseal.Frame(…, unit="Wh") rounds them'
            self.refuse(self.data[heading], np.abs(values - np.rint(values)) > TOLERANCE, remedy)
        return np.repeat(values * (UNITS[unit] / (step if unit.endswith("h") else 1)), step)

    def watt_hours(self, heading: str, epochs: NDArray[np.int64], keys: NDArray[Any]) -> NDArray[np.int64]:
        """Returns a column's energy in each of `epochs`, flattened. Rounding keeps the running total of each key."""
        step = epochs.shape[1]
        exact = self.exact_watt_hours(heading, step)
        whole = np.floor(exact + TOLERANCE)
        if (fractional := np.flatnonzero(exact - whole > TOLERANCE)).size:
            rows = fractional[np.argsort(epochs.ravel()[fractional], kind="stable")]
            owners = keys[rows // step]
            carried = (pd.Series((exact - whole)[rows]).groupby(owners).cumsum() + 0.5 + TOLERANCE) // 1
            whole[rows] += (carried - carried.groupby(owners).shift(fill_value=0)).to_numpy()
        return np.asarray(whole, np.int64)
