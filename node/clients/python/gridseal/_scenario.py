"""Turns a scenario into a name or a file that `gridseal-sim` takes."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeAlias

from . import _folder
from ._convert import StrPath, to_toml
from ._errors import StudyError
from ._study import Study

Scenario: TypeAlias = StrPath | Mapping[str, Any]

# By table of a scenario: the keys whose texts are paths relative to the scenario's file.
PATH_KEYS = {"community": ["file"], "meter": ["wh", "layout"], "program": ["directory"]}


@dataclass(frozen=True)
class Prepared:
    """A scenario as the simulator's argument."""

    argument: str
    warnings: list[str] = field(default_factory=list)
    generated: Path | None = None
    """The temporary folder with the files that were written for a dictionary."""

    def explain(self, text: str) -> str:
        """Removes the paths and lines of generated files, which the user never sees."""
        if self.generated is None:
            return text
        files = f"{re.escape(self.argument)}|{re.escape(str(self.generated / _folder.COMMUNITY))}"
        text = re.sub(rf"(?:{files})(?::\d+|[:,] line \d+)?: ", "", text)
        return text.replace(self.argument, "SCENARIO").replace(f"{self.generated}{os.sep}", "")


def prepare(scenario: Scenario, folder: StrPath | None, temporary: Path) -> Prepared:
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
    warnings = []
    community = config.get("community")
    if isinstance(community, Study):
        community = {"file": community}
    if isinstance(community, Mapping) and isinstance(study := community.get("file"), Study):
        warnings = study._write(generated)
        config["community"] = {**community, "file": generated / _folder.COMMUNITY}

    base = Path(folder or "").absolute()
    for name in PATH_KEYS.keys() & config.keys():
        config[name] = _anchored(config[name], name, base)
    file = generated / "scenario.toml"
    file.write_text(to_toml(config), encoding="utf-8")
    return Prepared(str(file), warnings, generated)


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
