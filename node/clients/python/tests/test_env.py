import pickle
import shutil

import numpy as np
import pandas as pd
import pytest
from pettingzoo.test import parallel_api_test

import gridseal
from gridseal.env import MarketEnv

CAR = {
    "name": "car",
    "members": ["House_02", "House_07"],
    "capacity": "40 kWh",
    "power": "11 kW",
    "efficiency": "91 %",
    "control": "own-bill",
    "feeds_back": True,
    "trips": [{"from": "07:30", "until": "17:00", "energy": "8 kWh", "needs": "20 kWh"}],
}


def play(env, act):
    """Plays an episode, and returns each agent's sum of rewards."""
    observations, _ = env.reset()
    total = dict.fromkeys(env.agents, 0.0)
    while env.agents:
        seen = {agent: dict(zip(env.observation_fields[agent], observations[agent], strict=True)) for agent in total}
        assert all(env.observation_space(agent).contains(observations[agent]) for agent in total)
        observations, rewards, *_ = env.step({agent: act(agent, seen[agent]) for agent in total})
        total = {agent: total[agent] + rewards[agent] for agent in total}
    return total


def play_randomly(env):
    for seed, agent in enumerate(env.possible_agents):
        env.action_space(agent).seed(seed)
    return play(env, lambda agent, _: env.action_space(agent).sample())


def bills(members):
    return members[members["variant"] == "as agreed"].set_index("member")["bill"].to_dict()


@pytest.mark.filterwarnings("error")
def test_the_api_of_pettingzoo(config, battery, day):
    env = MarketEnv(gridseal.Study(config | {"battery": [battery, CAR], "market": {"kind": "uniform"}}, day))
    assert env.action_fields["House_02"] == ["home.energy_wh", "car.energy_wh", "order_wh", "order_price"]
    parallel_api_test(env)
    assert not env.agents
    parallel_api_test(pickle.loads(pickle.dumps(env)), num_cycles=3)


@pytest.mark.parametrize("agents", [None, ["House_09", "House_02", "House_07"]])
@pytest.mark.parametrize(
    "terms",
    [
        {"market": {"kind": "uniform"}},
        {"market": {"kind": "pay-as-bid", "bids": {"random": 3}}, "random_ppa": {"count": 3, "price": "9 ct"}},
        {"sharing": {"key": "dynamic", "price": "bill-sharing-period"}},
    ],
)
def test_the_command_replays_random_actions_exactly(config, battery, day, command, tmp_path, terms, agents):
    config["tariff"][0] |= {"vat": "19 %", "monthly": "9 EUR", "imbalance_buy": "50 ct"}
    config["member"][1]["scale_production"] = 1.7
    config["member"][6]["until"] = "2016-06-01"
    config |= terms | {"battery": [battery, CAR], "sweep": {"battery.home.capacity": ["1 kWh"]}}
    env = MarketEnv(gridseal.Study(config, day), agents)
    rewards = play_randomly(env)
    first = env.bills
    assert rewards == pytest.approx({agent: -first[agent] for agent in rewards}, abs=1e-9)
    play_randomly(env)
    assert env.bills == first

    command("study", env.save(tmp_path / "run")).check_returncode()
    assert bills(pd.read_parquet(tmp_path / "run/results/members.parquet")) == first
    replay = pd.read_parquet(tmp_path / "run/results/variants.parquet").iloc[-1]
    assert replay["discharged_wh"] > 0
    assert "market" not in terms or min(replay["auction_wh"], replay["imbalance_wh"]) > 0


def test_agents_who_imitate_the_built_in_rules_get_their_bills(config, battery, day):
    del config["ppa"]
    study = gridseal.Study(
        config | {"battery": [battery | {"members": ["House_01"]}], "market": {"kind": "uniform"}}, day
    )
    env = MarketEnv(study, ["House_08", "House_03"])

    def bid(_, seen):
        need = seen["used_wh"] - seen["produced_wh"]
        return [need, seen["buy_price"] - 0.07 if need > 0 else seen["sell_price"]]

    play(env, bid)
    assert env.bills == bills(study.run().members)

    study = gridseal.Study(config | {"battery": [battery]}, day)
    env = MarketEnv(study)
    play(env, lambda _, seen: [seen["produced_wh"] - seen["used_wh"]])
    assert env.bills == bills(study.run().members)


def test_observations_and_infos_follow_the_actions(config, battery, day):
    env = MarketEnv(
        gridseal.Study(config | {"battery": [battery], "market": {"kind": "uniform"}}, day), ["House_09", "House_03"]
    )
    env.reset()
    observations, _, _, _, infos = env.step({"House_09": [1e30, 100, 0.6], "House_03": [-100, 0.4]})
    used = day[day["meter"] == "House_09"]["used_wh"].tolist()
    assert observations["House_09"].tolist() == [0.25, 3, used[1], 0, 0.27, 0.07, 100, 0.5, 465, 1]
    bill = 0.1 * (0.5 + 0.07) + (used[0] + 400) / 1000 * 0.27
    energy = {"from_community_wh": 100, "to_community_wh": 0, "from_grid_wh": used[0] + 400, "to_grid_wh": 0}
    assert infos["House_09"] == pytest.approx({"bill": bill, "home.energy_wh": 500, **energy})


def test_invalid_actions_change_nothing(config, battery, day, tmp_path):
    env = MarketEnv(gridseal.Study(config | {"battery": [battery], "market": {"kind": "uniform"}}, day), ["House_01"])
    with pytest.raises(gridseal.StudyError, match="call `reset`"):
        env.step({"House_01": [0, 0, 0]})
    env.reset()
    for actions, words in [
        ({}, "House_01 is None; expected"),
        ({"House_01": [1, 2]}, "home.energy_wh, order_wh, order_price"),
        ({"House_01": [0, 0, 0], "House_02": [0, 0, 0]}, "no agent"),
        ({"House_01": [100, 1, np.nan]}, "finite"),
        ({"House_01": [100, -1e30, 1]}, "at most 1 TWh"),
        ({"House_01": [100, 1e12, 1e6]}, "too large to add up"),
    ]:
        with pytest.raises(gridseal.StudyError, match=words):
            env.step(actions)
    observation = env.step({"House_01": [0, 0, 0]})[0]["House_01"]
    assert (observation[0], observation[-2]) == (0.25, 0)
    with pytest.raises(gridseal.StudyError, match="95 quarter-hours are left"):
        env.save(tmp_path / "run")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("terms", "agents", "words"),
    [
        ({}, None, "no agents"),
        ({}, ["House_01"], "nothing to decide"),
        ({"market": {"kind": "uniform"}}, ["Hut"], "unknown"),
        ({"market": {"kind": "uniform"}}, ["House_01"] * 2, "twice"),
        ({"market": {"kind": "uniform", "forecast": "yesterday"}}, None, "no effect"),
    ],
)
def test_a_market_that_cannot_be_played_is_refused(config, day, terms, agents, words):
    with pytest.raises(gridseal.StudyError, match=words):
        MarketEnv(gridseal.Study(config | terms, day), agents)


def test_saving_keeps_other_files_and_notices_changed_meter_files(street, config, tmp_path):
    folder = shutil.copytree(street.parent, tmp_path / "street [2]")
    env = MarketEnv(gridseal.Study(config | {"market": {"kind": "uniform"}}, folder=folder))
    play(env, lambda *_: [0, 0])
    assert bills(gridseal.study(env.save(tmp_path / "run")).members) == env.bills
    with pytest.raises(gridseal.StudyError, match="not empty"):
        env.save(folder)
    file = folder / "street.csv"
    file.write_text(file.read_text().replace(",76,", ",77,", 1))
    with pytest.raises(gridseal.StudyError, match="not saved"):
        env.save(tmp_path / "changed")
    assert not (tmp_path / "changed").exists()


def test_a_window_has_the_bills_of_the_same_quarter_hours_in_the_study(config, battery, meters, tmp_path):
    study = gridseal.Study(config | {"battery": [battery], "results": {"member_quarters": True}}, meters)
    env = MarketEnv(study, episode_steps=24)
    starts = [env.reset(seed=seed) and env.window[0] for seed in [*range(9), 0]]
    assert starts[0] == starts[-1] and len(set(starts)) > 2 and {start.hour for start in starts} == {0}

    seen, _ = env.reset(options={"start": "2016-06-08 18:00"})
    assert seen["House_01"][-2] > 0
    while env.agents:
        seen, _, terminated, truncated, _ = env.step({agent: [own[3] - own[2]] for agent, own in seen.items()})
    assert (terminated["House_01"], truncated["House_01"]) == (False, True)
    rows = study.run().member_quarters.query("variant == 'as agreed'")
    rows = rows[rows["time"].between(*env.window, inclusive="left")]
    assert env.bills == pytest.approx(rows.groupby("member")["bill"].sum().to_dict())
    with pytest.raises(gridseal.StudyError, match="whole period"):
        env.save(tmp_path / "run")
    for options in {"start": 671}, {"start": "1960-01-01"}, {"start": "2016-06-08 18:01"}, {"steps": 0}:
        with pytest.raises(gridseal.StudyError, match=r"must lie within|expected"):
            env.reset(options=options)


def test_the_state_is_bounded_and_shows_what_agreements_deliver(config, battery, day):
    del config["sharing"]
    env = MarketEnv(gridseal.Study(config | {"battery": [battery]}, day), observe_ppas=True)
    terms = {"seller": "House_01", "buyer": "House_12", "delivery": "matched", "price": 0.14, "at_most_wh": 1000}
    assert env.ppas == {"House_01": [terms], "House_02": [], "House_09": []}
    assert env.state_space.is_bounded()
    (seen, _), sold = env.reset(), []
    while env.agents:
        assert env.state_space.contains(env.state())
        assert env.state().tolist() == np.concatenate(list(seen.values())).tolist()
        sold.append(seen["House_01"][-1])
        seen, *_, infos = env.step({agent: [0] for agent in env.agents})
        assert infos["House_01"]["to_community_wh"] == sold[-1]
    assert sum(sold) > 0
