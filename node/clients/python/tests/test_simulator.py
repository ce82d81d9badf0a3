"""`gridseal.Client` in a program of a scenario."""

import json
import subprocess
import sys

AGENT = """
import os
import gridseal

client = gridseal.Client(key=os.environ["GRIDSEAL_DATA"] + "/gateway.key")
epoch = client.epoch()
client.wait_for_epoch(epoch)
began = client.now()
client.sleep(0.07)
print(began.date(), client.now() - began)
for _ in range(6):
    client.call("balancing.addSettlement", meterId="roof", epoch=epoch, consumption=5, label="grid")
    client.sleep(0.5)
print(len(client.call("balancing.journal", assetId="roof", epoch=epoch)["statements"]))
raise SystemExit(7)  # skips the slow final checks
"""

SCENARIO = f"""
title = "An agent"
nodes = 3
clients = 0
duration = "15s"
settings = "drawn"
workload = {{ settle = 50, seal = 10, seal_epoch = 15, correct = 7, trade = 8, read = 12, approve = 4, crowd = 3, blunder = 2 }}
expect = ["breaks program"]

[[program]]
command = [{json.dumps(sys.executable)}, "agent.py"]
patience = "2m"

[[fault]]
at = "2s"
do = "round-trip"
by = "1200ms"
for = "1s"
"""


def test_an_agent_books_once_despite_timeouts_and_repeats_exactly(tmp_path):
    (tmp_path / "agent.py").write_text(AGENT)
    (tmp_path / "agent.toml").write_text(SCENARIO)

    def simulate():
        command = ["gridseal-sim", "scenario", "--json", tmp_path / "agent.toml"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        report = json.loads(done.stdout)["report"]
        return report["trace"], report["programs"], report["counts"]["writes of programs"]

    first = simulate()
    assert simulate() == first
    _, [program], writes = first
    assert [line["text"] for line in program["output"]] == ["2026-01-01 0:00:00.070000", "6"]
    assert writes > 6
