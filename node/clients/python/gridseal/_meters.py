"""Meter values as data frames."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd

from . import _native
from ._convert import StrPath, to_frame, to_toml
from ._errors import StudyError, warn
from ._frames import EPOCH_SECONDS, KINDS, Reader, split_unit

if TYPE_CHECKING:
    from ._native import _Meters

COLUMNS = ("time", "meter", "used_wh", "produced_wh")
LABEL = "the table of meter values"


def read_meters(
    paths: StrPath | Iterable[StrPath],
    *,
    layout: Mapping[str, Any] | None = None,
    time_zone: str | None = None,
    guess: bool = False,
    no_guess: bool = False,
) -> pd.DataFrame:
    """Reads meter files in any supported format, and returns a row for each meter and quarter-hour.

    The columns are `time`, `meter`, `used_wh` and `produced_wh`. `attrs["notes"]` says how each file was read.

    Args:
        paths: Files; `*` is a wildcard. Values that are in several files count once.
        layout: What the files don't specify, as `layout` in a community file.
        time_zone: The zone of files that specify none, and of the column `time`, which is otherwise in UTC.
        guess: Whether a guess is a warning. By default, it raises a `StudyError` with a draft layout.
        no_guess: The opposite of `guess`.
    """
    files = [os.fspath(path) for path in ([paths] if isinstance(paths, str | os.PathLike) else paths)]
    if not files:
        raise StudyError("`paths` is empty; name at least one meter file")
    columns, notes, warnings = _native.read_meters(files, to_toml(layout or {}), time_zone, guess and not no_guess)
    frame = to_frame(columns)
    if frame.empty:
        raise StudyError("; ".join(notes))
    frame["time"] = pd.to_datetime(frame["time"] * EPOCH_SECONDS, unit="s", utc=True).dt.tz_convert(time_zone or "UTC")
    frame.attrs["notes"] = notes
    warn(warnings)
    return frame


def to_columns(meters: Any, zone: str | None, assumed: list[str]) -> _Meters:
    """Copies meter values from a frame, a dictionary of wide frames by kind, or a list of either.

    The extension checks the values.
    """
    tables = [_table(part, zone, assumed) for part in (meters if isinstance(meters, list) and meters else [meters])]
    table = pd.concat(tables) if len(tables) > 1 else tables[0]
    codes, ids = pd.factorize(table["meter"])
    columns = [codes, table["epoch"], table["used"], table["produced"]]
    return [str(meter) for meter in ids], [np.asarray(column, "<i8").tobytes() for column in columns]


def from_columns(meters: _Meters) -> pd.DataFrame:
    """The reverse of `to_columns`, with times in UTC."""
    ids, columns = meters
    codes, epochs, used, produced = (np.frombuffer(column, "<i8") for column in columns)
    times = pd.to_datetime(epochs * EPOCH_SECONDS, unit="s", utc=True)
    return pd.DataFrame(dict(zip(COLUMNS, (times, pd.Index(ids).take(codes), used, produced), strict=True)))


def _table(meters: Any, zone: str | None, assumed: list[str]) -> pd.DataFrame:
    def read(frame: Any, label: str) -> Reader:
        reader = Reader(frame, label, zone, assumed)
        if reader.data.empty:
            raise reader.invalid("there are no rows")
        return reader

    if isinstance(meters, Mapping):
        if not meters or not meters.keys() <= KINDS.keys():
            raise StudyError(f"`meters` has the keys {list(meters)}; expected `used`, `produced` or `net`")
        return _wide([(read(frame, f"the table `{kind}`"), kind) for kind, frame in meters.items()])
    reader = read(meters, LABEL)
    key = reader.find(["meter", "member"])
    return _long(reader, key) if key else _wide([(reader, None)])


def _flows(energy: dict[str, Any]) -> dict[str, Any]:
    if "net" in energy:
        return {"used": np.maximum(energy["net"], 0), "produced": np.maximum(-energy["net"], 0)}
    return {"used": 0, "produced": 0} | energy


def _long(reader: Reader, key: str) -> pd.DataFrame:
    reader.refuse(reader.data[key], reader.data[key].isna(), "fill it in")
    codes, ids = pd.factorize(reader.data[key])
    if not all(isinstance(meter, str | int | np.integer) for meter in ids):
        raise reader.invalid(f"the ids in `{key}` must be texts or integers")
    headings = {kind: heading for kind in ("used", "produced") if (heading := reader.find(KINDS[kind]))}
    if len(headings) < 2:
        net = reader.find(KINDS["net"])
        if net and not headings:
            headings = {"net": net}
        # Another column might hold what is missing.
        elif not headings or len(reader.data.columns) > 2:
            raise reader.missing(f"`{'produced' if 'used' in headings else 'used'}_wh`, or the same in kwh or kw")
    epochs = reader.epochs(codes)
    energy = {kind: reader.watt_hours(heading, epochs, codes) for kind, heading in headings.items()}
    meter = pd.Categorical.from_codes(np.repeat(codes, epochs.shape[1]), pd.Index(list(ids)))
    return pd.DataFrame({"meter": meter, "epoch": epochs.ravel(), **_flows(energy)})


def _meter_and_kind(heading: str) -> tuple[str, str | None]:
    name, _ = split_unit(heading)
    # Net comes first, because `net_load` ends in `load`.
    for kind, words in reversed(KINDS.items()):
        word = "|".join(reversed(words))
        if found := re.fullmatch(f"(.+?)[ _](?:{word})", name, re.IGNORECASE):
            return found[1], kind
    return name, None


def _wide(frames: list[tuple[Reader, str | None]]) -> pd.DataFrame:
    """Reads frames with a column for each meter. Without a frame's kind, its headings have it."""
    meters: dict[str, tuple[Any, dict[str, Any]]] = {}
    for reader, given in frames:
        keys = np.zeros(len(reader.data), np.int64)
        epochs = reader.epochs(keys)
        order = np.argsort(epochs.ravel())
        ordered = epochs.ravel()[order]
        for heading in reader.data.columns:
            meter, kind = (split_unit(heading)[0], given) if given else _meter_and_kind(heading)
            if kind is None:
                question = f"is `{heading}` use, production, or use less production?"
                raise reader.invalid(f'{question} Write meters={{"used": …}}, or "produced" or "net"')
            times, energy = meters.setdefault(meter, (ordered, {}))
            if kind in energy or (energy and "net" in (kind, *energy)):
                raise reader.invalid(f"`{heading}` would count energy of {meter} twice; remove a column")
            if not np.array_equal(times, ordered):
                raise reader.invalid(f"the use and the production of {meter} must cover the same times")
            energy[kind] = reader.watt_hours(heading, epochs, keys)[order]
    return pd.concat(
        pd.DataFrame({"meter": meter, "epoch": times, **_flows(energy)}) for meter, (times, energy) in meters.items()
    )
