"""Saves an agents' run as a study that replays it."""

from pathlib import Path
from typing import Any

from . import _folder, _native
from ._errors import StudyError
from ._study import Study


def save(market: _native.Market, study: Study, folder: Path) -> Path:
    """Writes the folder completely or not at all, and returns its community file."""
    with _folder.draft_of(folder) as draft:
        market.save(draft)
        config = _folder.write(_with_actions(study._terms(), draft), study._source, study._supplied, draft)
        _check(market, config, draft)
    return folder / _folder.COMMUNITY


def _with_actions(config: dict[str, Any], folder: Path) -> dict[str, Any]:
    for number, battery in enumerate(config.get("battery", []), 1):
        if (folder / (name := f"schedule-{number}.parquet")).exists():
            battery["control"] = {"schedule": name}
    if "market" in config:
        config["market"]["bids"] = {"file": "bids.parquet"}
    return {key: value for key, value in config.items() if key not in ("variant", "sweep")}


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
