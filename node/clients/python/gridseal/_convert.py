"""Converts dictionaries to TOML, and the extension's columns to data frames."""

from __future__ import annotations

import os
from collections.abc import Mapping
from datetime import date, time
from typing import TYPE_CHECKING, Any, TypeAlias

import numpy as np
import pandas as pd
import tomli_w

from ._errors import StudyError

if TYPE_CHECKING:
    from ._native import _Column

StrPath: TypeAlias = str | os.PathLike[str]


def to_toml(table: Mapping[str, Any]) -> str:
    """Returns the text of a dictionary, which may hold paths and NumPy values."""
    return tomli_w.dumps(_plain(table, ""))


def _plain(value: Any, key: str) -> Any:
    if isinstance(value, np.ndarray | np.number | np.bool_ | np.str_ | pd.Index | pd.Series):
        value = value.tolist()
    if isinstance(value, Mapping):
        return {str(name): _plain(inner, f"{key}.{name}" if key else name) for name, inner in value.items()}
    if isinstance(value, list | tuple | range):
        return [_plain(inner, key) for inner in value]
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if isinstance(value, str | int | float | date | time):
        return value
    raise StudyError(f"`{key}` is {value!r}; expected a text, number, date, list or dictionary")


def to_frame(columns: list[_Column]) -> pd.DataFrame:
    """Wraps the buffers without copying them."""
    data: dict[str, Any] = {}
    for name, kind, buffer, texts in columns:
        values = np.frombuffer(buffer, kind)
        data[name] = values if texts is None else pd.Index(texts).take(values)
    return pd.DataFrame(data, copy=False)
