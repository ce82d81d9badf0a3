"""Reads what a mechanism returns by the names of its fields, which are those of a table of trades."""

import dataclasses
import math
from collections.abc import Callable, Sequence
from datetime import datetime
from functools import lru_cache
from operator import itemgetter
from typing import Any

import numpy as np
import pandas as pd

from ._frames import (
    EPOCH_SECONDS,
    TIME_NAMES,
    TOLERANCE,
    UNITS,
    Frame,
    find_heading,
    flatten,
    is_frame,
    misnamed,
    pandas_zone,
    split_unit,
)

FIELDS = ("seller", "buyer", "energy_wh", "price", "fee")
ENERGY = ("energy", "power")
# `itertuples` adds the first, and `used_trades` has the other.
INCIDENTAL = ("Index", "made_for")
MAX_WARNINGS = 100
NO_OPTIONS = Frame(None)


class TradeReader:
    """Converts one mechanism's trades to tuples. `variant` and `epoch` are those of the current call."""

    def __init__(self, name: str, zone: str, warnings: list[str]) -> None:
        self.variant, self.epoch = "", 0
        self._name, self._zone, self._warnings = name, zone, warnings
        self._converter = lru_cache(64)(self._new_converter)

    def read(self, item: Any) -> list[Any]:
        """Returns the trades of a record or a frame. What has no names is left as it is."""
        if isinstance(item, tuple) and hasattr(item, "_fields"):
            if item._fields == FIELDS[:4] and type(item[0]) is type(item[1]) is str:
                return [item]
            return [self._converter(item._fields, True)(item, NO_OPTIONS)]
        if is_frame(item):
            return self._read_frame(item if isinstance(item, Frame) else Frame(item))
        if (record := _as_dictionary(item)) is None:
            return [item]
        convert = self._converter(tuple(map(str, record)), isinstance(item, np.void))
        return [convert(list(record.values()), NO_OPTIONS)]

    def _read_frame(self, frame: Frame) -> list[Any]:
        if frame.step is not None and pd.Timedelta(frame.step).total_seconds() != EPOCH_SECONDS:
            raise _other_time("step", frame.step)
        data = flatten(frame.data)
        if data.index.empty:
            return []
        convert = self._converter(tuple(data.columns), False, frame.unit)
        return [convert(row, frame) for row in data.to_numpy(object).tolist()]

    def _warn(self, what: str) -> None:
        warning = f"the mechanism {self._name}: {what}"
        if warning not in self._warnings and len(self._warnings) < MAX_WARNINGS:
            self._warnings.append(warning)

    def _by_position(self, names: Sequence[str]) -> Sequence[str]:
        """Gives a tuple's unknown fields the names of their positions, unless a known one is out of place."""
        known = {name: name.lower() for name in names if name.lower() in (*FIELDS, *TIME_NAMES, "variant")}
        with_unit = [name for name in names if split_unit(name)[1] and split_unit(name)[0].lower() in ENERGY]
        known |= dict.fromkeys(with_unit, "energy_wh")
        pairs = list(zip(names, FIELDS, strict=False))
        if len(names) not in (4, 5) or any(known.get(name, field) != field for name, field in pairs):
            return names
        if known.keys() >= set(names[:4]) and not misnamed(names, "fee"):
            pairs = pairs[:4]
        for name, field in pairs:
            if name not in known:
                self._warn(f"`{name}` is taken as `{field}` because of its position; rename it")
        return [*(name if name in with_unit else field for name, field in pairs), *names[len(pairs) :]]

    def _new_converter(
        self, names: Sequence[str], has_order: bool, unit: str | None = None
    ) -> Callable[[Sequence[Any], Frame], tuple[Any, ...]]:
        names = self._by_position(names) if has_order else names
        energy = find_heading(names, ENERGY) or "energy_wh"
        required = ("seller", "buyer", energy, "price")
        for name in (*required, *names):
            if names.count(name) != 1:
                raise ValueError(f"expected one field `{name}`; found {', '.join(names[:10])}")
        if question := misnamed(names, "fee", "variant"):
            raise ValueError(question)
        units = {each.lower() for each in (split_unit(energy)[1], unit) if each}
        if len(units) != 1 or not units <= UNITS.keys():
            raise ValueError(f"`{energy}` needs one unit, as in `energy_wh`, `energy_kwh` or `power_kw`")
        factor, select = UNITS[units.pop()], itemgetter(*map(names.index, required))
        fee_place = names.index("fee") if "fee" in names else None
        others = [(place, name) for place, name in enumerate(names) if name not in (*required, "fee")]
        has_time = any(name.lower() in TIME_NAMES for name in names)

        def convert(row: Sequence[Any], options: Frame) -> tuple[Any, ...]:
            seller, buyer, amount, price = select(row)
            if (factor != 1 or unit) and 0 <= (amount := float(amount) * factor) + TOLERANCE < math.inf:
                amount = math.floor(amount + 0.5 + TOLERANCE)
            for place, name in others:
                self._check(name, row[place], has_time, options)
            fee = None if fee_place is None or pd.isna(row[fee_place]) else row[fee_place]
            return str(seller), str(buyer), amount, price, fee

        return convert

    def _check(self, name: str, value: Any, has_time: bool, options: Frame) -> None:
        """Checks a field that is no part of the trade."""
        key = name.lower()
        if name == "variant":
            if not pd.isna(value) and str(value) != self.variant:
                raise ValueError(f"`variant` is {value!r}; return only the trades of `quarter.variant`")
        elif key in TIME_NAMES or (isinstance(value, datetime | np.datetime64) and (key == "end" or not has_time)):
            epoch = self.epoch + (key == "end" or options.stamp == "end")
            if not _is_start(value, epoch, options.time_zone or self._zone):
                raise _other_time(name, value)
        elif name not in INCIDENTAL:
            self._warn(f"the field `{name}` is ignored; a trade has {', '.join(FIELDS)}")


def _is_start(time: Any, epoch: int, zone: str) -> bool:
    if isinstance(time, int | float | np.number):
        return bool(time == epoch)
    time, start = pd.Timestamp(time), epoch * EPOCH_SECONDS
    if time.tzinfo:
        return bool(time.timestamp() == start)
    return bool(time == pd.Timestamp(start, unit="s", tz=pandas_zone(zone)).tz_localize(None))


def _other_time(name: str, value: Any) -> ValueError:
    remedy = "return the trade when it is due, or give a table as `trades`"
    return ValueError(f"`{name}` is {value}, but a function trades only in its own quarter-hour; {remedy}")


def _as_dictionary(item: Any) -> dict[Any, Any] | None:
    if hasattr(item, "keys"):
        record = dict(item)
        return record if any(isinstance(key, str) for key in record) else None
    if isinstance(item, np.void) and item.dtype.names:
        return {name: item[name] for name in item.dtype.names}
    if dataclasses.is_dataclass(item):
        return {field.name: getattr(item, field.name) for field in dataclasses.fields(item)}
    if hasattr(item, "_asdict"):
        return dict(item._asdict())
    return getattr(item, "__dict__", None) or None
