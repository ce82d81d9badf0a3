"""Scenarios with faults, and their results as data frames."""

from __future__ import annotations

import os
import shlex
import tempfile
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any, TypeAlias, TypeVar

import pandas as pd

from . import _simulator
from ._convert import StrPath
from ._errors import StudyError, warn
from ._frames import EPOCH_SECONDS, to_times
from ._scenario import Scenario, prepare

T = TypeVar("T")
OneOrMore: TypeAlias = T | Iterable[T]

# The tables of a run and of a sweep, by their attributes and their files.
RUN_TABLES = {
    "members": "members.csv",
    "quarters": "quarters.csv",
    "fills": "fills.csv",
    "batteries": "batteries.csv",
    "orders": "orders.csv",
    "fault_free_orders": "fault_free_orders.csv",
}
SWEEP_TABLES = {
    "runs": "sweep.csv",
    "members": "members.csv",
    "quarters": "quarters.csv",
    "summary": "summary.csv",
    "differences": "differences.csv",
}
# The columns with the user's names, which stay texts even if they look like numbers.
NAME_COLUMNS = ("member", "battery", "variant")
# The columns with a time of day, and those with the same moment as seconds after the quarter-hour.
SEAL_COLUMNS = {"first_sealed": "first_seal_delay_s", "last_sealed": "last_seal_delay_s"}
VERDICT_COLUMNS = ["what", "status", "met", "evidence", "why"]
# The simulator gives a trade's amounts in millionths of the currency.
MILLIONTHS = 1_000_000
# What `failures` has in place of a checker's name.
EXPECTATION = "expectation"


@dataclass(frozen=True, eq=False, repr=False)
class Simulation:
    """The result of a scenario. A table is `None` without the community or trade that it needs, and without bills."""

    ok: bool
    """Whether the scenario passed."""
    verdict: str
    expectations: pd.DataFrame
    guarantees: pd.DataFrame
    notes: tuple[str, ...]
    """What the faults cost a community, or else the remarks on the run."""
    details: dict[str, Any]
    """All that `gridseal-sim scenario --json` prints."""
    members: pd.DataFrame | None = None
    quarters: pd.DataFrame | None = None
    fills: pd.DataFrame | None = None
    """This and the following tables need the cluster's market."""
    batteries: pd.DataFrame | None = None
    orders: pd.DataFrame | None = None
    fault_free_orders: pd.DataFrame | None = None
    bills: pd.DataFrame | None = None
    """What each meter of a trade owes."""
    deliveries: pd.DataFrame | None = None
    """What each PPA of a trade delivered in each epoch, in the first seal and in the end, and when that was certified."""

    def __repr__(self) -> str:
        return "\n".join([*self.notes, self.verdict])


@dataclass(frozen=True, eq=False, repr=False)
class Sweep:
    """The result of a sweep. If a run has violated a guarantee, it has no tables besides `failures`."""

    ok: bool
    """Whether every run kept all guarantees and met all expectations."""
    report: str
    """The text that `gridseal-sim sweep` prints."""
    failures: pd.DataFrame
    """A row for each run that violated a guarantee, and for each unmet expectation of the other runs."""
    runs: pd.DataFrame | None = None
    summary: pd.DataFrame | None = None
    members: pd.DataFrame | None = None
    """This and the following tables need a community."""
    quarters: pd.DataFrame | None = None
    differences: pd.DataFrame | None = None

    def __repr__(self) -> str:
        return self.report


def simulate(
    scenario: Scenario,
    *,
    seed: int | None = None,
    nodes: int | None = None,
    variant: str | None = None,
    day: date | str | None = None,
    grace: str | None = None,
    gate: str | None = None,
    fault_length: str | None = None,
    bid_seed: int | None = None,
    parameters: Mapping[str, object] | None = None,
    folder: StrPath | None = None,
    out: StrPath | None = None,
) -> Simulation:
    """Runs a scenario with `gridseal-sim scenario`. The other arguments are that command's options.

    Args:
        scenario: The path of a scenario file, the name of a built-in example, or a dictionary with a file's keys.
            In a dictionary, `community` or its `file` may be a `Study`.
        parameters: Values that replace those in the scenario's `parameters`.
        folder: What a dictionary's paths are relative to; by default the current folder.
        out: A folder in which to keep `report.html`, a community's tables, and a dictionary as `scenario.toml`.
    """
    settings = {
        "seed": seed,
        "nodes": nodes,
        "variant": variant,
        "day": day,
        "grace": grace,
        "gate": gate,
        "fault-length": fault_length,
        "bid-seed": bid_seed,
    }
    options = [f"--{name}={_text(value)}" for name, value in settings.items() if value is not None]
    options += [f"--parameter={name}={_text(value)}" for name, value in (parameters or {}).items()]

    with tempfile.TemporaryDirectory(prefix="gridseal-", ignore_cleanup_errors=True) as temporary:
        prepared = prepare(scenario, folder, Path(temporary), out)
        results = Path(temporary, "results") if out is None else _create(out)
        options.append(f"--community-out={results}")
        if out is not None:
            options.append(f"--html={results / 'report.html'}")

        details, warnings = _simulator.run("scenario", prepared, options, Path(temporary))
        prepared.keep()
        costs = details.get("costs")
        tables = {} if costs is None else _read_tables(results, RUN_TABLES, costs["time_zone"])

    notes = details.get("summary") or details.get("notes", [])
    warn(map(prepared.explain, [*warnings, *(details.get("caveats") or [])]))
    return Simulation(
        ok=details["ok"],
        verdict=_verdict(details),
        expectations=pd.DataFrame(details.get("expectations", []), columns=VERDICT_COLUMNS),
        guarantees=pd.DataFrame(details.get("guarantees", []), columns=VERDICT_COLUMNS),
        notes=tuple(notes),
        details=details,
        **tables,
        **_trade_tables(details.get("trade")),
    )


def sweep(
    scenario: Scenario,
    *,
    seeds: range | None = None,
    nodes: OneOrMore[int] | None = None,
    variant: OneOrMore[str] | None = None,
    day: OneOrMore[date | str] | None = None,
    grace: OneOrMore[str] | None = None,
    gate: OneOrMore[str] | None = None,
    fault_length: OneOrMore[str] | None = None,
    parameters: Mapping[str, object] | None = None,
    jobs: int | None = None,
    limit_s: int | None = None,
    folder: StrPath | None = None,
    out: StrPath | None = None,
) -> Sweep:
    """Runs a scenario for every combination of settings, with `gridseal-sim sweep`.

    `scenario` and `folder` are as for `simulate`. Each setting and each of the `parameters` takes a value or a list.

    Args:
        seeds: The seeds of each combination, as in `range(5)`.
        jobs: The number of parallel runs; by default one per core.
        limit_s: The timeout of one run, in real seconds.
        out: A folder in which to keep the tables, the figure, and a dictionary as `scenario.toml`.
    """
    settings = {
        "nodes": nodes,
        "variant": variant,
        "day": day,
        "grace": grace,
        "gate": gate,
        "fault-length": fault_length,
        "jobs": jobs,
        "limit-s": limit_s,
    }
    options = [] if seeds is None else [_seeds_option(seeds)]
    for name, values in settings.items():
        if values is not None:
            options += [f"--{name}={text}" for text in _texts(name.replace("-", "_"), values)]
    options += [_parameter_option(name, values) for name, values in (parameters or {}).items()]

    with tempfile.TemporaryDirectory(prefix="gridseal-", ignore_cleanup_errors=True) as temporary:
        prepared = prepare(scenario, folder, Path(temporary), out)
        results = Path(temporary, "results") if out is None else Path(out)
        found, warnings = _simulator.run("sweep", prepared, [*options, f"--out={results}"], Path(temporary))
        tables = _read_tables(results, SWEEP_TABLES, found["time_zone"])

        for failure in found["failures"]:
            if failure["is_refusal"]:
                raise StudyError(prepared.explain(failure["what"]))
        prepared.keep()

    rows = [(shlex.join(run["options"]), run["checker"], run["what"]) for run in found["failures"]]
    rows += [(shlex.join(run["options"]), EXPECTATION, what) for run in found["unmet"] for what in run["what"]]
    failures = pd.DataFrame(rows, columns=["options", "checker", "what"])

    report = prepared.explain_report("\n".join(found["report"]))
    warn(map(prepared.explain, [*warnings, *found["caveats"]]))
    return Sweep(found["ok"] and failures.empty, report, failures, **tables)


def _text(value: object) -> str:
    """Writes a value as an option takes it. A timestamp, such as one of `pandas.date_range`, stands for its day."""
    return value.strftime("%Y-%m-%d") if isinstance(value, date) else str(value)


def _texts(name: str, values: object) -> list[str]:
    if isinstance(values, str) or not isinstance(values, Iterable):
        return [_text(values)]
    texts = [_text(value) for value in values]
    if not texts:
        raise StudyError(f"`{name}` is empty; give it a value, or leave it out to keep the scenario's")
    return texts


def _seeds_option(seeds: object) -> str:
    if not isinstance(seeds, range) or seeds.step != 1:
        raise StudyError(f"`seeds` is {seeds!r}; expected consecutive seeds, such as range(5)")
    return f"--seeds={seeds.start}..{seeds.stop}"


def _parameter_option(name: str, values: object) -> str:
    texts = _texts(name, values)
    if any("," in text for text in texts):
        raise StudyError(f"a value of the parameter `{name}` has a comma; give several values as a list")
    return f"--parameter={name}={','.join(texts)}"


def _create(folder: StrPath) -> Path:
    try:
        os.makedirs(folder, exist_ok=True)
    except OSError as error:
        raise StudyError(f"{folder}: {error.strerror}") from error
    return Path(folder)


def _verdict(details: dict[str, Any]) -> str:
    if "verdict" in details:
        return str(details["verdict"])
    # A run that hangs reports only that violation.
    return f"FAILED: {details['violations'][0]['what']}"


def _trade_tables(trade: dict[str, Any] | None) -> dict[str, pd.DataFrame]:
    if trade is None:
        return {}

    dues = [(meter, due / MILLIONTHS) for meter, due in trade["bills"].items()]
    tables = {"bills": pd.DataFrame(dues, columns=["meter", "bill"])}
    if trade["deliveries"] is not None:
        tables["deliveries"] = _deliveries(trade)
    return tables


def _deliveries(trade: dict[str, Any]) -> pd.DataFrame:
    rows = trade["deliveries"]
    ppas = {ppa["id"]: ppa for ppa in trade["ppas"]}
    table = pd.DataFrame(rows, columns=["epoch", "ppa"])
    for party in ("seller", "buyer"):
        table[party] = [ppas[row["ppa"]][party] for row in rows]

    for stage in ("first", "final"):
        table[f"{stage}_wh"] = [row[stage]["wh"] for row in rows]
        table[f"{stage}_amount"] = [row[stage]["amount"] / MILLIONTHS for row in rows]
        table[f"{stage}_certified_ms"] = pd.array([row[stage]["certified_ms"] for row in rows], dtype="Int64")
    return table


def _read_tables(folder: Path, files: Mapping[str, str], zone: str | None) -> dict[str, pd.DataFrame]:
    """The simulator writes no file for a table without rows, and removes that of an earlier run."""
    return {name: _read_table(folder / file, zone) for name, file in files.items() if (folder / file).exists()}


def _read_table(file: Path, zone: str | None) -> pd.DataFrame:
    names = dict.fromkeys(NAME_COLUMNS, str)
    table = pd.read_csv(file, dtype=names, keep_default_na=False, na_values=[""])
    for column in table.columns.intersection(list(NAME_COLUMNS)):
        # In the file, an apostrophe keeps spreadsheets from evaluating a name.
        table[column] = table[column].str.replace(r"^'([\t\r]|\s*[=+@-])", r"\1", regex=True)

    if "day" in table:
        table["day"] = pd.to_datetime(table["day"])
    if "epoch" in table:
        table = table.rename(columns={"start": "time"}).assign(time=to_times(table["epoch"], zone))
    for column, delay in SEAL_COLUMNS.items():
        if column in table:
            table[column] = table["time"] + pd.to_timedelta(EPOCH_SECONDS + table[delay], unit="s")
    return table
