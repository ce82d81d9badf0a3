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

    # A uniform price leaves the market no surplus, so the members bear all of the lost welfare, up to rounding.
    runs, members = (pd.read_csv(tmp_path / "agents/partition-sweep" / name) for name in ("sweep.csv", "members.csv"))
    keys = ["variant", "fault_minutes", "seed"]
    assert ((members.groupby(keys).loss.sum() - runs.set_index(keys).lost_welfare).abs() < 0.001).all()
