"""Repeats the manual's experiment. It needs a release build, so pytest runs this file only if it is named."""

import re
import subprocess
from pathlib import Path

import pandas as pd

PAGE = Path(__file__).parents[4] / "docs/research/partition-experiment.md"


def test_the_experiment_gives_the_results_on_its_page(tmp_path):
    page = PAGE.read_text(encoding="utf-8")
    script, shown = ("".join(re.findall(rf"(?ms)^```{kind}\n(.*?)^```$", page)) for kind in ("sh", "text"))
    done = subprocess.run(["sh", "-ec", script], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert shown
    assert done.stdout.split()[-len(shown.split()) :] == shown.split(), done.stdout

    # The members' bills bear the part of the lost welfare that is neither kept by the market nor stored.
    runs, members = (pd.read_csv(tmp_path / "agents/partition-sweep" / name) for name in ("sweep.csv", "members.csv"))
    keys = ["variant", "fault_minutes", "day"]
    runs = runs.set_index(keys)
    elsewhere = runs.fault_free_kept - runs.kept + runs.fault_free_stored_value - runs.stored_value
    assert ((members.groupby(keys).loss.sum() + elsewhere - runs.lost_welfare).abs() < 0.001).all()
    assert "the meter values end" not in done.stdout
