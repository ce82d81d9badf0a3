"""Repeats the manual's experiment. It needs a release build, so pytest runs this file only if it is named."""

import re
import subprocess
from pathlib import Path

import pandas as pd
import pytest

PAGE = Path(__file__).parents[4] / "docs/guides/outages.md"
# Student's t for a 95 % interval over seven values.
T_OF_SEVEN = 2.446912


def test_the_experiment_gives_the_results_on_its_page(tmp_path):
    _, page = PAGE.read_text(encoding="utf-8").split("## A worked experiment")
    script, shown = ("".join(re.findall(rf"(?ms)^```{kind}\n(.*?)^```$", page)) for kind in ("sh slow", "text"))
    done = subprocess.run(["sh", "-ec", script], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    # The output ends with two tables of four lines.
    lines = [line.split() for line in done.stdout.splitlines()]
    assert lines[-8:] == [line.split() for line in shown.splitlines()], done.stdout

    # The members' bills bear the part of the lost welfare that is neither kept by the market nor stored.
    runs, members = (pd.read_csv(tmp_path / "agents/partition-sweep" / name) for name in ("sweep.csv", "members.csv"))
    keys = ["variant", "fault_minutes", "day"]
    runs = runs.set_index(keys)
    elsewhere = runs.fault_free_kept - runs.kept + runs.fault_free_stored_value - runs.stored_value
    assert ((members.groupby(keys).loss.sum() + elsewhere - runs.lost_welfare).abs() < 0.001).all()
    assert "the meter values end" not in done.stdout

    # The second table has each day's cost, with the mean and the interval that follow from them.
    assert (runs.lost_welfare.xs(0, level="fault_minutes") == 0).all()
    costs = runs.lost_welfare.xs(120, level="fault_minutes")
    rows = [costs["no batteries"], costs["batteries"], costs["batteries"] - costs["no batteries"]]
    for line, days in zip(lines[-3:], rows, strict=True):
        mean, margin = days.mean(), T_OF_SEVEN * days.sem()
        expected = [mean, mean - margin, mean + margin, *days]
        assert [float(word) for word in line[-10:]] == pytest.approx(expected, abs=0.0051), done.stdout
