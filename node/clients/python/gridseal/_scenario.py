"""Turns a scenario into a name or a file that `gridseal-sim` takes."""

from __future__ import annotations

import os
import shlex
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeAlias

from . import _folder, _kept
from ._convert import StrPath, to_toml
from ._errors import StudyError
from ._study import Study

Scenario: TypeAlias = StrPath | Mapping[str, Any]

# By table of a scenario: the keys whose texts are paths relative to the scenario's file.
PATH_KEYS = {"community": ["file"], "meter": ["wh", "layout"], "program": ["directory"]}

# The file of a dictionary, and the folder of its study beside it.
FILE = "scenario.toml"
STUDY_FOLDER = "community"


@dataclass(frozen=True)
class Prepared:
    """A scenario as the simulator's argument."""

    argument: str
    warnings: list[str] = field(default_factory=list)
    generated: Path | None = None
    """The temporary folder with the files that were written for a dictionary."""
    out: Path | None = None
    """The folder that keeps those files."""

    def explain(self, text: str, places: Mapping[str, str] | None = None) -> str:
        """Removes the paths and lines of temporary files, which the user never sees. Commands name the kept file.

        `places` are those of the simulator's error: by file, the words with which the text names its line.
        """
        if self.generated is None:
            return text
        study = self.generated / STUDY_FOLDER
        for file in (self.argument, str(study / _folder.COMMUNITY)):
            if places and file in places:
                text = text.replace(places[file], "")
            text = text.replace(f"{file}: ", "")

        name = "SCENARIO" if self.out is None else shlex.quote(str(self.out / FILE))
        text = text.replace(f"'{self.argument}'", self.argument).replace(self.argument, name)
        return text.replace(f"{study}{os.sep}", "").replace(f"{self.generated}{os.sep}", "")

    def explain_report(self, report: str) -> str:
        """Like `explain`, and says how to get the file if a command needs one that isn't kept."""
        explained = self.explain(report)
        if self.generated is not None and self.out is None and self.argument in report:
            explained += f"\nSCENARIO stands for your dictionary. With the option `out`, that folder keeps it as {FILE}."
        return explained

    def keep(self) -> None:
        """Copies a dictionary's files to `out`. Call it after the run, so that invalid input replaces nothing."""
        if self.generated is not None and self.out is not None:
            _kept.copy(self.generated, self.out)


def prepare(scenario: Scenario, folder: StrPath | None, temporary: Path, out: StrPath | None) -> Prepared:
    """Writes a dictionary and its study below `temporary`. The dictionary's paths are relative to `folder`."""
    if isinstance(scenario, str | os.PathLike):
        if folder is not None:
            raise StudyError("`folder` is for a dictionary; a file's paths are relative to that file")
        return Prepared(os.fspath(scenario))
    if not isinstance(scenario, Mapping):
        raise StudyError(
            f"the scenario is a {type(scenario).__name__}; expected a path, the name of a built-in example, "
            'or a dictionary such as {"title": "A day", "community": study}'
        )

    generated = temporary / "scenario"
    generated.mkdir()
    config = dict(scenario)
    base = Path(folder or "").absolute()
    for name in PATH_KEYS.keys() & config.keys():
        config[name] = _anchored(config[name], name, base)

    warnings = []
    community = config.get("community")
    if isinstance(community, Study):
        community = {"file": community}
    if isinstance(community, Mapping) and isinstance(study := community.get("file"), Study):
        (generated / STUDY_FOLDER).mkdir()
        warnings = study._write(generated / STUDY_FOLDER)
        config["community"] = {**community, "file": Path(STUDY_FOLDER, _folder.COMMUNITY)}
    (generated / FILE).write_text(to_toml(config), encoding="utf-8")

    if out is None:
        return Prepared(str(generated / FILE), warnings, generated)
    _kept.check(generated, Path(out))
    return Prepared(str(generated / FILE), warnings, generated, Path(out))


def _anchored(value: Any, name: str, base: Path) -> Any:
    """Makes the paths in a table or a list of tables absolute. The simulator reports any other value."""
    if isinstance(value, list | tuple):
        return [_anchored(table, name, base) for table in value]
    if not isinstance(value, Mapping):
        return value

    table = dict(value)
    if name == "program":
        table.setdefault("directory", base)
    for key in PATH_KEYS[name]:
        if isinstance(table.get(key), str | os.PathLike):
            table[key] = base / table[key]
    return table
