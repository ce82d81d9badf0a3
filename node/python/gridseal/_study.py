"""Studies and their results."""

from __future__ import annotations

import os
import re
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias

import pandas as pd

from . import _native
from ._convert import StrPath, to_frame, to_toml
from ._errors import StudyError, warn
from ._meters import to_columns

if TYPE_CHECKING:
    from ._native import _Source

Config: TypeAlias = StrPath | Mapping[str, Any]


@dataclass(frozen=True, eq=False, repr=False)
class Results:
    """A study's tables, as `pandas.read_parquet` returns those of the command line, and its notes."""

    variants: pd.DataFrame
    members: pd.DataFrame
    quarters: pd.DataFrame
    flows: pd.DataFrame
    notes: tuple[str, ...]
    """How the files were read, their gaps, and what the figures assume."""
    member_quarters: pd.DataFrame | None = None
    """Present with `member_quarters = true` in `[results]`."""

    def __repr__(self) -> str:
        return self.variants[["variant", "bill", "saving", "self_sufficiency"]].to_string(index=False, max_rows=30)


class Study:
    """A study that is ready to run, here or in another process.

    It holds a copy of the configuration and of `meters`. Files that the configuration names are read by `run`.

    Args:
        config: The path of a community file, its text (a string of several lines), or a dictionary with its content.
        meters: Meter values as from `read_meters`. They replace the configuration's `files`.
        folder: What the configuration's paths are relative to; by default the file's folder, or the current one.
    """

    def __init__(self, config: Config, meters: pd.DataFrame | None = None, *, folder: StrPath | None = None) -> None:
        file = ""
        if isinstance(config, Mapping):
            text = to_toml(config)
        elif isinstance(config, str) and "\n" in config:
            text = config.removeprefix("\ufeff")
        else:
            file = os.fspath(config)
            text = _native.read_community(file)
        base = Path(file).parent if folder is None else Path(folder)
        self._source: _Source = (text, file, base.absolute(), None if meters is None else to_columns(meters))
        self._has_lines = not isinstance(config, Mapping)

    @property
    def config(self) -> dict[str, Any]:
        """A new dictionary with the configuration."""
        return tomllib.loads(_native.plain_toml(self._source[0]))

    def run(self, out: StrPath | None = None) -> Results:
        """Simulates every variant. With `out`, also writes the tables and the report there, as the command does."""
        results, warnings = self._run(out)
        warn(warnings)
        return results

    def _run(self, out: StrPath | None) -> tuple[Results, list[str]]:
        with self._errors():
            tables, notes, warnings = _native.run(self._source, None if out is None else os.fspath(out))
        return Results(notes=tuple(notes), **{name: to_frame(columns) for name, columns in tables}), warnings

    @contextmanager
    def _errors(self) -> Iterator[None]:
        """Removes line numbers that refer to text generated from a dictionary."""
        try:
            yield
        except StudyError as error:
            if not self._has_lines:
                error.args = (re.sub(r"^line \d+: ", "", str(error)),)
            raise


def study(
    config: Config, meters: pd.DataFrame | None = None, *, folder: StrPath | None = None, out: StrPath | None = None
) -> Results:
    """Runs a study; short for `Study(config, meters, folder=folder).run(out)`."""
    results, warnings = Study(config, meters, folder=folder)._run(out)
    warn(warnings)
    return results
