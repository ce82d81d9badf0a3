"""What experiments with agents rely on: agreements in views, independence of the end, seeds, and the libraries' checks."""

import pickle
from random import Random

import numpy as np
import pandas as pd
import pytest
from gymnasium.utils.env_checker import check_env
from pettingzoo.test import api_test, parallel_api_test, parallel_seed_test, seed_test
from pettingzoo.utils import parallel_to_aec
from strategies import back_the_fill, recording

import gridseal
from gridseal import agent
from gridseal.env import AgentEnv, MarketEnv, SingleAgentEnv, as_strategy

# 32 quarter-hours, of which the last 16 are on the next day.
TIMES = pd.date_range("2025-09-12 20:00", periods=32, freq="15min", tz="UTC")
LOADS = {"mill": -900, "shop": 600, "flat": 200}
PPA = {"seller": "mill", "buyer": "shop", "price": "13 ct"}
BATTERY = {"name": "b", "members": ["flat"], "capacity": "2 kWh", "power": "1 kW", "efficiency": "90 %"}


def community(random=None, **terms):
    """Three members with constant loads, or with loads that vary at random."""
    rows = []
    for name, usual in LOADS.items():
        for time in TIMES:
            net = usual + (random.randrange(-500, 500) if random else 0)
            rows.append({"time": time, "meter": name, "used_wh": max(net, 0), "produced_wh": max(-net, 0)})
    config = {
        "name": "Three",
        "time_zone": "UTC",
        "member": [{"name": name} for name in LOADS],
        "tariff": [{"name": "one", "buy": "30 ct", "sell": "6 ct"}],
        "market": {"kind": "uniform", "bids": {"random": 1}},
        "battery": [BATTERY | {"control": "own-use"}],
    }
    return gridseal.Study(config | terms, pd.DataFrame(rows))


def views_of(study, member, **options):
    views = []
    agent.backtest(study, views.append, members=member, **options)
    return views


@pytest.mark.parametrize(
    ("terms", "delivered"),
    [
        ({}, 600),
        ({"at_most": "250 Wh"}, 250),
        ({"share": "50 %"}, 450),
        ({"delivery": "as_available"}, 900),
        ({"delivery": "as_available", "at_most": "700 Wh"}, 700),
        ({"delivery": "firm", "at_most": "1 kWh"}, 1000),
        ({"delivery": "firm", "share": "20 %"}, 180),
    ],
)
def test_both_parties_see_the_deliveries_and_what_they_leave(terms, delivered):
    study = community(ppa=[PPA | terms])
    for member, sign in {"mill": -1, "shop": 1}.items():
        for view in views_of(study, member, start=8, end=16):
            assert view.ppas["ppa 1"][:4] == ("mill", "shop", terms.get("delivery", "matched"), 0.13)
            assert max(view.deliveries) == view.epoch - 5
            assert all(one == {"ppa 1": sign * delivered} for one in view.deliveries.values())
            assert view.after_ppas(LOADS[member]) == LOADS[member] - sign * delivered
    assert all(not view.ppas and not view.deliveries for view in views_of(study, "flat", end=8))


def test_a_view_has_the_agreements_and_the_prices_of_its_epoch():
    timed = PPA | {"name": "hydro", "at_most": "100 Wh", "at": [{"from": "22:00", "until": "23:00", "price": "9 ct"}]}
    views = views_of(community(ppa=[timed, PPA | {"valid_from": "2025-09-13"}]), "shop")
    assert [view.ppas["hydro"].price for view in views[7:13]] == [0.13, 0.09, 0.09, 0.09, 0.09, 0.13]
    assert [list(view.ppas) for view in views[15:17]] == [["hydro"], ["hydro", "ppa 2"]]
    assert list(views[21].deliveries.values())[-2:] == [{"hydro": 100}, {"hydro": 100, "ppa 2": 500}]
    assert [views[15].after_ppas(600), views[16].after_ppas(600), views[21].after_ppas(700)] == [500, 0, 0]


def test_an_option_adds_the_agreements_to_an_observation():
    study, seen = community(ppa=[PPA | {"at_most": "250 Wh"}]), []
    plain, longer = (AgentEnv(study, "shop", observe_ppas=option) for option in (False, True))
    plain, longer = (pickle.loads(pickle.dumps(env)).reset(options={"start": 8})[0]["shop"] for env in (plain, longer))
    assert len(plain) == 12 and longer.tolist() == [*plain, 0.25, 0.35]
    strategy = as_strategy(lambda observation: seen.append(observation) or np.zeros(3), observe_ppas=True)
    agent.backtest(study, strategy, members="shop", start=8, end=9)
    assert seen[0].tolist() == longer.tolist()


def scaled(view):
    need, price = view.after_ppas(view.last_load), view.random.uniform(view.min_price, view.max_price)
    return agent.bid(need, price) if need > 0 else agent.offer(-need, price)


@pytest.mark.parametrize("seed", range(8))
def test_a_shorter_run_has_the_views_orders_and_fills_of_a_longer_one(seed):
    random = Random(seed)
    hour = f"0{random.randrange(3)}:00"
    late = {"from": hour, "until": "04:00", "buy": "44 ct", "sell": "2 ct"}
    ppa = PPA | {"at_most": "300 Wh", "delivery": random.choice(["matched", "as_available", "firm"])}
    study = community(random, tariff=[{"name": "one", "buy": "30 ct", "sell": "6 ct", "at": [late]}], ppa=[ppa])
    start = random.randrange(8)
    timing = {"start": start, "gate": random.choice(["0m", "15m", "40m"]), "members": ["mill", "flat"]}

    def run(end):
        views = {}
        results = agent.backtest(
            study, recording(scaled, views), battery=recording(back_the_fill, views), end=end, **timing
        )
        return views, results

    (short_views, short), (long_views, long) = run(random.randrange(start + 4, 17)), run(32)
    for member, views in short_views.items():
        count = max(n for n, view in enumerate(views) if view["turn"] == "orders") + 1
        assert views[:count] == long_views[member][:count]
    assert short.orders.equals(long.orders.head(len(short.orders)))
    columns = ["epoch", "member", "fill_wh", "payment"]
    assert short.fills[columns].equals(long.fills[columns].head(len(short.fills)))


def test_a_bid_seed_replaces_that_of_the_file_and_a_seed_without_it_is_warned_of():
    def prices(study=None, members="mill", **seeds):
        return (
            agent.backtest(study or community(), lambda _: None, members=members, end=4, **seeds)
            .orders["price"]
            .tolist()
        )

    other = community(market={"kind": "uniform", "bids": {"random": 5}})
    assert prices() == prices(seed=9, bid_seed=1) != prices(bid_seed=5) == prices(other)
    with pytest.warns(gridseal.StudyWarning, match="also set `bid_seed`"):
        assert prices(seed=0) == prices()
    # Any other warning fails the test. Here nobody bids at random.
    truthful = community(market={"kind": "uniform"})
    assert prices(truthful, seed=3) and not prices(members="*", seed=3)
    with pytest.raises(gridseal.StudyError, match="`bid_seed` needs"):
        prices(truthful, bid_seed=3)

    env = AgentEnv(community(), "mill")
    with pytest.warns(gridseal.StudyWarning, match="also set `bid_seed`"):
        env.reset(seed=3)
    env.reset(seed=3, options={"end": 4, "bid_seed": 5})
    while env.agents:
        env.step({"mill": None})
    assert env.results().orders["price"].tolist() == prices(other)


@pytest.mark.parametrize(("window", "is_cut_short"), [({"end": 31}, True), ({"start": 30}, False), ({}, False)])
def test_an_episode_is_truncated_unless_the_meter_values_end(window, is_cut_short):
    env, ends = AgentEnv(community(), "flat"), []
    env.reset(options=window)
    while env.agents:
        _, _, terminated, truncated, _ = env.step({"flat": None})
        ends.append((terminated["flat"], truncated["flat"]))
    assert ends.pop() == (not is_cut_short, is_cut_short) and set(ends) == {(False, False)}


def test_views_are_equal_exactly_if_their_generators_are():
    first, same, other = (views_of(community(), "flat", end=1, seed=seed, bid_seed=1)[0] for seed in (1, 1, 2))
    assert first == same != other


ENVIRONMENTS = {
    "agents": lambda members: AgentEnv(community(Random(1), ppa=[PPA]), members, observe_ppas=True, bid_seed=1),
    "market": lambda members: MarketEnv(community(Random(1), ppa=[PPA]), members, episode_steps=8),
}


# The checks also recommend bounded spaces, other names for agents, and rendering.
@pytest.mark.filterwarnings("ignore::UserWarning:pettingzoo", "ignore::UserWarning:gymnasium")
@pytest.mark.parametrize("make", ENVIRONMENTS.values(), ids=ENVIRONMENTS)
def test_an_environment_passes_the_checks_of_pettingzoo_and_gymnasium(make):
    parallel_api_test(make(["shop", "flat"]), num_cycles=70)
    parallel_seed_test(lambda: make(["shop", "flat"]), num_cycles=70)
    api_test(parallel_to_aec(make(["shop", "flat"])), num_cycles=70)
    seed_test(lambda: parallel_to_aec(make(["shop", "flat"])), num_cycles=70)
    check_env(SingleAgentEnv(make(["flat"])))
    with pytest.raises(gridseal.StudyError, match="expected exactly one"):
        SingleAgentEnv(make(["shop", "flat"]))
