"""Programs that follow the user docs keep working and get the same results. Don't adapt their calls to a later interface.

`compat.json` has the last release's results. At each release, add programs for the calls that are new in the docs, and
record all of them again by running this file as a script, with that release's package and `gridseal` command. Whatever
the diff removes or changes needs an upgrade step in the changelog.
"""

import inspect
import json
import pickle
import socket
import subprocess
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
import polars as pl
import pytest

import gridseal
from gridseal import agent
from gridseal.env import AgentEnv, MarketEnv, SingleAgentEnv, as_strategy, features

BASELINE = Path(__file__).with_name("compat.json")
METERS = """\
start,House_1_load_Wh,House_1_pv_Wh,House_2_load_Wh
2024-06-01T10:00Z,120,900,300
2024-06-01T10:15Z,125,610,307
2024-06-01T10:30Z,130,20,314
"""
COMMUNITY = """\
name = "Two houses"
time_zone = "Europe/Vienna"
grid_co2 = "400 g/kWh"
files = [{ path = "meters.csv", layout = { counter = false } }]
tariff = [{ name = "standard", buy = "20 ct", sell = "6 ct", grid = "9 ct" }]
member = [{ name = "House_1" }, { name = "House_2" }]
sharing = { key = "dynamic", price = "12 ct" }
results = { member_quarters = true }
battery = [{ name = "home", members = ["House_1"], capacity = "1 kWh", power = "1 kW", efficiency = "95 %", control = "own-use" }]
"""


def columns(frame):
    values = json.loads(frame.to_json(date_format="iso"))
    return {name: [frame[name].dtype.kind, *values[name].values()] for name in frame}


def community(folder):
    (folder / "meters.csv").write_text(METERS)
    (folder / "community.toml").write_text(COMMUNITY)
    return folder / "community.toml"


def describe(default):
    """A function's `repr` has its address, which differs between runs."""
    return default.__name__ if inspect.isfunction(default) else repr(default)


def parameters(function):
    """What callers rely on: which parameters are required, their positions, and their defaults."""
    every = inspect.signature(function).parameters.values()
    named = [each for each in every if each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)]
    return (
        {"required": [each.name for each in named if each.default is each.empty]}
        | {each.name: {} if each.kind == each.KEYWORD_ONLY else {"position": place} for place, each in enumerate(named)}
        | {"defaults": {each.name: describe(each.default) for each in named if each.default is not each.empty}}
    )


def interface(_folder):
    found = {}
    for item in [
        MarketEnv,
        AgentEnv,
        SingleAgentEnv,
        as_strategy,
        features,
        agent.backtest,
        *(getattr(gridseal, name) for name in gridseal.__all__),
    ]:
        if inspect.isfunction(item):
            found[item.__name__] = parameters(item)
            continue
        found[item.__name__] = {base.__name__: True for base in item.__mro__ if base.__name__ != "Generic"}
        for name, method in inspect.getmembers(item, inspect.isfunction):
            if method.__module__.startswith("gridseal") and (name == "__init__" or not name.startswith("_")):
                found[f"{item.__name__}.{name}"] = parameters(method)
    return found


def studies(folder):
    file = community(folder)
    meters = gridseal.read_meters([folder / "*.csv"], layout={"counter": False}, time_zone="Europe/Vienna")
    study = gridseal.Study(file)
    results = pickle.loads(pickle.dumps(study)).run(out=folder / "out")
    for same in (gridseal.study(COMMUNITY, folder=folder), gridseal.study(study.config, meters)):
        pd.testing.assert_frame_equal(same.members, results.members)
    assert meters.attrs["notes"] and results.notes
    with pytest.raises(gridseal.StudyError):
        gridseal.study(study.config | {"time_zone": "Nowhere"}, meters)
    tables = ("variants", "members", "quarters", "flows", "member_quarters")
    return {name: columns(getattr(results, name)) for name in tables} | {
        "meters": columns(meters),
        "files": {path.name: True for path in sorted((folder / "out").iterdir())},
    }


def agents(folder):
    config = gridseal.Study(community(folder)).config | {"market": {"kind": "uniform"}}
    env = MarketEnv(gridseal.Study(config, folder=folder), agents=["House_1"])
    steps = [env.reset(seed=1)[0]["House_1"].tolist()]
    while env.agents:
        observations, *rest = env.step({"House_1": [100, -200, 0.08]})
        steps.append([observations["House_1"].tolist(), *rest])
    return {
        "fields": [env.observation_fields, env.action_fields],
        "actions": [env.action_space("House_1").low.tolist(), env.action_space("House_1").high.tolist()],
        "steps": steps,
        "bills": env.bills,
        "replayed": gridseal.study(env.save(folder / "episode")).variants["bill"].tolist(),
    }


def client(folder):
    def command(*arguments):
        return subprocess.check_output(["gridseal", *arguments], cwd=folder, text=True).strip()

    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        api, peer = (f"127.0.0.1:{each.getsockname()[1]}" for each in (first, second))
    (folder / "cluster.toml").write_text(f'development = false\n[[node]]\nid = 1\napi = "{api}"\npeer = "{peer}"\n')
    command("keys", "init")
    with subprocess.Popen(["gridseal", "node", "--id", "1"], cwd=folder) as node:
        try:
            admin = gridseal.Client(
                [api], key=folder / "data/admin.key", genesis=folder / "data/genesis.json", patience=60
            )
            admin.call("access.grant", key=command("keys", "new", "roof.key"), role="operator", scope="roof")
            admin.call("contract.add", contractId="sun", assetId="roof", partnerId="flat", direction="to", energy=9)
            rows = [{"meterId": "roof", "epoch": 7, "drawn": -50, "label": "day"}]
            booked = admin.batch("balancing.setSettlements", rows, idempotency_key="once")
            admin.call("balancing.sealEpoch", epoch=7, idempotency_key="seal")
            reader = gridseal.Client(api, token=command("token", "--key", "roof.key"))
            journal = reader.call("balancing.journal", assetId="roof", epoch=7)["statements"]
            operator = gridseal.Client(f"http://{api}", key=folder / "roof.key")
            with pytest.raises(gridseal.Forbidden) as refused:
                operator.call("asset.upsert", assetId="flat")
            with pytest.raises(gridseal.Pending) as pending:
                operator.call("contract.cancel", contractId="sun", valid_from=7)
        finally:
            node.kill()
    with pytest.raises(gridseal.NoAnswer) as silence:
        gridseal.Client(api, patience=0).call("asset.upsert", assetId="roof", idempotency_key="again")
    return {
        "booked": booked["booked"],
        "journal": [[each["kind"], each["from"], each["to"], each["energy"]] for each in journal],
        "refused": [refused.value.status, refused.value.code, refused.value.details["scope"]],
        "pending": [len(pending.value.digest), pending.value.parties, pending.value.admins],
        "unanswered": silence.value.idempotency_key,
    }


TIMES = pd.date_range("2024-06-01 12:00", periods=4, freq="15min", tz="Europe/Vienna")
NET = pd.DataFrame({"roof": [-900, -600, -300, 100], "shop": [400, 400, 500, 500]}, TIMES)
PAIR = {
    "name": "Pair",
    "time_zone": "Europe/Vienna",
    "tariff": [{"name": "standard", "buy": "20 ct", "sell": "6 ct", "grid": "9 ct", "grid_community": "4 ct"}],
    "member": [{"name": "roof"}, {"name": "shop"}],
}
BATTERY = {"name": "home", "members": ["roof"], "capacity": "1 kWh", "power": "1 kW", "efficiency": "95 %"}
METER_VALUES = {"net": gridseal.Frame(NET, unit="Wh")}


def frames(_folder):
    def bills(terms, meters=METER_VALUES):
        return gridseal.study(PAIR | terms, meters).members["bill"].tolist()

    used, produced = NET.clip(lower=0), (-NET).clip(lower=0)
    long = NET.rename_axis("time").melt(var_name="meter", value_name="net_wh", ignore_index=False)
    hourly = pd.DataFrame({"roof": [-1.7], "shop": [1.8]}, [pd.Timestamp("2024-06-01 11:00")])
    shapes = {
        "long": long,
        "polars": pl.DataFrame({"epoch": [1908040] * 2, "meter": list(NET), "net_wh": [-900, 400]}),
        "list": [long[long["meter"] == name] for name in NET],
        "suffixes": used.add_suffix("_load_wh").join((produced / 1000).add_suffix("_pv_kwh")),
        "directions": {"used": gridseal.Frame(used, unit="Wh"), "produced": gridseal.Frame(produced * 4, unit="W")},
        "hourly": {"net": gridseal.Frame(hourly, unit="kW", time_zone="UTC", step="1h", stamp="end")},
    }
    sharing = {"sharing": {"key": "dynamic", "price": "mid-market"}}
    spot = {"name": "spot", "data": pd.Series([100, 200, 300, 400], TIMES), "unit": "EUR/MWh"}
    schedule = pd.DataFrame({"time": TIMES, "member": "roof", "energy_wh": [200, 100, 0, -150]})
    bids = {"time": TIMES[0], "member": list(NET), "side": ["offer", "bid"], "energy_wh": 300, "price": [0.08, 0.14]}
    forecast = pd.DataFrame({"time": TIMES.repeat(2), "member": list(NET) * 4, "net_wh": [-500, 450] * 4})
    trades = {"time": TIMES[:2], "seller": "roof", "buyer": "shop", "energy_wh": 350, "price": 0.11, "fee": 0.02}
    with pytest.warns(gridseal.StudyWarning):
        naive = bills(sharing, long.tz_localize(None))
    return {name: bills(sharing, meters) for name, meters in shapes.items()} | {
        "naive": naive,
        "prices": bills(sharing | {"series": [spot], "tariff": [{"name": "dynamic", "buy": {"series": "spot"}}]}),
        "schedule": bills({"battery": [BATTERY | {"control": schedule}]}),
        "bids": bills({"market": {"kind": "uniform", "bids": pd.DataFrame(bids)}}),
        "forecast": bills({"market": {"kind": "uniform", "forecast": forecast}}),
        "trades": bills({"trades": pd.DataFrame(trades)}),
    }


def mechanisms(folder):
    quarters = {}

    def tuples(quarter: gridseal.Quarter):
        fields = ("variant", "epoch", "needs", "surpluses", "buy", "sell", "fee")
        quarters[quarter.time.isoformat()] = {field: getattr(quarter, field) for field in fields}
        for seller, surplus in quarter.surpluses.items():
            yield seller, "shop", min(surplus, quarter.needs["shop"]), 0.1

    def objects(_quarter):
        return [gridseal.Trade("roof", "shop", 100, 0.1, 0.01), gridseal.Trade("roof", "shop", energy_wh=5, price=0.2)]

    def dictionaries(_quarter):
        return [{"seller": "roof", "buyer": "shop", "energy_wh": 200, "price": 0.12}]

    def frame(quarter):
        return pd.DataFrame(dictionaries(quarter))

    variants = [{"name": each.__name__, "trades": each} for each in (tuples, objects, dictionaries, frame)]
    file = gridseal.Study(PAIR | {"variant": variants}, METER_VALUES).save(folder / "saved")
    results = gridseal.study(file)
    with pytest.raises(gridseal.StudyError) as failed:
        gridseal.study(PAIR | {"trades": lambda _quarter: 1 / 0}, METER_VALUES)
    return {name: columns(getattr(results, name)) for name in ("variants", "used_trades")} | {
        "quarters": quarters,
        "file": str(file.relative_to(folder)),
        "files": {str(path.relative_to(file.parent)): True for path in sorted(file.parent.rglob("*"))},
        "cause": type(failed.value.__cause__).__name__,
    }


def sweeps(_folder):
    terms = {"sharing": {"key": "dynamic", "price": "12 ct"}, "sweep": {"sharing.price": ["10 ct", "14 ct"]}}
    return columns(gridseal.study(PAIR | terms, METER_VALUES).variants)


def episodes(_folder):
    ppa = {"seller": "roof", "buyer": "shop", "price": "10 ct", "at_most": "0.2 kWh"}
    study = gridseal.Study(PAIR | {"battery": [BATTERY | {"control": "own-use"}], "ppa": [ppa]}, METER_VALUES)
    env = MarketEnv(study, episode_steps=3, observe_ppas=True)
    env.reset(seed=1)
    windows = [env.window]
    env.reset(options={"start": "2024-06-01 12:15", "steps": 2})
    windows.append(env.window)
    steps = []
    while env.agents:
        steps.append([env.state().tolist(), *env.step({"roof": [100]})[1:]])
    return {
        "fields": env.observation_fields,
        "bounds": [env.state_space.low.tolist(), env.state_space.high.tolist()],
        "ppas": env.ppas,
        "windows": [[time.isoformat() for time in window] for window in windows],
        "steps": steps,
    }


def trading(_folder: Path) -> dict[str, object]:
    calls = {item.__name__: parameters(item) for item in (agent.run, agent.bid, agent.offer, agent.Order)}
    given = (agent.View, agent.Fill, agent.Battery, agent.Ppa)
    fields = {item.__name__: dict.fromkeys(inspect.signature(item).parameters, True) for item in given}
    return calls | fields | {"orders": [vars(agent.bid(500, 0.24)), vars(agent.offer(800, 0.09))]}


MARKET = PAIR | {"no_guess": True, "market": {"kind": "uniform"}, "battery": [BATTERY | {"control": "own-use"}]}


def backtests(_folder):
    views = []

    def operate(view):
        views.append(view)
        return {"home": 400} if view.time.minute < 30 else -100

    strategies = {"r*": lambda _view: [agent.offer(300, 0.08)], "shop": lambda _view: [agent.bid(450, 0.2)]}
    study = gridseal.Study(MARKET, METER_VALUES)
    results = agent.backtest(study, strategies, battery=operate, start="2024-06-01 12:00", end=4, seed=7, grace="0m")
    last = views[-1]
    fields = ("member", "epoch", "turn", "buy_price", "sell_price", "grid_fee", "last_value", "last_load")
    return {name: columns(getattr(results, name)) for name in ("orders", "fills", "batteries", "bills")} | {
        "view": {field: getattr(last, field) for field in fields},
        "time": last.time.isoformat(),
        "battery": last.battery._asdict(),
        "random": last.random.random(),
    }


def policies(_folder):
    study, action = gridseal.Study(MARKET, METER_VALUES), np.array([-0.5, -0.8, 0.4])
    env = AgentEnv(study, members="roof", order_wh=600)
    steps = [env.reset(seed=1, options={"start": 1, "end": 3})[0]["roof"].tolist()]
    while env.agents:
        observations, *rest, infos = env.step({"roof": action})
        steps.append([observations["roof"].tolist(), *rest, infos["roof"]["view"].turn])
    strategy = as_strategy(lambda _observation: action, observe=features, order_wh=600)
    replayed = agent.backtest(study, strategy, battery=strategy, members="roof", start=1, end=3)
    return {"steps": steps, "bills": columns(env.results().bills), "replayed": columns(replayed.bills)}


def contracts(_folder):
    ppa = {"seller": "roof", "buyer": "shop", "price": "10 ct", "at_most": "0.1 kWh"}
    terms = {"ppa": [ppa], "market": {"kind": "uniform", "bids": {"random": 1}}}
    study, action = gridseal.Study(MARKET | terms, METER_VALUES), np.array([-0.5, -0.8, 0.4])
    options = {"members": "roof", "bid_seed": 3, "grace": "0m"}
    env = SingleAgentEnv(AgentEnv(study, order_wh=600, observe_ppas=True, **options))
    steps = [env.reset(seed=1)[0].tolist()]
    while env.parallel_env.agents:
        observation, *rest, info = env.step(action)
        steps.append([observation.tolist(), *rest])
    view = info["view"]
    strategy = as_strategy(lambda _observation: action, order_wh=600, observe_ppas=True)
    replayed = agent.backtest(study, strategy, battery=strategy, **options)
    return {
        "steps": steps,
        "ppas": {name: each._asdict() for name, each in view.ppas.items()},
        "deliveries": list(view.deliveries.items()),
        "left": view.after_ppas(-500),
        "orders": columns(replayed.orders),
        "welfare": replayed.welfare._asdict(),
    }


def islands(_folder):
    views = []

    def operate(view):
        views.append(view)
        return 0

    battery = BATTERY | {"control": "own-use", "shared": True, "power": "400 W"}
    terms = {"line": [{"name": "island", "import": "0 W", "export": "0 W"}], "battery": [battery]}
    study = gridseal.Study(MARKET | terms, METER_VALUES)
    results = agent.backtest(study, lambda _view: [], battery=operate, members="roof", grace="0m")
    env = MarketEnv(study, agents=["roof"])
    env.reset(seed=1)
    return {
        "lines": columns(study.run().line_quarters),
        "fills": columns(results.fills),
        "bills": columns(results.bills),
        "welfare": results.welfare._asdict(),
        "view": {field: list(getattr(views[-1], field).items()) for field in ("unserved", "curtailed")},
        "infos": env.step({"roof": [100, -200, 0.08]})[-1],
    }


SCENARIO = {
    "nodes": 3,
    "parameters": {"cut": "12:05 to 12:35"},
    "fault": [{"at": "{cut}", "do": "partition", "node": 1}],
    "expect": ["the nodes agree"],
}
RUN_TABLES = ("members", "quarters", "fills", "batteries", "orders", "fault_free_orders")


def scenario():
    community = {"file": gridseal.Study(MARKET, METER_VALUES), "market": "cluster", "hours": "12:00 to 13:00"}
    return SCENARIO | {"community": community}


def names(result, tables):
    """A seed's run may differ between releases, so most columns are recorded without their values."""
    return {table: dict.fromkeys(getattr(result, table), True) for table in tables}


def headings(folder):
    """Columns may be appended to a file, but not moved."""
    tables = {path.name: pd.read_csv(path) for path in sorted(folder.glob("*.csv"))}
    return {file: {name: place for place, name in enumerate(table)} for file, table in tables.items()}


def simulations(folder):
    options = {"seed": 2, "nodes": 3, "day": "2024-06-01", "grace": "15m", "gate": "0m", "fault_length": "30m"}
    parameters = {"cut": "12:10 to 12:20"}
    result = gridseal.simulate(scenario(), **options, parameters=parameters, folder=folder, out=folder / "out")
    assert result.verdict and result.notes
    return names(result, ("expectations", "guarantees", *RUN_TABLES)) | {
        "ok": result.ok,
        "details": {key: key in result.details for key in ("ok", "warnings", "summary", "caveats")},
        "statuses": dict(zip(result.expectations["what"], result.expectations["status"], strict=True)),
        "bills": columns(result.members[["member", "fault_free_bill"]]),
        "times": columns(result.quarters[["time", "fault_free_traded_wh"]]),
        "files": headings(folder / "out"),
        "page": (folder / "out/report.html").exists(),
    }


def swept_scenarios(folder):
    options = {"seeds": range(2), "nodes": 3, "gate": "0m", "fault_length": ["0m", "30m"], "jobs": 1, "limit_s": 600}
    result = gridseal.sweep(scenario(), **options, out=folder / "out")
    assert result.report
    return names(result, ("failures", "runs", "summary", "members", "quarters", "differences")) | {
        "ok": result.ok,
        "settings": columns(result.runs[["fault_minutes", "seed", "fault_free_traded_wh"]]),
        "times": columns(result.quarters[["time"]]),
        "files": headings(folder / "out"),
    }


DOUBTFUL_METER = """\
start,Delivered (Wh)
2024-06-01T10:00Z,400
2024-06-01T10:15Z,300
2024-06-01T10:45Z,350
2024-06-01T11:00Z,200
"""
TRADE = {
    "nodes": 1,
    "meter": [{"name": "roof", "node": 1, "wh": [-500, -200]}, {"name": "shop", "node": 1, "wh": [300, 300]}],
    "ppa": [{"id": "sun", "seller": "roof", "buyer": "shop", "energy": "1kWh", "price": "10ct"}],
}


def causes_and_deliveries(folder):
    (folder / "shop.csv").write_text(DOUBTFUL_METER)
    with pytest.warns(gridseal.StudyWarning):
        guessed = gridseal.read_meters(folder / "shop.csv", layout={"counter": False}, guess=True)
    files = [{"path": "shop.csv", "layout": {"counter": False}}]
    config = PAIR | {"files": files, "member": [{"name": "shop"}], "guess": True, "accept": ["missing-values"]}
    with pytest.warns(gridseal.StudyWarning):
        gaps = gridseal.study(config, folder=folder)

    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        api, peer = (f"127.0.0.1:{each.getsockname()[1]}" for each in (first, second))
    (folder / "cluster.toml").write_text(f'development = false\n[[node]]\nid = 1\napi = "{api}"\npeer = "{peer}"\n')
    subprocess.check_output(["gridseal", "keys", "init"], cwd=folder)
    with subprocess.Popen(["gridseal", "node", "--id", "1"], cwd=folder) as node:
        try:
            admin = gridseal.Client(api, key=folder / "data/admin.key", patience=60, accept=["plain-text"])
            terms = {"direction": "to", "delivery": "matched", "energy": 9, "price": 200_000, "valid_from": 7}
            admin.call("contract.add", assetId="roof", partnerId="flat", **terms)
            period = {"assetId": "flat", "from": 7, "to": 7}
            with pytest.raises(gridseal.Refused) as refused:
                admin.call("balancing.bill", **period)
            draft = admin.call("balancing.bill", draft=True, **period)["bill"]
            accepted = admin.call("balancing.bill", accept=["missing-values"], **period)["bill"]
        finally:
            node.kill()

    trade = gridseal.simulate(TRADE, out=folder / "out")
    missed = gridseal.sweep(TRADE | {"expect": ["bill of shop is 9.99"]})
    return names(trade, ("deliveries",)) | {
        "guessed": int(guessed["used_wh"].sum()),
        "gaps": gaps.members["bill"].tolist(),
        "refused": [refused.value.status, refused.value.code],
        "causes": sorted([each["name"], each["meter"], bool(each["remedies"])] for each in refused.value.causes),
        "billed": [draft["draft"], accepted["accepted"]],
        "bills": columns(trade.bills),
        "delivered": columns(trade.deliveries[["epoch", "ppa", "seller", "buyer", "final_wh", "final_amount"]]),
        "kept": (folder / "out/scenario.toml").exists(),
        "missed": [missed.ok, missed.failures["checker"].tolist(), missed.summary["passed"].tolist()],
    }


def stale_trades(folder):
    terms = {"trades": lambda _quarter: [("roof", "shop", 100, 0.1)]}
    saved = gridseal.Study(PAIR | terms, {"net": gridseal.Frame(NET[:3], unit="Wh")}).save(folder)
    changed = gridseal.Study(saved).config | {"tariff": [{"name": "standard", "buy": "31 ct", "sell": "6 ct"}]}
    with pytest.raises(gridseal.StudyError):
        gridseal.study(changed, folder=folder)
    with pytest.warns(gridseal.StudyWarning):
        accepted = gridseal.study(changed | {"accept": ["stale-trades"]}, folder=folder)
    return {"bills": accepted.members["bill"].tolist()}


PROGRAMS = [interface, studies, agents, client, frames, mechanisms, sweeps, episodes]
PROGRAMS += [trading, backtests, policies, contracts, islands, simulations, swept_scenarios, causes_and_deliveries]
PROGRAMS += [stale_trades]


def assert_unchanged(recorded, current, path):
    """Dictionaries may have gained keys, and a required parameter may have become optional."""
    if path.endswith(".required"):
        assert set(current) <= set(recorded), f"{path}: {current} instead of {recorded}"
    elif isinstance(recorded, dict):
        for key, value in recorded.items():
            assert key in current, f"{path} has no {key}"
            assert_unchanged(value, current[key], f"{path}.{key}")
    elif isinstance(recorded, list):
        assert len(current) == len(recorded), f"{path}: {current} instead of {recorded}"
        for place, value in enumerate(recorded):
            assert_unchanged(value, current[place], f"{path}[{place}]")
    else:
        assert current == (pytest.approx(recorded, abs=1e-9) if isinstance(recorded, float) else recorded), path


@pytest.mark.parametrize("program", PROGRAMS)
@pytest.mark.filterwarnings("ignore:.*no meter backs")
@pytest.mark.filterwarnings("ignore:.*different unserved energy")
def test_a_program_gets_the_results_of_the_last_release(program, tmp_path):
    recorded = json.loads(BASELINE.read_text())[program.__name__]
    assert_unchanged(recorded, program(tmp_path), program.__name__)


def record(program):
    with tempfile.TemporaryDirectory() as folder:
        lines = ",\n".join(f'  "{key}": {json.dumps(value)}' for key, value in program(Path(folder)).items())
    return f'"{program.__name__}": {{\n{lines}\n}}'


if __name__ == "__main__":
    BASELINE.write_text("{\n" + ",\n".join(map(record, PROGRAMS)) + "\n}\n")
