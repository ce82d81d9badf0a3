"""Keeps the files of a dictionary's scenario among the results, without replacing a file of the user's."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

from ._errors import StudyError

# The digests of the files that were kept in a folder, by their relative paths.
RECORD = ".gridseal-scenario.json"


def check(source: Path, target: Path) -> None:
    """Refuses a `target` in which a copy of the folder `source` would replace a file that wasn't kept, or was edited since."""
    try:
        record = _read_record(target)
        foreign = [
            str(target / name)
            for name, digest in _digests(source).items()
            if (target / name).exists() and _digest(target / name) not in (digest, record.get(name))
        ]
    except OSError as error:
        raise StudyError(f"{error.filename}: {error.strerror}") from error

    if foreign:
        raise StudyError(
            f"the scenario would replace {', '.join(foreign)}, which no run has written, or which was edited since; "
            "nothing was written. Choose another folder for `out`, or move what is yours"
        )


def copy(source: Path, target: Path) -> None:
    """Copies the files below `source`, and records them for the next `check`."""
    # A run can take long enough for the user to edit a file meanwhile.
    check(source, target)

    digests = _digests(source)
    try:
        for name in digests:
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            (target / name).write_bytes((source / name).read_bytes())
        (target / RECORD).write_text(json.dumps(_read_record(target) | digests, indent=2), encoding="utf-8")
    except OSError as error:
        raise StudyError(f"{error.filename}: {error.strerror}") from error


def _digests(folder: Path) -> dict[str, str]:
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    return {file.relative_to(folder).as_posix(): _digest(file) for file in files}


def _digest(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def _read_record(folder: Path) -> dict[str, str]:
    """A missing or damaged record lists nothing, which protects every file."""
    try:
        record = json.loads((folder / RECORD).read_text(encoding="utf-8"))
    except (FileNotFoundError, NotADirectoryError, ValueError):
        return {}
    return record if isinstance(record, dict) else {}
