"""Takes frames and functions out of a configuration, and leaves names in their place.

A frame becomes a CSV file, so that it is checked by the code that reads files, and is saved with the results.
"""

from __future__ import annotations

import io
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from ._frames import TOLERANCE, Reader, is_frame, misnamed, split_unit
from ._labels import labels
from ._mechanism import Mechanism

# By kind of table: its columns besides time and energy, and what the energy may be called.
TABLES = {
    "bids": (["member", "side", "price"], ["energy", "power"]),
    "trades": (["seller", "buyer", "price"], ["energy", "power"]),
    "schedule": (["member"], ["energy", "power"]),
    "forecast": (["member"], ["net"]),
}
OPTIONAL_IN_TRADES = ["fee", "variant", "made_for", "rounding_wh"]


@dataclass(frozen=True)
class Converted:
    """A frame as the text of its file."""

    kind: str
    text: str = field(repr=False)


class Supplied:
    """A study's frames and mechanisms, by the names that its text has for them."""

    def __init__(self, zone: str | None) -> None:
        self.zone = zone
        self.files: dict[str, Converted] = {}
        self.mechanisms: dict[str, Mechanism] = {}
        self.assumed: list[str] = []
        self.notes: list[str] = []
        self._swept: list[str] = []

    def extract(self, value: Any, path: tuple[str, ...] = ()) -> Any:
        """Returns a part of a configuration, with names for its frames and functions."""
        if isinstance(value, Mapping):
            if not path:
                # Swept functions are named first and together, because their names label the variants.
                functions = _functions(value.get("sweep"))
                self._swept = labels(functions)
                self.mechanisms.update(zip(self._swept, functions, strict=True))
            if path == ("series",) and is_frame(value.get("data", value.get("path"))):
                value = self._series(dict(value))
            return {key: self.extract(inner, (*path, *str(key).split("."))) for key, inner in value.items()}
        if isinstance(value, list | tuple):
            return [self.extract(inner, path) for inner in value]
        if isinstance(value, Converted):
            return self._name_file(value)
        match path:
            case (*_, "trades") if callable(value):
                return {"mechanism": self._name_mechanism(value, path)}
            case (*_, "trades", "mechanism") if callable(value):
                return self._name_mechanism(value, path)
            case (*_, "bids" | "forecast" | "trades" | "control" as key) if is_frame(value):
                return self.extract({"schedule" if key == "control" else "file": value}, path)
            case (*_, "bids" | "forecast" | "trades" as kind, "file") | (*_, "schedule" as kind) if is_frame(value):
                reader = Reader(value, f"the table `{kind}`", self.zone, self.assumed)
                return self._name_file(Converted(kind, _to_csv(_rows(reader, kind, self.notes))))
        return value

    def restore(self, value: Any, key: str = "") -> Any:
        """The reverse of `extract`. Frames stay converted."""
        if isinstance(value, dict):
            return {name: self.restore(inner, name) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.restore(inner, key) for inner in value]
        return self.mechanisms.get(value, value) if key.endswith("mechanism") else self.files.get(value, value)

    def write(self, folder: Path) -> list[Path]:
        """Writes the frames' files."""
        for name, file in self.files.items():
            (folder / name).write_bytes(file.text.encode())
        return [folder / name for name in self.files]

    def explain(self, message: str) -> str:
        """Replaces a file's name and lines in an error by the frame's kind and rows."""
        for name, file in self.files.items():
            before, found, after = message.partition(name)
            if found:
                table = pd.read_csv(io.StringIO(file.text), dtype=str)
                rows = dict(enumerate(table.get("row", table.index), 2))
                parts = re.split(r"\bline (\d+)", after.removeprefix(": line 1") if ": line 1:" in after else after)
                parts[1::2] = [f"row {rows.get(int(line))}" for line in parts[1::2]]
                return f"{before}the table `{file.kind}`{''.join(parts)}"
        return message

    def _name_file(self, file: Converted) -> str:
        known = (name for name, other in self.files.items() if other == file)
        name = next(known, f"frame-{len(self.files) + 1}-{file.kind}.csv")
        self.files[name] = file
        return name

    def _name_mechanism(self, function: Mechanism, path: tuple[str, ...]) -> str:
        if path[0] == "sweep":
            return self._swept.pop(0)
        name = labels([function])[0]
        if self.mechanisms.get(name, function) is not function:
            name += f" #{len(self.mechanisms) + 1}"
        self.mechanisms[name] = function
        return name

    def _series(self, block: dict[str, Any]) -> dict[str, Any]:
        data = block.pop("data" if "data" in block else "path")
        # Prices are often published in another zone than the community's, so naive times must state theirs.
        reader = Reader(data, f"the series {block.get('name')!r}", None, self.assumed)
        if "path" in block or "layout" in block or reader.options.unit:
            raise reader.invalid("with a frame, the block has `name`, `data`, `unit` and optionally `column`")
        headings = reader.data.columns
        column = str(block.get("column", headings[0] if len(headings) == 1 else ""))
        if column not in headings:
            raise reader.missing("that `column` names")
        times = reader.times(np.zeros(len(reader.data))).tz_convert(None).to_numpy()
        # The heading may state a unit, which must agree with the block's.
        heading, stamp = f"value {column}".strip(), reader.options.stamp or "start"
        values = reader.numbers(column, "fill it in, or drop the row if it is outside the study")
        table = pd.DataFrame({stamp: np.datetime_as_string(times, "s", "UTC"), heading: values})
        layout = {"step_minutes": 15 * step} if (step := reader.stated_step()) else {}
        file = Converted("series", table.to_csv(index=False, float_format="%.6f"))
        return block | {"path": file, "column": heading, "layout": layout}


def _functions(value: Any) -> list[Mechanism]:
    """Returns the functions in a part of a configuration, in the order in which `extract` meets them."""
    if isinstance(value, Mapping | list | tuple):
        parts = value.values() if isinstance(value, Mapping) else value
        return [function for part in parts for function in _functions(part)]
    return [value] if callable(value) else []


def _rows(reader: Reader, kind: str, notes: list[str]) -> pd.DataFrame:
    """Returns a table with the columns of its file, and each row's number in the frame."""
    (columns, names), data = TABLES[kind], reader.data
    rows, is_dense = np.arange(len(data)), columns == ["member"]

    def spread(others: pd.DataFrame, heading: str, keys: Any) -> pd.DataFrame:
        epochs = reader.epochs(keys if is_dense else None)
        energy: dict[str, Any] = {f"{names[0]}_wh": reader.watt_hours(heading, epochs, keys)}
        if kind == "trades":
            if "epoch" in data and data["epoch"].tolist() != epochs[:, 0].tolist():
                raise reader.invalid("`epoch` contradicts the times; drop the column that is wrong")
            rounding = energy["energy_wh"] - reader.exact_watt_hours(heading, epochs.shape[1])
            if epochs.shape[1] > 1 or (np.abs(rounding) > TOLERANCE).any():
                energy["rounding_wh"] = rounding.round(3)
        return others.assign(row=rows).take(np.repeat(rows, epochs.shape[1])).assign(epoch=epochs.ravel(), **energy)

    heading = reader.find(names)
    if is_dense and "member" not in data and heading is None and not data.empty:
        members = {name: pd.DataFrame({"member": split_unit(name)[0]}, rows) for name in data.columns}
        return pd.concat(spread(member, name, 0 * rows) for name, member in members.items())
    if heading is None:
        raise reader.missing(f"`{names[0]}_wh`, or the same in kwh or kw")
    for name in columns:
        if name not in data:
            raise reader.missing(f"`{name}`")
    if kind == "trades" and (question := misnamed(list(data.columns), "fee", "variant")):
        raise reader.invalid(question)
    others = data.filter(columns + OPTIONAL_IN_TRADES if kind == "trades" else columns)
    if ignored := [f"`{name}`" for name in data.columns if name not in (*others.columns, heading, "epoch", "end")]:
        notes.append(f"the table `{kind}`: ignored {', '.join(ignored)}")
    return spread(others, heading, pd.factorize(data["member"])[0] if is_dense else rows)


def _to_csv(table: pd.DataFrame) -> str:
    for name in table.columns.intersection(["member", "seller", "buyer", "variant"]):
        # As in the results, an apostrophe keeps spreadsheets from evaluating a name.
        texts = table[name].dropna().unique()
        table[name] = table[name].map({text: re.sub(r"^(?=\s*[=+@-])", "'", str(text)) for text in texts})
    return table.to_csv(index=False)
