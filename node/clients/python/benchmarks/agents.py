"""Measures trading agents: the CPU time of a simulated day, the memory of many agents, and the speed of a backtest.

It uses the `gridseal-sim` on the PATH and the package that this interpreter imports. `day --separate` starts a program
for each member, so it also runs with release 0.4.0.
"""

import argparse
import os
import runpy
import subprocess
import sys
import tempfile
import time
import timeit
import tomllib
from pathlib import Path
from typing import Any

import tomli_w


def descendants(pid: int) -> list[int]:
    tasks = Path(f"/proc/{pid}/task").glob("*/children")
    return [pid, *(each for task in tasks for child in task.read_text().split() for each in descendants(int(child)))]


def simulate(folder: Path, members: list[str]) -> None:
    """Runs the example for a whole day, with its partition and its fault-free twin."""
    scenario = tomllib.loads((file := folder / "scenario.toml").read_text())
    del scenario["community"]["hours"]
    scenario["program"] = [{"member": member, "command": [sys.executable, "truthful.py"]} for member in members]
    file.write_text(tomli_w.dumps(scenario))
    before, peak = os.times(), 0
    with subprocess.Popen(["gridseal-sim", "scenario", file], stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            try:
                pages = [Path(f"/proc/{pid}/statm").read_text().split()[1] for pid in descendants(process.pid)]
            except OSError:
                # A process has just ended.
                continue
            peak = max(peak, sum(map(int, pages)) * os.sysconf("SC_PAGE_SIZE"))
            time.sleep(0.25)
    if process.returncode:
        sys.exit(f"the scenario failed with exit code {process.returncode}")
    after = os.times()
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    print(f"{seconds:.1f} CPU-seconds; all processes together peaked at {peak / 1e6:.0f} MB")


def multiply(folder: Path, copies: int) -> None:
    """Adds copies of the street's houses to its community."""
    community = tomllib.loads((file := folder / "community.toml").read_text())
    names = [member["name"] for member in community["member"]]
    for copy in range(1, copies):
        (folder / f"{copy}.csv").write_text((folder / "street.csv").read_text().replace("House", f"House{copy}"))
        community["files"].append(community["files"][0] | {"path": f"{copy}.csv"})
        community["member"] += [{"name": name.replace("House", f"House{copy}")} for name in names]
    file.write_text(tomli_w.dumps(community))


def week(folder: Path) -> None:
    """Times twenty truthful agents for a week, from the configuration to the bills."""
    import gridseal
    from gridseal import agent
    from gridseal.env import MarketEnv

    config = gridseal.Study(folder / "community.toml").config
    config["market"] = config.pop("variant")[-1]["market"]
    del config["sharing"], config["ppa"], config["operation"]
    study, truthful = gridseal.Study(config, folder=folder), runpy.run_path(str(folder / "truthful.py"))["truthful"]

    def order(seen: Any) -> list[float]:
        need = seen[2] - seen[3]
        return [need, 0.26 if need > 0 else 0.07]

    def environment() -> None:
        env = MarketEnv(study)
        observations, _ = env.reset()
        while env.agents:
            observations, *_ = env.step({name: order(seen) for name, seen in observations.items()})

    runs = (environment, lambda: agent.backtest(study, truthful))
    times = [[timeit.timeit(run, "gc.enable()", time.process_time, 1) for run in runs] for _ in range(7)]
    stepped, backtest = map(min, zip(*times, strict=True))
    print(f"MarketEnv {stepped:.3f} s, backtest {backtest:.3f} s: {backtest / stepped:.2f} times as long")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("benchmark", choices=["day", "hundred", "week"])
    parser.add_argument("--separate", action="store_true", help="in `day`, start a program for each member")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        subprocess.run(["gridseal-sim", "--example", "agents"], cwd=temporary, stdout=subprocess.DEVNULL, check=True)
        folder = Path(temporary, "agents")
        if arguments.benchmark == "week":
            week(folder)
        elif arguments.benchmark == "hundred":
            multiply(folder, 5)
            simulate(folder, ["*"])
        else:
            simulate(folder, [f"House_{number:02}" for number in range(1, 21)] if arguments.separate else ["*"])


if __name__ == "__main__":
    main()
