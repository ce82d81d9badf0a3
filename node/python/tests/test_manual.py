"""Runs the examples of docs/python.md as one script, and compares what they print with the page."""

import re
import subprocess
import sys
from pathlib import Path

PAGE = Path(__file__).parents[3] / "docs/python.md"


def test_the_examples_run_and_print_what_the_page_shows(tmp_path):
    script, shown = ["import subprocess"], ""
    for kind, body in re.findall(
        r"^```([^\n]*)\n(.*?)^```$", PAGE.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL
    ):
        if kind == "sh":
            script.append(f"subprocess.run(['sh', '-ec', {body!r}], check=True, stdout=subprocess.DEVNULL)")
        elif kind == "python":
            script.append(body)
        elif kind == "text":
            shown += body
    # As in a notebook, there is no file that Dask's workers would import.
    done = subprocess.run(
        [sys.executable, "-c", "\n".join(script)], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert [line.rstrip() for line in done.stdout.splitlines()] == shown.splitlines()
    assert (tmp_path / "savings.png").read_bytes().startswith(b"\x89PNG")
    assert (tmp_path / "episode/results/report.html").exists()
