"""Apportions a year of a thousand households by need with NumPy, exactly: the units left go to the largest remainders."""

import time

import numpy as np

HOUSEHOLDS = 1_000
QUARTERS = 365 * 96
# Quarter-hours at a time: what stays in the cache.
BLOCK = 96


def apportion(totals: np.ndarray, needs: np.ndarray) -> np.ndarray:
    """Parts of each row's total by its needs; among equal remainders the first column comes first."""
    products = totals[:, None] * needs
    sums = needs.sum(axis=1)[:, None]
    # Several times as fast as `divmod`. Products below 2^53 are exact as floating-point numbers, their quotients one off at most.
    parts = (products / sums).astype(np.int64)
    remainders = products - parts * sums
    parts -= remainders < 0
    remainders += sums * (remainders < 0)
    left = totals - parts.sum(axis=1)
    columns = needs.shape[1]
    keys = remainders * columns + np.arange(columns)[::-1]
    ordered = np.sort(keys, axis=1)
    least = np.take_along_axis(ordered, (columns - np.maximum(left, 1))[:, None], axis=1)
    parts += (keys >= least) & (left > 0)[:, None]
    return parts


def main() -> None:
    needs = np.random.default_rng(0).integers(0, 1_000, (QUARTERS, HOUSEHOLDS))
    totals = needs.sum(axis=1) // 2 + 1
    begun = time.perf_counter()
    for first in range(0, QUARTERS, BLOCK):
        rows = slice(first, first + BLOCK)
        parts = apportion(totals[rows], needs[rows])
        assert (parts.sum(axis=1) == totals[rows]).all()
    taken = time.perf_counter() - begun
    print(f"NumPy {np.__version__}, the same: {taken:.2f} s on one core")


if __name__ == "__main__":
    main()
