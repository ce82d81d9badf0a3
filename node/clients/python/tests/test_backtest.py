"""The same strategies without a cluster, in the PettingZoo environment, and in the simulator."""

import json
import pickle
import subprocess
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import tomli_w
from pettingzoo.test import parallel_api_test
from strategies import back_the_fill, fields, recording, trade

import gridseal
from gridseal import agent
from gridseal.env import AgentEnv, as_strategy

AGENTS = ["House_0*", "House_12"]
NOON = {"members": AGENTS, "start": "2016-06-09 11:00", "end": "2016-06-09 13:00"}


@pytest.fixture
def market(config, battery, street):
    """The street with batteries, an agreement of one of their owners, and an auction."""
    del config["sharing"], config["operation"]
    config["files"][0]["path"] = str(street.with_name("street.csv")).replace("[", "[[]")
    return config | {"battery": [battery], "market": {"kind": "uniform", "bids": {"random": 1}}}


def simulate(folder, market, script, *options, community=(), faults=(), members=AGENTS, code=0):
    """Runs a scenario, and returns what it prints."""
    script = f"import sys\nsys.path.append({str(Path(__file__).parent)!r})\nfrom strategies import *\n{script}"
    table = {"file": "community.toml", "day": "2016-06-09", "hours": "11:00 to 13:00", "market": "cluster"}
    scenario = {"title": "Agents", "nodes": 3, "seed": 7, "community": table | dict(community), "fault": list(faults)}
    # On a loaded machine, starting Python can take longer than the default patience.
    scenario["program"] = [{"member": members, "command": [sys.executable, "mine.py"], "patience": "10m"}]
    (folder / "mine.py").write_text(script)
    (folder / "community.toml").write_text(tomli_w.dumps(market))
    (folder / "scenario.toml").write_text(tomli_w.dumps(scenario))
    command = ["gridseal-sim", "scenario", "scenario.toml", "--out", "out", *options]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def rows(frame, *columns):
    return frame[["epoch", "member", *columns]].to_numpy().tolist()


def assert_energy_balances(batteries, views):
    """Recomputes each state of charge from the efficiency of 93 %, and finds each charge on the member's meter."""
    assert batteries["charged_wh"].min() < 0 < batteries["charged_wh"].max()
    for member, steps in batteries.groupby("member"):
        stored = views[member][0]["battery"].stored
        metered = {at: net - view["loads"][at] for view in views[member] for at, net in view["values"].items()}
        for step in steps.itertuples():
            stored += step.charged_wh * 93 // 100 if step.charged_wh > 0 else step.charged_wh * 100 // 93
            assert step.stored_wh == stored and 0 <= stored <= 3000 and abs(step.charged_wh) <= 500
            if step.epoch < steps["epoch"].max():
                assert metered[step.epoch] == step.charged_wh


@pytest.mark.parametrize(
    ("timing", "options", "agreement"),
    [
        ({}, {}, {}),
        ({"gate": "0m", "grace": "0m"}, {"lead": 1, "history": 4}, {"delivery": "firm"}),
        ({"gate": "23m", "grace": "30m"}, {"history": 7}, {"share": "40 %"}),
        ({"gate": "3m"}, {"lead": 0.75}, {}),
    ],
)
def test_three_strategies_give_the_fault_free_run_to_the_watt_hour(tmp_path, market, timing, options, agreement):
    market["ppa"][0] |= agreement
    output = simulate(tmp_path, market, f"main(**{options})", "--json", community=timing | {"quarter_hour": "2s"})
    views = {}
    strategy, battery = recording(trade, views), recording(back_the_fill, views)
    results = agent.backtest(market, strategy, battery=battery, seed=7, bid_seed=1, **NOON, **timing, **options)
    simulated = pickle.loads((tmp_path / "views.pickle").read_bytes())
    assert len(views) == len(simulated) == 10
    for member, own in views.items():
        for view, other in zip(own, simulated[member], strict=True):
            assert view == other
    for name, columns in {
        "orders": ["side", "energy_wh", "price"],
        "fills": ["fill_wh", "payment", "imbalance_wh", "imbalance_payment"],
        "batteries": ["charged_wh", "stored_wh", "clipped"],
    }.items():
        assert rows(getattr(results, name), *columns) == rows(pd.read_csv(tmp_path / f"out/{name}.csv"), *columns)
    assert results.bills["bill"].tolist() == pd.read_csv(tmp_path / "out/members.csv")["final_bill"].tolist()
    market_totals = json.loads(output.splitlines()[0])["costs"]["market"]
    parts = [market_totals[name]["with_faults"] / 1e6 for name in ("welfare", "saved", "kept", "stored_value")]
    assert parts == list(results.welfare[:4])
    assert any(sum(delivered.values()) > 0 for delivered in views["House_12"][-1]["deliveries"].values())
    assert results.fills["imbalance_wh"].min() < 0 < results.fills["imbalance_wh"].max()
    assert_energy_balances(results.batteries, views)


def test_an_owner_of_a_battery_meets_a_gate_that_coincides_with_the_decision_on_it(tmp_path, market):
    script, timing = "agent.run(lambda _: agent.bid(1, 0.2), lead=0.05)", {"gate": "14m", "hours": "11:00 to 11:30"}
    simulate(tmp_path, market, script, community=timing, members="House_02")
    assert pd.read_csv(tmp_path / "out/orders.csv").query("member == 'House_02'")["energy_wh"].tolist() == [1, 1]


def test_a_car_charges_for_its_trip_against_its_agent_and_the_report_counts_that(tmp_path, market):
    trip = {"from": "12:00", "until": "12:30", "energy": "3 kWh", "needs": "4 kWh"}
    sizes = {"capacity": "4 kWh", "power": "4 kW", "efficiency": "100 %", "feeds_back": True}
    market["battery"].append({"name": "car", "members": ["House_01"], "control": "own-use", "trips": [trip], **sizes})
    decision = {"home": 0, "car": -1000}
    output = simulate(tmp_path, market, f"agent.run(trade, battery=lambda _: {decision})", members="House_01")
    results = agent.backtest(market, trade, battery=lambda _: decision, **NOON | {"members": "House_01"})
    for batteries in (results.batteries, pd.read_csv(tmp_path / "out/batteries.csv")):
        own = batteries.query("member == 'House_01'").set_index("battery")
        assert own["charged_wh"]["home"].tolist() == [0] * 8
        assert own["charged_wh"]["car"].tolist() == [-1000, -1000, 1000, 1000, 0, 0, -1000, 0]
        assert own["stored_wh"]["car"].tolist() == [3000, 2000, 3000, 4000, 1000, 1000, 0, 0]
    assert results.bills["bill"].tolist() == pd.read_csv(tmp_path / "out/members.csv")["final_bill"].tolist()
    assert results.bills["clipped"].sum() == 5 and "clipped battery decisions 5 5 " in " ".join(output.split())


def test_a_cut_off_agent_runs_its_battery_without_its_fill_and_holds_up_nobody(tmp_path, market):
    # The orders for 12:00 are placed at 11:37, and clear at 11:45.
    simulate(tmp_path, market, "main()", faults=[{"at": "11:40 to 12:10", "do": "partition", "nodes": [1]}])
    views = pickle.loads((tmp_path / "views.pickle").read_bytes())

    def knows_fill(member):
        return [view["epoch"] in view["fills"] for view in views[member] if view["turn"] == "battery"]

    assert knows_fill("House_01")[:6] == [True, True, True, True, False, False]
    assert knows_fill("House_02") == knows_fill("House_09") == [True] * 8
    # Afterwards it knows what it was bound to, with the imbalance that its late meter value gives.
    fills = pd.read_csv(tmp_path / "out/fills.csv").set_index(["member", "epoch"])
    for member, settled in {"House_01": 4, "House_04": 3}.items():
        learnt = list(views[member][-1]["fills"].items())[:settled]
        assert [fill.imbalance for _, fill in learnt] == [fills["imbalance_wh"][member, at] for at, _ in learnt]
    assert views["House_01"][0]["epoch"] + 4 in views["House_01"][-1]["fills"]
    assert_energy_balances(pd.read_csv(tmp_path / "out/batteries.csv"), views)


def test_a_partition_hides_deliveries_and_the_other_party_learns_their_correction(tmp_path, market):
    fault = {"at": "11:05 to 12:20", "do": "partition", "nodes": [1]}
    parties, hours = ["House_01", "House_12"], {"hours": "11:00 to 13:30", "quarter_hour": "2s"}
    output = simulate(tmp_path, market, "main()", community=hours, faults=[fault], members=parties)
    assert output.count("is served before the market") == 1 and " times, first for House_" in output
    seller, buyer = (pickle.loads((tmp_path / "views.pickle").read_bytes())[name] for name in parties)
    first = buyer[0]["epoch"]
    # Without the fault, the view for the battery at 12:00 would have the quarter-hour from 11:00.
    [hidden] = [view for view in seller if (view["turn"], view["epoch"]) == ("battery", first + 4)]
    assert max(hidden["deliveries"]) == first - 1
    delivered = [view["deliveries"][first]["ppa 1"] for view in buyer if first in view["deliveries"]]
    assert delivered[0] == 0 < delivered[-1] == -seller[-1]["deliveries"][first]["ppa 1"]


def test_an_agent_orders_only_while_it_is_a_member(tmp_path, market):
    market["member"][5]["until"], market["member"][6]["from"] = "2016-06-09", "2016-06-10"
    members, night = ["House_06", "House_07"], {"days": 2, "hours": "day 1 23:30 to day 2 00:30"}
    simulate(tmp_path, market, "agent.run(lambda view: agent.bid(1, 0.2))", community=night, members=members)
    period = {"start": "2016-06-09 23:30", "end": "2016-06-10 00:30"}
    results = agent.backtest(market, lambda _: agent.bid(1, 0.2), members=members, **period)
    for orders in (results.orders, pd.read_csv(tmp_path / "out/orders.csv")):
        assert [member for member in orders["member"] if member in members] == sorted(members * 2)


def test_an_error_ends_a_scenario_with_its_member_epoch_and_traceback(tmp_path, market):
    output = simulate(
        tmp_path, market, "agent.run(trade, battery=lambda view: 1 / (view.member != 'House_02'))", code=1
    )
    assert 'mine.py", line 4' in output and "ZeroDivisionError" in output
    assert "battery of House_02 for epoch 1628292 (2016-06-09 11:00:00+02:00)" in output


def test_the_simulator_refuses_invalid_requests_about_sites(tmp_path, market):
    get = {"channel": 0, "action": "market.list", "params": {}}
    requests = [
        ("site", {"do": "operate", "epoch": 1628293, "charge": [[1]]}, "no decision for epoch"),
        ("site", {"do": "operate", "epoch": 1628292, "charge": [[1, 1]]}, "the lengths [1]"),
        ("site", {"do": "invent"}, "expected one of"),
        ("exchange", {"calls": [get | {"channel": 2}], "until": 0}, "below 2"),
        ("exchange", {"calls": [get, get], "until": 0}, "in use"),
        ("exchange", {"calls": [get | {"action": "events"}], "until": 0}, "unknown action"),
    ]
    script = f"""
from gridseal._environment import post
for path, body, message in {json.dumps(requests)}:
    try:
        sys.exit(f"accepted: {{post('/sim/' + path, body)}}")
    except ValueError as error:
        assert message in str(error), error
assert post("/sim/site", {{"do": "read", "from": 0}})[0]["values"] == []
"""
    simulate(tmp_path, market, script, community={"hours": "11:00 to 11:15"}, members="House_01")


@pytest.mark.parametrize(
    ("arguments", "error", "message"),
    [
        ({"strategy": lambda _: 5}, TypeError, "(?s)returned 5; expected orders.*House_01 for epoch 1628292"),
        ({"strategy": lambda _: ""}, TypeError, "returned ''; expected orders"),
        ({"strategy": lambda _: b""}, TypeError, "returned b''; expected orders"),
        ({"strategy": {}}, ValueError, "`strategy` is empty"),
        ({"seed": 7.0}, TypeError, "seed is 7.0"),
        ({"bid_seed": "7"}, TypeError, "bid_seed is '7'"),
        ({"bid_seed": -1}, ValueError, "bid_seed is -1"),
        ({"strategy": lambda _: agent.bid(1, 26)}, gridseal.Refused, "takes 0.07 to 0.36"),
        ({"strategy": lambda _: [agent.bid(1, 0.2), agent.offer(1, 0.2)]}, gridseal.Refused, "crosses"),
        ({"strategy": {"*": trade, "House_01": trade}}, ValueError, "two strategies"),
        ({"battery": lambda _: "full"}, TypeError, "(?s)expected the watt-hours.*battery of House_01"),
        ({"battery": lambda _: float("nan")}, ValueError, "NaN"),
        ({"battery": lambda _: {"car": 1}}, ValueError, "no battery 'car'"),
        ({"battery": {"House_20": back_the_fill}}, ValueError, "matches no agent"),
        ({"members": "Flat*"}, ValueError, "unknown member"),
        ({"variant": "other"}, ValueError, "unknown variant"),
        ({"end": "2017-01-01"}, ValueError, "within the meter values"),
        ({"gate": "90s"}, ValueError, "gate is"),
    ],
)
def test_a_backtest_explains_mistakes(market, arguments, error, message):
    with pytest.raises(error, match=message):
        agent.backtest(market, **NOON | {"strategy": trade} | arguments)


@pytest.mark.parametrize("argument", ["strategy", "battery"])
def test_run_refuses_a_dictionary_of_strategies_at_once(argument):
    with pytest.raises(TypeError, match="expected one function"):
        agent.run(**{"strategy": trade} | {argument: {"House_01": trade}})


def test_decisions_beyond_the_limits_are_clipped_and_counted(market):
    wanted = iter([-1, 400, 10**30, 500, -500, -500, -500, 0])
    results = agent.backtest(market, {"House_09": trade}, battery=lambda _: {"home": next(wanted)}, end=8)
    steps = results.batteries.query("member == 'House_09'")
    assert steps["charged_wh"].tolist() == [0, 400, 500, 500, -500, -500, -210, 0]
    assert steps["clipped"].tolist() == [True, False, True, False, False, False, True, False]
    assert results.bills.query("agent")["clipped"].tolist() == [3]


def test_a_view_has_the_time_the_tariff_and_nothing_from_the_future(market):
    views = {}
    look = recording(lambda _: None, views)
    results = agent.backtest(market, look, battery=look, members="House_09", end="2016-06-06 06:15")
    for turn, horizon in {"orders": [-3, -1, -5], "battery": [-1, 1, -4]}.items():
        night, day = [view for view in views["House_09"] if view["turn"] == turn][-2:]
        assert (night["time"].isoformat(), night["buy_price"], day["buy_price"]) == (
            "2016-06-06T05:45:00+02:00",
            0.27,
            0.36,
        )
        settled = [epoch for epoch, fill in night["fills"].items() if fill.imbalance is not None]
        assert [max(known) - night["epoch"] for known in (night["values"], night["fills"], settled)] == horizon
    assert not results.batteries["clipped"].any()


def test_a_view_that_is_read_later_has_the_content_of_its_turn(market):
    kept, views = [], {}
    for strategy in (kept.append, recording(lambda _: None, views)):
        agent.backtest(market, strategy, battery=strategy, **NOON | {"members": "House_01"})
    assert [fields(view) for view in reversed(kept)] == views["House_01"][::-1]


def test_a_policy_from_the_environment_is_a_strategy(market):
    def policy(seen):
        return np.array([seen[3] / 2.5, np.sign(seen[3]) / 2, seen[8] - seen[3]])

    env = pickle.loads(pickle.dumps(AgentEnv(market, AGENTS, bid_seed=2)))
    vectors, views = as_strategy(policy), lambda view: trade(view) if view.turn == "orders" else back_the_fill(view)
    for strategy in (vectors, views):
        (seen, infos), total = env.reset(seed=7, options=NOON), 0
        while env.agents:
            actions = {name: views(infos[name]["view"]) if strategy is views else policy(seen[name]) for name in seen}
            seen, rewards, _, _, infos = env.step(actions)
            total += rewards["House_01"]
        expected = agent.backtest(market, strategy, battery=strategy, seed=7, bid_seed=2, **NOON)
        assert env.results().fills.equals(expected.fills) and expected.fills["fill_wh"].any()
        assert total == pytest.approx(-expected.bills["bill"][0])
    parallel_api_test(env, num_cycles=20)


def test_an_agent_loads_no_data_frame_library():
    script = "import sys; from gridseal import agent; assert not {'numpy', 'pandas', 'pyarrow'} & sys.modules.keys()"
    subprocess.run([sys.executable, "-c", script], check=True)
