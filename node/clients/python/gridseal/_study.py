"""Studies and their results."""

from __future__ import annotations

import os
import shutil
import tempfile
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias

import pandas as pd

from . import _folder, _native
from ._convert import StrPath, to_frame, to_toml
from ._errors import StudyError, warn
from ._frames import to_times
from ._mechanism import adapt
from ._meters import to_columns
from ._supplied import Supplied

if TYPE_CHECKING:
    from ._native import _Source, _SweepPoint

Config: TypeAlias = StrPath | Mapping[str, Any]


@dataclass(frozen=True, eq=False, repr=False)
class Results:
    """A study's tables, which are those of the command line with `time` and the swept values added, and its notes."""

    variants: pd.DataFrame
    members: pd.DataFrame
    quarters: pd.DataFrame
    flows: pd.DataFrame
    notes: tuple[str, ...]
    """How the files were read, their gaps, and what the figures assume."""
    member_quarters: pd.DataFrame | None = None
    """Present with `member_quarters = true` in `[results]`."""
    used_trades: pd.DataFrame | None = None
    """Present if any variant has `trades`."""
    line_quarters: pd.DataFrame | None = None
    """Present if any variant has lines."""

    def __repr__(self) -> str:
        shown = self.variants.filter(["variant", "bill", "saving", "unserved_wh", "self_sufficiency"])
        return shown.to_string(index=False, max_rows=30)


class Study:
    """A study that is ready to run, here or in another process.

    It holds a copy of the configuration and of `meters`. Files that the configuration names are read by `run`.

    Args:
        config: The path of a community file, its text (a string of several lines), or a dictionary with its content.
            A dictionary may have frames in place of files, and a function as `trades`.
        meters: Meter values as from `read_meters`, or in another shape (see `Frame`). They replace `files`.
        folder: What the configuration's paths are relative to; by default the file's folder, or the current one.
    """

    def __init__(self, config: Config, meters: Any = None, *, folder: StrPath | None = None) -> None:
        file = ""
        if isinstance(config, Mapping):
            self._supplied = Supplied(config.get("time_zone"))
            text = to_toml(self._supplied.extract(config))
        elif isinstance(config, str) and "\n" in config:
            text = config.removeprefix("\ufeff")
        else:
            file = os.fspath(config)
            text = _native.read_community(file)
        if not isinstance(config, Mapping):
            self._supplied = Supplied(None)
            # `run` reports invalid text, with its line.
            with suppress(StudyError):
                self._supplied.zone = tomllib.loads(_native.plain_toml(text)).get("time_zone")
        base = Path(file).parent if folder is None else Path(folder)
        columns = None if meters is None else to_columns(meters, self._supplied.zone, self._supplied.assumed)
        self._source: _Source = (text, file, base.absolute(), columns)
        self._has_lines = not isinstance(config, Mapping)

    @property
    def config(self) -> dict[str, Any]:
        """A new dictionary with the configuration."""
        return dict(self._supplied.restore(self._terms()))

    def _terms(self) -> dict[str, Any]:
        return tomllib.loads(_native.plain_toml(self._source[0]))

    def run(self, out: StrPath | None = None) -> Results:
        """Simulates every variant. With `out`, also writes the tables and the report there, as the command does."""
        results, warnings = self._run(out)
        warn(warnings)
        return results

    def save(self, folder: StrPath) -> Path:
        """Runs the study and saves it in a new or empty folder, with its frames, its mechanisms' trades and `results`.

        Returns the community file, which the command line runs and certifies without any Python code.
        """
        with _folder.draft_of(Path(folder)) as draft:
            results, warnings = self._run(draft / "results")
            if results.used_trades is not None:
                shutil.copy(draft / "results" / _folder.TRADES, draft)
            _folder.write(self._terms(), self._source, self._supplied, draft)
            shutil.rmtree(draft / "results")
            replayed, _ = Study(draft / _folder.COMMUNITY)._run(draft / "results")
            if not replayed.members["bill"].equals(results.members["bill"]):
                raise StudyError("the study was not saved, because its files give other bills. Have they changed?")
        warn(warnings)
        return Path(folder, _folder.COMMUNITY)

    def _write(self, folder: Path) -> list[str]:
        """Writes the study's files into an empty folder without running it, and returns its frames' warnings."""
        if self._supplied.mechanisms:
            raise StudyError(
                "the simulator can't call a study's Python mechanism; use a `market`, "
                "or name the community file that `study.save(folder)` returns, which has the mechanism's trades"
            )
        _folder.write(self._terms(), self._source, self._supplied, folder)
        return list(dict.fromkeys(self._supplied.assumed))

    def _run(self, out: StrPath | None) -> tuple[Results, list[str]]:
        zone, assumed = self._supplied.zone, list(dict.fromkeys(self._supplied.assumed))
        mechanisms = {name: adapt(each, name, zone, assumed) for name, each in self._supplied.mechanisms.items()}
        with self._files() as files:
            target = None if out is None else os.fspath(out)
            (tables, points), notes, warnings = _native.run(self._source, files, mechanisms, target)
        swept, frames = _swept_values(points), {name: to_frame(columns) for name, columns in tables}
        for frame in frames.values():
            if "epoch" in frame:
                frame["time"] = to_times(frame["epoch"], zone)
            if not swept.empty:
                rows = swept.index.get_indexer(pd.Index(frame["variant"]))
                for path in swept.columns:
                    frame[path] = swept[path].array.take(rows)
        return Results(notes=(*assumed, *dict.fromkeys(self._supplied.notes), *notes), **frames), assumed + warnings

    @contextmanager
    def _files(self) -> Iterator[list[Path]]:
        """Yields the frames as temporary files, and rewrites errors that refer to generated text."""
        with tempfile.TemporaryDirectory() as folder:
            try:
                yield self._supplied.write(Path(folder))
            except StudyError as error:
                if not self._has_lines:
                    message = str(error).removeprefix(error._place).replace(folder + os.sep, "")
                    error.args = (self._supplied.explain(message),)
                raise


def _swept_values(points: list[_SweepPoint]) -> pd.DataFrame:
    """Returns a row for each variant's name if there is a sweep. Plain numbers become numbers."""
    if not any(values for *_, values in points):
        return pd.DataFrame()
    rows = {name: {"base_variant": base, **dict(values)} for name, base, values in points}
    frame = pd.DataFrame(list(rows.values()), list(rows))
    for path in frame.columns[1:]:
        with suppress(ValueError):
            frame[path] = pd.to_numeric(frame[path])
    return frame


def study(config: Config, meters: Any = None, *, folder: StrPath | None = None, out: StrPath | None = None) -> Results:
    """Runs a study; short for `Study(config, meters, folder=folder).run(out)`."""
    results, warnings = Study(config, meters, folder=folder)._run(out)
    warn(warnings)
    return results
