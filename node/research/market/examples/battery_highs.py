"""Compare the own-bill battery control with the same linear program solved by SciPy's HiGHS.

Usage: battery_highs.py FOLDER PROGRAM

FOLDER holds the CityLearn 2022 data; PROGRAM is a release build of the example battery_reference.
The exit code is 1 if the bills differ by more than 0.3 % or the control is less than 200 times faster.
"""

import subprocess
import sys
import time
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from scipy import optimize, sparse  # type: ignore[import-untyped, unused-ignore]

CAPACITY_KWH = 6.4
POWER_KW = 5.0
EFFICIENCY = 0.95
SELL = 0.05


def read_columns(path: Path) -> NDArray[np.float64]:
    """Return the columns after the first, one in each row."""
    rows = [line.split(",")[1:] for line in path.read_text().splitlines()[1:]]
    return np.array(rows, dtype=np.float64).T


def solve(net: NDArray[np.float64], buy: NDArray[np.float64]) -> tuple[float, float]:
    """Return one home's lowest bill, and the solver's CPU seconds."""
    steps = len(net)
    one = sparse.eye(steps)
    # The variables are charge, discharge, state, drawn and fed in.
    balance = [-one, one, None, one, -one]
    storage = [-EFFICIENCY * one, one / EFFICIENCY, one - sparse.eye(steps, k=-1), None, None]
    matrix = sparse.bmat([balance, storage], format="csc")
    right = np.concatenate([net, np.zeros(steps)])
    cost = np.concatenate([np.zeros(3 * steps), buy, np.full(steps, -SELL)])
    upper = np.repeat([POWER_KW, POWER_KW, CAPACITY_KWH, np.inf, np.inf], steps)
    bounds = np.column_stack([np.zeros(5 * steps), upper])
    before = time.process_time()
    result = optimize.linprog(cost, A_eq=matrix, b_eq=right, bounds=bounds, method="highs")
    seconds = time.process_time() - before
    if not result.success:
        sys.exit(f"HiGHS failed: {result.message}")
    return float(result.fun), seconds


def main() -> int:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    folder, program = Path(sys.argv[1]), sys.argv[2]
    output = subprocess.check_output([program, str(folder), "--own-bill"], text=True)
    bill, seconds = map(float, output.split())
    meters = read_columns(folder / "wh.csv") / 1000
    buy = read_columns(folder / "prices.csv")[0]
    solved = [solve(net, buy) for net in meters[0::2] - meters[1::2]]
    lp_bill = sum(home_bill for home_bill, _ in solved)
    lp_seconds = sum(home_seconds for _, home_seconds in solved)
    excess, ratio = bill / lp_bill - 1, lp_seconds / seconds
    print(f"HiGHS     {lp_bill:.2f} in {lp_seconds:.4f} s of CPU time")
    print(f"own-bill  {bill:.2f} in {seconds:.4f} s: {excess:+.3%}, {ratio:.0f} times faster")
    return 0 if abs(excess) <= 0.003 and ratio >= 200 else 1


if __name__ == "__main__":
    sys.exit(main())
