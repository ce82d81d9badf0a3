"""Runs the examples of each page as one script, and compares what they print with the page."""

import re
import socket
import subprocess
import sys
from pathlib import Path

import gridseal

DOCS = Path(__file__).parents[4] / "docs/guides"


def run(page, tmp_path):
    script, shown = ["import subprocess"], ""
    for kind, body in re.findall(r"^```([^\n]*)\n(.*?)^```$", page, re.MULTILINE | re.DOTALL):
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


def test_the_examples_run_and_print_what_the_page_shows(tmp_path):
    run((DOCS / "python.md").read_text(encoding="utf-8"), tmp_path)
    assert (tmp_path / "savings.png").read_bytes().startswith(b"\x89PNG")
    assert (tmp_path / "prices.png").read_bytes().startswith(b"\x89PNG")


def test_both_environments_are_stepped_through_and_an_episode_is_replayed(tmp_path):
    run((DOCS / "training.md").read_text(encoding="utf-8"), tmp_path)
    assert (tmp_path / "episode/results/report.html").exists()


def test_a_function_leads_to_a_certified_comparison(tmp_path, command):
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        api, peer = (f"127.0.0.1:{listener.getsockname()[1]}" for listener in (one, other))
    (file := tmp_path / "cluster.toml").write_text(
        f'epoch_ms = 900_000\ndevelopment = true\n[[node]]\nid = 1\napi = "{api}"\npeer = "{peer}"\n'
    )
    place = ["--cluster", file, "--data", tmp_path / "data"]
    command("keys", "init", *place).check_returncode()
    with subprocess.Popen(["gridseal", "node", "--id", "1", *place]) as node:
        try:
            gridseal.Client(api, patience=60).call("asset.find")
            run((DOCS / "mechanisms.md").read_text(encoding="utf-8").replace("127.0.0.1:3000", api), tmp_path)
        finally:
            node.kill()
    assert "<strong>Certified." in (tmp_path / "paper/results/report.html").read_text(encoding="utf-8")


def test_five_commands_lead_from_an_agent_to_a_report_on_a_partition(tmp_path):
    page = (DOCS / "agents.md").read_text(encoding="utf-8")
    script, shown = ("".join(re.findall(rf"(?ms)^```{kind}\n(.*?)^```$", page)) for kind in ("sh", "text"))
    done = subprocess.run(["sh", "-ec", script], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(".*".join(re.escape(part.strip()) for part in shown.split("…")), done.stdout, re.DOTALL), done.stdout
    assert "The market</h2>" in (tmp_path / "agents/scenario-results/report.html").read_text(encoding="utf-8")
    examples = "".join(re.findall(r"(?ms)^```python\n(.*?)^```$", page))
    done = subprocess.run([sys.executable, "-c", examples], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "House_20" in done.stdout, done.stderr
