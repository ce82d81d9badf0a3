"""Times a study with a mechanism for the example's 20 houses over a year, without the mechanism's own time.

It needs a release build of the package, and `gridseal` on the PATH. The exit code is 1 above the target of 2 s.
"""

import subprocess
import sys
import tempfile
import time

import pandas as pd

import gridseal

TARGET_SECONDS = 2


def measure(config: dict[str, object], meters: pd.DataFrame) -> float:
    """Runs the study once, and returns GridSeal's seconds."""
    inside, count = 0.0, 0

    def first_come(quarter: gridseal.Quarter) -> list[gridseal.Trade]:
        nonlocal inside, count
        start, trades = time.perf_counter(), []
        for seller, left in quarter.surpluses.items():
            for buyer, need in quarter.needs.items():
                if energy := min(left, need):
                    left -= energy
                    quarter.needs[buyer] -= energy
                    trades.append(gridseal.Trade(seller, buyer, energy, 0.15))
        count += len(trades)
        inside += time.perf_counter() - start
        return trades

    start = time.perf_counter()
    gridseal.study(config | {"trades": first_come, "variant": []}, meters)
    overhead = time.perf_counter() - start - inside
    print(f"{count} trades: {overhead:.2f} s in GridSeal, {inside:.2f} s in the mechanism")
    return overhead


def main() -> None:
    """Takes the best of three runs."""
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["gridseal", "study", "--example", folder], check=True, stdout=subprocess.DEVNULL)
        config, week = gridseal.Study(f"{folder}/community.toml").config, gridseal.read_meters(f"{folder}/street.csv")
    year = pd.concat(week.assign(time=week["time"] + pd.Timedelta(weeks=number)) for number in range(53))
    sys.exit(min(measure(config, year) for _ in range(3)) > TARGET_SECONDS)


if __name__ == "__main__":
    main()
