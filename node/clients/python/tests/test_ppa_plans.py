"""The control `community` in generated towns that trade only through PPAs, against a linear programme."""

from dataclasses import dataclass, field

import numpy as np
import pandas as pd
import pytest
from scipy import optimize, sparse

import gridseal

STEPS = 3 * 96
HOURS = np.arange(STEPS) // 4 % 24
SUN = np.maximum(-np.cos(2 * np.pi * np.arange(STEPS) / 96) - 0.2, 0)
# The houses are blocks of flats. A single flat's battery would lose about 1 % of its savings by counting whole watt-hours.
POWER_WH = 7_500

pytestmark = pytest.mark.filterwarnings("ignore:.*(may not be optimal|unserved energy|depart from|another charge)")


@dataclass
class Store:
    owner: str
    capacity: int
    efficiency: float = 1.0
    demand: np.ndarray | None = None


@dataclass
class Town:
    """Energy is in Wh, and prices are in cents for each hour of the day."""

    used: dict = field(default_factory=dict)
    made: dict = field(default_factory=dict)
    buy: dict = field(default_factory=dict)
    sell: dict = field(default_factory=dict)
    stores: list = field(default_factory=list)
    ppas: list = field(default_factory=list)


def generate(seed, kind):
    """Houses never earn more for feeding in than roofs, because the programme would let them resell what they buy."""
    rng, town = np.random.default_rng(seed), Town()
    houses = [f"House {number}" for number in range(rng.integers(2, 7))]
    roofs = ["Roof", "Barn"] if kind == "two roofs" else ["Roof"]
    # If buyers compete, the programme would prefer the one with the dearest tariff, whatever the merit order.
    compete = kind in ("busy roof", "ranked")
    usual = rng.integers(24, 36, 24)

    for place, roof in enumerate(roofs):
        weather = rng.uniform(0.3, 1, 3).repeat(96) * rng.uniform(0.7, 1, STEPS)
        town.made[roof] = (SUN * weather * 9_000 * len(houses) / len(roofs)).astype(int)
        town.used[roof] = rng.integers(0, 2_500 * len(houses), STEPS) * (kind == "busy roof")
        town.buy[roof], town.sell[roof] = usual, rng.integers(5, 9, 24) + 4 * place
        parts = rng.integers(2, 10, len(houses))
        for rank, (house, part) in enumerate(zip(houses, parts, strict=True)):
            ppa = {"seller": roof, "buyer": house, "share": 100 * part // parts.sum(), "priority": 1 + place, "fee": 0}
            if kind == "ranked":
                ppa |= {"share": None, "priority": len(houses) - rank}
            if kind == "fees":
                ppa["fee"] = rng.integers(0, 16)
            town.ppas.append(ppa | {"delivery": "as_available" if kind == "as produced" else "matched"})

    for house in houses:
        town.used[house] = rng.integers(200, 2_000, STEPS)
        town.made[house] = (SUN * rng.choice([0, 0, 3_000])).astype(int)
        town.buy[house], town.sell[house] = usual if compete else rng.integers(24, 36, 24), np.full(24, rng.integers(2, 6))
        has_tank = kind != "batteries" and (kind != "mixed" or rng.random() < 0.8)
        if has_tank:
            demand = rng.integers(1_000, 6_000, STEPS) * (rng.random(STEPS // 4) < 0.4).repeat(4)
            town.stores.append(Store(house, int(rng.integers(1, 9)) * 10_000, demand=demand))
        if kind in ("batteries", "mixed"):
            town.stores.append(Store(house, int(rng.integers(1, 6)) * 10_000, efficiency=0.95))
    return town


def least_bill(town, shifts, limit=None):
    """Returns the sum of all bills in EUR. Without `shifts`, no store has any capacity."""
    costs, bounds, equal, at_most = [], [], [], []
    one = sparse.identity(STEPS)

    def variable(cents, low, high):
        costs.append(np.broadcast_to(cents, STEPS) / 1e5)
        bounds.append(np.column_stack([np.broadcast_to(low, STEPS), np.broadcast_to(high, STEPS)]))
        return len(costs) - 1

    meters, flow = {}, {}
    for name in town.used:
        drawn, fed = variable(town.buy[name][HOURS], 0, np.inf), variable(-town.sell[name][HOURS], 0, np.inf)
        meters[name] = {drawn: one, fed: -one}
        flow |= meters[name]
        equal.append((meters[name], town.used[name] - town.made[name]))
    if limit is not None:
        at_most.append((flow, np.full(STEPS, limit)))

    sales = {}
    for ppa in town.ppas:
        cap = np.inf if ppa["share"] is None else town.made[ppa["seller"]] * ppa["share"] // 100
        delivered = variable(ppa["fee"], cap if ppa["delivery"] == "as_available" else 0, cap)
        meters[ppa["buyer"]][delivered], meters[ppa["seller"]][delivered] = one, -one
        sales.setdefault(ppa["seller"], {})[delivered] = one
    at_most += [(terms, np.maximum(town.made[name] - town.used[name], 0)) for name, terms in sales.items()]

    rise = one - sparse.eye(STEPS, k=-1)
    for store in town.stores:
        capacity, charge = store.capacity * shifts, variable(0, 0, POWER_WH)
        meters[store.owner][charge] = -one
        if store.demand is None:
            discharge, state = variable(0, 0, POWER_WH), variable(0, 0, capacity)
            meters[store.owner][discharge] = one
            equal.append(({state: rise, charge: -store.efficiency * one, discharge: one / store.efficiency}, np.zeros(STEPS)))
        else:
            postponed = variable(0, 0, np.append(np.full(STEPS - 1, capacity), 0))
            equal.append(({postponed: rise, charge: one}, store.demand))

    def matrices(rows):
        blocks = [[terms.get(column, 0 * one) for column in range(len(costs))] for terms, _ in rows]
        return sparse.bmat(blocks), np.concatenate([right for _, right in rows])

    result = optimize.linprog(np.concatenate(costs), *matrices(at_most), *matrices(equal), np.concatenate(bounds))
    return result.fun if result.success else None


def run(folder, town, **more):
    """Returns the results of the town as planned."""
    start = pd.date_range("2026-03-02", periods=STEPS, freq="15min", tz="UTC")
    meters = {name: (used, town.made[name]) for name, used in town.used.items()}
    batteries = []
    for number, store in enumerate(town.stores):
        battery = {"name": f"store {number}", "members": [store.owner], "control": "community"}
        battery |= {"capacity": f"{store.capacity} Wh", "power": f"{4 * POWER_WH} W"}
        if store.demand is None:
            batteries.append(battery | {"efficiency": f"{100 * store.efficiency:.0f} %"})
        else:
            batteries.append(battery | {"serves": f"pump {number}"})
            meters[f"pump {number}"] = (store.demand, 0)
    tables = [{"meter": name, "start": start, "consumption (Wh)": used, "production (Wh)": made} for name, (used, made) in meters.items()]
    pd.concat(map(pd.DataFrame, tables)).to_csv(folder / "values.csv", index=False)

    def tariff(name):
        times = [{"from": f"{hour:02}:00", "until": f"{(hour + 1) % 24:02}:00"} for hour in range(24)]
        prices = [{"buy": f"{buy} ct", "sell": f"{sell} ct"} for buy, sell in zip(town.buy[name], town.sell[name], strict=True)]
        return {"name": name, "buy": "30 ct", "at": [time | price for time, price in zip(times, prices, strict=True)]}

    def agreement(ppa):
        terms = {key: ppa[key] for key in ("seller", "buyer", "priority", "delivery")}
        share = {} if ppa["share"] is None else {"share": f"{ppa['share']} %"}
        return terms | share | {"price": "15 ct", "grid_community": f"{ppa['fee']} ct"}

    config = {
        "name": "Town",
        "time_zone": "UTC",
        "files": [{"path": str(folder / "values.csv")}],
        "tariff": [tariff(name) for name in town.used],
        "member": [{"name": name, "tariff": name} for name in town.used],
        "ppa": [agreement(ppa) for ppa in town.ppas],
        "battery": batteries,
    }
    return gridseal.study(config | more).variants.iloc[-1]


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("kind", ["tanks", "batteries", "mixed", "fees", "as produced", "two roofs", "busy roof", "ranked"])
def test_the_plan_is_within_one_percent_of_the_possible_savings(tmp_path, kind, seed):
    town = generate(seed, kind)
    unshifted, optimum = least_bill(town, shifts=False), least_bill(town, shifts=True)
    planned = run(tmp_path, town)

    assert unshifted - optimum > 5
    assert optimum - 0.001 <= planned["bill"] <= optimum + 0.01 * (unshifted - optimum)
    assert pd.isna(planned["battery_gap"])


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("kind", ["tanks", "busy roof"])
def test_the_turns_keep_within_a_line_that_the_metered_loads_overload(tmp_path, kind, seed):
    town = generate(seed, kind)
    metered = sum(town.used.values()) - sum(town.made.values()) + sum(store.demand for store in town.stores)
    limit = int(0.8 * metered.max())
    unshifted, optimum = least_bill(town, shifts=False), least_bill(town, shifts=True, limit=limit)
    planned = run(tmp_path, town, line=[{"name": "root", "import": f"{4 * limit} W"}])

    assert planned["unserved_wh"] == 0
    assert optimum - 0.001 <= planned["bill"] <= optimum + 0.03 * (unshifted - optimum)
