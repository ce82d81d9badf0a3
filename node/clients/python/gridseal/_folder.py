"""Saves a study as a folder that the command line runs."""

from __future__ import annotations

import glob
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ._convert import to_toml
from ._errors import StudyError
from ._meters import from_columns
from ._supplied import Supplied

if TYPE_CHECKING:
    from ._native import _Source

# The headings of the meter file, and a layout that leaves nothing to be guessed.
HEADINGS = ["start", "meter", "consumption (Wh)", "production (Wh)"]
LAYOUT = {"stamp": "start", "step_minutes": 15, "counter": False}
COMMUNITY = "community.toml"
TRADES = "used_trades.parquet"


@contextmanager
def draft_of(folder: Path) -> Iterator[Path]:
    """Yields a folder that becomes `folder`, completely or not at all."""
    try:
        if folder.exists() and any(folder.iterdir()):
            raise StudyError(f"{folder} is not empty and was not changed; name another folder")
        target = folder.resolve()
        target.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=target.parent) as temporary:
            draft = Path(temporary, "run")
            draft.mkdir()
            yield draft
            draft.replace(target)
    except OSError as error:
        raise StudyError(f"{folder}: {error.strerror}") from error


def write(config: dict[str, Any], source: _Source, supplied: Supplied, folder: Path) -> dict[str, Any]:
    """Writes the frames and the community file, and returns its content. Other files get absolute paths."""
    _, _, base, meters = source
    supplied.write(folder)
    present = {path.name for path in folder.iterdir()}

    def anchored(value: Any, key: str) -> Any:
        if isinstance(value, dict):
            return value if key in ("shares", "layout") else {name: anchored(value[name], name) for name in value}
        if isinstance(value, list):
            return [anchored(inner, key) for inner in value]
        is_path = key.rpartition(".")[2] in ("path", "file", "schedule", "layout")
        return base / value if is_path and value not in present else value

    if meters is None:
        for files in config["files"]:
            files["path"] = Path(glob.escape(str(base)), files["path"])
    config = dict(anchored(config, ""))
    if meters is not None:
        frame = from_columns(meters).sort_values(["meter", "time"])
        frame.to_csv(folder / "meters.csv", header=HEADINGS, index=False)
        config["files"] = [{"path": "meters.csv", "layout": LAYOUT}]
    (folder / COMMUNITY).write_text(to_toml(config), encoding="utf-8")
    return config
