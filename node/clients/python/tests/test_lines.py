"""An island in a study, in both environments, in a backtest and on the simulated cluster."""

import json
import pickle
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
from strategies import back_the_fill, recording, trade
from test_backtest import rows, simulate

import gridseal
from gridseal import agent
from gridseal.env import AgentEnv, MarketEnv

Config = dict[str, Any]
AGENTS = ["House_01", "House_08", "House_12"]
EVENING = {"start": "2016-06-09 18:00", "end": "2016-06-09 20:00"}
TIMING = {"hours": "18:00 to 20:00", "quarter_hour": "2s"}
CUTS = ["unserved_wh", "curtailed_wh"]


@pytest.fixture
def island(config: Config, battery: Config, street: Path) -> Config:
    """The street without a grid, with shared batteries, an auction, and a roof behind a weak line."""
    del config["sharing"], config["operation"]
    config.pop("variant", None)
    config["files"][0]["path"] = str(street.with_name("street.csv")).replace("[", "[[]")
    lines = [
        {"name": "island", "import": "0 W", "export": "0 W"},
        {"name": "lane", "parent": "island", "members": ["House_01"], "export": "200 W"},
    ]
    market = {"kind": "uniform", "bids": {"random": 1}}
    return config | {"line": lines, "battery": [battery | {"shared": True}], "market": market}


def test_a_study_returns_the_flows_and_shows_unserved_energy_beside_the_saving(island: Config) -> None:
    with pytest.warns(UserWarning, match="different unserved energy"):
        results = gridseal.study(island)
    assert results.line_quarters is not None
    flows = results.line_quarters.groupby("line")["flow_wh"]
    assert flows.min().to_dict() == {"island": 0, "lane": -50} and "time" in results.line_quarters
    assert results.variants["unserved_wh"].is_monotonic_decreasing
    assert repr(results).split()[2:4] == ["saving", "unserved_wh"]


@pytest.mark.filterwarnings("ignore:`welfare` compares")
def test_an_islands_backtest_equals_its_fault_free_run(tmp_path: Path, island: Config) -> None:
    output = simulate(tmp_path, island, "main()", "--json", community=TIMING, members=AGENTS)
    views: dict[str, list[Config]] = {}
    strategy, battery = recording(trade, views), recording(back_the_fill, views)
    results = agent.backtest(island, strategy, battery=battery, members=AGENTS, seed=7, bid_seed=1, **EVENING)
    assert views == pickle.loads((tmp_path / "views.pickle").read_bytes())
    for name, columns in {
        "orders": ["side", "energy_wh", "price"],
        "fills": ["fill_wh", "payment", "imbalance_wh", "imbalance_payment"],
        "batteries": ["charged_wh", "stored_wh", "clipped"],
    }.items():
        assert rows(getattr(results, name), *columns) == rows(pd.read_csv(tmp_path / f"out/{name}.csv"), *columns)
    members = pd.read_csv(tmp_path / "out/members.csv").rename(columns={"final_bill": "bill"})
    assert results.bills[["bill", *CUTS]].equals(members[["bill", *CUTS]])
    totals = json.loads(output.splitlines()[0])["costs"]["market"]
    assert totals["welfare"]["with_faults"] / 1e6 == results.welfare.total
    assert totals["extra_unserved_wh"]["with_faults"] == results.welfare.extra_unserved_wh
    assert results.bills[CUTS].sum().all() and results.fills["fill_wh"].any()
    assert not results.fills.groupby("epoch")["net_wh"].sum().any()
    for member, column in [("House_08", "unserved"), ("House_01", "curtailed")]:
        view = views[member][-1]
        lost = results.fills[results.fills["member"] == member].set_index("epoch")[f"{column}_wh"]
        known = lost.loc[: max(view["values"])]
        assert known.any() and known.to_dict().items() <= view[column].items()


def test_an_island_trades_under_a_partition_and_reports_what_was_unserved(tmp_path: Path, island: Config) -> None:
    fault = {"at": "18:10 to 19:20", "do": "partition", "nodes": [1]}
    output = simulate(tmp_path, island, "main()", community=TIMING, faults=[fault], members=AGENTS)
    assert "missed the auction's gate" in output and "unserved beyond no market, kWh" in output
    members = pd.read_csv(tmp_path / "out/members.csv")
    assert members["unserved_wh"].any() and members["fault_free_unserved_wh"].any()


def test_welfare_that_rests_on_darkness_comes_with_a_warning(island: Config) -> None:
    # With an export line and no import, an agent can sell the charge that the evening needs.
    island["line"] = [{"name": "island", "import": "0 W"}]
    env = AgentEnv(island, "House_02", bid_seed=1)
    _, infos = env.reset(options={"start": "2016-06-09 09:00", "end": "2016-06-09 20:00"})
    while env.agents:
        *_, infos = env.step({"House_02": -500 if infos["House_02"]["view"].turn == "battery" else None})
    with pytest.warns(UserWarning, match="counts darkness as a gain"):
        assert env.results().welfare.extra_unserved_wh > 0
    assert any(infos["House_02"]["view"].unserved.values())


@pytest.mark.filterwarnings("ignore:.*(unserved energy|no meter backs)")
def test_the_market_environment_shows_the_cuts_and_its_saved_study_repeats_them(tmp_path: Path, island: Config) -> None:
    env = MarketEnv(gridseal.Study(island), ["House_01"])
    env.reset()
    env.action_space("House_01").seed(1)
    lost = np.zeros(2)
    while env.agents:
        seen, *_, infos = env.step({"House_01": env.action_space("House_01").sample()})
        assert seen["House_01"][-2:].tolist() == [infos["House_01"][name] for name in CUTS]
        assert env.observation_space("House_01").contains(seen["House_01"])
        lost += seen["House_01"][-2:]
    members = gridseal.study(env.save(tmp_path / "episode")).members
    assert members[members["member"] == "House_01"][CUTS].iloc[-1].tolist() == lost.tolist() and lost[1] > 0
