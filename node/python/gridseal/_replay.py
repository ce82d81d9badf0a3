"""Saves an agents' run as a study that replays it."""

import glob
import tempfile
from pathlib import Path
from typing import Any

from . import _native
from ._convert import to_toml
from ._errors import StudyError
from ._meters import from_columns
from ._study import Study

# The headings of the meter file, and a layout that leaves nothing to be guessed.
HEADINGS = ["start", "meter", "consumption (Wh)", "production (Wh)"]
LAYOUT = {"stamp": "start", "step_minutes": 15, "counter": False}


def save(market: _native.Market, study: Study, folder: Path) -> Path:
    """Writes the folder completely or not at all, and returns its community file."""
    try:
        if folder.exists() and any(folder.iterdir()):
            raise StudyError(f"{folder} is not empty and was not changed; name another folder")
        target = folder.resolve()
        target.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=target.parent) as temporary:
            draft = Path(temporary, "run")
            draft.mkdir()
            market.save(draft)
            config = _with_meters(_with_actions(study.config, draft), study, draft)
            (draft / "community.toml").write_text(to_toml(config), encoding="utf-8")
            _check(market, config, draft)
            draft.replace(target)
    except OSError as error:
        raise StudyError(f"{folder}: {error.strerror}") from error
    return folder / "community.toml"


def _with_actions(config: dict[str, Any], folder: Path) -> dict[str, Any]:
    for number, battery in enumerate(config.get("battery", []), 1):
        if (folder / (name := f"schedule-{number}.parquet")).exists():
            battery["control"] = {"schedule": name}
    if "market" in config:
        config["market"]["bids"] = {"file": "bids.parquet"}
    return {key: value for key, value in config.items() if key not in ("variant", "sweep")}


def _with_meters(config: dict[str, Any], study: Study, folder: Path) -> dict[str, Any]:
    _, _, base, meters = study._source
    for series in config.get("series", []):
        series["path"] = base / series["path"]
    if meters is None:
        for files in config["files"]:
            files["path"] = Path(glob.escape(str(base)), files["path"])
    else:
        frame = from_columns(meters).sort_values(["meter", "time"])
        frame.to_csv(folder / "meters.csv", header=HEADINGS, index=False)
        config["files"] = [{"path": "meters.csv", "layout": LAYOUT}]
    return config


def _check(market: _native.Market, config: dict[str, Any], folder: Path) -> None:
    """Replays the run, because the files that it was started from may have changed since."""
    bills_only = {key: value for key, value in config.items() if key not in ("fairness", "results")}
    results, _ = Study(bills_only, folder=folder)._run(None)
    bills = market.bills()
    for (member, bill), replayed in zip(bills, results.members["bill"].iloc[-len(bills) :], strict=True):
        if bill != replayed:
            raise StudyError(
                f"the run was not saved: {member}'s bill is {bill}, but {replayed} in the replay. "
                "Have meter or price files changed since the market was created?"
            )
